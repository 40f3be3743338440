//! Converts Formwork's diagnostics to findings with the editor's positions, severities and quick fixes.
//!
//! Each `place` is a source location.

use crate::documents::range;
use formwork_client::files::{self, normal};
use formwork_core_model::{Diagnostic, DiagnosticDetail, Severity, SourceRange};
use gen_lsp_types::{DiagnosticSeverity, Range};
use pkl_analysis::{Module, Span, Text};
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

/// The most errors of other files that a forma points to.
const MAX_RELATED: usize = 20;

/// A diagnostic in a file.
#[derive(Clone, PartialEq)]
pub(crate) struct Finding {
    pub(crate) path: PathBuf,
    pub(crate) range: Range,
    pub(crate) severity: DiagnosticSeverity,
    pub(crate) code: Option<String>,
    pub(crate) message: String,
    pub(crate) related: Vec<(PathBuf, Range, String)>,
    pub(crate) fixes: Vec<Arc<Fix>>,
}

/// Edits that hold only for exactly the texts that they were made for.
#[derive(PartialEq)]
pub(crate) struct Fix {
    pub(crate) title: String,
    /// Each file, with its text before and after.
    pub(crate) files: Vec<(PathBuf, String, String)>,
}

/// The texts that one forma was evaluated from.
pub(super) struct Places<'a> {
    entry: &'a Path,
    buffers: &'a BTreeMap<PathBuf, Arc<str>>,
    texts: RefCell<HashMap<PathBuf, Rc<Text>>>,
    /// Whether the project's first environment is used, because the settings name none.
    is_default_environment: bool,
}

/// The path for a file's name in a source location; `None` for a module of a package.
pub(super) fn path_named(name: &str) -> Option<PathBuf> {
    let is_uri =
        pkl_core::reader::scheme(name).is_some() && (name.contains(":/") || name.starts_with("pkl:"));
    if is_uri { None } else { std::path::absolute(name).ok().map(|path| normal(&path)) }
}

impl<'a> Places<'a> {
    pub(super) fn new(
        entry: &'a Path,
        buffers: &'a BTreeMap<PathBuf, Arc<str>>,
        is_default_environment: bool,
    ) -> Self {
        Self { entry, buffers, texts: RefCell::default(), is_default_environment }
    }

    /// The text of a file: the editor's unsaved buffer, or else its content on disk. It is read once.
    pub(super) fn text(&self, path: &Path) -> Rc<Text> {
        let read = || {
            let saved =
                || path.is_file().then(|| files::text(path).ok()).flatten().unwrap_or_default().into();
            Rc::new(Text::new(self.buffers.get(path).cloned().unwrap_or_else(saved)))
        };
        Rc::clone(self.texts.borrow_mut().entry(path.to_owned()).or_insert_with(read))
    }

    /// Parses the forma that was evaluated.
    pub(super) fn entry_module(&self) -> Rc<Module> {
        Module::parse("", self.text(self.entry).shared())
    }

    /// Converts a place to a path and the editor's range. `None` for a module of a package.
    fn locate(&self, place: &SourceRange) -> Option<(PathBuf, Range)> {
        let path = path_named(&place.file)?;
        let text = self.text(&path);
        Some((path, range(&text, span_of(&text, place))))
    }

    /// A finding at a place. Without one, it is about the forma as a whole, and is shown at the first module address in
    /// it, such as that of `amends`.
    pub(super) fn at(
        &self,
        place: Option<&SourceRange>,
        severity: DiagnosticSeverity,
        message: &str,
    ) -> Finding {
        let (path, range) = place.and_then(|place| self.locate(place)).unwrap_or_else(|| {
            let module = self.entry_module();
            let span = module.addresses().next().map(|(_, span)| span);
            (self.entry.to_owned(), range(module.text(), span.unwrap_or_default()))
        });
        Finding {
            path,
            range,
            severity,
            code: None,
            message: message.to_owned(),
            related: Vec::new(),
            fixes: Vec::new(),
        }
    }

    /// The range of the entry's property that declares the variable which a diagnostic without a place is about.
    fn variable_range(&self, diagnostic: &Diagnostic) -> Option<Range> {
        let Some(DiagnosticDetail::Variable { name, .. }) = &diagnostic.detail else { return None };
        if diagnostic.place.as_ref().is_some_and(|place| path_named(&place.file).is_some()) {
            return None;
        }
        let module = self.entry_module();
        let span = module.properties_named(name.split('.').next()?).next()?;
        Some(range(module.text(), span))
    }

    /// A finding about the forma as a whole.
    pub(super) fn at_entry(&self, severity: DiagnosticSeverity, message: &str) -> Finding {
        self.at(None, severity, message)
    }

    /// A note for a forma whose errors are all in other files, so that it does not look valid.
    pub(super) fn errors_elsewhere(&self, findings: &[Finding]) -> Option<Finding> {
        let errors = findings.iter().filter(|error| error.severity == DiagnosticSeverity::Error);
        let first = errors.clone().next()?;
        if errors.clone().any(|error| error.path == self.entry) {
            return None;
        }
        let module = self.entry_module();
        let directory = self.entry.parent()?;
        let import = module.addresses().find(|(address, _)| normal(&directory.join(address)) == first.path);
        let name = first.path.strip_prefix(directory).unwrap_or(&first.path).display();
        let message = format!("This forma fails in `{name}`: {}", first.message);
        let related =
            errors.take(MAX_RELATED).map(|error| (error.path.clone(), error.range, error.message.clone()));
        let note = self.at_entry(DiagnosticSeverity::Information, &message);
        let range = import.map_or(note.range, |(_, span)| range(module.text(), span));
        Some(Finding { range, related: related.collect(), ..note })
    }

