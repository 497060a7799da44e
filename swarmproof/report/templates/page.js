// Fits the drawn charts of any page to a narrow screen, and prepares the page for printing.
"use strict";
{
  // The labels of the vertical axis keep this room.
  const AXIS_PX = 62;

  // Scaling would shrink the labels too. This moves everything together instead, and hides the labels that then collide.
  function narrow(chart, original) {
    const {width, height} = original.viewBox.baseVal, widthPx = Math.min(chart.clientWidth, width);
    if (widthPx <= AXIS_PX || widthPx === chart.viewBox.baseVal.width) return;
    const factor = (widthPx - AXIS_PX) / (width - AXIS_PX), moved = x => x <= AXIS_PX ? x : AXIS_PX + (x - AXIS_PX) * factor;
    chart.setAttribute("viewBox", `0 0 ${widthPx} ${height}`);
    chart.replaceChildren(...original.cloneNode(true).children);
    for (const node of chart.querySelectorAll("*"))
      for (const attribute of node.attributes) {
        if (/^(x[12]?|cx)$/.test(attribute.name)) attribute.value = moved(+attribute.value);
        if (attribute.name === "width") attribute.value *= factor;
        if (attribute.name === "points") attribute.value = attribute.value.replace(/[\d.]+(?=,)/g, x => moved(+x));
      }
    const taken = [];
    for (const [label, box] of [...chart.querySelectorAll("text")].map(label => [label, label.getBBox()])) {
      const x = Math.max(0, Math.min(box.x, widthPx - box.width));
      label.setAttribute("dx", x - box.x);
      if (taken.some(other => other.y === box.y && x < other.right + 6 && other.x < x + box.width + 6)) label.remove();
      else taken.push({x, y: box.y, right: x + box.width});
    }
  }
  const charts = [...document.querySelectorAll("svg.plain")].map(chart => [chart, chart.cloneNode(true)]);
  const narrowAll = () => charts.forEach(pair => narrow(...pair));
  const observer = new ResizeObserver(() => requestAnimationFrame(narrowAll));
  for (const [chart] of charts) observer.observe(chart);
  narrowAll();

  // No script runs once the browser has the paper's width, so the class `paper` gives the charts theirs in advance.
  let folded = [];
  function setPaper(isPaper) {
    if (isPaper) folded = [...folded, ...document.querySelectorAll("details:not([open])")];
    for (const fold of isPaper ? folded : folded.splice(0)) fold.open = isPaper;
    document.documentElement.classList.toggle("paper", isPaper);
    narrowAll();
    dispatchEvent(new Event("paper"));
  }
  addEventListener("beforeprint", () => setPaper(true));
  addEventListener("afterprint", () => setPaper(false));
}
