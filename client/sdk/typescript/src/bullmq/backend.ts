// Puts the parts of BullMQ's IQueueBackend together.
import { EventEmitter } from "node:events";
import { setImmediate } from "node:timers/promises";
import type { IQueueBackend, QueueEvents, QueueOptions, Worker } from "bullmq";
import { addingMethods } from "./adding.js";
import { ANY_CHANGE, CallOrder, RULES, TRIM } from "./call-order.js";
import { checkSameDatabase, redisOptionsOf } from "./connection.js";
import { REFUSED_CALLS, refuse } from "./errors.js";
import { EventReader } from "./events.js";
import { toQueueName } from "./format.js";
import { limitMethods } from "./limits.js";
import { managingMethods } from "./managing.js";
import { metricsMethods } from "./metrics.js";
import { OfflineQueue, waitUnlessDown } from "./offline-queue.js";
import { readingMethods } from "./reading.js";
import { RemoteQueue } from "./remote-queue.js";
import { Trimmer } from "./retention.js";
import { Runner, runningMethods } from "./running.js";
import { schedulerMethods } from "./schedulers.js";

type Options = Pick<QueueOptions, "connection" | "prefix" | "settings">;

/** The object that a backend is for, unless it is a Queue. */
export interface Owner {
  worker?: Worker;
  queueEvents?: QueueEvents;
}

function createRefusedMethods(): Record<keyof typeof REFUSED_CALLS, () => Promise<never>> {
  const entries = Object.entries(REFUSED_CALLS).map(([name, { feature, advice }]) => {
    const method = async () => refuse(feature, advice);
    return [name, method];
  });
  return Object.fromEntries(entries);
}

const refusedMethods = createRefusedMethods();

/** Makes the methods that ask muster keep their order, and outlast an outage. */
function applyRules(backend: IQueueBackend, queue: RemoteQueue): void {
  for (const [name, ruleFor] of Object.entries(RULES)) {
    const method = Reflect.get(backend, name);
    Reflect.set(backend, name, (...args: [never]) => {
      const rule = ruleFor(...args);
      return queue.call(rule, () => method(...args));
    });
  }
}

function openQueue(name: string, opts: Options, owner: Owner, onOutage: (error: Error) => void) {
  const options = redisOptionsOf(opts.connection);
  checkSameDatabase(name, options);
  if (owner.worker || owner.queueEvents) options.maxRetriesPerRequest = null; // as BullMQ does

  const callOrder = new CallOrder(name, Object(opts.connection));
  const offline = new OfflineQueue(options, onOutage);
  return new RemoteQueue(name, offline, callOrder);
}

export function createBackend(name: string, opts: Options, owner: Owner) {
  const { prefix = "bull", settings } = opts;
  const emitter = new EventEmitter().on("error", () => {}); // BullMQ forwards these to the owner
  const onError = (error: Error) => void emitter.emit("error", error);

  const queue = openQueue(toQueueName(prefix, name), opts, owner, onError);
  const trimmers = {
    completed: new Trimmer(queue, "completed", onError),
    parked: new Trimmer(queue, "parked", onError),
  };
  const runner = owner.worker && new Runner(queue, owner.worker);
  const events = owner.queueEvents && new EventReader(queue, owner.queueEvents);
  const schedulers = schedulerMethods(queue, Boolean(settings?.repeatStrategy));

  async function finishChanges(): Promise<void> {
    for (const trimmer of Object.values(trimmers)) trimmer.flush();
    await setImmediate(); // a call may still be on its way through BullMQ
    await waitUnlessDown(queue.callOrder.after([ANY_CHANGE, TRIM]));
  }

  function close(force = false): Promise<void> {
    events?.stream.close();
    queue.offline.close(force);
    if (backend.closing) return backend.closing;

    const runnerClosed = Promise.resolve(runner?.close(force));
    backend.closing = force ? runnerClosed : runnerClosed.then(finishChanges);
    return backend.closing;
  }

  const ownMethods = {
    keys: {},
    minimumBlockTimeout: 0.001,
    qualifiedName: `${prefix}:${name}`,
    toKey: (type) => `${prefix}:${name}:${type}`,
    clientName: (suffix = "") => queue.name + suffix,
    parseNodeKey() {
      const { feature, advice } = REFUSED_CALLS.addFlow;
      return refuse(feature, advice);
    },
    forQueue: (other, otherPrefix = prefix): IQueueBackend =>
      createBackend(other, { ...opts, prefix: otherPrefix }, {}),
    async waitUntilReady() {
      await events?.stream.opened;
    },
    setName: async () => {},
    close,
    disconnect: () => close(true),
    readEvents: () => queue.offline.retry(async () => events?.read() ?? []),
  } satisfies Partial<IQueueBackend>;

  const backend = Object.assign(emitter, {
    closing: undefined as Promise<void> | undefined,
    remoteQueue: queue,
    eventReader: events,
    schedulers,
    ...ownMethods,
    ...refusedMethods,
    ...schedulers.methods,
    ...addingMethods(queue, trimmers, schedulers.addRepeatable),
    ...runningMethods(queue, trimmers, runner),
    ...readingMethods(queue),
    ...managingMethods(queue, trimmers, schedulers.removeAll),
    ...limitMethods(queue),
    ...metricsMethods(queue),
  });
  applyRules(backend, queue);
  return backend;
}
