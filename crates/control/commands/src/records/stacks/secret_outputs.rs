//! Outputs that hold a secret. A stack's record keeps the whole declaration encrypted, and only
//! [`State::secret_output`] opens it for a caller.

use super::outputs::{OutputDeclarations, follow, is_secret};
use super::{STACK, StackDoc, StackRecord};
use crate::records::address::Address;
use formwork_core_model::{Expr, ExprLeaf, Json, ProjectId, Sealed, Secret, StackId, same};
use formwork_forma_model::{Forma, wire};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::Reader;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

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
    !value.leaves().any(|leaf| matches!(leaf, ExprLeaf::Once(_) | ExprLeaf::KeepPrevious))
}

/// Binds a ciphertext to its stack and output, so that it cannot be decrypted as another.
fn associated_data(stack: &StackId, name: &str) -> Vec<u8> {
    format!("stack-output:{stack}:{name}").into_bytes()
}

/// The secret outputs that a forma declares for a stack, encrypted. An unchanged one keeps its ciphertext.
pub(crate) fn sealed_outputs(
    services: &Services,
    forma: &Forma,
    label: &str,
    stack: &StackId,
    before: Option<&StackDoc>,
) -> OutputDeclarations {
    let own = forma.all_outputs().filter(|output| output.stack == Some(label));
    let sealed = own.filter(|output| is_secret(output.value) && is_storable(output.value)).map(|output| {
        let declared = Secret::new(wire::write_value(output.value));
        let stored = before.and_then(|doc| doc.outputs.get(output.name)).filter(|stored| {
            open_output(services, stack, output.name, stored)
                .is_some_and(|opened| same(opened.expose(), declared.expose()))
        });
        let stored = stored.cloned().unwrap_or_else(|| seal_output(services, stack, output.name, &declared));
        (output.name.to_owned(), stored)
    });
    sealed.collect()
}

/// Points a stack's outputs, the secret ones too, at the new addresses of resources. Returns whether any changed.
pub(crate) fn follow_outputs(
    services: &Services,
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
        let Some(declared) = open_output(services, stack, name, stored) else { continue };
        let mut alone = OutputDeclarations::from([(name.clone(), declared.into_exposed())]);
        if follow_all(&mut alone) {
            let declared = Secret::new(alone.into_values().next().unwrap_or_default());
            *stored = seal_output(services, stack, name, &declared);
            has_changed = true;
        }
    }
    has_changed
}

/// A stored output as another stack keeps it. A secret one is bound to its stack.
pub(crate) fn moved_output(services: &Services, name: &str, stored: Json, [from, to]: [&StackId; 2]) -> Json {
    let declared = if is_sealed(&stored) { open_output(services, from, name, &stored) } else { None };
    declared.map_or(stored, |declared| seal_output(services, to, name, &declared))
}

/// The stored form of a secret output.
fn seal_output(services: &Services, stack: &StackId, name: &str, declared: &Secret<Json>) -> Json {
    let text = Secret::new(declared.expose().to_string());
    let sealed = services.key.seal(&associated_data(stack, name), text.expose().as_bytes());
    wire::write_value(&Expr::Leaf(ExprLeaf::Secret(Secret::new(sealed.as_str().into()))))
}

/// The declaration in any stored output, with its secrets.
pub(crate) fn open_declaration(
    services: &Services,
    project: &ProjectId,
    stack: &StackId,
    name: &str,
    stored: &Json,
) -> Option<Expr> {
    let written = if is_sealed(stored) {
        open_output(services, stack, name, stored)?.into_exposed()
    } else {
        stored.clone()
    };
    wire::read_value(written, project).ok()
}

/// The declaration in a stored secret output.
fn open_output(services: &Services, stack: &StackId, name: &str, stored: &Json) -> Option<Secret<Json>> {
    let sealed = Sealed::parse(stored["$value"].as_str()?).ok()?;
    let text = services.key.open(&associated_data(stack, name), &sealed).ok()?;
    serde_json::from_slice(text.expose()).ok().map(Secret::new)
}
