//! Stores and restores texts: the declarations of strings built from references, such as a connection string, in a
//! resource that has a secret one or uses a generated value.
//!
//! A row's properties have only the digest of a secret one, and a rotation or an undo has no source. So the row keeps these
//! declarations in a slot of their own, encrypted, since their other parts may be secret too.

use super::{key_of_row, referent};
use crate::planning::FormaPlanInput;
use crate::planning::common::{key_of_resource, keyed_resources};
use crate::records::from_rows::{Rows, expression, names, point_at, relabel};
use crate::records::stacks::name_of_stack;
use formwork_core_model::generator::is_generator;
use formwork_core_model::{
    Catalog as _, Desired, ErrorCode, Expr, ExprLeaf, InstanceKey, Json, Mode, Part, Path, ProjectId, Ref,
    RefPath, RefTarget, ResourceDesired, Row, RowId, Secret, SecretSlots, Segment, StackId, StackKey, Stored,
    StoredLeaf, Tree, Visibility, digest_of, references_in,
};
use formwork_deploy::shared::secrets::is_secret;
use formwork_deploy::shared::secrets::kept_secrecy::{rewritten, sent, with_secret_text};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::extract::from_stored;
use formwork_forma_model::{secret, wire};
use formwork_planner::is_placeholder;
use formwork_services::error::ControlError;
use formwork_services::records::texts::{EarlierTexts, StoredText, earlier_texts, present_texts};
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// Whether a text can be the string at a path of the sent properties.
fn fits(text: &StoredText, path: &Path, sent: &Stored) -> bool {
    let is_alike = |(own, other): (&Segment, &Segment)| {
        own == other || matches!((own, other), (Segment::Index(_), Segment::Index(_)))
    };
    let there = beside(sent, path);
    text.path.segments().len() == path.segments().len()
        && text.path.segments().iter().zip(path.segments()).all(is_alike)
        && text.beside.iter().all(|(name, value)| there.get(name).is_none_or(|other| other == value))
}

/// The scalar members of the innermost list element on a path.
fn beside<L: Clone>(properties: &Tree<L>, path: &Path) -> BTreeMap<String, Json> {
    let segments = path.segments();
    let end = segments.iter().rposition(|segment| matches!(segment, Segment::Index(_)));
    let element = end.and_then(|end| properties.at(&segments[..=end].iter().cloned().collect()));
    let members = element.and_then(|element| element.members()).unwrap_or_default();
    let plain = members.into_iter().filter_map(|(name, value)| Some((name.to_string(), value.into_plain()?)));
    plain.filter(|(_, value)| !value.is_array() && !value.is_object()).collect()
}

/// Names the texts of each desired resource in its metadata, and returns their slots.
pub(super) fn record(
    desired: &mut Desired,
    rows: &[Row],
    catalog: &TypeCatalog,
    key: &InstanceKey,
) -> SecretSlots {
    let carriers = SecretCarriers::new(desired, rows, catalog);
    let mut slots = SecretSlots::new();
    for stack in &mut desired.stacks {
        for resource in &mut stack.resources {
            let mut texts = Vec::new();
            // An update sends all of them, also those without a generated value.
            if carriers.0.contains_key(&key_of_resource(&stack.id, resource)) {
                resource.properties.for_each_leaf(&mut |path, leaf| {
                    if matches!(leaf, ExprLeaf::Template(_) | ExprLeaf::Formula(..)) {
                        let declared = wire::write_value(&Expr::Leaf(leaf.clone()));
                        texts.push(StoredText {
                            path: path.clone(),
                            beside: beside(&resource.properties, path),
                            declared,
                        });
                    }
                });
            }
            if texts.is_empty() {
                resource.metadata.set_texts(None);
                continue;
            }
            texts.sort_by(|left, right| left.path.cmp(&right.path));
            let texts = Secret::new(serde_json::json!(texts));
            // The metadata holds only a digest, which names the slot.
            resource.metadata.set_texts(Some(digest_of(key, texts.expose())));
            slots.extend(resource.metadata.texts_slot().map(|slot| (slot, texts)));
        }
    }
    slots
}

/// Whether a resource sends its provider a secret string that is built from references.
pub(super) fn has_secret_text(resource: &ResourceDesired) -> bool {
    let is_secret_text =
        |leaf: &ExprLeaf| matches!(leaf, ExprLeaf::Template(_) | ExprLeaf::Formula(..)) && is_secret(leaf);
    resource.target.is_some() && resource.properties.leaves().any(is_secret_text)
}

/// The resources that have a secret string, or whose secrets may be generated values, each with the paths that it declares as expressions.
struct SecretCarriers(BTreeMap<ResourceKey, Vec<Path>>);

