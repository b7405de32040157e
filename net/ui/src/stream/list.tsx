// The list of records. Only the rows in view are in the page.
import { signal, type Signal } from "@preact/signals";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { clock, day } from "../format";
import { useKeys } from "../hooks";
import { Num } from "../parts";
import { visits } from "../route";
import { remembered } from "../settings";
import { fields } from "./json";
import type { Records } from "./records";
import type { Row, Source } from "./source";

const COLUMNS_MAX = 4;
const NEAR_ROWS = 40;
const measure = () => ({ phone: matchMedia("(max-width: 760px)").matches, height: innerHeight });
const viewport = signal(measure());
addEventListener("resize", () => (viewport.value = measure()));

/** Keeps the same record under the reader's eyes while rows come and go at both ends. */
function useScroll(records: Records, rowHeight: number, selected?: number) {
  const { rows, from, to } = records.view.value;
  const following = records.following.value;
  const box = useRef<HTMLDivElement>(null);
  const last = useRef({ rows, top: 0, rowHeight, revealed: -1, centred: false, visits: 0 }).current;
  const [first, setFirst] = useState(0);
  function look() {
    const { scrollTop, scrollHeight, clientHeight } = box.current!;
    const below = scrollHeight - scrollTop - clientHeight;
    records.near = { top: scrollTop < NEAR_ROWS * rowHeight, bottom: below < NEAR_ROWS * rowHeight };
    last.top = scrollTop;
    setFirst(Math.floor(scrollTop / rowHeight));
    return below;
  }
  function onScroll() {
    const moved = box.current!.scrollTop - last.top;
    if (moved) last.centred = false;
    if (look() > 2 && moved < 0) records.unfollow();
  }
  useLayoutEffect(() => {
    const list = box.current!;
    const indexOf = (place?: number) => rows.findIndex((one) => one.place === place);
    // A phone that is turned gets rows of another height.
    if (rowHeight !== last.rowHeight) {
      list.scrollTop = (last.top / last.rowHeight) * rowHeight;
      Object.assign(last, { top: list.scrollTop, rowHeight, revealed: -1 });
    }
    // The scroll event may come after the next records.
    if (rows.length >= last.rows.length && list.scrollTop < last.top) onScroll();
    const anchor = Math.floor(last.top / rowHeight);
    const moved = indexOf(last.rows[anchor]?.place);
    if (records.following.peek()) list.scrollTop = list.scrollHeight;
    else if (moved >= 0 && moved !== anchor) list.scrollTop = last.top + (moved - anchor) * rowHeight;
    if (last.visits !== visits.value) Object.assign(last, { visits: visits.value, revealed: -1 });
    // A search or a gap may leave the selected record out. Then the list goes to the next one, or else the last.
    const next = rows.findIndex((one) => one.place >= selected!);
    const isLoaded = selected !== undefined && from <= selected && selected < to;
    const y = (!isLoaded ? -1 : next < 0 ? rows.length - 1 : next) * rowHeight;
    if (y >= 0 && last.revealed !== selected) {
      const nearest = Math.min(y, Math.max(list.scrollTop, y + rowHeight - list.clientHeight));
      // After a jump it stays in the middle while its neighbours load.
      last.centred = rows !== last.rows || Math.abs(nearest - list.scrollTop) > 2 * rowHeight;
      list.scrollTop = nearest;
    }
    if (y >= 0 && last.centred) list.scrollTop = y - Math.floor(list.clientHeight / 2 / rowHeight) * rowHeight;
    if (y >= 0 || !rows.length || selected === undefined) last.revealed = y >= 0 ? selected! : -1;
    last.rows = rows;
    look();
  }, [rows, following, selected, visits.value, viewport.value]);
  return { box, first, onScroll };
}

export function Value({ row, shown, columns }: { row: Row; shown: string[]; columns?: Signal<string[]> }) {
  const all = useMemo(() => fields(row.text), [row]);
  function pin(event: Event, name: string) {
    if (!columns) return;
    event.stopPropagation();
    columns.value = [...shown, name].slice(-COLUMNS_MAX);
  }
  return (
    <>
      {all[0][0] &&
        shown.map((column) => (
          <span class="column">
            {all
              .filter(([name]) => name === column)
              .map(([, text]) => text)
              .join(" ")}
          </span>
        ))}
      <span class="value mono">
        {all
          .filter(([name]) => !shown.includes(name))
          .slice(0, 24)
          .map(([name, text]) => [
            name && (
              <u title={columns && "Show as a column"} onClick={(event) => pin(event, name)}>
                {name}
              </u>
            ),
            ` ${text.slice(0, 300)} `,
          ])}
      </span>
    </>
  );
}

