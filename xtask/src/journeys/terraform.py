"""The journey of docs/how-to/run-terraform.md: a team moves its root module in, works with it, and leaves again.

A twin makes each change with the program alone, on servers of its own, and the servers' listings must stay equal.
With `--quick` there is only prod, the ten edits are one, and nothing is cancelled or changed by hand.
"""

import contextlib
import shutil
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from jobs import Job, Output, Team, link_or_copy, play, require, require_same, run
from vault_server import Vault

REPOSITORY = Path(__file__).parent / "terraform_team"
MAIN = "infra/main.tf"
IGNORED = ".terraform/\nbuild/\n"
CHANNELS = {"dev": "beta", "prod": "stable"}
DRIFTED, CANCELLED, CHANGES = 3, 130, 10
AUDIT = 'resource "vault_policy" "audit" {\n  name   = "audit"\n  policy = "path \\"sys/audit\\" { capabilities = [\\"%s\\"] }"\n}\n'
MOVED = "\nmoved {\n  from = vault_approle_auth_backend_role.app\n  to   = vault_approle_auth_backend_role.shop\n}\n"
MIGRATION = """resource "vault_policy" "before" {
  name   = "before"
  policy = vault_policy.support.policy
}
resource "terraform_data" "migration" {
  depends_on = [vault_policy.before]
  provisioner "local-exec" { command = "sleep $MIGRATION_SECONDS" }
}
resource "vault_policy" "after" {
  depends_on = [terraform_data.migration]
  name       = "after"
  policy     = vault_policy.support.policy
}
"""
# Each plan of an edited root names the edited files.
EDITED = ("the module's code has changed",)


@dataclass
class Stage:
    """A workspace of the root, with its server and that of the twin."""

    name: str
    server: Vault
    twin: Vault


@dataclass
class Edit:
    title: str
    make: Callable[[Job], None]
    # The texts of the warnings that its apply may have, and those that it must show.
    warns: tuple[str, ...] = ()
    shows: tuple[str, ...] = ()


