// The options of a client, and what the environment adds to them.
import type { CairnError } from "./errors.js";

export interface ClientOptions {
  /**
   * The nodes to use, as URLs or HOST[:PORT]; a string may have several, with commas between them.
   * Default: CAIRN_SERVER, else the ports 8080 to 8083 of this machine; in a browser, the page's origin.
   */
  servers?: string | readonly string[] | undefined;
  /** A bearer token, or a function that is asked before each request. Default: CAIRN_TOKEN_FILE, else CAIRN_TOKEN. */
  token?: string | (() => string | Promise<string>) | undefined;
  /** A file with the token, which is read before each request. Only for Node.js. */
  tokenFile?: string | undefined;
  /** A call is repeated for this long after its first failure, if that is safe and may help. Default 30,000. */
  retryForMs?: number;
  /** An attempt fails after this long without progress. Default 15,000. */
  requestTimeoutMs?: number;
  /** Refuse a value that JSON would change, such as one with a Buffer or an Error in it. Default: warn once. */
  strictValues?: boolean;
  /** In Node.js, concurrent appends share requests, and so do a worker's acks. False sends each alone. Default true. */
  shareRequests?: boolean;
  /** Called before each retry. Default: one warning if no node has ever answered. */
  onRetry?: (error: CairnError) => void;
  /** Replaces the global fetch, for example to present a client certificate. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

export interface CallOptions {
  /** Ends the call with the signal's reason. A write that may be stored ends with the code `aborted` instead. */
  signal?: AbortSignal | undefined;
}

export interface QueryOptions extends CallOptions {
  /** Do not ask the leader first. This works without a quorum, but may miss the latest writes. */
  stale?: boolean;
}

// Found at run time, so that bundlers for browsers see no import of Node's modules.
interface NodeProcess {
  env: Record<string, string | undefined>;
  getBuiltinModule(name: "node:fs"): { readFileSync(path: string): Uint8Array };
}
const host = globalThis as unknown as { process?: NodeProcess; location?: { origin: string } };

/** `docker run --env-file`, `jq` and the `echo` of Windows keep the quotes around a value. */
const unquoted = (text: string) => text.trim().replace(/^(["'])(.*)\1$/, "$2");
export const variable = (name: string) => unquoted(host.process?.env?.[name] ?? "") || undefined;

function readToken(file: string): string {
  let bytes: Uint8Array;
  try {
    bytes = host.process!.getBuiltinModule("node:fs").readFileSync(file);
  } catch (error) {
    // Node's message for a directory does not name the path.
    const { message, code } = error as Error & { code?: string };
    const text = `cannot read tokenFile (CAIRN_TOKEN_FILE) ${file}: ${message}`;
    throw Object.assign(new Error(text, { cause: error }), { code });
  }
  // Windows PowerShell writes UTF-16. A token is ASCII, so UTF-16 and UTF-32 add only zeros and a byte order mark.
  const narrow = bytes.filter((byte) => byte !== 0);
  const hasMark = ["255,254", "254,255"].includes(narrow.subarray(0, 2).join());
  const token = unquoted(new TextDecoder().decode(narrow.subarray(hasMark ? 2 : 0)));
  if (!/^[!-~]*$/.test(token)) throw new TypeError(`${file}: expected one bearer token, in ASCII without spaces`);
  return token;
}

export function tokenOf(options: ClientOptions): ClientOptions["token"] {
  const file = options.tokenFile ?? variable("CAIRN_TOKEN_FILE");
  if (options.token !== undefined || !file) return options.token ?? variable("CAIRN_TOKEN");
  // While the file is being replaced, it may be missing or empty.
  let last = "";
  return () => {
    try {
      return (last = readToken(file) || last);
    } catch (error) {
      if (!last || (error as { code?: string }).code !== "ENOENT") throw error;
      return last;
    }
  };
}

/** Base URLs without a final slash; at least one. */
export function serversOf(options: ClientOptions): string[] {
  const local = [8080, 8081, 8082, 8083].map((port) => `127.0.0.1:${port}`);
  const given = options.servers ?? variable("CAIRN_SERVER") ?? host.location?.origin ?? local;
  // Only an explicit http:// sends a token in plain text.
  const scheme = tokenOf(options) || variable("CAIRN_CA") || variable("CAIRN_CERT") ? "https" : "http";
  return (typeof given === "string" ? given : given.join()).split(",").map((part) => {
    const text = part.trim();
    const isUrl = text.includes("://");
    const found = /^(https?:\/\/)?([\w.-]+|\[[\da-f:.]+\])(:\d+)?(\/[^?#]*)?$/i.exec(text);
    const port = found?.[3] ?? (isUrl ? "" : ":8080");
    try {
      return new URL(`${found![1] ?? `${scheme}://`}${found![2]}${port}${found![4] ?? ""}`).href.replace(/\/+$/, "");
    } catch {
      throw new TypeError(`server "${text.replace(/[^/]*@/, "…@")}": expected http[s]://HOST[:PORT][/PATH]`);
    }
  });
}
