// Cuts JSON into pieces of its own text. JSON.parse would round long numbers, reorder names and drop repeated ones.

/** The name keeps its quotes; in an array it is empty. */
export type Member = [name: string, text: string];

export const isContainer = (text: string) => text[0] === "{" || text[0] === "[";

/** The members of an object or array. Of a text that was cut off, as many as have begun. */
export function members(text: string) {
  const found: Member[] = [];
  let [depth, start, name] = [0, 1, ""];
  function endAt(i: number) {
    const value = text.slice(start, i).trim();
    if (value) found.push([name, value]);
    [start, name] = [i + 1, ""];
  }
  for (let i = 0; i < text.length; i++) {
    const c = text[i];
    if (c === '"') for (i++; i < text.length && text[i] !== '"';) i += text[i] === "\\" ? 2 : 1;
    else if (c === "{" || c === "[") depth++;
    else if (c === "}" || c === "]" ? --depth === 0 : c === "," && depth === 1) endAt(i);
    else if (c === ":" && depth === 1) [name, start] = [text.slice(start, i).trim(), i + 1];
  }
  endAt(text.length);
  return found;
}

/** A string without quotes and escapes; anything else as it is. */
export function bare(text: string): string {
  if (text[0] !== '"' || text === '""') return text;
  try {
    return JSON.parse(text);
  } catch {
    return text.slice(1); // it was cut off
  }
}

export const partsOf = (line: string): Partial<Record<string, string>> =>
  Object.fromEntries(members(line).map(([name, text]) => [bare(name), text]));

/** For one line of a list: {"a":{"b":"c"}} becomes [["a.b", "c"]]. */
export function fields(text: string, path: string[] = []): Member[] {
  const inner = text[0] === "{" && path.length < 3 ? members(text) : [];
  return inner.length
    ? inner.flatMap(([name, value]) => fields(value, [...path, bare(name)]))
    : [[path.join("."), bare(text)]];
}