impl SecretCarriers {
    /// Finds them among the declared resources and the undeclared rows, by following references from the generators.
    fn new(desired: &Desired, rows: &[Row], catalog: &TypeCatalog) -> Self {
        let mut carriers = Self(BTreeMap::new());
        let mut declared = BTreeSet::new();
        let mut open = Vec::new();
        for (key, resource) in keyed_resources(desired) {
            declared.insert(key.clone());
            open.push((key, resource.properties.clone(), has_secret_text(resource)));
        }
        for row in rows.iter().filter(|row| !declared.contains(&key_of_row(row))) {
            let Some(object) = &row.current else { continue };
            let has_texts = row.declared_metadata().texts_slot().is_some();
            open.push((key_of_row(row), expression(&from_stored(&object.sent)), has_texts));
        }
        let mut data_sources = data_source_dependencies(desired, rows, catalog);
        // A resource that refers to a carrier is one too. Repeat until a pass finds no more.
        loop {
            let before = open.len() + data_sources.len();
            // Any value of a data source may be a secret that it reads back from a carrier.
            data_sources.retain(|key, dependencies| {
                let reads_back = dependencies.iter().any(|on| carriers.0.contains_key(on));
                if reads_back {
                    carriers.0.entry(key.clone()).or_default().push(Path::root());
                }
                !reads_back
            });
            open.retain(|(key, properties, has_texts)| {
                if !has_texts
                    && !references_in(properties)
                        .any(|reference| carriers.may_be_generated(&key.0, reference))
                {
                    return true;
                }
                let mut paths = Vec::new();
                properties.for_each_leaf(&mut |path, _| paths.push(path.clone()));
                carriers.0.entry(key.clone()).or_default().extend(paths);
                false
            });
            if open.len() + data_sources.len() == before {
                return carriers;
            }
        }
    }

    /// Whether a reference in a stack may give a generated value.
    fn may_be_generated(&self, within: &StackId, reference: &Ref) -> bool {
        let (Some(key), RefPath::Property(path)) = (referent(within, reference), &reference.path) else {
            return false;
        };
        is_generator(&key.1)
            || self.0.get(&key).is_some_and(|paths| {
                reference.visibility == Visibility::Opaque
                    || paths.iter().any(|own| own.contains(path) || path.contains(own))
            })
    }
}

/// The resources that each data source depends on: by its declaration, or else by its row.
fn data_source_dependencies(
    desired: &Desired,
    rows: &[Row],
    catalog: &TypeCatalog,
) -> BTreeMap<ResourceKey, Vec<ResourceKey>> {
    let mut all = BTreeMap::new();
    for row in rows.iter().filter(|row| catalog.abilities_of(&row.type_name).data_source) {
        let referred = rows.iter().filter(|other| row.references.contains(&other.id));
        all.insert(key_of_row(row), referred.map(key_of_row).collect());
    }
    for (key, resource) in keyed_resources(desired) {
        if catalog.abilities_of(&resource.type_name).data_source {
            let mut named: Vec<Ref> = references_in(&resource.properties).cloned().collect();
            named.extend(resource.dependencies().map(|(on, _)| Ref::to(on)));
            let named = named.iter().filter_map(|reference| referent(&key.0, reference)).collect();
            all.insert(key, named);
        }
    }
    all
}

/// Puts a row's texts back wherever its declaration only keeps their values: it was rebuilt from the row, or has
/// `keepStored`. Returns whether there were any.
///
/// # Errors
/// `SECRET_UNAVAILABLE` if a resource that must follow a rotation cannot.
pub(super) async fn restore_texts(
    services: &Services,
    input: &mut FormaPlanInput,
    matched: &[Option<usize>],
) -> Result<bool, ControlError> {
    let addresses = PlannedAddresses::new(input, matched);
    let FormaPlanInput { desired, rows, rotations, .. } = input;
    let project = desired.project.clone();
    let mut is_restored = false;
    let resources: Vec<&mut ResourceDesired> = desired.resources_mut().collect();
    for (resource, position) in resources.into_iter().zip(matched) {
        let Some(row) = position.map(|position| &rows[position]) else { continue };
        let Some(object) = &row.current else { continue };
        if !resource.properties.leaves().any(is_placeholder) || row.declared_metadata().texts_slot().is_none()
        {
            continue;
        }
        let texts = present_texts(services, row).await?.unwrap_or_default();
        match read_texts(services, &project, row, texts, &addresses, &Rows::new()).await? {
            Some(texts) => {
                resource.properties = restored(&resource.properties, &Path::root(), &texts, &object.sent);
                is_restored = true;
            }
            None if rotations.secret_consumers.contains(&row.id) => {
                let message = format!(
                    "Cannot update `{}`: it has a generated value in a string that cannot be built again. Apply the \
                     forma that declares it, then try again.",
                    row.label
                );
                return Err(ControlError::new(ErrorCode::SecretUnavailable, message));
            }
            None => {}
        }
    }
    Ok(is_restored)
}

