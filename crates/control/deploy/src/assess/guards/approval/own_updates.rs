//! Leaves the updates of a guarded stack's own objects to its own approvers, unless another guarded stack uses them.
//!
//! `web-prod` and `api-prod` may share an account, which each guards as a whole. An object of `web-prod` got there with the
//! approval of both, and only creates, replacements and deletes need both again.

use super::own_objects::OwnObjects;
use super::places::{GuardedChange, LocatedTarget};
use super::touched::TouchedObjects;
use crate::approval::{GuardedPlace, PlaceInventory, Requirements};
use crate::assess::GuardContext;
use crate::assess::comparison::updated_addresses;
use crate::shared::roots::Roots;
use crate::shared::targets::is_target_named;
use formwork_core_model::group::{GroupChanges, InnerAction, UNSAVED};
use formwork_core_model::{Action, Object, Patch, Path, Plan, Row, RowId, Step};
use formwork_secret::for_each_text;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The attributes by which clouds name an object in the settings of others.
const GLOBAL_NAMES: [&str; 3] = ["arn", "self_link", "selfLink"];

/// A step that changes an object of its own stack in place.
struct Update<'a> {
    step: &'a Step,
    row: &'a Row,
    object: &'a Object,
}

/// Splits the changes at guarded places into those that need the guardian's approval, and those that do not.
pub(super) async fn split<'a>(
    context: &GuardContext<'_>,
    inventory: &PlaceInventory,
    required: &Requirements,
    changes: Vec<GuardedChange<'a>>,
) -> Result<[Vec<GuardedChange<'a>>; 2], ControlError> {
    let mut needed = Vec::new();
    let mut exempt = Vec::new();
    for mut change in changes {
        let own =
            inventory.names.get(&change.located.target.stack).and_then(|name| required.stacks.get(name));
        let theirs = required.stacks.get(&change.guarded.guardian);
        let (Some(own), Some(theirs), Some(updates)) =
            (own, theirs, updates_through(context, change.located))
        else {
            needed.push(change);
            continue;
        };
        if let Some(used) = use_by_guardian(context, inventory, &change, &updates).await? {
            change.reason = format!("One of its resources uses {used}.");
        } else if let Some(reason) = contact_with_guarded_objects(context, &change).await? {
            change.reason = reason;
        } else if !theirs.allows_own_updates() {
            change.reason.push_str(
                " Its approvers can leave such updates to the stack that owns the objects: run \
                 `formwork review lift --allow-own-updates` with its name as `--stack`.",
            );
        } else if own.allow_self && !theirs.allow_self {
            // Otherwise one person could guard a stack of their own, and so change the place alone.
            change.reason.push_str(" It does not leave updates to a stack that allows self-approval.");
        } else {
            exempt.push(change);
            continue;
        }
        needed.push(change);
    }
    Ok([needed, exempt])
}

/// How a change reaches the guardian's objects or their contents, if its requirement says that it covers those.
async fn contact_with_guarded_objects(
    context: &GuardContext<'_>,
    change: &GuardedChange<'_>,
) -> Result<Option<String>, ControlError> {
    if change.guarded.objects.is_none() {
        return Ok(None);
    }
    let own = OwnObjects::load(context.assessor, change.guarded).await?;
    Ok(own.reached_by(&context.plan.project, change.located).await)
}

/// The updates that a plan makes through a target; `None` if it does anything else there.
fn updates_through<'a>(context: &GuardContext<'a>, located: &LocatedTarget<'_>) -> Option<Vec<Update<'a>>> {
    let GuardContext { plan, prepared, .. } = *context;
    // An object without a label is one whose target is pointed elsewhere.
    if located.has_open_root || located.objects.iter().any(|object| object.label.is_none()) {
        return None;
    }
    let target = located.target;
    let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    let mut updates = Vec::new();
    for step in plan.steps.iter().filter(|step| step.changes_state()) {
        let row = step.row.existing().and_then(|id| rows.get(id)).copied();
        let is_of_stack = step.stack == target.stack || row.is_some_and(|row| row.stack == target.stack);
        if !is_of_stack || plan.kind_of(&step.type_name).only_passes_values() {
            continue;
        }
        // Such a row may have objects at several targets.
        if row.is_some_and(|row| row.intent.is_some() || !row.deposed.is_empty()) {
            return None;
        }
        let object = row.and_then(|row| row.current.as_ref());
        if step.target.name != target.label && object.is_none_or(|object| object.target.name != target.label)
        {
            continue;
        }
        let (row, object) = row.zip(object)?;
        if row.stack != step.stack || object.target.name != step.target.name || !is_in_place(plan, step) {
            return None;
        }
        updates.push(Update { step, row, object });
    }
    (!updates.is_empty()).then_some(updates)
}

/// Whether a step adds and removes no object, also inside a group.
fn is_in_place(plan: &Plan, step: &Step) -> bool {
    match (&step.action, GroupChanges::from_step(plan, step), &step.patch) {
        (Action::Record, ..) | (Action::Update, None, _) => true,
        (Action::Update, Some(group), Patch::Final(patch)) => {
            // The decisions about unsaved objects may import some.
            let unsaved = Path::of([UNSAVED]);
            let in_place = [InnerAction::Update, InnerAction::Move, InnerAction::Read];
            patch.iter().all(|change| change.path != unsaved)
                && group.objects.iter().all(|object| in_place.contains(&object.action))
        }
        _ => false,
    }
}

