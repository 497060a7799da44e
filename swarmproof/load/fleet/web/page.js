// The live page: asks for /swarmproof/live once a second and draws it. All texts from outside become text nodes.
"use strict";

const EVERY_MS = 1000;
const ANSWER_WITHIN_MS = 8000; // a busy generator answers late, and is not gone
const SVG = "http://www.w3.org/2000/svg";
const $ = (id) => document.getElementById(id);

let data = null; // the last answer
let cursor = null; // index of the moment that is read off
let lost = 0; // questions in a row without an answer

// ---- theme: Locust keeps it in localStorage.theme -------------------------------------------------------------

function storedTheme() {
  try {
    return localStorage.theme;
  } catch {
    return undefined;
  }
}

function applyTheme() {
  const stored = storedTheme();
  const dark = stored === "dark" || (stored !== "light" && matchMedia("(prefers-color-scheme: dark)").matches);
  document.documentElement.dataset.theme = dark ? "dark" : "light";
  $("theme").setAttribute("aria-pressed", String(dark));
}

$("theme").addEventListener("click", () => {
  try {
    localStorage.theme = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
  } catch {
    return;
  }
  applyTheme();
});
addEventListener("storage", applyTheme);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", applyTheme);
applyTheme();

// ---- words and numbers ----------------------------------------------------------------------------------------

function grouped(number) {
  return Math.round(number).toString().replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

function ms(value) {
  if (value === null || value === undefined) return "–";
  if (value >= 1000) return `${(value / 1000).toFixed(2)} s`;
  return `${value < 10 ? value.toFixed(2) : value < 100 ? value.toFixed(1) : value.toFixed(0)} ms`;
}

function seconds(value, bound = "") {
  return value === null || value === undefined ? "" : `${bound}${value.toFixed(2)} s`;
}

function filled(node, attributes = {}, ...children) {
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  node.append(...children);
  return node;
}

const element = (name, ...content) => filled(document.createElement(name), ...content);
const shape = (name, ...content) => filled(document.createElementNS(SVG, name), ...content);

function setText(node, text) {
  if (node.textContent !== text) node.textContent = text; // an unchanged live region must stay silent
}

// ---- drawing --------------------------------------------------------------------------------------------------

const LEFT = 64, RIGHT = 12;

function frame(svg) {
  const box = svg.getBoundingClientRect();
  svg.setAttribute("viewBox", `0 0 ${box.width} ${box.height}`);
  const t = data.series.t, half = data.series.width / 2;
  const from = 0, to = Math.max(10, data.state === "running" || data.state === "spawning" ? data.now : 0,
    t.length ? t[t.length - 1] + half : 0);
  const x = (at) => LEFT + ((Math.min(Math.max(at, from), to) - from) / (to - from)) * (box.width - LEFT - RIGHT);
  const now = Math.min(to, Math.max(data.now, t.length ? t[t.length - 1] + half : 0)); // what goes on is drawn up to here
  return { width: box.width, height: box.height, from, to, now, x };
}

function timeAxis(parts, f, bottom) {
  const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200];
  const step = steps.find((s) => ((f.width - LEFT) / (f.to - f.from)) * s >= 70) || 14400;
  for (let at = 0; at <= f.to; at += step) {
    const label = at >= 120 && step >= 60 ? `${at / 60} min` : `${at} s`;
    parts.push(shape("line", { class: "grid", x1: f.x(at), x2: f.x(at), y1: bottom, y2: bottom + 4 }));
    parts.push(shape("text", { x: f.x(at), y: bottom + 17, "text-anchor": "middle" }, label));
  }
}

function bands(parts, f, top, bottom) {
  let labelEnd = -1, row = 0;
  const outage = ([from, to]) => parts.push(shape("rect", { class: "outage", x: f.x(from), y: top,
    width: Math.max(2, f.x(to) - f.x(from)), height: bottom - top }));
  data.unplanned.forEach(outage);
  for (const fault of data.faults) {
    if (fault.pending || fault.at > f.to + 1) continue;
    const begin = f.x(fault.at);
    if (fault.took_effect) {
      const end = f.x(fault.until === null ? f.now : fault.until);
      parts.push(shape("rect", { class: "band", x: begin, y: top, width: Math.max(2, end - begin), height: bottom - top }));
      fault.outages.forEach(outage);
    }
    parts.push(shape("line", { class: fault.took_effect ? "strike" : "strike none", x1: begin, x2: begin, y1: top, y2: bottom }));
    const text = `${fault.kind} ${fault.target}`;
    row = begin < labelEnd ? (row + 1) % 3 : 0;
    const anchor = begin > f.width - 120 ? "end" : "start";
    parts.push(shape("text", { class: "label", "data-fault": fault.id, x: begin + (anchor === "end" ? -4 : 4), y: top + 12 + 14 * row, "text-anchor": anchor }, text));
    labelEnd = begin + 8 * text.length;
  }
}

