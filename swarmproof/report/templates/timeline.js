// The timeline of the first screen: lanes of events above the users, the request rate and the response time.
// Lanes have a fixed height in pixels, and the panels share the rest.
"use strict";
const timeline = document.getElementById("timeline");
const LANE_PX = 19, TITLE_PX = 25, MARGIN = {l: 72, r: 14, t: 0, b: data.clock === null ? 22 : 36};
// Refused requests can be far more than the successes, which must stay visible.
const MOST_TIMES_SUCCESSES = 3;
// For leaders, and as many for faults and for stages.
const MOST_LANES = 3;
let visible = range;
const limitPick = document.getElementById("missed-limit");

const ruler = document.createElement("canvas").getContext("2d");
ruler.font = `11px ${FONT}`;
const widthOf = text => ruler.measureText(text).width;
const shorten = (text, most) => text.length > most ? `${text.slice(0, most - 1)}…` : text;
const number = value => (+value.toFixed(value < 100 ? 1 : 0)).toLocaleString("en").replaceAll(",", " ");
const period = (from, to) => (to > from ? `${from.toFixed(2)} to ${to.toFixed(2)} s` : `at ${from.toFixed(2)} s`)
  + (data.clock === null ? "" : ` (${clockAt(from)} UTC)`);
const tint = (colour, alpha) => `rgba(${css(colour).match(/\w\w/g).map(hex => parseInt(hex, 16))},${alpha})`;

// A lane has `bars` or `marks`. The `labels` of a bar are alternatives, of which the first that fits is shown.
function lanesOf(series) {
  const phases = data.phases.map((phase, i) => ({...phase, hover: phase.labels[0],
    colour: tint("--grey", i % 2 ? 0.28 : 0.14)}));
  const versions = data.side_by_side.map(([from, to]) =>
    ({from, to, hover: "both versions ran", labels: ["old and new"], colour: tint("--unknown", 0.3)}));
  const stalls = data.stalls.map(([from, to]) => ({from, to, hover: "the load generator stalled",
    labels: [`stalled ${(to - from).toFixed(1)} s`, "stalled"], colour: tint("--grey", 0.45)}));
  return [{name: "phases", bars: phases}, ...stageLanes(), ...leaderLanes(), ...faultLanes(),
    {name: "versions", bars: versions}, {name: "generator", bars: stalls}, failureLane(series)].filter(lane => lane.bars.length).concat(data.writes);
}

function stageLanes() {
  return [...new Set(data.stages.map(stage => stage.schedule))].slice(0, MOST_LANES).map(schedule => ({
    name: shorten(schedule, 11) || "stages",
    bars: data.stages.filter(stage => stage.schedule === schedule).map((stage, i) =>
      ({...stage, hover: `${schedule} ${stage.labels[0]}`.trim(), colour: tint("--valid", i % 2 ? 0.26 : 0.13)}))}));
}

function leaderLanes() {
  const distinct = key => [...new Set(data.leaders.map(led => led[key]))];
  const nodes = distinct("leader").filter(Boolean), clusters = distinct("cluster");
  const bar = led => ({...led, labels: [led.leader], hover: `${led.leader} led in term ${led.term}`,
    colour: tint("--blue", 0.14 + 0.12 * (nodes.indexOf(led.leader) % 3))});
  return clusters.map(cluster => data.leaders.filter(led => led.cluster === cluster))
    .filter(periods => periods.length > 1).slice(0, MOST_LANES)
    .map(periods => ({name: clusters.length > 1 ? shorten(periods[0].cluster, 11) : "leader",
      bars: periods.filter(led => led.leader).map(bar)}));
}

