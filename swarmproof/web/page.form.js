// In Locust's own page: draws the options of /swarmproof/form into its start, New and Edit forms.
//
// Locust would list them alphabetically, with labels made from their names, and has no setting for either. But it submits
// every named input inside its form. This script must run before Locust's, which reads `templateArgs` once.
"use strict";

(() => {
  const element = swarmproofElement;
  window.templateArgs.extra_options = {};

  // Locust converts the names back when it submits them.
  const camelCase = (name) => name.replace(/_([a-z0-9])/g, (_, letter) => letter.toUpperCase());

  function control({ value, choices, is_multiple: multiple, is_secret: isSecret }) {
    if (typeof value === "boolean") return element("input", { type: "checkbox", checked: value });
    if (choices.length)
      return element("select", { multiple }, ...choices.map((choice) =>
        element("option", { value: choice, selected: value ? value.includes(choice) : multiple }, choice || "default")));
    return element("input", { type: isSecret ? "password" : "text", value: (value ?? []).join(","), spellcheck: false,
      autocomplete: isSecret ? "new-password" : "off" });
  }

  function field(option) {
    const id = `swarmproof-field-${option.name}`;
    const input = Object.assign(control(option), { id, name: camelCase(option.name), required: option.is_required });
    input.setAttribute("aria-describedby", `${id}-help`);
    return element("div", { className: `field ${input.type}` },
      input,
      element("label", { htmlFor: id }, option.label, option.is_required ? " *" : ""),
      element("p", { id: `${id}-help` }, option.help, " ", element("code", {}, option.flag)));
  }

  const grid = (options) => element("div", { className: "fields" }, ...options.map(field));

  // The summary names what an earlier test has changed, since those values apply although they are out of sight.
  function fold(className, title, options, contents, ...children) {
    const changed = options.filter((option) => option.is_changed).map((option) => option.label);
    const note = changed.length ? element("b", {}, `changed: ${changed.join(", ")}`) : contents.join(", ");
    return element("details", { className }, element("summary", {}, title, element("small", {}, note)), ...children);
  }

  function startFields({ first, script, more }) {
    const groups = more.map(({ title, fields }) => element("fieldset", {}, element("legend", {}, title), grid(fields)));
    return [
      grid(first),
      script.length ? fold("script", "Locustfile options", script, script.map(({ label }) => label), grid(script)) : "",
      fold("more", "More options", more.flatMap(({ fields }) => fields), more.map(({ title }) => title), ...groups),
    ];
  }

  function classLoads({ classes, has_only_loads: hasOnlyLoads }) {
    const rows = classes.flatMap(([name, text]) => [element("dt", {}, name), element("dd", {}, text)]);
    const note = hasOnlyLoads ? "Each class follows its Load, which is set in the locustfile or the plan."
      : "The number of users, the ramp and the rate apply only to the classes without a Load.";
    return element("div", { className: "swarmproof-classes" }, element("dl", {}, ...rows), element("p", {}, note));
  }

  // The main job's kill moves with the run time, so the list is fetched again whenever that changes.
  function plannedFaults(runTime) {
    const box = element("div", { className: "swarmproof-planned", role: "note", hidden: true });
    let asked = null;
    async function ask() {
      const text = runTime && !runTime.disabled ? runTime.value : "";
      if (text === asked) return;
      asked = text;
      let faults;
      try {
        ({ faults } = await (await fetch(`./swarmproof/planned-faults?run_time=${encodeURIComponent(text)}`, { cache: "no-store" })).json());
      } catch {
        faults = ["The list could not be loaded. Reload the page to see it."];
      }
      if (text !== asked || !faults) return;
      box.hidden = !faults.length;
      box.replaceChildren(element("b", {}, faults.length > 1 ? "Planned faults" : "Planned fault"),
        element("ul", {}, ...faults.map((line) => element("li", {}, line))));
    }
    for (const event of ["input", "change"]) runTime?.addEventListener(event, ask);
    ask();
    return box;
  }

  // React ignores an assignment to `value` that goes through its own setter.
  function enter(input, text) {
    Object.getOwnPropertyDescriptor(Object.getPrototypeOf(input), "value").set.call(input, text);
    input.dispatchEvent(new Event("change", { bubbles: true }));
  }

  // Locust's page forgets the chosen classes, the run time after an Edit, and whatever was started from another page.
  async function restoreLoad(form, load, touched) {
    for (const [name, [text]] of Object.entries(load)) {
      const input = form.elements[camelCase(name)];
      if (input && !input.disabled && !touched.has(input) && input.value !== text) enter(input, text);
    }
    for (const row of load.user_classes ? form.parentElement.querySelectorAll("tbody tr") : []) {
      const box = row.querySelector("[type=checkbox]");
      if (!box || touched.has(box) || box.checked === load.user_classes.includes(row.cells[1].textContent)) continue;
      box.click();
      await new Promise((resolve) => setTimeout(resolve)); // React has to see one click before the next
    }
  }

  async function extend(form) {
    const list = form.firstElementChild, host = form.elements.host, touched = new Set();
    const box = element("div", { className: "swarmproof-options" });
    list.classList.add("swarmproof-form");
    list.querySelector(":scope > [role=alert], :scope > [type=submit]").before(box);
    form.parentElement.addEventListener("input", ({ target }) => touched.add(target));
    let layout;
    try {
      layout = await (await fetch("./swarmproof/form", { cache: "no-store" })).json();
    } catch {
      box.append("The options could not be loaded, and keep their last values. Reload the page to change them.");
      return;
    }
    if (layout.classes.length) list.prepend(classLoads(layout));
    list.classList.toggle("without-users", layout.has_only_loads);
    // Locust requires both fields, even if they are hidden.
    for (const input of layout.has_only_loads ? [form.elements.userCount, form.elements.spawnRate] : [])
      if (!Number(input.value)) enter(input, "1");
    if (!host) { // Edit
      const editable = [...layout.first, ...layout.script].filter((option) => option.is_editable);
      if (editable.length) box.append(grid(editable));
      return;
    }
    list.classList.toggle("without-host", layout.is_host_unused);
    box.append(...startFields(layout));
    list.prepend(plannedFaults(form.elements.runTime));
    if (!form.closest("main")) restoreLoad(form, layout.load, touched); // New, which is a dialog
  }

  const extended = new WeakSet();
  new MutationObserver(() => {
    for (const form of document.forms) {
      if (!form.elements.userCount) continue;
      form.style.setProperty("--paper", getComputedStyle(document.body).backgroundColor); // the theme may have changed
      if (!extended.has(form)) extend(form);
      extended.add(form);
    }
  }).observe(document.body, { childList: true, subtree: true });
})();
