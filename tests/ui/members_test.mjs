// Adding and removing nodes in the browser, and nodes that are not members.
import assert from "node:assert/strict";
import { test } from "node:test";
import { audit, click, dir, sees, startNode, until, withPage } from "./rig.mjs";

const PATIENT = ["--election-ms", "3000"];
const n1 = await startNode("n1", ...PATIENT);
const roles = async () => `${(await n1.ask("/v1/cluster")).members.map((one) => one.role)}`;
let n2;

const steps = {
  async "the command of the panel adds a node"(page) {
    await page.goto(`${n1.url}/ui/#/nodes`);
    await click(page, "Add a node");
    await sees(page, ".panel pre", n1.peer);
    await audit(page, "add-node");
    // The rig sets these four flags itself.
    const command = (await page.textContent(".panel pre")).replace(/ --(data-dir|http|grpc|peer) \S+/g, "");
    const [, id, flags] = /^cairnd --node-id (\S+) (.*)/.exec(command);
    n2 = await startNode(
      id,
      ...PATIENT,
      "--backup-keep",
      "30",
      "--backup-target",
      `${dir}/backups`,
      ...flags.split(" "),
    );
    await until(async () => (await roles()) === "voter,voter");
    await sees(page, "tr", /n2follower/);
  },

  async "the settings name the node whose flag differs"(page) {
    await sees(page, "#cluster-settings .warn", /--backup-keep.*30 on n2/);
    await sees(page, "#cluster-settings tr", /backup_keep30flagsn1: 14, n2: 30/);
  },

  async "each node shows its schedule of backups"(page) {
    await sees(page, "#backups li", "n1No schedule");
    await sees(page, "#backups li", "n2Every");
  },

  async "removing a node asks for its name"(page) {
    await page.getByRole("link", { name: "Remove n2" }).click();
    await page.getByLabel("to confirm").fill("n1");
    assert(await page.isDisabled(".danger"));
    await page.getByLabel("to confirm").fill("n2");
    await sees(page, ".panel .warn", /backup_keep.*30.*14/);
    await audit(page, "remove-node");
    await click(page, "Remove n2", ".panel");
    await until(async () => (await roles()) === "voter");
    await until(async () => (await page.locator("td .stone, .panel").count()) === 1);
  },

  async "a removed node reports no outage, and links to a member"(page) {
    await until(async () => (await n2.ask("/v1/explain")).removed);
    const { severity, findings } = await n2.ask("/v1/explain");
    assert.deepEqual([severity, findings.length], ["bad", 1]);
    await page.goto(`${n2.url}/ui/#/streams/default`);
    await sees(page, ".notice a", "n1");
    await audit(page, "removed");
    await page.click(".notice a");
    await page.waitForURL(`${n1.url}/ui/#/streams/default`);
    await until(async () => (await page.title()).includes("n1 leads"));
  },

  async "a standby shows its lag through any node, and is not offered the leadership"(page) {
    const west = await startNode("west", ...PATIENT, "--standby", "--join", n1.peer);
    await page.goto(`${west.url}/ui/#/nodes`);
    await sees(page, "tr", "weststandby, up to date");
    assert.equal(await page.getByRole("link", { name: "Make leader" }).count(), 0);
    await page.goto(`${n1.url}/ui/`);
    west.kill();
    await n1.append("missed", "1");
    await sees(page, "td .warn", /standby, unreachable, [\d.]+ .*behind/);
    await audit(page, "standby");
    await page.goto(`${n1.url}/ui/#/streams/default`);
  },

  async "a node of another cluster at the same address counts as no answer"(page) {
    const stranger = await startNode("b1");
    await until(async () => (await stranger.append("default", '"foreign"')).status === 201);
    await page.route(/\/(v1\/|readyz)/, async (route) => {
      const url = route.request().url().replace(n1.url, stranger.url);
      await route
        .fetch({ url })
        .then((response) => route.fulfill({ response }))
        .catch(() => {}); // the page may have given up
    });
    await sees(page, ".notice.wrong", "n1");
    assert.doesNotMatch(await page.innerText("body"), /foreign|b1/);
  },
};

test("console of changing members", (t) =>
  withPage(async (page) => {
    for (const [name, step] of Object.entries(steps)) await t.test(name, () => step(page));
  }));