function ribbon(parts, f, top) {
  const clusters = [...new Set(data.leaders.map((change) => change.cluster))];
  const names = [...new Set(data.leaders.map((change) => change.name).filter((name) => name))].sort();
  clusters.forEach((cluster, lane) => {
    const changes = data.leaders.filter((change) => change.cluster === cluster);
    const y = top + lane * 26;
    parts.push(shape("text", { x: LEFT - 8, y: y + 15, "text-anchor": "end" }, clusters.length > 1 ? cluster : "leader"));
    changes.forEach((change, number) => {
      const next = changes[number + 1];
      if (next && next.at <= f.from) return;
      const begin = f.x(change.at), end = f.x(next ? Math.min(next.at, f.now) : f.now);
      if (end - begin < 0.5) return;
      const kind = change.name === null ? "nobody" : `term${names.indexOf(change.name) % 5}`;
      const title = shape("title", {}, change.name === null ? "no leader" : `${change.name} leads term ${change.term}`);
      parts.push(shape("rect", { class: `term ${kind}`, x: begin, y, width: end - begin, height: 21 }, title));
      const label = change.name === null ? "" : end - begin > 84 ? `${change.name}, term ${change.term}` : end - begin > 26 ? change.name : "";
      if (label) parts.push(shape("text", { class: "led", x: (begin + end) / 2, y: y + 15, "text-anchor": "middle" }, label));
    });
  });
}

function drawResponse() {
  const svg = $("response"), f = frame(svg), parts = [], s = data.series;
  const lanes = new Set(data.leaders.map((change) => change.cluster)).size;
  const marks = data.violations.marks.length ? 18 : 0;
  const top = 8, bottom = f.height - 24 - lanes * 26 - marks - 4;
  const values = [...s.p50, ...s.max].filter((value) => value !== null && value > 0);
  const low = Math.floor(Math.log10(Math.min(1, ...values))), high = Math.ceil(Math.log10(Math.max(10, ...values) * 1.05));
  const y = (value) => bottom - ((Math.log10(Math.max(value, 10 ** low)) - low) / (high - low)) * (bottom - top);
  for (let power = low; power <= high; power += 1) {
    const value = 10 ** power;
    const label = value >= 1000 ? `${value / 1000} s` : value >= 1 ? `${value} ms` : `${Math.round(value * 1000)} µs`;
    parts.push(shape("line", { class: "grid", x1: LEFT, x2: f.width - RIGHT, y1: y(value), y2: y(value) }));
    parts.push(shape("text", { x: LEFT - 8, y: y(value) + 4, "text-anchor": "end" }, label));
  }
  bands(parts, f, top, bottom);
  for (const name of ["max", "p99", "p50"]) {
    let path = "", open = false;
    s.t.forEach((at, place) => {
      const value = s[name][place];
      if (value !== null) path += `${open ? "L" : "M"}${f.x(at).toFixed(1)} ${y(value).toFixed(1)}`;
      const alone = value !== null && !open && (place + 1 === s.t.length || s[name][place + 1] === null);
      if (alone) parts.push(shape("circle", { class: `dot ${name}`, cx: f.x(at), cy: y(value), r: 2.5 }));
      open = value !== null;
    });
    if (path) parts.push(shape("path", { class: `line ${name}`, d: path }));
  }
  timeAxis(parts, f, bottom);
  for (const mark of data.violations.marks) {
    const x = f.x(mark.at), middle = bottom + 30;
    const title = shape("title", {}, `${mark.kind} at ${mark.at.toFixed(1)} s`);
    parts.push(shape("path", { class: "mark", d: `M${x} ${middle - 6}l6 6l-6 6l-6-6z` }, title));
  }
  ribbon(parts, f, bottom + 24 + marks);
  finish(svg, "Response time", parts, f, top, bottom);
}

