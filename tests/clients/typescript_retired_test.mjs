// The TypeScript client when the node that it uses is removed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { dir, startCluster, until } from "../ui/rig.mjs";
import { build, values } from "./typescript_rig.mjs";

const { Cairn } = await build(dir);
const [first, , gone] = await startCluster();

test("readers and writers leave a retired node", async (t) => {
  const client = () => new Cairn({ servers: [gone.url, first.url], retryForMs: 120_000 }).stream("s");
  await client().append(0);
  const following = client().follow({ limit: 2 })[Symbol.asyncIterator]();
  assert.equal((await following.next()).value.value, 0);
  await until(async () => (await fetch(`${first.url}/v1/cluster/members/${gone.id}`, { method: "DELETE" })).ok);
  await until(async () => (await (await fetch(`${gone.url}/readyz`)).text()).includes("retired"));
  assert.equal((await client().append(1)).offset, 1);
  assert.equal((await following.next()).value.value, 1);
  await following.return();
  assert.deepEqual(await values(client().read()), [0, 1]);

  const { mock } = t.mock.method(console, "warn", () => {});
  assert.equal((await client().describe({ stale: true })).nextOffset, 2);
  const alone = new Cairn(gone.url).stream("s");
  for (let n = 0; n < 2; ++n) assert.equal((await alone.describe({ stale: true })).nextOffset, 1);
  assert.equal(mock.callCount(), 1);
});
