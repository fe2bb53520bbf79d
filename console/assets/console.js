// The broker renders every page, and pages work without this module. It adds live updates,
// filtering while typing, the theme switch, the "/" key and a guard against double clicks.

const refreshMs = 5000;
const byId = (id) => document.getElementById(id);
const pause = byId("pause");
const filter = byId("filter");
let request, timer;

function setUpTheme() {
  const button = byId("theme");
  const root = document.documentElement;
  const show = (theme) => {
    if (theme) root.dataset.theme = theme;
    const dark = theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    button.textContent = dark ? "Light" : "Dark";
  };
  show(localStorage.getItem("kaas.theme"));
  button.hidden = false;
  button.addEventListener("click", () => {
    const theme = button.textContent.toLowerCase();
    localStorage.setItem("kaas.theme", theme);
    show(theme);
  });
}

// replaceLive keeps the keyboard focus and the scroll positions of tables.
function replaceLive(fresh) {
  const old = byId("live");
  const focused = old.contains(document.activeElement) ? document.activeElement : null;
  const href = focused?.getAttribute("href");
  const twins = (root) => [...root.querySelectorAll(href ? "a" : ".scroll")].filter((e) => e.getAttribute("href") === href);
  const position = focused && twins(old).indexOf(focused);
  const scrolled = [...old.querySelectorAll(".scroll")].map((e) => e.scrollLeft);
  old.replaceWith(fresh);
  fresh.querySelectorAll(".scroll").forEach((e, i) => (e.scrollLeft = scrolled[i] ?? 0));
  if (focused) (twins(fresh)[position] ?? byId("main")).focus({ preventScroll: true });
}

// load uses XMLHttpRequest, which returns a parsed document. No string is ever turned into markup here.
function load() {
  request?.abort();
  const sent = (request = new XMLHttpRequest());
  sent.open("GET", location.href);
  sent.responseType = "document";
  sent.timeout = 3 * refreshMs;
  sent.onload = sent.onerror = sent.ontimeout = () => {
    const fresh = sent.response?.getElementById("live");
    byId("offline").hidden = Boolean(fresh);
    if (fresh) replaceLive(fresh);
    else if (sent.status === 401) byId("offline").textContent = "The login is no longer valid. The figures below are old.";
    else byId("offline").textContent = "This broker does not answer. The figures below are old.";
    schedule(refreshMs);
  };
  sent.send();
}

function schedule(delayMs) {
  clearTimeout(timer);
  timer = setTimeout(() => {
    const paused = pause.getAttribute("aria-pressed") === "true";
    const selecting = !getSelection().isCollapsed;
    if (paused || selecting || document.hidden) schedule(1000);
    else load();
  }, delayMs);
}

// sendOnce holds back repeats of a change. The broker ignores them too, but another one may get them.
function sendOnce(form) {
  let sentAt = -Infinity;
  form.addEventListener("submit", (event) => {
    if (event.timeStamp - sentAt < 2 * refreshMs) event.preventDefault();
    else sentAt = event.timeStamp;
  });
  // The second click may arrive on the page that the first one has opened.
  addEventListener("click", (event) => {
    if (event.detail > 1 && event.target.closest("button")?.form === form) event.preventDefault();
  });
  // After Back, sending the form is a new change.
  addEventListener("pageshow", (event) => {
    if (!event.persisted) return;
    sentAt = -Infinity;
    form.elements.once.value = crypto.getRandomValues(new Uint32Array(4)).join("-");
  });
}

document.querySelectorAll("form[method=post]").forEach(sendOnce);

if (pause) {
  pause.hidden = false;
  pause.addEventListener("click", () => {
    pause.setAttribute("aria-pressed", pause.getAttribute("aria-pressed") !== "true");
  });
  schedule(1500);
}

// On the first page the filter is a plain form that leads to the topics.
if (filter && new URL(filter.action).pathname === location.pathname) {
  filter.addEventListener("input", () => {
    const url = new URL(location.href);
    url.searchParams.set("q", filter.elements.q.value);
    url.searchParams.delete(`${filter.getAttribute("action")}.page`);
    request?.abort();
    clearTimeout(timer);
    timer = setTimeout(() => {
      history.replaceState(null, "", url);
      load();
    }, 120);
  });
}

addEventListener("keydown", (event) => {
  if (event.key !== "/" || !filter || event.ctrlKey || event.metaKey || event.target.matches("input, select, textarea")) return;
  event.preventDefault();
  filter.elements.q.select();
  filter.elements.q.focus();
});

setUpTheme();
