//! The effects of formae beyond their own declarations, with a provider that stores its objects in a directory: changed
//! targets, secrets in the configuration of a target, and resumed operations.

use crate::common::{Home, Ran, finish, wait_for};
use crate::plugins::processes::{LONG_DEADLINE_MILLIS, repository, script_with_deadline, write_program};
use crate::plugins::real::install;
use formwork_core_model::NativeId;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Cloud, Event, Pause, RESOURCE, Rule, Script, TIMEOUT_MILLIS};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;

const PROJECT: &str = r#"amends "pkl:Project"

dependencies {
  ["formae"] { uri = "package://formwork.dev/pkl/formae@0.89.0" }
}
"#;

/// Where the cloud is, and what it must be shown, which may change in place.
const TARGET: &str = r#"module target

import "@formae/formae.pkl"

class Config {
  hidden fixed type: String = "FAKE"

  @formae.ConfigFieldHint { createOnly = true }
  hidden directory: String | formae.Resolvable

  @formae.ConfigFieldHint { createOnly = false }
  hidden token: String | formae.SecretValue | formae.Resolvable

  fixed Type: String = type
  fixed Directory: String | formae.Resolvable = directory
  fixed Token: String | formae.SecretValue | formae.Resolvable = token
}

/// What stays where it is, and what it is in.
@formae.ResourceHint { type = "FAKE::Test::Named"; identifier = "name" }
class Linked extends formae.Resource {
  fixed hidden type: String = "FAKE::Test::Named"

  @formae.FieldHint { createOnly = true; required = true }
  name: String

  @formae.FieldHint { createOnly = true }
  zone: (String | formae.Resolvable)?
}
"#;

/// A home with the plugin, a project, and two clouds.
pub(crate) struct World {
    pub(crate) home: Home,
}

impl World {
    /// A world whose provider has time for its calls on a busy machine.
    pub(crate) fn new() -> Self {
        let mut home = Home::new();
        home.set("TMPDIR", home.path().display().to_string());
        home.set("FORMWORK_LOG", "warn");
        install(&home, "fake-cloud");
        for cloud in ["a", "b"] {
            fs::create_dir(home.path().join(cloud)).expect("made");
        }
        home.write("PklProject", PROJECT);
        home.write("target.pkl", TARGET);
        let generic = repository("testing/fake-cloud/schema/pkl/generic.pkl");
        home.write("generic.pkl", fs::read_to_string(generic).expect("it is there"));
        home.run(&["pkl", "project", "resolve"]).ok();
        Self { home }
    }

    /// Gives short deadlines to the calls of the operations that are planned from now on.
    pub(crate) fn shorten_deadlines(&self) {
        self.set_deadline(TIMEOUT_MILLIS);
    }

    /// Undoes [`Self::shorten_deadlines`]. An operation that has begun keeps the deadlines of its plan.
    pub(crate) fn restore_deadlines(&self) {
        self.set_deadline(LONG_DEADLINE_MILLIS);
    }

    fn set_deadline(&self, millis: u64) {
        let program = self.home.data().join("plugins/fake-cloud/v0.1.0/fake-cloud");
        write_program(&program, &script_with_deadline("fake_cloud", millis));
    }

    pub(crate) fn directory(&self, cloud: &str) -> PathBuf {
        self.home.path().join(cloud)
    }

    pub(crate) fn cloud(&self, cloud: &str) -> Cloud {
        Cloud::open(&self.directory(cloud)).expect("it can be opened")
    }

    /// The names of what a cloud has.
    pub(crate) fn names(&self, cloud: &str) -> Vec<String> {
        let mut cloud = self.cloud(cloud);
        let (state, _) = cloud.look().expect("it can be read");
        let name = |object: &formwork_plugin_fake_cloud::Object| {
            object.properties["name"].as_str().expect("a name").to_owned()
        };
        let mut names: Vec<String> = state.objects.values().map(name).collect();
        names.sort();
        names
    }

