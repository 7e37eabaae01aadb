// Where a submit enters the transport: its jobs become entries, which go to an outbox or the spool.
import type { NewJobs, Outcome } from "../backend.js";
import { SubmitError } from "../errors.js";
import { encode } from "../json.js";
import { type CheckedOptions, OPTIONS } from "../options.js";
import { state } from "../state.js";
import { type Entry, generateKey } from "./entry.js";
import { sendDirectly } from "./outbox.js";

const GROUPING = ["groupKey", "uniqueKey", "batch", "after"] as const;

export function idempotencyKeyOf({ options, many }: NewJobs, index: number): string | undefined {
  if (options.idempotencyKey === undefined) return undefined;
  return `${options.idempotencyKey}${many ? `/${index + 1}` : ""}`;
}

function encodeOptions(options: CheckedOptions): string {
  let json = "";
  for (const [name, value] of Object.entries(options))
    if (name !== "idempotencyKey")
      json += `,"${OPTIONS[name as keyof CheckedOptions][0]}":${encode(value, name)}`;
  return json;
}

/** Resolves when each job has its outcome. */
export function submitOverHttp(jobs: NewJobs): Promise<Outcome[]> {
  const head = `{"kind":"${jobs.definition.kind}"${encodeOptions(jobs.options)}`;
  const tails = jobs.keys?.map(encodeOptions); // if one is refused, no job is sent
  const options = { ...jobs.options, ...jobs.keys?.[0] };
  const grouped = GROUPING.some((name) => String(options[name] ?? ""));
  const isInHandler = Boolean(state.runningJob?.());
  // No submit of a worker spools, since a callback of a handler can lose its context.
  const spool = !state.isWorkerProcess && !isInHandler && state.spool?.();
  return new Promise((resolve) => {
    const outcomes = new Array<Outcome>(jobs.args.length);
    let open = outcomes.length;
    if (!open) resolve(outcomes);
    const entries = jobs.args.map((args, i): Entry => {
      const own = idempotencyKeyOf(jobs, i);
      const key = own ?? generateKey();
      const quoted = own === undefined ? `"${key}"` : encode(own, "idempotencyKey");
      return {
        key,
        hasOwnKey: own !== undefined,
        line: `${head}${tails?.[i] ?? ""},"idempotency_key":${quoted},"args":${args}}`,
        mayExist: false,
        unique: "uniqueKey" in options,
        grouped,
        settled: false,
        settle(outcome) {
          this.settled = outcome instanceof SubmitError ? "failed" : "stored";
          outcomes[i] = outcome;
          if (--open === 0) resolve(outcomes);
        },
      };
    });
    // Their own keys last as long as their jobs, so they can share a request with temporary ones.
    if (jobs.inOrder) sendDirectly(entries, { temporary: true, patient: true, inOrder: true });
    else if (spool) spool.submit(jobs, entries);
    else sendDirectly(entries, { temporary: !options.idempotencyKey, patient: isInHandler });
  });
}
