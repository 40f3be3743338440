"""The journey of docs/how-to/import-resources.md: adopt what exists, patch it at night, and rebuild it elsewhere.

Without emulators it has only PostgreSQL: a function is deleted in place of the route, and no port is opened.
"""

import contextlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import account_by_hand
from account_listing import REGIONS, Account
from jobs import Job, Output, Team, play, require, require_same
from postgres_server import Postgres

SCHEMA = Path(__file__).parents[3] / "examples/adopt/shop.sql"
PASSWORD = "the-administrators-password"
DRIFTED, CHANGES = 3, 10

# Each stack is a project of its own, which takes the objects that the earlier ones have left.
DATABASE_STACKS = {"database": "target:pg"}
CLOUD_STACKS = {"shop": "tag:app=shop", "functions": "type:TFAWS::Lambda::*", "others": "type:TFAWS::*"}
# The emulator's front refuses the writes of this role.
READ_ONLY = "arn:aws:iam::123456789012:role/read-only"
# The provider has no list call for these.
UNLISTABLE = ("Iam::Group", "Iam::InstanceProfile")

HEADER = 'extends "@formae/forma.pkl"\nimport "@formae/formae.pkl"\n'
PATCH = f"""{HEADER}import "@postgres/server.pkl"

forma {{
  new formae.StackResolvable {{ label = "database" }}
  new formae.TargetResolvable {{ label = "pg" }}
  new server.Role {{ label = "shop_app"; name = "shop_app"; connectionLimit = 50 }}
}}
"""


@dataclass
class Site:
    """A server, an account, and the URL of the state that records them."""

    postgres: Postgres
    account: Account | None
    state: str

    def listing(self) -> list[str]:
        return self.postgres.listing() + (self.account.listing() if self.account else [])

    def targets(self) -> str:
        imports = 'import "@postgres/postgres.pkl"\n'
        settings = f'host = "{self.postgres.host}"; user = "postgres"; password = read("env:PGPASSWORD")'
        targets = f'new formae.Target {{ label = "pg"; config = new postgres.Config {{ {settings} }} }}\n'
        if self.account:
            imports += 'import "@tfaws/tfaws.pkl"\n'
            for region in REGIONS:
                config = f'new tfaws.Config {{ region = "{region}"; {addresses(self.account.url)} }}'
                targets += f'new formae.Target {{ label = "{region}"; config = {config} }}\n'
        return f"{HEADER}{imports}forma {{\n{targets}}}\n"


def addresses(url: str) -> str:
    """The settings that keep a provider on the emulator. The proxies catch the services that are not named."""
    endpoints = "; ".join(f'{service} = "{url}"' for service in ("ec2", "iam", "route53", "s3", "secretsmanager", "ssm", "sts"))
    return f'skipMetadataApiCheck = "true"; httpProxy = "{url}"; httpsProxy = "{url}"; endpoints {{ new {{ {endpoints} }} }}'


