// The TypeScript client never gets a wrong result from a node of 0.14.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { build, needs, root, values } from "./typescript_rig.mjs";

process.env.CAIRN_BIN_DIR = `${root}build/releases/6f96f337`;
needs(`${process.env.CAIRN_BIN_DIR}/cairnd`);
const { dir, startNode } = await import("../ui/rig.mjs");
const { Cairn } = await build(dir);
const cairn = new Cairn((await startNode("n1")).url);

test("newer calls name what the node lacks", async () => {
  const stream = cairn.stream("s");
  await stream.append({ tags: ["paid"], a: "[]*=" });
  for (const call of [
    () => stream.decide(() => [{ value: 1 }], { idempotencyKey: "k" }),
    () => stream.append(1, { retryConflicts: true }),
    () => values(cairn.log("s").read({ last: 1 })),
    () => values(stream.read({ where: "value.tags[]=paid" })),
    () => values(stream.read({ where: "value.a*=]" })),
  ])
    await assert.rejects(call, { code: "node-too-old" });
  assert.equal((await values(stream.read({ where: "value.a=[]*=" }))).length, 1);
  assert.equal((await stream.describe()).nextOffset, 1);
});

test("concurrent appends need no bulk route", async () => {
  const receipts = await Promise.all([0, 1, 2].map((n) => cairn.stream("concurrent").append(n)));
  assert.deepEqual(receipts.map((one) => one.offset).sort(), [0, 1, 2]);
});
