// Jobs that ignore their stop, for test_hung_jobs.py.
import { AsyncLocalStorage } from "node:async_hooks";
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { configure, job } from "muster-jobs";
import { work } from "muster-jobs/worker";

const note = (event, id) => appendFileSync(process.env.HANDLER_LOG, `${event} ${id}\n`);
const scope = new AsyncLocalStorage(); // as an error tracker has

configure({
  hooks: [
    {
      run: ({ id }, next) => scope.run(id, next).finally(() => note("unlock", id)),
      failure: () => note("error", scope.getStore()),
    },
    { run: ({ meta }, next) => (meta === "swallow" ? next().catch(() => {}) : next()) },
    { run: ({ meta }, next) => (meta === "retry" ? next().catch(next) : next()) },
  ],
});
work([
  job("ping").handle(() => {}),
  job("hang").handle(async ({ how }, run) => {
    note("start", run.id);
    while (!existsSync(`${process.env.GATES}/${run.id}`)) await setTimeout(10);
    note("cleanup", run.id);
    if (how === "gives up") run.signal.throwIfAborted();
  }),
]);
