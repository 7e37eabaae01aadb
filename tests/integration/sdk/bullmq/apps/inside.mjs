// The guide's recipe for NestJS: muster's own jobs run inside the application.
import "reflect-metadata";
import { existsSync } from "node:fs";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { configure, job } from "muster-jobs";
import { work } from "muster-jobs/worker";
import { note, until } from "./common.cjs";

const gated = job("gated");
configure({ hooks: [{ start: () => note("hook", "start"), stop: () => note("hook", "stop") }] });

class JobsService {
  onApplicationBootstrap() {
    this.worker = work([gated.handle((_args, { signal }) => this.pass(signal))]);
    note("listeners", process.listenerCount("SIGTERM"));
  }

  async pass(signal) {
    note("started", process.pid);
    console.log("at the gate");
    await until(() => signal.aborted || existsSync("gate"));
    if (signal.aborted) note("aborted", signal.reason.code);
    return "passed";
  }

  async onModuleDestroy() {
    note("closing");
    await this.worker.close();
    note("closed");
  }
}

class AppModule {}
Module({ providers: [JobsService] })(AppModule);
const app = await NestFactory.createApplicationContext(AppModule, { logger: ["error"] });
app.enableShutdownHooks();
