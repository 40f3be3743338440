//! Refuses to start a review if its objects have changed since its submission.
//!
//! `changed_objects` checks what the steps themselves compare. That leaves out the objects of a destroy, which is
//! planned without reads, the objects inside a module, and those that have no row yet. The submission reads these and
//! keeps a fingerprint of each, and the start compares the fingerprints. So what was already true at the submission never outdates a
//! review.
//!
//! A fingerprint says whether an object exists, with a digest of its drift.

use super::changed_objects::{changed_targets, redirected_rows};
use crate::approval::ReviewRecord;
use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::comparison::ResourceChanges;
use crate::observe::drift::DriftFound;
use crate::shared::provisional_rows::provisional_row;
use crate::shared::request::Intent;
use formwork_core_model::{
    Action, Catalog as _, ErrorCode, Guard, Json, LookupRule, NativeId, Observation, Path, Plan, Row, RowId,
    Step, StepId, TypeRules, digest_of, fingerprint,
};
use formwork_engine::Share;
use formwork_engine::progress::{self, Phase};
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The state of an object, as far as a review depends on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Fingerprint {
    Absent,
    /// It exists, without drift that counts.
    Present,
    /// It exists, and this is the digest of its drift or of its properties.
    Digest(String),
}

/// The fingerprints of the objects that could be read, by step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ObjectFingerprints {
    /// Those of the objects that rows have.
    owned: BTreeMap<StepId, Fingerprint>,
    /// Those of the objects that steps create or import.
    unowned: BTreeMap<StepId, Fingerprint>,
    /// The names of those steps, by which another plan of the same changes has them.
    names: BTreeMap<StepId, String>,
    /// At a submission: the changes of these objects. The review stores them with the rest of what it covers.
    #[serde(skip)]
    pub changes: ResourceChanges,
}

impl ObjectFingerprints {
    /// The fingerprints in a form that does not depend on the numbers of the steps.
    pub fn by_name(&self) -> Json {
        let fingerprints = |id: &StepId| serde_json::json!([self.owned.get(id), self.unowned.get(id)]);
        Json::Object(self.names.iter().map(|(id, name)| (name.clone(), fingerprints(id))).collect())
    }
}

fn name_of(plan: &Plan, step: &Step) -> String {
    // A new formation has its name at the submission, but not its id.
    let stack = plan.stacks.iter().find(|stack| stack.id == step.stack).map(|stack| &*stack.key.name);
    serde_json::json!([stack, step.type_name, step.label, step.target.name, step.action]).to_string()
}

/// At a submission, records the fingerprints. When the review is applied, rejects it for each object whose fingerprint has changed.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    if context.intent == Intent::Review {
        assessment.object_fingerprints = fingerprints(context, &context.prepared.observed).await?;
        assessment.object_fingerprints.changes = ResourceChanges::from_context(context).await?;
        return Ok(());
    }
    let Some(id) = &context.options.review_id else { return Ok(()) };
    // A closed review has no request, and the approval guard refuses it.
    let Some(request) = context.assessor.services.reader.object(&ReviewRecord::request_id(id)).await? else {
        return Ok(());
    };
    let submitted = ObjectFingerprints::deserialize(&request.doc["object_marks"]).map_err(|_| {
        ControlError::new(ErrorCode::PlanOutdated, "Its objects cannot be compared. Submit the plan again.")
    })?;
    let present = fingerprints(context, &BTreeMap::new()).await?;
    let ids: BTreeMap<&String, &StepId> = present.names.iter().map(|(id, name)| (name, id)).collect();
    for (before, now) in [(&submitted.owned, &present.owned), (&submitted.unowned, &present.unowned)] {
        for (id, before) in before {
            let id = match context.options.equivalent_plan {
                Some(_) => submitted.names.get(id).and_then(|name| ids.get(name).copied()),
                None => Some(id),
            };
            let Some(id) = id else { continue };
            let (Some(step), Some(now)) = (context.plan.step(*id), now.get(id)) else { continue };
            if let Some(change) = change(step, before, now) {
                let message = format!(
                    "The object of `{}` {change} outside Formwork since the plan was made. Plan again.",
                    step.label
                );
                assessment.refuse(
                    RefusalKind::Rejected,
                    ControlError::new(ErrorCode::Drifted, message).about(step),
                );
            }
        }
    }
    Ok(())
}

