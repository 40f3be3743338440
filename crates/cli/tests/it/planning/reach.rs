//! The effects of formae beyond their own declarations, with a provider that stores its objects in a directory: changed
//! targets, dependents of replaced resources, adoption of discovered ones, and the order of replacements.

use crate::common::{Home, Ran, finish, wait_for};
use crate::plugins::processes::{repository, script, write_program};
use crate::plugins::real::install;
use formwork_core_model::NativeId;
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{CHILD, Cloud, Event, NAMED, Pause, RESOURCE, Rule, Script};
use serde_json::{Map, Value, json};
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

/// What may be made of a text.
@formae.ResourceHint { type = "FAKE::Test::Resource"; identifier = "id"; portable = true }
class Texted extends formae.Resource {
  fixed hidden type: String = "FAKE::Test::Resource"

  @formae.FieldHint { createOnly = true; required = true }
  name: String

  @formae.FieldHint
  value: (String | formae.Embedded)?
}
"#;

/// A home with the plugin, a project, and two clouds.
pub(crate) struct World {
    pub(crate) home: Home,
}

impl World {
    /// A world whose provider has time for its calls on a busy machine.
    pub(crate) fn new() -> Self {
        let world = Self::with_short_deadlines();
        let patient = script("fake_cloud").replace("exec ", "export FAKE_CLOUD_TIMEOUT_MILLIS=30000; exec ");
        write_program(&world.home.data().join("plugins/fake-cloud/v0.1.0/fake-cloud"), &patient);
        world
    }

