// The process that worker.ts talks to.
import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { job } from "../../src/index.js";
import { work } from "../../src/worker.js";

work([
  job("elsewhere", { queue: "other" }),
  job("talk", {
    queue: "q",
    async run(word: unknown) {
      console.debug(word);
      await setTimeout(1);
      console.error("%s again", word);
      return word;
    },
  }),
  job("wait", {
    async run(_, { signal }) {
      if (!signal.aborted) await once(signal, "abort");
      signal.throwIfAborted();
    },
  }),
  job("forget", {
    async run(_, { signal }) {
      void Promise.reject(new Error("forgotten"));
      await once(signal, "abort");
    },
  }),
  job("leave", {
    async run(_, { signal }) {
      while (!signal.aborted) await setTimeout(1);
    },
  }),
  job("flood", {
    async run(_, { log, saveCheckpoint, signal }) {
      for (let i = 1; i <= 5000; i++) log("x".repeat(1000), i);
      saveCheckpoint("saved");
      await once(signal, "abort");
      throw signal.reason;
    },
  }),
  job("late", { run: () => void setTimeout(1).then(() => Promise.reject(new Error("late"))) }),
]);
