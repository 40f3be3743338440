//! Rebuilds declarations from rows, for work that has no forma: extract, policies, cascades and patches.
//!
//! A stored reference keeps the label and stack that it was sent with. After a rename or a move, the row's
//! [referents](Row::referent) say which resource it means.
//!
//! A rebuilt declaration follows its row. `known` is a cache of the rows that were read for it.

use super::stacks::name_of_stack;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Lifecycle, Part, Path, PlanOverrides, ProjectId, Ref, RefPath, RefTarget,
    ResourceDesired, Row, RowId, StackKey, Stored, StoredLeaf, Subject, TargetRev, Visibility,
};
use formwork_deploy::shared::secrets::kept_secrecy::rewritten;
use formwork_forma_model::extract::{Observed, ObservedLeaf, ObservedPart};
use formwork_forma_model::{Annotations, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::convert::Infallible;

/// A cache of rows, by id.
pub type Rows<'r> = HashMap<&'r RowId, Cow<'r, Row>>;

/// Starts a cache with these rows.
pub fn by_id(rows: &[Row]) -> Rows<'_> {
    rows.iter().map(|row| (&row.id, Cow::Borrowed(row))).collect()
}

/// Rebuilds the declaration of each row that has an object.
pub async fn rebuild_declarations(
    services: &Services,
    project: &ProjectId,
    rows: &[Row],
) -> Result<Vec<ResourceDesired>, ControlError> {
    let mut known = by_id(rows);
    let mut all = Vec::new();
    for row in rows {
        all.extend(rebuild_declaration(services, project, row, &mut known).await?);
    }
    Ok(all)
}

/// Rebuilds a row's declaration; `None` if it has no object.
pub(crate) async fn rebuild_declaration<'r>(
    services: &Services,
    project: &ProjectId,
    row: &'r Row,
    known: &mut Rows<'r>,
) -> Result<Option<ResourceDesired>, ControlError> {
    let Some(object) = &row.current else { return Ok(None) };
    let has_target = object.target != TargetRev::default();
    let path = Subject::rebuilt_path(&row.id);
    let lifecycle = lifecycle_of(services, project, row, known).await?;
    let metadata = row.declared_metadata().with_lifecycle(lifecycle);
    Ok(Some(ResourceDesired {
        label: row.label.clone(),
        alias: None,
        type_name: object.type_name.clone(),
        target: has_target.then(|| object.target.name.clone()),
        properties: expression(&properties_of(services, project, row, known).await?),
        import: None,
        depends_on: Vec::new(),
        deletion_policy: object.deletion_policy,
        metadata,
        properties_path: path.key("properties"),
        path,
        handling: PlanOverrides { follows: Some(row.id.clone()), ..PlanOverrides::default() },
    }))
}

/// A row's options, with the current labels and stacks of its dependencies.
pub async fn lifecycle_of<'r>(
    services: &Services,
    project: &ProjectId,
    row: &'r Row,
    known: &mut Rows<'r>,
) -> Result<Lifecycle, ControlError> {
    let mut lifecycle = row.declared_metadata().lifecycle().clone();
    if lifecycle.depends_on.is_empty() {
        return Ok(lifecycle);
    }
    let references = observed_references(&properties_of(services, project, row, known).await?);
    let mut referred: Vec<&Row> = row.references.iter().filter_map(|id| Some(&**known.get(id)?)).collect();
    // A dependency may have been removed from the state.
    referred.retain(|referred| referred.is_live());
    let dependencies = std::mem::take(&mut lifecycle.depends_on).into_iter().map(Ref::to);
    let (current, outdated): (Vec<Ref>, Vec<Ref>) =
        dependencies.partition(|reference| is_current(reference, &referred));
    // An outdated name means a row of its type that nothing else accounts for.
    for row in referred {
        let is_alike = |reference: &Ref| matches!(&reference.to, RefTarget::Resource { type_name: Some(name), .. } if *name == row.type_name);
        if outdated.iter().any(is_alike)
            && !references.iter().chain(&current).any(|reference| names(reference, row))
        {
            lifecycle.depends_on.push(RefTarget::Resource {
                stack: Some(StackKey::new(project.clone(), name_of_stack(services, &row.stack).await?)),
                type_name: Some(row.type_name.clone()),
                label: row.label.clone(),
            });
        }
    }
    lifecycle.depends_on.extend(current.into_iter().map(|reference| reference.to));
    Ok(lifecycle)
}

