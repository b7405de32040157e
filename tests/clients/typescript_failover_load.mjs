// The client's side of typescript_failover_test.py. Arguments: a folder, the servers and a token.
//
// For each line of input, it prints one when every task has finished more calls. When the input ends,
// it compares the streams with what the calls were told.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { all, build, range } from "./typescript_rig.mjs";

const [dir, servers, token] = process.argv.slice(2);
const { Cairn } = await build(dir);
const cairn = new Cairn({ servers, token, retryForMs: 180_000 });
const end = new AbortController();
let cancelledInDoubt = 0;

/** Each kind of call gets a task, whose `stored` lists what its stream must contain, and a unique value. */
const KINDS = {
  async plain({ stream, stored }, value, options) {
    const receipt = await stream.append(value, options);
    assert.deepEqual([receipt.stream, receipt.offset], [stream.name, stored.length]);
    stored.push(value);
  },
  conditional: (task, value) => KINDS.plain(task, value, { expectedOffset: task.stored.length }),
  async conflicting({ stream, stored }, value) {
    const { code, outcome, facts } = await stream.append(value, { expectedOffset: 1e9 }).catch((error) => error);
    assert.deepEqual([code, outcome, facts.nextOffset], ["expected-offset-missed", "rejected", stored.length]);
  },
  async cancelled(task, value) {
    const stop = new AbortController();
    const abort = () => stop.abort("unsent");
    setImmediate(Math.random() < 0.5 ? abort : () => setImmediate(abort));
    try {
      await KINDS.plain(task, value, { signal: stop.signal });
    } catch (error) {
      if (error === "unsent") return;
      assert.deepEqual([error.code, error.outcome], ["aborted", "unknown"]);
      ++cancelledInDoubt;
      await KINDS.plain(task, value, { idempotencyKey: error.idempotencyKey });
    }
  },
  forbidden: (_, value) => refused("secret", value, "forbidden"),
  full: (_, value) => refused("app/full", value, "quota-exceeded"),
};

function refused(name, idempotencyKey, code) {
  return assert.rejects(cairn.stream(name).append(1, { idempotencyKey }), { code, idempotencyKey });
}

const kinds = Object.values(KINDS);
const tasks = range(64).map((n) => ({ stream: cairn.stream(`app/${n}`), stored: [], calls: 0 }));
const running = tasks.map(async (task, n) => {
  for (; !end.signal.aborted; ++task.calls) await kinds[(n + task.calls) % kinds.length](task, `${n}.${task.calls}`);
});

for await (const line of createInterface(process.stdin)) {
  const goals = tasks.map(({ calls }) => calls + kinds.length);
  while (tasks.some(({ calls }, n) => calls < goals[n])) await pause(10);
  console.log(line);
}
end.abort();
await Promise.all(running);
for (const { stream, stored } of tasks) assert.deepEqual(await all(stream.read(), (one) => one.value), stored);
assert(cancelledInDoubt > 0);
