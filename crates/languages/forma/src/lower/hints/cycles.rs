//! Explains a property that refers to itself, usually because it hides an outer name that its author meant.

use super::scopes::{Binding, Holder, Kind, Module, Reach, Variable};
use super::top_level::DECLARING;
use super::{code_at, hinted, is_path, span_of};
use crate::lower::Walk;
use crate::lower::sources::is_foreign;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_core::{DetailedError, Error, TraceFrame};
use pkl_parser::ast::Name;
use std::rc::Rc;
use std::sync::Arc;

/// A trace with this many frames is of a recursion without end. A cycle is found when it first repeats.
const RECURSION_FRAMES: usize = 100;

/// The most names of one expression that are looked up.
const MAX_NAMES: usize = 32;

/// The most uses of one name in a module that are looked up.
const MAX_USES: usize = 200;

/// The most strings that are searched for an interpolated object.
const MAX_STRINGS: usize = 32;

/// The maximum nesting depth of a value.
const MAX_DEPTH: usize = 200;

/// A name in code that means a property.
struct PropertyUse {
    module: Rc<Module>,
    name: Name,
    property: Binding,
    /// The nearest declaration that the property hides.
    hidden: Option<Binding>,
}

impl PropertyUse {
    /// Resolves a name; `None` unless it means a property.
    fn from_name(module: &Rc<Module>, name: Name) -> Option<Self> {
        let mut bindings = module.bindings(module.name(name), name.span.start).into_iter();
        let property = bindings.next().filter(|binding| matches!(binding.kind, Kind::Property { .. }))?;
        let hidden = bindings.find(|binding| !binding.span.contains(name.span.start));
        Some(Self { module: Rc::clone(module), name, property, hidden })
    }

    /// A name within a span that is inside the property which it means. One that hides another is preferred.
    fn of_itself(module: &Rc<Module>, span: pkl_parser::Span) -> Option<Self> {
        let uses = module.names_in(span).take(MAX_NAMES).filter_map(|name| Self::from_name(module, name));
        uses.filter(Self::is_of_itself).min_by_key(|name_use| name_use.hidden.is_none())
    }

    /// Whether the name occurs inside the definition of the property that it means.
    fn is_of_itself(&self) -> bool {
        self.property.span.contains(self.name.span.start)
    }

    /// Whether the property is declared in an object's body, and not in a module, a class or an amendment.
    fn is_in_body(&self) -> bool {
        matches!(self.property.kind, Kind::Property { holder: Holder::Body, .. })
    }

    fn text(&self) -> &str {
        self.module.name(self.name)
    }

    /// The lines on which other properties read this one by its bare name. They evaluate, but their author most likely
    /// meant the hidden declaration too.
    fn other_lines(&self) -> Vec<usize> {
        let module = &self.module;
        let names = module.names_in(pkl_parser::Span::new(0, u32::MAX));
        let others = names.filter(|name| {
            module.name(*name) == self.text() && !self.property.span.contains(name.span.start)
        });
        let uses = others.take(MAX_USES).filter_map(|name| Self::from_name(module, name));
        let same = uses.filter(|other| other.property.at == self.property.at && other.name != self.name);
        let mut lines: Vec<usize> = same.map(|other| module.line(other.name.span.start)).collect();
        lines.sort_unstable();
        lines.dedup();
        lines
    }

    /// The way out for a name that other properties read too. `outer.` is not offered: in a nested block it would mean
    /// this property again, without an error.
    fn fix_for_shared_name(&self, hidden: Binding, lines: &[usize]) -> String {
        let name = self.text();
        let numbers: Vec<String> = lines.iter().map(ToString::to_string).collect();
        let places =
            format!("here and on line{} {}", if lines.len() == 1 { "" } else { "s" }, numbers.join(", "));
        let edit = match hidden.kind {
            Kind::Property { reach: Reach::Module, .. } => format!("write `module.{name}` {places}"),
            Kind::Property { reach: Reach::Outer | Reach::Alias, .. } => {
                format!("declare `local copy = {name}` beside the outer one, and write `copy` {places}")
            }
            _ => format!("{}; use the new name {places}", self.edit(hidden)),
        };
        format!(
            "{edit}\neach bare `{name}` in this object means its own `{name}`, and gives another value without an error"
        )
    }

    /// The edit that makes the name mean the hidden declaration, and a note that locates that one.
    fn suggested_fix(&self, hidden: Binding) -> String {
        let lines = if self.is_of_itself() { self.other_lines() } else { Vec::new() };
        let edit =
            if lines.is_empty() { self.edit(hidden) } else { self.fix_for_shared_name(hidden, &lines) };
        format!("{edit}\nthe outer `{}` is on line {}", self.text(), self.module.line(hidden.at))
    }

