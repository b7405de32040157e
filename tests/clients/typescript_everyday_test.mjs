// The TypeScript client's loop of event sourcing, its aids for tests, and its smaller calls.
import assert from "node:assert/strict";
import fs from "node:fs";
import { after, test } from "node:test";
import { dir, startNode } from "../ui/rig.mjs";
import { batch, build, first, lossy, range, values } from "./typescript_rig.mjs";

const { Cairn, effectKey, GiveUp, makeJob, startDevNode } = await build(dir);
process.env.CAIRND = `${process.env.CAIRN_BIN_DIR ?? "build/release/bin"}/cairnd`;
const node = await startDevNode();
after(() => node.stop());
const cairn = node.client;
const through = (fetch, options) => new Cairn({ servers: node.url, fetch, ...options });

const refuse = () => {
  throw new RangeError("no funds");
};
const returning =
  (...list) =>
  () =>
    batch(list);
const k = { idempotencyKey: "k" };

function setVariables(t, variables) {
  Object.assign(process.env, variables);
  t.after(() => Object.keys(variables).forEach((name) => delete process.env[name]));
}

test("a dev node says why it does not start", async () => {
  await assert.rejects(startDevNode({ cairnd: `${dir}/missing` }), /cannot run.*CAIRND/);
  await assert.rejects(startDevNode({ flags: ["--no-such-flag"] }), /--no-such-flag/);
});

test("a client that was made on import uses the dev node that CAIRN_SERVER names", async (t) => {
  const real = await startNode("real");
  setVariables(t, { CAIRN_SERVER: real.url });
  const [app, explicit] = [new Cairn({ retryForMs: 0 }), new Cairn(real.url)];
  const stream = app.stream("moved");
  const { mock } = t.mock.method(console, "warn", () => {});
  await stream.append("before");
  assert.match(mock.calls[0].arguments[0], /CAIRN_SERVER/);
  const producer = stream.producer({ lingerMs: 600_000 });

  const second = await startDevNode();
  t.after(() => second.stop());
  for (const { url, client } of [node, second]) {
    process.env.CAIRN_SERVER = url;
    await stream.append(1);
    await explicit.stream("moved").append("explicit");
    await app.subscription("moved").create({ stream: "moved" });

    // These three outlive the test's variable.
    const follower = stream.follow({ limit: 2 });
    await follower.next();
    await producer.send(2);
    const working = app.subscription("moved").work(() => {}, { untilIdle: true });
    process.env.CAIRN_SERVER = real.url;
    await Promise.all([producer.flush(), working]);
    assert.deepEqual([await values(follower), await values(client.stream("moved").read())], [[2], [1, 2]]);
  }
  process.env.CAIRN_SERVER = second.http;
  await second.stop();
  await assert.rejects(stream.append(3), { code: "unreachable" });
  process.env.CAIRN_SERVER = real.url;
  assert.deepEqual(await values(stream.read()), ["before", "explicit", "explicit"]);
});

test("retryConflicts leaves the key unused, and a conflict settles a doubt only if its offset has passed", async () => {
  await cairn.stream("retry").append(0);
  for (const [expectedOffset, outcome] of [
    [0, "rejected"],
    [2, "unknown"],
  ]) {
    const stream = through(lossy(first(/POST/))).stream("retry");
    await assert.rejects(stream.append(1, { ...k, expectedOffset, retryConflicts: true }), { outcome, ...k });
  }
  const missed = [{ stream: "retry", expectedOffset: 0, records: batch([2]) }];
  await assert.rejects(cairn.appendAtomic(missed, { ...k, retryConflicts: true }), { status: 412 });
  assert.equal((await cairn.stream("retry").append(1, { ...k, expectedOffset: 1 })).nextOffset, 2);
});

test("decide runs again after a conflict, up to its tries", async () => {
  const [stream, seen] = [cairn.stream("again"), []];
  async function disturbed(records) {
    const count = records.filter(({ value }) => value.pop()).length; // the next try must not see this change
    if (seen.push(count) < 5) await stream.append(["other"]);
    return [{ value: records.length, headers: { a: "b" } }];
  }
  await assert.rejects(stream.decide(disturbed, { ...k, tries: 2 }), { code: "expected-offset-missed" });
  assert.deepEqual(await stream.decide(disturbed, k), { offset: 4, repeated: false });
  assert.deepEqual([seen, (await stream.get(4)).headers], [range(5), { a: "b", "cairn-request": "k" }]);
});

