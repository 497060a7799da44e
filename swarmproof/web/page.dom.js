// In Locust's own page: what page.tabs.js and page.form.js share. The prefix keeps it apart from Locust's names.
"use strict";

function swarmproofElement(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}
