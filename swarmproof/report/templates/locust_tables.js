// Sorts our tables in Locust's web UI and in its report. As in Locust's tables, clicks on a column's title sort it upwards,
// then downwards, and then restore the original order.
"use strict";

const swarmproofTables = (() => {
  const orders = new Map(); // key of a table -> { title, sign }
  const places = new WeakMap(); // row -> its place in the original order

  // A cell without a value, such as a dash, comes after the figures in both directions.
  function compare(a, b, sign) {
    const [first, second] = [a.dataset.value, b.dataset.value];
    if (first !== undefined && second !== undefined) return sign * (first - second);
    if (first !== second) return first === undefined ? 1 : -1;
    return sign * a.textContent.localeCompare(b.textContent, "en", { numeric: true });
  }

  function sort(table) {
    const order = orders.get(table.dataset.key), heads = [...table.tHead.rows[0].cells], [body] = table.tBodies;
    const column = heads.findIndex((head) => head.textContent === order?.title), rows = [...body.rows];
    heads.forEach((head, place) => { head.ariaSort = place !== column ? null : order.sign > 0 ? "ascending" : "descending"; });
    rows.forEach((row, place) => places.has(row) || places.set(row, place));
    rows.sort((a, b) => (column >= 0 && compare(a.cells[column], b.cells[column], order.sign)) || places.get(a) - places.get(b));
    for (const row of rows) body.append(row);
  }

  document.addEventListener("click", ({ target }) => {
    const head = target.closest(".swarmproof th:has(button)");
    if (!head) return;
    const table = head.closest("table"), title = head.textContent, before = orders.get(table.dataset.key);
    if (before?.title !== title) orders.set(table.dataset.key, { title, sign: 1 });
    else orders.set(table.dataset.key, before.sign > 0 ? { title, sign: -1 } : undefined);
    sort(table);
  });

  // Applies the chosen orders to tables that have just arrived.
  return { sortAll: (root) => root.querySelectorAll("table").forEach(sort) };
})();
