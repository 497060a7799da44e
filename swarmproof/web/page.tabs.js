// In Locust's own page: fills our tabs, and lists the faults above its charts.
//
// Locust gives a tab a single table without notes, and stops updating it when the load ends, which is before the verdict.
// Its charts take no marks but its own, which are labelled "Run #1". This script must run before Locust's, which reads
// `templateArgs` once.
"use strict";

(() => {
  const element = swarmproofElement;
  const EVERY_MS = 2000;
  const ANSWER_WITHIN_MS = 30000;
  const isOurs = ({ key }) => key.startsWith("swarmproof-");
  const keys = new Map((window.templateArgs.extended_tabs ?? []).filter(isOurs).map(({ title, key }) => [title, key]));
  window.templateArgs.extended_tables = window.templateArgs.extended_tables?.filter((table) => !isOurs(table));

  const panel = element("div", { className: "swarmproof", id: "swarmproof-panel" });
  const folds = new Map(); // key of a table -> whether the reader has opened it
  const times = new Map(); // key of a fault -> its time by this browser's clock
  let title = ""; // of the selected tab
  let requests = 0, timer = 0;

  async function get(path) {
    const answer = await fetch(`./swarmproof/${path}`, { cache: "no-store", signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    return answer.json();
  }

  async function tables(key) {
    const { content } = element("template", { innerHTML: (await get(`tabs/${key}`)).html }); // escaped by the server
    for (const fold of content.querySelectorAll("details")) fold.open = folds.get(fold.dataset.key) ?? fold.open;
    swarmproofTables.sortAll(content);
    return [...content.children];
  }

  async function faultTimes() {
    const { faults, earlier } = await get("chart-faults");
    if (!faults.length) return [];
    const items = faults.map(({ key, what, age_s: age }) => {
      times.set(key, Math.min(times.get(key) ?? Infinity, Date.now() - age * 1000)); // a slow answer makes it seem later
      return element("span", { className: "badge" }, `${what} at ${new Date(times.get(key)).toLocaleTimeString()}`);
    });
    return [element("div", { className: "chart-faults" }, element("b", {}, "Faults"), earlier ? `${earlier} earlier, then` : "",
      ...items, element("a", { href: "./swarmproof" }, "Marked in the charts of the live page"))];
  }

  // Unchanged titles and folds stay in place, so that an update takes neither the focus nor a click away from them.
  function update(parent, children) {
    while (parent.childNodes.length > children.length) parent.lastChild.remove();
    children.forEach((child, place) => {
      const old = parent.childNodes[place];
      if (!old) parent.append(child);
      else if (old.nodeName === "TBODY" && child.nodeName === "TBODY") old.isEqualNode(child) || old.replaceWith(child);
      else if (old.nodeType === Node.ELEMENT_NODE && old.cloneNode().isEqualNode(child.cloneNode())) update(old, [...child.childNodes]);
      else if (!old.isEqualNode(child)) old.replaceWith(child);
    });
  }

  async function refresh() {
    clearTimeout(timer);
    const request = ++requests, key = keys.get(title);
    if (!key && title !== "Charts") return;
    let children;
    try {
      children = await (key ? tables(key) : faultTimes());
    } catch {
      const note = element("p", { role: "alert" }, "This tab cannot be updated: the web UI does not respond, or you are signed out.");
      children = [note, ...[...panel.children].filter((child) => child.role !== "alert").map((child) => child.cloneNode(true))];
    }
    if (request !== requests) return;
    update(panel, children);
    timer = setTimeout(refresh, EVERY_MS);
  }

  panel.addEventListener("click", ({ target }) => {
    const fold = target.closest("summary")?.parentElement;
    if (fold) folds.set(fold.dataset.key, !fold.open);
  });

  new MutationObserver(() => {
    const tab = document.querySelector("#root main [role=tab][aria-selected=true]");
    const bar = tab?.closest(".MuiTabs-root").parentElement;
    if (bar && bar.nextSibling !== panel) bar.after(panel);
    if ((tab?.textContent ?? "") === title) return;
    title = tab?.textContent ?? "";
    panel.replaceChildren();
    refresh();
  }).observe(document.body, { childList: true, subtree: true, attributeFilter: ["aria-selected"] });
})();
