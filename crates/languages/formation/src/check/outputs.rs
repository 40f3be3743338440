//! Checks the `outputs` and `metadata` sections.

use super::{Checker, Labels};
use crate::expression::Form;
use crate::item::Item;
use crate::walk::Walk;
use formwork_core_model::{Diagnostic, ErrorCode, ImmutableRule, Json, Path, Replacement, Span, TypeName};

impl Checker<'_> {
    /// Checks the name of each output, and the expressions in its value.
    pub(super) fn outputs(&mut self, section: Item<'_>, labels: &Labels) {
        let path = Path::of(["outputs"]);
        let Some(members) = section.members() else {
            return self.error(section.span(), ErrorCode::WrongType, path, "`outputs` must be an object");
        };
        for (name, item) in members {
            let path = path.key(name.to_arc());
            self.check_chosen_name("an output", &name, item, &path);
            if let Form::RefAttr(text) = Form::from_value(item.value) {
                let span = item.get("ref_attr").map_or(item.span(), Item::span);
                self.ref_attr(text, span, path, labels);
            } else {
                Walk::new(&mut self.names(labels, path.clone()), &path).value(item);
            }
        }
    }

    /// Checks that `metadata` is an object, and the expressions in it.
    pub(super) fn metadata(&mut self, section: Item<'_>, labels: &Labels) {
        let path = Path::of(["metadata"]);
        if !section.value.is_object() {
            return self.error(section.span(), ErrorCode::WrongType, path, "`metadata` must be an object");
        }
        Walk::new(&mut self.names(labels, path.clone()), &path).properties(section);
    }

    /// Checks `Logical.attribute`, split at the first dot.
    fn ref_attr(&mut self, text: &str, span: Span, path: Path, labels: &Labels) {
        let parts =
            text.split_once('.').filter(|(name, attribute)| !name.is_empty() && !attribute.is_empty());
        let Some((name, attribute)) = parts else {
            let message = format!("ref_attr '{text}' must be in the form '<ResourceName>.<attribute>'");
            return self.error(span, ErrorCode::InvalidExpression, path, message);
        };
        let Some(declaration) = labels.get(name) else {
            let message = format!("Referenced resource '{name}' does not exist in template");
            let mut diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path, message);
            diagnostic.hint = self.suggest.hint(name, labels.keys().map(String::as_str));
            return self.report.push(span, diagnostic);
        };
        if let Some(diagnostic) = self.attribute_problem(name, declaration, attribute, path) {
            self.report.push(span, diagnostic);
        }
    }

    /// The error in using an attribute of a resource as an output, if any. The type is checked elsewhere.
    fn attribute_problem(
        &mut self,
        name: &str,
        declaration: &Json,
        attribute: &str,
        path: Path,
    ) -> Option<Diagnostic> {
        let type_name = TypeName::from(declaration.get("type")?.as_str()?);
        let info = self.types.get(&type_name)?;
        let capabilities = info.rules.capabilities();
        let is = |known: &std::sync::Arc<str>| **known == *attribute;
        let write_only = info.schema.property(attribute).is_some_and(|property| property.hint.write_only);
        // Any attribute of such a type can be an output, so its secret ones must be excluded here.
        let is_open = super::properties::returns_all_values(&*info.rules);
        let is_opaque = is_open && info.visibility_of(attribute) == formwork_core_model::Visibility::Opaque;
        if write_only || is_opaque || capabilities.credential_outputs.iter().any(is) {
            let message = format!(
                "Attribute '{attribute}' of resource '{name}' is a credential and cannot be a formation output \
                 — everyone who can read the formation could read it; read it from its own route, which has its \
                 own permission"
            );
            return Some(Diagnostic::error(ErrorCode::ExposedCredential, path, message));
        }
        let all = is_open.then(|| super::properties::attributes(&*info.rules));
        let outputs = all.as_ref().unwrap_or(&capabilities.outputs);
        // A custom type does not declare its outputs: its handler's answers define them.
        let answers_decide = outputs.is_empty()
            && capabilities.credential_outputs.is_empty()
            && capabilities.replacement == Replacement::Discovered
            && !matches!(capabilities.on_immutable, ImmutableRule::Refuse { .. });
        if answers_decide || outputs.iter().any(is) {
            return None;
        }
        let title = info.rules.title();
        let message = format!("Resource '{name}' ({title}) has no output '{attribute}'");
        let mut diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path, message);
        diagnostic.hint = self.suggest.hint(attribute, outputs.iter().map(|output| &**output));
        let list = outputs.join(", ");
        Some(diagnostic.note(if list.is_empty() {
            format!("{title} has no outputs; {{ \"ref\": \"{name}\" }} is its id")
        } else {
            format!("outputs: {list}")
        }))
    }
}