// Faults that overlap get further lanes.
function faultLanes() {
  const lanes = Array.from({length: MOST_LANES}, (_, i) => ({name: i ? "" : "faults", bars: []}));
  data.faults.forEach((fault, place) => {
    const text = shorten(fault.text, 48) + (fault.took_effect ? "" : " (no effect)");
    const lane = lanes.find(({bars}) => !(bars.at(-1)?.to > fault.from)) ?? lanes.at(-1);
    lane.bars.push({...fault, place, hover: text, labels: [text, fault.took_effect ? fault.kind : "no effect"],
      colour: tint(fault.took_effect ? "--orange" : "--grey", 0.45)});
  });
  return lanes;
}

function failureLane(series) {
  const outages = data.outages.map(([from, to]) => {
    const bound = data.stalls.some(([begin, end]) => begin === to || end === from) ? "≥ " : "";
    const length = bound + `${Math.max(to - from, 0.01).toFixed(2)} s`;
    return {from, to, hover: "outage", labels: [`outage ${length}`, length], colour: tint("--invalid", 0.4)};
  });
  // One failure among thousands of successes has no height in the panel of requests.
  const ticks = placed(series?.t ?? []).flatMap((t, i) => {
    const isInOutage = outages.some(({from, to}) => from < series.t[i] + step / 2 && to > series.t[i] - step / 2);
    if (isInOutage || !(series.failed[i] || series.unknown[i])) return [];
    const [hover, colour] = series.failed[i] ? ["failed requests", "--invalid"] : ["unknown outcomes", "--unknown"];
    return [{from: t, to: t, hover, when: `at about ${number(t)} s`, labels: [], colour: css(colour)}];
  });
  return {name: "failures", bars: [...outages, ...ticks]};
}

const tooltip = bar => `${plain(bar.hover)}<br>${bar.when ?? period(bar.from, bar.to)}`;
const note = (text, more) => ({text, showarrow: false, xanchor: "left", yanchor: "middle", borderpad: 0,
  font: {size: 11, color: css("--ink")}, ...more});

// Puts each label into its bar or else beside it, unless it would cover another bar or label.
function barLabels(bars, row, perPixel) {
  const shown = bars.filter(bar => bar.to >= visible[0] && bar.from <= visible[1]).sort((a, b) => a.from - b.from);
  let taken = visible[0];
  return shown.flatMap((bar, i) => {
    const from = Math.max(bar.from, visible[0]), next = shown[i + 1]?.from ?? visible[1], free = taken;
    taken = Math.max(taken, Math.min(bar.to, next));
    for (const text of bar.labels) {
      const width = (widthOf(text) + 9) * perPixel;
      const x = from + width <= Math.min(bar.to, next) ? from : bar.to + width <= next ? bar.to
        : from - 1.5 * width >= free ? from - width : null;
      if (x === null) continue;
      taken = Math.max(taken, x + width);
      return [note(plain(text), {x, xshift: 4, y: row, yref: "y3", name: String(bar.place),
        captureevents: "place" in bar, hovertext: tooltip(bar), hoverlabel: layout({}).hoverlabel})];
    }
    return [];
  });
}

function drawBars({name, bars}, row, perPixel) {
  const trace = {type: "bar", name, yaxis: "y3", orientation: "h", width: 0.8, y: bars.map(() => row),
    base: bars.map(bar => bar.from), x: bars.map(bar => Math.max(bar.to - bar.from, 3 * perPixel)),
    customdata: bars.map(bar => bar.place ?? null), marker: {color: bars.map(bar => bar.colour)}, hoverinfo: "text",
    hovertext: bars.map(tooltip)};
  return {traces: [trace], annotations: barLabels(bars, row, perPixel)};
}

function drawMarks({name, label, marks}, row, perPixel) {
  const x = marks.map(mark => mark.at_s), color = css("--invalid");
  const trace = {name, yaxis: "y3", mode: "markers", x, y: x.map(() => row), hoverinfo: "text", cliponaxis: false,
    hovertext: marks.map(mark => mark.lines.map(plain).join("<br>")), marker: {symbol: "x-thin", size: 7, line: {color, width: 1.5}}};
  const all = x.length ? {from: x[0] - 5 * perPixel, to: x.at(-1) + 5 * perPixel} : {from: visible[0], to: visible[0]};
  const width = (widthOf(label) + 9) * perPixel;
  const left = [all.to, all.from - width].find(at => at >= visible[0] && at + width <= visible[1]);
  return {traces: [trace], annotations: left === undefined ? []
    : [note(plain(label), {x: left, xshift: 4, y: row, yref: "y3", font: {size: 11, color}})]};
}

