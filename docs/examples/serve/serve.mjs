#!/usr/bin/env node
// Persistent handlers, in JavaScript for Node. Copy everything above "your handlers", then write
// your own. They may be async.
//
//     muster-worker --serve 'file.gzip=exec ./serve.mjs'

// Standard output carries the answers, so all else that is printed goes to the job's log.
const write = process.stdout.write.bind(process.stdout);
process.stdout.write = process.stderr.write.bind(process.stderr);

class Park extends Error {}   // retrying cannot help: park the job until somebody looks at it
class Snooze extends Error {} // throw new Snooze("10s"): run it again later; this is no failure

// Reports progress: tell(job, { progress: { done: 3, total: 9 } }); or a checkpoint:
// tell(job, { checkpoint: VALUE }), which the next attempt finds in job.checkpoint.
function tell(job, what) {
  write(`${JSON.stringify({ id: job.id, ...what })}\n`);
}

async function answerTo(job, handlers) {
  try {
    if (!Object.hasOwn(handlers, job.kind)) throw new Park(`no handler for ${job.kind}`);
    const result = await handlers[job.kind](job.args, job);
    return JSON.stringify({ id: job.id, ok: result === undefined ? null : result });
  } catch (error) {
    const message = String(error?.message ?? error);
    if (error instanceof Snooze) return JSON.stringify({ id: job.id, snooze: message });
    const park = { code: "Park", message };
    if (error instanceof Park) return JSON.stringify({ id: job.id, park });
    console.error(error);
    const code = String(error?.code || error?.name || "Error"); // "ENOENT", "TypeError"
    return JSON.stringify({ id: job.id, error: { code, message } });
  }
}

// Reads jobs and writes answers, one per line, until there are no more jobs.
async function serve(handlers) {
  let text = "";
  for await (const chunk of process.stdin.setEncoding("utf8")) {
    text += chunk;
    for (let end; (end = text.indexOf("\n")) >= 0; text = text.slice(end + 1)) {
      write(`${await answerTo(JSON.parse(text.slice(0, end)), handlers)}\n`);
    }
  }
}

// ---- your handlers: they return the job's result ----

// `import ... from` runs before the lines above. So load what may print while it loads, such as
// dotenv, with `await import("dotenv/config")`.
import fs from "node:fs";
import { pipeline } from "node:stream/promises";
import zlib from "node:zlib";

// Writes path.gz, and returns both sizes. Args: {"path"}
async function gzip({ path }, job) {
  if (path.endsWith(".gz")) throw new Park(`${path} is packed already`);
  console.debug(`attempt ${job.attempt} at ${path}`);
  const total = fs.statSync(path).size;
  const source = fs.createReadStream(path, { highWaterMark: 1 << 24 });
  source.on("data", () => tell(job, { progress: { done: source.bytesRead, total } }));
  await pipeline(source, zlib.createGzip(), fs.createWriteStream(`${path}.gz`));
  return { before: total, after: fs.statSync(`${path}.gz`).size };
}

serve({ "file.gzip": gzip });
