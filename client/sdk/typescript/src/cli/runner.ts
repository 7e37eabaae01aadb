// The process of the handlers: imports the user's file, and works on the jobs that it exports.
// usage: node runner.js development|production FILE
import Module from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { echoConsole } from "../context.js";
import { isJob, type WorkOptions, work } from "../worker.js";
import { type Mode, readEnvFiles } from "./env.js";
import { findTsx } from "./tsx.js";

type Exports = Record<string, unknown>;
type Resolved = { url: string; format?: string };
type ResolveHook = (name: string, context: object, next: (name: string) => Resolved) => Resolved;

const [mode, file] = process.argv.slice(2) as [Mode, string];
const stripsTypes = process.execArgv.includes("--experimental-strip-types");
const NOT_THE_USERS = /^\s+at .*(node:|\/node_modules\/(tsx|esbuild)\/|\/cli\/runner\.js).*\n?/gm;
const NEEDS_TSX = /ERR_(MODULE_NOT_FOUND|UNSUPPORTED_(DIR|TYPESCRIPT))|not provide an export/;

/** `npm init` writes "type": "commonjs", under which Node.js refuses `import` in a .ts file. */
function treatTypeScriptAsModules(): void {
  const { registerHooks } = Module as { registerHooks?: (hooks: { resolve: ResolveHook }) => void };
  registerHooks?.({
    resolve(name, _context, next) {
      const found = next(name);
      return found.url.endsWith(".ts") ? { ...found, format: "module-typescript" } : found;
    },
  });
}

/** Next.js marks server code with `import "server-only"`, which throws outside of its bundler. */
function allowServerOnly(): void {
  const commonJs = Module.prototype;
  const { require } = commonJs;
  commonJs.require = function (this: Module, name: string) {
    return name === "server-only" ? {} : require.call(this, name);
  };
}

function stop(message: string): never {
  console.error(message);
  process.exit(1);
}

function cannotLoad(error: unknown): never {
  if (!(error instanceof Error)) stop(`${file} threw: ${String(error)}`);
  error.stack = (error.stack ?? String(error)).replace(NOT_THE_USERS, "").trimEnd();
  // Node.js tells the place of a syntax error in an ES module only if nobody catches it.
  if (error.stack.startsWith("SyntaxError") && !error.stack.includes("\n")) throw error;
  console.error(error.stack);
  if (error.cause) console.error("Caused by", error.cause);
  if (!tsx && stripsTypes && NEEDS_TSX.test(error.stack)) {
    console.error(
      "For `@/` paths, imports without .ts or `type`, and enums, install tsx: npm install tsx",
    );
  }
  process.exit(1);
}

Object.assign(process.env, readEnvFiles(mode));
process.env.NODE_ENV ??= mode;
const tsx = findTsx(file);
// Only now: with `--import`, the library's own modules would be slow to load, too.
if (tsx) await import(tsx);
else if (stripsTypes) treatTypeScriptAsModules();
allowServerOnly();
if (mode === "development") echoConsole();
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
