"""Follows docs/how-to/set-up-a-team.md for Terraform. It runs the page's own blocks, with other values for its examples."""

import contextlib
import json
import os
import pwd
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import github
from issuer import Issuer
from jobs import SECONDS, Job, Team, link_or_copy, require, run, wait_until
from runner import WORKFLOW

ROOT = Path(__file__).parents[3]
MOST_STEPS = 12
LANDLOCK = "3"
GROUPS = {"ada": "approvers", github.DEVELOPER: "developers"}
# The grants have no token for Vault, so only that of a job can make a run succeed.
NO_STORED_TOKEN = ("its ephemeral variable `vault_token` is not stored",)
CERTIFICATE = (
    "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out fullchain.pem -subj /CN=formwork "
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE"
)


class TeamPage:
    def __init__(self, team: Team, settings: str, root_module: str = "infra"):
        """`settings` is the CLI configuration that stands for the providers' registry."""
        self.root_module = root_module
        self.team = team
        self.text = (ROOT / "docs/how-to/set-up-a-team.md").read_text()
        require(len(re.findall(r"^## \d", self.text, re.MULTILINE)) <= MOST_STEPS, "the page has too many steps")
        self.github = github.GitHub(team.repository)
        self.keycloak = Issuer()
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        self.url = f"https://{self.address}"
        # As under the manual's service unit, these two are all that the server may write.
        self.machine = team.scratch / "server"
        self.data = team.scratch / "server-data"
        self.server: subprocess.Popen[bytes] | None = None
        self.providers: set[str] = set()
        self.server_variables: dict[str, str] = {}

        programs = team.scratch / "bin"
        programs.mkdir()
        link_or_copy(team.options.formwork, programs / "formwork")
        link_or_copy(team.options.program, programs / team.options.program.name)
        (programs / "gh").write_text(self.github.gh())
        (programs / "gh").chmod(0o755)
        self.system = {"PATH": f"{programs}:{os.environ['PATH']}", "TF_CLI_CONFIG_FILE": settings}
        # Clients have neither the instance key nor any provider.
        team.variables = self.system | {"FORMWORK_CA_CERT": str(self.machine / "fullchain.pem")}

    def block(self, heading: str, language: str = "sh", index: int = 0) -> str:
        """A code block under the heading that ends with this text."""
        section = re.split(r"^##+ ", self.text.split(f" {heading}\n", 1)[1], flags=re.MULTILINE)[0]
        text: str = re.findall(rf"^```{language}\n(.*?)^```", section, re.MULTILINE | re.DOTALL)[index]
        for example, value in {
            "formwork.example.com:5047": self.address,
            "0.0.0.0:5047": self.address,
            "https://id.example.com/realms/acme": self.keycloak.url,
            "https://token.actions.githubusercontent.com": self.github.issuer.url,
            "https://token:$STATUS_TOKEN@api.github.com": self.github.url.replace("//", "//token:$STATUS_TOKEN@"),
            "ADAS_LOGIN": "ada",
            "tofu ": f"{self.team.options.program.name} ",
        }.items():
            text = text.replace(example, value)
        return text

    @contextlib.contextmanager
    def machine_with(self, values: dict[str, dict[str, str]], variables: dict[str, str] | None = None) -> Iterator[None]:
        """Prepares the server's directory, with these values for each stack. Stops the server, which gets `variables`, afterwards."""
        self.server_variables = variables or {}
        self.machine.mkdir(mode=0o700)
        self.data.mkdir(mode=0o700)
        run(*CERTIFICATE.split(), directory=self.machine)
        settings = json.loads(self.block("Prepare the machine for Terraform", "json"))
        for stack, grant in settings["terraform-modules"]["grants"].items():
            grant["values"] = values.get(stack, {})
        (self.machine / "plugins.json").write_text(json.dumps(settings))
        if os.geteuid() == 0:
            self.team.scratch.chmod(0o755)
            run("chown", "-R", "nobody", self.machine, self.data)
        try:
            yield
        finally:
            self.stop()

    def stop(self) -> None:
        if self.server:
            self.server.terminate()
            self.server.wait(SECONDS)

    def serve(self, job: Job) -> None:
        """Starts the server with the providers that a clone has locked, unless it runs with them already."""
        locked = re.findall(r'provider "[^/]+/(\S+)" \{\s+version\s+= "(\S+)"', job.read(f"{self.root_module}/.terraform.lock.hcl"))
        missing = {f"{name}@{version}" for name, version in locked} - self.providers
        if not missing:
            return
        self.providers |= missing
        self.stop()
        script = self.block("Prepare the machine for Terraform") + self.block("Start the server")
        script = re.sub(r"(.*)hashicorp/aws@\S+\n", lambda line: "".join(f"{line[1]}{name}\n" for name in sorted(missing)), script)
        script = script.replace("formwork server start", "exec formwork server start")
        variables = {
            "HOME": "/nonexistent",
            "FORMWORK_DATA_DIR": str(self.data),
            "FORMWORK_TEST_LANDLOCK": LANDLOCK,
            "TOOL_EGRESS_ALLOWED_HOSTS": self.github.url.removeprefix("http://"),
        }
        user = pwd.getpwnam("nobody") if os.geteuid() == 0 else None
        log = self.team.scratch / "server.log"
        with log.open("w") as output:
            self.server = server = subprocess.Popen(
                ["bash", "-ec", script],
                cwd=self.machine,
                env=os.environ | self.system | self.server_variables | variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                user=user.pw_uid if user else None,
                group=user.pw_gid if user else None,
                extra_groups=[] if user else None,
            )

        def is_ready() -> bool:
            require(server.poll() is None, f"the server has ended:\n{log.read_text()}")
            with contextlib.suppress(OSError), self.browser().open(f"{self.url}/ready"):
                return True
            return False

        wait_until(is_ready, "the server does not start", SECONDS)
        if self.team.options.show:
            print(log.read_text())

    def browser(self) -> urllib.request.OpenerDirector:
        trust = ssl.create_default_context(cafile=self.machine / "fullchain.pem")
        return urllib.request.build_opener(urllib.request.HTTPSHandler(context=trust), urllib.request.HTTPCookieProcessor())

    def begin(self, admin: Job) -> None:
        """The steps before the import."""
        self.serve(admin)
        admin.shell(self.block("Log in as the admin"))
        admin.shell(self.block("Allow sending code"))
        (admin.home / "client-secret.txt").write_text("secret-of-the-client")
        admin.shell(self.block("Give the groups their roles"))

    def import_state(self, admin: Job, environment: str) -> None:
        admin.shell(self.block("With Terraform").replace("dev", environment), warns=("backend", *NO_STORED_TOKEN)).shows("No changes")

    def name_server(self, admin: Job) -> None:
        admin.shell(self.block("With Terraform", index=1).split("formwork apply")[0])

    def store_code(self, admin: Job, environment: str, warns: tuple[str, ...]) -> None:
        """A job has no terminal at which to confirm."""
        [command] = [line for line in self.block("With Terraform", index=1).splitlines() if line.endswith(environment)]
        admin.shell(f"{command} --yes", warns)

    def finish(self, admin: Job) -> None:
        """The steps after the import."""
        admin.shell(self.block("Guard prod"))
        self.connect(admin)

    def connect(self, admin: Job, adapt_workflow: Callable[[Job], None] | None = None) -> None:
        """The steps for GitHub, and the sign-ins."""
        admin.variables["STATUS_TOKEN"] = github.TOKEN
        admin.shell(self.block("Connect GitHub"))
        admin.shell(self.block("Add the workflow").replace("~/formwork", shlex.quote(str(ROOT))))
        admin.write(WORKFLOW, self.block("Add the workflow", "yaml"))
        if adapt_workflow:
            adapt_workflow(admin)
        admin.shell(self.block("Add the workflow", index=1))
        for name in GROUPS:
            self.sign_in(name)
        admin.shell(self.block("Sign everybody in", index=1))

    def sign_in(self, name: str) -> None:
        """Saves a person's login, which lasts longer than a journey."""
        self.keycloak.person = {"sub": name, "email": f"{name}@example.com", "email_verified": True, "groups": [GROUPS[name]]}
        home = self.team.scratch / name
        home.mkdir(mode=0o700)
        log = self.team.scratch / "login.log"
        with log.open("w") as output:
            variables = os.environ | self.team.variables | {"HOME": str(home)}
            login = subprocess.Popen(["bash", "-c", self.block("Sign everybody in")], cwd=home, env=variables, stdout=output, stderr=output)
        wait_until(lambda: re.search(r"code:\s+\S+\n", log.read_text()) or login.poll(), "`login` shows no code")
        shown = re.findall(r"^  (\S+)$", log.read_text(), re.MULTILINE)
        require(len(shown) == 2, f"`login` shows no address and code:\n{log.read_text()}")
        browser = self.browser()
        browser.open(shown[0]).close()
        form = urllib.parse.urlencode({"user_code": shown[1], "decision": "confirm"}).encode()
        browser.open(urllib.request.Request(shown[0], form, {"Origin": self.url})).close()
        require(login.wait(SECONDS) == 0, f"`login` fails:\n{log.read_text()}")

    @contextlib.contextmanager
    def person(self, name: str, title: str) -> Iterator[Job]:
        """A job whose home has only a person's login."""
        with self.team.job(title, {}) as job:
            shutil.copytree(self.team.scratch / name, job.home, dirs_exist_ok=True)
            yield job
