"""The journey of docs/how-to/recover-from-failures.md: undo a failed release and a bad one, and rotate the password.

Without emulators, a copy of the archive stands for the function, and a file for the parameter with the URL.
"""

import base64
import contextlib
import hashlib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from account_listing import Account
from jobs import Job, Output, Team, play, require, require_same, run, wait_until
from postgres_server import Postgres

FORMAE = Path(__file__).parent / "shop_service"
PROD = ("--environment", "prod")
HANDLER = "def handler(event, context):\n    return {!r}\n"

NEW_GRANT = '  (grant) { label = "customers"; object = "customers"; privileges { "SELECT"; "UPDATE" } }\n'
# Nobody has created this table.
FAILING_GRANT = '  (grant) { label = "invoices"; object = "invoices"; privileges { "SELECT" }; dependsOn { api; url; orders } }\n'


@dataclass
class Site:
    """The servers of one environment."""

    postgres: Postgres
    account: Account | None
    directory: Path

    def prepare(self) -> None:
        """Creates what the forma does not declare. From then on, every role but the administrator needs its password."""
        self.directory.mkdir()
        Path(self.postgres.host, "data/pg_hba.conf").write_text("local all postgres trust\nlocal all all scram-sha-256\n")
        self.sql("CREATE TABLE orders (id int); SELECT pg_reload_conf()")

    def migrate(self) -> None:
        """Creates a table that the application can read without a declared grant."""
        self.sql("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO app; CREATE TABLE customers (id int)")

    def sql(self, statement: str) -> str:
        return self.postgres.psql("postgres", "-c", statement)

    def set_read_only(self, value: str) -> None:
        self.sql(f"ALTER SYSTEM SET default_transaction_read_only = {value}")
        self.sql("SELECT pg_reload_conf()")
        wait_until(lambda: self.sql("SHOW default_transaction_read_only") == value, "the server has not read its settings")

    def code(self) -> str:
        """The digest of the archive that was uploaded."""
        if self.account:
            return str(self.account.client("lambda").get_function_configuration(FunctionName="api")["CodeSha256"])
        return " ".join(map(self.digest, self.directory.glob("*.zip")))

    @staticmethod
    def digest(archive: Path) -> str:
        """As Lambda writes it."""
        return base64.b64encode(hashlib.sha256(archive.read_bytes()).digest()).decode()

    def url(self) -> str:
        if self.account:
            return str(self.account.client("ssm").get_parameter(Name="/shop/url", WithDecryption=True)["Parameter"]["Value"])
        return (self.directory / "url").read_text()

    def privileges(self, table: str) -> str:
        candidates = "unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS name"
        return self.sql(f"SELECT string_agg(name, ' ') FROM {candidates} WHERE has_table_privilege('app', '{table}', name)")

    def listing(self) -> dict[str, str]:
        """What the application depends on, by the label of the resource that a release changes."""
        return {"api": self.code(), "url": self.url()} | {table: self.privileges(table) for table in ("orders", "customers")}

    def differences(self, earlier: dict[str, str]) -> set[str]:
        return {label for label, value in self.listing().items() if value != earlier[label]}

    def logs_in(self, url: str) -> bool:
        """Whether the application can read its tables with a URL."""
        query = "SELECT 'read', count(*) FROM orders, customers"
        return "read" in run("psql", "-XAtqw", url, "-c", query, codes=(0, 1, 2)).stdout


