//! Builds and starts a step's call to its provider.
//!
//! The driver first grants a permit. The call's intent is then journaled before the call is emitted, so that its
//! outcome can be recovered after a crash.

use crate::durable_state::TrackKey;
use crate::live::{Activity, PendingCall};
use crate::operation::Operation;
use crate::step_properties::{ResolvedProperties, comparable_part, digest_part};
use crate::{Act, Call, CallId, CallKind, object_for_step};
use formwork_core_model::{
    Action, ClientToken, Entry, Failure, IntentKind, Lookup, LookupRule, NativeId, Object, OpenIntent,
    Outcome, Ownership, PinnedType, Replacement, Row, Schema, Segment, Step, Stored, Timestamp,
    TypeCapabilities, UniqueValue, WireCode, canonical_bytes, sha256_hex,
};
use std::sync::Arc;

impl Operation {
    /// Starts the call that was waiting for this permit, if it still is.
    pub(crate) fn on_permit(&mut self, now: Timestamp, key: TrackKey) {
        if !matches!(self.state(key), Some(Activity::Permit(_))) {
            return;
        }
        let Some(Activity::Permit(pending_call)) = self.take_live(key) else { return };
        self.issue(now, key, *pending_call);
    }

    /// Makes a call that was postponed.
    pub(crate) fn dispatch_again(&mut self, now: Timestamp, key: TrackKey) {
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(key.step) else { return };
        // A step that repeats an earlier operation's call has no call of its own yet.
        if key.undo || !self.resumes_earlier(step) {
            let Some(track) = self.facts.track(key).filter(|track| track.is_open()) else { return };
            // No call was made yet, so the step starts again from its beginning.
            if track.calls == 0 && !key.undo {
                self.execute(now, &plan, step);
                return;
            }
        }
        let pending_call = match (self.kind(key), self.intent(key)) {
            (IntentKind::Delete | IntentKind::Cleanup | IntentKind::Undo, Some(intent)) => {
                intent.native_id.clone().map(PendingCall::Delete)
            }
            (IntentKind::Undo, None) => self.made_by(key.step).map(PendingCall::Delete),
            (_, Some(intent)) if step.action == Action::Resolve => {
                let fills = self.refill(key.step, &intent.sent).unwrap_or_default();
                Some(PendingCall::Repeat(ResolvedProperties {
                    sent: intent.sent.clone(),
                    fills,
                    ..ResolvedProperties::default()
                }))
            }
            _ => match self.prepare(step) {
                Ok(prepared) => Some(PendingCall::Send(prepared)),
                Err(failure) => return self.fail(now, key, failure),
            },
        };
        match pending_call {
            Some(pending_call) => self.request_permit(now, key, pending_call),
            None => self.fail(now, key, missing_object(step)),
        }
    }

    /// Whether a step continues a call that an earlier operation left open.
    fn resumes_earlier(&self, step: &Step) -> bool {
        step.action == Action::Resolve && self.row_for(&step.row).is_some_and(|row| row.intent.is_some())
    }

    /// Records a call's intent, and emits the call.
    pub(crate) fn issue(&mut self, now: Timestamp, key: TrackKey, pending_call: PendingCall) {
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(key.step) else { return };
        let (intent, call) = match self.build_call(now, key, step, pending_call) {
            Ok(composed) => composed,
            Err(failure) => return self.fail(now, key, failure),
        };
        let attempt = intent.attempt;
        let row = call.row.clone();
        self.record(now, Entry::Intent { row: row.clone(), intent: Box::new(intent) });
        // A restored operation never calls the provider. A read decides the outcome instead.
        if self.restored {
            return self.inspect(now, key);
        }
        self.emit_started(now, key, &row, attempt);
        self.set_live(now, key, Activity::Calling);
        self.out.then.push(Act::Call(Box::new(call)));
    }

