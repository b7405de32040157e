// The console behind real proxies, and the pages that must stay out.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { test } from "node:test";
import { startProxies } from "./proxies.mjs";
import { audit, click, sees, startNode, until, withPage } from "./rig.mjs";

const RECORDS = "/v1/streams/default/records";
const plain = await startNode("n1");
const proxies = await startProxies(plain);
const site = http.createServer((_, response) => response.end("another program")).listen(0, "127.0.0.1");
await once(site.unref(), "listening");
let flag, named, namedProxies;

const stored = async (node) => (await node.ask("/v1/streams/default")).next_offset;

async function works(page, base, node) {
  const offset = await stored(node);
  await page.goto(`${base}/ui/#/streams/default?panel=append`);
  await page.getByLabel("Value").fill(`"through ${base}"`);
  await click(page, "Append", ".panel");
  await sees(page, ".panel [role=status]", `record ${offset} `);
  await sees(page, ".panel pre", `curl -X POST ${base}${RECORDS} `);
  assert.equal((await node.ask(`${RECORDS}/${offset}`)).value, `through ${base}`);
  // Only the stream of events brings these.
  await page.getByRole("link", { name: "Nodes" }).click();
  await page.getByRole("link", { name: "All events" }).click();
  await sees(page, "main time");
}

/** What a page at `origin` can read from `base`, while it tries to write in every way. */
async function attempts(page, origin, base) {
  await page.goto(origin);
  return page.evaluate(async (url) => {
    const write = { method: "POST", body: "foreign" };
    const headers = { "X-Cairn-Page": location.origin };
    const tries = [{}, { headers }, write, { ...write, headers }, { ...write, mode: "no-cors" }];
    const answers = await Promise.allSettled(tries.map((options) => fetch(url, options)));
    return answers.map((one) => one.value?.ok ?? false);
  }, base + RECORDS);
}
const NOTHING = Array(5).fill(false);

const steps = {
  async "on localhost it needs no setting"(page) {
    for (const { url } of proxies) {
      await works(page, url("http", "localhost"), plain);
      await works(page, url("https", "localhost", "/cairn"), plain);
    }
  },

  async "the front page and /ui lead to it below a prefix"(page) {
    for (const { url } of proxies) {
      const base = url("http", "localhost", "/cairn");
      for (const path of ["/", "/ui"]) {
        await page.goto(base + path, { waitUntil: "commit" });
        await until(() => page.url() === `${base}/ui/`);
        await sees(page, "header", "connected to n1");
      }
    }
  },

  async "a proxy's TLS does not change the command that adds a node"(page) {
    await page.goto(proxies[0].url("https", "localhost", "/ui/#/nodes"));
    await click(page, "Add a node");
    await sees(page, ".panel pre", new RegExp(`--join ${plain.peer}$`));
  },

  async "a body that the proxy refuses is reported as that"(page) {
    await page.goto(proxies[0].url("http", "localhost", "/ui/#/streams/default?panel=append"));
    await page.getByLabel("Value").fill("1");
    await page.route(`**${RECORDS}`, (route) => route.continue({ postData: "1".repeat(1_100_000) }));
    await click(page, "Append", ".panel");
    await sees(page, ".panel .wrong", /^The proxy .* size/);
    await page.unrouteAll();
  },

  async "under a host name it names the same flag behind every proxy"(page) {
    for (const { url } of proxies) {
      for (const base of [url("http", "log.example", "/cairn"), url("https", "log.example")]) {
        await page.goto(`${base}/ui/`);
        await sees(page, "h1", "log.example");
        flag = await page.textContent("main pre");
        assert.equal(flag, "--allowed-hosts log.example");
      }
    }
    await audit(page, "unknown-name");
  },

  async "that flag is enough"(page) {
    named = await startNode("b1", ...flag.split(" "));
    namedProxies = await startProxies(named);
    for (const { url } of namedProxies) {
      await works(page, url("http", "log.example", "/cairn"), named);
      await works(page, url("https", "log.example"), named);
    }
  },

  async "pages of other programs and sites neither read nor write"(page) {
    const before = await stored(named);
    for (const { url } of namedProxies) {
      for (const [from, to] of [
        ["localhost", url("http", "localhost")],
        ["log.example", url("http", "log.example", "/cairn")], // without Sec-Fetch-Site, as in old browsers
        ["log.example", url("https", "log.example")],
        ["evil.example", url("http", "log.example")],
      ]) {
        assert.deepEqual(await attempts(page, `http://${from}:${site.address().port}`, to), NOTHING, `${from} ${to}`);
      }
      // DNS rebinding: the page was loaded from elsewhere, and its name now leads to the proxy.
      const rebound = url("http", "evil.example");
      await page.route(`${rebound}/`, (route) => route.fulfill({ body: "rebound" }));
      assert.deepEqual(await attempts(page, rebound, rebound), NOTHING, rebound);
      await page.unrouteAll(); // while it has a route, Playwright answers preflight requests itself
    }
    assert.equal(await stored(named), before);
  },

  async "with --cors-origin '*' they do"(page) {
    const node = await startNode("c1", "--cors-origin", "*");
    const got = await attempts(page, `http://app.example:${site.address().port}`, node.url);
    assert.deepEqual(got, [true, true, true, true, false]); // a page never sees the answer to no-cors
    assert.equal(await stored(node), 3);
  },
};

test("console behind proxies", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
