// What all charts of report.html share, and the chart of percentiles.
"use strict";
const data = JSON.parse(document.getElementById("data").textContent);
const css = name => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
// Plotly interprets tags and entities in its labels, and `%{y}` in its templates.
const plain = text => text.replace(/[&<%]/g, sign => `&#${sign.charCodeAt(0)};`);
const duration = v => v === null ? "" : v < 1 ? `${Math.round(v * 1000)} us` : v < 1000 ? `${+v.toPrecision(3)} ms`
  : `${(v / 1000).toFixed(2)} s`;
const FONT = "system-ui,-apple-system,Segoe UI,sans-serif";
const HUES = ["--blue", "--orange", "--valid", "#c266a7", "--unknown", "--grey", "#8672e0"];
const seriesColour = place => css(HUES[place % HUES.length]) || HUES[place % HUES.length];
const options = {responsive: true, displaylogo: false, displayModeBar: false, showTips: false};

const span = Object.values(data.series)[0]?.t ?? [];
const step = span.length > 1 ? span[1] - span[0] : 1;
const range = data.range;

// The timeline and the percentiles each have a list of request names, and show the one that was chosen last.
// The percentiles begin with the request that suffered most, since the phases of all together have different mixes.
const picks = [...document.querySelectorAll("select.operation")];
let operation = Object.keys(data.series)[0], curveOperation = data.worst ?? operation;
const drawings = [];
const redraw = () => drawings.forEach(draw => draw());
function show(draw) {
  drawings.push(draw);
  draw();
}
for (const pick of picks) {
  for (const name of Object.keys(data.series)) pick.add(new Option(name, name));
  if (pick.closest("#operations")) pick.value = curveOperation;
  pick.addEventListener("change", () => {
    operation = curveOperation = pick.value;
    for (const other of picks) other.value = operation;
    redraw();
  });
}
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", redraw);
addEventListener("paper", () => {
  redraw();
  // Plotly's own resizing waits for a timer, which is too late for the printer.
  for (const chart of document.querySelectorAll(":is(.chart, #hop-chart).js-plotly-plot")) Plotly.relayout(chart, {autosize: true});
});

// One shape for all periods, because Plotly is slow with hundreds.
function bands(periods, fillcolor, y0, y1) {
  const path = periods.map(([from, to]) => `M${from},${y0}V${y1}H${to}V${y0}Z`).join("");
  return path ? [{type: "path", path, xref: "x", yref: "paper", layer: "below", fillcolor,
    fillrule: "nonzero", line: {width: 0}}] : [];
}
const faultBands = (y0 = 0, y1 = 1) =>
  bands(data.faults.filter(f => f.took_effect).map(f => [f.from, f.to]), css("--band"), y0, y1);
const axis = more => ({gridcolor: css("--grid"), linecolor: css("--line"), zeroline: false, automargin: true,
  tickfont: {size: 11, color: css("--soft")}, ...more});
const secondsAxis = () => ({range: [...range], ticksuffix: " s", exponentformat: "none", hoverformat: ".1f"});
// The time of day at a second of the load, in UTC like that of the examples. Older runs may lack it.
const clockAt = (t, digits = 0) => new Date(1000 * (data.clock + t)).toISOString().slice(11, digits ? 20 + digits : 19);
const TICK_STEPS_S = [0.001, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600];
// `secondsAxis` for the period that a plot of this width shows, with the clock time below each second.
function clockAxis([from, to], widthPx) {
  if (data.clock === null) return {...secondsAxis(), range: [from, to]};
  const least = (to - from) * 88 / Math.max(widthPx, 88);
  const every = TICK_STEPS_S.find(s => s >= least) ?? 3600 * Math.ceil(least / 3600);
  const first = Math.ceil(from / every), digits = Math.max(0, Math.ceil(-Math.log10(every)));
  const tickvals = Array.from({length: Math.floor(to / every) - first + 1}, (_, i) => +((first + i) * every).toFixed(3));
  return {...secondsAxis(), range: [from, to], tickangle: 0, tickvals,
    ticktext: tickvals.map((t, i) => `${t} s<br>${clockAt(t, digits)}${i ? "" : " UTC"}`)};
}
function layout(extra) {
  return {paper_bgcolor: "rgba(0,0,0,0)", plot_bgcolor: "rgba(0,0,0,0)", margin: {l: 60, r: 12, t: 12, b: 40},
    font: {color: css("--ink"), family: FONT, size: 12}, hovermode: "x unified",
    hoverlabel: {bgcolor: css("--card"), bordercolor: css("--line"), font: {color: css("--ink")}, align: "left"},
    legend: {orientation: "h", x: 1, xanchor: "right", y: -0.14, yanchor: "top", traceorder: "normal"},
    ...extra, xaxis: axis(extra.xaxis), yaxis: axis(extra.yaxis)};
}
const line = (x, y, name, colour, more) => ({x, y, name, mode: "lines+markers", marker: {size: 3, color: colour},
  line: {color: colour, width: 1.6}, connectgaps: false, text: y.map(duration), hovertemplate: "%{text}", ...more});
