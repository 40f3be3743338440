//! Reads a `formae.Resolvable` as a reference.

use super::read::{string, view_at};
use super::{Stop, Walk};
use formwork_core_model::{ErrorCode, Ref, Span};
use formwork_forma_model::references::Envelope;
use pkl_core::Handle;

impl Walk<'_, '_, '_> {
    /// Reads a reference. Returns `None`, after reporting it, if it is invalid.
    pub(super) fn reference(&mut self, value: Handle, span: Span) -> Result<Option<Ref>, Stop> {
        let json = self.optional_text(value, "jsonPath")?;
        let mut text = |name| view_at(self.session, value, name).map(string);
        let envelope = Envelope {
            label: text("label")?,
            type_name: text("type")?,
            stack: text("stack")?,
            property: text("property")?,
            json,
            is_opaque: text("visibility")?.as_deref() == Some("Opaque"),
        };
        let resolved = self.resolve_envelope(envelope);
        Ok(resolved.map_err(|message| self.report(span, ErrorCode::UnknownReference, message)).ok())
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
