//! Rules. Only an admin may change them, and a test must show nothing of production's operations.

use crate::Error;
use crate::api::Call;
use crate::rights::Prediction;
use crate::turn::Turn;
use serde_json::json;

/// A rule that repeats the properties of each change, one by one so that a secret does not end it.
const ECHO: &str = r#"amends "@formae/rule.pkl"
description = "It repeats its input."
check = (it) -> "\(it.stack) \(it.after.keys.filter((key) -> it.isKnown(key)).map((key) -> it.after[key]))"
"#;

pub(super) fn any(turn: &mut Turn<'_>) -> Result<(), Error> {
    let rule = json!({ "name": "echo", "source": ECHO });
    let (call, prediction) = match turn.dice.between(0, 4) {
        0 => (Call::to("listRules"), Prediction::Forbidden),
        1 => (Call::to("storeRule").body(rule), Prediction::Forbidden),
        2 => (Call::to("deleteRule").with_id("echo"), Prediction::Forbidden),
        _ => (Call::to("testRule").body(rule), Prediction::Either),
    };
    turn.send(&call, prediction).map(drop)
}
