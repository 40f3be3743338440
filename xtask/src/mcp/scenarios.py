"""Tests `formwork mcp` with both official clients. `cargo xtask test --suite mcp` supplies the paths."""

import argparse
import json
import os
import re
import shlex
import signal
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from world import DECLINE, HERE, REVISIONS, Client, Json, World, accept, size

YES = accept(apply=True)


def file(name: str, content: str = '"one"') -> str:
    return f'new fs.File {{ label = "{name}"; path = "{name}.txt"; content = {content} }}\n'


def pages(client: Client, tool: str, key: str, **arguments: object) -> list[Json]:
    page = client.call(tool, **arguments)
    items = list(page[key])
    while "next_offset" in page:
        page = client.call(tool, **arguments, offset=page["next_offset"])
        items += page[key]
    return items


def from_search_to_apply(world: World) -> None:
    """The files exist and the next plan is empty. Another terminal can plan while the server is idle."""
    with world.connect("--allow-apply") as client:
        assert size(client.result({})) < 12_000
        found = client.call("search_types", query="file")["types"][0]
        example = client.call("describe_type", type=found["type"])["example"]
        example = example.replace('root = "/example"', f'root = "{world.files}"')
        forma = world.project / "main.pkl"
        forma.write_text(
            example.replace('path = "example"', 'path = "a.txt"; contnet = "one"')
        )
        (error,) = client.attempt("validate", {})["errors"]
        assert error["file"] == "main.pkl" and error["line"], error
        assert "`content`" in error["hint"], error
        assert error["code"] in client.call("explain", code=error["code"])["text"]
        forma.write_text(forma.read_text().replace("contnet", "content"))
        assert client.call("validate")["valid"]
        plan = client.call("plan")
        applied = client.apply(plan, YES)
        assert applied["status"] == "succeeded" and len(client.questions) == 1, applied
        assert world.written() == {"a.txt": "one"}
        assert client.apply(plan, DECLINE) == applied and not client.questions
        assert client.call("plan")["changes"] == []
        assert f'"mcp_client": "{world.kind}-client"' in world.run("list-audit-entries")

        world.run("plan", "--detailed-exitcode")
        # Only a process that holds the data directory listens there.
        assert not list(world.home.rglob("*.sock"))


def nothing_changes_without_consent(world: World) -> None:
    world.declare(file("a") + file("b"))
    world.run("apply", "--yes")
    world.declare(file("a"))
    with world.connect("--allow-apply") as client:
        plan = client.call("plan")
        assert plan["changes"][0]["action"] == "delete", plan
        for answer in [DECLINE, accept(stack="prod")]:
            assert client.apply(plan, answer)["status"] == "declined"
            assert "delete site/LOCAL::FS::File/b" in client.questions[0]["message"]
        unknown = client.apply({"plan_id": "plan_0"}, accept(stack="site"))
        assert unknown["code"] == "RESOURCE_NOT_FOUND"

        other = client.call("plan", destroy=True)
        order = {"name": "apply", "arguments": {"plan_id": plan["plan_id"]}}
        question = client.result({**order, "unanswered": True})
        state = question.get("requestState", "the older revision has none")
        given = {"consent": accept(stack="site")}
        misused = client.apply(other, DECLINE, requestState=state, inputResponses=given)
        assert misused["code"] == "FORBIDDEN", misused
    with world.connect("--allow-apply", asks=False) as client:
        unasked = client.apply(client.call("plan"), YES)
        assert unasked["status"] == "not_applied", unasked
    assert world.written() == {"a.txt": "one", "b.txt": "one"}
    world.run(*shlex.split(unasked["command"])[1:], "--yes")
    assert world.written() == {"a.txt": "one"}


def only_the_plan_is_applied(world: World) -> None:
    """An edit of the forma does not change a plan, and a change of the state outdates it."""
    with world.connect("--allow-apply") as client:
        world.declare(file("a"))
        plan = client.call("plan")
        world.declare(file("a", '"two"'))
        assert client.apply(plan, YES)["status"] == "succeeded"
        assert world.written() == {"a.txt": "one"}
        plans = [client.call("plan"), client.call("plan", destroy=True)]
        world.declare(file("a", '"three"'))
        world.run("apply", "--yes")
        for plan in plans:
            assert client.apply(plan, YES)["code"] == "PLAN_OUTDATED"
        assert world.written() == {"a.txt": "three"}


