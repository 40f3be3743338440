//! Steps of types whose provider takes part in planning: the check before an update, data sources, and token
//! scopes.
//!
//! A *token* is a call's idempotency token. A token's last bytes can name a *scope*, outside which the call's receipt
//! cannot be found.

use crate::durable_state::TrackKey;
use crate::live::{Activity, PendingCall};
use crate::operation::Operation;
use crate::step::{adopted, drifted, recorded};
use crate::step_properties::ResolvedProperties;
use crate::{Act, SecretFill};
use formwork_core_model::{
    Action, Certainty, ClientToken, Failure, InputLeaf, InputPart, Inputs, Json, NativeId, Object, Outcome,
    Patch, Path, Row, RowId, Step, StepId, Stored, TargetRev, Timestamp, TypeAbilities, TypeName, sha256_hex,
};
use formwork_planner::{data_id, is_null_output};
use std::convert::Infallible;
use std::sync::Arc;

/// How many bytes at the end of a token name its scope.
const SCOPE_BYTES: usize = 8;

/// A question to a provider with a step's final values. It changes nothing.
#[derive(Clone, Debug, PartialEq)]
pub struct AskCall {
    /// The step.
    pub step: StepId,
    /// The row.
    pub row: RowId,
    /// The type.
    pub type_name: TypeName,
    /// The target.
    pub target: TargetRev,
    /// The object whose change is asked about, with its properties; `None` reads a data source.
    pub object: Option<(NativeId, Stored)>,
    /// The properties that would be sent.
    pub properties: Stored,
    /// The secrets to insert into the properties.
    pub secrets: Vec<SecretFill>,
    /// The rows that the step refers to. A data source may return their secrets.
    pub dependencies: Vec<RowId>,
    /// The time at which to stop waiting.
    pub deadline: Timestamp,
}

/// The answer to an [`AskCall`].
#[derive(Clone, Debug, PartialEq)]
pub enum AskAnswer {
    /// The effect that sending the properties would have.
    Opinion {
        /// The paths that would change.
        changes: Vec<Path>,
        /// Whether that needs a replacement.
        replaces: bool,
    },
    /// The values of a data source, secrets as digests.
    Data(Stored),
    /// The provider rejects the properties, or did not answer.
    Failed(Failure),
}

/// Whether a token was created in this scope. Only then does repeating it find the first call's outcome.
pub fn is_in_scope(token: &ClientToken, scope: &str) -> bool {
    scoped(*token, scope) == *token
}

/// Overwrites the end of a token with the start of the scope's hash.
fn scoped(ClientToken(mut token): ClientToken, scope: &str) -> ClientToken {
    let start = token.len() - SCOPE_BYTES;
    token[start..].copy_from_slice(&sha256_hex(scope.as_bytes()).as_bytes()[..SCOPE_BYTES]);
    ClientToken(token)
}

impl Operation {
    /// Sets the scope of a type's new tokens. It becomes part of them, so each intent records it.
    pub fn set_token_scope(&mut self, type_name: TypeName, scope: String) {
        self.token_scopes.insert(type_name, scope);
    }

    /// Adds the type's scope, if it has one, to a new token.
    pub(crate) fn in_scope(&self, type_name: &TypeName, token: ClientToken) -> ClientToken {
        // A restored operation's calls left no receipts here, so a missing one must not prove that none was made.
        if self.restored {
            return token;
        }
        self.token_scopes.get(type_name).map_or(token, |scope| scoped(token, scope))
    }

    /// The abilities that the plan recorded for a type; the defaults for an unknown type.
    pub(crate) fn abilities(&self, type_name: &TypeName) -> TypeAbilities {
        self.plan.abilities(type_name)
    }

    /// The inputs with null for each reference to an output that a provider left out because it is null; `None` if there
    /// is no such reference.
    pub(crate) fn with_null_outputs(&self, inputs: &Inputs) -> Option<Inputs> {
        let is_null = |bound: &formwork_core_model::BoundRef| {
            let Some(object) = self.row_for(&bound.row).and_then(|row| row.current.as_ref()) else {
                return false;
            };
            self.pinned(&object.type_name).is_some_and(|pinned| {
                is_null_output(
                    &pinned.schema,
                    &pinned.capabilities,
                    pinned.abilities,
                    &object.sent,
                    &object.echo,
                    &bound.reference,
                )
            })
        };
        let nulled = |leaf: &InputLeaf| match leaf {
            InputLeaf::Ref(bound) => is_null(bound).then_some(Inputs::Plain(Json::Null)),
            InputLeaf::Formula(formula, operands) => {
                let is_null = |part: &InputPart| matches!(part, InputPart::Ref(bound) if is_null(bound));
                operands.iter().find(|part| is_null(part))?;
                let formula = formula.with_nulls(&|at| operands.get(at).is_some_and(is_null));
                Some(Inputs::Leaf(InputLeaf::Formula(formula, operands.clone())))
            }
            InputLeaf::Template(_) | InputLeaf::Secret { .. } | InputLeaf::Kept(_) => None,
        };
        let mut any = false;
        inputs.for_each_leaf(&mut |_, leaf| any = any || nulled(leaf).is_some());
        if !any {
            return None;
        }
        let Ok(mapped) = inputs.try_map::<_, Infallible>(&mut |_, leaf| {
            Ok(Some(nulled(leaf).unwrap_or_else(|| Inputs::Leaf(leaf.clone()))))
        });
        mapped
    }

    /// Stores the values that a data source had when the plan was made, or reads it now.
    pub(crate) fn read_data(&mut self, now: Timestamp, step: &Step) {
        match (self.prepare(step), &step.before) {
            (Err(failure), _) => self.settle(now, TrackKey::forward(step.id), Outcome::Failed { failure }),
            (Ok(prepared), Some(values)) => self.keep_data(now, step, prepared, values.clone()),
            (Ok(prepared), None) => self.ask_provider(now, step, prepared, None),
        }
    }

