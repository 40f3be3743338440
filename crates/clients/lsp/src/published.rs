//! The diagnostics that the editor shows: each document's own syntax errors, and the findings of the last check of each
//! entry.

use crate::check::{Finding, span_of, text_of};
use crate::documents::{Document, Documents, range};
use crate::wire::Output;
use crate::workspace::copies_directory;
use formwork_core_model::ErrorCode;
use gen_lsp_types::{
    Code, Diagnostic, DiagnosticRelatedInformation, DiagnosticSeverity, Location, Message,
    PublishDiagnosticsParams, Uri,
};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

/// The most diagnostics of one file.
const MAX_SHOWN: usize = 200;

#[derive(Default)]
pub(crate) struct Published {
    by_entry: BTreeMap<PathBuf, Vec<Finding>>,
}

impl Published {
    /// Replaces a forma's findings, and returns the files that this concerns.
    pub(crate) fn replace(&mut self, entry: PathBuf, findings: Vec<Finding>) -> BTreeSet<PathBuf> {
        let before = self.by_entry.remove(&entry).unwrap_or_default();
        let mut files = BTreeSet::from([entry.clone()]);
        files.extend(before.iter().chain(&findings).map(|finding| finding.path.clone()));
        self.by_entry.insert(entry, findings);
        files
    }

    /// Forgets all other formae, and returns the files that this concerns.
    pub(crate) fn keep_only(&mut self, entries: &[PathBuf]) -> BTreeSet<PathBuf> {
        let (kept, dropped) =
            std::mem::take(&mut self.by_entry).into_iter().partition(|(entry, _)| entries.contains(entry));
        self.by_entry = kept;
        BTreeMap::into_values(dropped).flatten().map(|finding: Finding| finding.path).collect()
    }

    /// Call this after a change. It drops the findings in the changed `file`, whose positions are now wrong, and all
    /// quick fixes, which may not apply any more.
    pub(crate) fn outdate(&mut self, file: Option<&Path>) {
        for findings in self.by_entry.values_mut() {
            findings.retain(|finding| Some(finding.path.as_path()) != file);
            for finding in findings {
                finding.fixes.clear();
            }
        }
    }

    pub(crate) fn in_file<'a>(&'a self, file: &'a Path) -> impl Iterator<Item = &'a Finding> {
        self.by_entry.values().flatten().filter(move |finding| finding.path == file)
    }

    /// Publishes the diagnostics of a file, whether it is open or not.
    pub(crate) fn send_file(
        &self,
        output: &mut Output,
        documents: &Documents,
        file: &Path,
    ) -> io::Result<()> {
        if let Some(document) = documents.at(file) {
            return self.send_document(output, documents, document);
        }
        send(output, documents.uri_of(file), None, self.diagnostics(documents, file))
    }

    /// Publishes the diagnostics of an open document. One with syntax errors shows only those, since they stop the
    /// evaluation.
    pub(crate) fn send_document(
        &self,
        output: &mut Output,
        documents: &Documents,
        document: &Document,
    ) -> io::Result<()> {
        let mut diagnostics = own_errors(document);
        if diagnostics.is_empty()
            && let Some(file) = &document.path
        {
            diagnostics = self.diagnostics(documents, file);
        }
        send(output, document.uri.clone(), Some(document.version), diagnostics)
    }

    /// The findings in a file, as the protocol's diagnostics and without duplicates.
    fn diagnostics(&self, documents: &Documents, file: &Path) -> Vec<Diagnostic> {
        let mut all = Vec::new();
        // Several formae may share a module.
        for diagnostic in self.in_file(file).take(MAX_SHOWN).map(|finding| diagnostic(documents, finding)) {
            if !all.contains(&diagnostic) {
                all.push(diagnostic);
            }
        }
        all
    }
}

fn send(output: &mut Output, uri: Uri, version: Option<i32>, diagnostics: Vec<Diagnostic>) -> io::Result<()> {
    output.notify(
        "textDocument/publishDiagnostics",
        json!(PublishDiagnosticsParams { uri, version, diagnostics }),
    )
}

/// The errors that parsing a document has found.
fn own_errors(document: &Document) -> Vec<Diagnostic> {
    // A copy of a module of the standard library would be held to the rules of users' modules.
    if document.path.as_ref().zip(copies_directory()).is_some_and(|(path, copies)| path.starts_with(copies)) {
        return Vec::new();
    }
    let errors = document.module.errors().into_iter().take(MAX_SHOWN);
    let text = document.module.text();
    let mut located = Vec::new();
    for error in errors {
        let mut found = formwork_forma::syntax_diagnostic(text.as_str(), &error);
        let span = found.place.take().map_or(error.span, |place| span_of(text, &place));
        // Several errors may have one cause.
        if located.iter().all(|(known, _)| *known != span) {
            located.push((span, found));
        }
    }
    located
        .into_iter()
        .map(|(span, found)| Diagnostic {
            range: range(text, span),
            severity: Some(DiagnosticSeverity::Error),
            code: Some(Code::String(ErrorCode::SyntaxError.as_str().to_owned())),
            source: Some("formwork".to_owned()),
            message: Message::String(text_of(&found, found.hint.as_deref())),
            ..Diagnostic::default()
        })
        .collect()
}

/// Converts a finding to the protocol's diagnostic.
pub(crate) fn diagnostic(documents: &Documents, finding: &Finding) -> Diagnostic {
    let related = finding.related.iter().map(|(path, range, message)| DiagnosticRelatedInformation {
        location: Location { uri: documents.uri_of(path), range: *range },
        message: message.clone(),
    });
    Diagnostic {
        range: finding.range,
        severity: Some(finding.severity),
        code: finding.code.clone().map(Code::String),
        source: Some("formwork".to_owned()),
        message: Message::String(finding.message.clone()),
        related_information: (!finding.related.is_empty()).then(|| related.collect()),
        ..Diagnostic::default()
    }
}
