// Makes requests with Node's own HTTP client, which takes a quarter of the time that fetch takes.
import http from "node:http";
import { isIP, type Socket } from "node:net";
import type { Transport } from "./http.js";

const IDLE_MAX_MS = 2000;
const BACKGROUND_CONNECT_MS = 1500;
const LATE_GRACE_MAX_MS = 2000;
const idleSince = new WeakMap<Socket, number>();

/**
 * Closes the connections that have idled for `idleMs`, which a firewall may have dropped. A timer
 * would not do, since timers stop while a serverless process is frozen. Without `agentRemove`, the
 * next request could get a closed one from the pool.
 */
function closeIdleSockets(agent: http.Agent, idleMs: number): void {
  const cutoff = Date.now() - idleMs;
  for (const sockets of Object.values(agent.freeSockets ?? {})) {
    for (const socket of [...(sockets ?? [])]) {
      const lastUsedAt = idleSince.get(socket) ?? Infinity;
      if (lastUsedAt <= cutoff) socket.destroy().emit("agentRemove");
    }
  }
}

/** Lets the process end during the request. A connect would keep it alive, so it gets less time. */
function unrefRequest(request: http.ClientRequest, giveUp: () => void): void {
  request.on("socket", (socket) => {
    socket.unref();
    if (!socket.connecting) return;

    const giveUpIfConnecting = () => {
      if (socket.connecting) giveUp();
    };
    const startConnectTimer = () => setTimeout(giveUpIfConnecting, BACKGROUND_CONNECT_MS).unref();
    if (isIP(request.host)) startConnectTimer();
    else socket.once("lookup", startConnectTimer);
  });
}

/**
 * Returns a function that stops the timer. A timer that is late gets that much time again, since
 * the event loop was blocked, and the answer may only be waiting to be read.
 */
function startTimer(giveUp: () => void, ms: number, background = false): () => void {
  const dueAt = performance.now() + ms;
  let timer = setTimeout(() => {
    const lateMs = Math.max(1, performance.now() - dueAt);
    timer = setTimeout(giveUp, Math.min(lateMs, LATE_GRACE_MAX_MS)).unref();
  }, ms);
  if (background) timer.unref();
  return () => clearTimeout(timer);
}

let loadingHttps: Promise<typeof import("node:https")> | undefined;

/** TLS is slow to load, and many applications never need it. */
function loadHttps() {
  loadingHttps ??= import("node:https").then((module) => module.default);
  return loadingHttps;
}

// The global agents keep connections, and have the application's settings for proxies and TLS.
export const nodeTransport: Transport = async ({
  url,
  body,
  timeoutMs,
  keptTimeoutMs,
  background,
  ...options
}) => {
  const secure = url.startsWith("https:");
  const client = secure ? await loadHttps() : http;
  return new Promise((resolve) => {
    closeIdleSockets(client.globalAgent, IDLE_MAX_MS);
    const request = client.request(url, options);

    const giveUp = () => request.destroy(new Error("request timed out"));
    const limitMs = request.reusedSocket ? keptTimeoutMs : timeoutMs;
    const stopTimer = startTimer(giveUp, limitMs, background);
    if (background) unrefRequest(request, giveUp);

    let sent = true;
    const fail = (error: Error) => {
      stopTimer();
      closeIdleSockets(client.globalAgent, 0); // what ended this connection may have ended them all
      resolve({ error, sent });
    };
    request.on("error", fail);

    request.on("socket", (socket) => {
      if (!socket.connecting) return;
      sent = false;
      const connectEvent = secure ? "secureConnect" : "connect";
      socket.once(connectEvent, () => {
        sent = true;
      });
    });

    request.on("response", (response) => {
      const { socket } = response;
      let text = "";
      response.setEncoding("utf8").on("error", fail);
      response.on("data", (part: string) => {
        text += part;
      });
      response.on("end", () => {
        stopTimer();
        idleSince.set(socket, Date.now());
        resolve({ status: response.statusCode ?? 0, text });
      });
    });

    request.end(body && Buffer.from(body)); // a string would first be joined with the headers
  });
};
