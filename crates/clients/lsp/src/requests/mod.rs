//! The requests about a document. None waits for an evaluation.

mod completion;
mod edits;
mod hover;
mod symbols;

use crate::documents::{Document, Documents, offset, range};
use crate::published::Published;
use crate::settings::EditorCapabilities;
use crate::wire::Failure;
use crate::workspace::{View, Workspace};
use gen_lsp_types::{Location, TextDocumentPositionParams, Uri};
use lsp_server::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// The state that requests are answered from.
pub(crate) struct Requests<'a> {
    pub(crate) documents: &'a Documents,
    pub(crate) workspace: &'a Workspace,
    pub(crate) published: &'a Published,
    pub(crate) abilities: EditorCapabilities,
}

/// The server's capabilities.
pub(crate) fn capabilities() -> Value {
    json!({
        "positionEncoding": "utf-16",
        "textDocumentSync": { "openClose": true, "change": 1, "save": true },
        "completionProvider": { "triggerCharacters": [".", "\"", "/", "@"], "resolveProvider": true },
        "hoverProvider": true,
        "definitionProvider": true,
        "documentFormattingProvider": true,
        "documentSymbolProvider": true,
        "codeActionProvider": { "codeActionKinds": ["quickfix"] },
    })
}

/// Deserialises a message's parameters. The error leaves out the reason, since that may quote a document's text.
pub(crate) fn parse<T: DeserializeOwned>(params: Value) -> Result<T, Failure> {
    serde_json::from_value(params)
        .map_err(|_| Failure(ErrorCode::InvalidParams, "The parameters are invalid.".to_owned()))
}

impl Requests<'_> {
    /// Dispatches a request by its method, and returns its result.
    pub(crate) fn answer(&self, method: &str, params: Value) -> Result<Value, Failure> {
        Ok(match method {
            "textDocument/completion" => json!(self.completion(&parse(params)?)),
            "completionItem/resolve" => json!(self.resolve(parse(params)?)),
            "textDocument/hover" => json!(self.hover(&parse(params)?)),
            "textDocument/definition" => json!(self.definition(&parse(params)?)),
            "textDocument/documentSymbol" => json!(self.symbols(&document_of(params)?)),
            "textDocument/formatting" => json!(self.formatting(&document_of(params)?)),
            "textDocument/codeAction" => json!(self.fixes(&parse(params)?)),
            _ => return Err(Failure(ErrorCode::MethodNotFound, "The method is not supported.".to_owned())),
        })
    }

    /// The document of a position, the modules that it sees, and the offset.
    fn at(&self, position: &TextDocumentPositionParams) -> Option<(&Document, View<'_>, u32)> {
        let document = self.documents.get(&position.text_document.uri)?;
        let view = self.workspace.view(self.documents, document);
        Some((document, view, offset(document.module.text(), position.position)))
    }

    /// The location of the declaration that the name at a position refers to.
    fn definition(&self, position: &TextDocumentPositionParams) -> Option<Location> {
        let (document, view, offset) = self.at(position)?;
        let found = pkl_analysis::definition(&view, &document.module, offset)?;
        let uri = if found.module.uri() == document.module.uri() {
            document.uri.clone()
        } else {
            self.documents.uri_of(&view.file_of(&found.module)?)
        };
        Some(Location { uri, range: range(found.module.text(), found.span) })
    }
}

/// The URI of the document that a message's parameters name.
pub(crate) fn document_of(mut params: Value) -> Result<Uri, Failure> {
    parse(params.pointer_mut("/textDocument/uri").map_or_default(Value::take))
}
