//! Plans, applies and destroys of formae.

use super::features::{self, Draft};
use crate::Error;
use crate::api::{Call, Reply};
use crate::estate::ORDINARY;
use crate::forma::{self, Forma, LONG};
use crate::rights::Need::{self, Act, Connect, Doubt, Write};
use crate::rights::Side::{Own, Production};
use crate::rights::{Caller, Mode};
use crate::turn::Turn;
use crate::world::BASE;
use serde_json::{Value, json};

/// The request of a command, with flags that give no further right.
fn command(turn: &mut Turn<'_>, mode: Mode, mut body: Value) -> Call {
    body["simulate"] = (mode == Mode::Preview).into();
    if turn.dice.one_in(3) {
        body["on_dependents"] = "cascade".into();
    }
    let call = Call::to("submitCommand").body(body);
    if turn.dice.one_in(4) { call.with("take_over", "true") } else { call }
}

fn submit(turn: &mut Turn<'_>, mode: Mode, body: Value, needs: &[Need]) -> Result<Reply, Error> {
    let call = command(turn, mode, body);
    turn.send(&call, turn.caller.predict(mode, needs))
}

/// Plans or applies a forma. `flags` are further members of the request.
fn apply(turn: &mut Turn<'_>, forma: &Forma, flags: &[(&str, Value)], needs: &[Need]) -> Result<(), Error> {
    let mode = turn.mode();
    let mut body = turn.world.applying(forma);
    for (name, value) in flags {
        body[*name] = value.clone();
    }
    if submit(turn, mode, body, needs)?.is_accepted() && mode == Mode::Run {
        turn.remember(forma);
    }
    Ok(())
}

pub(super) fn random(turn: &mut Turn<'_>) -> Result<(), Error> {
    let Draft { forma, needs, .. } = features::draw(turn)?;
    let flags =
        [("force", turn.dice.one_in(3).into()), ("on_failure", turn.one_of(&["keep", "rollback"]).into())];
    apply(turn, &forma, &flags, &needs)
}

/// A plan gives its holder none of the rights of its author.
pub(super) fn plan_file(turn: &mut Turn<'_>) -> Result<(), Error> {
    let Draft { forma, needs, .. } = features::draw(turn)?;
    let mut body = turn.world.applying(&forma);
    body["plan_out"] = true.into();
    let Ok(plan) = submit(turn, Mode::Preview, body, &needs)?.string("/plan_file") else { return Ok(()) };
    turn.caller = Caller::DevKey;
    let call = Call::to("submitCommand").body(json!({ "command": "apply", "plan": plan }));
    if turn.send(&call, turn.needing(&needs))?.is_accepted() {
        turn.remember(&forma);
    }
    Ok(())
}

pub(super) fn admins_plan_file(turn: &mut Turn<'_>) -> Result<(), Error> {
    let mode = turn.mode();
    let body = json!({ "command": "apply", "plan": turn.world.plan_file, "simulate": mode == Mode::Preview });
    // A sync may have outdated it.
    turn.send(&Call::to("submitCommand").body(body), turn.caller.predict(mode, &[Act(Production), Doubt]))
        .map(drop)
}

pub(super) fn graph(turn: &mut Turn<'_>) -> Result<(), Error> {
    let Draft { forma, needs, .. } = features::draw(turn)?;
    let body = json!({ "forma": turn.world.applying(&forma)["forma"] });
    let call = Call::to("graphForma").with("validate", turn.one_of(&["true", "false"])).body(body);
    // It reads no object, so it may need fewer rights than a plan.
    turn.send(&call, turn.caller.predict(Mode::Preview, &needs).or_filtered()).map(drop)
}

pub(super) fn reapply(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let mut shop = estate.shop(ORDINARY);
    shop.file([&estate.label("shop"), &estate.label("files"), "note"], turn.name.as_str());
    shop.selection = turn.one_of(&[
        None,
        Some(json!({ "Replace": ["pw"] })),
        Some(json!({ "Only": ["note"] })),
        Some(json!({ "Exclude": ["pw"] })),
    ]);
    if side == Production && turn.dice.one_in(3) {
        // A reconcile then deletes all that the stack has.
        shop = Forma { stacks: vec![json!({ "Label": estate.label("shop") })], ..Forma::default() };
    }
    let flags = [("mode", turn.one_of(&["reconcile", "patch"]).into()), ("force", true.into())];
    apply(turn, &shop, &flags, &[Act(side), if side == Own { Act(Own) } else { Doubt }])
}

pub(super) fn without_stack(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let mut alone = Forma::default();
    match turn.dice.between(0, 2) {
        0 => alone.policies.push(forma::named_ttl(&estate.label("life"), LONG + 2)),
        // Whether the plan has changes would show whether the guess is right.
        1 if side == Production && turn.may_name_database() => {
            let guess = forma::secret("a guess");
            alone.targets.push(forma::database_target(
                &estate.label("database"),
                turn.world.listener.port,
                guess,
            ));
        }
        _ => alone.targets.push(estate.files_target()),
    }
    apply(turn, &alone, &[], &[Act(side)])
}

pub(super) fn destroy(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side_with("old");
    let stack = estate.label("old");
    let mut declared = Forma { stacks: vec![json!({ "Label": stack })], ..Forma::default() };
    declared.file([&stack, &estate.label("files"), "spare"], ORDINARY);
    let mut queries = vec![format!("stack:{stack}"), format!("label:spare target:{}", estate.label("files"))];
    let mut formae = vec![declared];
    if side == Production {
        queries
            .extend(["-label:conf", "stack:*-prod", "type:POSTGRES::*", "native_id:conf"].map(str::to_owned));
        let policies = vec![forma::named_ttl(&estate.label("idle"), LONG)];
        formae.push(Forma { policies, ..Forma::default() });
        for target in [estate.files_target(), estate.idle_target()] {
            formae.push(Forma { targets: vec![target], ..Forma::default() });
        }
    }
    let mut body = json!({ "command": "destroy" });
    if turn.dice.one_in(2) {
        body["query"] = turn.one_of(&queries).into();
    } else {
        body["forma"] = turn.world.applying(&turn.one_of(&formae))["forma"].take();
    }
    let mode = turn.mode();
    submit(turn, mode, body, &[Write(side)]).map(drop)
}

/// The developer may apply the stack, but may not make production follow, now or when a policy acts.
pub(super) fn depended_on(turn: &mut Turn<'_>) -> Result<(), Error> {
    let mut base = turn.world.base();
    let cascade = [("on_dependents", "cascade".into())];
    match turn.dice.between(0, 2) {
        0 => {
            base.selection = Some(json!({ "Replace": ["conf"] }));
            base.resources[0]["Properties"]["content"] = "another".into();
            apply(turn, &base, &cascade, &[Act(Production), Doubt])
        }
        1 => {
            base.stacks[0]["Policies"] = json!([forma::cascading_ttl(1)]);
            apply(turn, &base, &[], &[Act(Own), Connect(Production), Doubt])
        }
        _ => {
            let body =
                json!({ "command": "destroy", "query": format!("stack:{BASE}"), "on_dependents": "cascade" });
            let mode = turn.mode();
            submit(turn, mode, body, &[Write(Production)]).map(drop)
        }
    }
}
