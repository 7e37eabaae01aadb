// Works out which workers can run a kind, and which kinds have no worker.

/** @param {Worker} worker @param {{queue: string, kind: string}} job */
export const canRun = ({ queues, kinds }, { queue, kind }) =>
  queues.includes(queue) && (kinds.includes(kind) || kinds.includes("*"));

/** Returns a queue's waiting kinds from all brokers, the oldest first. Unlike the broker, this
 * does not count a worker as missing if it is draining or cannot start the kind.
 * @param {string} queue @param {WaitingKinds[]} waiting @param {Worker[]} workers */
export function waitingKindsOf(queue, waiting, workers) {
  const unavailable = workers.filter((one) => one.state === "draining" || one.failing.length);
  return waiting
    .filter((one) => one.queue === queue)
    .flatMap((one) => one.kinds)
    .map(({ kind, oldest_waiting_s: seconds, no_worker }) => ({
      kind,
      seconds,
      lacksWorker: no_worker && !unavailable.some((one) => canRun(one, { queue, kind })),
    }))
    .sort((a, b) => b.seconds - a.seconds);
}
