// The lock under which one process at a time delivers. Node has no flock, but a listening socket
// also ends with its process. It does not exclude the flock of Ruby and Python.
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";

/** A socket's path is limited in length, so a longer one goes through /proc. */
const SOCKET_PATH_MAX = 100;

async function isHeld(path: string): Promise<boolean> {
  const socket = net.connect(path);
  const outcome = await once(socket, "connect").catch((error) => error);
  socket.destroy();

  const isStale = outcome.code === "ECONNREFUSED";
  if (isStale) await fs.promises.unlink(path).catch(() => {});
  return !outcome.code || outcome.code === "EAGAIN";
}

/** Returns false if another process has the lock. Where sockets fail, all may deliver. */
async function acquire(server: net.Server, path: string): Promise<boolean> {
  if (await isHeld(path)) return false;

  // Without `exclusive`, the workers of a cluster would share one socket.
  server.listen({ path, exclusive: true });
  try {
    await once(server, "listening");
    return true;
  } catch {
    const hasLostRace = await isHeld(path);
    return !hasLostRace;
  }
}

/** Runs `action`, unless another process has the folder's lock. */
export async function ifUnlocked(dir: string, action: () => Promise<void>): Promise<void> {
  const path = `${dir}/.lock`;
  const isTooLong = Buffer.byteLength(path) > SOCKET_PATH_MAX;
  const fd = isTooLong ? fs.openSync(dir, "r") : undefined;
  const socketPath = fd ? `/proc/self/fd/${fd}/.lock` : path;

  const server = net.createServer((socket) => socket.destroy()).unref();
  server.on("error", () => {}); // a failed accept must not end the process
  try {
    if (await acquire(server, socketPath)) await action();
  } finally {
    server.close();
    if (fd) fs.closeSync(fd);
  }
}
