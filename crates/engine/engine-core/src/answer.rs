//! Interprets a provider's answer in the light of the step's plan and its earlier attempts.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::{Answer, Class, classify};
use formwork_core_model::{
    Certainty, Condition, ErrorCode, Failure, IntentKind, Lookup, NativeId, Object, OpenIntent,
    OperationErrorCode as Code, Step, Stored,
};

/// The failure code with which a poll reports that its call took effect, but the object did not become ready.
pub const NOT_READY: &str = Failure::NOT_READY;

/// Classifies an answer in the light of the step's earlier attempts.
pub(crate) fn class(progress: &Progress, key: TrackKey, answer: &Answer) -> Class {
    let Some(capabilities) = progress.called_capabilities(key) else { return Class::Ambiguous };
    let after_unknown = follows_unknown(progress, key)
        && !names_replaced_object(progress, key, answer)
        && !finds_only_foreign_objects(progress, key);
    classify(progress.kind(key), after_unknown, answer, capabilities)
}

/// Whether `ALREADY_EXISTS` would be about somebody else's object. A provider's receipt shows that no earlier attempt was sent,
/// and its create may overwrite the object that it replaces.
fn finds_only_foreign_objects(progress: &Progress, key: TrackKey) -> bool {
    let abilities = progress.step(key.step).map(|step| progress.abilities(&step.type_name));
    abilities.is_some_and(|abilities| abilities.plans && abilities.receipts)
}

/// Whether a create with a token was rejected because of the object that it is to replace. No earlier attempt can then
/// have created anything.
fn names_replaced_object(progress: &Progress, key: TrackKey, answer: &Answer) -> bool {
    let Answer::Failure { code: Code::AlreadyExists, native_id: Some(named), .. } = answer else {
        return false;
    };
    let old = progress.row_of(key.step).and_then(|row| row.current.as_ref());
    progress.intent(key).zip(old).is_some_and(|(intent, old)| {
        intent.lookup == Lookup::Token
            && old.native_id == *named
            && old.type_name == intent.type_name
            && old.target.name == intent.target.name
    })
}

/// Whether the current attempt follows one whose outcome was unknown. For an earlier operation, only the
/// number of attempts is known.
fn follows_unknown(progress: &Progress, key: TrackKey) -> bool {
    let doubted = progress.resolves(key) || progress.facts.track(key).is_some_and(|track| track.doubts > 0);
    doubted && progress.intent(key).is_some_and(|intent| intent.attempt > 1)
}

/// Adds the id of the object that is in a create's way to its failure, so that the user can import it. The provider
/// may name it, or the declaration may determine it.
pub(crate) fn name_existing(progress: &Progress, key: TrackKey, mut answer: Answer) -> Answer {
    if let Answer::Failure { code: Code::AlreadyExists, failure, native_id } = &mut answer
        && progress.kind(key) == IntentKind::Create
    {
        let declared = progress.intent(key).and_then(|intent| match &intent.lookup {
            Lookup::ByNativeId(id) => Some(id),
            _ => None,
        });
        if let Some(id) = native_id.as_ref().or(declared)
            && let Some(meta) = failure.meta.get_or_insert_with(|| serde_json::json!({})).as_object_mut()
        {
            meta.insert("existing_id".to_owned(), id.as_str().into());
        }
    }
    answer
}

/// Whether a replacement failed with `ALREADY_EXISTS`, and the plan has a fallback step for that.
pub(crate) fn has_collision_fallback(progress: &Progress, key: TrackKey, answer: &Answer) -> bool {
    let in_doubt = progress.is_in_doubt(key) && !names_replaced_object(progress, key, answer);
    let is_fallback = |step: &Step| step.when == Condition::Collided(key.step);
    code_of(answer) == Some(Code::AlreadyExists)
        && !in_doubt
        && !finds_only_foreign_objects(progress, key)
        && progress.plan.steps.iter().any(is_fallback)
}

/// Whether an update's answer proves that its object is gone. A readable type is left to a read, because
/// `NOT_FOUND` may concern something that the update refers to.
pub(crate) fn is_proof_of_absence(progress: &Progress, key: TrackKey, answer: &Answer) -> bool {
    let blind = progress.called_capabilities(key).is_some_and(|capabilities| !capabilities.read);
    blind && progress.kind(key) == IntentKind::Update && code_of(answer) == Some(Code::NotFound)
}

/// The failure of an update whose object is gone. `fold` recognises it by its code.
pub(crate) fn vanished(progress: &Progress, key: TrackKey, failure: Failure) -> Failure {
    let label = progress.step(key.step).map_or("", |step| step.label.as_str());
    let message = format!(
        "`{label}` was deleted outside Formwork, and the next plan recreates it: {}",
        failure.message
    );
    Failure { code: Code::NotFound.as_str().to_owned(), message, meta: failure.meta }
}

/// Normalises an answer's native id. A failed update that names its own object left nothing behind, and a
/// success without an id gets the one from the intent.
pub(crate) fn normalize_id(progress: &Progress, key: TrackKey, answer: Answer) -> Answer {
    let known = progress.intent(key).and_then(|intent| intent.native_id.clone());
    match answer {
        Answer::Failure { code, failure, native_id: Some(named) }
            if known.as_ref() == Some(&named) && progress.kind(key) == IntentKind::Update =>
        {
            Answer::Failure { code, failure, native_id: None }
        }
        Answer::Success { native_id: None, properties } => Answer::Success { native_id: known, properties },
        other => other,
    }
}

/// The object that results from an intent's call.
pub(crate) fn object_of(
    intent: &OpenIntent,
    native_id: NativeId,
    properties: Option<Stored>,
    certainty: Certainty,
) -> Object {
    Object {
        native_id,
        type_name: intent.type_name.clone(),
        target: intent.target.clone(),
        deletion_policy: intent.deletion_policy,
        sent: intent.sent.clone(),
        echo: properties.unwrap_or_else(|| intent.sent.clone()),
        observed: None,
        drifted_since: None,
        kept_marks: std::collections::BTreeMap::new(),
        unset: Vec::new(),
        dropped: Vec::new(),
        certainty,
    }
}

pub(crate) fn code_of(answer: &Answer) -> Option<Code> {
    match answer {
        Answer::Failure { code, .. } => Some(*code),
        _ => None,
    }
}

/// The failure to report for an unsuccessful answer.
pub(crate) fn failure_of(answer: Answer) -> Failure {
    match answer {
        Answer::Failure { failure, .. } | Answer::Lost { failure, .. } => failure,
        Answer::Deadline => Failure::new(ErrorCode::RequestTimeout, "The provider did not respond in time."),
        Answer::Success { .. } => {
            Failure::new(ErrorCode::InternalError, "The provider reported success without a native id.")
        }
        Answer::InProgress { .. } => Failure::new(
            ErrorCode::InternalError,
            "The provider reported the call as in progress without a request id to poll.",
        ),
    }
}
