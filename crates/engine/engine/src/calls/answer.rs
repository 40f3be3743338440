//! Converts plugin responses to the answers that an operation handles. All text from a provider is redacted.

use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, conceal};
use formwork_core_model::group::LogLine;
use formwork_core_model::reserved::{ADDED, LOG};
use formwork_core_model::{
    Digest, ErrorCode, Failure, INPUT_DEPTH, Json, NativeId, Path, Segment, Stored, depth, with_value,
};
use formwork_engine_core::{Answer, ReadAnswer};
use formwork_planner::IgnoredChanges;
use formwork_plugin::{
    EXISTED, Imported, ListResult, Operation, OperationErrorCode, OperationStatus, PluginError,
    ProgressResult, ReadResult,
};
use serde_json::json;
use std::borrow::Cow;

/// The maximum length of a provider's own failure code, in bytes.
const MAX_CODE_BYTES: usize = 128;

/// A plugin's response to a call, before it is interpreted.
#[derive(Debug)]
pub(crate) enum RawResponse<T> {
    /// The plugin returned a result or an error.
    Answer(Result<T, PluginError>),
    /// The deadline passed without a response.
    Deadline,
}

/// Why a call was not made.
#[derive(Debug)]
pub(crate) enum CallNotMade {
    /// The cause is permanent, so a retry would fail too.
    Refused(Failure),
    /// The cause is temporary, so the call may be retried.
    Unsent(Failure),
    /// The call was to check on an earlier call, which may still be running.
    Unasked(Failure),
}

impl CallNotMade {
    pub(crate) fn into_failure(self) -> Failure {
        let (Self::Refused(failure) | Self::Unsent(failure) | Self::Unasked(failure)) = self;
        failure
    }
}

impl From<CallNotMade> for Answer {
    fn from(not_made: CallNotMade) -> Self {
        match not_made {
            CallNotMade::Refused(failure) => {
                Self::Failure { code: OperationErrorCode::InvalidRequest, failure, native_id: None }
            }
            CallNotMade::Unsent(failure) => Self::Lost { failure, unsent: true },
            CallNotMade::Unasked(failure) => Self::Lost { failure, unsent: false },
        }
    }
}

/// Interprets the response to a create, update, delete or poll.
pub(crate) fn progress(raw: RawResponse<ProgressResult>, creates: bool, secrecy: &Secrecy<'_>) -> Answer {
    let result = match raw {
        RawResponse::Deadline | RawResponse::Answer(Err(PluginError::Deadline { .. })) => {
            return Answer::Deadline;
        }
        RawResponse::Answer(Err(error)) => return lost(&error, secrecy.redactor),
        RawResponse::Answer(Ok(result)) => result,
    };
    if too_deep(result.resource_properties.as_ref()) {
        return malformed(&too_deep_message());
    }
    match result.operation_status {
        OperationStatus::Success if creates && result.native_id.is_none() => {
            malformed("the provider reported that it created an object, but returned no native id")
        }
        OperationStatus::Success if deleted_nothing(&result) => {
            let code = OperationErrorCode::NotFound;
            Answer::Failure { code, failure: code_failure(code, None, secrecy.redactor), native_id: None }
        }
        OperationStatus::Success => Answer::Success {
            native_id: result.native_id,
            properties: result
                .resource_properties
                .map(|properties| conceal(properties, &result.secret_digests, *secrecy)),
        },
        OperationStatus::InProgress | OperationStatus::Pending => match result.request_id {
            Some(request_id) => Answer::InProgress { request_id, native_id: result.native_id },
            None => {
                malformed("the provider reported the call as in progress, but returned no request id to poll")
            }
        },
        OperationStatus::Failure => provider_failure(result, secrecy.redactor),
    }
}

/// Whether a successful delete says that its object was gone already.
fn deleted_nothing(result: &ProgressResult) -> bool {
    result.operation == Operation::Delete
        && result.resource_properties.as_ref().is_some_and(|properties| properties[EXISTED] == false)
}

