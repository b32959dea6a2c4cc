// Validates each document of the named files, and writes them to manifests.mts as typed literals.
import fs from "node:fs";
import {loadAll} from "js-yaml";

const lines = [];
let wrong = 0;
for (const file of process.argv.slice(2)) {
  for (const data of loadAll(fs.readFileSync(file, "utf8"))) {
    const place = `${data.apiVersion}/${data.kind}`;
    const module = data.apiVersion.startsWith("cert-manager.io/")
      ? `@kubernetes-models/cert-manager/${place}` : `kubernetes-models/${place}`;
    try {
      new ((await import(module))[data.kind])(data).validate();
      if (data.kind === "Certificate" && !data.spec.isCA &&
          data.spec.privateKey.encoding !== "PKCS8")
        throw new Error("Java reads a key only with the encoding PKCS8");
    } catch (e) {
      console.error(`${file}: ${data.kind} ${data.metadata.name}: ${e.message}`);
      wrong++;
    }
    const n = lines.length;
    lines.push(`import type { I${data.kind} as T${n} } from "${module}";\n` +
      `// ${file}: ${data.kind} ${data.metadata.name}\n` +
      `export const d${n}: T${n} = ${JSON.stringify(data, null, 1)};\n`);
  }
}
fs.writeFileSync("manifests.mts", lines.join("\n"));
console.log(`${lines.length} documents, ${wrong} wrong`);
process.exit(wrong || !lines.length ? 1 : 0);
