// The search by conditions, which the node checks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, click, sees, startNode, until, withPage } from "./rig.mjs";

const node = await startNode("n1");
// More than one page examines.
const pad = "x".repeat(350);
for (let from = 0; from < 100_000; from += 10_000)
  await node.fill("orders", 10_000, (n) => ({ id: from + n, early: from < 50_000, pad }));

const search = (page, text) => page.getByLabel("Show only").fill(text);
const shows = (page, offsets) =>
  until(async () => `${await page.locator(".records .offset").allTextContents()}` === `${offsets}`);

const steps = {
  async "a search shows its progress, can be stopped, and takes few requests"(page) {
    let release;
    const held = new Promise((resolve) => (release = resolve));
    let requests = 0;
    await page.route(/wait_ms=0.*where=/, async (route) => {
      if (++requests === 4) await held;
      await route.continue();
    });
    await page.goto(`${node.url}/ui/#/streams/orders`);
    await search(page, "value.id=7 value.id=99999");
    await sees(page, ".progress:has(progress)", "Searched 17,500 of 100,000 records, 1 found");
    await click(page, "Stop");
    release();
    await audit(page, "search");
    await click(page, "Continue search");
    await sees(page, ".progress:not(:has(progress))", "100,000 of 100,000 records, 2 found");
    await shows(page, [7, 99999]);
    assert(requests <= 12, `${requests} requests`); // the search for text takes 40
    await page.unrouteAll();
  },

  async "a search that runs into many matches loads only the newest"(page) {
    await search(page, "value.early=true");
    await sees(page, "#record-49999");
    await sees(page, ".progress", "Scroll for more");
    const [searched, , found] = (await page.textContent(".progress")).replaceAll(",", "").match(/\d+/g);
    assert.equal(searched - found, 50_000);
  },

  async "new matches appear, and conditions keep their case and signs"(page) {
    await search(page, "key=A b+c&d? header.type^=pa");
    for (const key of ["a b+c&d?", "A b+c&d?"])
      await node.append("orders", "1", { "Cairn-Key": key, "Cairn-Header-Type": "paid" });
    await shows(page, [100_001]);
    await page.reload();
    await shows(page, [100_001]);
  },

  async "a bad condition shows the forms, and text is offered as a condition"(page) {
    await search(page, "header=7");
    await sees(page, ".progress .wrong", /where\[0\]/);
    await search(page, '"id": 12');
    await click(page, "value.id=12");
    await shows(page, [12]);
  },

  async "joined and quoted conditions find their records, or the page says what to type"(page) {
    const values = [{ a: 1, b: 2, c: "some text" }, { a: "x" }, { a: 1, b: 3 }, "x", { a: "x, value.b=2" }];
    await node.fill("few", values.length, (n) => values[n]);
    await page.goto(`${node.url}/ui/#/streams/few`);
    for (const [text, ...found] of [
      ["value.a=1 AND value.b=2", 0],
      ['value.a="x"', 1],
      ["value.a=1, value.b=2", 0],
      ['value="x"', 3],
      ["value.a='1'&&value.b!=2", 2],
      ["value.b=2 OR value.b=3", 0, 2],
      ['value.a="x, value.b=2"', 4],
      ["value.c=some text", 0],
    ]) {
      await search(page, text);
      await shows(page, found);
    }
    for (const [text, offered, ...found] of [
      ["value.a=1 text", "value.a=1 value*=text", 0],
      ["a=1", "value.a=1", 0, 2],
      ["a = 1 and b: 3", "value.a=1 value.b=3", 2],
      ["value.a=1&b=2", "value.a=1 value.b=2", 0],
      ["($.a=1) and not b=2", "value.a=1 value.b!=2", 2],
      ["a=1,9", "value.a=1 OR value.a=9", 0, 2],
    ]) {
      await search(page, text);
      await sees(page, ".progress", `Did you mean ${offered}?`);
      if (text.endsWith("text")) await audit(page, "misread");
      await click(page, offered);
      await shows(page, found);
    }
    for (const [text, advice] of [
      ["value.a=x OR value.b=2", "one side at a time"],
      ["value.a=1 AND value.a=x", "alternatives"],
      ["value.b>2", "cannot compare"],
    ]) {
      await search(page, text);
      await sees(page, ".progress", advice);
    }
  },

  async "a search goes on to the end while an early record is selected"(page) {
    // Each page has more matches than fit on the screen.
    await node.fill("long", 10_000, (n) => ({ n, is: n % 10 ? "other" : "tenth" }));
    await page.goto(`${node.url}/ui/#/streams/long?offset=10`);
    await search(page, "tenth");
    await sees(page, ".progress", "10,000 of 10,000 records, 1,000 found");
    await sees(page, "#record-10[aria-selected=true]");
  },

  async "go to leads to the next match, also the second time"(page) {
    for (let i = 0; i < 2; i++) {
      await page.getByLabel("Go to").fill("5005");
      await page.keyboard.press("Enter");
      await sees(page, "#record-5010");
      await page.locator(".records").evaluate((list) => (list.scrollTop = 0));
      await sees(page, "#record-0");
    }
  },
};

test("search of the console", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
