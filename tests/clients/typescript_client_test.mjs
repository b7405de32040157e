// The TypeScript client's appends, reads and cursors, against one node.
import assert from "node:assert/strict";
import fs from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { dir, startNode, until } from "../ui/rig.mjs";
import { all, batch, build, first, gate, lossy, range, values } from "./typescript_rig.mjs";

const { Cairn, CairnError } = await build(dir);
const json = await import(`${dir}/dist/json.js`);
const node = await startNode("n1");
const cairn = new Cairn(node.url);
const through = (fetch, options) => new Cairn({ servers: node.url, fetch, ...options });
await cairn.stream("default").append("ready");

async function withServer(handle, use) {
  const server = createServer(handle);
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    await use(`http://127.0.0.1:${server.address().port}`);
  } finally {
    server.close().closeAllConnections();
  }
}

test("values, keys and headers come back as they were given", async () => {
  const stream = cairn.stream("a/records/b+c");
  const big = { snake_case: [2n ** 53n, -(10n ** 30n), 2 ** 53 - 1, 1e20, 0.1 + 0.2], text: '"12345678901234567890\\' };
  const given = [null, false, "", "grüße 😀\n", 2n ** 64n, big, new Uint8Array(), Uint8Array.from(range(70_000))];
  assert.equal((await stream.appendBatch(batch(given))).count, given.length);
  assert.deepEqual(await values(stream.read()), given);
  assert.match(
    await (await fetch(`${node.url}/v1/streams/a%2Frecords%2Fb+c/records/4`)).text(),
    /:18446744073709551616}/,
  );

  const fields = { key: "ключ", headers: { trace_id: "é", created: "no date" } };
  const { offset, timestamp } = await stream.append(Buffer.from("abcd").subarray(1, 3), fields);
  const { streamId } = await stream.describe();
  const value = Uint8Array.of(98, 99);
  assert.deepEqual(await stream.get(offset), { stream: stream.name, streamId, offset, timestamp, value, ...fields });

  const text = cairn.stream("text");
  await text.appendText('{"é');
  assert.equal((await text.get(0)).value, '{"é');
  const raw = await fetch(`${node.url}/v1/streams/text/records/0`, { headers: { Accept: "application/octet-stream" } });
  assert.equal(await raw.text(), '{"é');
});

test("JSON keeps random values, and accepts the same damaged texts as JSON.parse", () => {
  let seed = 1;
  const below = (bound) => (seed = (seed * 48271) % 2147483647) % bound;
  const pieces = ['"', "\\", "12345678901234567890", "-", "e", ".", "0", ",", "]", "\n", "$1", "__proto__"];
  const text = () => Array.from({ length: below(5) }, () => pieces[below(pieces.length)]).join("");
  const makers = [
    text,
    () => (2n ** BigInt(53 + below(99)) + BigInt(below(9))) * (below(2) ? 1n : -1n),
    () => (below(1e9) + 1) * 10 ** (below(50) - 25),
    (depth) => range(below(4)).map(() => make(depth + 1)),
    (depth) => Object.fromEntries(range(below(4)).map(() => [text(), make(depth + 1)])),
  ];
  const make = (depth) => makers[below(depth < 3 ? 5 : 3)](depth);
  const accepts = (parse, input) => {
    try {
      return parse(input) !== undefined;
    } catch {
      return false;
    }
  };
  for (let round = 0; round < 3000; round++) {
    const value = make(0);
    const written = json.stringify(value);
    assert.deepEqual(json.parse(written), value);
    const at = below(written.length);
    const damaged = written.slice(0, at) + text() + written.slice(at + below(2));
    assert.equal(accepts(json.parse, damaged), accepts(JSON.parse, damaged), damaged);
  }
  assert.throws(() => json.parse("{12345678901234567890:1}"), SyntaxError);
  BigInt.prototype.toJSON = () => "a string";
  assert.equal(json.stringify([1n]), "[1]");
  delete BigInt.prototype.toJSON;
});

