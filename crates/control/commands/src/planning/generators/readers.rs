//! Finds the readers of a generated value: the data sources, also those in a group, that have read it back from a service.
//!
//! A rotation reads them again after the resources that they depend on. It cannot tell when to read one that depends on no user of
//! the value, so it is refused.

use super::secret_only_stores::publishes;
use super::untracked::untracked_rows;
use crate::planning::{FormaPlanInput, FormaPlanner};
use crate::records::stacks::visible_name;
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, Diagnostics, ErrorCode, Json, Label, Path, Plan, ProjectId,
    ResourceKind, Row, RowId, RowRef, Secret, Step, StoredLeaf,
};
use formwork_deploy::authorise::{AuthorisedCaller, HIDDEN_RESOURCE};
use formwork_deploy::consult::refresh::read_log::may_be_unread;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_secret::for_each_text;
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// A data source or a group whose stored values contain a generated one.
#[derive(Debug)]
pub(super) struct SecretReader {
    pub(super) row: Row,
    pub(crate) generator: Label,
    /// Whether it depends on a user of the value.
    pub(super) is_linked: bool,
    /// The rows that may have been sent the value by it. A data source without any passes nothing on.
    takers: Vec<Row>,
    is_group: bool,
    /// The generator and its users.
    users: BTreeSet<RowId>,
}

/// The readers of a generator's present value, in any stack.
pub(super) async fn readers_of(
    planner: &FormaPlanner,
    project: &ProjectId,
    generator: &RowId,
    label: &Label,
) -> Result<Vec<SecretReader>, ControlError> {
    let private = opened_slots(planner, generator).await?;
    let values = values_in(&private);
    let users = with_users(&planner.services, project, [generator.clone()].into()).await?;
    let users: BTreeSet<RowId> = users.into_keys().collect();
    let mut readers = Vec::new();
    for (_, row) in untracked_rows(&planner.services, project).await?.iter() {
        let is_group = match planner.services.catalog.kind_of(&row.type_name) {
            _ if row.current.is_none() || row.is_reaped() => continue,
            ResourceKind::DataSource => false,
            // A group that is sent the value has it for that reason.
            ResourceKind::Group if !users.contains(&row.id) => true,
            _ => continue,
        };
        if opened_slots(planner, &row.id).await?.iter().any(|slot| contains(slot.expose(), &values)) {
            let mut takers = planner.services.referrers(row).await?;
            takers.retain(|taker| may_take(taker, &row.id));
            readers.push(SecretReader {
                row: row.clone(),
                generator: label.clone(),
                is_linked: row.references.iter().any(|id| users.contains(id)),
                takers,
                is_group,
                users: users.clone(),
            });
        }
    }
    Ok(readers)
}

/// Whether a data source among a generator's users lacks its present value, since its last read has failed or never ran.
pub(super) async fn has_earlier_value(
    planner: &FormaPlanner,
    data_source: &Row,
    generator: &RowId,
) -> Result<bool, ControlError> {
    if data_source.failure.is_none() && !may_be_unread(&*planner.services.reader, data_source).await? {
        return Ok(false);
    }
    let private = opened_slots(planner, generator).await?;
    let values = values_in(&private);
    Ok(!opened_slots(planner, &data_source.id).await?.iter().any(|slot| contains(slot.expose(), &values)))
}

/// The present values in a generator's private bytes, which are a pair of its public properties and its values. Replaced values
/// are nested in those.
fn values_in(private: &[Secret<Json>]) -> Vec<&str> {
    let members = private.iter().filter_map(|state| state.expose()[1].as_object()).flatten();
    members.filter_map(|(_, value)| value.as_str()).collect()
}

