"use client";
import { type JobRef, useJob } from "muster-jobs/react";
import { useActionState } from "react";
import { startExport } from "@/app/actions";

function Download({ job }: { job: JobRef }) {
  const { progress, result, error } = useJob<{ url: string }>(job);
  if (error) return <span role="alert">No export: {error.message}</span>;
  if (result) return <a href={result.url}>Download</a>;
  return <progress max={100} value={progress?.percent ?? 0} />;
}

export function Export() {
  const [job, start] = useActionState(startExport, null);
  return (
    <form action={start}>
      <button type="submit">Export</button>
      {job && <Download job={job} />}
    </form>
  );
}
