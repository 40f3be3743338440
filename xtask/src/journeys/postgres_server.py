"""A PostgreSQL server, as its own programs see it."""

from dataclasses import dataclass
from pathlib import Path

from jobs import run


@dataclass
class Postgres:
    host: str
    """The directory of its socket."""

    def psql(self, database: str, *words: str | Path) -> str:
        connection = ["-h", self.host, "-U", "postgres", "-d", database]
        return run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", *connection, *words).stdout.strip()

    def listing(self) -> list[str]:
        """The statements of its dump, without passwords. They are sorted, since grants are dumped in the order of their age."""
        dump = run("pg_dumpall", "-h", self.host, "-U", "postgres", "--schema-only", "--no-role-passwords").stdout
        lines = [line for line in dump.splitlines() if line and not line.startswith(("--", "\\"))]
        return sorted("\n".join(lines).split(";\n"))
