// A debugger for the handlers, at an address that stays the same when their process is replaced.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { fail, warn } from "./fail.js";

export const INSPECT = /^--inspect(=|$)/;
const IN_NODE_OPTIONS = /(?<=^|\s)--inspect(-brk|-wait)?(=\S*)?(?=\s|$)/g;
const PORTS_TO_TRY = 10;
const RETRY_MS = 50;

/** Parses an address in one of Node's forms: empty, PORT, HOST or HOST:PORT. */
function parseAddress(address: string): { host: string; port: number } {
  const [, host, port] = /^\[?(.*?)\]?(?:(?:^|:)(\d+))?$/.exec(address) ?? [];
  return { host: host || "127.0.0.1", port: Number(port ?? process.debugPort) };
}

/**
 * Returns the port if it is free, and undefined if it is in use. For 0, it returns any free port.
 */
async function portIfFree(host: string, port: number): Promise<number | undefined> {
  const server = createServer();
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EADDRINUSE") return undefined;
    fail(
      `the debugger cannot listen on ${host}:${port} (${code}); ` +
        "choose another address with --inspect=[HOST:]PORT",
    );
  }
  const { port: free } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return free;
}

/**
 * Removes --inspect from NODE_OPTIONS, and returns it. The flag was meant for the handlers, so the
 * launcher's own inspector is closed.
 */
async function removeInspectFromNodeOptions(): Promise<string | undefined> {
  const { NODE_OPTIONS = "" } = process.env;
  const flag = NODE_OPTIONS.match(IN_NODE_OPTIONS)?.at(-1);
  if (flag) {
    process.env.NODE_OPTIONS = NODE_OPTIONS.replace(IN_NODE_OPTIONS, "");
    (await import("node:inspector")).close();
  }
  return flag;
}

/** Returns a free HOST:PORT if the flags or NODE_OPTIONS ask for a debugger. */
export async function chooseDebugAddress(flags: string[]): Promise<string | undefined> {
  const inherited = await removeInspectFromNodeOptions();
  const flag = flags.findLast((word) => INSPECT.test(word)) ?? inherited;
  if (!flag) return undefined;
  const { host, port } = parseAddress(flag.split("=")[1] ?? "");
  // `npm run` and `npx` also obey NODE_OPTIONS, and may hold the port, so try the next ones.
  for (let next = port; next < port + PORTS_TO_TRY; next++) {
    const free = await portIfFree(host, next);
    if (free && next > port) warn(`port ${port} is in use; the debugger will use port ${free}`);
    if (free) return `${host}:${free}`;
  }
  return fail(`port ${port} is in use; choose another for the debugger with --inspect=PORT`);
}

/**
 * Opens the handlers' inspector as soon as the port is free. After a reload, the previous process
 * holds it until its jobs are done.
 */
export async function openInspectorWhenPortFree(address: string): Promise<void> {
  const { host, port } = parseAddress(address);
  const inspector = await import("node:inspector");
  if (inspector.url()) return; // an editor has attached by itself
  if (await portIfFree(host, port)) inspector.open(port, host);
  if (!inspector.url()) setTimeout(openInspectorWhenPortFree, RETRY_MS, address).unref();
  // Node.js would otherwise wait at the exit until the debugger leaves.
  else process.on("exit", () => inspector.close());
}
