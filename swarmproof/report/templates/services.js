// CPU and memory of the services, with the time axis and fault bands of charts.js.
"use strict";
function drawServices() {
  const dashes = ["solid", "dash", "dot", "dashdot"];
  for (const [id, unit] of [["cpu", "%"], ["memory", " MiB"]]) {
    const traces = data.services.flatMap((service, place) => {
      const color = seriesColour(place), dash = dashes[Math.floor(place / HUES.length) % dashes.length];
      const shared = {name: plain(service.name), legendgroup: String(place)};
      return [{...shared, x: service.t, y: service[id], mode: service.t.length > 1 ? "lines" : "markers",
        line: {color, dash, width: 1.6, shape: "hv"}, hovertemplate: "%{y:,.1f}"},
      {...shared, x: service.restarts, y: service.restarts.map(() => 0), mode: "markers", showlegend: false,
        marker: {color, symbol: "triangle-up", size: 11}, cliponaxis: false, hovertemplate: "restarted"}];
    });
    document.getElementById(id).style.height = `${200 + 20 * Math.ceil(data.services.length / 7)}px`;
    Plotly.react(id, traces, layout({shapes: faultBands(), showlegend: true, xaxis: secondsAxis(),
      yaxis: {rangemode: "tozero", ticksuffix: unit}}), options);
  }
}
document.getElementById("service-charts").hidden = false;
show(drawServices);
