"use client";
import { type JobRef, useJob } from "muster-jobs/react";
import { useRouter } from "next/navigation";
import { type ReactNode, useActionState, useEffect } from "react";

type Props = { action: (_: unknown, form: FormData) => Promise<JobRef>; children: ReactNode };

const STATES: Record<string, string> = {
  ready: "waiting for a worker",
  scheduled: "waiting for its turn or its next attempt",
};

/** A form that starts a job, shows how far it is, and refreshes the page when it is done. */
export function JobForm({ action, children }: Props) {
  const [job, start] = useActionState<JobRef | null, FormData>(action, null);
  const { state, progress, result, error } = useJob<{ count: number }>(job);
  const router = useRouter();
  useEffect(() => {
    if (result) router.refresh();
  }, [result, router]);
  const status = error?.message ?? (state && (STATES[state] ?? state));
  return (
    <form action={start}>
      {children}
      {progress && !result && <progress max={100} value={progress.percent ?? 0} />}
      <output>{result ? `${result.count} customers done` : status}</output>
    </form>
  );
}
