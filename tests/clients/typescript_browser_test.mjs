// The TypeScript client in chromium, on a page from another origin.
import assert from "node:assert/strict";
import fs from "node:fs";
import { createServer } from "node:http";
import { basename } from "node:path";
import { test } from "node:test";
import { dir, startNode, withPage } from "../ui/rig.mjs";
import { build, needs, root } from "./typescript_rig.mjs";

needs("/usr/bin/chromium", `${root}net/ui/node_modules/playwright-core`);
await build(dir);
const site = createServer(({ url }, response) => {
  if (!url.endsWith(".js")) return response.writeHead(200, { "Content-Type": "text/html" }).end("<title>app</title>");
  response.writeHead(200, { "Content-Type": "text/javascript" }).end(fs.readFileSync(`${dir}/dist/${basename(url)}`));
});
await new Promise((resolve) => site.listen(0, "127.0.0.1", resolve).unref());
// Not a secure context, so the page lacks some of the Web Crypto API.
const origin = `http://app.example:${site.address().port}`;
const node = await startNode("n1", "--cors-origin", origin);

async function inPage(server) {
  const { Cairn } = await import("/index.js");
  const cairn = new Cairn(server);
  const stream = cairn.stream("chat/1");
  const next = stream.follow().next();
  await stream.append({ id: 2n ** 64n + 1n }, { key: "ключ", expectedOffset: 0 });
  const { value, key, streamId } = (await next).value;
  const refused = await stream.append(1, { expectedOffset: 0 }).catch((error) => error);

  const jobs = cairn.subscription("jobs");
  await jobs.create({ stream: "chat/1" });
  const stop = new AbortController();
  const result = { appends: [{ stream: "bytes", records: [{ value: Uint8Array.of(0, 255) }] }] };
  await jobs.work(() => (stop.abort(), result), { signal: stop.signal });
  const bytes = [...(await cairn.stream("bytes").get(0)).value];
  await jobs.delete();
  const sameId = streamId === (await stream.get(0)).streamId;
  return [`${typeof value.id} ${value.id}`, key, sameId, refused.outcome, refused.facts.nextOffset, bytes];
}

test("a page appends, follows and works", () =>
  withPage(async (page) => {
    await page.goto(origin);
    const expected = ["bigint 18446744073709551617", "ключ", true, "rejected", 1, [0, 255]];
    assert.deepEqual(await page.evaluate(inPage, node.url), expected);
  }));
