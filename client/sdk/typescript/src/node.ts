// The entry point for Node. It adds Node's HTTP client and the spool to index.ts.
import { state } from "./state.js";
import { nodeTransport } from "./transport/node-http.js";
import { LOOK_MS, pause } from "./transport/spool/background.js";
import { currentSpool } from "./transport/spool/spool.js";

export * from "./index.js";

// Bun and Deno imitate node:http, and their fetch is the better client.
if (!process.versions.bun && !process.versions.deno) state.transport = nodeTransport;
// The first copy of the package that is loaded spools for all.
state.spool ??= currentSpool;
state.spool();
pause(LOOK_MS).then(state.spool, () => {}); // the application may load .env after this module
