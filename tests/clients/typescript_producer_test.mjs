// The producers of the TypeScript client: bad records and outages.
import assert from "node:assert/strict";
import { test } from "node:test";
import { dir, startNode, until } from "../ui/rig.mjs";
import { behindProxy } from "./typescript_proxy.mjs";
import { build, range, values } from "./typescript_rig.mjs";

const { Cairn } = await build(dir);
const node = await startNode("n1");
const direct = new Cairn(node.url);
await direct.stream("default").append("ready");
const proxied = behindProxy.bind(undefined, Cairn, node);
const stored = (prefix) => values(direct.log(prefix).read());

test("send refuses what a node would, and nothing else", async () => {
  const names = ["a b", "_a", "a//b", "/a", "a/", "a/./b", "a/..", "é", "a\n", 'a"', "a~0", "a~10000", "a~", "a/_b"];
  const keys = [1, 1n, true, null, ["k"], { k: 1 }, "", new Date()];
  const many = (count) => Object.fromEntries(range(count).map((n) => [`h${n}`, ""]));
  const headers = [{ a: 1 }, { a: null }, { a: ["b"] }, { "a b": "" }, { "": "" }, { é: "" }, { a: "", A: "" }, null];
  const more = ["a", ["a"], { a: undefined }, { "!#$%&'*+-.^_`|~": "é\n" }, many(64), many(65)];
  const cases = [
    ...[...names, "a/...", "a:@+=.-", "a".repeat(512), "a".repeat(513)].map((name) => [name, {}]),
    ...keys.map((key) => ["checked", { key }]),
    ...[...headers, ...more].map((one) => ["checked", { headers: one }]),
    ...[128, 129].map((length) => ["checked", { headers: { ["a".repeat(length)]: "" } }]),
  ];
  const producer = direct.producer();
  for (const [stream, fields] of cases) {
    const ours = await producer.send(stream, 0, fields).catch((error) => error instanceof TypeError);
    const call = direct.appendAtomic([{ stream, records: [{ value: 0, ...fields }] }]);
    const theirs = await call.then(() => undefined).catch(({ status }) => status === 400);
    assert.equal(ours, theirs, `${stream} ${Object.values(fields)}`);
  }
  await producer.close();
});

test("a large record or a missing partition fails only its own send", async () => {
  const producer = direct.producer();
  await assert.rejects(producer.send("large~1", 0), { code: "not-found" });
  const sent = [0, "x".repeat(2 << 20), "x".repeat(1_020_000)];
  const results = await Promise.allSettled(sent.map((value) => producer.send("large", value)));
  await producer.close();
  assert.deepEqual([results.map((one) => one.reason?.code), producer.stored], [[undefined, "too-large", undefined], 2]);
  assert.deepEqual(await stored("large"), [sent[0], sent[2]]);
});

test("it stores all before a refused record", async () => {
  await direct.stream("small").create({ maxRecordBytes: 20 });
  const producer = direct.stream("small").producer();
  const calls = range(100).map((n) => producer.append(n === 70 ? "x".repeat(50) : n).catch(({ code }) => code));
  assert.deepEqual(await Promise.all(calls), [...range(70), "too-large", ...Array(29).fill("producer-stopped")]);
  assert.deepEqual([producer.stored, await stored("small")], [70, range(70)]);
});

test("a send that waits for room does not fail once its record is stored", async () => {
  await direct.stream("blocked").create({ maxRecordBytes: 20 });
  const producer = direct.stream("blocked").producer({ queueBytes: 1, batchRecords: 1 });
  const results = await Promise.allSettled([1, 2, "x".repeat(50)].map((value) => producer.send(value)));
  const codes = results.map((one) => one.reason?.code);
  assert.deepEqual([codes, producer.hasStopped], [[undefined, undefined, "too-large"], true]);
});

test("batches grow again after a refusal of a node", async (t) => {
  const body = '{"code":"quota-exceeded","outcome":"rejected","request_id":"1"}';
  const replies = [{ status: 409, headers: { "Cairn-Node": "n1" }, body }];
  const { cairn, seen } = await proxied(t, (_, pass) => replies.pop() ?? pass());
  const producer = cairn.producer();
  for (const count of [2, 300]) await Promise.all(range(count).map((n) => producer.append("grown", n)));
  assert(seen.length < 20, `${seen.length} requests`);
});

test("batches shrink to the limit of a proxy", async (t) => {
  const { cairn } = await proxied(t, ({ body }, pass) => (body.length > 10_000 ? { status: 413 } : pass()));
  const producer = cairn.producer();
  for (const n of range(3000)) await producer.send(`shrunk/${n % 3}`, n);
  await producer.close();
  assert.deepEqual(await stored("shrunk/1"), range(1000).map((n) => 3 * n + 1));
});

/** A producer that has stored a first record. Later requests go to `outage.handle`, while it is set. */
async function started(t, name, options, retryForMs = 0) {
  t.mock.method(console, "warn", () => {});
  const outage = {};
  const { cairn, seen } = await proxied(t, (request, pass) => outage.handle?.(pass) ?? pass(), { retryForMs });
  const producer = cairn.producer(options);
  await producer.append(name, "first");
  return { producer, outage, seen };
}

test("it outlasts an outage in which send blocks and flush fails", async (t) => {
  const { producer, outage, seen } = await started(t, "outage", { queueBytes: 50 });
  outage.handle = () => ({ status: 502 });
  let sent = 0;
  const sending = (async () => {
    for (; sent < 100; ++sent) await producer.send("outage", sent);
  })();
  await until(() => seen.length > 3);
  await assert.rejects(producer.flush(), { outcome: "unknown", message: /keeps trying/ });
  await assert.rejects(producer.append("outage", "finds no room"), { outcome: "rejected" });
  assert(sent < 10 && !producer.hasStopped);
  outage.handle = undefined;
  await sending;
  await producer.close();
  assert.deepEqual(await stored("outage"), ["first", ...range(100)]);
});

test("close gives up after its time, and says whether the batch may be stored", async (t) => {
  for (const [status, outcome] of Object.entries({ 404: "rejected", 502: "unknown" })) {
    const { producer, outage } = await started(t, "closed");
    outage.handle = () => ({ status: Number(status) });
    await producer.send("closed", 1);
    await assert.rejects(producer.close(), { code: "bad-answer", outcome });
    await assert.rejects(producer.flush(), { outcome });
  }
});

/** The first request of a batch gets 502. By the next, its key may be forgotten. */
async function outliveKey(t, name, meanwhile) {
  const { producer, outage, seen } = await started(t, name, {}, 120_000);
  const now = Date.now;
  outage.handle = async (pass) => {
    outage.handle = undefined;
    await meanwhile(pass);
    Date.now = () => now() + 600_000;
    return { status: 502 };
  };
  const offset = await producer.append(`${name}/second`, "second").finally(() => (Date.now = now));
  return [offset, seen.length];
}

test("a batch that outlives its key is looked up, and sent again only if the key before it is known", async (t) => {
  assert.deepEqual(await outliveKey(t, "old", (pass) => pass()), [0, 3]);
  assert.deepEqual(await outliveKey(t, "old", () => {}), [1, 5]);
  assert.deepEqual(await stored("old"), ["first", "second", "first", "second"]);
  const forget = () => direct.stream("gone").delete();
  await assert.rejects(outliveKey(t, "gone", forget), { outcome: "unknown", message: /expired/ });
  assert.deepEqual(await stored("gone"), []);
});
