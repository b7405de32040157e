// What the text in the search field means, and how a stream is read backwards.

const START = String.raw`(?:key|header|value)(?:\.[^=]*)?[!^]?=`;
/** Of one step of a search by the node. Each examines up to 16 MiB. */
const READS_MAX = 4;

/** The node checks the conditions in `where`. The browser looks for `needle`, which is in lower case. */
export type Search = { where: string[]; needle: string };

export const searchOf = (text: string): Search =>
  new RegExp(`^\\s*${START}`).test(text)
    ? { where: text.trim().split(new RegExp(`\\s+(?=${START})`)), needle: "" }
    : { where: [], needle: text.toLowerCase() };

/** The condition that is probably meant by `id=7`, `"id": 7` or `id 7`. */
export function conditionLike(text: string) {
  const [, name, value] = /^"?([a-z_][\w.-]*)"?\s*[:=\s]\s*"?([^"]+)"?$/i.exec(text.trim()) ?? [];
  return name && `value.${name}=${value}`;
}

type Read<R> = (from: number, limit: number) => Promise<{ rows: R[]; next: number }>;

/** Reads go only forwards, so each step reads a range before the last one. Ranges grow where little is found. */
export class Backwards {
  /** The length of a range, in pages. */
  private stride = 1;

  constructor(private search: Search) {}

  /** The rows of [from, end), with `from` not below `lowest`. Undefined: the node does not have them yet. */
  async step<R extends { offset: number }>(lowest: number, end: number, pageRecords: number, read: Read<R>) {
    const byNode = this.search.where.length > 0;
    const from = Math.max(lowest, end - this.stride * pageRecords);
    const rows: R[] = [];
    for (let at = from, reads = 1; at < end; reads++) {
      const page = await read(at, Math.min(end - at, pageRecords));
      if (page.next <= at) return undefined;
      rows.push(...page.rows.filter((one) => one.offset < end));
      at = page.next;
      // A long step that has met many records is taken again, shorter.
      if (this.stride > 1 && at < end && (!byNode || reads === READS_MAX || rows.length >= pageRecords)) {
        this.stride /= 2;
        return { rows: [], from: end };
      }
      const sparse = byNode ? reads === 1 && rows.length < pageRecords / 4 : !rows.length;
      if (sparse && (this.search.needle ? at > end : at >= end)) this.stride *= 2;
    }
    return { rows, from };
  }
}