class Service:
    def __init__(self, team: Team):
        self.team = team
        accounts = map(account_with_id, team.options.emulator, ("111111111111", "222222222222"))
        self.sites = {
            name: Site(Postgres(host), next(accounts, None), team.scratch / name)
            for name, host in zip(("dev", "prod"), team.options.postgres, strict=True)
        }
        for site in self.sites.values():
            site.prepare()
        self.prod = self.sites["prod"]
        self.state = team.new_state("shop")
        self.good: dict[str, str] = {}
        self.good_commit = ""
        self.good_operation = ""

    @contextlib.contextmanager
    def job(self, title: str, environment: str = "prod") -> Iterator[Job]:
        account = self.sites[environment].account
        with self.team.job(title, account.variables if account else {}) as job:
            job.formwork(".", "configure", "--database", self.state)
            yield job

    def write(self) -> None:
        with self.job("Write the service, and deploy it to dev", "dev") as job:
            options = self.team.options
            provider, forma = ("aws", "aws.pkl") if self.prod.account else ("local", "files.pkl")
            job.formwork(".", "provider", "add", f"hashicorp/{provider}", "--mirror", options.mirror)
            job.formwork(".", "provider", "add", "hashicorp/archive", "--mirror", options.providers[0])
            plugins = ("postgres", "local", "tfarchive", f"tf{provider}")
            job.formwork(".", "init", ".", *(f"--include={plugin}" for plugin in plugins))
            environments = {name: {"varFiles": [f"{name}.yaml"]} for name in self.sites}
            job.write("formwork.json", json.dumps({"project": "shop", "database": self.state, "environments": environments}))
            for name, site in self.sites.items():
                job.write(f"{name}.yaml", json.dumps({"env": name, "host": site.postgres.host, "directory": str(site.directory)}))
            job.write("main.pkl", (FORMAE / "main.pkl").read_text())
            job.write("runtime.pkl", (FORMAE / forma).read_text())
            job.write("function/index.py", HANDLER.format("good"))
            job.write(".gitignore", "build/\n")
            job.push("Add the service")
            job.formwork(".", "init", "--create-state")
            job.formwork(".", "apply", "--yes", "--environment", "dev")
            require_no_drift(job, "dev")
            self.sites["dev"].migrate()

    def deploy(self) -> None:
        with self.job("Deploy it to prod, relabel the role, and make a good release") as job:
            job.formwork(".", "apply", "--yes", *PROD)
            require_no_drift(job)
            self.prod.migrate()
            job.edit("main.pkl", 'label = "user"', 'label = "app"; alias = "user"')
            job.push("Relabel the role")
            job.formwork(".", "apply", "--yes", *PROD)
            require_no_drift(job)
            job.edit("main.pkl", '; alias = "user"', "; connectionLimit = 20")
            job.push("Limit the connections")
            job.formwork(".", "apply", "--yes", *PROD)
            require_no_drift(job)
            self.good = self.prod.listing()
            self.good_commit = run("git", "rev-parse", "HEAD", directory=job.clone).stdout.strip()
            self.good_operation = re.findall(r"op_\w+", job.formwork(".", "history", *PROD).stdout)[0]
            self.require_login()

    def fail(self) -> None:
        with self.job("A release fails halfway, and is restored") as job:
            job.write("function/index.py", HANDLER.format("bad"))
            job.edit("main.pkl", 'privileges { "SELECT" }', 'privileges { "SELECT"; "DELETE" }')
            job.edit("main.pkl", "@/postgres?", "@/postgress?")
            job.edit("main.pkl", "  orders\n", f"  orders\n{NEW_GRANT}{FAILING_GRANT}")
            job.push("Release the invoices")
            # Unlike a function, the file that stands for it is replaced.
            warns = () if self.prod.account else ("replacement of `api`",)
            output = job.formwork(".", "apply", "--yes", "--on-failure", "restore", *PROD, codes=(1,), warns=warns)
            output.shows("✗ create POSTGRES::Database::Grant invoices", "everything is restored")
            self.require_good_release(output)

    def release(self) -> None:
        saved = self.team.scratch / "next.plan"
        with self.job("Plan the next release") as job:
            job.edit("main.pkl", FAILING_GRANT, "")
            job.push("Leave out the invoices")
            job.formwork(".", "plan", "--plan-out", saved, *PROD)
            planned_code = self.prod.digest(job.clone / "build/api.zip")
        with self.job("Its saved plan applies in a fresh clone, but the release is bad") as job:
            job.formwork(".", "apply", "--plan", saved, "--yes", *PROD)
            require_no_drift(job)
            require(self.prod.code() == planned_code, "the function has other code than was planned")
            require(self.prod.differences(self.good) == set(self.good), "the release has not changed everything")
            require(not self.prod.logs_in(self.prod.url()), "the bad URL logs in")

    def roll_back(self) -> None:
        with self.job("Somebody rolls it back") as job:
            words = ("rollback", "--to", self.good_operation, "--yes", *PROD)
            self.require_good_release(job.formwork(".", *words, warns=("source-differs",)))
        with self.job("An apply of the bad release stops") as job:
            output = job.formwork(".", "apply", "--yes", *PROD, codes=(3,))
            output.shows("a rollback has taken back")
            self.require_good_release(output)

    def revert(self) -> None:
        with self.job("Revert and apply: nothing changes") as job:
            job.git("revert", "--no-commit", f"{self.good_commit}..HEAD")
            job.push("Revert the release")
            output = job.formwork(".", "apply", "--yes", *PROD)
            output.shows("No changes")
            require_no_drift(job)
            self.require_good_release(output)

    def rotate(self) -> None:
        self.prod.set_read_only("on")
        with self.job("A rotation fails while the database is read-only") as job:
            output = job.formwork(".", "rotate", "db-password", "--yes", *PROD, codes=(1,))
            output.shows("new value:      nobody", "shop-prod/app", "shop-prod/url")
            self.require_login()
        self.prod.set_read_only("off")
        with self.job("The next rotation succeeds") as job:
            job.formwork(".", "rotate", "db-password", "--yes", *PROD)
            self.require_login()
            require(not self.prod.logs_in(self.good["url"]), "the earlier password still logs in")
            require(self.prod.differences(self.good) == {"url"}, "the rotation has changed more than the URL")
            job.formwork(".", "plan", "--detailed-exitcode", *PROD)
            require_no_drift(job)

    def require_good_release(self, output: Output) -> None:
        different = self.prod.differences(self.good)
        require(not different, f"{different} differ from the good release:\n{output.stdout}{output.stderr}")
        self.require_login()

    def require_login(self) -> None:
        require(self.prod.logs_in(self.prod.url()), "the application cannot read its tables with the published URL")


def require_no_drift(job: Job, environment: str = "prod") -> None:
    job.formwork(".", "drift", "--detailed-exitcode", "--environment", environment)


def account_with_id(url: str, account_id: str) -> Account:
    """Every emulator has the same default account, which would make dev and prod one place."""
    return Account(url).assume(f"arn:aws:iam::{account_id}:role/deploy")


def journey(team: Team) -> None:
    service = Service(team)
    service.write()
    dev = service.sites["dev"]
    before = [*dev.listing().values(), *dev.postgres.listing()]
    service.deploy()
    service.fail()
    service.release()
    service.roll_back()
    service.revert()
    service.rotate()
    require_same(before, [*dev.listing().values(), *dev.postgres.listing()], "the work on prod has changed dev")
    require(dev.logs_in(dev.url()), "dev's password no longer logs in")


if __name__ == "__main__":
    play(journey)
