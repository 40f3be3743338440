//! Keeps a stored secret masked on a server, although a root's code drops `sensitive` or calls `nonsensitive`. Such code may run
//! with values that its author has never seen. Nothing here does I/O.
//!
//! This prevents accidents: code that encodes a secret, or sends it somewhere, still reveals it.

use super::variables::Variables;
use crate::failure::Failure;
use crate::json::numbers_and_texts;
use crate::module::call::Call;
use crate::module::providers::Providers;
use crate::module::root::{Module, Root, RootInputs};
use crate::module::stored::{CallState, is_in_state};
use crate::module::{clear_text, inner_address};
use crate::provider::printable;
use formwork_model::{Json, as_text};
use formwork_secret::{MIN_SECRET_BYTES, repeats_secret};

/// The shortest value that is recognised as a whole. Shorter ones are equal by chance.
const MIN_WHOLE_BYTES: usize = 3;

/// Adds the secrets that the program may no longer mark to those of the variables, with which they are stored again. Returns
/// whether the code may unmask any.
pub(super) fn keep_secrets(
    variables: &mut Variables,
    module: &Module,
    call: &Call,
    parts: &RootInputs<'_>,
) -> bool {
    let stored = parts.stored;
    let has_lost_mark = keep_earlier(variables, stored);
    let Some(applied) = stored.root_call().filter(|_| calls_nonsensitive(module)) else {
        return has_lost_mark;
    };
    // The applied code has shown all that it will, unless that was prevented.
    if applied.properties["checksum"] == module.checksum.as_str() && stored.whole_secrets.is_empty() {
        return has_lost_mark;
    }
    // A value may reach the call through locals and modules, so all count that are not public already.
    let mut public = clear_text::all(module, call, &variables.secrets);
    let shown = stored.properties(parts.providers, false);
    public.extend(numbers_and_texts(&shown).into_iter().map(as_text));
    for scalar in variables.scalars.iter().filter(|scalar| scalar.is_sensitive) {
        let is_new = is_distinctive(&scalar.text) && !public.contains(&scalar.text);
        if is_new || stored.whole_secrets.contains(&scalar.text) {
            variables.secrets.add_whole(&scalar.text);
        }
    }
    variables.secrets.add_all(stored.hidden_values(parts.providers));
    true
}

/// Keeps the secrets of earlier runs that a public variable or the state still has. Returns whether a variable has one.
fn keep_earlier(variables: &mut Variables, stored: &CallState) -> bool {
    let Variables { scalars, secrets, .. } = variables;
    let mut has_lost_mark = false;
    let earlier = stored.sent_secrets();
    for secret in earlier.texts().chain(stored.secret_numbers.iter().map(String::as_str)) {
        if scalars.iter().any(|scalar| scalar.is_sensitive && scalar.text == secret) {
            continue;
        }
        if is_distinctive(secret) && scalars.iter().any(|scalar| scalar.text == secret) {
            secrets.add_whole(secret);
            has_lost_mark = true;
        } else if scalars.iter().any(|scalar| !scalar.is_sensitive && repeats_secret(&scalar.text, secret)) {
            secrets.add(secret);
            has_lost_mark = true;
        } else if secret.len() >= MIN_SECRET_BYTES && is_in_state(&stored.state, secret) {
            secrets.add(secret);
        }
    }
    has_lost_mark
}

fn is_distinctive(text: &str) -> bool {
    text.len() >= MIN_WHOLE_BYTES && !matches!(text, "true" | "false")
}

/// Whether the root or one of its local modules calls `nonsensitive`.
fn calls_nonsensitive(module: &Module) -> bool {
    let own = module.files.join("main");
    let sources = module.sources.iter().filter(|source| source.directory.starts_with(&own));
    sources
        .flat_map(|source| source.text.split("nonsensitive").skip(1))
        .any(|rest| rest.trim_start().starts_with('('))
}

/// Refuses new code that puts a stored secret into the key of an object, since an address cannot be masked.
pub(in crate::module) fn check_addresses(
    plan: &Json,
    root: &Root,
    stored: &CallState,
    providers: &Providers,
) -> Result<(), Failure> {
    let (Some(as_is), Some(module), Some(applied)) = (&root.as_is, &root.module, stored.root_call()) else {
        return Ok(());
    };
    if !as_is.may_unmask || applied.properties["checksum"] == module.checksum.as_str() {
        return Ok(());
    }
    let objects = stored.attributes();
    let earlier = stored.secrets(providers);
    let is_hidden = |secret: &&str| objects.keys().all(|address| !address.contains(*secret));
    let hidden: Vec<&str> = earlier.texts().filter(is_hidden).collect();
    for planned in plan["resource_changes"].as_array().into_iter().flatten() {
        if objects.contains_key(inner_address(planned["address"].as_str().unwrap_or_default())) {
            continue;
        }
        let calls = planned["module_address"].as_str().unwrap_or_default();
        let mut keys = calls.split('"').skip(1).step_by(2).chain(planned["index"].as_str());
        if keys.any(|key| root.secrets.occur_in(key) && hidden.iter().any(|secret| key.contains(*secret))) {
            let [kind, name] =
                ["type", "name"].map(|member| printable(planned[member].as_str().unwrap_or_default()));
            return Err(Failure::rejected(format!(
                "the address of `{kind}.{name}` would show a stored secret. Use other keys in `for_each`"
            )));
        }
    }
    Ok(())
}