    /// Builds the call for the next attempt, and the intent that records it.
    fn build_call(
        &self,
        now: Timestamp,
        key: TrackKey,
        step: &Step,
        pending_call: PendingCall,
    ) -> Result<(OpenIntent, Call), Failure> {
        let row = self.row_for(&step.row).ok_or_else(|| missing_object(step))?;
        let kind = self.kind(key);
        let earlier = self.intent(key);
        let pending_call = match pending_call {
            PendingCall::Send(prepared) | PendingCall::Repeat(prepared) if kind == IntentKind::Update => {
                PendingCall::Send(self.with_live_values(step, row, prepared))
            }
            other => other,
        };
        let object = acted_on(row, step, kind, &pending_call);
        if object.is_none() && kind != IntentKind::Create {
            return Err(missing_object(step));
        }
        // A repeated call keeps the earlier intent's type, target, generation and token.
        let type_name = match (earlier, object) {
            (Some(earlier), _) => &earlier.type_name,
            (None, Some(object)) => &object.type_name,
            (None, None) => &step.type_name,
        };
        let pinned = self.pinned(type_name).or_else(|| self.pinned(&step.type_name));
        let PinnedType { schema, capabilities, .. } = pinned.ok_or_else(|| missing_object(step))?;
        let native_id = object.map(|object| object.native_id.clone());
        let sent = match &pending_call {
            PendingCall::Send(prepared) | PendingCall::Repeat(prepared) => prepared.sent.clone(),
            PendingCall::Delete(_) => Stored::empty_object(),
        };
        let target = match (earlier, object) {
            (Some(earlier), _) => &earlier.target,
            (None, Some(object)) => &object.target,
            (None, None) => &step.target,
        };
        let generation = earlier.map_or(row.generation, |earlier| earlier.generation);
        // See `token` for why only calls that cannot create an object get a token per operation.
        let may_create = kind == IntentKind::Create || capabilities.replacement == Replacement::Discovered;
        let within = if may_create { "" } else { self.id.as_str() };
        let fresh =
            || self.in_scope(type_name, self.token(row, step, key, native_id.as_ref(), &sent, within));
        let last = self.facts.track(key).map_or(0, |track| track.attempt);
        let before = earlier.map_or(0, |earlier| earlier.attempt);
        let intent = OpenIntent {
            operation: self.id.clone(),
            step: step.id,
            kind,
            attempt: last.max(before) + 1,
            generation,
            token: earlier.map_or_else(fresh, |earlier| earlier.token),
            not_after: now.plus(capabilities.timeout_millis),
            lookup: earlier
                .map_or_else(|| lookup(kind, capabilities, &sent), |earlier| earlier.lookup.clone()),
            type_name: type_name.clone(),
            target: target.clone(),
            deletion_policy: earlier.map_or(step.deletion_policy, |earlier| earlier.deletion_policy),
            sent,
            native_id,
            request_id: None,
        };
        let updated = if kind == IntentKind::Update { object } else { None };
        let call = Call {
            id: CallId { step: step.id, kind, attempt: intent.attempt },
            row: row.id.clone(),
            label: step.label.clone(),
            stack: step.stack.clone(),
            type_name: intent.type_name.clone(),
            target: intent.target.clone(),
            token: intent.token,
            not_after: intent.not_after,
            kind: self.call_kind(step, updated, schema, pending_call),
        };
        Ok((intent, call))
    }

    /// The request of a call. `updated` is the object of an update.
    fn call_kind(
        &self,
        step: &Step,
        updated: Option<&Object>,
        schema: &Arc<Schema>,
        pending_call: PendingCall,
    ) -> CallKind {
        match (pending_call, updated) {
            (PendingCall::Delete(native_id), _) => CallKind::Delete { native_id },
            (PendingCall::Send(prepared) | PendingCall::Repeat(prepared), Some(object)) => {
                let ownership = self.ownership(step);
                let sent = still_owned(&surely_sent(object, schema), &prepared.sent, ownership);
                CallKind::Update {
                    native_id: object.native_id.clone(),
                    prior: prepared.observed.unwrap_or_else(|| object.echo.clone()),
                    sent: self.removable(step, object, sent),
                    written: still_owned(&object.sent, &prepared.sent, ownership),
                    is_certain: object.certainty == formwork_core_model::Certainty::Certain,
                    schema: Arc::clone(schema),
                    desired: self.with_shared_elements(step, object, prepared.sent),
                    secrets: prepared.fills,
                    kept: prepared.kept,
                }
            }
            (PendingCall::Send(prepared) | PendingCall::Repeat(prepared), None) => {
                CallKind::Create { properties: prepared.sent, secrets: prepared.fills }
            }
        }
    }

    /// The client token: `HMAC(row id ‖ generation ‖ action ‖ digest(sent) ‖ native id ‖ within)`. A repeated
    /// call has the same token, and any other call a different one.
    ///
    /// A call that may create an object keeps its token across operations, or repeating it would create a
    /// second one; `within` is then empty. For other calls it is the operation's id. They are safe to repeat,
    /// and a failure does not raise the row's generation, so a provider that remembers the failure under the
    /// token would return it forever.
    fn token(
        &self,
        row: &Row,
        step: &Step,
        key: TrackKey,
        native_id: Option<&NativeId>,
        sent: &Stored,
        within: &str,
    ) -> ClientToken {
        let generation = row.generation.0.to_be_bytes();
        let action = if key.undo { "undo" } else { step.action.name() };
        let sent = sha256_hex(&canonical_bytes(&sent.comparable()));
        let object = native_id.map_or("", NativeId::as_str);
        let parts: [&[u8]; 6] = [
            row.id.as_str().as_bytes(),
            &generation,
            action.as_bytes(),
            sent.as_bytes(),
            object.as_bytes(),
            within.as_bytes(),
        ];
        ClientToken(self.key.token(&parts))
    }