    /// A world for tests that cut a call off, after which Formwork waits for that call's deadline.
    pub(crate) fn with_short_deadlines() -> Self {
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
pub(crate) fn linked(label: &str, zone: &str) -> String {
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

#[test]
fn what_is_not_declared_any_more_does_not_keep_a_target() {
    let world = World::new();
    let named = "  new generic.Named { label = \"fixed\"; name = \"fixed\" }\n";
    world.write("net.pkl", "net", &world.target("a", "t"), &(resource("one", "") + named));
    world.apply("net.pkl", &[]).ok();
    world.write("net.pkl", "net", &world.target("b", "t"), &(resource("one", "") + named));
    let refused = world.apply("net.pkl", &[]).exits(1);
    assert!(refused.stderr.contains("`net/FAKE::Test::Named/fixed` is not portable"), "{}", refused.stderr);
    world.write("net.pkl", "net", &world.target("b", "t"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    assert_eq!((world.names("a"), world.names("b")), (vec![], vec!["one".to_owned()]));

    // In a patch the others stay declared as they are, and follow.
    world.write("net.pkl", "net", &world.target("b", "t"), &(resource("one", "") + &resource("two", "")));
    world.apply("net.pkl", &[]).ok();
    world.write("net.pkl", "net", &world.target("a", "t"), &resource("one", ""));
    world.home.run(&["apply", "net.pkl", "--mode", "patch", "--yes"]).ok();
    assert_eq!((world.names("a").join(" "), world.names("b")), ("one two".to_owned(), vec![]));
}

/// Replacement cascades transitively, but into other stacks only if the user asks for it.
#[test]
fn what_depends_on_what_is_replaced_follows_beyond_the_named_stacks_only_if_asked_for() {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "t"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    world.write("app.pkl", "app", ELSEWHERE, &linked("kid", &one()));
    world.apply("app.pkl", &[]).ok();
    world.write("end.pkl", "end", ELSEWHERE, &linked("grandkid", &reference(NAMED, "kid", "app", "zone")));
    world.apply("end.pkl", &[]).ok();
    let before = world.effects("a");

    let renamed = "  new generic.Resource { label = \"one\"; name = \"other\" }\n";
    world.write("net.pkl", "net", &world.target("a", "t"), renamed);
    let planned = world.home.run(&["apply", "net.pkl", "--mode", "reconcile", "--simulate"]).ok();
    assert!(planned.stderr.contains("replace `end/FAKE::Test::Named/grandkid`"), "{}", planned.stderr);
    let refused = world.apply("net.pkl", &[]).exits(1);
    for part in ["replace `app/FAKE::Test::Named/kid`", "replace `end/FAKE::Test::Named/grandkid`"] {
        assert!(refused.stderr.contains(part), "{part}\n{}", refused.stderr);
    }
    assert_eq!(world.effects("a"), before, "nothing was done");

    world.apply("net.pkl", &["--on-dependents", "cascade"]).ok();
    assert_eq!(world.names("a"), ["grandkid", "kid", "other"]);
    assert_eq!(world.value("a", "grandkid", "zone"), json!("other"));
    for file in ["app.pkl", "end.pkl"] {
        let again = world.apply(file, &[]).ok();
        assert!(again.stderr.contains("1 unchanged"), "{}", again.stderr);
    }

    // A deletion without a replacement cascades to them.
    world.write("net.pkl", "net", &world.target("a", "t"), &resource("new", ""));
    let refused = world.apply("net.pkl", &[]).exits(1);
    assert!(refused.stderr.contains("delete `app/FAKE::Test::Named/kid`"), "{}", refused.stderr);
    world.apply("net.pkl", &["--on-dependents", "cascade"]).ok();
    assert_eq!(world.names("a"), ["new"]);
}

/// A stack with a reference in a text, and the forma of another that replaces what it refers to.
fn embedding(reference: &str) -> World {
    let world = World::new();
    world.write("net.pkl", "net", &world.target("a", "t"), &resource("one", ""));
    world.apply("net.pkl", &[]).ok();
    let text = format!("formae.embed(\"of \\({reference})\")");
    let two = format!("  new cloud.Texted {{ label = \"two\"; name = \"two\"; value = {text} }}\n");
    world.write("app.pkl", "app", ELSEWHERE, &two);
    world.apply("app.pkl", &[]).ok();
    assert_eq!(world.value("a", "two", "value"), json!("of one"));
    let renamed = "  new generic.Resource { label = \"one\"; name = \"other\" }\n";
    world.write("net.pkl", "net", &world.target("a", "t"), renamed);
    world
}

#[test]
fn a_reference_in_a_text_follows() {
    let world = embedding(&one());
    world.apply("net.pkl", &["--on-dependents", "cascade"]).ok();
    assert_eq!(world.value("a", "two", "value"), json!("of other"));
}

#[test]
fn what_is_made_of_a_secret_text_does_not_follow_by_itself() {
    let world = embedding(&format!("{}.opaque", one()));
    let refused = world.apply("net.pkl", &["--on-dependents", "cascade"]).exits(1);
    let told = refused.stderr.contains("dependent-not-declared") && refused.stderr.contains("`two`");
    assert!(told, "{}", refused.stderr);
    assert_eq!(world.names("a"), ["one", "two"]);
}

/// Importing a discovered resource matches its target as well as its label.
#[test]
fn what_was_found_is_adopted_by_declaring_it_where_it_is() {
    let world = World::new();
    let put = |cloud: &str, name: &str| {
        let properties: Map<String, Value> =
            [("name".to_owned(), json!(name)), ("value".to_owned(), json!("theirs"))].into_iter().collect();
        world.cloud(cloud).insert(RESOURCE, properties).expect("put there")
    };
    let found = put("a", "theirs");
    put("b", "another");
    let elsewhere = put("b", "theirs");
    let there = world.target("b", "t").replace("\"here\"", "\"there\"");
    let targets = world.target("a", "t") + "\n" + &there;
    let at = |target: &str| format!("target = new formae.TargetResolvable {{ label = \"{target}\" }}");
    world.write("net.pkl", "net", &targets, &resource("one", &at("here")));
    world.apply("net.pkl", &[]).ok();

    let discover = || world.home.json(&["discover", "--output-consumer", "machine"]);
    let seen = discover();
    let all = seen["found"].as_array().expect("a list");
    let ids: Vec<&str> = all.iter().filter_map(|object| object["NativeID"].as_str()).collect();
    assert!(ids.contains(&found.as_str()) && ids.contains(&elsewhere.as_str()), "{seen:#}");

    let declared = |label: &str, name: &str, value: &str, target: &str| {
        format!(
            "  new generic.Resource {{ label = \"{label}\"; name = \"{name}\"; value = \"{value}\"; {} }}\n",
            at(target)
        )
    };
    let label = all[0]["Label"].as_str().expect("a label");
    let ours = resource("one", &at("here")) + &declared(label, "theirs", "ours", "here");
    world.write("net.pkl", "net", &targets, &ours);
    let planned =
        world.home.run(&["apply", "net.pkl", "--mode", "patch", "--update-adopted", "--simulate"]).ok();
    assert!(planned.stderr.contains("1 to adopt"), "{}", planned.stderr);
    world.home.run(&["apply", "net.pkl", "--mode", "patch", "--update-adopted", "--yes"]).ok();
    let effects = world.effects("a");
    assert_eq!(effects.iter().filter(|effect| effect.starts_with("create")).count(), 2, "{effects:?}");
    assert_eq!(world.value("a", "theirs", "value"), json!("ours"));
    assert_eq!(world.value("b", "theirs", "value"), json!("theirs"), "what is elsewhere is another one");
    let seen = discover();
    assert!(!seen.to_string().contains("\"here\""), "{seen:#}");

    // Under its id, in another stack; what differs for good is not replaced.
    let elsewhere_target = "  new formae.TargetResolvable { label = \"there\" }";
    let id = elsewhere.as_str();
    world.write("app.pkl", "app", elsewhere_target, &declared(id, "mine", "theirs", "there"));
    let refused = world.apply("app.pkl", &[]).exits(1);
    let told = refused.stderr.contains("cannot adopt") && refused.stderr.contains("`name`");
    assert!(told, "{}", refused.stderr);
    world.write("app.pkl", "app", elsewhere_target, &declared(id, "theirs", "theirs", "there"));
    world.apply("app.pkl", &[]).ok();
    assert_eq!(world.effects("b").len(), 2, "it is as declared, so nothing is called");
    world.home.run(&["destroy", "app.pkl", "--yes"]).ok();
    assert_eq!(world.names("b"), ["another"]);
}

#[test]
fn a_new_object_comes_first_where_that_is_asked_for_and_possible() {
    let world = World::new();
    let put = |kind: &str, properties: Value| {
        let Value::Object(properties) = properties else { panic!("an object") };
        world.cloud("a").insert(kind, properties).expect("put there")
    };
    let top = put(RESOURCE, json!({ "name": "top" }));
    let kid = put(CHILD, json!({ "name": "kid", "parentId": top }));
    let all = |name: &str, zone: &str| {
        let order = "replaceOrder = \"createFirst\"";
        format!(
            "  new generic.GrandChild {{ label = \"one\"; name = \"{name}\"; childId = \"{kid}\"; {order} }}\n  \
             new generic.Named {{ label = \"two\"; name = \"two\"; zone = \"{zone}\"; {order} }}\n"
        )
    };
    world.write("net.pkl", "net", &world.target("a", "t"), &all("one", "x"));
    world.apply("net.pkl", &[]).ok();
    let before = world.effects("a").len();
    world.write("net.pkl", "net", &world.target("a", "t"), &all("uno", "x"));
    world.apply("net.pkl", &[]).ok();
    let effects = world.effects("a").split_off(before);
    assert!(effects[0] == "create uno" && effects[1].starts_with("delete grand"), "{effects:?}");

    // Its name is its id, so a second one of the name can't be: it is the other way round, and said.
    world.write("net.pkl", "net", &world.target("a", "t"), &all("uno", "y"));
    let ran = world.apply("net.pkl", &[]).ok();
    assert!(ran.stderr.contains("1 to replace") && ran.stderr.contains("exists already"), "{}", ran.stderr);
    let effects = world.effects("a").split_off(before + 2);
    assert_eq!(effects, ["delete two", "create two"]);
    assert_eq!(world.value("a", "two", "zone"), json!("y"));
    let again = world.apply("net.pkl", &[]).ok();
    assert!(again.stderr.contains("unchanged") && !again.stderr.contains("to replace"), "{}", again.stderr);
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
    let world = World::with_short_deadlines();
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
