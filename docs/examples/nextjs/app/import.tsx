"use client";
import { useBatch } from "muster-jobs/react";
import { useRouter } from "next/navigation";
import { useActionState, useEffect } from "react";
import { startImport } from "@/app/actions";

export function Import() {
  const [answer, start, uploading] = useActionState(startImport, null);
  const { state, members, completed = 0, error } = useBatch(answer?.batch);
  const router = useRouter();
  useEffect(() => {
    if (state === "completed") router.refresh();
  }, [state, router]);
  const trouble =
    answer?.error ?? error?.message ?? (state === "parked" && "a slice waits for an operator");
  return (
    <form action={start}>
      <label>
        CSV file <input name="file" type="file" accept=".csv" required />
      </label>
      <label>
        Report to <input name="notify" type="email" defaultValue="ada@example.org" required />
      </label>
      <button type="submit" disabled={uploading}>
        Import
      </button>
      {members && state !== "completed" && <progress max={members} value={completed} />}
      {members && <output>{`${completed} of ${members} slices done`}</output>}
      {trouble && <span role="alert">Not imported: {trouble}</span>}
    </form>
  );
}
