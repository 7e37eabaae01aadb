// `import "muster-jobs/bullmq"` makes muster the backend of BullMQ. See docs/moving/bullmq.md.
import "../node.js";
import { fileURLToPath } from "node:url";
import { QueueEvents, setDefaultBackendFactory, Worker } from "bullmq";
import type { BackendFactory, QueueOptions } from "bullmq";
import { invalidError } from "../errors.js";
import { baseUrls } from "../http.js";
import { createBackend, type Owner } from "./backend.js";

if (typeof setDefaultBackendFactory !== "function")
  throw invalidError("muster-jobs/bullmq needs BullMQ 6; upgrade with: npm install bullmq@6");

let owner: Owner = {};
let hasLogged = false;

const factory: BackendFactory = (name, opts) => {
  // The line waits for the first queue, since the application may load .env after this module.
  if (!hasLogged) console.error(`muster: BullMQ uses ${baseUrls()}, and ignores its connection`);
  hasLogged = true;
  return createBackend(name, opts as QueueOptions, owner);
};

/** BullMQ does not tell a backend whose it is, so this notes that while the backend is made. */
function noteOwner<T>({ prototype }: { prototype: T }, toOwner: (self: T) => Owner): void {
  const methods = prototype as { createBackend(this: T): void };
  const original = methods.createBackend;
  methods.createBackend = function () {
    owner = Object(this).backendFactory === factory ? toOwner(this) : {};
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
  const execArgv = [...(opts[name]?.execArgv ?? inherited), "--require", file];
  Object.assign(opts, { [name]: { ...opts[name], execArgv } });
}

noteOwner(Worker, (worker) => {
  loadInSandboxes(worker);
  return { worker };
});
noteOwner(QueueEvents, (queueEvents) => ({ queueEvents }));
setDefaultBackendFactory(factory);
