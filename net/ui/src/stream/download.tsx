// Saves the records that a view matches as a file: all of them, or none.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { cluster, curl, problemOf, retired, type Problem } from "../api";
import { counted, size } from "../format";
import { Command, save } from "../parts";
import { searchOf } from "./search";
import { SearchBar } from "./searched";
import { PAGE_BYTES, pathOf, readLines, rowOf, type Source } from "./source";

/** The browser holds the whole file before it saves it. */
const FILE_BYTES_MAX = 64 * 2 ** 20;

type Progress = Record<"records" | "bytes" | "done" | "total", number>;
type State = { progress?: Progress; saved?: string; problem?: Problem };

/** Reads from the first record up to the end that the first page names. Throws unless it gets there. */
async function collect(source: Source, text: string, stop: AbortSignal, tell: (progress: Progress) => void) {
  const { where, needle, refusal } = searchOf(text);
  if (refusal) throw refusal;
  const parts: Blob[] = [];
  let [records, bytes] = [0, 0];
  for (let from: number | undefined, end = Infinity; (from ?? 0) < end;) {
    const page = await readLines(pathOf(source, { from, limit: 10_000, max_bytes: PAGE_BYTES, where }), stop, needle);
    if (from === undefined) end = page.end;
    else if (page.next <= from) throw new Error("The node does not have the other records yet. Try again.");
    const lines = page.next > end ? page.lines.filter((line) => rowOf(line).place < end) : page.lines;
    const part = new Blob(lines.length ? [lines.join("\n"), "\n"] : []);
    parts.push(part);
    [from, records, bytes] = [page.next, records + lines.length, bytes + part.size];
    if (bytes > FILE_BYTES_MAX)
      throw { status: 0, code: "too-large", detail: `These records are more than ${size(FILE_BYTES_MAX)}.` };
    tell({ records, bytes, done: from - source.lowest, total: end - source.lowest });
  }
  return { parts, records };
}

/** Another source or text ends the download. */
export function useDownload(source: Source, text: string) {
  const [state, set] = useState<State>({});
  const running = useRef<AbortController | undefined>(undefined);
  function cancel() {
    running.current?.abort();
    set({});
  }
  async function start() {
    cancel();
    const { signal } = (running.current = new AbortController());
    const tell = (next: State) => signal.aborted || set(next);
    tell({ progress: { records: 0, bytes: 0, done: 0, total: 1 } });
    try {
      const { parts, records } = await collect(source, text, signal, (progress) => tell({ progress }));
      signal.throwIfAborted();
      if (!records) throw new Error(text ? "No record matches." : "There are no records.");
      const name = `${source.name.replace(/[/~]$/, "").replace(/[/:~]/g, "-") || "log"}.ndjson`;
      save(parts, name);
      const doubt =
        cluster.peek()?.leader === null || retired.peek() ? " This node is cut off, so it may lack newer ones." : "";
      tell({ saved: `Saved ${counted(records, "record")} as ${name}.${doubt}` });
    } catch (error) {
      tell({ problem: problemOf(error) });
    }
  }
  useLayoutEffect(() => cancel, [source.name, text]);
  return { ...state, start, cancel };
}

type Props = { download: ReturnType<typeof useDownload>; source: Source; text: string };

export function DownloadState({ download: { progress, saved, problem }, source, text }: Props) {
  const { where, needle } = searchOf(text);
  const isLarge = problem?.code === "too-large";
  const call = { path: pathOf(source, { limit: "all", where }), headers: { Accept: "application/x-ndjson" } };
  return (
    <div class="download">
      {progress && (
        <p class="mute">
          <SearchBar {...progress} />
          Collected {counted(progress.records, "record")}, {size(progress.bytes)}.
        </p>
      )}
      <div role="status">{saved && <p>{saved}</p>}</div>
      {problem && (
        <p class="wrong" role="alert">
          Nothing was saved. {problem.detail}
          {isLarge && ` Narrow the search, or use this command${needle && ", which does not search for text"}:`}
        </p>
      )}
      {isLarge && <Command text={curl(call)} />}
    </div>
  );
}