/// The inputs for the fingerprint of a read object, which a step compares with the one in its plan.
#[derive(Clone, Copy)]
pub(crate) struct FingerprintRules<'a> {
    pub(crate) provider_plans: bool,
    pub(crate) sent: &'a Stored,
    pub(crate) ignored: Option<&'a IgnoredChanges>,
    /// The sent properties and the response to them, if the plugin's reads may leave out secrets.
    pub(crate) written: Option<(&'a Stored, &'a Stored)>,
    /// The fingerprint that the step's guard expects.
    pub(crate) baseline: Option<&'a str>,
}

/// Interprets the response to a read during an operation.
///
/// The fingerprint is computed with `observing`, the redactor that a plan's observation would use, so that the two
/// fingerprints are comparable. The `pasted` values are left as that observation has them too, since an update must send them again.
pub(crate) fn read(
    raw: RawResponse<ReadResult>,
    secrecy: &Secrecy<'_>,
    observing: &OperationRedactor,
    rules: FingerprintRules<'_>,
    pasted: &[Path],
) -> ReadAnswer {
    let observe = |live: &LiveProperties| {
        live.clone().concealed(Secrecy { redactor: observing, declared: None, ..*secrecy })
    };
    let fingerprint_of = |observed: &Stored| {
        formwork_planner::baseline(rules.provider_plans, rules.ignored, observed, rules.sent)
    };
    match read_result(raw) {
        Ok(None) => ReadAnswer::Gone,
        Ok(Some(mut live)) => {
            let observed = observe(&live);
            let mut fingerprint = fingerprint_of(&observed);
            let has_unread = rules.written.is_some_and(|(sent, echo)| live.add_unread_secrets(sent, echo));
            // A baseline, such as that of an import, may lack the unread secrets.
            if has_unread && rules.baseline != Some(fingerprint.as_str()) {
                fingerprint = fingerprint_of(&observe(&live));
            }
            let properties = pasted.iter().fold(live.concealed(*secrecy), |properties, path| {
                with_value(&properties, path, observed.at(path))
            });
            ReadAnswer::Present { properties, fingerprint }
        }
        Err(error) => ReadAnswer::Failed { code: error.code(), failure: error.failure(secrecy.redactor) },
    }
}

/// An object's properties as a read returned them.
#[derive(Clone)]
pub(crate) struct LiveProperties {
    /// The provider's own spelling of the object's id.
    pub(crate) native_id: NativeId,
    /// The properties, not yet redacted.
    pub(crate) properties: Json,
    /// Digests of the secrets that the provider omitted.
    pub(crate) digests: Vec<(Path, Digest)>,
}

impl LiveProperties {
    /// Adds the sent secrets that the last write returned and the read lacks, as they were then, and returns whether there are
    /// any. They cannot be compared, so they count as unchanged.
    pub(crate) fn add_unread_secrets(&mut self, sent: &Stored, echo: &Stored) -> bool {
        let count = self.digests.len();
        echo.for_each_leaf(&mut |path, leaf| {
            let Some(digest) = leaf.digest() else { return };
            // The elements of a list may have moved, so a secret that one lacks is never drift.
            let is_listed = path.segments().iter().any(|segment| matches!(segment, Segment::Index(_)));
            let is_read = path.get(&self.properties).is_some_and(|value| !value.is_null())
                || self.digests.iter().any(|(known, _)| known == path);
            if !is_listed && !is_read && sent.at(path).is_some() {
                self.digests.push((path.clone(), digest));
            }
        });
        self.digests.len() > count
    }

    /// Converts the properties to their stored form, in which each secret is a digest.
    pub(crate) fn concealed(self, secrecy: Secrecy<'_>) -> Stored {
        // A plugin is not told where the secrets are, so it takes a value that has replaced one for an addition.
        let mut places = Cow::Borrowed(secrecy.places);
        for (index, entry) in self.properties[ADDED].as_array().into_iter().flatten().enumerate() {
            let path: Path = serde_json::from_value(entry["path"].clone()).unwrap_or_default();
            if secrecy.places.iter().any(|place| place.contains(&path) || path.contains(place)) {
                places.to_mut().insert(Path::of([ADDED]).index(index).key("value"));
            }
        }
        conceal(self.properties, &self.digests, Secrecy { places: &places, ..secrecy })
    }
}

