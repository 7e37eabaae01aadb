import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";

/** The URL of the tsx in this file's project, if it has one. Importing that turns it on. */
export function findTsx(file: string): string | undefined {
  try {
    return pathToFileURL(createRequire(resolve(file)).resolve("tsx")).href;
  } catch {
    return undefined;
  }
}
