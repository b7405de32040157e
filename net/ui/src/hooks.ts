import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { get, pause, problemOf, type Problem } from "./api";
import { visible } from "./live";
import { letterKeys } from "./settings";

/** `before` came `seconds` earlier than `data`, for rates. A problem leaves the data in place. */
type Loaded<T> = { data?: T; before?: T; seconds: number; problem?: Problem; at: number; path?: string };

/** Loads `path`, if there is one, and again every `everyMs` while the tab is visible. */
export function useLoad<T>(
  path: string | undefined,
  everyMs = 0,
  load: (path: string, stop: AbortSignal) => Promise<T> = get,
) {
  const empty: Loaded<T> = { seconds: 0, at: 0, path };
  const [state, set] = useState(empty);
  const [round, setRound] = useState(0);
  const active = !everyMs || visible.value;
  const own = (loaded: Loaded<T>) => (loaded.path === path ? loaded : empty);
  useLayoutEffect(() => {
    const stop = new AbortController();
    (async () => {
      while (path && active && !stop.signal.aborted) {
        try {
          const data = await load(path, stop.signal);
          const at = performance.now();
          if (!stop.signal.aborted)
            set((old) => ({ data, before: own(old).data, seconds: (at - old.at) / 1000, at, path }));
          if (!everyMs) return;
        } catch (error) {
          const problem = problemOf(error);
          if (!stop.signal.aborted) set((old) => ({ ...own(old), problem }));
          if ([400, 401, 403, 410].includes(problem.status)) return;
        }
        await pause(everyMs || 1000);
      }
    })();
    return () => stop.abort();
  }, [path, round, active]);
  // `last` may belong to the previous path, so that a list need not flicker while one types.
  return { ...own(state), last: state.data, reload: () => setRound((n) => n + 1) };
}

/** Runs one piece of work at a time, and keeps its result or its problem. */
export function useAction<T>(work: () => Promise<T>) {
  const [state, set] = useState<{ busy?: boolean; result?: T; problem?: Problem }>({});
  function run(event?: Event) {
    event?.preventDefault();
    if (state.busy) return;
    set({ ...state, busy: true });
    work().then(
      (result) => set({ result }),
      (error) => set({ problem: problemOf(error) }),
    );
  }
  return { ...state, run };
}

let previousKey = "";
let stroke = "";
addEventListener(
  "keydown",
  ({ key, target, ctrlKey, metaKey, altKey }) => {
    const typing = target instanceof Element && target.matches("input, textarea, select");
    const ignored = ctrlKey || metaKey || altKey || (key !== "Escape" && (typing || !letterKeys.value));
    previousKey = stroke = ignored ? "" : previousKey === "g" ? `g ${key}` : key;
  },
  true,
);

/** Shortcuts such as "f" or "g o". Only Escape works in a field. */
export function useKeys(actions: Record<string, () => unknown>) {
  const current = useRef(actions);
  current.current = actions;
  useLayoutEffect(() => {
    function onKey(event: KeyboardEvent) {
      if (!current.current[stroke] || event.defaultPrevented || document.querySelector("dialog[open]")) return;
      event.preventDefault();
      current.current[stroke]();
    }
    addEventListener("keydown", onKey);
    return () => removeEventListener("keydown", onKey);
  }, []);
}

/** The text of a field, and the properties that bind the field to it. */
export function useField(initial = "") {
  const [value, set] = useState(initial);
  const onInput = (event: Event) => set((event.target as HTMLInputElement).value);
  return [value, { value, onInput }, set] as const;
}

/** `value`, but it changes at most every `ms`. */
export function useCalm<T>(value: T, ms: number) {
  const [calm, set] = useState({ value, at: 0 });
  useEffect(() => {
    if (value === calm.value) return;
    const timer = setTimeout(() => set({ value, at: Date.now() }), calm.at + ms - Date.now());
    return () => clearTimeout(timer);
  }, [value, calm]);
  return calm.value;
}
