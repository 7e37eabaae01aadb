// Compiles src/ to ES modules and to CommonJS, each with its types. `npm run check` checks them.
// usage: node scripts/build.js [FOLDER]    (default: dist)
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

/** @type {typeof import("typescript")} An import would first scan all of it for its exports. */
const ts = createRequire(import.meta.url)("typescript");
const root = fileURLToPath(new URL("..", import.meta.url));
const dist = resolve(process.argv[2] ?? join(root, "dist"));
const [rootDir, esm, cjs] = [join(root, "src"), join(dist, "esm"), join(dist, "cjs")];
const { config } = ts.readConfigFile(join(root, "tsconfig.json"), ts.sys.readFile);
const { options, fileNames } = ts.parseJsonConfigFileContent(config, ts.sys, root);
const OWN_URL_IN_CJS = 'require("node:url").pathToFileURL(__filename).href';

/** @type {import("typescript").WriteFileCallback} */
function writeEsmAndCjs(path, text) {
  const name = relative(esm, path);
  // Like BullMQ, its backend is CommonJS for `import` too, so that a process has one copy of it.
  if (!name.startsWith("bullmq/")) ts.sys.writeFile(path, text);
  if (name.startsWith("cli/")) return;
  const compilerOptions = {
    module: ts.ModuleKind.CommonJS,
    target: options.target,
    esModuleInterop: true,
  };
  const source = text.replaceAll("import.meta.url", OWN_URL_IN_CJS);
  ts.sys.writeFile(
    join(cjs, name),
    name.endsWith(".js") ? ts.transpileModule(source, { compilerOptions }).outputText : text,
  );
}

for (const folder of [esm, cjs]) rmSync(folder, { recursive: true, force: true });
const program = ts.createProgram(
  fileNames.filter((name) => name.startsWith(rootDir)),
  { ...options, rootDir, outDir: esm, noEmit: false, noCheck: true },
);
const errors = [
  ...program.getSyntacticDiagnostics(),
  ...program.emit(undefined, writeEsmAndCjs).diagnostics,
];
ts.sys.writeFile(join(cjs, "package.json"), '{ "type": "commonjs" }\n');
if (errors.length > 0) {
  console.error(ts.formatDiagnostics(errors, ts.createCompilerHost(options)));
  process.exitCode = 1;
}