def nothing_leaks(world: World) -> None:
    """A secret, an unlisted variable and a file outside the project appear in no result."""
    outside = world.home / "outside.txt"
    outside.write_text("MARKER-file")
    (world.project / "link.pkl").symlink_to(outside)
    world.env |= {"LISTED": "MARKER-secret", "UNLISTED": "MARKER-variable"}
    with world.connect("--allow-apply", "--env", "LISTED") as client:
        for read in [
            'read("env:UNLISTED")',
            f'read("{outside}").text',
            'read("link.pkl").text',
        ]:
            world.declare(file("a", read))
            assert "code" in client.attempt("plan", {}), read
        for name in ["link.pkl", "../outside.txt"]:
            assert client.attempt("validate", {"file": name})["code"] == "FORBIDDEN"
        adopted = 'new fs.File { label = "a"; path = "outside.txt"; content = ""; formwork { importId = "outside.txt" } }'
        world.declare(adopted, root=world.home)
        assert client.attempt("plan", {})["code"] == "FORBIDDEN"

        secret = 'formae.value(read("env:LISTED")).opaque'
        resource = (
            f'new fs.File {{ label = "a"; path = "a.txt"; secretContent = {secret} }}'
        )
        world.declare(resource, top=f"outputs {{ password = {secret} }}")
        plan = client.call("plan")
        client.call("get_plan", plan_id=plan["plan_id"], address="a")
        operation = client.apply(plan, YES)["operation_id"]
        assert world.written() == {"a.txt": "MARKER-secret"}
        (world.files / "a.txt").write_text("MARKER-changed")
        client.call("drift")
        client.call("get_plan", plan_id=operation, address="a")
        client.call("get_resource", address="a")
        assert client.call("get_resource", stack="site")["secret"] == ["password"]
        client.call("blame", address="a")
        client.call("history")
        client.call("extract", query="stack:site")
        assert not [line for line in client.transcript if "MARKER" in line]
    saved = list(world.home.rglob("*.plan"))
    assert saved and not [path for path in saved if "MARKER" in path.read_text()]


def the_next_command_finishes_a_killed_apply(world: World) -> None:
    count = 200
    chain = (
        'when (n > 1) { dependsOn { new fs.FileResolvable { label = "f\\(n - 1)" } } }'
    )
    resource = f'new fs.File {{ label = "f\\(n)"; path = "f\\(n).txt"; content = "x"; {chain} }}'
    world.declare(f"for (n in IntSeq(1, {count})) {{ {resource} }}")
    with world.connect("--allow-apply") as client:
        arguments = {"plan_id": client.call("plan")["plan_id"]}
        client.send({"name": "apply", "arguments": arguments, "answer": YES})
        deadline = time.monotonic() + 120
        while not (world.files / "f1.txt").exists():
            assert time.monotonic() < deadline
            time.sleep(0.002)
        os.kill(world.server_pid(), signal.SIGKILL)
        assert "error" in client.receive()
    assert len(world.written()) < count
    with world.connect() as client:
        (listed,) = client.call("history")["operations"]
        stopped = client.call("get_operation", id=listed["id"])
        assert listed["status"] == stopped["status"] == "interrupted", stopped
        assert "drifted" not in client.call("drift")
    assert "recovered operation" in world.run("apply", "--yes")
    assert len(world.written()) == count
    world.run("plan", "--detailed-exitcode")


def drift_becomes_an_edit(world: World) -> None:
    world.declare(file("a"))
    world.run("apply", "--yes")
    (world.files / "a.txt").write_text("two")
    forma = world.project / "main.pkl"
    before = forma.read_text()
    with world.connect("--allow-apply") as client:
        assert client.attempt("plan", {})["code"] == "DRIFTED"
        client.apply(client.call("plan", overwrite_drift=True), DECLINE)
        assert client.questions[0]["requestedSchema"]["required"] == ["stack"]
        (edit,) = client.call("drift")["edits"]
        assert forma.read_text() == before
        forma.write_text(before.replace(edit["old"], edit["new"]))
        assert client.apply(client.call("plan"), YES)["status"] == "succeeded"
        assert world.written() == {"a.txt": "two"}
        assert not client.call("drift")["drifted"]
        (listed,) = client.call("list_resources", query="stack:site")["resources"]
        assert listed["address"] == "site/LOCAL::FS::File/a"


