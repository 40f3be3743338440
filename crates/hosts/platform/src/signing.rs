//! Signing secrets. They are generated, encrypted at rest, returned to the caller who creates or rotates one, and
//! otherwise readable only through a route with its own permission. They cannot be outputs of a formation.

use crate::definition::{Act, SIGNING_SECRET, WriteContext};
use crate::document::Document;
use crate::findings::Refusal;
use crate::rewrite::rewrite;
use crate::view::representation;
use formwork_core_model::{ErrorCode, Json};
use formwork_secret::{Secret, hex, random_bytes};
use formwork_store_core::{DomainError, DomainTx};
use serde_json::json;

/// Where the system part holds it, sealed.
pub(crate) const SEALED: &str = "signing_secret";

/// Generates an object's signing secret, stores it encrypted, and adds it to the response.
pub(crate) fn mint(context: &mut WriteContext<'_>) {
    let secret = generate();
    context
        .system
        .insert(SEALED.to_owned(), Document::seal_text(context.env.key, context.id, SEALED, &secret));
    context.reveal(SIGNING_SECRET, secret);
}

fn generate() -> Secret<String> {
    Secret::new(hex(&random_bytes::<32>()))
}

/// `GET …/secret`: the secret of an object.
pub(crate) fn read(act: &Act<'_>) -> Result<Json, DomainError> {
    let document = Document::from_object(&act.object)?;
    let Some(sealed) = document.system.get(SEALED) else { return Err(none(act).into()) };
    let secret = Document::open_text(act.env.key, &act.object.id, SEALED, sealed);
    let secret = secret.ok_or_else(|| shut(act))?;
    Ok(json!({ SIGNING_SECRET: secret.expose() }))
}

/// `POST …/rotate-secret`: the object with a new secret; the old one is gone at once.
pub(crate) fn rotate(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    if !Document::from_object(&act.object)?.system.contains_key(SEALED) {
        return Err(none(act).into());
    }
    let secret = generate();
    let sealed = Document::seal_text(act.env.key, &act.object.id, SEALED, &secret);
    let object = rewrite(tx, act.env, &act.object, |document| {
        document.system.insert(SEALED.to_owned(), sealed);
    })?;
    let mut shown = representation(act.entry, &object)?;
    shown[SIGNING_SECRET] = json!(secret.expose());
    Ok(shown)
}

/// The refusal for an object that has no signing secret.
fn none(act: &Act<'_>) -> Refusal {
    let noun = act.entry.definition().noun;
    Refusal::new(ErrorCode::ResourceNotFound, format!("{noun} '{}' has no signing secret", act.object.id))
}

/// The refusal for a signing secret that this instance's key cannot decrypt.
fn shut(act: &Act<'_>) -> Refusal {
    let message =
        format!("The signing secret of '{}' cannot be opened with this instance's key", act.object.id);
    Refusal::new(ErrorCode::SecretNotDecryptable, message)
}

/// Whether an object with these properties is to have a secret that it does not have yet.
pub(crate) fn lacks(context: &WriteContext<'_>, signs: fn(&Json) -> bool) -> bool {
    signs(context.after) && !context.system.contains_key(SEALED)
}
