// Keeps tests away from the real cluster.
//
// An application often makes its client on import, before a test has started its node. So a client that
// was given no servers moves to a node of startDevNode() while CAIRN_SERVER names that node.
import { type Answer, type Call, Link } from "./link.js";
import { type ClientOptions, variable } from "./options.js";

export interface DevTarget {
  url: string;
  isRunning: boolean;
}

// Global, because a test can load this module twice: as both builds, or after jest.resetModules().
// A stopped node stays, so that a test which stops it sees an outage instead of the real cluster.
const TARGETS = Symbol.for("cairn-client.devTargets");
const shared = globalThis as { [TARGETS]?: Map<string, DevTarget> };

/** `address` is HOST:PORT. */
export function addTarget(address: string): DevTarget {
  const target = { url: `http://${address}`, isRunning: true };
  (shared[TARGETS] ??= new Map()).set(address, target);
  return target;
}

function activeTarget(): DevTarget | undefined {
  return shared[TARGETS]?.get(variable("CAIRN_SERVER")?.replace(/^http:\/\/|\/$/g, "") ?? "");
}

/** The link of a client that was given no servers. It passes each call to the link of one cluster. */
export class MovableLink extends Link {
  readonly #options: ClientOptions;
  readonly #own: Link;
  readonly #ofTargets = new Map<DevTarget, Link>();
  #hasWarned = false;

  constructor(options: ClientOptions) {
    super(options);
    this.#options = options;
    this.#own = new Link(options);
    // A client that a test makes has the settings that this test wants.
    const target = activeTarget();
    if (target) this.#ofTargets.set(target, this.#own);
  }

  override call<T>(call: Call): Promise<Answer<T>> {
    return this.pinned().call(call);
  }

  override pinned(): Link {
    if (!shared[TARGETS]) return this.#own;
    const target = activeTarget();
    if (target) {
      const link = this.#ofTargets.get(target) ?? new Link({ ...this.#options, servers: target.url, token: "" });
      this.#ofTargets.set(target, link);
      return link;
    }
    if (!this.#hasWarned && [...shared[TARGETS].values()].some((one) => one.isRunning)) {
      this.#hasWarned = true;
      const advice = "to move it, set process.env.CAIRN_SERVER to the node's url";
      console.warn(`cairn: a dev node is running, but this client uses another cluster: ${advice}`);
    }
    return this.#own;
  }
}
