// The process of the handlers: imports the user's file, and works on the jobs that it exports.
// usage: node runner.js development|production FILE [ADDRESS-FOR-A-DEBUGGER]
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { toBareError } from "../bare-error.js";
import { isJob, type WorkOptions, work } from "../worker.js";
import { type Mode, readEnvFiles } from "./env.js";
import { openInspectorWhenPortFree } from "./inspector.js";
import { installLoaderHooks, reportMissingFile, treatTypeScriptAsModules } from "./module-hooks.js";
import { SOURCES_FD } from "./remote.js";
import { findTsx, defineLazyReactGlobal } from "./tsx.js";

type Exports = Record<string, unknown>;

const [mode, file, debugAddress] = process.argv.slice(2) as [Mode, string, string?];
const stripsTypes = process.execArgv.includes("--experimental-strip-types");
const INTERNAL_FRAMES =
  /^\s+at .*(node:|\/node_modules\/(tsx|esbuild)\/|\/cli\/(runner|module-hooks)\.js).*\n?/gm;
const NEEDS_TSX = /ERR_(MODULE_NOT_FOUND|UNSUPPORTED_(DIR|TYPESCRIPT))|not provide an export/;

function exitWithError(message: string): never {
  console.error(message);
  process.exit(1);
}

function exitWithLoadError(error: unknown): never {
  if (!(error instanceof Error))
    exitWithError(`cannot load ${file}: ${toBareError(error).message}`);
  reportMissingFile(error);
  error.stack = (error.stack ?? String(error)).replace(INTERNAL_FRAMES, "").trimEnd();
  // Node.js shows the place of a syntax error in an ES module only if nobody catches it.
  if (error.stack.startsWith("SyntaxError") && !error.stack.includes("\n")) throw error;
  console.error(error.stack);
  if (error.cause) console.error("Caused by", toBareError(error.cause));
  if (!tsx && stripsTypes && NEEDS_TSX.test(error.stack)) {
    console.error(
      "Run `npm install tsx` if your code uses enums, `@/` path aliases, " +
        "imports without a .ts extension, or type imports without the `type` keyword.",
    );
  }
  process.exit(1);
}

Object.assign(process.env, readEnvFiles(mode));
process.env.NODE_ENV ??= mode;
if (debugAddress) await openInspectorWhenPortFree(debugAddress);
const tsx = findTsx(file);
// tsx is imported only now. With `--import`, it would also slow the loading of the library.
if (tsx) await import(tsx);
else if (stripsTypes) treatTypeScriptAsModules();
if (tsx) defineLazyReactGlobal(file);
// Only a child of remote.ts has process.send(), and lists its sources on a pipe.
installLoaderHooks(process.send ? SOURCES_FD : process.env.MUSTER_DEV_SOURCES);
// A child of remote.ts must not outlive its parent.
process.on("disconnect", () => process.exit(1));

const named: Exports = await import(pathToFileURL(resolve(file)).href).catch(exitWithLoadError);
// What CommonJS exports arrives as the default export.
const exported: Exports = { ...named, ...(isJob(named.default) ? {} : (named.default as object)) };
const jobs = [...new Set(Object.values(exported).flat().filter(isJob))];
if (jobs.length === 0) {
  exitWithError(
    `${file} does not export any jobs; add one, for example: ` +
      'export const hello = job("hello", { run: async () => {} })',
  );
}
try {
  work(jobs, exported.workOptions as WorkOptions | undefined);
} catch (error) {
  exitWithError(`${file}: ${(error as Error).message}`);
}
process.send?.("loaded");
