// The live page's map of the services. The supervisor draws it, and escapes the names in it.
"use strict";

async function showHops() {
  const box = $("hops"), run = data.run, wasLoading = data.is_loading;
  const version = JSON.stringify([run, data.standing.verdict, data.is_judging, data.standing.answers.length]);
  if (box.run !== run) Object.assign(box, { run, hidden: true, wantsOpen: undefined });
  if (!data.supervisor.available || box.isLoading || (!wasLoading && box.version === version)) return;
  let parts;
  box.isLoading = true;
  try {
    const answer = await fetch("./swarmproof/hops", { cache: "no-store", signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    if (!answer.ok) return;
    parts = await answer.json();
  } catch {
    return; // the next refresh tries again
  } finally {
    box.isLoading = false;
  }
  if (data.run !== run) return;
  box.version = wasLoading ? "" : version;
  box.hidden = !parts.drawing;
  if (box.hidden) return;
  setText($("hop-headline"), parts.headline);
  for (const [id, html] of [["hop-drawing", parts.drawing], ["hop-figures", parts.table], ["hop-legend", parts.legend]]) {
    if ($(id).html !== html) $(id).innerHTML = html;
    $(id).html = html;
  }
  // It opens by itself once, and otherwise stays as the reader has left it.
  if (box.wantsOpen === undefined || (parts.is_open && !box.wantsOpen)) box.firstElementChild.open = box.wantsOpen = parts.is_open;
}
