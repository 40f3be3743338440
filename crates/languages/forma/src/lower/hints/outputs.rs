//! Rejects outputs that are written as in Terraform.

use crate::lower::Walk;
use crate::lower::values::ValueLocation;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Span};
use pkl_core::{Handle, Key, ObjectKind, ObjectView, View};

const SENSITIVE: &str = "sensitive";

/// The arguments of Terraform's `output` block, besides `value`.
const ARGUMENTS: [&str; 6] =
    [SENSITIVE, "description", "ephemeral", "depends_on", "dependsOn", "precondition"];

impl Walk<'_, '_, '_> {
    /// Rejects Terraform's arguments of an output, which would be published as data. It is called for `outputs`
    /// itself and for each object in it. `key` is the object's key in its parent.
    pub(in crate::lower) fn check_output_arguments(
        &mut self,
        value: Handle,
        object: &ObjectView,
        key: Option<&Key>,
        at: ValueLocation,
    ) {
        if self.role_of(value).is_some() {
            return;
        }
        let has_value = self.session.has_property(value, "value");
        let name = match key {
            Some(Key::Property(name)) if has_value => name,
            Some(Key::Entry(_)) if has_value => r#"["NAME"]"#,
            _ => "NAME",
        };
        // A class without a `value` has its own meaning for `sensitive`.
        let has_class = object.kind == ObjectKind::Typed;
        let may_hold_secret = has_value || (!has_class && object.members.len() > 1);
        if may_hold_secret && self.is_flagged_sensitive(value) {
            self.report_argument(not_hidden(name, has_class), value, object, SENSITIVE, at.span);
        } else if has_value
            && at.is_one_output()
            && let Some(argument) = output_argument(object)
        {
            let message = format!("An output is only a value, and has no `{argument}`");
            let error = Diagnostic::error(ErrorCode::UnknownKey, Path::root(), message)
                .hint(format!("write `{name} = …`, and describe it in a comment"))
                .note(format!("if the output is an object with this key, write `[\"{argument}\"] = …`"));
            self.report_argument(error, value, object, argument, at.span);
        }
    }

    fn is_flagged_sensitive(&mut self, object: Handle) -> bool {
        match self.optional(object, SENSITIVE) {
            Ok(View::Bool(flag)) => flag,
            // Terraform converts this string.
            Ok(View::String(flag)) => &*flag == "true",
            _ => false,
        }
    }

    /// Adds an error at the name of a property, or else at `span`.
    fn report_argument(
        &mut self,
        error: Diagnostic,
        value: Handle,
        object: &ObjectView,
        name: &str,
        span: Span,
    ) {
        // Another error may show any line of the object, whose members can be written elsewhere.
        self.hide_literals(span);
        for code in object.members.iter().filter_map(|member| member.place) {
            let member = self.sources.own(self.session, code).unwrap_or_default();
            self.hide_literals(member);
        }
        // Its locals and the properties that it overrides are no members, so they are masked by name.
        let definitions = self.session.definitions(value);
        self.hints.secret_inputs.extend(definitions.into_iter().map(|definition| definition.name));
        let code = self.session.code_of_property(value, name);
        let span = code.and_then(|code| self.sources.own_name(self.session, code)).unwrap_or(span);
        self.hide_literals(span);
        self.push(error.at(self.place(span)));
    }

    /// Masks the strings and numbers on the lines of a malformed output, which may have a secret that nothing marks.
    pub(in crate::lower) fn hide_literals(&mut self, span: Span) {
        let place = self.place(span);
        self.hints.secret_lines.extend(place);
    }
}

/// The error for `sensitive = true` in the output `name`.
fn not_hidden(name: &str, has_class: bool) -> Diagnostic {
    let as_data = if has_class {
        "if it is only data, convert the object with `.toMap()`"
    } else {
        r#"if it is only data, write `["sensitive"] = true`, or parse it with `useMapping = true`"#
    };
    Diagnostic::error(ErrorCode::UnknownKey, Path::root(), "`sensitive = true` does not hide an output")
        .hint(format!("write `{name} = formae.value(…).opaque`"))
        .note(format!("for a reference, write `{name} = ….opaque`"))
        .note(as_data)
}

/// The first of Terraform's arguments in an object without a class, if it has only those and `value`.
fn output_argument(object: &ObjectView) -> Option<&str> {
    if object.kind != ObjectKind::Dynamic {
        return None;
    }
    let mut first = None;
    for member in &object.members {
        match &member.key {
            Key::Property(name) if &**name == "value" => {}
            Key::Property(name) if ARGUMENTS.contains(&&**name) => first = first.or(Some(&**name)),
            _ => return None,
        }
    }
    first
}
