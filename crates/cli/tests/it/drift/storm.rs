//! Sync, discovery, policies and deploys at once, while the agent is killed, the plugin crashes, and somebody changes
//! the cloud by hand. Judged by the cloud's own log. `FORMWORK_ROUNDS` says for how long, and
//! `FORMWORK_SEED` what happens.

use crate::common::{finish, text, wait_for};
use crate::drift::policies::write;
use crate::formae::inventory;
use crate::planning::reach::{ELSEWHERE, World, resource};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Event, Pause, RESOURCE, Rule, Script};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const OFTEN: [(&str, &str); 2] = [("FORMWORK_SYNC_INTERVAL", "1s"), ("FORMWORK_DISCOVERY_INTERVAL", "1s")];
const PASSWORD: &str = "canary-of-the-storm";
const RECONCILED: &str = "new formae.AutoReconcilePolicy { interval = 1.s }";

fn number(variable: &str, usual: u64) -> u64 {
    std::env::var(variable).map_or(usual, |text| text.parse().expect("a number"))
}

/// Declares some resources of the stack `net`, and answers with their names.
fn declare(world: &World, dice: &mut ChaCha8Rng, value: &str) -> Vec<String> {
    let names: Vec<String> =
        (0..8).filter(|at| *at == 0 || dice.random()).map(|at| format!("net{at}")).collect();
    let more = format!("value = \"{value}\"; password = \"{PASSWORD}\"");
    let resources: String = names.iter().map(|name| resource(name, &more)).collect();
    write(world, "net.pkl", "net", RECONCILED, &world.target("a", "token-1"), &resources);
    names
}

/// Lets the plugin crash at one of its next calls, and others take their time.
fn faults(dice: &mut ChaCha8Rng, round: u64) -> Script {
    let operations = [Operation::Create, Operation::Update, Operation::Delete, Operation::Read];
    let (before, after) =
        if dice.random() { (Pause::Crash, Pause::None) } else { (Pause::None, Pause::Crash) };
    let operation = Some(operations[dice.random_range(0..operations.len())]);
    let crash = Rule { id: format!("crash{round}"), operation, times: 1, before, after, ..Rule::default() };
    let slow = Rule { id: "slow".to_owned(), times: u32::MAX, after: Pause::For(150), ..Rule::default() };
    Script { rules: vec![crash, slow], ..Script::default() }
}

/// Makes an object of nobody's, and changes or removes one of the stack `net`.
fn meddle(world: &World, dice: &mut ChaCha8Rng, round: u64) {
    let mut cloud = world.cloud("a");
    cloud
        .insert(RESOURCE, Map::from_iter([("name".to_owned(), json!(format!("stray{round}")))]))
        .expect("made");
    let name = format!("net{}", dice.random_range(0..4));
    let removes = dice.random();
    let (state, _) = cloud.look().expect("it can be read");
    let victim = state.objects.iter().find(|(_, object)| object.properties["name"] == name);
    let Some(id) = victim.map(|(id, _)| id.clone()) else { return };
    let change = Map::from_iter([("value".to_owned(), json!("by hand"))]);
    if removes { cloud.remove(&id) } else { cloud.edit(&id, &change) }.expect("it can be written");
}

/// INV-2: no resource ever had two objects. INV-14: what is nobody's was never touched.
fn judge_the_log(world: &World) {
    let mut cloud = world.cloud("a");
    let mut alive = BTreeMap::new();
    for line in cloud.look().expect("it can be read").1 {
        match &line.event {
            Event::Created { native_id, properties, .. } => {
                let name = properties["name"].as_str().expect("a name");
                assert!(alive.values().all(|other| *other != name), "`{name}` is there twice: {line:?}");
                alive.insert(native_id, name);
            }
            Event::Updated { native_id, .. } => assert!(!alive[native_id].starts_with("stray"), "{line:?}"),
            Event::Deleted { native_id, .. } => {
                assert!(alive.remove(native_id).is_some_and(|name| !name.starts_with("stray")), "{line:?}");
            }
            _ => {}
        }
    }
}

