// Every view has a URL: /ui/#/path?query.
import { signal } from "@preact/signals";

export type Query = Record<string, string | string[] | number | undefined>;

function parse() {
  const [path, query] = location.hash.slice(1).split("?");
  return {
    path: path || "/",
    query: Object.fromEntries(new URLSearchParams(query)) as Partial<Record<string, string>>,
  };
}

export const route = signal(parse());
addEventListener("hashchange", () => (route.value = parse()));

export function withQuery(path: string, query: Query) {
  const parts = Object.entries(query)
    .flatMap(([name, given]) => [given].flat().map((value) => [name, value]))
    .filter(([, value]) => value !== undefined && value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(value!).replaceAll("%2F", "/")}`);
  return parts.length ? `${path}?${parts.join("&")}` : path;
}

export const go = (hash: string) => void (location.hash = hash);

/** Changes the query of this page, without a new entry in the history. */
export function change(query: Query) {
  const now = parse();
  location.replace(withQuery(`#${now.path}`, { ...now.query, ...query }));
  route.value = parse();
}

/** Counts the calls of visit(). */
export const visits = signal(0);

/** Selects a record and scrolls to it, even if the URL names it already. */
export function visit(query: Query) {
  change(query);
  visits.value++;
}
