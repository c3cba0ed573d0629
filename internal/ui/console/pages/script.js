"use strict";
// Everything works without this script. It shows times in the reader's zone, updates the page, and filters while you type.
const by = (id) => document.getElementById(id);

// Times: the server writes UTC.
const zone = by("zone");
let utc = false;
try { utc = localStorage.getItem("utc") === "1"; } catch { /* storage is off: the choice lasts as long as the page */ }
const styles = {
  clock: { hour: "2-digit", minute: "2-digit", second: "2-digit" },
  minute: { hour: "2-digit", minute: "2-digit" },
  day: { day: "numeric", month: "short", hour: "2-digit", minute: "2-digit" },
};
function times(root) {
  for (const t of root.querySelectorAll("time")) {
    t.textContent = new Date(t.dateTime).toLocaleString("en-GB", { ...styles[t.dataset.f], timeZone: utc ? "UTC" : undefined });
    t.title = new Date(t.dateTime).toISOString().replace("T", " ").replace(/\..*/, " UTC");
  }
}
function name() {
  const here = new Date().toLocaleTimeString("en-GB", { timeZoneName: "short" }).split(" ").pop();
  by("utc").textContent = "";
  zone.hidden = false;
  zone.textContent = utc ? "UTC" : here;
  zone.title = utc ? "Show times in your own zone" : "Show times in UTC";
}
zone.addEventListener("click", () => {
  utc = !utc;
  try { localStorage.setItem("utc", utc ? "1" : "0"); } catch { /* as above */ }
  name();
  times(document);
});

// Commands: a button copies each. Browsers offer their clipboard only to pages over HTTPS or from this machine.
document.documentElement.classList.add("js");
document.addEventListener("click", async (e) => {
  if (!e.target.matches(".copy")) return;
  const code = e.target.parentNode.querySelector("code");
  try {
    await navigator.clipboard.writeText(code.textContent);
    e.target.textContent = "Copied";
  } catch {
    getSelection().selectAllChildren(code);
    e.target.textContent = document.execCommand("copy") ? "Copied" : "Press Ctrl+C";
  }
  setTimeout(() => { e.target.textContent = "Copy"; }, 2000);
});

// Search: hides VMs that do not match.
function filter() {
  const q = by("q"), all = by("clusters");
  if (!q || !all) return;
  const text = q.value.trim().toLowerCase();
  let count = 0;
  const has = (e) => e.textContent.toLowerCase().includes(text);
  for (const cluster of all.querySelectorAll("section")) {
    const whole = has(cluster.querySelector("h3"));
    let any = false;
    for (const node of cluster.querySelectorAll(".map tr, .vms tbody")) {
      const head = whole || has(node.querySelector("th"));
      let some = false;
      for (const vm of node.querySelectorAll(".map td a, .vms tr:not(.node)")) {
        vm.hidden = !head && !has(vm);
        if (!vm.hidden) { some = true; count++; }
      }
      node.hidden = text !== "" && !some;
      any ||= !node.hidden;
    }
    cluster.hidden = !any;
  }
  by("found").textContent = text ? count + " found" : "";
}
document.addEventListener("input", (e) => { if (e.target.id === "q") filter(); });

// A move to another node: shows what would be sent.
document.addEventListener("change", async (e) => {
  const node = e.target;
  if (node.name !== "to") return;
  const id = node.id.replace(/-to$/, "-plan"), wanted = node.value;
  by(id).textContent = "…";
  let plan;
  try {
    const answer = await fetch(location.pathname + "?to=" + encodeURIComponent(wanted), { signal: AbortSignal.timeout(4000) });
    plan = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById(id);
  } catch { /* as if it had no plan */ }
  if (node.value !== wanted) return; // chosen again meanwhile
  if (plan) by(id).replaceWith(plan);
  else by(id).textContent = "Hypervigil cannot show the command now. Reload the page.";
});

// Updates: each part marked data-live is replaced if it has changed, unless it is in use.
const controls = "input:not([type=hidden]), select, textarea";
function used(part) {
  const chosen = getSelection();
  const changed = (c) => c.type === "checkbox" ? c.checked !== c.defaultChecked :
    c.options ? c.selectedIndex !== Math.max(0, [...c.options].findIndex((o) => o.defaultSelected)) : c.value !== c.defaultValue;
  return part.contains(document.activeElement) && document.activeElement.matches(controls) ||
    [...part.querySelectorAll(controls)].some(changed) || !chosen.isCollapsed && part.contains(chosen.anchorNode);
}
const key = (e) => e.id || e.getAttribute("href") || e.textContent;
function replace(old, next) {
  const focus = old.contains(document.activeElement) ? key(document.activeElement) : "";
  for (const d of old.querySelectorAll("details[open]")) {
    const same = d.id && next.querySelector("#" + CSS.escape(d.id));
    if (same) same.open = true;
  }
  // A button must not change its meaning under a finger.
  const plan = (e) => e.querySelector("input[name=plan]")?.value;
  if (plan(next) && plan(next) !== plan(old)) {
    const buttons = next.querySelectorAll("button");
    for (const b of buttons) b.disabled = true;
    setTimeout(() => { for (const b of buttons) b.disabled = false; }, 1500);
  }
  old.replaceWith(next);
  if (focus) [...next.querySelectorAll("a, button, summary")].find((e) => key(e) === focus)?.focus({ preventScroll: true });
}
const parts = (root) => [...root.querySelectorAll("[data-live]")];
const shown = new Map(parts(document).map((p) => [p.id, p.outerHTML]));
async function update() {
  try {
    const answer = await fetch(location.href, { headers: { "X-Hypervigil-Update": "1" }, signal: AbortSignal.timeout(4000) });
    if (answer.status === 401) return location.reload(); // the session has ended, so this leads to the sign-in
    if (answer.status >= 500) throw new Error(answer.status);
    const next = new DOMParser().parseFromString(await answer.text(), "text/html");
    for (const part of parts(next)) {
      const old = by(part.id), text = part.outerHTML;
      if (!old || shown.get(part.id) === text || used(old)) continue;
      shown.set(part.id, text);
      times(part);
      replace(old, part);
    }
    filter();
    by("now").replaceWith(next.getElementById("now"));
    times(by("now").parentNode);
    if (document.title !== next.title) by("news").textContent = next.title;
    document.title = next.title;
    by("icon").href = next.getElementById("icon").href;
    if (document.body.classList.contains("stale")) by("news").textContent = "Hypervigil answers again.";
    document.body.classList.remove("stale");
  } catch {
    if (document.body.classList.contains("stale")) return;
    document.body.classList.add("stale");
    by("now").prepend("No answer since ");
    by("news").textContent = "Hypervigil does not answer.";
  }
}
name();
times(document);
filter();
// A link from another site comes without the cookie of the session, but a request of this page has it.
if (!document.querySelector(".login, .months, .manual")) { // a report or a runbook has nothing to update
  if (document.referrer && new URL(document.referrer).origin !== location.origin) update();
  (async () => { for (;;) { await new Promise((done) => setTimeout(done, 5000)); await update(); } })();
}
