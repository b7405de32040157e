// The TypeScript client's subscriptions and worker loop, against one node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { dir, startNode, until } from "../ui/rig.mjs";
import { all, batch, build, first, gate, lossy, range, values } from "./typescript_rig.mjs";

const { Cairn, Delay, GiveUp, RetryLater } = await build(dir);
const node = await startNode("n1", "--webhook-allow", "127.0.0.1");
const cairn = new Cairn(node.url);

/** A subscription over `streams` streams, each with the values 0 to `length` - 1. */
async function filled(name, streams, length, settings) {
  await cairn.appendAtomic(range(streams).map((n) => ({ stream: `${name}/${n}`, records: batch(range(length)) })));
  await cairn.subscription(name).create({ prefix: `${name}/`, leaseMs: 600_000, retryMs: 1, ...settings });
  return cairn.subscription(name);
}

const through = (fetch, { name }) => new Cairn({ servers: node.url, fetch }).subscription(name);
const reaches = (subscription, field, count) => until(async () => (await subscription.describe())[field] === count);
const output = (stream, value, expectedOffset) => ({ appends: [{ stream, expectedOffset, records: [{ value }] }] });

function start(subscription, handler, options) {
  const stop = new AbortController();
  const errors = [];
  const done = subscription.work(handler, { signal: stop.signal, onError: (error) => errors.push(error), ...options });
  return { errors, stop: () => (stop.abort(), done) };
}

test("a subscription is managed, pulled and acknowledged by hand", async () => {
  const jobs = await filled("hand", 1, 3, { deadLetter: "dead" });
  const { settings } = await jobs.update({ deadLetter: null, maxAttempts: 1 });
  assert.deepEqual([settings.deadLetter, settings.maxAttempts, settings.from], [null, 1, "earliest"]);
  assert.deepEqual(await all(cairn.subscriptions(), (one) => one.name), ["hand"]);

  const [lease] = await jobs.pull({ records: 5, waitMs: 60_000, worker: "me" });
  assert.deepEqual(lease.records, await all(cairn.stream("hand/0").read()));
  assert.deepEqual(await all(jobs.pending({ state: "leased" }), (row) => [row.worker, row.due]), [
    ["me", lease.expires],
  ]);
  assert.deepEqual(await jobs.pull(), []);
  await jobs.ack({ ...lease, action: "retry", nextOffset: 1, error: "no" });
  assert.deepEqual(await all(jobs.pending({ state: "parked" }), (row) => [row.offset, row.lastError]), [[1, "no"]]);
  assert.deepEqual(await jobs.ack([lease]), { lost: [lease.lease], repeated: false, receipts: [] });
  const late = through(lossy(first(/ack/)), jobs).ack(lease, output("hand-out", 0));
  await assert.rejects(late, { code: "lease-lost", outcome: "rejected" });
  assert.equal(await jobs.resume({ stream: "hand/0", skip: true }), 1);

  const [last] = await jobs.pull({ waitMs: 60_000 });
  const { receipts } = await through(lossy(first(/ack/)), jobs).ack(last, output("hand-out", 2n ** 70n));
  assert.deepEqual([receipts[0].offset, await values(cairn.stream("hand-out").read())], [0, [2n ** 70n]]);
  await jobs.delete();
  await assert.rejects(
    jobs.work(() => {}),
    { code: "subscription-not-found" },
  );
});

test("a subscription starts at a place, seeks and redrives", async () => {
  const receipts = [await cairn.stream("again").append(0), await cairn.stream("again").append(1)];
  const jobs = cairn.subscription("again");
  await jobs.create({ stream: "again", from: receipts[1].position, deadLetter: "dead-again" });
  const pull = async () => (await jobs.pull({ waitMs: 60_000 }))[0];
  await jobs.ack({ ...(await pull()), action: "dead" });
  await reaches(jobs, "dead", 1);
  assert.deepEqual(await jobs.redrive(), { redriven: 1, missing: 0, nextOffset: 1, endOffset: 1 });
  assert.equal((await pull()).records[0].value, 1);
  for (const [index, from] of [receipts[0].timestamp, receipts[1].position, "earliest"].entries()) {
    await jobs.seek(from);
    assert.equal((await pull()).records[0].value, index % 2);
  }
  await assert.rejects(through(lossy(first(/seek/)), jobs).seek("latest"), { outcome: "unknown" });
});

test("a worker waits for the promises in an array that a handler returns", async () => {
  const jobs = await filled("promises", 1, 2, { order: "none", maxAttempts: 1 });
  const handler = ({ value }) => range(2).map(async (n) => assert(n + value < 2));
  await jobs.work(handler, { untilIdle: true, onError() {} });
  const { done, parked } = await jobs.describe();
  assert.deepEqual([done, parked], [1, 1]);
});

