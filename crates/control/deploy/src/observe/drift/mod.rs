//! Finds drift, by comparing the observation of an object with the properties last applied.
//!
//! Drift is absorbed once the declaration contains it.

pub mod computed;
pub mod known_drift;
pub mod patches;
pub mod read_marks;
pub(crate) mod undeclared;

use super::drift::read_marks::{is_unwritten, mixed_parts};
use crate::shared::secrets::attributes::shown_inner_attributes;
use computed::content_drift;
use formwork_core_model::group::{RESOURCES, inner_path, is_group, type_in};
use formwork_core_model::{
    Action, Amend, Amendment, Catalog as _, DriftedProperty, Json, Lifecycle, NativeId, Observation, Patch,
    PatchOp, Path, Planned, PlannedLeaf, PluginHints, Row, RowId, Segment, SourceRange, Step, Stored,
    Timestamp, TypeName, Unabsorbed, mask,
};
use formwork_planner::{
    IgnoredChanges, changed_inner_secrets, changed_secrets, drift, observed_as_declared, unabsorbed,
    without_shared,
};
use formwork_secret::MIN_SECRET_BYTES;
use formwork_services::services::Services;
use std::borrow::Cow;
use std::sync::Arc;
use undeclared::reverted_drift;

/// An object that drifted, or could not be read.
#[derive(Clone, Debug)]
pub struct ResourceDrift {
    /// Its row.
    pub row: RowId,
    /// The resource's logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: TypeName,
    /// The object.
    pub physical_resource_id: NativeId,
    /// The kind of drift.
    pub found: DriftFound,
    /// The last time that the object was seen unchanged.
    pub changed_after: Option<Timestamp>,
    /// When a sync first saw the change.
    pub first_seen: Option<Timestamp>,
    /// Where it was declared when it was last applied.
    pub place: Option<SourceRange>,
    /// The patches that account for some or all of it.
    pub patch: Option<patches::PatchOrigin>,
}

impl ResourceDrift {
    /// The part of a group's drift that concerns the object at an address, with paths from its attributes.
    pub fn of_object(&self, address: &str) -> Option<Self> {
        let mut drift = Self {
            logical_id: format!("{}/{address}", self.logical_id),
            resource_type: type_in(address).into(),
            ..self.clone()
        };
        let DriftFound::Changed(changes) = &self.found else { return Some(drift) };
        let mut own = Vec::new();
        for change in changes {
            let Some((_, within)) = inner_path(&change.path).filter(|(other, _)| *other == address) else {
                continue;
            };
            if within.is_empty() && change.is.is_none() {
                drift.found = DriftFound::Gone;
                return Some(drift);
            }
            own.push(DriftChange { path: within.iter().cloned().collect(), ..change.clone() });
        }
        if own.is_empty() {
            return None;
        }
        drift.found = DriftFound::Changed(own);
        Some(drift)
    }

    /// The addresses of a group's objects that differ.
    pub fn object_addresses(&self) -> Vec<Arc<str>> {
        let DriftFound::Changed(changes) = &self.found else { return Vec::new() };
        let addresses = changes.iter().filter_map(|change| inner_path(&change.path));
        let distinct: std::collections::BTreeSet<&str> = addresses.map(|(address, _)| address).collect();
        distinct.into_iter().map(Arc::from).collect()
    }

    /// Whether its live values have room for a secret.
    pub fn may_have_secret(&self) -> bool {
        let DriftFound::Changed(changes) = &self.found else { return false };
        let has_room =
            |live: &Json| !live.is_number() && *live != mask() && live.to_string().len() > MIN_SECRET_BYTES;
        changes.iter().filter_map(|change| change.is.as_ref()).any(has_room)
    }
}

/// The kind of drift.
#[derive(Clone, Debug)]
pub enum DriftFound {
    /// Its properties changed.
    Changed(Vec<DriftChange>),
    /// It no longer exists.
    Gone,
    /// It could not be read, for this reason.
    Unreadable(String),
}

/// A property that was changed out of band, secrets masked.
#[derive(Clone, Debug)]
pub struct DriftChange {
    /// The property's path.
    pub path: Path,
    /// The value after the last deploy; `None` if it was not set.
    pub was: Option<Json>,
    /// The live value; `None` if it is not set.
    pub is: Option<Json>,
}

