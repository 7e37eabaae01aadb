/** The types of the answers of /v1, as far as the page uses them. openapi.json has all fields. */
type State = "scheduled" | "ready" | "running" | "completed" | "cancelled" | "expired" | "parked";

interface Finding {
  code: string;
  text: string;
  host?: string;
}

interface Progress {
  done?: number | null;
  total?: number | null;
  percent?: number | null;
  text?: string | null;
  at?: string;
  first_percent?: number | null;
  first_at?: string | null;
}

interface Attempt {
  attempt: number;
  worker: string | null;
  started_at: string | null;
  ended_at: string | null;
  outcome: string;
  code: string | null;
  message: string | null;
  log: string | null;
}

interface Step {
  name: string;
  type: "run" | "sleep" | "wait" | "call";
  state: "open" | "done" | "failed" | "timeout";
  origin: string;
  tries: number;
  started_at: string;
  ended_at: string | null;
  until: string | null;
  result: unknown;
  result_bytes: number;
  signals?: string[];
  error: { code: string; message: string | null } | null;
}

type ValueName = "args" | "result" | "checkpoint";

interface Job {
  id: string;
  kind: string;
  queue: string;
  state: State;
  priority: number;
  args: unknown;
  progress: Progress | null;
  checkpoint: unknown;
  created_at: string;
  run_at: string | null;
  started_at: string | null;
  finished_at: string | null;
  schedule: string | null;
  nominal_time: string | null;
  max_attempts: number;
  backoff: string;
  run_timeout: string;
  meta: string | null;
  stall: string | null;
  total_timeout: string | null;
  on_failure: string | null;
  discard_failed: boolean;
  handle_cancelled: boolean;
  retain_for: string | null;
  expires_at: string | null;
  failures: number;
  failures_uncounted?: true;
  losses: number;
  result: unknown;
  error: { code: string; message: string | null } | null;
  group_key: string | null;
  ordered: boolean;
  skip_parked: boolean;
  unique_key: string | null;
  unique_until: "started" | "ended" | null;
  debounce: string | null;
  debounce_max: string | null;
  batch: string | null;
  after: string[] | null;
  run_if: "completed" | "ended" | "failed" | null;
  blocked: boolean;
  waits: { reason: string; text: string; job?: string | null } | null;
  stopping: boolean;
  set_by: Record<string, string>;
  worker: string | null;
  attempts: Attempt[];
  /** Present only if the job has steps, and never in lists. */
  steps?: Step[];
  /** The values that are null because they are larger than the request's `preview`. */
  cut?: Partial<Record<ValueName, { bytes: number; start: unknown }>>;
}

interface Jobs {
  jobs: Job[];
  next: string | null;
  looked_to: string | null;
}

interface Member {
  id: string;
  kind: string;
  state: State;
}

interface Batch
  extends Record<
    | "members"
    | "pending"
    | "parked"
    | "completed"
    | "lost"
    | "waiters"
    | "results"
    | "results_dropped",
    number
  > {
  name: string;
  queue: string;
  state: "open" | "running" | "parked" | "failed" | "completed";
  cancelled: boolean;
  after: string[];
  created_at: string;
  sealed_at: string | null;
  ended_at: string | null;
  held_by?: Member[];
}

interface Times {
  p50: number;
  p95: number;
  p99: number;
}

interface Queue {
  queue: string;
  paused: boolean;
  /** Added by the page: paused at some shards only. */
  partly_paused?: boolean;
  ready: number;
  running: number;
  scheduled: number;
  parked: number;
  blocked: number;
  failing: number;
  oldest_ready_s: number;
  /** For how long the oldest job has been waiting only for a worker. */
  oldest_waiting_s: number;
  submitted_per_s: number;
  completed_per_s: number;
  failed_per_s: number;
  parked_per_s: number;
  parked_per_s_1m: number;
  submitted_per_s_1m: number;
  completed_per_s_1m: number;
  wait_ms: Times | null;
  run_ms: Times | null;
}

/** One kind in one queue. */
interface Kind {
  queue: string;
  kind: string;
  ready: number;
  running: number;
  scheduled: number;
  blocked: number;
  failing: number;
  parked: number;
  counting: boolean;
  omitted: number;
  submitted_per_s: number;
  completed_per_s: number;
  failed_per_s: number;
  busy_slots_1m: number;
  run_ms: Times | null;
}

interface WaitingKinds {
  queue: string;
  kinds: { kind: string; oldest_waiting_s: number; no_worker: boolean }[];
}