function drawRate() {
  const svg = $("rate"), f = frame(svg), parts = [], s = data.series;
  const top = 8, bottom = f.height - 24;
  const stack = ["ok", "unknown", "failed", "dropped"];
  const totals = s.t.map((_, place) => stack.reduce((sum, name) => sum + s[name][place], 0));
  const most = nice(Math.max(1, ...totals));
  const y = (value) => bottom - (value / most) * (bottom - top);
  for (const value of [0, most / 2, most]) {
    parts.push(shape("line", { class: value ? "grid" : "zero", x1: LEFT, x2: f.width - RIGHT, y1: y(value), y2: y(value) }));
    parts.push(shape("text", { x: LEFT - 8, y: y(value) + 4, "text-anchor": "end" }, `${grouped(value)}/s`));
  }
  bands(parts, f, top, bottom);
  const half = s.width / 2;
  s.t.forEach((at, place) => {
    let below = 0;
    const fault = data.faults.find((one) => one.took_effect && Math.abs(one.at - at) < half);
    for (const name of stack) {
      // Errors that begin in the interval of a fault must not appear to precede it.
      const begin = f.x(fault && name !== "ok" && !s[name][place - 1] ? fault.at : at - half);
      const width = Math.max(1, f.x(at + half) - begin - 1);
      const value = s[name][place];
      // A single failure beside a thousand successes must still be seen.
      const height = value ? Math.max(name === "ok" ? 0.5 : 2, y(0) - y(value)) : 0;
      if (height) parts.push(shape("rect", { class: name, x: begin, y: y(below) - height, width, height }));
      below += value;
    }
  });
  timeAxis(parts, f, bottom);
  finish(svg, "Rate", parts, f, top, bottom);
}

function nice(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 5, 8, 10].map((factor) => factor * power).find((top) => top >= value * 1.02) || 20 * power;
}

function noData() {
  return data.run ? "no request has completed yet" : data.standing.summary;
}

function describe() {
  const t = data.total;
  if (!t.count) return noData();
  return `${grouped(t.count)} operations in ${data.now.toFixed(0)} s, p50 ${ms(t.p50)}, p99 ${ms(t.p99)}, ` +
    `${t.failed} failed, ${t.unknown} unknown, ${data.faults.length} faults`;
}

function finish(svg, title, parts, f, top, bottom) {
  const t = data.series.t;
  if (!t.length) parts.push(shape("text", { x: f.width / 2, y: (top + bottom) / 2, "text-anchor": "middle" }, noData()));
  if (cursor !== null && cursor < t.length)
    parts.push(shape("line", { class: "cursor", x1: f.x(t[cursor]), x2: f.x(t[cursor]), y1: top, y2: bottom }));
  svg.replaceChildren(...parts);
  svg.append(...svg.querySelectorAll(".label")); // above the bars and lines
  svg.setAttribute("aria-label", `${title}: ${describe()}`);
}

function readOff() {
  const s = data.series;
  if (cursor === null || cursor >= s.t.length) return;
  const faults = data.faults.filter((fault) => fault.took_effect && fault.at <= s.t[cursor] + s.width / 2 &&
    (fault.until === null || fault.until >= s.t[cursor] - s.width / 2)).map((fault) => `${fault.kind} ${fault.target}`);
  setText($("readout"), `${s.t[cursor].toFixed(0)} s: p50 ${ms(s.p50[cursor])}, p99 ${ms(s.p99[cursor])}, max ${ms(s.max[cursor])}; ` +
    `${grouped(s.ok[cursor])} ok, ${grouped(s.failed[cursor])} failed, ${grouped(s.unknown[cursor])} unknown, ` +
    `${grouped(s.dropped[cursor])} dropped per second${faults.length ? `; during ${faults.join(", ")}` : ""}`);
}

function draw() {
  drawResponse();
  drawRate();
  drawServices();
  readOff();
}

