//! Outputs that hold a secret. A stack's record keeps the whole declaration encrypted, and only
//! [`State::secret_output`] opens it for a caller.

use crate::formae::{FormaStacks, State};
use crate::records::address::Address;
use super::{STACK, StackDoc, StackRecord};
use super::outputs::{OutputDeclarations, StackRows, follow, is_secret, references, refers_to_secret, resolved, row_of, shown};
use formwork_access::authorise;
use formwork_core_model::{
    ErrorCode, Expr, ExprLeaf, Json, Operand, Part, ProjectId, Ref, RefTarget, Sealed, Secret, StackId,
    Visibility, same,
};
use formwork_deploy::authorise::{Effect, Effects, Purpose};
use formwork_forma_model::{Forma, stack_id, wire};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::Reader;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::convert::Infallible;

/// Whether a stored output is secret.
pub(crate) fn is_sealed(stored: &Json) -> bool {
    stored["$visibility"] == "Opaque" && stored["$value"].is_string()
}

/// The names of the secret outputs of some stacks.
pub fn secret_output_names<'a>(
    reader: &'a dyn Reader,
    stacks: &'a [StackId],
) -> BoxFuture<'a, Result<BTreeSet<String>, ControlError>> {
    Box::pin(async move {
        let mut names = BTreeSet::new();
        for stack in stacks {
            let Some(object) =
                reader.object(stack.as_str()).await?.filter(|object| object.type_name == STACK)
            else {
                continue;
            };
            let outputs = StackRecord::decode(object)?.doc.outputs;
            names.extend(outputs.into_iter().filter(|(_, stored)| is_sealed(stored)).map(|(name, _)| name));
        }
        Ok(names)
    })
}

/// Whether a secret output's value is the declared one. That of `setOnce` or `keepStored` is known only to its resource.
pub(crate) fn is_storable(value: &Expr) -> bool {
    let mut is_known = true;
    value.for_each_leaf(&mut |_, leaf| {
        is_known &= !matches!(leaf, ExprLeaf::Once(_) | ExprLeaf::KeepPrevious);
    });
    is_known
}

/// Binds a ciphertext to its stack and output, so that it cannot be decrypted as another.
fn associated_data(stack: &StackId, name: &str) -> Vec<u8> {
    format!("stack-output:{stack}:{name}").into_bytes()
}

impl FormaStacks {
    /// The secret outputs that a forma declares for a stack, encrypted. An unchanged one keeps its ciphertext.
    pub(crate) fn sealed_outputs(
        &self,
        forma: &Forma,
        label: &str,
        stack: &StackId,
        before: Option<&StackDoc>,
    ) -> OutputDeclarations {
        let own = forma.all_outputs().filter(|output| output.stack == Some(label));
        let sealed =
            own.filter(|output| is_secret(output.value) && is_storable(output.value)).map(|output| {
                let declared = Secret::new(wire::write_value(output.value));
                let stored = before.and_then(|doc| doc.outputs.get(output.name)).filter(|stored| {
                    self.opened(stack, output.name, stored)
                        .is_some_and(|opened| same(opened.expose(), declared.expose()))
                });
                let stored = stored.cloned().unwrap_or_else(|| self.sealed(stack, output.name, &declared));
                (output.name.to_owned(), stored)
            });
        sealed.collect()
    }

