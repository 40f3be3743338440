//! The changes that rollbacks have taken back. A stack's record has them until its whole source is applied again, and an apply
//! that would bring one back stops.
//!
//! Values are kept as keyed digests, since one may be a secret or become one.

use formwork_core_model::{
    Action, Digest, InstanceKey, Json, Label, Path, Planned, Row, RowId, StackId, Step, Stored, TypeName,
    digest_of,
};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One change that a rollback has taken back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
pub(crate) enum RolledBack {
    /// A resource had this value. A missing one counts as null.
    Value { row: RowId, path: Path, digest: Digest },
    /// A resource was created, with these properties.
    Create { type_name: TypeName, label: Label, properties: BTreeMap<String, Digest> },
    /// A resource was deleted.
    Delete { type_name: TypeName, label: Label },
}

/// Adds the changes that a rollback's plan takes back in a stack.
pub(crate) fn record(all: &mut Vec<RolledBack>, stack: &StackId, prepared: &PreparedPlan, key: &InstanceKey) {
    let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    let mut found = Vec::new();
    for step in prepared.plan.steps.iter().filter(|step| step.stack == *stack) {
        let present = step.row.existing().and_then(|id| Some((id, sent(rows.get(id)?)?)));
        let type_name = step.type_name.clone();
        let label = step.label.clone();
        match (&step.action, present, &step.after) {
            (Action::Create, None, _) => found.push(RolledBack::Delete { type_name, label }),
            (Action::Delete { replacing: false }, Some((_, present)), _) => {
                let members = present.members().unwrap_or_default().into_iter();
                let properties =
                    members.map(|(name, value)| (name.to_string(), digest_of(key, &value.comparable())));
                found.push(RolledBack::Create { type_name, label, properties: properties.collect() });
            }
            (Action::Update | Action::Replace, Some((row, present)), Some(after)) => {
                for path in changed_paths(&Path::root(), present, after, key) {
                    found.push(RolledBack::Value {
                        row: row.clone(),
                        digest: sent_digest(present, &path, key),
                        path,
                    });
                }
            }
            _ => {}
        }
    }
    // A rollback that has failed may be repeated.
    found.retain(|change| !all.contains(change));
    all.extend(found);
}

impl RolledBack {
    /// The change as a clause, if a step would make it again. `present` has the properties of the step's row.
    pub(crate) fn repeated_by(
        &self,
        step: &Step,
        present: Option<&Stored>,
        key: &InstanceKey,
    ) -> Option<String> {
        let is_of =
            |type_name: &TypeName, label: &Label| (type_name, label) == (&step.type_name, &step.label);
        match (self, &step.action) {
            (Self::Value { row, path, digest }, Action::Update | Action::Replace) => {
                let is_back = step.row.existing() == Some(row)
                    && planned_digest(step.after.as_ref()?, path, key) == Some(*digest)
                    && sent_digest(present?, path, key) != *digest;
                is_back.then(|| {
                    format!("gives `{}.{path}` the value that a rollback has taken back", step.label)
                })
            }
            (Self::Create { type_name, label, properties }, Action::Create) if is_of(type_name, label) => {
                let declared = step.after.as_ref()?.members()?;
                // A value that is not known yet comes from another new resource, as it may have before.
                let is_same = declared.len() == properties.len()
                    && declared.iter().all(|(name, value)| {
                        let digest = value.comparable().map(|value| digest_of(key, &value));
                        properties
                            .get(&**name)
                            .is_some_and(|earlier| digest.is_none_or(|digest| digest == *earlier))
                    });
                (is_same && present.is_none())
                    .then(|| format!("creates `{label}` as it was before a rollback deleted it"))
            }
            (Self::Delete { type_name, label }, Action::Delete { replacing: false })
                if is_of(type_name, label) =>
            {
                Some(format!("deletes `{label}`, which a rollback has brought back"))
            }
            _ => None,
        }
    }

    /// Whether a plan is known to declare its subject differently from the release that was rolled back. `steps` are those
    /// of its stack, each with the properties of its row. Only in a whole source does a missing step mean a removal.
    pub(crate) fn is_revised(
        &self,
        steps: &[(&Step, Option<&Stored>)],
        is_whole: bool,
        key: &InstanceKey,
    ) -> bool {
        let own = steps.iter().find(|(step, _)| match self {
            Self::Value { row, .. } => {
                step.row.existing() == Some(row)
                    && !matches!(step.action, Action::Delete { replacing: true } | Action::Cleanup { .. })
            }
            Self::Create { type_name, label, .. } | Self::Delete { type_name, label } => {
                (type_name, label) == (&step.type_name, &step.label)
            }
        });
        let Some(&(step, present)) = own else { return is_whole && matches!(self, Self::Create { .. }) };
        match (self, &step.action) {
            (Self::Value { path, digest, .. }, Action::Update | Action::Replace) => {
                let planned = step.after.as_ref().and_then(|after| planned_digest(after, path, key));
                planned.is_some_and(|planned| planned != *digest)
            }
            (Self::Value { path, digest, .. }, Action::NoOp | Action::Record) => {
                present.is_some_and(|present| sent_digest(present, path, key) != *digest)
            }
            (Self::Create { .. }, Action::Create) => {
                present.is_none() && self.repeated_by(step, present, key).is_none()
            }
            (Self::Value { .. }, Action::Delete { .. })
            | (Self::Delete { .. }, Action::NoOp | Action::Record | Action::Update | Action::Replace) => true,
            _ => false,
        }
    }
}

/// The innermost members below a path that a step is known to change. A list counts as one value.
fn changed_paths(path: &Path, present: &Stored, after: &Planned, key: &InstanceKey) -> Vec<Path> {
    let own = present.at(path).and_then(|value| value.members());
    let (Some(own), Some(planned)) = (own, after.at(path).and_then(|value| value.members())) else {
        let differs =
            planned_digest(after, path, key).is_some_and(|digest| digest != sent_digest(present, path, key));
        return if differs { vec![path.clone()] } else { Vec::new() };
    };
    let mut names: BTreeSet<_> = own.into_iter().map(|(name, _)| name).collect();
    names.extend(planned.into_iter().map(|(name, _)| name));
    names.into_iter().flat_map(|name| changed_paths(&path.key(name), present, after, key)).collect()
}

fn sent_digest(sent: &Stored, path: &Path, key: &InstanceKey) -> Digest {
    digest_of(key, &sent.at(path).map_or(Json::Null, |value| value.comparable()))
}

/// `None` if the value is not known yet.
fn planned_digest(after: &Planned, path: &Path, key: &InstanceKey) -> Option<Digest> {
    Some(digest_of(key, &after.at(path).map_or(Some(Json::Null), |value| value.comparable())?))
}