test("bad arguments are refused, and nothing is stored", async () => {
  const stream = cairn.stream("bad");
  for (const value of [undefined, () => {}, NaN, { a: new Map() }, [new Uint8Array(1)], Promise.resolve()])
    await assert.rejects(stream.append(value), TypeError);
  await assert.rejects(stream.append(1, { idempotencyKey: "a\nb" }), TypeError);
  await assert.rejects(
    cairn.appendAtomic([{ stream: "bad", expected_offset: 5, records: batch([1]) }]),
    /expected_off/,
  );
  await assert.rejects(stream.append("x".repeat(2 << 20)), { status: 413, outcome: "rejected" });
  await assert.rejects(stream.create({ retensionMs: 1 }), /retension_ms/);
  await assert.rejects(cairn.stream("a b?").append(1), { status: 400, outcome: "rejected" });
  for (const name of ["", ".", "..", undefined]) assert.throws(() => stream.cursor(name), /invalid name/);
  for (const servers of ["", [], "ftp://a", "a:99999", "http://me:secret@a"])
    assert.throws(() => new Cairn({ servers }), /^(?!.*secret)TypeError.*expected http/);
  await assert.rejects(through(fetch, { token: "a\nsecret" }).stream("bad").append(1), /^(?!.*secret).*token/s);
  await assert.rejects(all(stream.read()), { code: "not-found", outcome: undefined });
});

test("addresses and tokens come from the options, then from the environment", async () => {
  async function asked(env, options) {
    const seen = [];
    const fetch = async (url, { headers }) => {
      seen.push(`${url.replace(/\/v1.*/, "")} ${headers.get("Authorization") ?? ""}`.trim());
      throw new TypeError("never sent");
    };
    Object.assign(process.env, env);
    const client = new Cairn({ fetch, retryForMs: 0, ...options });
    for (const name in env) delete process.env[name];
    await assert.rejects(client.stream("a").describe(), { code: "unreachable" });
    return seen;
  }
  const local = range(4).map((n) => `http://127.0.0.1:${8080 + n}`);
  assert.deepEqual(await asked({}), local);
  const listed = ["http://a:8080", "https://b", "http://[::1]:5"];
  assert.deepEqual(await asked({ CAIRN_SERVER: "a, https://b/,[::1]:5" }), listed);
  assert.deepEqual(await asked({ CAIRN_SERVER: "a" }, { servers: "https://b/cairn/" }), ["https://b/cairn"]);
  assert.deepEqual(await asked({ CAIRN_SERVER: "a", CAIRN_TOKEN: "t" }), ["https://a:8080 Bearer t"]);
  fs.writeFileSync(`${dir}/token`, "\ufefff\r\n");
  const both = { CAIRN_SERVER: "http://a:1", CAIRN_TOKEN: "t", CAIRN_TOKEN_FILE: `${dir}/token` };
  assert.deepEqual(await asked(both), ["http://a:1 Bearer f"]);
  assert.deepEqual(await asked(both, { token: async () => "o" }), ["http://a:1 Bearer o"]);
});

test("conditions, keys and atomic appends tell the facts of a refusal", async () => {
  const stream = cairn.stream("once/a");
  const receipt = await stream.append(1, { expectedOffset: 0, idempotencyKey: "k" });
  assert.deepEqual(await stream.append(1, { expectedOffset: 0, idempotencyKey: "k" }), receipt);
  await assert.rejects(stream.append(2, { idempotencyKey: "k" }), { code: "key-reused" });
  const parts = (expectedOffset) => [
    { stream: "once/b", records: batch([2n ** 60n]) },
    { stream: "once/a", expectedOffset, records: [] },
  ];
  const error = await cairn.appendAtomic(parts(0)).catch((thrown) => thrown);
  assert(error instanceof CairnError);
  assert.deepEqual(
    [error.status, error.outcome, error.facts.stream, error.facts.nextOffset],
    [412, "rejected", "once/a", 1],
  );
  assert.equal((await cairn.appendAtomic(parts(1)))[0].offset, 0);
  assert.deepEqual(await values(cairn.log("once/").read()), [1, 2n ** 60n]);
});

