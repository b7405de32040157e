// How numbers and times are written and read.
import { utc } from "./settings";

export const count = (n: number) => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ",");
export const counted = (n: number, noun: string) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const rate = (n: number) => (n > 0 && n < 10 ? n.toFixed(1) : count(n));
/** Goes before a number that comes from the lowest_offset or bytes of these streams. */
export const about = (...streams: { estimated?: boolean }[]) => (streams.some((one) => one.estimated) ? "about " : "");
/** The same for a count of offsets or bytes, which includes what compaction has removed. */
export const roughly = (...streams: { estimated?: boolean; compacted_offset?: number }[]) =>
  streams.some((one) => one.compacted_offset) ? "at most " : about(...streams);
export const listed = (names: string[]) => names.join(", ").replace(/, ([^,]*)$/, " and $1");
/** Spells out the characters of a name or note that are invisible, or would reorder the text around them. */
export const literal = (text: string) =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (one) => `\\u{${one.codePointAt(0)!.toString(16)}}`);
const threeDigits = (n: number) => n.toFixed(n < 9.995 ? 2 : n < 99.95 ? 1 : 0);

export type Units = Record<string, number>;
export const SIZES: Units = { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 };
export const TIMES: Units = { ms: 1, s: 1e3, min: 6e4, h: 36e5, d: 864e5 };

export function size(bytes: number) {
  if (bytes < 1000) return counted(bytes, "byte");
  const [name, unit] = Object.entries(SIZES).findLast(([, unit]) => bytes * 1.024 >= unit)!;
  return `${threeDigits(bytes / unit)} ${name}`;
}

export function duration(ms: number) {
  if (ms < 1) return `${Math.round(ms * 1000)} µs`;
  if (ms < 1e3) return `${threeDigits(ms)} ms`;
  if (ms < 6e4) return `${threeDigits(ms / 1e3)} s`;
  if (ms >= 2 * TIMES.d) return counted(Math.floor(ms / TIMES.d), "day");
  const [large, small] = ms < TIMES.h ? ["min", "s"] : ["h", "min"];
  const rest = Math.floor((ms % TIMES[large]) / TIMES[small]);
  return `${Math.floor(ms / TIMES[large])} ${large}${rest ? ` ${rest} ${small}` : ""}`;
}

export const age = (ms: number) => (ms < 6e4 ? `${Math.max(0, Math.round(ms / 1e3))} s` : duration(ms));

/** All times pass through here. The UTC fields of the result show the chosen zone. */
function zoned(time: string | number) {
  const date = new Date(time);
  return new Date(+date - (utc.value ? 0 : date.getTimezoneOffset() * 6e4));
}
export const clock = (time: string | number, length = 12) => zoned(time).toISOString().split("T")[1].slice(0, length);
export const day = (time: string | number) => zoned(time).toUTCString().slice(5, -13).replace(/^0/, "");
/** With the date, unless it is today. */
export const moment = (time: string | number, length = 8) =>
  (day(time) === day(Date.now()) ? "" : `${day(time)}, `) + clock(time, length);
let localZone: string;
export const zone = () => (utc.value ? "UTC" : (localZone ??= Intl.DateTimeFormat().resolvedOptions().timeZone));

/** Adapts a sentence of a node, which writes for terminals: in UTC and ASCII. */
export const told = (text: string) =>
  text
    .replace(/(\d{4}-\d\d-\d\d)[ T]([\d:.]+)(?: UTC|Z)|(?<=at )\d\d:\d\d:\d\d\.\d{3}/g, (all, date, time) =>
      date ? moment(`${date}T${time}Z`, time.length) : clock(`${new Date().toISOString().slice(0, 11)}${all}Z`),
    )
    .replace(/(\d) us\b/g, "$1 µs");

/** Reads "7 d" or "1.5GiB". NaN: something else, or the unit is missing. */
export function parseAmount(text: string, units: Units) {
  const [, number, name] =
    /^(\d+(?:\.\d+)?) *([a-z]*)$/.exec(
      text
        .trim()
        .toLowerCase()
        .replace(/,(?=\d{3})/g, ""),
    ) ?? [];
  const unit = Object.keys(units).find((one) => one.toLowerCase() === name?.replace(/^(d)ays?$|^(h)ours?$/, "$1$2"));
  return unit === undefined ? NaN : Math.round(+number * units[unit]);
}

/** The exact text for parseAmount(). */
export function amount(n: number, units: Units) {
  const [name, unit] = Object.entries(units).findLast(([, unit]) => n % unit === 0)!;
  return `${n / unit} ${name}`.trim();
}

/** Reads "14:32", "yesterday 9:00", "2026-12-17 9:00", RFC 3339 or an age. NaN: something else. */
export function parseTime(text: string) {
  if (/^\d{4}-.*T.*(Z|[+-]\d\d:\d\d)$/.test(text)) return Date.parse(text);
  const match = /^(today|yesterday|\d{4}-\d\d-\d\d)?[ t]*(?:(\d\d?)(:\d\d(?::[\d.]+)?))?$/.exec(text.toLowerCase());
  if (!match?.[0]) return Date.now() - parseAmount(text, TIMES);
  const [, word = "today", hour = "0", rest = ":00"] = match;
  const date = /\d/.test(word)
    ? word
    : zoned(Date.now() - (word === "today" ? 0 : TIMES.d))
        .toISOString()
        .slice(0, 10);
  return Date.parse(`${date}T${hour.padStart(2, "0")}${rest}${utc.value ? "Z" : ""}`);
}
