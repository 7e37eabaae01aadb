// Writes the package.json of a tarball into FOLDER, and prints the package's name.
// usage: node scripts/manifest.js FOLDER VERSION library|programs BUNDLE...
import { readFileSync, writeFileSync } from "node:fs";

const [folder, version, part, ...bundles] = process.argv.slice(2);
const { MUSTER_PUBLIC, MUSTER_REPOSITORY } = process.env;
const source = readFileSync(new URL("../package.json", import.meta.url), "utf8");
const { name, scripts: _scripts, devDependencies: _tools, ...library } = JSON.parse(source);

/** @param {string} bundle */
function buildProgramsManifest(bundle) {
  const [arch, libc] = readFileSync(`${bundle}/platform`, "utf8").trim().split(" ");
  const cpu = { x86_64: "x64", aarch64: "arm64" }[arch ?? ""] ?? process.arch;
  return {
    name: `${name}-linux-${cpu}`,
    version,
    description: `The programs of muster, for ${name}`,
    license: "SEE LICENSE IN LICENSE and licenses/",
    private: true,
    os: ["linux"],
    cpu: [cpu],
    libc: libc === "static" ? undefined : ["glibc"],
    preferUnplugged: true, // Yarn must unpack it
  };
}

const programs = bundles.map(buildProgramsManifest);
const manifest = part === "library" ? { name, version, ...library } : programs[0];
if (MUSTER_PUBLIC) {
  delete manifest.private;
  if (MUSTER_REPOSITORY) manifest.repository = { type: "git", url: `git+${MUSTER_REPOSITORY}.git` };
}
// A private library must not depend on the programs: npm would look for them in its registry,
// where anybody could have taken their names.
if (MUSTER_PUBLIC && part === "library") {
  manifest.optionalDependencies = Object.fromEntries(programs.map(({ name }) => [name, version]));
}
writeFileSync(`${folder}/package.json`, `${JSON.stringify(manifest, null, 2)}\n`);
console.log(manifest.name);