interface LimitSettings {
  concurrency: number | null;
  rate: string | null;
  burst: number | null;
  held_until: string | null;
  held_by: string | null;
}

interface Limit extends LimitSettings {
  queue: string | null;
  kind: string | null;
  group_key: string | null;
  each_group: boolean;
  max_waiting: number | null;
  used: number | null;
  /** Set by the page: how many brokers have it, if several do. */
  shards?: number;
}

interface JobGroup extends LimitSettings {
  queue: string;
  group_key: string;
  active: number;
  blocked: number;
  owner: string | null;
  own_limits: boolean;
}

interface Failing {
  kind: string;
  code: string;
  message: string | null;
  since: string;
  retry_at: string | null;
  status: "cannot_start" | "on_trial" | "set_aside";
}

interface Worker {
  name: string;
  session: string;
  state: "alive" | "suspect" | "draining";
  host: string;
  pid: number;
  version: string | null;
  commit: string | null;
  queues: string[];
  kinds: string[];
  slots: number;
  queue_slots: Record<string, number>;
  running: number;
  drained: boolean;
  jobs: string[];
  failing: Failing[];
}

interface Stats {
  time: string;
  version: string;
  commit: string;
  shard: number;
  epoch: number;
  host: string;
  uptime_s: number;
  /** With several brokers, a finding's `host` says which one reported it. */
  health: { healthy: boolean; reasons: Finding[]; warnings?: Finding[] };
  ready: number | null;
  running: number;
  scheduled: number | null;
  parked: number | null;
  failed: number;
  failing: number | null;
  workers: number;
  commits: number;
}

interface Run {
  nominal_time: string;
  verdict: "fired" | "skipped" | "missed" | "waiting";
  reason: string;
  job: string | null;
  job_state?: string | null;
  judged_at: string | null;
  first_time: string | null;
  count: number | null;
}

/** How many of a schedule's runs had each outcome on one day. */
interface CalendarDay {
  date: string;
  fired: number;
  completed: number;
  skipped: number;
  missed: number;
  waiting: number;
}

interface Calendar {
  timezone: string;
  schedules: { name: string; known_since: string; days: CalendarDay[]; due: string[] }[];
}

interface ScheduleTime {
  utc: string;
  local: string;
  dst: "gap" | "overlap" | null;
}

interface BackfillPreview {
  times: (ScheduleTime & { was: string | null })[];
  judged: number;
  forgotten: number;
  next: string | null;
}

interface BackfillDone {
  fired: number;
  known: number;
  skipped: number;
  waiting: number;
  next: string | null;
}

interface WorkersHistory {
  from: string;
  step_s: number;
  workers: {
    name: string;
    session: string;
    host: string;
    slots: number;
    running: (number | null)[];
    long: number[];
  }[];
  events: { time: string; topic: string; worker: string; text: string }[];
}

interface Schedule {
  name: string;
  source: string;
  paused: boolean;
  state: "active" | "paused" | "begins" | "ended" | "error";
  owed_since: string | null;
  waiting: string | null;
  runs: string[] | null;
  last: Run | null;
  missed: Run | null;
  next: ScheduleTime[];
  entry: {
    cron: string | null;
    every: string | null;
    timezone: string;
    kind: string;
    queue: string;
    group_key: string | null;
    meta?: string | null;
    description: string | null;
  } | null;
  error: string | null;
}

interface Order {
  time: string;
  who: string;
  user?: string;
  what: string;
  about: string;
  name: string | null;
  params: string | null;
  status: number;
}

interface Session {
  name: string;
  user?: string;
  hides_values?: true;
  role: "read" | "submit" | "operate";
  queues: string[];
  schedules: string[];
}

/** An event of /v1/events. */
interface FeedEvent {
  topic: string;
  time: string;
  worker?: string;
  code?: string;
  text?: string;
}

type Points = (number | null)[];
type Spans = { p50: Points; p95: Points };

interface Figures {
  ready?: Points;
  blocked?: Points;
  running?: Points;
  submitted_per_s?: Points;
  completed_per_s?: Points;
  failed_per_s?: Points;
  wait_ms?: Spans;
  run_ms?: Spans;
}

interface History {
  span: "1h" | "3d";
  begin: string;
  step_s: number;
  points: number;
  limit: number;
  queues?: (Figures & { queue: string })[];
  kinds?: (Figures & { queue: string; kind: string })[];
  others: Figures | null;
}
