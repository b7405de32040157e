// The public conformance suite. Its requests go to NODES in turn. Run by tests/cluster/durable_test.py.
import { runConformanceTests } from "@durable-streams/server-conformance-tests";

const nodes = process.env.NODES.split(",");
const direct = fetch;
let turn = 0;
globalThis.fetch = (url, options) => direct(String(url).replace(nodes[0], nodes[turn++ % nodes.length]), options);

runConformanceTests({ baseUrl: nodes[0] });
