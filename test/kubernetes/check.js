// Validates each document of the named files, and writes them to manifests.ts as typed literals.
const fs = require("fs");
const yaml = require("js-yaml");

const lines = [];
let wrong = 0;
for (const file of process.argv.slice(2)) {
  for (const data of yaml.loadAll(fs.readFileSync(file, "utf8"))) {
    const place = `${data.apiVersion}/${data.kind}`;
    const module = data.apiVersion.startsWith("cert-manager.io/")
      ? `@kubernetes-models/cert-manager/${place}` : `kubernetes-models/${place}`;
    try {
      new (require(module)[data.kind])(data).validate();
      if (data.kind === "Certificate" && !data.spec.isCA &&
          data.spec.privateKey.encoding !== "PKCS8")
        throw new Error("Java reads a key only with the encoding PKCS8");
    } catch (e) {
      console.error(`${file}: ${data.kind} ${data.metadata.name}: ${e.message}`);
      wrong++;
    }
    const n = lines.length;
    lines.push(`import { I${data.kind} as T${n} } from "${module}";\n` +
      `// ${file}: ${data.kind} ${data.metadata.name}\n` +
      `export const d${n}: T${n} = ${JSON.stringify(data, null, 1)};\n`);
  }
}
fs.writeFileSync("manifests.ts", lines.join("\n"));
console.log(`${lines.length} documents, ${wrong} wrong`);
process.exit(wrong || !lines.length ? 1 : 0);
