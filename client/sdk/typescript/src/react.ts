"use client";
// Follows one job in a React component.
import { useEffect, useState } from "react";
import { type JobRef, type JobView, watchJob } from "./browser.js";

export type { JobRef, JobView };

const NOTHING = {};

/** Renders again whenever the job changes. Without a job or its ID, all fields are undefined. */
export function useJob<Result = unknown>(
  job: { [Key in keyof JobRef]?: string | undefined } | null | undefined,
): JobView<Result> {
  const { url = "", id, watchToken } = job ?? {};
  const [latest, setLatest] = useState<{ id: string; view: JobView<Result> }>();
  useEffect(() => {
    if (!id || !watchToken) return undefined;
    return watchJob<Result>({ url, id, watchToken }, (view) => setLatest({ id, view }));
  }, [url, id, watchToken]);
  return latest && latest.id === id ? latest.view : NOTHING;
}
