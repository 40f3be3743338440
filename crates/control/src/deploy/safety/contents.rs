//! Finds the managed resources that would be lost because a plan deletes an object that contains them.
//!
//! Containment is determined by value, from a type's parent and its mappings. So this also finds resources of other
//! stacks, those that name their parent without a reference, and those whose direct parent is unmanaged.

use crate::ControlError;
use crate::deploy::scopes::{Location, ScopeSource, Scopes};
use crate::deploy::{Deployer, PreparedPlan};
use formwork_model::{
    Action, Catalog, Condition, DeletionPolicy, Diagnostic, DiagnosticCode, Diagnostics, Json, Object,
    Observation, Parent, Path, Plan, Row, RowId, RowRef, Segment, Step, TypeName, is_target_stack, same,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of ancestors followed. A limit is needed because a type may be its own parent.
const MAX_DEPTH: usize = 8;

/// An object that contains another: its type, and the values of the properties that identify it.
#[derive(Debug, PartialEq)]
struct Container {
    type_name: TypeName,
    identity: Vec<(Arc<str>, Json)>,
}

impl Container {
    fn is(&self, object: &Object) -> bool {
        self.identity.iter().all(|(name, value)| match property(object, name) {
            Some(own) => same(&own, value),
            None => *value == object.native_id.as_str(),
        })
    }
}

impl Deployer {
    /// Adds a warning for each managed resource inside an object that the plan deletes.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if such a resource is protected or retained.
    pub(super) async fn check_contents(&self, prepared: &mut PreparedPlan) -> Result<(), ControlError> {
        let plan = &*prepared.plan;
        let deleted = deleted_objects(plan, &prepared.rows);
        if deleted.is_empty() {
            return Ok(());
        }
        let loaded: BTreeSet<&RowId> = prepared.rows.iter().map(|row| &row.id).collect();
        let mut others = Vec::new();
        for stack in self.conventions.stacks_sharing_targets(&*self.reader, &plan.project).await? {
            if plan.stacks.iter().all(|planned| planned.id != stack) {
                let rows = self.reader.rows(&stack).await?;
                others.extend(rows.into_iter().filter(|row| !loaded.contains(&row.id)));
            }
        }
        let rows: Vec<&Row> = prepared.rows.iter().chain(&others).collect();
        let mut scopes = Scopes::new(self, ScopeSource::Records);
        let mut found = Diagnostics::default();
        for content in contents(prepared, &rows, &deleted, &*self.catalog) {
            if scopes.coincide(content.inner, content.outer).await? {
                found.push(content.loss);
            }
        }
        if found.has_errors() {
            return Err(ControlError::invalid_template(&found));
        }
        prepared.warnings.extend(found.iter().cloned());
        Ok(())
    }
}

/// A resource that is inside a deleted object, provided that both are in the same scope.
struct Content<'p> {
    inner: Location<'p>,
    outer: Location<'p>,
    loss: Diagnostic,
}

/// Objects with the steps that delete them, by type.
type Deleted<'p> = BTreeMap<&'p TypeName, Vec<(&'p Step, &'p Object)>>;

/// The resources among `rows` that stay although their container is deleted.
fn contents<'p>(
    prepared: &'p PreparedPlan,
    rows: &[&'p Row],
    deleted: &Deleted<'p>,
    catalog: &dyn Catalog,
) -> Vec<Content<'p>> {
    let project = &prepared.plan.project;
    let mut steps: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    for step in &prepared.plan.steps {
        if let RowRef::Existing(row) = &step.row {
            steps.entry(row).or_default().push(step);
        }
    }
    let mut contents = Vec::new();
    for &row in rows {
        let is_gone = matches!(prepared.observed.get(&row.id), Some(Observation::Gone { .. }));
        let Some(object) = row.current.as_ref().filter(|_| !is_gone) else { continue };
        let steps = steps.get(&row.id).map_or(&[][..], Vec::as_slice);
        let Some(policy) = policy_if_it_stays(object, steps) else { continue };
        let parent_of = |name: &TypeName| catalog.get(name)?.parent().cloned();
        for container in containers(&object.type_name, |name| property(object, name), parent_of) {
            for &(step, whole) in deleted.get(&container.type_name).into_iter().flatten() {
                if container.is(whole) && (is_recreation(step) || !moves_out(object, steps, catalog)) {
                    contents.push(Content {
                        inner: Location { project, stack: &row.stack, target: &object.target.name },
                        outer: Location { project, stack: &step.stack, target: &whole.target.name },
                        loss: loss(step, row, object, policy),
                    });
                }
            }
        }
    }
    contents
}

