//! The state and logic of the fake cloud, a provider for tests: its objects, the client tokens (idempotency keys) that
//! it has seen, its unfinished calls, and its log. A test's *script* is a list of rules that make calls fail or wait.

use super::log::{LogLine, Moment};
use super::script::{Behaviour, Outcome, Rule, behaviour};
use super::types::CloudType;
use super::wire::{Ask, Reply, What};
use formwork_model::{Json, NativeId, OperationErrorCode, Timestamp, same};
use formwork_plugin::{ListResult, Operation, OperationStatus, ProgressResult, ReadResult};
use indexmap::IndexMap;
use serde_json::Map;
use std::collections::BTreeMap;

/// The default and maximum number of ids in a page.
const PAGE: usize = 100;

/// An object of the fake cloud.
#[derive(Clone, Debug, PartialEq)]
pub struct CloudObject {
    /// Its type.
    pub type_name: String,
    /// Its properties, write-only ones included.
    pub properties: Json,
    /// The state entry of the resource whose call last wrote it; `None` for an object that a test inserted.
    pub row: Option<String>,
}

/// The fake cloud's objects and its log.
#[derive(Clone, Debug, PartialEq)]
pub struct Snapshot {
    /// The living objects, oldest first.
    pub objects: IndexMap<NativeId, CloudObject>,
    /// The log.
    pub log: Vec<LogLine>,
}

/// Everything that the fake cloud knows.
#[derive(Debug, Default)]
pub(super) struct Record {
    types: BTreeMap<String, CloudType>,
    /// Whether writes to undefined types are rejected.
    pub(super) only_defined: bool,
    pub(super) rules: Vec<Rule>,
    pub(super) objects: IndexMap<NativeId, CloudObject>,
    remembered: BTreeMap<String, Remembered>,
    unfinished: BTreeMap<String, Unfinished>,
    pub(super) log: Vec<LogLine>,
    calls: u64,
    /// The counter for generated native ids and request ids.
    minted: u64,
}

/// The outcome of the first call with a client token.
#[derive(Clone, Debug)]
enum Remembered {
    Done(Box<ProgressResult>),
    Unfinished(String),
}

/// A call that reports `IN_PROGRESS` for `polls` more polls, and `then` its result.
#[derive(Clone, Debug)]
struct Unfinished {
    polls: u32,
    native_id: Option<NativeId>,
    then: ProgressResult,
}

/// The arguments of an update.
#[derive(Clone, Copy)]
struct UpdateInput<'a> {
    /// The object to update.
    native_id: &'a NativeId,
    /// Its new properties.
    desired: &'a Json,
    /// The properties that keep their values if `desired` leaves them out.
    kept: &'a [String],
}

/// A failure before it is given an operation.
type Refusal = (OperationErrorCode, String);

impl Record {
    /// Adds or replaces the definition of a type.
    pub(super) fn define(&mut self, kind: CloudType) {
        self.types.insert(kind.name.clone(), kind);
    }

    /// The definition of a type, or a default one.
    fn kind(&self, name: &str) -> CloudType {
        self.types.get(name).cloned().unwrap_or_else(|| CloudType::new(name))
    }

    /// Logs the arrival of a call, and returns its number and its scripted behaviour.
    pub(super) fn receive(&mut self, ask: &Ask, now: Timestamp) -> (u64, Behaviour) {
        self.calls += 1;
        let call = self.calls;
        self.note(now, call, ask, Moment::Received);
        let label = ask.label.as_deref();
        (call, behaviour(&mut self.rules, ask.what.operation(), ask.type_name.as_str(), label))
    }

    /// Logs an event of a call.
    pub(super) fn note(&mut self, at: Timestamp, call: u64, ask: &Ask, moment: Moment) {
        self.log.push(LogLine {
            at,
            call,
            operation: ask.what.operation(),
            type_name: ask.type_name.to_string(),
            row: ask.row.clone(),
            label: ask.label.clone(),
            token: ask.token.map(|token| token.to_string()),
            attempt: ask.attempt,
            moment,
        });
    }

    /// Logs a change that a test made to an object without a call.
    pub(super) fn note_out_of_band(&mut self, at: Timestamp, type_name: &str, moment: Moment) {
        self.log.push(LogLine {
            at,
            call: 0,
            operation: None,
            type_name: type_name.to_owned(),
            row: None,
            label: None,
            token: None,
            attempt: 0,
            moment,
        });
    }

