// In Locust's own page: a bar with the link to the live page and the state of the test.
"use strict";

(() => {
  const EVERY_MS = 2000;
  const bar = document.getElementById("swarmproof-bar"), [link, reason] = bar.children;
  let before = null;

  // The live page's "New test" opens the form, and a start leads back there.
  const isFromLivePage = location.hash === "#new";
  let isSubmitted = false;
  if (isFromLivePage) history.replaceState(null, "", location.pathname + location.search);
  addEventListener("submit", () => { isSubmitted = true; }, true);

  // Locust stops asking for statistics once they say that no test is running, so two kinds of them are fetched again.
  // Those that a start has overtaken still say "ready", and would bring the form back. Those of a test that is stopping
  // would leave the page without the last figures and the button New.
  const plainFetch = fetch;
  let starts = 0;
  window.fetch = async (request, ...options) => {
    const startsBefore = starts, answer = await plainFetch(request, ...options);
    if (answer.url.endsWith("/swarm")) starts += 1;
    if (!answer.url.endsWith("/stats/requests")) return answer;
    const { state } = await answer.clone().json().catch(() => ({}));
    const isStopping = state === "cleanup" || state === "stopping";
    if (isStopping) await new Promise((resolve) => setTimeout(resolve, EVERY_MS / 2));
    return starts === startsBefore && !isStopping ? answer : fetch(request, ...options);
  };

  new MutationObserver((_, observer) => {
    const header = document.querySelector("#root header");
    if (!header) return;
    observer.disconnect();
    header.after(bar);
    if (isFromLivePage) [...header.querySelectorAll("button")].find((button) => button.textContent === "New")?.click();
  }).observe(document.body, { childList: true, subtree: true });

  function setText(node, text) {
    if (node.textContent !== text) node.textContent = text;
  }

  async function look() {
    try {
      const answer = await fetch("./swarmproof/standing", { credentials: "same-origin", cache: "no-store" });
      const now = await answer.json();
      setText(link, now.verdict ? `Live page: ${now.verdict}` : "Live page");
      setText(reason, now.reason ?? "");
      link.className = now.class;
      bar.dispatchEvent(new CustomEvent("standing", { detail: now }));
      if (isFromLivePage && isSubmitted && now.is_loading) {
        isSubmitted = false;
        link.click();
      }
      before = now;
    } catch {
      before = null;
    }
    setTimeout(look, isFromLivePage && !before?.is_loading ? EVERY_MS / 4 : EVERY_MS);
  }

  look();
})();