    /// Says how to reach the hidden declaration: by renaming it, or by a qualifier.
    fn edit(&self, hidden: Binding) -> String {
        let name = self.text();
        match hidden.kind {
            Kind::Import => format!("import the module `{name}` under another name, with `as`"),
            Kind::Variable(Variable::Loop) => format!("rename the loop's variable `{name}`"),
            Kind::Variable(Variable::Let) => format!("rename the `let` variable `{name}`"),
            Kind::Variable(_) => format!("rename the parameter `{name}`"),
            Kind::Property { reach, .. } => match reach {
                Reach::Local => format!("rename the outer `{name}`"),
                Reach::NotConst => format!("rename the outer `{name}`, and mark it `const`"),
                // Formwork reads these by their names.
                Reach::Module if DECLARING.contains(&name) => format!("write `module.{name}`"),
                Reach::Module => format!("rename the outer `{name}`, or write `module.{name}`"),
                Reach::Outer => format!("rename the outer `{name}`, or write `outer.{name}`"),
                Reach::Alias => {
                    format!("declare `local copy = {name}` beside the outer one, and write `copy`")
                }
            },
        }
    }
}

/// A frame of a trace in the author's files.
struct Step<'e> {
    frame: &'e TraceFrame,
    offset: u32,
    /// The property that the frame's expression begins with.
    begins_with: Option<PropertyUse>,
}

impl Step<'_> {
    /// Whether the expression begins with a property that `other` is part of.
    fn reads(&self, other: &Self) -> bool {
        self.frame.place.uri == other.frame.place.uri
            && self.begins_with.as_ref().is_some_and(|name_use| name_use.property.span.contains(other.offset))
    }

    /// Whether the expression begins with a property that hides an outer declaration.
    fn hides(&self) -> bool {
        self.begins_with.as_ref().is_some_and(|name_use| name_use.hidden.is_some())
    }
}