test("settings keep their times and the names of headers", async () => {
  const webhook = { url: node.url, headers: { Authorization: "Bearer x" } };
  const hook = await filled("hook", 1, 1, { paused: true, from: new Date(5000), dueHeader: "due", webhook });
  const { settings } = await hook.describe();
  assert.deepEqual([settings.fromTime, settings.dueHeader], [new Date(5000), "due"]);
  assert.deepEqual(settings.webhook.headerNames, ["authorization"]);
  assert.deepEqual((await hook.update({ webhook: { headers: null } })).settings.webhook.headerNames, []);
});

test("a handler that blocks the event loop is named as the cause of its lost lease", async () => {
  const jobs = await filled("blocks", 1, 1, { leaseMs: 1000, maxAttempts: 100 });
  const worker = start(jobs, () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1500);
    throw new RetryLater(0); // until a lease is lost
  });
  await until(() => worker.errors.some((error) => error.code === "lease-lost" && /loop was blocked/.test(error)));
  await worker.stop();
});

test("at a full quota a worker repeats only the ack, says why, and can be stopped", async () => {
  const limit = (bytes) => node.ask("/v1/quotas", "PATCH", `{"prefix":"out-full","bytes_max":${bytes}}`);
  const jobs = await filled("full", 1, 2, { maxAttempts: 1, leaseMs: 4000 });
  await limit(0);
  await until(async () => (await node.ask("/v1/quotas")).quotas[0].bytes === 0);
  const seen = [];
  const handler = ({ value }, { attempt }) => (seen.push(`${value}.${attempt}`), output("out-full", value));
  const stopped = start(jobs, handler);
  await until(() => stopped.errors.length > 0);
  await stopped.stop();
  assert.match(`${stopped.errors[0].code} ${stopped.errors[0].message}`, /^quota-exceeded the ack waits.*out-full/);

  const worker = start(jobs, handler);
  const ends = new Set();
  await until(async () => {
    for (const row of await all(jobs.pending({ state: "leased" }))) ends.add(+row.due);
    return ends.size > 4;
  });
  await limit(null);
  await reaches(jobs, "done", 2);
  await worker.stop();
  assert.deepEqual([seen, await values(cairn.stream("out-full").read())], [["0.1", "0.1", "1.1"], range(2)]);
});

test("an ack outlasts retryForMs while it is refused for now", { concurrency: true }, async (t) => {
  const refusals = { "disk-full": 503, overloaded: 429, unavailable: 503, "too-many-streams": 409 };
  const check = async (code, status) => {
    const jobs = await filled(`refused-${code}`, 1, 1, { maxAttempts: 1 });
    const problem = JSON.stringify({ code, detail: code, outcome: "rejected" });
    let [refuses, runs] = [true, 0];
    const refusing = async (url, init) =>
      refuses && init.body?.includes('"appends"')
        ? new Response(problem, { status, headers: { "Cairn-Node": "n1" } })
        : fetch(url, init);
    const impatient = new Cairn({ servers: node.url, fetch: refusing, retryForMs: 0 }).subscription(jobs.name);
    const worker = start(impatient, () => output(`out-${code}`, ++runs));
    await until(() => worker.errors.length > 0);
    refuses = false;
    await reaches(jobs, "done", 1);
    await worker.stop();
    assert.deepEqual([await values(cairn.stream(`out-${code}`).read()), worker.errors[0].code], [[1], code]);
  };
  await Promise.all(Object.entries(refusals).map(([code, status]) => t.test(code, () => check(code, status))));
});

