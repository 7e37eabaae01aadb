// Supplies one Worker with jobs.
//
// muster pushes jobs and BullMQ pulls them, so they wait here in between, and the child's slots
// follow what the Worker can take.
import { hostname } from "node:os";
import type { Worker } from "bullmq";
import type { Channel, Message } from "../worker/channel.js";
import { ChildWorker } from "../worker/child/child-worker.js";
import type { JobLine } from "../worker/run.js";
import { toName } from "./format.js";
import { decodeExceptArgs } from "./json-text.js";
import { ManualFetches } from "./manual-fetches.js";

/** One run of a job, from its arrival until its answer is stored. */
export interface Delivery {
  readonly line: JobLine;
  readonly token: string;
  readonly channel: Channel;
  /** The job runs elsewhere, or will: it was withdrawn, or its child or its lease has ended. */
  isLost: boolean;
  /** BullMQ's token, once it has pulled the job for its processor. */
  lock?: string;
  onStop?: (reason: string) => void;
  /** This callback is set once the job is answered. */
  onSettled?: (isStored: boolean) => void;
}

const SLOTS_MAX = 65_536;
/** A job that BullMQ has not pulled in this time goes back, so that another worker can run it. */
const UNCLAIMED_MS = 1000;
/** This covers a network stall of a minute, and the time to reconnect after it. */
const MAX_SILENCE_FLOOR = "90s";

let workerCount = 0;

function nextWorkerName(worker: Worker): string {
  const base = toName(worker.opts.name ?? hostname());
  workerCount++;
  return `${base}-${process.pid}-${workerCount}`;
}

export class Supply {
  readonly child: ChildWorker;
  /** By fencing token. */
  readonly #deliveries = new Map<string, Delivery>();
  readonly #unclaimed: Delivery[] = [];
  /** The jobs that BullMQ has pulled, but not yet passed to its processor, by its token. */
  readonly #unstarted = new Map<string, Delivery>();
  readonly #manualFetches: ManualFetches;
  readonly #wakers = new Set<() => void>();
  /** How many jobs BullMQ has pulled, and not yet answered. */
  #claimed = 0;
  #slots = 0;
  #isBusy = false;
  #isClosing = false;
  #unclaimedTimer: NodeJS.Timeout | undefined;

