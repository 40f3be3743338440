// The official TypeScript client, driven by lines of JSON. `client.py` is its twin, and `world.py` describes the lines.
//
// Usage: node client.mjs PACKAGES (asks | mute) COMMAND...
import { createRequire } from "node:module";
import path from "node:path";
import { createInterface } from "node:readline";

const [packages = ".", mode, command, ...args] = process.argv.slice(2);
const load = createRequire(path.resolve(packages, "index.js"));
const { Client } = load("@modelcontextprotocol/sdk/client/index.js");
const { StdioClientTransport } = load("@modelcontextprotocol/sdk/client/stdio.js");
const { ElicitRequestSchema } = load("@modelcontextprotocol/sdk/types.js");

/** @type {{ answer?: object, questions: object[] }} */
const current = { questions: [] };
const capabilities = mode === "asks" ? { elicitation: { form: {} } } : {};
const client = new Client({ name: "typescript-client", version: "1" }, { capabilities });
if (mode === "asks") {
  client.setRequestHandler(ElicitRequestSchema, (/** @type {{ params: object }} */ request) => {
    current.questions.push(request.params);
    return current.answer;
  });
}
const transport = new StdioClientTransport({ command, args, env: process.env });
transport.setProtocolVersion = (/** @type {string} */ version) => console.log(JSON.stringify(version));
await client.connect(transport);
// Only then does it check results against their schemas.
await client.listTools();

for await (const line of createInterface({ input: process.stdin })) {
  const { answer, ...call } = JSON.parse(line);
  Object.assign(current, { answer, questions: [] });
  try {
    const result = await (call.name ? client.callTool(call, undefined, { timeout: 900_000 }) : client.listTools());
    console.log(JSON.stringify({ result, questions: current.questions }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
await client.close();
