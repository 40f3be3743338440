//! Shows the outputs of stacks, and reveals the secret ones to a caller who may read them.

use crate::formae::State;
use crate::records::stacks::outputs::{
    StackRows, load_referred, load_stack, refers_to_secret, resolved, row_of, shown,
};
use crate::records::stacks::secret_outputs::{is_sealed, open_declaration};
use crate::records::stacks::{known_stack, may_any, visible_stacks};
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, LIST, READ_SECRETS, stack_request};
use formwork_api::StackOutputs;
use formwork_core_model::{
    ErrorCode, Expr, ExprLeaf, Json, Operand, Part, ProjectId, Ref, RefTarget, Secret, Visibility,
    references_in,
};
use formwork_deploy::authorise::{Effect, Effects, Purpose};
use formwork_forma_model::wire;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use futures_util::future::BoxFuture;
use indexmap::IndexMap;

/// The values of a stack's outputs, by name.
#[derive(Debug)]
pub struct ReadableOutputs {
    pub public: IndexMap<String, Json>,
    /// The secret ones that the caller may reveal.
    pub secret: IndexMap<String, Secret<Json>>,
}

impl State {
    /// The outputs of a stack. Each secret one is authorised and audited as in [`State::secret_output`], and left out if the
    /// caller may not reveal it.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may list the stack; `RESOURCE_NOT_FOUND`, `SECRET_UNAVAILABLE`.
    pub fn readable_outputs<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
    ) -> BoxFuture<'a, Result<ReadableOutputs, ControlError>> {
        Box::pin(async move {
            let project = &authorise::project_of(principal, project)?;
            authorise::check_allowed(principal, &stack_request(LIST, project, stack))?;
            let all = self.outputs(principal, Some(project)).await?;
            let found = all
                .into_iter()
                .find(|outputs| outputs.stack == stack)
                .ok_or_else(|| ControlError::not_found("Stack", stack))?;
            let mut outputs =
                ReadableOutputs { public: found.outputs.into_iter().collect(), secret: IndexMap::new() };
            // Such a caller has asked for no secret, so the audit log gets no denial.
            if !may_any(principal, &[APPLY, READ_SECRETS], project, stack) {
                return Ok(outputs);
            }
            for name in found.secret {
                let value = match self.secret_output(principal, Some(project), stack, &name).await {
                    Err(error) if error.code == ErrorCode::Forbidden => continue,
                    value => value?,
                };
                outputs.secret.insert(name, value);
            }
            Ok(outputs)
        })
    }

    /// The value of a secret output. This needs the right to apply its stack or to read that stack's secrets, and the same
    /// for each stack whose secrets it refers to. Every such read is audited.
    ///
    /// # Errors
    /// `FORBIDDEN`, `NOT_FOUND`, `SECRET_UNAVAILABLE`.
    pub fn secret_output<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Secret<Json>, ControlError>> {
        Box::pin(async move {
            let project = &authorise::project_of(principal, project)?;
            let reading =
                Effect::Secret { stack: stack.to_owned(), reference: format!("{stack}/outputs.{name}") };
            // The right to plan is not enough: a plan shows no secret.
            let caller = &self
                .pipeline
                .authoriser
                .authorise(principal, project, Purpose::Apply, reading.into())
                .await?;
            let named = known_stack(&self.services, project, stack).await?;
            let doc = named.doc().cloned().unwrap_or_default();
            let not_found = || {
                let message = format!("The stack '{stack}' has no secret output '{name}'.");
                ControlError::new(ErrorCode::ResourceNotFound, message)
            };
            let stored = doc.outputs.get(name).ok_or_else(not_found)?;
            let unavailable = |why: &str| {
                let message = format!("The output '{name}' has no value: {why}. Apply its stack again.");
                ControlError::new(ErrorCode::SecretUnavailable, message)
            };
            if doc.unconfirmed_outputs.contains(name) {
                return Err(unavailable("the apply that declared it has not succeeded"));
            }
            let declared = open_declaration(&self.services, project, &named.id, name, stored)
                .ok_or_else(|| unavailable("it cannot be decrypted"))?;

            let mut effects = Effects::default();
            // The caller must be allowed to refer to every stack that the output shows a value of.
            effects.add_shown(stack, &declared);
            caller.authorise(effects).await?;
            let mut rows = StackRows::new();
            // Find the references to secrets, each of which needs a permission. The `hidden` ones must be fetched.
            let mut hidden = Vec::new();
            let mut effects = Effects::default();
            for reference in references_in(&declared) {
                let RefTarget::Resource { stack: Some(source), .. } = &reference.to else { continue };
                load_stack(&*self.services.reader, project, &source.name, &mut rows).await?;
                let is_hidden = shown(&rows, reference) == Operand::Pending;
                if is_hidden || reference.visibility == Visibility::Opaque {
                    effects.add(Effect::Secret {
                        stack: source.name.to_string(),
                        reference: reference.to_string(),
                    });
                }
                if is_hidden {
                    hidden.push(reference);
                }
            }
            if !is_sealed(stored) && !refers_to_secret(&rows, &declared) {
                return Err(not_found());
            }
            caller.authorise(effects).await?;
            caller.audit_secrets().await?;

            let mut fetched = Vec::new();
            for reference in hidden {
                let row = row_of(&rows, reference)
                    .ok_or_else(|| unavailable(&format!("`{reference}` does not exist")))?;
                fetched
                    .push((self.pipeline.observer.reveal(caller, project, row, reference).await?, reference));
            }
            let operand = |reference: &Ref| match fetched.iter().find(|(_, source)| *source == reference) {
                Some((value, _)) => Operand::Known(value.expose().clone()),
                None => shown(&rows, reference),
            };
            let value = resolved(&exposed(&declared, &operand), &operand);
            value.map(Secret::new).ok_or_else(|| unavailable("it refers to something that does not exist"))
        })
    }

    /// The outputs of each stack of a project that the caller may list, by the stack's label.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn outputs<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Vec<StackOutputs>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let mut all = Vec::new();
            let mut rows = StackRows::new();
            for record in
                visible_stacks(&self.services, principal, &project, &Query::default(), "stack").await?
            {
                let mut outputs = StackOutputs {
                    stack: record.doc.label,
                    source_project: record.doc.source_project,
                    source_environment: record.doc.source_environment.map(|name| name.to_string()),
                    source_file: record.doc.source_file,
                    ..StackOutputs::default()
                };
                for (name, stored) in record.doc.outputs {
                    if record.doc.unconfirmed_outputs.contains(&name) {
                        outputs.unavailable.push(name);
                        continue;
                    }
                    if is_sealed(&stored) {
                        outputs.secret.push(name);
                        continue;
                    }
                    let mut value = None;
                    if let Ok(declared) = wire::read_value(stored, &project) {
                        load_referred(&self.services, principal, &project, &declared, &mut rows).await?;
                        if refers_to_secret(&rows, &declared) {
                            outputs.secret.push(name);
                            continue;
                        }
                        value = resolved(&declared, &|reference| shown(&rows, reference));
                    }
                    match value {
                        Some(value) => drop(outputs.outputs.insert(name, value)),
                        None => outputs.unavailable.push(name),
                    }
                }
                all.push(outputs);
            }
            Ok(all)
        })
    }
}

/// A value with its own secrets in the clear. A template is evaluated, and stays as it is if that fails.
fn exposed(value: &Expr, resolve: &dyn Fn(&Ref) -> Operand) -> Expr {
    let operand = |part: &Part| match part {
        Part::Text(text) => Operand::Known(Json::from(&**text)),
        Part::Ref(reference) => resolve(reference),
        Part::Secret(secret) => Operand::Known(secret.expose().clone()),
    };
    value.map_leaves(|_, leaf| {
        let plain = match leaf {
            ExprLeaf::Secret(secret) => Some(secret.expose().clone()),
            other => other.computed_from(&operand),
        };
        plain.map_or_else(|| Expr::Leaf(leaf.clone()), Expr::Plain)
    })
}
