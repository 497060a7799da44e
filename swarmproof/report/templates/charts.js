"use strict";
const data = JSON.parse(document.getElementById("data").textContent);
const pick = document.getElementById("operation");
for (const name of Object.keys(data.series)) pick.add(new Option(name, name));
const css = name => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
// Plotly interprets tags and entities in its labels.
const plain = text => text.replace(/&/g, "&amp;").replace(/</g, "&lt;");
const span = Object.values(data.series)[0].t;
const step = span.length > 1 ? span[1] - span[0] : 1;
const range = [Math.min(0, span[0] - step), span[span.length - 1] + step];

function faultMarks() {
  const shapes = [], annotations = [], room = 0.13 * (range[1] - range[0]);
  let last = -Infinity, level = 0;
  const band = (x0, x1, more) => shapes.push({type: "rect", xref: "x", yref: "paper", x0, x1, y0: 0, y1: 1,
    fillcolor: css("--band"), line: {width: 0}, layer: "below", ...more});
  const outage = ([from, to]) => band(from, to, {y0: 0.96, fillcolor: css("--invalid"), layer: "above"});
  data.unplanned.forEach(outage);
  for (const [from, to] of data.side_by_side ?? []) {
    band(from, to, {y0: 0.91, y1: 0.95, fillcolor: css("--unknown"), layer: "above"});
    if (to - from > room / 2)
      annotations.push({xref: "x", yref: "paper", x: (from + to) / 2, y: 0.91, yanchor: "top", text: "old and new",
        showarrow: false, font: {size: 11, color: css("--unknown")}});
  }
  for (const fault of data.faults) {
    const colour = fault.took_effect ? css("--orange") : css("--grey");
    shapes.push({type: "line", xref: "x", yref: "paper", x0: fault.from, x1: fault.from, y0: 0, y1: 1,
      line: {color: colour, width: 1, dash: "dot"}});
    if (fault.took_effect) band(fault.from, fault.to);
    fault.outages.forEach(outage);
    if (fault.healed !== null)
      shapes.push({type: "line", xref: "x", yref: "paper", x0: fault.healed, x1: fault.healed, y0: 0, y1: 1,
        line: {color: css("--valid"), width: 1, dash: "dot"}});
    level = fault.from - last < room ? (level + 1) % 3 : 0;
    last = fault.from;
    if (data.faults.length <= 16)
      annotations.push({yshift: 11 * level, xref: "x", yref: "paper", x: fault.from, y: 1, yanchor: "bottom",
        xanchor: "left", name: String(data.faults.indexOf(fault)), captureevents: "services" in data,
        text: plain(fault.text) + (fault.took_effect ? "" : " (no effect)"), showarrow: false,
        font: {size: 11, color: colour}});
  }
  return {shapes, annotations};
}
function layout(extra) {
  const axis = {gridcolor: css("--grid"), linecolor: css("--line"), zeroline: false, automargin: true};
  const low = extra.yaxis.ticksuffix === "/s";
  const base = {paper_bgcolor: "rgba(0,0,0,0)", plot_bgcolor: "rgba(0,0,0,0)", margin: {l: 60, r: 12, t: 44, b: 40},
    font: {color: css("--ink"), family: "system-ui,-apple-system,Segoe UI,sans-serif", size: 12},
    hovermode: "x unified",
    hoverlabel: {bgcolor: css("--card"), bordercolor: css("--line"), font: {color: css("--ink")}},
    legend: {orientation: "h", x: 1, xanchor: "right", y: low ? -0.42 : -0.2, yanchor: "top", traceorder: "normal"}};
  return {...base, ...extra, xaxis: {...axis, ...extra.xaxis}, yaxis: {...axis, ...extra.yaxis}};
}
const options = {responsive: true, displaylogo: false, displayModeBar: false};
const line = (x, y, name, colour, more) => ({x, y, name, mode: "lines+markers", marker: {size: 3, color: colour},
  line: {color: colour, width: 1.6}, connectgaps: false, text: y.map(duration), hovertemplate: "%{text}", ...more});
