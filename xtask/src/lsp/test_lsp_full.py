"""The tests that need Terraform providers or Neovim, and those of live state."""

import asyncio
import functools
import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request
from pathlib import Path
from urllib.parse import unquote

from lsp_editor import applied, covered, editor
from lsp_home import BINARY, REPOSITORY, Home, names
from test_lsp_quick import site

TOKEN = re.compile(r"\w+|\s+|.")
WORDS = """abstract amends as class const else extends false fixed for function hidden if import in is let local module new
null open outer read super this throw trace true typealias unknown when _"""
KEYWORDS = set(WORDS.split())
SHARED = tempfile.TemporaryDirectory()


@functools.cache
def examples() -> Home:
    """A home with the providers, and a copy of every example."""
    home = Home(Path(SHARED.name))
    home.add_provider("aws")
    home.add_provider("random")
    plugins = {"aws-webapp": ["tfaws", "tfrandom"], "network": ["tfaws"], "kubernetes": ["k8s"]}
    for example in (REPOSITORY / "examples").iterdir():
        home.example(example.name, *plugins.get(example.name, []))
    for schema in REPOSITORY.glob("plugins/*/schema"):
        shutil.copytree(schema, home.path / schema.relative_to(REPOSITORY))
    return home


def is_predictable(text: str, name: re.Match[str]) -> bool:
    """Whether a word follows `res.`, or sets a property that a class declares."""
    before, after = text[: name.start()], text[name.end() :]
    is_set = re.search(r"(\n +|[{;] )\Z", before) and re.match(r" =\s| \{", after) and name[0] not in KEYWORDS
    # The keys of a JSON document have no class.
    _, call, document = before.rpartition("formae.json(")
    is_set = is_set and not (call and document.count(")") <= document.count("("))
    return bool(before.endswith(".res.") or is_set and not before.endswith("outputs { ") or name[0] == "forma")


async def test_typing_the_web_application_token_by_token() -> None:
    home, asked = examples(), 0
    async with editor(home) as it:
        for path in sorted((home.path / "examples/aws-webapp").glob("*.pkl")):
            text = path.read_text()
            expected = {name.start(): name[0] for name in names(text) if is_predictable(text, name)}
            for token in TOKEN.finditer(text):
                typed = text[: token.start()]
                it.edit(path, typed)
                await it.hover(path, len(typed))
                if token.start() in expected or typed.endswith((".", "new ")):
                    labels = [item.label for item in await it.complete(path, len(typed))]
                    assert expected.get(token.start()) in [None, *labels], f"{path.name}: {typed[-200:]}"
            asked += len(expected)
            it.close(path)
        main = home.path / "examples/aws-webapp/main.pkl"
        it.edit(main, main.read_text())
        assert await it.checked(main) == []
    assert asked > 200


async def test_each_definition_is_a_declaration_of_that_name() -> None:
    home, asked, unknown = examples(), 0, []
    async with editor(home, "neovim") as it:
        for path in sorted((home.path / "examples").rglob("*.pkl")):
            if ".formwork-schemas" in path.parts:
                continue
            text = path.read_text()
            it.edit(path, text)
            for name in (name for name in names(text) if name[0] not in KEYWORDS):
                asked += 1
                found = await it.definition(path, name.start())
                if found is None:
                    unknown.append(f"{path.name}:{name[0]}")
                    continue
                target = Path(unquote(found.uri.removeprefix("file://"))).read_text()
                part = covered(target, found.range)
                line, after = target[: part.start].rsplit("\n", 1)[-1], target[part.stop :]
                declares = re.search(r"^import\b|\b(class|typealias|function) $", line) or (
                    re.match(r"\s*(:|=[^=]|\{|[,)]|in\b|->)", after) and not line.endswith(".")
                )
                assert target[part].strip("`") == name[0].strip("`") and declares, f"{path}: {name}: {line}"
            it.close(path)
    assert len(unknown) < asked / 20, unknown


async def test_a_provider_that_is_added_meanwhile_is_completed_with_its_import(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home)
    text = text.replace("  other\n", "  other\n  new Passw\n")
    async with editor(home) as it:
        it.edit(main, text)
        cursor = text.index("Passw") + 5
        assert "password.Password" not in [item.label for item in await it.complete(main, cursor)]
        await asyncio.to_thread(home.add_provider, "random")
        await asyncio.to_thread(home.run, main.parent, "init", "--include", "tfrandom")
        [item] = [item for item in await it.complete(main, cursor) if item.label == "password.Password"]
        done = applied(text, [item.text_edit, *item.additional_text_edits])
        assert 'import "@local/target.pkl"\nimport "@tfrandom/password/password.pkl"\n' in done
        assert "new password.Password {\n  length = $1\n  label = $0\n}" in done


async def test_a_type_of_a_large_provider_is_read_when_it_is_selected() -> None:
    home = examples()
    path = home.path / "examples/aws-webapp/new.pkl"
    text = 'amends "@formae/forma.pkl"\nforma { new queue'
    async with editor(home) as it:
        it.edit(path, text)
        [item] = [item for item in await it.complete(path, len(text)) if item.label == "tfaws/sqs/queue_policy"]
        item = await it.client.completion_item_resolve_async(item)
        assert item.text_edit.new_text.startswith("queue_policy.QueuePolicy {\n  policy = $1\n  queueUrl = $2")
        assert "TFAWS::Sqs::QueuePolicy" in item.documentation.value


