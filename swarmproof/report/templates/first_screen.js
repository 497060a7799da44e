// Shortens long texts and the table of requests until they fit on the first screen, and offers the texts in full.
"use strict";
{
  const FEWEST_ROWS = 4, MOST_ROWS = 10, ROW_PX = 23;
  const screen = document.getElementById("first-screen"), button = document.getElementById("full-text");
  const box = screen.querySelector(".figures > .table");
  // Half of the next row shows that the table scrolls. A wrapped name takes the room of several rows.
  function showRows(number) {
    const fixedPx = [...box?.querySelectorAll("thead, tfoot") ?? []].reduce((sum, part) => sum + part.offsetHeight, 0);
    box?.style.setProperty("--height", `${fixedPx + (number + 0.5) * ROW_PX}px`);
  }
  // The servers' figures lengthen the screen, and take no room from the rest.
  const extraPx = () => [...screen.querySelectorAll("#query-charts, #queries")].reduce((sum, part) => sum + part.offsetHeight, 0);
  const fits = () => screen.offsetHeight - extraPx() <= Math.max(innerHeight, 720);
  const fit = () => {
    if (screen.matches(".full")) return;
    // In a narrow window the parts are stacked, and cannot all fit.
    const isWide = matchMedia("(min-width:1100px)").matches;
    let shown = isWide ? Math.min(box?.parentNode.dataset.rows ?? FEWEST_ROWS, MOST_ROWS) : MOST_ROWS;
    showRows(shown);
    for (const lines of isWide ? [5, 4, 3, 2, 1] : [4]) {
      screen.style.setProperty("--lines", lines);
      if (fits()) break;
    }
    do showRows(++shown); while (shown <= MOST_ROWS && fits());
    showRows(--shown);
    button.hidden = ![...screen.querySelectorAll(".clamp")].some(text => text.scrollHeight > text.clientHeight + 1);
  };
  button.addEventListener("click", () => {
    button.textContent = screen.classList.toggle("full") ? "Shorten the text" : "Show the full text";
    fit();
  });
  addEventListener("resize", fit);
  fit();
}
