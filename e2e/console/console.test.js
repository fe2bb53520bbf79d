// Drives the console of one broker in Chromium. Start it with ./run.
const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const net = require("node:net");
const os = require("node:os");
const path = require("node:path");
const readline = require("node:readline");
const { after, afterEach, before, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { Kafka, Partitioners, logLevel } = require("kafkajs");
const { chromium } = require("playwright-core");

const hostile = `"><img src=x onerror=alert(1)></pre><script>alert(2)</script>&amp;{{.}}/../?a=#`;
const topics = { orders: 6, payments: 3, "page-views": 12, inventory: 3, shipments: 2 };
const faults = [];
let browser, broker, origin, loading, load, changeable;

// startBroker returns the process, its Kafka client and the origin of its console.
async function startBroker(...more) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "kaas-console-"));
  const settings = ["listeners=PLAINTEXT://127.0.0.1:0", "http.address=127.0.0.1:0", "http.console.messages.enable=true", "group.initial.rebalance.delay.ms=0", ...more];
  const child = spawn(process.env.KAAS_BIN, ["broker", ...settings.flatMap((s) => ["--override", s])], { cwd: dir, stdio: ["ignore", "pipe", "pipe"] });
  const exited = once(child, "exit").then(() => fs.rmSync(dir, { recursive: true }));
  const kill = () => child.kill("SIGKILL");
  process.on("exit", kill);
  exited.then(() => process.off("exit", kill));
  const said = [];
  const ready = await new Promise((resolve, reject) => {
    exited.then(() => reject(new Error(`the broker has ended:\n${said.join("\n")}`)));
    for (const input of [child.stdout, child.stderr]) {
      readline.createInterface({ input }).on("line", (line) => (line.includes('"msg":"ready"') ? resolve(JSON.parse(line)) : said.push(line)));
    }
  });
  const address = ready.listeners[0].split("://")[1];
  const kafka = new Kafka({ clientId: "shop", brokers: [address], logLevel: logLevel.NOTHING });
  const clients = [];
  const connect = async (client) => (clients.push(client), await client.connect(), client);
  const stop = async () => {
    await Promise.all(clients.map((client) => client.disconnect()));
    child.kill("SIGKILL");
    await exited;
  };
  return { kafka, connect, stop, dir, address, registry: ready.schemaRegistry?.[0], origin: `http://${ready.http}` };
}

// open records whatever a page must never do: a violation of the policy, a dialog, an error, a request to another host.
async function open(url, options = {}) {
  const page = await (await browser.newContext({ viewport: { width: 1200, height: 800 }, ...options })).newPage();
  await page.exposeFunction("fault", (text) => faults.push(text));
  await page.addInitScript(() => addEventListener("securitypolicyviolation", (e) => fault(`${e.violatedDirective} ${e.blockedURI}`)));
  page.on("dialog", (dialog) => (faults.push(`dialog ${dialog.message()}`), dialog.dismiss()));
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("request", (request) => new URL(request.url()).origin === new URL(url).origin || faults.push(`request ${request.url()}`));
  await page.goto(url);
  return page;
}

async function screenshot(page, name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: path.join(process.env.SCREENSHOTS, `${name}.png`), fullPage: true });
}

const column = (page, table) => page.locator(`#${table} tbody td:first-child`).allTextContents();
const background = (page) => page.evaluate(() => getComputedStyle(document.body).backgroundColor);

before(async () => {
  broker = await startBroker();
  origin = broker.origin;
  broker.admin = await broker.connect(broker.kafka.admin());
  await broker.admin.createTopics({ topics: Object.entries(topics).map(([topic, numPartitions]) => ({ topic, numPartitions })) });
  const producer = (broker.producer = await broker.connect(broker.kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })));
  for (const [groupId, topic] of [["billing", "orders"], ["analytics", "page-views"]]) {
    const consumer = await broker.connect(broker.kafka.consumer({ groupId, maxWaitTimeInMs: 100 }));
    await consumer.subscribe({ topic });
    await consumer.run({ eachBatch: async () => {} });
  }
  await broker.admin.setOffsets({ groupId: "nightly-report", topic: "payments", partitions: [{ partition: 0, offset: "0" }] });
  loading = true;
  load = (async () => {
    for (let round = 0; loading; round++) {
      for (const [topic, partitions] of Object.entries(topics)) {
        const length = Math.ceil(partitions * (2 + Math.sin(round / 20)));
        await producer.send({ topic, messages: Array.from({ length }, (_, i) => ({ key: `customer-${i}`, value: JSON.stringify({ id: round, items: [i], note: "x".repeat(80) }) })) });
      }
      await sleep(200);
    }
  })();
  // Playwright adds --no-sandbox for every user unless it is asked for the sandbox, with which Chromium does not start as root.
  browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    chromiumSandbox: process.getuid?.() !== 0,
    args: ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
      "--host-resolver-rules=MAP rebound 127.0.0.1"],
  });
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  assert.deepEqual(faults.splice(0), []);
});

