//! Robustness checks of a plugin: invalid requests, long and non-ASCII text, concurrent reads and cancelled calls.
//!
//! Each check records its contract as `kept` (passed), `broken` or `not_tried`. `remember` notes an object for
//! clean-up.

use super::Contract;
use super::checks::CaseRun;
use super::report::because;
use crate::calls::{Calls, Ended};
use formwork_model::{Json, NativeId, OperationErrorCode, TypeName, same};
use formwork_plugin::{OperationStatus, ProgressResult, ReadResult};
use futures_util::future::join_all;
use std::time::Duration;

/// How many reads are made at once.
const AT_ONCE: usize = 32;
/// How long a long text is, in bytes.
const LONG: usize = 1 << 20;
/// Letters of several scripts, an emoji of several code points, a combining accent, quotes and escapes.
const STRANGE: &str = "Grüße, 世界 👩‍🚀 e\u{301} \"two\" 'one' \\ $1 %s {{x}} <b> tab\tend";

impl CaseRun<'_> {
    /// Checks that a read returns the same native id, and that no response shows a write-only property.
    pub(super) async fn check_id_and_write_only(&mut self, native_id: &NativeId, created: &Json) {
        let read = match self.calls.read(native_id, false).await {
            Ok(read) => read,
            Err(instead) => {
                self.broken(Contract::NativeIdIsStable, instead);
                self.not_tried(Contract::RedactsWhenAsked, "the object could not be read");
                return self.not_tried(Contract::WriteOnlyStaysAway, "the object could not be read");
            }
        };
        if read.native_id == *native_id {
            self.kept(Contract::NativeIdIsStable);
        } else {
            let instead = format!("a read of `{native_id}` returns `{}`", read.native_id);
            self.broken(Contract::NativeIdIsStable, instead);
        }
        if self.case.write_only.is_empty() && self.case.opaque.is_empty() {
            self.not_tried(Contract::WriteOnlyStaysAway, because::NO_PROPERTY);
            return self.not_tried(Contract::RedactsWhenAsked, because::NO_PROPERTY);
        }
        let read = read.resource_properties.unwrap_or_default();
        let write_only = &self.case.write_only;
        let opaque = &self.case.opaque;
        // This read was not redacted, so it may return opaque properties. The create may return neither kind.
        let shown = self
            .shown(write_only, "the create", created)
            .or_else(|| self.shown(opaque, "the create", created))
            .or_else(|| self.shown(write_only, "the read", &read));
        self.judge(Contract::WriteOnlyStaysAway, shown);
        self.redact(native_id).await;
    }

    /// Checks that a redacted read leaves out the sensitive properties.
    async fn redact(&mut self, native_id: &NativeId) {
        let contract = Contract::RedactsWhenAsked;
        let read = match self.calls.read(native_id, true).await {
            Err(instead) => return self.broken(contract, instead),
            Ok(ReadResult { error_code: Some(code), .. }) => {
                return self.broken(contract, format!("it returns `{code}`"));
            }
            Ok(read) => read.resource_properties.unwrap_or_default(),
        };
        let shown = self
            .shown(&self.case.opaque, "it", &read)
            .or_else(|| self.shown(&self.case.write_only, "it", &read));
        self.judge(contract, shown);
    }

    /// Describes the first of the properties `names` whose sent value appears anywhere in `answer`. `who` names the
    /// call.
    fn shown(&self, names: &[String], who: &str, answer: &Json) -> Option<String> {
        let sent = names.iter().filter_map(|name| Some((name, self.case.create.get(name)?)));
        let mut shown = sent.filter(|(_, secret)| holds(answer, secret));
        shown.next().map(|(name, _)| format!("{who} shows `{name}`"))
    }

    /// Checks that concurrent reads of one object all return the same.
    pub(super) async fn check_concurrent_reads(&mut self, native_id: &NativeId) {
        let reads = join_all((0..AT_ONCE).map(|_| self.calls.read(native_id, false))).await;
        let first = match &reads[0] {
            Ok(first) => first.clone(),
            Err(instead) => return self.broken(Contract::ReadsSideBySide, instead.clone()),
        };
        let differs = |read: &Result<ReadResult, String>| match read {
            Err(instead) => Some(instead.clone()),
            Ok(read) if self.are_alike(read, &first) => None,
            Ok(_) => Some("two reads of one object differ".to_owned()),
        };
        self.judge(Contract::ReadsSideBySide, reads.iter().find_map(differs));
    }

    /// Whether two reads differ in nothing that a plan would notice, such as the order of a set.
    fn are_alike(&self, one: &ReadResult, other: &ReadResult) -> bool {
        let (Some(left), Some(right)) = (&one.resource_properties, &other.resource_properties) else {
            return one == other;
        };
        one.native_id == other.native_id
            && one.error_code == other.error_code
            && self.difference(left, right).or_else(|| self.difference(right, left)).is_none()
    }

    /// Checks that the plugin still answers after a caller left in the middle of a call.
    pub(super) async fn check_cancelled_call(&mut self, native_id: &NativeId, prior: &Json) {
        let contract = Contract::GivenUpCallsLeaveItAble;
        let Some(desired) = &self.case.update else {
            return self.not_tried(contract, because::NO_UPDATE);
        };
        // Start an update and cancel it almost at once, by dropping its future.
        let update = self.calls.update(native_id, prior, desired);
        let _ = tokio::time::timeout(Duration::from_micros(200), update).await;
        match self.calls.read(native_id, false).await {
            Err(instead) => self.broken(contract, instead),
            Ok(ReadResult { error_code: Some(code), .. }) => {
                self.broken(contract, format!("a later read returns `{code}`"));
            }
            Ok(_) => self.kept(contract),
        }
    }

    /// Checks that an unknown type and an invalid target configuration are rejected with an error code.
    pub(super) async fn check_invalid_requests(&mut self) {
        let unknown = unknown_type(&self.case.type_name);
        let contract = Contract::UnknownTypeFails;
        let answers = self.create_at(&unknown, &self.case.target_config).await;
        self.remember(&answers);
        // Both a read and the create of the unknown type must fail.
        let of_unknown = Calls { type_name: &unknown, ..self.calls };
        match of_unknown.read(&"conformance".into(), false).await {
            Ok(ReadResult { error_code: None, .. }) => {
                self.broken(contract, "it reads an object of that type");
            }
            Ok(_) => self.refused(contract, answers),
            Err(instead) => self.broken(contract, instead),
        }
        let wrong = Json::from("no configuration");
        let answers = self.create_at(&self.case.type_name, &wrong).await;
        self.remember(&answers);
        // A type that ignores its target's configuration succeeds, which breaks no contract.
        if let Ok(Ended { result: ProgressResult { native_id: Some(_), operation_status, .. }, .. }) =
            &answers
            && *operation_status == OperationStatus::Success
        {
            return self.not_tried(Contract::WrongTargetFails, because::NO_NOTICE);
        }
        self.refused(Contract::WrongTargetFails, answers);
    }

    /// Checks that a call failed with a code that is not retriable.
    fn refused(&mut self, contract: Contract, answer: Result<Ended, String>) {
        use OperationErrorCode::{AccessDenied, InvalidRequest, NotFound};
        match answer {
            Err(instead) => self.broken(contract, instead),
            Ok(Ended { result, .. }) => match (result.operation_status, result.error_code) {
                (OperationStatus::Failure, Some(AccessDenied | InvalidRequest | NotFound)) => {
                    self.kept(contract);
                }
                (OperationStatus::Failure, Some(code)) => {
                    self.broken(
                        contract,
                        format!("it returns `{code}`, which implies that a retry could help"),
                    );
                }
                (OperationStatus::Failure, None) => self.broken(contract, "it fails without a code"),
                (OperationStatus::InProgress | OperationStatus::Pending, _) => {
                    self.not_tried(contract, "the call did not end");
                }
                (OperationStatus::Success, _) => self.broken(contract, "it reports success"),
            },
        }
    }

    /// Checks that a very long string and a non-ASCII one are each stored unchanged or rejected.
    pub(super) async fn check_long_and_unicode_text(&mut self) {
        for (contract, text) in [
            (Contract::LargeIsKeptOrRefused, "x".repeat(LONG)),
            (Contract::UnicodeIsKeptOrRefused, STRANGE.to_owned()),
        ] {
            let Some(property) = self.case.text.clone() else {
                self.not_tried(contract, because::NO_TEXT);
                continue;
            };
            let mut properties = self.case.create.clone();
            properties[&property] = Json::from(text);
            let answer = self.calls.create(&properties, None).await;
            self.remember(&answer);
            let outcome = self.kept_or_refused(&property, &properties, answer).await;
            self.judge(contract, outcome.err());
        }
    }

    /// Checks that a create either stored `property` unchanged or was rejected as an invalid request.
    async fn kept_or_refused(
        &mut self,
        property: &str,
        properties: &Json,
        answer: Result<Ended, String>,
    ) -> Result<(), String> {
        let result = answer?.result;
        match (result.operation_status, result.error_code, result.native_id) {
            (OperationStatus::Success, _, Some(native_id)) => {
                let read = self.calls.read(&native_id, false).await;
                // Delete it at once, because the next string is tried under the same name.
                let _ = self.calls.delete(&native_id).await;
                if self.case.is_hidden(property) {
                    return Ok(());
                }
                let shown = read?.resource_properties.unwrap_or_default();
                if shown.get(property).is_some_and(|shown| same(shown, &properties[property])) {
                    return Ok(());
                }
                Err(format!("`{property}` reads differently"))
            }
            (OperationStatus::Failure, Some(OperationErrorCode::InvalidRequest), _) => Ok(()),
            (_, Some(code), _) => Err(format!("it returns `{code}`")),
            _ => Err("it neither succeeds nor gives a reason".to_owned()),
        }
    }
}

/// A type name that no plugin serves, in the namespace of `type_name`.
fn unknown_type(type_name: &TypeName) -> TypeName {
    let namespace = type_name.as_str().split("::").next().unwrap_or_default();
    format!("{namespace}::Conformance::Unknown").as_str().into()
}

/// Whether `wanted` occurs anywhere in `value`. A string also counts as a substring.
fn holds(value: &Json, wanted: &Json) -> bool {
    let within = match (value, wanted) {
        (Json::String(text), Json::String(wanted)) => !wanted.is_empty() && text.contains(wanted.as_str()),
        (Json::Array(items), _) => items.iter().any(|item| holds(item, wanted)),
        (Json::Object(members), _) => members.values().any(|member| holds(member, wanted)),
        _ => false,
    };
    within || value == wanted
}
