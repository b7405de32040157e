// Builds clients/typescript into the test's own folder. The nodes come from the console's rig.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));
export const tools = `${root}scripts/linters/node_modules`;

/** Ends the test as skipped unless all of these files exist. */
export function needs(...files) {
  for (const file of files.filter((one) => !fs.existsSync(one))) {
    console.log(`skipped: ${file} is missing; run scripts/test`);
    process.exit(77);
  }
}
needs(`${tools}/.bin/tsc`);

// The client must not find a cluster or a token of the person who runs the tests.
for (const name of ["SERVER", "TOKEN", "TOKEN_FILE", "CA", "CERT"]) delete process.env[`CAIRN_${name}`];

/** Returns the client's exports. scripts/lint checks the types. */
export function build(dir) {
  const options = ["--outDir", `${dir}/dist`, "--noCheck", "--declaration", "false"];
  execFileSync(`${tools}/.bin/tsc`, ["--project", `${root}clients/typescript`, ...options], { stdio: "inherit" });
  fs.writeFileSync(`${dir}/dist/package.json`, '{"type":"module"}');
  return import(`${dir}/dist/index.js`);
}

export async function all(iterator, pick = (one) => one) {
  const got = [];
  for await (const one of iterator) got.push(pick(one));
  return got;
}

export const values = (iterator) => all(iterator, (record) => record.value);
export const range = (length) => Array.from({ length }, (_, n) => n);
export const batch = (list) => list.map((value) => ({ value }));

/** A promise that `open` resolves. */
export function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open });
}

/** A fetch that delivers every request, but loses the answers that `loses` picks. */
export const lossy = (loses) => async (url, init) => {
  const response = await fetch(url, init);
  if (!(await loses(url, init))) return response;
  await response.arrayBuffer();
  throw new TypeError("the answer is lost");
};

/** For lossy: the first request that matches "METHOD URL". */
export function first(pattern) {
  let seen = 0;
  return (url, init) => pattern.test(`${init.method} ${url}`) && seen++ === 0;
}