/// The current objects that a plan deletes. A delete that runs only after a name collision is skipped, because the
/// replacement's own cleanup covers the same object.
fn deleted_objects<'p>(plan: &'p Plan, rows: &'p [Row]) -> Deleted<'p> {
    let deletes = plan.steps.iter().filter(|step| {
        matches!(step.action, Action::Delete { .. } | Action::Cleanup { native_id: Some(_) })
            && step.deletion_policy != DeletionPolicy::Retain
            && !matches!(step.when, Condition::Collided(_))
            && !is_target_stack(&step.stack)
    });
    let mut deletes = deletes.peekable();
    let mut deleted: BTreeMap<_, Vec<_>> = BTreeMap::new();
    if deletes.peek().is_none() {
        return deleted;
    }
    let objects: BTreeMap<&RowId, &Object> =
        rows.iter().filter_map(|row| Some((&row.id, row.current.as_ref()?))).collect();
    for step in deletes {
        let RowRef::Existing(row) = &step.row else { continue };
        let Some(object) = objects.get(row) else { continue };
        if !matches!(&step.action, Action::Cleanup { native_id: Some(id) } if *id != object.native_id) {
            deleted.entry(&object.type_name).or_default().push((step, *object));
        }
    }
    deleted
}

/// The deletion policy of an object after its row's steps; `None` if they delete it or treat it as already gone.
fn policy_if_it_stays(object: &Object, steps: &[&Step]) -> Option<DeletionPolicy> {
    let mut policy = object.deletion_policy;
    for step in steps {
        match step.action {
            Action::Delete { .. } | Action::Create => return None,
            Action::Replace | Action::Forget if step.deletion_policy == DeletionPolicy::Delete => {
                return None;
            }
            Action::Update | Action::Record | Action::Replace => policy = step.deletion_policy,
            _ => {}
        }
    }
    Some(policy)
}

/// Whether a step deletes an object in order to create it again. Nothing can be moved to the new one beforehand.
fn is_recreation(step: &Step) -> bool {
    step.action == Action::Delete { replacing: true }
}

/// Whether an update gives an object another parent, or one that is not known yet.
fn moves_out(object: &Object, steps: &[&Step], catalog: &dyn Catalog) -> bool {
    let Some(rules) = catalog.get(&object.type_name) else { return false };
    let mappings = || rules.parent().into_iter().flat_map(|parent| &parent.list_parameters);
    let mut updates =
        steps.iter().filter(|step| step.action == Action::Update).filter_map(|step| step.after.as_ref());
    updates.any(|after| {
        mappings().any(|mapping| {
            let planned = after.at(&dotted(&mapping.parameter));
            planned.is_some_and(|planned| planned.comparable() != property(object, &mapping.parameter))
        })
    })
}