/// The rows that a row names only in its `dependsOn`. It takes no value from them, so it can outlive them.
pub(crate) async fn ordering_references(
    services: &Services,
    project: &ProjectId,
    row: &Row,
) -> Result<BTreeSet<RowId>, ControlError> {
    if row.declared_metadata().lifecycle().depends_on.is_empty() {
        return Ok(BTreeSet::new());
    }
    let mut known = Rows::new();
    let dependencies = lifecycle_of(services, project, row, &mut known).await?.depends_on;
    let dependencies: Vec<Ref> = dependencies.into_iter().map(Ref::to).collect();
    let references = observed_references(&properties_of(services, project, row, &mut known).await?);
    let only_orders = |referred: &Row| {
        let is_named = |reference: &Ref| names(reference, referred);
        dependencies.iter().any(is_named) && !references.iter().any(is_named)
    };
    Ok(known.values().filter(|referred| only_orders(referred)).map(|referred| referred.id.clone()).collect())
}

/// A row's properties as they were declared, with references updated to the current labels and stacks.
pub async fn properties_of<'r>(
    services: &Services,
    project: &ProjectId,
    row: &'r Row,
    known: &mut Rows<'r>,
) -> Result<Observed, ControlError> {
    let Some(object) = &row.current else { return Ok(Observed::default()) };
    for id in &row.references {
        if !known.contains_key(id) {
            known.extend(services.row(id).await?.map(|found| (id, Cow::Owned(found))));
        }
    }
    let referred: Vec<&Row> = row.references.iter().filter_map(|id| Some(&**known.get(id)?)).collect();
    let declared = Annotations::of_row(row).restored(&object.sent, project);
    let references = observed_references(&declared);
    let bound = |reference: &Ref| {
        let id = row.referent(&reference.to)?;
        referred.iter().position(|other| other.id == *id)
    };
    let is_right = |reference: &Ref| match bound(reference) {
        Some(at) => names(reference, referred[at]),
        None => is_current(reference, &referred),
    };
    if references.iter().all(is_right) {
        return Ok(declared);
    }
    let mut all = Vec::new();
    for other in &referred {
        all.push((StackKey::new(project.clone(), name_of_stack(services, &other.stack).await?), *other));
    }
    // A row that a reference still names has not moved, so it is not a candidate for an outdated one.
    let mut unnamed = all.clone();
    unnamed.retain(|(_, other)| !references.iter().any(|reference| names(reference, other)));
    let Ok(current) = declared.try_map(&mut |_, leaf| {
        let mut leaf = leaf.clone();
        // The names in a text are recorded again without a write, so they may be newer than the referents.
        let is_text = !matches!(leaf, ObservedLeaf::Reference { .. });
        each_reference(&mut leaf, |reference, gave| {
            match (bound(reference), is_current(reference, &referred)) {
                (Some(at), is_named) if !(is_text && is_named) => point_at(reference, &all[at]),
                (None, false) => relabel(reference, gave, &unnamed),
                _ => {}
            }
        });
        Ok::<_, Infallible>(Some(Observed::Leaf(leaf)))
    });
    Ok(current.unwrap_or_default())
}

/// Converts a stored value back to a declaration. A secret keeps its previous value; that the plaintext is
/// unavailable matters only if it has to be sent.
pub fn expression(value: &Observed) -> Expr {
    value.map_leaves(|_, leaf| {
        Expr::Leaf(match leaf {
            ObservedLeaf::Reference { to, gave: Some(_) } => ExprLeaf::Ref(to.clone()),
            ObservedLeaf::Reference { to, gave: None } => {
                ExprLeaf::Ref(Ref { visibility: Visibility::Opaque, ..to.clone() })
            }
            ObservedLeaf::Template { parts, .. } => ExprLeaf::Template(declared_parts(parts)),
            ObservedLeaf::Formula { formula, parts, .. } => {
                ExprLeaf::Formula(formula.clone(), declared_parts(parts))
            }
            ObservedLeaf::Secret => ExprLeaf::Once(Box::new(Expr::Leaf(ExprLeaf::KeepPrevious))),
            ObservedLeaf::Once(inner) => ExprLeaf::Once(Box::new(expression(inner))),
        })
    })
}

pub(crate) fn declared_parts(parts: &[ObservedPart]) -> Vec<Part> {
    let declared = |part: &ObservedPart| match part {
        ObservedPart::Text(text) => Part::Text(text.clone()),
        ObservedPart::Reference(to) => Part::Ref(to.clone()),
    };
    parts.iter().map(declared).collect()
}

