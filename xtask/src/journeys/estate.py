"""The journey of "Apply many stacks" in docs/how-to/projects.md, through a server that is set up as for any team.

The repository is `examples/estate`, with a Terraform root as its third application.
With `--quick` there is only dev, which requires approval for one pull request that has both edits.
"""

import abc
import contextlib
import dataclasses
import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import github
from jobs import Job, Output, Team, play, require, require_same, run
from postgres_server import Postgres
from pull_requests import PullRequests
from runner import WORKFLOW
from team_page import NO_STORED_TOKEN, ROOT, TeamPage
from terraform import CHANGES, write_settings
from vault_server import Vault

STACKS = ("network", "database", "billing", "search", "shop")
FAILED = 1
VAULTS_OWN_MOUNTS = ("agent-registry/", "cubbyhole/", "identity/", "secret/", "sys/")
# Guarding one of the stacks at a target names the others.
SHARED_TARGETS = ("shared with", "also restricts other stacks")
NEW_CODE = ("the module's code is new",)
NEW_FILE = '\nforma { new fs.File { label = "%s"; path = "%s"; content = %s } }\n'
IMPORTS = '\nimport "@formae/lookup.pkl"\nimport "@local/fs.pkl"\n\nappName'


@dataclass(frozen=True)
class Release:
    """The values that the journey changes."""

    address: str = "10.0.0.5"
    port: int = 5432
    further_files: tuple[str, ...] = ()

    def listing(self) -> list[str]:
        endpoint = f"{self.address}:{self.port}"
        lines = [
            f"file hosts: {self.address} db.internal",
            f"file pgbouncer.ini: [pgbouncer] listen_addr = {self.address} listen_port = {self.port}",
            "database orders",
            f"mount shop/: Logins for {endpoint}",
            *self.further_files,
        ]
        for name in ("billing", "search"):
            lines += [f"file {name}.env: DATABASE_URL=postgres://{name}@{endpoint}/orders", f"role {name}", f"grant {name}"]
        return sorted(lines)


@dataclass
class Site:
    """The back ends of one environment."""

    directory: Path
    postgres: Postgres
    vault: Vault

    def listing(self) -> list[str]:
        query = """
            SELECT 'role ' || rolname FROM pg_roles WHERE rolname !~ '^(pg_|postgres$)'
            UNION SELECT 'database ' || datname FROM pg_database WHERE datname !~ '^(template|postgres$)'
            UNION SELECT 'grant ' || grantee::regrole FROM pg_database, aclexplode(datacl) WHERE grantee NOT IN (0, datdba)"""
        lines = self.postgres.psql("postgres", "-c", query).splitlines()
        lines += [f"file {file.name}: {' '.join(file.read_text().split())}" for file in self.directory.iterdir() if file.is_file()]
        mounts = self.vault.read("sys/mounts").items()
        lines += [f"mount {path}: {mount['description']}" for path, mount in mounts if path not in VAULTS_OWN_MOUNTS]
        return sorted(lines)


