// Takes the pictures in docs/images from a cluster under load. The argument is how many minutes of load the plots show.
import { setTimeout as pause } from "node:timers/promises";
import { click, load, sees, startCluster, withPage } from "./rig.mjs";

const minutes = +(process.argv[2] ?? 15);
const images = new URL("../../docs/images/", import.meta.url).pathname;
const [n1, n2, n3] = await startCluster();

const TYPES = ["order.placed", "order.paid", "order.shipped"];
let events = 0;
function order() {
  const n = events++;
  const id = 48_100 + Math.floor(n / 3) - 2 * (n % 3);
  const lines = [{ sku: `KX-${(id * 7) % 900}`, count: 1 + (id % 3) }];
  const value = { type: TYPES[n % 3], amount: ((id * 7919) % 60_000) / 100, currency: "EUR", lines };
  const headers = { "Cairn-Key": `c_${(id * 31) % 997}`, "Cairn-Header-Source": "checkout-7" };
  return n3.append(`orders/${id}`, JSON.stringify(value), headers);
}
load(order, 1000);
load(() => n3.fill("clicks", Math.round(120 + 30 * Math.sin(Date.now() / 60_000))), 200);

async function take(page, name, width, height) {
  await page.setViewportSize({ width, height });
  await pause(1500);
  await page.screenshot({ path: `${images}ui-${name}.png` });
}
async function open(page, path) {
  await page.goto(`${n3.url}/ui/#${path}`);
  await page.getByTitle("Switch between UTC").waitFor();
  if (await page.getByRole("button", { name: "Tokyo" }).count()) await click(page, "Tokyo");
}

await pause(minutes * 48_000);
await withPage(async (page) => {
  await open(page, "/actors");
  await click(page, "Trace an append");
  await sees(page, ".bar.waited");
  await take(page, "trace", 1200, 720);
  await open(page, "/records?prefix=orders/");
  await page.locator(".records .origin").nth(-6).click();
  await sees(page, ".stored");
  await take(page, "stream", 1200, 720);
});
const { leader } = await n3.ask("/v1/cluster");
(leader === "n2" ? n2 : n1).kill();
await pause(minutes * 12_000);
await withPage(async (page) => {
  await open(page, "/");
  await sees(page, ".plot .end", "p50");
  await take(page, "overview", 1280, 900);
});
process.exit(0);
