// The chosen metric over time, with the time axis and fault bands of charts.js.
"use strict";
const metricPick = document.getElementById("metric");
data.metrics.forEach((metric, place) => metricPick.add(new Option(metric.name, place)));
function drawMetric() {
  const metric = data.metrics[metricPick.value], values = [...metric.p5, ...metric.p95].filter(v => v !== null);
  const isLogarithmic = metric.is_time && values.every(v => v > 0), ticksuffix = metric.is_time ? " ms" : "";
  const traces = [["p95", "--orange"], ["p50", "--blue"], ["p5", "--grey"]].map(([name, colour]) =>
    line(placed(metric.t), metric[name], name, css(colour), isLogarithmic ? {} : {hovertemplate: "%{y}"}));
  Plotly.react("metric-chart", traces, layout({shapes: faultBands(), xaxis: secondsAxis(),
    yaxis: isLogarithmic ? timeAxis(values) : {rangemode: "tozero", ticksuffix}}), options);
}
show(drawMetric);
metricPick.addEventListener("change", drawMetric);