for (const id of ["response", "rate", "cpu", "memory"]) {
  const svg = $(id);
  svg.addEventListener("pointermove", (event) => {
    if (!data || !data.series.t.length) return;
    const f = frame(svg), box = svg.getBoundingClientRect();
    const at = f.from + ((event.clientX - box.left - LEFT) / (box.width - LEFT - RIGHT)) * (f.to - f.from);
    const t = data.series.t;
    cursor = t.reduce((best, value, place) => (Math.abs(value - at) < Math.abs(t[best] - at) ? place : best), 0);
    draw();
  });
  svg.addEventListener("keydown", (event) => {
    if (!data || !data.series.t.length) return;
    const last = data.series.t.length - 1, from = cursor === null ? last : cursor;
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: last }[event.key];
    if (to === undefined) return;
    event.preventDefault();
    cursor = Math.min(last, Math.max(0, to));
    draw();
  });
}
addEventListener("resize", () => data && draw());

// ---- tables and tiles -------------------------------------------------------------------------------------------

function table(id, titles, cells, empty) {
  // A column that no row has anything in is left out.
  const kept = titles.map((_, place) => !cells.length || cells.some((row) => row[place] !== ""));
  const columns = titles.filter((_, place) => kept[place]), rows = cells.map((row) => row.filter((_, place) => kept[place]));
  const key = JSON.stringify([columns, rows]);
  const node = $(id);
  if (node.dataset.key === key) return; // what is selected or read aloud stays as it is
  node.dataset.key = key;
  const head = element("thead", {}, element("tr", {}, ...columns.map((title) => element("th", { scope: "col" }, title))));
  const body = element("tbody");
  for (const row of rows) body.append(element("tr", {}, ...row.map((cell, place) => {
    const label = { "data-label": columns[place] }; // shown where the table is a list: on a narrow screen
    return cell && cell.badge ? element("td", label, element("span", { class: `badge ${cell.badge}` }, cell.text))
      : element("td", String(cell).length > 60 ? { ...label, class: "wide" } : label, String(cell ?? ""));
  })));
  if (!rows.length) body.append(element("tr", {}, element("td", { colspan: String(columns.length) }, empty)));
  node.replaceChildren(head, body);
}

function tiles() {
  const t = data.total;
  const shown = [["State", data.state], ["Time", `${Math.max(0, data.now).toFixed(0)} s`], ["Users", grouped(data.users)],
    [data.offered ? "Request rate" : "Rate", `${grouped(data.rate)}/s`], ["p50", ms(t.count ? t.p50 : null)], ["p99", ms(t.count ? t.p99 : null)],
    ["Failed", grouped(t.failed)], ["Unknown", grouped(t.unknown)], ["Dropped", grouped(t.dropped)],
    ...(data.offered ? [["Offered", data.offered]] : []),
    ["Leader", data.clusters.map(({ leader }) => leader ? `${leader.name}, term ${leader.term}` : "none").join("; ") || "–"]];
  const box = $("tiles");
  if (box.children.length !== shown.length)
    box.replaceChildren(...shown.map(([name]) => element("div", {}, element("dt", {}, name), element("dd"))));
  shown.forEach(([, value], place) => setText(box.children[place].lastChild, value));
}

function tables() {
  $("measured").hidden = !data.metrics.rows.length;
  table("metrics", data.metrics.columns.map((title) => /^p\d/.test(title) ? title : title[0].toUpperCase() + title.slice(1)), data.metrics.rows, "");
  setText($("metrics-note"), data.metrics.note);
  table("nodes", ["Name", "Kind", "Role", "Term", "State", "PID", "Address"], data.nodes.map((row) =>
    [row.name, row.kind, row.role || "–", row.term ?? "–", row.state, row.pid ?? "–", row.address]), data.supervisor.reason || "no targets");
  table("faults", ["At", "Fault", "Target", "Observed", "Detected after", "New leader after", "First write after", "Back to baseline after", "Healed after"],
    [...data.faults].reverse().map((fault) => [`${fault.at.toFixed(1)}\u00a0s`, fault.kind, fault.target,
      fault.pending ? "in progress" : fault.took_effect ? fault.seen : `did not take effect: ${fault.error || fault.seen}`,
      seconds(fault.figures.detection_s, fault.bounds.detection_s), seconds(fault.figures.new_leader_s), seconds(fault.figures.first_ack_s),
      seconds(fault.figures.back_to_baseline_s, fault.bounds.back_to_baseline_s), seconds(fault.figures.healed_s) || (fault.took_effect ? "not yet" : "")]), "no fault injected yet");
  table("failures", ["Count", "Operation", "Reason"], data.failures.map(([number, operation, text]) => [grouped(number), operation, text]),
    "no failures");
  const apart = data.standing.checks.filter(([, says]) => says === "not applicable").map(([name]) => name);
  const checks = data.standing.checks.filter(([name]) => !apart.includes(name)).map(([name, says, because, kind]) => [name, { badge: kind, text: says }, because]);
  if (apart.length) checks.push([apart.join(", "), { badge: "plain", text: "not applicable" }, ""]);
  const broken = data.violations.kinds.map(([kind, operation, number, badge]) => ["replies", { badge, text: "seen" }, `${number} × ${kind} in ${operation}`]);
  table("checks", ["Check", "Result", "Reason"], [...checks, ...broken], "nothing to check yet");
}

