// The TypeScript client behind proxies that misbehave, with very many calls at once, and inside other programs.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { execFile } from "node:child_process";
import { PassThrough, Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { dir, startNode, until } from "../ui/rig.mjs";
import { behindProxy } from "./typescript_proxy.mjs";
import { batch, build, gate, range, values } from "./typescript_rig.mjs";

const { Cairn } = await build(dir);
const node = await startNode("n1");
const direct = new Cairn(node.url);
await direct.stream("default").append("ready");
const proxied = behindProxy.bind(undefined, Cairn, node);

const ours = { "Cairn-Node": "n9" };
const problem = (status, code) => ({ status, code, detail: code, outcome: "rejected" });
const fromNode = (status, document) => ({ status, headers: ours, body: JSON.stringify(document) });
const run = async (program, ...words) => (await promisify(execFile)(program, words, { timeout: 120_000 })).stdout;
const appends = (cairn, name, count) => Promise.all(range(count).map((n) => cairn.stream(name).append(n)));

test("one 503 or 504 drops all idle connections", async (t) => {
  const refused = { results: Array(2).fill(problem(503, "unavailable")) };
  for (const reply of [fromNode(503, problem(503, "unavailable")), { status: 504 }, fromNode(200, refused)]) {
    const [old, allHere] = [new Set(), gate()];
    const { cairn, seen } = await proxied(t, ({ socket, method }, pass) => {
      if (method === "POST") return old.has(socket) ? reply : pass();
      if (old.add(socket).size === 5) allHere.open();
      return allHere.then(pass);
    });
    await Promise.all(range(5).map(() => cairn.stream("default").describe()));
    await appends(cairn, "moved", 2);
    assert.equal(seen.filter(({ socket }) => old.has(socket)).length, 6);
  }
});

test("a retry with the program's own fetch gives up its connection", async (t) => {
  let bad;
  const stuck = ({ socket }, pass) => ((bad ??= socket) === socket ? { status: 503 } : pass());
  const { cairn, seen } = await proxied(t, stuck, { fetch });
  await cairn.stream("default").describe();
  assert.deepEqual([seen[0].headers.connection, seen[1].headers.connection], ["keep-alive", "close"]);
});

test("followers and workers outlast any reply that is not a node's", async (t) => {
  const replies = [
    ...[200, 302, 400, 403, 404, 421, 500, 521].map((status) => ({ status, body: "<html>" })),
    ...["", "[", '{"records":[{"offset":1'].map((body) => ({ status: 200, headers: ours, body })),
  ];
  // Each pair meets one reply, so that all of them pause together.
  const pairs = replies.map(async (reply, n) => {
    const failed = new Set();
    const failOnce = ({ path, method }, pass) => {
      const kind = /wait_ms=[1-9]|pull$|ack$/.exec(path)?.[0] ?? (method === "PUT" && method);
      return kind && !failed.has(kind) && failed.add(kind) ? reply : pass();
    };
    const { cairn } = await proxied(t, failOnce);
    const stream = cairn.stream(`lasting/${n}`);
    await stream.append(0);
    const followed = [];
    for await (const { value } of stream.follow({ limit: 2, cursor: "c", saveCursor: true }))
      if (followed.push(value) === 1) await stream.append(1);
    await direct.subscription(stream.name).create({ stream: stream.name });
    await cairn.subscription(stream.name).work(() => {}, { untilIdle: true, onError: assert.fail });
    return [followed, failed.size, (await direct.subscription(stream.name).describe()).done];
  });
  assert.deepEqual(await Promise.all(pairs), Array(replies.length).fill([[0, 1], 4, 2]));
});

test("a redirect is shown, and a limit of size is final", async (t) => {
  const forEver = { retryForMs: Infinity };
  const moved = await proxied(t, () => ({ status: 301, headers: { Location: "https://log.example/" } }), forEver);
  await assert.rejects(moved.cairn.stream("default").describe(), /redirect to "https:..log.example."/);
  const { cairn } = await proxied(t, ({ body }, pass) => (body ? { status: 413 } : pass()), forEver);
  await cairn.stream("default").describe();
  await assert.rejects(cairn.stream("limited").append(1), { code: "too-large", outcome: "rejected" });
});

test("headers may be large and in any case", async (t) => {
  const added = { "content-encoding": "GZIP", "Set-Cookie": "x".repeat(40_000) };
  const change = ({ status, headers, body }) => {
    const upper = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toUpperCase(), value]));
    return { status, headers: { ...upper, ...added }, body: gzipSync(body) };
  };
  const { cairn } = await proxied(t, (_, pass) => pass().then(change), { retryForMs: 0 });
  const { streamId } = await cairn.stream("headers").append("x".repeat(900_000));
  assert.equal((await cairn.stream("headers").get(0)).streamId, streamId);
});

test("retries share requests", async (t) => {
  t.mock.method(Math, "random", () => 1);
  const busy = fromNode(200, { results: Array(1000).fill(problem(429, "overloaded")) });
  for (const reply of [busy, { status: 429 }, { status: 502 }]) {
    const replies = [reply];
    const { cairn, sizes } = await proxied(t, (_, pass) => replies.pop() ?? pass());
    assert.equal(new Set((await appends(cairn, "again", 1000)).map(({ offset }) => offset)).size, 1000);
    assert(sizes().length > 1);
  }
});