class Estate(abc.ABC):
    """The repository, the back ends and the work in dev, wherever the state is."""

    # The texts of the warnings that any command may have.
    warns: tuple[str, ...] = ()

    def __init__(self, team: Team):
        self.team = team
        options = team.options
        self.sites = {
            name: Site(team.scratch / name, Postgres(host), Vault(url, options.vault_token))
            for name, host, url in zip(("dev", "prod"), options.postgres, options.vault, strict=False)
        }
        for site in self.sites.values():
            site.directory.mkdir()
        # The environment that pull requests are planned for.
        self.guarded = "dev" if options.quick else "prod"
        self.release = Release()

    @abc.abstractmethod
    def developer(self, title: str) -> contextlib.AbstractContextManager[Job]:
        """A job that may apply dev."""

    @abc.abstractmethod
    def nightly_job(self) -> contextlib.AbstractContextManager[Job]:
        """A job that may only plan."""

    def formwork(self, job: Job, environment: str, *words: str, code: int = 0, warns: tuple[str, ...] = ()) -> Output:
        """Runs a command in an environment, with a token of its own."""
        with self.sites[environment].vault.login() as token:
            job.variables["TF_VAR_vault_token"] = token
            return job.formwork("infra", *words, "--environment", environment, codes=(code,), warns=self.warns + warns)

    def require_release(self, environment: str, release: Release, problem: str) -> None:
        require_same(release.listing(), self.sites[environment].listing(), f"{problem}, in {environment}")

    def write(self, job: Job, state: dict[str, str]) -> None:
        """`state` has the setting of `formwork.json` that names the shared state."""
        infra = job.clone / "infra"
        job.formwork(".", "init", "infra", "--include", "local", "--include", "postgres")
        (infra / "main.pkl").unlink()
        shutil.copytree(ROOT / "examples/estate", infra, ignore=shutil.ignore_patterns("PklProject*", "files", ".*"), dirs_exist_ok=True)
        shutil.copytree(Path(__file__).parent / "estate_root", infra, dirs_exist_ok=True)
        job.edit("infra/base.pkl", "class Settings {\n", "class Settings {\n  vault: String\n")
        settings = json.loads(job.read("infra/formwork.json"))
        settings |= {"project": settings.pop("id")} | state
        job.write("infra/formwork.json", json.dumps(settings))
        for name, site in self.sites.items():
            values = {"env": name, "root": str(site.directory), "host": site.postgres.host, "vault": site.vault.url}
            job.write(f"infra/{name}.yaml", json.dumps(values))
        job.write(".gitignore", ".terraform/\n")
        run(self.team.options.program, "init", directory=infra / "shop", variables=job.variables)
        job.formwork("infra", "provider", "add", "hashicorp/vault")

    def bring_up_dev(self) -> None:
        with self.developer("One command brings up dev from nothing") as developer:
            self.formwork(developer, "dev", "apply", "--all", "--yes", warns=NEW_CODE)
            self.require_release("dev", self.release, "an object is missing or wrong")
            developer.push("Lock the root module")

    def bring_up_prod(self, job: Job) -> None:
        require_same([], self.sites["prod"].listing(), "the apply of dev has changed prod")
        self.formwork(job, "prod", "apply", "--all", "--yes", warns=NEW_CODE)
        self.require_release("prod", self.release, "an object is missing or wrong")

    def change_port(self, job: Job) -> None:
        old = self.release.port
        self.release = dataclasses.replace(self.release, port=old + 1000)
        job.edit("infra/database.pkl", str(old), str(self.release.port))

    def add_file(self, line: str) -> None:
        self.release = dataclasses.replace(self.release, further_files=(*self.release.further_files, line))

    def add_output_and_consumer(self, job: Job) -> None:
        job.edit("infra/network.pkl", "outputs {\n", 'outputs {\n  domain = "internal"\n')
        domain = 'lookup.stack("network-\\(module.properties.env)").outputs.domain'
        job.edit("infra/apps/search.pkl", "\nappName", IMPORTS)
        job.write("infra/apps/search.pkl", job.read("infra/apps/search.pkl") + NEW_FILE % ("domain", "search.domain", domain))
        self.add_file("file search.domain: internal")

    def nightly_check(self, code: int) -> Output:
        with self.nightly_job() as job:
            return self.formwork(job, "dev", "drift", "--all", "--detailed-exitcode", code=code)

    def apply_the_network_alone(self) -> None:
        with self.developer("Somebody applies the network alone") as developer:
            developer.edit("infra/network.pkl", '"10.0"', '"10.1"')
            developer.push("Renumber the network")
            self.formwork(developer, "dev", "apply", "network.pkl", "--yes", warns=("database-dev",)).shows("database-dev")
        expected = [line.replace("hosts: 10.0", "hosts: 10.1") for line in self.release.listing()]
        require_same(expected, self.sites["dev"].listing(), "the apply of the network has changed another stack")
        self.nightly_check(CHANGES).shows("database-dev", "network-dev", "behind")
        with self.developer("Apply everything downstream") as developer:
            self.formwork(developer, "dev", "apply", "--from", "database.pkl", "--yes")
        self.release = dataclasses.replace(self.release, address="10.1.0.5")
        self.require_release("dev", self.release, "a stack is still behind")
        self.nightly_check(0)

    def fail_in_one_application(self) -> None:
        dev = self.sites["dev"]
        with self.developer("One application fails, and the others finish") as developer:
            self.change_port(developer)
            developer.edit("infra/apps/billing.pkl", "\nappName", IMPORTS)
            # A create never overwrites a file.
            (dev.directory / "billing.rates").write_text("by hand")
            developer.write("infra/apps/billing.pkl", developer.read("infra/apps/billing.pkl") + NEW_FILE % ("rates", "billing.rates", '"flat"'))
            developer.push("Change the port, and add rates")
            result = self.formwork(developer, "dev", "apply", "--all", "--yes", "--json", code=FAILED).json()
        outcomes = {stack["stack"].removesuffix("-dev"): stack["outcome"] for stack in result["stack_outcomes"]}
        expected = dict.fromkeys(STACKS, "finished") | {"network": "unchanged", "billing": "failed"}
        require(outcomes == expected, f"the apply reports {outcomes}")
        missing = [line for line in self.release.listing() if line not in dev.listing() and "billing.env" not in line]
        require_same([], missing, "the failure has stopped another stack")

        (dev.directory / "billing.rates").unlink()
        with self.developer("The next run completes it") as developer:
            self.formwork(developer, "dev", "apply", "--all", "--yes")
        self.add_file("file billing.rates: flat")
        self.require_release("dev", self.release, "the application is not complete")

    def tear_down(self) -> None:
        with self.developer("One command tears dev down") as developer:
            # Nothing shows Formwork that the root's mount of the same name in prod is on another server.
            self.formwork(developer, "dev", "destroy", "--all", "--yes", warns=("has the same name as",))
        require_same([], self.sites["dev"].listing(), "dev is not empty")

    def work_in_dev(self) -> None:
        """The steps after the pull requests."""
        reviewed = self.release
        self.apply_the_network_alone()
        self.fail_in_one_application()
        self.tear_down()
        if "prod" in self.sites:
            self.require_release("prod", reviewed, "the work in dev has changed an object")


