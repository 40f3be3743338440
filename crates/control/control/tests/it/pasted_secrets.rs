//! A secret that somebody has pasted into an ordinary property is never stored in the clear (INV-39).

use crate::secrecy::{TOKEN, secret};
use crate::world::{Cloud, World, forma};
use formwork_core_model::{Json, NativeId, OperationId};
use serde_json::json;

/// Two resources. The first has a secret, and the second these properties.
fn declared(value: &str, uses: &str) -> Json {
    let mut declared = forma("a", 2);
    declared["Resources"][0]["Properties"]["value"] = secret(TOKEN);
    declared["Resources"][1]["Properties"]["value"] = value.into();
    declared["Resources"][1]["Properties"]["uses"] = uses.into();
    declared
}

fn paste(world: &World) -> Json {
    let pasted = json!(format!("use {TOKEN} here"));
    world.cloud().objects.get_mut(&NativeId::from("a1")).unwrap()["value"] = pasted.clone();
    pasted
}
