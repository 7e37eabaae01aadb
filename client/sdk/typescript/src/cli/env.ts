// The .env files of the current folder, read as Next.js reads them.
import { readFileSync, statSync } from "node:fs";
import { fail } from "./fail.js";

export type Mode = "development" | "production";
type Variables = Record<string, string | undefined>;

const ASSIGNMENT =
  /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=[ \t]*(?:(["'`])((?:\\[\s\S]|(?!\2)[^\\])*)\2(?=[ \t]*(?:#|$))|([^#\n]*))/gm;
const REFERENCE = /\\\$|\$(\w+)|\$\{(\w+)(?::-([^}]*))?\}/g;

/** The first file that has a variable wins. */
function fileNames(mode: Mode): string[] {
  if (process.env.NODE_ENV === "test") return [".env.test.local", ".env.test", ".env"];
  return [`.env.${mode}.local`, ".env.local", `.env.${mode}`, ".env"];
}

function read(name: string): string {
  try {
    // Python's virtual environments are often folders of this name.
    if (statSync(name, { throwIfNoEntry: false })?.isDirectory() ?? true) return "";
    const bytes = readFileSync(name);
    const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8";
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    if (text.includes("\0")) throw new Error("it is not text in UTF-8");
    return text.replace(/\r\n?/g, "\n");
  } catch (error) {
    return fail(`cannot read ${name}: ${(error as Error).message}`);
  }
}

function parse(text: string): [string, string][] {
  return [...text.matchAll(ASSIGNMENT)].map(([, name = "", quote, quoted = "", bare = ""]) => {
    if (quote === '"') return [name, quoted.replaceAll("\\n", "\n").replaceAll("\\r", "\r")];
    return [name, quote ? quoted : bare.trim()];
  });
}

/** The variables that the files add to the environment, with `$NAME` and `${NAME}` replaced. */
export function readEnvFiles(mode: Mode): Variables {
  const written = new Map(fileNames(mode).reverse().map(read).flatMap(parse));
  const values = new Map(Object.entries(process.env));
  function expand(name: string): string | undefined {
    if (!values.has(name)) {
      values.set(name, ""); // what a variable that refers to itself finds
      const value = written
        .get(name)
        ?.replace(REFERENCE, (match, bare, braced, fallback = "") =>
          match === "\\$" ? "$" : expand(bare ?? braced) || fallback,
        );
      values.set(name, value);
    }
    return values.get(name);
  }
  const added = [...written.keys()].filter((name) => process.env[name] === undefined);
  return Object.fromEntries(added.map((name) => [name, expand(name)]));
}