    /// Which fields the declaration of a step owns.
    pub(crate) fn ownership(&self, step: &Step) -> Ownership {
        self.plan.ownership(step)
    }

    /// Ends a step that cannot continue: as failed or, if an earlier attempt may have had an effect, as
    /// uncertain or unknown.
    pub(crate) fn fail(&mut self, now: Timestamp, key: TrackKey, failure: Failure) {
        if self.facts.track(key).is_some_and(|track| track.in_doubt) {
            self.end_in_doubt(now, key, failure);
        } else {
            self.settle(now, key, Outcome::Failed { failure });
        }
    }
}

/// The object that a call acts on; none for a create.
fn acted_on<'r>(
    row: &'r Row,
    step: &Step,
    kind: IntentKind,
    pending_call: &PendingCall,
) -> Option<&'r Object> {
    match pending_call {
        PendingCall::Delete(native_id) => object_for_step(row, step, native_id),
        PendingCall::Send(_) | PendingCall::Repeat(_) if kind == IntentKind::Update => row.current.as_ref(),
        PendingCall::Send(_) | PendingCall::Repeat(_) => None,
    }
}

/// The last sent properties that an update may remove. A property that is missing from the declaration is removed only
/// under `Ownership::Full`, as in the plan (INV-4).
fn still_owned(sent: &Stored, desired: &Stored, ownership: Ownership) -> Stored {
    if ownership == Ownership::Full {
        return sent.clone();
    }
    let Some(members) = sent.members() else { return sent.clone() };
    let declared =
        members.into_iter().filter(|(name, _)| desired.child(&Segment::Key(name.clone())).is_some());
    Stored::object(declared.collect())
}

/// The last sent properties. If the object is not certain, the provider's secret and write-only values are
/// unknown. They are then null here, so that the patch includes them again.
fn surely_sent(object: &Object, schema: &Schema) -> Stored {
    if object.certainty == formwork_core_model::Certainty::Certain {
        return object.sent.clone();
    }
    let Some(members) = object.sent.members() else { return object.sent.clone() };
    let unknown = Stored::Plain(formwork_core_model::Json::Null);
    let known = members.into_iter().map(|(name, member)| {
        let is_write_only = schema.property(&name).is_some_and(|property| property.hint.write_only);
        let Ok(member) = member.try_map(&mut |_, leaf| {
            let leaf = if leaf.digest().is_some() { unknown.clone() } else { Stored::Leaf(leaf.clone()) };
            Ok::<_, std::convert::Infallible>(Some(leaf))
        });
        match member {
            Some(member) if !is_write_only => (name, member),
            _ => (name, unknown.clone()),
        }
    });
    Stored::object(known.collect())
}

/// How the object can be found if the outcome stays unknown.
pub(crate) fn lookup(kind: IntentKind, capabilities: &TypeCapabilities, sent: &Stored) -> Lookup {
    match (&capabilities.lookup, kind) {
        (LookupRule::Token, _) => Lookup::Token,
        (LookupRule::ByNativeId(path), IntentKind::Create) => match comparable_part(sent, path) {
            Some(serde_json::Value::String(id)) => Lookup::ByNativeId(NativeId::new(id)),
            _ => Lookup::None,
        },
        (LookupRule::ByUnique(paths), IntentKind::Create) => {
            let values = paths.iter().map(|path| {
                let value = match digest_part(sent, path) {
                    Some(digest) => UniqueValue::Digest(digest),
                    None => UniqueValue::Clear(comparable_part(sent, path)?),
                };
                Some((path.clone(), value))
            });
            // A lookup by only some of the unique properties could find an object that is not ours.
            values.collect::<Option<Vec<_>>>().map_or(Lookup::None, Lookup::ByUnique)
        }
        _ => Lookup::None,
    }
}

/// The internal error for a step whose row or object is missing from the state.
fn missing_object(step: &Step) -> Failure {
    let message = format!("The ledger no longer has a native id for `{}`.", step.label);
    Failure::new(WireCode::InternalError, message)
}
