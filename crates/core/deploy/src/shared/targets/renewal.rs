//! Recognises a target's configuration that only has new credentials. No I/O.
//!
//! Whoever may plan may connect with it, since it sends the caller's own values to the stored address.

use formwork_core_model::setting_names::is_only_credential;
use formwork_core_model::{Json, Row, Stored, StoredLeaf, same};

/// Whether a declared target differs from the stored one in nothing but the values of its credentials.
pub(crate) fn only_renews_credentials(stored: &Row, declared: &Row) -> bool {
    let configs = stored.as_target().config().zip(declared.as_target().config());
    stored.as_target().namespace() == declared.as_target().namespace()
        && configs.is_some_and(|(before, after)| only_renews("", &before, &after))
}

fn only_renews(name: &str, before: &Stored, after: &Stored) -> bool {
    if let (Some(before), Some(after)) = (before.members(), after.members()) {
        return before.len() == after.len()
            && before.iter().all(|(name, old)| {
                after.iter().any(|(other, new)| other == name && only_renews(name, old, new))
            });
    }
    let is_renewed = is_only_credential(name)
        && matches!(before, Stored::Leaf(StoredLeaf::Sealed { .. }))
        && matches!(after, Stored::Leaf(StoredLeaf::Sealed { .. }) | Stored::Plain(Json::String(_)));
    let is_same = same(&before.comparable(), &after.comparable());
    if is_renewed && !is_same {
        tracing::debug!(target: "formwork::inference", setting = name, "a changed secret is named like a credential");
    }
    is_renewed || is_same
}
