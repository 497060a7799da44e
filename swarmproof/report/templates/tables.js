// Sorts and filters the tables of the macro `table`, and turns their rows into cards where they do not fit the screen.
"use strict";
{
  const SORTED_FROM_ROWS = 3, FILTERED_FROM_ROWS = 13;
  // A browser shrinks a wide page by up to a third for printing, and cuts the rest.
  const MOST_PRINTED_COLUMNS = 18;
  const SCALES = {us: 1e-6, ms: 1e-3, min: 60, h: 3600, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, kB: 1e3, MB: 1e6, GB: 1e9};
  const create = (tag, properties) => Object.assign(document.createElement(tag), properties);

  // The figure that a cell begins with, as numbers.py writes it: "1 405", "≤ 1.84 ms", "3× slower". NaN if there is none.
  function figureOf(text) {
    const [, digits, unit] = text.match(/^[<>≤≥≈~+×\s]*(-?\d+(?:\s\d{3})*(?:\.\d+)?(?:e[-+]?\d+)?)\s?([a-zA-Z]*)/) ?? [];
    return digits?.replace(/\s/g, "") * (Object.hasOwn(SCALES, unit) ? SCALES[unit] : 1);
  }

  // The first click puts the largest figure or the first name on top, the second reverses that, and the third restores
  // the order. Figures come before texts, and dashes last, in both directions.
  function sortBy(head, rows) {
    const keys = rows.map(row => {
      const text = row.cells[head.cellIndex]?.textContent.trim() ?? "", figure = figureOf(text);
      return {row, text, figure, rank: /^[–-]?$/.test(text) ? 2 : +Number.isNaN(figure)};
    });
    const hasFigures = 2 * keys.filter(key => key.rank === 0).length >= keys.filter(key => key.rank < 2).length;
    const orders = hasFigures ? ["descending", "ascending"] : ["ascending", "descending"];
    const order = orders[orders.indexOf(head.ariaSort) + 1] ?? null, {compare} = new Intl.Collator("en", {numeric: true});
    for (const other of head.parentNode.cells) other.ariaSort = other === head ? order : null;
    if (order) keys.sort((a, b) => a.rank - b.rank
      || (order === "ascending" ? 1 : -1) * (a.figure - b.figure || compare(a.text, b.text)));
    rows[0].parentNode.append(...keys.map(key => key.row));
    head.closest(".table").scrollTop = 0;
  }

  function filterOf(rows) {
    const label = `Filter ${rows.length} rows`, count = create("output");
    const input = create("input", {type: "search", placeholder: label, ariaLabel: label});
    const texts = rows.map(row => [...row.cells].map(cell => cell.textContent).join("\n").toLowerCase());
    input.addEventListener("input", () => {
      const wanted = input.value.trim().toLowerCase();
      const shown = rows.filter((row, place) => !row.classList.toggle("filtered", !texts[place].includes(wanted)));
      count.value = wanted && `${shown.length} of ${rows.length}`;
    });
    return [input, count];
  }

  for (const box of document.querySelectorAll(".table")) {
    const table = box.firstElementChild, rows = [...table.tBodies[0].rows];
    const [heads, groups = []] = [...table.tHead.rows].reverse().map(row => [...row.cells]);
    const titles = groups.flatMap(group => Array(group.colSpan).fill(group.matches(".group") ? group.textContent : ""));
    for (const cell of table.querySelectorAll("td"))
      cell.dataset.label = `${titles[cell.cellIndex] ?? ""} ${heads[cell.cellIndex]?.textContent ?? ""}`.trim();
    if (rows.length >= SORTED_FROM_ROWS)
      for (const head of heads.filter(head => head.textContent)) {
        head.replaceChildren(create("button", {textContent: head.textContent, onclick: () => sortBy(head, rows)}));
        head.firstChild.dataset.group = titles[head.cellIndex] ?? "";
      }
    if (box.classList.toggle("large", rows.length >= FILTERED_FROM_ROWS)) heads[0].append(...filterOf(rows));
    let widthPx;
    const fit = () => {
      const isPaper = document.documentElement.matches(".paper");
      if (!isPaper && widthPx === box.offsetWidth) return;
      widthPx = isPaper ? undefined : box.offsetWidth;
      box.classList.remove("cards");
      box.classList.toggle("cards", isPaper ? heads.length > MOST_PRINTED_COLUMNS : box.scrollWidth > box.clientWidth + 1);
    };
    fit();
    addEventListener("paper", fit);
    new ResizeObserver(() => requestAnimationFrame(fit)).observe(box);
  }
}
