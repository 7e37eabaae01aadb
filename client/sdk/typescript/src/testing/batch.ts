// The fake's batches. Their counts are computed from the members' states when needed.
import { type BatchInfo, hasEnded, type JobInfo } from "../info.js";

/** Whether a job with `after` may run or must wait, or else the code with which it is cancelled. */
type Verdict = "go" | "wait" | "batch_failed" | "not_needed";

export class FakeBatch<Job extends JobInfo> {
  readonly name: string;
  readonly members: Job[] = [];
  sealed = false;

  constructor(name: string) {
    this.name = name;
  }

  get info(): BatchInfo {
    const counts = { members: this.members.length, pending: 0, parked: 0, completed: 0, lost: 0 };
    for (const { state, error } of this.members) {
      if (!hasEnded(state)) counts.pending++;
      else if (state === "parked") counts.parked++;
      else if (state === "completed" || error?.code === "not_needed") counts.completed++;
      else counts.lost++;
    }
    return { name: this.name, state: this.#stateFor(counts), ...counts };
  }

  #stateFor({ pending, lost, parked }: Omit<BatchInfo, "name" | "state">): BatchInfo["state"] {
    if (!this.sealed) return "open";
    if (pending) return "running";
    if (lost) return "failed";
    return parked ? "parked" : "completed";
  }

  get hasEnded(): boolean {
    return this.sealed && this.members.every(({ state }) => hasEnded(state));
  }
}

export function waiterVerdict(runIf: unknown, batches: readonly BatchInfo[]): Verdict {
  const completed = batches.every(({ state }) => state === "completed");
  if (runIf === "ended") return batches.some(({ pending }) => pending) ? "wait" : "go";
  if (runIf === "failed") {
    if (batches.some(({ parked, lost }) => parked > 0 || lost > 0)) return "go";
    return completed ? "not_needed" : "wait";
  }
  if (batches.some(({ lost }) => lost)) return "batch_failed";
  return completed ? "go" : "wait";
}
