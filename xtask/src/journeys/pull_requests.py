"""The life of a pull request in a team that has followed docs/how-to/set-up-a-team.md."""

import contextlib
from collections.abc import Iterator
from typing import Any

from github import Pull
from jobs import Job, Output, require, wait_until
from runner import Event, run_job
from team_page import TeamPage
from vault_server import Vault


class PullRequests:
    def __init__(self, page: TeamPage, servers: dict[str, Vault]):
        """`servers` has the Vault of each environment."""
        self.page = page
        self.github = page.github
        self.servers = servers
        # Further variables of every job, and the texts of the warnings that jobs may have.
        self.secrets: dict[str, str] = {}
        self.warns: tuple[str, ...] = ()

    @contextlib.contextmanager
    def logged_in(self, job: Job, environment: str) -> Iterator[None]:
        with self.servers[environment].login() as token:
            job.variables |= self.secrets | {"TF_VAR_vault_token": token}
            yield

    def open(self, developer: Job) -> Pull:
        """Applies a clone's edits to dev, and proposes them. While dev has those of another pull request, it is left alone."""
        if "dev" in self.servers and all(pull.merged_as for pull in self.github.pulls):
            with self.logged_in(developer, "dev"):
                developer.shell(self.page.block("Review a pull request").splitlines()[0], self.warns)
        return self.propose(developer)

    def propose(self, developer: Job) -> Pull:
        """Opens a pull request with a clone's edits."""
        script = self.page.block("Review a pull request").replace("welcome", f"change-{len(self.github.pulls) + 1}")
        developer.shell(script.split("\n", 1)[1])
        return self.github.pulls[-1]

    def job(self, name: str, event: Event, is_green: bool = True) -> Output:
        with self.page.team.job(f"The job `{name}` for {event.reference}", {}) as job:
            with self.logged_in(job, "dev" if name == "dev" else "prod"):
                log = run_job(self.github, job, name, event, is_green, self.warns)
            comments = "".join(comment for pull in self.github.pulls for comment in pull.comments)
            for variable in ("TF_VAR_vault_token", *self.secrets):
                require(job.variables[variable] not in log.stderr + comments, f"the log or a comment has the value of {variable}")
        return log

    def status(self, pull: Pull) -> dict[str, str]:
        return self.github.status(self.github.tip(pull.branch))

    def require_status(self, pull: Pull, state: str, description: str) -> None:
        status = self.status(pull)
        is_expected = status["state"] == state and description in status["description"]
        require(is_expected, f"pull request {pull.number} has the status {status}:\n" + "\n".join(pull.comments))

    def review(self, pull: Pull) -> str:
        """The id of the review that its status links."""
        return self.status(pull)["target_url"].rsplit("/", 1)[1]

    def plan(self, pull: Pull, is_green: bool = True) -> Output:
        """Runs the job for a push to a pull request."""
        payload = {"action": "synchronize", "number": pull.number, "pull_request": self.github.view(pull)}
        return self.job("plan", Event("pull_request", f"refs/pull/{pull.number}/merge", self.github.try_merge(pull), payload), is_green)

    def approve(self, pull: Pull) -> Any:
        """Approves its review, and returns that."""
        with self.page.person("ada", f"Approve pull request {pull.number}") as approver:
            review = approver.formwork(".", "review", "approve", self.review(pull), "--json").json()
        if not pull.merged_as:
            wait_until(lambda: self.status(pull)["state"] == "success", "the approval does not turn the status green")
        return review

    def push_event(self) -> Event:
        return Event("push", "refs/heads/main", self.github.tip("main"), {})

    def apply(self, is_green: bool = True) -> Output:
        """Runs the jobs for the last commit of `main`, and returns the log of prod's."""
        if "dev" in self.servers:
            self.job("dev", self.push_event())
        return self.job("apply", self.push_event(), is_green)

    def merge(self, pull: Pull) -> None:
        """Merges a pull request whose status is green. Its own review must then be applied."""
        self.require_status(pull, "success", "")
        review = self.review(pull)
        self.github.squash(pull)
        self.apply()
        self.require_status(pull, "success", "Applied")
        require(self.review(pull) == review, "another review was applied")
