// The TypeScript client reads what a Kafka client has stored.
import assert from "node:assert/strict";
import { test } from "node:test";
import { all, build, needs } from "./typescript_rig.mjs";
import { dir, kcat, startNode, until } from "../ui/rig.mjs";

needs("/usr/bin/kcat");
const node = await startNode("n1", "--kafka", "127.0.0.1:0", "--kafka-partitions", "2");
const { Cairn } = await build(dir);

test("a partition has tombstones, producers' times and all headers", async () => {
  const headers = ["a b=1", "a b=2", "none"].flatMap((one) => ["-H", one]);
  const before = Date.now();
  kcat(node, ["-P", "-t", "orders", "-p", "1", "-K:", "-Z", ...headers], "ada:\n");
  kcat(node, ["-P", "-t", "orders", "-p", "1"], '{"n":1}\n');
  const stream = new Cairn({ servers: [node.url] }).stream("orders~1");
  const [gone, kept] = await all(stream.read());
  assert.deepEqual([gone.key, gone.tombstone, gone.value, gone.headers], ["ada", true, undefined, { "a b": "2" }]);
  assert.deepEqual(gone.headerList, [
    { name: "a b", value: "1" },
    { name: "a b", value: "2" },
    { name: "none", value: null },
  ]);
  assert(+kept.producerTimestamp >= before);
  assert.deepEqual([kept.value, "tombstone" in kept, "headerList" in kept], [{ n: 1 }, false, false]);

  assert.equal((await stream.appendBatch([kept])).offset, 2);
  await assert.rejects(async () => stream.appendBatch([{ tombstone: true }]), /tombstone needs a key/);
});

test("a compacted stream has the latest record of each key", async () => {
  const stream = new Cairn(node.url).stream("prices");
  await stream.create({ compact: true, compactWithinMs: 1000 });
  const records = ["a", "b", "a"].map((key, value) => ({ key, value }));
  await stream.appendBatch([...records, { key: "b", tombstone: true }]);
  await until(async () => (await stream.describe()).compactedOffset === 4);
  assert.deepEqual(await all(stream.read(), (one) => one.tombstone ?? one.offset), [2, true]);
  await assert.rejects(stream.get(1), (error) => error.code === "offset-removed" && error.facts.resumeOffset === 2);
});

test("a worker warns if it gets only one partition of a topic", async (t) => {
  for (const partition of ["0", "1"]) kcat(node, ["-P", "-t", "wide", "-p", partition], "1\n");
  const cairn = new Cairn(node.url);
  assert.deepEqual(await all(cairn.log("wide~").read(), (one) => one.stream), ["wide", "wide~1"]);
  await cairn.subscription("part").create({ stream: "wide" });
  const { mock } = t.mock.method(console, "warn", () => {});
  const stop = new AbortController();
  await cairn.subscription("part").work(() => stop.abort(), { signal: stop.signal });
  assert.match(mock.calls[0].arguments[0], /wide~/);
});

test("the Kafka port is named, and passed over", async () => {
  await assert.rejects(new Cairn(node.kafka).stream("a").append(1), { code: "wrong-port", outcome: "rejected" });
  assert.equal((await new Cairn([node.kafka, node.url]).stream("a").append(1)).offset, 0);
});
