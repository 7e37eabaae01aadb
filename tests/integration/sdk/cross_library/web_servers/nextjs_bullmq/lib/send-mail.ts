import { once } from "node:events";
import type { Job } from "bullmq";

/** Runs until the test sends SIGUSR2, so that the job is still active during the shutdown. */
export async function sendMail(job: Job) {
  if (job.name === "digest") return;
  const released = once(process, "SIGUSR2");
  process.once("SIGTERM", () => console.log("still sending after SIGTERM"));
  console.log("sending the mail");
  await released;
}
