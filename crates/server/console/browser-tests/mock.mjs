// One server that is the handler of the custom type `queue`, a model, and that model's tool.
import http from "node:http";
import { once } from "node:events";
import { json } from "node:stream/consumers";

/** Markup that must appear as text. */
export const MARKUP = "<img src=x onerror=alert(1)>";

export class Mock {
  url = "";
  /** The name of the queue whose create gets no answer until `release` is called. */
  holds = "";
  /** @type {(() => void)[]} */
  held = [];
  /** The requests that it has had, by kind. @type {Record<string, number>} */
  counts = {};
  /** The properties of the queues. @type {Map<string, object>} */
  queues = new Map();

  async start() {
    const server = http.createServer(async (request, response) => {
      const [status, answer] = await this.answer(request.url ?? "", await json(request));
      response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(answer));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
  }

  types() {
    const handler = { url: `${this.url}/handler`, secret_env: "HANDLER_SECRET", timeout_seconds: 120 };
    const schema = { type: "object", properties: { name: { type: "string" } }, required: ["name"] };
    return { resource_types: [{ name: "queue", description: "A queue.", handler, capabilities: ["read"], schema }] };
  }

  release() {
    this.holds = "";
    for (const resume of this.held.splice(0)) resume();
  }

  /** @param {string} route @param {any} body @returns {Promise<[number, object]>} */
  async answer(route, body) {
    const kind = route === "/handler" ? body.request_type : route;
    this.counts[kind] = (this.counts[kind] ?? 0) + 1;
    if (kind === "/refund") return [200, { refunded: true }];
    if (kind === "/v1/chat/completions") return [200, completion(body.messages)];
    const id = body.physical_resource_id ?? body.properties.name;
    if (kind === "read")
      return [
        200,
        { exists: this.queues.has(id), physical_resource_id: id, properties: this.queues.get(id), outputs: {} },
      ];
    if (kind === "delete") return [200, { deleted: this.queues.delete(id) }];
    if (id === "broken") return [400, { message: `The name is taken ${MARKUP}` }];
    if (id === this.holds) await new Promise((resolve) => this.held.push(() => resolve(undefined)));
    this.queues.set(id, body.properties);
    return [200, { physical_resource_id: id, outputs: {} }];
  }
}

/** Calls the tool `refund` with the amount that the user named, and then answers. @param {{role: string, content: string}[]} messages */
function completion(messages) {
  const amount = Number(/\d+/.exec(messages.find((it) => it.role === "user")?.content ?? "")?.[0]);
  const call = {
    id: "call_1",
    type: "function",
    function: { name: "refund", arguments: JSON.stringify({ order: "A-1042", amount }) },
  };
  const calls = messages.every((it) => it.role !== "tool");
  const message = calls
    ? { content: "The parcel was lost, so a refund is due.", tool_calls: [call] }
    : { content: `The refund is handled. ${MARKUP}` };
  return {
    model: "scripted",
    choices: [{ index: 0, message: { role: "assistant", ...message }, finish_reason: calls ? "tool_calls" : "stop" }],
    usage: { prompt_tokens: 412, completion_tokens: 38 },
  };
}
