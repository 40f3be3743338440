//! Reads the `outputs` of a forma and of its stacks.
//!
//! `@formae` does not reserve the top-level name, so a forma may use it for a helper value of its own. A mistake in
//! outputs is an error, whereas a helper value that cannot be stored is only left out.

use super::values::{Lowered, ValueLocation, object};
use super::{Stop, Walk, children};
use crate::Forma;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Path, Segment, Span};
use formwork_forma_model::wire;
use pkl_core::{Handle, Key, View};

impl Walk<'_, '_, '_> {
    /// The `outputs { }` blocks of the stacks and of the module. They may refer to resources, so those must be known.
    /// Returns whether the module has one.
    pub(super) fn outputs(&mut self, forma: &mut Forma) -> Result<bool, Stop> {
        for (index, stack) in std::mem::take(&mut self.stack_values).into_iter().enumerate() {
            let span = self.outputs_span(stack);
            let Some(outputs) = self.outputs_block(stack, span, false)? else { continue };
            forma.stacks[index].outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
            let own = &mut self.nodes.stacks[index];
            let others = super::stacks::MEMBERS.into_iter().map(|(key, _)| key);
            let others = others.filter_map(|key| Some((key, own.child(&Segment::Key(key.into()))?.clone())));
            own.children = children(others.chain([("Outputs", outputs.node)]));
        }
        let Some(outputs) = self.top_level_outputs(forma)? else { return Ok(false) };
        forma.outputs = outputs.value.members().unwrap_or_default().into_iter().collect();
        self.nodes.outputs = outputs.node;
        Ok(true)
    }

    /// The module's `outputs`. It may be a helper value if the forma reads it, or if it is correct Pkl without a
    /// reference. Then a part that cannot be stored causes a warning, and all of it is ignored.
    fn top_level_outputs(&mut self, forma: &mut Forma) -> Result<Option<Lowered>, Stop> {
        let span = self.outputs_span(self.session.module());
        let is_read = self.reads_own_outputs()?;
        let earlier = self.found.clone();
        let earlier_reported = self.reported.clone();
        let lowered = self.outputs_block(self.contents, span, is_read);
        let lowered = self.recovered(lowered, span)?.unwrap_or_else(|| Some(object(Vec::new(), span)));
        if let Some(lowered) = &lowered
            && !self.found.has_errors()
        {
            self.check_reserved_keys(lowered, span);
        }
        let errors: Vec<&Diagnostic> = self.found.errors().skip(earlier.error_count()).collect();
        let Some(first) = errors.first() else { return Ok(lowered) };
        let is_unstorable =
            |error: &&Diagnostic| matches!(error.code, ErrorCode::WrongType | ErrorCode::InvalidValue);
        let is_plain_data = errors.iter().all(is_unstorable) && !self.has_reference(span);
        if !is_read && !is_plain_data {
            return Ok(lowered);
        }
        let warning = ignored(first);
        self.found = earlier;
        self.reported = earlier_reported;
        forma.has_ignored_outputs = true;
        // An earlier error may be the only reason.
        if !self.found.has_errors() {
            self.push(warning);
        }
        Ok(Some(object(Vec::new(), Span::default())))
    }

    fn outputs_span(&mut self, owner: Handle) -> Span {
        self.own_node(owner, "outputs").map_or_else(Span::default, |node| node.span)
    }

    /// Whether some code takes a reference to a resource.
    fn has_reference(&self, span: Span) -> bool {
        let code =
            self.sources.file(span).and_then(|file| file.text.get(span.start as usize..span.end as usize));
        code.is_some_and(|code| {
            code.split(".res").skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric))
        })
    }

    /// Reports each output that would not survive being sent as JSON and read back.
    fn check_reserved_keys(&mut self, outputs: &Lowered, span: Span) {
        for (name, value) in outputs.value.members().unwrap_or_default() {
            if wire::read_value(wire::write_value(&value), self.project).is_err() {
                let message = format!("`{name}` has a key that is reserved for references and secrets");
                self.report(span, ErrorCode::WrongType, message);
            }
        }
    }

    /// The property `outputs` of `holder`, which is written at `span`; `None` if it is null or missing. `is_read` says
    /// that the forma's own code reads it.
    fn outputs_block(&mut self, holder: Handle, span: Span, is_read: bool) -> Result<Option<Lowered>, Stop> {
        let nothing = || Some(object(Vec::new(), span));
        let outputs = self.session.find_property(holder, "outputs");
        let Some(outputs) = self.evaluated(outputs, span)? else { return Ok(nothing()) };
        let Some(outputs) = outputs else { return Ok(None) };
        let has_names = match self.session.view(outputs)? {
            View::Null => return Ok(None),
            View::Map(_) => true,
            View::Object(object) => {
                object.members.iter().all(|member| !matches!(member.key, Key::Element(_)))
            }
            _ => false,
        };
        if !has_names {
            let error = Diagnostic::error(ErrorCode::WrongType, Path::root(), "Each output needs a name")
                .hint("write `outputs { name = value }`");
            self.hide_literals(span);
            self.push(error.at(self.place(span)));
            return Ok(nothing());
        }
        self.value(outputs, ValueLocation::of_outputs(span, is_read)).map(Some)
    }
}

/// The warning for a helper value that has this error. It shows no excerpt, since the secrets of an ignored value are not
/// masked.
fn ignored(error: &Diagnostic) -> Diagnostic {
    let problem = match &error.place {
        Some(place) => format!("{} ({place})", error.message),
        None => error.message.clone(),
    };
    let message = "The top-level `outputs` is ignored, because it cannot be stored";
    let correction = error.hint.as_deref().unwrap_or("correct it");
    let warning = Diagnostic::warning(ErrorCode::WrongType, Path::root(), message)
        .note(problem)
        .hint(format!("{correction}; or, if it is a helper value, mark it `local` or `hidden`"));
    if error.is_refusal() { warning.detail(DiagnosticDetail::RefusedOutputs) } else { warning }
}
