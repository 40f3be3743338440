//! Recognises an adjustment of a target: a configuration that differs from the stored one only in the values of its
//! credentials, in settings that are known to be harmless, or in the name of a root's checkout. No I/O.
//!
//! Whoever may plan may connect with it, since it leads to the stored address.

use formwork_core_model::setting_names::is_only_credential;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::target_config::{Config, Opaque};
use formwork_core_model::{Json, Planned, Row, Stored, StoredLeaf, Tree, same};

/// The setting of a root's target that names its directory, and the start of a value that has no path of a machine.
const WORKING_DIRECTORY: &str = "workingDirectory";
const PROJECT: &str = "project:";
/// Separates the checkout from the root's directory in it.
const END_OF_CHECKOUT: &str = "/./";

/// Whether a declared target is an adjustment of the stored one, and refers to no further secret.
pub(crate) fn only_adjusts(stored: &Row, declared: &Row) -> bool {
    let (Some(before), Some(after)) = (&stored.current, &declared.current) else { return false };
    let mut keeps_references = true;
    after.sent.for_each_leaf(&mut |path, leaf| {
        if let StoredLeaf::Held { reference, .. } = leaf {
            keeps_references &= matches!(
                before.sent.at(path),
                Some(Stored::Leaf(StoredLeaf::Held { reference: earlier, .. })) if earlier == *reference
            );
        }
    });
    keeps_references
        && is_adjustment(&Config::stored(&before.sent), &Config::declared(&after.sent, Some(&before.sent)))
}

/// Whether planned properties are an adjustment of a stored target. The sources of their secrets are not compared.
pub(crate) fn plans_adjustment(stored: &Row, planned: &Planned) -> bool {
    let Some(object) = &stored.current else { return false };
    is_adjustment(&Config::stored(&object.sent), &Config::planned(planned))
}

fn is_adjustment(before: &Config, after: &Config) -> bool {
    let [old, new] = [before, after].map(|target| target.without_harmless_settings().at(&[CONFIG]));
    before.text(&[PLUGIN_NAMESPACE]) == after.text(&[PLUGIN_NAMESPACE])
        && (only_renews("", &old, &new) || names_same_directory(before, after))
}

/// Whether both are targets of a root in the same directory of a checkout, and the later names that without a path.
fn names_same_directory(before: &Config, after: &Config) -> bool {
    let directory = |target: &Config| {
        let is_of_root = target.at(&[CONFIG, "Targets"]) == Tree::empty_object()
            && target.at(&[CONFIG]).members().is_some_and(|settings| {
                settings.iter().all(|(name, _)| ["Type", "Targets", WORKING_DIRECTORY].contains(&&**name))
            });
        target.text(&[CONFIG, WORKING_DIRECTORY]).filter(|_| is_of_root)
    };
    let (Some(old), Some(new)) = (directory(before), directory(after)) else { return false };
    let [old_parts, new_parts] = [&old, &new].map(|setting| setting.split_once(END_OF_CHECKOUT));
    new.starts_with(PROJECT) && old_parts.zip(new_parts).is_some_and(|((_, old), (_, new))| old == new)
}

/// Whether the setting `name` differs in nothing but the values of its credentials.
fn only_renews(name: &str, before: &Tree<Opaque>, after: &Tree<Opaque>) -> bool {
    if let (Some(before), Some(after)) = (before.members(), after.members()) {
        return before.len() == after.len()
            && before.iter().all(|(name, old)| {
                after.iter().any(|(other, new)| other == name && only_renews(name, old, new))
            });
    }
    let is_renewed = is_only_credential(name)
        && matches!(before, Tree::Leaf(Opaque::Secret(_)))
        && matches!(after, Tree::Leaf(Opaque::Secret(_)) | Tree::Plain(Json::String(_)));
    let is_same = match (before, after) {
        (Tree::Plain(before), Tree::Plain(after)) => same(before, after),
        _ => before == after,
    };
    if is_renewed && !is_same {
        tracing::debug!(target: "formwork::inference", setting = name, "a changed secret is named like a credential");
    }
    is_renewed || is_same
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_adjustment_leads_nowhere_else() {
        let root = |directory: &str| json!({ "Targets": {}, "workingDirectory": directory });
        let nesting =
            |config: Json| json!({ "Targets": { "aws": { "Namespace": "TFAWS", "Config": config } } });
        let tags = json!([{ "tags": { "team": "web" } }]);
        for (before, after, expected) in [
            (json!({ "region": "a" }), json!({ "region": "a", "default_tags": tags }), true),
            (json!({ "region": "a" }), json!({ "region": "b", "default_tags": tags }), false),
            (json!({}), json!({ "http_proxy": "elsewhere" }), false),
            (json!({ "allowed_account_ids": ["1"] }), json!({}), false),
            (json!({ "allowed_account_ids": ["1"] }), json!({ "allowed_account_ids": ["1", "2"] }), false),
            (nesting(json!({ "forbidden_account_ids": ["1"] })), nesting(json!({})), false),
            (nesting(json!({})), nesting(json!({ "max_retries": 3 })), true),
            (nesting(json!({})), nesting(json!({ "profile": "other" })), false),
            (root("/home/ada/shop/./infra"), root("project:shop/./infra"), true),
            (root("/home/ada/shop/./infra"), root("project:shop/./other"), false),
            (root("project:shop/./infra"), root("/srv/./infra"), false),
        ] {
            let [old, new] =
                [&before, &after].map(|config| Config::sent(json!({ "namespace": "A", "config": config })));
            assert_eq!(is_adjustment(&old, &new), expected, "{before} {after}");
        }
    }
}
