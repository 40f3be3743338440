//! Reads an object after a write whose response may only repeat the request.
//!
//! The older SDK returns each set as it was planned, whatever the service has made of it, so the next read would look like
//! drift. The response stays the baseline, because an immediate read may be stale. That read's value is noted as another form of it.

use crate::calls::{Planned, ProviderSession};
use crate::object::{Object, ReadForm};
use crate::schema::Type;
use crate::value::changes::alike;
use crate::value::{Value, state_json};
use formwork_model::Json;
use std::time::Duration;

/// The time for the read. It is short, because the write is not recorded until it ends.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Notes the declared sets of a written object that a read returns differently. If the read fails, nothing is noted.
pub(super) async fn note_read_forms(
    session: &ProviderSession,
    planned: &Planned,
    prior: Option<&Object>,
    object: &mut Object,
) {
    let Type::Object(types) = &session.kind.value_type else { return };
    if !planned.is_legacy || !has_set(&planned.config) {
        return;
    }
    // A session of its own, so that the read's warnings are not shown.
    let mut probe = session.clone();
    let Ok(Ok(Some(fresh))) = tokio::time::timeout(TIMEOUT, probe.read(object)).await else { return };
    for (name, _) in planned.config.members().filter(|(_, declared)| has_set(declared)) {
        let [written, read] = [&object.state, &fresh.state].map(|state| state.get(name));
        if let Some(value_type) = types.get(name).filter(|_| !alike(written, read))
            && !may_be_stale(prior, name, value_type, written, read)
        {
            tracing::debug!(
                target: "formwork::inference",
                provider_type = %session.kind.name, attribute = %name,
                "a value is not drift: the read just after the write returns it"
            );
            let [written, read] = [written, read].map(|value| state_json::encode(value, value_type));
            object.notes.read_forms.insert(name.clone(), ReadForm { written, read });
        }
    }
}

/// Whether a read may show an attribute as it was before the write. Noting that would hide a later revert by hand.
fn may_be_stale(
    prior: Option<&Object>,
    name: &str,
    value_type: &Type,
    written: &Value,
    read: &Value,
) -> bool {
    let Some(prior) = prior else { return !has_set(read) };
    let is_form_of = |form: &Json, value: &Value| {
        state_json::decode(form, value_type).is_ok_and(|decoded| alike(&decoded, value))
    };
    match prior.notes.read_forms.get(name) {
        Some(form) if is_form_of(&form.read, read) => !is_form_of(&form.written, written),
        _ => alike(prior.state.get(name), read),
    }
}

/// A state to show, with the written value of each attribute that still reads as it did just after the write.
pub(super) fn as_written(state_type: &Type, fresh: &Object, mut shown: Value) -> Value {
    if let (Type::Object(types), Value::Map(members)) = (state_type, &mut shown) {
        for (name, form) in &fresh.notes.read_forms {
            let decoded = |value| state_json::decode(value, types.get(name)?).ok();
            if let [Some(written), Some(read)] = [&form.written, &form.read].map(decoded)
                && alike(&read, fresh.state.get(name))
            {
                members.insert(name.clone(), written);
            }
        }
    }
    shown
}

fn has_set(value: &Value) -> bool {
    matches!(value, Value::Set(elements) if !elements.is_empty()) || value.children().any(has_set)
}
