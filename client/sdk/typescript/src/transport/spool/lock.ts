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
  if (outcome.code === "ECONNREFUSED") await fs.promises.unlink(path).catch(() => {});
  return !outcome.code || outcome.code === "EAGAIN";
}

/** Returns false if another process has the lock. Where sockets fail, all may deliver. */
async function acquire(server: net.Server, path: string): Promise<boolean> {
  if (await isHeld(path)) return false;
  // Without `exclusive`, the workers of a cluster would share one socket.
  const listening = once(server.listen({ path, exclusive: true }), "listening");
  return listening.then(Boolean, async () => !(await isHeld(path)));
}

/** Runs `action`, unless another process has the folder's lock. */
export async function ifUnlocked(dir: string, action: () => Promise<void>): Promise<void> {
  const path = `${dir}/.lock`;
  const fd = Buffer.byteLength(path) > SOCKET_PATH_MAX && fs.openSync(dir, "r");
  const server = net.createServer((socket) => socket.destroy()).unref();
  server.on("error", () => {}); // a failed accept must not end the process
  try {
    if (await acquire(server, fd ? `/proc/self/fd/${fd}/.lock` : path)) await action();
  } finally {
    server.close();
    if (fd) fs.closeSync(fd);
  }
}