/// An observation of a row's object, with the ignored properties reset to their last response.
pub fn without_ignored_changes<'o>(
    services: &Services,
    ignored: Option<&IgnoredChanges>,
    row: &Row,
    seen: &'o Observation,
) -> Cow<'o, Observation> {
    let (Some(ignored), Some(object)) = (ignored, &row.current) else { return Cow::Borrowed(seen) };
    let mut seen = seen.clone();
    if let Observation::Present { properties, .. } = &mut seen {
        let rules = services.catalog.get(&object.type_name);
        *properties =
            ignored.as_answered(rules.as_ref().map(|rules| &**rules.schema()), properties, &object.echo);
    }
    Cow::Owned(seen)
}

/// An observation without the changes that a step ignores. A path counts from the plan that adds it.
pub(crate) fn without_changes_ignored_by<'o>(
    services: &Services,
    step: &Step,
    row: &Row,
    seen: &'o Observation,
) -> Cow<'o, Observation> {
    without_ignored_changes(services, ignored_by(services, step).as_ref(), row, seen)
}

/// Adjusts a row so that the values which other resources of its stack have put in its object are not drift.
pub fn without_shared_values<'r>(
    services: &Services,
    row: &'r Row,
    seen: &Observation,
    rows: &[Row],
) -> Cow<'r, Row> {
    let (Some(object), Observation::Present { properties, .. }) = (&row.current, seen) else {
        return Cow::Borrowed(row);
    };
    let rules = if object.unset.is_empty() { None } else { services.catalog.get(&object.type_name) };
    match rules
        .and_then(|rules| without_shared(rules.schema(), services.catalog.hints(), row, properties, rows))
    {
        Some(object) => Cow::Owned(Row { current: Some(object), ..row.clone() }),
        None => Cow::Borrowed(row),
    }
}

/// The changes that a step ignores, by itself or through its provider.
fn ignored_by(services: &Services, step: &Step) -> Option<IgnoredChanges> {
    IgnoredChanges::from_metadata(&step.metadata).or_else(|| {
        let paths = step.after.as_ref()?.at(&Path::of([Lifecycle::PROPERTY]))?;
        let rules = services.catalog.get(&step.type_name)?;
        let ignored = IgnoredChanges::of_provider(&paths.masked())?;
        Lifecycle::is_left_to_provider(&*rules).then_some(ignored)
    })
}

/// The drift of a step's object that its declaration does not already contain, if any.
pub fn unabsorbed_drift(
    services: &Services,
    step: &Step,
    row: &Row,
    observation: &Observation,
) -> Option<Unabsorbed> {
    let object = row.current.as_ref()?;
    let declared = step.after.as_ref()?;
    if !step.action.has_effect() || object.type_name != step.type_name {
        return None;
    }
    let observation = &*without_changes_ignored_by(services, step, row, observation);
    match observation {
        Observation::Failed { .. } => None,
        Observation::Gone { .. } => Some(Unabsorbed::Gone),
        Observation::Present { properties, .. } => {
            if services.catalog.is_group(&object.type_name) {
                let open = reverted_drift(services, step, row, observation);
                return (!open.is_empty()).then_some(Unabsorbed::Changed(open));
            }
            let rules = services.catalog.get(&object.type_name)?;
            let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, properties));
            let seen = as_declared.as_ref().unwrap_or(properties);
            let mut open = match ignored_by(services, step) {
                Some(ignored) => {
                    ignored.unabsorbed(rules.schema(), rules.capabilities(), object, seen, declared)
                }
                None => unabsorbed(rules.schema(), rules.capabilities(), object, seen, declared),
            };
            if let (Some(_), Action::Update, Patch::Final(patch)) = (&as_declared, &step.action, &step.patch)
            {
                // The provider leaves the other properties alone: their values are equivalent, or their changes
                // are ignored.
                open.retain(|property| {
                    patch.iter().any(|change| Path::of([&property.name]).contains(&change.path))
                });
            }
            if let (Action::Update, Patch::Final(patch)) = (&step.action, &step.patch) {
                // A value in an omitted property that the plan leaves alone may be another resource's.
                open.retain(|property| {
                    let path = Path::of([&property.name]);
                    !object.unset.contains(&property.name)
                        || patch.iter().any(|change| path.contains(&change.path))
                });
            }
            open.extend(reverted_drift(services, step, row, observation));
            for change in changed_secrets(rules.schema(), object, properties) {
                if !keeps_secret(step, properties, &change) {
                    add_secret(&mut open, &change.path);
                }
            }
            if !mixed_parts(properties).is_empty() {
                for property in &mut open {
                    property.amendments.clear();
                }
            }
            (!open.is_empty()).then_some(Unabsorbed::Changed(open))
        }
    }
}

