// The TypeScript client's transport in Node, and the appends and acks that share a request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { dir, startNode } from "../ui/rig.mjs";
import { behindProxy } from "./typescript_proxy.mjs";
import { batch, build, gate, range, values } from "./typescript_rig.mjs";

const { Cairn } = await build(dir);
const node = await startNode("n1");
const direct = new Cairn({ servers: node.url, shareRequests: false });
await direct.stream("default").append("ready");
const BULK = "/v1/bulk";
const realFetch = fetch;

const proxied = behindProxy.bind(undefined, Cairn, node);
const onBulk = (handle) => (request, pass) => (request.path === BULK ? handle(request, pass) : pass());
const appends = (cairn, name, count) => range(count).map((n) => cairn.stream(name).append(n));
const stored = async (name) => (await values(direct.stream(name).read())).sort((a, b) => a - b);
const usedFetch = ({ headers }) => "sec-fetch-mode" in headers;

test("requests of any size use node:http, on one connection", async (t) => {
  const { cairn, seen, sizes } = await proxied(t);
  for (const value of [1, "é".repeat(7000), "é".repeat(9000)]) await cairn.stream("lone").append(value);
  assert.deepEqual([seen.map(usedFetch), sizes(), seen[0].socket === seen[2].socket], [[false, false, false], [], true]);
});

