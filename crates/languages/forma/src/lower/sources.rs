//! Collects the Pkl files that a forma's values come from, and converts the evaluator's locations to those of
//! diagnostics.

use formwork_core_model::{SourceFile, SourceRange, Span};
use pkl_core::reader::file_path;
use pkl_core::{CodeSpan, DetailedSession, SourceId, SourcePlace};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The schemes of sources that a forma's author cannot change: built-in modules and packages.
const FOREIGN: [&str; 6] = ["pkl:", "formae:", "package:", "projectpackage:", "modulepath:", "repl:"];

/// The source files that have been seen so far.
pub(super) struct Sources {
    files: Vec<SourceFile>,
    known: HashMap<SourceId, Option<u16>>,
    base: Option<PathBuf>,
}

impl Sources {
    /// Files below `base` are shown relative to it.
    pub(super) fn new(base: Option<&Path>) -> Self {
        Self { files: Vec::new(), known: HashMap::new(), base: base.map(Path::to_owned) }
    }

    /// The files, once no more are added.
    pub(super) fn into_files(self) -> Vec<SourceFile> {
        self.files
    }

    /// The file that contains a span.
    pub(super) fn file(&self, span: Span) -> Option<&SourceFile> {
        self.files.get(usize::from(span.file))
    }

    /// Converts a span, if it is in a file of the forma's author.
    pub(super) fn own(&mut self, session: &mut DetailedSession<'_, '_>, code: CodeSpan) -> Option<Span> {
        let file = self.number(session, code.source)?;
        Some(Span { file, start: code.start, end: code.end })
    }

    /// The span of a member's name, if it has one in a file of the forma's author.
    pub(super) fn own_name(&mut self, session: &mut DetailedSession<'_, '_>, code: CodeSpan) -> Option<Span> {
        let (start, end) = code.name?;
        self.own(session, CodeSpan { start, end, ..code })
    }

    /// The number of a module's file in the source map, which adds it on first use; `None` for a foreign one.
    fn number(&mut self, session: &mut DetailedSession<'_, '_>, source: SourceId) -> Option<u16> {
        if let Some(known) = self.known.get(&source) {
            return *known;
        }
        let (uri, text) = session.source(source);
        let number =
            if is_foreign(&uri) { None } else { self.add_file(SourceFile::new(self.shown(&uri), text)) };
        self.known.insert(source, number);
        number
    }

    /// Adds any file, and returns its number. Files beyond the source map's limit get none, so their values have no
    /// source locations.
    pub(super) fn add_file(&mut self, file: SourceFile) -> Option<u16> {
        let number = u16::try_from(self.files.len()).ok().filter(|number| *number < u16::MAX)?;
        self.files.push(file);
        Some(number)
    }

    /// The name under which a file appears in diagnostics.
    fn shown(&self, uri: &str) -> String {
        shown_uri(self.base.as_deref(), uri)
    }

    /// The location of an error, and whether it is in the author's files. It is the innermost frame in those
    /// files, or else the innermost frame.
    pub(super) fn place_of(
        &mut self,
        session: &mut DetailedSession<'_, '_>,
        error: &pkl_core::DetailedError,
    ) -> Option<(SourceRange, bool)> {
        let places = || error.trace.iter().map(|frame| &frame.place);
        let place = places().find(|place| !is_foreign(&place.uri)).or_else(|| places().next())?;
        let file: Arc<str> = self.shown(&place.uri).into();
        if !self.files.iter().any(|known| known.name == file)
            && let Some(text) = session.source_at(&place.uri)
        {
            // The file's text is needed for the error's source excerpt.
            self.files.push(SourceFile::new(Arc::clone(&file), text));
        }
        Some((shown_place(file, place), !is_foreign(&place.uri)))
    }
}

/// A file's path as it is on disk, relative to `base` if it is below it. Other URIs are unchanged.
pub(super) fn shown_uri(base: Option<&Path>, uri: &str) -> String {
    let Some(path) = file_path(uri) else { return uri.to_owned() };
    base.and_then(|base| path.strip_prefix(base).ok()).unwrap_or(&path).display().to_string()
}

/// Converts the evaluator's location, whose end is inclusive, to a diagnostic's, whose end is exclusive.
pub(super) fn shown_place(file: Arc<str>, place: &SourcePlace) -> SourceRange {
    let (end_line, last) = place.end;
    SourceRange { file, line: place.line, column: place.column, end_line, end_column: last.saturating_add(1) }
}

/// Whether a module is built in or from a package, so that the forma's author cannot change it.
pub(super) fn is_foreign(uri: &str) -> bool {
    FOREIGN.iter().any(|scheme| uri.starts_with(scheme))
}