/// The words for an updated resource that the guardian refers to, names by its id, or has objects in.
async fn use_by_guardian(
    context: &GuardContext<'_>,
    inventory: &PlaceInventory,
    change: &GuardedChange<'_>,
    updates: &[Update<'_>],
) -> Result<Option<String>, ControlError> {
    let GuardedChange { guarded, located, .. } = *change;
    let Some(stack) = &guarded.stack else { return Ok(None) };
    let rows = context.assessor.services.reader.rows(stack).await?;
    let labels: BTreeSet<&str> = rows.iter().filter_map(|row| Some(row.target()?.as_str())).collect();
    let targets =
        inventory.targets.iter().filter(|row| labels.iter().any(|label| is_target_named(row, label)));
    let users: Vec<&Row> = rows.iter().chain(targets).filter(|row| row.is_live()).collect();
    let texts = texts_of(context, &users);
    for update in updates {
        if users.iter().any(|user| user.references.contains(&update.row.id))
            || is_named_in(context.plan, update, &texts)
        {
            return Ok(Some(format!("`{}`", update.step.label)));
        }
    }
    let their_roots = Roots::from_place(&guarded.target.place, context.assessor.services.catalog.hints());
    let is_on_route = located
        .objects
        .iter()
        .any(|object| located.roots.any_pair(&their_roots, |own, other| object.is_on_route(own, other)));
    if is_on_route || has_objects_in(context, guarded, &rows, located, updates).await {
        return Ok(Some(match updates {
            [only] => format!("`{}`", only.step.label),
            _ => "an object that the plan updates".to_owned(),
        }));
    }
    Ok(None)
}

/// The strings that some rows were declared with. Inner objects and data sources have theirs in the plugin's answer.
fn texts_of(context: &GuardContext<'_>, rows: &[&Row]) -> BTreeSet<String> {
    let assessor = context.assessor;
    let mut texts = BTreeSet::new();
    for row in rows {
        let Some(object) = &row.current else { continue };
        let mut properties = vec![&object.sent];
        if !assessor.services.catalog.inner_objects(object).is_empty() || assessor.locator.is_data_source(row)
        {
            properties.push(&object.echo);
        }
        for value in properties {
            for_each_text(&value.comparable(), &mut |text| _ = texts.insert(text.to_owned()));
        }
    }
    texts
}

/// Whether one of some strings is the id of an object that an update changes, or contains its global name.
fn is_named_in(plan: &Plan, update: &Update<'_>, texts: &BTreeSet<String>) -> bool {
    let Update { step, object, .. } = *update;
    if texts.contains(object.native_id.as_str()) {
        return true;
    }
    // A step that lists no objects, such as a change of a safeguard, concerns all of them.
    let listed = updated_addresses(step);
    let mut objects = plan.objects_in(object, &object.echo);
    objects
        .retain(|own| !own.is_inner() || listed.as_ref().is_none_or(|listed| listed.contains(own.address)));
    objects.iter().any(|own| {
        let attribute = |name: &str| {
            let value = object.echo.at(&own.path().key(name))?.comparable();
            value.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
        };
        let mut global_names = GLOBAL_NAMES.into_iter().filter_map(attribute);
        attribute("id").is_some_and(|id| texts.contains(&id))
            || global_names.any(|name| texts.iter().any(|text| has_whole_name(text, &name)))
    })
}

/// Whether a text, such as a policy, has a name that is not just the start of a longer one.
fn has_whole_name(text: &str, name: &str) -> bool {
    let continues = |next: char| next.is_alphanumeric() || matches!(next, '-' | '_');
    text.split(name).skip(1).any(|rest| !rest.starts_with(continues))
}

/// Whether one of the guardian's `rows` at its place has an updated object too, or an object inside one.
async fn has_objects_in(
    context: &GuardContext<'_>,
    guarded: &GuardedPlace,
    rows: &[Row],
    located: &LocatedTarget<'_>,
    updates: &[Update<'_>],
) -> bool {
    let assessor = context.assessor;
    let updated_rows: Vec<&Row> = updates.iter().map(|update| update.row).collect();
    let updated = OwnObjects::new(assessor, &located.destination.place, &updated_rows);
    let theirs = TouchedObjects::of_rows(&assessor.locator, rows);
    for (target, objects) in &theirs.0 {
        if guarded.target.label.as_deref().is_some_and(|label| label != target.label.as_str()) {
            continue;
        }
        let contents = LocatedTarget::new(assessor, target, objects, guarded.target.clone().into());
        if updated.contain(&context.plan.project, &contents).await {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::has_whole_name;

    #[test]
    fn a_global_name_is_found_in_a_policy_but_not_in_a_longer_name() {
        let name = "arn:aws:s3:::web";
        assert!(has_whole_name(name, name) && has_whole_name(r#"{"Resource":"arn:aws:s3:::web/*"}"#, name));
        assert!(!has_whole_name("arn:aws:s3:::web-logs", name) && !has_whole_name("web", name));
    }
}
