// The .env files of the current folder, read as Next.js reads them. In other projects, single
// quotes keep a value as it is, as with dotenv and in a shell.
import { existsSync, readFileSync, statSync } from "node:fs";
import { fail } from "./fail.js";

export type Mode = "development" | "production";
type Variables = Record<string, string | undefined>;
type Value = { text: string; singleQuoted: boolean };

/** The grammar of dotenv, which Next.js uses, too. */
const ASSIGNMENT =
  /^[^\S\n]*(?:export\s+)?([\w.-]+)(?:\s*=|:[^\S\n])(\s*'(?:\\'|[^'])*'|\s*"(?:\\"|[^"])*"|\s*`(?:\\`|[^`])*`|[^#\n]*)[^\S\n]*(?:#.*)?$/gm;
const QUOTED = /^(["'`])([\s\S]*)\1$/;
const REFERENCE = /\\\$|\$(\w+)|\$\{(\w+)(?::-((?:\$\{[^}]*\}|[^}])*))?\}/g;

/** The names of the .env files, by precedence: the first that has a variable wins. */
function envFileNames(mode: Mode): string[] {
  if (process.env.NODE_ENV === "test") return [".env.test.local", ".env.test", ".env"];
  return [`.env.${mode}.local`, ".env.local", `.env.${mode}`, ".env"];
}

function readTextOrEmpty(name: string): string {
  try {
    // Python's virtual environments are often folders of this name.
    if (statSync(name, { throwIfNoEntry: false })?.isDirectory() ?? true) return "";
    const bytes = readFileSync(name);
    const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8";
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    if (text.includes("\0")) throw new Error("not a UTF-8 text file");
    return text.replace(/\r\n?/g, "\n");
  } catch (error) {
    return fail(`cannot read ${name}: ${(error as Error).message}`);
  }
}

function parseAssignments(file: string): [string, Value][] {
  return [...file.matchAll(ASSIGNMENT)].map(([, name = "", value = ""]) => {
    const trimmed = value.trim();
    const text = trimmed.replace(QUOTED, "$2");
    const lines = trimmed[0] === '"' ? text.replaceAll("\\n", "\n").replaceAll("\\r", "\r") : text;
    return [name, { text: lines, singleQuoted: trimmed[0] === "'" && text !== trimmed }];
  });
}

/**
 * Whether this is a Next.js project. Importing `next` would be no test: in a monorepo, every
 * workspace can do that.
 */
function usesNext(): boolean {
  if (["js", "mjs", "ts", "mts"].some((type) => existsSync(`next.config.${type}`))) return true;
  try {
    const { dependencies, devDependencies } = JSON.parse(readTextOrEmpty("package.json"));
    return "next" in { ...dependencies, ...devDependencies };
  } catch {
    return false;
  }
}

/** The variables that the files add to the environment, with `$NAME` and `${NAME}` replaced. */
export function readEnvFiles(mode: Mode, warn?: (message: string) => void): Variables {
  const written = new Map(
    envFileNames(mode).reverse().map(readTextOrEmpty).flatMap(parseAssignments),
  );
  const isNext = written.size > 0 && usesNext();
  const values = new Map(Object.entries(process.env));

  function replaceReferences(name: string, text: string): string {
    return text.replace(REFERENCE, (match, bare, braced, fallback = "") => {
      if (match === "\\$") return "$";
      const value = lookUpExpandedValue(bare ?? braced);
      // The message leaves out what follows the $, which may be part of a password.
      if (bare && value === undefined && !isNext) {
        warn?.(
          `${name} in .env references an undefined variable; use single quotes for a literal $`,
        );
      }
      return value || replaceReferences(name, fallback);
    });
  }

  function lookUpExpandedValue(name: string): string | undefined {
    const value = written.get(name);
    if (value && !values.has(name)) {
      values.set(name, ""); // a reference to itself then expands to nothing
      const isLiteral = value.singleQuoted && !isNext;
      values.set(name, isLiteral ? value.text : replaceReferences(name, value.text));
    }
    return values.get(name);
  }

  const added = [...written.keys()].filter((name) => process.env[name] === undefined);
  return Object.fromEntries(added.map((name) => [name, lookUpExpandedValue(name)]));
}
