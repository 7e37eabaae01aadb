// The end of a process of handlers. Heroku and systemd send SIGTERM to every process, while Docker
// sends it to none but the first. Either way, the application shuts down after its last job.

const SHUTDOWN_MS = 5000;
let deferred: NodeJS.SignalsListener[] = [];

/** Until shutDown(), SIGTERM calls `drain` in place of the listeners that the application has. */
export function deferSigterm(drain: () => void): void {
  process.on("SIGTERM", drain);
  // The application may go on to add one after work().
  setImmediate(() => {
    deferred = process.listeners("SIGTERM").filter((listener) => listener !== drain);
    for (const listener of deferred) process.off("SIGTERM", listener);
  });
}

export function shutDown(): void {
  if (deferred.length === 0) process.exit();
  setTimeout(() => process.exit(), SHUTDOWN_MS).unref();
  for (const listener of deferred) listener.call(process, "SIGTERM");
}
