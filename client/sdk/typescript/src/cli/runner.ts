// The process of the handlers: imports the user's file, and works on the jobs that it exports.
// usage: node runner.js development|production FILE [ADDRESS-FOR-A-DEBUGGER]
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { bare } from "../bare-error.js";
import { isJob, type WorkOptions, work } from "../worker.js";
import { type Mode, readEnvFiles } from "./env.js";
import { openInspector } from "./inspector.js";
import { hookModules, noteMissing, treatTypeScriptAsModules } from "./loader.js";
import { SOURCES_FD } from "./remote.js";
import { findTsx, provideJsxRuntime } from "./tsx.js";

type Exports = Record<string, unknown>;

const [mode, file, debugAddress] = process.argv.slice(2) as [Mode, string, string?];
const stripsTypes = process.execArgv.includes("--experimental-strip-types");
const NOT_THE_USERS =
  /^\s+at .*(node:|\/node_modules\/(tsx|esbuild)\/|\/cli\/(runner|loader)\.js).*\n?/gm;
const NEEDS_TSX = /ERR_(MODULE_NOT_FOUND|UNSUPPORTED_(DIR|TYPESCRIPT))|not provide an export/;

function stop(message: string): never {
  console.error(message);
  process.exit(1);
}

function cannotLoad(error: unknown): never {
  if (!(error instanceof Error)) stop(`${file} threw: ${bare(error).message}`);
  noteMissing(error);
  error.stack = (error.stack ?? String(error)).replace(NOT_THE_USERS, "").trimEnd();
  // Node.js tells the place of a syntax error in an ES module only if nobody catches it.
  if (error.stack.startsWith("SyntaxError") && !error.stack.includes("\n")) throw error;
  console.error(error.stack);
  if (error.cause) console.error("Caused by", bare(error.cause));
  if (!tsx && stripsTypes && NEEDS_TSX.test(error.stack)) {
    console.error(
      "For `@/` paths, imports without .ts or `type`, and enums, install tsx: npm install tsx",
    );
  }
  process.exit(1);
}

Object.assign(process.env, readEnvFiles(mode));
process.env.NODE_ENV ??= mode;
if (debugAddress) await openInspector(debugAddress);
const tsx = findTsx(file);
// Only now: with `--import`, the library's own modules would be slow to load, too.
if (tsx) await import(tsx);
else if (stripsTypes) treatTypeScriptAsModules();
if (tsx) provideJsxRuntime(file);
// remote.ts, which alone gives this process send(), reads the sources from a pipe.
hookModules(process.send ? SOURCES_FD : process.env.MUSTER_DEV_SOURCES);
// Only remote.ts connects to this process, which must not outlive it.
process.on("disconnect", () => process.exit(1));

const named: Exports = await import(pathToFileURL(resolve(file)).href).catch(cannotLoad);
// What CommonJS exports arrives as the default export.
const exported: Exports = { ...named, ...(isJob(named.default) ? {} : (named.default as object)) };
const jobs = [...new Set(Object.values(exported).flat().filter(isJob))];
if (jobs.length === 0) {
  stop(`${file} exports no job; write: export const hello = job("hello", { run: async () => {} })`);
}
try {
  work(jobs, exported.workOptions as WorkOptions | undefined);
} catch (error) {
  stop(`${file}: ${(error as Error).message}`);
}
process.send?.("loaded");
