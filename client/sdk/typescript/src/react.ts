"use client";
// Follows one job or batch in a React component.
import { useEffect, useState } from "react";
import type { BatchRef, BatchView, JobRef, JobView } from "./browser.js";
import { watchBatch, watchJob } from "./browser.js";

export type { BatchRef, BatchView, JobRef, JobView };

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

/** Renders again whenever the batch changes. Without a batch, all fields are undefined. */
export function useBatch(
  batch: { [Key in keyof BatchRef]?: string | undefined } | null | undefined,
): BatchView {
  const { url = "", name, watchToken } = batch ?? {};
  const [latest, setLatest] = useState<{ name: string; view: BatchView }>();
  useEffect(() => {
    if (!name || !watchToken) return undefined;
    return watchBatch({ url, name, watchToken }, (view) => setLatest({ name, view }));
  }, [url, name, watchToken]);
  return latest && latest.name === name ? latest.view : NOTHING;
}