/// Why a call that changes nothing, such as a read or a list, failed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum QueryError {
    /// The provider returned an error code.
    Refused { code: OperationErrorCode, message: Option<String> },
    /// The plugin failed.
    Failed(PluginError),
    /// The response is invalid.
    Malformed(String),
    /// The deadline passed without a response.
    Deadline,
    /// A list does not end, or exceeds a limit on its size or duration.
    ListIncomplete(String),
}

impl QueryError {
    /// The provider's error code, if it returned one.
    pub(crate) fn code(&self) -> Option<OperationErrorCode> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Failed(_) | Self::Malformed(_) | Self::Deadline | Self::ListIncomplete(_) => None,
        }
    }

    /// Whether this suggests that the provider is unreachable. A rejection or a broken plugin is no evidence of that.
    pub(crate) fn is_unreachable(&self) -> bool {
        matches!(
            self,
            Self::Refused { code: OperationErrorCode::ServiceUnavailable, .. }
                | Self::Failed(PluginError::Deadline { .. })
                | Self::Deadline
        )
    }

    /// Converts the error to a redacted failure.
    pub(crate) fn failure(&self, redactor: &OperationRedactor) -> Failure {
        match self {
            Self::Refused { code, message } => code_failure(*code, message.as_deref(), redactor),
            Self::Failed(error) => plugin_failure(error, redactor),
            Self::Malformed(reason) => malformed_failure(reason),
            Self::Deadline => deadline_failure(),
            Self::ListIncomplete(reason) => Failure::new(ErrorCode::ListIncomplete, reason.clone()),
        }
    }
}

/// Extracts the object from the response to a read; `None` if it does not exist.
pub(crate) fn read_result(raw: RawResponse<ReadResult>) -> Result<Option<LiveProperties>, QueryError> {
    let result = response_or_error(raw)?;
    match (result.error_code, result.resource_properties) {
        (Some(OperationErrorCode::NotFound), _) => Ok(None),
        (Some(code), _) => Err(QueryError::Refused { code, message: result.status_message }),
        (None, properties) if too_deep(properties.as_ref()) => Err(QueryError::Malformed(too_deep_message())),
        (None, Some(properties)) => Ok(Some(LiveProperties {
            native_id: result.native_id,
            properties,
            digests: result.secret_digests,
        })),
        (None, None) => {
            Err(QueryError::Malformed("the provider returned an object without properties".to_owned()))
        }
    }
}

/// Extracts the object from the response to an import; `None` if it does not exist.
pub(crate) fn imported(raw: RawResponse<Option<Imported>>) -> Result<Option<Imported>, QueryError> {
    let found = response_or_error(raw)?;
    let declaration = found.as_ref().and_then(|object| Some(object.declaration.as_ref()?.expose()));
    if too_deep(found.as_ref().map(|object| &object.properties)) || too_deep(declaration) {
        return Err(QueryError::Malformed(too_deep_message()));
    }
    Ok(found)
}

/// Extracts the page from the response to a list.
pub(crate) fn page(raw: RawResponse<ListResult>) -> Result<ListResult, QueryError> {
    let result = response_or_error(raw)?;
    match result.error_code {
        None if result.resource_properties.values().any(|properties| too_deep(Some(properties))) => {
            Err(QueryError::Malformed(too_deep_message()))
        }
        None => Ok(result),
        Some(code) => Err(QueryError::Refused { code, message: result.status_message }),
    }
}

/// Unwraps the response to a query. A plugin error and a missed deadline become a [`QueryError`].
pub(crate) fn response_or_error<T>(raw: RawResponse<T>) -> Result<T, QueryError> {
    match raw {
        RawResponse::Answer(Ok(result)) => Ok(result),
        RawResponse::Answer(Err(error)) => Err(QueryError::Failed(error)),
        RawResponse::Deadline => Err(QueryError::Deadline),
    }
}

/// Unwraps the response to a query, or converts its error to a redacted failure.
pub(crate) fn response_or_failure<T>(
    raw: RawResponse<T>,
    redactor: &OperationRedactor,
) -> Result<T, Failure> {
    response_or_error(raw).map_err(|error| error.failure(redactor))
}

/// Whether properties are nested too deeply to be stored.
fn too_deep(properties: Option<&Json>) -> bool {
    properties.is_some_and(|properties| depth(properties) > INPUT_DEPTH)
}

