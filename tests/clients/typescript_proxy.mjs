// A proxy for the tests of the TypeScript client.
import { once } from "node:events";
import http from "node:http";
import { text } from "node:stream/consumers";

/**
 * A client behind a proxy with a path, which lists the requests in `seen`. `handle` returns the response, or nothing
 * to break the connection. Its second argument passes the request to the node.
 */
export async function behindProxy(Cairn, node, t, handle = (_, pass) => pass(), options = {}) {
  const seen = [];
  const server = http.createServer(async (incoming, outgoing) => {
    const { method, headers, rawHeaders, url, socket } = incoming;
    const request = { path: url.slice("/cairn".length), method, headers, socket, body: await text(incoming) };
    seen.push(request);
    const pass = async () => {
      const forwarded = http.request(node.url + request.path, { method, headers: rawHeaders }).end(request.body);
      const [answer] = await once(forwarded, "response");
      delete answer.headers["content-length"];
      return { status: answer.statusCode, headers: answer.headers, body: await text(answer) };
    };
    const answer = await handle(request, pass);
    if (answer) outgoing.writeHead(answer.status, answer.headers).end(answer.body);
    else socket.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}/cairn`;
  const cairn = new Cairn({ servers: url, ...options });
  const bulks = () => seen.filter(({ path }) => path === "/v1/bulk");
  const sizes = () => bulks().map(({ body }) => JSON.parse(body).requests.length);
  return { cairn, seen, sizes, url };
}
