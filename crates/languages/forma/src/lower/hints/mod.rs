//! Explains the mistakes in a forma, and finds those that evaluate without an error.
//!
//! Following a hint must lead to the intended result or to another error, never to a wrong value or to silence.
//! Each hint has a case in `tests/hints/`, which follows it; a test fails for a hint that has none.

mod blocks;
mod callers;
mod calls;
mod causes;
mod class_names;
mod conditions;
mod conversions;
mod cycles;
mod details;
mod empty_lists;
mod inputs;
mod literals;
mod members;
mod merged_items;
mod outputs;
mod reads;
mod scopes;
mod sensitive;
mod syntax;
mod top_level;
mod unlisted;
mod values;

pub(super) use causes::{at_cause, is_about_code};
pub(super) use details::by_detail;
pub(super) use empty_lists::DOCUMENT_MARK;
pub(super) use reads::WATCHED;
pub(crate) use scopes::conditional_names;
pub(super) use top_level::{unread_detail, unread_hint};

use super::classes::ClassRole;
use super::sources::is_foreign;
use super::{Stop, Walk};
use crate::Forma;
use formwork_core_model::{SourceFile, SourceRange, Span};
use pkl_core::{Detail, DetailedError, ErrorCode, Handle, SourceId, SourcePlace, View};
use scopes::Module;
use std::collections::{HashMap, HashSet};
use std::rc::Rc;
use std::sync::Arc;

/// The most errors that are explained. Each may cost a pass over its module's syntax.
const MAX_EXPLAINED: usize = 200;

/// The state of the explanations during one walk.
#[derive(Default)]
pub(super) struct Hints {
    /// The items of `forma { }`.
    pub(super) listed: Vec<(Handle, Span)>,
    /// The top-level members that were reported as unlisted.
    pub(super) unlisted: HashSet<Arc<str>>,
    /// The labels of the resources that are referred to, but are not listed.
    pub(super) missing: HashSet<Arc<str>>,
    /// The names of the sensitive inputs of modules, and of the parts of a malformed output.
    secret_inputs: HashSet<Arc<str>>,
    /// The places whose lines are shown without their literals.
    secret_lines: HashSet<SourceRange>,
    modules: HashMap<Arc<str>, Rc<Module>>,
    /// The explained errors by message and place, since a loop repeats them.
    explained: HashMap<(String, Arc<str>, u32, u32), DetailedError>,
    /// The places of the strings that were searched for an interpolated object.
    searched: HashSet<(u16, u32)>,
    /// The number of errors whose caller was searched for.
    searched_callers: usize,
    /// Whether the rest of the current value is skipped, because it is nested too deeply.
    is_too_deep: bool,
}

impl Walk<'_, '_, '_> {
    /// Returns the error, with a better message or hint if its cause is a known mistake.
    pub(super) fn explained(&mut self, error: &DetailedError) -> DetailedError {
        if error.code == ErrorCode::LimitExceeded {
            return error.clone();
        }
        let Some(place) = own_place(error) else {
            return error.clone();
        };
        let key = (error.message.clone(), Arc::clone(&place.uri), place.line, place.column);
        if let Some(known) = self.hints.explained.get(&key) {
            return known.clone();
        }
        if self.hints.explained.len() >= MAX_EXPLAINED {
            return error.clone();
        }
        // Each explainer returns `None` unless it recognises the mistake. The first that does wins.
        let explained = self
            .self_reference(error)
            .or_else(|| self.reserved_property(error))
            .or_else(|| self.unknown_member(error, place))
            .or_else(|| self.unknown_class(error, place))
            .or_else(|| self.misplaced_member(error, place))
            .or_else(|| self.amended_collection(error, place))
            .or_else(|| self.misused_value(error))
            .or_else(|| by_detail(error))
            .unwrap_or_else(|| error.clone());
        self.hints.explained.insert(key, explained.clone());
        explained
    }

    /// Explains the error that ends a walk.
    pub(super) fn explain_stop(&mut self, stop: Stop) -> Stop {
        match stop {
            Stop::Evaluate(error) => {
                let explained = self.explained(&error);
                self.at_caller(explained).into()
            }
            refused @ Stop::Refused(_) => refused,
        }
    }

    /// Reports the mistakes that evaluate without an error. It probes unread members, so it must run after the forma's
    /// own values are read.
    pub(super) fn check_silent_mistakes(&mut self, forma: &Forma) -> Result<(), Stop> {
        self.check_reads();
        self.check_literals();
        self.check_merged_items();
        self.check_sensitive();
        self.check_listed_references(forma);
        self.check_unlisted()?;
        self.check_output()
    }

    /// The module with its variables filled in, which is the one that the listing belongs to.
    fn filled_module(&mut self) -> Result<Handle, Stop> {
        let scope = self.session.find_property(self.contents, "scope")?;
        Ok(scope.unwrap_or_else(|| self.session.module()))
    }

    /// The value of a property, if it can be evaluated within the limits of a probe.
    fn probed(&mut self, object: Handle, name: &str) -> Option<View> {
        self.session.probe_property(object, name).and_then(|value| self.session.view(value)).ok()
    }

    /// The role of a value, if its class is one of `@formae`'s or extends one.
    fn role_of(&mut self, value: Handle) -> Option<ClassRole> {
        let class = self.session.class(value).ok()?;
        self.classes.role(self.session, class)
    }

    /// The role of the class that an error names.
    fn role_named(&mut self, name: &str) -> Option<ClassRole> {
        let class = self.session.class_named(name)?;
        self.classes.role(self.session, class)
    }

    /// The syntax of a text, which is parsed once for each `name`.
    fn parsed(&mut self, name: &Arc<str>, text: &Arc<str>) -> Rc<Module> {
        let parse = || Rc::new(Module::parse(Arc::clone(text)));
        Rc::clone(self.hints.modules.entry(Arc::clone(name)).or_insert_with(parse))
    }

    /// The syntax of a module of the evaluation.
    fn syntax_of(&mut self, source: SourceId) -> Rc<Module> {
        let (uri, text) = self.session.source(source);
        self.parsed(&uri, &text)
    }

    /// The files that the forma's values come from and that are worth parsing, each with its number and its syntax.
    fn suspect_files(&mut self, is_suspect: impl Fn(&SourceFile) -> bool) -> Vec<(u16, Rc<Module>)> {
        let files = (0..u16::MAX)
            .map_while(|number| Some((number, self.sources.file(Span { file: number, start: 0, end: 0 })?)));
        let suspects: Vec<_> =
            files.filter(|(_, file)| is_suspect(file)).map(|(number, file)| (number, file.clone())).collect();
        suspects.iter().map(|(number, file)| (*number, self.parsed(&file.name, &file.text))).collect()
    }

    /// The syntax of the module that a place is in.
    fn module_at(&mut self, place: &SourcePlace) -> Option<Rc<Module>> {
        let text = self.session.source_at(&place.uri)?;
        Some(self.parsed(&place.uri, &text))
    }

    /// Whether the forma has an input variable of this name.
    fn has_variable(&mut self, name: &str) -> bool {
        let properties = self.session.probe_property(self.contents, "properties");
        properties.is_ok_and(|properties| self.session.has_property(properties, name))
    }
}

