// The fake's batches. Nothing is counted along the way: the members' states say it all.
import { type BatchInfo, hasEnded, type JobInfo } from "./info.js";

/** A waiter runs, waits, or is cancelled with this code. */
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
    const end = counts.lost ? "failed" : counts.parked ? "parked" : "completed";
    const state = !this.sealed ? "open" : counts.pending ? "running" : end;
    return { name: this.name, state, ...counts };
  }

  get hasEnded(): boolean {
    return this.sealed && this.members.every(({ state }) => hasEnded(state));
  }
}

export function judge(runIf: unknown, batches: readonly BatchInfo[]): Verdict {
  const completed = batches.every(({ state }) => state === "completed");
  if (runIf === "ended") return batches.some(({ pending }) => pending) ? "wait" : "go";
  if (runIf === "failed") {
    if (batches.some(({ parked, lost }) => parked + lost)) return "go";
    return completed ? "not_needed" : "wait";
  }
  if (batches.some(({ lost }) => lost)) return "batch_failed";
  return completed ? "go" : "wait";
}
