// Limits the requests of one kind that are on their way to one server, and so the connections that they need.
//
// Invariant: nobody waits while there is room.
import { now, onAbort } from "./waiting.js";

/** A request waits for a connection only behind its own kind. */
const ROOM = { append: 100, read: 100, other: 100, poll: 8 };
export type LaneName = keyof typeof ROOM;

interface Waiter {
  weight: number;
  since: number;
  patienceMs: number;
  settle(error?: Error): void;
}

/** Requests enter in their order. They wait as long as the server works, however long the queue is. */
export class Lane {
  /** A heavy request may overdraw it. */
  #room: number;
  #workedAt = 0;
  /** Oldest first. */
  readonly #waiting = new Set<Waiter>();
  /** A new iterator would first pass all deleted entries, which makes a long queue quadratic. */
  readonly #next = this.#waiting.values();

  constructor(room: number) {
    this.#room = room;
  }

  /**
   * Undefined if there is room at once. Resolves with false if the signal aborts first. Rejects if the requests ahead
   * only fail, so that all move on after one timeout, and not each after its own.
   */
  enter(weight: number, timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> | undefined {
    if (this.#room > 0) return void (this.#room -= weight);
    return new Promise((resolve, reject) => {
      let unwatch = () => {};
      const settle = (error?: Error) => (unwatch(), error ? reject(error) : resolve(true));
      const waiter = { weight, since: now(), patienceMs: timeoutMs / 2, settle };
      this.#waiting.add(waiter);
      unwatch = onAbort(signal, () => (this.#waiting.delete(waiter), resolve(false)));
    });
  }

  leave(weight: number, hasWorked: boolean): void {
    this.#room += weight;
    if (this.#waiting.size === 0) return;
    const moment = now();
    if (hasWorked) this.#workedAt = moment;
    while (this.#room > 0 && this.#waiting.size > 0) {
      const waiter = this.#next.next().value!;
      this.#waiting.delete(waiter);
      if (moment - Math.max(waiter.since, this.#workedAt) > waiter.patienceMs) {
        waiter.settle(Object.assign(new Error("no free connection in time"), { code: "CONNECT_TIMEOUT" }));
      } else {
        this.#room -= waiter.weight;
        waiter.settle();
      }
    }
  }
}

/** All clients share them, as they share the connections. */
const lanes = new Map<string, Partial<Record<LaneName, Lane>>>();

export function laneOf(server: string, name: LaneName): Lane {
  if (!lanes.has(server)) lanes.set(server, {});
  return (lanes.get(server)![name] ??= new Lane(ROOM[name]));
}
