import assert from "node:assert/strict";
import { test } from "node:test";
import { makeJob, startDevNode } from "cairn-client";
import { book, NoFunds, statement } from "./bank.js";

test("a repeated payment is stored once", async (t) => {
  const node = await startDevNode();
  t.after(() => node.stop());
  await book(node.client, "ada", 30, "deposit");
  await book(node.client, "ada", -30, "payment");
  assert((await book(node.client, "ada", -30, "payment")).repeated);
  await assert.rejects(book(node.client, "ada", -30, "another"), NoFunds);
});

test("a line needs no node", () => {
  const [record] = makeJob({ amount: -5, balance: 25 }, { stream: "accounts/ada" });
  assert.deepEqual(statement(record).appends, [{ stream: "statements/ada", records: [{ value: "-5, now 25" }] }]);
});
