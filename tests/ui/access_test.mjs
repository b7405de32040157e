// Who is signed in, rules, tokens, quotas, sizes and clients in the consoles.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, cairn, click, dir, sees, startNode, until, withPage } from "./rig.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";
cairn("certs", "init");
cairn("certs", "node", "n1", "127.0.0.1");
const node = await startNode("n1", "--certs-dir", `${dir}/certs`);
const admin = cairn("tokens", "create", "--subject", "admin");
const issued = {};

async function ask(page, method, path, data) {
  const headers = { Authorization: `Bearer ${admin}` };
  const answer = await page.request.fetch(node.url + path, { method, data, headers });
  assert(answer.ok(), await answer.text());
  return answer.json();
}
async function signIn(page, token) {
  await page.getByLabel("Token", { exact: true }).fill(token);
  await click(page, "Sign in");
}
const open = (page, path) => page.goto(`${node.url}/ui/#${path}`);

const steps = {
  async "an owner sees rules and tokens, and names and notes stay text"(page) {
    const many = Array.from({ length: 120 }, (_, n) => `p, user${n}, users/${n}/**, read`);
    await until(() => ask(page, "PATCH", "/v1/policy", { add: ["p, bob, shop/**, read", ...many] }));
    await ask(page, "PATCH", "/v1/policy", { add: ["p, <b>eve</b>, default, read"] });
    issued.bob = await ask(page, "POST", "/v1/tokens", { subject: "bob", note: `${MARKUP}\u202e${"x".repeat(80)}` });
    issued.eve = await ask(page, "POST", "/v1/tokens", { subject: "<b>eve</b>" });
    await open(page, "/access");
    await signIn(page, admin);
    await sees(page, "header #subject", "admin");
    await sees(page, ".lead", "You are an owner");
    await sees(page, "#tokens td", `${MARKUP}\\u{202e}x`);
    await sees(page, "#rules p", "122 rules; the first 100");
    await page.getByLabel("Rules that contain").fill("eve");
    await sees(page, "#rules p", "1 of 122");
    await sees(page, "#rules li", "p, <b>eve</b>, default, read");
    assert.equal(await page.locator("main :is(img, b)").count(), 0);
    assert(!(await page.content()).includes(issued.bob.token));
  },

  async "a full quota comes first"(page) {
    // Nearly all bytes are in the last of more streams than the page lists for a folder.
    const appends = Array.from({ length: 300 }, (_, n) => ({ stream: `shop/${n}`, records: [{ value: n }] }));
    appends.push({ stream: "shop/zoo", records: Array(4).fill({ value: "x".repeat(2 ** 19) }) });
    await ask(page, "POST", "/v1/append", { appends });
    await ask(page, "PATCH", "/v1/quotas", { prefix: "builds/", bytes_max: 2 ** 30 });
    await ask(page, "PATCH", "/v1/quotas", { prefix: "shop/", bytes_max: 2 ** 20 });
    await sees(page, "#quotas tr:first-child", /shop\/2.0\d MiB1.00 MiBfull/);
    await audit(page, "access");
    await page.getByLabel("Tokens of the subject").fill("bob");
    await sees(page, "#tokens p", "1 token.");
  },

  async "a quota leads to the largest streams, and a folder has its whole size"(page) {
    await page.getByRole("link", { name: "shop/" }).click();
    await sees(page, "tbody tr:first-child", "shop/zoo2.00 MiB");
    await open(page, "/streams?order=size");
    await sees(page, "tbody tr:first-child", /shop\/2.0\d MiB100 %304301/);
    await audit(page, "largest");
    await click(page, "Sort by name");
    await sees(page, "tr", /shop\/ folder of 301 streams3042.0\d MiB/);
  },

  async "both consoles list the clients"(page) {
    await open(page, "/nodes");
    await sees(page, "#clients tr", /127.0.0.1admin\d+httpn1/);
    cairn("certs", "client", "admin");
    const files = ["--ca", "certs/ca.crt", "--cert", "certs/admin.crt", "--key", "certs/admin.key"];
    assert.match(cairn(...files, "console", "--node", node.peer, "-c", "clients"), /n1 +admin +127.0.0.1 +http +[1-9]/);
  },

  async "a tenant sees the size of its folder, and is told what it may not see"(page) {
    await open(page, "/streams");
    await click(page, "Sign out");
    await sees(page, "h1", "needs a token");
    assert.equal(await page.locator("#subject").count(), 0);
    await signIn(page, issued.bob.token);
    await sees(page, "tr", /shop\/ folder of 301 streams3042.0\d MiB/);
    await page.getByRole("link", { name: "bob" }).click();
    await sees(page, "h1", "signed in as bob");
    await sees(page, "#quotas p", "1 quota.");
    await sees(page, "#quotas tr:first-child", /shop\//);
    for (const part of ["tokens", "rules"]) await sees(page, `#${part}`, `You may not see the ${part}`);
    await audit(page, "access-refused");
  },

  async "a revoked token ends the visit"(page) {
    await ask(page, "DELETE", `/v1/tokens/${issued.bob.id}`);
    await open(page, "/streams");
    await signIn(page, issued.eve.token);
    await sees(page, "#subject", "<b>eve</b>");
  },
};

test("console of a shared cluster", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
