// The live page's buttons: they inject and mark faults, stop the test and start the next one.
"use strict";

function targets() {
  const names = data.nodes.filter((row) => row.state !== undefined).map((row) => row.name);
  const several = new Set(data.nodes.map((row) => row.cluster).filter(Boolean)).size > 1;
  const roles = data.clusters.flatMap(({ name }) => ["leader", "follower", "majority"].map((role) => several ? `${role} of ${name}` : role));
  const distinct = (key) => [...new Set(data.nodes.map((row) => row[key]).filter(Boolean))];
  offer($("target"), [...roles, ...distinct("service"), ...names, ...distinct("cluster").map((name) => `all of ${name}`)]);
  offer($("fault-from"), ["", ...distinct("service"), ...data.nodes.filter((row) => !row.cluster).map((row) => row.name)]);
}

function offer(select, wanted) {
  const chosen = select.value;
  if (select.dataset.key === wanted.join()) return;
  select.dataset.key = wanted.join();
  select.replaceChildren(...wanted.map((name) => element("option", { value: name }, name || "anywhere")));
  if (wanted.includes(chosen)) select.value = chosen;
}

// An answer may come late once on a busy generator. Nothing is asked of a person on that account.
function isLost() {
  return lost > 1;
}

// `aria-disabled` instead of `disabled`: a button that is off for a moment keeps the focus of who uses a keyboard.
function isOff(button) {
  return button.getAttribute("aria-disabled") === "true";
}

function buttons() {
  testButtons();
  const s = data.supervisor, idle = !data.is_loading;
  const why = isLost() ? "The web UI is not responding." : !s.available ? s.reason
    : !data.nodes.length ? "This test has no targets; to inject faults, let a plan start the servers."
    : idle ? "No test is running: start one to inject faults."
    : s.links ? "" : !data.nodes.some((row) => row.cluster) ? "Partition needs a cluster, and this test has started none." : "Partition needs proxies between the nodes: set `links = true` in the plan's [[target]].";
  setText($("why-not"), why && why[0].toUpperCase() + why.slice(1) + (why.endsWith(".") ? "" : "."));
  for (const button of document.querySelectorAll("[data-action]")) {
    const able = !isLost() && s.available && (button.dataset.action === "heal" ? !idle || s.active.length > 0
      : !idle && (button.dataset.action !== "partition" || s.links));
    button.setAttribute("aria-disabled", String(!able));
  }
  for (const button of [$("mark"), $("take-back")]) button.setAttribute("aria-disabled", String(isLost() || idle));
  offerMarks();
  if (data.nodes.length) $("act").hidden = $("nodes").closest("section").hidden = false;
  for (const select of [$("target"), $("heal-after")]) select.disabled = isLost() || !s.available || idle;
}

const MEANS = {
  kill: "SIGKILL: the process is killed immediately, and restarted when healed.",
  pause: "SIGSTOP: the process is paused with its connections open, and resumes when healed.",
  partition: "The target is isolated from the other nodes, or from the chosen service, in both directions, until healed.",
  "rolling-restart": "Each instance is stopped and started again, once the previous one is ready.",
  signal: "The main process gets the signal. If it exits, it is restarted when healed.",
  term: "SIGTERM: the process shuts down, and is restarted when healed.",
  "kill-child": "SIGKILL for one child process. If it is not replaced, the service is restarted when healed.",
  link: "The connections to the target are impaired until healed.",
  disconnect: "The connections to the target are reset; clients can reconnect immediately.",
  heal: "Ends all active faults: nodes are restarted, resumed and reconnected.",
};

let phase = ""; // the run, and whether there is load: what was said in an earlier one is of no use in the next

function forgetWhatWasSaid() {
  const next = `${data.run} ${data.is_loading}`;
  if (phase && next !== phase) for (const id of ["said", "refused"]) setText($(id), "");
  phase = next;
}

let answered = null; // of the dialog that is open

function confirmed(title, text, yes) {
  const dialog = $("confirm");
  // The last one's `close` comes a frame late, perhaps when this one is open already.
  answered?.(!dialog.open && dialog.returnValue === "yes");
  setText($("confirm-title"), title);
  setText($("confirm-text"), text);
  setText($("confirm-yes"), yes);
  dialog.returnValue = "no";
  dialog.showModal();
  return new Promise((resolve) => { answered = resolve; });
}

$("confirm").addEventListener("close", ({ target }) => {
  if (target.open) return;
  answered?.(target.returnValue === "yes");
  answered = null;
});

