// Stands in for another company's API: two of three requests fail.
let requests = 0;

export function GET(): Response {
  if (++requests % 3 !== 0) return new Response("try again later", { status: 503 });
  const ids = Array.from({ length: 2000 }, (_, index) => index + 1);
  return Response.json(ids.map((id) => ({ id, name: `Customer ${id}`, spent: (id * 37) % 1000 })));
}