/// The drift of a row's object, if any. `reverted` has the properties whose changes outside the declaration count
/// too.
pub(crate) fn row_drift(
    services: &Services,
    row: &Row,
    observation: &Observation,
    reverted: &[Arc<str>],
) -> Option<ResourceDrift> {
    let found = match observation {
        Observation::Present { properties, .. } => {
            changed_since_applied(services, row, properties, reverted)?
        }
        Observation::Gone { .. } => DriftFound::Gone,
        Observation::Failed { message, .. } => DriftFound::Unreadable(message.clone()),
    };
    describe_drift(services, row, found, reverted)
}

/// The drift of a row's object that the last sync has recorded. No provider is called.
pub fn recorded_drift(services: &Services, row: &Row) -> Option<ResourceDrift> {
    let object = row.current.as_ref().filter(|object| object.drifted_since.is_some())?;
    let (seen, _) = object.observed.as_ref()?;
    describe_drift(services, row, changed_since_applied(services, row, seen, &[])?, &[])
}

/// Like [`recorded_drift`], and also for a deleted object or a group.
pub fn synced_drift(
    services: &Services,
    row: &Row,
    known: &known_drift::KnownDrift,
) -> Option<ResourceDrift> {
    if let Some(since) = known.gone_since(row) {
        let drift = describe_drift(services, row, DriftFound::Gone, &[])?;
        return Some(ResourceDrift { first_seen: Some(since), ..drift });
    }
    let object = row.current.as_ref().filter(|object| object.drifted_since.is_some())?;
    if services.catalog.is_group(&object.type_name) {
        let objects = known.drifted_objects(row);
        let found = object
            .observed
            .as_ref()
            .and_then(|(seen, _)| changed_since_applied(services, row, seen, objects));
        let drift = describe_drift(services, row, found.unwrap_or(DriftFound::Changed(Vec::new())), &[])?;
        return Some(ResourceDrift { changed_after: None, ..drift });
    }
    recorded_drift(services, row)
}

/// Like [`synced_drift`], and with the patches that the stack's source lacks.
pub fn stored_drift(
    services: &Services,
    row: &Row,
    known: &known_drift::KnownDrift,
) -> Option<ResourceDrift> {
    let synced = synced_drift(services, row, known);
    let Some((mark, patched)) = patches::patches_of(row) else { return synced };
    let mut drift = synced.or_else(|| describe_drift(services, row, DriftFound::Changed(Vec::new()), &[]))?;
    patches::add_values(&mark, patched, &mut drift);
    Some(drift)
}

/// Builds the drift report for a row's object, with the times between which the drift occurred.
pub fn describe_drift(
    services: &Services,
    row: &Row,
    found: DriftFound,
    reverted: &[Arc<str>],
) -> Option<ResourceDrift> {
    let object = row.current.as_ref()?;
    // The last recorded observation, if it still had no drift.
    let as_applied = object
        .observed
        .as_ref()
        .filter(|(seen, _)| changed_since_applied(services, row, seen, reverted).is_none());
    Some(ResourceDrift {
        row: row.id.clone(),
        logical_id: row.label.to_string(),
        resource_type: object.type_name.clone(),
        physical_resource_id: object.native_id.clone(),
        changed_after: as_applied.map(|(_, at)| *at),
        first_seen: if matches!(found, DriftFound::Changed(_)) { object.drifted_since } else { None },
        place: None,
        patch: None,
        found,
    })
}

