// The npm package as users get it, and the examples of the READMEs.
//
// Each js or ts block is a program. The blocks of a file run in order against one new node. A block
// must print the text of its `// prints:` comments. If it names SIGTERM, it then gets that signal.
// It finds the node in CAIRN_SERVER, or as localhost:8081, which is replaced. It can fetch nothing else.
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { after, test } from "node:test";
import { cairn, dir, startNode } from "../ui/rig.mjs";
import { needs, root, tools } from "./typescript_rig.mjs";

const jest = `${root}tests/clients/jest/node_modules/.bin/jest`;
needs(jest);

// Outside the checkout, where Node would find the package by the root's package.json.
const outside = fs.mkdtempSync(`${tmpdir()}/cairn-npm-`);
after(() => fs.rmSync(outside, { recursive: true }));

function run(cwd, program, words, env) {
  const done = spawnSync(program, words, { cwd, env: { ...process.env, ...env }, encoding: "utf8" });
  assert.equal(done.status, 0, `${program} ${words.join(" ")}: ${done.error ?? done.stdout + done.stderr}`);
  return done.stdout;
}

// Variables, because npm starts another npm to build a git dependency. That one needs typescript,
// which is in npm's cache since the linters were fetched.
const quiet = { audit: "false", fund: "false", update_notifier: "false", prefer_offline: "true" };
const npmEnv = Object.fromEntries(Object.entries(quiet).map(([name, value]) => [`npm_config_${name}`, value]));
const npm = (cwd, words, env) => run(cwd, "npm", words, { ...npmEnv, ...env });

function checkout(name) {
  const filter = (path) => !/\/(node_modules|dist)$/.test(path);
  for (const path of ["package.json", ".gitignore", "README.md", "CMakeLists.txt", "clients/typescript"])
    fs.cpSync(root + path, `${outside}/${name}/${path}`, { recursive: true, filter });
  return `${outside}/${name}`;
}

function project(name, dependency) {
  fs.mkdirSync(`${outside}/${name}`);
  fs.writeFileSync(`${outside}/${name}/package.json`, '{"type":"module"}');
  npm(`${outside}/${name}`, ["install", dependency]);
  return `${outside}/${name}`;
}

const STRICT = "--strict --exactOptionalPropertyTypes --target es2022 --module nodenext".split(" ");
const FOR_NODE = ["--lib", "es2022", "--types", "node", "--typeRoots", `${tools}/@types`, "--skipLibCheck"];
const compile = (cwd, ...words) => run(cwd, `${tools}/.bin/tsc`, [...STRICT, ...words]);

const TYPED_USER = `
import { Cairn, type Lease, type Stream } from "cairn-client";
const cairn = new Cairn({ token: undefined, fetch });
const stream: Stream<{ n: bigint }> = cairn.stream("a");
for await (const { value, timestamp } of stream.follow({ from: -1 })) value.n + BigInt(timestamp.getTime());
for await (const one of cairn.log<string>().read({ events: true })) one.event ? one.beforeOffset : one.value.length;
const leases: Lease<number>[] = await cairn.subscription<number>("s").pull();
await cairn.subscription("s").ack(leases);
// @ts-expect-error
await stream.append({ n: "1" });
// @ts-expect-error
await cairn.subscription("s").create({ stream: "a", prefix: "b" });
// @ts-expect-error
await cairn.subscription("s").work(async () => [{ stream: "a", records: [] }]);
// @ts-expect-error
for await (const one of cairn.log().read({ events: true })) one.value;
`;

const source = `${checkout("source")}/clients/typescript`;
npm(source, ["pack"], { PATH: `${tools}/.bin:${process.env.PATH}` });
const { name, version } = JSON.parse(fs.readFileSync(`${source}/package.json`));
const user = project("user", `${source}/${name}-${version}.tgz`);

test("both manifests have the project's version", () => {
  const shared = (path) => ["name", "version", "engines", "devDependencies"].map((key) => read(path)[key]);
  const read = (path) => JSON.parse(fs.readFileSync(`${root}${path}package.json`));
  assert.deepEqual(shared(""), shared("clients/typescript/"));
  assert.equal(compile(outside, "--version"), `Version ${read("").devDependencies.typescript}\n`);
  assert(fs.readFileSync(`${root}CMakeLists.txt`, "utf8").includes(`project(cairn VERSION ${version} `));
});

test("the tarball has types that accept good code and refuse bad code", () => {
  fs.writeFileSync(`${user}/typed.ts`, TYPED_USER);
  compile(user, "--noEmit", "--skipDefaultLibCheck", "typed.ts");
});

const JEST_USER = `const { Cairn } = require("cairn-client");
test("appends, works and reads", async () => {
  const cairn = new Cairn({ strictValues: true });
  await cairn.stream("in").append({ id: 2n ** 64n });
  await cairn.subscription("jest").create({ stream: "in" });
  const stop = new AbortController();
  const copy = ({ value }) => (stop.abort(), { appends: [{ stream: "out", records: [{ value }] }] });
  await cairn.subscription("jest").work(copy, { signal: stop.signal, maxTimeMs: 600000 });
  expect((await cairn.stream("out").get(0)).value).toStrictEqual({ id: 2n ** 64n });

  // Node makes these outside Jest's realm.
  await cairn.stream("bytes").append(await new Blob(["a"]).arrayBuffer());
  const { value } = await cairn.stream("bytes").read({ from: structuredClone(new Date(0)) }).next();
  expect([...value.value]).toEqual([97]);
  await expect(cairn.stream("in").append(structuredClone([new Error("x")]))).rejects.toThrow("an Error");

  jest.useFakeTimers();
  const timed = cairn.stream("timed");
  await Promise.all([timed.append(0), timed.append(1)]);
  expect(await timed.producer().append(2)).toBe(2);
}, 120000);`;

