//! Targets of templates whose configuration changes: in place where the plugin's schema lets it, as another target where
//! everything there may be created anew, else not at all.

use crate::common::text;
use crate::planning::reach::World;
use formwork_plugin_fake_cloud::{NAMED, RESOURCE};
use serde_json::json;

/// A template with a target at one of the clouds and what lives there.
fn template(world: &World, cloud: &str, token: &str, resources: &[(&str, &str)]) -> String {
    let config = json!({ "Directory": world.directory(cloud), "Token": token });
    let mut all =
        json!({ "Here": { "type": "target", "properties": { "namespace": "FAKE", "config": config } } });
    for (label, kind) in resources {
        all[label] = json!({ "type": kind, "target": "Here", "properties": { "name": label } });
    }
    serde_json::to_string_pretty(&json!({ "resources": all })).expect("it is JSON")
}

#[test]
fn what_lives_at_a_target_that_becomes_another_one_moves_along() {
    let world = World::new();
    let resources = [("One", RESOURCE), ("Two", RESOURCE)];
    world.home.write("t.json", template(&world, "a", "token-1", &resources));
    let id = text(&world.home.deploy("site", "t.json", &[]), "id").to_owned();
    assert_eq!(world.names("a"), ["One", "Two"]);

    world.home.write("t.json", template(&world, "a", "token-2", &resources));
    world.home.redeploy(&id, "t.json", &[]);
    assert_eq!(world.effects("a").len(), 2, "a token may change in place");

    world.home.write("t.json", template(&world, "b", "token-2", &resources));
    let planned =
        world.home.run(&["plan-formation", "--formation-id", &id, "--template-file", "t.json"]).ok();
    for part in ["becomes another one, since `config.Directory` can't change", "moves along with its target"]
    {
        assert!(planned.stdout.contains(part), "{part}\n{}", planned.stdout);
    }
    world.home.redeploy(&id, "t.json", &[]);
    assert_eq!(world.names("a"), Vec::<String>::new(), "nothing is left behind");
    assert_eq!(world.names("b"), ["One", "Two"]);
    world.home.redeploy(&id, "t.json", &[]);
    assert_eq!(world.effects("b").len(), 2, "and then nothing more is done");
}

#[test]
fn a_target_stays_while_something_lives_there_that_may_not_move() {
    let world = World::new();
    let resources = [("One", RESOURCE), ("Kept", NAMED)];
    world.home.write("t.json", template(&world, "a", "token-1", &resources));
    let id = text(&world.home.deploy("site", "t.json", &[]), "id").to_owned();

    world.home.write("t.json", template(&world, "b", "token-1", &resources));
    let update = ["update-formation", "--formation-id", &id, "--template-file", "t.json"];
    let refused = world.home.run(&update).exits(1);
    let message = refused.stderr.replace(&world.home.path().display().to_string(), "<home>");
    insta::assert_snapshot!("target_stays", message);
    assert_eq!(world.names("a"), ["Kept", "One"]);
    assert_eq!(world.names("b"), Vec::<String>::new());

    // A resource that is removed from the template does not block the change.
    world.home.write("t.json", template(&world, "b", "token-1", &resources[..1]));
    world.home.redeploy(&id, "t.json", &[]);
    assert_eq!(world.names("a"), Vec::<String>::new());
    assert_eq!(world.names("b"), ["One"]);
}
