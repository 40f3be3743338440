"""The journey of `estate.py` without a server: the state is in a bucket, and plan files take the place of reviews.

Each job has temporary credentials with the least policy, and one that plans can only read.
With `--quick` there is only dev, which gets both edits from one plan file, and is then torn down.
"""

import contextlib
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import boto3
from estate import FAILED, STACKS, Estate
from jobs import Job, Team, play
from terraform import CHANGES, write_settings

PREFIX = "estate"
REGION = "us-east-1"


@dataclass
class Bucket:
    endpoint: str
    name: str
    root_key: str
    root_secret: str

    def url(self) -> str:
        return f"s3://{self.name}/{PREFIX}?endpoint={self.endpoint}"

    def policy(self, may_write: bool) -> str:
        bucket = f"arn:aws:s3:::{self.name}"
        state = f"{bucket}/{PREFIX}"
        statements: list[dict[str, object]] = [
            {"Action": "s3:ListBucket", "Resource": bucket},
            {"Action": "s3:GetObject", "Resource": f"{state}/*"},
        ]
        if may_write:
            statements.append({"Action": "s3:PutObject", "Resource": f"{state}/*"})
            statements.append({"Action": "s3:DeleteObject", "Resource": [f"{state}/snapshots/*", f"{state}/inputs/*"]})
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | statement for statement in statements]})

    def credentials(self, may_write: bool) -> dict[str, str]:
        """The variables of a new session."""
        sts = boto3.Session(self.root_key, self.root_secret, region_name=REGION).client("sts", endpoint_url=self.endpoint)
        # MinIO ignores the role, and limits the caller's own rights to the policy.
        session = sts.assume_role(RoleArn="arn:minio:iam:::role/job", RoleSessionName="job", Policy=self.policy(may_write))["Credentials"]
        return {
            "AWS_ACCESS_KEY_ID": session["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": session["SecretAccessKey"],
            "AWS_SESSION_TOKEN": session["SessionToken"],
        }


class BucketEstate(Estate):
    def __init__(self, team: Team):
        super().__init__(team)
        options = team.options
        self.bucket = Bucket(f"http://127.0.0.1:{options.state_port}", *options.bucket)
        settings = write_settings(team.scratch, options.providers)
        team.variables |= {"FORMWORK_TERRAFORM": str(options.program), "TF_CLI_CONFIG_FILE": str(settings)}

    @contextlib.contextmanager
    def developer(self, title: str) -> Iterator[Job]:
        """A person confirms the URL."""
        with self.team.job(title, self.bucket.credentials(may_write=True)) as job:
            job.formwork(".", "configure", "--database", self.bucket.url())
            yield job

    def ci_job(self, title: str, may_write: bool) -> contextlib.AbstractContextManager[Job]:
        return self.team.job(title, self.bucket.credentials(may_write) | {"FORMWORK_DATABASE_URL": self.bucket.url()})

    def nightly_job(self) -> contextlib.AbstractContextManager[Job]:
        return self.ci_job("The nightly check", may_write=False)

    def set_up(self) -> None:
        with self.developer("Write the estate, and create its state") as developer:
            self.write(developer, {"database": self.bucket.url()})
            developer.formwork("infra", "init", "--create-state")
            developer.push("Add the estate")

    def pull_request(self, title: str, edits: list[Callable[[Job], None]], changed: tuple[str, ...]) -> None:
        """Takes edits to the guarded environment with one plan file."""
        before = self.release
        with self.team.job(title, {}) as developer:
            for edit in edits:
                edit(developer)
            developer.push(title)
        plan_file = str(self.team.scratch / f"{title}.plan")
        with self.ci_job("A job that can only read plans it", may_write=False) as job:
            plan = self.formwork(job, self.guarded, "plan", "--all", "--plan-out", plan_file, "--detailed-exitcode", code=CHANGES)
            plan.shows(*(f"{stack}-{self.guarded}" for stack in changed))
            self.formwork(job, self.guarded, "apply", "--plan", plan_file, "--yes", code=FAILED).shows("AccessDenied")
        self.require_release(self.guarded, before, "a job that can only read has changed something")
        with self.ci_job("The next job applies that plan", may_write=True) as job:
            self.formwork(job, self.guarded, "apply", "--plan", plan_file, "--yes")
            if self.guarded != "dev":
                self.require_release("dev", before, "the plan of prod has changed dev")
                self.formwork(job, "dev", "apply", "--all", "--yes")
        for environment in self.sites:
            self.require_release(environment, self.release, "the job has left a stack behind")


def journey(team: Team) -> None:
    estate = BucketEstate(team)
    estate.set_up()
    estate.bring_up_dev()
    if team.options.quick:
        estate.pull_request("Change the port, and add an output with its consumer", [estate.change_port, estate.add_output_and_consumer], STACKS)
        estate.tear_down()
        return
    with estate.ci_job("One job brings up prod", may_write=True) as job:
        estate.bring_up_prod(job)
    estate.pull_request("Change the database's port", [estate.change_port], STACKS[1:])
    estate.pull_request("Add an output with its consumer", [estate.add_output_and_consumer], ("network", "search"))
    estate.work_in_dev()


if __name__ == "__main__":
    play(journey)
