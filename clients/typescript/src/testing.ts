// For the tests of an application: a throwaway node, and the arguments of a handler.
import { Cairn } from "./client.js";
import { CairnError, checkFields } from "./errors.js";
import type { StreamRecord } from "./records.js";
import { addTarget } from "./routing.js";
import type { Delivery } from "./worker.js";

declare global {
  interface SymbolConstructor {
    readonly asyncDispose: unique symbol;
  }
}

export interface DevNodeOptions {
  /** The program. Default: the variable CAIRND, else cairnd in PATH. */
  cairnd?: string | undefined;
  /** Further flags for it. */
  flags?: readonly string[];
}

export interface DevNode {
  /** It ignores the CAIRN_ variables. */
  client: Cairn;
  /** While CAIRN_SERVER is this, all clients that were given no servers use the node, also those that exist already. */
  url: string;
  /** These three are HOST:PORT. */
  http: string;
  grpc: string;
  kafka: string;
  /** Resolves when the node and its files are gone. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

// Found at run time, so that bundlers for browsers see no import of Node's modules.
interface Handle {
  ref(): void;
  unref(): void;
  on(event: string, listener: (what: unknown) => void): void;
}
interface Child extends Handle {
  stdin: Handle;
  stdout: Handle;
  stderr: Handle;
  kill(signal?: string): void;
}
interface NodeProcess {
  env: Record<string, string | undefined>;
  getBuiltinModule(name: "node:child_process"): { spawn(program: string, words: string[], options: object): Child };
}

const START_MS_MAX = 60_000;
const STOP_MS_MAX = 30_000;

/**
 * Runs `cairnd --dev`, and resolves when it is ready. The node stops and removes its files at stop(), or
 * when this process ends, even by SIGKILL. It does not keep the process alive. Only for Node.js.
 */
export async function startDevNode(options: DevNodeOptions = {}): Promise<DevNode> {
  checkFields("options", options, ["cairnd", "flags"]);
  const { process } = globalThis as unknown as { process: NodeProcess };
  const program = options.cairnd || process.env.CAIRND || "cairnd";
  const words = ["--dev", "--until-stdin-closes", ...(options.flags ?? [])];
  // Detached, it survives a signal to our process group, and cleans up when the pipe ends.
  const { spawn } = process.getBuiltinModule("node:child_process");
  const child = spawn(program, words, { detached: true, env: process.env });
  const handles = [child, child.stdin, child.stdout, child.stderr];
  let [printed, said] = ["", ""];
  child.stderr.on("data", (piece) => (said = (said + String(piece)).slice(-2000)));
  const ended = new Promise<string>((resolve) => {
    const advice = "install Cairn's server, and put cairnd in PATH, or its path in the variable CAIRND";
    child.on("error", (error) => resolve(`cannot run the program "${program}" (${String(error)}): ${advice}`));
    child.on("close", () => resolve(`${program} --dev, which needs Cairn 0.15.0 or newer, has failed: ${said.trim()}`));
  });
  const stop = async () => {
    for (const handle of handles) handle.ref();
    child.kill();
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_MS_MAX);
    await ended;
    clearTimeout(timer);
  };
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    const line = await new Promise<string>((resolve, reject) => {
      const fail = (why: string) => reject(new CairnError("dev-node-failed", why));
      timer = setTimeout(() => fail(`${program} is not ready after ${START_MS_MAX} ms: ${said}`), START_MS_MAX);
      child.stdout.on("data", (piece) => (printed += String(piece)).includes("\n") && resolve(printed));
      void ended.then(fail);
    });
    const { http, grpc, kafka } = JSON.parse(line) as DevNode;
    for (const handle of handles) handle.unref();
    const target = addTarget(http);
    void ended.then(() => (target.isRunning = false));
    const { url } = target;
    const client = new Cairn({ servers: url, token: "" });
    return { client, url, http, grpc, kafka, stop, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

/** The arguments of a handler, to test it without a node: `handler(...makeJob({ total: 30 }, { attempt: 2 }))`. */
export function makeJob<T>(
  value: T,
  fields: Partial<Omit<StreamRecord<T>, "value"> & Delivery> = {},
): [StreamRecord<T>, Delivery] {
  const { attempt = 1, signal = new AbortController().signal, ...given } = fields;
  const record = { stream: "test", streamId: 1, offset: 0, timestamp: new Date(), headers: {}, ...given, value };
  return [record, { attempt, signal }];
}
