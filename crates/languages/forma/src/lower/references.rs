//! Reads a `formae.Resolvable` as a reference.

use super::{Stop, Walk};
use formwork_core_model::{ErrorCode, Ref, Span};
use formwork_forma_model::references::Envelope;
use pkl_core::{DetailedError, Handle, View};
use std::sync::Arc;

impl Walk<'_, '_, '_> {
    /// Reads a reference. Returns `None`, after reporting it, if it is invalid.
    pub(super) fn reference(&mut self, value: Handle, span: Span) -> Result<Option<Ref>, Stop> {
        let json_path = self.session.find_property(value, "jsonPath")?;
        let mut optional = |value: Handle| -> Result<Option<Arc<str>>, Stop> {
            Ok(match self.session.view(value)? {
                View::String(text) => Some(text),
                _ => None,
            })
        };
        let json = json_path.map(&mut optional).transpose()?.flatten();
        let [label, type_name, stack, property, visibility] =
            ["label", "type", "stack", "property", "visibility"]
                .map(|name| self.session.property(value, name));
        let mut text = |value: Result<Handle, DetailedError>| -> Result<Option<Arc<str>>, Stop> {
            Ok(match self.session.view(value?)? {
                View::String(text) => Some(text),
                _ => None,
            })
        };
        let envelope = Envelope {
            label: text(label)?,
            type_name: text(type_name)?,
            stack: text(stack)?,
            property: text(property)?,
            json,
            is_opaque: text(visibility)?.as_deref() == Some("Opaque"),
        };
        match self.resolve_envelope(envelope) {
            Ok(reference) => Ok(Some(reference)),
            Err(message) => {
                self.report(span, ErrorCode::UnknownReference, message);
                Ok(None)
            }
        }
    }

    /// Resolves a reference. If it names no stack, uses the stack of its resource in this forma.
    pub(super) fn resolve_envelope(&mut self, mut envelope: Envelope) -> Result<Ref, String> {
        if envelope.stack.is_none()
            && envelope.is_of_resource()
            && let (Some(label), Some(type_name)) = (envelope.label.clone(), envelope.type_name.clone())
        {
            envelope.stack = Some(self.stack_of(&crate::platform::type_name(&type_name).into(), &label)?);
        }
        envelope.resolved(self.project)
    }
}
