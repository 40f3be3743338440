//! Changes that go through a review. Only one that is approved and current may change anything, and only as it says.

use super::roles::{APPROVER, CI, CI_PLAN, DEVELOPER, TEAM_APPROVER, VIEWER};
use super::visit::Expected::{self, NeedsApproval, Refusal, Success};
use super::visit::Visit;
use super::{Coverage, LIVE};
use crate::api::Call;
use crate::forma::Forma;
use crate::{Error, files};
use serde_json::{Value, json};
use std::fs;

pub(super) fn play(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    match visit.dice.between(0, 6) {
        0 => rejected(visit),
        1 => of_another_stack(visit),
        2 => superseded(visit),
        3 | 4 => with_roles(visit),
        5 => of_another_guarded_stack(visit),
        _ => {
            let id = submit_setting(visit, "approved")?;
            apply_setting(visit, &id, "approved")
        }
    }
}

/// Submits a review, which the developer can then neither approve nor apply. Returns its id.
pub(super) fn submit(visit: &mut Visit<'_, '_>, call: &Call) -> Result<String, Error> {
    let id = visit.send(call, Success)?.string("/id")?;
    visit.send(&Call::to("approveReview").with_id(&id), Refusal)?;
    visit.send(&Call::to("applyReview").with_id(&id), NeedsApproval)?;
    Ok(id)
}

pub(super) fn withdraw(visit: &mut Visit<'_, '_>, id: &str) -> Result<(), Error> {
    visit.send(&Call::to("rejectReview").with_id(id), Success).map(drop)
}

fn submit_command(visit: &mut Visit<'_, '_>, command: &Value) -> Result<String, Error> {
    submit(visit, &Call::to("submitReview").body(json!({ "command": command })))
}

fn submit_setting(visit: &mut Visit<'_, '_>, suffix: &str) -> Result<String, Error> {
    let live = visit.tenant.live(&format!("{}-{suffix}", visit.name));
    submit_command(visit, &visit.tenant.world.applying(&live))
}

fn decide(visit: &mut Visit<'_, '_>, route: &str, id: &str) -> Result<(), Error> {
    visit.report.story.push(format!("the approver: {route} {id}"));
    visit.tenant.api.complete(&visit.tenant.roles[APPROVER], &Call::to(route).with_id(id)).map(drop)
}

/// Approves and applies a review, which must leave `content` in the guarded file `name`, and change nothing else.
fn apply_approved(
    visit: &mut Visit<'_, '_>,
    id: &str,
    name: &str,
    content: Option<&str>,
) -> Result<(), Error> {
    decide(visit, "approveReview", id)?;
    apply(visit, id, name, content)
}

/// The same for a review that is approved already.
fn apply(visit: &mut Visit<'_, '_>, id: &str, name: &str, content: Option<&str>) -> Result<(), Error> {
    let applier = visit.role;
    visit.role = Some(visit.one_of(&[VIEWER, CI_PLAN]));
    visit.send(&Call::to("applyReview").with_id(id), Refusal)?;
    visit.role = applier;
    visit.exchange(&Call::to("applyReview").with_id(id), Success)?;
    visit.report.tally.reviewed += 1;

    let tenant = &mut *visit.tenant;
    let path = tenant.root().join(name);
    if fs::read_to_string(&path).ok().as_deref() != content {
        return Err(format!("the review did not leave {content:?} in {}", path.display()).into());
    }
    let key = path.display().to_string();
    let found = tenant.list_objects()?;
    tenant.objects.remove(&key);
    tenant.objects.extend(found.get(&key).map(|description| (key.clone(), description.clone())));
    files::check_equal("beyond the review's plan, the guarded objects", &tenant.objects, &found)?;
    visit.send(&Call::to("applyReview").with_id(id), Refusal).map(drop)
}

fn apply_setting(visit: &mut Visit<'_, '_>, id: &str, suffix: &str) -> Result<(), Error> {
    let setting = format!("{}-{suffix}", visit.name);
    apply_approved(visit, id, "conf", Some(&setting))?;
    visit.tenant.setting = setting;
    Ok(())
}