/// The containers of an object of a type, innermost first, as far as its own properties identify them.
fn containers(
    type_name: &TypeName,
    property: impl Fn(&str) -> Option<Json>,
    parent_of: impl Fn(&TypeName) -> Option<Parent>,
) -> Vec<Container> {
    let mut chain: Vec<Container> = Vec::new();
    while chain.len() < MAX_DEPTH {
        let inner = chain.last();
        let Some(parent) = parent_of(inner.map_or(type_name, |inner| &inner.type_name)) else { break };
        let value = |name: &str| match inner {
            Some(inner) => {
                inner.identity.iter().find(|(known, _)| **known == *name).map(|(_, value)| value.clone())
            }
            None => property(name),
        };
        let identity: Option<Vec<_>> = (parent.list_parameters.iter())
            .map(|mapping| Some((mapping.parent_property.clone(), value(&mapping.parameter)?)))
            .collect();
        let Some(identity) = identity.filter(|identity| !identity.is_empty()) else { break };
        chain.push(Container { type_name: parent.type_name, identity });
    }
    chain
}

/// A property of an object, as the provider returned it or else as it was sent.
fn property(object: &Object, name: &str) -> Option<Json> {
    let path = dotted(name);
    let value = object.echo.at(&path).or_else(|| object.sent.at(&path))?.comparable();
    (!value.is_null()).then_some(value)
}

fn dotted(name: &str) -> Path {
    name.split('.').map(|key| Segment::Key(key.into())).collect()
}

fn loss(deletion: &Step, row: &Row, object: &Object, policy: DeletionPolicy) -> Diagnostic {
    let path = Path::of(["resources"]).key(deletion.label.as_str());
    let (outer, inner) =
        (&deletion.label, format!("`{}` ({} `{}`)", row.label, object.type_name, object.native_id));
    let safeguard = match policy {
        DeletionPolicy::Protect => "protected",
        DeletionPolicy::Retain => "retained",
        DeletionPolicy::Delete => {
            let message = format!("`{outer}` contains {inner}, so deleting it destroys that too, or fails");
            let warning = Diagnostic::warning(DiagnosticCode::BlockedDeletion, path, message);
            return warning
                .at(deletion.place.clone())
                .hint(format!("remove `{}` first, or keep `{outer}`", row.label));
        }
    };
    let message = format!("Cannot delete `{outer}`: it contains {inner}, which is {safeguard}");
    let hint = format!("retain `{outer}` too, or first apply `{}` without that safeguard", row.label);
    Diagnostic::error(DiagnosticCode::ProtectedResource, path, message).at(deletion.place.clone()).hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::ListParameter;
    use serde_json::json;

    fn parent_of(type_name: &TypeName) -> Option<Parent> {
        let (parent, mappings): (_, &[_]) = match type_name.as_str() {
            "Table" => ("Schema", &[("database", "database"), ("name", "schema")]),
            "Schema" => ("Database", &[("name", "database")]),
            "Folder" => ("Folder", &[("in", "in")]),
            _ => return None,
        };
        let mapping = |(parent_property, parameter): &(&str, &str)| ListParameter {
            parent_property: (*parent_property).into(),
            parameter: (*parameter).into(),
        };
        Some(Parent { type_name: parent.into(), list_parameters: mappings.iter().map(mapping).collect() })
    }

    fn chain(type_name: &str, properties: &Json) -> Vec<Container> {
        containers(&type_name.into(), |name| properties.get(name).cloned(), parent_of)
    }

    #[test]
    fn a_table_is_in_its_schema_and_in_that_schemas_database() {
        let found = chain("Table", &json!({ "database": "shop", "schema": "public", "name": "orders" }));
        let schema = vec![("database".into(), json!("shop")), ("name".into(), json!("public"))];
        assert_eq!(
            found,
            [
                Container { type_name: "Schema".into(), identity: schema },
                Container { type_name: "Database".into(), identity: vec![("name".into(), json!("shop"))] },
            ]
        );
    }

    #[test]
    fn a_parent_that_is_only_partly_identified_is_not_guessed() {
        assert_eq!(chain("Table", &json!({ "schema": "public" })), []);
    }

    #[test]
    fn a_type_that_is_its_own_parent_ends() {
        assert_eq!(chain("Folder", &json!({ "in": "a" })).len(), MAX_DEPTH);
    }
}
