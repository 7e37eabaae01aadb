// The entry point for Node, whose own HTTP client takes a quarter of the time that fetch takes.
import http from "node:http";
import https from "node:https";
import type { Transport } from "./http.js";
import { state } from "./state.js";

export * from "./index.js";

// The global agents keep connections, and have the application's settings for proxies and TLS.
const transport: Transport = ({ url, body, timeoutMs, ...options }) =>
  new Promise((resolve) => {
    const secure = url.startsWith("https:");
    const request = (secure ? https : http).request(url, options);
    const timer = setTimeout(() => request.destroy(new Error("no answer in time")), timeoutMs);
    let sent = true;
    const fail = (error: Error) => {
      clearTimeout(timer);
      resolve({ error, sent });
    };
    request.on("error", fail).on("socket", (socket) => {
      if (!socket.connecting) return;
      sent = false;
      socket.once(secure ? "secureConnect" : "connect", () => {
        sent = true;
      });
    });
    request.on("response", (response) => {
      let text = "";
      response.setEncoding("utf8").on("error", fail);
      response.on("data", (part: string) => {
        text += part;
      });
      response.on("end", () => {
        clearTimeout(timer);
        resolve({ status: response.statusCode ?? 0, text });
      });
    });
    request.end(body);
  });

// Bun and Deno imitate node:http, and their fetch is the better client.
if (!process.versions.bun && !process.versions.deno) state.transport = transport;
