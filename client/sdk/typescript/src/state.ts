// Settings and other state. It is kept on globalThis, because an application may load the package
// several times: as an ES module and as CommonJS, or once in each bundle. Higher layers plug
// themselves in here, so this file imports their types, but none of their code.
import type { FakeBackend } from "./backend.js";
import { parseDuration } from "./duration.js";
import { invalidError } from "./errors.js";
import type { Run } from "./handler.js";
import type { Hooks } from "./hooks.js";
import type { Duration } from "./info.js";
import { checkCount, checkSpoolMode, type SpoolMode } from "./options.js";
import type { Transport } from "./transport/http.js";
import type { Outage } from "./transport/outage.js";
import type { Spool } from "./transport/spool/spool.js";

export interface Config {
  /**
   * The address of `muster web`, or several that are tried in turn. Default: MUSTER_URL, or
   * http://127.0.0.1:7680.
   */
  url?: string | readonly string[] | undefined;
  /** Default: MUSTER_API_TOKEN, or else MUSTER_TOKEN. */
  token?: string | undefined;
  /** How long a call is retried while muster is away. Default: "10s"; at most "5m". */
  timeout?: Duration | undefined;
  /**
   * After a submit has reached no broker for a whole `timeout`, later ones make one short try.
   * Default: MUSTER_FAIL_FAST, or true.
   */
  failFast?: boolean | undefined;
  /** The folder for submits that muster cannot take. Default: MUSTER_SPOOL, or none. */
  spoolDir?: string | undefined;
  /** The default for the option `spool`. */
  spool?: SpoolMode | undefined;
  /** The limits of the folder. Defaults: 100,000 files and 1 GiB. */
  spoolMaxFiles?: number | undefined;
  spoolMaxBytes?: number | undefined;
  /** Code around submits and runs. The first hook is the outermost. */
  hooks?: readonly Hooks[] | undefined;
}

interface State {
  config: Config;
  transport?: Transport;
  fake?: FakeBackend | undefined;
  /** After `work()`: the job whose code is calling. */
  runningJob?: () => Run | undefined;
  /** The process only runs handlers, so every submit comes from one. */
  isWorkerProcess?: boolean;
  /** The number of times that a URL has failed, which selects the one in use. */
  failovers: number;
  outages?: Record<string, Outage>;
  /** In Node: returns the spool, if it has a folder, and starts it. */
  spool?: () => Spool | undefined;
}

const KEY: unique symbol = Symbol.for("muster.state.1");
const shared = globalThis as { [KEY]?: State };
shared[KEY] ??= { config: {}, failovers: 0 };
export const state: State = shared[KEY];

const SPOOL_LIMITS = ["spoolMaxFiles", "spoolMaxBytes"] as const;
const OUTAGE_SETTINGS = ["failFast", "spoolDir", "spool", ...SPOOL_LIMITS];
const SETTINGS = ["url", "token", "timeout", "hooks", ...OUTAGE_SETTINGS];
// Half of the time for which muster keeps a temporary key, so that no retry comes after it.
const TIMEOUT_MAX_MS = 5 * 60_000;

export function timeoutMs(config: Config = state.config): number {
  const ms = parseDuration(config.timeout ?? "10s", "timeout");
  if (ms > 0 && ms <= TIMEOUT_MAX_MS) return ms;
  throw invalidError(`timeout must be between 1ms and 5m, got "${config.timeout}"`);
}

/** Changes the given settings for the whole process. `undefined` restores the default. */
export function configure(config: Config): void {
  const unknown = Object.keys(config).find((name) => !SETTINGS.includes(name));
  if (unknown)
    throw invalidError(`unknown setting "${unknown}"; valid settings are ${SETTINGS.join(", ")}`);
  timeoutMs(config); // throws if the timeout is invalid
  if (typeof (config.failFast ?? true) !== "boolean")
    throw invalidError("failFast must be true or false");
  if (typeof (config.spoolDir ?? "") !== "string") throw invalidError("spoolDir must be a string");
  checkSpoolMode(config.spool, "spool");
  for (const name of SPOOL_LIMITS) checkCount(config[name] ?? 1, name);
  state.config = { ...state.config, ...config };
  state.spool?.();
}

/** Reads an environment variable. It is not cached, since the application may load .env later. */
export function readEnv(name: string): string | undefined {
  return globalThis.process?.env?.[name]?.trim() || undefined;
}