    /// Points a stack's outputs, the secret ones too, at the new addresses of resources. Returns whether any changed.
    pub(crate) fn follow_outputs(
        &self,
        project: &ProjectId,
        stack: &StackId,
        outputs: &mut OutputDeclarations,
        moves: &[[Address<'_>; 2]],
    ) -> bool {
        let follow_all = |outputs: &mut OutputDeclarations| {
            let mut has_changed = false;
            for moved in moves {
                has_changed |= follow(outputs, project, *moved);
            }
            has_changed
        };
        let mut has_changed = follow_all(outputs);
        for (name, stored) in outputs.iter_mut().filter(|(_, stored)| is_sealed(stored)) {
            let Some(declared) = self.opened(stack, name, stored) else { continue };
            let mut alone = OutputDeclarations::from([(name.clone(), declared.into_exposed())]);
            if follow_all(&mut alone) {
                let declared = Secret::new(alone.into_values().next().unwrap_or_default());
                *stored = self.sealed(stack, name, &declared);
                has_changed = true;
            }
        }
        has_changed
    }

    /// A stored output as another stack keeps it. A secret one is bound to its stack.
    pub(crate) fn moved_output(&self, name: &str, stored: Json, [from, to]: [&StackId; 2]) -> Json {
        let declared = if is_sealed(&stored) { self.opened(from, name, &stored) } else { None };
        declared.map_or(stored, |declared| self.sealed(to, name, &declared))
    }

    /// The stored form of a secret output.
    fn sealed(&self, stack: &StackId, name: &str, declared: &Secret<Json>) -> Json {
        let text = Secret::new(declared.expose().to_string());
        let sealed = self.key.seal(&associated_data(stack, name), text.expose().as_bytes());
        wire::write_value(&Expr::Leaf(ExprLeaf::Secret(Secret::new(sealed.as_str().into()))))
    }

    /// The declaration in a stored secret output.
    pub(crate) fn opened(
        &self,
        stack: &StackId,
        name: &str,
        stored: &Json,
    ) -> Option<Secret<Json>> {
        let sealed = Sealed::parse(stored["$value"].as_str()?).ok()?;
        let text = self.key.open(&associated_data(stack, name), &sealed).ok()?;
        serde_json::from_slice(text.expose()).ok().map(Secret::new)
    }
}

impl State {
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
            let clearance = &self
                .pipeline
                .authoriser
                .authorise(principal, project, Purpose::Apply, reading.into())
                .await?;
            let named = self.stacks.known_stack(project, stack).await?;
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
            let declared = if is_sealed(stored) {
                self.stacks.opened(&named.id, name, stored)
            } else {
                Some(Secret::new(stored.clone()))
            };
            let declared = declared.and_then(|secret| wire::read_value(secret.into_exposed(), project).ok());
            let declared = declared.ok_or_else(|| unavailable("it cannot be decrypted"))?;

            let mut effects = Effects::default();
            // The caller must be allowed to refer to every stack that the output shows a value of.
            effects.add_shown(stack, &declared);
            clearance.authorise(effects).await?;
            let mut rows = StackRows::new();
            // Find the references to secrets, each of which needs a permission. The `hidden` ones must be fetched.
            let mut hidden = Vec::new();
            let mut effects = Effects::default();
            for reference in references(&declared) {
                let RefTarget::Resource { stack: Some(source), .. } = &reference.to else { continue };
                if !rows.contains_key(&*source.name) {
                    rows.insert(
                        source.name.to_string(),
                        self.reader.rows(&stack_id(project, &source.name)).await?,
                    );
                }
                let is_hidden = shown(&rows, &reference) == Operand::Pending;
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
            clearance.authorise(effects).await?;
            clearance.audit_secrets().await?;

            let mut fetched = Vec::new();
            for reference in hidden {
                let row = row_of(&rows, &reference)
                    .ok_or_else(|| unavailable(&format!("`{reference}` does not exist")))?;
                fetched.push((
                    self.pipeline.observer.reveal(clearance, project, row, &reference).await?,
                    reference,
                ));
            }
            let operand = |reference: &Ref| match fetched.iter().find(|(_, source)| source == reference) {
                Some((value, _)) => Operand::Known(value.expose().clone()),
                None => shown(&rows, reference),
            };
            let value = resolved(&exposed(&declared, &operand), &operand);
            value.map(Secret::new).ok_or_else(|| unavailable("it refers to something that does not exist"))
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
    let Ok(clear) = value.try_map(&mut |_, leaf| {
        let plain = match leaf {
            ExprLeaf::Secret(secret) => Some(secret.expose().clone()),
            other => other.computed_from(&operand),
        };
        Ok::<_, Infallible>(Some(plain.map_or_else(|| Expr::Leaf(leaf.clone()), Expr::Plain)))
    });
    clear.unwrap_or_default()
}
