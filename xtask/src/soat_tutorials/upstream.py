"""One loopback server for everything that the tutorials call: a model, tool endpoints and webhook receivers."""

import base64
import json
import re
import sys
import threading
import time
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

DIMENSIONS = 64
ACCESS_TOKEN = "scripted-access-token"


def example(schema: Any) -> Any:
    """A value that a JSON Schema accepts."""
    if not isinstance(schema, dict):
        return "text"
    if "enum" in schema:
        return schema["enum"][0]
    kind = schema.get("type", "object" if "properties" in schema else "string")
    kind = kind[0] if isinstance(kind, list) else kind
    if kind == "object":
        members = schema.get("properties", {})
        wanted = [*schema.get("required", []), *(name for name in ("content", "query") if name in members)]
        return {name: example(members.get(name)) for name in wanted}
    return {"array": [], "integer": 1, "number": 1, "boolean": True}.get(kind, "Scripted text")


def vector(text: str) -> list[float]:
    """Counts of words. All vectors also share a direction, as those of a real model do."""
    counts = [0.0] * DIMENSIONS
    for word in re.findall(r"\w+", text.lower()):
        counts[1 + zlib.crc32(word.encode()) % (DIMENSIONS - 1)] += 1
    counts[0] = max(1.0, sum(count * count for count in counts) ** 0.5)
    return counts


class Upstream(ThreadingHTTPServer):
    """Also the proxy of every process under test, which forwards nothing. `faults` lists what it rejected."""

    daemon_threads = True

    def __init__(self, port: int, fixtures: Path) -> None:
        super().__init__(("127.0.0.1", port), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.fixtures = fixtures
        self.faults: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A client that has gone, as when a run is cancelled, is no fault."""
        if not isinstance(error := sys.exc_info()[1], ConnectionError):
            self.faults.append(f"the scripted server failed: {error!r}")

    def text(self, request: str, schema: Any) -> str:
        """The model's answer to a request."""
        if schema:
            return json.dumps(example(schema))
        if base64.b64encode((self.fixtures / "receipt.png").read_bytes()).decode() in request:
            return "Total amount due: 12.00"
        if "JSON array of strings" in request:
            return json.dumps(["The customer renewed a contract."])
        if "score" in request and "reasoning" in request:
            time.sleep(2)  # A tutorial cancels a run that it expects to be running.
            return json.dumps({"score": 0.9, "reasoning": "It fits."})
        return "A scripted answer."

    def chat(self, body: dict[str, Any]) -> dict[str, Any]:
        """Calls the tool that is forced. With a free choice, calls the only tool once, and then answers."""
        tools = {tool["function"]["name"]: tool["function"].get("parameters") for tool in body.get("tools", [])}
        choice, name = body.get("tool_choice", "auto"), None
        if isinstance(choice, dict):
            name = choice["function"]["name"]
        elif choice == "required" or (choice == "auto" and len(tools) == 1 and body["messages"][-1]["role"] == "user"):
            name = next(iter(tools))
        message: dict[str, Any] = {"role": "assistant", "content": None}
        if name:
            function = {"name": name, "arguments": json.dumps(example(tools[name] or {"type": "object"}))}
            message["tool_calls"] = [{"id": f"call_{len(body['messages'])}", "type": "function", "function": function}]
        else:
            schema = body.get("response_format", {}).get("json_schema", {}).get("schema")
            message["content"] = self.text(json.dumps(body["messages"]), schema)
        choices = [{"index": 0, "message": message, "finish_reason": "tool_calls" if name else "stop"}]
        usage = {"prompt_tokens": 30, "completion_tokens": 10, "total_tokens": 40}
        return {"id": "chat", "model": body["model"], "choices": choices, "usage": usage}

    def response(self, body: dict[str, Any]) -> dict[str, Any]:
        """An answer of OpenAI's Responses API."""
        part = {"type": "output_text", "text": self.text(json.dumps(body["input"]), None), "annotations": []}
        message = {"id": "msg", "type": "message", "role": "assistant", "status": "completed", "content": [part]}
        usage = {"input_tokens": 30, "output_tokens": 10, "total_tokens": 40}
        return {"id": "resp", "model": body["model"], "status": "completed", "output": [message], "usage": usage}

    def answer(self, path: str, authorization: str, raw: bytes) -> Any:
        """The body of a response, or None for a request that the real service would reject."""
        if path.endswith("/chat/completions"):
            return self.chat(json.loads(raw))
        if path.endswith("/responses"):
            return self.response(json.loads(raw))
        if path.endswith("/embeddings"):
            return {"data": [{"index": at, "embedding": vector(it)} for at, it in enumerate(json.loads(raw)["input"])]}
        if path.endswith("/stt") and (self.fixtures / "meeting.mp3").read_bytes() in raw:
            return {"text": "The launch is next Tuesday, we agreed."}
        if path.startswith("/bucket/") and authorization.startswith("AWS4-HMAC-SHA256 "):
            return {"report": "Sales grew."}
        if path == "/token" and b"assertion=" in raw:
            return {"access_token": ACCESS_TOKEN, "token_type": "Bearer", "expires_in": 3600}
        if path.startswith("/bigquery/") and authorization == f"Bearer {ACCESS_TOKEN}":
            return {"status": {"state": "DONE"}}
        return {} if path.startswith("/hooks/") else None


class Handler(BaseHTTPRequestHandler):
    server: Upstream

    def do_POST(self) -> None:
        raw = self.rfile.read(int(self.headers.get("content-length") or 0))
        is_own = self.path.startswith("/")
        answer = self.server.answer(self.path, self.headers.get("authorization", ""), raw) if is_own else None
        if answer is None:
            self.server.faults.append(f"the scripted server rejected {self.command} {self.path}")
        data = json.dumps(answer).encode()
        self.send_response(403 if answer is None else 200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_CONNECT = do_POST

    def log_message(self, format: str, *args: Any) -> None:
        pass