/// The change of a step's object in words, if it outdates the review.
fn change(step: &Step, before: &Fingerprint, now: &Fingerprint) -> Option<&'static str> {
    match (before, now) {
        _ if before == now => None,
        (Fingerprint::Absent, _) if step.action == Action::NoOp => None,
        (Fingerprint::Absent, _) => Some("was created"),
        (_, Fingerprint::Absent) if step.deletes_object() => None,
        (_, Fingerprint::Absent) => Some("was deleted"),
        _ => Some("was changed"),
    }
}

/// Reads the objects that `known` lacks, and fingerprints all.
async fn fingerprints(
    context: &GuardContext<'_>,
    known: &BTreeMap<RowId, Observation>,
) -> Result<ObjectFingerprints, ControlError> {
    let _phase = progress::enter(Phase::Reading);
    let owned = owned_fingerprints(context, known).await?;
    let unowned = unowned_fingerprints(context).await?;
    let steps = owned.keys().chain(unowned.keys()).filter_map(|id| context.plan.step(*id));
    let names = steps.map(|step| (step.id, name_of(context.plan, step))).collect();
    Ok(ObjectFingerprints { owned, unowned, names, changes: ResourceChanges::default() })
}

/// The fingerprints of the managed objects that the plan depends on.
async fn owned_fingerprints(
    context: &GuardContext<'_>,
    known: &BTreeMap<RowId, Observation>,
) -> Result<BTreeMap<StepId, Fingerprint>, ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    let redirected = redirected_rows(plan, &prepared.rows);
    let steps = watched_steps(plan, &redirected);
    let is_read = |row: &&Row| {
        steps.contains_key(&row.id)
            && row.current.is_some()
            && row.intent.is_none()
            && assessor.locator.can_be_read(row)
    };
    let rows: Vec<Row> = prepared.rows.iter().filter(is_read).cloned().collect();
    if rows.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut observed = BTreeMap::new();
    let mut unread = Vec::new();
    for row in &rows {
        match known.get(&row.id) {
            Some(seen) if !redirected.contains(&row.id) => _ = observed.insert(row.id.clone(), seen.clone()),
            _ => unread.push(row.clone()),
        }
    }
    let observer = &assessor.observer;
    observed.extend(observer.observe(caller, &plan.project, &unread, &prepared.rows).await?);
    // An object that is only referred to must exist, and may drift.
    let changed: Vec<Row> = rows.into_iter().filter(|row| steps[&row.id].action != Action::NoOp).collect();
    // Drift leaves out the values that a provider changes by itself, and those that the declaration ignores.
    let drift = observer
        .drift_of_rows(caller, &plan.project, &changed, &prepared.rows, &observed, Share::Whole)
        .await?;
    let mut fingerprints = BTreeMap::new();
    for (row, seen) in &observed {
        let Some(step) = steps.get(row) else { continue };
        let fingerprint = match (seen, drift.get(row).map(|drift| &drift.found)) {
            (Observation::Failed { .. }, _) | (_, Some(DriftFound::Unreadable(_))) => continue,
            (Observation::Gone { .. }, _) | (_, Some(DriftFound::Gone)) => Fingerprint::Absent,
            (_, Some(DriftFound::Changed(changes))) => {
                let values = changes.iter().map(|change| serde_json::json!([change.path, change.is]));
                let digest = digest_of(&assessor.services.key, &values.collect::<Json>());
                Fingerprint::Digest(serde_json::json!(digest).to_string())
            }
            (_, None) => Fingerprint::Present,
        };
        fingerprints.insert(step.id, fingerprint);
    }
    Ok(fingerprints)
}