    /// Executes a call; `None` for a write that is dropped because its deadline has passed.
    pub(super) fn carry_out(
        &mut self,
        call: u64,
        ask: &Ask,
        behaviour: &Behaviour,
        now: Timestamp,
    ) -> Option<Reply> {
        let kind = self.kind(ask.type_name.as_str());
        match &ask.what {
            What::Read { native_id } => Some(Reply::Read(self.read(&kind, ask, native_id, behaviour))),
            What::Status { request_id } => Some(Reply::Progress(self.status(request_id, behaviour))),
            What::List { page_token, page_size, list_parameters } => Some(Reply::List(self.list(
                &kind,
                page_token.as_deref(),
                *page_size,
                list_parameters,
                behaviour,
            ))),
            What::Create { .. } | What::Update { .. } | What::Delete { .. } => {
                if kind.honours_deadline && now > ask.deadline {
                    self.note(now, call, ask, Moment::Expired);
                    return None;
                }
                Some(Reply::Progress(self.write(&kind, call, ask, behaviour, now)))
            }
        }
    }

    /// Executes a create, update or delete.
    fn write(
        &mut self,
        kind: &CloudType,
        call: u64,
        ask: &Ask,
        behaviour: &Behaviour,
        now: Timestamp,
    ) -> ProgressResult {
        let operation = ask.what.operation().unwrap_or(Operation::Update);
        if let Outcome::Refused { code, message } = &behaviour.outcome {
            return ProgressResult::failure(operation, *code, message);
        }
        if self.only_defined && !self.types.contains_key(&kind.name) {
            let message = format!("there is no type `{}`", kind.name);
            return ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, message);
        }
        // A repeated token gets the first call's outcome, without another effect.
        let token = if kind.tokens { ask.token.map(|token| token.to_string()) } else { None };
        if let Some(known) = token.as_ref().and_then(|token| self.remembered.get(token)).cloned() {
            self.note(now, call, ask, Moment::Repeated);
            return self.repeat(operation, known);
        }
        let done = match self.take_effect(kind, call, ask, now) {
            Ok(done) => done,
            Err((code, message)) => return ProgressResult::failure(operation, code, message),
        };
        // The change has been made, but the script may report it as a failure.
        let result = scripted_result(done, operation, &behaviour.outcome);
        self.finish_or_defer(kind, behaviour, token, operation, result)
    }

    /// The response to a call whose token has been seen before.
    fn repeat(&self, operation: Operation, known: Remembered) -> ProgressResult {
        match known {
            Remembered::Done(result) => *result,
            Remembered::Unfinished(request_id) => match self.unfinished.get(&request_id) {
                Some(unfinished) if unfinished.polls > 0 => {
                    ProgressResult::in_progress(operation, request_id, unfinished.native_id.clone())
                }
                Some(unfinished) => unfinished.then.clone(),
                None => ProgressResult::failure(
                    operation,
                    OperationErrorCode::InternalFailure,
                    "the request was forgotten",
                ),
            },
        }
    }

    /// Returns `result`, or `IN_PROGRESS` if the call is to be polled first. Remembers the outcome under the token.
    fn finish_or_defer(
        &mut self,
        kind: &CloudType,
        behaviour: &Behaviour,
        token: Option<String>,
        operation: Operation,
        result: ProgressResult,
    ) -> ProgressResult {
        let polls = behaviour.polls.unwrap_or(kind.polls);
        if polls == 0 {
            if let Some(token) = token {
                self.remembered.insert(token, Remembered::Done(Box::new(result.clone())));
            }
            return result;
        }
        self.minted += 1;
        let request_id = format!("request-{}", self.minted);
        let native_id = result.native_id.clone();
        if let Some(token) = token {
            self.remembered.insert(token, Remembered::Unfinished(request_id.clone()));
        }
        let unfinished = Unfinished { polls, native_id: native_id.clone(), then: result };
        self.unfinished.insert(request_id.clone(), unfinished);
        ProgressResult::in_progress(operation, request_id, native_id)
    }

    /// Applies a write to the objects.
    fn take_effect(
        &mut self,
        kind: &CloudType,
        call: u64,
        ask: &Ask,
        now: Timestamp,
    ) -> Result<ProgressResult, Refusal> {
        match &ask.what {
            What::Create { properties } => self.create(kind, call, ask, properties, now),
            What::Update { native_id, desired, kept } => {
                self.update(kind, call, ask, UpdateInput { native_id, desired, kept }, now)
            }
            What::Delete { native_id } => Ok(self.delete(kind, call, ask, native_id, now)),
            What::Read { .. } | What::Status { .. } | What::List { .. } => {
                Err((OperationErrorCode::InternalFailure, "not a write".to_owned()))
            }
        }
    }

    /// Adds an object, unless its id or its unique properties are taken.
    fn create(
        &mut self,
        kind: &CloudType,
        call: u64,
        ask: &Ask,
        sent: &Json,
        now: Timestamp,
    ) -> Result<ProgressResult, Refusal> {
        let properties = with_defaults(kind, sent)?;
        let native_id = match &kind.named_by {
            Some(property) => match properties.get(property).and_then(Json::as_str) {
                Some(name) => NativeId::from(name),
                None => return Err(invalid(format!("`{property}` must be a text"))),
            },
            None => self.mint(kind),
        };
        if self.objects.contains_key(&native_id) {
            return Err((OperationErrorCode::AlreadyExists, format!("`{native_id}` exists already")));
        }
        self.check_unique(kind, None, &properties)?;
        let properties = Json::Object(properties);
        let object = CloudObject {
            type_name: kind.name.clone(),
            properties: properties.clone(),
            row: ask.row.clone(),
        };
        self.objects.insert(native_id.clone(), object);
        let shown = shown(kind, &properties);
        self.note(now, call, ask, Moment::Created { native_id: native_id.clone(), properties });
        Ok(ProgressResult::success(Operation::Create, native_id, shown))
    }

    /// Replaces an object's properties, or creates a second object if a property in `kind.replaces` changes.
    fn update(
        &mut self,
        kind: &CloudType,
        call: u64,
        ask: &Ask,
        UpdateInput { native_id, desired, kept }: UpdateInput<'_>,
        now: Timestamp,
    ) -> Result<ProgressResult, Refusal> {
        let Some(object) = self.objects.get(native_id).filter(|object| object.type_name == kind.name) else {
            return Err((OperationErrorCode::NotFound, format!("`{native_id}` does not exist")));
        };
        let before = object.properties.clone();
        let mut properties = with_defaults(kind, desired)?;
        // Write-only and kept properties retain their values if the request omits them.
        for property in kind.write_only.iter().chain(kept) {
            if let (false, Some(own)) = (properties.contains_key(property), before.get(property)) {
                properties.insert(property.clone(), own.clone());
            }
        }
        let changed = |name: &String| !same_at(&before, &properties, name);
        if let Some(property) = kind.create_only.iter().find(|name| changed(name)) {
            return Err(invalid(format!("`{property}` cannot be changed")));
        }
        let replaced = kind.replaces.iter().any(changed);
        self.check_unique(kind, Some(native_id), &properties)?;
        let properties = Json::Object(properties);
        let shown = shown(kind, &properties);
        // The old object of a replacement stays until the caller deletes it.
        let id = if replaced { self.mint(kind) } else { native_id.clone() };
        let object = CloudObject {
            type_name: kind.name.clone(),
            properties: properties.clone(),
            row: ask.row.clone(),
        };
        self.objects.insert(id.clone(), object);
        let moment = if replaced {
            Moment::Created { native_id: id.clone(), properties }
        } else {
            Moment::Updated { native_id: id.clone(), properties }
        };
        self.note(now, call, ask, moment);
        Ok(ProgressResult::success(Operation::Update, id, shown))
    }

    /// Removes an object. Deleting a missing one succeeds.
    fn delete(
        &mut self,
        kind: &CloudType,
        call: u64,
        ask: &Ask,
        native_id: &NativeId,
        now: Timestamp,
    ) -> ProgressResult {
        let is_there = self.objects.get(native_id).is_some_and(|object| object.type_name == kind.name);
        if is_there {
            self.objects.shift_remove(native_id);
            self.note(now, call, ask, Moment::Deleted { native_id: native_id.clone() });
        }
        let result = ProgressResult::success(Operation::Delete, native_id.clone(), Json::Null);
        ProgressResult { resource_properties: None, ..result }
    }

    fn read(&self, kind: &CloudType, ask: &Ask, native_id: &NativeId, behaviour: &Behaviour) -> ReadResult {
        let found = self.objects.get(native_id).filter(|object| object.type_name == kind.name);
        let type_name = ask.type_name.clone();
        let native_id = native_id.clone();
        match (behaviour.outcome.refusal(), found) {
            (Some((code, message)), _) => ReadResult::failure(type_name, native_id, code, message),
            (None, Some(object)) => {
                ReadResult::present(type_name, native_id, shown(kind, &object.properties))
            }
            (None, None) => ReadResult::absent(type_name, native_id),
        }
    }

    /// Counts a poll of an unfinished call, and returns its result after the last.
    fn status(&mut self, request_id: &str, behaviour: &Behaviour) -> ProgressResult {
        let operation = Operation::CheckStatus;
        if let Outcome::Refused { code, message } = &behaviour.outcome {
            return ProgressResult::failure(operation, *code, message);
        }
        let Some(unfinished) = self.unfinished.get_mut(request_id) else {
            let message = format!("there is no request `{request_id}`");
            return ProgressResult::failure(operation, OperationErrorCode::NotFound, message);
        };
        unfinished.polls = unfinished.polls.saturating_sub(1);
        if unfinished.polls > 0 {
            return ProgressResult::in_progress(operation, request_id, unfinished.native_id.clone());
        }
        ProgressResult { operation, ..unfinished.then.clone() }
    }

    /// Lists a page of a type's objects. For a child type, only those of the parent that `parameters` names.
    fn list(
        &self,
        kind: &CloudType,
        page_token: Option<&str>,
        page_size: u32,
        parameters: &BTreeMap<String, Json>,
        behaviour: &Behaviour,
    ) -> ListResult {
        if let Some((code, message)) = behaviour.outcome.refusal() {
            return ListResult::failure(code, message);
        }
        let size = usize::try_from(page_size).ok().filter(|size| (1..PAGE).contains(size)).unwrap_or(PAGE);
        let is_below = |object: &CloudObject| match &kind.parent {
            Some(name) => {
                parameters.get(name).is_some_and(|parent| object.properties.get(name) == Some(parent))
            }
            None => true,
        };
        let is_listed = |object: &CloudObject| object.type_name == kind.name && is_below(object);
        let ids = self.objects.iter().filter(|(_, object)| is_listed(object));
        // A token is the last id of its page. If that object is gone, the page starts over, so that
        // nothing is left out.
        let start = page_token.and_then(|last| ids.clone().position(|(id, _)| id.as_str() == last));
        let rest: Vec<_> = ids.skip(start.map_or(0, |at| at + 1)).map(|(id, _)| id.clone()).collect();
        let more = rest.len() > size;
        let native_ids: Vec<_> = rest.into_iter().take(size).collect();
        let next_page_token = if more { native_ids.last().map(ToString::to_string) } else { None };
        ListResult::page(native_ids, next_page_token)
    }

    /// Rejects properties whose unique values an object other than `own` already has.
    fn check_unique(
        &self,
        kind: &CloudType,
        own: Option<&NativeId>,
        properties: &Map<String, Json>,
    ) -> Result<(), Refusal> {
        if kind.unique.is_empty() {
            return Ok(());
        }
        let twin = self.objects.iter().find(|(id, object)| {
            Some(*id) != own
                && object.type_name == kind.name
                && kind.unique.iter().all(|name| same_at(&object.properties, properties, name))
        });
        match twin {
            Some((id, _)) => Err((
                OperationErrorCode::AlreadyExists,
                format!("`{id}` has the same `{}`", kind.unique.join("`, `")),
            )),
            None => Ok(()),
        }
    }

    /// Generates a native id, such as `bucket-3`.
    pub(super) fn mint(&mut self, kind: &CloudType) -> NativeId {
        self.minted += 1;
        let short = kind.name.rsplit("::").next().unwrap_or("object").to_lowercase();
        NativeId::from(format!("{short}-{}", self.minted))
    }

    /// Generates a native id for the type with this name.
    pub(super) fn mint_for(&mut self, type_name: &str) -> NativeId {
        let kind = self.kind(type_name);
        self.mint(&kind)
    }
}

