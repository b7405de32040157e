// The two pages of examples/ in chromium: copied out of the checkout, against nodes without --cors-origin.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { click, sees, startCluster, withPage } from "../ui/rig.mjs";
import { needs, root } from "./typescript_rig.mjs";

needs("/usr/bin/chromium", `${root}net/ui/node_modules/playwright-core`);
const nodes = await startCluster();
const servers = nodes.map(({ url }) => url).join();

/** Returns the address that the example prints. */
async function start(t, example, program, ...words) {
  const cwd = fs.mkdtempSync(`${tmpdir()}/cairn-example-`);
  const filter = (path) => !/\/(node_modules|build)$/.test(path);
  fs.cpSync(`${root}examples/${example}`, cwd, { recursive: true, filter });
  // The compiler is in npm's cache since the linters were fetched.
  const npm = { npm_config_prefer_offline: "true", npm_config_audit: "false", npm_config_update_notifier: "false" };
  const env = { ...process.env, ...npm, CAIRN_SOURCE: root, CAIRN_SERVER: servers, NODES: servers, PORT: "0" };
  const child = spawn(program, words, { cwd, env, detached: true, stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => {
    if (child.exitCode === null) process.kill(-child.pid, "SIGKILL");
    fs.rmSync(cwd, { recursive: true });
  });
  for await (const line of createInterface(child.stdout)) {
    if (line.startsWith("open ")) return line.slice(5);
    console.log(line);
  }
  assert.fail(`${example} has ended`);
}

test("the resumable answer survives a reload", async (t) => {
  const address = await start(t, "resumable", process.execPath, "server.mjs");
  await withPage(async (page) => {
    await page.goto(address);
    await page.getByLabel("Question").fill("why?");
    await click(page, "Ask");
    await sees(page, "#answer", "1 2");
    await page.reload();
    await sees(page, "#answer", "why? Let me count: 1 2 3 4 5 6 7 8 9 10");
  });
});

test("the live page shows each message once in two tabs, through the loss of a node", async (t) => {
  const address = await start(t, "live-page", "npm", "start");
  await withPage(async (writer) => {
    const pages = [writer, await writer.context().newPage()];
    for (const page of pages) await page.goto(address);
    async function send(text) {
      await writer.getByLabel("Message").fill(text);
      await click(writer, "Send");
      for (const page of pages) await sees(page, "li", text);
    }
    await send("<b>one");
    nodes[0].kill();
    await send("two");
    for (const page of pages) assert.deepEqual(await page.locator("li").allTextContents(), ["two", "<b>one"]);
  });
});