  constructor(
    queue: string,
    private readonly worker: Worker,
  ) {
    const name = nextWorkerName(worker);
    const hello = { hello: 1, kinds: [queue], stored: true, max_silence_floor: MAX_SILENCE_FLOOR };

    this.#manualFetches = new ManualFetches(worker);
    this.child = new ChildWorker([`--queue=${queue}`, `--name=${name}`], {
      onStart: (channel) => {
        channel.bufferLine(JSON.stringify(channel.withStartMarks(hello)));
        this.#slots = -1;
        this.adjust();
      },
      onMessage: (message, channel) => this.#onMessage(message, channel),
      decodeLine: decodeExceptArgs,
      onExit: (error) => {
        for (const delivery of this.#deliveries.values()) this.#lose(delivery);
        if (error) worker.emit("error", error);
      },
    });

    worker.on("paused", () => this.adjust());
    worker.on("closing", () => {
      this.#isClosing = true;
      this.adjust();
    });
  }

  get hasJob(): boolean {
    return this.#unclaimed.length > 0;
  }

  get isStopped(): boolean {
    return this.#isClosing || this.worker.isPaused();
  }

  /** Whoever waits for a job gets a slot: `getNextJob()`, or a Worker that has forgotten a job. */
  get #wantedSlots(): number {
    if (this.isStopped || this.#isBusy) return 0;

    const waiters = this.#wakers.size;
    const asked = waiters > 0 ? this.#claimed + waiters : 0;
    const concurrency = this.worker.isRunning() ? Math.ceil(this.worker.concurrency) : 0;
    return Math.min(Math.max(asked, concurrency), SLOTS_MAX);
  }

  /** Tells the child how many jobs the Worker can take now, and gives back those that it cannot. */
  adjust(): void {
    const slots = this.#wantedSlots;
    if (slots !== this.#slots) this.child.channel?.bufferLine(`{"slots":${slots}}`);
    this.#slots = slots;
    if (slots > 0) return;

    for (const delivery of this.#unclaimed.splice(0)) this.#release(delivery);
    if (this.isStopped) this.#wake();
  }

  #release({ token, channel }: Delivery): void {
    this.#deliveries.delete(token);
    channel.bufferAnswer(token, ["release", "true"]);
  }

  #onMessage(message: Message, channel: Channel): void {
    const { token = "", stop } = message;
    if (message.kind) {
      this.#receive({ line: message as JobLine, token, channel, isLost: false });
      return;
    }

    const delivery = this.#deliveries.get(token);
    if (!delivery) return;
    if (message.stored) {
      this.#deliveries.delete(token);
      delivery.onSettled?.(true);
    } else if (stop) {
      this.#stop(delivery, stop);
    }
  }

  #stop(delivery: Delivery, reason: string): void {
    if (reason === "abandon" || this.#unclaimed.includes(delivery)) this.#lose(delivery);
    else if (reason !== "drain") delivery.onStop?.(reason);
  }

  #receive(delivery: Delivery): void {
    this.#deliveries.set(delivery.token, delivery);
    this.#unclaimed.push(delivery);
    if (this.#slots === 0) this.adjust();

    // Slots whose results were just stored pull first. BullMQ takes longer to pass their jobs to
    // the processor, so a waiter that was woken at once would overtake them with a later job.
    if (this.#wakers.size) {
      setImmediate(() => {
        if (this.hasJob) this.#wake();
      });
    }
    this.#watchUnclaimed();
  }

  #watchUnclaimed(): void {
    const [first] = this.#unclaimed;
    if (this.#unclaimedTimer || !first) return;

    this.#unclaimedTimer = setTimeout(() => {
      this.#unclaimedTimer = undefined;
      this.#isBusy = this.#unclaimed[0] === first;
      this.adjust();
      this.#watchUnclaimed();
    }, UNCLAIMED_MS).unref();
  }

  #lose(delivery: Delivery): void {
    delivery.isLost = true;
    this.#deliveries.delete(delivery.token);
    if (delivery.onSettled) {
      delivery.onSettled(false);
      return;
    }

    const index = this.#unclaimed.indexOf(delivery);
    if (index >= 0) this.#unclaimed.splice(index, 1);
    else this.#claimed--;
    this.#release(delivery);
    delivery.onStop?.("abandon");
  }

  #wake(): void {
    for (const wake of this.#wakers) wake();
  }

  /** Resolves when there is a job, when the Worker stops, or after `ms`. */
  async waitForJob(ms: number): Promise<void> {
    if (this.hasJob || this.isStopped) return;

    let timer: NodeJS.Timeout | undefined;
    let wake = (): void => {};
    await new Promise<void>((resolve) => {
      wake = resolve;
      timer = setTimeout(resolve, ms);
      this.#wakers.add(wake);
      this.#isBusy = false;
      this.adjust();
    });

    clearTimeout(timer);
    this.#wakers.delete(wake);
    if (!this.hasJob) this.adjust();
  }

  claim(lock: string): Delivery | undefined {
    const delivery = this.isStopped ? undefined : this.#unclaimed.shift();
    if (delivery) this.#claimed++;
    this.#isBusy = false;
    this.adjust();
    if (!delivery) return undefined;

    if (this.#manualFetches.includes(lock)) {
      const hasStarted = this.#tryStart(delivery);
      return hasStarted ? delivery : undefined;
    }

    delivery.lock = lock;
    this.#unstarted.set(lock, delivery);
    return delivery;
  }

  /** Call this right before the processor. If it returns false, the job must be dropped. */
  tryStartClaimed(lock: string): boolean {
    const delivery = this.#unstarted.get(lock);
    this.#unstarted.delete(lock);
    if (!delivery) return true;
    return this.#tryStart(delivery);
  }

  #tryStart(delivery: Delivery): boolean {
    if (delivery.isLost) return false;

    const hasStarted = delivery.channel.tryStart(delivery.line);
    if (!hasStarted) this.#lose(delivery);
    return !delivery.isLost;
  }

  /** Sends a job's last line, without its token. Resolves with whether the broker has stored it. */
  answer(delivery: Delivery, fields: string): Promise<boolean> {
    if (delivery.isLost || delivery.onSettled) return Promise.resolve(false);

    const { lock = "" } = delivery;
    if (this.#unstarted.get(lock) === delivery) this.#unstarted.delete(lock);
    this.#claimed--;
    this.adjust(); // the answer frees a slot, which may no longer be wanted

    delivery.channel.bufferLine(`{"token":"${delivery.token}","handled":true,${fields}}`);
    return new Promise((resolve) => {
      delivery.onSettled = resolve;
    });
  }

  /** Jobs that still have no answer are lost, as stalled jobs are on Redis. */
  async close(force: boolean): Promise<void> {
    if (force || this.#claimed) void this.child.disconnect();
    else await this.child.drain();
  }
}
