"""`pytest-lsp`'s client, with the capabilities of a real editor. It checks every answer against them."""

import contextlib
import warnings
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest_lsp
from lsp_home import BINARY, Home, offset_of, position
from lsprotocol import types


class Editor:
    def __init__(self, client: Any) -> None:
        self.client = client
        self.texts: dict[Path, str] = {}
        self.version = 0

    def edit(self, path: Path, text: str) -> None:
        self.version += 1
        if path in self.texts:
            document = types.VersionedTextDocumentIdentifier(uri=path.as_uri(), version=self.version)
            change = types.TextDocumentContentChangeWholeDocument(text)
            self.client.text_document_did_change(types.DidChangeTextDocumentParams(document, [change]))
        else:
            item = types.TextDocumentItem(path.as_uri(), "pkl", self.version, text)
            self.client.text_document_did_open(types.DidOpenTextDocumentParams(item))
        self.texts[path] = text

    def close(self, path: Path) -> None:
        del self.texts[path]
        self.client.text_document_did_close(types.DidCloseTextDocumentParams(types.TextDocumentIdentifier(path.as_uri())))

    async def checked(self, path: Path) -> list[Any]:
        await self.client.protocol.send_request_async("formwork/checked", None)
        return list(self.client.diagnostics.get(path.as_uri(), []))

    def at(self, path: Path, offset: int) -> dict[str, Any]:
        place = types.Position(**position(self.texts[path], offset))
        return {"text_document": types.TextDocumentIdentifier(path.as_uri()), "position": place}

    async def complete(self, path: Path, offset: int) -> list[Any]:
        found = await self.client.text_document_completion_async(types.CompletionParams(**self.at(path, offset)))
        return list(found.items)

    async def hover(self, path: Path, offset: int) -> Any:
        return await self.client.text_document_hover_async(types.HoverParams(**self.at(path, offset)))

    async def definition(self, path: Path, offset: int) -> Any:
        return await self.client.text_document_definition_async(types.DefinitionParams(**self.at(path, offset)))

    async def fixes(self, path: Path, diagnostic: Any) -> list[Any]:
        document, context = types.TextDocumentIdentifier(path.as_uri()), types.CodeActionContext([diagnostic])
        params = types.CodeActionParams(text_document=document, range=diagnostic.range, context=context)
        return list(await self.client.text_document_code_action_async(params))


def covered(text: str, where: Any) -> slice:
    return slice(*(offset_of(text, it.line, it.character) for it in (where.start, where.end)))


def applied(text: str, edits: list[Any]) -> str:
    for edit in sorted(edits, key=lambda it: covered(text, it.range).start, reverse=True):
        part = covered(text, edit.range)
        text = text[: part.start] + edit.new_text + text[part.stop :]
    return text


@contextlib.asynccontextmanager
async def editor(home: Home, kind: str = "visual-studio-code", **settings: Any) -> AsyncIterator[Editor]:
    warnings.simplefilter("error", pytest_lsp.LspSpecificationWarning)
    client = await pytest_lsp.ClientServerConfig([BINARY, "lsp"], server_env=home.environment).start()
    client.feature(types.CLIENT_REGISTER_CAPABILITY)(lambda _: None)
    capabilities = pytest_lsp.client_capabilities(kind)
    await client.initialize_session(types.InitializeParams(capabilities=capabilities, initialization_options=settings))
    try:
        yield Editor(client)
    finally:
        await client.shutdown_session()
        await client.stop()
    assert not client.messages and not client.log_messages