test("appends that get 429 again and again travel in smaller requests", async (t) => {
  t.mock.method(Math, "random", () => 1);
  const { cairn, sizes } = await proxied(t, ({ body }, pass) => {
    const { requests = [] } = JSON.parse(body);
    return requests.length > 10 ? fromNode(200, { results: requests.map(() => problem(429, "overloaded")) }) : pass();
  });
  await appends(cairn, "smaller", 300);
  assert(sizes().reduce((sum, size) => sum + size) <= 4 * 300);
});

test("a 404 for all routes does not end the sharing", async (t) => {
  let isDown = true;
  const { cairn, sizes } = await proxied(t, (_, pass) => (isDown ? { status: 404 } : pass()), { retryForMs: 0 });
  await Promise.allSettled(range(3).map((n) => cairn.stream("outage").append(n)));
  isDown = false;
  await appends(cairn, "outage", 4);
  assert.deepEqual(sizes(), [3, 4]);
});

test("reads of any clients use 100 connections, and hold up no append", async (t) => {
  const release = gate();
  const { cairn, seen, url } = await proxied(t, ({ method }, pass) => (method === "GET" ? release.then(pass) : pass()));
  const reads = range(300).map(() => new Cairn(url).stream("default").get(0));
  await until(() => seen.length === 100);
  await cairn.stream("beside").append(1);
  release.open();
  await Promise.all(reads);
  assert.equal(new Set(seen.map(({ socket }) => socket)).size, 101);
});

test("a burst has only ten full requests in flight, so that it does not overflow the node's queue", async (t) => {
  const release = gate();
  const { cairn, sizes } = await proxied(t, ({ method }, pass) => (method === "GET" ? pass() : release.then(pass)));
  const receipts = appends(cairn, "burst", 12_000);
  await until(() => sizes().length >= 10);
  await cairn.stream("default").get(0);
  const inFlight = sizes().length;
  release.open();
  assert.deepEqual([inFlight, new Set((await receipts).map(({ offset }) => offset)).size], [10, 12_000]);
});

test("followers leave half of the file descriptors free, and further ones poll", async () => {
  const program = `
    const cairn = new (await import("${dir}/dist/index.js")).Cairn({ servers: "${node.url}", retryForMs: 0 });
    const [stream, jobs] = [cairn.stream("polled"), cairn.subscription("polled")];
    await Promise.all([stream.append(0), jobs.create({ stream: "polled/jobs" })]);
    const followers = Array.from({ length: 400 }, () => stream.follow());
    await Promise.all(followers.map((one) => one.next()));
    const waiting = Promise.all(followers.map((one) => one.next()));
    await Promise.all(followers.map(() => stream.get(0)));
    const pull = jobs.pull({ waitMs: 60_000 });
    await cairn.stream("polled/jobs").append(1);
    console.log((await pull).length);
    await stream.append(2);
    console.log(...new Set((await waiting).map(({ value }) => value.value)));`;
  assert.equal(await run("prlimit", "--nofile=340", "node", "--input-type=module", "-e", program), "1\n2\n");
});

test("a follower ends with its reader", async (t) => {
  const { cairn, seen } = await proxied(t, ({ path }, pass) => (/wait_ms=[1-9]/.test(path) ? gate() : pass()));
  const polls = () => seen.filter(({ path, socket }) => /wait_ms=[1-9]/.test(path) && !socket.destroyed).length;
  const visitor = new PassThrough({ objectMode: true });
  const piped = assert.rejects(pipeline(Readable.from(cairn.stream("quiet").follow()), visitor));
  const records = cairn.log("quiet").follow();
  const pending = records.next();
  await until(() => polls() === 2);
  visitor.destroy();
  const done = { done: true, value: undefined };
  assert.deepEqual(await Promise.all([pending, records.return(), piped]), [done, done, undefined]);
  await until(() => polls() === 0);
});

test("each job starts from the context of the caller", async () => {
  const [user, jobs, seen] = [new AsyncLocalStorage(), direct.subscription("context"), []];
  await direct.stream("context").appendBatch(batch(range(4)));
  await jobs.create({ stream: "context", order: "none" });
  const handle = ({ value }) => void (seen.push(user.getStore()), user.enterWith(value));
  for (const options of [{ concurrency: 4 }, { records: 4 }, { records: 4, maxTimeMs: 600_000 }]) {
    await user.run("caller", () => jobs.work(handle, { untilIdle: true, ...options }));
    await jobs.seek("earliest");
  }
  assert.deepEqual(seen, Array(12).fill("caller"));
});

test("timers that were fake before the import stop no decision, and no retry goes on for ever", async () => {
  const program = `
    (await import("node:test")).mock.timers.enable();
    const { Cairn } = await import("${dir}/dist/index.js");
    const stream = new Cairn("${node.url}").stream("frozen");
    const disturbed = async (records) => (records.length || (await stream.append(0)), [{ value: 1 }]);
    await stream.decide(disturbed, { idempotencyKey: "k" });
    const absent = new Cairn({ servers: "${node.url}", retryForMs: 100, fetch: () => Promise.reject(new Error("no")) });
    console.log(await absent.stream("frozen").describe().catch(({ code }) => code));`;
  const stdout = await run("node", "--input-type=module", "-e", program);
  assert.deepEqual([stdout, await values(direct.stream("frozen").read())], ["unreachable\n", [0, 1]]);
});