// Requests are counted by the interval. Next to one without a success, an outage's edge says when the successes were.
function successPeriod(series, i) {
  const begin = series.t[i] - step / 2, end = begin + step;
  const before = series.ok[i - 1] === 0 && data.outages.find(([from, to]) => from < begin && to > begin && to < end);
  const after = series.ok[i + 1] === 0 && data.outages.find(([from, to]) => from > begin && from < end && to > end);
  return series.ok[i] && (before || after) ? [before ? before[1] : begin, after ? after[0] : end] : null;
}

// The corners of a step line. All outcomes get the same times, so that they stack.
function steps(series, rates) {
  const points = series.t.flatMap((t, i) => {
    const begin = t - step / 2, fault = faultIn(t) ?? begin, working = successPeriod(series, i);
    const [from, to] = working ?? [begin, Infinity];
    const rateAt = x => {
      if (rates === series.ok) return x >= from && x < to ? rates[i] : 0;
      // A rise in failures belongs to the part of the interval that has the outage or the fault.
      const isHealthy = working ? x >= from && x < to : x < fault;
      return isHealthy ? Math.min(rates[i], rates[from > begin ? i + 1 : i - 1] ?? 0) : rates[i];
    };
    return [...new Set([begin, fault, from, to])].filter(x => x < begin + step - 0.001).sort((a, b) => a - b)
      .map(x => [x, rateAt(x)]);
  });
  points.push([series.t.at(-1) + step / 2, rates.at(-1)]);
  return {x: points.map(point => point[0]), y: points.map(point => point[1])};
}

function title(text, keys, y) {
  const legend = keys.map(([sign, name, colour]) => `<span style="color:${css(colour)}">${sign}</span> ${plain(name)}`);
  const isNarrow = timeline.clientWidth < 600;
  return note([`<b>${text}</b>`, ...legend].join(isNarrow ? " " : "    "),
    {xref: "paper", yref: "paper", x: 0, xshift: isNarrow ? -MARGIN.l : 0, y, yshift: 12,
      font: {size: isNarrow ? 10 : 11, color: css("--soft")}});
}

function drawRequests(series, domain) {
  const outcomes = [[series.ok, "succeeded", "--blue", 0.4], [series.failed, "failed", "--invalid", 0.7],
    [series.unknown, "unknown", "--unknown", 0.7]].filter(([rates], i) => i === 0 || rates.some(Boolean));
  const traces = outcomes.map(([rates, name, colour, alpha]) => ({...steps(series, rates), name,
    yaxis: "y2", mode: "lines", stackgroup: "all", line: {width: 0, shape: "hv"}, fillcolor: tint(colour, alpha),
    hoverinfo: "skip"}));
  const keys = outcomes.map(([, name, colour]) => ["■", name, colour]);
  const {t, offered = [], dropped = []} = operation === Object.keys(data.series)[0] ? data.arrivals : {};
  for (const [y, name, colour] of [[offered, "offered", "--ink"], [dropped, "dropped", "--invalid"]]) {
    if (!y.some(Boolean)) continue;
    traces.push({x: t, y, name, yaxis: "y2", mode: "lines", line: {width: 1, color: css(colour), dash: "dot"},
      hovertemplate: `%{y:,.1f}/s ${name}<extra></extra>`});
    keys.push(["┄", timeline.clientWidth < 720 ? name : `${data.rate_counts} ${name}`, colour]);
  }
  // All users start in the first interval, which may be very short.
  const scaled = rates => series.t[0] < 0 && rates.slice(1).some(Boolean) ? [0, ...rates.slice(1)] : rates;
  const totals = scaled(series.ok.map((ok, i) => ok + series.failed[i] + series.unknown[i])), peak = Math.max(...totals);
  const usual = Math.max(...scaled(series.ok), ...offered);
  const top = 1.08 * (Math.min(Math.max(peak, usual), MOST_TIMES_SUCCESSES * usual || peak) || 1);
  const annotations = [title("Requests", keys, domain[1])];
  if (peak > top)
    annotations.push(note(`↑ ${number(peak)}/s`, {x: series.t[totals.indexOf(peak)], y: top, yref: "y2",
      xanchor: "center", yanchor: "top", bgcolor: css("--card")}));
  traces.push(tooltips(series, "y2", top,
    i => outcomes.map(([rates, name]) => `${number(rates[i])}/s ${name}`).join("<br>")));
  return {traces, annotations,
    yaxis: {domain, range: [0, top], ticksuffix: "/s", nticks: 4, fixedrange: true, automargin: false}};
}

