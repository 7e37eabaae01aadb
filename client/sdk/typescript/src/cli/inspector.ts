// A debugger for the handlers, at an address that stays the same when their process is replaced.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { fail, warn } from "./fail.js";

export const INSPECT = /^--inspect(=|$)/;
const IN_NODE_OPTIONS = /(?<=^|\s)--inspect(-brk|-wait)?(=\S*)?(?=\s|$)/g;
const PORTS_TO_TRY = 10;
const RETRY_MS = 50;

/** Node's forms: nothing, PORT, HOST or HOST:PORT. */
function parse(address: string): { host: string; port: number } {
  const [, host, port] = /^\[?(.*?)\]?(?:(?:^|:)(\d+))?$/.exec(address) ?? [];
  return { host: host || "127.0.0.1", port: Number(port ?? process.debugPort) };
}

/** The port if it is free, and for 0 any free one. */
async function probe(host: string, port: number): Promise<number | undefined> {
  const server = createServer();
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EADDRINUSE") return undefined;
    fail(`a debugger cannot listen on ${host}:${port} (${code}); use --inspect=[HOST:]PORT`);
  }
  const { port: free } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return free;
}

/** NODE_OPTIONS has opened the inspector of the launcher, but was meant for the handlers. */
async function removeFromNodeOptions(): Promise<string | undefined> {
  const { NODE_OPTIONS = "" } = process.env;
  const flag = NODE_OPTIONS.match(IN_NODE_OPTIONS)?.at(-1);
  if (flag) {
    process.env.NODE_OPTIONS = NODE_OPTIONS.replace(IN_NODE_OPTIONS, "");
    (await import("node:inspector")).close();
  }
  return flag;
}

/** For the launcher: HOST:PORT, if its flags or NODE_OPTIONS ask for a debugger. */
export async function chooseDebugAddress(flags: string[]): Promise<string | undefined> {
  const inherited = await removeFromNodeOptions();
  const flag = flags.findLast((word) => INSPECT.test(word)) ?? inherited;
  if (!flag) return undefined;
  const { host, port } = parse(flag.split("=")[1] ?? "");
  // `npm run` and `npx` follow NODE_OPTIONS, too, and keep the port.
  for (let next = port; next < port + PORTS_TO_TRY; next++) {
    const free = await probe(host, next);
    if (free && next > port) warn(`port ${port} is in use, so the debugger's port is ${free}`);
    if (free) return `${host}:${free}`;
  }
  return fail(`port ${port} is in use; choose another for the debugger with --inspect=PORT`);
}

/** For the handlers. After a reload, the previous process has the port until its jobs are done. */
export async function openInspector(address: string): Promise<void> {
  const { host, port } = parse(address);
  const inspector = await import("node:inspector");
  if (inspector.url()) return; // an editor has attached by itself
  if (await probe(host, port)) inspector.open(port, host);
  if (!inspector.url()) setTimeout(openInspector, RETRY_MS, address).unref();
  // Node.js would otherwise wait at the exit until the debugger leaves.
  else process.on("exit", () => inspector.close());
}
