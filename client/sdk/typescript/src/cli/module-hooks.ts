// Hooks into Node.js's module loading, to allow `server-only` and list the application's files.
import { appendFileSync } from "node:fs";
import Module, { type ResolveHook } from "node:module";
import { isAbsolute, sep } from "node:path";
import { fileURLToPath } from "node:url";

/** The name or the descriptor of a file that lists the sources, for `muster dev` to watch. */
type SourceList = string | number | undefined;
type Resolved = { url: string; format?: string };
type SyncHook = (name: string, context: object, next: (name: string) => Resolved) => Resolved;

/** Next.js marks server code by importing this, which throws outside of its bundler. */
const SERVER_ONLY = "server-only";
const EMPTY = { url: new URL("empty.cjs", import.meta.url).href, shortCircuit: true };
const { registerHooks } = Module as { registerHooks?: (hooks: { resolve: SyncHook }) => void };
const listed = new Set<string>();
let sourceList: SourceList;

function appendToSourceList(path: string): void {
  if (!sourceList || listed.has(path)) return;
  listed.add(path);
  try {
    appendFileSync(sourceList, `${path}\n`);
  } catch {} // `muster dev` has ended
}

function reportSource(path: string): void {
  if (!path.includes(`${sep}node_modules${sep}`)) appendToSourceList(path);
}

/** Lists the file that an import did not find, since it may still appear, as during a build. */
export function reportMissingFile({ message }: Error): void {
  const path = /^Cannot find (?:module|package) '(.+?)'(?:$|\.| imported)/m.exec(message)?.[1];
  if (path && isAbsolute(path)) appendToSourceList(path);
}

function reportResolvedSource<T extends { url: string }>(resolved: T): T {
  if (sourceList && resolved.url.startsWith("file:")) reportSource(fileURLToPath(resolved.url));
  return resolved;
}

/** Without registerHooks(), Node.js calls this and resolve() in a thread of their own. */
export function initialize(list: SourceList): void {
  sourceList = list;
}

export const resolve: ResolveHook = async (name, context, next) =>
  name === SERVER_ONLY ? EMPTY : reportResolvedSource(await next(name, context));

function hookImport(): void {
  const resolve: SyncHook = (name, _context, next) =>
    name === SERVER_ONLY ? EMPTY : reportResolvedSource(next(name));
  if (registerHooks) registerHooks({ resolve });
  else Module.register?.(import.meta.url, { data: sourceList });
}

function hookRequire(): void {
  const commonJs = Module.prototype as Module & { load(path: string): void };
  const { require, load } = commonJs;
  commonJs.require = function (this: Module, name: string) {
    return name === SERVER_ONLY ? {} : require.call(this, name);
  };
  commonJs.load = function (this: Module, path: string) {
    reportSource(path);
    load.call(this, path);
  };
}

export function installLoaderHooks(list: SourceList): void {
  initialize(list);
  hookImport();
  hookRequire();
}

/** `npm init` writes "type": "commonjs", under which Node.js refuses `import` in a .ts file. */
export function treatTypeScriptAsModules(): void {
  registerHooks?.({
    resolve(name, _context, next) {
      const found = next(name);
      return found.url.endsWith(".ts") ? { ...found, format: "module-typescript" } : found;
    },
  });
}
