//! Gives earlier declarations that are applied again, as in a rollback, the safeguards that their resources have at
//! present. Here those are deletion policies, ignored paths and the refusal to lose data. Only an edit of the source
//! lifts one.

use formwork_core_model::{
    Catalog as _, Desired, Expr, Json, Lifecycle, Object, Path, ResourceDesired, Row, stricter,
};
use formwork_services::types::catalog::TypeCatalog;
use indexmap::IndexMap;
use std::sync::Arc;

/// Tightens each declaration to the safeguards that the state records for its resource. `matched` has the index in
/// `rows` for each declaration, from [`formwork_planner::matched_rows`]. `is_given_now` says whether a resource's
/// property has its value from the request, as from a parameter.
pub fn keep_safeguards(
    desired: &mut Desired,
    rows: &[Row],
    matched: Vec<Option<usize>>,
    catalog: &TypeCatalog,
    is_given_now: impl Fn(&ResourceDesired, &str) -> bool,
) {
    let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
    for (resource, row) in resources.zip(matched) {
        let Some(row) = row.map(|row| &rows[row]) else { continue };
        let Some(object) = &row.current else { continue };
        resource.deletion_policy = stricter(resource.deletion_policy, object.deletion_policy);
        if object.type_name != resource.type_name {
            continue;
        }
        keep_ignored_paths(resource, row);
        if catalog.get(&resource.type_name).is_some_and(|rules| Lifecycle::is_left_to_provider(&*rules)) {
            keep_sent_paths(resource, object);
        }
        if let Some(name) = catalog.hints().loss_consent(&resource.type_name)
            && !is_given_now(resource, name)
        {
            keep_refusal_of_loss(resource, object, name);
        }
    }
}

/// Adds the paths that the stored resource ignores to those of its declaration.
fn keep_ignored_paths(resource: &mut ResourceDesired, row: &Row) {
    let ignored = &row.declared_metadata().lifecycle().ignore_changes;
    if !ignored.is_empty() {
        let mut lifecycle = resource.metadata.lifecycle().clone();
        lifecycle.ignore_changes.extend(ignored.iter().cloned());
        resource.set_lifecycle(lifecycle, None);
    }
}

/// Keeps the ignored paths of a type that [leaves them to its provider](Lifecycle::is_left_to_provider).
fn keep_sent_paths(resource: &mut ResourceDesired, object: &Object) {
    let path = Path::of([Lifecycle::PROPERTY]);
    let Some(Json::Array(mut paths)) = object.sent.at(&path).map(|sent| sent.comparable()) else { return };
    let declared = resource.properties.at(&path).and_then(Expr::into_plain).unwrap_or_default();
    for earlier in declared.as_array().into_iter().flatten() {
        if !paths.contains(earlier) {
            paths.push(earlier.clone());
        }
    }
    set_property(resource, Lifecycle::PROPERTY, Some(Json::Array(paths)));
}

/// Takes back a declaration's consent to a loss of data, unless its object was last applied with one.
fn keep_refusal_of_loss(resource: &mut ResourceDesired, object: &Object, name: &str) {
    let path = Path::of([name]);
    let sent = object.sent.at(&path).map(|sent| sent.comparable());
    let is_refused = matches!(sent, None | Some(Json::Null | Json::Bool(false)));
    if is_refused && resource.properties.at(&path).is_some() {
        set_property(resource, name, sent);
    }
}

/// Sets a top-level property of a declaration, or removes it if `value` is `None`.
fn set_property(resource: &mut ResourceDesired, name: &str, value: Option<Json>) {
    let Some(members) = resource.properties.members() else { return };
    let mut members: IndexMap<Arc<str>, Expr> = members.into_iter().collect();
    match value {
        Some(value) => members.insert(name.into(), Expr::Plain(value)),
        None => members.shift_remove(name),
    };
    resource.properties = Expr::object(members);
}