impl Walk<'_, '_, '_> {
    /// Explains an error that a property causes by referring to itself.
    pub(super) fn self_reference(&mut self, error: &DetailedError) -> Option<DetailedError> {
        use pkl_core::ErrorCode::{
            InvalidOperands, OutOfRange, TypeMismatch, UnknownKey, UnknownMethod, UnknownProperty,
        };
        let mut own = error.trace.iter().filter(|frame| !is_foreign(&frame.place.uri));
        match error.code {
            pkl_core::ErrorCode::StackOverflow if error.trace.len() < RECURSION_FRAMES => {
                let steps: Vec<Step<'_>> = own.filter_map(|frame| self.step(frame)).collect();
                self.cycle(&steps)
            }
            pkl_core::ErrorCode::StackOverflow => {
                let frame = own.next()?;
                let module = self.module_at(&frame.place)?;
                let found = PropertyUse::of_itself(&module, span_of(&module, &frame.place))?;
                found.hidden.map(|_| self.refers_to_itself(&found, found.text(), None, frame))
            }
            // An object that is read in place of the outer value fails in any of these ways.
            TypeMismatch | UnknownKey | UnknownProperty | UnknownMethod | InvalidOperands | OutOfRange => {
                let mut steps = own.take(2).filter_map(|frame| self.step(frame));
                let step = steps.find(|step| step.hides() && step.reads(step))?;
                let found = step.begins_with.as_ref()?;
                let mut explained = self.refers_to_itself(found, found.text(), None, step.frame);
                explained.message.extend(["\n", error.message.lines().next().unwrap_or_default()]);
                Some(explained)
            }
            _ => None,
        }
    }

    /// Locates a frame in its module, and resolves the name that its expression begins with.
    fn step<'e>(&mut self, frame: &'e TraceFrame) -> Option<Step<'e>> {
        let module = self.module_at(&frame.place)?;
        let offset = module.offset(frame.place.line, frame.place.column);
        let name = module.names_in(pkl_parser::Span::new(offset, offset.saturating_add(1))).next();
        Some(Step { frame, offset, begins_with: name.and_then(|name| PropertyUse::from_name(&module, name)) })
    }

    /// Finds the cycle in a trace: it runs from a read to the frame of the property that is read.
    fn cycle(&mut self, steps: &[Step<'_>]) -> Option<DetailedError> {
        let cycle = steps.iter().enumerate().find_map(|(first, step)| {
            let length = steps[first..].iter().position(|other| step.reads(other))?;
            steps.get(first..=first + length)
        })?;
        // Blame a name that hides an outer one, if the cycle has such a name.
        let hiding =
            cycle.iter().position(|step| step.hides() && cycle.iter().any(|other| step.reads(other)));
        let index = hiding.unwrap_or(0);
        let step = &cycle[index];
        let next = &cycle[(index + cycle.len() - 1) % cycle.len()];
        let found = step.begins_with.as_ref()?;
        let path = |step: &Step<'_>| Some(code_at(&step.frame.place)).filter(|code| is_path(code));
        let written = if hiding.is_none() { path(step) } else { None };
        let shown = written.unwrap_or_else(|| found.text().to_owned());
        let through = if cycle.len() > 1 { path(next) } else { None };
        Some(self.refers_to_itself(found, &shown, through.as_deref(), step.frame))
    }

    /// Builds the error that `shown` refers to itself, directly or `through` another property, located at a frame.
    fn refers_to_itself(
        &mut self,
        found: &PropertyUse,
        shown: &str,
        through: Option<&str>,
        at: &TraceFrame,
    ) -> DetailedError {
        let (message, hint) = self.wording(found, shown, through);
        let error =
            Error { code: pkl_core::ErrorCode::StackOverflow, message, hint: None, trace: vec![at.clone()] };
        hinted(&error.into(), &hint)
    }

    /// The message, and the hint with its notes.
    fn wording(&mut self, found: &PropertyUse, shown: &str, through: Option<&str>) -> (String, String) {
        let name = found.text();
        let is_amendment = matches!(found.property.kind, Kind::Property { holder: Holder::Amendment, .. });
        let hint = match found.hidden {
            Some(hidden) => found.suggested_fix(hidden),
            None if through.is_some() || shown != name => {
                "give one of them a value that does not depend on the other".to_owned()
            }
            None if is_amendment => format!("for the value that it amends, write `super.{name}`"),
            None if found.is_in_body() && self.has_variable(name) => {
                format!("for the input variable, write `properties.{name}`")
            }
            None => format!(
                "give it another value\nan inherited one needs `super.`, `outer.` or `module.` before `{name}`"
            ),
        };
        let through = through.map_or_default(|other| format!(", through `{other}`"));
        (format!("`{shown}` refers to itself here{through}"), hint)
    }

    /// Reports an object within a span that contains itself in place of an outer value, and returns whether there is
    /// one. A function of `@formae` that walks it overflows so deeply that no frame is the author's.
    pub(in crate::lower) fn report_endless_object(&mut self, error: &DetailedError, span: Span) -> bool {
        error.code == pkl_core::ErrorCode::StackOverflow
            && super::own_place(error).is_none()
            && self.report_self_reference(span, |found| found.hidden.is_some())
    }

    /// Reports a name within a span that refers to itself, if it is `wanted`. Returns whether there is one.
    fn report_self_reference(&mut self, span: Span, wanted: fn(&PropertyUse) -> bool) -> bool {
        if span == Span::default() {
            return false;
        }
        let Some(file) = self.sources.file(span) else { return false };
        let name = Arc::clone(&file.name);
        let text = Arc::clone(&file.text);
        let module = self.parsed(&name, &text);
        let Some(found) =
            PropertyUse::of_itself(&module, pkl_parser::Span::new(span.start, span.end)).filter(wanted)
        else {
            return false;
        };
        let (message, hint) = self.wording(&found, found.text(), None);
        let place = self.place(Span { start: found.name.span.start, end: found.name.span.end, ..span });
        let mut lines = hint.lines();
        let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message).at(place);
        let error = error.hint(lines.next().unwrap_or_default());
        self.push(lines.fold(error, Diagnostic::note));
        true
    }

    /// Whether a value must be skipped, because it or an earlier part of the same property is nested too deeply. A
    /// value that contains itself twice would otherwise be walked 2^200 times.
    pub(in crate::lower) fn is_too_deep(&mut self, span: Span, depth: usize) -> bool {
        if depth <= 1 {
            self.hints.is_too_deep = false;
        } else if depth > MAX_DEPTH && !self.hints.is_too_deep {
            self.hints.is_too_deep = true;
            if !self.report_self_reference(span, |_| true) {
                let message = format!("A value is nested more than {MAX_DEPTH} levels deep");
                self.report(span, ErrorCode::InputTooLarge, message);
            }
        }
        self.hints.is_too_deep
    }

    /// Reports a string into which Pkl has printed the object that contains it, or a whole resource.
    pub(in crate::lower) fn check_interpolated(&mut self, text: &str, span: Span) {
        // Pkl prints `?` for a member that is still being evaluated.
        let is_unfinished = text.contains('?') && (text.contains(" = ?") || text.contains("{ ?"));
        let has_resource = text.contains("; managed = true");
        if !(is_unfinished || has_resource)
            || !text.contains("new ")
            || self.hints.searched.len() >= MAX_STRINGS
            || !self.hints.searched.insert((span.file, span.start))
        {
            return;
        }
        if !(is_unfinished && self.report_self_reference(span, |_| true)) && has_resource {
            let message = "A whole resource is printed into this string";
            let warning = Diagnostic::warning(ErrorCode::MisplacedExpression, Path::root(), message);
            let hint = r#"name one property, as in `formae.embed("\(NAME.res.PROPERTY)")`"#;
            self.push(warning.at(self.place(span)).hint(hint));
        }
    }
}
