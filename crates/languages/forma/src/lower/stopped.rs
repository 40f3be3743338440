//! Reports an aborted evaluation like any other error in a forma: with a code and a source location.

use super::Invalid;
use super::hints::{at_cause, is_about_code};
use super::report::to_diagnostic;
use super::sources::{is_foreign, shown_place, shown_uri};
use super::thrown::Thrown;
use formwork_core_model::{Diagnostic, Diagnostics, SourceFile, SourceMap};
use formwork_forma_model::conceal::concealed;
use pkl_core::{Detail, DetailedError, Error, ErrorCode, SourcePlace, TraceFrame};
use std::path::Path;
use std::sync::Arc;

impl Invalid {
    /// Converts the error that aborted an evaluation, if it is in a file of the forma's author or is about
    /// one of the forma's properties. `base` is the directory that locations are shown relative to; `text`
    /// returns the source of a URI.
    pub fn stopped(
        error: &DetailedError,
        base: Option<&Path>,
        text: impl FnOnce(&str) -> Option<String>,
    ) -> Option<Self> {
        let mut found = Diagnostics::default();
        let Some(place) = error.trace.iter().map(|frame| &frame.place).find(|place| !is_foreign(&place.uri))
        else {
            // `@formae` rejects a property's type or value before any line of the forma runs.
            let thrower = &error.trace.first()?.place.uri;
            found.push(to_diagnostic(error));
            let is_about_property = matches!(Thrown::from_error(error), Some(Thrown::InvalidVariable(_)));
            return (is_about_property && thrower.ends_with("/internal/properties.pkl"))
                .then(|| Self { found, source_map: SourceMap::default() });
        };
        let file: Arc<str> = shown_uri(base, &place.uri).into();
        let mut source_map = SourceMap::default();
        source_map.files.extend(text(&place.uri).map(|text| SourceFile::new(Arc::clone(&file), text)));
        let diagnostic = to_diagnostic(error).at(Some(shown_place(file, place)));
        found.push(match source_map.files.first() {
            Some(source) => at_cause(diagnostic, source),
            None => diagnostic,
        });
        Some(Self { found, source_map: concealed(source_map) })
    }

    /// Adds the imported files that have a syntax error, which an evaluation does not keep, and shows each such error
    /// at its cause. `text` returns the source of a file by its name in a diagnostic.
    #[must_use]
    pub fn with_unparsed_files(mut self, text: impl Fn(&str) -> Option<String>) -> Self {
        let mut found = Diagnostics::default();
        let mut unparsed = SourceMap::default();
        for diagnostic in &self.found {
            let place = diagnostic
                .place
                .as_ref()
                .filter(|place| is_about_code(diagnostic) && self.source_map.file(place).is_none());
            let file =
                place.and_then(|place| Some(SourceFile::new(Arc::clone(&place.file), text(&place.file)?)));
            match file {
                Some(file) => {
                    found.push(at_cause(diagnostic.clone(), &file));
                    unparsed.files.push(file);
                }
                None => found.push(diagnostic.clone()),
            }
        }
        if !unparsed.files.is_empty() {
            self.found = found;
            self.source_map.files.extend(concealed(unparsed).files);
        }
        self
    }
}

/// The diagnostic that an evaluation gives for a syntax error in a text. An editor finds such errors
/// without evaluating.
pub fn syntax_diagnostic(text: &str, found: &pkl_parser::Diagnostic) -> Diagnostic {
    let (before, rest) = text.split_at_checked(found.span.start as usize).unwrap_or((text, ""));
    let before = before.rsplit('\n').next().unwrap_or_default().trim_start_matches('\u{feff}');
    let column = u32::try_from(before.chars().count() + 1).unwrap_or(u32::MAX);
    // A hint needs only the line's text and the column.
    let line = [before, rest.lines().next().unwrap_or_default()].concat();
    let place = SourcePlace { uri: "file:".into(), line: 1, column, width: 1, end: (1, column), text: line };
    let trace = vec![TraceFrame { place, member: String::new(), link: None }];
    let mut error =
        DetailedError::from(Error { code: ErrorCode::Syntax, message: found.to_string(), hint: None, trace });
    error.detail = found.detail.as_ref().map(|detail| Box::new(Detail::of_syntax(detail)));
    let file = SourceFile::new(String::new(), text.to_owned());
    at_cause(to_diagnostic(&error).at(Some(file.range(found.span.start, found.span.end))), &file)
}
