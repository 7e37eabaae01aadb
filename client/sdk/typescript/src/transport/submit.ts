// Where a submit enters the transport: its jobs become entries, which go to an outbox or the spool.
import type { NewJobs, Outcome } from "../backend.js";
import { SubmitError } from "../errors.js";
import { encode } from "../json.js";
import { type CheckedOptions, OPTIONS } from "../options.js";
import { state } from "../state.js";
import { type Entry, generateKey } from "./entry.js";
import { sendDirectly } from "./outbox.js";
import { utf8Length } from "../utf8.js";

const GROUPING = ["groupKey", "uniqueKey", "batch", "after"] as const;

export function idempotencyKeyOf({ options, many }: NewJobs, index: number): string | undefined {
  if (options.idempotencyKey === undefined) return undefined;
  const suffix = many ? `/${index + 1}` : "";
  return `${options.idempotencyKey}${suffix}`;
}

function encodeOptions(options: CheckedOptions): string {
  let json = "";
  for (const [name, value] of Object.entries(options)) {
    if (name === "idempotencyKey") continue;
    const [jsonName] = OPTIONS[name as keyof CheckedOptions];
    json += `,"${jsonName}":${encode(value, name)}`;
  }
  return json;
}

/** Resolves when each job has its outcome. */
export function submitOverHttp(jobs: NewJobs): Promise<Outcome[]> {
  const head = `{"kind":"${jobs.definition.kind}"${encodeOptions(jobs.options)}`;
  const keyOptions = jobs.keys?.map(encodeOptions); // if one is refused, no job is sent
  const options = { ...jobs.options, ...jobs.keys?.[0] };
  const grouped = GROUPING.some((name) => String(options[name] ?? "") !== "");
  const unique = "uniqueKey" in options;

  const isInHandler = Boolean(state.runningJob?.());
  // No submit of a worker spools, since a callback of a handler can lose its context.
  const maySpool = !state.isWorkerProcess && !isInHandler;
  const spool = maySpool ? state.spool?.() : undefined;

  return new Promise((resolve) => {
    const outcomes = new Array<Outcome>(jobs.args.length);
    let openCount = outcomes.length;
    if (openCount === 0) resolve(outcomes);

    const entries = jobs.args.map((args, i): Entry => {
      const ownKey = idempotencyKeyOf(jobs, i);
      const hasOwnKey = ownKey !== undefined;
      const key = ownKey ?? generateKey();
      const keyJson = hasOwnKey ? encode(key, "idempotencyKey") : `"${key}"`;
      const ownOptions = keyOptions?.[i] ?? "";
      const beforeArgs = `${head}${ownOptions},"idempotency_key":${keyJson},"args":`;
      return {
        key,
        hasOwnKey,
        line: `${beforeArgs}${args}}`,
        // Measuring the whole line would make V8 copy its parts into one string.
        bytes: utf8Length(beforeArgs) + utf8Length(args) + 1,
        mayExist: false,
        unique,
        grouped,
        settled: false,
        settle(outcome) {
          this.settled = outcome instanceof SubmitError ? "failed" : "stored";
          outcomes[i] = outcome;
          openCount--;
          if (openCount === 0) resolve(outcomes);
        },
      };
    });

    if (jobs.inOrder) {
      // Their own keys last as long as their jobs, so they can share a request with temporary ones.
      sendDirectly(entries, { temporary: true, patient: true, inOrder: true });
    } else if (spool) {
      spool.submit(jobs, entries);
    } else {
      sendDirectly(entries, { temporary: !options.idempotencyKey, patient: isInHandler });
    }
  });
}
