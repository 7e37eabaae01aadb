// The connection to muster-worker: lines of JSON on a socket. See docs/channel.md.
import { fstatSync } from "node:fs";
import net from "node:net";
import { invalidError } from "./errors.js";
import { decode } from "./json.js";
import type { Answer, Report, Reporter } from "./run.js";
import { redirectSigtermToDrain } from "./shutdown.js";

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

function connect(address: string | undefined, socketName: string | undefined): net.Socket {
  if (!address)
    throw invalidError(
      "work() needs a worker: use `muster work FILE` or `muster-worker --app COMMAND`",
    );
  if (/^\d+$/.test(address)) {
    const fd = Number(address);
    return socketName && !isInheritedSocket(fd)
      ? net.connect(`\0${socketName}`)
      : new net.Socket({ fd });
  }
  const [, host, port] = /^tcp:\/\/\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
  if (host) return net.connect({ host, port: Number(port), noDelay: true });
  throw invalidError(`MUSTER_CHANNEL is "${address}"; use tcp://HOST:PORT`);
}

function exitWithError(message: string): never {
  process.stderr.write(`muster: ${message}\n`);
  process.exit(1);
}

export class Channel implements Reporter {
  draining = false;

  readonly #socket: net.Socket;
  #unsent = "";

  constructor(hello: object, onMessage: (message: object) => void, onClose: () => void) {
    const { MUSTER_CHANNEL: address, MUSTER_CHANNEL_TOKEN: token } = process.env;
    this.#socket = connect(address, process.env.MUSTER_CHANNEL_SOCKET);
    // The variables are removed, so that programs that a job starts do not use this channel.
    delete process.env.MUSTER_CHANNEL;
    delete process.env.MUSTER_CHANNEL_SOCKET;
    let rest = "";
    this.#socket.setEncoding("utf8").on("data", (part: string) => {
      const lines = part.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() as string;
      for (const line of lines) {
        if (!line.trim()) continue;
        const message = parseLine(line);
        if ("refused" in message)
          exitWithError(`the worker refused this process: ${message.refused}`);
        if ("draining" in message) this.draining = true;
        onMessage(message);
      }
    });
    this.#socket.on("end", onClose);
    this.#socket.on("error", (error) =>
      exitWithError(`no connection to the worker: ${error.message}`),
    );
    process.on("exit", this.#flush);
    const isRemote = address?.startsWith("tcp:");
    if (!isRemote) redirectSigtermToDrain(() => this.#send('{"draining":true}\n'));
    this.#socket.write(`${JSON.stringify(isRemote ? { ...hello, token } : hello)}\n`);
  }

  /** Whether output piles up, because the worker reads too slowly or the event loop is blocked. */
  get congested(): boolean {
    return this.#socket.writableLength > BACKLOG_MAX_BYTES;
  }

  /** Buffers a job's answer, so that those of one turn of the event loop share a system call. */
  bufferAnswer(token: string, answer: Answer): void {
    if (!this.#unsent) setImmediate(this.#flush);
    this.#unsent += formatLine(token, answer);
  }

  /** Sends a report at once, since the job may go on to block or crash the process. */
  report(token: string, report: Report): void {
    this.#send(formatLine(token, report));
  }

  #send(line: string): void {
    this.#unsent += line;
    this.#flush();
  }

  readonly #flush = (): void => {
    if (this.#unsent && this.#socket.writable) this.#socket.write(this.#unsent);
    this.#unsent = "";
  };
}

function formatLine(token: string, [type, json, scope]: Answer | Report): string {
  const more = scope ? `,"scope":"${scope}"` : "";
  return `{"token":${JSON.stringify(token)},"${type}":${json}${more}}\n`;
}

function parseLine(line: string): object {
  try {
    const message = decode(line);
    if (typeof message === "object" && message) return message;
  } catch {} // not JSON
  return exitWithError(`the worker sent a line that is not a JSON object: ${line.slice(0, 80)}`);
}
