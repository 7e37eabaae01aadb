// The connection to muster-worker: lines of JSON on a socket. See proto/CHANNEL.md.
import { closeSync, fstatSync } from "node:fs";
import net from "node:net";
import { invalidError } from "../errors.js";
import { decodeWithReaderOrFalse } from "../json.js";
import type { Answer, JobLine, Report, Reporter } from "./run.js";
import { redirectSigtermToDrain } from "./shutdown.js";
import { createStartMarks, markStarted, type StartMarks } from "./start-marks.js";

/** A line from the worker. */
export interface Message extends Partial<JobLine> {
  stop?: string;
  interrupt?: boolean;
  stored?: boolean;
  draining?: boolean;
  refused?: string;
  ping?: boolean;
}

export type OnMessage = (message: Message, channel: Channel) => void;
export type DecodeLine = (line: string) => unknown;

const BACKLOG_MAX_BYTES = 1 << 20;

/**
 * Whether the descriptor is still the worker's socket. `npm run`, `npx` and `tsx` close it, or put
 * their own in its place.
 */
function isInheritedSocket(fd: number): boolean {
  try {
    return !process.send && fstatSync(fd).isSocket();
  } catch {
    return false;
  }
}

function connect(address: string, socketName: string | undefined): net.Socket {
  if (/^\d+$/.test(address)) {
    const fd = Number(address);
    return socketName && !isInheritedSocket(fd)
      ? net.connect(`\0${socketName}`)
      : new net.Socket({ fd });
  }
  const [, host, port] = /^tcp:\/\/\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
  if (host) return net.connect({ host, port: Number(port), noDelay: true });
  throw invalidError(`MUSTER_CHANNEL must have the form tcp://HOST:PORT, got "${address}"`);
}

function exitWithError(message: string): never {
  process.stderr.write(`muster: ${message}\n`);
  process.exit(1);
}

/** Connects to the worker at `address`, which is in charge: any error ends this process. */
export function connectToWorker(
  address: string,
  hello: object,
  onMessage: OnMessage,
  onClose: () => void,
): Channel {
  const socket = connect(address, process.env.MUSTER_CHANNEL_SOCKET);
  // The variables are removed, so that programs that a job starts do not use this channel.
  delete process.env.MUSTER_CHANNEL;
  delete process.env.MUSTER_CHANNEL_SOCKET;
  const channel = new Channel(socket, onMessage, exitWithError);
  socket.on("end", onClose);
  socket.on("error", (error: NodeJS.ErrnoException) => {
    // Before it closes the channel, the worker awaits neither pongs nor withdrawn jobs' answers.
    const isClose = channel.usesMarks && (error.code === "EPIPE" || error.code === "ECONNRESET");
    if (!isClose) exitWithError(`connection to the worker failed: ${error.message}`);
    if (!socket.readableEnded) onClose();
  });
  process.on("exit", channel.flush);
  const isRemote = address.startsWith("tcp:");
  if (!isRemote) redirectSigtermToDrain(() => channel.send({ draining: true }));
  const token = process.env.MUSTER_CHANNEL_TOKEN;
  channel.send(isRemote ? { ...hello, token } : channel.withStartMarks(hello));
  return channel;
}

export class Channel implements Reporter {
  draining = false;
  /** Whether the worker has sent a job that it may withdraw. */
  usesMarks = false;

  readonly #socket: net.Socket;
  #unsent = "";
  #marks: StartMarks | undefined;

  constructor(
    socket: net.Socket,
    onMessage: OnMessage,
    onError: (message: string) => void,
    decodeLine?: DecodeLine,
  ) {
    this.#socket = socket;
    let rest = "";
    socket.setEncoding("utf8").on("data", (part: string) => {
      const lines = part.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() as string;
      for (const line of lines) {
        if (!line.trim()) continue;
        const message = parseLine(line, decodeLine);
        if (!message)
          return onError(`the worker sent a line that is not a JSON object: ${line.slice(0, 80)}`);
        if (message.refused)
          return onError(`the worker refused the connection from this process: ${message.refused}`);
        if (message.draining) this.draining = true;
        if (message.mark_at) this.usesMarks = true;
        if (message.ping) this.bufferLine('{"pong":true}');
        onMessage(message, this);
      }
    });
  }

  /** Returns a hello that lets the worker withdraw any job until `tryStart()` is called for it. */
  withStartMarks(hello: object): object {
    const marks = createStartMarks();
    if (marks) this.#socket.once("close", () => closeSync(marks.fd));
    this.#marks = marks;
    return { ...hello, start_marks: marks };
  }

  /** Call this right before a job starts. If it returns false, release the job instead. */
  tryStart({ token, mark_at }: JobLine): boolean {
    if (!mark_at || !this.#marks) return true;
    return this.#socket.readable && markStarted(this.#marks, mark_at, token);
  }

  /** Whether output piles up, because the worker reads too slowly or the event loop is blocked. */
  get congested(): boolean {
    return this.#socket.writableLength > BACKLOG_MAX_BYTES;
  }

  /** Buffers a job's answer, so that those of one turn of the event loop share a system call. */
  bufferAnswer(token: string, answer: Answer): void {
    this.bufferLine(formatLine(token, answer));
  }

  /** Buffers any line of JSON in the same way. */
  bufferLine(line: string): void {
    if (!this.#unsent) setImmediate(this.flush);
    this.#unsent += `${line}\n`;
  }

  /** Sends a report at once, since the job may go on to block or crash the process. */
  report(token: string, report: Report): void {
    this.#unsent += `${formatLine(token, report)}\n`;
    this.flush();
  }

  send(message: object): void {
    this.#unsent += `${JSON.stringify(message)}\n`;
    this.flush();
  }

  readonly flush = (): void => {
    if (this.#unsent && this.#socket.writable) this.#socket.write(this.#unsent);
    this.#unsent = "";
  };

  end(): void {
    this.flush();
    this.#socket.end();
  }
}

function formatLine(token: string, [type, json, scope]: Answer | Report): string {
  const more = scope ? `,"scope":"${scope}"` : "";
  return `{"token":${JSON.stringify(token)},"${type}":${json}${more}}`;
}

const parseLine = (line: string, decodeLine?: DecodeLine) =>
  decodeWithReaderOrFalse<Message>((json) => typeof json === "object" && json, line, decodeLine);
