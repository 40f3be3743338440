//! Compares an observed object with what was last applied.

use super::Deployer;
use formwork_model::{
    Action, Catalog as _, Json, NativeId, Object, Observation, Patch, Path, Place, Row, Step, Stored,
    Timestamp, TypeName, Unabsorbed,
};
use formwork_planner::{drift, observed_as_declared, unabsorbed};

/// An object that drifted, or could not be read.
#[derive(Clone, Debug)]
pub struct ResourceDrift {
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
    pub place: Option<Place>,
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

/// A declared property that was changed out of band, secrets masked.
#[derive(Clone, Debug)]
pub struct DriftChange {
    /// The property's path.
    pub path: Path,
    /// The value after the last deploy; `None` if it was not set.
    pub was: Option<Json>,
    /// The live value; `None` if it is not set.
    pub is: Option<Json>,
}

impl Deployer {
    /// The drift of a step's object that its declaration does not already contain, if any.
    pub(crate) fn unabsorbed(&self, step: &Step, row: &Row, seen: &Observation) -> Option<Unabsorbed> {
        let (object, declared) = (row.current.as_ref()?, step.after.as_ref()?);
        match seen {
            _ if !step.action.has_effect() || object.type_name != step.type_name => None,
            Observation::Failed { .. } => None,
            Observation::Gone { .. } => Some(Unabsorbed::Gone),
            Observation::Present { properties, .. } => {
                let rules = self.catalog.get(&object.type_name)?;
                let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, properties));
                let seen = as_declared.as_ref().unwrap_or(properties);
                let mut open = unabsorbed(rules.schema(), rules.capabilities(), object, seen, declared);
                if let (Some(_), Action::Update, Patch::Final(patch)) =
                    (&as_declared, &step.action, &step.patch)
                {
                    // The provider leaves the other properties alone: their values are equivalent, or their changes
                    // are ignored.
                    open.retain(|it| patch.iter().any(|change| Path::of([&it.name]).contains(&change.path)));
                }
                (!open.is_empty()).then_some(Unabsorbed::Changed(open))
            }
        }
    }

    /// The drift of a row's object, if any.
    pub(crate) fn row_drift(&self, row: &Row, observation: &Observation) -> Option<ResourceDrift> {
        let object = row.current.as_ref()?;
        let found = match observation {
            Observation::Present { properties, .. } => self.changed(object, properties)?,
            Observation::Gone { .. } => DriftFound::Gone,
            Observation::Failed { message, .. } => DriftFound::Unreadable(message.clone()),
        };
        let as_applied = object.observed.as_ref().filter(|(seen, _)| self.changed(object, seen).is_none());
        Some(ResourceDrift {
            logical_id: row.label.to_string(),
            resource_type: object.type_name.clone(),
            physical_resource_id: object.native_id.clone(),
            changed_after: as_applied.map(|(_, at)| *at),
            first_seen: object.drifted_since.filter(|_| matches!(found, DriftFound::Changed(_))),
            place: None,
            found,
        })
    }

    fn changed(&self, object: &Object, seen: &Stored) -> Option<DriftFound> {
        let Some(rules) = self.catalog.get(&object.type_name) else {
            return Some(DriftFound::Unreadable(format!("The type '{}' is not known.", object.type_name)));
        };
        let as_declared = rules.abilities().plans.then(|| observed_as_declared(object, seen));
        let seen = as_declared.as_ref().unwrap_or(seen);
        let changes = drift(rules.schema(), rules.capabilities(), object, seen, Some(&object.sent));
        let shown = |change: formwork_model::PatchOp| DriftChange {
            path: change.path,
            was: change.before.map(|before| before.masked()),
            is: change.after.map(|after| after.masked()),
        };
        (!changes.is_empty()).then(|| DriftFound::Changed(changes.into_iter().map(shown).collect()))
    }
}