test("a stream id guards appends, trims and deletions", async () => {
  const lock = cairn.stream("guarded");
  const old = (await lock.append("ada")).streamId;
  await lock.delete({ expectedStreamId: old, expectedOffset: 1 });
  const { streamId } = await lock.append("bob", { expectedStreamId: 0 });
  for (const wrong of [{ expectedStreamId: old }, { expectedOffset: 0 }]) {
    await assert.rejects(lock.append("ada", wrong), { status: 412 });
    await assert.rejects(cairn.appendAtomic([{ stream: lock.name, records: [], ...wrong }]), { status: 412 });
    await assert.rejects(lock.trim(1, wrong), { status: 412 });
    await assert.rejects(lock.delete(wrong), { status: 412 });
  }
  assert.deepEqual(await values(lock.read({ streamId })), ["bob"]);
});

test("a write whose answer is lost happens once", async () => {
  const lost = (pattern) => through(lossy(first(pattern))).stream("lost");
  assert.equal((await lost(/POST/).append("a", { expectedOffset: 0 })).offset, 0);
  await through(lossy(first(/POST/))).appendAtomic([{ stream: "lost", records: batch(["b"]) }]);
  await assert.rejects(lost(/POST/).append("c", { expectedOffset: 0 }), { status: 412, outcome: "rejected" });
  assert.deepEqual(await values(cairn.stream("lost").read()), ["a", "b"]);

  await cairn.stream("lost").cursor("c").set(0);
  await lost(/PUT/).cursor("c").set(1, { expected: 0 });
  await assert.rejects(lost(/PUT/).cursor("c").set(2, { expected: 0 }), { status: 412 });
  await assert.rejects(lost(/DELETE/).delete(), { code: "unreachable", outcome: "unknown" });
});

test("a write that may be stored is never reported as rejected", async () => {
  const deaf = lossy(() => true);
  await assert.rejects(through(deaf, { retryForMs: 0 }).stream("doubt").append(0), { outcome: "unknown" });

  let count = 0;
  const damage = (url, init) => (count++ === 0 ? deaf(url, init) : fetch(url, { ...init, body: "{" }));
  await assert.rejects(through(damage).stream("doubt").append(1), { status: 400, outcome: "unknown" });

  const stop = new AbortController();
  const abort = lossy(() => (stop.abort(), true));
  await assert.rejects(through(abort).stream("doubt").append(2, stop), { code: "aborted", outcome: "unknown" });
  await assert.rejects(cairn.stream("doubt").append(3, stop), { name: "AbortError" });

  // The machine sleeps for longer than nodes remember the key.
  const now = Date.now;
  const slept = through(deaf, { retryForMs: Infinity, onRetry: () => (Date.now = () => now() + 600_000) });
  await assert.rejects(slept.stream("doubt").append(4), { outcome: "unknown" }).finally(() => (Date.now = now));
  assert.deepEqual(await values(cairn.stream("doubt").read()), [0, 1, 2, 4]);
});

test("a server that is silent, no node, or of another cluster is passed over", async () => {
  const silent = () => {};
  const page = (_, response) => response.end("{}");
  const proxy = (_, response) => response.writeHead(502).end("<html>");
  for (const handle of [silent, page, proxy]) {
    await withServer(handle, async (url) => {
      const options = { requestTimeoutMs: handle === silent ? 500 : 15_000 };
      await new Cairn({ servers: [url, node.url], ...options }).stream("passed").append(1);
      const alone = new Cairn({ servers: url, retryForMs: 0, ...options });
      await assert.rejects(alone.stream("passed").append(1), { outcome: "unknown", message: new RegExp(url) });
    });
  }
  const other = await startNode("other");
  await new Cairn(other.url).stream("default").append("ready");
  const two = new Cairn({ servers: [node.url, other.url], fetch: lossy(first(/POST/)) });
  await two.stream("passed").describe();
  assert.equal((await two.stream("passed").append(1)).offset, 3);
  await assert.rejects(new Cairn(other.url).stream("passed").describe(), { code: "not-found" });
  other.kill();
});