/// A declaration that was rebuilt from a version of a row, with that version's texts in place of their placeholders. `now` is the
/// present row of its resource. `known` has the versions of the rows that it refers to.
pub(crate) async fn properties_with_texts(
    services: &Services,
    project: &ProjectId,
    row: &Row,
    now: &Row,
    declared: &Expr,
    known: &Rows<'_>,
) -> Result<Expr, ControlError> {
    let addresses = PlannedAddresses { declared: BTreeMap::new(), reconciled: BTreeSet::new() };
    let EarlierTexts { texts, has_later_secret } = earlier_texts(services, project, row, now).await?;
    let texts = read_texts(services, project, row, texts, &addresses, known).await?;
    let (Some(mut texts), Some(earlier)) = (texts, sent(row)) else { return Ok(declared.clone()) };
    // A literal may have been marked as secret since, alone or with its whole string. Only an edit of the source lifts that.
    for (text, value) in &mut texts {
        let present = sent(now).and_then(|present| present.at(&text.path));
        if has_later_secret || matches!(present, Some(Stored::Leaf(StoredLeaf::Sealed { .. }))) {
            *value = secret(with_secret_text(value));
        }
    }
    Ok(restored(declared, &Path::root(), &texts, earlier))
}

/// Parses the texts of a row, so that their references name their resources as the plan does. `None` if one of those is gone.
async fn read_texts(
    services: &Services,
    project: &ProjectId,
    row: &Row,
    texts: Vec<StoredText>,
    addresses: &PlannedAddresses,
    known: &Rows<'_>,
) -> Result<Option<Vec<(StoredText, Expr)>>, ControlError> {
    if texts.is_empty() {
        return Ok(None);
    }
    // The referred resources may have been renamed or moved since the texts were stored.
    let mut referred = Vec::new();
    for id in &row.references {
        let found = match known.get(id) {
            Some(version) => Some(Row::clone(version)),
            None => services.row(id).await?,
        };
        if let Some(row) = found.filter(Row::is_live) {
            referred.push((StackKey::new(project.clone(), name_of_stack(services, &row.stack).await?), row));
        }
    }
    let referred: Vec<(StackKey, &Row)> = referred.iter().map(|(stack, row)| (stack.clone(), row)).collect();
    let read = |mut text: StoredText| {
        let mut declared = wire::read_value(text.declared.take(), project).ok()?;
        let Expr::Leaf(ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) = &mut declared else {
            return None;
        };
        for part in parts {
            if let Part::Ref(reference) = part {
                addresses.update(reference, row, &referred)?;
            }
        }
        Some((text, declared))
    };
    Ok(texts.into_iter().map(read).collect())
}

/// The names of rows in a plan.
struct PlannedAddresses {
    declared: BTreeMap<RowId, RefTarget>,
    /// The stacks whose other rows are deleted.
    reconciled: BTreeSet<StackId>,
}

impl PlannedAddresses {
    /// `matched` has the index of each desired resource's row.
    fn new(input: &FormaPlanInput, matched: &[Option<usize>]) -> Self {
        let stacks = &input.desired.stacks;
        let resources =
            stacks.iter().flat_map(|stack| stack.resources.iter().map(move |resource| (stack, resource)));
        let mut declared = BTreeMap::new();
        for ((stack, resource), position) in resources.zip(matched) {
            let Some(position) = position else { continue };
            let address = RefTarget::Resource {
                stack: Some(stack.key.clone()),
                type_name: Some(resource.type_name.clone()),
                label: resource.label.clone(),
            };
            declared.insert(input.rows[*position].id.clone(), address);
        }
        let reconciled = stacks.iter().filter(|stack| stack.mode == Mode::Reconcile);
        Self { declared, reconciled: reconciled.map(|stack| stack.id.clone()).collect() }
    }

    /// Points a stored reference at the one of the `referred` rows that it means. `None` if there is none after the plan.
    fn update(&self, reference: &mut Ref, user: &Row, referred: &[(StackKey, &Row)]) -> Option<()> {
        if !referred.iter().any(|(_, row)| names(reference, row)) {
            let bound = user.referent(&reference.to);
            match referred.iter().find(|(_, row)| Some(&row.id) == bound) {
                Some(meant) => point_at(reference, meant),
                None => relabel(reference, None, referred),
            }
        }
        let (_, row) = referred.iter().find(|(_, row)| names(reference, row))?;
        match self.declared.get(&row.id) {
            Some(address) => reference.to.clone_from(address),
            None if self.reconciled.contains(&row.stack) => return None,
            None => {}
        }
        Some(())
    }
}

/// Rewrites `value`, which is at the path `at`, replacing each placeholder for a kept secret with its stored
/// text.
fn restored(value: &Expr, at: &Path, texts: &[(StoredText, Expr)], sent: &Stored) -> Expr {
    rewritten(value, at, &mut |path, part| {
        if !matches!(part, Expr::Leaf(leaf) if is_placeholder(leaf)) {
            return None;
        }
        let kept = sent.at(path)?;
        if matches!(kept, Stored::Object(_) | Stored::Array(_)) {
            let has_text = texts.iter().any(|(text, _)| path.contains(&text.path));
            return has_text.then(|| restored(&expression(&from_stored(&kept)), path, texts, sent));
        }
        let mut fitting = texts.iter().filter(|(text, _)| fits(text, path, sent));
        let exact = fitting.clone().find(|(text, _)| text.path == *path);
        // An element without plain members cannot be told from the others.
        let (_, declared) = exact.or_else(|| fitting.find(|(text, _)| !text.beside.is_empty()))?;
        // Only a string that was built from references is stored as a bare digest.
        matches!(kept, Stored::Leaf(StoredLeaf::Digest(_))).then(|| declared.clone())
    })
}
