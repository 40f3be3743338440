//! `--parallelism` bounds the calls that reach a plugin's process.

use crate::planning::reach::{World, resource};
use formwork_plugin_fake_cloud::{Event, Pause, Rule, Script};

/// The most calls that the cloud had at once while a command ran.
fn most_at_once(world: &World, line: &str) -> usize {
    let mut cloud = world.cloud("a");
    let before = cloud.look().expect("it can be read").1.len();
    world.home.run(&line.split(' ').collect::<Vec<_>>()).ok();
    let (_, log) = cloud.look().expect("it can be read");
    let mut open = std::collections::BTreeSet::new();
    let mut most = 0;
    for entry in &log[before..] {
        match entry.event {
            Event::Received { .. } => _ = open.insert(entry.call),
            Event::Answered { .. } => _ = open.remove(&entry.call),
            _ => {}
        }
        most = most.max(open.len());
    }
    most
}

#[test]
fn the_flag_bounds_reads_and_writes_with_and_without_a_server() {
    let world = World::new();
    let write = |value: &str| {
        let resources = ["a", "b", "c", "d"].map(|name| resource(name, &format!("value = \"{value}\"")));
        world.write("net.pkl", "net", &world.target("a", "token-1"), &resources.join("\n"));
    };
    let slow = Rule { id: "slow".to_owned(), before: Pause::For(30), ..Rule::any() };
    world.cloud("a").script(&Script { rules: vec![slow], ..Script::default() }).expect("written");

    write("one");
    assert!((1..=2).contains(&most_at_once(&world, "apply net.pkl --yes --parallelism 2")));
    let _agent = world.home.agent();
    write("two");
    for line in ["plan net.pkl --plan-out net.plan", "apply --plan net.plan --yes", "destroy net.pkl --yes"] {
        assert_eq!(most_at_once(&world, &format!("{line} --parallelism 1")), 1, "{line}");
    }
    assert!(world.names("a").is_empty());
}
