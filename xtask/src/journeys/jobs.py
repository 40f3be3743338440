"""The conditions of every journey: each job has a fresh clone and an empty home, and the back ends judge it."""

import argparse
import contextlib
import difflib
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

SECONDS = 1800
GIT_IDENTITY = {
    f"GIT_{role}_{field}": value
    for role in ("AUTHOR", "COMMITTER")
    for field, value in (("NAME", "A colleague"), ("EMAIL", "colleague@example.com"))
}


class Failure(Exception):
    """A step that did not give what it must."""


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def wait_until(condition: Callable[[], object], problem: str, seconds: float = 120) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        require(time.monotonic() < deadline, problem)
        time.sleep(0.1)


def require_same(expected: list[str], actual: list[str], problem: str) -> None:
    difference = "\n".join(difflib.unified_diff(expected, actual, "expected", "actual", n=0, lineterm=""))
    require(expected == actual, f"{problem}:\n{difference}")


@dataclass
class Output:
    stdout: str
    stderr: str

    def json(self) -> Any:
        return json.loads(self.stdout)

    def shows(self, *parts: str) -> None:
        text = self.stdout + self.stderr
        for part in parts:
            require(part in text, f"the output lacks `{part}`:\n{text}")

    def warns_only_of(self, texts: tuple[str, ...]) -> None:
        """The action prints Formwork's lines after a bar."""
        for line in self.stderr.splitlines():
            if re.match(r"(\| |::)?warning", line):
                require(any(text in line for text in texts), f"an unexpected warning:\n{self.stderr}")


def link_or_copy(file: str | Path, copy: str | Path) -> None:
    """A symbolic link would not do, since another user may be unable to follow it."""
    try:
        os.link(os.path.realpath(file), copy)
    except OSError:
        shutil.copy(file, copy)


def run(
    *words: str | Path, directory: Path | None = None, variables: dict[str, str] | None = None, codes: tuple[int, ...] = (0,)
) -> Output:
    """Runs a command that must end with one of `codes`."""
    ran = subprocess.run(
        words,
        cwd=directory,
        env=os.environ | (variables or {}),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=SECONDS,
        check=False,
    )
    shown = " ".join(map(str, words))
    require(ran.returncode in codes, f"`{shown}` exits with {ran.returncode}:\n{ran.stdout}{ran.stderr}")
    return Output(ran.stdout, ran.stderr)


