"""Runs the commands of SOAT's tutorials with Formwork. A command fails if any part of a pipe does."""

import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from upstream import Upstream

TUTORIALS = "packages/website/docs/tutorials"
# How many tutorials may fail: those that `testing/README.md` names.
TOLERATED = 2
# Names a permission, and is never requested.
SCOPE = "https://www.googleapis.com/auth/"
MOST_ATTEMPTS = 20
SECONDS = 300
# `configure` asks for the server and the token of the last login. `curl` hides HTTP errors, so they are noted.
PRELUDE = r"""
set -o pipefail
configure() { { echo "$SOAT_BASE_URL"; jq -r .token "$HOME/login"; } | command soat "$@"; }
soat() {
  case $1 in
    login-user) command soat "$@" | tee "$HOME/login" ;;
    configure) configure "$@" ;;
    *) command soat "$@" ;;
  esac
}
curl() { command curl -w '%{stderr}curl: HTTP %{http_code}\n' "$@"; }
run_step() {
  local step_try step_status
  for ((step_try = 1; ; step_try++)); do
    eval "$(<"$HOME/steps/$1.sh")" >"$HOME/steps/$1.out" 2>&1
    step_status=$?
    ((step_status == 0 || step_try >= $2)) && break
    sleep 1
  done
  echo $step_status >"$HOME/steps/$1.status"
}
"""
# The prompts of SOAT's own `configure` need a terminal, so its profile is written in its place.
OWN_CONFIGURE = r"""
configure() {
  local profiles=$HOME/.soat/config.json
  mkdir -p "$HOME/.soat"
  [[ -f $profiles ]] || echo '{}' >"$profiles"
  jq --arg name "${3:-default}" --slurpfile all "$profiles" \
    '$all[0] + {($name): {baseUrl: env.SOAT_BASE_URL, token}}' "$HOME/login" >"$profiles.new"
  mv "$profiles.new" "$profiles"
}
"""


@dataclass
class Programs:
    formwork: Path
    # SOAT's own client, if the commands are not to run with Formwork's.
    client: Path | None


@dataclass
class Step:
    command: str
    must_fail: bool
    attempts: int
    shows_refusal: bool = False


def is_complete(command: str) -> bool:
    """Whether no quote, continuation or here-document is open."""
    if here := re.search(r"<<\s*'?(\w+)'?\n", command):
        return command.endswith(f"\n{here[1]}\n")
    rest = re.sub(r"""\\.|'[^']*'|"(?:\\.|[^"\\])*"|\s#[^\n]*""", "", command, flags=re.DOTALL)
    return not re.search("['\"]", rest) and not command.endswith("\\\n")


def steps_of(page: str) -> list[Step]:
    """The commands in the page's CLI tabs. A comment with an arrow says what the next one is expected to do."""
    tabs = re.findall(r'value="cli".*?</TabItem>', page, re.DOTALL)
    code = "".join(block for tab in tabs for block in re.findall(r"^```bash\n(.*?)^```$", tab, re.DOTALL | re.MULTILINE))
    steps: list[Step] = []
    command, note = "", ""
    for line in code.splitlines(keepends=True):
        if not command and (not line.strip() or line.lstrip().startswith("#")):
            if line.startswith("# Expected: 403"):
                steps[-1].shows_refusal = True
            note = line.partition("→")[2].strip() or note
            continue
        command += line
        if is_complete(command):
            attempts = min(int(note.split()[1]), MOST_ATTEMPTS) if note.startswith("retry ") else 1
            steps.append(Step(command, note.isdigit() or note == "expect-fail", attempts))
            command, note = "", ""
    if command:
        sys.exit(f"a command does not end: {command[:80]}")
    return steps


def redirected(command: str, port: int, server: str, upstream: str, home: Path) -> str:
    """The command with each address replaced by one of this run. An unknown address stops the run."""
    for old, new in [
        (r"http://localhost:5047", server),
        (r"localhost:878[78]\b", f"127.0.0.1:{port + 2}"),
        (r"--port 8787\b", f"--port {port + 2}"),
        (r"\.listen\(8788\)", f'.listen({port + 2}, "127.0.0.1")'),
        (r"https://example\.com/|http://127\.0\.0\.1:9/", f"{upstream}/hooks/"),
        (r"https://[\w.-]+\.amazonaws\.com/", f"{upstream}/bucket/"),
        (r"https://bigquery\.googleapis\.com/", f"{upstream}/"),
        (r"(?<=\s)/tmp/", f"{home}/"),
    ]:
        command = re.sub(old, new, command)
    if "--base-url" not in command:
        command = re.sub(r'--provider (?!"?ollama)\S+', rf"\g<0> --base-url {upstream}/v1", command)
    own = (SCOPE, *(f"http://127.0.0.1:{port + more}" for more in range(3)))
    for address in re.findall(r"\w+://[^\s\"']+", command):
        if not address.startswith(own):
            sys.exit(f"no loopback server stands in for {address}: add it to `redirected`")
    return command


def environment(home: Path, server: str, upstream: Upstream) -> dict[str, str]:
    """Every default address is the scripted server's, and so is the proxy for any other host."""
    scripted = upstream.url
    return {
        "PATH": f"{home}/bin:{os.environ['PATH']}",
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "ALL_PROXY": scripted,
        "NO_PROXY": "127.0.0.1",
        "SOAT_BASE_URL": server,
        "SOAT_URL": server,
        "FIXTURES_DIR": str(upstream.fixtures),
        "OLLAMA_BASE_URL": scripted,
        "OPENAI_BASE_URL": f"{scripted}/v1",
        "XAI_BASE_URL": f"{scripted}/v1",
        "OPENAI_API_KEY": "scripted-openai-key",
        "XAI_API_KEY": "scripted-xai-key",
        "AWS_ACCESS_KEY_ID": "scripted-aws-id",
        "AWS_SECRET_ACCESS_KEY": "scripted-aws-key",
    }