/// The first step of each row whose object the plan depends on, beyond what the step's guard compares.
fn watched_steps<'a>(plan: &'a Plan, redirected: &BTreeSet<&RowId>) -> BTreeMap<&'a RowId, &'a Step> {
    let effects = plan.steps.iter().filter(|step| step.action.has_effect() && !step.deletes_object());
    let referred: BTreeSet<_> = effects.flat_map(|step| &step.references).collect();
    let mut steps = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| !step.is_target()) {
        let Some(row) = step.row.existing() else { continue };
        let is_watched = match step.action {
            Action::Update | Action::Replace | Action::Delete { .. } => {
                // Where the provider plans, a guard covers only the declared properties.
                plan.abilities(&step.type_name).plans
                    || matches!(step.guard, Guard::Unchanged { baseline: None, .. })
                    || redirected.contains(row)
            }
            Action::NoOp => referred.contains(&step.row),
            _ => false,
        };
        if is_watched {
            steps.entry(row).or_insert(step);
        }
    }
    steps
}

/// The fingerprints of the objects that the plan creates or imports.
async fn unowned_fingerprints(
    context: &GuardContext<'_>,
) -> Result<BTreeMap<StepId, Fingerprint>, ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    let changed_targets = changed_targets(plan);
    let mut steps: BTreeMap<RowId, &Step> = BTreeMap::new();
    let mut rows = Vec::new();
    for step in &plan.steps {
        let Some(native_id) = unowned_id(context, step) else { continue };
        // The configuration that the plan gives a target is not stored yet.
        if changed_targets.contains(step.target.name.as_str()) {
            continue;
        }
        // Only rows can be read, so make a temporary one for the object.
        let id = RowId::from(format!("reviewed/{}", step.id.0));
        let mut row = provisional_row(
            id.clone(),
            &step.stack,
            &step.type_name,
            &step.label,
            &step.target.name,
            native_id,
        );
        // An object that is shared with other writers reports the fields that its prior properties have.
        if let (Action::Adopt { .. }, Some(object), Some(seen)) =
            (&step.action, &mut row.current, &step.before)
        {
            object.echo = seen.clone();
        }
        steps.insert(id, step);
        rows.push(row);
    }
    let fresh = Arc::default();
    let observed = assessor
        .observer
        .observe_into(caller, &plan.project, rows, &prepared.rows, Share::Whole, &fresh)
        .await?;
    let mut fingerprints = BTreeMap::new();
    for (row, seen) in &observed {
        let Some(step) = steps.get(row) else { continue };
        let fingerprint = match seen {
            Observation::Failed { .. } => continue,
            Observation::Gone { .. } => Fingerprint::Absent,
            Observation::Present { properties, .. } if matches!(step.action, Action::Adopt { .. }) => {
                Fingerprint::Digest(fingerprint(properties))
            }
            // An earlier step may delete the object that has the name at the submission.
            Observation::Present { .. } if context.intent == Intent::Review => continue,
            Observation::Present { .. } => Fingerprint::Present,
        };
        fingerprints.insert(step.id, fingerprint);
    }
    Ok(fingerprints)
}

/// The id of the object that a step imports or would create, if that can be read by its id alone.
fn unowned_id(context: &GuardContext<'_>, step: &Step) -> Option<NativeId> {
    if !matches!(step.action, Action::Adopt { .. } | Action::Create | Action::Replace) {
        return None;
    }
    let catalog = &context.assessor.services.catalog;
    let rules = catalog.get(&step.type_name)?;
    if rules.abilities().plans || step.is_target() {
        return None;
    }
    match &step.action {
        Action::Adopt { native_id } => Some(native_id.clone()),
        _ if catalog.is_outside(&step.type_name) => likely_id(&*rules, step),
        _ => None,
    }
}

/// The id that a new object is likely to get: its name, after its namespace if it has one. A wrong id does no harm,
/// since no object has it at either time.
fn likely_id(rules: &dyn TypeRules, step: &Step) -> Option<NativeId> {
    let text = |path: &Path| Some(step.after.as_ref()?.at(path)?.into_plain()?.as_str()?.to_owned());
    if let LookupRule::ByNativeId(path) = &rules.capabilities().lookup {
        return Some(NativeId::from(text(path)?));
    }
    let path = rules.identity().first()?;
    let name = text(path)?;
    let (_, parent) = path.segments().split_last()?;
    let namespace = text(&parent.iter().cloned().collect::<Path>().key("namespace"));
    Some(NativeId::from(match namespace {
        Some(namespace) => format!("{namespace}/{name}"),
        None => name,
    }))
}