async def test_live_state(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home)
    secret = 'new fs.File { label = "key"; path = "key.txt"; secretContent = "canary-one"; formwork { protect = true } }'
    gone = 'new fs.File { label = "gone"; path = "gone.txt"; content = "" }'
    text = text.replace("  page\n", f"  page\n  {secret}\n  {gone}\n").replace("\n", "\r\n")
    main.write_bytes(text.encode())
    home.run(main.parent, "apply", "--yes")
    # The texts are too short to hold the changed secret, so they are not masked, and have quick fixes.
    for name, content in [("page.txt", "new"), ("other.txt", "😀"), ("key.txt", "canary-two")]:
        main.with_name(name).write_text(content)
    main.with_name("gone.txt").unlink()
    async with editor(home, liveState=True) as it:
        it.edit(main, text)
        assert await it.checked(main) == [], "no sync has seen the changes"
    home.run(main.parent, "sync")
    async with editor(home) as it:
        it.edit(main, text)
        assert await it.checked(main) == [], "live state is off"
    async with editor(home, liveState=True) as it:
        text = text.replace("forma {", "// Not saved.\r\nforma {")
        it.edit(main, text)
        found = {re.findall("`(.*?)`", one.message.splitlines()[0])[-1]: one for one in await it.checked(main)}
        assert "canary" not in repr(found)
        assert "its value is computed" in found["page"].message and await it.fixes(main, found["page"]) == []
        single, both = await it.fixes(main, found["other"])
        assert applied(text, single.edit.document_changes[0].edits) == text.replace('content = "other"', 'content = "😀"')
        assert "canary" not in repr(both)
        text = applied(text, both.edit.document_changes[0].edits)
        assert "gone.txt" not in text and "😀" in text
        it.edit(main, text.replace("key.txt", "moved.txt"))
        assert await it.fixes(main, found["other"]) == []
        messages = [one.message for one in await it.checked(main)]
        assert not any("`other`" in one or "`gone`" in one for one in messages)
        assert any(one.startswith("An apply would replace `key`") and "protected" in one for one in messages), messages


def set_retention(days: int) -> None:
    """Changes a log group in the emulator, which routes by the service in the signature."""
    headers = {
        "Authorization": "AWS4-HMAC-SHA256 Credential=test/20250101/us-east-1/logs/aws4_request, Signature=0",
        "Content-Type": "application/x-amz-json-1.1",
        "X-Amz-Target": "Logs_20140328.PutRetentionPolicy",
    }
    body = json.dumps({"logGroupName": "app", "retentionInDays": days}).encode()
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    direct.open(urllib.request.Request(os.environ["LSP_EMULATOR"], body, headers)).close()


async def test_drift_of_a_terraform_resource() -> None:
    home, emulator = Home(examples().path), os.environ["LSP_EMULATOR"]
    home.environment |= {"AWS_ENDPOINT_URL": emulator, "HTTP_PROXY": emulator, "AWS_EC2_METADATA_DISABLED": "true"}
    main = home.path / "logs/main.pkl"
    main.parent.mkdir()
    text = """amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfaws/cloudwatch/log_group.pkl"
import "@tfaws/tfaws.pkl"
forma {
  new formae.Stack { label = "logs" }
  new formae.Target {
    label = "aws"
    config = new tfaws.Config { region = "us-east-1"; accessKey = "test"; secretKey = "test"; skipMetadataApiCheck = "true" }
  }
  new log_group.LogGroup { label = "app"; name = "app"; retentionInDays = 14 }
}
"""
    main.write_text(text)
    home.run(main.parent, "init", "--include", "tfaws")
    home.run(main.parent, "apply", "--yes")
    set_retention(30)
    home.run(main.parent, "sync")
    # Only a call of the provider could see this.
    set_retention(90)
    async with editor(home, liveState=True) as it:
        it.edit(main, text)
        [found] = await it.checked(main)
        assert found.message == "`retentionInDays` of `app` was changed outside Formwork\nit is now 30"
        [fix] = await it.fixes(main, found)
        it.edit(main, applied(text, fix.edit.document_changes[0].edits))
        assert it.texts[main] == text.replace("14", "30") and await it.checked(main) == []


async def test_live_state_needs_the_permission_to_plan(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home)
    home.run(main.parent, "apply", "--yes")
    main.with_name("other.txt").write_text("canary")
    home.run(main.parent, "sync")
    account = json.loads(home.run(tmp_path, "create-service-account", "--name", "nobody").stdout)["id"]
    token = json.loads(home.run(tmp_path, "create-token", "--name", "editor", "--service-account-id", account).stdout)
    home.environment["FORMWORK_TOKEN"] = token["token"]
    async with editor(home, liveState=True) as it:
        it.edit(main, text)
        [found] = await it.checked(main)
        assert found.message.startswith("The live state is not shown: FORBIDDEN") and "canary" not in found.message
        it.edit(main, text.replace("other.txt", "page.txt"))
        assert any("are the same object" in one.message for one in await it.checked(main))


def test_neovim_with_the_configuration_of_the_manual(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, _ = site(home, "mon café")
    [configuration] = re.findall(r"```lua\n(.*?)```", (REPOSITORY / "docs/how-to/editors.md").read_text(), re.DOTALL)
    (tmp_path / "init.lua").write_text(configuration)
    script = Path(__file__).with_name("neovim.lua")
    command = [os.environ["LSP_NEOVIM"], "--headless", "-u", str(tmp_path / "init.lua"), "-l", str(script), str(main)]
    environment = {**home.environment, "PATH": f"{Path(BINARY).parent}:{os.environ['PATH']}", "LANG": "C.UTF-8"}
    ran = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert ran.returncode == 0, ran.stderr
