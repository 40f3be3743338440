//! Finds the changes of a target's configuration that force its replacement, and the resources that prevent that.
//!
//! A *portable* type's objects may be created again on another target.

use crate::shared::steps::rows_with;
use formwork_core_model::{
    Diagnostic, ErrorCode, Expr, ExprLeaf, InstanceKey, Json, Path, Plan, RowId, Segment, SourceRange,
    Stored, StoredLeaf, Tree, digest_of, same,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The rows whose objects a plan deletes or forgets without replacing them, or moves to another target.
pub fn leaving(plan: &Plan) -> BTreeSet<&RowId> {
    rows_with(plan, |step| {
        step.action.is_removal() || step.move_source().is_some_and(|source| source.target.is_some())
    })
}

/// The last part of a path, if it is a key.
pub fn last_key(path: &Path) -> Option<&Arc<str>> {
    match path.segments().last() {
        Some(Segment::Key(key)) => Some(key),
        _ => None,
    }
}

/// The error for a key of a target's configuration that cannot change. `at` is where the key is declared, and
/// `standing` lists the resources that prevent the replacement.
pub fn cannot_move(
    label: &str,
    key: &str,
    at: (Path, Option<SourceRange>),
    standing: &[String],
) -> Diagnostic {
    let (path, place) = at;
    let message = format!(
        "`{key}` of the target `{label}` cannot change in place, and not all of its resources can be \
         recreated elsewhere"
    );
    let mut error = Diagnostic::error(ErrorCode::ImmutableProperty, path, message)
        .at(place)
        .hint("declare another target, and move the resources to it");
    error.notes = standing.to_vec();
    error
}

/// The keys of a configuration whose declared values are known to differ from the stored ones.
pub fn changed_keys(config: &Expr, before: &Stored, key: &InstanceKey) -> Vec<String> {
    let now = config.members().unwrap_or_default();
    let was = before.members().unwrap_or_default();
    let mut changed: Vec<String> = Vec::new();
    for (name, value) in &now {
        let before = before.child(&Segment::Key(name.clone()));
        if before.is_none_or(|before| differs(value, &before, key)) {
            changed.push(name.to_string());
        }
    }
    let gone = was.iter().filter(|(name, _)| !now.iter().any(|(other, _)| other == name));
    changed.extend(gone.map(|(name, _)| name.to_string()));
    changed
}

/// Whether a declared value certainly differs from the stored one.
fn differs(now: &Expr, before: &Stored, key: &InstanceKey) -> bool {
    match (now, before) {
        (Expr::Plain(now), Stored::Plain(before)) => !same(now, before),
        // A plain value may have been stored as a secret because of its key's name.
        (Expr::Plain(now), Stored::Leaf(leaf)) => {
            leaf.digest().is_none_or(|before| before != digest_of(key, now))
        }
        (Expr::Leaf(ExprLeaf::Secret(now)), Stored::Leaf(leaf)) => {
            leaf.digest().is_none_or(|before| before != digest_of(key, now.expose()))
        }
        // Marking a value as secret does not change it.
        (Expr::Leaf(ExprLeaf::Secret(now)), Stored::Plain(before)) => !same(now.expose(), before),
        // Compare the references themselves: the declaration does not control the values that they resolve to.
        (
            Expr::Leaf(ExprLeaf::Ref(now)),
            Stored::Leaf(StoredLeaf::Resolved { reference, .. } | StoredLeaf::Held { reference, .. }),
        ) => *now != **reference,
        (
            Expr::Leaf(
                ExprLeaf::Ref(_)
                | ExprLeaf::Template(_)
                | ExprLeaf::Formula(..)
                | ExprLeaf::Once(_)
                | ExprLeaf::KeepPrevious,
            ),
            _,
        ) => false,
        (Expr::Array(_) | Expr::Object(_) | Expr::Plain(Json::Object(_) | Json::Array(_)), _) => {
            let now = parts(now);
            now.len() != parts(before).len()
                || now
                    .iter()
                    .any(|(at, now)| before.child(at).is_none_or(|before| differs(now, &before, key)))
        }
        _ => true,
    }
}

/// The members of a declared object, or the elements of a declared list.
fn parts<L: Clone>(value: &Tree<L>) -> Vec<(Segment, Tree<L>)> {
    match value.members() {
        Some(members) => members.into_iter().map(|(name, member)| (Segment::Key(name), member)).collect(),
        None => (0..).map_while(|at| Some((Segment::Index(at), value.child(&Segment::Index(at))?))).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Secret;
    use serde_json::json;

    #[test]
    fn keys_are_told_apart_whether_plain_or_secret() {
        let key = InstanceKey::generate();
        let sealed = |text: &str| Stored::Leaf(StoredLeaf::Digest(digest_of(&key, &json!(text))));
        let before = Stored::object(
            [
                ("Region".into(), Stored::Plain(json!("eu"))),
                ("Zones".into(), Stored::Plain(json!(["a", "b"]))),
                ("Token".into(), sealed("t")),
                ("Old".into(), Stored::Plain(json!(1))),
            ]
            .into_iter()
            .collect(),
        );
        let config = |region: &str, zones: Json, token: &str| {
            Expr::object(
                [
                    ("Region".into(), Expr::Plain(json!(region))),
                    ("Zones".into(), Expr::Plain(zones)),
                    ("Token".into(), Expr::Leaf(ExprLeaf::Secret(Secret::new(json!(token))))),
                    ("Old".into(), Expr::Plain(json!(1))),
                ]
                .into_iter()
                .collect(),
            )
        };
        assert_eq!(changed_keys(&config("eu", json!(["a", "b"]), "t"), &before, &key), Vec::<String>::new());
        assert_eq!(
            changed_keys(&config("us", json!(["a"]), "u"), &before, &key),
            ["Region", "Zones", "Token"]
        );
        let less = Expr::Plain(json!({ "Region": "eu", "Zones": ["a", "b"] }));
        assert_eq!(changed_keys(&less, &before, &key), ["Token", "Old"]);
    }

    #[test]
    fn the_order_of_nested_keys_is_not_a_change() {
        let key = InstanceKey::generate();
        let sealed = Stored::Leaf(StoredLeaf::Digest(digest_of(&key, &json!("t"))));
        let auth = [("User".into(), Stored::Plain(json!("u"))), ("Token".into(), sealed)];
        let auth = Stored::object(auth.into_iter().collect());
        let before = Stored::object([("Auth".into(), auth)].into_iter().collect());
        let changed = |name: &str, user: &str| {
            let token = Expr::Leaf(ExprLeaf::Secret(Secret::new(json!("t"))));
            let auth = [("Token".into(), token), (name.into(), Expr::Plain(json!(user)))];
            let auth = Expr::object(auth.into_iter().collect());
            changed_keys(&Expr::object([("Auth".into(), auth)].into_iter().collect()), &before, &key)
        };
        assert_eq!(changed("User", "u"), Vec::<String>::new());
        assert_eq!(changed("User", "v"), ["Auth"]);
        assert_eq!(changed("Role", "u"), ["Auth"]);
    }
}
