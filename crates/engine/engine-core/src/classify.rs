//! Classifies a provider's answer. This is one total function, with a test for each case. The retry table is in
//! `docs/concepts/guarantees.md`.

use crate::Answer;
use formwork_core_model::{
    IntentKind, NativeId, OperationErrorCode as Code, Replacement, RetryRule, TypeCapabilities,
};

/// The meaning of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Class {
    /// The effect happened.
    Done,
    /// The call is still in progress.
    Poll,
    /// This call certainly had no effect.
    NotMade {
        /// Whether the same call may succeed later, and may be made again.
        retriable: bool,
    },
    /// The provider is unavailable or not ready. A create had no effect; another call may have had a partial
    /// one.
    Transient,
    /// It failed and left this object behind.
    Partial(NativeId),
    /// Whether it had an effect is not known.
    Ambiguous,
    /// The provider rejected the call, and the object is unchanged.
    Refused,
}

/// Classifies any answer to a call.
///
/// `after_unknown` means that an earlier attempt of the same call has an unknown outcome, and so may have
/// created an object that `ALREADY_EXISTS`.
pub fn classify(
    kind: IntentKind,
    after_unknown: bool,
    answer: &Answer,
    capabilities: &TypeCapabilities,
) -> Class {
    let not_made = Class::NotMade { retriable: capabilities.retry == RetryRule::ByCode };
    match answer {
        _ if is_without_effect(answer) => not_made,
        Answer::InProgress { request_id, .. } if request_id.is_empty() => Class::Ambiguous,
        Answer::InProgress { .. } => Class::Poll,
        Answer::Lost { unsent: false, .. } | Answer::Deadline => Class::Ambiguous,
        // A successful create must return an id.
        Answer::Success { native_id: None, .. } if kind == IntentKind::Create => Class::Ambiguous,
        Answer::Success { .. } => Class::Done,
        Answer::Lost { unsent: true, .. }
        | Answer::Failure { code: Code::Throttling, native_id: None, .. } => not_made,
        Answer::Failure { code, native_id, .. } => match kind {
            IntentKind::Create => create_failed(after_unknown, *code, native_id.as_ref()),
            IntentKind::Update => update_failed(*code, native_id.as_ref(), capabilities, not_made),
            IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo => delete_failed(*code, not_made),
        },
    }
}

/// Whether an answer is a temporary failure of a call that, by the plugin's promise, is over and changed nothing.
pub(crate) fn is_without_effect(answer: &Answer) -> bool {
    matches!(
        answer,
        Answer::Failure {
            code: Code::Throttling | Code::ServiceUnavailable | Code::NotStabilized,
            failure,
            native_id: None,
        } if failure.had_no_effect()
    )
}

/// Classifies a failed create by its code and by the object that the provider named, if any.
fn create_failed(after_unknown: bool, code: Code, native_id: Option<&NativeId>) -> Class {
    match (native_id, code) {
        // An id that comes with this code names the existing object, not one that the call created.
        (_, Code::AlreadyExists) if after_unknown => Class::Ambiguous,
        (_, Code::AlreadyExists)
        | (None, Code::NotFound | Code::InvalidRequest | Code::AccessDenied | Code::Throttling) => {
            Class::NotMade { retriable: false }
        }
        (Some(left_behind), _) => Class::Partial(left_behind.clone()),
        (None, Code::ServiceUnavailable | Code::NotStabilized) => Class::Transient,
        (None, Code::InternalFailure) => Class::Ambiguous,
    }
}

/// Classifies a failed update. `not_made` is the class of a call without effect, with the type's retry rule.
fn update_failed(
    code: Code,
    native_id: Option<&NativeId>,
    capabilities: &TypeCapabilities,
    not_made: Class,
) -> Class {
    match (native_id, code) {
        // A replacement that failed half-way.
        (Some(left_behind), _)
            if capabilities.replacement == Replacement::Discovered && code != Code::AlreadyExists =>
        {
            Class::Partial(left_behind.clone())
        }
        (_, Code::Throttling) => not_made,
        (_, Code::ServiceUnavailable | Code::NotStabilized) => Class::Transient,
        (_, Code::InternalFailure) => Class::Ambiguous,
        (_, Code::NotFound | Code::AlreadyExists | Code::InvalidRequest | Code::AccessDenied) => {
            Class::Refused
        }
    }
}

/// Classifies a failed delete. An object that is not found counts as deleted.
fn delete_failed(code: Code, not_made: Class) -> Class {
    match code {
        Code::NotFound => Class::Done,
        Code::Throttling => not_made,
        Code::ServiceUnavailable | Code::NotStabilized => Class::Transient,
        Code::InternalFailure => Class::Ambiguous,
        Code::AlreadyExists | Code::InvalidRequest | Code::AccessDenied => Class::Refused,
    }
}
