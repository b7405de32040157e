// What the text in the search field means, and how records are read backwards.
import type { Problem } from "../api";
import { bare, fields, partsOf } from "./json";

const FIELD = String.raw`(?:key|header|value)(?:[.[][^=]*?)?`;
const START = `${FIELD}[!^*]?=`;
const QUOTED = `"[^"]*"|'[^']*'|“[^”]*”`;
const JOINT = String.raw`[\s,;]+(?:(?:AND|and|OR|or)\s+)?|\s*(?:&&|\|\|)\s*`;
/** A text without quotes may have spaces, so only the start of the next condition ends it. */
const CONDITION = new RegExp(`(${FIELD})([!^*]?=)(?:(${QUOTED})|(.*?))(?:$|(${JOINT})(?=${START}))`, "gsy");
/** Of one step of a search by the node. Each examines up to 16 MiB. */
const READS_MAX = 4;

/**
 * The node checks the conditions in `where`. The browser looks for `needle`, which is in lower case. With a `refusal`,
 * the node would combine the conditions in another way than the text says.
 */
export type Search = { where: string[]; needle: string; refusal?: Problem };

export function searchOf(text: string): Search {
  const where: string[] = [];
  // The fields of which any one condition must hold. All other conditions must hold together.
  const choices: (string | undefined)[] = [];
  let [joint, detail] = ["", ""];
  for (const [, field, sign, quoted, plain, next = ""] of text.trim().matchAll(CONDITION)) {
    where.push(field + sign + (plain ?? quoted.slice(1, -1)));
    // The whole value is compared as it is stored, and a JSON string is stored with its quotes.
    if (quoted && field === "value" && sign !== "*=") where.push(`value${sign}"${quoted.slice(1, -1)}"`);
    const choice = sign === "=" || sign === "^=" ? field.replace(/^header.*/, (all) => all.toLowerCase()) : undefined;
    if (/or|\|/i.test(joint) && !(choice && choice === choices.at(-1)))
      detail = "OR works only with = or ^= on one field, as in key=a OR key=b. Search for one side at a time.";
    if (/and|&/i.test(joint) && choice && choices.includes(choice))
      detail = `Conditions with = or ^= on ${field} are alternatives. Type OR for any of them, or use *= for all.`;
    choices.push(choice);
    joint = next;
  }
  const refusal = detail ? { status: 400, detail } : undefined;
  return { where, needle: where.length ? "" : text.toLowerCase(), refusal };
}

/** Whether a condition has `[]` or `*=`, or tests the whole value. */
export const hasNewForm = (condition: string) => /^[^=]*(\[\]|\*=)|^value[!^]?=/.test(condition);

/** Each word as a condition: `a=1 text` becomes `value.a=1 value*=text`. Undefined: that is no other search. */
export function wordsAsConditions(text: string) {
  const tight = text
    .replace(/\s*([!^*]?)==?\s*/g, "$1=")
    .replace(/(["\w]):\s+/g, "$1:")
    // As other tools write it: `(a=1)`, `$.a=1`, `NOT a=1`, and `a=1,2` or `a=1 or 2`.
    .replace(/(?<=^|\s)\(([^()]*=[^()]*)\)(?=\s|$)/g, "$1")
    .replace(/(?<=^|\s)\$?\.(?=[\w.[\]-]+[!^*]?=)/g, "")
    .replace(/\bnot\s+([\w.[\]-]+)=/gi, "$1!=")
    .replace(/([\w.[\]-]+=)([\w.-]+(?:(?:,|\s+or\s+)[\w.-]+)+)(?=\s|$)/gi, (_, start: string, list: string) =>
      list
        .split(/,|\s+or\s+/i)
        .map((one) => start + one)
        .join(" OR "),
    );
  const words = tight.match(new RegExp(`(?:${QUOTED}|[^\\s,;&])+`, "g")) ?? [];
  const conditions = words
    .filter((word) => !/^and$/i.test(word))
    .map((word) => {
      const [, name, sign, value] = /^"?([\p{L}_][\p{L}\d_.[\]-]*)"?(:(?!\/)|[!^*]?=)(.*)/u.exec(word) ?? [];
      if (!name) return /^or$/i.test(word) ? "OR" : `value*=${word}`;
      const isField = /^(key$|header\.|value($|[.[]))/.test(name);
      return `${isField ? "" : "value."}${name}${sign === ":" ? "=" : sign}${value}`;
    })
    .join(" ");
  const [typed, meant] = [searchOf(text), searchOf(conditions)];
  if (meant.refusal || !meant.where.length || `${meant.where}` === `${typed.where}`) return undefined;
  return typed.needle && meant.where.length === 1 && conditions.startsWith("value*=") ? undefined : conditions;
}

/** The conditions that may be meant by a text. `id=7`, `"id": 7` and `id 7` look like a field. */
export function conditionsLike(text: string) {
  const [, name, value] = /^([a-z_][\w.[\]-]*)\s+([^"=:]+)$/i.exec(text.trim()) ?? [];
  const like = name ? `value.${name}=${value}` : wordsAsConditions(text);
  return [...(like ? [like] : []), `value*=${text.trim()}`];
}

/** Hides how a writer has spelled its JSON: escaped letters, and spaces after colons and commas. */
const folded = (text: string) =>
  text
    .replace(/\\(u[\da-fA-F]{4}|.)/g, (escape) => bare(`"${escape}"`))
    .replace(/(":|,)\s+/g, "$1")
    .toLowerCase();

/** Finds `needle`, which is in lower case, in a record as it is stored or as the list shows it. */
export function filterFor(needle: string) {
  const wanted = folded(needle);
  const has = (text = "") => text.toLowerCase().includes(needle) || folded(text).includes(wanted);
  const words = needle.match(/[\p{L}\p{N}]+/gu) ?? [];
  return (line: string) => {
    // Most records lack a word, and need not be taken apart.
    const all = line.toLowerCase() + (line.includes("\\") ? folded(line) : "");
    if (!words.every((word) => all.includes(word))) return false;
    const { key = "", headers, header_list, value = "" } = partsOf(line);
    return has(bare(key)) || has(headers) || has(header_list) || has(value) || has(fields(value).flat().join(" "));
  };
}

type Read<R> = (from: number, limit: number) => Promise<{ rows: R[]; next: number }>;

/** Reads go only forwards, so each step reads a range before the last one. Ranges grow where little is found. */
export class Backwards {
  /** The length of a range, in pages. */
  private stride = 1;

  /** `isPrefix`: the node leaves out the records of other streams. */
  constructor(
    private search: Search,
    private isPrefix: boolean,
  ) {}

  /** The rows of [from, end), with `from` not below `lowest`. Undefined: the node does not have them yet. */
  step<R extends { place: number }>(lowest: number, end: number, pageRecords: number, read: Read<R>) {
    const from = Math.max(lowest, end - this.stride * pageRecords);
    return this.range(from, end, pageRecords, read).catch((problem: Problem) => {
      if (problem.code !== "rolled-back") throw problem;
      // A recovery or a restore has skipped these positions.
      return this.range(problem.resume_position ?? 0, end, pageRecords, read);
    });
  }

  private async range<R extends { place: number }>(from: number, end: number, pageRecords: number, read: Read<R>) {
    const byNode = this.search.where.length > 0 || (this.isPrefix && !this.search.needle);
    const rows: R[] = [];
    for (let at = from, reads = 1; at < end; reads++) {
      const page = await read(at, Math.min(end - at, pageRecords));
      if (page.next <= at) return undefined;
      rows.push(...page.rows.filter((one) => one.place < end));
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
