// Finds the C programs, and runs one as if it were this process.
import { spawn } from "node:child_process";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { basename, delimiter, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { fail } from "./fail.js";

const PACKAGE = `muster-jobs-linux-${process.arch}`;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
/**
 * A signal that repeats within this time is dropped. Under `npm run`, Ctrl-C arrives twice, and a
 * second signal would cut the running jobs short.
 */
const REPEAT_MS = 250;

function findInPackage(name: string): string | undefined {
  let folder: string;
  try {
    const paths = [dirname(fileURLToPath(import.meta.url)), process.cwd()];
    folder = dirname(createRequire(import.meta.url).resolve(`${PACKAGE}/package.json`, { paths }));
  } catch {
    return undefined;
  }
  // Some package managers and archives drop the executable bits.
  for (const program of fs.readdirSync(join(folder, "bin"))) {
    const path = join(folder, "bin", program);
    try {
      if (!(fs.statSync(path).mode & 0o100)) fs.chmodSync(path, 0o755);
    } catch {
      fail(`${path} is not executable; as its owner, run chmod +x on the files in that folder`);
    }
  }
  return join(folder, "bin", name);
}

/**
 * Whether the file is the compiled program. This command is on PATH under the same name, as a
 * script or as a link to a version manager.
 */
function isElfProgram(path: string): boolean {
  try {
    fs.accessSync(path, fs.constants.X_OK);
    const isItself = basename(fs.realpathSync(path)) === basename(path);
    return isItself && fs.readFileSync(path).toString("latin1", 0, 4) === "\x7fELF";
  } catch {
    return false;
  }
}

function findProgram(name: string): string {
  const { MUSTER_BIN, PATH = "" } = process.env;
  if (MUSTER_BIN) {
    const path = resolve(MUSTER_BIN, name);
    if (isElfProgram(path)) return path;
    fail(`MUSTER_BIN is ${MUSTER_BIN}, which is not a folder with the compiled program ${name}`);
  }
  if (process.platform !== "linux") {
    fail(
      "muster's programs need Linux. Run them in a container, and set MUSTER_CHANNEL here; " +
        'see "Developing on macOS and Windows" in muster\'s docs/containers.md',
    );
  }
  const onPath = PATH.split(delimiter).map((folder) => resolve(folder, name));
  return (
    findInPackage(name) ??
    onPath.find(isElfProgram) ??
    fail(
      `muster's programs are not installed. Install the file ${PACKAGE}-VERSION.tgz, which ` +
        "`./run release` builds in muster's source, or set MUSTER_BIN to their folder. " +
        "npm leaves that file out with --omit=optional",
    )
  );
}

/** Starts a watchdog that kills `pid` if this process dies. Returns a function that cancels it. */
function startWatchdog(pid: number): () => void {
  // Heroku and systemd send SIGTERM to every process, and SIGKILL only later.
  const script = `trap '' TERM; read -r _ || kill -KILL ${pid}`;
  const { stdin } = spawn("/bin/sh", ["-c", script], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  stdin.on("error", () => {});
  return () => stdin.write("\n");
}

/** Passes signals on to the program, and ends as it does. */
export function runProgram(name: string, args: string[]): void {
  const path = findProgram(name);
  const last = new Map<string, number>();
  for (const signal of SIGNALS) {
    process.on(signal, () => {
      if (performance.now() - (last.get(signal) ?? -REPEAT_MS) < REPEAT_MS) return;
      last.set(signal, performance.now());
      child.kill(signal);
    });
  }
  // The child is detached, so that the terminal's signals reach it only once, from here.
  const child = spawn(path, args, { stdio: "inherit", detached: true });
  child.on("error", (error: NodeJS.ErrnoException) => {
    const why =
      error.code === "ENOENT" ? "it needs glibc; use the programs of `./run release`" : error.code;
    fail(`cannot start ${path}: ${why}`);
  });
  if (child.pid === undefined) return;
  const cancelWatchdog = startWatchdog(child.pid);
  process.on("SIGTSTP", () => {
    if (child.kill("SIGSTOP")) process.kill(process.pid, "SIGSTOP");
  });
  for (const signal of ["SIGCONT", "SIGWINCH"] as const) {
    process.on(signal, () => child.kill(signal));
  }
  child.on("exit", (status, signal) => {
    cancelWatchdog();
    if (!signal) process.exit(status ?? 1);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
    process.exit(128 + constants.signals[signal]); // Node.js ignores SIGPIPE
  });
}
