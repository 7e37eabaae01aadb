// What a webhook or a link in a mail would call. The ID is that of the order's job.
import { MusterError, sendSignal } from "muster-jobs";

// The ID is wrong, or the order has ended or has another answer.
const REFUSALS = ["invalid", "not_found", "gone", "wrong_state", "too_late", "key_conflict"];

export async function POST(_: Request, { params }: RouteContext<"/orders/[id]/approve">) {
  try {
    // The signal also counts if the job has not reached its wait yet, and is safe to repeat.
    return Response.json(await sendSignal((await params).id, "approved", { by: "ada" }));
  } catch (error) {
    if (!(error instanceof MusterError && REFUSALS.includes(error.code))) throw error;
    return Response.json({ error: error.message }, { status: 409 });
  }
}
