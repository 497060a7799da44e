// The users of each class over time, with the time axis and fault bands of charts.js.
"use strict";
function drawUsers() {
  const traces = data.users.flatMap((userClass, place) => {
    const color = seriesColour(place), name = plain(userClass.name);
    const shared = {x: userClass.t, mode: userClass.t.length > 1 ? "lines" : "markers", legendgroup: String(place)};
    return [{...shared, name, y: userClass.running, line: {color, width: 2}},
      {...shared, name: `${name} asked for`, y: userClass.asked, showlegend: false,
        line: {color, width: 1.4, dash: "dot"}}];
  });
  Plotly.react("users-chart", traces, layout({shapes: faultBands(), showlegend: true, xaxis: secondsAxis(),
    yaxis: {rangemode: "tozero", title: {text: "users"}}}), options);
}
addEventListener("load", () => show(drawUsers));
