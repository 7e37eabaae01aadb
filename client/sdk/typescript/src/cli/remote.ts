// `muster dev FILE` when muster runs in a container: only the handlers, restarted on changes.
import { type ChildProcess, spawn } from "node:child_process";
import { type FSWatcher, lstatSync, readdirSync, watch } from "node:fs";
import { join } from "node:path";

const SOURCE = /^[^.].*\.([cm]?[jt]sx?|json)$|^\.env/;
const SETTLE_MS = 50; // an editor saves in several steps
const RECONNECT_MS = 1000;

/** Watches folder by folder: on Linux, `recursive` would walk all of node_modules. */
function watchSources(changed: () => void): void {
  const watchers = new Map<string, FSWatcher>();
  function enter(folder: string, name: string): void {
    if (name === "node_modules" || name.startsWith(".")) return;
    const path = join(folder, name);
    watchers.get(path)?.close();
    watchers.delete(path);
    try {
      if (!lstatSync(path).isDirectory()) return;
      const watcher = watch(path, (event, entry) => {
        if (entry && event === "rename") enter(path, entry);
        if (entry && SOURCE.test(entry)) changed();
      });
      watchers.set(path, watcher);
      watcher.on("error", () => watcher.close());
      for (const entry of readdirSync(path)) enter(path, entry);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT") console.error(`muster dev: cannot watch ${path}: ${code}`);
    }
  }
  enter(process.cwd(), "");
}

/** Runs Node.js with these arguments until this process is stopped. */
export function runHandlers(args: string[]): void {
  let child: ChildProcess | undefined;
  let timer: NodeJS.Timeout | undefined;

  function restartIn(ms: number): void {
    clearTimeout(timer);
    timer = setTimeout(restart, ms);
  }

  function restart(): void {
    child?.kill("SIGKILL"); // its event loop may be blocked
    const started = spawn(process.execPath, args, { stdio: ["ignore", 1, 2, "ipc"] });
    child = started;
    let loaded = false;
    started.on("message", () => {
      loaded = true;
    });
    started.on("close", () => {
      if (started !== child) return;
      if (loaded) restartIn(RECONNECT_MS);
      else console.error("muster dev: waiting for a file to change");
    });
  }

  watchSources(() => restartIn(SETTLE_MS));
  restart();
}