    /// Ends the step of a data source, and records its values as the row's object.
    fn keep_data(&mut self, now: Timestamp, step: &Step, prepared: ResolvedProperties, values: Stored) {
        let object = Object { sent: prepared.sent, ..adopted(step, &data_id(&values), values) };
        self.settle(now, TrackKey::forward(step.id), Outcome::Recorded { object: Some(Box::new(object)) });
    }

    /// Continues a create, update or replacement of a type whose provider plans. If the object may already
    /// match its declaration, or the call might do more than was approved, the provider is asked first.
    pub(crate) fn request_call_after_asking(
        &mut self,
        now: Timestamp,
        step: &Step,
        prepared: ResolvedProperties,
    ) {
        let key = TrackKey::forward(step.id);
        if self.is_idle(step, &prepared) {
            return self.settle(now, key, Outcome::NoOp);
        }
        let Some(row) = self.row_for(&step.row) else { return self.settle(now, key, Outcome::NoOp) };
        let asks = step.action == Action::Update || self.was_resolved(row);
        let object = row.current.as_ref().filter(|object| asks && object.type_name == step.type_name);
        match object {
            Some(object) if object.certainty != Certainty::Tainted => {
                let prior = (
                    object.native_id.clone(),
                    prepared.observed.clone().unwrap_or_else(|| object.echo.clone()),
                );
                self.ask_provider(now, step, prepared, Some(prior));
            }
            Some(_) if step.action != Action::Replace => {
                let failure = drifted(step, "an interrupted create failed half-way");
                self.settle(now, key, Outcome::Failed { failure });
            }
            _ => self.request_permit(now, key, PendingCall::Send(prepared)),
        }
    }

    /// Asks the provider what sending the properties would change in `object`. Without an object, reads a data source.
    fn ask_provider(
        &mut self,
        now: Timestamp,
        step: &Step,
        prepared: ResolvedProperties,
        object: Option<(NativeId, Stored)>,
    ) {
        let timeout = self.capabilities(step).map_or(0, |capabilities| capabilities.timeout_millis);
        let sending = match self.row_for(&step.row) {
            Some(row) => self.with_live_values(step, row, prepared.clone()),
            None => prepared.clone(),
        };
        let call = AskCall {
            step: step.id,
            row: self.row_id(&step.row),
            type_name: step.type_name.clone(),
            target: step.target.clone(),
            object,
            properties: sending.sent,
            secrets: sending.fills,
            dependencies: step.references.iter().map(|row| self.row_id(row)).collect(),
            deadline: now.plus(timeout),
        };
        self.set_live(now, TrackKey::forward(step.id), Activity::Asking(Box::new(prepared)));
        self.out.then.push(Act::Ask(Box::new(call)));
    }

    /// Handles the provider's answer to an [`AskCall`]. Stores a data source's values, records an object that needs no
    /// change, fails the step if the change exceeds the approved plan, or else goes on to the call.
    pub(crate) fn on_asked(&mut self, now: Timestamp, step: StepId, answer: AskAnswer) {
        let key = TrackKey::forward(step);
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(step) else { return };
        if !matches!(self.state(key), Some(Activity::Asking(_))) {
            return;
        }
        let Some(Activity::Asking(prepared)) = self.take_live(key) else { return };
        // An object that is not ready gets its update even if nothing would change.
        let waits = step.action == Action::Update && self.row_for(&step.row).is_some_and(Row::is_unready);
        let outcome = match answer {
            AskAnswer::Data(values) => return self.keep_data(now, step, *prepared, values),
            AskAnswer::Failed(failure) => Outcome::Failed { failure },
            AskAnswer::Opinion { changes, replaces: false } if changes.is_empty() && !waits => {
                Outcome::Recorded {
                    object: self.row_for(&step.row).and_then(|row| recorded(step, row, &prepared)),
                }
            }
            // The plan could not show what the replacement of another object would take from this one.
            AskAnswer::Opinion { replaces: false, .. }
                if step.action == Action::Update
                    && self.must_reread(step)
                    && !plan.is_group(&step.type_name) =>
            {
                return self.request_permit(now, key, PendingCall::Send(*prepared));
            }
            AskAnswer::Opinion { changes, replaces } => match unapproved(step, &changes, replaces) {
                Some(why) => Outcome::Failed { failure: drifted(step, &why) },
                None => return self.request_permit(now, key, PendingCall::Send(*prepared)),
            },
        };
        self.settle(now, key, outcome);
    }
}

/// Describes a change that the provider now plans and the approved plan did not show, if there is one.
fn unapproved(step: &Step, changes: &[Path], replaces: bool) -> Option<String> {
    match (&step.action, &step.patch) {
        (Action::Replace, _) => None,
        (Action::Create, _) => {
            Some("an interrupted create had succeeded with different properties".to_owned())
        }
        _ if replaces => Some("its provider now wants to replace it, and an update was planned".to_owned()),
        (_, Patch::Final(planned)) => {
            // The elements of a set may be reordered once its values are known, so whole properties are
            // compared.
            let is_planned = |path: &Path| {
                planned.iter().any(|change| change.path.segments().first() == path.segments().first())
            };
            let path = changes.iter().find(|path| !is_planned(path))?;
            Some(format!("its provider now also wants to change `{path}`, which the plan did not show"))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_in_the_scope_that_it_was_made_under_and_in_no_other() {
        let token = scoped(ClientToken([7; 32]), "here");
        assert!(is_in_scope(&token, "here"));
        assert!(!is_in_scope(&token, "elsewhere") && !is_in_scope(&ClientToken([7; 32]), "here"));
    }
}
