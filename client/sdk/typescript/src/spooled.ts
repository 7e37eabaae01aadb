// What an application sees of the spool. The spool itself needs Node, and is in spool/.
import { Submitted } from "./client.js";
import { MusterError } from "./errors.js";
import { state } from "./state.js";

export interface SpoolStatus {
  files: number;
  bytes: number;
  oldestAgeS: number;
  /** The number of files in refused/. */
  refused: number;
}

function throwSpooled(): never {
  const advice = "submit it with `spool: false` where you need one";
  throw new MusterError("spooled", `the job is safe in the spool, but has no ID yet; ${advice}`);
}

// The getters are inherited and not enumerable, so printing or copying a handle calls none.
const WITHOUT_ID = Object.create(Submitted.prototype, {
  id: { get: throwSpooled },
  watchToken: { get: throwSpooled },
  batchWatchToken: { get: throwSpooled },
});
// As a field, `spooled` would show in the JSON of every stored job.
Object.defineProperty(Submitted.prototype, "spooled", { value: false, writable: true });

export function spooledHandle(idempotencyKey: string): Submitted {
  return Object.setPrototypeOf({ idempotencyKey, duplicate: false, spooled: true }, WITHOUT_ID);
}

/** Counts the files that wait in the spool, for a health check. */
export async function spoolStatus(): Promise<SpoolStatus> {
  return state.spool?.()?.status() ?? { files: 0, bytes: 0, oldestAgeS: 0, refused: 0 };
}
