//! Finds the call of a module or class that has left out an input, or has given it a wrong value.
//!
//! Pkl checks an input only when the module reads it, so the error's own places are all inside the module.

use super::{MAX_EXPLAINED, code_at, own_place};
use crate::lower::Walk;
use crate::lower::sources::is_foreign;
use formwork_core_model::SourceFile;
use pkl_core::{CodeSpan, Detail, DetailedError, Handle, SourcePlace, TraceFrame};
use pkl_parser::ast::ExprKind;

impl Walk<'_, '_, '_> {
    /// The code that causes an error about an input: the body that lacks it, or its wrong value.
    pub(in crate::lower) fn caller(&mut self, error: &DetailedError) -> Option<CodeSpan> {
        let names = input_names(error);
        if names.is_empty() || self.hints.searched_callers >= MAX_EXPLAINED {
            return None;
        }
        self.hints.searched_callers += 1;
        let mut calls = Vec::new();
        for object in self.session.distinct_objects() {
            if let Some(code) = names.iter().find_map(|name| self.failing_input(object, name, error)) {
                calls.push((self.is_in_use(object), code));
            }
        }
        // A template, which other calls amend, may lack an input for good reason. A wrong value also fails in the newer
        // objects that it is passed on to.
        let is_missing = matches!(error.detail(), Some(Detail::UndefinedProperty { .. }));
        if !is_missing {
            calls.reverse();
        }
        calls
            .into_iter()
            .max_by_key(|(is_in_use, _)| *is_in_use)
            .map(|(_, code)| code)
            .or_else(|| self.empty_call(error))
    }

    /// The forma's call without any input of the module or class that lacks one. It leaves no object to find.
    fn empty_call(&mut self, error: &DetailedError) -> Option<CodeSpan> {
        let Detail::UndefinedProperty { .. } = error.detail()? else { return None };
        // The member is `module#input` or `module#Class.input`.
        let owner = error.trace.first()?.member.rsplit(['.', '#']).nth(1)?;
        let source = self.session.code_of_property(self.session.module(), "forma")?.source;
        let module = self.syntax_of(source);
        let ast = &module.ast;
        ast.exprs().iter().find_map(|expr| {
            let (called, body) = match expr.kind {
                ExprKind::New { ty, body } => (ast[ty?].span, body),
                ExprKind::Amend { receiver, body } => (ast[receiver].span, body),
                _ => return None,
            };
            let name = called.text(&module.text).trim_matches(['(', ')']).rsplit('.').next()?;
            let code = CodeSpan { source, start: expr.span.start, end: expr.span.end, name: None };
            (name == owner && ast[ast[body].members].is_empty()).then_some(code)
        })
    }

    /// The error with its caller as the innermost place, which is the only one that an aborted evaluation shows.
    pub(super) fn at_caller(&mut self, mut error: DetailedError) -> DetailedError {
        let Some(code) = self.caller(&error) else { return error };
        let (uri, text) = self.session.source(code.source);
        let file = SourceFile::new(String::new(), text);
        let (line, column) = file.line_column(code.start);
        let (end_line, end_column) = file.line_column(code.end);
        let place = SourcePlace {
            uri,
            line,
            column,
            width: code.end - code.start,
            end: (end_line, end_column.saturating_sub(1)),
            text: file.line(line).to_owned(),
        };
        error.trace.insert(0, TraceFrame { place, member: String::new(), link: None });
        error
    }

    /// The code to correct, if reading this property of the object fails with this very error.
    fn failing_input(&mut self, object: Handle, name: &str, error: &DetailedError) -> Option<CodeSpan> {
        if !self.session.has_property(object, name)
            || self.session.is_module(object)
            || self.role_of(object).is_some()
        {
            return None;
        }
        let body = self.session.body_of(object)?;
        if is_foreign(&self.session.source(body.source).0) {
            return None;
        }
        let own = self.session.probe_property(object, name).err()?;
        if own.detail != error.detail || own.place() != error.place() {
            return None;
        }
        let value = self.session.code_of_property(object, name);
        if matches!(error.detail(), Some(Detail::UndefinedProperty { .. })) {
            // An object that sets it only passes on the input that another one lacks.
            return value.is_none().then_some(body);
        }
        value.filter(|value| value.source == body.source && (body.start..body.end).contains(&value.start))
    }

    /// Whether the program has read an object, such as a list of resources, from this one.
    fn is_in_use(&mut self, object: Handle) -> bool {
        let definitions = self.session.definitions(object);
        definitions
            .iter()
            .filter_map(|definition| definition.value)
            .any(|value| self.session.identity(value).is_some())
    }
}

/// The names of the inputs that an error may be about.
fn input_names(error: &DetailedError) -> Vec<String> {
    let is_own =
        error.place().is_some_and(|place| own_place(error) == Some(place) || &*place.uri == "pkl:base");
    match error.detail().filter(|_| is_own) {
        Some(Detail::UndefinedProperty { name }) => vec![name.to_string()],
        // A type is checked in its property, unless it is an alias. Then the trace has only the read.
        Some(Detail::WrongType { .. } | Detail::ViolatedConstraint { .. }) => {
            let paths =
                error.trace.iter().take(3).flat_map(|frame| [frame.member.clone(), code_at(&frame.place)]);
            paths.filter_map(|path| path.rsplit(['.', '#']).next().map(str::to_owned)).collect()
        }
        _ => Vec::new(),
    }
}
