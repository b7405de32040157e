// Finding, reading, appending to and managing streams in the browser.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { test } from "node:test";
import { audit, cairn, click, load, sees, startNode, until, withPage } from "./rig.mjs";

const EU = "/v1/streams/payments%2Feu";
const SELECTED = ".row[aria-selected=true]";
const node = await startNode("n1");
for (const from of [0, 4000, 8000])
  await node.fill("payments/eu", 4000, (n) => ({ n: from + n, type: n === 7 ? "Refund" : "sale" }));

const open = (page, path) => page.goto(`${node.url}/ui/#/streams${path}`);
async function enter(page, label, text) {
  await page.getByLabel(label).fill(text);
  await page.keyboard.press("Enter");
}

const steps = {
  async "the keyboard finds a stream and opens it at its end"(page) {
    await open(page, "");
    await sees(page, "td", "payments/");
    await page.keyboard.type("/pay");
    await sees(page, "[role=option]", "payments/");
    await page.keyboard.press("Enter");
    await sees(page, "[role=option]", "payments/eu");
    await audit(page, "streams");
    await page.keyboard.press("Enter");
    await sees(page, "#record-11999");
    assert((await page.locator(".row").count()) < 60);
  },

  async "scrolling up stops following, and nothing moves"(page) {
    await page.locator(".records").evaluate((list) => (list.scrollTop = 0));
    await sees(page, "#record-11799");
    const place = () => page.locator("#record-11805").boundingBox();
    const before = await place();
    await node.fill("payments/eu", 3);
    await sees(page, ".follow", "3 new");
    assert.deepEqual(await place(), before);
    await page.keyboard.press("f");
    await sees(page, "#record-12002");
  },

  async "one field takes offsets and times in the chosen zone"(page) {
    const { timestamp } = await node.ask(`${EU}/records/12000`);
    const tokyo = new Date(Date.parse(timestamp) + 9 * 36e5).toISOString().slice(0, -1).replace("T", " ");
    for (const [text, offset] of [
      ["5,000", 5000],
      ["5200", 5200], // the first record after the loaded page, far below those in view
      ["-100", 11903],
      ["yesterday 9:00", 0],
      [tokyo, 12000],
    ]) {
      await enter(page, "Go to", text);
      await sees(page, `#record-${offset}${SELECTED}`);
    }
    await page.keyboard.type("ju");
    await sees(page, `#record-12001${SELECTED}`, timestamp.slice(11, 23));
    await enter(page, "Go to", "soon");
    await sees(page, "[role=alert]", "soon");
    await enter(page, "Go to", "12003");
    await sees(page, ".panel", "not exist yet");
    await node.append("payments/eu", '"awaited"');
    await sees(page, ".stored", "awaited");
  },

  async "the filter searches the whole stream, and a field becomes a column"(page) {
    await page.getByLabel("Show only").fill("refund");
    await sees(page, ".progress", /12,004 of 12,004.* 3 /);
    await page.locator("#record-7 u", { hasText: "type" }).click();
    await page.reload();
    await sees(page, "#record-7 .column", "Refund");
    assert.deepEqual(await page.locator(".records .offset").allTextContents(), ["7", "4007", "8007"]);
  },

  async "the filter finds what the list shows, however the JSON is spelled"(page) {
    await node.append("orders", '{"customer": {"name": "Zo\\u00eb"}, "status": "paid"}');
    await node.append("orders", '{"status": "failed", "path": "C:\\\\new"}');
    await node.append("orders", '{"status": "paid", "failed": 0}');
    await open(page, "/orders");
    for (const [text, offset] of [
      ["ZOË", 0],
      ["status failed", 1],
      ["customer.name Zoë", 0],
      ['"status":"failed"', 1],
      ["paid failed", 2],
      ["C:\\new", 1],
    ]) {
      await page.getByLabel("Show only").fill(text);
      await until(async () => `${await page.locator(".records .offset").allTextContents()}` === `${offset}`);
    }
  },

  async "a Durable Stream is created, written in its type and closed"(page) {
    await open(page, "?panel=create&prefix=chat/1");
    await page.getByLabel("Content type").selectOption("text/plain");
    await click(page, "Create", ".panel");
    await click(page, "Append one");
    await page.getByLabel("Value").fill("not JSON");
    await click(page, "Append", ".panel");
    await sees(page, ".records", "not JSON");
    await click(page, "Close stream");
    await click(page, "permanently");
    await sees(page, ".progress", "closed");
    assert.equal(await page.getByRole("button", { name: "Append" }).count(), 0);
    const read = await fetch(`${node.url}/v1/stream/chat/1`);
    assert.deepEqual([await read.text(), read.headers.get("Stream-Closed")], ["not JSON", "true"]);
  },

  async "a Durable Stream shows its TTL, and takes its own offsets"(page) {
    await node.ask("/v1/stream/chat/2", "PUT", "[1,2]", { "Stream-TTL": "600" });
    const { headers } = await fetch(`${node.url}/v1/stream/chat/2`);
    await node.append("chat/2", "3");
    await open(page, "/chat/2?panel=settings");
    await sees(page, ".panel", "10 min");
    await enter(page, "Go to", headers.get("Stream-Next-Offset"));
    await sees(page, `#record-2${SELECTED}`);
    await audit(page, "durable");
  },

  async "values are shown as they were sent, never as markup"(page) {
    const markup = "<img src=x onerror=alert(1)>";
    await node.append("odd", `{"a":7214059183620948213,"a":"${markup}","\\\\\\",":1.0}`, {
      "Cairn-Key": markup,
      "Cairn-Header-Value": markup,
    });
    await node.append("odd", new Uint8Array([0, 255, 65]), { "Content-Type": "application/octet-stream" });
    await node.append("odd", JSON.stringify(Array(150_000).fill(123)));
    await node.append("odd", "[".repeat(999) + "]".repeat(999));
    await open(page, "/odd?offset=0");
    await sees(page, SELECTED, `a 7214059183620948213 a ${markup}`);
    assert.equal(
      await page.textContent(".stored"),
      `{\n  "a": 7214059183620948213,\n  "a": "${markup}",\n  "\\\\\\",": 1.0\n}`,
    );
    assert.equal(await page.locator("img").count(), 0);
    await audit(page, "record");
    await page.keyboard.press("j");
    await sees(page, ".stored", "00 ff 41");
    await page.keyboard.press("j");
    await click(page, "Show all");
    await sees(page, ".fold", "149,900");
    await page.keyboard.press("j");
    await sees(page, ".fold", "1 item");
  },

  async "a trim shows what will go before it goes"(page) {
    await node.ask(`${EU}/cursors/billing`, "PUT", '{"offset":8979}');
    await open(page, "/payments/eu?panel=trim");
    await enter(page, "Keep records from", "8998");
    await page.click("#record-9000");
    await sees(page, "#record-8999.goes");
    await sees(page, ".panel .warn", /billing.* 21 /);
    await audit(page, "trim");
    assert.equal((await node.ask(EU)).lowest_offset, 0);
    await click(page, "Trim 9,000 records");
    await sees(page, ".facts", "3,004");
    await enter(page, "Go to", "41");
    await click(page, "Go there");
    await sees(page, `#record-9000${SELECTED}`);
  },

  async "settings change only what was typed"(page) {
    const { settings } = await node.ask(EU);
    await click(page, "Settings");
    await page.getByLabel("Keep records for").fill("7 days");
    await audit(page, "settings");
    await click(page, "Save");
    await sees(page, ".facts", "7 days");
    assert.deepEqual((await node.ask(EU)).settings, { ...settings, retention_ms: 7 * 864e5 });
  },

  async "a missing stream can be created"(page) {
    await open(page, "/payments/eu2");
    await sees(page, ".lead a", "payments/eu");
    await sees(page, "p", "restore BACKUPS");
    await audit(page, "missing");
    await click(page, "Create it");
    await click(page, "Append one");
  },

  async "an append whose answer is lost is stored once"(page) {
    await page.getByLabel("Value").fill(`"it's $HOME"`);
    await page.route("**/records", (route) => route.fetch().then(() => route.abort()));
    await click(page, "Append", ".panel");
    await sees(page, ".panel .warn");
    await audit(page, "unknown");
    await page.unrouteAll();
    await click(page, "Retry");
    await sees(page, ".panel [role=status]", "record 0 ");
    execSync(await page.textContent(".command pre"), { stdio: "pipe" });
    assert.deepEqual(
      (await node.ask(`${EU}2/records`)).records.map((one) => one.value),
      ["it's $HOME", "it's $HOME"],
    );
  },

  async "a flood of records shows only the newest"(page) {
    const stop = load(() => node.fill("payments/eu2", 1000));
    await sees(page, ".progress", "only the newest").finally(stop);
    await sees(page, `#record-${(await node.ask(`${EU}2`)).next_offset - 1}`);
  },

  async "deleting asks for the name"(page) {
    await click(page, "Delete");
    assert(await page.isDisabled(".danger"));
    await sees(page, ".panel", /1 h.*cairn --server http.* undo payments\/eu2 --merge/);
    await enter(page, "to confirm", "payments/eu2");
    await until(async () => (await node.ask(`${EU}2`)).status === 404);
    await sees(page, "#way-back", /It was deleted.*undo payments\/eu2 --position \d+ --merge/);
    await audit(page, "deleted");
  },

  async "recent removals are listed with their commands"(page) {
    await open(page, "");
    await sees(page, "#removals tr", /deleted.*cairn --server \S+ undo payments\/eu2 --position \d+ --merge/);
    await sees(page, "#removals tr", /trimmed.*undo payments\/eu --position \d+ --as old\/payments\/eu/);
    await audit(page, "removals");
  },

  async "a stream that was created again shows the way back, which works as it is shown"(page) {
    await node.append("again", '"old"');
    await node.ask("/v1/streams/again", "DELETE");
    // The removals of longer names must not hide it.
    for (let n = 0; n < 11; n++) {
      await node.append(`again${n}`, "1");
      await node.ask(`/v1/streams/again${n}`, "DELETE");
    }
    await node.append("again", '"new"');
    await open(page, "/again");
    await sees(page, "#way-back", "An earlier stream");
    await audit(page, "recreated");
    cairn(...(await page.textContent("#way-back pre")).split(" ").slice(1), "--yes");
    await sees(page, "#record-0", "old");
    await sees(page, "#record-1", "new");
    await page.locator("#way-back").waitFor({ state: "detached" });
    await open(page, "?prefix=again");
    await sees(page, "#removals tr", /again: deleted.*was undone/);
  },

  async "the bucket is shown only if there is one, and its trouble stays text"(page) {
    const log = await node.ask("/v1/log");
    const trouble = "<img src=x onerror=alert(1)>";
    const history = { packs: 1200, bytes: 3 * 2 ** 30, cache_bytes: 2 ** 20, delay_ms: 90_000, trouble };
    await page.route(/\/v1\/log(\?|$)/, (route) => route.fulfill({ json: log, headers: { "Cairn-Node": "n1" } }));
    for (const path of ["/", "/log"]) {
      log.history = history;
      await page.goto(`${node.url}/ui/#${path}`);
      await sees(page, ".bucket", /3.00 GiB in 1,200 packs.* n1 takes 1.00 MiB.* behind for 1 min 30 s/);
      await sees(page, ".bucket .warn", trouble);
    }
    log.history = { ...history, writes: false, taking_over: true, missing: 2, unknown: 1 };
    await sees(page, ".bucket", /takeover.*does not upload.*missing 2 packs.*1 unknown pack/s);
    await audit(page, "bucket");
    log.history = { ...history, delay_ms: 0, trouble: null };
    await sees(page, ".bucket", /1.00 MiB.$/);
    log.history = null;
    await page.locator(".bucket").waitFor({ state: "detached" });
    await page.unrouteAll();
  },

  async "estimates say so, and do not hide a record"(page) {
    await node.fill("old", 10);
    const json = { ...(await node.ask("/v1/streams/old")), estimated: true, lowest_offset: 2, bytes: 2048 };
    const headers = { "Cairn-Node": "n1" };
    await page.route("**/v1/streams/old", (route) => route.fulfill({ json, headers }));
    await page.route(/v1\/streams\?/, (route) => route.fulfill({ json: { streams: [json] }, headers }));
    await open(page, "");
    await sees(page, "tr", /about 8about 2.00 KiB/);
    await audit(page, "estimates");
    await open(page, "/old?offset=1");
    await sees(page, ".facts", "about 8 records, about 2.00 KiB. Offsets about 2 to 9");
    await sees(page, ".panel", /"n": ?1/);
    await open(page, "/old?panel=delete");
    await sees(page, ".danger", "about 8 records");
    await page.unrouteAll();
  },

  async "another version offers a reload"(page) {
    const json = await node.ask("/v1/cluster");
    json.members[0].version = "99.0";
    await page.route("**/v1/cluster", (route) => route.fulfill({ json, headers: { "Cairn-Node": "n1" } }));
    await sees(page, ".notice", "99.0");
  },
};

test("console of a stream", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