// ---- the buttons ------------------------------------------------------------------------------------------------

function targets() {
  const names = data.nodes.filter((row) => row.state !== undefined).map((row) => row.name);
  const several = new Set(data.nodes.map((row) => row.cluster).filter(Boolean)).size > 1;
  const roles = data.clusters.flatMap(({ name }) => ["leader", "follower", "majority"].map((role) => several ? `${role} of ${name}` : role));
  const distinct = (key) => [...new Set(data.nodes.map((row) => row[key]).filter(Boolean))];
  offer($("target"), [...roles, ...distinct("service"), ...names, ...distinct("cluster").map((name) => `all of ${name}`)]);
  offer($("fault-from"), ["", ...distinct("service"), ...data.nodes.filter((row) => !row.cluster).map((row) => row.name)]);
}

function offer(select, wanted) {
  const chosen = select.value;
  if (select.dataset.key === wanted.join()) return;
  select.dataset.key = wanted.join();
  select.replaceChildren(...wanted.map((name) => element("option", { value: name }, name || "anywhere")));
  if (wanted.includes(chosen)) select.value = chosen;
}

// An answer may come late once on a busy generator. Nothing is asked of a person on that account.
function isLost() {
  return lost > 1;
}

// `aria-disabled` instead of `disabled`: a button that is off for a moment keeps the focus of who uses a keyboard.
function isOff(button) {
  return button.getAttribute("aria-disabled") === "true";
}

function buttons() {
  const s = data.supervisor, idle = !["running", "spawning"].includes(data.state);
  const why = isLost() ? "The web UI is not responding." : !s.available ? s.reason
    : idle ? "No test is running: start one in Locust to inject faults."
    : s.links ? "" : !data.nodes.some((row) => row.cluster) ? "Partition needs a cluster, and this plan has none." : "Partition needs proxies between the nodes: set `links = true` in the plan's [[target]].";
  setText($("why-not"), why && why[0].toUpperCase() + why.slice(1) + (why.endsWith(".") ? "" : "."));
  for (const button of document.querySelectorAll("[data-action]")) {
    const able = !isLost() && s.available && (button.dataset.action === "heal" ? !idle || s.active.length > 0
      : !idle && (button.dataset.action !== "partition" || s.links));
    button.setAttribute("aria-disabled", String(!able));
  }
  for (const select of [$("target"), $("heal-after")]) select.disabled = isLost() || !s.available || idle;
}

const MEANS = {
  kill: "SIGKILL: the process is killed immediately, and restarted when healed.",
  pause: "SIGSTOP: the process is paused with its connections open, and resumes when healed.",
  partition: "The target is isolated from the other nodes, or from the chosen service, in both directions, until healed.",
  "rolling-restart": "Each instance is stopped and started again, once the previous one is ready.",
  signal: "The main process gets the signal. If it exits, it is restarted when healed.",
  term: "SIGTERM: the process shuts down, and is restarted when healed.",
  "kill-child": "SIGKILL for one child process. If it is not replaced, the service is restarted when healed.",
  link: "The connections to the target are impaired until healed.",
  disconnect: "The connections to the target are reset; clients can reconnect immediately.",
  heal: "Ends all active faults: nodes are restarted, resumed and reconnected.",
};

let phase = ""; // the run, and whether there is load: what was said in an earlier one is of no use in the next

function forgetWhatWasSaid() {
  const next = `${data.run} ${["running", "spawning"].includes(data.state)}`;
  if (phase && next !== phase) setText($("said"), "");
  phase = next;
}

let answered = null; // of the dialog that is open

