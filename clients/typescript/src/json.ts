// JSON in which big integers stay exact. JSON.parse gives a reviver the source text only on recent
// runtimes, so such integers pass through the built-in functions as strings with a random mark.

/** 128 random bits in hex. crypto.randomUUID is missing on pages that are served without TLS. */
export function randomId(): string {
  const words = crypto.getRandomValues(new Uint32Array(4));
  return Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");
}

/** As JSON.parse, but an integer beyond Number.MAX_SAFE_INTEGER becomes a bigint. */
export function parse(text: string): unknown {
  const plain: unknown = JSON.parse(text); // also makes sure that only valid JSON is rewritten
  if (!/\d{16}/.test(text)) return plain;
  const mark = randomId();
  let inString = false;
  const marked = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') inString = !inString;
    const isBig = !inString && /^-?[1-9]\d{15,}$/.test(token) && !Number.isSafeInteger(Number(token));
    return isBig ? `"${mark}${token}"` : token;
  });
  if (marked.length === text.length) return plain;
  return JSON.parse(marked, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

function isLostInJson(value: unknown): boolean {
  const kinds = [Map, Set, Promise, ArrayBuffer, Blob];
  return typeof value === "object" && (ArrayBuffer.isView(value) || kinds.some((kind) => value instanceof kind));
}

/** As JSON.stringify, but writes a bigint, and throws a TypeError for what would turn into null or {}. */
export function stringify(whole: unknown): string {
  let mark = "";
  const raw = (digits: string) => (mark ||= randomId()) + digits;
  const text: string | undefined = JSON.stringify(whole, function (this: Record<string, unknown>, name, value) {
    // Not `value`: many programs define a BigInt.prototype.toJSON that makes a string.
    const given = this[name];
    if (typeof given === "bigint" || typeof value === "bigint")
      return raw(String(typeof given === "bigint" ? given : value));
    if (typeof value === "number" ? !Number.isFinite(value) : isLostInJson(value)) {
      const what = typeof value === "number" ? value : Object.prototype.toString.call(value);
      throw new TypeError(`JSON cannot hold ${what}${name && ` (in "${name}")`}`);
    }
    // With an exponent, a large number is not read back as a bigint.
    return Number.isInteger(value) && !Number.isSafeInteger(value) ? raw(value.toExponential()) : value;
  });
  if (text === undefined) throw new TypeError(`JSON cannot hold a value of the type ${typeof whole}`);
  return mark ? text.replace(new RegExp(`"${mark}([^"]+)"`, "g"), "$1") : text;
}

function renamed(value: unknown, rename: (name: string) => string, dates: string[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      rename(name),
      dates.includes(name) && typeof field === "string" ? new Date(field) : renamed(field, rename, dates),
    ]),
  );
}

const TIMES = ["timestamp", "created", "last_append", "expires", "due", "last_error_time"];

/** An object of the API, with names in camel case and times as dates. Not for arrays or users' values. */
export function fromApi<T>(value: unknown): T {
  return renamed(value, (name) => name.replace(/_(.)/g, (_, next: string) => next.toUpperCase()), TIMES) as T;
}

/** The reverse. Unknown names are kept, so that the node refuses a misspelt one. */
export function toApi(value: object): object {
  return renamed(value, (name) => name.replace(/[A-Z]/g, (capital) => `_${capital.toLowerCase()}`), []) as object;
}