test("a reader that would wait for ever fails once only another cluster has answered for 30 s", async () => {
  const other = await startNode("replacement");
  await new Cairn(other.url).stream("default").append("ready");
  let [target, ahead] = [node.url, 0];
  const now = performance.now.bind(performance);
  performance.now = () => now() + ahead;
  const moving = (url, init) => fetch(String(url).replace(node.url, target), init);
  const stream = through(moving, { retryForMs: Infinity, onRetry: () => (ahead += 10_000) }).stream("default");
  await stream.describe();
  target = other.url;
  await assert.rejects(all(stream.follow()), { code: "other-cluster" }).finally(() => (performance.now = now));
  assert.ok(ahead >= 30_000);
  other.kill();
});

test("a producer batches in order, bounds its queue, and stops at a failure", async () => {
  let requests = 0;
  const stream = through(lossy(() => ++requests === 2)).stream("produced");
  const producer = stream.producer({ batchRecords: 1000, queueBytes: 40_000, lingerMs: 3_600_000 });
  for (const n of range(12_000)) {
    await producer.send(n);
    assert(n - producer.stored < 4000);
  }
  const last = producer.append(12_000);
  await producer.flush();
  assert.equal(await last, 12_000);
  assert(requests < 20, `${requests} requests`);
  assert.deepEqual(await values(stream.read()), range(12_001));

  const failing = cairn.stream("gapless").producer();
  const results = await Promise.allSettled([1, "x".repeat(2 << 20), 3].map((value) => failing.append(value)));
  assert.deepEqual(
    results.map((one) => one.value ?? one.reason.code),
    [0, "too-large", "producer-stopped"],
  );
  await assert.rejects(failing.flush(), { code: "too-large" });
  await assert.rejects(failing.send(4), { code: "too-large" });
  assert.deepEqual([failing.stored, await values(cairn.stream("gapless").read())], [1, [1]]);
});

test("a read crosses pages, and ends where the stream ended when it began", async () => {
  const stream = cairn.stream("pages");
  await stream.appendBatch(range(5).map((n) => ({ value: [n, "x".repeat(400_000)] })));
  for (const source of [stream, cairn.log("pages")]) {
    const { nextOffset } = await stream.describe();
    const got = [];
    for await (const { offset } of source.read()) if (got.push(offset) === 1) await stream.append([]);
    assert.deepEqual(got, range(nextOffset));
  }
  const offsets = (options) => all(stream.read(options), (record) => record.offset);
  assert.deepEqual(await offsets({ from: 1, limit: 3, stale: true }), [1, 2, 3]);
  assert.deepEqual(await offsets({ from: -2 }), [5, 6]);
  assert.deepEqual(await offsets({ from: new Date(0) }), range(7));
  for (const options of [{ from: "latest" }, { limit: 0 }, { from: new Date(4e12) }])
    assert.deepEqual(await offsets(options), []);
  await stream.trim(2);
  const error = await offsets({ from: 0 }).catch((thrown) => thrown);
  assert.deepEqual([error.code, error.facts.lowestOffset], ["offset-trimmed", 2]);
});

test("a follower waits for its stream, misses nothing after `latest`, and sees a deletion", async () => {
  for (const kind of ["stream", "log"]) {
    const stream = cairn.stream(`followed/${kind}`);
    const waits = gate();
    const loses = first(/wait_ms=[1-9]/);
    const watched = through((url, init) => (/wait_ms=[1-9]/.test(url) && waits.open(), lossy(loses)(url, init)));
    const records = watched[kind](stream.name).follow({ from: "latest", ...(kind === "log" && { events: true }) });
    const next = records.next();
    await waits;
    await stream.append("a");
    assert.equal((await next).value.value, "a");
    await stream.delete();
    await stream.appendBatch(batch(["b", "c"]));
    if (kind === "stream") await assert.rejects(records.next(), { code: "stream-deleted" });
    else assert.equal((await records.next()).value.event, "deleted");
  }
  assert.deepEqual(await values(cairn.log("followed/log").read()), ["b", "c"]);
});