class MovingIn:
    def __init__(self, team: Team, state: dict[str, str]):
        """`state` has the variables that lead a job to the shared state."""
        self.team = team
        options = team.options
        servers = [Vault(url, options.vault_token) for url in options.vault]
        self.prod = Stage("prod", *servers[:2])
        self.stages = [self.prod] if options.quick else [Stage("dev", *servers[2:]), self.prod]
        self.twin = team.scratch / "twin"
        self.warns: tuple[str, ...] = EDITED
        self.password = "first-password-of-the-database"
        self.variables = state | {
            "FORMWORK_TERRAFORM": str(options.program),
            "TF_CLI_CONFIG_FILE": str(write_settings(team.scratch, options.providers)),
            "MIGRATION_SECONDS": "0",
        }

    def job(self, title: str) -> contextlib.AbstractContextManager[Job]:
        return self.team.job(title, self.variables)

    @contextlib.contextmanager
    def logged_in(self, job: Job, server: Vault) -> Iterator[None]:
        with server.login() as token:
            stage = next(stage for stage in self.stages if server in (stage.server, stage.twin))
            job.variables |= {"TF_VAR_vault_token": token, "TF_VAR_database_password": self.password}
            job.variables["RELEASE_CHANNEL"] = CHANNELS[stage.name]
            yield

    def program(self, job: Job, directory: Path, *words: str | Path) -> Output:
        return run(self.team.options.program, *words, directory=directory, variables=job.variables)

    def formwork(self, job: Job, stage: Stage, *words: str | Path, code: int = 0, warns: tuple[str, ...] = ()) -> Output:
        """Runs a command in a stage, with a token of its own."""
        with self.logged_in(job, stage.server):
            output = job.formwork("infra", *words, "--environment", stage.name, codes=(code,), warns=self.warns + warns)
        for name in ("TF_VAR_vault_token", "TF_VAR_database_password"):
            require(job.variables[name] not in output.stdout + output.stderr, f"the output has the value of {name}")
        return output

    def require_no_drift(self, job: Job, stage: Stage, warns: tuple[str, ...] = ()) -> None:
        self.formwork(job, stage, "drift", "--detailed-exitcode", warns=warns)

    def apply_twin(self, job: Job, stages: list[Stage], *words: str) -> None:
        """Gives the twin the code of a clone, and applies it."""
        own = shutil.ignore_patterns(".git", ".terraform*", ".formwork*", "backend.tf", "build")
        shutil.copytree(job.clone, self.twin, ignore=own, dirs_exist_ok=True)
        directory = self.twin / "infra"
        self.program(job, directory, "init", "-upgrade")
        for stage in stages:
            self.program(job, directory, "workspace", "select", "-or-create", stage.name)
            with self.logged_in(job, stage.twin):
                values = (f"-var-file={stage.name}.tfvars", f"-var=address={stage.twin.url}")
                self.program(job, directory, "apply", "-auto-approve", *values, *words)

    def compare(self) -> None:
        for stage in self.stages:
            require_same(stage.twin.listing(), stage.server.listing(), f"{stage.name} differs from its twin")

    def before(self) -> None:
        with self.job("Before: the team applies each stage with the program") as job:
            shutil.copytree(REPOSITORY, job.clone, dirs_exist_ok=True)
            job.write(".gitignore", IGNORED)
            job.edit(MAIN, "AUDIT_REPOSITORY", str(publish_module(job, self.team.scratch / "audit")))
            backend = f'backend "local" {{ workspace_dir = "{self.team.scratch / "states"}" }}'
            job.write("infra/backend.tf", f"terraform {{\n  {backend}\n}}\n")
            directory = job.clone / "infra"
            self.program(job, directory, "init")
            for stage in self.stages:
                job.write(f"infra/{stage.name}.tfvars", f'address   = "{stage.server.url}"\ntoken_ttl = 600\n')
                self.program(job, directory, "workspace", "new", stage.name)
                with self.logged_in(job, stage.server):
                    self.program(job, directory, "apply", "-auto-approve", f"-var-file={stage.name}.tfvars")
            self.apply_twin(job, self.stages)
            self.compare()
            job.push("The shop")

    def move_in(self) -> None:
        with self.job("Import each state, and retire the backend") as job:
            directory = job.clone / "infra"
            self.program(job, directory, "init")
            for stage in self.stages:
                self.program(job, directory, "workspace", "select", stage.name)
                state = job.home / f"{stage.name}.tfstate"
                state.write_text(self.program(job, directory, "state", "pull").stdout)
                words = ("--as-is", "--source", ".", "--stack", f"shop-{stage.name}", "--out", ".", "--yes")
                with self.logged_in(job, stage.server):
                    values = ("--var-file", f"{stage.name}.tfvars")
                    job.formwork("infra", "import", "terraform", state, *words, *values, warns=("backend",)).shows("No changes")
            (directory / "backend.tf").unlink()
            shutil.rmtree(self.team.scratch / "states")
            self.compare()
            job.push("Move to Formwork")

    def edits(self) -> list[Edit]:
        def replace(name: str, old: str, new: str) -> Callable[[Job], None]:
            return lambda job: job.edit(name, old, new)

        def move(job: Job) -> None:
            job.write(MAIN, job.read(MAIN).replace('role" "app"', 'role" "shop"') + MOVED)

        def upgrade(job: Job) -> None:
            job.edit(MAIN, "2.7.1", "2.8.0")
            self.program(job, job.clone / "infra", "init", "-upgrade", "-backend=false")

        def rotate(_: Job) -> None:
            self.password = "second-password-of-the-database"

        failed_check = ("Tokens must expire within an hour",)
        return [
            Edit("Add a team", replace(MAIN, '"legacy"]', '"legacy", "search"]'), shows=('module.team["search"]',)),
            Edit("Edit the local module", replace("modules/team/main.tf", '\\"read\\"', '\\"read\\", \\"list\\"')),
            # Nothing shows Formwork that the policy of the same name in the other stage is on another server.
            Edit("Delete a team", replace(MAIN, '"legacy", ', ""), warns=("has the same name as",), shows=("team-legacy",)),
            Edit("Rename a resource", move),
            Edit("Release the function", replace("function/greeting.txt", "the shop", "the new shop")),
            Edit("Upgrade the git module", replace(MAIN, "ref=v1", "ref=v2"), shows=("module.audit",)),
            Edit("Upgrade a provider", upgrade),
            Edit("Change the password", rotate),
            Edit("Fail the check", replace(MAIN, "<= 3600", "<= 60"), warns=failed_check, shows=failed_check),
            Edit("Satisfy the check", lambda job: self.set_token_ttl(job, 60), warns=failed_check),
        ]

    def set_token_ttl(self, job: Job, seconds: int) -> None:
        for stage in self.stages:
            job.write(f"infra/{stage.name}.tfvars", f'address   = "{stage.server.url}"\ntoken_ttl = {seconds}\n')

    def edit(self, title: str, edits: list[Edit]) -> None:
        with self.job(title) as job:
            for edit in edits:
                edit.make(job)
            self.apply_twin(job, self.stages)
            warns = tuple(text for edit in edits for text in edit.warns)
            for stage in self.stages:
                self.formwork(job, stage, "apply", "--yes", warns=warns).shows(*(edits[0].shows if len(edits) == 1 else ()))
                self.require_no_drift(job, stage, warns)
            self.compare()
            job.push(title)

    def work(self) -> None:
        role = "auth/approle/role/app/role-id"
        role_id = self.prod.server.read(role)
        if self.team.options.quick:
            self.edit("Ten edits at once", self.edits())
        else:
            self.edit_singly(self.edits())
        require(self.prod.server.read(role) == role_id, "the renamed role was created again")

    def edit_singly(self, edits: list[Edit]) -> None:
        for edit in edits:
            self.edit(edit.title, [edit])

    def plan_and_apply_apart(self) -> None:
        plan = self.team.scratch / "prod.plan"
        with self.job("Plan in one job") as job:
            job.edit("function/greeting.txt", "Welcome", "Welcome back")
            job.edit(MAIN, "The shop in", "Secrets of the shop in")
            self.formwork(job, self.prod, "plan", "--out", plan, "--detailed-exitcode", code=CHANGES)
            self.compare()
            job.push("Greet those who return")
        with self.job("Apply in the next") as job:
            self.formwork(job, self.prod, "apply", "--plan", plan, "--yes")
            self.require_no_drift(job, self.prod)
            self.apply_twin(job, [self.prod])
            self.compare()

    def cancel_and_continue(self) -> None:
        server = self.prod.server
        with self.job("Cancel an apply halfway") as job:
            job.write("infra/migration.tf", MIGRATION)
            job.variables["MIGRATION_SECONDS"] = "60"
            with self.logged_in(job, server):
                words = ("apply", "--yes", "--environment", "prod")
                job.interrupt("infra", *words, when=lambda: "before" in server.policies(), code=CANCELLED)
            require("after" not in server.policies(), "an object was begun after Ctrl-C")
            job.push("Migrate")
        with self.job("Continue it") as job:
            self.formwork(job, self.prod, "apply", "--yes")
            self.require_no_drift(job, self.prod)
            self.apply_twin(job, [self.prod])
            self.compare()

    def change_by_hand(self) -> None:
        for server in (self.prod.server, self.prod.twin):
            server.call("PUT", "sys/policies/acl/audit", {"policy": 'path "sys/audit" { capabilities = ["deny"] }'})

    def keep_a_change(self) -> None:
        self.change_by_hand()
        with self.job("Somebody changes an object by hand; apply another edit, and keep that") as job:
            job.edit(MAIN, "Secrets of the shop", "All secrets of the shop")
            self.formwork(job, self.prod, "apply", "--yes", code=DRIFTED, warns=("drift",)).shows("module.audit.vault_policy.audit")
            self.compare()
            self.formwork(job, self.prod, "apply", "--yes", "--on-drift", "keep", warns=("--on-drift keep",))
            self.apply_twin(job, [self.prod], "-target=vault_mount.shop")
            self.compare()
            job.push("Describe the mount")
        with self.job("Undo that change") as job:
            self.formwork(job, self.prod, "apply", "--yes", "--force=module.audit.vault_policy.audit", warns=("drift",))
            self.require_no_drift(job, self.prod)
            self.apply_twin(job, [self.prod])
            self.compare()

    def leave(self) -> None:
        with self.job("Export, and the program plans no change") as job:
            self.formwork(job, self.prod, "plan", "--detailed-exitcode")
            exported = job.home / "exported"
            job.formwork("infra", "export", "terraform", "--stack", "shop-prod", "--out", exported)
            directory = job.clone / "infra"
            self.program(job, directory, "init")
            self.program(job, directory, "workspace", "new", "prod")
            self.program(job, directory, "state", "push", exported / "terraform.tfstate.d/prod/terraform.tfstate")
            with self.logged_in(job, self.prod.server):
                self.program(job, directory, "plan", "-detailed-exitcode", "-var-file=prod.tfvars")
            self.compare()

    def play(self) -> None:
        self.before()
        self.move_in()
        self.work()
        self.plan_and_apply_apart()
        if not self.team.options.quick:
            self.cancel_and_continue()
            self.keep_a_change()
        self.leave()


