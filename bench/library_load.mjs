// The Node.js application of libraries.py, which passes the library and the server as JSON in the only argument.
// Each line of input names a load and its seconds. The answer is a line with records per second.
import assert from "node:assert";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

/** @typedef {Record<string, (seconds: number) => Promise<number>>} Loads */

const PLAN = JSON.parse(process.argv[2] ?? "");
const VALUE = "x".repeat(98); // 100 bytes as JSON
const PAYLOAD = new TextEncoder().encode(JSON.stringify(VALUE));
const TASKS = 64;
const CONCURRENCY = 8;
const NATS_WINDOW = 1000; // records that a producer or a replay has in flight
const BACKLOG = `backlog-${process.pid}`;
const JOBS_MAX = PLAN.backlog - 2 * CONCURRENCY; // so that no pull finds the backlog empty

let names = 0;
const unique = () => `u${process.pid}-${names++}`;

/** Counts records. It lasts for at least `atLeast` of them, however slow the machine is. */
function startRound(seconds = 0, atLeast = 1) {
  const begun = performance.now();
  const elapsed = () => (performance.now() - begun) / 1000;
  const run = {
    records: 0,
    goesOn: () => run.records < atLeast || elapsed() < seconds,
    rate: () => run.records / elapsed(),
  };
  return run;
}

/** @param {number} count @param {number} seconds @param {(stream: string) => Promise<unknown>} append */
async function inTasks(count, seconds, append, atLeast = 1) {
  const run = startRound(seconds, atLeast);
  const tasks = Array.from({ length: count }, async (_, n) => {
    while (run.goesOn()) {
      run.records++;
      await append(`s${n}`);
    }
  });
  await Promise.all(tasks);
  return run.rate();
}

/** @returns {Promise<Loads>} */
async function cairnLoads() {
  const { Cairn } = await import(`${PLAN.path}/index.js`);
  const cairn = new Cairn({ servers: [PLAN.address], token: PLAN.token ?? undefined });
  /** @param {string} name */
  const append = (name) => cairn.stream(name).append(VALUE, { idempotencyKey: unique() });
  // On streams that grow, the faster library would have more to load.
  const decide = () => cairn.stream(unique()).decide(() => [{ value: VALUE }], { idempotencyKey: unique() });
  /** @param {number} seconds */
  async function produce(seconds, name = "produced", atLeast = 1) {
    const run = startRound(seconds, atLeast);
    const producer = cairn.stream(name).producer();
    for (; run.goesOn(); run.records++) await producer.send(VALUE);
    await producer.flush();
    return run.rate();
  }
  return {
    single: (seconds) => inTasks(1, seconds, append),
    tasks: (seconds) => inTasks(TASKS, seconds, append),
    decide: (seconds) => inTasks(TASKS, seconds, decide),
    fill: () => produce(0, BACKLOG, PLAN.backlog),
    producer: produce,
    async replay() {
      const run = startRound();
      for await (const { value } of cairn.stream(BACKLOG).read()) if (value === VALUE) run.records++;
      assert.equal(run.records, PLAN.backlog);
      return run.rate();
    },
    async worker(seconds) {
      const subscription = cairn.subscription(unique());
      await subscription.create({ stream: BACKLOG, order: "none" });
      const stop = new AbortController();
      const run = startRound(seconds);
      const handle = () => {
        if (++run.records >= JOBS_MAX || !run.goesOn()) stop.abort();
      };
      await subscription.work(handle, { concurrency: CONCURRENCY, signal: stop.signal });
      const rate = run.rate();
      await subscription.delete();
      return rate;
    },
  };
}

/**
 * Where Cairn has a stream, NATS has a subject of its one stream `load`.
 * @returns {Promise<Loads>}
 */
async function natsLoads() {
  const load = createRequire(`${PLAN.path}/`);
  const secure = PLAN.token ? { token: PLAN.token, tls: { caFile: PLAN.ca } } : {};
  const connection = await load("@nats-io/transport-node").connect({ servers: PLAN.address, ...secure });
  const js = load("@nats-io/jetstream").jetstream(connection, { timeout: 30_000 });
  const manager = await js.jetstreamManager();
  const subject = `load.${BACKLOG}`;
  /** @param {string} name */
  const append = (name) => js.publish(`load.${name}`, PAYLOAD, { msgID: unique() });
  return {
    single: (seconds) => inTasks(1, seconds, append),
    tasks: (seconds) => inTasks(TASKS, seconds, append),
    fill: () => inTasks(NATS_WINDOW, 0, () => js.publish(subject, PAYLOAD), PLAN.backlog),
    producer: (seconds) => inTasks(NATS_WINDOW, seconds, () => js.publish("load.produced", PAYLOAD)),
    async replay() {
      const reader = await js.consumers.get("load", { filter_subjects: subject });
      const run = startRound();
      for await (const { data } of await reader.consume({ max_messages: NATS_WINDOW }))
        if (data.length === PAYLOAD.length && ++run.records === PLAN.backlog) break;
      return run.rate();
    },
    async worker(seconds) {
      const name = unique();
      await manager.consumers.add("load", { durable_name: name, ack_policy: "explicit", filter_subject: subject });
      const consumer = await js.consumers.get("load", name);
      const run = startRound(seconds);
      while (run.goesOn() && run.records < JOBS_MAX) {
        const acks = [];
        for await (const job of await consumer.fetch({ max_messages: CONCURRENCY })) acks.push(job.ackAck());
        await Promise.all(acks);
        run.records += acks.length;
      }
      const rate = run.rate();
      await consumer.delete();
      return rate;
    },
  };
}

const loads = await (PLAN.library === "NATS" ? natsLoads() : cairnLoads());
for await (const line of createInterface({ input: process.stdin })) {
  const [name = "", seconds] = line.split(" ");
  console.log(String(await loads[name]?.(Number(seconds))));
}
