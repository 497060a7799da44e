// In Locust's own page: a bar with the link to the live page and the state of the test. Locust's tables stop updating when
// the load ends, which is before the verdict, so the page is reloaded if one of our tabs is open then.
"use strict";

(() => {
  const EVERY_MS = 2000;
  const LEFT_WITHIN_MS = 10000;
  const bar = document.getElementById("swarmproof-bar"), [link, reason] = bar.children;
  let before = null;
  let stale = false; // this page was drawn before the verdict
  let leftAt = -Infinity; // somebody has followed a link: a reload would bring them back
  addEventListener("beforeunload", () => { leftAt = performance.now(); });

  // The live page's "New test" opens the form, and a start leads back there.
  const isFromLivePage = location.hash === "#new";
  let isSubmitted = false;
  if (isFromLivePage) history.replaceState(null, "", location.pathname + location.search);
  addEventListener("submit", () => { isSubmitted = true; }, true);

  // Statistics that a start has overtaken still say "ready". Locust would bring its form back, and stop asking.
  const plainFetch = fetch;
  let starts = 0;
  window.fetch = async (request, ...options) => {
    const startsBefore = starts, answer = await plainFetch(request, ...options);
    if (answer.url.endsWith("/swarm")) starts += 1;
    if (!answer.url.endsWith("/stats/requests")) return answer;
    await answer.clone().blob();
    return starts === startsBefore ? answer : fetch(request, ...options);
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
      if (isFromLivePage && isSubmitted && now.is_loading) {
        isSubmitted = false;
        link.click();
      }
      const ours = (new URLSearchParams(location.search).get("tab") || "").startsWith("swarmproof-");
      const busy = document.forms.length || performance.now() - leftAt < LEFT_WITHIN_MS;
      if (!now.final) stale = false;
      else if (before && !before.final) stale = true;
      if (stale && ours && !busy) location.reload();
      before = now;
    } catch {
      before = null;
    }
    setTimeout(look, isFromLivePage && !before?.is_loading ? EVERY_MS / 4 : EVERY_MS);
  }

  look();
})();