after(async () => {
  loading = false;
  await load;
  await browser?.close();
  await broker?.stop();
  await changeable?.stop();
});

test("the first page shows topics and groups, and plots appear without a reload", async () => {
  const page = await open(`${origin}/`);
  assert.equal(page.url(), `${origin}/console/`);
  assert.deepEqual((await column(page, "topics")).sort(), Object.keys(topics).sort());
  assert.deepEqual((await column(page, "groups")).sort(), ["analytics", "billing", "nightly-report"]);
  await page.locator(".plot svg").nth(1).waitFor();
  assert.match(await page.locator(".legend b").first().textContent(), /^[1-9].* KiB\/s$/);
  if (process.env.SCREENSHOTS) await sleep(45_000); // for plots with some history
  await screenshot(page, "overview");
});

test("the keyboard reaches a topic, and an update keeps the focus", async () => {
  const page = await open(`${origin}/console/topics`);
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  await page.keyboard.press("Tab");
  assert.equal(await focused(), "Skip to the content");
  await page.keyboard.press("/");
  await page.keyboard.type("paym");
  await page.locator("#topics >> text=orders").waitFor({ state: "detached" });
  for (let presses = 0; (await focused()) !== "payments"; presses++) {
    assert.ok(presses < 15, "Tab does not reach the topic");
    await page.keyboard.press("Tab");
  }
  await (await page.$("#live")).waitForElementState("hidden");
  assert.equal(await focused(), "payments");
  await page.keyboard.press("Enter");
  await page.waitForURL("**/topic?name=payments");
  assert.deepEqual(await column(page, "partitions"), ["0", "1", "2"]);
  await screenshot(page, "topic");
});

test("the theme follows the system, and a choice is kept", async () => {
  const page = await open(`${origin}/console/group?name=billing`, { colorScheme: "dark" });
  assert.equal(await background(page), "rgb(15, 19, 24)");
  assert.match(await page.locator("#members tbody").textContent(), /shop.*orders \[0 1 2 3 4 5\]/);
  await screenshot(page, "group-dark");
  await page.getByRole("button", { name: "Light" }).click();
  await page.reload();
  assert.equal(await background(page), "rgb(245, 246, 248)");
});

test("no page is wider than a narrow window", async () => {
  const page = await open(`${origin}/console/`, { viewport: { width: 360, height: 700 } });
  await screenshot(page, "narrow");
  for (const name of ["", "topics", "topic?name=orders", "messages?name=orders", "groups", "group?name=billing", "brokers", "resources", "denials",
    "transactions", "configuration", "users", "acls", "quotas", "trash", "clients"]) {
    assert.equal((await page.goto(`${origin}/console/${name}`)).status(), 200, name);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), name);
  }
});

test("hostile names and values stay text", async () => {
  await broker.admin.createTopics({ topics: [{ topic: "hostile" }] });
  const messages = [{ key: hostile, value: hostile, headers: { [hostile]: hostile } }, { value: '{"a":[1]}' }, { value: Buffer.from([0, 255]) }, { key: "gone", value: null }];
  await broker.producer.send({ topic: "hostile", messages });
  await broker.admin.setOffsets({ groupId: hostile, topic: "hostile", partitions: [{ partition: 0, offset: "1" }] });
  const page = await open(`${origin}/console/messages?name=hostile`);
  const markup = () => page.locator("main :is(img, script)").count();
  assert.deepEqual((await page.locator("pre").allTextContents()).slice(-4), ['{\n  "a": [\n    1\n  ]\n}', hostile, `${hostile}: ${hostile}`, hostile]);
  assert.equal(await page.locator("summary .line").last().textContent(), hostile);
  assert.equal(await markup(), 0);
  await page.getByLabel("Search").fill(hostile);
  await page.getByRole("button", { name: "Show" }).click();
  await page.getByText("1 found; the search is complete").waitFor();
  assert.equal(await page.getByRole("textbox", { name: "Search" }).inputValue(), hostile);
  assert.equal(await markup(), 0);
  await page.goto(`${origin}/console/groups?q=${encodeURIComponent(hostile)}`);
  assert.equal(await page.getByRole("searchbox").inputValue(), hostile);
  await page.locator("#groups tbody a").click();
  await page.waitForURL(/\/group\?/);
  assert.equal(await page.locator("h1").textContent(), hostile);
  assert.deepEqual(await column(page, "offsets"), ["hostile"]);
  assert.equal(await markup(), 0);
});