test("a repeat succeeds whatever it would decide, even if its records are trimmed", async () => {
  const stream = cairn.stream("repeat");
  await stream.append("before");
  const lost = through(lossy(first(/POST/))).stream("repeat");
  assert.equal((await lost.decide(returning("a", "b"), k)).offset, 1);
  const all = [refuse, () => {}, returning("other"), returning("a", "b"), returning("x".repeat(2_000_000))];
  const stored = { offset: 1, repeated: true };
  for (const decide of all) assert.deepEqual(await stream.decide(decide, k), stored);
  await stream.trim(3);
  for (const decide of all)
    for (const from of [0, 3, "earliest"]) assert.deepEqual(await stream.decide(decide, { ...k, from }), stored);
  await assert.rejects(stream.decide(returning(1), { idempotencyKey: "new" }), /snapshot/);
  assert.equal((await stream.decide(returning(1), { idempotencyKey: "new", from: 3 })).offset, 3);
  // The node does not know this key, as after its expiry.
  await stream.append("paid", { headers: { "cairn-request": "old" } });
  assert.equal((await stream.decide(returning(1), { idempotencyKey: "old", from: 3 })).offset, 4);
  const below = await stream.decide(returning(1), { idempotencyKey: "old", from: 5 });
  assert.deepEqual(below, { offset: 4, repeated: true });
});

test("decide refuses to store the loaded records again", async () => {
  const [stream, event] = [cairn.stream("history"), { value: { amount: 30 } }];
  await stream.appendBatch([event, event]);
  for (const slip of [
    (old) => [...old, event],
    (old) => (old.push(event), old),
    (old) => [old.pop()],
    (old) => [...structuredClone(old), event],
    (old) => [...old.map(({ value }) => ({ value })), event],
    (old) => batch([...old, event.value]),
  ])
    await assert.rejects(stream.decide(slip, k), /TypeError.*stored twice/);
  for (const meant of [
    () => [event, event, event],
    (old) => [{ value: old[0].value }],
    (old) => [{ ...old[0], value: 1 }],
    (old) => (old.push(event), [event]),
  ])
    await stream.decide(meant, { idempotencyKey: crypto.randomUUID() });
  assert.equal((await stream.describe()).nextOffset, 8);
});

test("a twin that is stored during the decision wins", async () => {
  const stream = cairn.stream("twin");
  for (const [offset, decide] of [refuse, returning(), returning("mine"), returning("twin")].entries()) {
    const options = { idempotencyKey: `k${offset}` };
    const overtaken = () => stream.decide(returning("twin"), options).then(decide);
    assert.deepEqual(await stream.decide(overtaken, options), { offset, repeated: true });
  }
  assert.equal((await stream.describe()).nextOffset, 4);
});

test("a refusal takes no key, a spoiled key is no success, and a new stream gets no old decision", async () => {
  const stream = cairn.stream("refusal");
  await assert.rejects(stream.decide(refuse, k), RangeError);
  for (const wrong of [{ value: 1 }, [{ amount: 1 }], [1]])
    await assert.rejects(
      stream.decide(() => wrong, k),
      TypeError,
    );
  await assert.rejects(stream.decide(refuse, {}), /idempotencyKey/);
  assert.deepEqual(await stream.decide(returning(), k), { offset: undefined, repeated: false });
  assert.deepEqual(await stream.decide(returning(1), k), { offset: 0, repeated: false });
  await assert.rejects(stream.append(1, { expectedOffset: 5, idempotencyKey: "spoiled" }));
  await assert.rejects(stream.decide(returning(1), { idempotencyKey: "spoiled" }), { code: "key-reused" });
  const replaced = async () => (await stream.delete(), await stream.append("new"), batch(["old"]));
  await assert.rejects(stream.decide(replaced, { idempotencyKey: "late" }), { code: "stream-deleted" });
});

test("untilIdle ends when all records are done or parked", async () => {
  const producer = cairn.producer();
  for (const n of range(1500)) await producer.send(`many/${n}`, n);
  const offsets = await Promise.all(["a", "b", "a", "b"].map((name, n) => producer.append(`idle/${name}`, n)));
  await producer.close();
  await assert.rejects(producer.send("idle/a", 4), { code: "producer-stopped" });
  assert.deepEqual([offsets, producer.stored], [[0, 0, 1, 1], 1504]);
  assert.deepEqual(await values(cairn.log("many/").read()), range(1500));

  const [jobs, done] = [cairn.subscription("idle"), []];
  await jobs.create({ prefix: "idle/", retryMs: 200 });
  function handle({ value }, { attempt }) {
    if (value === 1) throw new GiveUp("no");
    if (value === 2 && attempt === 1) throw new Error("once");
    done.push(value);
  }
  await jobs.work(handle, { untilIdle: true, onError() {} });
  assert.deepEqual(done, [0, 2]);
});

test("saveCursor passes only what the loop has finished", async () => {
  await cairn.stream("saved").appendBatch(batch(range(5)));
  for (const source of [cairn.stream("saved"), cairn.log("saved")]) {
    const options = { cursor: "c", saveCursor: true };
    assert.deepEqual(await values(source.read({ ...options, limit: 2 })), [0, 1]);
    assert.equal((await source.follow(options).next()).value.value, 2);
    assert.deepEqual(await values(source.read(options)), [2, 3, 4]);
    assert.deepEqual(await values(source.read(options)), []);
    await assert.rejects(values(source.read({ saveCursor: true })), TypeError);
  }
  assert.equal((await cairn.logCursor("c")).prefix, "saved");
});

