//! The rules for a call whose outcome is unknown: it may or may not have had an effect.
//!
//! A call can take effect until its `not_after` plus the type's settle time. A `Resolve`
//! step deals with an intent that an earlier operation left open.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::step_properties::{comparable_part, digest_part};
use crate::{ListParameters, LookupCall, SecretFill, SecretPiece, call, decision};
use formwork_core_model::{
    Action, ErrorCode, Failure, InputLeaf, IntentKind, Lookup, LookupRule, OpenIntent, OperationErrorCode,
    Path, Schema, Segment, Step, StepId, Stored, Timestamp, same,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The text between the label and the cause in the message of an unknown create. Released rows store the cause only in
/// this form, so the text must not change.
const NOT_KNOWN: &str = " was created is not known: ";

/// Whether a step continues a call that an earlier operation left open.
pub(crate) fn resumes_earlier(progress: &Progress, step: &Step) -> bool {
    step.action == Action::Resolve && progress.row_for(&step.row).is_some_and(|row| row.intent.is_some())
}

/// Builds the lookup of the object that a call may have created or renamed.
pub(crate) fn lookup_call(
    progress: &Progress,
    now: Timestamp,
    key: TrackKey,
    intent: &OpenIntent,
) -> LookupCall {
    // A create on a row with an object is planned, and guarded, only if that object is gone.
    let creates = progress.step(key.step).is_some_and(|step| step.action == Action::Create);
    let current = if creates { progress.row_of(key.step).and_then(|row| row.current.as_ref()) } else { None };
    LookupCall {
        step: key.step,
        row: progress.row_of(key.step).map_or_else(|| "".into(), |row| row.id.clone()),
        type_name: intent.type_name.clone(),
        target: intent.target.clone(),
        lookup: match (&intent.native_id, progress.called_capabilities(key)) {
            // A renamed object is found as a new one would be.
            (_, Some(capabilities)) if intent.kind == IntentKind::Update => {
                call::lookup(IntentKind::Create, capabilities, &intent.sent)
            }
            (Some(named), _) => Lookup::ByNativeId(named.clone()),
            (None, _) => intent.lookup.clone(),
        },
        list_parameters: list_parameters(progress, intent),
        sent: intent.sent.clone(),
        schema: progress.pinned(&intent.type_name).map(|pinned| Arc::clone(&pinned.schema)),
        gone: current.map(|object| object.native_id.clone()),
        deadline: now.plus(progress.timeout_millis(key)),
    }
}

/// The values that identify the parent of the object to look up.
fn list_parameters(progress: &Progress, intent: &OpenIntent) -> ListParameters {
    let pinned = progress.pinned(&intent.type_name);
    let mut known = BTreeMap::new();
    for name in pinned.into_iter().flat_map(|pinned| &pinned.list_parameters) {
        // A name with dots is tried as one key first, and then as a path.
        let mut path = Path::of([&**name]);
        if comparable_part(&intent.sent, &path).is_none() {
            path = name.split('.').map(|key| Segment::Key(key.into())).collect();
        }
        match comparable_part(&intent.sent, &path) {
            Some(value) if !value.is_null() && digest_part(&intent.sent, &path).is_none() => {
                known.insert(name.to_string(), value);
            }
            _ => return ListParameters::Missing(Arc::clone(name)),
        }
    }
    ListParameters::Known(known)
}

/// The time until which an earlier, unanswered delete call could still remove a new object with the same
/// id. `None` if that cannot happen, because that time has passed, ids are not reused, or the provider
/// knows the call's token.
pub(crate) fn delete_may_land_until(progress: &Progress, now: Timestamp, key: TrackKey) -> Option<Timestamp> {
    let track = progress.facts.track(key)?;
    let capabilities = progress.called_capabilities(key)?;
    let ids_return = matches!(capabilities.lookup, LookupRule::ByNativeId(_) | LookupRule::None);
    let until = track.may_land_until.plus(capabilities.settle_millis);
    let unanswered = track.may_land_until > Timestamp::default();
    (ids_return && unanswered && until > now).then_some(until)
}

/// The failure of a create whose outcome stays unknown. `failure` is the cause.
pub(crate) fn unknown_create(progress: &Progress, key: TrackKey, step: &Step, failure: Failure) -> Failure {
    let message = format!("Whether `{}`{NOT_KNOWN}{}", step.label, failure.message);
    // A provider's own code is more informative than `OUTCOME_UNKNOWN`.
    let code =
        if is_generic(&failure.code) { ErrorCode::OutcomeUnknown.as_str().to_owned() } else { failure.code };
    let meta = if progress.intent(key).is_none_or(|intent| decision::is_decidable(&progress.plan, intent)) {
        Some(decision::with_name(failure.meta, &progress.plan, step))
    } else {
        failure.meta
    };
    Failure { code, message, meta }
}

/// The secrets for repeating an earlier operation's call. That operation's plaintexts are gone, but this
/// one has each secret that is still declared. `None` if any is missing.
pub(crate) fn refill(progress: &Progress, resolve: StepId, sent: &Stored) -> Option<Vec<SecretFill>> {
    let row = &progress.step(resolve)?.row;
    let mut held = BTreeMap::new();
    for step in progress.plan.steps.iter().filter(|step| step.row == *row) {
        let Some(inputs) = &step.inputs else { continue };
        inputs.for_each_leaf(&mut |_, leaf| {
            if let InputLeaf::Secret { slot, digest } = leaf {
                held.insert(digest.hex(), slot.clone());
            }
        });
    }
    let mut fills = Some(Vec::new());
    sent.for_each_leaf(&mut |path, leaf| {
        let Some(digest) = leaf.digest() else { return };
        match (held.get(&digest.hex()), &mut fills) {
            (Some(slot), Some(fills)) => {
                fills.push(SecretFill { path: path.clone(), pieces: vec![SecretPiece::Slot(slot.clone())] });
            }
            _ => fills = None,
        }
    });
    fills
}

/// The failure that left a create unknown, recovered from the row's recorded failure.
pub(crate) fn original_cause(recorded: &Failure) -> Option<Failure> {
    let (_, cause) = recorded.message.split_once(NOT_KNOWN)?;
    Some(Failure { message: cause.to_owned(), ..recorded.clone() })
}

/// The sent properties, with the observed value wherever that differs. Write-only and opaque properties keep
/// their sent value, as do create-only ones that the observation omits.
pub(crate) fn as_seen(schema: &Schema, sent: &Stored, seen: &Stored) -> Stored {
    let Some(members) = sent.members() else { return sent.clone() };
    let seen = formwork_planner::without_foreign(schema, seen, &[sent]);
    let shown = members.into_iter().filter_map(|(name, member)| {
        let hint = schema.property(&name).map(|property| &property.hint);
        if hint.is_some_and(|hint| hint.write_only || hint.opaque) {
            return Some((name, member));
        }
        match seen.child(&Segment::Key(name.clone())) {
            Some(there) if same(&there.comparable(), &member.comparable()) => Some((name, member)),
            Some(there) => Some((name, there)),
            None => hint.is_some_and(|hint| hint.create_only).then_some((name, member)),
        }
    });
    Stored::object(shown.collect())
}

/// Whether a create's object can be looked up.
pub(crate) fn findable(intent: &OpenIntent) -> bool {
    intent.native_id.is_some() || matches!(intent.lookup, Lookup::ByNativeId(_) | Lookup::ByUnique(_))
}

pub(crate) fn is_create_or_update(intent: &OpenIntent) -> bool {
    matches!(intent.kind, IntentKind::Create | IntentKind::Update)
}

/// Whether a failure's code is the protocol's or our own, not one that the provider chose.
fn is_generic(code: &str) -> bool {
    let own = [
        ErrorCode::OutcomeUnknown,
        ErrorCode::RequestTimeout,
        ErrorCode::InternalError,
        ErrorCode::PluginUnavailable,
        ErrorCode::Canceled,
        ErrorCode::Unknown,
    ];
    own.iter().any(|own| own.as_str() == code)
        || OperationErrorCode::ALL.iter().any(|own| own.as_str() == code)
}

#[cfg(test)]
mod tests {
    use super::{ErrorCode, Failure, original_cause};

    #[test]
    fn the_cause_is_read_from_the_failure_that_a_release_stored() {
        let stored =
            Failure::new(ErrorCode::OutcomeUnknown, "Whether `logs` was created is not known: it timed out");
        assert_eq!(original_cause(&stored), Some(Failure::new(ErrorCode::OutcomeUnknown, "it timed out")));
    }
}
