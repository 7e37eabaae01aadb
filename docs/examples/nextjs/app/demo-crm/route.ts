// Stands in for another company's API: the first two of every four requests fail.
let requests = 0;

export function GET(): Response {
  if (requests++ % 4 < 2) return new Response("try again later", { status: 503 });
  const ids = Array.from({ length: 2000 }, (_, index) => index + 1);
  return Response.json(ids.map((id) => ({ id, name: `Customer ${id}`, spent: (id * 37) % 1000 })));
}
