// Reads what still matters in BullMQ's `connection`: the wait options, and the queue's database.
import { invalidError } from "../errors.js";
import { state, timeoutMs } from "../state.js";
import { warnOnce } from "./errors.js";

/** The options of ioredis or node-redis. */
export interface RedisOptions {
  url?: string;
  host?: string;
  port?: number | string;
  path?: string;
  db?: number | string;
  database?: number;
  enableOfflineQueue?: boolean;
  disableOfflineQueue?: boolean;
  maxRetriesPerRequest?: number | null;
  commandTimeout?: number;
}

interface Address {
  server: string;
  db: number;
}

/** ioredis retries 20 times by default. With BullMQ's growing pauses, that takes some minutes. */
const DEFAULT_RETRIES = 20;
const DEFAULT_WAIT_MS = 5 * 60_000;
const FIRST_PAUSE_MS = 1000;
const DEFAULT_PORT = 6379;
const ADDRESSES_MAX = 10_000;

/** By queue name, the first address that this process has used. */
const addresses = new Map<string, Address>();

/** A connection is a client, a cluster client, or the options for one. */
export function redisOptionsOf(connection: unknown): RedisOptions {
  const options = Object(connection).options ?? connection;
  return { ...options?.redisOptions, ...options };
}

/** Returns how long a call waits for an outage to end. */
export function offlineWaitMs(options: RedisOptions): number {
  const { maxRetriesPerRequest: retries = DEFAULT_RETRIES } = options;
  if (options.enableOfflineQueue === false || options.disableOfflineQueue) return 0;
  if (state.config.timeout) return timeoutMs();
  if (retries === null) return Infinity;
  if (retries < DEFAULT_RETRIES) return retries * FIRST_PAUSE_MS;
  return DEFAULT_WAIT_MS;
}

function parseRedisUrl(url = ""): URL | undefined {
  const isValid = /^rediss?:/.test(url) && URL.canParse(url);
  return isValid ? new URL(url) : undefined;
}

function addressOf(options: RedisOptions): Address {
  const url = parseRedisUrl(options.url);

  const host = url?.hostname || options.host || "localhost";
  const canonicalHost = host.replace(/^127\.0\.0\.1$/, "localhost");
  const port = url?.port || options.port || DEFAULT_PORT;
  const server = options.path || `${canonicalHost}:${port}`;

  const dbInUrl = url?.pathname.slice(1) || url?.searchParams.get("db");
  const db = dbInUrl || options.db || options.database;
  return { server, db: Number(db) || 0 };
}

/** Queues that only their connections keep apart would be merged. Two hosts may be two names for
 * the same server, so they only get a warning. */
export function checkSameDatabase(queue: string, options: RedisOptions): void {
  const address = addressOf(options);
  const first = addresses.get(queue) ?? address;
  if (addresses.size < ADDRESSES_MAX) addresses.set(queue, first);

  const advice =
    "but muster treats them as a single queue. If they should be separate, give each its own " +
    "prefix; otherwise, use the same connection options everywhere.";
  if (first.db !== address.db) {
    const databases = `${first.db} and ${address.db}`;
    throw invalidError(
      `queues named "${queue}" are configured in Redis databases ${databases}, ${advice}`,
    );
  }
  if (first.server !== address.server) {
    const servers = `${first.server} and ${address.server}`;
    warnOnce(
      `hosts ${queue}`,
      `queues named "${queue}" are configured on Redis servers ${servers}, ${advice}`,
    );
  }
}
