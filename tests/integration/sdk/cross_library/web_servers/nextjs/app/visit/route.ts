import { job } from "muster-jobs";

const sendMail = job<string | null>("mail");

export const GET = () => new Response("welcome");

export async function POST(request: Request) {
  await sendMail.submit(new URL(request.url).searchParams.get("order"));
  return new Response("thanks");
}