test("tokenFile is read before each request", async () => {
  const sent = [];
  const spy = (url, { headers }) => (sent.push(headers.get("Authorization")), fetch(url));
  const stream = through(spy, { tokenFile: `${dir}/token` }).stream("default");
  for (const token of ["one", "two"]) {
    fs.writeFileSync(`${dir}/token`, `${token}\n`);
    await stream.describe();
  }
  // A rotation need not be atomic.
  for (const change of [fs.truncateSync, fs.rmSync]) {
    change(`${dir}/token`);
    await stream.describe();
  }
  assert.deepEqual(sent, ["Bearer one", ...Array(3).fill("Bearer two")]);
});

test("variables may have quotes, and a token's file any encoding of Unicode", async (t) => {
  const file = `${dir}/saved`;
  setVariables(t, { CAIRN_SERVER: `"${node.url}"\r`, CAIRN_TOKEN_FILE: `'${file}'` });
  const sent = [];
  const spy = (url, { headers }) => (sent.push(headers.get("Authorization")), fetch(url));
  const stream = new Cairn({ fetch: spy }).stream("default");
  const utf16 = (text) => Buffer.from(text, "utf16le");
  const utf32 = Uint32Array.of(0xfeff, 97, 98);
  for (const bytes of [utf16("\ufeffab\r\n"), utf16("\ufeffab").swap16(), utf16("ab\n"), utf32, '"ab" \r\n']) {
    fs.writeFileSync(file, bytes);
    await stream.describe();
    assert.equal(sent.pop(), "Bearer ab");
  }
  fs.writeFileSync(file, "two words");
  await assert.rejects(stream.describe(), /saved: expected one bearer token/);
  fs.rmSync(file);
  fs.mkdirSync(file);
  await assert.rejects(stream.describe(), { code: "EISDIR", message: /CAIRN_TOKEN_FILE.*saved.*directory/ });
});

test("last counts the records of the prefix", async () => {
  for (const n of range(5)) {
    await cairn.stream(`last/${n % 2}`).append(n);
    await cairn.stream("noise").appendBatch(batch(range(9)));
  }
  assert.deepEqual(await values(cairn.log("last/").read({ last: 3 })), [2, 3, 4]);
  assert.deepEqual(await values(cairn.log("last/").follow({ last: 2, limit: 1 })), [3]);
});

test("a field that no record has gets one warning", async (t) => {
  const stream = cairn.stream("fields");
  await stream.append({ tags: ["paid"], "log.level": "a timeout" });
  for (let page = 0; page < 4; ++page) await stream.appendBatch(batch(Array(10).fill({ pad: "x".repeat(500_000) })));
  for (const source of [stream, cairn.log("fields")]) {
    const { mock } = t.mock.method(console, "warn", () => {});
    const counts = { "value.tags[]=paid": 1, "value.log.level*=time": 1, "value.tags[]=no": 0, "value.typo=1": 0 };
    for (const [where, count] of Object.entries(counts))
      assert.equal((await values(source.read({ where }))).length, count);
    assert.deepEqual(
      mock.calls.map((call) => call.arguments[0].includes("value.typo")),
      [true],
    );
    mock.restore();
  }
});

test("a signal of Next.js is passed on, and a mock's refusal is not retried", async () => {
  const throwing = (error) => through(() => Promise.reject(error), { onRetry: assert.fail }).stream("next");
  for (const fields of [
    { digest: "DYNAMIC_SERVER_USAGE" },
    { digest: "HANGING_PROMISE_REJECTION" },
    { code: "NEXT_STATIC_GEN_BAILOUT" },
    { $$typeof: Symbol.for("react.postpone") },
  ]) {
    const signal = Object.assign(new Error("not static"), fields);
    const stream = throwing(signal);
    for (const call of [() => values(stream.read()), () => stream.append(1), () => stream.decide(refuse, k)])
      await assert.rejects(call, (error) => error === signal);
  }
  let attempts = 0;
  const mocked = through(() => (++attempts, Promise.reject(new Error("Nock: Disallowed net connect"))));
  await assert.rejects(mocked.stream("next").append(1), /Disallowed net connect/);
  assert.equal(attempts, 1);
});

test("every attempt at a job has the effect key of its record", async () => {
  const [record] = makeJob(1, { stream: "orders/7", offset: 3, timestamp: new Date("2026-01-01T00:00:00.007Z") });
  assert.equal(effectKey(record), "orders/7:3:1767225600007");
  const { timestamp } = await cairn.stream("effect").append(1);
  const [jobs, keys] = [cairn.subscription("effect"), []];
  await jobs.create({ stream: "effect", retryMs: 1 });
  await jobs.work((job) => keys.push(effectKey(job)) === 1 && refuse(), { untilIdle: true, onError() {} });
  assert.deepEqual(keys, Array(2).fill(`effect:0:${+timestamp}`));
});
