// Records that do not fit the subject of their topic. console.test.js runs these with its browser.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { test } = require("node:test");

module.exports = ({ startBroker, open, everyLook, hostile }) => {
  test("invalid records are marked, and plain text needs a confirmation", async (t) => {
    const own = await startBroker("schema.registry.listeners=http://127.0.0.1:0", "http.console.changes.enable=true", "http.auth.users=ann:secret");
    t.after(own.stop);
    const registry = ["-X", `schema.registry.url=${own.registry}`, "-X", "basic.auth.user.info=ann:secret"];
    const kaas = (input, ...args) => execFileSync(process.env.KAAS_BIN, [...args, "--bootstrap", own.address, ...registry], { input });
    kaas("", "topics", "create", "orders", "--partitions", "1");
    kaas(JSON.stringify({ properties: { [hostile]: { type: "integer" } } }), "schemas", "register", "orders-value", "-", "--type", "json");
    kaas("{}", "produce", "orders", "--value-schema", "orders-value");
    kaas(`\0\0\0\0\x01${JSON.stringify({ [hostile]: "text" })}`, "produce", "orders", "--input", "raw", "--plain");

    const page = await open(`${own.origin}/console/produce?name=orders`, { httpCredentials: { username: "ann", password: "secret" } });
    const choice = page.getByLabel("In a topic with a subject");
    assert.equal(await choice.count(), 0);
    await page.getByLabel("Value").fill('{"id":7}');
    await page.getByRole("button", { name: "Produce" }).click();
    await page.getByText("--value-schema orders-value").waitFor();
    assert.equal(await page.getByLabel("Value").inputValue(), '{"id":7}');
    await everyLook(page, "produce-refused");
    await choice.selectOption("write plain text");
    await page.getByRole("button", { name: "Produce" }).click();
    await page.getByRole("link", { name: "offset 2 of partition 0" }).waitFor();

    await page.goto(`${own.origin}/console/messages?name=orders&from=0`);
    const rows = page.locator("#rows details");
    const marks = await rows.evaluateAll((all) => all.map((row) => row.querySelector("summary .badge")?.textContent ?? ""));
    assert.deepEqual(marks, ["", "invalid", "invalid"]);
    assert.match(await rows.nth(1).locator("dd.bad").textContent(), /subject orders-value: schema 1: field .*onerror/);
    await rows.nth(2).locator("summary").click();
    await rows.nth(2).getByText("it does not begin with a schema id").waitFor();
    assert.equal(await page.locator("main :is(img, script)").count(), 0);
    await everyLook(page, "invalid");
  });
};
