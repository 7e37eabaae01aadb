// `import "muster-jobs/bullmq"` makes muster the backend of BullMQ. See docs/moving/bullmq.md.
import "../node.js";
import { fileURLToPath } from "node:url";
import { Job, QueueEvents, RedisQueueBackend, setDefaultBackendFactory, Worker } from "bullmq";
import type { BackendFactory, QueueOptions } from "bullmq";
import { invalidError } from "../errors.js";
import { baseUrls } from "../transport/http.js";
import { createBackend, type Owner } from "./backend.js";
import type { EventReader } from "./events.js";
import { IS_MOVED, type Row } from "./format.js";
import type { RemoteQueue } from "./remote-queue.js";
import { noteFailure } from "./running.js";

if (typeof setDefaultBackendFactory !== "function")
  throw invalidError("muster-jobs/bullmq requires BullMQ 6; run `npm install bullmq@6` to upgrade");

let owner: Owner = {};
let hasLogged = false;

const factory: BackendFactory = (name, opts) => {
  // The line waits for the first queue, since the application may load .env after this module.
  if (!hasLogged) console.error(`muster: BullMQ is using muster at ${baseUrls()}`);
  hasLogged = true;
  return createBackend(name, opts as QueueOptions, owner);
};

/** BullMQ does not tell a backend whose it is, so this notes that while the backend is made. */
function noteOwner<T>({ prototype }: { prototype: T }, toOwner: (self: T) => Owner): void {
  const methods = prototype as { createBackend(this: T): void };
  const original = methods.createBackend;
  methods.createBackend = function () {
    const usesMuster = Object(this).backendFactory === factory;
    owner = usesMuster ? toOwner(this) : {};
    try {
      original.call(this);
    } finally {
      owner = {};
    }
  };
}

/** A sandboxed processor has a process or thread of its own, whose queues would use Redis. */
function loadInSandboxes({ opts }: Worker): void {
  const file = fileURLToPath(import.meta.url);
  if (!file.endsWith("/bullmq/index.js")) return; // bundled: the file is the whole application

  const name = opts.useWorkerThreads ? "workerThreadsOptions" : "workerForkOptions";
  const inherited = process.execArgv.filter((flag) => !flag.startsWith("--inspect"));
  const flags = opts[name]?.execArgv ?? inherited;
  const execArgv = [...flags, "--require", file];
  Object.assign(opts, { [name]: { ...opts[name], execArgv } });
}

/** Jobs that go to Redis by mistake would wait there in silence. */
function warnAtFirstUseOfRedis(): void {
  const { prototype } = RedisQueueBackend;
  const { execCommand } = prototype;
  prototype.execCommand = function (...args) {
    prototype.execCommand = execCommand;
    const advice = "import muster-jobs/bullmq before that queue is created";
    console.warn(`muster: queue ${this.qualifiedName} still uses Redis; ${advice}`);
    return execCommand.apply(this, args);
  };
}

/** A `jobId` can be used again, and a late event of its earlier job must not end the wait. */
function waitByMusterId(): void {
  const { waitUntilFinished } = Job.prototype;
  Job.prototype.waitUntilFinished = async function (...args) {
    const queue: RemoteQueue | undefined = Object(this).backend?.remoteQueue;
    const jobId = IS_MOVED in this.opts ? this.id : this.opts.jobId;
    const [queueEvents, ttl] = args;
    const limitMs = ttl || Infinity;

    let row: Row | undefined;
    if (jobId) row = await queue?.offline.retry(() => queue.findAny(jobId), limitMs);
    const job = row ? Object.create(this, { id: { value: row.id } }) : this;
    const wait = () => Reflect.apply(waitUntilFinished, job, args);

    const reader: EventReader | undefined = Object(queueEvents).backend?.eventReader;
    const hasMusterId = row !== undefined || !jobId;
    if (reader && hasMusterId) return reader.withWaiter(job.id, wait);
    return wait();
  };
}

/** BullMQ gives a backend only the message and the stack of an error, without its causes. */
function summarizeFailures(): void {
  const { moveToFailed } = Job.prototype;
  Job.prototype.moveToFailed = function (error, ...rest) {
    const queue: RemoteQueue | undefined = Object(this).backend?.remoteQueue;
    if (queue) noteFailure(queue, this.id, error);
    return moveToFailed.call(this, error, ...rest);
  };
}

waitByMusterId();
summarizeFailures();
warnAtFirstUseOfRedis();
noteOwner(Worker, (worker) => {
  loadInSandboxes(worker);
  return { worker };
});
noteOwner(QueueEvents, (queueEvents) => ({ queueEvents }));
setDefaultBackendFactory(factory);