@dataclass
class Job:
    """One person's or one runner's work in a clone."""

    options: argparse.Namespace
    clone: Path
    home: Path
    variables: dict[str, str]

    def formwork(self, directory: str, *words: str | Path, codes: tuple[int, ...] = (0,), warns: tuple[str, ...] = ()) -> Output:
        """Runs a command in a directory of the clone. Each of its warnings must contain a text of `warns`."""
        print(f"  {directory}$ formwork", *words, flush=True)
        output = run(self.options.formwork, *words, directory=self.clone / directory, variables=self.variables, codes=codes)
        if self.options.show:
            print(output.stdout + output.stderr)
        output.warns_only_of(warns)
        return output

    def shell(self, script: str, warns: tuple[str, ...] = ()) -> Output:
        """Runs a block of the manual. The variables that it sets remain for the next one."""
        saved = self.home / "variables"
        script = f"{script}\nenv -0 >'{saved}'"
        output = run("bash", "-aeo", "pipefail", "-c", script, directory=self.clone, variables=self.variables)
        self.variables |= dict(pair.split("=", 1) for pair in saved.read_text().split("\0") if pair)
        if self.options.show:
            print(script, output.stdout + output.stderr, sep="\n")
        output.warns_only_of(warns)
        return output

    def interrupt(self, directory: str, *words: str, when: Callable[[], bool], code: int) -> None:
        """Runs a command, and presses Ctrl-C as soon as a condition holds."""
        print(f"  {directory}$ formwork", *words, "^C", flush=True)
        log = self.home / "interrupted.log"
        deadline = time.monotonic() + SECONDS
        with log.open("w") as output:
            process = subprocess.Popen(
                [self.options.formwork, *words],
                cwd=self.clone / directory,
                env=os.environ | self.variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        while not when() and time.monotonic() < deadline:
            require(process.poll() is None, f"the command has ended by itself:\n{log.read_text()}")
            time.sleep(0.1)
        # A terminal signals the whole group.
        os.killpg(process.pid, signal.SIGINT)
        require(process.wait(SECONDS) == code, f"the command exits with {process.returncode}:\n{log.read_text()}")
        if self.options.show:
            print(log.read_text())

    def git(self, *words: str | Path) -> None:
        run("git", *words, directory=self.clone, variables=self.variables)

    def read(self, name: str) -> str:
        return (self.clone / name).read_text()

    def write(self, name: str, text: str) -> None:
        (self.clone / name).parent.mkdir(parents=True, exist_ok=True)
        (self.clone / name).write_text(text)

    def edit(self, name: str, old: str, new: str) -> None:
        text = self.read(name)
        require(old in text, f"{name} lacks `{old}`:\n{text}")
        self.write(name, text.replace(old, new))

    def push(self, message: str) -> None:
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message", message)
        self.git("push", "origin", "HEAD")


class Team:
    """The things that jobs share: a repository, the instance key, and the providers, as a runner's image has them."""

    def __init__(self, options: argparse.Namespace, scratch: Path):
        self.options = options
        self.scratch = scratch
        self.repository = scratch / "repository.git"
        self.variables = {
            "FORMWORK_INSTANCE_KEY": secrets.token_hex(32),
            "FORMWORK_PLUGIN_DIR": str(options.plugin_dir or scratch / "plugins"),
        }
        run("git", "init", "--bare", "--initial-branch", "main", self.repository)

    def new_state(self, name: str) -> str:
        """Creates an empty database for a shared state, and returns its URL."""
        server = f"postgres://postgres@127.0.0.1:{self.options.state_port}"
        run("psql", "-X", f"{server}/postgres", "-c", f"CREATE DATABASE {name}")
        return f"{server}/{name}?sslmode=disable"

    @contextlib.contextmanager
    def job(self, title: str, variables: dict[str, str]) -> Iterator[Job]:
        """A clone at a new path, and an empty home. Both are deleted afterwards."""
        print(title, flush=True)
        started = time.monotonic()
        with tempfile.TemporaryDirectory(dir=self.scratch) as directory:
            clone, home = Path(directory, "clone"), Path(directory, "home")
            home.mkdir(mode=0o700)
            run("git", "clone", self.repository, clone)
            yield Job(self.options, clone, home, GIT_IDENTITY | self.variables | variables | {"HOME": str(home)})
        print(f"  passed in {time.monotonic() - started:.0f} s")


def play(journey: Callable[[Team], None]) -> None:
    """Runs a journey on the servers that `mod.rs` has started."""
    parser = argparse.ArgumentParser("cargo xtask test --suite journey NAME")
    parser.add_argument("--formwork", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--state-port", required=True, help=argparse.SUPPRESS)
    parser.add_argument("--bucket", nargs=3, help=argparse.SUPPRESS)
    parser.add_argument("--mirror", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--postgres", action="append", default=[], help=argparse.SUPPRESS)
    parser.add_argument("--emulator", action="append", default=[], help=argparse.SUPPRESS)
    parser.add_argument("--vault", action="append", default=[], help=argparse.SUPPRESS)
    parser.add_argument("--vault-token", help=argparse.SUPPRESS)
    parser.add_argument("--program", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--providers", type=Path, action="append", default=[], help=argparse.SUPPRESS)
    parser.add_argument("--quick", action="store_true", help="run the short form, as CI does")
    parser.add_argument("--plugin-dir", type=os.path.abspath, help="keep the installed providers here")
    parser.add_argument("--show", action="store_true", help="print the output of each command")
    parser.add_argument("--pull-requests", type=int, default=30, help="their number in the busy week")
    parser.add_argument("--seed", type=int, default=1, help="their edits and their order")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        try:
            journey(Team(options, Path(scratch).resolve()))
        except Failure as failure:
            sys.exit(f"FAILED: {failure}")