function confirmed(title, text, yes) {
  const dialog = $("confirm");
  // The last one's `close` comes a frame late, perhaps when this one is open already.
  answered?.(!dialog.open && dialog.returnValue === "yes");
  setText($("confirm-title"), title);
  setText($("confirm-text"), text);
  setText($("confirm-yes"), yes);
  dialog.returnValue = "no";
  dialog.showModal();
  return new Promise((resolve) => { answered = resolve; });
}

$("confirm").addEventListener("close", ({ target }) => {
  if (target.open) return;
  answered?.(target.returnValue === "yes");
  answered = null;
});

async function act(action, label, options = "") {
  const target = $("target").value, after = $("heal-after");
  const who = target === "leader" && data.leader ? `the leader (now ${data.leader.name})` : target;
  const title = action === "heal" ? "Heal all?" : `${label} ${who}${options && ` (${options})`}?`;
  const lasts = !["heal", "rolling-restart", "disconnect"].includes(action);
  const until = after.value ? ` Healed after ${after.selectedOptions[0].text}.` : " Until Heal is pressed.";
  if (!(await confirmed(title, MEANS[action] + (lasts ? until : ""), label.split(" ")[0]))) return;
  const body = action === "heal" ? { action } : { action, target, options, heal_after: (lasts && after.value) || null };
  setText($("said"), action === "heal" ? "healing …" : `${action} ${target} …`);
  try {
    const answer = await fetch("./swarmproof/act", { method: "POST", body: JSON.stringify(body), credentials: "same-origin",
      headers: { "Content-Type": "application/json", "X-Swarmproof": "1" } });
    const said = await answer.json();
    setText($("said"), said.said || said.error || "no response");
  } catch {
    setText($("said"), "No response was received: the faults table shows whether the fault was injected.");
  }
}

for (const button of document.querySelectorAll("[data-action]"))
  button.addEventListener("click", () => {
    if (isOff(button)) setText($("said"), $("why-not").textContent);
    else if (button.dataset.action === "other") actOnOther();
    else act(button.dataset.action, button.textContent.split(" ")[0]);
  });

function actOnOther() {
  const kind = $("other-fault").value, from = $("fault-from");
  const source = from.value && !from.disabled ? `from=${from.value}` : "";
  act(kind, `Inject ${kind} on`, `${$("fault-options").value} ${source}`.trim());
}

$("other-fault").addEventListener("change", ({ target }) => {
  const { options = "", from } = target.selectedOptions[0].dataset;
  $("fault-options").value = options;
  $("fault-from").disabled = from === undefined;
});
$("act").addEventListener("submit", (event) => event.preventDefault());

// ---- asking -----------------------------------------------------------------------------------------------------

function show() {
  setText($("title"), data.title || data.run);
  document.title = `swarmproof: ${data.standing.verdict}${data.leader ? `, ${data.leader.name} leads` : ""}`;
  const badge = $("verdict");
  badge.className = `badge ${data.standing.class}`;
  setText(badge, data.standing.verdict);
  setText($("summary"), data.problem || data.standing.summary);
  $("counterexample").hidden = !data.standing.counterexample;
  setText($("counterexample"), data.standing.counterexample ? `Counterexample: ${data.standing.counterexample}` : "");
  $("report").hidden = !data.report;
  forgetWhatWasSaid();
  tiles();
  draw();
  tables();
  showServices();
  targets();
}

function say(...children) {
  $("lost").hidden = !children.length;
  if (!children.length || $("lost").textContent === "") $("lost").replaceChildren(...children);
}

async function ask() {
  let isNew = false;
  try {
    const answer = await fetch("./swarmproof/live", { credentials: "same-origin", cache: "no-store", signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    const kind = answer.headers.get("Content-Type") || "";
    if (!kind.includes("json")) {
      lost = Math.max(lost, 1) + 1; // this is sure the first time
      say("You are signed out. ", element("a", { href: "./login" }, "Sign in again"));
    } else {
      const found = await answer.json();
      if (found.error) throw new Error(found.error);
      data = found;
      lost = 0;
      isNew = true;
    }
  } catch {
    lost += 1;
    if (isLost()) say("The web UI is not responding: it has exited or is unreachable. Showing the last known state. Reconnecting …");
  }
  setTimeout(ask, EVERY_MS);
  if (isNew) say();
  if (data) buttons();
  if (isNew) show();
}

ask();
