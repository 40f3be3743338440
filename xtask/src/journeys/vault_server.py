"""A Vault server, as its own API lists it."""

import contextlib
import json
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any


@dataclass
class Vault:
    url: str
    root_token: str

    def call(self, method: str, path: str, body: object = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, {"X-Vault-Token": self.root_token}, method=method)
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.loads(response.read() or "null")

    def read(self, path: str) -> Any:
        return self.call("GET", path)["data"]

    def names(self, path: str) -> list[str]:
        return sorted(self.call("LIST", path)["data"]["keys"])

    @contextlib.contextmanager
    def login(self) -> Iterator[str]:
        """A new token, which is revoked afterwards."""
        token = self.call("POST", "auth/token/create-orphan", {"policies": ["root"]})["auth"]["client_token"]
        yield token
        self.call("POST", "auth/token/revoke", {"token": token})

    def policies(self) -> list[str]:
        return self.names("sys/policies/acl")

    def listing(self) -> list[str]:
        """One line for each mount, policy, role and secret, without the ids that the server has drawn."""
        mounts = self.read("sys/mounts") | self.read("sys/auth")
        lines = [f"mount {path} {mount['type']} {mount['description']}" for path, mount in sorted(mounts.items())]
        for directory in ("sys/policies/acl", "auth/approle/role", "shop"):
            for name in self.names(directory):
                lines.append(f"{directory}/{name} {json.dumps(self.read(f'{directory}/{name}'), sort_keys=True)}")
        return lines