/** What tells the streams of a prefix apart. */
const labelOf = (stream: string, prefix: string) =>
  prefix.endsWith("~") ? stream.slice(prefix.length) || "0" : stream.slice(prefix.lastIndexOf("/") + 1);

/** The column of those labels. It is as wide as the longest. */
function originOf({ name, stream }: Source, rows: Row[]) {
  if (stream) return undefined;
  const head = name.endsWith("~") ? "Partition" : "Stream";
  const longest = rows.reduce((most, one) => Math.max(most, labelOf(one.stream!, name).length), head.length);
  return { head, style: { width: `${longest * 8.5 + 12}px` } };
}

type Props = {
  source: Source;
  records: Records;
  selected?: number;
  trimming: boolean;
  select: (place: number) => void;
};

export function RecordList({ source, records, selected, trimming, select }: Props) {
  const { name } = source;

  const { rows } = records.view.value;
  const { phone, height } = viewport.value;
  const rowHeight = phone ? 52 : 28;
  const { box, first, onScroll } = useScroll(records, rowHeight, selected);
  const columns = useMemo(() => remembered<string[]>(`columns.${name}`, []), [name]);
  const shown = phone ? [] : columns.value;
  const start = Math.max(0, first - 5);
  const inView = rows.slice(start, first + Math.ceil(height / rowHeight));
  const origin = useMemo(() => originOf(source, rows), [rows]);
  const hasKeys = rows.some((one) => one.key);
  function step(by: number) {
    const at = rows.findIndex((one) => one.place === selected);
    const next = at >= 0 ? rows[at + by] : records.following.value ? rows.at(-1) : rows[first];
    if (next) select(next.place);
  }
  function onKeyDown(event: KeyboardEvent) {
    const by = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (by === undefined) return;
    event.preventDefault();
    step(by);
    if (!by) document.querySelector<HTMLElement>(".panel")?.focus();
  }
  useKeys({ j: () => step(1), k: () => step(-1) });
  const line = (row: Row, i: number) => (
    <div
      key={row.place}
      id={`record-${row.place}`}
      role="option"
      aria-selected={row.place === selected}
      onClick={() => select(row.place)}
      style={{ top: `${i * rowHeight}px` }}
      class={`row ${trimming && row.offset < (selected ?? 0) ? "goes" : ""} ${records.rate < 5 && Date.now() - (row.arrived ?? 0) < 1000 ? "new" : ""}`}
    >
      {origin && (
        <span class="origin" style={origin.style} title={row.stream}>
          {labelOf(row.stream!, name)}
        </span>
      )}
      <span class="offset">
        <Num n={row.offset} />
      </span>
      <time dateTime={row.time}>{clock(row.time)}</time>
      {hasKeys && <span class="key">{row.key}</span>}
      <Value row={row} shown={shown} columns={trimming || phone ? undefined : columns} />
      {i > 0 && day(row.time) !== day(rows[i - 1].time) && <b class="day">{day(row.time)}</b>}
    </div>
  );
  return (
    <>
      <Heads origin={origin} time={rows[first]?.time} hasKeys={hasKeys} shown={shown} columns={columns} />
      <div
        class="records"
        ref={box}
        role="listbox"
        aria-label="Records"
        tabIndex={0}
        onScroll={onScroll}
        onKeyDown={onKeyDown}
        aria-activedescendant={inView.some((one) => one.place === selected) ? `record-${selected}` : undefined}
      >
        <div style={{ height: `${rows.length * rowHeight}px` }}>{inView.map((row, i) => line(row, start + i))}</div>
      </div>
    </>
  );
}

const Heads = ({
  origin,
  time,
  hasKeys,
  shown,
  columns,
}: {
  origin: ReturnType<typeof originOf>;
  time?: string;
  hasKeys: boolean;
  shown: string[];
  columns: Signal<string[]>;
}) => (
  <div class="row heads">
    {origin && (
      <span class="origin" style={origin.style}>
        {origin.head}
      </span>
    )}
    <span class="offset">Offset</span>
    <span>{time ? day(time) : "Time"}</span>
    {hasKeys && <span class="key">Key</span>}
    {shown.map((name) => (
      <button
        class="column plain"
        title="Remove this column"
        onClick={() => (columns.value = shown.filter((one) => one !== name))}
      >
        {name} ×
      </button>
    ))}
    <span class="value wide-only">{shown.length ? "The rest of the value" : "Value"}</span>
  </div>
);
