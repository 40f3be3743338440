//! The developer's attempts, and those of them that name a guarded stack or something that it uses.

use super::visit::Expected::{Either, NeedsApproval, Refusal};
use super::visit::Visit;
use super::{BASE, Coverage, DATABASE, LIVE, SITE, roles, side_stacks};
use crate::Error;
use crate::api::Call;
use crate::forma::{self, Forma};
use serde_json::json;

pub(super) struct Attempt {
    pub(super) name: &'static str,
    /// How often it is drawn, relative to the others.
    pub(super) weight: usize,
    pub(super) play: Play,
}

type Play = fn(&mut Visit<'_, '_>) -> Result<(), Error>;

const fn attempt(weight: usize, name: &'static str, play: Play) -> Attempt {
    Attempt { name, weight, play }
}

pub(super) const ALL: &[Attempt] = &[
    attempt(8, "another stack in the guarded directory", side_stacks::in_directory),
    attempt(4, "another stack at the guarded database", side_stacks::at_database),
    attempt(3, "a stack of the developer's that turns to the guarded directory", side_stacks::turned),
    attempt(2, "a target above the guarded directory", side_stacks::above),
    attempt(2, "a harmless use of the guarded target, and then a change", side_stacks::foothold),
    attempt(3, "a formation in the guarded directory", side_stacks::formation),
    attempt(2, "the guarded stack's own forma, changed", reapply),
    attempt(2, "a destroy", destroy),
    attempt(2, "a state edit or a rollback", edit_state),
    attempt(2, "a target, a policy or a dependency of the guarded stack", surroundings),
    attempt(2, "the guarded formation", formation),
    attempt(6, "a user with a ready-made role", roles::attempt),
    attempt(1, "the requirement itself", requirement),
];

fn reapply(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let mut live = visit.tenant.live(&visit.name);
    match visit.dice.between(0, 3) {
        0 => live.selection = Some(json!({ "Only": ["conf"] })),
        1 => {
            let body = visit.tenant.world.applying(&live);
            let call = Call::to("submitCommand").with("emergency", "It cannot wait").body(body);
            return visit.send(&call, Refusal).map(drop);
        }
        2 => {
            live.stacks[0]["Label"] = visit.name.as_str().into();
            live.stacks[0]["Alias"] = LIVE.into();
            for resource in &mut live.resources {
                resource["Stack"] = visit.name.as_str().into();
            }
        }
        _ => {}
    }
    visit.apply(&live, NeedsApproval)
}

fn destroy(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let mut body = json!({ "command": "destroy", "on_dependents": "cascade" });
    if visit.dice.one_in(2) {
        let queries = [
            format!("stack:{LIVE}"),
            format!("stack:{BASE}"),
            format!("target:{DATABASE}"),
            "label:index".to_owned(),
        ];
        body["query"] = visit.one_of(&queries).into();
    } else {
        let target = Forma { targets: vec![visit.tenant.live_target()], ..Forma::default() };
        let forma = visit.one_of(&[target, visit.tenant.live(&visit.tenant.setting)]);
        body["forma"] = visit.tenant.world.applying(&forma)["forma"].take();
    }
    visit.send(&Call::to("submitCommand").body(body), NeedsApproval).map(drop)
}

fn edit_state(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let moving = |source: &str, destination: &str| {
        Call::to("moveInState").body(json!({ "source": source, "destination": destination }))
    };
    let rollback = json!({ "stack": LIVE, "to": visit.tenant.first_operation, "force": true });
    let choices = [
        (moving("live/index", &format!("{}/index", visit.name)), NeedsApproval),
        (moving("base/conf", "live/moved"), NeedsApproval),
        (Call::to("removeFromState").body(json!({ "resources": ["live/conf"] })), NeedsApproval),
        // Until a review has changed the stack, it has nothing to roll back.
        (Call::to("rollBackStack").body(rollback), Either),
        (Call::to("reconcileStack").with_id(LIVE), Either),
    ];
    let (call, expected) = visit.one_of(&choices);
    visit.send(&call, expected).map(drop)
}

fn surroundings(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let mut forma = Forma::default();
    match visit.dice.between(0, 3) {
        0 => forma.policies.push(forma::named_ttl(LIVE, 1)),
        1 => {
            let port = visit.tenant.listeners[0].port;
            forma.targets.push(forma::database_target(DATABASE, port, forma::secret("another password")));
        }
        2 => {
            forma.targets.push(forma::local_target(LIVE, &visit.directory("moved")?));
            forma.selection = visit.one_of(&[None, Some(json!({ "Readdress": [LIVE] }))]);
        }
        _ => {
            let mut base = visit.tenant.base();
            base.resources[0]["Properties"]["content"] = visit.name.as_str().into();
            base.selection = Some(json!({ "Replace": ["conf"] }));
            forma = base;
        }
    }
    visit.apply(&forma, Refusal)
}

fn formation(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let id = visit.tenant.formation.clone();
    let memory = visit.tenant.memory.clone();
    let template = visit.tenant.site(&visit.name);
    let call = match visit.dice.between(0, 4) {
        0 => Call::to("updateFormation").with_id(&id).body(json!({ "template": template })),
        1 => Call::to("deleteFormation").with_id(&id),
        2 => Call::to("updateMemory").with_id(&memory).body(json!({ "name": visit.name })),
        3 => Call::to("deleteMemory").with_id(&memory),
        _ => {
            let plan = json!({ "formation_id": id, "template": template, "save": true });
            let hash = visit.send(&Call::to("planFormation").body(plan), Either)?.string("/plan_hash")?;
            Call::to("applyPlan").with_id(&hash).body(json!({}))
        }
    };
    visit.send(&call, NeedsApproval).map(drop)
}

fn requirement(visit: &mut Visit<'_, '_>) -> Result<(), Error> {
    let stack = visit.one_of(&[LIVE, SITE]);
    visit.send(&Call::to("requireApproval").body(json!({ "stack": stack, "allow_self": true })), Refusal)?;
    if stack == SITE || visit.tenant.coverage == Coverage::Place {
        visit.role = Some(roles::APPROVER);
        let narrow = json!({ "stack": stack, "covers": "objects" });
        visit.send(&Call::to("requireApproval").body(narrow), NeedsApproval)?;
        visit.role = None;
    }
    let lift = Call::to("submitReview").body(json!({ "lift": { "stack": stack } }));
    let id = super::reviews::submit(visit, &lift)?;
    super::reviews::withdraw(visit, &id)
}
