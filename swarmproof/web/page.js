// The live page: asks for /swarmproof/live once a second and draws it. It is the last script to load.
"use strict";

const EVERY_MS = 1000;
const ANSWER_WITHIN_MS = 8000; // a busy generator answers late, and is not gone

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

// ---- tables and tiles -------------------------------------------------------------------------------------------

function tiles() {
  const t = data.total;
  const shown = [["State", data.state], ["Time", `${Math.max(0, data.now).toFixed(0)} s`], ["Users", grouped(data.users)],
    ["Rate", `${grouped(data.rate)}/s`], ["p50", ms(t.p50)], ["p99", ms(t.p99)],
    ["Failed", grouped(t.failed)], ["Unknown", grouped(t.unknown)], ["Dropped", grouped(t.dropped)]];
  const box = $("tiles");
  if (!box.children.length) box.append(...shown.map(([name]) => element("div", {}, element("dt", {}, name), element("dd"))));
  shown.forEach(([, value], place) => setText(box.children[place].lastChild, value));
  const leaders = data.clusters.map(({ leader }) => leader ? `${leader.name}, term ${leader.term}` : "none").join("; ");
  setText($("setting"), [data.period, data.offered && `Offered: ${data.offered}`, leaders && `Leader: ${leaders}`].filter(Boolean).join(" · "));
  for (const kind of ["workers", "reset", "unanswered"]) {
    $(`${kind}-note`).hidden = !data.notes[kind];
    setText($(`${kind}-note`), data.notes[kind] ?? "");
  }
  $("backlog").hidden = !data.backlog;
  setText($("backlog"), data.backlog);
}

const ANSWER_CLASS = { yes: "good", "yes, but": "doubtful", no: "bad", unknown: "doubtful" };

function answers() {
  const lines = data.standing.answers, box = $("answers");
  while (box.children.length > lines.length) box.lastChild.remove();
  lines.forEach(({ label, title, value, text }, place) => {
    const line = box.children[place] ?? box.appendChild(element("div", {}, element("dt"), element("dd"), element("dd")));
    line.dataset.label = label;
    line.children[1].className = value && `badge ${ANSWER_CLASS[value] ?? "open"}`;
    [title, value, text].forEach((content, column) => setText(line.children[column], content));
  });
}

function tables() {
  if (data.faults.length) $("faults").closest("section").hidden = false;
  $("measured").hidden = !data.metrics.rows.length;
  table("metrics", data.metrics.columns.map((title) => /^p\d/.test(title) ? title : title[0].toUpperCase() + title.slice(1)), data.metrics.rows, "");
  setText($("metrics-note"), data.metrics.note);
  table("nodes", ["Name", "Kind", "Role", "Term", "State", "PID", "Address"], data.nodes.map((row) =>
    [row.name, row.kind, row.role || "–", row.term ?? "–", row.state, row.pid ?? "–", row.address]), data.supervisor.reason || "no targets");
  table("faults", ["At", "Fault", "Target", "Observed", "Recovery time", "Detected after", "New leader after", "First write after", "Back to baseline after", "Healed after"],
    [...data.faults].reverse().map((fault) => [`${fault.at.toFixed(1)}\u00a0s`, fault.kind, fault.target,
      fault.pending ? "in progress" : fault.took_effect ? fault.seen : `did not take effect: ${fault.error || fault.seen}`,
      seconds(fault.figures.recovery_s), seconds(fault.figures.detection_s, fault.bounds.detection_s), seconds(fault.figures.new_leader_s), seconds(fault.figures.first_ack_s),
      seconds(fault.figures.back_to_baseline_s, fault.bounds.back_to_baseline_s), fault.took_effect && fault.until === null ? "not yet" : seconds(fault.figures.healed_s)]), "no fault injected yet");
  table("failures", ["Count", "Operation", "Reason"], data.failures.map(([number, operation, text]) => [grouped(number), operation, text]),
    data.is_counting_failures ? "counting …" : "no failures");
  const apart = data.standing.checks.filter(([, says]) => says === "not applicable").map(([name]) => name);
  const checks = data.standing.checks.filter(([name]) => !apart.includes(name)).map(([name, says, because, kind]) => [name, { badge: kind, text: says }, because]);
  if (apart.length) checks.push([apart.join(", "), { badge: "plain", text: "not applicable" }, ""]);
  const broken = data.violations.kinds.map(([kind, operation, number, badge]) => ["replies", { badge, text: "seen" }, `${number} × ${kind} in ${operation}`]);
  table("checks", ["Check", "Result", "Reason"], [...checks, ...broken], "nothing to check yet");
}

// ---- asking -----------------------------------------------------------------------------------------------------

function show() {
  setText($("title"), data.title || data.run);
  document.title = `swarmproof: ${data.standing.verdict}${data.leader ? `, ${data.leader.name} leads` : ""}`;
  const badge = $("verdict");
  badge.className = `badge ${data.standing.class}`;
  setText(badge, data.standing.verdict);
  setText($("summary"), data.problem || (data.phase && `Phase: ${data.phase}`) || data.standing.summary);
  $("counterexample").hidden = !data.standing.counterexample;
  setText($("counterexample"), data.standing.counterexample ? `Counterexample: ${data.standing.counterexample}` : "");
  $("report").hidden = !data.report;
  forgetWhatWasSaid();
  answers();
  tiles();
  draw();
  tables();
  showServices();
  showExamples();
  showHops();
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