def start_server(binary: Path, home: Path, port: int, env: dict[str, str]) -> subprocess.Popen[bytes]:
    settings = {
        "FORMWORK_DATA_DIR": str(home / "data"),
        "TOOL_EGRESS_ALLOWED_HOSTS": f"127.0.0.1:{port + 1},127.0.0.1:{port + 2}",
        "EMBEDDING_PROVIDER": "ollama",
        "EMBEDDING_MODEL": "scripted",
        "SOAT_ADMIN_USERNAME": "admin",
        "SOAT_ADMIN_PASSWORD": "Admin1234!",
    }
    log = home / "server.log"
    with log.open("w") as output:
        command = [str(binary), "agent", "start", "--listen", f"127.0.0.1:{port}"]
        server = subprocess.Popen(command, env=env | settings, cwd=home, stdout=output, stderr=output)
    while "listening on" not in log.read_text():
        if server.poll() is not None:
            sys.exit(f"the server did not start: {log.read_text()}")
        time.sleep(0.05)
    return server


def write_service_account(home: Path, upstream: str) -> None:
    key = subprocess.run(["openssl", "genpkey", "-algorithm", "RSA"], capture_output=True, text=True, check=True)
    account = {
        "type": "service_account",
        "client_email": "tutorial@example.test",
        "private_key": key.stdout,
        "token_uri": f"{upstream}/token",
    }
    (home / "service-account.json").write_text(json.dumps(account))


def run(page: Path, programs: Programs, port: int, upstream: Upstream, home: Path) -> tuple[list[str], str]:
    """Runs one tutorial against a new server. Returns its failures and its transcript."""
    base_url = f"http://127.0.0.1:{port}" + ("/soat" if programs.client else "")
    steps, env = steps_of(page.read_text()), environment(home, base_url, upstream)
    for name in ("bin", "steps"):
        (home / name).mkdir()
    (home / "bin/soat").symlink_to(programs.client or programs.formwork)
    for at, step in enumerate(steps):
        (home / f"steps/{at}.sh").write_text(redirected(step.command, port, base_url, upstream.url, home))
    if any("service-account.json" in step.command for step in steps):
        write_service_account(home, upstream.url)
    prelude = PRELUDE + (OWN_CONFIGURE if programs.client else "")
    script = prelude + "".join(f"run_step {at} {step.attempts}\n" for at, step in enumerate(steps))
    upstream.faults.clear()
    server = start_server(programs.formwork, home, port, env)
    shell = subprocess.Popen(["bash", "-c", script], env=env, cwd=home, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        with contextlib.suppress(subprocess.TimeoutExpired):
            shell.wait(SECONDS)
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
        server.kill()
        server.wait()
    failures, transcript = list(upstream.faults), ""
    for at, step in enumerate(steps):
        status, out = home / f"steps/{at}.status", home / f"steps/{at}.out"
        if not status.exists():
            return [*failures, f"step {at + 1} did not end"], transcript
        output = out.read_text(errors="replace")
        transcript += f"$ {step.command}{output}"
        # Work that failed is an error whatever the exit code. A usage error is not the refusal that a tutorial shows.
        expected = "40[34]" if step.shows_refusal else "2"
        wrong = rf'curl: HTTP (?!{expected})|INTERNAL_ERROR|NOT_SUPPORTED|^Usage: |^  "status": "failed"'
        is_wrong = re.search(wrong, output, re.MULTILINE)
        if is_wrong or (int(status.read_text()) != 0) != step.must_fail:
            line = " ".join(step.command.replace("\\\n", "").split())[:90]
            failures.append(f"step {at + 1}, `{line}`: {' '.join(output.split())[:300]}")
    return failures, transcript


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask test --suite soat-tutorials", description=__doc__)
    parser.add_argument("binary", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("checkout", type=Path, help="a checkout of ttoss/soat")
    parser.add_argument("--client", type=Path, metavar="FILE", help="run the commands with SOAT's own client")
    parser.add_argument("--only", action="append", metavar="NAME", help="run this tutorial; may be repeated")
    parser.add_argument("--port", type=int, default=24400, help="the first of three free ports")
    parser.add_argument("--transcripts", type=Path, metavar="DIR", help="save each tutorial's output here")
    options = parser.parse_args()
    directory = options.checkout.resolve() / TUTORIALS
    pages = [it for it in sorted(directory.glob("*.md")) if steps_of(it.read_text())]
    pages = [it for it in pages if not options.only or it.stem in options.only]
    if not pages:
        sys.exit(f"{directory} has no such tutorial")
    programs = Programs(options.binary.resolve(), options.client and options.client.resolve())
    upstream, failed = Upstream(options.port + 1, directory / "fixtures"), 0
    for page in pages:
        with tempfile.TemporaryDirectory() as home:
            failures, transcript = run(page, programs, options.port, upstream, Path(home))
        if options.transcripts:
            options.transcripts.mkdir(parents=True, exist_ok=True)
            (options.transcripts / f"{page.stem}.txt").write_text(transcript)
        print("FAIL" if failures else "ok  ", page.stem, *(f"\n     {it}" for it in failures), flush=True)
        failed += bool(failures)
    print(f"{len(pages) - failed} of {len(pages)} tutorials ran without an error")
    return int(failed > (0 if options.only else TOLERATED))


if __name__ == "__main__":
    sys.exit(main())