/// Rejects a plan that draws a value, and leaves the earlier one with a reader or with a resource that got it from there.
///
/// # Errors
/// `VALIDATION_FAILED`, naming each such resource.
pub(crate) async fn check_readers_follow(
    planner: &FormaPlanner,
    caller: &AuthorisedCaller,
    input: &FormaPlanInput,
    plan: &Plan,
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    for reader in input.rotations.readers.values().flatten() {
        let generator = &reader.generator;
        let error = |message| Diagnostic::error(ErrorCode::DependentNotDeclared, Path::root(), message);
        if !reader.follows(plan) {
            let name = visible_name(&planner.services, caller, &reader.row).await?;
            let name = name.as_deref().unwrap_or(HIDDEN_RESOURCE);
            let message = format!(
                "A rotation of `{generator}` would not reach {name}, which reads its value from where it is stored"
            );
            found.push(
                error(message)
                    .hint("add the resource that stores the value to its `dependsOn`, and apply that"),
            );
            continue;
        }
        // Its string was applied before strings with values of data sources were stored.
        for taker in reader.takers.iter().filter(|taker| steps_of(plan, taker).next().is_none()) {
            let name = visible_name(&planner.services, caller, taker).await?;
            let name = name.as_deref().unwrap_or(HIDDEN_RESOURCE);
            let message = format!(
                "A rotation of `{generator}` would not reach {name}, whose secret string cannot be built again"
            );
            found.push(error(message).hint("apply the forma that declares it, then try again"));
        }
    }
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// The groups that may read a secret from one of the rows that an unfinished rotation has yet to reach. The earlier value is
/// gone, so only their `dependsOn` can tell.
pub(super) async fn waiting_groups(
    planner: &FormaPlanner,
    project: &ProjectId,
    behind: BTreeSet<RowId>,
) -> Result<Vec<RowId>, ControlError> {
    let mut groups = Vec::new();
    for store in with_users(&planner.services, project, behind).await?.into_values() {
        if !publishes(&store.type_name, store.declared_metadata(), &planner.services.catalog) {
            continue;
        }
        for row in planner.services.referrers(&store).await? {
            if row.current.is_some()
                && planner.services.catalog.kind_of(&row.type_name) == ResourceKind::Group
                && !row.declared_metadata().lifecycle().depends_on.is_empty()
            {
                groups.push(row.id);
            }
        }
    }
    Ok(groups)
}

/// The contents of those slots of a row that are JSON.
async fn opened_slots(planner: &FormaPlanner, row: &RowId) -> Result<Vec<Secret<Json>>, ControlError> {
    let mut opened = Vec::new();
    for (slot, sealed) in planner.services.reader.row_slots(row).await? {
        let Ok(bytes) = planner.services.key.open(format!("row:{row}:{slot}").as_bytes(), &sealed) else {
            continue;
        };
        opened.extend(serde_json::from_slice::<Json>(bytes.expose()).ok().map(Secret::new));
    }
    Ok(opened)
}

impl SecretReader {
    /// Whether nothing keeps the earlier value through it: the plan reads it again or removes it, or no resource uses its secret.
    fn follows(&self, plan: &Plan) -> bool {
        let own = RowRef::Existing(self.row.id.clone());
        // A new row may be the one that stores the value from now on.
        let is_user = |row: &RowRef| row.existing().is_none_or(|id| self.users.contains(id));
        let is_read_again = steps_of(plan, &self.row).any(|step| {
            step.action.is_removal()
                || matches!(step.action, Action::Read | Action::Update | Action::Replace)
                    && step.references.iter().any(is_user)
        });
        let lets_go = |taker: &Row| {
            steps_of(plan, taker).any(|step| {
                step.action.is_removal() || step.after.is_some() && !step.references.contains(&own)
            })
        };
        is_read_again || !self.is_group && self.takers.iter().all(lets_go)
    }

    /// The paths of its values that are secret.
    pub(super) fn secret_paths(&self) -> Vec<Path> {
        let mut paths = Vec::new();
        if let Some(object) = self.row.current.as_ref().filter(|_| !self.is_group) {
            object.echo.for_each_leaf(&mut |path, _| paths.push(path.clone()));
        }
        paths
    }
}

fn steps_of<'p>(plan: &'p Plan, row: &'p Row) -> impl Iterator<Item = &'p Step> {
    plan.steps.iter().filter(move |step| step.row.existing() == Some(&row.id))
}

/// Whether a row may have a secret of one that it refers to. Of a string that was built from references, it may have only the digest.
fn may_take(row: &Row, source: &RowId) -> bool {
    let Some(object) = &row.current else { return false };
    object.sent.leaves().any(|leaf| {
        matches!(leaf, StoredLeaf::Digest(_)) || matches!(leaf, StoredLeaf::Held { row, .. } if row == source)
    })
}

/// Whether a string in a value contains one of some secrets. A string that is JSON may have it with escapes.
fn contains(value: &Json, secrets: &[&str]) -> bool {
    let mut is_found = false;
    for_each_text(value, &mut |text| {
        is_found = is_found
            || secrets.iter().any(|secret| text.contains(secret))
            || serde_json::from_str::<Json>(text).is_ok_and(|inner| contains(&inner, secrets));
    });
    is_found
}

#[cfg(test)]
mod tests {
    use super::contains;
    use serde_json::json;

    #[test]
    fn a_secret_is_found_in_a_string_and_in_json_that_escapes_it() {
        let secret = r#"a"b\c"#;
        assert!(contains(&json!({ "url": format!("app:{secret}@db") }), &[secret]));
        assert!(contains(&json!([json!({ "password": secret }).to_string()]), &[secret]));
        assert!(!contains(&json!({ "password": "other" }), &[secret]));
    }
}
