// HTTP/1.1 for submits without TLS or a proxy: node:http would double their processor time.
import net from "node:net";
import type { Response, Transport } from "./http.js";

const ANSWER_MAX_BYTES = 4 << 20; // muster's answer to a thousand jobs is far smaller
const IDLE_MAX_MS = 5000; // as with Node's agent: a firewall may forget a connection
const HEAD = /^(?:HTTP\/1\.1 1\d\d.*?\r\n\r\n)?(HTTP\/1\.[01] ([2-9]\d\d).*?\r\n)\r\n/s;

const buffer = Buffer.allocUnsafe(1 << 16);
const idle = new Map<string, Connection[]>();

function joinChunks(bytes: string): string | undefined {
  const line = /([\da-f]{1,16}).*\r\n/iy;
  for (let body = "", found = line.exec(bytes); found; found = line.exec(bytes)) {
    const size = Number.parseInt(found[1] as string, 16);
    if (!size) return bytes.endsWith("\r\n\r\n") ? body : undefined;
    body += bytes.slice(line.lastIndex, line.lastIndex + size);
    line.lastIndex += size + 2;
  }
  return undefined;
}

/** `bytes` has a character for each byte. Returns undefined until the answer is complete. */
function parse(bytes: string, ended: boolean) {
  const found = HEAD.exec(bytes);
  if (!found) return undefined;
  const head = (found[1] as string).toLowerCase();
  const status = Number(found[2]);
  const size = status === 204 ? "0" : /\ncontent-length:[ \t]*(\d+)/.exec(head)?.[1];
  let body: string | undefined = bytes.slice(found[0].length);
  if (/\ntransfer-encoding:.*chunked/.test(head)) body = joinChunks(body);
  else if (size ? body.length !== Number(size) : !ended) return undefined;
  if (body === undefined) return undefined;
  const keep = !ended && !/^http\/1\.0|\nconnection:.*close/.test(head);
  return { status, text: Buffer.from(body, "latin1").toString(), keep };
}

class Connection {
  readonly socket: net.Socket;
  usedAt = 0;
  readonly #host: string;
  #connected = false;
  #received = "";
  #timer: NodeJS.Timeout | undefined;
  #resolve: ((response: Response) => void) | undefined;

  constructor(host: string) {
    this.#host = host;
    const { hostname, port } = new URL(`http://${host}`);
    const callback = (size: number) => this.#read(buffer.toString("latin1", 0, size), false);
    const address = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || 80) };
    this.socket = net.connect({ ...address, noDelay: true, onread: { buffer, callback } }, () => {
      this.#connected = true;
      this.socket.unref(); // during a request, its timer keeps the process alive
    });
    this.socket.on("end", () => this.#read("", true)).on("error", (error) => this.#fail(error));
  }

  send(text: string, timeoutMs: number): Promise<Response> {
    this.socket.write(text);
    this.#timer = setTimeout(() => this.#fail(new Error("no answer in time")), timeoutMs);
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  #read(bytes: string, ended: boolean): true {
    this.#received += bytes;
    const answer = this.#resolve && parse(this.#received, ended);
    if (answer) this.#settle(answer, answer.keep);
    else if (ended || !this.#resolve) this.#fail(new Error("the connection was closed"));
    else if (this.#received.length > ANSWER_MAX_BYTES) this.#fail(new Error("too long an answer"));
    else if (!"HTTP/".startsWith(this.#received.slice(0, 5))) this.#fail(new Error("not HTTP"));
    return true;
  }

  #fail(error: Error): void {
    this.#settle({ error, sent: this.#connected }, false);
  }

  #settle(response: Response, keep: boolean): void {
    clearTimeout(this.#timer);
    this.#resolve?.(response);
    this.#resolve = undefined;
    this.#received = "";
    this.usedAt = Date.now();
    if (keep && !this.socket.writableLength) idle.get(this.#host)?.push(this);
    else this.socket.destroy();
  }
}

function connectionTo(host: string): Connection {
  const kept = idle.get(host) ?? [];
  idle.set(host, kept);
  for (let last = kept.pop(); last; last = kept.pop()) {
    if (last.socket.writable && Date.now() - last.usedAt < IDLE_MAX_MS) return last;
    last.socket.destroy();
  }
  return new Connection(host);
}

export const plainTransport: Transport = ({ method, url, headers, body = "", timeoutMs }) => {
  const { host, pathname, search } = new URL(url);
  let text = `${method} ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\n`;
  for (const name in headers) text += `${name}: ${headers[name]}\r\n`;
  text += `content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
  return connectionTo(host).send(text, timeoutMs);
};
