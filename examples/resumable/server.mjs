// Writes each answer into a stream of its own. See docs/build/browsers.md.
import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { pipeline } from "node:stream/promises";
import { setTimeout } from "node:timers/promises";

const nodes = (process.env.NODES ?? "http://localhost:8081,http://localhost:8082,http://localhost:8083").split(",");

// Replace this with your model.
async function* generate(question) {
  yield `You asked: ${question}\nLet me count:`;
  for (let n = 1; n <= 100; n++) yield await setTimeout(80, ` ${n}`);
}

// Tries the nodes in turn. Every request below is safe to repeat.
async function send(method, path, headers, body) {
  for (let attempt = 0; attempt < 100; attempt++) {
    const [node] = nodes;
    const response = await fetch(node + path, {
      method,
      headers: { "Content-Type": "application/json", ...headers },
      body,
      signal: AbortSignal.timeout(5000),
    }).catch(() => null);
    if (response?.ok) return;
    if (response && response.status < 500 && response.status !== 429) throw new Error(await response.text());
    if (nodes[0] === node) nodes.push(nodes.shift()); // unless another request has already switched nodes
    await setTimeout(200);
  }
  throw new Error(`none of ${nodes} takes writes`);
}

async function writeAnswer(path, question) {
  let seq = 0;
  try {
    for await (const chunk of generate(question)) {
      const producer = { "Producer-Id": "model", "Producer-Epoch": 0, "Producer-Seq": seq++ };
      await send("POST", path, producer, JSON.stringify(chunk));
    }
  } catch (error) {
    // Otherwise readers would think that the answer is complete.
    await send("POST", path, {}, JSON.stringify({ error: "The answer failed. Ask again." }));
    throw error;
  } finally {
    await send("POST", path, { "Stream-Closed": "true" });
  }
}

// The page reads through this server, so the nodes need no --cors-origin. If a node fails, the page asks for the next.
const readNodes = [...nodes];
async function relay(method, target, response) {
  const left = new AbortController();
  response.on("close", () => left.abort());
  const answer = await fetch(target, { method, signal: left.signal });
  response.writeHead(answer.status, { "Content-Type": answer.headers.get("Content-Type") ?? "text/plain" });
  await pipeline(answer.body ?? [], response);
}

async function respond(request, response) {
  const url = new URL(request.url, "http://localhost");
  if (url.pathname === "/nodes") return response.end(JSON.stringify(readNodes.map((_, n) => `/nodes/${n}`)));
  const read = /^\/nodes\/(\d)(\/v1\/stream\/answers\/[\w-]+)$/.exec(url.pathname);
  if (read && ["GET", "HEAD"].includes(request.method)) {
    return relay(request.method, readNodes[read[1]] + read[2] + url.search, response).catch(() => response.destroy());
  }
  if (request.method !== "POST") {
    return response.setHeader("Content-Type", "text/html").end(await readFile(new URL("index.html", import.meta.url)));
  }
  const id = randomUUID();
  const path = `/v1/stream/answers/${id}`;
  await send("PUT", path, { "Stream-TTL": 86_400 });
  response.end(id);
  await writeAnswer(path, url.searchParams.get("question"));
}

export const server = createServer((request, response) =>
  respond(request, response).catch((error) => {
    console.error(error);
    if (!response.headersSent) response.writeHead(502).end(error.message);
  }),
).listen(process.env.PORT ?? 3000, "127.0.0.1", () => console.log(`open http://localhost:${server.address().port}`));
