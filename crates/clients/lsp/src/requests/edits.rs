//! The requests that answer with edits: formatting and quick fixes.

use super::Requests;
use crate::check::{Finding, Fix};
use crate::documents::edits;
use crate::published::diagnostic;
use gen_lsp_types::{CodeActionParams, TextEdit, Uri};
use pkl_analysis::Text;
use serde_json::{Value, json};

/// Splits a text into its byte order mark, which may be empty, and the rest.
fn split_mark(text: &str) -> (&str, &str) {
    text.split_at(text.len() - text.trim_start_matches('\u{feff}').len())
}

impl Requests<'_> {
    /// The edits that format a document, keeping its line ends. `None` if the text has syntax errors, or may differ
    /// from the editor's.
    pub(super) fn formatting(&self, uri: &Uri) -> Option<Vec<TextEdit>> {
        let text = self.documents.get(uri).filter(|document| document.is_exact())?.module.text();
        let (mark, source) = split_mark(text.as_str());
        let formatted = pkl_format::format(source).ok()?.replace("\r\n", "\n").replace('\n', text.line_end());
        Some(edits(text, &format!("{mark}{formatted}")))
    }

    /// The quick fixes of the findings on the requested lines, as code actions. Each fix is offered once.
    pub(super) fn fixes(&self, params: &CodeActionParams) -> Vec<Value> {
        let Some(file) =
            self.documents.get(&params.text_document.uri).and_then(|document| document.path.as_ref())
        else {
            return Vec::new();
        };
        let is_near = |finding: &&Finding| {
            finding.range.start.line <= params.range.end.line
                && params.range.start.line <= finding.range.end.line
        };
        let mut offered = Vec::new();
        let mut actions = Vec::new();
        for finding in self.published.in_file(file).filter(is_near) {
            for fix in &finding.fixes {
                let Some(edit) = self.edit(fix) else { continue };
                if offered.contains(&fix) {
                    continue;
                }
                offered.push(fix);
                let diagnostics = [diagnostic(self.documents, finding)];
                actions.push(json!({ "title": fix.title, "kind": "quickfix", "diagnostics": diagnostics, "edit": edit }));
            }
        }
        actions
    }

    /// Converts a fix to a workspace edit. `None` if a file has changed since the fix was computed. The documents'
    /// versions let the editor check that again.
    fn edit(&self, fix: &Fix) -> Option<Value> {
        let mut versioned = Vec::new();
        let mut plain = serde_json::Map::new();
        for (path, before, after) in &fix.files {
            let open = self.documents.at(path);
            let text = match open {
                Some(open) if !open.is_exact() => return None,
                Some(open) => open.module.text().clone(),
                None => Text::new(formwork_client::files::text(path).ok()?),
            };
            let (mark, source) = split_mark(text.as_str());
            if source != before {
                return None;
            }
            let uri = self.documents.uri_of(path);
            let edits = edits(&text, &format!("{mark}{after}"));
            versioned.push(json!({ "textDocument": { "uri": uri, "version": open.map(|document| document.version) }, "edits": edits }));
            plain.insert(uri.0, json!(edits));
        }
        Some(if self.abilities.versioned_edits {
            json!({ "documentChanges": versioned })
        } else {
            json!({ "changes": plain })
        })
    }
}
