// Serves the page, and passes its requests for one stream on to the nodes. So they need no --cors-origin.
import { readFile } from "node:fs/promises";
import { createServer, type IncomingMessage, request as ask, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";

const nodes = (process.env.CAIRN_SERVER || "127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083")
  .split(",")
  .map((address) => new URL(address.includes("://") ? address : `http://${address.trim()}`));
if (nodes.some(({ protocol }) => protocol !== "http:")) throw new Error("CAIRN_SERVER: this example speaks only HTTP");
let current = 0;

function relay(request: IncomingMessage, response: ServerResponse): void {
  const used = current;
  // Host and Origin pass unchanged, so the node still refuses the pages of other sites.
  const upstream = ask(nodes[used], { method: request.method, path: request.url, headers: request.headers });
  upstream.on("response", (answer) => {
    if (answer.statusCode === 503) current = (used + 1) % nodes.length;
    pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), () => {});
  });
  upstream.on("error", (error) => {
    // The library repeats the request, which then goes to the next node.
    current = (used + 1) % nodes.length;
    if (!response.headersSent) response.writeHead(502).end(error.message);
  });
  response.on("close", () => upstream.destroy());
  request.pipe(upstream);
}

function fileOf(path: string): string | undefined {
  if (path === "/") return "index.html";
  if (path === "/page.js") return "build/page.js";
  const name = /^\/cairn-client\/(\w+\.js)$/.exec(path)?.[1];
  return name && `node_modules/cairn-client/dist/${name}`;
}

const server = createServer(async (request, response) => {
  const [path] = request.url!.split("?");
  if (path === "/v1/streams/guestbook/records") return relay(request, response);
  const file = fileOf(path);
  const content = file && (await readFile(file).catch(() => undefined));
  if (content) response.writeHead(200, { "Content-Type": path === "/" ? "text/html" : "text/javascript" }).end(content);
  else response.writeHead(404).end();
});
server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () =>
  console.log(`open http://localhost:${(server.address() as AddressInfo).port}`),
);
