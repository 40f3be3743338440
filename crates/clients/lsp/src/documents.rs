//! The open documents, and the conversion of their addresses and positions.

use formwork_client::files::normal;
use gen_lsp_types::{Position, Range, TextEdit, Uri};
use pkl_analysis::{Module, Span, Text};
use pkl_core::reader::{file_path, file_uri};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

/// An editor's buffer.
pub(crate) struct Document {
    /// As the editor spells it.
    pub(crate) uri: Uri,
    /// `None` for one that was never saved.
    pub(crate) path: Option<PathBuf>,
    pub(crate) version: i32,
    /// Orders the changes of all documents.
    pub(crate) revision: u64,
    pub(crate) module: Rc<Module>,
    /// Whether a change may have been lost in an unreadable message. No edit is offered for it until the next one.
    pub(crate) may_be_out_of_sync: bool,
}

impl Document {
    /// Whether its text is known to be the editor's. U+FFFD may stand for something that is not Unicode.
    pub(crate) fn is_exact(&self) -> bool {
        !self.may_be_out_of_sync && !self.module.text().as_str().contains(char::REPLACEMENT_CHARACTER)
    }
}

#[derive(Default)]
pub(crate) struct Documents {
    open: HashMap<Uri, Document>,
    revision: u64,
}

/// The normalised path of a `file:` URI. `None` for any other URI.
pub(crate) fn path_of(uri: &str) -> Option<PathBuf> {
    file_path(uri).map(|path| normal(&path))
}

impl Documents {
    /// Parses and stores the new text of a document. `origin` is the URI of the module that it is a copy of, if any.
    pub(crate) fn set(&mut self, uri: Uri, version: i32, text: String, origin: Option<String>) {
        let path = path_of(&uri.0);
        let own = origin.or_else(|| file_uri(path.as_ref()?).ok()).unwrap_or_else(|| uri.0.clone());
        self.revision += 1;
        let module = Module::parse(own, text);
        let revision = self.revision;
        self.open.insert(
            uri.clone(),
            Document { uri, path, version, revision, module, may_be_out_of_sync: false },
        );
    }

    pub(crate) fn close(&mut self, uri: &Uri) -> Option<Document> {
        self.open.remove(uri)
    }

    pub(crate) fn mark_all_out_of_sync(&mut self) {
        self.open.values_mut().for_each(|document| document.may_be_out_of_sync = true);
    }

    pub(crate) fn get(&self, uri: &Uri) -> Option<&Document> {
        self.open.get(uri)
    }

    /// The open document of a file.
    pub(crate) fn at(&self, path: &Path) -> Option<&Document> {
        self.open.values().find(|document| document.path.as_deref() == Some(path))
    }

    /// All of them, the last changed first.
    pub(crate) fn latest_first(&self) -> Vec<&Document> {
        let mut all: Vec<_> = self.open.values().collect();
        all.sort_by_key(|document| std::cmp::Reverse(document.revision));
        all
    }

    /// The current texts of the open documents that have a file, by path.
    pub(crate) fn buffers(&self) -> BTreeMap<PathBuf, Arc<str>> {
        self.open
            .values()
            .filter_map(|document| Some((document.path.clone()?, document.module.text().shared())))
            .collect()
    }

    /// The URI of a file, as the editor spells it if it is open.
    pub(crate) fn uri_of(&self, path: &Path) -> Uri {
        self.at(path).map_or_else(|| Uri(file_uri(path).unwrap_or_default()), |document| document.uri.clone())
    }
}

/// Converts the editor's position to an offset in the text.
pub(crate) fn offset(text: &Text, position: Position) -> u32 {
    text.offset(pkl_analysis::Position { line: position.line, column: position.character })
}

/// Converts a span of the text to the editor's range.
pub(crate) fn range(text: &Text, span: Span) -> Range {
    let position = |offset| {
        let pkl_analysis::Position { line, column } = text.position(offset);
        Position { line, character: column }
    };
    Range { start: position(span.start), end: position(span.end) }
}

/// The edits that turn a text into another. They contain no line that stays, which could hold a secret.
pub(crate) fn edits(before: &Text, after: &str) -> Vec<TextEdit> {
    let [old, new] = [before.as_str(), after].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(1);
    let mut start = 0;
    let mut found = Vec::new();
    for operation in
        similar::capture_diff_slices_deadline(similar::Algorithm::Myers, &old, &new, Some(deadline))
    {
        let removed = Text::new(old[operation.old_range()].concat());
        let added = new[operation.new_range()].concat();
        // Narrow each run of changed lines to the characters that differ.
        if removed.as_str() != added {
            let (span, text) = removed.difference(&added);
            let span = Span::new(start + span.start, start + span.end);
            found.push(TextEdit { range: range(before, span), new_text: text.to_owned() });
        }
        start += removed.span().end;
    }
    found
}
