// Finds the C programs: in MUSTER_BIN, in their npm package, or on PATH.
import * as fs from "node:fs";
import { createRequire } from "node:module";
import { basename, delimiter, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { invalidError } from "../../errors.js";

const PACKAGE = `muster-jobs-linux-${process.arch}`;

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
      throw invalidError(
        `${path} is not executable; ask its owner to run \`chmod +x\` on the muster binaries`,
      );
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

/** Returns the path of a program. Throws an error that says how to install it. */
export function findProgram(name: string): string {
  const { MUSTER_BIN, PATH = "" } = process.env;
  if (MUSTER_BIN) {
    const path = resolve(MUSTER_BIN, name);
    if (isElfProgram(path)) return path;
    throw invalidError(`compiled binary ${name} not found in MUSTER_BIN (${MUSTER_BIN})`);
  }
  if (process.platform !== "linux") {
    throw invalidError(
      "the muster binaries require Linux. " +
        "Run them in a container and set MUSTER_CHANNEL for this process; " +
        'see "Developing on macOS and Windows" in docs/containers.md in the muster repository',
    );
  }
  const onPath = PATH.split(delimiter).map((folder) => resolve(folder, name));
  const path = findInPackage(name) ?? onPath.find(isElfProgram);
  if (path) return path;
  throw invalidError(
    `the muster binaries are not installed. Install ${PACKAGE}-VERSION.tgz, which ` +
      "`./run release` builds in the muster source tree, " +
      "or set MUSTER_BIN to the directory that contains the binaries. " +
      "npm skips that package when run with --omit=optional. " +
      "For a standalone build of Next.js, add " +
      `outputFileTracingIncludes: { "/*": ["./node_modules/${PACKAGE}/**/*"] } to next.config`,
  );
}
