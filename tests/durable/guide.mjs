// The example of docs/build/browsers.md in chromium. Run by tests/cluster/durable_test.py.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { server } from "../../examples/resumable/server.mjs";

// Holds the server's tokens back, so that reload and kill come in the middle on any machine.
const gates = { 20: Promise.withResolvers(), 60: Promise.withResolvers() };
const direct = fetch;
globalThis.fetch = async (url, options) => {
  if (!options.headers) return direct(url, options); // a read for the page
  await gates[options.headers["Producer-Seq"]]?.promise;
  return direct(url, { ...options, signal: AbortSignal.timeout(15_000) });
};

const browser = await chromium.launch({
  executablePath: "/usr/bin/chromium",
  args: ["--disable-gpu", "--no-proxy-server"],
});
const page = await browser.newPage();
page.setDefaultTimeout(90_000);
page.on("pageerror", assert.ifError);
const home = `http://127.0.0.1:${process.env.PORT}`;
await page.goto(home);
await page.getByLabel("Question").fill("<b>why?");
await page.getByRole("button").click();
await page.getByText("9 10").waitFor();
await page.reload();
gates[20].resolve();
await page.getByText("29 30").waitFor();
process.kill(process.env.LEADER_PID, "SIGKILL");
console.log("killed");
gates[60].resolve();
await page.getByText("Done.").waitFor();
const counted = Array.from({ length: 100 }, (_, n) => n + 1).join(" ");
assert.equal(await page.textContent("#answer"), `You asked: <b>why?\nLet me count: ${counted}`);

// The official client needs to see the protocol's headers from another origin.
const url = `${process.env.NODES.split(",")[1]}/v1/stream/answers/${new URL(page.url()).searchParams.get("answer")}`;
assert.equal(await page.evaluate(async (url) => (await fetch(url)).headers.get("Stream-Closed"), url), "true");

await page.goto(`${home}/?answer=unknown`);
await page.getByText("expired").waitFor();

// Three answers fail on one node together, and all move on. Then their writers fail.
const tried = [];
const together = Promise.withResolvers();
globalThis.fetch = async (url, options) => {
  if (options.method === "PUT" && tried.push(new URL(url).origin) <= 3) {
    if (tried.length === 3) together.reject(new Error("silent"));
    await together.promise;
  }
  return options.headers?.["Producer-Seq"] === 2 ? new Response("a planned failure", { status: 400 }) : direct(url, options);
};
const [failed] = await Promise.all([1, 2, 3].map(async () => (await direct(`${home}/ask`, { method: "POST" })).text()));
assert.notEqual(tried[3], tried[0]);
await page.goto(`${home}/?answer=${failed}`);
await page.getByText("failed").waitFor();

// The first node stays silent, and nobody will ever close this stream.
assert((await direct(new URL("orphan", url), { method: "PUT" })).ok);
let reads = 0;
await page.route(/live=sse/, (route) => reads++ && route.continue());
await page.clock.install();
await page.goto(`${home}/?answer=orphan`);
await page.getByText("Writing").waitFor();
await page.clock.fastForward(61_000);
await page.getByText("stopped").waitFor();
await browser.close();
server.close();
