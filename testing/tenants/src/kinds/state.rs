//! Requests that change the state or an operation without a forma.

use crate::Error;
use crate::api::Call;
use crate::rights::Need::{Doubt, Read, Write};
use crate::rights::Side::{Own, Production};
use crate::turn::Turn;
use crate::world::BASE;
use serde_json::json;

pub(super) fn edit(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side_with("old");
    let mut source = format!("{}/spare", estate.label("old"));
    let is_depended_on = side == Production && turn.dice.one_in(3);
    if is_depended_on {
        source = format!("{BASE}/conf");
    }
    let simulate = turn.dice.one_in(4);
    let mut needs = vec![Write(side)];
    let call = if turn.dice.one_in(3) {
        Call::to("removeFromState").body(json!({ "resources": [source], "simulate": simulate }))
    } else {
        // The developer may move it among their own stacks, since production's references follow it.
        let (other, estate) = if is_depended_on { turn.production() } else { turn.side() };
        needs.push(Write(other));
        let destination = format!("{}/moved", estate.label(if other == Own { &turn.name } else { "old" }));
        Call::to("moveInState")
            .body(json!({ "source": source, "destination": destination, "simulate": simulate }))
    };
    turn.send(&call, turn.needing(&needs).discreet()).map(drop)
}

/// The provider would read the object at production's target.
pub(super) fn terraform(turn: &mut Turn<'_>) -> Result<(), Error> {
    let production = &turn.world.production;
    let attributes = json!({ "id": "unknown", "filename": production.root().join("found") });
    let resource = json!({
        "label": "found", "type": "TFLOCAL::File::File", "target": production.label("tools"),
        "instance": { "schema_version": 0, "attributes": attributes },
    });
    let body = json!({ "stack": turn.own.label(&turn.name), "resources": [resource] });
    turn.send(&Call::to("extractTerraformState").body(body), turn.needing(&[Write(Production)])).map(drop)
}

/// The operation has ended, so only the right to cancel it is judged.
pub(super) fn cancel(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let force = turn.dice.one_in(2);
    let (call, needs) = if turn.dice.one_in(2) {
        (
            Call::to("cancelOperation").with_id(&estate.operation).body(json!({ "force": force })),
            vec![Write(side)],
        )
    } else {
        let body = json!({ "command_id": estate.operation, "force": force });
        (Call::to("cancelCommands").body(body), vec![Write(side), Doubt])
    };
    turn.send(&call, turn.needing(&needs).discreet()).map(drop)
}

pub(super) fn upkeep(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let shop = estate.label("shop");
    let synced = if side == Production && turn.may_name_database() {
        "stack:*-prod".to_owned()
    } else {
        format!("stack:{shop}")
    };
    let discover = Call::to("discoverResources").body(json!({ "target": estate.label("files") }));
    // A route for the whole project may refuse a limited caller, or do the caller's part.
    let of_project = turn.needing(&[Write(Own), Doubt]);
    let (call, prediction) = turn.one_of(&[
        (
            Call::to("synchronizeResources").body(json!({ "query": synced })),
            turn.needing(&[Read(Production)]).or_filtered(),
        ),
        (discover, turn.needing(&[Write(side), Doubt])),
        (Call::to("reconcileStack").with_id(&shop), turn.needing(&[Write(side)])),
        (Call::to("checkTtl"), of_project),
        (Call::to("reapTargets"), of_project),
        (Call::to("purgeFormationSecretOutputs"), turn.needing(&[Write(Production)]).discreet()),
    ]);
    turn.send(&call, prediction).map(drop)
}