// everyLook checks the width of a page and takes its pictures, on a desktop and a phone and in both themes.
async function everyLook(page, name) {
  for (const width of [360, 1200]) {
    await page.setViewportSize({ width, height: 800 });
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} at ${width}`);
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      if (process.env.SCREENSHOTS) await page.screenshot({ path: path.join(process.env.SCREENSHOTS, `${name}-${width}-${colorScheme}.png`) });
    }
  }
}

test("messages of all partitions are compact rows that expand, and the tail keeps an open row", async () => {
  await broker.admin.createTopics({ topics: [{ topic: "invoices", numPartitions: 3 }] });
  await broker.producer.send({ topic: "invoices", messages: Array.from({ length: 60 }, (_, id) => ({ key: `customer-${id}`, value: JSON.stringify({ id }), timestamp: `${Date.now() - 60 + id}` })) });
  const page = await open(`${origin}/console/messages?name=invoices`);
  const rows = page.locator("#rows details");
  assert.ok(new Set((await page.locator(".position").allTextContents()).map((text) => text.split(":")[0])).size > 1);
  assert.ok((await rows.first().boundingBox()).height < 40);
  const position = await rows.nth(2).locator(".position").textContent();
  await rows.nth(2).locator("summary").click();
  await rows.nth(2).locator("pre.value").waitFor();
  await everyLook(page, "messages");
  await page.getByRole("button", { name: "Live tail" }).click();
  await broker.producer.send({ topic: "invoices", messages: [{ value: "just now" }] });
  await page.locator("summary", { hasText: "just now" }).waitFor();
  assert.equal(await page.locator("details[open] .position").textContent(), position);
  const positions = await page.locator(".position").allTextContents();
  assert.equal(new Set(positions).size, positions.length);
});

test("a search shows its progress, stops on request and goes on", async () => {
  await broker.admin.createTopics({ topics: [{ topic: "large" }] });
  await broker.producer.send({ topic: "large", messages: [{ value: "the needle" }] });
  for (let i = 0; i < 200; i++) { // more than two steps read
    await broker.producer.send({ topic: "large", acks: 1, messages: Array(10).fill({ value: "hay ".repeat(20_000) }) });
  }
  await broker.producer.send({ topic: "large", messages: [{ value: "a new needle" }] });
  const page = await open(`${origin}/console/messages?name=large`);
  let asked = 0;
  await page.route(/before=/, () => void asked++); // the second step gets no answer
  await page.getByLabel("Search").fill("NEEDLE");
  await page.getByRole("button", { name: "Show" }).click();
  await page.getByRole("button", { name: "Stop" }).waitFor();
  const part = await page.getByRole("progressbar").evaluate((bar) => bar.value);
  assert.ok(part > 0 && part < 1, `${part}`);
  await everyLook(page, "search");
  const cancelled = page.waitForEvent("requestfailed");
  await page.getByRole("button", { name: "Stop" }).click();
  await cancelled;
  assert.equal(asked, 1);
  await page.unrouteAll();
  await page.getByRole("link", { name: "Continue" }).click();
  await page.getByText("2 found; the search is complete").waitFor();
  assert.deepEqual(await page.locator("summary .line").allTextContents(), ["a new needle", "the needle"]);
});

// A program may use a name without a dot, so only the browser's own headers give this page away.
test("a page whose name resolves to the broker gets nothing", async () => {
  const page = await open(`${origin.replace("127.0.0.1", "rebound")}/healthz`);
  const statuses = await page.evaluate(async () => {
    const headers = { "User-Agent": "node", "Accept-Language": "", "Sec-Fetch-Mode": "cors", "X-Forwarded-For": "192.0.2.1" };
    const ask = async (path) => (await fetch(path, { headers, referrerPolicy: "no-referrer" })).status;
    return Promise.all(["/healthz", "/metrics", "/console/topics"].map(ask));
  });
  assert.deepEqual(statuses, [200, 403, 403]);
  await page.close();
});

test("a user produces, resets and restores, and another site cannot", async (t) => {
  const changing = await startBroker("http.console.changes.enable=true", "http.auth.users=ann:secret");
  t.after(changing.stop);
  const admin = await changing.connect(changing.kafka.admin());
  await admin.createTopics({ topics: [{ topic: "orders" }, { topic: "removed" }] });
  await admin.setOffsets({ groupId: "billing", topic: "orders", partitions: [{ partition: 0, offset: "0" }] });
  fs.rmSync(path.join(changing.dir, "kaas-data", "resources", "kafkatopic-removed.yaml"));
  const page = await open(`${changing.origin}/console/topic?name=orders`, { httpCredentials: { username: "ann", password: "secret" } });
  await page.getByRole("link", { name: "Produce a message" }).click();
  await page.getByLabel("Value").fill(`a/b\n${hostile}`);
  await everyLook(page, "produce");
  await page.getByRole("button", { name: "Produce" }).click();
  await page.getByRole("link", { name: "offset 0 of partition 0" }).click();
  assert.equal(await page.locator("pre.value").textContent(), `a/b\n${hostile}`);

  const site = http.createServer((_, response) => response.setHeader("Content-Type", "text/html")
    .end(`<form method="post" action="${changing.origin}/console/produce?name=orders"><button name="value" value="forged">Go</button></form>`));
  await once(site.listen(0, "127.0.0.1"), "listening");
  t.after(() => site.close().closeAllConnections());
  const foreign = await page.context().newPage();
  await foreign.goto(`http://127.0.0.1:${site.address().port}/`);
  await foreign.getByRole("button").click();
  await foreign.getByText("only its own pages may read or change anything").waitFor();
  assert.equal((await admin.fetchTopicOffsets("orders"))[0].high, "1");

  await page.goto(`${changing.origin}/console/group?name=billing`);
  await page.getByRole("link", { name: "Reset offsets" }).click();
  await page.getByRole("textbox").fill("latest");
  await page.getByRole("button", { name: "Preview" }).click();
  await page.getByText("skips 1").waitFor();
  await everyLook(page, "reset");
  await page.getByRole("button", { name: "Reset the offsets" }).click();
  await page.waitForURL(/\/group\?/);
  assert.equal((await admin.fetchOffsets({ groupId: "billing", topics: ["orders"] }))[0].partitions[0].offset, "1");

  await page.getByRole("link", { name: "Trash" }).click();
  await page.getByRole("link", { name: "Restore" }).waitFor();
  await everyLook(page, "trash");
  await page.getByRole("link", { name: "Restore" }).click();
  await page.getByRole("button", { name: "Restore" }).click();
  await page.getByRole("link", { name: "Topics" }).click();
  await page.getByRole("link", { name: "removed", exact: true }).waitFor();
});

