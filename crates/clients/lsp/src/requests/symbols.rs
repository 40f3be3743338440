//! The outline, nested or flat as the editor needs it.

use super::Requests;
use crate::documents::{Document, range};
use gen_lsp_types::{SymbolKind, Uri};
use pkl_analysis::Symbol;
use serde_json::{Value, json};

impl Requests<'_> {
    /// Answers `textDocument/documentSymbol`: a tree if the editor supports that, and otherwise a list in document
    /// order.
    pub(super) fn symbols(&self, uri: &Uri) -> Option<Vec<Value>> {
        let document = self.documents.get(uri)?;
        let outline = pkl_analysis::outline(&document.module);
        if self.abilities.nested_symbols {
            return Some(outline.iter().map(|symbol| nested(document, symbol)).collect());
        }
        let mut flat = Vec::new();
        let mut open = outline.iter().rev().map(|symbol| (symbol, "")).collect::<Vec<_>>();
        while let Some((symbol, container)) = open.pop() {
            let location = json!({ "uri": uri, "range": range(document.module.text(), symbol.span) });
            flat.push(json!({ "name": symbol.name, "kind": kind(symbol), "location": location, "containerName": container }));
            open.extend(symbol.children.iter().rev().map(|child| (child, symbol.name.as_str())));
        }
        Some(flat)
    }
}

/// A symbol with its children, as the protocol's `DocumentSymbol`.
fn nested(document: &Document, symbol: &Symbol) -> Value {
    let text = document.module.text();
    json!({
        "name": symbol.name,
        "detail": symbol.detail.as_deref().unwrap_or_default(),
        "kind": kind(symbol),
        "range": range(text, symbol.span),
        "selectionRange": range(text, symbol.name_span),
        "children": symbol.children.iter().map(|child| nested(document, child)).collect::<Value>(),
    })
}

fn kind(symbol: &Symbol) -> SymbolKind {
    match symbol.kind {
        pkl_analysis::SymbolKind::Type => SymbolKind::Class,
        pkl_analysis::SymbolKind::Property => SymbolKind::Property,
        pkl_analysis::SymbolKind::Method => SymbolKind::Method,
        pkl_analysis::SymbolKind::Object => SymbolKind::Object,
    }
}