/// INV-3: whether the inventory has each object of the cloud once, as managed unless it is a stray, and nothing else.
fn inventory_is_true(world: &World) -> bool {
    let listed = inventory(&world.home, "resources");
    let listed = listed.as_array().expect("a list");
    let known: BTreeSet<_> =
        listed.iter().map(|resource| (resource["NativeID"].as_str(), resource["Managed"] == false)).collect();
    let mut cloud = world.cloud("a");
    let objects = cloud.look().expect("it can be read").0.objects.iter();
    let there = objects.map(|(id, object)| {
        (Some(id.as_str()), text(&json!(object.properties), "name").starts_with("stray"))
    });
    listed.len() == known.len() && known == there.collect()
}

#[test]
fn the_invariants_hold_while_everything_runs_at_once_and_dies() {
    let world = World::new();
    let mut dice = ChaCha8Rng::seed_from_u64(number("FORMWORK_SEED", 1));
    declare(&world, &mut dice, "first");
    world.apply("net.pkl", &[]).ok();
    write(
        &world,
        "brief.pkl",
        "brief",
        "new formae.TTLPolicy { ttl = 1.s }",
        ELSEWHERE,
        &resource("brief", ""),
    );
    // After each kill, Formwork waits for the deadlines of the calls that were cut off.
    world.shorten_deadlines();
    for round in 0..number("FORMWORK_ROUNDS", 3) {
        let agent = world.home.agent_with(&[], &OFTEN);
        world.cloud("a").script(&faults(&mut dice, round)).expect("written");
        declare(&world, &mut dice, &format!("round {round}"));
        meddle(&world, &mut dice, round);
        // The agent's own work begins after two seconds.
        std::thread::sleep(Duration::from_millis(dice.random_range(1_000..4_000)));
        let apply = |file| ["apply", file, "--mode", "reconcile", "--yes", "--force"];
        let commands: [&[&str]; 4] = [&apply("net.pkl"), &apply("brief.pkl"), &["sync"], &["discover"]];
        let running = commands.map(|command| world.home.command(command).spawn().expect("it starts"));
        std::thread::sleep(Duration::from_millis(dice.random_range(0..2_500)));
        agent.kill();
        for ran in running.map(finish) {
            assert!(
                matches!(ran.code, Some(0 | 1 | 3 | 4)) && !ran.shown().contains(PASSWORD),
                "{}",
                ran.shown()
            );
        }
        judge_the_log(&world);
    }

    // INV-12, INV-15: with the faults off, ordinary commands lead to what is declared, and then to nothing.
    world.cloud("a").script(&Script::default()).expect("written");
    world.restore_deadlines();
    let _agent = world.home.agent_with(&[], &OFTEN);
    let succeeds = |command: &[&str]| {
        let ran = world.home.run(command);
        eprintln!("{}", ran.shown());
        ran.code == Some(0)
    };
    let ours = || world.names("a").into_iter().filter(|name| !name.starts_with("stray")).collect::<Vec<_>>();
    let declared = declare(&world, &mut dice, "last");
    wait_for("an apply", || succeeds(&["apply", "net.pkl", "--mode", "reconcile", "--yes", "--force"]));
    wait_for("what is declared", || {
        ours() == declared && declared.iter().all(|name| world.value("a", name, "value") == "last")
    });
    wait_for("the inventory to be true", || inventory_is_true(&world));
    wait_for("a destroy", || succeeds(&["destroy", "net.pkl", "--yes"]));
    wait_for("the inventory to be true again", || inventory_is_true(&world));
    assert!(ours().is_empty(), "{:?}", ours());
    judge_the_log(&world);
    let log = std::fs::read_to_string(world.home.path().join("agent.log")).expect("there");
    assert!(!log.contains(PASSWORD) && !log.contains("panicked"), "{log}");
}