test("a worker", { concurrency: true }, async (t) => {
  const cases = [];
  const it = (name, run) => cases.push(t.test(name, run));

  it("runs handlers at once, in order for each stream, and commits their appends", async () => {
    const jobs = await filled("order", 6, 5);
    const together = gate();
    let [running, most, acks] = [0, 0, 0];
    const handler = async ({ stream, value }) => {
      most = Math.max(most, ++running);
      if (running === 4) together.open();
      await together;
      --running;
      return output(`out-${stream}`, value, value);
    };
    const flaky = through(
      lossy((url) => url.endsWith("/ack") && ++acks % 5 === 0),
      jobs,
    );
    const worker = start(flaky, handler, { concurrency: 4, records: 3 });
    await reaches(jobs, "done", 30);
    await worker.stop();
    assert.deepEqual([most, worker.errors], [4, []]);
    for (const n of range(6)) assert.deepEqual(await values(cairn.stream(`out-order/${n}`).read()), range(5));
  });

  it("retries only the record that failed", async () => {
    const jobs = await filled("poison", 1, 5, { maxAttempts: 2, deadLetter: "dead-poison" });
    const seen = [];
    const handler = ({ value }, { attempt }) => {
      seen.push(`${value}.${attempt}`);
      if (value === 1) throw new Error("😀".repeat(999));
      if (value === 3) throw new GiveUp("hopeless");
      return seen.length; // as arrow functions often do
    };
    const worker = start(jobs, handler, { records: 5 });
    await reaches(jobs, "done", 3);
    await worker.stop();
    // An attempt is a delivery, and the first lease delivered all five.
    assert.deepEqual([seen, worker.errors.length], [["0.1", "1.1", "1.2", "2.2", "3.2", "4.2"], 3]);
    const dead = await all(cairn.stream("dead-poison").read(), (one) => one.headers["dead-error"].slice(0, 9));
    assert.deepEqual(dead, ["Error: 😀", "GiveUp: h"]);
  });

  it("retries a record whose appends are refused, and obeys RetryLater", async () => {
    const jobs = await filled("refused", 4, 2, { maxAttempts: 2 });
    const results = [output("never", 1, 7), output("never", NaN), output("never", 1).appends];
    const handler = ({ stream, value }) => {
      if (value === 0) return;
      return results[stream.at(-1)] ?? Promise.reject(new RetryLater(1e12));
    };
    const worker = start(jobs, handler, { concurrency: 4, records: 2 });
    await Promise.all([reaches(jobs, "parked", 3), reaches(jobs, "done", 4)]);
    await reaches(jobs, "delayed", 1);
    await worker.stop();
    const rows = await all(jobs.pending(), (row) => `${row.stream} ${row.offset} ${row.state} ${row.lastError}`);
    assert.match(
      rows.sort().join("\n"),
      /0 1 parked .*7.*\n.*1 1 parked .*NaN.*\n.*2 1 parked .*appends.*\n.*3 1 delayed /,
    );
    await assert.rejects(cairn.stream("never").describe(), { code: "not-found" });
  });

  it("fails a record whose appends have the wrong shape, and ignores unrelated results", async () => {
    const stream = cairn.stream("shape-other");
    const one = { stream: "shape-out", records: batch([1]) };
    const wrong = [
      { appends: one },
      { append: [one] },
      { stream: "shape-out", value: 1 },
      { appends: [one], expectedOffset: 9 },
      [null, one],
      [{ appends: [one] }],
    ];
    const receipt = await stream.append(1);
    const unrelated = [receipt, [receipt], stream, await stream.get(0), { records: [1] }, { appends: [] }, null];
    const results = [...wrong, ...unrelated];
    const jobs = await filled("shape", 1, results.length, { order: "none", maxAttempts: 1 });
    const worker = start(jobs, ({ value }) => results[value]);
    await Promise.all([reaches(jobs, "parked", wrong.length), reaches(jobs, "done", unrelated.length)]);
    await worker.stop();
    const rows = await all(jobs.pending(), (row) => `${row.offset} ${row.lastError.split(":")[0]}`);
    assert.deepEqual(rows.sort(), Array.from(wrong.keys(), (n) => `${n} TypeError`));
    await assert.rejects(jobs.ack({ lease: "1" }, { appends: one }), /TypeError: appends/);
    await assert.rejects(cairn.stream("shape-out").describe(), { code: "not-found" });
  });

  it("takes an error that a handler returns as thrown", async () => {
    const later = [new RetryLater(600_000), new Delay(600_000)];
    const unstarted = (async function* () {})();
    const results = [...later, new GiveUp("no"), new RangeError("no"), [1, new Error("no")], GiveUp, unstarted];
    const jobs = await filled("returned", 1, results.length, { order: "none", maxAttempts: 2 });
    const worker = start(jobs, async ({ value }) => results[value]);
    await reaches(jobs, "parked", 5).finally(worker.stop);
    const parked = await all(jobs.pending({ state: "parked" }), (row) => `${row.lastError.split(":")[0]} ${row.attempt}`);
    assert.deepEqual(parked.sort(), ["Error 2", "GiveUp 1", "RangeError 2", "TypeError 2", "TypeError 2"]);
    const { delayed, done } = await jobs.describe();
    assert.deepEqual([delayed, done], [2, 0]);
  });

  it("refuses a RetryLater without a delay", () => {
    for (const delay of ["busy", undefined, NaN, Infinity]) assert.throws(() => new RetryLater(delay), TypeError);
  });

  it("renews a lease while the handler runs, also during shutdown", async () => {
    const jobs = await filled("slow", 1, 1, { leaseMs: 12_000 });
    const [started, finish] = [gate(), gate()];
    const worker = start(jobs, () => (started.open(), finish));
    await started;
    const due = async () => (await all(jobs.pending()))[0].due;
    const before = await due();
    const stopped = worker.stop();
    await until(async () => (await due()) > before);
    finish.open();
    await stopped;
    assert.deepEqual([(await jobs.describe()).done, worker.errors], [1, []]);
  });

  it("tells a handler that its lease is lost, and commits nothing for it", async () => {
    const jobs = await filled("fenced", 1, 1, { leaseMs: 1000, maxAttempts: 1000 });
    let cut = true;
    const cutOff = (url, init) =>
      cut && url.endsWith("/ack") ? Promise.reject(new TypeError("cut")) : fetch(url, init);
    const started = gate();
    const handler = async (_, { signal }) => {
      if (!cut) return output("out-fenced", "later");
      started.open();
      await until(() => signal.aborted);
      return output("out-fenced", "first");
    };
    const worker = start(through(cutOff, jobs), handler);
    await started;
    await reaches(jobs, "leased", 0);
    await jobs.update({ leaseMs: 600_000 });
    cut = false;
    await reaches(jobs, "done", 1);
    await worker.stop();
    assert.deepEqual(await values(cairn.stream("out-fenced").read()), ["later"]);
    assert.deepEqual(
      worker.errors.map((error) => error.code),
      ["lease-lost"],
    );
  });

  it("has a name by default, and pulls again after a 429", async () => {
    const jobs = await filled("named", 1, 1);
    const isFirst = first(/pull/);
    const busy = async (url, init) => (isFirst(url, init) ? new Response("", { status: 429 }) : fetch(url, init));
    const seen = gate();
    const worker = start(through(busy, jobs), async () => seen.open(await all(jobs.pending())));
    assert.match((await seen)[0].worker, /^js-\w{12}$/);
    await worker.stop();
  });

  it("delays a record without using an attempt", async () => {
    const jobs = await filled("delay", 1, 2, { maxAttempts: 1 });
    const seen = [];
    const handler = ({ value }, { attempt }) => {
      if (seen.push(`${value}:${attempt}`) === 2) throw new Delay(1);
    };
    const worker = start(jobs, handler, { records: 2, maxTimeMs: 600_000 });
    await reaches(jobs, "done", 2);
    await worker.stop();
    assert.deepEqual([seen, worker.errors], [["0:1", "1:1", "1:1"], []]);
  });

  it("aborts a handler that runs too long, and fails if it runs on", async () => {
    const jobs = await filled("overdue", 1, 1, { maxAttempts: 2 });
    const obeys = (_, { signal }) => once(signal, "abort").then(() => output("out-overdue", "late"));
    const worker = start(jobs, obeys, { maxTimeMs: 10 });
    await reaches(jobs, "parked", 1);
    await worker.stop();
    assert.match((await jobs.describe()).lastError, /maxTimeMs/);
    await assert.rejects(cairn.stream("out-overdue").describe(), { status: 404 });
    await jobs.resume();
    await assert.rejects(jobs.work(gate, { maxTimeMs: 10, onError() {} }), { code: "handlers-stuck" });
  });

  it("gives back at shutdown what it has not started, without using an attempt", async () => {
    const jobs = await filled("drain", 1, 4);
    const stop = new AbortController();
    const seen = [];
    const handler = ({ value }) => void (seen.push(value) === 2 && stop.abort());
    await jobs.work(handler, { records: 4, signal: stop.signal });
    // This one is stopped while the answer to its pull is on the way.
    const late = new AbortController();
    const stopping = through(
      lossy((url) => url.endsWith("/pull") && late.abort()),
      jobs,
    );
    await stopping.work(handler, { records: 4, signal: late.signal });
    const [lease] = await jobs.pull({ records: 4, waitMs: 60_000 });
    assert.deepEqual([seen, lease.attempt, lease.records.map((one) => one.value)], [[0, 1], 1, [2, 3]]);
  });

  it("ends with an error when its subscription is deleted, or onError throws", async () => {
    const jobs = await filled("ended", 1, 1);
    const onError = (error) => assert.fail(error);
    await assert.rejects(
      jobs.work(() => Promise.reject(new Error("fatal")), { onError }),
      /fatal/,
    );
    await assert.rejects(
      jobs.work(() => jobs.delete(), { onError() {} }),
      { code: "subscription-not-found" },
    );
  });

  await Promise.all(cases);
});
