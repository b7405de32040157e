// The records of a folder: showing, following, searching and downloading them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, click, downloaded, load, sees, startNode, until, withPage } from "./rig.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";
const HOSTILE = `{"id":7214059183620948213,"event":"${MARKUP}","tags":["paid","eu"],"log.level":"warn"}`;
const node = await startNode("n1");
await node.append("orders/1", HOSTILE, { "Cairn-Key": MARKUP });
await node.fill("orders/2", 600);
// The folder has long been quiet, and a neighbour starts with the same letters.
for (let n = 0; n < 3; n++) await node.fill("orders-old", 10_000);
await node.append("orders/3", "a timeout", { "Content-Type": "text/plain" });
await node.fill("other", 10_000);

const open = (page, prefix) => page.goto(`${node.url}/ui/#/records?prefix=${encodeURIComponent(prefix)}`);
const search = (page, text) => page.getByLabel("Show only").fill(text);
const rows = (page) =>
  page.$$eval(".records .row", (all) => all.map((row) => `${row.children[0].innerText}@${row.children[1].innerText}`));
const shows = (page, ...wanted) => until(async () => `${await rows(page)}` === `${wanted}`);
const endsWith = (page, ...wanted) => until(async () => `${(await rows(page)).slice(-wanted.length)}` === `${wanted}`);
async function goTo(page, text) {
  await page.getByLabel("Go to").fill(text);
  await page.keyboard.press("Enter");
}

const steps = {
  async "the list leads to a folder's newest records, and new ones of its streams appear"(page) {
    await page.goto(`${node.url}/ui/#/streams`);
    await page.getByRole("link", { name: "Show records" }).press("Enter");
    await endsWith(page, "2@599", "3@0");
    await node.fill("orders-old", 1);
    await node.fill("orders/eu/4", 2);
    await endsWith(page, "3@0", "eu/4@0", "eu/4@1");
  },

  async "the keyboard selects a record, and its link opens it again"(page) {
    await page.keyboard.press("k");
    await sees(page, ".panel h2", "orders/eu/4 at 1");
    await page.keyboard.type("kk");
    await sees(page, ".stored", "a timeout");
    await page.reload();
    await sees(page, ".row[aria-selected=true]", "a timeout");
    await sees(page, ".stored", "a timeout");
    await goTo(page, "7");
    await sees(page, "[role=alert]", "own offset");
    await goTo(page, "1h");
    await sees(page, ".panel h2", "orders/1 at 0");
    await sees(page, ".stored", MARKUP);
    assert.equal(await page.locator("img").count(), 0);
    await audit(page, "folder");
  },

  async "go to -N counts the folder's records"(page) {
    await goTo(page, "-4");
    await sees(page, ".panel h2", "orders/2 at 599");
  },

  async "a search by text or conditions covers the folder, and nothing else"(page) {
    await page.keyboard.press("f");
    for (const [text, ...found] of [
      ["TIMEOUT", "3@0"],
      ["value.n=1 value.n=599", "2@1", "2@599", "eu/4@1"],
      ["onerror", "1@0"],
    ]) {
      await search(page, text);
      await sees(page, ".progress", `Searched all records, ${found.length} found`);
      await shows(page, ...found);
    }
  },

  async "the new forms of conditions go to the node"(page) {
    for (const [text, found] of [
      ["value.tags[]=paid value.log.level=warn", "1@0"],
      ["value*=timeout", "3@0"],
    ]) {
      await search(page, text);
      await sees(page, ".progress", /1 found.*Conditions/);
      await shows(page, found);
    }
  },

  async "the node's warning shows until a record has the field"(page) {
    await search(page, "value.<b>late=1");
    await sees(page, ".progress", /Searched all records, 0 found.*value.<b>late/);
    // A page that passes only the records of others says nothing about the field.
    const { position } = await node.fill("other", 1);
    await page.waitForRequest((request) => +new URL(request.url()).searchParams.get("from") > position);
    await sees(page, ".progress .warn", "no examined record");
    await node.append("orders/2", '{"<b>late":2}');
    await until(async () => (await page.textContent(".progress .warn")) === "");
  },

  async "a download has every match as it is stored"(page) {
    await search(page, "onerror");
    const one = await downloaded(page, "Download matches");
    assert.equal(one.name, "orders.ndjson");
    assert.equal(one.lines.length, 1);
    assert(one.lines[0].includes(`"value":${HOSTILE}`));
    await search(page, "value.n=1");
    const { lines } = await downloaded(page, "Download matches");
    assert.deepEqual(
      lines.map((line) => JSON.parse(line).stream),
      ["orders/2", "orders/eu/4"],
    );
    await page.goto(`${node.url}/ui/#/streams/orders-old`);
    const all = await downloaded(page, "Download all");
    assert.deepEqual(
      all.lines.map((line) => JSON.parse(line).offset),
      [...Array(30_001).keys()],
    );
    await sees(page, "[role=status]", "Saved 30,001 records");
  },

  async "a download that fails or is too large saves nothing"(page) {
    const files = [];
    page.on("download", (file) => files.push(file));
    const json = { status: 503, detail: "the bucket is down" };
    await page.route(/from=20000&limit=10000/, (route) =>
      route.fulfill({ status: 503, json, headers: { "Cairn-Node": "n1" } }),
    );
    await click(page, "Download all");
    await sees(page, "[role=alert]", "Nothing was saved. the bucket is down");
    await page.unrouteAll();
    // As JSON, each of these bytes takes six.
    for (let n = 0; n < 12; n++) await node.append("large/a", "\x01".repeat(1e6), { "Content-Type": "text/plain" });
    // The list need not load them too.
    await page.route(/prefix=large.*wait_ms/, () => {});
    await open(page, "large/");
    await sees(page, "h1", "large/");
    await click(page, "Download all");
    await sees(page, "[role=alert]", "Nothing was saved. These records are more than 64");
    await sees(page, ".download pre", "/v1/log/records?prefix=large/&limit=all");
    assert.deepEqual(files, []);
    await page.unrouteAll();
  },

  async "records that are trimmed or deleted leave the list"(page) {
    await open(page, "jobs/");
    await sees(page, ".progress", "No records yet");
    for (const name of ["jobs/a", "jobs/b"]) await node.fill(name, 2);
    await shows(page, "a@0", "a@1", "b@0", "b@1");
    await node.ask("/v1/streams/jobs%2Fa/trim", "POST", '{"before_offset":1}');
    await node.ask("/v1/streams/jobs%2Fb", "DELETE");
    await node.fill("jobs/b", 1);
    await shows(page, "a@1", "b@0");
  },

  async "a flood shows only the newest, and ends with the last"(page) {
    const stop = load(() => node.fill("jobs/c", 1000));
    await sees(page, ".progress", "only the newest").finally(stop);
    await node.fill("jobs/d", 1);
    await endsWith(page, "d@0");
    await sees(page, ".progress", "New records appear here");
  },

  async "a prefix that is no name stays text"(page) {
    await open(page, MARKUP);
    await sees(page, "h1", MARKUP);
    await sees(page, "[role=alert]");
  },
};

test("records of a folder", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
