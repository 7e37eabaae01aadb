"use client";
import { type JobRef, useJob } from "muster-jobs/react";
import { useActionState } from "react";
import { placeOrder } from "@/app/actions";

function Status({ job }: { job: JobRef }) {
  const { result, error } = useJob<string>(job);
  if (error) return <span role="alert">{error.message}</span>;
  if (result) return <output>{result}</output>;
  return (
    <button type="button" onClick={() => fetch(`/orders/${job.id}/approve`, { method: "POST" })}>
      Approve
    </button>
  );
}

export function Order() {
  const [job, start] = useActionState(placeOrder, null);
  return (
    <form action={start}>
      <button type="submit">Order</button>
      {job && <Status job={job} />}
    </form>
  );
}