// Invisible columns, so that pointing anywhere in a panel shows the figures of that second.
const tooltips = (series, yaxis, top, textOf) => ({type: "bar", yaxis, x: series.t, y: series.t.map(() => top),
  width: step, opacity: 0, hoverinfo: "text",
  hovertext: series.t.map((t, i) => `<b>${period(Math.max(range[0], t - step / 2), t + step / 2)}</b><br>${textOf(i)}`)});

// All requests together show any missed limit, and one name shows only its own.
function shownLimit() {
  const chosen = data.limits[limitPick?.value ?? 0];
  return operation === Object.keys(data.series)[0] || chosen?.request === operation ? chosen : undefined;
}

// The limit, and the figure that it is on. A null divides the lines where there is a gap.
function limitTraces({figure, ms, periods, steps}) {
  const trace = (name, parts, line) => {
    const points = parts.flatMap(([from, to, y], i) => [[from, y], [to, y], ...parts[i + 1]?.[0] > to ? [[null, null]] : []]);
    return {name, x: points.map(([x]) => x), y: points.map(([, y]) => y), mode: "lines", hoverinfo: "skip",
      line: {color: css("--invalid"), ...line}};
  };
  return [trace("limit", periods.map(part => [...part, ms]), {width: 1.2, dash: "dash"}), trace(plain(figure), steps, {width: 2})];
}

function drawTimes(series, domain, heightPx) {
  const t = placed(series.t).map((middle, i) => successPeriod(series, i)?.reduce((from, to) => (from + to) / 2) ?? middle);
  const hasP99 = isMostlyKnown(series.p99, series.max), isDotted = name => hasP99 && name === "max";
  const columns = [["p50", "--blue"], ...hasP99 ? [["p99", "--orange"], ["max", "--grey"]] : [["max", "--orange"]]];
  const limit = shownLimit(), limited = limit ? [limit.ms, ...limit.steps.map(([, , ms]) => ms)] : [];
  const figureAt = t => (limit?.steps ?? []).filter(([from, to]) => from <= t && t < to).slice(0, 1)
    .map(([, , ms]) => `<br>${plain(limit.figure)} ${duration(ms)}`).join("");
  // The limit's key needs room above its lines.
  const yaxis = timeAxis([...series.p50, ...series.max, ...limited, 2 * Math.max(0, ...limited)], Math.max(2, Math.floor(heightPx / 22)));
  const traces = columns.map(([name, colour]) => line(t, series[name], name, css(colour),
    {hovertemplate: "", hoverinfo: "skip", ...isDotted(name) && {mode: "markers"}})).reverse();
  traces.push(tooltips(series, "y", 10 ** yaxis.range[1], i => series.max[i] === null ? "no response time"
    : columns.filter(([name]) => series[name][i] !== null)
      .map(([name]) => `${name} ${duration(series[name][i])}`).join("<br>") + figureAt(series.t[i])));
  const keys = columns.map(([name, colour]) => [isDotted(name) ? "•" : "━", name, colour]);
  const annotations = [title("Response time", keys, domain[1])], isEmpty = series.max.every(ms => ms === null);
  if (limit) {
    traces.push(...limitTraces(limit));
    annotations.push(note(`━ ${plain(shorten(limit.figure, timeline.clientWidth < 600 ? 24 : 60))}   ┅ limit ${duration(limit.ms)}`,
      {xref: "paper", yref: "paper", x: 0, xshift: 4, y: domain[1], yanchor: "top", bgcolor: css("--card"),
        font: {size: 11, color: css("--invalid")}}));
  }
  if (isEmpty)
    annotations.push(note("no successful request was timed", {xref: "paper", yref: "paper", x: 0.5, y: domain[1] / 2,
      xanchor: "center"}));
  return {traces, annotations, yaxis: {...yaxis, domain, visible: !isEmpty || Boolean(limit), fixedrange: true, automargin: false}};
}

