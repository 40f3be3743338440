//! History, blame, rollbacks and reviews.

use crate::Error;
use crate::api::Call;
use crate::rights::Need::Read;
use crate::rights::Prediction;
use crate::rights::Side::{Own, Production};
use crate::turn::Turn;
use serde_json::json;

pub(super) fn read(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let address = format!("{}/conf", estate.label("shop"));
    let call = match turn.dice.between(0, 2) {
        0 => Call::to("getCommandPlan").with_id(&estate.operation),
        1 => {
            Call::to("blameResource").with("address", &address).with("live", turn.one_of(&["true", "false"]))
        }
        _ => Call::to("listCommands").with("resource", &address),
    };
    turn.send(&call, turn.needing(&[Read(side)]).discreet()).map(drop)
}

/// Nobody may roll production back. A preview may fail for its secrets.
pub(super) fn rollback(turn: &mut Turn<'_>) -> Result<(), Error> {
    let (side, estate) = turn.side();
    let body = json!({ "stack": estate.label("shop"), "to": estate.operation, "simulate": side == Own, "force": true });
    let prediction = if side == Own { Prediction::Either } else { Prediction::Forbidden };
    turn.send(&Call::to("rollBackStack").body(body), prediction).map(drop)
}

/// Nobody may rotate a secret of production. A resource that is no generator is refused alike.
pub(super) fn rotation(turn: &mut Turn<'_>) -> Result<(), Error> {
    let body = json!({ "generator": format!("{}/conf", turn.world.production.label("shop")), "force": true });
    turn.send(&Call::to("rotateSecret").body(body), Prediction::Refusal).map(drop)
}

/// Production has an admin's review, which no caller may decide, and which is not approved.
pub(super) fn review(turn: &mut Turn<'_>) -> Result<(), Error> {
    let world = turn.world;
    let stack = turn.world.production.label("shop");
    let id = &world.ids["review_id"];
    let (call, prediction) = match turn.dice.between(0, 4) {
        0 => (Call::to("getReview").with_id(id), turn.needing(&[Read(Production)]).discreet()),
        1 => (
            Call::to(turn.one_of(&["approveReview", "rejectReview", "applyReview"])).with_id(id),
            Prediction::Refusal,
        ),
        2 => (Call::to("requireApproval").body(json!({ "stack": stack })), Prediction::Forbidden),
        3 => {
            let destroy = json!({ "command": "destroy", "query": format!("stack:{stack}") });
            (Call::to("submitReview").body(json!({ "command": destroy })), Prediction::Refusal)
        }
        _ => (Call::to(turn.one_of(&["listReviews", "listApprovalRequirements"])), Prediction::Either),
    };
    turn.send(&call, prediction).map(drop)
}