class ServedEstate(Estate):
    warns = NO_STORED_TOKEN

    def __init__(self, team: Team):
        super().__init__(team)
        self.page = TeamPage(team, str(write_settings(team.scratch, team.options.providers)), "infra/shop")
        self.pulls = PullRequests(self.page, {"prod": self.sites[self.guarded].vault})
        self.pulls.warns = NO_STORED_TOKEN

    def allowed_targets(self) -> dict[str, str]:
        """Prepares the back ends for the server's user, and returns the variables that let developers declare dev's targets."""
        for site in self.sites.values():
            if os.geteuid() == 0:
                shutil.chown(site.directory, "nobody")
                Path(site.postgres.host).chmod(0o755)
        dev = self.sites["dev"]
        return {"FORMWORK_ALLOWED_LOCAL_ROOTS": str(dev.directory), "FORMWORK_ALLOWED_POSTGRES_SOCKETS": dev.postgres.host}

    def developer(self, title: str) -> contextlib.AbstractContextManager[Job]:
        return self.page.person(github.DEVELOPER, title)

    @contextlib.contextmanager
    def admin(self, title: str) -> Iterator[Job]:
        with self.team.job(title, {}) as admin:
            admin.shell(self.page.block("Log in as the admin"))
            yield admin

    def set_up(self) -> None:
        with self.team.job("Write the estate, and set up the team", {}) as admin:
            self.write(admin, {"server": self.page.url})
            self.page.begin(admin)
            self.page.connect(admin, self.adapt_workflow)

    def adapt_workflow(self, job: Job) -> None:
        """Takes its three lines that run Formwork from the page."""
        lines = re.findall(r"^ *(?:with|- run): .*\ball\b.*$", (ROOT / "docs/how-to/projects.md").read_text(), re.MULTILINE)
        old_lines = re.findall(r"^ *(?:with|- run): .*\binfra\b.*$", job.read(WORKFLOW), re.MULTILINE)
        require(len(lines) == len(old_lines), f"the page has {lines} in place of {old_lines}")
        for old, new in zip(old_lines, lines, strict=True):
            job.edit(WORKFLOW, old.strip(), new.strip().replace("prod", self.guarded))

    def guard(self) -> None:
        with self.admin(f"Guard {self.guarded}") as admin:
            if "prod" in self.sites:
                self.bring_up_prod(admin)
                self.pulls.servers["dev"] = self.sites["dev"].vault
            for stack in STACKS:
                admin.formwork(".", "review", "require", "--stack", f"{stack}-{self.guarded}", warns=SHARED_TARGETS)

    def reviews(self) -> set[str]:
        with self.page.person("ada", "List the reviews") as approver:
            return {review["id"] for review in approver.formwork(".", "review", "list", "--json").json()["data"]}

    def pull_request(self, title: str, edits: list[Callable[[Job], None]], changed: tuple[str, ...]) -> None:
        """Takes edits to the guarded environment with one plan, one status, one review and one job."""
        before, earlier_reviews = self.release, self.reviews()
        with self.developer(title) as developer:
            for edit in edits:
                edit(developer)
            pull = self.pulls.propose(developer)
        self.pulls.plan(pull)
        self.pulls.require_status(pull, "pending", "waits for approval")
        Output(pull.comments[0], "").shows(*(f"{stack}-{self.guarded}" for stack in changed))
        self.pulls.approve(pull)
        self.require_release(self.guarded, before, "something has changed before the merge")
        self.pulls.merge(pull)
        for environment in self.sites:
            self.require_release(environment, self.release, "the merge has left a stack behind")
        require(len(pull.comments) == 2, f"expected a comment for the plan and one for the apply: {pull.comments}")
        reviews = self.reviews() - earlier_reviews
        require(reviews == {self.pulls.review(pull)}, f"the pull request has needed the reviews {reviews}")

    def review(self) -> None:
        if not self.team.options.quick:
            self.pull_request("Change the database's port", [self.change_port], STACKS[1:])
            self.pull_request("Add an output with its consumer", [self.add_output_and_consumer], ("network", "search"))
            return
        self.pull_request("Change the port, and add an output with its consumer", [self.change_port, self.add_output_and_consumer], STACKS)
        with self.developer("Lift dev's requirements") as developer, self.page.person("ada", "Approve that") as approver:
            for stack in STACKS:
                review = developer.formwork(".", "review", "lift", "--stack", f"{stack}-dev", "--json").json()["id"]
                approver.formwork(".", "review", "approve", review)
                approver.formwork(".", "review", "apply", review)

    @contextlib.contextmanager
    def nightly_job(self) -> Iterator[Job]:
        """A scheduled job has the role `ci-plan`."""
        claims: dict[str, object] = {"sub": f"repo:{github.NAME}", "repository_id": str(github.ID), "event_name": "schedule"}
        with self.page.github.issuer.job(claims) as variables, self.team.job("The nightly check", variables) as job:
            job.variables["FORMWORK_URL"] = self.page.url
            yield job


def journey(team: Team) -> None:
    estate = ServedEstate(team)
    with estate.page.machine_with({}, estate.allowed_targets()):
        estate.set_up()
        estate.bring_up_dev()
        estate.guard()
        estate.review()
        estate.work_in_dev()


if __name__ == "__main__":
    play(journey)