class Adoption:
    def __init__(self, team: Team):
        self.team = team
        first, second = map(Postgres, team.options.postgres)
        accounts = map(Account, team.options.emulator)
        self.live = Site(first, next(accounts, None), team.new_state("live"))
        self.spare = Site(second, next(accounts, None), team.new_state("spare"))
        self.stacks = DATABASE_STACKS | (CLOUD_STACKS if self.live.account else {})
        self.secrets: dict[str, dict[str, str]] = {}
        first.psql("postgres", "-f", SCHEMA)
        if self.live.account:
            account_by_hand.fill(self.live.account)
        self.expected = self.live.listing()

    @contextlib.contextmanager
    def job(self, title: str, site: Site, role: str = "") -> Iterator[Job]:
        account = site.account.assume(role) if site.account and role else site.account
        with self.team.job(title, account.variables if account else {}) as job:
            job.formwork(".", "configure", "--database", site.state)
            yield job

    def in_stack(self, job: Job, stack: str, *words: str, code: int = 0, warns: tuple[str, ...] = ()) -> Output:
        """Runs a command on a stack's code, with the secrets that `extract` has asked for."""
        file = job.home / "secrets.yaml"
        file.write_text(json.dumps(self.secrets[stack]))
        return job.formwork(stack, *words, "--var-file", file, codes=(code,), warns=warns)

    def discover(self) -> None:
        with self.job("Declare the targets, and discover their objects", self.live, READ_ONLY) as job:
            includes = ["--include", "postgres"]
            if self.live.account:
                job.formwork(".", "provider", "add", "hashicorp/aws", "--mirror", self.team.options.mirror)
                includes += ["--include", "tfaws"]
            job.formwork(".", "init", "targets", *includes)
            job.write("targets/formwork.json", json.dumps({"project": "targets", "database": self.live.state}))
            job.write("targets/main.pkl", self.live.targets())
            job.variables["PGPASSWORD"] = PASSWORD
            job.formwork("targets", "init", "--create-state")
            job.formwork("targets", "apply", "--yes")
            job.formwork("targets", "discover", "--target", "pg").shows("shop_app", "customers")
            if self.live.account:
                discover_account(job, self.live.account)
            job.push("Declare the targets")

    def adopt(self) -> None:
        with self.job("Extract each stack, and adopt it", self.live) as job:
            for stack, query in self.stacks.items():
                written = job.formwork("targets", "extract", f"../{stack}", "--query", f"managed:false {query}", "--stack", stack)
                require("differs:" not in written.stderr, f"the code differs from the objects:\n{written.stderr}")
                self.secrets[stack] = {
                    name: PASSWORD if "password" in name else account_by_hand.PARAMETER_VALUE
                    for name in re.findall(r"^  (secret-\S+): ", written.stdout, re.MULTILINE)
                }
                check_code(stack, job.read(f"{stack}/main.pkl"))
                applied = self.in_stack(job, stack, "apply", "--yes")
                applied.shows("to adopt")
                plan = applied.stdout + applied.stderr
                require(not re.search(r"\d to (create|update|replace|delete)", plan), f"the plan does more than adopt:\n{plan}")
                job.formwork(stack, "drift", "--detailed-exitcode")
            require_same(self.expected, self.live.listing(), "adopting has changed objects")
            job.push("Adopt what exists")

    def agree(self) -> None:
        with self.job("A colleague's plans are empty", self.live, READ_ONLY) as job:
            for stack in self.stacks:
                self.in_stack(job, stack, "plan", "--detailed-exitcode")

    def night(self) -> None:
        with self.job("At night, patch a limit, and delete an object and open a port by hand", self.live) as job:
            job.write("database/limit.pkl", PATCH)
            job.formwork("database", "apply", "limit.pkl", "--mode", "patch", "--yes")
            self.expected = [line.replace("CONNECTION LIMIT 20", "CONNECTION LIMIT 50") for line in self.expected]
            require_same(self.expected, self.live.listing(), "the patch must change the limit, and nothing else")
            if self.live.account:
                account_by_hand.delete_route(self.live.account)
                account_by_hand.open_port(self.live.account)
            else:
                self.live.postgres.psql("shop", "-c", "DROP FUNCTION sales.spent")

    def morning(self) -> None:
        with self.job("In the morning, restore the object, close the port and absorb the patch", self.live) as job:
            report = job.formwork("database", "drift", "--detailed-exitcode", codes=(CHANGES,))
            report.shows("shop_app", "20 → 50")
            drift = [(stack["stack"], item) for stack in report.json()["stacks"] for item in stack["resources"]]
            gone = [(stack, item["logical_id"]) for stack, item in drift if item["status"] == "gone"]
            require(len(gone) == 1, f"one object must be gone:\n{report.stderr}")
            [(stack, label)] = gone
            self.in_stack(job, stack, "apply", "--yes", f"--force={label}", "--on-drift", "keep", warns=("drift",))
            if self.live.account:
                self.close_port(job, drift)
            require_same(self.expected, self.live.listing(), "the object must be back, the port closed, and the patch kept")

            job.edit("database/main.pkl", "Owns the shop", "Owns the whole shop")
            self.in_stack(job, "database", "apply", "--yes", code=DRIFTED).shows("shop_app")
            require_same(self.expected, self.live.listing(), "an apply that stopped has changed objects")

            self.in_stack(job, "database", "drift", "--absorb", "--yes")
            require("connectionLimit = 50" in job.read("database/main.pkl"), "the code lacks the patch")
            self.in_stack(job, "database", "apply", "--yes")
            job.formwork("database", "drift", "--detailed-exitcode")
            self.expected = [line.replace("Owns the shop", "Owns the whole shop") for line in self.expected]
            require_same(self.expected, self.live.listing(), "the patch or the edit is missing")
            job.push("Keep the higher limit")

    def close_port(self, job: Job, drift: list[tuple[str, dict[str, Any]]]) -> None:
        """Resets the one group whose drift shows the port."""
        groups = [(stack, item) for stack, item in drift if item["resource_type"] == "TFAWS::Security::Group"]
        require(len(groups) == 1, f"one security group must have drifted: {groups}")
        [(stack, group)] = groups
        ports = [rule["from_port"] for change in group["changes"] if change["path"] == "/ingress" for rule in change["is"]]
        require(22 in ports, f"the report does not show the port: {group}")
        self.in_stack(job, stack, "apply", "--yes", f"--force={group['logical_id']}", warns=("drift",))

    def rebuild(self) -> None:
        with self.job("Rebuild on empty servers", self.spare) as job:
            # A function's code cannot be read, as its comment says.
            stacks = [stack for stack in self.stacks if stack != "functions"]
            for stack in stacks:
                job.edit(f"{stack}/formwork.json", self.live.state, self.spare.state)
                job.write(f"{stack}/main.pkl", re.sub(r"importId =\s+.*", "", job.read(f"{stack}/main.pkl")))
                if stack in CLOUD_STACKS and self.live.account and self.spare.account:
                    job.edit(f"{stack}/main.pkl", self.live.account.url, self.spare.account.url)
            job.edit("database/main.pkl", self.live.postgres.host, self.spare.postgres.host)
            job.formwork("database", "init", "--create-state")
            for stack in stacks:
                self.in_stack(job, stack, "apply", "--yes")
                if stack in CLOUD_STACKS:
                    # The emulator drops the tags in a bucket's create, so they take an update.
                    self.in_stack(job, stack, "apply", "--yes").shows("   1 to update", "~ TFAWS::S3::Bucket ")
                self.in_stack(job, stack, "plan", "--detailed-exitcode")
                job.formwork(stack, "drift", "--detailed-exitcode")
            left_out = [*UNLISTABLE, "Lambda::Function"]
            expected = [line for line in self.expected if line.partition(" ")[0] not in left_out]
            require_same(expected, self.spare.listing(), "the copy differs")
            require_same(self.expected, self.live.listing(), "the rebuild has changed the original")
            for account in filter(None, [self.live.account, self.spare.account]):
                check_calls(account)