// A logarithmic axis of milliseconds that reaches from a label below the values to one above them.
function timeAxis(values) {
  const shown = values.filter(v => v > 0);
  const low = shown.reduce((a, b) => Math.min(a, b), shown[0] || 1), high = shown.reduce((a, b) => Math.max(a, b), low);
  const all = [];
  for (let power = -4; power <= 8; power++)
    for (const digit of high / low > 300 ? [1] : [1, 2, 5]) all.push(Number(`${digit}e${power}`));
  const ticks = all.filter((_, i) => !(all[i + 1] < low) && !(all[i - 1] > high));
  return {type: "log", tickvals: ticks, ticktext: ticks.map(v => v < 1000 ? duration(v) : `${v / 1000} s`),
    range: [Math.log10(ticks[0]) - 0.05, Math.log10(ticks[ticks.length - 1]) + 0.05]};
}
const duration = v => v === null ? "" : v < 1 ? `${Math.round(v * 1000)} us` : v < 1000 ? `${+v.toPrecision(3)} ms`
  : `${(v / 1000).toFixed(2)} s`;

const nodes = [...new Set(data.leaders.map(l => l.leader).filter(Boolean))].sort();
const clusters = [...new Set(data.leaders.map(l => l.cluster))].slice(0, 3);
const strip = 0.055;
function ribbon(marks) {
  const hues = ["--blue", "--valid", "--unknown", "--orange", "--grey"], whole = range[1] - range[0];
  for (const led of data.leaders) {
    const row = clusters.indexOf(led.cluster);
    if (row < 0) continue;
    const colour = led.leader ? css(hues[nodes.indexOf(led.leader) % hues.length]) : css("--invalid");
    marks.shapes.push({type: "rect", xref: "x", yref: "paper", x0: led.from, x1: led.to, y0: row * strip,
      y1: row * strip + strip * 0.85, fillcolor: colour, opacity: led.leader ? 0.35 : 0.8, line: {width: 0}});
    if (led.leader && (led.to - led.from) / whole > 0.05)
      marks.annotations.push({xref: "x", yref: "paper", x: (led.from + led.to) / 2, y: row * strip + strip * 0.42,
        text: plain(`${led.leader} · term ${led.term}`), showarrow: false, yanchor: "middle",
        font: {size: 10, color: css("--ink")}});
  }
  return marks;
}
function drawLedgers(seconds) {
  const marks = faultMarks(), symbols = {lost: "x-thin", duplicated: "diamond-open", refused_present: "circle-open"};
  const rows = data.ledgers.map((row, place) => {
    marks.annotations.push({xref: "paper", x: 0, y: -place, yshift: 15, xanchor: "left", text: plain(row.name),
      showarrow: false});
    return {x: row.marks.map(m => m.at_s), y: row.marks.map(() => -place), mode: "markers",
      text: row.marks.map(m => plain(m.ref + (m.count > 1 ? ` and ${m.count - 1} more` : ""))),
      hovertemplate: "%{text}, sent at %{x:.3f} s<extra></extra>",
      marker: {symbol: symbols[row.kind] || "x-thin", size: row.marks.map(m => Math.min(14, 8 + Math.log2(m.count))),
        color: css("--invalid"), line: {color: css("--invalid"), width: 1.5}}};
  });
  Plotly.react("ledger-marks", rows, layout({...marks, xaxis: seconds, showlegend: false, hovermode: "closest",
    yaxis: {showticklabels: false, dtick: 1, fixedrange: true, range: [0.5 - rows.length, 0.7]}}), options);
}
// Counts cover whole intervals. What an interval with a fault shows must not appear to precede that fault.
const faultIn = t => data.faults.find(f => f.took_effect && Math.abs(f.from - t) < step / 2)?.from;
const placed = times => times.map(t => faultIn(t) === undefined ? t : (faultIn(t) + t + step / 2) / 2);
function steps(times, rates, areErrors) {
  const points = times.flatMap((t, i) => {
    const begin = t - step / 2, fault = faultIn(t);
    if (fault === undefined) return [[begin, rates[i]]];
    return [[begin, areErrors ? Math.min(rates[i], rates[i - 1] ?? 0) : rates[i]], [fault, rates[i]]];
  });
  points.push([times.at(-1) + step / 2, rates.at(-1)]);
  return {x: points.map(point => point[0]), y: points.map(point => point[1])};
}
function draw() {
  const s = data.series[pick.value], slow = data.slow[pick.value], t = placed(s.t);
  const seconds = {title: {text: "seconds from the start of the load", standoff: 4}, range};
  if (data.ledgers.length) drawLedgers(seconds);
  const dots = {x: step < 1.5 ? placed(slow.t) : slow.t, y: slow.ms, name: "slowest", mode: "markers", type: "scatter",
    marker: {size: slow.count.map(n => Math.min(14, 5 + 2 * Math.log2(n))), color: css("--orange"), opacity: 0.55},
    text: slow.ms.map((v, i) => `${duration(v)}${slow.count[i] > 1 ? ` (${slow.count[i]} times)` : ""}`),
    hovertemplate: "%{text}"};
  Plotly.react("latency", [dots, line(t, s.max, "max", css("--grey")), line(t, s.p99, "p99", css("--orange")),
    line(t, s.p50, "p50", css("--blue"))],
    layout({...ribbon(faultMarks()), xaxis: {...seconds, anchor: "free", position: 0},
      yaxis: {...timeAxis([s.p50, s.max, slow.ms].flat()),
        domain: [clusters.length ? clusters.length * strip + 0.02 : 0, 1]}}), options);
  const area = (y, name, colour) => ({...steps(s.t, y, y !== s.ok), name, mode: "lines", stackgroup: "all",
    line: {width: 0, color: colour, shape: "hv"}, hovertemplate: "%{y:,.1f}/s"});
  const rates = [area(s.ok, "acknowledged", css("--blue")), area(s.failed, "failed", css("--invalid")),
    area(s.unknown, "unknown", css("--unknown"))];
  const come = data.arrivals;
  if (come.t && pick.selectedIndex === 0) {
    const due = (y, name, colour, dash) => ({x: come.t, y, name, mode: "lines", hovertemplate: "%{y:,.1f}/s",
      line: {width: 1.6, color: colour, dash}});
    rates.push(due(come.offered, `${data.rate_counts} offered`, css("--ink"), "dot"));
    rates.push(due(come.dropped, `${data.rate_counts} dropped`, css("--invalid"), "dash"));
  }
  Plotly.react("rate", rates,
    layout({...faultMarks(), xaxis: seconds, yaxis: {rangemode: "tozero", ticksuffix: "/s"}}), options);
  const nines = [1, 2, 10, 100, 1000, 10000, 100000];
  const colours = {"whole run": "--grey", "before faults": "--blue", "during faults": "--orange",
    "after faults": "--valid"};
  const curves = Object.entries(data.curves[pick.value] || {}).map(([name, c]) =>
    line(c.x, c.ms, name, css(colours[name]), {mode: "lines", line: {width: name === "whole run" ? 1.4 : 2.2,
      color: css(colours[name]), dash: name === "whole run" ? "dash" : "solid"}}));
  Plotly.react("curve", curves, layout({margin: {l: 60, r: 12, t: 12, b: 40},
    xaxis: {type: "log", tickvals: nines, ticktext: ["0", "p50", "p90", "p99", "p99.9", "p99.99", "p99.999"],
      unifiedhovertitle: {text: "percentile"}},
    yaxis: timeAxis(curves.flatMap(curve => curve.y))}), options);
}
pick.addEventListener("change", draw);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
const fit = () => { for (const chart of document.querySelectorAll(".js-plotly-plot")) Plotly.Plots.resize(chart); };
addEventListener("beforeprint", fit);
addEventListener("afterprint", fit);
draw();