def write_settings(scratch: Path, mirrors: list[Path]) -> Path:
    """Writes a CLI configuration with one mirror, which has all providers under the registries of both programs."""
    for mirror in mirrors:
        for version in mirror.glob("registry.terraform.io/hashicorp/*/*"):
            for host in ("registry.terraform.io", "registry.opentofu.org"):
                copy = scratch / "mirror" / host / "hashicorp" / version.parent.name / version.name
                shutil.copytree(version, copy, copy_function=link_or_copy)
    settings = scratch / "settings.tfrc"
    settings.write_text(f'provider_installation {{\n  filesystem_mirror {{ path = "{scratch / "mirror"}" }}\n}}\n')
    return settings


def publish_module(job: Job, directory: Path) -> Path:
    """Creates a repository with two tagged versions of a module."""
    job.git("init", directory)
    for tag, capability in (("v1", "read"), ("v2", "list")):
        (directory / "main.tf").write_text(AUDIT % capability)
        for words in (("add", "--all"), ("commit", "--message", tag), ("tag", tag)):
            job.git("-C", directory, *words)
    return directory


def journey(team: Team) -> None:
    MovingIn(team, {"FORMWORK_DATABASE_URL": team.new_state("team")}).play()


if __name__ == "__main__":
    play(journey)