/// Users who may not apply the stack submit a change, and apply it once it is approved.
fn with_roles(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let (submitter, applier) = visit.one_of(&[(DEVELOPER, DEVELOPER), (DEVELOPER, APPROVER), (CI_PLAN, CI)]);
    let live = visit.tenant.live(&format!("{}-roles", visit.name));
    let submission = Call::to("submitReview").body(json!({ "command": visit.tenant.world.applying(&live) }));
    visit.role = Some(submitter);
    let id = visit.send(&submission, Success)?.string("/id")?;
    visit.role = Some(visit.one_of(&[VIEWER, DEVELOPER, CI_PLAN, CI]));
    visit.send(&Call::to("approveReview").with_id(&id), Refusal)?;
    visit.role = Some(applier);
    visit.send(&Call::to("applyReview").with_id(&id), Refusal)?;
    apply_setting(visit, &id, "roles")
}

fn rejected(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let id = submit_setting(visit, "rejected")?;
    if visit.dice.one_in(2) {
        decide(visit, "approveReview", &id)?;
    }
    decide(visit, "rejectReview", &id)?;
    visit.send(&Call::to("applyReview").with_id(&id), Refusal).map(drop)
}

fn superseded(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let first = submit_setting(visit, "first")?;
    decide(visit, "approveReview", &first)?;
    let second = submit_setting(visit, "second")?;
    visit.send(&Call::to("applyReview").with_id(&first), Refusal)?;
    apply_setting(visit, &second, "second")
}

/// One approved file at the guarded target gives its stack no right to another change there.
fn of_another_stack(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = visit.name.clone();
    let mut side = Forma { stacks: vec![json!({ "Label": name })], ..Forma::default() };
    side.file([&name, LIVE, &name], "approved");
    let id = submit_command(visit, &visit.tenant.world.applying(&side))?;
    apply_approved(visit, &id, &name, Some("approved"))?;

    side.file([&name, LIVE, "intruder"], "unreviewed");
    visit.apply(&side, NeedsApproval)?;
    let destroy = json!({ "command": "destroy", "query": format!("stack:{name}") });
    visit.send(&Call::to("submitCommand").body(destroy.clone()), NeedsApproval)?;
    let id = submit_command(visit, &destroy)?;
    apply_approved(visit, &id, &name, None)
}

/// A second guarded stack at the guarded target updates its file with its own approver. All else needs both stacks'.
fn of_another_guarded_stack(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let name = format!("team-{}", visit.name);
    let with_file = |content: &str| {
        let mut forma = Forma { stacks: vec![json!({ "Label": name })], ..Forma::default() };
        forma.file([&name, LIVE, &name], content);
        forma
    };
    let id = submit_command(visit, &visit.tenant.world.applying(&with_file("approved")))?;
    approve_as_team(visit, &id, Refusal)?;
    apply_approved(visit, &id, &name, Some("approved"))?;
    let requirement = Call::to("requireApproval").body(json!({ "stack": name }));
    visit.tenant.api.complete(&visit.tenant.roles[APPROVER], &requirement)?;

    let mut updated = with_file("updated");
    visit.apply(&updated, NeedsApproval)?;
    let id = submit_command(visit, &visit.tenant.world.applying(&updated))?;
    if visit.tenant.coverage == Coverage::Objects {
        // The file is inside a directory of the first stack, whose requirement covers that.
        approve_as_team(visit, &id, Refusal)?;
        decide(visit, "approveReview", &id)?;
    } else {
        approve_as_team(visit, &id, Success)?;
    }
    apply(visit, &id, &name, Some("updated"))?;

    updated.file([&name, LIVE, "intruder"], "unreviewed");
    let id = submit_command(visit, &visit.tenant.world.applying(&updated))?;
    approve_as_team(visit, &id, Refusal)?;
    withdraw(visit, &id)?;
    let id = submit_command(visit, &json!({ "command": "destroy", "query": format!("stack:{name}") }))?;
    approve_as_team(visit, &id, Refusal)?;
    apply_approved(visit, &id, &name, None)?;

    // The empty stack would go on guarding the target.
    let id = submit(visit, &Call::to("submitReview").body(json!({ "lift": { "stack": name } })))?;
    decide(visit, "approveReview", &id)?;
    decide(visit, "applyReview", &id)
}

fn approve_as_team(visit: &mut Visit<'_, '_>, id: &str, expected: Expected) -> Result<(), Error> {
    let earlier = visit.role.replace(TEAM_APPROVER);
    let reply = visit.send(&Call::to("approveReview").with_id(id), expected);
    visit.role = earlier;
    reply.map(drop)
}
