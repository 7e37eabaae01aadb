// Support for tsx, which runs the TypeScript and JSX that Node.js cannot run by itself.
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { readCompilerOptions } from "./tsconfig.js";

function findModule(name: string, file: string): string | undefined {
  try {
    return pathToFileURL(createRequire(resolve(file)).resolve(name)).href;
  } catch {
    return undefined;
  }
}

/** Returns the URL of tsx if the file's project has it. Importing that URL activates tsx. */
export function findTsx(file: string): string | undefined {
  return findModule("tsx", file);
}

/**
 * Lets JSX work without `import React`, as in Next.js. tsx compiles it to React.createElement()
 * under "jsx": "preserve", and in all files that tsconfig.json does not include, such as those of
 * other workspaces. No option changes the latter, so `React` becomes a global, loaded on first use.
 */
export function defineLazyReactGlobal(file: string): void {
  const require = createRequire(resolve(file));
  const source = readCompilerOptions(file).jsxImportSource ?? "react";
  const runtime = `${source}/jsx-runtime`;
  if ("React" in globalThis || !findModule(runtime, file)) return;
  let react: unknown;
  Object.defineProperty(globalThis, "React", {
    configurable: true,
    get: () => (react ??= { ...require(source), Fragment: require(runtime).Fragment }),
    set(value) {
      react = value;
    },
  });
}
