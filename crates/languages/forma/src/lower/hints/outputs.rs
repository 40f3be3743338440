//! Tells outputs from a helper value of that name, and rejects those that are written as in Terraform.

use super::scopes::{Holder, Kind, Module};
use crate::lower::{Stop, Walk};
use formwork_core_model::{Diagnostic, DiagnosticCode, Path, Span};
use pkl_core::{Handle, Key, Members, View};
use pkl_parser::ast::ExprKind;
use std::sync::Arc;

const OUTPUTS: &str = "outputs";

/// The levels of an output that are searched. A wrong value may contain itself.
const MAX_DEPTH: usize = 4;

/// The arguments of Terraform's `output` block, besides `value`.
const ARGUMENTS: [&str; 6] =
    ["sensitive", "description", "ephemeral", "depends_on", "dependsOn", "precondition"];

impl Walk<'_, '_, '_> {
    /// Whether the forma's own code reads the top-level `outputs`. Call it before the walk reads that.
    pub(in crate::lower) fn reads_own_outputs(&mut self) -> Result<bool, Stop> {
        let module = self.filled_module()?;
        let definitions = self.session.definitions(module);
        let Some(outputs) = definitions.iter().find(|definition| &*definition.name == OUTPUTS) else {
            return Ok(false);
        };
        if outputs.value.is_some() {
            return Ok(true);
        }
        // The code that reads it may run only with other variables.
        let (uri, text) = self.session.source(outputs.code.source);
        let own = pkl_parser::Span::new(outputs.code.start, outputs.code.end);
        Ok(mentions_outputs(&self.parsed(&uri, &text), own))
    }

    /// Rejects Terraform's arguments of an output, which would be published as data. In a helper value, only
    /// `sensitive = true` beside a `value` counts.
    pub(in crate::lower) fn check_output_arguments(&mut self, outputs: Handle, span: Span, is_helper: bool) {
        let Ok(View::Object(block)) = self.session.view(outputs) else { return };
        if !is_helper && block.members.len() > 1 && self.is_flagged_sensitive(outputs) {
            self.report_sensitive(outputs, "NAME", span);
        }
        for member in &block.members {
            let Ok(output) = self.session.probe_member(member) else { continue };
            if self.role_of(output).is_some() {
                continue;
            }
            let has_value = self.session.has_property(output, "value");
            let name = if let Key::Property(name) = &member.key { &**name } else { r#"["NAME"]"# };
            if has_value && self.is_flagged_sensitive(output) {
                self.report_sensitive(output, name, span);
                continue;
            }
            if is_helper {
                continue;
            }
            self.check_nested_flags(output, span, MAX_DEPTH);
            if has_value && let Some(argument) = self.output_argument(output) {
                let message = format!("An output is only a value, and has no `{argument}`");
                let error = Diagnostic::error(DiagnosticCode::UnknownKey, Path::root(), message)
                    .hint(format!("write `{name} = …`, and describe it in a comment"))
                    .note(format!("if the output is an object with this key, write `[\"{argument}\"] = …`"));
                self.report_argument(error, output, &argument, span);
            }
        }
    }

    /// Rejects `sensitive = true` in a value and in its parts. An object of a class means something else by that name.
    fn check_nested_flags(&mut self, value: Handle, span: Span, depth: usize) {
        if depth == 0 {
            return;
        }
        let parts: Vec<Handle> = match self.session.view(value) {
            Ok(View::Items(items)) => items,
            Ok(View::Map(entries)) => entries.into_iter().map(|(_, part)| part).collect(),
            Ok(View::Object(object)) if object.kind != Members::Properties => {
                if object.members.len() > 1 && self.is_flagged_sensitive(value) {
                    self.report_sensitive(value, "NAME", span);
                }
                object.members.iter().filter_map(|member| self.session.probe_member(member).ok()).collect()
            }
            _ => return,
        };
        for part in parts {
            self.check_nested_flags(part, span, depth - 1);
        }
    }

    fn is_flagged_sensitive(&mut self, object: Handle) -> bool {
        matches!(self.optional(object, "sensitive"), Ok(View::Bool(true)))
    }

    /// The first of Terraform's arguments in an object without a class, if it has only those and `value`.
    fn output_argument(&mut self, output: Handle) -> Option<Arc<str>> {
        let Ok(View::Object(object)) = self.session.view(output) else { return None };
        if object.kind != Members::Any {
            return None;
        }
        let mut arguments = Vec::new();
        for member in &object.members {
            match &member.key {
                Key::Property(name) if &**name == "value" => {}
                Key::Property(name) if ARGUMENTS.contains(&&**name) => arguments.push(Arc::clone(name)),
                _ => return None,
            }
        }
        arguments.into_iter().next()
    }

    fn report_sensitive(&mut self, object: Handle, name: &str, span: Span) {
        // The secret may be written on the line that is shown.
        let definitions = self.session.definitions(object);
        self.hints.secret_inputs.extend(definitions.into_iter().map(|definition| definition.name));
        let message = "`sensitive = true` does not hide an output";
        let error = Diagnostic::error(DiagnosticCode::UnknownKey, Path::root(), message)
            .hint(format!("write `{name} = formae.value(…).opaque`"))
            .note(format!("for a reference, write `{name} = ….opaque`"))
            .note(
                r#"if it is only data, write `["sensitive"] = true`, or parse it with `useMapping = true`"#,
            );
        self.report_argument(error, object, "sensitive", span);
    }

    /// Adds an error at the name of a property, or else at `span`.
    fn report_argument(&mut self, error: Diagnostic, object: Handle, name: &str, span: Span) {
        let code = self.session.code_of_property(object, name);
        let span = code.and_then(|code| self.sources.own_name(self.session, code)).unwrap_or(span);
        self.push(error.at(self.place(span)));
    }
}

/// Whether a module names its top-level `outputs` outside of that property's `own` code.
fn mentions_outputs(module: &Module, own: pkl_parser::Span) -> bool {
    let mut outside = module.ast.exprs().iter().filter(|expr| !own.contains(expr.span.start));
    outside.any(|expr| match expr.kind {
        ExprKind::Name(name) if module.name(name) == OUTPUTS => {
            let bindings = module.bindings(OUTPUTS, name.span.start);
            bindings
                .first()
                .is_some_and(|binding| matches!(binding.kind, Kind::Property { holder: Holder::Module, .. }))
        }
        ExprKind::Member { receiver, name, .. } => {
            module.name(name) == OUTPUTS && matches!(module.ast[receiver].kind, ExprKind::Module)
        }
        _ => false,
    })
}
