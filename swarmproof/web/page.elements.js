// What the scripts of the live page share: its state, numbers, elements and tables. Texts from outside become text nodes.
"use strict";

const SVG = "http://www.w3.org/2000/svg";
const $ = (id) => document.getElementById(id);

let data = null; // the last answer
let lost = 0; // questions in a row without an answer

function grouped(number) {
  return Math.round(number).toString().replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

function ms(value) {
  if (value === null || value === undefined) return "–";
  if (value >= 1000) return `${(value / 1000).toFixed(2)} s`;
  return `${value < 10 ? value.toFixed(2) : value < 100 ? value.toFixed(1) : value.toFixed(0)} ms`;
}

function seconds(value, bound = "") {
  return value === null || value === undefined ? "" : `${bound}${value.toFixed(2)} s`;
}

function filled(node, attributes = {}, ...children) {
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  node.append(...children);
  return node;
}

const element = (name, ...content) => filled(document.createElement(name), ...content);
const shape = (name, ...content) => filled(document.createElementNS(SVG, name), ...content);

function setText(node, text) {
  if (node.textContent !== text) node.textContent = text; // an unchanged live region must stay silent
}

function table(id, titles, cells, empty) {
  // A column that no row has anything in is left out.
  const kept = titles.map((_, place) => !cells.length || cells.some((row) => row[place] !== ""));
  const columns = titles.filter((_, place) => kept[place]), rows = cells.map((row) => row.filter((_, place) => kept[place]));
  const key = JSON.stringify([columns, rows]);
  const node = $(id);
  if (node.dataset.key === key) return; // what is selected or read aloud stays as it is
  node.dataset.key = key;
  const head = element("thead", {}, element("tr", {}, ...columns.map((title) => element("th", { scope: "col" }, title))));
  const body = element("tbody");
  for (const row of rows) body.append(element("tr", {}, ...row.map((cell, place) => {
    const label = { "data-label": columns[place] }; // shown where the table is a list: on a narrow screen
    return cell && cell.badge ? element("td", label, element("span", { class: `badge ${cell.badge}` }, cell.text))
      : element("td", String(cell).length > 60 ? { ...label, class: "wide" } : label, String(cell ?? ""));
  })));
  if (!rows.length) body.append(element("tr", {}, element("td", { colspan: String(columns.length) }, empty)));
  node.replaceChildren(head, body);
}
