//! The form in which the arguments and values of a lookup leave the server: without secrets, and as nothing but data.

use super::failed;
use formwork_core_model::escaping::{encoded, escaped, escaped_key};
use formwork_core_model::json::{any_member, any_string};
use formwork_core_model::reserved::{SECRET_PLACEHOLDER, UNKNOWN_PLACEHOLDER};
use formwork_core_model::{Expr, ExprLeaf, Json, Part, Stored, StoredLeaf};
use formwork_forma_model::references::has_frame;
use formwork_forma_model::{Lookup, wire};
use formwork_planner::ReferenceNames;
use formwork_services::error::ControlError;
use serde_json::json;

/// The keys that make an object a reference or a secret when a forma is read from JSON.
const RESERVED_KEYS: [&str; 4] = ["$res", "$gen", "$embed", "$value"];

/// The marker that replaces a secret.
fn secret() -> Json {
    json!({ SECRET_PLACEHOLDER: 0 })
}

/// The values of a lookup with one output, which is known only after the apply.
pub(super) fn unknown(name: &str) -> serde_json::Map<String, Json> {
    serde_json::Map::from_iter([(escaped_key(name), json!({ UNKNOWN_PLACEHOLDER: 0 }))])
}

/// Whether a declared leaf holds a secret that its masked form would not tell from another.
pub(super) fn is_masked(leaf: &ExprLeaf) -> bool {
    match leaf {
        ExprLeaf::Ref(_) => false,
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
            parts.iter().any(|part| matches!(part, Part::Secret(_)))
        }
        ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious | ExprLeaf::Once(_) => true,
    }
}

/// The properties of a data source, with references by name.
pub(super) fn arguments(properties: &Expr) -> Json {
    encoded(properties, &mut |leaf| {
        if is_masked(leaf) {
            return secret();
        }
        let stored = wire::write_value(&Expr::Leaf(leaf.clone()));
        escaped(&crate::records::stacks::outputs::readable(&stored, &ReferenceNames::default()))
    })
}

/// Completes a lookup with its values.
///
/// # Errors
/// They are too large, or would be taken for references. Whoever controls a provider's answer or an output could
/// otherwise make the forma send a secret somewhere.
pub(super) fn complete_lookup(asked: Lookup, values: &Stored) -> Result<Lookup, ControlError> {
    let values = encoded(values, &mut |leaf| match leaf {
        StoredLeaf::Resolved { sent, .. } => escaped(sent),
        StoredLeaf::Sealed { .. } | StoredLeaf::Digest(_) | StoredLeaf::Held { .. } => secret(),
    });
    let instead = "use a reference (`.res`), which passes the value on unread";
    if !values.is_object() || values.get(SECRET_PLACEHOLDER).is_some() {
        return Err(failed(&asked, "the answer has no attributes that can be shown", instead));
    }
    if imitates_reference(&values) {
        return Err(failed(&asked, "the answer contains the encoding of a reference", instead));
    }
    let lookup = Lookup { values, ..asked };
    // The answers to sources go into no forma, so only the plugin protocol limits them.
    let is_kept = lookup.is_of_capabilities() || !Lookup::serves_sources(&lookup.name);
    if is_kept && lookup.size() > Lookup::MAX_BYTES {
        let why = format!("the answer is larger than {} MiB", Lookup::MAX_BYTES >> 20);
        return Err(failed(&lookup, &why, &format!("narrow the lookup, or {instead}")));
    }
    Ok(lookup)
}

/// Whether an escaped value has a key or a string that a forma would read as a reference or a secret.
fn imitates_reference(value: &Json) -> bool {
    let is_reserved = |key: &str| key.strip_prefix('$').is_some_and(|key| RESERVED_KEYS.contains(&key));
    any_string(value, &has_frame) || any_member(value, &|key, _| is_reserved(key) || has_frame(key))
}