/// The innermost place of an error in the author's files.
fn own_place(error: &DetailedError) -> Option<&SourcePlace> {
    error.trace.iter().map(|frame| &frame.place).find(|place| !is_foreign(&place.uri))
}

/// The place of the value that lacks a type. The innermost frame of such an error is the type's.
fn value_place(error: &DetailedError) -> Option<&SourcePlace> {
    let mut places = error.trace.iter().skip(1).map(|frame| &frame.place);
    places.find(|place| !is_foreign(&place.uri))
}

/// The bytes of a module that a place covers.
fn span_of(module: &Module, place: &SourcePlace) -> pkl_parser::Span {
    let (line, column) = place.end;
    pkl_parser::Span::new(module.offset(place.line, place.column), module.offset(line, column + 1))
}

/// Splits the line of a place where the place begins.
fn split_line(place: &SourcePlace) -> (&str, &str) {
    let start = place.text.char_indices().nth((place.column as usize).saturating_sub(1));
    place.text.split_at(start.map_or(place.text.len(), |(at, _)| at))
}

/// The code at a place, as far as it is on the first line.
fn code_at(place: &SourcePlace) -> String {
    split_line(place).1.chars().take(place.width as usize).collect()
}

/// Whether code is only names and dots. Such code holds no secret, so a message may repeat it.
fn is_path(code: &str) -> bool {
    let is_name = |name: &str| {
        name.starts_with(|letter: char| letter.is_alphabetic() || letter == '_')
            && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
    };
    code.split('.').all(is_name)
}

/// The error with this hint in place of Pkl's. Further lines of `hint` are notes.
fn hinted(error: &DetailedError, hint: &str) -> DetailedError {
    let mut hinted = suggesting(error, &[]);
    hinted.advice = Some(hint.to_owned());
    hinted
}

/// The error about an unknown name, with the hint that another is meant.
fn misspelt(error: &DetailedError, meant: &str) -> DetailedError {
    let mut misspelt = suggesting(error, &[meant]);
    misspelt.advice = Some(format!("did you mean `{meant}`?"));
    misspelt
}

/// The error with these lines as its notes, in place of Pkl's hint.
fn noted(error: &DetailedError, notes: &str) -> DetailedError {
    let mut noted = suggesting(error, &[]);
    noted.hint = Some(notes.to_owned());
    noted
}

/// The error with these names as the similar ones. An editor offers them, so they must be those that the hint shows.
fn suggesting(error: &DetailedError, names: &[&str]) -> DetailedError {
    let mut suggesting = error.clone();
    let (name, owner) = match error.detail() {
        Some(Detail::UnknownMember { name, owner, .. }) => (Arc::clone(name), owner.clone()),
        Some(Detail::UnknownType { name }) if !names.is_empty() => (Arc::clone(name), None),
        _ => return suggesting,
    };
    let similar = names.iter().copied().map(Arc::from).collect();
    suggesting.detail = Some(Box::new(Detail::UnknownMember { name, owner, similar }));
    suggesting
}