// A percentile is null at a point with too few values. A line needs it at most of the points that have any.
const isMostlyKnown = (percentiles, maxima) =>
  2 * percentiles.filter(v => v !== null).length > maxima.filter(v => v !== null).length;
// A logarithmic axis of milliseconds that reaches from a label below the values to one above them.
function timeAxis(values, mostTicks = 9) {
  const shown = values.filter(v => v > 0);
  const low = shown.reduce((a, b) => Math.min(a, b), shown[0] || 1), high = shown.reduce((a, b) => Math.max(a, b), low);
  let ticks;
  for (const digits of [[1, 2, 5], [1, 3], [1]]) {
    const all = Array.from({length: 13}, (_, i) => digits.map(digit => Number(`${digit}e${i - 4}`))).flat();
    ticks = all.filter((_, i) => !(all[i + 1] < low) && !(all[i - 1] > high));
    if (ticks.length <= mostTicks) break;
  }
  const tickvals = ticks.filter((_, i) => (ticks.length - 1 - i) % Math.ceil(ticks.length / mostTicks) === 0);
  return {type: "log", tickvals, ticktext: tickvals.map(v => v < 1000 ? duration(v) : `${v / 1000} s`),
    range: [Math.log10(ticks[0]) - 0.05, Math.log10(ticks.at(-1)) + 0.05]};
}
// Counts cover whole intervals. What an interval with a fault shows must not appear to precede that fault.
const faultIn = t => data.faults.find(f => f.took_effect && Math.abs(f.from - t) < step / 2)?.from;
const placed = times => times.map(t =>
  (Math.max(faultIn(t) ?? t - step / 2, range[0]) + Math.min(t + step / 2, range[1])) / 2);

function drawPercentiles() {
  const nines = [1, 2, 10, 100, 1000, 10000, 100000];
  const colours = {"whole run": "--grey", "before faults": "--blue", "during faults": "--orange",
    "after faults": "--valid"};
  const curves = Object.entries(data.curves[curveOperation] || {}).map(([name, c]) =>
    line(c.x, c.ms, name, css(colours[name]), {mode: "lines", line: {width: name === "whole run" ? 1.4 : 2.2,
      color: css(colours[name]), dash: name === "whole run" ? "dash" : "solid"}}));
  Plotly.react("curve", curves, layout({
    xaxis: {type: "log", tickvals: nines, ticktext: ["0", "p50", "p90", "p99", "p99.9", "p99.99", "p99.999"],
      unifiedhovertitle: {text: "percentile"}},
    yaxis: timeAxis(curves.flatMap(curve => curve.y))}), options);
}
// A chart in a closed fold may have been drawn without a width.
addEventListener("toggle", ({target}) => target.open
  && target.querySelectorAll(".chart.js-plotly-plot").forEach(chart => Plotly.Plots.resize(chart)), true);
// After the first screen.
if (document.getElementById("curve")) addEventListener("load", () => show(drawPercentiles));