const BOTH_BUILDS = `import assert from "node:assert";
import required = require("cairn-client");
void import("cairn-client").then((imported) => {
  class Mine extends imported.GiveUp {}
  assert(required.GiveUp !== imported.GiveUp);
  assert(new Mine() instanceof required.GiveUp && new Mine() instanceof Mine);
  assert(!(new required.GiveUp() instanceof Mine) && !(new required.Delay(1) instanceof imported.RetryLater));
  assert(new required.Delay(1) instanceof imported.Delay && new required.RetryLater(1) instanceof imported.RetryLater);
  assert(new required.CairnError("a", "b") instanceof imported.CairnError);
});`;

test("Jest runs it at its defaults", async () => {
  const app = project("jest", `${source}/${name}-${version}.tgz`);
  fs.writeFileSync(`${app}/package.json`, "{}");
  fs.writeFileSync(`${app}/client.test.js`, JEST_USER);
  const node = await startNode("jest");
  const report = run(app, jest, ["--json"], { CAIRN_SERVER: node.url, TMPDIR: outside });
  assert.equal(JSON.parse(report).numPassedTests, 1);
});

test("both builds have types, and know each other's errors", () => {
  fs.writeFileSync(`${user}/both.cts`, BOTH_BUILDS);
  compile(user, ...FOR_NODE, "both.cts");
  run(user, process.execPath, ["both.cjs"]);
});

test("the package installs from a git URL, and JavaScript uses it with TLS and a token", async () => {
  const repository = checkout("repository");
  const git = (...words) => execFileSync("git", words, { cwd: repository, env: { PATH: process.env.PATH } });
  git("init", "-q", "-b", "main");
  git("add", ".");
  git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qm", "test");
  const app = project("app", `git+file://${repository}`);
  assert.deepEqual(fs.readdirSync(`${app}/node_modules/${name}`).sort(), ["README.md", "clients", "package.json"]);
  assert.equal(run(app, process.execPath, ["-p", `typeof require("${name}").Cairn`]), "function\n");

  cairn("certs", "init");
  cairn("certs", "node", "n1", "127.0.0.1");
  const node = await startNode("n1", "--certs-dir", `${dir}/certs`);
  const program = `import { Cairn } from "cairn-client";
    const stream = new Cairn({ retryForMs: +process.env.RETRY_MS }).stream("a");
    console.log(await stream.append(1).then((got) => got.count, (error) => error.code + " " + error.outcome));`;
  fs.writeFileSync(`${app}/app.js`, program);
  const token = cairn("tokens", "create", "--subject", "admin");
  const env = { CAIRN_SERVER: node.url.replace("https://", ""), CAIRN_TOKEN: token, RETRY_MS: "60000" };
  const append = (more) => run(app, process.execPath, ["app.js"], { ...env, ...more }).trim();
  const trusting = { NODE_EXTRA_CA_CERTS: `${dir}/certs/ca.crt` };
  assert.equal(append(trusting), "1");
  assert.equal(append({ ...trusting, CAIRN_TOKEN: "wrong" }), "unauthenticated rejected");
  assert.equal(append({ RETRY_MS: "0" }), "unreachable rejected");
});

const ONLY_OUR_NODE = `const real = fetch;
globalThis.fetch = (url, init) => {
  if (new URL(url.url ?? url).origin === process.env.CAIRN_SERVER) return real(url, init);
  console.error("an example may fetch only from its node, not", url);
  process.exit(1);
};`;

async function runExample({ file, code }, node) {
  const expected = Array.from(code.matchAll(/\/\/ prints: (.*)/g), (found) => `${found[1]}\n`).join("");
  const env = { CAIRN_SERVER: node.url };
  const options = { cwd: user, env, stdio: ["ignore", "pipe", "inherit"], timeout: 120_000, killSignal: "SIGKILL" };
  const program = `${user}/${file.replace(/ts$/, "js")}`;
  fs.writeFileSync(program, fs.readFileSync(program, "utf8").replaceAll("localhost:8081", new URL(node.url).host));
  const child = spawn(process.execPath, ["--import", "./only_our_node.js", program], options);
  let printed = "";
  child.stdout.on("data", (piece) => (printed += piece) === expected && code.includes("SIGTERM") && child.kill());
  assert.deepEqual(await once(child, "close"), [0, null], code);
  if (expected) assert.equal(printed, expected, code);
}

test("the examples of the READMEs run, and print what they say", async () => {
  const pages = ["clients/typescript/README.md", "README.md"].map((path, page) => {
    const blocks = fs.readFileSync(root + path, "utf8").matchAll(/^```(js|ts)\n(.*?)^```$/gms);
    return Array.from(blocks, ([, language, code], n) => ({ file: `example_${page}_${n}.${language}`, code }));
  });
  assert(pages[0].length > 0);
  fs.writeFileSync(`${user}/only_our_node.js`, ONLY_OUR_NODE);
  for (const { file, code } of pages.flat()) fs.writeFileSync(`${user}/${file}`, code);
  compile(
    user,
    ...FOR_NODE,
    ...pages
      .flat()
      .map(({ file }) => file)
      .filter((file) => file.endsWith(".ts")),
  );
  for (const [page, examples] of pages.entries()) {
    const node = await startNode(`examples${page}`);
    for (const example of examples) await runExample(example, node);
  }
});
