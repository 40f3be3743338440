//! Finds drift, by comparing the observation of an object with the properties last applied.
//!
//! Drift is absorbed once the declaration contains it.

pub mod computed;
pub mod known_drift;
pub mod patches;
pub mod read_marks;
pub(crate) mod undeclared;

use super::drift::read_marks::mixed_parts;
use computed::content_drift;
use formwork_core_model::group::{inner_path, is_group, type_in};
use formwork_core_model::{
    Action, Amend, Amendment, Catalog as _, DriftedProperty, Json, Lifecycle, NativeId, Object, Observation,
    Patch, PatchOp, Path, Planned, PlannedLeaf, Row, RowId, Segment, SourceRange, Step, Stored, Timestamp,
    TypeName, TypeRules, Unabsorbed, digest_of, mask,
};
use formwork_planner::{
    IgnoredChanges, UndeclaredChange, changed_secrets, drift, observed_as_declared, unabsorbed,
    without_shared,
};
use formwork_secret::MIN_SECRET_BYTES;
use formwork_services::services::Services;
use std::borrow::Cow;
use std::sync::Arc;
use undeclared::{recorded_changes, reverted_drift, shown_changes};

pub use undeclared::with_drift_marks;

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
    let (Some(object), Some(properties)) = (&row.current, seen.properties()) else {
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
pub(crate) fn ignored_by(services: &Services, step: &Step) -> Option<IgnoredChanges> {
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

/// The drift of a row's object, if any, with these changes outside its declaration.
pub(crate) fn drift_with(
    services: &Services,
    row: &Row,
    observation: &Observation,
    undeclared: Vec<UndeclaredChange>,
) -> Option<ResourceDrift> {
    let found = match observation {
        Observation::Present { properties, .. } => {
            changed_since_applied(services, row, properties, undeclared)?
        }
        Observation::Gone { .. } => DriftFound::Gone,
        Observation::Failed { message, .. } => DriftFound::Unreadable(message.clone()),
    };
    describe_drift(services, row, found)
}

/// The drift of a row's object that the last sync has recorded. No provider is called.
pub fn recorded_drift(services: &Services, row: &Row) -> Option<ResourceDrift> {
    let object = row.current.as_ref().filter(|object| object.drifted_since.is_some())?;
    let seen = &last_synced(services, object)?;
    describe_drift(services, row, changed_since_applied(services, row, seen, recorded_changes(seen))?)
}

/// The last sync's read of an object, with a mask for each changed value that it has stored as a digest. A comparison would
/// take the digest for a secret that reads leave out, and find no drift.
pub fn last_synced(services: &Services, object: &Object) -> Option<Stored> {
    let (seen, _) = object.observed.as_ref()?;
    Some(seen.map_leaves(|path, leaf| {
        let is_changed = match object.echo.at(path) {
            Some(Stored::Plain(applied)) => leaf.digest() != Some(digest_of(&services.key, &applied)),
            Some(_) => false,
            None => !matches!(path.segments().first(), Some(Segment::Key(name)) if name.starts_with('$')),
        };
        if is_changed { Stored::Plain(mask()) } else { Stored::Leaf(leaf.clone()) }
    }))
}

/// Like [`recorded_drift`], and also for a deleted object.
pub fn synced_drift(
    services: &Services,
    row: &Row,
    known: &known_drift::KnownDrift,
) -> Option<ResourceDrift> {
    let Some(since) = known.gone_since(row) else { return recorded_drift(services, row) };
    let drift = describe_drift(services, row, DriftFound::Gone)?;
    Some(ResourceDrift { first_seen: Some(since), ..drift })
}

/// Like [`synced_drift`], and with the patches that the stack's source lacks.
pub fn stored_drift(
    services: &Services,
    row: &Row,
    known: &known_drift::KnownDrift,
) -> Option<ResourceDrift> {
    let synced = synced_drift(services, row, known);
    let Some((mark, patched)) = patches::patches_of(row) else { return synced };
    let mut drift = synced.or_else(|| describe_drift(services, row, DriftFound::Changed(Vec::new())))?;
    patches::add_values(&mark, patched, &mut drift);
    Some(drift)
}

/// Builds the drift report for a row's object, with the times between which the drift occurred.
pub fn describe_drift(services: &Services, row: &Row, found: DriftFound) -> Option<ResourceDrift> {
    let object = row.current.as_ref()?;
    // The last recorded observation, if it still had no drift.
    let as_applied = object
        .observed
        .as_ref()
        .filter(|(seen, _)| changed_since_applied(services, row, seen, recorded_changes(seen)).is_none());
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
    undeclared: Vec<UndeclaredChange>,
) -> Option<DriftFound> {
    let object = row.current.as_ref()?;
    let Some(rules) = services.catalog.get(&object.type_name) else {
        return Some(DriftFound::Unreadable(format!("The type '{}' is not known.", object.type_name)));
    };
    let mut changes = Vec::new();
    if !is_group(&object.type_name, rules.abilities()) {
        changes = declared_drift(&*rules, row, object, live);
    }
    let contents = content_drift(services, row, live, |change| {
        !change.is_ignored(row.declared_metadata(), &object.sent.masked())
    });
    for change in shown_changes(services, object, live, undeclared).into_iter().chain(contents) {
        // An added value is not among the properties, so no other change shows it.
        let is_added = change.is.is_some() && live.at(&change.path).is_none();
        if is_added || changes.iter().all(|other| !other.path.contains(&change.path)) {
            changes.push(change);
        }
    }
    (!changes.is_empty()).then_some(DriftFound::Changed(changes))
}

/// The changes of the properties that were sent, including their secrets.
fn declared_drift(rules: &dyn TypeRules, row: &Row, object: &Object, live: &Stored) -> Vec<DriftChange> {
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    let quiet = ignored.map(|ignored| ignored.as_answered(Some(&**rules.schema()), live, &object.echo));
    let live = quiet.as_ref().unwrap_or(live);
    let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, live));
    let seen = as_declared.as_ref().unwrap_or(live);
    let mut declared = drift(rules.schema(), rules.capabilities(), object, seen, Some(&object.sent));
    declared.retain(|change| object.sent.at(&change.path).is_some());
    let shown = |change: PatchOp| DriftChange {
        path: change.path,
        was: change.before.map(|before| before.masked()),
        is: change.after.map(|after| after.masked()),
    };
    declared.into_iter().chain(changed_secrets(rules.schema(), object, live)).map(shown).collect()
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
