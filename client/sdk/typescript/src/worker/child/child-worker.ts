// muster-worker as a child of the application. See "A worker inside the application" in
// proto/CHANNEL.md.
import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { MusterError } from "../../errors.js";
import { Channel, type DecodeLine, type OnMessage } from "../channel.js";
import { findProgram } from "./find-program.js";

export interface ChildListeners {
  /** A child has started, and waits for its hello. */
  onStart(channel: Channel): void;
  onMessage: OnMessage;
  decodeLine?: DecodeLine;
  /** A child has ended, and jobs without an answer are lost. No error: it was asked to end. */
  onExit(error: MusterError | undefined): void;
}

const RESTART_AFTER_SIGNAL_MS = 100;
/** A child that exits by itself has wrong settings, and would only do so again. */
const RESTART_AFTER_EXIT_MS = 10_000;

/** Keeps one child running, from `start()` until `drain()` or `disconnect()`. */
export class ChildWorker {
  /** The channel to the current child, if there is one. */
  channel: Channel | undefined;

  readonly #program = findProgram("muster-worker");
  #exited = Promise.resolve();
  #restart: NodeJS.Timeout | undefined;
  #isEnding = false;

  /** Throws if the program is not installed. */
  constructor(
    private readonly flags: readonly string[],
    private readonly listeners: ChildListeners,
  ) {}

  start(): void {
    if (this.#isEnding || this.channel) return;
    // The child is detached, so that it outlives a kill of the application's process group, and
    // delivers the answers that it has.
    const child = spawn(this.#program, ["--app-fd=3", ...this.flags], {
      stdio: ["ignore", "ignore", "inherit", "pipe"],
      detached: true,
    });
    this.#exited = new Promise((resolve) => {
      let cause: string | undefined;
      child.on("error", (error) => {
        cause = error.message;
      });
      child.on("close", (status, signal) => {
        this.#onExit(cause ?? signal ?? `status ${status}`, signal !== null);
        resolve();
      });
    });
    if (child.pid === undefined) return;
    const socket = (child.stdio[3] as Socket).on("error", () => {}); // the exit follows
    const { onMessage, decodeLine } = this.listeners;
    this.channel = new Channel(socket, onMessage, () => child.kill("SIGKILL"), decodeLine);
    this.listeners.onStart(this.channel);
  }

  #onExit(cause: string, wasKilled: boolean): void {
    this.channel = undefined;
    const pauseMs = wasKilled ? RESTART_AFTER_SIGNAL_MS : RESTART_AFTER_EXIT_MS;
    if (!this.#isEnding) this.#restart = setTimeout(() => this.start(), pauseMs);
    const next = this.#isEnding ? "its jobs may run again" : `restarting in ${pauseMs} ms`;
    const error = new MusterError("io", `muster-worker exited (${cause}); ${next}`);
    this.listeners.onExit(this.#isEnding && !wasKilled ? undefined : error);
  }

  /** Asks for no more jobs, and resolves when all are answered and the child has exited. */
  drain(): Promise<void> {
    return this.#end((channel) => channel.send({ draining: true }));
  }

  /** Gives up the jobs that have no answer, and resolves when the child has exited. */
  disconnect(): Promise<void> {
    return this.#end((channel) => channel.end());
  }

  #end(tell: (channel: Channel) => void): Promise<void> {
    this.#isEnding = true;
    clearTimeout(this.#restart);
    if (this.channel) tell(this.channel);
    return this.#exited;
  }
}
