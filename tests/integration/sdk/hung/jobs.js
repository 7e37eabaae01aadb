// Jobs that ignore their stop, for test_hung_jobs.py.
import { AsyncLocalStorage } from "node:async_hooks";
import { appendFileSync } from "node:fs";
import { configure, job } from "muster-jobs";
import { work } from "muster-jobs/worker";

const note = (event, id) => appendFileSync(process.env.HANDLER_LOG, `${event} ${id}\n`);
const scope = new AsyncLocalStorage(); // as an error tracker has
const never = () => new Promise(() => {});

configure({
  hooks: [
    {
      run: ({ id }, next) => scope.run(id, next).finally(() => note("cleanup", id)),
      failure: () => note("error", scope.getStore()),
    },
  ],
});
work([
  job("hang").handle(async (_, { id }) => {
    note("start", id);
    await never();
  }),
]);
