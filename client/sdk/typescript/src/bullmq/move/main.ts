#!/usr/bin/env node
// The command `muster-from-bullmq`. See docs/moving/bullmq.md.
import "../../node.js";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { MusterError } from "../../errors.js";
import { Move } from "./move.js";

const USAGE = `usage: muster-from-bullmq [--back] [--prefix PREFIX] QUEUE...

Moves the waiting jobs, delayed jobs and job schedulers of BullMQ queues from
REDIS_URL to MUSTER_URL. Stop your application and all its Workers first. If
the command is interrupted, run it again before you start them.

  --back           move from muster back to Redis
  --prefix PREFIX  the queues' prefix option (default: bull)

The exit status is 1 if an unfinished job or a scheduler is left behind.`;

const RUN_AGAIN = "Run the command again before you start your application.";

const OPTIONS = {
  back: { type: "boolean" },
  prefix: { type: "string", default: "bull" },
  help: { type: "boolean", short: "h" },
} as const;

function parseCommand() {
  try {
    const { values, positionals: queues } = parseArgs({ options: OPTIONS, allowPositionals: true });
    if (values.help) {
      console.log(USAGE);
      process.exit(0);
    }

    const url = process.env.REDIS_URL;
    if (!queues.length) throw new Error("name at least one queue");
    if (!url) throw new Error("set REDIS_URL, for example to redis://127.0.0.1:6379");
    return { ...values, queues, url };
  } catch (error) {
    console.error(`muster-from-bullmq: ${Object(error).message}\n\n${USAGE}`);
    process.exit(2);
  }
}

/** Returns the exit status. */
async function main(): Promise<number> {
  const { back, prefix, queues, url } = parseCommand();

  const bullmq = await import("bullmq").catch(() => undefined);
  if (!bullmq?.createRedisBackend)
    throw new Error("BullMQ 6 is required; run `npm install bullmq@6 ioredis`");
  const { RedisSide } = await import("./redis-side.js");
  const { MusterSide } = await import("./muster-side.js");

  const moves: Move[] = [];
  for (const name of queues) {
    const redis = await RedisSide.open(name, prefix, url);
    const muster = await MusterSide.open(name, prefix);
    const move = back ? new Move(muster, redis) : new Move(redis, muster);
    await move.checkNoWorkers();
    moves.push(move);
  }

  process.once("SIGINT", () => {
    console.error(`\n${RUN_AGAIN}`);
    process.kill(process.pid, "SIGINT");
  });

  let status = 0;
  for (const move of moves) {
    const isComplete = await move.run().catch((error) => {
      const origin = error instanceof MusterError ? "" : "a request to Redis failed: ";
      throw new Error(`${origin}${error.message}\n${RUN_AGAIN}`);
    });
    if (!isComplete) status = 1;
  }
  return status;
}

/** Open connections would keep the process alive, but output to a pipe must not be cut off. */
function exitAfterOutput(status: number): void {
  process.stdout.write("", () => process.stderr.write("", () => process.exit(status)));
}

// A move holds one page of jobs, but V8 would let more garbage pile up the longer it runs.
setFlagsFromString("--heap-growing-percent=20");

main().then(exitAfterOutput, ({ message }) => {
  console.error(`muster-from-bullmq: ${message}`);
  exitAfterOutput(1);
});
