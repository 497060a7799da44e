// The delay of each ledger that follows another, with the time axis and fault bands of charts.js.
"use strict";
show(() => {
  const traces = data.delays.flatMap((ledger, place) => {
    const color = seriesColour(place), name = plain(ledger.name);
    const measured = line(ledger.t, ledger.delay_s, name, color, {hovertemplate: "%{y:.1f} s"});
    return ledger.normal_s ? [measured, {x: range, y: [ledger.normal_s, ledger.normal_s], name: `normal for ${name}`,
      mode: "lines", line: {color, dash: "dot", width: 1}, hoverinfo: "skip"}] : [measured];
  });
  const top = Math.max(1, ...traces.flatMap(trace => trace.y));
  Plotly.react("delay-chart", traces, layout({shapes: faultBands(), showlegend: true, xaxis: secondsAxis(),
    yaxis: {range: [-0.03 * top, 1.1 * top], ticksuffix: " s"}}), options);
});