def discover_account(job: Job, account: Account) -> None:
    """Scans all types, and compares the result with the SDK's listing."""
    objects = account.objects()
    kinds = {item.kind for item in objects}
    require(len(objects) >= 80 and len(kinds) >= 30, f"the account has only {len(objects)} objects of {len(kinds)} types")
    report = job.formwork("targets", "discover", "--json").json()
    unlistable = [name for scan in report["targets"] for name in scan["unlistable"]]
    for kind in UNLISTABLE:
        require(f"TFAWS::{kind}" in unlistable, f"the report does not say that {kind} was not scanned")
    require(account.count("decrypted") == 0, "a scan that names no type has decrypted a parameter")
    job.formwork("targets", "discover", "--type", "TFAWS::Ssm::Parameter")
    require(account.count("decrypted") > 0, "the front has not counted the parameters that were asked for")
    check_calls(account)

    listed = job.formwork("targets", "inventory", "resources", "--query", "managed:false type:TFAWS::*", "--json").json()
    listable = [item for item in objects if item.kind not in UNLISTABLE]
    for item in listable:
        candidates = [resource for resource in listed if resource["Type"] == f"TFAWS::{item.kind}"]
        targets = {resource["Target"] for resource in candidates if all(part in json.dumps(resource) for part in item.ids)}
        require(len(targets) == 1, f"discovery must find {item} at one target, and not at {targets}")
    print(f"  {len(objects)} objects of {len(kinds)} types; found the {len(listable)} listable")


def check_calls(account: Account) -> None:
    """A provider can ignore a refusal, so the front's counts judge too."""
    calls = account.count("passed throttled")
    print(f"  {calls} requests, of which {account.count('throttled')} were throttled")
    for outcome in ("invalid", "read-only", "unknown"):
        require(account.count(outcome) == 0, f"the front has counted {account.count(outcome)} calls as {outcome}")


def check_code(stack: str, code: str) -> None:
    require(PASSWORD not in code, "the code has the password")
    if stack == "shop":
        require("blog" not in code, f"the tag has selected the other application:\n{code}")
        require('label = "shop-network"' in code, f"the network is not named after its tag:\n{code}")
    if stack == "others":
        require("shop" not in code, f"the tag has not selected the whole application:\n{code}")
    if stack == "functions":
        require(re.search(r"//.*code", code), f"no comment says that the function's code is missing:\n{code}")


def journey(team: Team) -> None:
    adoption = Adoption(team)
    adoption.discover()
    adoption.adopt()
    adoption.agree()
    adoption.night()
    adoption.morning()
    adoption.rebuild()


if __name__ == "__main__":
    play(journey)