test("one signal ends many followers, without a warning", async () => {
  const warnings = [];
  process.on("warning", (warning) => warnings.push(warning));
  let waiting = 0;
  const watched = through((url, init) => ((waiting += /wait_ms=[1-9]/.test(url)), fetch(url, init)));
  const stop = new AbortController();
  const options = { from: new Date(4e12), signal: stop.signal };
  const followers = Promise.allSettled(range(12).map(() => all(watched.stream("default").follow(options))));
  await until(() => waiting >= 12);
  await cairn.stream("default").append("too early");
  await until(() => waiting >= 24);
  stop.abort("enough");
  assert.deepEqual([await followers, warnings], [range(12).map(() => ({ status: "rejected", reason: "enough" })), []]);
});

test("unknown options are refused, and nothing is stored", async () => {
  const stream = cairn.stream("strict");
  const jobs = cairn.subscription("strict");
  await stream.append(0, { key: "k" });
  const wrong = { expected_offset: 99 };
  const calls = [
    () => stream.append(1, wrong),
    () => stream.appendBatch(batch([1]), wrong),
    () => stream.appendBatch([{ value: 1, ...wrong }]),
    () => stream.appendText("1", wrong),
    () => stream.producer(wrong),
    () => stream.producer().send(1, wrong),
    () => stream.cursor("c").set(1, wrong),
    () => stream.delete(wrong),
    () => all(stream.read(wrong)),
    () => all(cairn.log().read(wrong)),
    () => cairn.streams(wrong),
    () => cairn.appendAtomic([{ stream: "strict", records: batch([1]) }], wrong),
    () => jobs.ack({ lease: "1", ...wrong }),
    () => jobs.ack({ lease: "1" }, wrong),
    () => jobs.pending(wrong),
    () => jobs.work(() => {}, wrong),
    () => through(fetch, wrong),
  ];
  for (const call of calls) await assert.rejects(async () => call(), /TypeError.*"expected_offset"/, String(call));
  await assert.rejects(stream.append(1, 99), TypeError);
  await assert.rejects(stream.appendText("1", { key: "k" }), /unknown field "key"/);
  await stream.appendBatch(await all(stream.read()));
  assert.deepEqual(await all(stream.read(), (one) => one.key), ["k", "k"]);
});

test("cursors keep a place in a stream and in the log", async () => {
  const stream = cairn.stream("kept/a");
  const big = "x".repeat(700_000);
  await stream.appendBatch(batch([0, big, big]));
  await cairn.stream("unkept").append(9);
  await stream.append(3);
  for (const source of [stream, cairn.log("kept/")]) {
    const cursor = source.cursor("team/c");
    assert.equal(await cursor.get(), undefined);
    const [record] = await all(source.read({ cursor: "team/c", limit: 1 }));
    const next = (record.position ?? record.offset) + 1;
    await cursor.set(next);
    await assert.rejects(cursor.set(next + 1, { expected: next - 1 }), { code: "expected-offset-missed" });
    assert.equal(await cursor.get(), next);
    assert.deepEqual(await all(source.read({ cursor: "team/c" }), (one) => one.offset), [1, 2, 3]);
  }
  assert.deepEqual(await all(cairn.log().read({ cursor: "team/c" }), (one) => one.offset), [1, 2, 3]);
  for (const prefix of ["other/", ""])
    await assert.rejects(all(cairn.log(prefix).read({ cursor: "team/c" })), /TypeError.*has the prefix "kept\/"/);
  assert.deepEqual(await all(stream.cursors(), (one) => [one.name, one.offset]), [["team/c", 1]]);
  assert.deepEqual(await all(cairn.logCursors(), (one) => [one.name, one.prefix]), [["team/c", "kept/"]]);
  for (const source of [stream, cairn.log()]) {
    await source.cursor("team/c").delete();
    assert.equal(await source.cursor("team/c").get(), undefined);
  }
});