async function act(action, label, options = "") {
  const target = $("target").value, after = $("heal-after");
  const who = target === "leader" && data.leader ? `the leader (now ${data.leader.name})` : target;
  const title = action === "heal" ? "Heal all?" : `${label} ${who}${options && ` (${options})`}?`;
  const lasts = !["heal", "rolling-restart", "disconnect"].includes(action);
  const until = after.value ? ` Healed after ${after.selectedOptions[0].text}.` : " Until Heal is pressed.";
  if (!(await confirmed(title, MEANS[action] + (lasts ? until : ""), label.split(" ")[0]))) return;
  const body = action === "heal" ? { action } : { action, target, options, heal_after: (lasts && after.value) || null };
  setText($("said"), action === "heal" ? "healing …" : `${action} ${target} …`);
  await askToAct(body);
}

async function askToAct(body) {
  try {
    const answer = await fetch("./swarmproof/act", { method: "POST", body: JSON.stringify(body), credentials: "same-origin",
      headers: { "Content-Type": "application/json", "X-Swarmproof": "1" } });
    const said = await answer.json();
    setText($("said"), said.said || said.error || "no response");
  } catch {
    setText($("said"), "No response was received: the faults table shows whether the fault was recorded.");
  }
}

for (const button of document.querySelectorAll("[data-action]"))
  button.addEventListener("click", () => {
    if (isOff(button)) setText($("said"), $("why-not").textContent);
    else if (button.dataset.action === "other") actOnOther();
    else act(button.dataset.action, button.textContent.split(" ")[0]);
  });

function actOnOther() {
  const kind = $("other-fault").value, from = $("fault-from");
  const source = from.value && !from.disabled ? `from=${from.value}` : "";
  act(kind, `Inject ${kind} on`, `${$("fault-options").value} ${source}`.trim());
}

$("other-fault").addEventListener("change", ({ target }) => {
  const { options = "", from } = target.selectedOptions[0].dataset;
  $("fault-options").value = options;
  $("fault-from").disabled = from === undefined;
});
$("more-faults").addEventListener("click", ({ target }) => {
  $("other").hidden = !$("other").hidden;
  target.setAttribute("aria-expanded", String(!$("other").hidden));
});
$("act").addEventListener("submit", (event) => event.preventDefault());

// A mark changes nothing, can be taken back, and its time matters, so it needs no confirmation.
$("marking").addEventListener("submit", (event) => {
  event.preventDefault();
  askToAct({ action: "mark", name: $("mark-name").value, for: $("mark-for").value.trim() });
});

// The newest comes first, and is chosen.
function offerMarks() {
  const marks = data.is_loading ? data.faults.filter((fault) => fault.is_mark).reverse() : [], select = $("marks");
  const key = `${data.run} ${marks.map(({ id }) => id)}`;
  $("taking-back").hidden = !marks.length;
  if (select.dataset.key === key) return;
  select.dataset.key = key;
  select.replaceChildren(...marks.map(({ id, target, at }) => element("option", { value: id }, `${target} at ${at.toFixed(1)} s`)));
}

$("take-back").addEventListener("click", () => askToAct({ action: "take-back", mark: Number($("marks").value) }));

// ---- Stop and the next test ---------------------------------------------------------------------------------------

let pressed = null; // the button whose request is under way

function testButtons() {
  const isActive = data.is_loading || data.is_starting;
  $("stop").hidden = !isActive;
  $("new").hidden = isActive;
  $("again").hidden = isActive || data.state === "ready";
  for (const control of [$("stop"), $("again"), $("new")])
    control.setAttribute("aria-disabled", String(isLost() || pressed !== null || (!isActive && data.is_judging)));
}

function onPress(button, send) {
  button.addEventListener("click", async () => {
    if (isOff(button)) return;
    pressed = button;
    testButtons();
    let refusal;
    try {
      const reply = await (await send()).json();
      refusal = reply.success ? "" : reply.message ?? reply.error;
    } catch {
      refusal = "no response was received";
    }
    setText($("refused"), refusal && `${button.textContent}: ${refusal}`);
    pressed = null; // the next update enables the buttons that apply by then
  });
}

onPress($("stop"), () => fetch("./stop", { method: "POST" }));

// The options are left out, so that they keep their values.
onPress($("again"), async () => {
  const { load } = await (await fetch("./swarmproof/form", { cache: "no-store" })).json();
  const fields = Object.entries(load).flatMap(([name, texts]) => texts.map((text) => [name, text]));
  return fetch("./swarm", { method: "POST", body: new URLSearchParams(fields) });
});

$("new").addEventListener("click", (event) => isOff($("new")) && event.preventDefault());
