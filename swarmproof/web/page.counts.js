// In Locust's own page: says since when its tables count and which workers are lost, and keeps it on the current test.
//
// Locust's page asks for nothing once a test has stopped, and its charts do not know where another one begins. It is
// therefore reloaded if somebody else starts a test, or resets a stopped one.
"use strict";

(() => {
  const bar = document.getElementById("swarmproof-bar"), notes = document.createElement("div");
  notes.id = "swarmproof-notes";
  notes.role = "status";

  let shown = null; // the epoch and state of the page's statistics; null while it awaits those after its own request
  let changes = 0, pending = 0; // its own starts and resets

  function reloadIfOutdated(epoch) {
    if (!shown || pending) return;
    const isAsking = shown.state === "spawning" || shown.state === "running";
    if (epoch.test > shown.test || (epoch.reset > shown.reset && !isAsking)) location.reload();
  }

  const plainFetch = fetch;
  const jsonOf = (answer) => answer.clone().json().catch(() => ({}));

  async function change(...request) {
    pending += 1;
    try {
      const answer = await plainFetch(...request);
      if (answer.ok && (await jsonOf(answer)).success !== false) [shown, changes] = [null, changes + 1];
      return answer;
    } finally {
      pending -= 1;
    }
  }

  async function statistics(...request) {
    const changesBefore = changes, answer = await plainFetch(...request);
    const { state, swarmproof_epoch: epoch } = await jsonOf(answer);
    if (epoch && changes === changesBefore && !pending) {
      if (shown && epoch.test > shown.test) location.reload();
      shown = { ...epoch, state };
    }
    return answer;
  }

  window.fetch = (...request) => {
    const url = String(request[0].url ?? request[0]);
    return (/\b(swarm|stats\/reset)$/.test(url) ? change : url.endsWith("stats/requests") ? statistics : plainFetch)(...request);
  };

  bar.addEventListener("standing", ({ detail }) => {
    reloadIfOutdated(detail.epoch);
    if (bar.nextSibling !== notes) bar.after(notes);
    const lines = Object.entries(detail.notes).map(([className, textContent]) => Object.assign(document.createElement("p"), { className, textContent }));
    if (lines.map((line) => line.textContent).join("") !== notes.textContent) notes.replaceChildren(...lines);
  });
})();