test("schemas have versions and differences, stay text, and decode messages", async (t) => {
  const own = await startBroker("schema.registry.listeners=http://127.0.0.1:0");
  t.after(own.stop);
  const kaas = (input, ...args) => execFileSync(process.env.KAAS_BIN, [...args, "--bootstrap", own.address], { input });
  const register = (subject, type, text, ...more) => kaas(text, "schemas", "register", subject, "-", "--type", type, ...more);
  const order = (doc, ...fields) => JSON.stringify({ type: "record", name: "Order", doc, fields: [{ name: "id", type: "long" }, { name: "customer", type: "string" }, ...fields] });
  const note = { name: "note", type: "string", default: "" };
  for (const text of [order("An order."), order("An order.", note), order(hostile, note)]) register("orders-value", "avro", text);
  const money = `syntax = "proto3";\n// ${hostile}\nmessage Money { int32 cents = 1; }\n`;
  register(hostile, "protobuf", money);
  register("bills-value", "protobuf", 'syntax = "proto3"; import "m.proto"; message Bill { Money total = 1; }', "--reference", `m.proto=${hostile}`);
  kaas('{"id":7,"customer":"ann"}', "produce", "orders", "--value-schema", "orders-value:1");

  const page = await open(`${own.origin}/console/`);
  const markup = () => page.locator("main :is(img, script)").count();
  await page.getByRole("link", { name: "Schemas", exact: true }).click();
  await page.waitForURL("**/schemas");
  assert.deepEqual(await column(page, "schemas"), [hostile, "bills-value", "orders-value"]);
  await everyLook(page, "schemas");
  await page.getByRole("link", { name: "bills-value" }).click();
  await page.locator("#references a", { hasText: "onerror" }).click();
  await page.waitForURL(/onerror/);
  assert.equal(await page.locator("h1").textContent(), hostile);
  assert.equal(await page.locator("#schema pre").textContent(), money);
  assert.equal(await markup(), 0);

  await page.goto(`${own.origin}/console/subject?name=orders-value`);
  assert.deepEqual(await column(page, "versions"), ["3", "2", "1"]);
  assert.equal(JSON.parse(await page.locator("#schema pre").textContent()).doc, hostile);
  await everyLook(page, "subject");
  await page.getByRole("button", { name: "Compare" }).click();
  await page.waitForURL(/difference/);
  assert.deepEqual(await page.locator("del").allTextContents(), ['  "doc": "An order.",']);
  assert.deepEqual(await page.locator("ins").allTextContents(), [`  "doc": ${JSON.stringify(hostile)},`]);
  await page.getByLabel("From version").fill("1");
  await page.getByRole("button", { name: "Compare" }).click();
  await page.getByText("6 added, 1 removed").waitFor();
  assert.equal(await markup(), 0);
  await everyLook(page, "difference");

  await page.goto(`${own.origin}/console/messages?name=orders`);
  assert.equal(await page.locator("summary .line").textContent(), '{"id":7,"customer":"ann"}');
});

// openChangeable logs in to a broker that takes changes and has a registry. Its tests use their own topics.
const openChangeable = (page) => open(`${changeable.origin}/console/${page}`, { httpCredentials: { username: "ann", password: "secret" } });

