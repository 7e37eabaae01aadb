#!/usr/bin/env node
// The package's `muster` command. It runs dev, up, work and handle for a file of jobs, and passes
// all else to the compiled program.
import { statSync } from "node:fs";
import { relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type Mode, readEnvFiles } from "./env.js";
import { fail, warn } from "./fail.js";
import { chooseDebugAddress, INSPECT } from "./inspector.js";
import { runProgram } from "./programs.js";
import { readCompilerOptions } from "./tsconfig.js";
import { findTsx } from "./tsx.js";

const HANDLE_EXAMPLE =
  "muster-worker --app 'cd /srv/shop/current && exec node_modules/.bin/muster handle jobs.ts'";
const USAGE = `With a TypeScript or JavaScript file that exports jobs:
  muster dev FILE [options]    run everything, and reload the jobs when a file is saved
  muster up FILE [options]     run everything as one service
  muster work FILE [options]   run only a worker, with the options of muster-worker
Each also takes --inspect[=[HOST:]PORT], which lets a debugger attach to the jobs.

For a worker that loads a new release on SIGHUP:
  muster handle FILE           run only the handlers, in the process that a worker starts:
    ${HANDLE_EXAMPLE}
`;
const RUNNER = new URL("runner.js", import.meta.url);
const SOURCE = /\.[cm]?[jt]sx?$/;
const TYPESCRIPT = /\.([cm]?ts|[jt]sx)$/;

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/**
 * Returns the index of FILE, or -1. It is the first argument, or a source file among the options.
 */
function indexOfJobsFile(args: string[]): number {
  if (args.includes("--")) return -1;
  if (args[0] !== undefined && !args[0].startsWith("-")) return 0;
  return args.findIndex((arg) => SOURCE.test(arg) && isFile(arg));
}

function checkJobsFile(file: string): void {
  if (!isFile(file))
    fail(`file ${resolve(file)} not found; specify the file that exports your jobs`);
}

function failWithoutTsx(file: string): never {
  return fail(
    `Node.js ${process.versions.node} needs tsx to run ${file}; ` +
      "install it with `npm install tsx`",
  );
}

/** The options with which Node.js can import the file. */
function typeStrippingFlags(file: string): string[] {
  if (!TYPESCRIPT.test(file) || findTsx(file)) return [];
  const strip = "--experimental-strip-types";
  if (file.endsWith("x") || !process.allowedNodeEnvironmentFlags.has(strip)) failWithoutTsx(file);
  return [strip, "--disable-warning=ExperimentalWarning"];
}

function warnAboutDecorators(file: string): void {
  if (!TYPESCRIPT.test(file) || !readCompilerOptions(file).emitDecoratorMetadata) return;
  warn(
    `emitDecoratorMetadata in tsconfig.json is ignored when running ${file}. ` +
      "If your jobs need it, as with NestJS or TypeORM, " +
      "compile them with tsc and pass the compiled file instead",
  );
}

function shellQuote(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** The runner reads the other variables itself, so that a reload sees their new values. */
function setMusterVariables(variables: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(variables)) {
    if (/^MUSTERD?_/.test(name)) process.env[name] = value;
  }
}

async function launchJobsFile(command: string, file: string, flags: string[]): Promise<void> {
  checkJobsFile(file);
  const mode: Mode = command === "dev" ? "development" : "production";
  const variables = { ...process.env, ...readEnvFiles(mode, warn) };
  const options = flags.filter((flag) => !INSPECT.test(flag));
  const debugAddress = await chooseDebugAddress(flags);
  // The path is relative to keep it short, since the worker's log shows the command.
  const runner = relative(".", fileURLToPath(RUNNER));
  const args = [...typeStrippingFlags(file), runner, mode, file];
  if (debugAddress) args.push(debugAddress);
  warnAboutDecorators(file);
  if (command === "dev" && variables.MUSTER_CHANNEL?.startsWith("tcp://")) {
    if (options.length > 0) {
      fail(
        `${options[0]} cannot be used when MUSTER_CHANNEL is set, ` +
          "because this process only runs handlers; pass it to the server instead",
      );
    }
    return (await import("./remote.js")).runHandlersWithReload(args);
  }
  setMusterVariables(variables);
  if (command === "work") {
    const app = `exec ${[process.execPath, ...args].map(shellQuote).join(" ")}`;
    runProgram("muster-worker", [...options, "--app", app]);
  } else {
    runProgram("muster", [command, ...options, "--", process.execPath, ...args]);
  }
}

/**
 * Turns this process into the runner. A child process would not do, because the worker signals and
 * watches the process that it has started, and has given the channel to that one.
 */
async function runHandlers([file, ...rest]: string[]): Promise<void> {
  if (file === undefined || file.startsWith("-") || rest.length > 0)
    fail("usage: muster handle FILE; pass any options to muster-worker instead");
  if (!process.env.MUSTER_CHANNEL) {
    fail(
      `\`muster handle\` must be started by a worker, as in: ${HANDLE_EXAMPLE}\n` +
        `To start a worker as well, run \`muster work ${file}\`.`,
    );
  }
  checkJobsFile(file);
  const flags = typeStrippingFlags(file);
  // It is too late to switch type stripping on, but newer versions have it on by default.
  if (flags.length > 0 && !("typescript" in process.features && process.features.typescript))
    failWithoutTsx(file);
  warnAboutDecorators(file);
  setMusterVariables(readEnvFiles("production", warn));
  process.execArgv.push(...flags);
  process.argv = [process.execPath, fileURLToPath(RUNNER), "production", file];
  await import(RUNNER.href);
}

const words = process.argv.slice(2);
const [command = "help", ...args] = words;
const takesFile = ["dev", "up", "work"].includes(command);
const isHelp = (word: string): boolean => word === "--help" || word === "-h";
const at = takesFile ? indexOfJobsFile(args) : -1;
const file = args[at];
if (command === "handle") {
  if (args.some(isHelp)) console.log(USAGE);
  else await runHandlers(args);
} else if (takesFile && args.some(isHelp) && !args.includes("--")) {
  console.log(USAGE);
  if (command === "work") runProgram("muster-worker", ["--help"]);
  else runProgram("muster", [command, "--help"]);
} else if (file !== undefined) {
  await launchJobsFile(command, file, args.toSpliced(at, 1));
} else if (command === "work") {
  fail(
    "the first argument must be the file that exports your jobs; usage: muster work FILE [options]",
  );
} else {
  if (args.length === 0 && (command === "help" || isHelp(command))) console.log(USAGE);
  runProgram("muster", words);
}
