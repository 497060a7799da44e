// The live page's services: CPU, memory, restarts and logs. Loaded before page.js, which calls these functions.
"use strict";

const HUES = 7, DASHES = ["none", "7 3", "2 3", "9 3 2 3"];
const serviceLine = (place, d) =>
  shape("path", { class: `service hue${place % HUES}`, d, "stroke-dasharray": DASHES[Math.floor(place / HUES) % DASHES.length] });

function drawUsage(id, unit) {
  const svg = $(id), f = frame(svg), parts = [], top = 8, bottom = f.height - AXIS;
  const most = nice(Math.max(9, ...data.services.map((service) => Math.max(...service[id]))));
  const y = (value) => bottom - (value / most) * (bottom - top);
  for (const value of [0, most / 2, most]) {
    parts.push(shape("line", { class: value ? "grid" : "zero", x1: LEFT, x2: f.width - RIGHT, y1: y(value), y2: y(value) }));
    parts.push(shape("text", { x: LEFT - 8, y: y(value) + 4, "text-anchor": "end" }, `${grouped(value)}${unit}`));
  }
  bands(parts, f, top, bottom);
  data.services.forEach((service, place) => {
    const points = service.t.map((at, index) => `${index ? "H" : "M"}${f.x(at).toFixed(1)}${index ? "V" : " "}${y(service[id][index]).toFixed(1)}`);
    parts.push(serviceLine(place, points.join("")));
    for (const at of service.restarts)
      parts.push(shape("path", { class: `restart hue${place % HUES}`, d: `M${f.x(at)} ${bottom - 11}l6 11h-12z` },
        shape("title", {}, `${service.name} restarted at ${at.toFixed(1)} s`)));
  });
  timeAxis(parts, f, bottom);
  finish(svg, $(`${id}-title`).textContent, parts, f, top, bottom);
}

function drawServices() {
  $("usage").hidden = !data.services.length;
  if (!data.services.length) return;
  drawUsage("cpu", "%");
  drawUsage("memory", "");
  const at = data.series.t[cursor] ?? data.now;
  $("usage-legend").replaceChildren(...data.services.map(({ name, t, cpu, memory }, place) => {
    const near = t.reduce((best, value, index) => (Math.abs(value - at) < Math.abs(t[best] - at) ? index : best), 0);
    return element("span", {}, shape("svg", { width: 26, height: 10, "aria-hidden": "true" }, serviceLine(place, "M0 5h22")),
      t.length ? `${name}: ${grouped(cpu[near])}%, ${grouped(memory[near])} MiB` : name);
  }), element("span", {}, `at ${at.toFixed(0)} s`), element("span", {}, "▲ restart"));
}

async function loadLogs(box) {
  if (!box.open || box.isLoading) return;
  box.isLoading = true;
  let logs = [], note = "No log lines have been stored yet.";
  try {
    const answer = await fetch(`./swarmproof/logs/${box.dataset.fault}`, { cache: "no-store", signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    logs = (await answer.json()).logs;
  } catch {
    note = "The logs cannot be loaded.";
  }
  box.isLoading = false;
  setText(box.children[1], logs.length ? "" : note);
  // Updated in place, so that what the reader has opened and scrolled stays as it is.
  for (const log of logs) {
    const one = [...box.children].find((child) => child.dataset.service === log.service) ??
      box.appendChild(element("details", { "data-service": log.service }, element("summary", {}, element("b", {}, log.service), " ", element("small"))));
    if (one.isSilent !== log.is_silent) one.open = !log.is_silent;
    one.isSilent = log.is_silent;
    setText(one.querySelector("small"), `${log.is_silent ? "no new lines in " : ""}${log.path}`);
    while (one.children.length > 2 * log.parts.length + 1) one.lastChild.remove();
    log.parts.flat().forEach((text, place) =>
      setText(one.children[place + 1] ?? one.appendChild(place % 2 ? element("pre", { tabindex: "0" }) : element("h4")), text));
  }
}

function showServices() {
  table("services", ["Service", "Mean CPU", "Peak CPU", "Peak memory", "Peak processes", "Restarts"], data.services.map(({ cells }) => cells), "");
  const list = $("logs");
  if (list.dataset.run !== data.run) list.replaceChildren();
  list.dataset.run = data.run;
  $("logs-title").hidden = !data.faults.length;
  for (const fault of data.faults) {
    let box = $(`logs-${fault.id}`);
    if (!box) {
      box = list.appendChild(element("details", { id: `logs-${fault.id}`, "data-fault": fault.id }, element("summary"), element("p")));
      box.addEventListener("toggle", () => loadLogs(box));
    }
    setText(box.firstChild, `${fault.kind} ${fault.target} at ${fault.at.toFixed(1)} s`);
    loadLogs(box);
  }
}

// Not `click`: the charts are redrawn between the press and the release.
addEventListener("pointerup", ({ target }) => {
  const box = target.matches?.(".label") && $(`logs-${target.dataset.fault}`);
  if (!box) return;
  box.open = true;
  box.scrollIntoView();
});