async function startChangeable(...topics) {
  if (!changeable) {
    changeable = await startBroker("http.console.changes.enable=true", "http.auth.users=ann:secret", "schema.registry.listeners=http://127.0.0.1:0");
    changeable.admin = await changeable.connect(changeable.kafka.admin());
    changeable.producer = await changeable.connect(changeable.kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }));
  }
  if (topics.length > 0) await changeable.admin.createTopics({ topics: topics.map((topic) => ({ topic })) });
  return changeable;
}

// commit is quicker than kafkajs, which joins the group and waits for a fetch.
const commit = (group, partition, offset) => execFileSync(process.env.KAAS_BIN,
  ["groups", "reset", group, "--topic", partition, "--to-offset", `${offset}`, "--execute", "--bootstrap", changeable.address], { stdio: "pipe" });

async function askRegistry(method, path, body) {
  const headers = { "Content-Type": "application/json", Authorization: `Basic ${btoa("ann:secret")}` };
  const response = await fetch(changeable.registry + path, { method, headers, body: JSON.stringify(body) });
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

const register = async (subject, schema, more) => (await askRegistry("POST", `/subjects/${subject}/versions`, { schema: JSON.stringify(schema), ...more })).id;
const framed = (id, ...bytes) => Buffer.from([0, 0, 0, 0, id, ...bytes]);
const rowsOf = async (page, table) => (await page.locator(`#${table} tbody`).innerText()).split("\n");
const factOf = (page, title) => page.locator(".facts div", { has: page.getByText(title, { exact: true }) }).locator("dd").textContent();
const lines = (page) => page.locator("summary .line").allTextContents();
const awaitState = (page, text) => page.locator("#state", { hasText: text }).waitFor();

// A page does not wait long for a schema, so on a busy machine the first one may show its records raw.
async function awaitDecoded(page) {
  for (let tries = 0; (await page.getByText("Records are not decoded").count()) > 0 && tries < 20; tries++) await page.reload();
}

test("a topic, a record and an id lead to the schema, and a difference names all changes", async () => {
  const { producer } = await startChangeable("bills");
  const subject = ":.team:bills-value";
  const money = (doc) => ({ type: "fixed", name: "Money", size: 1, doc });
  const fields = [{ name: "total", type: "Money" }, ...Array.from({ length: 20 }, (_, i) => ({ name: `f${i}`, type: "null" }))];
  let id;
  for (const [version, owner] of [[1, "sales"], [2, hostile]]) {
    await register(":.team:money", money(`${version}`));
    const more = { references: [{ name: "Money", subject: "money", version }], metadata: { properties: { owner } } };
    id = await register(subject, { type: "record", name: "Bill", fields }, more);
  }
  await producer.send({ topic: "bills", messages: [{ value: framed(id, 65) }] });

  const page = await openChangeable("topic?name=bills");
  await screenshot(page, "topic-schemas");
  await page.locator("#subjects").getByRole("link", { name: subject }).click();
  await page.getByRole("link", { name: "What changed" }).click();
  assert.deepEqual(await rowsOf(page, "changes"), [`Property\towner\tsales\t${hostile}`, "Reference\tMoney\tversion 1 of money\tversion 2 of money"]);
  await everyLook(page, "changes");

  await page.goto(`${changeable.origin}/console/messages?name=bills`);
  await awaitDecoded(page);
  await page.locator("summary").click();
  await screenshot(page, "record-schema");
  await page.getByRole("link", { name: "version 2 of bills-value, in the .team context" }).click();
  assert.equal(await factOf(page, "Context"), ".team");
  const [versions, schema] = [await page.locator("#versions").boundingBox(), await page.locator("#schema").boundingBox()];
  assert.ok(versions.y + versions.height < 800 && versions.y < schema.y && schema.height > 800);
  await screenshot(page, "long-schema");

  await page.getByRole("link", { name: "Schemas", exact: true }).click();
  await page.getByLabel("Schema id").fill(`${id}`);
  await page.getByRole("button", { name: "Look up" }).click();
  assert.deepEqual(await rowsOf(page, "versions"), [`${subject}\t2\t.team\t${id}\tAVRO\tlive`]);
  assert.equal(JSON.parse(await page.locator("#schema pre").textContent()).name, "Bill");
  await everyLook(page, "schema-id");
});

test("a record whose schema was deleted permanently does not blame the ACLs", async () => {
  const { producer } = await startChangeable("counts");
  await producer.send({ topic: "counts", messages: [{ value: framed(await register("counts-value", "long"), 14) }] });
  const page = await openChangeable("messages?name=counts");
  await awaitDecoded(page);
  assert.deepEqual(await lines(page), ["7"]);
  await askRegistry("DELETE", "/subjects/counts-value");
  await askRegistry("DELETE", "/subjects/counts-value?permanent=true");
  await page.reload();
  assert.match(await page.locator("#rows").textContent(), /the registry has no such schema/);
  assert.doesNotMatch(await page.locator("#rows").textContent(), /may not/);
});

// doubleClick makes the second click while the browser waits for the first response, or on the next page.
async function doubleClick(page, name, when) {
  const button = page.getByRole("button", { name });
  await button.hover();
  const click = async (clickCount) => (await page.mouse.down({ clickCount }), page.mouse.up({ clickCount }));
  const loaded = page.waitForEvent("load");
  await click(1);
  if (when === "late") await loaded;
  await click(2);
  await loaded;
}

test("a double click produces, resets and restores once", async () => {
  const { admin, dir, origin } = await startChangeable("clicks", "trashed");
  const manifest = path.join(dir, "kaas-data", "resources", "kafkatopic-trashed.yaml");
  fs.rmSync(manifest);
  const page = await openChangeable("produce?name=clicks");
  const plain = await open(page.url(), { httpCredentials: { username: "ann", password: "secret" }, javaScriptEnabled: false });
  let offset = 0;
  for (const tab of [page, plain]) {
    for (const when of ["early", "late"]) {
      await tab.getByLabel("Value").fill("the same");
      await doubleClick(tab, "Produce", when);
      await tab.getByRole("link", { name: `offset ${offset++} of partition 0` }).waitFor();
      await tab.goto(`${origin}/console/produce?name=clicks`);
    }
  }
  assert.equal((await admin.fetchTopicOffsets("clicks"))[0].high, "4");

  commit("clicker", "clicks:0", 0);
  await page.goto(`${origin}/console/reset?name=clicker&topic=clicks&to=2`);
  await doubleClick(page, "Reset the offsets", "early");
  await page.waitForURL(/\/group\?/);
  assert.equal((await admin.fetchOffsets({ groupId: "clicker", topics: ["clicks"] }))[0].partitions[0].offset, "2");

  await page.goto(`${origin}/console/trash`);
  await page.getByRole("link", { name: "Restore" }).click();
  await doubleClick(page, "Restore", "early");
  await page.waitForURL(/\/(trash|topic\?name=trashed)$/);
  assert.deepEqual(await page.locator("#live .notice").allTextContents(), []);
});

test("a reset applies what its field shows", async () => {
  const { admin, producer } = await startChangeable("resets");
  await producer.send({ topic: "resets", messages: Array(5).fill({ value: "x" }) });
  commit("edited", "resets:0", 0);
  const committed = async () => (await admin.fetchOffsets({ groupId: "edited", topics: ["resets"] }))[0].partitions[0].offset;
  const page = await openChangeable("reset?name=edited&topic=resets&to=latest");
  await page.getByRole("textbox").fill("1");
  await page.keyboard.press("Enter");
  await page.getByText("skips 1").waitFor();
  await page.getByRole("textbox").fill("3");
  await page.getByRole("button", { name: "Reset the offsets" }).click();
  await page.getByText("edited after the preview").waitFor();
  await page.getByText("skips 3").waitFor();
  assert.equal(await committed(), "0");
  await screenshot(page, "reset-edited");
  await page.getByRole("button", { name: "Reset the offsets" }).click();
  await page.waitForURL(/\/group\?/);
  assert.equal(await committed(), "3");
});

test("a search says how it was read, and a mistyped filter shows its error", async () => {
  const { producer } = await startChangeable("amounts");
  await producer.send({ topic: "amounts", messages: [{ value: '{"amount":250.5}' }] });
  const page = await openChangeable("messages?name=amounts");
  for (const [search, shown] of [
    ["value.amount = 250.5", /the filter: column 14: .*compare with ==/],
    ["value.amount == 250.5", /1 found.*searched as a filter/],
    ["250.5", /1 found.*searched as text/],
    ["amount > 100", /read as text.*undeclared reference to 'amount'/],
  ]) {
    await page.getByRole("textbox", { name: "Search" }).fill(search);
    await page.getByRole("button", { name: "Show" }).click();
    await page.getByText(shown).waitFor();
  }
  await screenshot(page, "search-doubt");
});

test("a tail after a paused search skips nothing", async () => {
  const { producer } = await startChangeable("paused");
  const send = (...values) => producer.send({ topic: "paused", messages: values.map((value) => ({ value })) });
  await send(...Array(120).fill("old hit"));
  const page = await openChangeable("messages?name=paused&search=hit");
  await page.getByText(/^50 found/).waitFor();
  await send("hit during the pause", "other");
  await page.getByRole("link", { name: "Continue" }).click();
  await page.getByText(/^100 found/).waitFor();
  await page.getByRole("button", { name: "Live tail" }).click();
  await awaitState(page, "live");
  assert.deepEqual((await lines(page)).slice(0, 2), ["hit during the pause", "old hit"]);
});

test("a tail says when it is not live, and goes on after a restart", async (t) => {
  const data = fs.mkdtempSync(path.join(os.tmpdir(), "kaas-console-"));
  let own = await startBroker(`log.dirs=${data}`);
  t.after(async () => (await own.stop(), fs.rmSync(data, { recursive: true })));
  const kaas = (input, ...args) => execFileSync(process.env.KAAS_BIN, [...args, "--bootstrap", own.address], { input, stdio: "pipe" });
  // The page keeps its address, while each start of the broker takes a free port.
  let reachable = true;
  const front = net.createServer((socket) => {
    if (!reachable) return socket.destroy();
    const back = net.connect(new URL(own.origin).port, "127.0.0.1");
    for (const [from, to] of [[socket, back], [back, socket]]) from.on("error", () => to.destroy()).pipe(to);
  });
  await once(front.listen(0, "127.0.0.1"), "listening");
  t.after(() => front.close());
  kaas("", "topics", "create", "events", "-p", "1");
  const page = await open(`http://127.0.0.1:${front.address().port}/console/messages?name=events`);
  const toggle = () => page.getByRole("button", { name: "Live tail" }).click();
  const values = Array.from({ length: 121 }, (_, i) => `${i}`);
  kaas(values[0], "produce", "events");
  await toggle();
  await awaitState(page, "live");
  await toggle();
  await awaitState(page, "stopped");

  reachable = false;
  await own.stop();
  await toggle();
  await awaitState(page, "interrupted");
  await page.getByText("This broker does not answer").waitFor();
  await screenshot(page, "tail-interrupted");
  own = await startBroker(`log.dirs=${data}`);
  kaas(values.slice(1).join("\n"), "produce", "events");
  reachable = true;
  await awaitState(page, "live");
  assert.deepEqual(await lines(page), values.toReversed());
  assert.ok(await page.locator("#offline").isHidden());

  kaas("", "topics", "delete", "events", "--yes");
  await awaitState(page, "stopped");
  await page.getByText("There is no topic of this name").waitFor();
  assert.equal(await page.getByRole("button", { name: "Live tail" }).getAttribute("aria-pressed"), "false");
});

test("a group has lag in a partition that it has not committed", async () => {
  const { admin, producer } = await startChangeable();
  await admin.createTopics({ topics: [{ topic: "halves", numPartitions: 2 }] });
  await producer.send({ topic: "halves", messages: [0, 0, 1, 1, 1].map((partition) => ({ partition, value: "x" })) });
  commit("half", "halves:0", 1);
  const page = await openChangeable("group?name=half");
  assert.equal(await factOf(page, "Lag"), "4");
  assert.match((await rowsOf(page, "offsets"))[1], /^halves\t1\tnot yet\t3\t3\t/);
  await screenshot(page, "group-uncommitted");
});

require("./marks.js")({ startBroker, open, everyLook, hostile });

test("a topic leads to its clients, a record to its writer, and their names stay text", async () => {
  await broker.admin.createTopics({ topics: [{ topic: "traced" }] });
  const kafka = new Kafka({ clientId: hostile, brokers: [broker.address], logLevel: logLevel.NOTHING });
  const job = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  await job.connect();
  await job.send({ topic: "traced", messages: [{ value: "x".repeat(200_000) }] });
  await job.disconnect();
  const page = await open(`${origin}/console/topic?name=traced`);
  const markup = () => page.locator("main :is(img, script)").count();
  await page.getByRole("link", { name: "Writers and readers" }).click();
  await page.locator("#clients .badge", { hasText: "ended" }).waitFor();
  assert.deepEqual(await page.locator("#clients tbody td:nth-child(2)").allTextContents(), [hostile]);
  assert.equal(await markup(), 0);
  await page.getByRole("navigation").getByRole("link", { name: "Clients" }).click();
  await page.locator("#clients >> text=shop").first().waitFor();
  await everyLook(page, "clients");
  await page.getByLabel("One row for each").selectOption("client-id");
  await page.getByRole("button", { name: "Show" }).click();
  await page.waitForURL(/by=client-id/);
  assert.deepEqual((await column(page, "clients")).filter((id) => id === hostile || id === "shop").sort(), [hostile, "shop"]);
  await page.goto(`${origin}/console/messages?name=traced`);
  await page.locator("summary").click();
  assert.equal(await page.locator(".writer").textContent(), `Written by User:ANONYMOUS with the client id ${hostile} from 127.0.0.1`);
  await screenshot(page, "writer");
  await page.locator(".writer a").click();
  await page.waitForURL(/\/clients\?/);
  assert.deepEqual([...new Set(await page.locator("#clients tbody td:nth-child(2)").allTextContents())], [hostile]);
  assert.equal(await markup(), 0);
});

test("the policy refuses markup from a script", async () => {
  const page = await browser.newPage();
  await page.goto(`${origin}/console/brokers`);
  await screenshot(page, "brokers");
  await assert.rejects(page.evaluate(() => (document.body.innerHTML = "<b>")), /TrustedHTML/);
});

test("a local caller logs in, and then sees only what the user may", async (t) => {
  const guarded = await startBroker(
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "admin.compatibility=kafka",
    "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.2:0",
    "sasl.enabled.mechanisms=PLAIN",
    'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="secret";',
  );
  t.after(guarded.stop);
  const admin = await guarded.connect(guarded.kafka.admin());
  await admin.createTopics({ topics: [{ topic: "orders" }] });
  const page = await open(`${guarded.origin}/console/`, { httpCredentials: { username: "ann", password: "secret" } });
  assert.deepEqual(await column(page, "topics"), ["orders"]);
  const rule = { resourceType: 2, resourceName: "ord", resourcePatternType: 4, principal: "User:bob", host: "*", operation: 3, permissionType: 3 };
  await admin.createAcls({ acl: [rule] });
  await page.getByRole("link", { name: "ACLs" }).click();
  await page.getByLabel("May the user").fill("bob");
  await page.getByLabel("named").fill("orders");
  await page.getByRole("button", { name: "Check" }).click();
  await page.getByText("Allowed", { exact: true }).waitFor();
  assert.equal(await page.locator("#matching tbody").innerText(), "User:bob\tALLOW\tREAD\tTOPIC\tord\tPREFIXED\t*");
  await everyLook(page, "acls");
  await page.getByRole("link", { name: "Configuration" }).click();
  await page.getByText("super.users").waitFor();
  await everyLook(page, "configuration");
  await page.getByRole("link", { name: "Log in" }).click();
  await page.getByText("User:ann").waitFor();
  assert.deepEqual(await column(page, "topics"), []);
  await screenshot(page, "login");
});

test("a standby shows its copy, and that the source is gone, without a reload", async (t) => {
  const source = await startBroker();
  t.after(source.stop);
  const admin = await source.connect(source.kafka.admin());
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: 2 }] });
  const clientFile = path.join(broker.dir, "source.properties");
  fs.writeFileSync(clientFile, `bootstrap.servers=${source.address}\n`);
  const standby = await startBroker(`mirror.source.config=${clientFile}`);
  t.after(standby.stop);

  const page = await open(`${standby.origin}/console/`);
  await page.getByRole("link", { name: "Mirroring" }).click();
  await page.locator("#mirror").getByText("following").waitFor();
  assert.deepEqual(await column(page, "mirror"), ["orders"]);
  await screenshot(page, "mirroring");
  await source.stop();
  await page.getByText(`cannot use the source ${source.address}`).waitFor();
  await page.locator("#mirror").getByText("waiting").waitFor();
  await screenshot(page, "mirroring-without-source");
});

