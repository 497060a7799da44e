// In the live page and in Locust's: a double click on a button is one click.
//
// The second click is dropped wherever it lands. By then a dialog may have opened or closed, or "Run again" may have
// taken the place of "Stop". The titles of a table's columns are left alone, since a second click reverses the order.
"use strict";

(() => {
  let beganOnButton = false;
  for (const type of ["mousedown", "click"])
    addEventListener(type, (event) => {
      if (event.detail === 1 && type === "mousedown") beganOnButton = event.target.closest("button:not(th *)") !== null;
      if (event.detail < 2 || !beganOnButton) return;
      event.preventDefault();
      event.stopImmediatePropagation();
    }, true);
})();