/// Turns the result of a successful write into the failure that the script asks for, if any.
fn scripted_result(done: ProgressResult, operation: Operation, outcome: &Outcome) -> ProgressResult {
    match outcome {
        Outcome::Usual | Outcome::Refused { .. } => done,
        Outcome::Half { code, message } => {
            let native_id = if operation == Operation::Create { done.native_id } else { None };
            ProgressResult { native_id, ..ProgressResult::failure(operation, *code, message) }
        }
        Outcome::DoneButDenied { code, message } => ProgressResult::failure(operation, *code, message),
    }
}

/// Adds the type's defaults for the properties that were not sent.
fn with_defaults(kind: &CloudType, sent: &Json) -> Result<Map<String, Json>, Refusal> {
    let Json::Object(sent) = sent else { return Err(invalid("the properties must be an object".to_owned())) };
    let mut properties = sent.clone();
    for (name, value) in &kind.defaults {
        if !properties.contains_key(name) {
            properties.insert(name.clone(), value.clone());
        }
    }
    Ok(properties)
}

/// The properties without the write-only ones.
fn shown(kind: &CloudType, properties: &Json) -> Json {
    let mut shown = properties.clone();
    if let Some(members) = shown.as_object_mut() {
        members.retain(|name, _| !kind.write_only.contains(name));
    }
    shown
}

/// Whether the property `name` is equal in both, or absent from both.
fn same_at(before: &Json, after: &Map<String, Json>, name: &str) -> bool {
    match (before.get(name), after.get(name)) {
        (Some(before), Some(after)) => same(before, after),
        (None, None) => true,
        _ => false,
    }
}

fn invalid(message: String) -> Refusal {
    (OperationErrorCode::InvalidRequest, message)
}

/// The error code of a reply, if it has one.
pub(super) fn code_of(reply: &Reply) -> Option<OperationErrorCode> {
    match reply {
        Reply::Progress(result) if result.operation_status == OperationStatus::Failure => result.error_code,
        Reply::Read(result) => result.error_code,
        Reply::List(result) => result.error_code,
        Reply::Progress(_) => None,
    }
}
