"""Measures completion and memory while `examples/aws-webapp` is edited, with the AWS provider."""

import re
import statistics
import tempfile
import time
from pathlib import Path

from lsp_home import Home, Server, names, position

FORMA = 'extends "@formae/forma.pkl"\nimport "@formae/formae.pkl"\nforma { new '
EDITS = 1000
# Typing pauses after so many edits, and the forma is checked.
BETWEEN_CHECKS = 20


def megabytes(server: Server, field: str) -> float:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(rf"{field}:\s*(\d+)", status)[0]) * 1024 / 1e6


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        home = Home(Path(directory))
        home.add_provider("aws")
        home.add_provider("random")
        path = home.example("aws-webapp", "tfaws", "tfrandom") / "data.pkl"
        text = path.read_text()
        server = Server(home, path.parent)

        def complete(edited: str, offset: int) -> float:
            place, started = position(edited, offset), time.perf_counter()
            server.edit(path, edited)
            server.at("completion", path, place)
            return (time.perf_counter() - started) * 1000

        # The costliest kind: it lists the provider's files.
        first = complete(text, text.index("s3.Bucket {"))
        words, later, checks = list(names(text)), [], []
        for edit in range(EDITS):
            word = words[edit * 7 % len(words)]
            cut = word.start() + edit % (len(word[0]) + 1)
            later.append(complete(text[:cut] + text[word.end() :], cut))
            if edit % BETWEEN_CHECKS == BETWEEN_CHECKS - 1:
                # The longest list: every type that a forma may have.
                later.append(complete(FORMA, len(FORMA)))
                server.edit(path, text.replace("shop-jobs", f"shop-jobs-{edit}"))
                started = time.perf_counter()
                server.request("formwork/checked")
                checks.append((time.perf_counter() - started) * 1000)
                assert not any(server.diagnostics.values()), server.diagnostics
        resident, own, peak = (megabytes(server, field) for field in ["VmRSS", "RssAnon", "VmHWM"])
        server.stop()
    print("| measure | result | goal |\n|---|---|---|")
    for title, value, unit, target in [
        ("First completion", first, "ms", 300),
        ("Later completions, median", statistics.median(later), "ms", 50),
        ("Later completions, slowest", max(later), "ms", 50),
        (f"Memory after {EDITS:,} edits and {len(checks)} checks", resident, "MB", 150),
        ("The same without the mapped binary", own, "MB", None),
        ("Peak memory", peak, "MB", None),
        ("From the last key to the diagnostics, median", statistics.median(checks), "ms", None),
    ]:
        goal = f"under {target} {unit}" if target else ""
        print(f"| {title} | {value:.0f} {unit} | {goal} |")


if __name__ == "__main__":
    main()