// Each count is drawn until the next, so that no interruption appears before its cause.
function drawUsers({t, served, unserved}, domain) {
  const states = [[served, "working", "--blue", 0.25], [unserved, "failing or waiting", "--invalid", 0.7]]
    .filter(([users], i) => i === 0 || users.some(Boolean));
  const x = [...t, Math.min(t.at(-1) + step, range[1])], most = Math.max(1, ...served.map((users, i) => users + unserved[i]));
  const traces = states.map(([users, name, colour, alpha]) => ({x, y: [...users, users.at(-1)], name, yaxis: "y4",
    mode: "lines", stackgroup: "users", line: {width: 0, shape: "hv"}, fillcolor: tint(colour, alpha), hoverinfo: "skip"}));
  traces.push(tooltips({t: t.map(at => at + step / 2)}, "y4", most,
    i => `${number(served[i])} of ${number(served[i] + unserved[i])} users working`));
  return {traces, annotations: [title("Users", states.map(([, name, colour]) => ["■", name, colour]), domain[1])],
    yaxis: {domain, range: [0, 1.08 * most], tickvals: [0, most], fixedrange: true, automargin: false}};
}

// How far each ledger is behind the one that it follows.
function drawDelays(ledgers, domain) {
  const colour = place => HUES[place % 3], shared = {yaxis: "y5"};
  const traces = ledgers.flatMap(({name, t, delay_s, normal_s}, place) => [
    line(t, delay_s, name, css(colour(place)), {...shared, hovertemplate: `${plain(name)}: %{y:.1f} s behind<extra></extra>`}),
    {...shared, x: range, y: [normal_s, normal_s], mode: "lines", hoverinfo: "skip",
      line: {color: css(colour(place)), dash: "dot", width: 1}}]);
  const keys = ledgers.slice(0, 3).map(({name}, place) => ["━", shorten(name, 16), colour(place)]);
  if (ledgers.some(ledger => ledger.normal_s)) keys.push(["┄", "normal up to", "--soft"]);
  const top = Math.max(...traces.flatMap(trace => trace.y));
  return {traces, annotations: [title("Delay", keys, domain[1])],
    yaxis: {domain, range: [-0.05 * top, 1.1 * top], ticksuffix: " s", nticks: 4, fixedrange: true, automargin: false}};
}

const stallBands = (y0, y1) => bands(data.stalls, tint("--grey", 0.22), y0, y1);

