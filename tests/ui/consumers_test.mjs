// The Consumers page: subscriptions and cursors.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, click, sees, startNode, until, withPage } from "./rig.mjs";

const MARKUP = `<img src=x onerror=alert(1)> ${"long".repeat(60)}`;
const HOUR_MS = 3_600_000;
const MAILER = "/v1/subscriptions/shop%2Fmailer";

// On a busy machine, a warning about the slow disk would take the place of those about subscriptions.
const node = await startNode("n1", "--skip-syncs");
async function write(method, path, body) {
  const answer = await node.ask(path, method, JSON.stringify(body));
  assert(answer.status < 300, JSON.stringify(answer));
  return answer;
}

test("the console shows consumers, and retries, skips and pauses", () =>
  withPage(async (page) => {
    await page.goto(`${node.url}/ui/#/streams`);
    await sees(page, "h1", "stream");
    await page.keyboard.press("g");
    await page.keyboard.press("c");
    await sees(page, "h1", "There are no subscriptions yet.");

    // The example of each empty list works.
    for (const [tab, one] of [
      ["Log cursors", "1 log cursor."],
      ["Stream cursors", "1 stream cursor."],
      ["Subscriptions", "1 subscription."],
    ]) {
      await page.getByRole("link", { name: tab }).press("Enter");
      await sees(page, ".tabs :focus[aria-current]", tab);
      const [, path, body] = /(\/v1\/\S+).*--data-raw '(.*)'/.exec(await page.innerText(".command pre"));
      await write("PUT", path, JSON.parse(body));
      await sees(page, "h1", one);
    }

    await write("PUT", MAILER, { prefix: "orders/", lease_ms: HOUR_MS });
    const streams = [1, 2, 3, 4, 5, 6].map((n) => `orders/${n}`);
    for (const stream of streams) await node.fill(stream, 2);
    const leases = {};
    await until(async () => {
      const got = await write("POST", `${MAILER}/pull`, { leases: 6, worker: "<b>w1</b>" });
      for (const one of got.leases) leases[one.stream] = one.lease;
      return streams.every((stream) => leases[stream]);
    });
    const acks = streams.slice(0, 4).map((stream) => ({ lease: leases[stream], action: "dead", error: MARKUP }));
    acks.push({ lease: leases["orders/5"], action: "retry", delay_ms: HOUR_MS, error: "try later" });
    await write("POST", `${MAILER}/ack`, { acks });
    await sees(page, "h1", "2 subscriptions. 1 needs attention.");
    await sees(page, "td", "4 parked");
    await until(async () => (await page.locator(".trend path").last().getAttribute("d")).includes("L"));
    await audit(page, "consumers");

    await page.getByRole("link", { name: "shop/mailer" }).click();
    await sees(page, "h1", /shop\/mailer is .* behind. 4 records are parked./);
    await sees(page, "td", MARKUP);
    await sees(page, "dd", "1 h");
    const first = await page.getAttribute(".plot", "aria-label");
    await until(async () => (await page.getAttribute(".plot", "aria-label")) !== first);
    await audit(page, "subscription");

    await click(page, "Skip orders/2");
    await sees(page, ".panel:focus", "Skip the parked record of orders/2?");
    await page.keyboard.press("Escape");
    await click(page, "Retry orders/2");
    await sees(page, ":focus [role=status]", "1 record will be tried again.");
    await sees(page, ".tabs a", "Parked 3");
    assert.equal((await node.ask(MAILER)).skipped, 0);

    await click(page, "Skip orders/3");
    await click(page, "Skip for good");
    await sees(page, ".tabs a", "Parked 2");
    assert.equal((await node.ask(MAILER)).skipped, 1);
    await click(page, "Skip all");
    await sees(page, ".panel", "Skip 2 parked records?");
    await click(page, "Close");
    await click(page, "Retry all");
    await sees(page, "p", "No record is parked.");
    assert.equal((await node.ask(MAILER)).skipped, 1);

    await page.getByRole("link", { name: "Delayed 1" }).click();
    await sees(page, "tr", /orders\/5 at 0.*try later/);
    await page.getByRole("link", { name: "Leased 1" }).click();
    await sees(page, "tr", /orders\/6 at 0.*<b>w1<\/b>/);

    await click(page, "Pause");
    await sees(page, "h1", "is paused.");
    assert.equal((await node.ask(MAILER)).settings.paused, true);
    await click(page, "Continue");
    await sees(page, "h1", "behind.");

    const { stream, offset } = (await node.ask(MAILER)).oldest;
    await page.locator(".lead a").click();
    await sees(page, ".records [aria-selected=true]");
    assert.equal(new URL(page.url()).hash, `#/streams/${stream}?offset=${offset}`);
    await page.goBack();
    await sees(page, "h1", "shop/mailer is");
    await write("DELETE", MAILER);
    await sees(page, "h1", "There is no subscription shop/mailer.");

    await Promise.all(
      Array.from({ length: 50 }, (_, n) => write("PUT", `/v1/streams/orders%2F1/cursors/c${100 + n}`, { offset: 1 })),
    );
    await page.goto(`${node.url}/ui/#/consumers?kind=stream-cursors`);
    await sees(page, "h1", "50 stream cursors on this page. The longest lag is");
    await page.getByRole("link", { name: "Next page" }).click();
    await sees(page, "h1", "1 stream cursor on this page.");
    await sees(page, "tr", /c149.*orders\/1 at 1/);
    await audit(page, "cursors");

    const JOBS = "/v1/subscriptions/jobs";
    await node.fill("jobs", 3);
    await write("PUT", JOBS, { stream: "jobs", lease_ms: HOUR_MS });
    async function giveUp() {
      const [{ lease, records }] = (await write("POST", `${JOBS}/pull`, { wait_ms: 30_000 })).leases;
      await write("POST", `${JOBS}/ack`, { acks: [{ lease, action: "dead", error: MARKUP }] });
      return records[0].offset;
    }
    await giveUp();
    await page.goto(`${node.url}/ui/#/`);
    await sees(page, "h1 .warn", /subscription needs attention/i);
    await write("PATCH", JOBS, { dead_letter: "dead" });
    await page.goto(`${node.url}/ui/#/consumers/jobs`);
    await sees(page, "h1", "jobs is stuck.");
    await sees(page, ".lead", "2 other records must wait");
    await click(page, "Seek");
    await page.getByLabel("Continue at").selectOption("position");
    const { records } = await node.ask("/v1/log/last?prefix=jobs");
    await page.getByRole("textbox", { name: "Position" }).fill(`${records[0].position}`);
    await audit(page, "seek");
    await click(page, "Seek to position");
    await sees(page, "[role=status]", "It continues at position");
    assert.equal(await giveUp(), 2);
    await sees(page, "h1", "jobs is caught up.");
    await page.goto(`${node.url}/ui/#/`);
    await sees(page, "h1 .warn", "dead letters");
    await sees(page, "#dead-letters tr", /jobs1dead at 0.*<img src=x/);
    await audit(page, "dead-letters");
    await page.locator("#dead-letters").getByRole("link", { name: "jobs" }).click();
    await click(page, "Redrive");
    await click(page, "Deliver them again");
    await sees(page, "[role=status]", "1 record will be delivered again.");
    // Neither a letter that was redriven counts, nor one of another subscription.
    await node.append("dead", "1", { "Cairn-Header-dead-subscription": "other" });
    const asked = page.waitForResponse(/dead\/records.*where/);
    await page.goto(`${node.url}/ui/#/`);
    await asked;
    await sees(page, ".lead", "Nothing is wrong");
    assert.equal(await giveUp(), 2);
    await sees(page, "#dead-letters tr", /jobs2dead at 2/);
  }));
