// Shortens long texts until the timeline is on the first screen, and offers them in full.
"use strict";
{
  const screen = document.getElementById("first-screen"), button = document.getElementById("full-text");
  const fit = () => {
    if (screen.classList.contains("full")) return;
    for (const lines of [4, 3, 2, 1]) {
      screen.style.setProperty("--lines", lines);
      if (screen.offsetHeight <= Math.max(innerHeight, 720)) break;
    }
    button.hidden = ![...screen.querySelectorAll(".clamp")].some(text => text.scrollHeight > text.clientHeight + 1);
  };
  button.addEventListener("click", () => {
    button.textContent = screen.classList.toggle("full") ? "Shorten the text" : "Show the full text";
    fit();
  });
  addEventListener("resize", fit);
  fit();
}
