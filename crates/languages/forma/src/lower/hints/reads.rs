//! Reports the reads of a property that give a constant or null, where the author meant a value of the resource.

use super::members::contains;
use crate::lower::Walk;
use crate::lower::classes::ClassRole;
use crate::lower::sources::is_foreign;
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use pkl_core::{ClassHandle, PropertyRead, View};

const VALUE_PROPERTY: &str = "valueProperty";

/// The members of a reference that say what it points to.
pub(in crate::lower) const WATCHED: [&str; 6] =
    [VALUE_PROPERTY, "label", "type", "stack", "property", "visibility"];

impl Walk<'_, '_, '_> {
    /// Checks the reads that the evaluation has made in the author's files.
    pub(super) fn check_reads(&mut self) {
        for read in self.session.watched_reads() {
            self.check_document_read(&read);
            let (uri, text) = self.session.source(read.code.source);
            if is_foreign(&uri) || self.is_of_schema(&read) {
                continue;
            }
            let start = read.code.start as usize;
            let end = read.code.end as usize;
            let code = text.get(start..end).unwrap_or_default();
            let is_interpolated = text.get(..start).is_some_and(|before| before.ends_with("\\("))
                && text.get(end..).is_some_and(|after| after.starts_with(')'));
            let found = match self.classes.role(self.session, read.receiver) {
                Some(role @ (ClassRole::Resource | ClassRole::Reference))
                    if &*read.name == VALUE_PROPERTY =>
                {
                    self.check_value_property(read.receiver, &role)
                }
                Some(ClassRole::Reference) => self.check_reference_member(&read, code),
                Some(ClassRole::Resource) if read.is_null && code.contains('.') => {
                    self.check_unset(&read, is_interpolated)
                }
                _ => None,
            };
            if let Some(found) = found {
                let place = self.sources.own(self.session, read.code).and_then(|span| self.place(span));
                self.push(found.at(place));
            }
        }
    }

    /// Whether a read builds a reference or is part of a resource's class, as those of a schema are.
    fn is_of_schema(&mut self, read: &PropertyRead) -> bool {
        let Some(this) = read.this else { return false };
        match self.classes.role(self.session, this) {
            Some(ClassRole::Reference) => true,
            Some(ClassRole::Resource) if &*read.name == VALUE_PROPERTY => {
                read.is_in_class && contains(&self.session.property_names(this), VALUE_PROPERTY)
            }
            Some(ClassRole::Resource) => read.is_in_class,
            _ => self.session.class_named("formae#SecretMapAccessor") == Some(this),
        }
    }

    /// The error for reading `valueProperty`, which names the property that holds a secret and is not the secret.
    fn check_value_property(&mut self, class: ClassHandle, role: &ClassRole) -> Option<Diagnostic> {
        let blank = self.session.blank(class);
        // A type may have a real property of this name.
        let value = self.session.probe_property(blank, VALUE_PROPERTY).ok();
        if value.is_some_and(|handle| self.session.identity(handle).is_some())
            || contains(&self.settable(blank), VALUE_PROPERTY)
        {
            return None;
        }
        let hint = match role {
            ClassRole::Resource => {
                let reference = self.session.probe_property(blank, "res").unwrap_or(blank);
                format!("for the secret, write `res.{}`", self.secret_of(reference))
            }
            _ => format!("for the secret, write `{}`", self.secret_of(blank)),
        };
        let message = "`valueProperty` is the name of the property that holds the secret, not the secret";
        Some(Diagnostic::error(ErrorCode::MisplacedExpression, Path::root(), message).hint(hint))
    }

    /// The warning for a read such as `.res.type`, which describes the reference and not its resource.
    fn check_reference_member(&mut self, read: &PropertyRead, code: &str) -> Option<Diagnostic> {
        let name = &*read.name;
        if !WATCHED.contains(&name) || !code.contains(".res.") {
            return None;
        }
        let blank = self.session.blank(read.receiver);
        // A provider's attribute of such a name has an underscore at its end.
        let hint = if self.session.has_property(blank, &format!("{name}_")) {
            format!("for the resource's property, write `.res.{name}_`")
        } else if matches!(name, "label" | "stack") {
            return None;
        } else {
            "for a value that the forma declares, leave out `.res`".to_owned()
        };
        let message = format!("`{name}` describes the reference, and is not a property of the resource");
        Some(Diagnostic::warning(ErrorCode::MisplacedExpression, Path::root(), message).hint(hint))
    }

    /// Warns of a property that the forma does not set, which is null even if the provider gives it a value.
    fn check_unset(&mut self, read: &PropertyRead, is_interpolated: bool) -> Option<Diagnostic> {
        let name = &*read.name;
        // One resource may copy the settings of another of its type, unset ones too.
        let is_passed_on = read.is_whole_value && read.this != Some(read.receiver);
        if !is_interpolated && !is_passed_on {
            return None;
        }
        let blank = self.session.blank(read.receiver);
        let reference = self.session.probe_property(blank, "res").ok();
        let is_referable = reference.is_some_and(|handle| contains(&self.referable(handle), name));
        let hint = match (is_referable && self.has_provider_default(read), is_interpolated) {
            (true, false) => format!("for the provider's value, write `.res.{name}`"),
            (true, true) => format!("for the provider's value, write `.res.{name}` inside `formae.embed(…)`"),
            (false, true) => "set it, or give a default with `??`".to_owned(),
            (false, false) => return None,
        };
        let message = format!("`{name}` is null here, because the forma does not set it on that resource");
        Some(Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message).hint(hint))
    }

    /// Whether the schema says that the provider chooses a value for the property that is read.
    fn has_provider_default(&mut self, read: &PropertyRead) -> bool {
        let Ok(plan) = self.classes.plan(self.session, read.receiver) else { return false };
        let field = plan.fields.iter().find(|field| field.name == read.name);
        field.is_some_and(|field| {
            matches!(self.optional(field.hint, "hasProviderDefault"), Ok(View::Bool(true)))
        })
    }
}
