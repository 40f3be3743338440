"""For random Terraform roots and edits, `apply --all` leaves the same objects and states as a twin under `tofu apply` in order.

Some applies first fail at an object, or get Ctrl-C, and are run again.
"""

import argparse
import contextlib
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from jobs import GIT_IDENTITY, SECONDS, Failure, Output, require, require_same, run
from root_model import FAILING, SECRET, Estate, Root

FAILED = 1
INTERRUPTED = 130
# A line of the progress begins with one of these when a step starts or ends.
STEP_SIGNS = ("…", "✓")
LOCK_FILE = ".terraform.lock.hcl"
RANDOM_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Site:
    """A repository, with its states and files."""

    def __init__(self, directory: Path, estate: Estate):
        self.directory = directory
        self.repository = directory / "repository"
        self.estate = estate
        # The address of each random id, and the number of the apply that made it. So a needless replacement shows too.
        self.id_names: dict[str, str] = {}
        for name in ("repository", "states", "files"):
            (directory / name).mkdir(parents=True)

    def write(self) -> None:
        shutil.rmtree(self.repository / "modules", ignore_errors=True)
        for name, text in self.estate.sources().items():
            (self.repository / name).parent.mkdir(parents=True, exist_ok=True)
            (self.repository / name).write_text(text)

    def state(self, root: Root) -> Any:
        file = self.directory / root.state_file(self.estate.workspace)
        return json.loads(file.exists() and file.read_text() or '{"resources": [], "outputs": {}}')

    def instances(self, mode: str) -> Iterator[tuple[str, Any]]:
        for root in self.estate.roots:
            for resource in self.state(root)["resources"]:
                for instance in resource["instances"] if resource["mode"] == mode else ():
                    yield f"{root.path} {resource.get('module', '')} {resource['name']} {instance.get('index_key', '')}", instance

    def name_ids(self, number: int) -> list[str]:
        """Returns the blocks that have a new id."""
        blocks = []
        for address, instance in self.instances("managed"):
            own = instance["attributes"]["id"]
            if RANDOM_ID.fullmatch(own) and own not in self.id_names:
                self.id_names[own] = f"<{address} from apply {number}>"
                blocks.append(address.split()[1])
        return blocks

    def listing(self) -> list[str]:
        """A line for each object, output and file."""
        lines = [f"{file.name} {file.read_text()}" for file in (self.directory / "files").iterdir()]
        lines += [f"{root.path} {output}" for root in self.estate.roots for output in self.state(root)["outputs"].items()]
        for address, instance in self.instances("managed"):
            if "filename" in instance["attributes"]:
                # The others are checksums of a content that may have a random id.
                instance["attributes"] = {key: instance["attributes"][key] for key in ("filename", "content")}
            lines.append(f"{address} {json.dumps(instance, sort_keys=True)}")
        return sorted(RANDOM_ID.sub(lambda found: self.id_names.get(found[0], found[0]), line) for line in lines)

    def remote_states(self) -> set[str]:
        """The states that the data sources have read."""
        keys = ("backend", "workspace", "config", "defaults")
        return {f"{address} {[instance['attributes'][key] for key in keys]}" for address, instance in self.instances("data")}