function drawTimeline() {
  const series = data.series[operation], lanes = lanesOf(series), height = timeline.clientHeight - MARGIN.b;
  const widthPx = timeline.clientWidth - MARGIN.l - MARGIN.r, perPixel = (visible[1] - visible[0]) / widthPx;
  const lanesPx = Math.min(LANE_PX * lanes.length, series || data.delays ? 0.42 * height : height);
  // From the bottom: times, requests, users and delays.
  const usual = !series ? [] : data.served.t ? [0.42, 0.33, 0.25] : [0.5, 0.5];
  const shares = data.delays ? [...usual.map(share => 0.75 * share), series ? 0.25 : 1] : usual;
  const panelsPx = height - lanesPx - shares.length * TITLE_PX;
  let top = -TITLE_PX;
  const domains = shares.map(share => [(top += TITLE_PX) / height, (top += share * panelsPx) / height]);
  const panels = series ? [drawTimes(series, domains[0], shares[0] * panelsPx), drawRequests(series, domains[1])] : [];
  if (usual[2]) panels.push(drawUsers(data.served, domains[2]));
  const delays = data.delays ? [drawDelays(data.delays, domains.at(-1))] : [];
  const parts = [...panels, ...delays, ...lanes.map((lane, row) => (lane.bars ? drawBars : drawMarks)(lane, row, perPixel))];
  Plotly.react(timeline, parts.flatMap(part => part.traces), layout({
    width: timeline.clientWidth, height: timeline.clientHeight, margin: {...MARGIN, pad: 4},
    showlegend: false, hovermode: "closest", barmode: "overlay", annotations: parts.flatMap(part => part.annotations),
    shapes: domains.flatMap(panel => [...faultBands(...panel), ...stallBands(...panel)]),
    xaxis: {...clockAxis(visible, widthPx), showgrid: false, automargin: false, tickangle: 0,
      anchor: series ? "y" : data.delays ? "y5" : "y3"},
    yaxis: {...panels[0]?.yaxis ?? {visible: false}, showline: false}, yaxis2: axis({...panels[1]?.yaxis, showline: false}),
    yaxis4: axis({...panels[2]?.yaxis ?? {visible: false}, showline: false}),
    yaxis5: axis({...delays[0]?.yaxis ?? {visible: false}, showline: false}),
    yaxis3: axis({domain: [1 - lanesPx / height, 1], range: [lanes.length - 0.5, -0.5], visible: lanes.length > 0,
      tickvals: lanes.map((_, row) => row), ticktext: lanes.map(lane => plain(lane.name)),
      showgrid: false, showline: false, fixedrange: true, automargin: false}),
  }), {...options, responsive: false, doubleClick: false});
}

function zoom(to) {
  visible = to;
  document.getElementById("whole-run").hidden = to === range;
  drawTimeline();
  timeline.dispatchEvent(new Event("zoom"));
}
if (limitPick) {
  data.limits.forEach((limit, place) => limitPick.add(new Option(limit.text, place)));
  const names = document.getElementById("operation");
  limitPick.addEventListener("change", () => {
    if (!shownLimit()) operation = names.value = Object.keys(data.series)[0];
    drawTimeline();
  });
  for (const pick of picks) pick.addEventListener("change", () => {
    const own = data.limits.findIndex(limit => limit.request === operation);
    if (own >= 0 && !shownLimit()) limitPick.value = own;
    drawTimeline();
  });
}
show(drawTimeline);
new ResizeObserver(() => {
  if (timeline.layout.width !== timeline.clientWidth || timeline.layout.height !== timeline.clientHeight) drawTimeline();
}).observe(timeline);
timeline.on("plotly_relayout", change => {
  if ("xaxis.range[0]" in change || "xaxis.range[1]" in change) zoom([...timeline.layout.xaxis.range]);
});
timeline.on("plotly_doubleclick", () => zoom(range));
document.getElementById("whole-run").addEventListener("click", () => zoom(range));
function openLogs(fault) {
  const logs = document.querySelectorAll("#services .logs")[fault];
  if (!logs) return;
  logs.open = true;
  logs.scrollIntoView();
}
timeline.on("plotly_click", ({points}) => openLogs(points[0].customdata));
timeline.on("plotly_clickannotation", ({annotation}) => openLogs(annotation.name));
