//! Builds a step's call to its provider, with its intent and its token.

use crate::durable_state::TrackKey;
use crate::live::PendingCall;
use crate::progress::Progress;
use crate::provider::scoped;
use crate::step_properties::{ResolvedProperties, comparable_part, digest_part};
use crate::values::Values;
use crate::{AskCall, Call, CallId, CallKind, object_for_step};
use formwork_core_model::{
    Certainty, ClientToken, ErrorCode, Failure, IntentKind, Json, Lookup, LookupRule, NativeId, Object,
    OpenIntent, Ownership, PinnedType, Replacement, Row, Schema, Segment, Step, Stored, Timestamp,
    TypeCapabilities, TypeName, UniqueValue, canonical_bytes, sha256_hex,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A read-only view that builds the requests which carry a step's values.
pub(crate) struct CallBuilder<'a> {
    pub(crate) progress: &'a Progress,
    pub(crate) values: Values<'a>,
    pub(crate) token_scopes: &'a BTreeMap<TypeName, String>,
    /// Whether the operation comes from a backup, and so may only read.
    pub(crate) restored: bool,
}

impl CallBuilder<'_> {
    /// Builds the call for the next attempt, and the intent that records it.
    pub(crate) fn build_call(
        &self,
        now: Timestamp,
        key: TrackKey,
        step: &Step,
        pending_call: PendingCall,
    ) -> Result<(OpenIntent, Call), Failure> {
        let row = self.progress.row_for(&step.row).ok_or_else(|| missing_object(step))?;
        let kind = self.progress.kind(key);
        let earlier = self.progress.intent(key);
        let pending_call = match pending_call {
            PendingCall::Send(mut prepared) => {
                if kind == IntentKind::Update {
                    prepared = self.values.with_live_values(step, row, prepared);
                }
                self.values.conceal_pasted(step, &mut prepared);
                PendingCall::Send(prepared)
            }
            delete @ PendingCall::Delete(_) => delete,
        };
        let object = acted_on(row, step, kind, &pending_call);
        if object.is_none() && kind != IntentKind::Create {
            return Err(missing_object(step));
        }
        // A repeated call keeps the earlier intent's type, target, generation and token.
        let (type_name, target) = match (earlier, object) {
            (Some(earlier), _) => (&earlier.type_name, &earlier.target),
            (None, Some(object)) => (&object.type_name, &object.target),
            (None, None) => (&step.type_name, &step.target),
        };
        let pinned = self.progress.pinned(type_name).or_else(|| self.progress.pinned(&step.type_name));
        let PinnedType { schema, capabilities, .. } = pinned.ok_or_else(|| missing_object(step))?;
        let native_id = object.map(|object| object.native_id.clone());
        let sent = match &pending_call {
            PendingCall::Send(prepared) => prepared.sent.clone(),
            PendingCall::Delete(_) => Stored::empty_object(),
        };
        let generation = earlier.map_or(row.generation, |earlier| earlier.generation);
        // See `token` for why only calls that cannot create an object get a token per operation.
        let may_create = kind == IntentKind::Create || capabilities.replacement == Replacement::Discovered;
        let within = if may_create { "" } else { self.progress.id.as_str() };
        let fresh =
            || self.in_scope(type_name, self.token(row, step, key, native_id.as_ref(), &sent, within));
        let last = self.progress.facts.track(key).map_or(0, |track| track.attempt);
        let before = earlier.map_or(0, |earlier| earlier.attempt);
        let intent = OpenIntent {
            operation: self.progress.id.clone(),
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
            (PendingCall::Send(prepared), Some(object)) => {
                let ownership = self.progress.ownership(step);
                let sent = still_owned(&surely_sent(object, schema), &prepared.sent, ownership);
                CallKind::Update {
                    native_id: object.native_id.clone(),
                    prior: formwork_planner::with_removals(
                        step,
                        prepared.observed.unwrap_or_else(|| object.echo.clone()),
                    ),
                    sent: self.values.removable(step, object, sent),
                    written: still_owned(&object.sent, &prepared.sent, ownership),
                    is_certain: object.certainty == Certainty::Certain,
                    schema: Arc::clone(schema),
                    desired: self.values.with_shared_elements(step, object, prepared.sent),
                    secrets: prepared.fills,
                    kept: prepared.kept,
                }
            }
            (PendingCall::Send(prepared), None) => {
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
        ClientToken(self.values.key.token(&parts))
    }

    /// Adds the type's scope, if it has one, to a new token.
    fn in_scope(&self, type_name: &TypeName, token: ClientToken) -> ClientToken {
        // A restored operation's calls left no receipts here, so a missing one must not prove that none was made.
        if self.restored {
            return token;
        }
        self.token_scopes.get(type_name).map_or(token, |scope| scoped(token, scope))
    }

    /// Builds the question about a step's change to `object`, or about a data source if there is none.
    pub(crate) fn ask_call(
        &self,
        now: Timestamp,
        step: &Step,
        prepared: &ResolvedProperties,
        object: Option<(NativeId, Stored)>,
    ) -> AskCall {
        let timeout = self.progress.capabilities(step).map_or(0, |capabilities| capabilities.timeout_millis);
        let sending = match self.progress.row_for(&step.row) {
            Some(row) => self.values.with_live_values(step, row, prepared.clone()),
            None => prepared.clone(),
        };
        AskCall {
            step: step.id,
            row: self.progress.row_id(&step.row),
            type_name: step.type_name.clone(),
            target: step.target.clone(),
            object,
            properties: sending.sent,
            secrets: sending.fills,
            dependencies: step.references.iter().map(|row| self.progress.row_id(row)).collect(),
            deadline: now.plus(timeout),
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
        PendingCall::Send(_) if kind == IntentKind::Update => row.current.as_ref(),
        PendingCall::Send(_) => None,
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
    if object.certainty == Certainty::Certain {
        return object.sent.clone();
    }
    let Some(members) = object.sent.members() else { return object.sent.clone() };
    let unknown = Stored::Plain(Json::Null);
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
pub(crate) fn missing_object(step: &Step) -> Failure {
    let message = format!("The ledger no longer has a native id for `{}`.", step.label);
    Failure::new(ErrorCode::InternalError, message)
}
