// The TypeScript client in chromium, on a page from another origin.
import assert from "node:assert/strict";
import fs from "node:fs";
import { createServer } from "node:http";
import { basename } from "node:path";
import { test } from "node:test";
import { dir, startNode, withPage } from "../ui/rig.mjs";
import { build, needs, range, root } from "./typescript_rig.mjs";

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

async function followMany(server) {
  const { Cairn } = await import("/index.js");
  const warnings = [];
  const warned = new Promise((resolve) => (console.warn = (text) => resolve(warnings.push(text))));
  const real = fetch;
  let [waiting, most] = [0, 0];
  globalThis.fetch = (url, init) => {
    const waits = Number(/wait_ms=[1-9]/.test(url));
    most = Math.max(most, (waiting += waits));
    return real(url, init).finally(() => (waiting -= waits));
  };
  const streams = Array.from({ length: 8 }, (_, n) => new Cairn(server).stream(`many/${n}`));
  const followed = streams.map((stream) => stream.follow().next());
  await warned;
  const got = [];
  // The last readers poll, and get their records while the first ones still wait.
  for (let n = 7; n >= 0; n--) {
    await streams[n].append(n);
    got.unshift((await followed[n]).value.value);
  }
  return { got, most, warnings };
}

test("eight followers leave a connection for appends, and a refusal by CORS names the flag", () =>
  withPage(async (page) => {
    await page.goto(origin);
    const { got, most, warnings } = await page.evaluate(followMany, node.url);
    assert.deepEqual([got, most, warnings.length], [range(8), 5, 1]);
    assert.match(warnings[0], /six HTTP\/1.1 connections/);

    const other = origin.replace("app.", "other.");
    await page.goto(other);
    const append = async (options) => {
      const { Cairn } = await import("/index.js");
      return new Cairn(options).stream("refused").append(1).catch(String);
    };
    assert.match(await page.evaluate(append, { servers: node.url, retryForMs: Infinity }), RegExp(`--cors-origin ${other}`));
    node.kill();
    assert.match(await page.evaluate(append, { servers: node.url, retryForMs: 0 }), /Is a node running/);
  }));
