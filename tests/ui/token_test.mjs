// The console of a node with TLS and permissions.
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { audit, cairn, click, dir, downloaded, sees, startNode, withPage } from "./rig.mjs";

cairn("certs", "init");
cairn("certs", "node", "n1", "127.0.0.1");
fs.appendFileSync(`${dir}/certs/policy.csv`, "p, bob, default, read\np, eve, shop/**, read\n");
const node = await startNode("n1", "--certs-dir", `${dir}/certs`);
const [admin, bob, eve] = ["admin", "bob", "eve"].map((subject) => cairn("tokens", "create", "--subject", subject));

test("the console asks for a token and shows only what that may see", () =>
  withPage(async (page) => {
    async function signIn(token) {
      await page.getByLabel("Token").fill(token);
      await click(page, "Sign in");
    }
    await page.goto(`${node.url}/ui/#/streams`);
    await signIn("wrong");
    await sees(page, "form [role=alert]");
    await audit(page, "token");

    await signIn(admin);
    await click(page, "Create stream");
    await page.getByLabel("Name", { exact: true }).fill("secret");
    await click(page, "Create", ".panel");
    await click(page, "Append one");
    await audit(page, "empty");
    assert(!(await page.content()).includes(admin));
    assert.equal(await page.evaluate(() => localStorage.length), 0);

    await page.goto(`${node.url}/ui/#/nodes`);
    await click(page, "Add a node");
    await sees(page, ".panel pre", "--certs-dir");

    await page.goto(`${node.url}/ui/#/streams/secret`);
    await click(page, "Sign out");
    await signIn(bob);
    await sees(page, "[role=alert]", /bob.*secret/);
    await page.goto(`${node.url}/ui/#/nodes`);
    await sees(page, "[role=alert]", /bob.*observe/);
    await page.goto(`${node.url}/ui/`);
    await sees(page, "td a", "default");
    assert.deepEqual(await page.locator("td a, nav a").allTextContents(), ["Streams", "Consumers", "default"]);

    await page.getByRole("link", { name: "Consumers" }).click();
    await sees(page, "h1", "There are no subscriptions that you may see.");
    for (const stream of ["default", "secret"]) {
      const headers = { Authorization: `Bearer ${admin}` };
      const made = await page.request.put(`${node.url}/v1/subscriptions/of-${stream}`, { headers, data: { stream } });
      assert.equal(made.status(), 201);
    }
    await sees(page, "h1", "1 subscription.");
    await page.getByRole("link", { name: "of-default" }).click();
    await click(page, "Pause");
    await sees(page, "[role=alert]", /bob.*manage/);
    await page.goto(`${node.url}/ui/#/consumers/of-secret`);
    await sees(page, "[role=alert]", /bob.*read/);

    for (const stream of ["shop/1", "secret", "shop/2"]) {
      const headers = { Authorization: `Bearer ${admin}` };
      await page.request.post(`${node.url}/v1/streams/${stream}/records`, { headers, data: { of: stream } });
    }
    await click(page, "Sign out");
    await page.goto(`${node.url}/ui/`);
    await signIn(eve);
    await page.getByRole("link", { name: "Show records" }).click();
    await sees(page, ".records .row", "shop/2");
    await page.getByLabel("Show only").fill("value.of^=s");
    await sees(page, ".progress", "Searched all records, 2 found");
    assert.equal((await downloaded(page, "Download matches")).lines.length, 2);
    await page.goto(`${node.url}/ui/#/records?prefix=s`);
    await sees(page, "[role=alert]", /eve.*read/);
  }));
