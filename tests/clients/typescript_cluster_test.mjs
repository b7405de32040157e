// The TypeScript client while the leader of three nodes is killed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { dir, startCluster, until } from "../ui/rig.mjs";
import { all, build, range, values } from "./typescript_rig.mjs";

const { Cairn } = await build(dir);
const nodes = await startCluster();

test("appends, followers and workers lose and repeat nothing", async () => {
  const leader = await until(async () => {
    const { leader: id } = await nodes[0].ask("/v1/cluster");
    return nodes.find((node) => node.id === id);
  });
  const others = nodes.filter((node) => node !== leader);
  const servers = [leader, ...others].map((node) => node.url);
  // Each has its own client, so that each must find another node by itself.
  const client = (fetch) => new Cairn({ servers, retryForMs: 120_000, fetch });
  const cairn = client();
  const jobs = cairn.subscription("jobs");
  await jobs.create({ prefix: "in/", leaseMs: 3000, maxAttempts: 1000 });

  const [STREAMS, LENGTH] = [4, 30];
  const followed = values(client().stream("in/0").follow({ limit: LENGTH }));
  const logged = all(
    client()
      .log("in/")
      .follow({ limit: STREAMS * LENGTH }),
  );

  // The leader dies when it has stored an ack with appends, and before the worker knows.
  let acks = 0;
  const killed = () => acks >= 10;
  const killing = async (url, init) => {
    const response = await fetch(url, init);
    if (!url.endsWith("/ack") || response.status !== 201 || ++acks !== 10) return response;
    leader.kill();
    throw new TypeError("the answer is lost");
  };
  const stop = new AbortController();
  const copy = ({ stream, value }) => ({ appends: [{ stream: `out/${stream}`, records: [{ value }] }] });
  const options = { concurrency: 2, records: 3, signal: stop.signal, onError() {} };
  const workers = range(2).map(() => client(killing).subscription("jobs").work(copy, options));

  let sent = 0;
  const producing = (async () => {
    const producer = client().stream("bulk").producer({ batchRecords: 10, queueBytes: 500 });
    for (let after = 0; after < 200; after += killed()) await producer.send(sent++);
    await producer.flush();
  })();
  const appending = range(STREAMS).map(async (n) => {
    const stream = client().stream(`in/${n}`);
    for (const value of range(LENGTH)) {
      if (value === LENGTH - 5) await until(killed, 120_000);
      assert.equal((await stream.append(value)).offset, value);
    }
  });
  await Promise.all([producing, ...appending]);
  await until(async () => (await jobs.describe()).done === STREAMS * LENGTH, 120_000);
  stop.abort();
  await Promise.all(workers);

  assert.deepEqual(await followed, range(LENGTH));
  assert.deepEqual(await logged, await all(cairn.log("in/").read()));
  assert.deepEqual(await values(cairn.stream("bulk").read()), range(sent));
  for (const n of range(STREAMS)) assert.deepEqual(await values(cairn.stream(`out/in/${n}`).read()), range(LENGTH));

  // A call that is never repeated must not spend its attempt on the dead node, even where fetch hides the cause.
  const asInBrowser = (url, init) => fetch(url, init).catch(() => Promise.reject(new TypeError("Failed to fetch")));
  await client(asInBrowser).stream("bulk").delete();

  others[0].kill();
  assert.deepEqual(await values(cairn.stream("in/0").read({ stale: true, limit: 1 })), [0]);
});
