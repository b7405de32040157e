// What the browser remembers.
import { signal } from "@preact/signals";

/** A signal that survives a reload, unless the browser forbids storage. */
export function remembered<T>(name: string, initial: T, where: "localStorage" | "sessionStorage" = "localStorage") {
  const kept = signal(initial);
  const key = `cairn.${name}`;
  try {
    kept.value = JSON.parse(window[where].getItem(key) ?? "null") ?? initial;
    kept.subscribe((value) =>
      value === initial ? window[where].removeItem(key) : window[where].setItem(key, JSON.stringify(value)),
    );
  } catch {
    // The setting then lasts as long as the page.
  }
  return kept;
}

export const utc = remembered("utc", false);
export const theme = remembered("theme", "");
export const letterKeys = remembered("keys", true);
export const token = remembered("token", "", "sessionStorage");
