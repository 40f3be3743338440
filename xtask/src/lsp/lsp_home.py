"""A home directory for `formwork`, positions in texts, and a client that adds no time of its own."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

REPOSITORY = Path(__file__).resolve().parents[3]
BINARY = os.environ["LSP_BINARY"]
# Comments, and the parts of strings that are not interpolated.
NOT_CODE = re.compile(r'//[^\n]*|/\*.*?\*/|(#+)".*?"\1|""".*?"""|"(?:\\\((?:[^()]|\([^()]*\))*\)|\\.|[^"\n])*"', re.DOTALL)
NAME = re.compile(r"(?<![\w$`])(?:[A-Za-z_$][\w$]*|`[^`\n]+`)")


class Home:
    """A directory that is the user's home, in an environment that says nothing else."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.environment = {"HOME": str(path), "PATH": os.environ["PATH"]}

    def run(self, directory: Path, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        command = [BINARY, *arguments]
        ran = subprocess.run(command, cwd=directory, env=self.environment, capture_output=True, text=True, check=False)
        assert ran.returncode == 0 or not check, f"{command}: {ran.stderr}"
        return ran

    def add_provider(self, name: str) -> None:
        self.run(self.path, "provider", "add", f"hashicorp/{name}", "--mirror", os.environ["LSP_MIRROR"])

    def example(self, name: str, *plugins: str) -> Path:
        """A copy of an example, with the schemas of these plugins."""
        project = self.path / "examples" / name
        shutil.copytree(REPOSITORY / "examples" / name, project, ignore=shutil.ignore_patterns(".formwork-schemas"))
        if name == "aws-webapp":
            # It hashes the archive that its README builds.
            (project / "worker.zip").write_bytes(b"")
        if plugins:
            self.run(project, "init", *(f"--include={plugin}" for plugin in plugins))
        return project


def position(text: str, offset: int) -> dict[str, int]:
    line = text[:offset].rsplit("\n", 1)[-1]
    return {"line": text.count("\n", 0, offset), "character": len(line.encode("utf-16-le")) // 2}


def offset_of(text: str, line: int, character: int) -> int:
    lines = text.split("\n")
    within = lines[line].encode("utf-16-le")[: 2 * character].decode("utf-16-le")
    return sum(len(it) + 1 for it in lines[:line]) + len(within)


def names(text: str) -> Iterator[re.Match[str]]:
    """The words of a module's code, also in simple interpolations."""

    def blanked(found: re.Match[str]) -> str:
        parts = re.split(r"(\\\([\w.]+\))", found[0]) if found[0].startswith('"') else [found[0]]
        return "".join(part if at % 2 else " " * len(part) for at, part in enumerate(parts))

    return NAME.finditer(NOT_CODE.sub(blanked, text))


class Server:
    """A running `formwork lsp`."""

    def __init__(self, home: Home, directory: Path) -> None:
        pipe = subprocess.PIPE
        self.process = subprocess.Popen([BINARY, "lsp"], cwd=directory, env=home.environment, stdin=pipe, stdout=pipe)
        self.diagnostics: dict[str, list[Any]] = {}
        self.versions: dict[Path, int] = {}
        snippets = {"textDocument": {"completion": {"completionItem": {"snippetSupport": True}}}}
        self.request("initialize", {"capabilities": snippets})

    def send(self, message: dict[str, Any]) -> None:
        assert self.process.stdin
        body = json.dumps({"jsonrpc": "2.0", **message}).encode()
        self.process.stdin.write(b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        self.process.stdin.flush()

    def request(self, method: str, params: Any = None) -> Any:
        """Fails on any sign of a panic."""
        assert self.process.stdout
        self.send({"id": 1, "method": method, "params": params})
        while True:
            header = self.process.stdout.readline()
            assert header, f"the server ended at {method} {params}"
            self.process.stdout.readline()
            message = json.loads(self.process.stdout.read(int(header.split(b":")[1])))
            if message.get("method") == "textDocument/publishDiagnostics":
                self.diagnostics[message["params"]["uri"]] = message["params"]["diagnostics"]
            else:
                assert "result" in message, f"{method} {params}: {message}"
                return message["result"]

    def edit(self, path: Path, text: str) -> None:
        version = self.versions[path] = self.versions.get(path, 0) + 1
        document = {"uri": path.as_uri(), "version": version}
        if version == 1:
            opened = {**document, "languageId": "pkl", "text": text}
            self.send({"method": "textDocument/didOpen", "params": {"textDocument": opened}})
        else:
            changed = {"textDocument": document, "contentChanges": [{"text": text}]}
            self.send({"method": "textDocument/didChange", "params": changed})

    def close(self, path: Path) -> None:
        del self.versions[path]
        self.send({"method": "textDocument/didClose", "params": {"textDocument": {"uri": path.as_uri()}}})

    def at(self, method: str, path: Path, place: dict[str, int]) -> Any:
        return self.request(f"textDocument/{method}", {"textDocument": {"uri": path.as_uri()}, "position": place})

    def stop(self) -> None:
        self.request("shutdown")
        self.send({"method": "exit"})
        assert self.process.wait() == 0
