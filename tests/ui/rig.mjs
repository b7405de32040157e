// Real nodes and a real browser. All of them end with the process.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";

const require = createRequire(new URL("../../net/ui/", import.meta.url));
const WAIT_MS = 40_000;
const {
  CAIRN_BIN_DIR: bin = `${process.cwd()}/build/release/bin`,
  CAIRN_E2E_DIR: parent = tmpdir(),
  CAIRN_UI_SHOTS: shots,
} = process.env;

fs.mkdirSync(parent, { recursive: true });
export const dir = fs.mkdtempSync(resolve(parent, "ui-"));
const children = [];
process.on("SIGTERM", () => process.exit(1));
process.on("exit", (code) => {
  for (const child of children) child.kill("SIGKILL");
  if (code) console.error(`data kept in ${dir}`);
  else fs.rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
});

/** The first true result of `condition`, which may throw meanwhile. */
export async function until(condition, waitMs = WAIT_MS) {
  let cause;
  for (const end = Date.now() + waitMs; Date.now() < end; await pause(25)) {
    const value = await Promise.resolve()
      .then(condition)
      .catch((error) => void (cause = error));
    if (value) return value;
  }
  assert.fail(`not in time: ${condition} ${cause ?? ""}`);
}

export const cairn = (...words) =>
  execFileSync(`${bin}/cairn`, words, { cwd: dir, env: {}, stdio: "pipe" }).toString().trim();

/** Runs kcat to its end. The node needs the flag --kafka. */
export const kcat = (node, words, input = "") =>
  execFileSync("/usr/bin/kcat", ["-b", node.kafka, ...words], {
    input,
    env: {},
    stdio: "pipe",
    timeout: 4 * WAIT_MS,
  }).toString();

/** Starts a program that writes to `id`.log. */
export function launch(id, program, words, env = {}) {
  const log = fs.openSync(`${dir}/${id}.log`, "a");
  const child = spawn(program, words, { env, stdio: ["ignore", log, log] });
  children.push(child);
  child.unref();
  return child;
}

/** Gets nodes from tests/harness. They are ready, except that a node with TLS only listens. */
async function startNodes(...words) {
  const harness = spawn("python3", ["-B", "-m", "harness", dir, "--segment-bytes", "1MiB", ...words], {
    cwd: new URL("..", import.meta.url),
    env: { ...process.env, CAIRN_BIN_DIR: resolve(bin) },
    stdio: ["pipe", "pipe", "inherit"],
  });
  for await (const line of createInterface(harness.stdout)) {
    for (const handle of [harness, harness.stdin, harness.stdout]) handle.unref();
    const nodes = JSON.parse(line).map((one) => nodeOf(one, words.includes("--certs-dir") ? "https" : "http"));
    children.push(...nodes);
    return nodes;
  }
  assert.fail(`no node started with ${words.join(" ")}`);
}

function nodeOf({ id, pid, http, peer, kafka }, scheme) {
  const url = `${scheme}://${http}`;
  async function ask(path, method, body, headers) {
    const answer = await fetch(url + path, {
      method,
      body,
      headers: { "Content-Type": "application/json", ...headers },
    });
    return { status: answer.status, ...JSON.parse((await answer.text()) || "{}") };
  }
  const append = (name, body, headers) => ask(`/v1/streams/${encodeURIComponent(name)}/records`, "POST", body, headers);
  const fill = (name, length, make = (n) => ({ n })) =>
    append(name, Array.from({ length }, (_, n) => `${JSON.stringify(make(n))}\n`).join(""), {
      "Content-Type": "application/x-ndjson",
    });
  return { id, url, peer, kafka, ask, append, fill, kill: (signal = "SIGKILL") => process.kill(pid, signal) };
}

export const startNode = async (id, ...flags) => (await startNodes("--node-id", id, ...flags))[0];

export async function startCluster() {
  // A busy machine must not cause elections. A killed leader is noticed by its closed links.
  const nodes = await startNodes("--cluster", "3", "--election-ms", "3000");
  // The harness asks only the leader.
  for (const node of nodes)
    await until(async () => (await node.ask("/v1/cluster")).members.filter((one) => one.role === "voter").length === 3);
  return nodes;
}

/** Repeats `work` until the returned function is called. */
export function load(work, everyMs = 100) {
  let running = true;
  const loop = (async () => {
    while (running) await Promise.allSettled([work(), pause(everyMs)]);
  })();
  return () => ((running = false), loop);
}

/** Runs `use` with a page. Fails on any uncaught error, dialog or breach of the security policy. */
export async function withPage(use) {
  const browser = await require("playwright-core").chromium.launch({
    executablePath: resolve(import.meta.dirname, "chromium.sh"),
    args: [
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP *.example 127.0.0.1,MAP localhost 127.0.0.1",
    ],
  });
  try {
    const context = await browser.newContext({
      viewport: { width: 1400, height: 860 },
      timezoneId: "Asia/Tokyo",
      ignoreHTTPSErrors: true,
    });
    const errors = [];
    context.setDefaultTimeout(WAIT_MS);
    context.on("weberror", (event) => errors.push(event.error().stack));
    context.on("dialog", (dialog) => errors.push(dialog.message()) && dialog.dismiss());
    context.on("console", (line) => /Security Policy|Trusted/.test(line.text()) && errors.push(line.text()));
    await use(await context.newPage());
    assert.deepEqual(errors, []);
  } finally {
    await browser.close();
  }
}

export const click = (page, name, within = "body") =>
  page.locator(within).getByRole("button", { name }).first().click();

/** The file that a button saves. */
export async function downloaded(page, button) {
  const [file] = await Promise.all([page.waitForEvent("download"), click(page, button)]);
  const text = fs.readFileSync(await file.path(), "utf8");
  assert(text.endsWith("\n"));
  return { name: file.suggestedFilename(), lines: text.split("\n").slice(0, -1) };
}

export async function sees(page, selector, hasText) {
  await page
    .locator(selector, { hasText })
    .first()
    .waitFor()
    .catch(async () => assert.fail(`no ${selector} with ${hasText} in:\n${await page.innerText("body")}`));
}

/** Checks a view with axe-core, dark on a phone and light on a desk. For screenshots, in both themes and sizes. */
export async function audit(page, name) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(require("axe-core").source);
  for (const way of [...(shots ? ["dark-1400", "light-390"] : []), "dark-390", "light-1400"]) {
    const [colorScheme, width] = way.split("-");
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    await page.setViewportSize({ width: +width, height: 860 });
    if (shots) await page.screenshot({ path: `${shots}/${name}-${way}.png`, caret: "initial" });
    // A live page can change during the scan, so retry. A real finding persists.
    await until(async () => {
      const found = await page.evaluate(async () => {
        const { violations } = await axe.run({ resultTypes: ["violations"], preload: false });
        const serious = violations.filter((one) => ["serious", "critical"].includes(one.impact));
        return serious
          .map((one) => `${one.id}: ${one.nodes[0].html}`)
          .concat(document.body.scrollWidth > innerWidth ? "too wide" : []);
      });
      assert.equal(found.length, 0, `${name}-${way}: ${found}`);
      return true;
    });
  }
}
