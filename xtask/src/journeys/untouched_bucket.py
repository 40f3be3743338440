"""A repository of five Terraform roots that keep their own states in a bucket. Its only file of Formwork is `formwork.json`.

Each root has one policy in Vault, with the values that it has read from the others. A job that plans can write only locks.
With `--quick` there is only dev, which gets the new port from a plan file, and is then torn down.
"""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path

import boto3
from estate_bucket import PREFIX, REGION, Bucket
from jobs import Job, Output, Team, play, require, require_same, run
from terraform import CHANGES, DRIFTED, write_settings
from vault_server import Vault

FAILED = 1
APPLICATIONS = ["apps/mail", "apps/search", "apps/shop"]
ROOTS = [*APPLICATIONS, "database", "network"]
LOCK_FILE = ".terraform.lock.hcl"
SKIPPED = ("unchanged since",)

# Each line is valid in a backend's block and in a data source's `config`.
BUCKET_SETTINGS = """bucket                      = "%s"
    region                      = "%s"
    endpoints                   = { s3 = "%s" }
    use_lockfile                = true
    use_path_style              = true
    skip_credentials_validation = true
    skip_metadata_api_check     = true
    skip_requesting_account_id  = true"""
ROOT = """terraform {
  required_providers {
    vault = { source = "hashicorp/vault" }
  }
  backend "s3" {
    %(bucket)s
  }
}

variable "environment" { type = string }
variable "vault_address" { type = string }

provider "vault" {
  address          = var.vault_address
  skip_child_token = true
}

resource "vault_policy" "this" {
  name   = "%(name)s"
  policy = "# ${local.text}"
}
"""
REMOTE_STATE = """
data "terraform_remote_state" "upstream" {
  backend = "s3"
  config = {
    %(bucket)s
    key = "%(prefix)s/${var.environment}/%(upstream)s.tfstate"
  }
}
"""
NETWORK = """
resource "terraform_data" "domain" { input = "${var.environment}.internal" }

locals { text = terraform_data.domain.output }

# Only the apply gives this value, so the other roots wait for it.
output "domain" { value = terraform_data.domain.output }
"""
DATABASE = """
locals {
  port = 5432
  text = "db.${data.terraform_remote_state.upstream.outputs.domain}:${local.port}"
}

output "address" { value = local.text }
"""
APPLICATION = """
locals { text = "release 1 uses ${data.terraform_remote_state.upstream.outputs.address}" }
"""
# A token with this policy cannot change the policy of one application.
WITHOUT_MAIL = """path "sys/policies/acl/*" { capabilities = ["read", "create", "update"] }
path "sys/policies/acl/mail" { capabilities = ["read"] }
"""


class StateBucket(Bucket):
    def policy(self, may_write: bool) -> str:
        bucket = f"arn:aws:s3:::{self.name}"
        statements: list[dict[str, object]] = [
            {"Action": "s3:ListBucket", "Resource": bucket},
            {"Action": "s3:GetObject", "Resource": f"{bucket}/{PREFIX}/*"},
            {"Action": ["s3:PutObject", "s3:DeleteObject"], "Resource": f"{bucket}/{PREFIX}/*{'' if may_write else '.tflock'}"},
        ]
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | statement for statement in statements]})

    def objects(self, environment: str) -> dict[str, bytes]:
        """The objects of an environment, by their keys below its prefix."""
        s3 = boto3.Session(self.root_key, self.root_secret, region_name=REGION).client("s3", endpoint_url=self.endpoint)
        prefix = f"{PREFIX}/{environment}/"
        keys = [listed["Key"] for listed in s3.list_objects_v2(Bucket=self.name, Prefix=prefix).get("Contents", [])]
        return {key.removeprefix(prefix): s3.get_object(Bucket=self.name, Key=key)["Body"].read() for key in keys}


def key_setting(environment: str, root: str) -> str:
    return f"key={PREFIX}/{environment}/{root}.tfstate"


