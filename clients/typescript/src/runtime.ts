// What the library uses of Node.js. It is found at run time, so that bundlers for browsers see no import.

interface NodeProcess {
  versions?: { node?: string };
  getBuiltinModule?(name: string): unknown;
}
const host = globalThis as { process?: NodeProcess };

/** One of Node's modules, or undefined outside Node. */
export function builtin<T>(name: string): T | undefined {
  return host.process?.versions?.node ? (host.process.getBuiltinModule?.(name) as T | undefined) : undefined;
}

/** Returns `test`, but runs it again only when its argument changes. */
export function cached<T>(test: (value: T) => boolean): (value: T) => boolean {
  let last: { value: T; result: boolean } | undefined;
  return (value) => {
    if (!last || last.value !== value) last = { value, result: test(value) };
    return last.result;
  };
}

/**
 * Tells one of Node's functions from a replacement by a part of its source. Saving the original would not do,
 * because frameworks and mocks often load first. If Node changes that source, the library only gets slower.
 */
export function hasSource(part: string): (value: unknown) => boolean {
  return cached((value) => typeof value === "function" && Function.prototype.toString.call(value).includes(part));
}

/** The size of a text in UTF-8. */
export const byteLength: (text: string) => number =
  builtin<{ Buffer: { byteLength(text: string): number } }>("node:buffer")?.Buffer.byteLength ??
  ((text) => (/[\u0080-\uffff]/.test(text) ? new TextEncoder().encode(text).length : text.length));
