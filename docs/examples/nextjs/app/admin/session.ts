// Stands in for your login: any name, with the password in ADMIN_PASSWORD.
import { createHmac, timingSafeEqual } from "node:crypto";
import { cookies } from "next/headers";

const sign = (name: string, password: string) =>
  createHmac("sha256", password).update(name).digest("hex");

/** The cookie is valid only if the password was right. */
export async function setAdminCookie(name: string, password: string): Promise<void> {
  const options = { httpOnly: true, sameSite: "lax" } as const;
  (await cookies()).set("admin", `${sign(name, password)}${name}`, options);
}

export async function currentAdmin(): Promise<string | undefined> {
  const cookie = (await cookies()).get("admin")?.value ?? "";
  const [, signature, name] = /^([0-9a-f]{64})(.+)$/.exec(cookie) ?? [];
  const password = process.env.ADMIN_PASSWORD;
  if (!name || !password) return undefined;
  const isValid = timingSafeEqual(Buffer.from(signature), Buffer.from(sign(name, password)));
  return isValid ? name : undefined;
}
