"""A project in a home of its own, and an official client that is connected to its MCP server.

A client is a process. Its first line is the revision of the protocol. It then answers each order, which is `{}` for the
list of tools or a call with the person's `answer`, with the `result` and the `questions`, or with an `error`.
"""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
REVISIONS = {"python": "2026-07-28", "typescript": "2025-11-25"}
LIMIT = 16_000
DECLINE = {"action": "decline"}
Json = dict[str, Any]


def accept(**content: Any) -> Json:
    return {"action": "accept", "content": content}


def size(value: Any) -> int:
    return len(json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode())


@dataclass
class Client:
    process: subprocess.Popen[str]
    # The questions of the last call, and every reply so far.
    questions: list[Json] = field(default_factory=list)
    transcript: list[str] = field(default_factory=list)
    largest: int = 0

    def send(self, order: Json) -> None:
        assert self.process.stdin
        print(json.dumps(order), file=self.process.stdin, flush=True)

    def receive(self) -> Any:
        assert self.process.stdout
        self.transcript.append(self.process.stdout.readline())
        return json.loads(self.transcript[-1])

    def result(self, order: Json) -> Json:
        self.send({"answer": DECLINE, **order})
        reply = self.receive()
        assert "result" in reply, reply
        self.questions = reply["questions"]
        self.largest = max(self.largest, size(reply["result"]))
        assert self.largest <= LIMIT, f"{order} gave {self.largest} bytes"
        return dict(reply["result"])

    def attempt(self, tool: str, arguments: Json, **more: Any) -> Json:
        """The document of a result, or of a tool error, which alone has a `code`."""
        result = self.result({"name": tool, "arguments": arguments, **more})
        document: Json = json.loads(result["content"][0]["text"])
        assert bool(result.get("isError")) == ("code" in document), result
        return document

    def call(self, tool: str, /, **arguments: Any) -> Json:
        document = self.attempt(tool, arguments)
        assert "code" not in document, document
        return document

    def apply(self, plan: Json, answer: Json, **more: Any) -> Json:
        return self.attempt(
            "apply", {"plan_id": plan["plan_id"]}, answer=answer, **more
        )


class World:
    def __init__(self, home: Path, binary: Path, clients: Path, kind: str) -> None:
        self.home, self.binary, self.clients, self.kind = home, binary, clients, kind
        self.project = home / "site"
        self.files = self.project / "files"
        self.env = {**os.environ, "HOME": str(home)}
        self.project.mkdir()
        self.run("init", ".")

    def run(self, *words: str | Path) -> str:
        """Runs `formwork` as a person would in another terminal."""
        ran = subprocess.run(
            [self.binary, *words],
            cwd=self.project,
            env=self.env,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert ran.returncode == 0, f"{words}: {ran.stdout}{ran.stderr}"
        return ran.stdout + ran.stderr

    def declare(self, resources: str, top: str = "", root: Path | None = None) -> None:
        """Writes a `main.pkl` with these resources on a LOCAL target."""
        (self.project / "main.pkl").write_text(f"""extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
{top}
forma {{
  new formae.Stack {{ label = "site" }}
  new formae.Target {{ label = "disk"; config = new target.Config {{ root = "{root or self.files}" }} }}
  {resources}
}}
""")

    def written(self) -> dict[str, str]:
        return {path.name: path.read_text() for path in self.files.glob("*.txt")}

    def server_pid(self) -> int:
        return int((self.home / "pid").read_text())

    @contextmanager
    def connect(self, *flags: str, asks: bool = True) -> Iterator[Client]:
        client: list[str | Path] = (
            [self.clients / "bin/python", HERE / "client.py"]
            if self.kind == "python"
            else [self.clients / "bin/node", HERE / "client.mjs", self.clients]
        )
        server = ["sh", "-c", 'echo $$ > ~/pid; exec "$@"', "sh", str(self.binary)]
        with (
            (self.home / "log").open("a") as log,
            subprocess.Popen(
                [*client, "asks" if asks else "mute", *server, "mcp", *flags],
                cwd=self.project,
                env=self.env,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            ) as process,
        ):
            connected = Client(process)
            assert connected.receive() == REVISIONS[self.kind]
            yield connected
