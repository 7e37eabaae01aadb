import { existsSync, openAsBlob } from "node:fs";
import { notFound } from "next/navigation";

export async function GET(_: Request, { params }: RouteContext<"/exports/[name]">) {
  const { name } = await params;
  const path = `data/exports/${name}`;
  if (!/^[\w-]+\.csv$/.test(name) || !existsSync(path)) notFound();
  return new Response(await openAsBlob(path, { type: "text/csv; charset=utf-8" }), {
    headers: { "Content-Disposition": 'attachment; filename="customers.csv"' },
  });
}
