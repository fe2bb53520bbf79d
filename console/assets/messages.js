// Continues a search step by step, and follows the ends of the partitions. Each step is a page of its own,
// so nothing runs on the broker once this stops asking.

const tailMs = 1000;
// A tail that is behind waits at least this long, and three times as long as its last step took.
const catchUpMs = 100;
const slowMs = 3000;
const tailRows = 200;
const byId = (id) => document.getElementById(id);
const [rows, stop, tail, state, offline] = ["rows", "stop", "tail", "state", "offline"].map(byId);
// tailUrl asks for the messages after the newest row. It moves only together with the rows.
let tailUrl = byId("status").dataset.tail;
let request, timer;

const tailing = () => tail.getAttribute("aria-pressed") === "true";

function showState(text, tone = text === "live" ? "good" : "warn") {
  state.textContent = text;
  state.className = `badge ${tone}`;
}

function halt(tone = "muted") {
  request?.abort();
  clearTimeout(timer);
  if (tailing()) showState("stopped", tone);
  stop.hidden = true;
  tail.setAttribute("aria-pressed", "false");
}

function causeOf(sent) {
  const notice = sent.response?.querySelector("#live .notice")?.textContent;
  if (notice) return notice;
  if (sent.status === 0) return "This broker does not answer.";
  if (sent.status === 401) return "The login is no longer valid.";
  if (sent.status === 503) return "This broker is starting, stopping or busy.";
  return `The request has failed with status ${sent.status}.`;
}

// fail ends a search. A tail ends only if it is refused, and otherwise asks for the same messages again.
function fail(sent) {
  offline.textContent = causeOf(sent);
  const passing = sent.status === 0 || sent.status === 429 || sent.status >= 500;
  if (!tailing() || !passing) return halt("bad");
  showState("interrupted; trying again");
  followAfter(tailMs);
}

function followAfter(delayMs) {
  timer = setTimeout(() => {
    if (!document.hidden) return load(tailUrl);
    showState("paused while the page is hidden");
    followAfter(tailMs);
  }, delayMs);
}

function trimRows() {
  const old = [...rows.children].slice(tailRows).filter((row) => !row.open);
  for (const row of old) row.remove();
  if (old.length > 0) byId("trimmed").textContent = `Only the newest ${tailRows} rows are kept.`;
}

function load(url) {
  const began = performance.now();
  const sent = (request = new XMLHttpRequest());
  sent.open("GET", url);
  sent.responseType = "document";
  sent.timeout = 15000;
  if (tailing()) timer = setTimeout(() => showState("waiting for the broker"), slowMs);
  sent.onload = sent.onerror = sent.ontimeout = () => {
    clearTimeout(timer);
    const status = sent.response?.getElementById("status");
    offline.hidden = Boolean(status);
    if (!status) return fail(sent);
    const fresh = [...sent.response.getElementById("rows").children];
    byId("status").replaceWith(status);
    rows.nextElementSibling.textContent = status.dataset.empty;
    if (!tailing()) {
      rows.append(...fresh);
      return proceed();
    }
    rows.prepend(...fresh);
    tailUrl = status.dataset.tail;
    trimRows();
    showState(status.dataset.state);
    followAfter(status.dataset.behind ? Math.max(catchUpMs, 3 * (performance.now() - began)) : tailMs);
  };
  sent.send();
}

function proceed() {
  const { follow } = byId("status").dataset;
  stop.hidden = !follow;
  if (follow) load(follow);
}

stop.addEventListener("click", () => halt());
byId("messages").addEventListener("click", (event) => {
  if (!event.target.matches("a[rel=next]")) return;
  event.preventDefault(); // a new page would lose the results so far
  halt();
  stop.hidden = false;
  load(event.target.href);
});
tail.addEventListener("click", () => {
  const start = !tailing();
  halt();
  if (!start) return;
  tail.setAttribute("aria-pressed", "true");
  showState("starting");
  load(tailUrl);
});
tail.hidden = !tailUrl;
proceed();
