// The file that lets the worker take back the jobs that a blocked process has not started. See
// "Withdrawing jobs from a blocked process" in proto/CHANNEL.md.
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";

/** The value of `start_marks` in the hello. */
export interface StartMarks {
  readonly fd: number;
  readonly key: string;
}

function createIn(folder: string): StartMarks | undefined {
  const key = randomBytes(16).toString("hex");
  const path = `${folder}/muster-${key}`;
  let fd: number | undefined;
  try {
    fd = openSync(path, "wx+", 0o600);
    unlinkSync(path);
    writeSync(fd, key);
    return { fd, key };
  } catch {
    if (fd !== undefined) closeSync(fd);
    return undefined;
  }
}

/** Prefers /dev/shm, where a write never waits for a disk. */
export function createStartMarks(): StartMarks | undefined {
  return createIn("/dev/shm") ?? createIn(tmpdir());
}

const withdrawnFlag = new Uint8Array(1);

/**
 * Marks a job as started, and returns whether it may start. The write must come before the read:
 * the worker does the same from its side, so at least one of the two sees the other.
 */
export function markStarted({ fd }: StartMarks, offset: number, token: string): boolean {
  try {
    if (writeSync(fd, token, offset + 1) !== token.length) return false;
    return readSync(fd, withdrawnFlag, 0, 1, offset) === 1 && withdrawnFlag[0] === 0;
  } catch (error) {
    process.emitWarning(
      `muster: cannot mark job ${token} as started (${error}); returning it to the worker`,
    );
    return false;
  }
}