/// The differences between a row's object as applied and its live properties; `None` if there are none.
pub(crate) fn changed_since_applied(
    services: &Services,
    row: &Row,
    live: &Stored,
    reverted: &[Arc<str>],
) -> Option<DriftFound> {
    let object = row.current.as_ref()?;
    let Some(rules) = services.catalog.get(&object.type_name) else {
        return Some(DriftFound::Unreadable(format!("The type '{}' is not known.", object.type_name)));
    };
    let mut contents = content_drift(services, row, live, |change| {
        !change.is_ignored(row.declared_metadata(), &object.sent.masked())
    });
    if is_group(&object.type_name, rules.abilities()) {
        let mut changes = inner_drift(&object.echo, live, reverted, services.catalog.hints());
        contents.retain(|content| changes.iter().all(|change| !change.path.contains(&content.path)));
        changes.extend(contents);
        return (!changes.is_empty()).then_some(DriftFound::Changed(changes));
    }
    contents.retain(|change| reverted.iter().all(|name| Path::of([name]) != change.path));
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), live, &object.echo));
    let live = quiet.as_ref().unwrap_or(live);
    let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, live));
    let seen = as_declared.as_ref().unwrap_or(live);
    let declared = drift(rules.schema(), rules.capabilities(), object, seen, Some(&object.sent));
    let shown = |change: PatchOp| DriftChange {
        path: change.path,
        was: change.before.map(|before| before.masked()),
        is: change.after.map(|after| after.masked()),
    };
    let undeclared = reverted.iter().filter_map(|name| {
        let path = Path::of([name]);
        let [was, is] = [&object.echo, live].map(|response| response.at(&path).map(|value| value.masked()));
        (was != is).then_some(DriftChange { path, was, is })
    });
    let secrets = changed_secrets(rules.schema(), object, live);
    let changes: Vec<_> =
        declared.into_iter().chain(secrets).map(shown).chain(undeclared).chain(contents).collect();
    (!changes.is_empty()).then_some(DriftFound::Changed(changes))
}

/// Whether a step certainly leaves a secret as it was changed outside.
pub(crate) fn keeps_secret(step: &Step, live: &Stored, change: &PatchOp) -> bool {
    let Some(declared) = &step.after else { return false };
    let path = &change.path;
    let is_untouched = match (&step.action, &step.patch) {
        (Action::Update, Patch::Final(patch)) => {
            !patch.is_empty()
                && patch.iter().all(|other| !other.path.contains(path) && !path.contains(&other.path))
        }
        _ => false,
    };
    let is_declared = match (declared.at(path), live.at(path)) {
        (Some(Planned::Leaf(PlannedLeaf::Secret(digest))), Some(Stored::Leaf(live))) => {
            live.digest() == Some(digest)
        }
        _ => false,
    };
    is_untouched || is_declared || is_declared_away(change, declared)
}

/// Whether a secret that was removed outside is certainly no longer declared. A value that is secret as a whole hides
/// its keys.
fn is_declared_away(change: &PatchOp, declared: &Planned) -> bool {
    let segments = change.path.segments();
    let mut outer = (1..segments.len()).map(|length| segments[..length].iter().cloned().collect::<Path>());
    change.after.is_none()
        && declared.at(&change.path).is_none()
        && !outer.any(|path| matches!(declared.at(&path), Some(Planned::Leaf(_))))
}

/// Adds a changed secret to the unabsorbed drift `open`, with its value masked.
fn add_secret(open: &mut Vec<DriftedProperty>, path: &Path) {
    let Some(Segment::Key(name)) = path.segments().first() else { return };
    let amendment = Amendment { path: path.clone(), op: Amend::Replace(mask()) };
    match open.iter_mut().find(|property| property.name == *name) {
        Some(property) => property.amendments.push(amendment),
        None => open.push(DriftedProperty {
            name: Arc::clone(name),
            conflict: false,
            amendments: vec![amendment],
        }),
    }
}

/// The differences of some of a group's objects: each attribute that changed, or the whole object if it is gone.
fn inner_drift(
    echo: &Stored,
    live: &Stored,
    addresses: &[Arc<str>],
    hints: &PluginHints,
) -> Vec<DriftChange> {
    let mut changes = Vec::new();
    let secrets = changed_inner_secrets(echo, live);
    for address in addresses {
        let path = Path::of([RESOURCES, &**address]);
        if is_unwritten(live, &path) {
            continue;
        }
        match [echo, live].map(|response| shown_inner_attributes(response, address, hints)) {
            [Some(Json::Object(was)), Some(Json::Object(is))] => {
                let names = was.keys().chain(is.keys().filter(|name| !was.contains_key(*name)));
                changes.extend(names.filter(|name| was.get(*name) != is.get(*name)).map(|name| {
                    DriftChange {
                        path: path.key(name.as_str()),
                        was: was.get(name).cloned(),
                        is: is.get(name).cloned(),
                    }
                }));
                for secret in secrets.iter().filter(|secret| path.contains(secret)) {
                    // A value that has replaced a secret is treated as secret too.
                    changes.retain(|change| change.path != *secret);
                    changes.push(DriftChange { path: secret.clone(), was: Some(mask()), is: Some(mask()) });
                }
            }
            [was, is] => changes.push(DriftChange { path, was, is }),
        }
    }
    changes
}