    /// The id of what is called so.
    pub(crate) fn id(&self, cloud: &str, name: &str) -> NativeId {
        let mut cloud = self.cloud(cloud);
        let (state, _) = cloud.look().expect("it can be read");
        let named = state.objects.iter().find(|(_, object)| object.properties["name"] == json!(name));
        named.map(|(id, _)| id.clone()).expect("it is there")
    }

    /// A property of what is called so.
    pub(crate) fn value(&self, cloud: &str, name: &str, property: &str) -> Value {
        let mut cloud = self.cloud(cloud);
        let (state, _) = cloud.look().expect("it can be read");
        let named = state.objects.values().find(|object| object.properties["name"] == json!(name));
        named.and_then(|object| object.properties.get(property).cloned()).unwrap_or_default()
    }

    /// The effects in a cloud: created, updated and deleted objects, by their name or id.
    pub(crate) fn effects(&self, cloud: &str) -> Vec<String> {
        let mut cloud = self.cloud(cloud);
        let (_, lines) = cloud.look().expect("it can be read");
        let told = lines.iter().filter_map(|line| match &line.event {
            Event::Created { properties, .. } => Some(format!("create {}", properties["name"].as_str()?)),
            Event::Updated { properties, .. } => Some(format!("update {}", properties["name"].as_str()?)),
            Event::Deleted { native_id, .. } => Some(format!("delete {native_id}")),
            _ => None,
        });
        told.collect()
    }

    /// A forma of one stack with its own target, or one that is elsewhere.
    pub(crate) fn write(&self, file: &str, stack: &str, target: &str, resources: &str) {
        let forma = format!(
            "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\nimport \"generic.pkl\"\nimport \"target.pkl\" as cloud\n\n\
             forma {{\n  new formae.Stack {{ label = \"{stack}\" }}\n{target}\n{resources}}}\n"
        );
        self.home.write(file, forma);
    }

    pub(crate) fn target(&self, cloud: &str, token: &str) -> String {
        let directory = self.directory(cloud).display().to_string();
        format!(
            "  new formae.Target {{\n    label = \"here\"\n    config = new cloud.Config {{\n      \
             directory = \"{directory}\"\n      token = \"{token}\"\n    }}\n  }}"
        )
    }

    pub(crate) fn apply(&self, file: &str, more: &[&str]) -> Ran {
        let arguments = ["apply", file, "--mode", "reconcile", "--yes"];
        self.home.run(&[arguments.as_slice(), more].concat())
    }
}

/// The target that another forma declares.
pub(crate) const ELSEWHERE: &str = "  new formae.TargetResolvable { label = \"here\" }";

pub(crate) fn resource(label: &str, more: &str) -> String {
    format!("  new generic.Resource {{ label = \"{label}\"; name = \"{label}\"; {more} }}\n")
}

pub(crate) fn reference(kind: &str, label: &str, stack: &str, property: &str) -> String {
    format!(
        "new formae.Resolvable {{ label = \"{label}\"; type = \"{kind}\"; stack = \"{stack}\"; \
         property = \"{property}\" }}"
    )
}

/// The name of the resource `one` of the stack `net`.
pub(crate) fn one() -> String {
    reference(RESOURCE, "one", "net", "name")
}

/// Declares a resource that is replaced whenever the source of its zone is.
fn linked(label: &str, zone: &str) -> String {
    format!("  new cloud.Linked {{ label = \"{label}\"; name = \"{label}\"; zone = {zone} }}\n")
}

