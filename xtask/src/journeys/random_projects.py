"""For random projects and edits, `apply --all` leaves the same objects as a twin that applies the formae one by one.

Both must also have the files that the model declares. Some applies are killed, and run again.
"""

import argparse
import contextlib
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from jobs import Failure, Output, require, require_same, run
from project_model import DIRECTORY, ROOT_VARIABLE, TARGETS, Project

KILLED_SHARE = 0.4
# A line of the progress begins with one of these when a step starts or ends.
STEP_SIGNS = ("…", "✓")
APPLY_ALL = ("apply", "--all", "--yes")


class Site:
    """A state and the directories of its targets."""

    def __init__(self, binary: Path, project: Path, home: Path, log: list[str]):
        self.binary = binary
        self.project = project
        self.root = home / "files"
        self.log = log
        self.name = home.name
        self.variables = {"HOME": str(home), ROOT_VARIABLE: str(self.root)}
        home.mkdir(mode=0o700)
        for target in TARGETS:
            (self.root / target).mkdir(parents=True)

    def formwork(self, *words: str) -> Output:
        self.log.append(f"{self.name}$ formwork {' '.join(words)}")
        output = run(self.binary, *words, directory=self.project, variables=self.variables)
        self.log.append(output.stdout + output.stderr)
        return output

    def kill_apply(self, steps: int, seconds: float) -> bool:
        """Kills an apply some time after so many lines of its progress. Returns whether it was still running."""
        self.log.append(f"{self.name}$ formwork {' '.join(APPLY_ALL)}, killed {seconds:.3f} s after {steps} steps")
        with subprocess.Popen(
            [self.binary, *APPLY_ALL],
            cwd=self.project,
            env=os.environ | self.variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        ) as process:
            assert process.stdout
            while steps and (line := process.stdout.readline()):
                self.log.append(line.rstrip())
                steps -= line.startswith(STEP_SIGNS)
            time.sleep(seconds)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            self.log.append(process.stdout.read())
        require(process.returncode in (0, -signal.SIGKILL), f"the apply exits with {process.returncode} before its kill")
        return process.returncode != 0

    def listing(self) -> list[str]:
        """The plugin keeps its own records in `.formwork`."""
        paths = [path for path in self.root.glob("*/**/*") if ".formwork" not in path.parts]
        return sorted(f"{path.relative_to(self.root)} {DIRECTORY if path.is_dir() else path.read_text()}" for path in paths)

    def written_at(self, path: str) -> int:
        return (self.root / path).stat().st_mtime_ns


class Trial:
    """One seed: a first apply, an edit, and a destroy."""

    def __init__(self, binary: Path, template: Path, scratch: Path, seed: int):
        self.dice = random.Random(seed)
        self.project = Project(self.dice)
        self.directory = Path(shutil.copytree(template, scratch / "project"))
        self.log: list[str] = []
        self.events: list[str] = []
        self.ours = Site(binary, self.directory, scratch / "all", self.log)
        self.twin = Site(binary, self.directory, scratch / "twin", self.log)

    def apply(self) -> None:
        for name, text in self.project.sources().items():
            (self.directory / name).write_text(text)
            self.log.append(f"--- {name}\n{text}")
        # Alone, a stack cannot replace or delete a resource that another refers to.
        for stack in self.project.stacks:
            self.twin.formwork("apply", stack.source, "--yes", "--on-dependents", "cascade")
        require_same(self.project.listing(), self.twin.listing(), "the twin does not have the declared files")

        steps = self.dice.randint(0, 8)
        seconds = self.dice.uniform(0, 0.02 if steps else 1)
        if self.dice.random() < KILLED_SHARE and self.ours.kill_apply(steps, seconds):
            self.events.append("kill")
        self.ours.formwork(*APPLY_ALL, "--lock-timeout", "5m")
        require_same(self.twin.listing(), self.ours.listing(), "`apply --all` differs from its twin")
        self.ours.formwork("plan", "--all", "--detailed-exitcode")

    def play(self) -> None:
        self.apply()
        before = {file: self.ours.written_at(file[0]) for file in self.project.literal_files().items()}
        self.events += self.project.edit()
        self.apply()
        # A moved file is among them, unless it has a reference or a lookup.
        for file in before.keys() & self.project.literal_files().items():
            require(self.ours.written_at(file[0]) == before[file], f"{file[0]} was written again, although it has not changed")
        for stack in self.project.stacks:
            self.ours.formwork("plan", stack.source, "--detailed-exitcode")
        self.ours.formwork("destroy", "--all", "--yes")
        require_same([], self.ours.listing(), "`destroy --all` leaves files")


def sweep(options: argparse.Namespace, template: Path) -> list[int]:
    """Returns the seeds that have failed."""
    failed: list[int] = []

    def play(seed: int) -> list[str]:
        if failed and not options.keep_going:
            return []
        with tempfile.TemporaryDirectory() as scratch:
            trial = Trial(options.formwork, template, Path(scratch).resolve(), seed)
            try:
                trial.play()
                is_shown, result = options.show, "passed"
            except Failure as failure:
                failed.append(seed)
                is_shown, result = True, f"FAILED: {failure}"
        title = f"seed {seed}, {len(trial.project.stacks)} stacks: {', '.join(trial.events)}: {result}"
        print("\n".join([*trial.log, title]) if is_shown else title, flush=True)
        return trial.events

    with ThreadPoolExecutor(options.jobs) as threads:
        played = threads.map(play, range(options.seed, options.seed + options.projects))
        counts = Counter(event for events in played for event in events)
    print(", ".join(f"{count} {event}" for event, count in sorted(counts.items())))
    return sorted(failed)


def main() -> None:
    parser = argparse.ArgumentParser("cargo xtask sweep projects")
    parser.add_argument("--formwork", type=os.path.abspath, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--projects", type=int, default=100, help="their number")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many run at once")
    parser.add_argument("--keep-going", action="store_true", help="continue after a failure")
    parser.add_argument("--show", action="store_true", help="print the formae and commands of passing seeds too")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        template = Path(scratch, "project")
        run(options.formwork, "init", template)
        (template / "main.pkl").unlink()
        (template / "stacks").mkdir()
        failed = sweep(options, template)
    if failed:
        sys.exit(f"the seeds {failed} have failed; repeat one with `cargo xtask sweep projects --projects 1 --seed {failed[0]}`")


if __name__ == "__main__":
    main()
