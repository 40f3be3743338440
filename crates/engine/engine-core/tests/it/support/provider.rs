//! A scripted provider that records its calls.

use formwork_core_model::{
    ErrorCode, Failure, IntentKind, Json, Lookup, NativeId, OperationErrorCode, Stored, Timestamp,
    UniqueValue, fingerprint,
};
use formwork_engine_core::{Answer, Call, CallKind, LookupResult, ReadAnswer};
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};

use super::World;

/// The provider's scripted reply to one call.
#[derive(Clone, Debug)]
pub enum Reply {
    /// It fails without effect.
    Fail(OperationErrorCode),
    /// It fails without effect, with these details, after this many polls.
    Advised(u32, OperationErrorCode, Json),
    /// It fails and leaves this object.
    FailLeaving(OperationErrorCode, &'static str),
    /// It takes effect, but the response is lost.
    EffectThenLost,
    /// It has no effect, and the response is lost.
    Lost,
    /// It is never sent.
    Unsent,
    /// It takes this many polls.
    Slow(u32),
    /// It is accepted, and then fails.
    SlowThenFail(u32, OperationErrorCode),
    /// It is accepted under the id of this object, and then fails.
    NamedThenFail(&'static str, OperationErrorCode),
    /// It takes effect, but reports a failure.
    EffectThenFail(OperationErrorCode),
    /// An update changes nothing, and succeeds.
    Ignored,
    /// An update creates a new object, or a create returns this one.
    Another(&'static str),
    /// No answer comes at all.
    Silence,
}

/// A provider with a script.
#[derive(Clone, Debug, Default)]
pub struct Provider {
    pub objects: BTreeMap<String, Json>,
    outcomes: BTreeMap<String, Answer>,
    script: BTreeMap<(String, &'static str), VecDeque<Reply>>,
    pending: BTreeMap<String, (u32, Answer)>,
    made: BTreeMap<String, u32>,
    pub log: Vec<String>,
    pub attempts: Vec<(String, Timestamp)>,
    pub polls: u32,
}

impl Provider {
    pub fn from_world(world: &World) -> Self {
        let mut provider = Self::default();
        for row in &world.rows {
            for object in row.current.iter().chain(&row.deposed) {
                provider.objects.insert(object.native_id.to_string(), object.echo.comparable());
            }
        }
        provider
    }

    pub fn on(mut self, label: &str, verb: &'static str, replies: &[Reply]) -> Self {
        self.script.insert((label.to_owned(), verb), replies.iter().cloned().collect());
        self
    }

    pub fn call(&mut self, call: &Call, now: Timestamp) -> Option<Answer> {
        let verb = match (&call.kind, call.id.kind) {
            (_, IntentKind::Undo) => "undo",
            (CallKind::Create { .. }, _) => "create",
            (CallKind::Update { .. }, _) => "update",
            (CallKind::Delete { .. }, IntentKind::Cleanup) => "cleanup",
            (CallKind::Delete { .. }, _) => "delete",
        };
        self.attempts.push((format!("{verb} {}", call.label), now));
        let token = call.token.to_string();
        if let Some(outcome) = self.outcomes.get(&token) {
            return Some(outcome.clone());
        }
        let script = self.script.get_mut(&(call.label.to_string(), verb));
        match script.and_then(VecDeque::pop_front) {
            None => Some(self.effect(call, verb, &token, None)),
            Some(Reply::Fail(code)) => Some(self.refuse(&token, code, None)),
            Some(Reply::Advised(polls, code, meta)) => {
                let failed = Answer::Failure { code, failure: failure(code).meta(meta), native_id: None };
                if polls == 0 {
                    return Some(failed);
                }
                let request_id = format!("request-{}", self.attempts.len());
                self.pending.insert(request_id.clone(), (polls, failed));
                Some(Answer::InProgress { request_id, native_id: None })
            }
            Some(Reply::FailLeaving(code, left)) => {
                self.objects.insert(left.to_owned(), json!({ "half": true }));
                Some(self.refuse(&token, code, Some(left)))
            }
            Some(Reply::EffectThenLost) => {
                self.effect(call, verb, &token, None);
                Some(lost(false))
            }
            Some(Reply::EffectThenFail(code)) => {
                self.effect(call, verb, &token, None);
                Some(refusal(code, None))
            }
            Some(Reply::NamedThenFail(id, code)) => {
                self.objects.insert(id.to_owned(), json!({ "name": call.label }));
                self.accept(&token, 1, refusal(code, None));
                Some(Answer::InProgress { request_id: token, native_id: Some(id.into()) })
            }
            Some(Reply::Ignored) => {
                let CallKind::Update { prior, .. } = &call.kind else { panic!("an update") };
                Some(Answer::Success { native_id: None, properties: Some(prior.clone()) })
            }
            Some(Reply::Lost) => Some(lost(false)),
            Some(Reply::Unsent) => Some(lost(true)),
            Some(Reply::Another(id)) => Some(self.effect(call, verb, &token, Some(id))),
            Some(Reply::Silence) => None,
            Some(Reply::Slow(polls)) => {
                let done = self.effect(call, verb, &token, None);
                Some(self.accept(&token, polls, done))
            }
            Some(Reply::SlowThenFail(polls, code)) => {
                let failed = refusal(code, None);
                Some(self.accept(&token, polls, failed))
            }
        }
    }

    fn accept(&mut self, token: &str, polls: u32, outcome: Answer) -> Answer {
        self.pending.insert(token.to_owned(), (polls, outcome));
        let answer = Answer::InProgress { request_id: token.to_owned(), native_id: None };
        self.outcomes.insert(token.to_owned(), answer.clone());
        answer
    }

    fn refuse(&mut self, token: &str, code: OperationErrorCode, left: Option<&str>) -> Answer {
        let answer = refusal(code, left);
        // Transient failures are not remembered.
        if matches!(code, OperationErrorCode::InvalidRequest | OperationErrorCode::AccessDenied) {
            self.outcomes.insert(token.to_owned(), answer.clone());
        }
        answer
    }

    fn effect(&mut self, call: &Call, verb: &str, token: &str, another: Option<&str>) -> Answer {
        let (native_id, properties) = match &call.kind {
            CallKind::Create { properties, .. } => {
                let count = self.made.entry(call.label.to_string()).or_default();
                *count += 1;
                (
                    another.map_or_else(|| format!("{}-{count}", call.label), str::to_owned),
                    Some(properties.clone()),
                )
            }
            CallKind::Update { native_id, desired, .. } => {
                (another.map_or_else(|| native_id.to_string(), str::to_owned), Some(desired.clone()))
            }
            CallKind::Delete { native_id } => (native_id.to_string(), None),
        };
        self.log.push(format!("{verb} {native_id}"));
        match &properties {
            Some(properties) => self.objects.insert(native_id.clone(), properties.comparable()),
            None => self.objects.remove(&native_id),
        };
        let properties = properties.map(|properties| Stored::Plain(properties.comparable()));
        let answer = Answer::Success { native_id: Some(native_id.as_str().into()), properties };
        self.outcomes.insert(token.to_owned(), answer.clone());
        answer
    }

    pub fn poll(&mut self, request: &str) -> Answer {
        self.polls += 1;
        let Some((polls, outcome)) = self.pending.get_mut(request) else {
            return refusal(OperationErrorCode::NotFound, None);
        };
        if *polls > 1 {
            *polls -= 1;
            return Answer::InProgress { request_id: request.to_owned(), native_id: None };
        }
        self.outcomes.insert(request.to_owned(), outcome.clone());
        outcome.clone()
    }

    pub fn read(&self, native_id: &NativeId) -> ReadAnswer {
        match self.objects.get(native_id.as_str()) {
            Some(properties) => {
                let properties: Stored = properties.clone().into();
                ReadAnswer::Present { fingerprint: fingerprint(&properties), properties }
            }
            None => ReadAnswer::Gone,
        }
    }

    pub fn find(&self, lookup: &Lookup) -> LookupResult {
        let found: Vec<_> = match lookup {
            Lookup::ByNativeId(id) => {
                self.objects.iter().filter(|(native_id, _)| **native_id == *id.as_str()).collect()
            }
            Lookup::ByUnique(values) => {
                let matches = |properties: &Json| {
                    values.iter().all(|(path, value)| match value {
                        UniqueValue::Clear(value) => path.get(properties) == Some(value),
                        UniqueValue::Digest(_) => false,
                    })
                };
                self.objects.iter().filter(|(_, properties)| matches(properties)).collect()
            }
            Lookup::Token | Lookup::None => {
                return LookupResult::Unsure { detail: "there is no way".to_owned() };
            }
        };
        match found.as_slice() {
            [] => LookupResult::Nothing,
            [(native_id, properties)] => LookupResult::One {
                native_id: native_id.as_str().into(),
                properties: Stored::Plain((*properties).clone()),
            },
            _ => LookupResult::Unsure { detail: "several match".to_owned() },
        }
    }
}

pub fn failure(code: OperationErrorCode) -> Failure {
    Failure { code: code.as_str().to_owned(), message: format!("provider says {code}"), meta: None }
}

pub fn refusal(code: OperationErrorCode, left: Option<&str>) -> Answer {
    Answer::Failure { code, failure: failure(code), native_id: left.map(NativeId::from) }
}

pub fn lost(unsent: bool) -> Answer {
    Answer::Lost { failure: Failure::new(ErrorCode::PluginUnavailable, "the plugin is gone"), unsent }
}