test("streams are created, changed and listed", async () => {
  const stream = cairn.stream("managed");
  await stream.create({ retentionRecords: 5, maxRecordBytes: 100 });
  await assert.rejects(stream.create({ retentionRecords: 6 }), { code: "already-exists" });
  await stream.update({ retentionRecords: null });
  const { settings, created, lastAppend } = await stream.describe();
  assert.deepEqual([settings.retentionRecords, settings.maxRecordBytes, lastAppend], [0, 100, null]);
  assert(created instanceof Date);

  await cairn.setDefaults("many/", { retentionRecords: 7 });
  const names = range(1001).map((n) => `many/${1000 + n}`);
  for (const some of [names.slice(0, 500), names.slice(500)])
    await cairn.appendAtomic(some.map((name) => ({ stream: name, records: batch([1]) })));
  const listed = await all(cairn.streams({ prefix: "many/" }), (one) => [one.stream, one.settings.retentionRecords]);
  assert.deepEqual(
    listed,
    names.map((name) => [name, 7]),
  );
});

test("last has all pages, and the place to go on from", async () => {
  await cairn.appendAtomic(range(5).map((n) => ({ stream: `last/${4 - n}`, records: batch(["old", 4 - n]) })));
  const inPairs = (url, init) => fetch(url.replace(/limit=\d+/, "limit=2"), init);
  const { records, nextPosition } = await new Cairn({ servers: node.url, fetch: inPairs }).log("last/").last();
  assert.deepEqual(await values(records), range(5));
  await cairn.stream("last/0").append("new");
  assert.deepEqual(await values(cairn.log("last/").read({ from: nextPosition })), ["new"]);
});

test("a reader behind the cluster's retention is warned", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const short = await startNode("short", "--segment-ms", "1s", "--retention-ms", "1s", "--retention-check-ms", "100");
  const client = new Cairn(short.url);
  await until(async () => (await client.stream("a").append(1)) && (await short.ask("/v1/log")).first_position > 0);
  await all(client.log().read({ from: 0 }));
  assert.match(mock.calls[0].arguments[0], /expired before position [1-9]/);
});

test("what JSON changes is stored with one warning, or refused", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const strict = new Cairn({ servers: node.url, strictValues: true });
  const changed = [Buffer.of(1), new Error("x"), new Date(NaN), /x/, [undefined]].map((inner) => ({ inner }));
  for (const value of changed) {
    await assert.rejects(strict.stream("changed").append(value), TypeError);
    await assert.rejects(strict.stream("changed").producer().send(value), TypeError);
    await assert.rejects(strict.appendAtomic([{ stream: "changed", records: [{ value }] }]), TypeError);
    await cairn.stream("changed").append(value);
  }
  await strict.stream("unchanged").appendBatch(batch([Buffer.of(1), { at: new Date(), none: undefined, empty: {} }]));
  assert.deepEqual(await values(cairn.stream("changed").read()), JSON.parse(JSON.stringify(changed)));
  assert.equal(mock.callCount(), 1);
  assert.match(mock.calls[0].arguments[0], /Buffer \(in "inner"\).*strictValues/);
});

test("a producer that fails while nobody waits says so", async (t) => {
  const said = new Promise((resolve) => t.mock.method(console, "error", resolve));
  await cairn.stream("tiny").create({ maxRecordBytes: 1 });
  await cairn.stream("tiny").producer().send("too large");
  assert.match(await said, /producer has stopped after 0 stored records/);
});

test("wrong addresses name the next step early", async (t) => {
  const secure = new Cairn({ servers: node.url.replace("http:", "https:"), retryForMs: Infinity });
  await assert.rejects(secure.stream("a").append(1), { message: /use http:/, outcome: "rejected" });
  const stop = new AbortController();
  t.mock.method(console, "warn", (text) => stop.abort(new Error(text)));
  const absent = new Cairn({ servers: node.url, retryForMs: Infinity, fetch: () => Promise.reject(new Error("no")) });
  await assert.rejects(absent.stream("a").describe({ signal: stop.signal }), /Is a node running/);
});

