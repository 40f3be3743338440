//! Requests that only read.

use crate::Error;
use crate::api::Call;
use crate::rights::Need::{Read, Write};
use crate::rights::Prediction;
use crate::rights::Side::{Own, Production};
use crate::turn::Turn;

/// A caller who may read production would connect to its database.
const READS_EVERY_OBJECT: &str = "getProjectDrift";

pub(super) fn of_stack(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let names: &[&str] =
        if side == Production && turn.may_name_database() { &["shop", "database"] } else { &["shop"] };
    let stack = estate.label(turn.one_of(names));
    let query = format!("stack:{stack}");
    let call = match turn.dice.between(0, 8) {
        0 => Call::to("getStackDrift").with_id(&stack),
        1 if turn.one_of(&[true, false]) => Call::to("getStackChanges").with_id(&stack),
        1 => Call::to("getDeclaredStackDrift")
            .with_id(&stack)
            .body(serde_json::json!({ "forma": { "Resources": [] } })),
        2 => Call::to("listState").with("address", &format!("{}/conf", estate.label("shop"))),
        3 if side == Own => {
            let listed = turn.prepare(&Call::to("listStackResources").with("query", &query))?;
            Call::to("getStackResource").with_id(&listed.string("/0/Id")?)
        }
        3 => Call::to("getStackResource").with_id(&turn.world.ids["resource_id"]),
        4 => Call::to("extractForma")
            .with("query", &query)
            .with("output_schema", turn.one_of(&["json", "formation"])),
        5 => Call::to("getStackGraph").with_id(&estate.label("shop")).with("around", "conf"),
        _ => Call::to(turn.one_of(&["getCommandStatus", "getOperation", "listOperationEvents"]))
            .with_id(&estate.operation),
    };
    turn.send(&call, turn.needing(&[Read(side)]).discreet()).map(drop)
}

/// The right to plan a stack is not enough.
pub(super) fn secret_output(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let prediction = turn.needing(&[Write(side)]);
    let call = Call::to("getSecretOutput").with("stack", &estate.label("shop")).with("name", "password");
    turn.send(&call, prediction)?;
    let call = Call::to("getTerraformOutputs").with("stack", &estate.label("shop"));
    turn.send(&call, turn.needing(&[Read(side)]))?;
    // The stack has nothing of Terraform's, so an export that is allowed fails later.
    let prediction = if prediction == Prediction::Success { Prediction::Either } else { prediction };
    turn.send(&Call::to("exportTerraform").with("stack", &estate.label("shop")), prediction).map(drop)
}

pub(super) fn list(turn: &mut Turn<'_>) -> Result<(), Error> {
    let of_stacks = [
        "listStacks",
        "listStackPolicies",
        "listGenerators",
        "listStackResources",
        "summarizeStackResources",
        "listState",
        "listStackOutputs",
        "listCommands",
        "listFormations",
        "getOverview",
        "searchResources",
    ];
    let mut lists = Vec::from(of_stacks.map(|route| (route, Own)));
    lists.extend([("listTargets", Production), ("getStats", Production), ("listProviderUses", Production)]);
    lists.extend(turn.may_name_database().then_some((READS_EVERY_OBJECT, Own)));
    let (route, side) = turn.one_of(&lists);
    turn.send(&Call::to(route), turn.needing(&[Read(side)]).or_filtered()).map(drop)
}

/// A `GET` of the OpenAPI document, with production's ids. This covers a new route before it has a kind.
pub(super) fn any(turn: &mut Turn<'_>) -> Result<(), Error> {
    let world = turn.world;
    // These take long, and show nothing of a project.
    let skipped = ["getOpenapi", "getFormationSchema", READS_EVERY_OBJECT];
    let routes = world
        .api
        .routes
        .iter()
        .filter(|(id, route)| route.method == "GET" && !skipped.contains(&id.as_str()));
    let known = routes.filter(|(_, route)| route.parameters().all(|name| world.ids.contains_key(name)));
    let (id, route) = turn.one_of(&known.collect::<Vec<_>>());
    let call = route.parameters().fold(Call::to(id), |call, name| call.with_id(&world.ids[name]));
    turn.send(&call, Prediction::Either).map(drop)
}
