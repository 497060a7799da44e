// The answers to the Prometheus queries, in the timeline's column and on its axis.
"use strict";
{
  const PANEL_PX = 88, MOST_PANELS = 3, KEYS_PX = 30;
  const chart = document.getElementById("query-chart"), pick = document.getElementById("query");
  for (let first = 0; first < data.queries.length; first += MOST_PANELS)
    pick.add(new Option(shorten(data.queries.slice(first, first + MOST_PANELS).map(query => query.name).join(", "), 60), first));
  pick.hidden = pick.length < 2;
  document.getElementById("query-charts").hidden = false;

  // The names of as many lines as fit beside the title.
  const heading = ({name, lines, more}) => {
    let room = timeline.clientWidth - MARGIN.l - MARGIN.r - widthOf(name) - 2 * KEYS_PX;
    const keys = lines.map((one, place) => [shorten(one.name, 32), place])
      .filter(([text]) => text && (room -= widthOf(text) + KEYS_PX) > 0)
      .map(([text, place]) => `<span style="color:${seriesColour(place)}">━</span> ${plain(text)}`);
    const unnamed = lines.length + more - Math.max(keys.length, 1);
    return [`<b>${plain(shorten(name, 48))}</b>`, ...keys, ...unnamed ? [`and ${unnamed} more`] : []].join("    ");
  };

  const draw = () => {
    const queries = data.queries.slice(+pick.value, +pick.value + MOST_PANELS), isNew = !chart.layout;
    const axes = {}, traces = [], annotations = [], shapes = [];
    queries.forEach((query, place) => {
      const row = queries.length - place, suffix = row > 1 ? row : "", yaxis = `y${suffix}`;
      const domain = [(row - 1) / queries.length, (row - TITLE_PX / PANEL_PX) / queries.length];
      axes[`yaxis${suffix}`] = axis({domain, rangemode: "tozero", fixedrange: true, nticks: 4, automargin: false,
        exponentformat: "SI", showline: false});
      traces.push(...query.limits.map(({value, text}) => ({x: range, y: [value, value], yaxis, mode: "lines",
        line: {color: css("--invalid"), dash: "dot", width: 1}, hoverinfo: "text", hovertext: plain(text)})));
      traces.push(...query.lines.map(({name, points}, i) => line(points.map(point => point[0]), points.map(point => point[1]),
        name, seriesColour(i), {yaxis, hovertemplate: "%{y:,.4~r} at %{x:.1f} s<br>%{text}<extra></extra>", text: points.map(() => plain(name))})));
      annotations.push(note(heading(query), {xref: "paper", yref: "paper", x: 0, y: domain[1], yshift: 12,
        hovertext: plain(shorten(query.query, 120)), font: {size: 11, color: css("--soft")}}));
      shapes.push(...faultBands(...domain));
    });
    const height = PANEL_PX * queries.length + MARGIN.b;
    chart.style.height = `${height}px`;
    Plotly.react(chart, traces, layout({...axes, width: timeline.clientWidth, height, annotations, shapes, showlegend: false,
      hovermode: "closest", margin: {...MARGIN, pad: 4},
      xaxis: {...clockAxis(visible, timeline.clientWidth - MARGIN.l - MARGIN.r), showgrid: false, automargin: false, tickangle: 0}}),
    {...options, responsive: false, doubleClick: false});
    if (!isNew) return;
    chart.on("plotly_relayout", change => { if ("xaxis.range[0]" in change) zoom([...chart.layout.xaxis.range]); });
    chart.on("plotly_doubleclick", () => zoom(range));
  };
  show(draw);
  pick.addEventListener("change", draw);
  timeline.addEventListener("zoom", draw);
  new ResizeObserver(() => { if (chart.layout.width !== timeline.clientWidth) draw(); }).observe(timeline);
}
