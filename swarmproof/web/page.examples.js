// The live page's examples of failures. They are fetched only when their files have changed.
"use strict";

function exampleParts({ facts, reply, logs }) {
  const exchange = element("div", {}, element("dl", {}, ...facts.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, value)])));
  if (reply) exchange.append(element("pre", { class: "reply", tabindex: "0" }, reply));
  const lines = logs.flatMap(([service, text]) => [element("h4", {}, `Log of ${service}`), element("pre", { tabindex: "0" }, text)]);
  return lines.length ? [exchange, element("div", {}, ...lines)] : [exchange];
}

async function showExamples() {
  const list = $("examples"), run = data.run, version = `${run} ${data.examples_bytes}`;
  if (list.version === version || list.isLoading) return;
  let view = { groups: [], note: "" };
  list.isLoading = true;
  try {
    if (data.examples_bytes) {
      const answer = await fetch("./swarmproof/examples", { cache: "no-store", signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
      if (!answer.ok) return;
      view = await answer.json();
    }
  } catch {
    return; // the next refresh tries again
  } finally {
    list.isLoading = false;
  }
  if (list.run !== run) list.replaceChildren();
  Object.assign(list, { run, version });
  $("examples-title").hidden = !view.groups.length && !view.note;
  setText($("examples-note"), view.note);
  // Updated in place, so that what the reader has opened and scrolled stays as it is.
  view.groups.forEach(({ title, reason, examples }, place) => {
    const box = list.children[place] ?? list.appendChild(element("details", {}, element("summary", {}, element("b", {}, title), " ", reason)));
    examples.forEach((example, index) => {
      const article = box.children[index + 1] ?? box.appendChild(element("article")), key = JSON.stringify(example);
      if (article.key !== key) article.replaceChildren(...exampleParts(example));
      article.key = key;
    });
  });
}
