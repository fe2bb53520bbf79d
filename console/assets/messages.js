// Continues a search step by step, and follows the ends of the partitions. Each step is a page of its own,
// so nothing runs on the broker once this stops asking.

const tailMs = 1000;
const tailRows = 200;
const byId = (id) => document.getElementById(id);
const [rows, stop, tail] = ["rows", "stop", "tail"].map(byId);
let request, timer;

const tailing = () => tail.getAttribute("aria-pressed") === "true";

function halt() {
  request?.abort();
  clearTimeout(timer);
  stop.hidden = true;
  tail.setAttribute("aria-pressed", "false");
}

function load(url) {
  const sent = (request = new XMLHttpRequest());
  sent.open("GET", url);
  sent.responseType = "document";
  sent.timeout = 15000;
  sent.onload = sent.onerror = sent.ontimeout = () => {
    const status = sent.response?.getElementById("status");
    const offline = byId("offline");
    offline.hidden = Boolean(status);
    if (!status) {
      offline.textContent = sent.response?.querySelector("#live .notice")?.textContent ?? "This broker does not answer.";
      return halt();
    }
    const fresh = [...sent.response.getElementById("rows").children];
    byId("status").replaceWith(status);
    rows.nextElementSibling.textContent = status.dataset.empty;
    if (tailing()) {
      rows.prepend(...fresh);
      for (const row of [...rows.children].slice(tailRows)) if (!row.open) row.remove();
    } else {
      rows.append(...fresh);
    }
    proceed();
  };
  sent.send();
}

function proceed() {
  const next = byId("status").dataset;
  tail.hidden = !next.tail;
  stop.hidden = tailing() || !next.follow;
  if (tailing()) timer = setTimeout(() => (document.hidden ? proceed() : load(next.tail)), tailMs);
  else if (next.follow) load(next.follow);
}

stop.addEventListener("click", halt);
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
  load(byId("status").dataset.tail);
});
proceed();