class Repository:
    def __init__(self, team: Team):
        self.team = team
        options = team.options
        self.bucket = StateBucket(f"http://127.0.0.1:{options.state_port}", *options.bucket)
        self.vaults = {name: Vault(url, options.vault_token) for name, url in zip(("dev", "prod"), options.vault, strict=False)}
        self.other_policies = [*self.vaults["dev"].policies(), "job"]
        settings = write_settings(team.scratch, options.providers)
        team.variables = {"PATH": f"{options.program.parent}:/usr/bin:/bin", "TF_CLI_CONFIG_FILE": str(settings)}
        # The values in the code.
        self.port = 5432
        self.releases = dict.fromkeys(APPLICATIONS, 1)

    @contextlib.contextmanager
    def job(self, title: str, environment: str = "dev", may_write: bool = True) -> Iterator[Job]:
        """A job with new credentials. It must leave no file in its clone, and nothing in another environment may change."""
        others = [name for name in self.vaults if name != environment or not may_write]
        before = [(self.listing(name), self.bucket.objects(name)) for name in others]
        with self.vaults[environment].login() as token:
            variables = self.bucket.credentials(may_write) | {"VAULT_TOKEN": token}
            with self.team.job(title, variables) as job:
                yield job
                require_same([], run("git", "status", "--porcelain", directory=job.clone).stdout.splitlines(), "the job has left a file")
                files = run("git", "ls-files", directory=job.clone).stdout.splitlines()
                added = [file for file in files if not file.endswith((".tf", ".tfvars", LOCK_FILE, ".gitignore"))]
                require_same(["formwork.json"], added, "the repository has other files of Formwork")
        require(before == [(self.listing(name), self.bucket.objects(name)) for name in others], f"the job has changed one of {others}")

    def formwork(self, job: Job, *words: str | Path, environment: str = "dev", code: int = 0, warns: tuple[str, ...] = ()) -> Output:
        return job.formwork(".", *words, "--environment", environment, codes=(code,), warns=warns)

    def tofu(self, job: Job, root: str, *words: str) -> None:
        print(f"  {root}$ tofu", *words, flush=True)
        run(self.team.options.program, *words, directory=job.clone / root, variables=job.variables)

    def listing(self, environment: str) -> list[str]:
        vault = self.vaults[environment]
        names = [name for name in vault.policies() if name not in self.other_policies]
        return [f"{name} {vault.read(f'sys/policies/acl/{name}')['policy']}" for name in names]

    def declared(self, environment: str) -> list[str]:
        address = f"db.{environment}.internal:{self.port}"
        applications = [f"{Path(root).name} # release {release} uses {address}" for root, release in self.releases.items()]
        return sorted([f"network # {environment}.internal", f"database # {address}", *applications])

    def require_declared(self, environment: str = "dev") -> None:
        require_same(self.declared(environment), self.listing(environment), f"{environment} differs from the code")
        states = [f"{root}.tfstate" for root in ROOTS]
        require_same(states, sorted(self.bucket.objects(environment)), "the bucket does not have just a state for each root")

    def change_port(self, job: Job) -> None:
        job.edit("database/main.tf", f"port = {self.port}", f"port = {self.port + 1000}")
        self.port += 1000
        job.push("Change the database's port")

    def release(self, job: Job, root: str) -> None:
        job.edit(f"{root}/main.tf", f"release {self.releases[root]}", f"release {self.releases[root] + 1}")
        self.releases[root] += 1
        job.push(f"Release {root}")

    def set_up(self) -> None:
        bucket = BUCKET_SETTINGS % (self.bucket.name, REGION, self.bucket.endpoint)
        with self.job("The team's repository gets one file") as job:
            for root in ROOTS:
                upstream, code = {"network": (None, NETWORK), "database": ("network", DATABASE)}.get(root, ("database", APPLICATION))
                values = {"bucket": bucket, "name": Path(root).name, "prefix": PREFIX, "upstream": upstream}
                job.write(f"{root}/main.tf", (ROOT + (REMOTE_STATE if upstream else "") + code) % values)
            self.tofu(job, "network", "init", "-backend=false")
            for root in ROOTS:
                job.write(f"{root}/{LOCK_FILE}", job.read(f"network/{LOCK_FILE}"))
            job.write(".gitignore", ".terraform/\n")
            environments = {}
            for name, vault in self.vaults.items():
                job.write(f"{name}.tfvars", f'environment   = "{name}"\nvault_address = "{vault.url}"\n')
                environments[name] = {"varFiles": [f"{name}.tfvars"], "backendConfig": [key_setting(name, "{root}")]}
            job.write("formwork.json", json.dumps({"project": "shop", "environments": environments}))
            job.push("Add the roots")

    def bring_up(self, environment: str) -> None:
        require(not self.listing(environment) and not self.bucket.objects(environment), f"{environment} is not empty")
        with self.job(f"One command brings up {environment} from nothing", environment) as job:
            self.formwork(job, "apply", "--all", "--yes", environment=environment)
            require(not list(job.clone.rglob(".terraform")), "the command has initialised the checkout")
        self.require_declared(environment)

    def pull_request(self) -> None:
        with self.job("A pull request changes the database's port") as job:
            self.change_port(job)
        for environment in self.vaults:
            plan_file = self.team.scratch / f"{environment}.plan"
            with self.job(f"Its plan for {environment} shows all three applications", environment, may_write=False) as job:
                words = ("plan", "--all", "--since", "HEAD~", "--json", "--detailed-exitcode", "--plan-out", str(plan_file))
                plan = self.formwork(job, *words, environment=environment, code=CHANGES, warns=SKIPPED).json()["plan"]
                shown = [change["stack"] for change in plan["changes"] if f":{self.port}" in json.dumps(change.get("properties"))]
                require_same([*APPLICATIONS, "database"], sorted(shown), "the plan does not show the new port in each consumer")
            with self.job("The next job applies that plan", environment) as job:
                self.formwork(job, "apply", "--plan", plan_file, "--yes", environment=environment, warns=SKIPPED)
            self.require_declared(environment)

    def apply_with_tofu(self) -> None:
        variables = {root: f"-var-file={'../' * len(Path(root).parts)}dev.tfvars" for root in ROOTS}
        with self.job("A colleague applies one root with `tofu`, and both tools then agree") as job:
            self.release(job, "apps/shop")
            for root in ROOTS:
                self.tofu(job, root, "init", f"-backend-config={key_setting('dev', root)}")
            self.tofu(job, "apps/shop", "apply", "-auto-approve", variables["apps/shop"])
            self.require_declared()
            self.formwork(job, "plan", "--all", "--detailed-exitcode")
            for root in ROOTS:
                self.tofu(job, root, "plan", "-detailed-exitcode", variables[root])

    def edit_one_application(self) -> None:
        with self.job("An edit of one application plans only that root") as job:
            self.release(job, "apps/search")
            # This stands for the program, and notes each directory in which it plans.
            log, spy = job.home / "planned", job.home / "spy"
            spy.write_text(f'#!/bin/sh\ncase " $* " in *" plan "*) pwd >>"{log}" ;; esac\nexec "{self.team.options.program}" "$@"\n')
            spy.chmod(0o700)
            job.variables["FORMWORK_TERRAFORM"] = str(spy)
            self.formwork(job, "apply", "--all", "--since", "HEAD~", "--yes", warns=SKIPPED).shows("skipped", "apps/shop")
            require_same([str(job.clone / "apps/search")], sorted(set(log.read_text().splitlines())), "it has planned other roots")
        self.require_declared()

    def change_by_hand(self) -> None:
        self.vaults["dev"].call("PUT", "sys/policies/acl/shop", {"policy": "# by hand"})
        changed = self.listing("dev")
        with self.job("Somebody has changed an object by hand, and an apply that would undo it stops") as job:
            self.release(job, "apps/mail")
            self.formwork(job, "apply", "--all", "--yes", code=DRIFTED, warns=("drift",)).shows("apps/shop", "by hand", "--force")
            require_same(changed, self.listing("dev"), "the stopped apply has changed something")
            self.formwork(job, "apply", "--all", "--yes", "--force=apps/shop/vault_policy.this", warns=("drift",))
        self.require_declared()

    def fail_one_application(self) -> None:
        vault = self.vaults["dev"]
        vault.call("PUT", "sys/policies/acl/job", {"policy": WITHOUT_MAIL})
        old_mail = [line for line in self.listing("dev") if line.startswith("mail ")]
        with self.job("One application fails, and the others finish") as job:
            self.change_port(job)
            job.variables["VAULT_TOKEN"] = vault.call("POST", "auth/token/create-orphan", {"policies": ["job"]})["auth"]["client_token"]
            self.formwork(job, "apply", "--all", "--since", "HEAD~", "--yes", code=FAILED, warns=SKIPPED).shows("apps/mail", "permission denied")
            vault.call("POST", "auth/token/revoke", {"token": job.variables["VAULT_TOKEN"]})
        others = [line for line in self.declared("dev") if not line.startswith("mail ")]
        require_same(sorted(others + old_mail), self.listing("dev"), "not just one application is behind")
        with self.job("The next run completes it") as job:
            self.formwork(job, "apply", "--all", "--since", "HEAD~", "--yes", warns=SKIPPED)
        self.require_declared()

    def tear_down(self) -> None:
        with self.job("One command tears dev down") as job:
            self.formwork(job, "destroy", "--all", "--yes").shows(*ROOTS)
        require_same([], self.listing("dev"), "dev still has objects")
        for key, text in self.bucket.objects("dev").items():
            state = json.loads(text)
            require(not state["resources"] and not state["outputs"], f"{key} is not empty")


def journey(team: Team) -> None:
    repository = Repository(team)
    repository.set_up()
    for environment in repository.vaults:
        repository.bring_up(environment)
    repository.pull_request()
    if not team.options.quick:
        repository.apply_with_tofu()
        repository.edit_one_application()
        repository.change_by_hand()
        repository.fail_one_application()
    repository.tear_down()


if __name__ == "__main__":
    play(journey)