/// A row's rebuilt properties, with the sent value for each reference to a resource that the row does not depend on. A
/// literal has replaced such a reference without a write, so the sent properties still have it.
pub(crate) fn without_former_references(declared: &Expr, row: &Row, known: &Rows<'_>) -> Expr {
    let referred: Vec<&Row> = row.references.iter().filter_map(|id| Some(&**known.get(id)?)).collect();
    let is_former = |reference: &Ref| !is_current(reference, &referred);
    rewritten(declared, &Path::root(), &mut |path, value| {
        let has_former = match value {
            Expr::Leaf(ExprLeaf::Ref(reference)) => is_former(reference),
            Expr::Leaf(ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) => {
                parts.iter().any(|part| matches!(part, Part::Ref(reference) if is_former(reference)))
            }
            _ => false,
        };
        if !has_former {
            return None;
        }
        match row.current.as_ref()?.sent.at(path)? {
            Stored::Leaf(StoredLeaf::Resolved { sent, .. }) => Some(Expr::Plain(sent)),
            _ => None,
        }
    })
}

fn observed_references(value: &Observed) -> Vec<Ref> {
    let mut references = Vec::new();
    value.for_each_leaf(&mut |_, leaf| {
        each_reference(&mut leaf.clone(), |reference, _| references.push(reference.clone()));
    });
    references
}

/// Visits the references of a leaf, each with its resolved value if that is known.
fn each_reference(leaf: &mut ObservedLeaf, mut visit: impl FnMut(&mut Ref, Option<&Json>)) {
    match leaf {
        ObservedLeaf::Reference { to, gave } => visit(to, gave.as_ref()),
        ObservedLeaf::Template { parts, .. } | ObservedLeaf::Formula { parts, .. } => {
            for part in parts {
                if let ObservedPart::Reference(to) = part {
                    visit(to, None);
                }
            }
        }
        ObservedLeaf::Secret | ObservedLeaf::Once(_) => {}
    }
}

/// Whether one of the rows has the stack and label that a reference names.
fn is_current(reference: &Ref, referred: &[&Row]) -> bool {
    let is_complete = matches!(reference.to, RefTarget::Resource { stack: Some(_), type_name: Some(_), .. });
    !is_complete || referred.iter().any(|row| names(reference, row))
}

/// Whether a reference has a row's stack, type and label.
pub(crate) fn names(reference: &Ref, row: &Row) -> bool {
    let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = &reference.to else {
        return false;
    };
    row.type_name == *type_name && row.label == *label && row.stack == stack_id(&stack.project, &stack.name)
}

/// Gives a reference the stack and label of a row.
pub(crate) fn point_at(reference: &mut Ref, (key, row): &(StackKey, &Row)) {
    if let RefTarget::Resource { stack, label, .. } = &mut reference.to {
        *stack = Some(key.clone());
        *label = row.label.clone();
    }
}

/// Points an outdated reference that has no [referent](Row::referent) at the only row that it can mean.
pub(crate) fn relabel(reference: &mut Ref, gave: Option<&Json>, referred: &[(StackKey, &Row)]) {
    let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = reference.to.clone()
    else {
        return;
    };
    let part = reference.path.clone();
    // A row from the history lacks the provider's response, so its value may be unknown.
    let may_have_given =
        |row: &Row| gave.zip(resolved_value(row, &part)).is_none_or(|(gave, value)| *gave == value);
    let fitting = || referred.iter().filter(|(_, row)| row.type_name == type_name && may_have_given(row));
    // Prefer a row that has kept its label (a move), then one that has kept its stack (a rename).
    let meant = only(fitting().filter(|(_, row)| row.label == label))
        .or_else(|| only(fitting().filter(|(key, _)| *key == stack)))
        .or_else(|| only(fitting()));
    if let Some(meant) = meant {
        point_at(reference, meant);
    }
}

/// The item of an iterator that has exactly one.
fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

/// The value that a reference to this part of a row resolves to.
pub(crate) fn resolved_value(row: &Row, part: &RefPath) -> Option<Json> {
    let object = row.current.as_ref()?;
    match part {
        RefPath::NativeId => Some(object.native_id.as_str().into()),
        RefPath::Property(path) => Some(object.echo.at(path).or_else(|| object.sent.at(path))?.comparable()),
        RefPath::Output(_) => None,
    }
}
