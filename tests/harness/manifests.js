// Reads Kubernetes objects as YAML, checks each against its published schema, and prints them as JSON.
const fs = require("fs");
const yaml = require("yaml");

const packages = {
  "cert-manager.io/v1": "@kubernetes-models/cert-manager",
  "monitoring.coreos.com/v1": "@kubernetes-models/prometheus-operator",
};

const objects = [];
for (const document of yaml.parseAllDocuments(fs.readFileSync(0, "utf8"), { version: "1.1" })) {
  if (document.errors.length > 0) throw document.errors[0];
  const object = document.toJS();
  if (!object) continue;
  const { apiVersion, kind } = object;
  const Model = require(`${packages[apiVersion] ?? "kubernetes-models"}/${apiVersion}/${kind}`)[kind];
  new Model(object).validate();
  objects.push(object);
}
console.log(JSON.stringify(objects));