class Trial:
    """One seed: a first apply, and an edit."""

    def __init__(self, options: argparse.Namespace, scratch: Path, seed: int):
        self.options = options
        self.scratch = scratch
        self.dice = random.Random(seed)
        self.estate = Estate(self.dice)
        self.ours = Site(scratch / "all", self.estate)
        self.twin = Site(scratch / "twin", self.estate)
        self.log: list[str] = []
        self.events: list[str] = []
        self.real_states: set[str] = set()
        self.words = ["apply", "--all", "--yes", *(["--workspace", self.estate.workspace] if self.estate.workspace else [])]
        settings = scratch / "settings.tfrc"
        settings.write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{options.mirror}" }}\n}}\n')
        (scratch / "home").mkdir(mode=0o700)
        self.variables = GIT_IDENTITY | {
            "HOME": str(scratch / "home"),
            "FORMWORK_TERRAFORM": str(options.program),
            "TF_CLI_CONFIG_FILE": str(settings),
        }

    def git(self, *words: str) -> Output:
        return run("git", *words, directory=self.ours.repository, variables=self.variables)

    def tofu(self, site: Site, root: Root, *words: str) -> None:
        """The sites share a data directory, which is outside both."""
        variables = {"TF_DATA_DIR": str(self.scratch / "data" / root.label), "TF_WORKSPACE": self.estate.workspace or "default"}
        run(self.options.program, *words, "-no-color", directory=site.repository / root.path, variables=self.variables | variables)

    def formwork(self, failing: str = "") -> None:
        self.log.append(f"$ {FAILING}={failing} formwork {' '.join(self.words)}")
        variables = self.variables | {FAILING: failing}
        output = run(self.options.formwork, *self.words, directory=self.ours.repository, variables=variables, codes=(FAILED if failing else 0,))
        self.check_traces(output.stdout + output.stderr)

    def interrupt(self, steps: int, seconds: float) -> bool:
        """Presses Ctrl-C some time after so many lines of the progress. Returns whether that has stopped the apply."""
        self.log.append(f"$ formwork {' '.join(self.words)}, with Ctrl-C {seconds:.3f} s after {steps} steps")
        printed = ""
        with subprocess.Popen(
            [self.options.formwork, *self.words],
            cwd=self.ours.repository,
            env=os.environ | self.variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        ) as process:
            assert process.stdout
            while steps and (line := process.stdout.readline()):
                printed += line
                steps -= line.startswith(STEP_SIGNS)
            time.sleep(seconds)
            # A terminal signals the whole group.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGINT)
            printed += process.stdout.read()
            code = process.wait(SECONDS)
        self.check_traces(printed)
        require(code in (0, INTERRUPTED, -signal.SIGINT), f"the apply exits with {code} after Ctrl-C")
        return code != 0

    def check_traces(self, printed: str) -> None:
        """Checks what must hold however a command has ended."""
        self.log.append(printed)
        require(SECRET not in printed, "the command shows a sensitive output")
        require_same([], self.git("status", "--porcelain").stdout.splitlines(), "git sees a change")
        require_same([], sorted(self.ours.remote_states() - self.real_states), "a state has a substitute")
        for file in (self.scratch / "home").rglob("*"):
            is_ours = file.is_file() and not file.is_symlink() and "providers" not in file.parts
            require(not is_ours or SECRET.encode() not in file.read_bytes(), f"{file} has a sensitive output")

    def apply(self, number: int) -> None:
        self.log += [f"--- {name}\n{text}" for name, text in self.estate.sources().items()]
        self.twin.write()
        self.ours.write()
        for root in self.estate.roots:
            self.tofu(self.twin, root, "init")
            self.tofu(self.twin, root, "apply", "-auto-approve")
            if root.has_provider:
                shutil.copy(self.twin.repository / root.path / LOCK_FILE, self.ours.repository / root.path)
        created = self.twin.name_ids(number)
        self.real_states |= self.twin.remote_states()
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message", f"Edit {number}")

        trouble = self.dice.choice(("none", "none", "failure", "cancel"))
        steps = self.dice.randint(0, 2 * len(created))
        seconds = self.dice.uniform(0, 0.3 if steps else 2)
        if trouble == "failure" and created:
            self.events.append(trouble)
            self.formwork(failing=self.dice.choice(created))
        elif trouble == "cancel" and self.interrupt(steps, seconds):
            self.events.append(trouble)
        self.formwork()
        self.ours.name_ids(number)
        require_same(self.twin.listing(), self.ours.listing(), "`apply --all` differs from its twin")
        for root in self.estate.roots:
            self.tofu(self.ours, root, "plan", "-detailed-exitcode")

    def play(self) -> None:
        self.git("init")
        self.apply(1)
        self.events += self.estate.edit()
        self.apply(2)


def sweep(options: argparse.Namespace) -> list[int]:
    """Returns the seeds that have failed."""
    failed: list[int] = []

    def play(seed: int) -> list[str]:
        if failed and not options.keep_going:
            return []
        with tempfile.TemporaryDirectory() as scratch:
            trial = Trial(options, Path(scratch).resolve(), seed)
            try:
                trial.play()
                is_shown, result = options.show, "passed"
            except Failure as failure:
                failed.append(seed)
                is_shown, result = True, f"FAILED: {failure}"
        title = f"seed {seed}, {len(trial.estate.roots)} roots: {', '.join(trial.events)}: {result}"
        print("\n".join([*trial.log, title]) if is_shown else title, flush=True)
        return trial.events

    with ThreadPoolExecutor(options.jobs) as threads:
        played = threads.map(play, range(options.seed, options.seed + options.estates))
        counts = Counter(event for events in played for event in events)
    print(", ".join(f"{count} {event}" for event, count in sorted(counts.items())))
    return sorted(failed)


def main() -> None:
    parser = argparse.ArgumentParser("cargo xtask sweep roots")
    for name in ("--formwork", "--program", "--mirror"):
        parser.add_argument(name, type=os.path.abspath, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--estates", type=int, default=100, help="their number")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many run at once")
    parser.add_argument("--keep-going", action="store_true", help="continue after a failure")
    parser.add_argument("--show", action="store_true", help="print the code and commands of passing seeds too")
    options = parser.parse_args()
    # A shell starts a background job with Ctrl-C ignored, and the applies would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    failed = sweep(options)
    if failed:
        sys.exit(f"the seeds {failed} have failed; repeat one with `cargo xtask sweep roots --estates 1 --seed {failed[0]}`")


if __name__ == "__main__":
    main()
