// What Kafka clients store: records, partitions and consumer groups.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { audit, click, downloaded, kcat, launch, sees, startNode, until, withPage } from "./rig.mjs";

if (!fs.existsSync("/usr/bin/kcat")) {
  console.log("skipped: kcat is missing; run scripts/test");
  process.exit(77);
}

const MARKUP = "<img src=x onerror=alert(1)>";
const HEADER = "<b>name</b>"; // kcat ends a name at the first "="
const GROUP = `bills/${MARKUP}?`;

const node = await startNode("n1", "--kafka", "127.0.0.1:0", "--kafka-partitions", "2");

/** The group has the offset 1 in orders~1, which has 4 records. */
async function resetAndDelete(page, cursor) {
  const ask = () => node.ask(`/v1/groups/${encodeURIComponent(cursor)}?escaped=true`);
  const offset = async () => (await ask()).offsets.find((one) => one.stream === "orders~1").offset;
  const cells = (within) => page.locator(`${within} tr`, { hasText: "orders~1" }).locator("td").allTextContents();
  await page.goto(`${node.url}/ui/#/groups/${cursor}`);
  await click(page, "Reset");
  await page.getByLabel("Continue at").selectOption("latest");
  await page.getByLabel("Topic").selectOption("orders");
  assert.deepEqual(await cells(".panel"), ["orders~1", "1"]);
  await audit(page, "group-reset");
  assert.equal(await offset(), 1);
  await page.getByRole("button", { name: "Reset to the end" }).press("Enter");
  await sees(page, ":focus [role=status]", "continues at the end in orders");
  assert.deepEqual(await cells(".outcome"), ["orders~1", "1", "4"]);
  assert.equal(await offset(), 4);

  await click(page, "Reset");
  await page.getByLabel("Continue at").selectOption("time");
  await page.getByRole("textbox", { name: "Time" }).fill("1h");
  await click(page, "Reset to");
  await sees(page, "h1", "is 6 records behind.");
  assert.equal(await offset(), 0);

  await click(page, "Delete");
  await click(page, "Delete the group and 2 offsets");
  await sees(page, "h1", "There is no Kafka group");
  assert.deepEqual(await cells(".outcome"), ["orders~1", "0"]);
  assert.equal((await ask()).status, 404);
}

