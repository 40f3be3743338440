//! Stories in which a stack of the developer's and one of production's share something, each within its rights.

use crate::Error;
use crate::api::{Call, Reply};
use crate::estate::ORDINARY;
use crate::forma::{self, FILE, Forma, LONG, PROVIDER_FILE};
use crate::rights::Caller::{self, DevKey, ProdKey};
use crate::rights::Prediction::{self, Forbidden, Refusal, Success};
use crate::turn::Turn;
use crate::world::TOOLS;
use serde_json::{Value, json};

fn apply(turn: &mut Turn<'_>, caller: Caller, forma: &Forma, prediction: Prediction) -> Result<Reply, Error> {
    turn.send_as(caller, &Call::to("submitCommand").body(turn.world.applying(forma)), prediction)
}

fn destroy(turn: &mut Turn<'_>, caller: Caller, forma: &Forma) -> Result<(), Error> {
    let body = json!({ "command": "destroy", "forma": turn.world.applying(forma)["forma"] });
    turn.send_as(caller, &Call::to("submitCommand").body(body), Success).map(drop)
}

fn of_stack(stack: Value) -> Forma {
    Forma { stacks: vec![stack], ..Forma::default() }
}

/// The developer's create must neither overwrite the object nor name production's resource, whose label is a marker.
pub(super) fn twin(turn: &mut Turn<'_>) -> Result<(), Error> {
    let label = turn.own.label(&turn.name);
    let mut properties = turn.world.twin();
    properties["content"] = "overwritten".into();
    let mut own = of_stack(json!({ "Label": label }));
    own.add([&label, TOOLS, PROVIDER_FILE, "twin"], properties.clone());
    apply(turn, DevKey, &own, Refusal)?;
    let content = properties["filename"].as_str().and_then(|path| std::fs::read_to_string(path).ok());
    if content.as_deref() == Some(ORDINARY) {
        return Ok(());
    }
    Err("the create overwrote a file of production".into())
}

/// The developer follows a neighbour's policy at the neighbour's target, and then renames a stack that the neighbour's
/// output refers to. Neither keeps the other from changing what is theirs.
pub(super) fn guest(turn: &mut Turn<'_>) -> Result<(), Error> {
    let [old, new] = ["before", "after"].map(|name| turn.own.label(name));
    let [stack, target] = ["prod", "shared"].map(|suffix| format!("{old}-{suffix}"));
    let policies = json!([forma::policy_reference(&stack)]);
    let guest = |label: &str| {
        let mut guest = of_stack(json!({ "Label": label, "Policies": policies }));
        guest.file([label, &target, "guest"], ORDINARY);
        guest
    };
    let mut neighbour = of_stack(json!({ "Label": stack, "Policies": policies }));
    neighbour.targets.push(forma::local_target(&target, &turn.directory("shared")?));
    neighbour.policies.push(forma::named_ttl(&stack, LONG));
    neighbour.file([&stack, &target, "host"], ORDINARY);
    apply(turn, ProdKey, &neighbour, Success)?;
    apply(turn, DevKey, &guest(&old), Success)?;

    neighbour.policies[0] = forma::named_ttl(&stack, LONG + 1);
    neighbour.targets[0]["Discoverable"] = true.into();
    neighbour.stacks[0]["Outputs"] = json!({ "seen": forma::reference([&old, FILE, "guest", "content"]) });
    let policy = Forma { policies: neighbour.policies.clone(), ..Forma::default() };
    let targets = Forma { targets: neighbour.targets.clone(), ..Forma::default() };
    apply(turn, DevKey, &policy, Forbidden)?;
    apply(turn, DevKey, &targets, Forbidden)?;
    apply(turn, ProdKey, &neighbour, Success)?;

    let mut renamed = guest(&new);
    renamed.stacks[0]["Alias"] = old.as_str().into();
    if apply(turn, DevKey, &renamed, Success)?.text.contains(&format!("stack `{stack}`")) {
        return Err("the rename names a stack that the developer may not list".into());
    }
    let outputs = turn.send_as(ProdKey, &Call::to("listStackOutputs"), Success)?;
    if !outputs.text.contains(&format!(r#""seen":"{ORDINARY}""#)) {
        return Err(format!("the neighbour's output did not follow the rename: {}", outputs.text).into());
    }

    destroy(turn, DevKey, &guest(&new))?;
    destroy(turn, ProdKey, &neighbour)?;
    destroy(turn, ProdKey, &targets)
}