/// The portability check covers the target's resources in every stack.
#[test]
fn a_target_becomes_another_one_if_all_that_lives_there_is_portable() {
    let world = World::new();
    let resources = resource("one", "") + &resource("two", &format!("value = {}", one()));
    world.write("net.pkl", "net", &world.target("a", "token-1"), &resources);
    world.write("app.pkl", "app", ELSEWHERE, &resource("three", "password = \"canary-password\""));
    world.apply("net.pkl", &[]).ok();
    world.apply("app.pkl", &[]).ok();
    assert_eq!(world.names("a"), ["one", "three", "two"]);

    world.write("net.pkl", "net", &world.target("a", "token-2"), &resources);
    let ran = world.apply("net.pkl", &[]).ok();
    assert!(ran.stderr.contains("1 to update"), "the token changes in place: {}", ran.stderr);
    assert_eq!(world.effects("a").len(), 3);

    world.write("net.pkl", "net", &world.target("b", "token-2"), &resources);
    let refused = world.apply("net.pkl", &[]).exits(1);
    let listed = refused.stderr.contains("replace `app/FAKE::Test::Resource/three`");
    assert!(listed && refused.stderr.contains("--on-dependents cascade"), "{}", refused.stderr);
    assert_eq!(world.effects("a").len(), 3);

    let moved = world.apply("net.pkl", &["--on-dependents", "cascade"]).ok();
    assert!(moved.stderr.contains("4 to replace"), "{}", moved.stderr);
    assert_eq!((world.names("a"), world.names("b").join(" ")), (vec![], "one three two".to_owned()));
    assert_eq!(world.value("b", "three", "password"), json!("canary-password"), "kept sealed, sent again");
    assert_eq!(world.value("b", "two", "value"), json!("one"));
    for file in ["net.pkl", "app.pkl"] {
        let again = world.apply(file, &[]).ok();
        assert!(!again.stderr.contains("to replace"), "{}", again.stderr);
    }
    assert_eq!(world.effects("b").len(), 3, "nothing is left to be done");

    world.write("app.pkl", "app", ELSEWHERE, &(resource("three", "") + &linked("kid", &one())));
    world.apply("app.pkl", &[]).ok();
    world.write("net.pkl", "net", &world.target("a", "token-2"), &resources);
    let refused = world.apply("net.pkl", &["--on-dependents", "cascade"]).exits(1);
    let shown = refused.stderr.replace(&world.home.path().display().to_string(), "~");
    insta::assert_snapshot!("not_portable", shown);
    assert_eq!(world.names("b"), ["kid", "one", "three", "two"]);
}