test("a compressed response is read, and one that breaks off or stalls has an unknown outcome", async (t) => {
  const zipped = await proxied(t, async (_, pass) => {
    const { status, headers, body } = await pass();
    return { status, headers: { ...headers, "content-encoding": "gzip" }, body: gzipSync(body) };
  });
  assert.deepEqual(await values(zipped.cairn.stream("default").read()), ["ready"]);
  for (const rest of [undefined, gate()]) {
    const partial = ({ socket }) => (socket.write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"), rest);
    const { cairn, seen } = await proxied(t, partial, { requestTimeoutMs: 2000 });
    await assert.rejects(cairn.stream("broken").delete(), { code: "unreachable", outcome: "unknown" });
    assert.equal(seen.length, 1);
  }
});

test("a fetch that is given, replaced or configured sees one request for each call", async (t) => {
  const check = async ({ cairn, seen }, expected) => {
    await Promise.all(appends(cairn, "own", 2));
    assert.deepEqual(seen.splice(0).map(usedFetch), expected);
  };
  await check(await proxied(t, undefined, { fetch }), [true, true]);
  await check(await proxied(t, undefined, { shareRequests: false }), [false, false]);
  const plain = await proxied(t);
  const dispatcher = Symbol.for("undici.globalDispatcher.2");
  const configured = new globalThis[dispatcher].constructor({ connect: { timeout: 60_000 } });
  for (const [name, value] of [
    ["fetch", (url, init) => realFetch(url, init)],
    [dispatcher, configured],
  ]) {
    const before = globalThis[name];
    globalThis[name] = value;
    await check(plain, [true, true]).finally(() => (globalThis[name] = before));
    await check(plain, [false]);
  }
});

test("a shared call gets what it would get alone", async (t) => {
  await direct.stream("same/used").append(0, { idempotencyKey: "used" });
  await direct.stream("same/small").create({ maxRecordBytes: 100 });
  const run = (cairn) =>
    [
      cairn.stream("same/a").append({ id: 2n ** 64n }, { idempotencyKey: "a\\b", key: "é", headers: { h: "v" } }),
      cairn.stream("same/b").appendBatch(batch([Uint8Array.of(1), "é"]), { idempotencyKey: "b", expectedStreamId: 0 }),
      cairn.appendAtomic(["same/c", "same/d"].map((stream) => ({ stream, records: batch([1]) })), { idempotencyKey: "c" }),
      cairn.stream("same/used").append(1, { idempotencyKey: "used" }),
      cairn.stream("same/used").append(1, { expectedOffset: 9, idempotencyKey: "free", retryConflicts: true }),
      cairn.stream("same/small").append("x".repeat(200)),
      cairn.stream("bad name").append(1),
      cairn.stream("same/e").append(1, { idempotencyKey: '"quoted"' }),
      // These cannot share.
      cairn.stream("same/f").appendText("text", { idempotencyKey: "f" }),
      cairn.stream("same/g").append(1, { expectedOffset: NaN }),
      cairn.stream("same/g").appendBatch([], { expectedOffset: 0 }),
    ].map((call) => call.catch((error) => [error.code, error.message, error.outcome, { ...error.facts, requestId: 0 }]));
  const { cairn, sizes } = await proxied(t);
  assert.deepEqual(await Promise.all(run(cairn)), await Promise.all(run(direct)));
  assert.deepEqual(sizes(), [8]);
  assert.equal((await direct.stream("same/used").append(1, { idempotencyKey: "free" })).offset, 1);
});

test("two shared decisions with one key store it once, and one is told so", async (t) => {
  const { cairn, sizes } = await proxied(t);
  const both = gate();
  let loaded = 0;
  const decide = () => (++loaded === 2 && both.open(batch([1])), both);
  const got = await Promise.all(range(2).map(() => cairn.stream("twice").decide(decide, { idempotencyKey: "k" })));
  assert.deepEqual([got.map((one) => one.repeated).sort(), sizes(), await stored("twice")], [[false, true], [2], [1]]);
});

test("a shared request has one token, and at most 1,000 appends and 256 KiB", async (t) => {
  const { cairn, sizes } = await proxied(t);
  await Promise.all(appends(cairn, "many", 1002));
  await Promise.all(range(30).map(() => cairn.stream("wide").append("é".repeat(5000))));
  assert.deepEqual([new Set(sizes()), await stored("many")], [new Set([1000, 2, 25, 5]), range(1002)]);

  let count = 0;
  const users = await proxied(t, undefined, { token: () => `user${count++ % 2}` });
  await Promise.all(appends(users.cairn, "tokens", 4));
  const sent = users.seen.map(({ headers, body }) => `${headers.authorization} ${body.match(/(?<="value":)\d/g)}`);
  assert.deepEqual(sent.sort(), ["Bearer user0 0,2", "Bearer user1 1,3"]);
});

test("after a refusal of the route, appends go alone for a minute, without a retry", async (t) => {
  const now = performance.now.bind(performance);
  let ahead = 0;
  t.mock.method(performance, "now", () => now() + ahead);
  for (const status of [400, 403, 404, 405, 413]) {
    const { cairn, sizes } = await proxied(t, onBulk(() => ({ status })), { onRetry: assert.fail });
    await Promise.all(appends(cairn, `refused/${status}`, 2));
    await Promise.all(appends(cairn, "refused", 3));
    ahead += 60_000;
    await Promise.all(appends(cairn, "refused", 4));
    assert.deepEqual([sizes(), await stored(`refused/${status}`)], [[2, 4], range(2)]);
  }
});

test("a value that the node cannot parse does not stop the sharing", async (t) => {
  const { cairn, sizes } = await proxied(t);
  const refused = (value) => assert.rejects(cairn.stream("unparsed").append(value), { code: "invalid-argument" });
  await Promise.all([refused(JSON.parse("[".repeat(1001) + "]".repeat(1001))), ...appends(cairn, "deep", 2)]);
  await Promise.all([refused("\ud83d"), ...appends(cairn, "half", 4)]);
  assert.deepEqual([sizes(), await stored("deep"), await stored("half")], [[3, 4], range(2), range(4)]);
});

test("without its result, each call is in doubt, and its key stores it once", async (t) => {
  const withResults = (results) => (answer) => ({ ...answer, body: JSON.stringify({ results }) });
  const damages = [() => {}, () => ({ status: 502 }), withResults([]), withResults([null, { status: 201 }])];
  for (const [index, damage] of damages.entries()) {
    const { cairn } = await proxied(t, onBulk((_, pass) => pass().then(damage)), { retryForMs: 0 });
    for (const [n, { reason }] of (await Promise.allSettled(appends(cairn, `doubt/${index}`, 2))).entries()) {
      assert.equal(reason.outcome, "unknown");
      await cairn.stream(`doubt/${index}`).append(n, { idempotencyKey: reason.idempotencyKey });
    }
    assert.deepEqual(await stored(`doubt/${index}`), range(2));
  }
  const { cairn, seen, sizes } = await proxied(t, onBulk((_, pass) => pass().then(damages[0])));
  await Promise.all(appends(cairn, "retried", 3));
  assert.deepEqual([sizes(), seen.length, await stored("retried")], [[3], 4, range(3)]);
});

test("appends that fall back or are retried use 100 connections, and hold up no read", async (t) => {
  for (const status of [404, 502]) {
    const [full, release, stop] = [gate(), gate(), new AbortController()];
    let count = 0;
    const stall = ({ method, path }, pass) => {
      if (path === BULK) return { status };
      if (method === "GET") return pass();
      if (++count === 100) full.open();
      return release.then(pass);
    };
    const { cairn } = await proxied(t, stall, { requestTimeoutMs: 300_000 });
    const stream = cairn.stream(`bounded/${status}`);
    const calls = appends(cairn, stream.name, 130);
    await full;
    const cancelled = status === 404 && stream.append(-1, { signal: stop.signal }).catch((reason) => reason);
    await values(cairn.stream("default").read());
    stop.abort("unsent");
    const [sent, reason] = [count, await cancelled];
    release.open();
    await Promise.all(calls);
    assert.deepEqual([sent, reason, await stored(stream.name)], [100, status === 404 && "unsent", range(130)]);
  }
});

test("appends that wait behind a silent node fail unsent", async (t) => {
  const silent = ({ path }) => (path === BULK ? { status: 404 } : gate());
  const { cairn } = await proxied(t, silent, { requestTimeoutMs: 3000, retryForMs: 0 });
  const results = await Promise.allSettled(appends(cairn, "silent", 102));
  assert.deepEqual(results.slice(100).map(({ reason }) => reason.outcome), ["rejected", "rejected"]);
});

test("a lone surrogate fails only its own call to a producer", async () => {
  const producer = direct.stream("halves").producer();
  const good = ["😀", "\\ud83d"];
  const calls = [good[0], "\ud83d", "\\\ude00", good[1]].map((value) => producer.append(value).catch(({ code }) => code));
  assert.deepEqual(await Promise.all(calls), [0, "invalid-argument", "invalid-argument", 1]);
  assert.deepEqual(await values(direct.stream("halves").read()), good);
});

test("a cancelled call leaves the others alone, and a stalled request holds up no later one", async (t) => {
  const [arrived, release] = [gate(), gate()];
  const stall = ({ body }, pass) => (body.includes("cancel") ? (arrived.open(), release.then(pass)) : pass());
  const { cairn } = await proxied(t, stall);
  const stops = range(3).map(() => new AbortController());
  setImmediate(() => stops[0].abort("early"));
  const calls = stops.map(({ signal }, n) => cairn.stream("cancel").append(n, { signal }));
  await assert.rejects(calls[0], (reason) => reason === "early");
  await arrived;
  stops[1].abort();
  await assert.rejects(calls[1], { code: "aborted", outcome: "unknown" });
  await Promise.all(appends(cairn, "later", 2));
  release.open();
  assert.deepEqual([(await calls[2]).offset, await stored("cancel")], [1, [1, 2]]);
});

/** Works on eight jobs at once. Returns the number of acks in each request, and the errors' codes. */
async function work(t, name, { onAck = (_, pass) => pass(), handler = () => {}, options }) {
  await direct.stream(name).appendBatch(batch(range(8)));
  await direct.subscription(name).create({ stream: name, order: "none", leaseMs: 600_000 });
  const [sizes, errors, started, stop] = [[], [], gate(), new AbortController()];
  const handle = ({ path, body }, pass) => {
    if (!path.endsWith("/ack")) return pass();
    const { acks } = JSON.parse(body);
    sizes.push(acks.length);
    return onAck(acks, pass);
  };
  let count = 0;
  const together = (record) => (++count === 8 && started.open(stop.abort()), started.then(() => handler(record)));
  const { cairn } = await proxied(t, handle, options);
  const onError = (error) => errors.push(error.code);
  await cairn.subscription(name).work(together, { concurrency: 8, signal: stop.signal, onError });
  assert.equal((await direct.subscription(name).describe()).done, 8);
  return [sizes, errors];
}

test("a worker's acks travel together, wait for no handler, and keep their own results", async (t) => {
  const acked = gate();
  const slow = { handler: ({ value }) => value === 0 && acked, onAck: (_, pass) => pass().finally(acked.open) };
  assert.deepEqual(await work(t, "slow", slow), [[7, 1], []]);
  const endOne = (acks, pass) => direct.subscription("lost").ack(acks[3]).then(pass);
  assert.deepEqual(await work(t, "lost", { onAck: endOne }), [[8], ["lease-lost"]]);
  const alone = Array(8).fill(1);
  const invalid = { status: 400, headers: { "Cairn-Node": "n1" }, body: '{"code":"invalid-argument"}' };
  const refuse = (acks, pass) => (acks.length > 1 ? invalid : pass());
  assert.deepEqual(await work(t, "bad", { onAck: refuse }), [[8, ...alone], []]);
  assert.deepEqual(await work(t, "off", { options: { shareRequests: false } }), [alone, []]);
});

test("fake timers stop no append, producer, decision or worker", async (t) => {
  t.mock.timers.enable();
  const cairn = new Cairn(node.url);
  const stream = cairn.stream("fake");
  await Promise.all(appends(cairn, "fake", 2));
  await stream.producer().append(2);
  await Promise.all(range(3).map((n) => stream.decide((old) => batch([old.length]), { idempotencyKey: `k${n}` })));
  await cairn.subscription("fake").create({ stream: "fake" });
  const got = [];
  await cairn.subscription("fake").work(({ value }) => got.push(value), { untilIdle: true, maxTimeMs: 600_000 });
  assert.deepEqual(got, range(6));
});
