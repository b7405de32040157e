// nginx, Caddy and HAProxy, started with the configurations in docs/operate/proxies.md.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { homedir } from "node:os";
import { dir, launch, until } from "./rig.mjs";

const { XDG_CACHE_HOME, CAIRN_CACHE } = process.env;
const programs = `${CAIRN_CACHE || `${XDG_CACHE_HOME || `${homedir()}/.cache`}/cairn`}/proxies`;
if (!fs.existsSync(`${programs}/haproxy`)) {
  console.log(`skipped: the proxies are not in ${programs}; scripts/test fetches them`);
  fs.rmSync(dir, { recursive: true });
  process.exit(77);
}

const pem = `${dir}/log.pem`;
const certify =
  "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=log.example " +
  "-addext subjectAltName=DNS:log.example,DNS:localhost";
fs.writeFileSync(pem, execFileSync("openssl", certify.split(" "), { stdio: "pipe" }));

const manual = fs.readFileSync(new URL("../../docs/operate/proxies.md", import.meta.url), "utf8");
const blocks = (language) => [...manual.matchAll(new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "gs"))].map((m) => m[1]);
const [servers, fullLocation] = blocks("nginx");

// Around the manual's text stands only what keeps a proxy in one process, in its folder, and off the network.
const nginx = (text) => (home) => ({
  program: "nginx",
  words: ["-e", "stderr", "-c", `${home}/config`],
  config: `daemon off; master_process off; pid ${home}/pid; events {}
    http {
      sendfile on; tcp_nopush on; gzip on; # as in Debian's nginx.conf
      access_log off;
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((one) => `${one}_temp_path ${home}/${one};`).join(" ")}
      ${text}
    }`,
});
const SETUPS = {
  nginx: nginx(servers),
  "nginx-full": nginx(servers.replace(/location \/cairn\/ .*/, () => fullLocation)),
  caddy: (home) => ({
    program: "caddy",
    words: ["run", "--adapter", "caddyfile", "--config", `${home}/config`],
    config: `{\n admin off\n auto_https off\n ocsp_stapling off\n servers {\n protocols h1 h2\n }\n}\n${blocks("caddyfile")[0]}`,
  }),
  haproxy: (home) => ({
    program: "haproxy",
    words: ["-db", "-f", `${home}/config`],
    config: `global\n maxconn 200\n${blocks("haproxy")[0]}`,
  }),
};

/** Proxies do not report a port that they pick. These are below those that Linux gives to other tests. */
async function freePort() {
  for (;;) {
    const port = randomInt(20_000, 32_000);
    // As in tests/cluster, a name claims the port until this process exits.
    const claim = net.createServer().listen(`\0cairn-test-port-${port}`).unref();
    if (!(await once(claim, "listening").catch(() => false))) continue;
    const server = net.createServer().listen(port, "127.0.0.1");
    if (await once(server, "listening").catch(() => false)) return once(server.close(), "close").then(() => port);
  }
}

/** Sends a request to 127.0.0.1, whatever the URL's host. Returns when the head has come; `text` then grows. */
export async function open(url, { body, ...options } = {}) {
  const lookup = (_name, _options, done) => done(null, [{ address: "127.0.0.1", family: 4 }]);
  const client = url.startsWith("https:") ? https : http;
  const request = client.request(url, { agent: false, ca: fs.readFileSync(pem), lookup, ...options }).end(body);
  const [response] = await once(request, "response");
  const answer = { status: response.statusCode, headers: response.headers, text: "", close: () => request.destroy() };
  request.on("error", () => {}); // `ended` reports it
  response.setEncoding("utf8").on("data", (piece) => (answer.text += piece));
  /** Whether the response was complete. */
  answer.ended = new Promise((done) => response.on("close", () => done(response.complete)));
  return answer;
}

export async function ask(url, options) {
  const answer = await open(url, options);
  assert(await answer.ended, `${url} broke off`);
  return answer;
}

export async function startProxy(name, node) {
  const id = `${name}-${node.id}`;
  const home = `${dir}/${id}`;
  const ports = { http: await freePort(), https: await freePort() };
  const { program, words, config } = SETUPS[name](home);
  const real = { 8000: ports.http, 8443: ports.https, 8080: new URL(node.url).port };
  fs.mkdirSync(home);
  fs.writeFileSync(
    `${home}/config`,
    config.replace(/:(8000|8443|8080)\b/g, (_, port) => `:${real[port]}`).replaceAll("/etc/ssl/log.pem", pem),
  );
  const child = launch(id, `${programs}/${program}`, words, { HOME: home, LD_LIBRARY_PATH: programs });
  const url = (scheme, host, prefix = "") => `${scheme}://${host}:${ports[scheme]}${prefix}`;
  for (const scheme of Object.keys(ports)) {
    await until(async () => child.exitCode !== null || (await ask(url(scheme, "localhost", "/readyz"))).status === 200);
    assert.equal(child.exitCode, null, fs.readFileSync(`${home}.log`, "utf8"));
  }
  return { name, url };
}

export const startProxies = (node) => Promise.all(["nginx", "caddy", "haproxy"].map((name) => startProxy(name, node)));