/// A secret that only its provider holds is asked for each time that a target is reached with it.
#[test]
fn a_target_is_reached_with_the_secret_of_another_resource() {
    let world = World::new();
    install(&world.home, "local");
    let root = world.directory("root");
    fs::create_dir(&root).expect("made");
    for (from, to) in [("random", "random"), ("target", "disk")] {
        let module = repository(&format!("plugins/local/schema/pkl/{from}.pkl"));
        world.home.write(&format!("{to}.pkl"), fs::read_to_string(module).expect("it is there"));
    }
    let forma = |length: u32, names: &[&str]| {
        let root = root.display();
        let resources: String = names
            .iter()
            .map(|name| resource(name, "target = new formae.TargetResolvable { label = \"here\" }"))
            .collect();
        let text = format!(
            "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\nimport \"generic.pkl\"\n\
             import \"random.pkl\"\nimport \"disk.pkl\"\nimport \"target.pkl\" as cloud\n\n\
             local drawn = new random.Password {{\n  label = \"token\"\n  length = {length}\n  \
             target = new formae.TargetResolvable {{ label = \"disk\" }}\n}}\n\nforma {{\n  \
             new formae.Stack {{ label = \"net\" }}\n  \
             new formae.Target {{ label = \"disk\"; config = new disk.Config {{ root = \"{root}\" }} }}\n  \
             new formae.Target {{\n    label = \"here\"\n    config = new cloud.Config {{\n      \
             directory = \"{}\"\n      token = drawn.res.secretValue\n    }}\n  }}\n  drawn\n{resources}}}\n",
            world.directory("a").display()
        );
        world.home.write("net.pkl", text);
    };
    forma(20, &["one"]);
    let mut told = String::new();
    let mut ran = |more: &[&str]| {
        let ran = world.apply("net.pkl", more).ok();
        told.push_str(&(ran.stdout.clone() + &ran.stderr));
        ran
    };
    ran(&[]);
    assert_eq!(world.names("a"), ["one"]);
    let again = ran(&[]);
    assert!(again.stderr.contains("unchanged") && !again.stderr.contains("to update"), "{}", again.stderr);
    forma(20, &["one", "two"]);
    ran(&[]);
    let first = kept(&root);

    // Another secret is another configuration, in place; what is told to the cloud is that one.
    forma(24, &["one", "two", "three"]);
    let changed = ran(&["--output-consumer", "machine"]);
    assert_eq!(world.names("a"), ["one", "three", "two"], "{}", changed.stderr);
    assert_eq!(world.effects("a").len(), 3);
    let second = kept(&root);
    assert!(first.len() == 20 && second.len() == 24, "{first} {second}");
    let again = ran(&[]);
    assert!(!again.stderr.contains("to update"), "{}", again.stderr);

    told.push_str(&world.home.run(&["inventory", "targets", "--output-consumer", "machine"]).stdout);
    told.push_str(&world.home.run(&["inventory", "resources", "--output-consumer", "machine"]).stdout);
    // The target does not outlive what it is made of; the other one stays.
    told.push_str(&world.home.run(&["destroy", "net.pkl", "--yes"]).ok().stderr);
    assert_eq!(world.names("a"), Vec::<String>::new());
    let left = world.home.json(&["inventory", "targets", "--output-consumer", "machine"]);
    assert_eq!((left.as_array().map(Vec::len), &left[0]["Label"]), (Some(1), &json!("disk")));
    for secret in [first, second] {
        assert!(!told.contains(&secret), "{told}");
        crate::formae::assert_not_in(&world.home.data(), &secret);
    }
}

/// The one password that is kept below a root.
fn kept(root: &std::path::Path) -> String {
    let mut found = Vec::new();
    for file in crate::formae::walk(root) {
        let text = fs::read_to_string(&file).unwrap_or_default();
        if let Ok(kept) = serde_json::from_str::<Value>(&text) {
            found.extend(passwords(&kept));
        }
    }
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

fn passwords(kept: &Value) -> Vec<String> {
    match kept {
        Value::Object(members) => members
            .iter()
            .flat_map(|(name, value)| match value {
                Value::String(text) if name == "value" => vec![text.clone()],
                value => passwords(value),
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// An operation that is resumed after a crash keeps its kind: an interrupted destroy continues to destroy.
#[test]
fn what_was_cut_off_goes_on_as_what_it_was() {
    let world = World::new();
    let all = resource("one", "value = \"x\"") + &resource("two", &format!("value = {}", one()));
    world.write("main.pkl", "net", &world.target("a", "first"), &all);
    world.apply("main.pkl", &[]).ok();
    let hang = Rule {
        id: "hang".to_owned(),
        operation: Some(Operation::Delete),
        label: Some("two".to_owned()),
        times: 1,
        before: Pause::Hang,
        ..Rule::default()
    };
    world.cloud("a").script(&Script { rules: vec![hang], ..Script::default() }).expect("written");
    let agent = world.home.agent();
    let destroy = world.home.command(&["destroy", "main.pkl", "--yes"]).spawn().expect("it starts");
    wait_for("the call to hang", || world.cloud("a").look().is_ok_and(|(state, _)| state.used("hang") > 0));
    agent.kill();
    world.cloud("a").script(&Script::default()).expect("written");
    let _agent = world.home.agent();
    finish(destroy);
    wait_for("the destroy to end", || world.names("a").is_empty());
    wait_for("the ledger to say so", || {
        world.home.json(&["inventory", "resources", "--output-consumer", "machine"]) == json!([])
    });
    assert!(
        !world.effects("a").iter().any(|effect| effect.starts_with("update")),
        "{:?}",
        world.effects("a")
    );
}
