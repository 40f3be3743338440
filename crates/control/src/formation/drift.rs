//! Drift: what was changed at the provider behind our back. Nothing is changed and nothing stored.

use crate::{Control, ControlError, Principal};
use formwork_model::{
    Catalog as _, Json, NativeId, Object, Observation, Path, Place, Row, StackId, Step, Stored, Timestamp,
    TypeName, Unabsorbed,
};
use formwork_planner::{drift, unabsorbed};

/// What the objects of a formation differ in from what the last deploy left.
#[derive(Clone, Debug)]
pub struct FormationDrift {
    /// The formation.
    pub formation: StackId,
    /// How many objects were compared.
    pub checked: usize,
    /// Those that differ or could not be compared, in the order of the template.
    pub resources: Vec<ResourceDrift>,
}

/// One object that is not known to be as it was left.
#[derive(Clone, Debug)]
pub struct ResourceDrift {
    /// The resource's logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: TypeName,
    /// The object.
    pub physical_resource_id: NativeId,
    /// What was found.
    pub found: DriftFound,
    /// The last time that it is known to have been as applied.
    pub changed_after: Option<Timestamp>,
    /// When a synchronisation first saw it changed.
    pub first_seen: Option<Timestamp>,
    /// Where it was declared when it was last applied.
    pub place: Option<Place>,
}

/// What was found of an object.
#[derive(Clone, Debug)]
pub enum DriftFound {
    /// It has other properties.
    Changed(Vec<DriftChange>),
    /// It is gone.
    Gone,
    /// It could not be looked at, for this reason.
    Unreadable(String),
}

/// A declared property that was changed out of band, secrets masked.
#[derive(Clone, Debug)]
pub struct DriftChange {
    /// Which property.
    pub path: Path,
    /// What the last deploy left; `None`: nothing.
    pub was: Option<Json>,
    /// What is there; `None`: nothing.
    pub is: Option<Json>,
}

impl FormationDrift {
    /// Whether anything is known to differ.
    pub fn has_drifted(&self) -> bool {
        self.resources.iter().any(|resource| !matches!(resource.found, DriftFound::Unreadable(_)))
    }
}

impl Control {
    /// Looks at a formation's objects and says what was changed out of band, by the same rule that
    /// plans and heals it. Who may plan may look: both show what is there.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`, and `OPERATION_IN_PROGRESS` where a deploy changes what
    /// is looked at.
    pub async fn formation_drift(&self, p: &Principal, id: &StackId) -> Result<FormationDrift, ControlError> {
        let record = self.formation_record(p, id).await?;
        Self::demand(p, &record.question("formations:PlanFormation"))?;
        self.demand_idle(&record).await?;
        let found = self.drift_of(p, &record.project, id, &record.doc.name).await?;
        Ok(FormationDrift { formation: id.clone(), checked: found.checked, resources: found.resources })
    }

    /// The drift of a step's object that its declaration does not say; `None`: there is none.
    pub(crate) fn unabsorbed(&self, step: &Step, row: &Row, seen: &Observation) -> Option<Unabsorbed> {
        let (object, declared) = (row.current.as_ref()?, step.after.as_ref()?);
        match seen {
            _ if !step.action.has_effect() || object.type_name != step.type_name => None,
            Observation::Failed { .. } => None,
            Observation::Gone { .. } => Some(Unabsorbed::Gone),
            Observation::Present { properties, .. } => {
                let rules = self.catalog.get(&object.type_name)?;
                let open = unabsorbed(rules.schema(), rules.capabilities(), object, properties, declared);
                (!open.is_empty()).then_some(Unabsorbed::Changed(open))
            }
        }
    }

    /// What an object differs in from what was left; `None`: nothing.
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
        let changes = drift(rules.schema(), rules.capabilities(), object, seen, Some(&object.sent));
        let shown = |change: formwork_model::PatchOp| DriftChange {
            path: change.path,
            was: change.before.map(|before| before.masked()),
            is: change.after.map(|after| after.masked()),
        };
        (!changes.is_empty()).then(|| DriftFound::Changed(changes.into_iter().map(shown).collect()))
    }
}
