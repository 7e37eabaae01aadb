// Compiles src/ to ES modules and to CommonJS, each with its types.
// usage: node scripts/build.js [FOLDER]    (default: dist)
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const ts = createRequire(import.meta.url)("typescript");
const root = fileURLToPath(new URL("..", import.meta.url));
const dist = resolve(process.argv[2] ?? join(root, "dist"));
const { config } = ts.readConfigFile(join(root, "tsconfig.json"), ts.sys.readFile);
const { options, fileNames } = ts.parseJsonConfigFileContent(config, ts.sys, root);

// Both formats read the same declarations of Node and the DOM: parse them once.
const host = ts.createCompilerHost(options);
const parse = host.getSourceFile;
const parsed = new Map();
host.getSourceFile = (name, ...rest) => {
  if (!name.endsWith(".d.ts")) return parse(name, ...rest);
  if (!parsed.has(name)) parsed.set(name, parse(name, ...rest));
  return parsed.get(name);
};

/** Types are not checked here: `npm run check` does that. */
function compile(folder, files, format) {
  const outDir = join(dist, folder);
  const all = { ...options, ...format, outDir, noEmit: false, noCheck: true };
  const program = ts.createProgram(files, all, host);
  const errors = [...program.getSyntacticDiagnostics(), ...program.emit().diagnostics];
  if (errors.length > 0) {
    console.error(ts.formatDiagnostics(errors, host));
    process.exit(1);
  }
}

for (const folder of ["esm", "cjs"]) rmSync(join(dist, folder), { recursive: true, force: true });
compile("esm", fileNames, {});
compile(
  "cjs",
  fileNames.filter((name) => !name.startsWith(join(root, "src/cli/"))),
  { module: ts.ModuleKind.CommonJS, moduleResolution: ts.ModuleResolutionKind.Node10 },
);
mkdirSync(join(dist, "cjs"), { recursive: true });
writeFileSync(join(dist, "cjs/package.json"), '{ "type": "commonjs" }\n');