    /// Converts a diagnostic to a finding, with its related locations and quick fixes.
    pub(super) fn finding(&self, diagnostic: &Diagnostic) -> Finding {
        let (severity, hint) = severity_and_hint(diagnostic, self.is_default_environment);
        let related = diagnostic.related.iter().filter_map(|related| {
            self.locate(&related.place).map(|(path, range)| (path, range, related.message.clone()))
        });
        let finding = self.at(diagnostic.place.as_ref(), severity, &text_of(diagnostic, hint));
        Finding {
            range: self.variable_range(diagnostic).unwrap_or(finding.range),
            code: Some(diagnostic.shown_code().to_owned()),
            related: related.collect(),
            fixes: self.corrections(diagnostic).unwrap_or_default(),
            ..finding
        }
    }

    /// The fixes for a misspelt name: one for each name that may be meant.
    fn corrections(&self, diagnostic: &Diagnostic) -> Option<Vec<Arc<Fix>>> {
        let Some(DiagnosticDetail::MisspeltName { name, meant }) = &diagnostic.detail else { return None };
        let place = diagnostic.place.as_ref()?;
        let path = path_named(&place.file)?;
        let text = self.text(&path);
        let start = text.offset_of_place(place.line, place.column) as usize;
        let end = text.offset_of_place(place.end_line, place.end_column) as usize;
        let start = start + only_word(text.as_str().get(start..end)?, name)?;
        let before = text.as_str().get(..start)?.trim_start_matches('\u{feff}');
        let after = text.as_str().get(start + name.len()..)?;
        let fix = |meant: &Arc<str>| {
            let files =
                vec![(path.clone(), format!("{before}{name}{after}"), format!("{before}{meant}{after}"))];
            Arc::new(Fix { title: format!("Change `{name}` to `{meant}`"), files })
        };
        Some(meant.iter().map(fix).collect())
    }
}

/// The bytes of a text that a place covers.
pub(crate) fn span_of(text: &Text, place: &SourceRange) -> Span {
    let start = text.offset_of_place(place.line, place.column);
    Span::new(start, text.offset_of_place(place.end_line, place.end_column).max(start))
}

/// The offset of a word in some code: at its end, as in `bucket.res.name`, or else its only occurrence.
fn only_word(code: &str, word: &str) -> Option<usize> {
    let is_part = |letter: char| letter.is_alphanumeric() || letter == '_';
    let offsets: Vec<usize> = (code.match_indices(word).map(|(offset, _)| offset))
        .filter(|offset| {
            !code[..*offset].ends_with(is_part) && !code[offset + word.len()..].starts_with(is_part)
        })
        .collect();
    offsets.last().copied().filter(|last| offsets.len() == 1 || last + word.len() == code.len())
}

/// The text that the editor shows for a diagnostic: its message, its notes and a hint.
pub(crate) fn text_of(diagnostic: &Diagnostic, hint: Option<&str>) -> String {
    let elsewhere = diagnostic.place.iter().filter(|place| path_named(&place.file).is_none());
    // The note of a limit names flags, which the editor does not have.
    let is_limit =
        matches!(diagnostic.detail, Some(DiagnosticDetail::TimeLimit | DiagnosticDetail::MemoryLimit));
    let notes: Vec<String> = if is_limit { Vec::new() } else { diagnostic.notes.clone() };
    let lines: Vec<String> =
        std::iter::once(formwork_forma::without_encoding(&diagnostic.message).into_owned())
            .chain(notes)
            .chain(elsewhere.map(|place| format!("in {place}")))
            .chain(hint.map(|hint| format!("hint: {hint}")))
            .collect();
    lines.join("\n")
}

/// The severity and the hint of a diagnostic. One that only the editor's confinement causes is downgraded.
fn severity_and_hint(
    diagnostic: &Diagnostic,
    is_default_environment: bool,
) -> (DiagnosticSeverity, Option<&str>) {
    match &diagnostic.detail {
        Some(DiagnosticDetail::UnsetEnvironmentVariable | DiagnosticDetail::RefusedEnvironmentVariable) => {
            let hint = "the editor reads only the variables in its setting `allowedVariables`, and tries a stand-in for the others";
            (DiagnosticSeverity::Hint, Some(hint))
        }
        Some(DiagnosticDetail::Refused) => {
            (DiagnosticSeverity::Hint, Some("the editor does not check this; `formwork validate` does"))
        }
        Some(DiagnosticDetail::Variable { is_given: false, .. }) => {
            let hint = if is_default_environment {
                "the editor tries a stand-in, since the first environment of `formwork.json` has no value. Unless it is secret, you can name another in the setting `environment`, or a file in `varFiles`"
            } else {
                "the editor tries a stand-in. Unless it is secret, you can name a file with its value in the setting `varFiles`"
            };
            (DiagnosticSeverity::Hint, Some(hint))
        }
        Some(DiagnosticDetail::TimeLimit | DiagnosticDetail::MemoryLimit) => (
            DiagnosticSeverity::Warning,
            Some("the editor stops after 5 seconds or 512 MiB; `formwork validate` goes on"),
        ),
        _ if diagnostic.severity == Severity::Error => {
            (DiagnosticSeverity::Error, diagnostic.hint.as_deref())
        }
        _ => (DiagnosticSeverity::Warning, diagnostic.hint.as_deref()),
    }
}
