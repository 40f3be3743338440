"""The tests that need only the built-in plugins."""

import asyncio
import json
from pathlib import Path
from typing import Any

from lsp_editor import applied, covered, editor
from lsp_home import Home
from lsprotocol import types

SITE = """extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"

import "words.pkl"

local page: fs.File = new { label = "page"; path = "page.txt"; content = words.greeting }
local other: fs.File = new { label = "other"; path = "other.txt"; content = "other" }

forma {
  new formae.Stack { label = "site" }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  page
  other
}
"""
# Each is a part of the forma and its replacement. The last ones are found by the server's half of `validate`.
MISTAKES = [
    ("content = words", "contnet = words"),
    ('"other.txt"; content = "other"', '"/other"; content = 1'),
    ('path = "page.txt"; ', ""),
    ("words.greeting", "words.greting"),
    ('"words.pkl"', '"wrods.pkl" as words'),
    ('label = "other"', 'label = "page"'),
    ("  page\n", ""),
    ("  other\n", "  other +\n"),
    ("other.txt", "page.txt"),
    ('content = "other"', "content = other.res.content"),
]


def site(home: Home, name: str = "site") -> tuple[Path, str]:
    main = home.path / name / "main.pkl"
    main.parent.mkdir()
    text = SITE.replace("ROOT", str(main.parent))
    main.write_text(text)
    main.with_name("words.pkl").write_text('greeting = "hello"\n')
    home.run(main.parent, "init", "--include", "local")
    return main, text


def errors(found: list[Any]) -> set[tuple[int, int, str]]:
    return {
        (it.range.start.line + 1, it.range.start.character + 1, it.message.splitlines()[0])
        for it in found
        if it.severity == types.DiagnosticSeverity.Error
    }


async def test_diagnostics_equal_those_of_validate(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home)
    async with editor(home) as it:
        for part, mistake in MISTAKES:
            broken = text.replace(part, mistake)
            if part == "  page\n":
                broken = broken.replace('content = "other"', "content = page.res.content")
            main.write_text(broken)
            ran = await asyncio.to_thread(home.run, main.parent, "validate", "--json", check=False)
            details = json.loads(ran.stdout)["error"]["meta"]["details"]
            expected = {(one["line"], one["column"], one["message"].splitlines()[0]) for one in details}
            it.edit(main, broken)
            found = await it.checked(main)
            assert expected and errors(found) == expected, (mistake, [one.message for one in found])


async def test_an_unsaved_edit_of_an_import_changes_the_diagnostics(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, _ = site(home)
    words = main.with_name("words.pkl")
    async with editor(home, "neovim") as it:
        it.edit(words, "greeting = 1\n")
        assert "Expected value of type" in (await it.checked(main))[0].message
        it.edit(words, 'greeting = "1"\n')
        assert await it.checked(main) == []


async def test_positions_after_emoji_with_crlf_in_a_path_with_spaces_and_accents(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home, "mon café")
    text = text.replace('label = "page";', 'label = "😀é";').replace("words.greeting", "words.greting").replace("\n", "\r\n")
    for kind in ["visual-studio-code", "neovim", "emacs"]:
        async with editor(home, kind) as it:
            it.edit(main, text)
            [error] = await it.checked(main)
            assert text[covered(text, error.range)] == "words.greting"
            hover = await it.hover(main, text.index('path = "page'))
            assert text[covered(text, hover.range)] == "path" and "Create-only" in hover.contents.value
            item = (await it.complete(main, text.index("eting }")))[0]
            assert applied(text, [item.text_edit]) == text.replace("greting", "greeting")
            found = await it.definition(main, text.index("content = words"))
            assert found.uri == (main.parent / ".formwork-schemas/local/fs.pkl").as_uri()


async def test_an_endless_computation_does_not_delay_completion(tmp_path: Path) -> None:
    home = Home(tmp_path)
    main, text = site(home)
    text = text.replace("words.greeting", "IntSeq(0, 9999999999999).fold(0, (_, it) -> it).toString()")
    async with editor(home) as it:
        it.edit(main, text)
        check = asyncio.ensure_future(it.checked(main))
        await asyncio.sleep(1)
        assert "Directory" in [item.label for item in await it.complete(main, text.index("File = new"))]
        assert not check.done()
        [stopped, notice] = await check
        assert "timed out" in stopped.message and stopped.severity == types.DiagnosticSeverity.Warning
        assert "errors may be missing" in notice.message and notice.severity == types.DiagnosticSeverity.Information