pub(crate) fn too_deep_message() -> String {
    format!("the provider's response is nested deeper than {INPUT_DEPTH} levels")
}

/// The answer for a failure that the provider reported. Its own failure code is preferred to the protocol's.
fn provider_failure(result: ProgressResult, redactor: &OperationRedactor) -> Answer {
    let code = result.error_code.unwrap_or(OperationErrorCode::InternalFailure);
    let own_code = result.failure_code.filter(|own| !own.is_empty() && own.len() <= MAX_CODE_BYTES);
    let failure = Failure {
        code: own_code.map_or_else(|| code.as_str().to_owned(), |own| redactor.text(&own)),
        message: code_failure(code, result.status_message.as_deref(), redactor).message,
        meta: result.failure_meta.and_then(|meta| redactor.facts(&meta)),
    };
    Answer::Failure { code, failure, native_id: result.native_id }
}

/// The answer for a call that ended with a plugin error, with whether the call certainly was not sent.
fn lost(error: &PluginError, redactor: &OperationRedactor) -> Answer {
    // A plugin that rejects a stale fence has done nothing. The next commit detects the stale fence too.
    let unsent = matches!(error, PluginError::Fenced | PluginError::Unavailable { .. });
    Answer::Lost { failure: plugin_failure(error, redactor), unsent }
}

/// The answer for an invalid response. The call may still have had an effect.
fn malformed(reason: &str) -> Answer {
    Answer::Lost { failure: malformed_failure(reason), unsent: false }
}

fn malformed_failure(reason: &str) -> Failure {
    Failure::new(ErrorCode::PluginUnavailable, reason)
}

/// Converts a plugin's error to a redacted failure.
pub(crate) fn plugin_failure(error: &PluginError, redactor: &OperationRedactor) -> Failure {
    let failure = Failure::new(ErrorCode::PluginUnavailable, redactor.text(&error.to_string()));
    match error {
        PluginError::Failed { code, meta, .. } => {
            Failure { code: code.as_str().to_owned(), meta: redactor.facts(meta), ..failure }
        }
        PluginError::Unavailable { namespace, .. }
        | PluginError::Lost { namespace, .. }
        | PluginError::Deadline { namespace, .. }
        | PluginError::Nonsense { namespace, .. } => {
            failure.meta(json!({ "plugin": redactor.text(namespace) }))
        }
        PluginError::Fenced => failure,
    }
}

/// Builds a redacted failure from a provider's error code and optional message.
fn code_failure(code: OperationErrorCode, message: Option<&str>, redactor: &OperationRedactor) -> Failure {
    let message = match message.filter(|message| !message.trim().is_empty()) {
        Some(message) => redactor.text(message),
        None => format!("the provider returned `{code}`"),
    };
    Failure { code: code.as_str().to_owned(), message, meta: None }
}

/// The failure of a call that missed its deadline.
pub(crate) fn deadline_failure() -> Failure {
    Failure::new(ErrorCode::RequestTimeout, "the provider did not respond in time")
}

/// The most lines that are taken from one answer.
const MAX_LINES: usize = 50_000;

/// The redacted remarks of one answer.
#[derive(Default)]
pub(crate) struct Remarks {
    /// The provider's status message for a call in progress.
    pub(crate) note: Option<String>,
    /// The new lines in the log of a module's run, as the notes of events.
    pub(crate) log: Vec<String>,
}

/// Removes the log from a result, and returns it redacted. Only a module's run has one.
pub(super) fn take_log(result: &mut ProgressResult, redactor: &OperationRedactor) -> Vec<String> {
    let Some(members) = result.resource_properties.as_mut().and_then(Json::as_object_mut) else {
        return Vec::new();
    };
    let Some(log) = members.shift_remove(LOG) else { return Vec::new() };
    if members.is_empty() {
        result.resource_properties = None;
    }
    let lines: Vec<LogLine> = serde_json::from_value(log).unwrap_or_default();
    // The kind decides who may see a line, so a secret that spells it must not change it.
    let note = |line: &LogLine| LogLine::new(line.kind, redactor.text(&line.text)).to_note();
    lines[lines.len().saturating_sub(MAX_LINES)..].iter().map(note).collect()
}
