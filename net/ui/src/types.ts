// What the page uses of the answers in net/openapi.json.

export type Member = Record<"id" | "state" | "role" | "http" | "peer" | "version" | "zone", string> & {
  standby?: boolean;
};
export type Cluster = {
  cluster_id: string | null;
  node: string;
  leader: string | null;
  cluster_version?: number | null;
  members: Member[];
};
/** `subject` is null without authentication. */
export type Identity = { subject: string | null; owner: boolean; expires: string | null; actions: string[] };
export type Finding = { topic: string; severity: "good" | "note" | "bad"; text: string; advice: string };
export type Explanation = {
  headline: string;
  leader: string | null;
  removed?: boolean;
  lagging?: string[];
  retention_ms?: number;
  findings: Finding[];
};
export type NodeEvent = Record<"id" | "time" | "node" | "kind" | "severity" | "text", string>;
export type Latency = { p50_us: number; p99_us: number };
export type Sample = {
  time: string;
  node: string;
  leader: string | null;
  term: number;
  next_position: number;
  records_per_second: number;
  resident_bytes: number;
  disk_free_bytes: number;
  latencies: Partial<Record<string, Latency>>;
  lag: Partial<Record<string, number>>;
};
export type Segment = Record<"base_position" | "next_position" | "bytes" | "live_bytes", number> & { sealed: boolean };
export type History = Record<"packs" | "bytes" | "cache_bytes" | "delay_ms", number> & {
  trouble: string | null;
  // Absent on a node of the previous release.
  writes?: boolean;
  taking_over?: boolean;
  unknown?: number;
  missing?: number;
};
export type Log = Record<"streams" | "next_position" | "bytes" | "live_bytes", number> & {
  leader: string | null;
  segments: Segment[];
  segment_count?: number;
  history?: History | null;
};
export type Stream = {
  stream: string;
  /** Absent on a node of the previous release. */
  stream_id?: number;
  lowest_offset: number;
  next_offset: number;
  bytes: number;
  /** Only if it is compacted: about how much of `bytes` is left. */
  live_bytes?: number;
  /** The oldest records are in the bucket, so lowest_offset and bytes are estimates. */
  estimated?: boolean;
  created: string | null;
  last_append: string | null;
  settings: Record<string, number> & { compact?: boolean };
  compacted_offset?: number;
  /** Only while a transaction is open. */
  stable_offset?: number;
  // Only for Durable Streams.
  /** Of the Kafka topic that starts with this stream, if it has several. */
  partitions?: number;
  content_type?: string;
  closed?: boolean;
  ttl_ms?: number;
  expires?: string;
};
export type StreamList = { groups?: string[]; streams: Stream[]; next?: string };
export type Cursors = { cursors: { name: string; offset: number }[] };
export type Receipt = { stream: string; offset: number; count: number; durable_on: number; replicas: number };
export type Election = { term: number; time: string; leader: string | null; cause: string; detail: string };
export type Actor = {
  id: number;
  kind: string;
  /** Both are absent on a node of an earlier release. */
  type?: string;
  purpose?: string;
  name: string;
  parent: number | null;
  state: string;
  mailbox: number;
  processed: number;
  restarts: number;
  busy_us?: number;
  events?: string[];
};
export type Step = { node: string; what: string; at_ns: number; took_ns: number; waited: boolean };
export type Trace = { headline: string; total_ns: number; steps: Step[] };
/** The answer to ?cluster=true. A node that did not answer has none of the fields. */
export type OfAll<T> = { nodes: ({ node: string } & Partial<T>)[] };
