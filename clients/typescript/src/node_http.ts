// Sends requests with node:http, which takes much less processor time than Node's fetch.
//
// It stands in for fetch only where a program cannot tell the difference. Whoever has replaced or
// configured fetch, such as a mock, a framework or a proxy agent, must still get every request.
import { builtin, byteLength, cached, hasSource } from "./runtime.js";
import type { HttpRequest, HttpResponse } from "./transport.js";
import { onAbort } from "./waiting.js";

interface Emitter {
  on<T>(event: string, listener: (value: T) => void): void;
  setTimeout(ms: number): void;
}
interface Readable extends Pick<Emitter, "on"> {
  setEncoding(name: string): void;
  pipe(next: Readable): Readable;
}
interface Incoming extends Emitter, Readable {
  statusCode: number;
  headers: Record<string, string | undefined>;
}
interface Outgoing extends Emitter {
  reusedSocket: boolean;
  end(body: string | undefined): void;
  destroy(): void;
}
interface HttpModule {
  Agent: new (options: object) => { freeSockets: Record<string, { destroy(): void }[]> };
  request(options: object): Outgoing;
}

/** Both are those of Node's fetch. Proxies and nodes keep an idle connection for longer. */
const IDLE_MS = 4000;
const HASTY_CONNECT_MS = 10_000;
/** A proxy may add large cookies and policies. */
const HEADER_BYTES_MAX = 256 << 10;

const http = builtin<HttpModule>("node:http");
const isNodesFetch = hasSource("internal/deps/undici");
const isNodesRequest = hasSource("return new ClientRequest(");

/** Where undici's setGlobalDispatcher() and Node's --use-env-proxy put their agent. The newer place is first. */
const DISPATCHERS = [Symbol.for("undici.globalDispatcher.2"), Symbol.for("undici.globalDispatcher.1")] as const;
type Dispatcher = Record<string | symbol, object | undefined>;

/** The first use of fetch installs an Agent without options. Anything else is the program's choice. */
const isDefaultDispatcher = cached((agent: Dispatcher | undefined) => {
  if (!agent) return true;
  if (agent.constructor?.name !== "Agent" || agent.dispatch !== Object.getPrototypeOf(agent).dispatch) return false;
  const fields = new Map(Object.getOwnPropertySymbols(agent).map((key) => [key.description, agent[key]]));
  const [options, factory] = [fields.get("options"), fields.get("factory")];
  if (!options || typeof factory !== "function" || factory.name !== "defaultFactory") return false;
  return Object.values(options).every((value) => value === undefined || value === Infinity);
});

/** True in Node while nobody has replaced or configured fetch. That can change between two requests. */
export function isFetchUntouched(): boolean {
  const globals = globalThis as unknown as Record<symbol, Dispatcher | undefined>;
  if (!http || !isNodesFetch(globalThis.fetch)) return false;
  return isDefaultDispatcher(globals[DISPATCHERS[0]] ?? globals[DISPATCHERS[1]]);
}

/** A mock of node:http, such as nock 13, does not expect our requests. */
export const suitsNodeHttp = (): boolean => isFetchUntouched() && isNodesRequest(http?.request);

function newEndpoint(server: string) {
  const { protocol, host: authority, hostname, port, pathname } = new URL(server);
  const hasTls = protocol === "https:";
  const module = builtin<HttpModule>(hasTls ? "node:https" : "node:http")!;
  const agent = new module.Agent({ keepAlive: true, timeout: IDLE_MS });
  const host = hostname.replace(/^\[|]$/g, "");
  return { module, agent, hasTls, authority, host, port, prefix: pathname.replace(/\/$/, "") };
}

/** All clients share the connections to a server. Idle ones do not keep the process alive. */
const endpoints = new Map<string, ReturnType<typeof newEndpoint>>();

export function dropIdleConnections(server: string): void {
  for (const socket of Object.values(endpoints.get(server)?.agent.freeSockets ?? {}).flat()) socket.destroy();
}

/** Nodes do not compress their responses, but a proxy may. */
function decompressed(incoming: Incoming): Readable {
  if (!/^(x-)?gzip$/i.test(incoming.headers["content-encoding"] ?? "")) return incoming;
  return incoming.pipe(builtin<{ createGunzip(): Readable }>("node:zlib")!.createGunzip());
}

/** A Transport. Without `onReceived`, it watches the time itself. It never repeats a request or follows a redirect. */
export function sendWithNodeHttp(request: HttpRequest, onReceived?: () => void): Promise<HttpResponse> {
  const { server, method, body, timeoutMs, waitMs } = request;
  if (!endpoints.has(server)) endpoints.set(server, newEndpoint(server));
  const { module, agent, hasTls, authority, host, port, prefix } = endpoints.get(server)!;
  // Node writes a list of headers directly, but would copy an object into a table first.
  const headers = ["Host", authority, "User-Agent", "node", "Accept-Encoding", "gzip"];
  for (const [name, value] of Object.entries(request.headers)) headers.push(name, value);
  if (body !== undefined) headers.push("Content-Length", String(byteLength(body)));

  return new Promise((resolve, reject) => {
    const timeout = onReceived ? 0 : timeoutMs + waitMs;
    const [path, maxHeaderSize] = [prefix + request.target, HEADER_BYTES_MAX];
    const outgoing = module.request({ agent, host, port, method, path, headers, timeout, maxHeaderSize });
    let unwatch = () => {};
    const fail = (error: unknown) => {
      unwatch();
      reject(error);
      outgoing.destroy();
    };
    let isConnecting = false;
    if (!outgoing.reusedSocket) {
      outgoing.on("socket", (socket: Emitter & { connecting: boolean }) => {
        isConnecting = socket.connecting;
        if (isConnecting) socket.setTimeout(request.isHasty ? Math.min(timeoutMs, HASTY_CONNECT_MS) : timeoutMs);
        socket.on(hasTls ? "secureConnect" : "connect", () => {
          isConnecting = false;
          socket.setTimeout(timeout);
        });
      });
    }
    outgoing.on("error", fail);
    outgoing.on("timeout", () => {
      fail(Object.assign(new Error("no answer in time"), isConnecting && { code: "CONNECT_TIMEOUT" }));
    });
    outgoing.on("response", (incoming: Incoming) => {
      if (waitMs > 0 && !onReceived) incoming.setTimeout(timeoutMs);
      onReceived?.();
      let text = "";
      const content = decompressed(incoming);
      content.setEncoding("utf8");
      content.on("data", (piece: string) => ((text += piece), onReceived?.()));
      for (const source of [incoming, content]) source.on("error", fail);
      content.on("end", () => {
        unwatch();
        const get = (name: string) => incoming.headers[name.toLowerCase()] ?? null;
        resolve({ status: incoming.statusCode, headers: { get, has: (name) => get(name) !== null }, text });
      });
    });
    outgoing.end(body);
    unwatch = onAbort(request.signal, () => fail(request.signal!.reason));
  });
}
