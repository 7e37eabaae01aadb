// lib/queue.ts and the rest of this application come from docs/reference/bullmq.md.
import { mail } from "../../lib/queue";

export function GET() {
  return new Response("up");
}

export async function POST() {
  const job = await mail.add("welcome", {});
  return new Response(job.id);
}
