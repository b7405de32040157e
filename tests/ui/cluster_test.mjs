// Three nodes under load: the pages about the cluster, and what they show when nodes die.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, click, load, sees, startCluster, until, withPage } from "./rig.mjs";

const [n1, n2, n3] = await startCluster();
const open = (page, path, node = n1) => page.goto(`${node.url}/ui/#${path}`);
let stopLoad;

const steps = {
  async "the page comes compressed and with a strict policy"() {
    const { headers } = await fetch(`${n1.url}/ui/`);
    assert.equal(headers.get("content-encoding"), "gzip");
    assert.match(headers.get("content-security-policy"), /^default-src 'none'; script-src 'self';/);
    assert.equal((await n1.ask("/ui/nothing.js")).status, 404);
  },

  async "a first visit stores a first record"(page) {
    await page.goto(n1.url);
    await click(page, "Append", ".first");
    await sees(page, ".first [role=status]", /record 0 .* of 3 nodes/);
    assert.deepEqual((await n2.ask("/v1/streams/default/records/0")).value, { hello: "world" });
    await sees(page, ".brief .mute", /n\d, n\d/);
    await audit(page, "first");
    stopLoad = load(() => n3.fill("load", 5));
  },

  async "any node has the samples of all"() {
    await until(async () => {
      const { nodes } = await n2.ask("/v1/samples?seconds=2");
      const [led, followed] = nodes.map((one) => one.samples[1]);
      assert.deepEqual(
        nodes.map((one) => one.samples.length),
        [2, 2, 2],
      );
      assert.deepEqual(Object.keys(led.lag), ["n2", "n3"]);
      return (
        led.records_per_second > 0 &&
        led.latencies.commit.p50_us > 0 &&
        followed.latencies.sync &&
        followed.leader === "n1"
      );
    });
    assert.equal((await n2.ask("/v1/samples?seconds=901")).status, 400);
  },

  async "a trace goes to a stream that clients only read and trim"() {
    const trace = await n2.ask("/v1/trace", "POST");
    assert.deepEqual(
      [trace.status, trace.stream, trace.offset, trace.entry_node, trace.leader],
      [200, "_trace", 0, "n2", "n1"],
    );
    assert.equal(trace.steps.filter((one) => one.waited && one.what.includes("synced")).length, 1);
    assert.equal((await n1.ask("/v1/streams/_trace/records/0")).status, 200);
    assert.equal((await n1.append("_trace", "1")).status, 400);
    assert.equal((await n1.ask("/v1/streams/_trace/trim", "POST", '{"before_offset":1}')).lowest_offset, 1);
  },

  async "every page shows live data and is accessible"(page) {
    for (const [path, selector, text] of [
      ["/log?position=0", "td [aria-current]"],
      ["/nodes", "ol.news", "n1"],
      ["/nodes/events?kind=leader", ".news", "n1"],
      ["/actors?node=n2", "td", "%"],
    ]) {
      await open(page, path);
      await sees(page, selector, text);
      await audit(page, /(\w+)(\?|$)/.exec(path)[1]);
    }
    await sees(page, "td a", /^SegmentActor default\/[1-9]/);
    await sees(page, "tr", /LogActor.*supervises/);
    for (const [width, height] of [
      [390, 700],
      [1280, 640],
    ]) {
      await page.setViewportSize({ width, height });
      for (const kind of ["RaftActor", "MembershipActor", "LogActor", "SegmentActor"]) {
        const box = await page.locator("td a", { hasText: kind }).first().boundingBox();
        // A phone has the navigation at the bottom.
        assert(box.y + box.height < height - 53, `${kind} at ${box.y} of ${height}`);
      }
    }
    await page.getByRole("link", { name: "raft" }).click();
    await sees(page, ".news li");
    await audit(page, "actor");
    await page.keyboard.type("go");
    await sees(page, ".plot .end", "p50");
    await page.locator(".plot").last().click();
    await sees(page, ".bar.waited");
    await audit(page, "trace");
  },

  async "hidden tabs give their connections back"(page) {
    const show = (tab, shown) =>
      tab.evaluate((shown) => {
        Object.defineProperty(document, "hidden", { value: !shown, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
      }, shown);
    const tabs = [page];
    while (tabs.length < 8) {
      await show(tabs[0], false);
      tabs.unshift(await page.context().newPage());
      await open(tabs[0], "/nodes/events?kind=leader");
      await sees(tabs[0], ".news li");
    }
    for (const tab of tabs.slice(0, -1)) await tab.close();
    await show(page, true);
  },

  async "a command moves the leadership"(page) {
    await page.keyboard.type("/>lead n2");
    await sees(page, "[role=option]", "n2");
    await page.keyboard.press("Enter");
    await click(page, "Move leadership to n2");
    await sees(page, ".stone.leads", "n2");
  },

  async "the page survives the death of the leader that it talks to"(page, t) {
    await open(page, "/streams/load?panel=append", n2);
    await page.getByLabel("Value").fill('"half written"');
    await until(async () => (await page.title()).includes("n2 leads"));
    const killed = Date.now();
    n2.kill();
    await until(async () => /n[13] leads/.test(await page.title()));
    t.diagnostic(`the new leader was shown after ${Date.now() - killed} ms`);
    await sees(page, ".notice a", /n[13]/);
    await stopLoad();
    await click(page, "Append", ".panel");
    await sees(page, ".records", "half written");
    const offsets = (await page.locator(".records .offset").allTextContents()).map(Number);
    assert.deepEqual(
      offsets,
      offsets.map((_, i) => offsets[0] + i),
    );
    await page.getByRole("link", { name: "Overview" }).click();
    await sees(page, ".stone.away", "n2");
    await sees(page, "h1 .warn", "n2");
    await sees(page, ".lead", /Restart n2.*another node/);
    await audit(page, "failover");
    const { findings } = await n1.ask("/v1/explain");
    assert(findings.some((one) => one.severity === "bad" && one.text.includes("n2") && one.advice));
  },

  async "the page says when there is no leader, and when no node answers"(page) {
    const { leader } = await n1.ask("/v1/explain");
    (leader === "n1" ? n1 : n3).kill();
    await sees(page, "h1 .wrong", "no leader");
    await audit(page, "no-leader");
    (leader === "n1" ? n3 : n1).kill("SIGSTOP");
    await sees(page, ".notice.wrong", /n1.*n2.*n3/);
    await sees(page, "main.stale table");
    await audit(page, "no-node");
    (leader === "n1" ? n3 : n1).kill("SIGCONT");
    await sees(page, "main:not(.stale)");
  },
};

test("console of a cluster", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, (t) => step(page, t));
    await stopLoad?.();
  }));
