// A small NestJS application, with bull-board. Decorators are applied by hand, so that it needs no
// compiler. It adds three jobs, and stays until SIGTERM.
require("reflect-metadata");
const { once } = require("node:events");
const { createBullBoard } = require("@bull-board/api");
const { BullMQAdapter } = require("@bull-board/api/bullMQAdapter");
const { ExpressAdapter } = require("@bull-board/express");
const bull = require("@nestjs/bullmq");
const { Inject, Module, Scope } = require("@nestjs/common");
const { NestFactory } = require("@nestjs/core");
const { awaitFirstEvent, connection, note, until } = require("./common.cjs");

const signalled = once(process, "SIGTERM");

class MailProcessor extends bull.WorkerHost {
  async process(job) {
    if (job.name === "bad") throw new Error("bounced");
    note("started", job.name);
    if (job.name === "slow") await signalled;
    return `${job.name} to ${job.data.to}`;
  }

  onCompleted(job, result) {
    note("completed", job.name, result);
  }

  onFailed(job, error) {
    note("failed", job.name, job.attemptsMade, error.message);
  }
}

class ReportProcessor extends bull.WorkerHost {
  static instances = 0;

  constructor(job) {
    super();
    this.scope = [job.data, ++ReportProcessor.instances];
  }

  async process() {
    note("scope", ...this.scope);
  }
}

class MailEvents extends bull.QueueEventsHost {
  onFailed({ jobId, failedReason }) {
    note("queue event", jobId, failedReason);
  }
}

class AppModule {}

function decorate(decorator, { prototype }, method) {
  decorator(prototype, method, Object.getOwnPropertyDescriptor(prototype, method));
}

bull.Processor("mail", { concurrency: 2 })(MailProcessor);
decorate(bull.OnWorkerEvent("completed"), MailProcessor, "onCompleted");
decorate(bull.OnWorkerEvent("failed"), MailProcessor, "onFailed");
bull.Processor({ name: "reports", scope: Scope.REQUEST })(ReportProcessor);
Inject(bull.JOB_REF)(ReportProcessor, undefined, 0);
bull.QueueEventsListener("mail")(MailEvents);
decorate(bull.OnQueueEvent("failed"), MailEvents, "onFailed");
Module({
  imports: [
    bull.BullModule.forRoot({ connection, defaultJobOptions: { attempts: 2 } }),
    bull.BullModule.registerQueue({ name: "mail" }, { name: "reports" }),
  ],
  providers: [MailProcessor, ReportProcessor, MailEvents],
})(AppModule);

async function lookAtBoard(queue) {
  const serverAdapter = new ExpressAdapter();
  createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter });
  const server = serverAdapter.getRouter().listen(0, "127.0.0.1");
  await once(server, "listening");
  const call = (path, method) =>
    fetch(`http://127.0.0.1:${server.address().port}/api/queues${path}`, { method });
  const [{ counts, jobs }] = (await (await call("?activeQueue=mail&status=failed")).json()).queues;
  const shown = jobs.map(({ id, name, data, failedReason }) => [id, name, data, failedReason]);
  note("board", counts, shown, (await (await call("/mail/bad")).json()).status);
  note(
    "board",
    (await call("/mail/bad/flow")).status,
    (await call("/mail/bad/clean", "PUT")).status,
  );
  note("board", await queue.getFailedCount());
  server.close().closeAllConnections();
}

async function main() {
  const app = await NestFactory.createApplicationContext(AppModule, { logger: ["error"] });
  app.enableShutdownHooks();
  const [mail, reports] = ["mail", "reports"].map((name) => app.get(bull.getQueueToken(name)));
  const { queueEvents } = app.get(MailEvents);
  await awaitFirstEvent(mail, queueEvents);
  await (await mail.add("welcome", { to: "ada" })).waitUntilFinished(queueEvents);
  await Promise.all([once(queueEvents, "failed"), mail.add("bad", {}, { jobId: "bad" })]);
  await lookAtBoard(mail);
  await reports.addBulk(["a", "b"].map((data) => ({ name: "report", data })));
  await until(async () => (await reports.getCompletedCount()) === 2);
  await mail.add("slow", { to: "grace" });
}

main();