test("the console shows tombstones, headers, partitions and groups", () =>
  withPage(async (page) => {
    const headers = [`${HEADER}=first`, `${HEADER}=second`, "nothing"].flatMap((one) => ["-H", one]);
    kcat(node, ["-P", "-t", "orders", "-p", "1", "-K:", "-Z", ...headers], "ada:\n");
    await node.fill("orders", 2);

    await page.goto(`${node.url}/ui/#/streams/orders~1?offset=0`);
    await sees(page, ".records .row", /ada.*tombstone/);
    await sees(page, "dd", "this is a tombstone");
    await sees(page, "dt", "Producer’s time");
    assert.deepEqual(await page.locator("dd div").allInnerTexts(), [
      `${HEADER}: first`,
      `${HEADER}: second`,
      "nothing: null",
    ]);
    assert.equal(await page.getByRole("button", { name: "Delete" }).count(), 0);
    await audit(page, "tombstone");

    await page.goto(`${node.url}/ui/#/consumers?kind=groups`);
    await sees(page, "h1", "There are no Kafka groups yet.");
    const settings = ["auto.offset.reset=earliest", "auto.commit.interval.ms=100", `client.id=${MARKUP}`];
    const reader = launch("kcat", "/usr/bin/kcat", [
      "-b",
      node.kafka,
      "-G",
      GROUP,
      ...settings.flatMap((one) => ["-X", one]),
      "orders",
    ]);
    await page.locator("td a", { hasText: GROUP }).click();
    await sees(page, "h1", `${GROUP} is caught up.`);
    await sees(page, "tr", "orders at 2");
    await sees(page, "tr", "orders~1 at 1");
    await sees(page, "td", MARKUP);
    await sees(page, ".lead", "has 1 member");
    await click(page, "Delete");
    await sees(page, ".panel .warn", "Stop its 1 member first");
    assert(await page.isDisabled(".danger"));
    await page.keyboard.press("Escape");
    reader.kill();
    await sees(page, ".lead", "has no members");
    await node.fill("orders~1", 3);
    await sees(page, "h1", "is 3 records behind.");
    const [{ cursor }] = (await node.ask("/v1/groups")).groups;
    await node.ask(`/v1/streams/orders/cursors/${encodeURIComponent(cursor)}`, "DELETE");
    await sees(page, "h1", "is 5 records behind.");
    await sees(page, "h2", "1 partition without a committed offset");
    await sees(page, ".lead", "includes 2 records");
    await until(async () => /_uncommitted_records.* 2\n/.test(await (await fetch(`${node.url}/metrics`)).text()));
    await audit(page, "group");

    await page.getByRole("link", { name: "All Kafka groups" }).click();
    await sees(page, "h1", "1 Kafka group. The longest lag is");
    await audit(page, "groups");
    await page.getByRole("link", { name: "Stream cursors" }).click();
    await sees(page, "td", `Kafka group ${GROUP}`);
    await sees(page, ".tabs a", "Kafka groups 1");

    await node.append("users/ada", '{"id":7214059183620948213}');
    await page.goto(`${node.url}/ui/#/streams`);
    await sees(page, "tr", /orders topic with 2 partitions6.*n 2/);
    await sees(page, "tr", /users\/ folder of 1 stream1/);
    await sees(page, ".tools", "1 stream, 1 topic and 1 folder");
    await audit(page, "topics");
    await page.getByRole("link", { name: "users/" }).click();
    await sees(page, "td", "id 7214059183620948213");

    await page.goto(`${node.url}/ui/#/streams/orders`);
    const partitions = page.locator(".records .origin");
    await until(async () => `${await partitions.allTextContents()}` === "1,0,0,1,1,1");
    assert.equal((await downloaded(page, "Download all")).lines.length, 6);
    await page.getByRole("combobox", { name: "Partition" }).selectOption("orders");
    await sees(page, ".facts", "Offsets 0 to 1");
    await page.getByRole("combobox", { name: "Partition" }).selectOption("orders~1");
    await sees(page, "h1", "orders~1");
    await page.getByPlaceholder("Search all partitions").fill('"n":1');
    await sees(page, ".progress", "Searched all records, 2 found.");
    await page.getByPlaceholder("Search all partitions").fill("value.n=1");
    await sees(page, ".progress", /Searched all records, 2 found.*Conditions/);
    assert.equal(await page.locator("input[type=search]:focus").count(), 1);
    await audit(page, "topic-search");
    await partitions.first().click();
    await page.getByRole("link", { name: "orders at 1" }).click();
    await sees(page, "#record-1[aria-selected=true]");

    await resetAndDelete(page, cursor);

    await node.ask("/v1/subscriptions/zero", "PUT", '{"stream":"orders"}');
    await page.goto(`${node.url}/ui/#/consumers/zero`);
    await sees(page, "p.warn", "the prefix orders~");

    await page.goto(`${node.url}/ui/#/streams/orders?panel=delete`);
    await page.getByLabel("Type orders to confirm").fill("orders");
    await click(page, "Delete 2 partitions and 6 records");
    await until(async () => (await node.ask("/v1/streams/orders~1")).status === 404);
    await sees(page, "#way-back", "undo orders --position");
  }));

test("the overview shows an open transaction, and aborts it", (t) =>
  withPage(async (page) => {
    // kcat commits when its input ends, and reads that in blocks.
    const settings = ["transactional.id=pay/1", "transaction.timeout.ms=900000"].flatMap((one) => ["-X", one]);
    const writer = spawn("/usr/bin/kcat", ["-b", node.kafka, "-P", "-m", "60", "-t", "default", ...settings], {
      env: {},
      stdio: ["pipe", "ignore", "ignore"],
    });
    t.after(() => writer.kill("SIGKILL"));
    writer.stdin.write("unpaid\n".repeat(2000));
    await page.goto(`${node.url}/ui/`);
    await sees(page, "h2", "1 open transaction");
    await sees(page, "tr", /pay=2F1.*default/);
    await click(page, "Abort pay=2F1");
    await audit(page, "abort-transaction");
    await click(page, "Discard its records");
    await until(async () => (await node.ask("/v1/transactions")).open === 0);
  }));

test("the console turns compaction on, and reads back through a long gap", () =>
  withPage(async (page) => {
    kcat(node, ["-P", "-t", "prices", "-p", "0", "-K:"], `first:1\n${"often:2\n".repeat(20_000)}last:3\n`);
    await page.goto(`${node.url}/ui/#/streams/prices?panel=settings`);
    await page.getByLabel("Records with the same key").selectOption("true");
    await page.getByLabel("Start to compact a record within").fill("1 s");
    await click(page, "Save");
    await sees(page, ".facts", /all partitions.*Only the latest record/);
    await page.getByRole("combobox", { name: "Partition" }).selectOption("prices");
    await sees(page, ".facts", "compacted below offset 20,002");
    await page.reload();
    await sees(page, ".records .row", "first");
    assert.equal(await page.locator(".records .row[id]").count(), 3);
    await sees(page, ".facts", /^3 records/);
    await page.goto(`${node.url}/ui/#/streams`);
    await sees(page, "tr:has-text('prices') td:nth-child(2)", /^3$/);
  }));