def everything_of_aws_fits(mirror: Path, is_whole: bool, world: World) -> str:
    """Every type's description fits the limit, and so does a large plan. The guide's example can be applied."""
    world.run("provider", "add", "hashicorp/aws", "--mirror", mirror)
    forma = world.project / "main.pkl"
    guide = (HERE / "../../../docs/reference/forma-in-brief.md").read_text()
    (example,) = re.findall(r"```pkl\n(.*?)```", guide, re.DOTALL)
    with world.connect("--allow-apply") as client:
        forma.write_text(example)
        applied = client.apply(client.call("plan"), YES)
        while applied["status"] == "running":
            applied = client.call("get_operation", id=applied["operation_id"])
        assert applied["status"] == "succeeded", applied

        listed = json.loads(world.run("plugin", "info", "tfaws", "--json"))["types"]
        names = [it["name"] for it in listed]
        # The largest schemas are among them.
        sample = names[::60] + [it for it in names if "Quicksight::Dash" in it]
        for name in names if is_whole else sample:
            assert pages(client, "describe_type", "properties", type=name) is not None
        for name in sample[::8]:
            forma.write_text(client.call("describe_type", type=name)["example"])
            client.call("validate")

        count = 10_000 if is_whole else 300
        topics = f'for (n in IntSeq(1, {count})) {{ new sns_topic.Topic {{ label = "t\\(n)"; name = "t\\(n)" }} }}'
        forma.write_text(example.replace("  worker\n", f"  worker\n  {topics}\n"))
        started = time.monotonic()
        plan = client.call("plan")
        seconds = time.monotonic() - started
        assert plan["counts"] == {"create": count} and "get_plan" in plan["left_out"]
        changes = pages(client, "get_plan", "changes", plan_id=plan["plan_id"])
        assert len({it["address"] for it in changes}) == count
        return (
            f"{len(names if is_whole else sample)} of {len(names)} types; {count} resources planned in {seconds:.1f} s; "
            f"largest result {client.largest} bytes; tool list {size(client.result({}))} bytes"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True)
    parser.add_argument("--clients", type=Path, required=True)
    parser.add_argument("--mirror", type=Path)
    parser.add_argument("--aws", choices=["sample", "all"])
    parser.add_argument("--only", nargs="+", default=[""], help="parts of names")
    options = parser.parse_args()
    quick: list[Callable[[World], str | None]] = [
        from_search_to_apply,
        nothing_changes_without_consent,
        only_the_plan_is_applied,
        nothing_leaks,
        the_next_command_finishes_a_killed_apply,
        drift_becomes_an_edit,
    ]
    scenarios = {it.__name__: it for it in quick}
    if options.aws:
        whole = partial(everything_of_aws_fits, options.mirror, options.aws == "all")
        scenarios[everything_of_aws_fits.__name__] = whole
    chosen = [name for name in scenarios if any(it in name for it in options.only)]
    assert chosen, "no scenario has that name"

    def play(name: str, kind: str) -> None:
        started = time.monotonic()
        with tempfile.TemporaryDirectory() as directory:
            home = Path(directory).resolve()
            try:
                note = scenarios[name](
                    World(home, options.binary, options.clients, kind)
                )
            except Exception:
                print(f"FAILED {name}, {kind}", *map(Path.read_text, home.glob("log")))
                raise
        print(f"ok {time.monotonic() - started:5.1f} s  {name}, {kind}  {note or ''}")

    # The runs with the emulator share its account, so they take turns.
    for name in chosen:
        with ThreadPoolExecutor(1 if "aws" in name else 2) as pool:
            list(pool.map(partial(play, name), REVISIONS))


if __name__ == "__main__":
    main()
