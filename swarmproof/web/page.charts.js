// The live page's charts of response time and rate, with the faults, outages and leaders.
"use strict";

let cursor = null; // index of the moment that is read off

const LEFT = 64, RIGHT = 12, AXIS = 38;

// The time of day at a second of the load, in UTC as in the report.
const clockAt = (at) => new Date(1000 * (data.clock + at)).toISOString().slice(11, 19);

function frame(svg) {
  const box = svg.getBoundingClientRect();
  svg.setAttribute("viewBox", `0 0 ${box.width} ${box.height}`);
  const t = data.series.t, half = data.series.width / 2;
  const from = 0, to = Math.max(10, data.is_loading ? data.now : 0,
    t.length ? t[t.length - 1] + half : 0);
  const x = (at) => LEFT + ((Math.min(Math.max(at, from), to) - from) / (to - from)) * (box.width - LEFT - RIGHT);
  const now = Math.min(to, Math.max(data.now, t.length ? t[t.length - 1] + half : 0)); // what goes on is drawn up to here
  return { width: box.width, height: box.height, from, to, now, x };
}

function timeAxis(parts, f, bottom) {
  const steps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200];
  const step = steps.find((s) => ((f.width - LEFT) / (f.to - f.from)) * s >= 88) || 14400;
  for (let at = 0; at <= f.to; at += step) {
    const label = at >= 120 && step >= 60 ? `${at / 60} min` : `${at} s`;
    parts.push(shape("line", { class: "grid", x1: f.x(at), x2: f.x(at), y1: bottom, y2: bottom + 4 }));
    parts.push(shape("text", { x: f.x(at), y: bottom + 17, "text-anchor": "middle" }, label));
    if (data.clock && f.x(at) < f.width - 28)
      parts.push(shape("text", { class: "clock", x: f.x(at), y: bottom + 31, "text-anchor": "middle" }, clockAt(at) + (at ? "" : " UTC")));
  }
}

function bands(parts, f, top, bottom) {
  let labelEnd = -1, row = 0;
  const outage = ([from, to]) => parts.push(shape("rect", { class: "outage", x: f.x(from), y: top,
    width: Math.max(2, f.x(to) - f.x(from)), height: bottom - top }));
  data.unplanned.forEach(outage);
  for (const [from, to] of data.stalls)
    parts.push(shape("rect", { class: "stall", x: f.x(from), y: top, width: Math.max(2, f.x(to) - f.x(from)), height: bottom - top },
      shape("title", {}, `the load generator stalled for ${(to - from).toFixed(1)} s`)));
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
  const top = 8, bottom = f.height - AXIS - lanes * 26 - marks - 4;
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
    const x = f.x(mark.at), middle = bottom + AXIS + 6;
    const title = shape("title", {}, `${mark.kind} at ${mark.at.toFixed(1)} s`);
    parts.push(shape("path", { class: "mark", d: `M${x} ${middle - 6}l6 6l-6 6l-6-6z` }, title));
  }
  ribbon(parts, f, bottom + AXIS + marks);
  finish(svg, "Response time", parts, f, top, bottom);
}

function drawRate() {
  const svg = $("rate"), f = frame(svg), parts = [], s = data.series;
  const top = 8, bottom = f.height - AXIS;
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
  if (data.stalls.some(([from, to]) => from <= s.t[cursor] + s.width / 2 && to >= s.t[cursor] - s.width / 2))
    faults.push("a stall of the generator");
  const clock = data.clock ? ` (${clockAt(s.t[cursor])} UTC)` : "";
  setText($("readout"), `${s.t[cursor].toFixed(0)} s${clock}: p50 ${ms(s.p50[cursor])}, p99 ${ms(s.p99[cursor])}, max ${ms(s.max[cursor])}; ` +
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