// Creating 10,000 topics takes half a minute.
const many = process.env.KAAS_NIGHTLY === "1" ? 10_000 : 200;
const manyText = many.toLocaleString("en-US");

test(`${manyText} topics are paged and filtered, and a broker that is gone is reported`, async (t) => {
  loading = false;
  const large = await startBroker();
  t.after(large.stop);
  const admin = await large.connect(large.kafka.admin());
  const name = (i) => `t-${String(i).padStart(4, "0")}`;
  for (let from = 0; from < many; from += 200) {
    const some = Array.from({ length: 200 }, (_, i) => ({ topic: name(from + i) }));
    await admin.createTopics({ topics: some, waitForLeaders: false, timeout: 60_000 });
  }
  const page = await open(`${large.origin}/console/topics`);
  await page.getByText(`1 to 50 of ${manyText}`).waitFor();
  const firstMs = await page.evaluate(() => performance.getEntriesByType("navigation")[0].domContentLoadedEventEnd);
  await page.getByRole("link", { name: "Next" }).click();
  await page.waitForURL(/page=2/);
  assert.equal((await column(page, "topics"))[0], "t-0050");
  const tookMs = await page.evaluate(() => performance.getEntriesByType("navigation")[0].domContentLoadedEventEnd);
  t.diagnostic(`a page of ${manyText} topics was usable after ${Math.round(firstMs)} ms, and the next after ${Math.round(tookMs)} ms`);
  assert.ok(tookMs < 3000, `${tookMs} ms`);
  await screenshot(page, "topics");
  const late = name(many - 24);
  await page.getByRole("searchbox").fill(late);
  await page.getByRole("link", { name: late }).waitFor();
  assert.deepEqual(await column(page, "topics"), [late]);
  await large.stop();
  await page.getByRole("searchbox").fill("t-1");
  await page.getByText("This broker does not answer").waitFor();
});
