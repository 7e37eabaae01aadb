// `muster dev FILE` when muster runs in a container: only the handlers, restarted on changes.
import { type ChildProcess, spawn } from "node:child_process";
import { type FSWatcher, lstatSync, readdirSync, watch, watchFile } from "node:fs";
import { basename, dirname, isAbsolute, join, relative } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";

/** Where a process of handlers lists the files that it loads. */
export const SOURCES_FD = 4;
const SOURCE = /^([^.].*\.[cm]?[jt]sx?|\.env.*|package\.json|tsconfig\.json)$/;
const SETTLE_MS = 50; // an editor saves in several steps
const POLL_MS = 300;
const RECONNECT_MS = 500;
const RECONNECT_MAX_MS = 8000;

/**
 * Calls `changed` when a source file below the current folder changes, or appears in a new folder.
 * It watches each folder by itself, because on Linux `recursive` would walk all of node_modules.
 */
function watchSources(changed: () => void): void {
  const watchers = new Map<string, FSWatcher>();
  function watchFolderRecursively(folder: string, name: string): void {
    if (SOURCE.test(name)) changed();
    if (name === "node_modules" || name.startsWith(".")) return;
    const path = join(folder, name);
    watchers.get(path)?.close();
    watchers.delete(path);
    try {
      if (!lstatSync(path).isDirectory()) return;
      const watcher = watch(path, (event, entry) => {
        if (entry && event === "rename") watchFolderRecursively(path, entry);
        else if (entry && SOURCE.test(entry)) changed();
      });
      watchers.set(path, watcher);
      watcher.on("error", () => watcher.close());
      for (const entry of readdirSync(path)) watchFolderRecursively(path, entry);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT") console.error(`muster dev: cannot watch ${path}: ${code}`);
    }
  }
  watchFolderRecursively(process.cwd(), "");
}

/** Whether watchSources() covers this file. */
function isWatched(path: string): boolean {
  const folders = relative(".", dirname(path));
  const isSkipped = isAbsolute(folders) || /(^|[\\/])(\.|node_modules)/.test(folders);
  return SOURCE.test(basename(path)) && !isSkipped;
}

/** Runs Node.js with these arguments until this process is stopped. */
export function runHandlersWithReload(args: string[]): void {
  let newest: ChildProcess | undefined;
  let loaded = false;
  let timer: NodeJS.Timeout | undefined;
  let pause = RECONNECT_MS;
  const polled = new Set<string>();

  function restartAfter(ms: number): void {
    clearTimeout(timer);
    timer = setTimeout(restartHandlers, ms);
  }

  /** Watches an imported file by polling, which survives a build that replaces its folder. */
  function watchImported(path: string): void {
    if (polled.has(path) || isWatched(path)) return;
    polled.add(path);
    watchFile(path, { interval: POLL_MS }, () => restartAfter(SETTLE_MS));
  }

  function restartHandlers(): void {
    // A process that is connected ends by itself: the worker drains it when the next one arrives.
    if (!loaded) newest?.kill("SIGKILL");
    const began = performance.now();
    const child = spawn(process.execPath, args, { stdio: ["ignore", 1, 2, "ipc", "pipe"] });
    createInterface(child.stdio[SOURCES_FD] as Readable).on("line", watchImported);
    newest = child;
    loaded = false;
    child.on("message", () => {
      loaded ||= child === newest;
    });
    child.on("close", () => {
      if (child !== newest) return;
      if (!loaded) return console.error("muster dev: waiting for a file to change");
      if (performance.now() - began > RECONNECT_MAX_MS) pause = RECONNECT_MS;
      restartAfter(pause);
      pause = Math.min(2 * pause, RECONNECT_MAX_MS);
    });
  }

  watchSources(() => restartAfter(SETTLE_MS));
  restartAfter(0);
}
