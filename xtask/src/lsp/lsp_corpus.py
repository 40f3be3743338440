"""Opens every Pkl file below some directories. None may crash the server, or have an error if it evaluates."""

import collections
import shutil
import socket
import sys
import tempfile
from pathlib import Path

from lsp_home import Home, Server, names, position

# How many files are open at once, and at how many names of each the server is asked.
BATCH = 16
POSITIONS = 12


def ask(server: Server, path: Path, text: str, counts: collections.Counter[str]) -> None:
    found = list(names(text))
    for name in found[:: max(1, len(found) // POSITIONS)]:
        for method, offset in [("hover", name.start()), ("definition", name.start()), ("completion", name.end())]:
            answer = server.at(method, path, position(text, offset))
            counts[method] += 1
            counts[f"{method} answered"] += bool(answer and answer.get("items", True))
    for method in ["documentSymbol", "formatting"]:
        server.at(method, path, position(text, 0))


def failure(home: Home, path: Path) -> str | None:
    """Why a file evaluates neither as a forma nor as a plain module."""
    project = next((it for it in path.parents if (it / "PklProject").exists()), path.parent)
    # The editor has only the packages of the cache, so downloads go to a proxy that refuses every connection.
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        home.environment["HTTPS_PROXY"] = home.environment["HTTP_PROXY"] = f"http://127.0.0.1:{closed.getsockname()[1]}"
        runs = [home.run(project, *command, str(path), check=False) for command in (["eval"], ["pkl", "eval"])]
    return None if any(it.returncode == 0 for it in runs) else runs[0].stderr.split("\n")[0]


def check(home: Home, source: Path) -> list[str]:
    root = shutil.copytree(source, home.path / source.name)
    # A plugin's build writes this file.
    for project in root.rglob("PklProject"):
        if 'read("VERSION")' in project.read_text() and not project.with_name("VERSION").exists():
            project.with_name("VERSION").write_text("0.1.0\n")
    files = sorted(it for it in root.rglob("*") if it.is_file() and (it.suffix == ".pkl" or it.name == "PklProject"))
    server, wrong = Server(home, root), []
    counts: collections.Counter[str] = collections.Counter(files=len(files))
    for start in range(0, len(files), BATCH):
        texts = {path: path.read_bytes().decode() for path in files[start : start + BATCH]}
        for path, text in texts.items():
            server.edit(path, text)
            ask(server, path, text, counts)
        server.request("formwork/checked")
        for path in texts:
            errors = [it for it in server.diagnostics[path.as_uri()] if it["severity"] == 1]
            counts["files with errors"] += bool(errors)
            if errors:
                line = f"{path.relative_to(root)}:{errors[0]['range']['start']['line'] + 1}: {errors[0]['message']}"
                if reason := failure(home, path):
                    print(f"{line.splitlines()[0]}\n  `eval` fails too: {reason}")
                else:
                    wrong.append(line)
        for path in texts:
            server.close(path)
    server.stop()
    print(f"{source.name}: " + ", ".join(f"{count} {what}" for what, count in counts.items()))
    return wrong


def main() -> int:
    with tempfile.TemporaryDirectory() as directory:
        wrong = [line for source in sys.argv[1:] for line in check(Home(Path(directory)), Path(source).resolve())]
    print("\n".join(wrong) or "No error in a file that evaluates.")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