test("a slow upload goes on while its node answers, and no longer", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  let answers = true;
  let upload;
  const slow = (url, { method, signal }) => {
    if (method === "POST") upload = signal;
    else if (answers) return Promise.resolve({ arrayBuffer() {} });
    return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  };
  const pass = async (seconds) => {
    for (let n = 0; n < seconds; n++) await new Promise(setImmediate).then(() => t.mock.timers.tick(1000));
  };
  const client = new Cairn({ servers: node.url, retryForMs: 0, requestTimeoutMs: 1000, fetch: slow });
  const failed = assert.rejects(client.stream("slow").append("x".repeat(1e6)), { outcome: "unknown" });
  await pass(30);
  assert(!upload.aborted);
  answers = false;
  await pass(7);
  assert(upload.aborted);
  await failed;
});

test("reads and follows with conditions get only matches, also after empty pages", async () => {
  const stream = cairn.stream("where");
  const key = "a b+c&é=%";
  for (let i = 0; i < 4; i++) await stream.appendBatch(batch(Array(10).fill("x".repeat(500_000))));
  await stream.appendBatch(range(6).map((n) => ({ value: { n }, key: n % 2 ? key : "other" })));
  const sources = [stream, cairn.log("where")];
  for (const source of sources) {
    assert.deepEqual(await values(source.read({ where: `key=${key}`, limit: 2 })), [{ n: 1 }, { n: 3 }]);
    assert.deepEqual(await values(source.read({ where: [`key=${key}`, "value.n!=3"] })), [{ n: 1 }, { n: 5 }]);
    await assert.rejects(values(source.read({ where: { key } })), TypeError);
    await assert.rejects(values(source.read({ where: ["key=a", "n=1"] })), /where\[1\]/);
  }
  const followed = sources.map((source) => values(source.follow({ where: "value.n=7", limit: 1 })));
  for (const n of [6, 7]) await stream.append({ n });
  assert.deepEqual(await Promise.all(followed), [[{ n: 7 }], [{ n: 7 }]]);
});

test("a node that is too old for conditions is skipped, or named", async () => {
  const read = (servers) => values(new Cairn(servers).stream("default").read({ where: "key!=a", limit: 1 }));
  for (const detail of ["unknown query parameter 'where': see /openapi.json", "duplicate query parameter 'where'"]) {
    const problem = JSON.stringify({ code: "invalid-argument", detail });
    await withServer(
      (_, response) => response.writeHead(400, { "Cairn-Node": "old" }).end(problem),
      async (old) => {
        assert.deepEqual(await read([old, node.url]), ["ready"]);
        await assert.rejects(read([old]), { code: "node-too-old", message: new RegExp(old) });
      },
    );
  }
});

test("a full quota is not retried, and costs a worker's record no attempt", async () => {
  await cairn.stream("full/a").append("first");
  await node.ask("/v1/quotas", "PATCH", '{"prefix":"full/","bytes_max":1}');
  await until(async () => (await node.ask("/v1/quotas")).quotas[0].bytes);
  const strict = through(fetch, { onRetry: assert.fail }).stream("full/a");
  const { code, outcome, facts } = await strict.append(1).catch((error) => error);
  assert.deepEqual([code, outcome, facts.prefix, facts.bytesMax], ["quota-exceeded", "rejected", "full/", 1]);

  const jobs = cairn.subscription("full");
  await jobs.create({ stream: "full/a", maxAttempts: 1 });
  const stop = new AbortController();
  const handler = () => (stop.abort(), { appends: [{ stream: "full/b", records: batch([1]) }] });
  await jobs.work(handler, { signal: stop.signal, onError() {} });
  const { parked, lagRecords } = await jobs.describe();
  assert.deepEqual([parked, lagRecords], [0, 1]);
});

test("a standby serves reads, and stale ones without the first site", async () => {
  const east = await startNode("east");
  await new Cairn(east.url).stream("s").append(1);
  const west = await startNode("west", "--standby", "--join", east.peer);
  const stream = new Cairn(west.url).stream("s");
  assert.deepEqual(await values(stream.read()), [1]);
  east.kill();
  assert.deepEqual(await values(stream.read({ stale: true })), [1]);
});
