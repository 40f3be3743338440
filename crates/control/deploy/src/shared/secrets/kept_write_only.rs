//! Keeps earlier declarations that are applied again, as in a rollback, from removing a write-only secret that was
//! first declared later. Taking a password away would lock its users out, and nothing could bring it back.

use super::kept_secrecy::own_digest;
use formwork_core_model::{ContentHint, Expr, ExprLeaf, Stored, TypeRules};
use std::sync::Arc;

/// The names of the write-only secrets that the `present` properties have, and the declared ones lack.
pub fn undeclared_write_only(
    declared: &Expr,
    present: &Stored,
    rules: &dyn TypeRules,
    contents: &[ContentHint],
) -> Vec<Arc<str>> {
    let members = declared.members().unwrap_or_default();
    let mut names = Vec::new();
    for (name, value) in present.members().unwrap_or_default() {
        let is_write_only = rules.schema().property(&name).is_some_and(|property| property.hint.write_only);
        let is_own_secret = matches!(&value, Stored::Leaf(leaf) if own_digest(leaf).is_some());
        // Content can be given in one of several properties, and the earlier declaration then uses another of them.
        let is_content = contents.iter().any(|content| content.secret_property.as_deref() == Some(&*name));
        if is_write_only && is_own_secret && !is_content && members.iter().all(|(other, _)| *other != name) {
            names.push(name);
        }
    }
    names
}

/// Adds these properties to a declaration, marked to keep their current values.
pub fn keep_present(declared: &mut Expr, names: &[Arc<str>]) {
    if names.is_empty() {
        return;
    }
    let present = Expr::Leaf(ExprLeaf::Once(Box::new(Expr::Leaf(ExprLeaf::KeepPrevious))));
    let mut members = declared.members().unwrap_or_default();
    members.extend(names.iter().map(|name| (Arc::clone(name), present.clone())));
    *declared = Expr::object(members.into_iter().collect());
}
