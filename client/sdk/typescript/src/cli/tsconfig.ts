// The project's tsconfig.json, for the options that tsx does not follow.
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";

export interface CompilerOptions {
  emitDecoratorMetadata?: boolean;
  jsxImportSource?: string;
}

const STRING_OR_COMMENT = /("(?:\\.|[^"\\])*")|\/\/.*|\/\*[\s\S]*?\*\//g;
const STRING_OR_TRAILING_COMMA = /("(?:\\.|[^"\\])*")|,(?=\s*[\]}])/g;

function findNearestConfig(path: string): string | undefined {
  const folder = dirname(path);
  if (folder === path) return undefined;
  const config = join(folder, "tsconfig.json");
  return existsSync(config) ? config : findNearestConfig(folder);
}

function resolveBaseConfig(name: string, config: string): string | undefined {
  for (const suffix of ["", ".json", "/tsconfig.json"]) {
    try {
      const path = createRequire(config).resolve(name + suffix);
      if (path.endsWith(".json")) return path;
    } catch {} // try the next suffix
  }
  return undefined;
}

function readOptionsWithExtends(
  config: string | undefined,
  extenders: string[] = [],
): CompilerOptions {
  if (!config || extenders.includes(config)) return {};
  const text = readFileSync(config, "utf8").trim().replace(STRING_OR_COMMENT, "$1");
  const json = JSON.parse(text.replace(STRING_OR_TRAILING_COMMA, "$1"));
  const bases: string[] = [json.extends ?? []].flat();
  const inherited = bases.map((name) =>
    readOptionsWithExtends(resolveBaseConfig(name, config), [...extenders, config]),
  );
  return Object.assign({}, ...inherited, json.compilerOptions);
}

/** The options for a source file. As with tsx, a tsconfig.json that cannot be read has none. */
export function readCompilerOptions(file: string): CompilerOptions {
  const chosen = process.env.TSX_TSCONFIG_PATH;
  try {
    return readOptionsWithExtends(chosen ? resolve(chosen) : findNearestConfig(resolve(file)));
  } catch {
    return {};
  }
}
