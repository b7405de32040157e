// The records of a stream, a folder or a topic: the tools, the list, and the selected record beside it.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { about, count, counted } from "../format";
import { useAction, useField, useKeys } from "../hooks";
import { Wrong } from "../parts";
import { change, route, visit, visits } from "../route";
import { DownloadState, useDownload } from "./download";
import { RecordList } from "./list";
import { RecordPanel } from "./record";
import { RATE_MAX, Records, ROWS_MAX } from "./records";
import { SearchBar, SearchHint } from "./searched";
import { locate, type Source } from "./source";

type Props = { source: Source; records: Records };

/** The parameter of the URL that names the selected record. */
const unitOf = (source: Source) => (source.stream ? "offset" : "position");

export function selectedIn(source: Source) {
  const text = route.value.query[unitOf(source)] ?? "";
  return /^\d+$/.test(text) ? +text : undefined;
}

function Tools({ source, records, choice }: Props & { choice?: ComponentChildren }) {
  const { filter = "" } = route.value.query;
  const [typed, bound] = useField();
  const field = useRef<HTMLInputElement>(null);
  const download = useDownload(source, filter);
  const jump = useAction(async () => {
    visit({ [unitOf(source)]: await locate(source, typed) });
    document.querySelector<HTMLElement>(".records")?.focus();
  });
  const following = records.following.value;
  const fresh = source.stream ? source.stream.next_offset - records.pausedAt : 0;
  function follow() {
    change({ [unitOf(source)]: undefined });
    records.follow();
  }
  useKeys({ t: () => field.current!.select(), f: follow });
  return (
    <>
      <div class="tools">
        {choice}
        <form onSubmit={jump.run}>
          <input
            ref={field}
            aria-label="Go to"
            placeholder={`Go to ${source.stream ? "offset, " : ""}time or −100`}
            {...bound}
          />
        </form>
        <input
          type="search"
          aria-label="Show only records that contain"
          placeholder={`Search ${choice ? "all partitions " : ""}for text, or key=… header.NAME=… value.FIELD=… value.LIST[]=… value*=…`}
          autocapitalize="off"
          value={filter}
          onInput={(event) => change({ filter: event.currentTarget.value })}
        />
        <button class="save" onClick={download.progress ? download.cancel : download.start}>
          {download.progress ? "Cancel download" : filter ? "Download matches" : "Download all"}
        </button>
        <button class="follow" aria-pressed={following} onClick={following ? () => records.unfollow() : follow}>
          {following ? "Following the end" : fresh > 0 ? `Resume (${count(fresh)} new)` : "Follow the end"}
        </button>
      </div>
      <Wrong problem={jump.problem} />
      <DownloadState download={download} source={source} text={filter} />
    </>
  );
}

function Searched({ source: { stream, lowest }, records, text }: Props & { text: string }) {
  const { rows, from, to } = records.view.value;
  const { stopped, following, warning } = records;
  const next = stream?.next_offset ?? records.end;
  const total = (following.value ? to : next) - lowest;
  const goesOn = to - from < total;
  // Positions count the records of other streams too.
  const extent = stream
    ? `${count(to - from)} of ${about(stream)}${counted(next - lowest, stream.compacted_offset ? "offset" : "record")}`
    : goesOn
      ? `${Math.floor((100 * (to - from)) / total)} % of the log`
      : "all records";
  return (
    <>
      <SearchBar done={to - from} total={total} />
      Searched {extent}, {count(rows.length)} found.{" "}
      {goesOn &&
        (rows.length >= ROWS_MAX / 2 && !stopped.value ? (
          "Scroll for more."
        ) : (
          <button class="link" onClick={() => (stopped.value = !stopped.value)}>
            {stopped.value ? "Continue search" : "Stop"}
          </button>
        ))}
      <SearchHint text={text} total={next - lowest} found={rows.length} isOver={!goesOn} warning={warning.value} />
    </>
  );
}

function Progress({ source, records, invitation }: Props & { invitation?: ComponentChildren }) {
  const { rows, from, to } = records.view.value;
  const { stream, lowest } = source;
  const { filter } = route.value.query;
  const isEmpty = stream ? stream.next_offset === lowest : !filter && !rows.length && !from && to >= records.end;
  if (records.problem.value?.status) return <span class="wrong">{records.problem.value.detail}</span>;
  if (stream?.closed && (isEmpty || !filter)) return <>This stream is closed. It accepts no more records.</>;
  if (isEmpty)
    return (
      <>
        {lowest ? "All records were trimmed. New ones" : "No records yet. They"} will appear here. {invitation}
      </>
    );
  if (filter) return <Searched source={source} records={records} text={filter} />;
  if (!records.following.value) return <>Paused.</>;
  if (records.skipped.value) return <>Records arrive quickly: only the newest are shown.</>;
  if (stream && records.rate > RATE_MAX)
    return <>{count(records.rate)} records per second: only the newest are shown.</>;
  return <>{stream ? "End of the stream. " : ""}New records appear here.</>;
}

type Extras = {
  /** Of a partition. */
  choice?: ComponentChildren;
  /** To append the first record. */
  invitation?: ComponentChildren;
  /** Takes the place of the selected record. It gets the stream with its newest end. */
  form?: (known: Source) => ComponentChildren;
};

export function RecordsView({ source: given, choice, invitation, form }: { source: Source } & Extras) {
  const { filter = "", panel } = route.value.query;
  const selected = selectedIn(given);
  const records = useMemo(() => new Records(given), [given.name]);
  // `records.end` changes with the view.
  const end = Math.max(records.view.value.to, records.end, given.stream?.next_offset ?? 0);
  const source = { ...given, stream: given.stream && { ...given.stream, next_offset: end } };
  const trimming = panel === "trim" && !!source.stream;
  useLayoutEffect(() => records.update(given), [records, given.stream, given.end]);
  useLayoutEffect(() => {
    records.filter(filter);
    if (selected !== undefined) records.show(selected);
    if (trimming) records.unfollow();
  }, [records, filter, selected, trimming, visits.value, selected !== undefined && selected < end]);
  useLayoutEffect(() => records.start(), [records]);
  // A stray click must not throw away a half-written record.
  const select = (place: number) =>
    change({ [unitOf(source)]: place, panel: trimming || panel === "append" ? panel : undefined });
  const close = () => change({ [unitOf(source)]: undefined });
  return (
    <>
      <Tools source={source} records={records} choice={choice} />
      <div class="split">
        <div class={trimming ? "list trimming" : "list"}>
          <RecordList
            key={source.name}
            source={source}
            records={records}
            selected={selected}
            trimming={trimming}
            select={select}
          />
          <p class="progress">
            <Progress source={source} records={records} invitation={invitation} />
          </p>
        </div>
        {form?.(source) ?? (selected !== undefined && <RecordPanel source={source} place={selected} close={close} />)}
      </div>
    </>
  );
}
