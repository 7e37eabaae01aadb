// Writes the package.json of a tarball into FOLDER, and prints the package's name. Neither package
// depends on the other: npm would look for it in its registry, where anybody could take the name.
// usage: node scripts/manifest.js library|programs VERSION FOLDER
import { readFileSync, writeFileSync } from "node:fs";

const [part, version, folder] = process.argv.slice(2);
const source = readFileSync(new URL("../package.json", import.meta.url), "utf8");
const { name, scripts: _scripts, devDependencies: _tools, ...library } = JSON.parse(source);
const programs = {
  name: `${name}-linux-${process.arch}`,
  version,
  description: `The programs of muster, for ${name}`,
  license: "SEE LICENSE IN LICENSE and licenses/",
  private: library.private,
  os: ["linux"],
  cpu: [process.arch],
  libc: ["glibc"],
  preferUnplugged: true, // Yarn must unpack it
};
const manifest = part === "library" ? { name, version, ...library } : programs;
writeFileSync(`${folder}/package.json`, `${JSON.stringify(manifest, null, 2)}\n`);
console.log(manifest.name);
