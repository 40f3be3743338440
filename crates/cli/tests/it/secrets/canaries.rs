//! Canaries of formae: secrets of every kind through every command and every failure of their provider, on each store, and
//! nowhere to be found afterwards but in the calls to the provider (INV-9).

use crate::common::{Home, Ran, canary, text};
use crate::planning::reach::World;
use formwork_core_model::OperationErrorCode as Code;
use formwork_plugin_fake_cloud::{CHILD, Outcome, Pause, RESOURCE, Rule, Script, Told};
use formwork_rig::TestPostgres;
use serde_json::json;
use std::fs;
use std::time::{Duration, Instant};

const VALUE: &str = "Qa1VaLuEcAnArYt7mBx2Kd9F";
const ONCE: &str = "Ws2OnCeCaNaRyh4nLp8Zr3G";
const PLAIN: &str = "Ed3PlAiNcAnArYj6vTq1Yc5H";
const HELD: &str = "Rf4HeLdCaNaRyk8wSu6Xb2J";
const TOKEN: &str = "Tg5ToKeNcAnArYu3xRi4Wn7K";
const INNER: &str = "Yh6InNeRcAnArYo5zEm9Vs1L";
const CHANGED: &str = "Uj7ChAnGeDcAnArYp2Lk5Bt";
const CANARIES: [&str; 7] = [VALUE, ONCE, PLAIN, HELD, TOKEN, INNER, CHANGED];

/// A provider's schema module that declares a holder of a secret.
const VAULT: &str = r#"module vault

import "@formae/formae.pkl"

@formae.ResourceHint { type = "FAKE::Test::Service"; identifier = "id" }
class Vault extends formae.Secret {
  fixed hidden type: String = "FAKE::Test::Service"
  hidden valueProperty = "secret"

  hidden res: formae.ScalarSecretResolvable = let (self = this) new {
    label = self.label
    type = "FAKE::Test::Service"
    valueProperty = "secret"
  }

  @formae.FieldHint { createOnly = true; required = true }
  name: String

  @formae.FieldHint
  secret: String | formae.SecretValue

  @formae.FieldHint
  text: (String | formae.Resolvable)?
}
"#;

/// A forma with secrets of every kind; `changed` is what two of them are.
fn forma(directory: &str, changed: &str, more: &str) -> String {
    format!(
        r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "generic.pkl"
import "target.pkl" as cloud
import "vault.pkl" as vaults

local vault = new vaults.Vault {{
  label = "vault"
  name = "vault"
  secret = formae.value("{INNER}").opaque
}}

forma {{
  new formae.Stack {{ label = "net" }}
  new formae.Target {{
    label = "here"
    config = new cloud.Config {{ directory = "{directory}"; token = formae.value("{TOKEN}").opaque }}
  }}
  vault
  new generic.Resource {{ label = "value"; name = "value"; password = formae.value("{changed}").opaque }}
  new generic.Resource {{ label = "once"; name = "once"; password = formae.value("{ONCE}").opaque.setOnce }}
  new generic.Resource {{ label = "plain"; name = "plain"; password = "{PLAIN}" }}
  new generic.Service {{
    label = "held"
    name = "held"
    password = "{changed}"
    secret = formae.value("{HELD}").opaque
    text = vault.res.secretValue
    uses = new formae.Resolvable {{ label = "plain"; type = "{RESOURCE}"; property = "id" }}
  }}
{more}}}
"#
    )
}

struct Watched {
    world: World,
    hits: Vec<String>,
}

impl Watched {
    fn new(database: Option<String>) -> Self {
        let mut world = World::new();
        world.home.set("FORMWORK_LOG", "trace");
        if let Some(url) = database {
            world.home.set("FORMWORK_DATABASE_URL", url);
        }
        world.home.write("vault.pkl", VAULT);
        Self { world, hits: Vec::new() }
    }

    fn home(&self) -> &Home {
        &self.world.home
    }

    fn write(&self, file: &str, changed: &str, more: &str) {
        let directory = self.world.directory("a").display().to_string();
        self.home().write(file, forma(&directory, changed, more));
    }

    /// Says which calls go how from now on.
    fn script(&self, rules: Vec<Rule>) {
        let script = Script { rules, ..Script::default() };
        self.world.cloud("a").script(&script).expect("it can be written");
    }

    /// Runs a command and searches what it wrote.
    fn run(&mut self, arguments: &[&str]) -> Ran {
        let ran = self.home().run(arguments);
        for (stream, text) in [("stdout", &ran.stdout), ("stderr", &ran.stderr)] {
            let hit = |canary| format!("{canary} in {stream} of {}", arguments.join(" "));
            self.hits.extend(canary::found(&CANARIES, text.as_bytes()).into_iter().map(hit));
        }
        ran
    }

    fn apply(&mut self, more: &[&str]) -> Ran {
        self.run(&[&["apply", "main.pkl", "--mode", "reconcile", "--yes"], more].concat())
    }

    /// All that can be looked at.
    fn look(&mut self) {
        for of in ["resources", "stacks", "targets", "policies"] {
            self.run(&["inventory", of]).ok();
            self.run(&["inventory", of, "--output-consumer", "machine"]).ok();
        }
        self.run(&["inventory", "resources", "--query", "label:held"]).ok();
        self.run(&["discover"]);
        self.run(&["graph", "main.pkl"]);
        self.run(&["graph", "main.pkl", "--output", "json"]);
        for more in [
            &[][..],
            &["--output-consumer", "machine"],
            &["--output-consumer", "machine", "--output-schema", "yaml"],
        ] {
            self.run(&[&["eval", "main.pkl"][..], more].concat());
            self.run(&[&["apply", "main.pkl", "--mode", "reconcile", "--simulate"][..], more].concat());
            self.run(&[&["destroy", "main.pkl", "--simulate"][..], more].concat());
            self.run(&[&["command", "list"][..], more].concat()).ok();
            self.run(&[&["command", "status"][..], more].concat());
        }
        let list = self.run(&["command", "list", "--output-consumer", "machine"]).ok().json();
        for command in list["Commands"].as_array().expect("commands") {
            let id = text(command, "CommandId");
            self.run(&["command", "status", id, "--watch", "--output-consumer", "machine"]);
            self.run(&["get-operation", id]).ok();
            self.run(&["watch-operation", id, "--progress", "json"]);
        }
    }
}

/// The ways in which a provider can fail a call, each echoing the secrets that it was sent.
fn troubles() -> Vec<(&'static str, Rule)> {
    let told = |code| Told { code, message: "refused: {password} {secret} {text} {value}".to_owned() };
    let rule = |id: &str, label: &str, outcome| Rule {
        id: id.to_owned(),
        label: Some(label.to_owned()),
        times: 1,
        outcome,
        ..Rule::default()
    };
    let crash =
        |id: &str, label: &str, before, after| Rule { before, after, ..rule(id, label, Outcome::Usual) };
    vec![
        ("refuses", rule("1", "value", Outcome::Refuse(told(Code::InvalidRequest)))),
        ("refuses what has several", rule("2", "held", Outcome::Refuse(told(Code::AccessDenied)))),
        ("throttles", Rule { times: 3, ..rule("3", "plain", Outcome::Refuse(told(Code::Throttling))) }),
        ("makes half of it", rule("4", "once", Outcome::Half(told(Code::InternalFailure)))),
        ("dies before", crash("6", "vault", Pause::Crash, Pause::None)),
        ("dies after", crash("7", "value", Pause::None, Pause::Crash)),
        ("is slow", rule("8", "held", Outcome::Later { millis: 50 })),
    ]
}

fn through_errors_and_a_saved_plan(watched: &mut Watched) {
    watched.write("main.pkl", VALUE, "");
    // An error in a forma is shown with its source line.
    let lacking = format!("  new generic.Resource {{\n    label = \"w\"\n    password = \"{PLAIN}\"\n  }}\n");
    watched.write("wrong.pkl", VALUE, &lacking);
    let wrong = watched.run(&["apply", "wrong.pkl", "--mode", "reconcile", "--yes"]).exits(1);
    assert!(wrong.stderr.contains("wrong.pkl:"), "{}", wrong.stderr);
    let orphan = format!(
        "  new generic.Child {{\n    label = \"w\"\n    name = \"w\"\n    parentId = new formae.Resolvable {{ label = \"nobody\"; \
         type = \"{CHILD}\"; property = \"id\" }}\n  }}\n"
    );
    watched.write("orphan.pkl", VALUE, &orphan);
    watched.run(&["apply", "orphan.pkl", "--mode", "reconcile", "--yes"]).exits(1);

    watched.run(&["apply", "main.pkl", "--mode", "reconcile", "--plan-out", "the.plan"]).ok();
    watched.run(&["apply", "--plan", "the.plan", "--simulate"]).ok();
    let plan = fs::read(watched.home().path().join("the.plan")).expect("a plan");
    watched.hits.extend(
        canary::found(&CANARIES, &plan).into_iter().map(|canary| format!("{canary} in the plan's file")),
    );
    watched.run(&["apply", "--plan", "the.plan", "--yes"]).ok();
}

/// Needs short deadlines, since Formwork waits for that of a call in which the plugin died.
fn through_every_trouble(watched: &mut Watched) {
    for (what, rule) in troubles() {
        watched.script(vec![Rule { id: format!("destroy {what}"), ..rule.clone() }]);
        watched.run(&["destroy", "main.pkl", "--yes", "--progress", "plain"]);
        watched.script(vec![]);
        settled(watched, &["destroy", "main.pkl", "--yes"], what);
        watched.script(vec![Rule { id: format!("create {what}"), ..rule.clone() }]);
        watched.write("main.pkl", VALUE, "");
        watched.apply(&["--progress", "json"]);
        watched.script(vec![]);
        settled(watched, &["apply", "main.pkl", "--mode", "reconcile", "--yes"], what);
        watched.script(vec![Rule { id: format!("update {what}"), ..rule }]);
        watched.write("main.pkl", CHANGED, "");
        watched.apply(&["--on-failure", "rollback"]);
        watched.script(vec![]);
        settled(watched, &["apply", "main.pkl", "--mode", "reconcile", "--yes", "--force"], what);
    }
    watched.look();
    settled(watched, &["destroy", "main.pkl", "--yes"], "works");
    watched.look();
}

/// From whatever a failure left, ordinary commands lead to what is wanted.
fn settled(watched: &mut Watched, arguments: &[&str], what: &str) {
    let deadline = Instant::now() + Duration::from_secs(120);
    let mut failures = 0;
    loop {
        let last = watched.run(arguments);
        if last.code == Some(0) {
            return;
        }
        // An agent pauses before it restarts a plugin that keeps dying, and a command in that pause cannot succeed.
        let is_paused = last.stderr.contains("the plugin `fake-cloud` is not available");
        // On a busy machine, a sound call can miss its short deadline.
        let is_late = last.stderr.contains("did not respond in time");
        if (is_paused || is_late) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_secs(2));
            continue;
        }
        failures += 1;
        assert!(
            failures < 4,
            "after a provider that {what}, `{}` fails: {}",
            arguments.join(" "),
            last.stderr
        );
    }
}

fn with_agent(watched: &mut Watched, commands: fn(&mut Watched)) {
    let agent = watched.home().agent_with(&[], &[("FORMWORK_LOG", "trace")]);
    commands(watched);
    watched.run(&["agent", "stop"]).ok();
    agent.ended();
}

/// That the provider was told each of them, so that there was something to be found.
fn told_to_the_provider(watched: &Watched) {
    let log = fs::read(watched.world.directory("a").join("log.jsonl")).expect("a log");
    let missing: Vec<&&str> = CANARIES
        .iter()
        // A token is shown to the provider and not kept by it.
        .filter(|canary| **canary != TOKEN && canary::found(&[canary], &log).is_empty())
        .collect();
    assert!(missing.is_empty(), "{missing:?} was never told to the provider");
}

fn nothing_found(watched: &Watched, more: Vec<String>) {
    let mut hits = watched.hits.clone();
    hits.extend(canary::in_files(&CANARIES, &watched.home().data()));
    hits.extend(more);
    hits.sort();
    hits.dedup();
    assert_eq!(hits, Vec::<String>::new());
}

#[test]
fn no_secret_of_a_forma_is_found_in_any_output_log_or_file() {
    let mut watched = Watched::new(None);
    through_errors_and_a_saved_plan(&mut watched);
    watched.world.shorten_deadlines();
    through_every_trouble(&mut watched);
    told_to_the_provider(&watched);
    nothing_found(&watched, Vec::new());
}

#[test]
fn no_secret_of_a_forma_is_found_with_an_agent_on_postgresql() {
    let Some(server) = TestPostgres::shared() else { return };
    let url = server.fresh_url();
    let database = url.rsplit('/').next().and_then(|rest| rest.split('?').next()).expect("a name").to_owned();
    let mut watched = Watched::new(Some(url));
    with_agent(&mut watched, through_errors_and_a_saved_plan);
    watched.world.shorten_deadlines();
    with_agent(&mut watched, through_every_trouble);
    told_to_the_provider(&watched);
    let log = fs::read(watched.home().path().join("agent.log")).expect("the agent's log");
    let mut hits: Vec<String> = canary::found(&CANARIES, &log)
        .into_iter()
        .map(|canary| format!("{canary} in the agent's log"))
        .collect();
    let tables = server
        .ask(&database, "SELECT string_agg(quote_ident(table_schema) || '.' || quote_ident(table_name), chr(10)) FROM information_schema.tables WHERE table_schema NOT IN ('pg_catalog', 'information_schema')");
    assert!(tables.lines().count() > 5, "{tables}");
    for table in tables.lines() {
        let rows = server.ask(
            &database,
            &format!("SELECT COALESCE(string_agg(it::text, chr(10)), chr(32)) FROM {table} AS it"),
        );
        let hit = |canary| format!("{canary} in the table {table}");
        hits.extend(canary::found(&CANARIES, rows.as_bytes()).into_iter().map(hit));
    }
    nothing_found(&watched, hits);
}

/// A secret that is JSON, of a resource that is made in the same apply: a part of it, and a text around that.
#[test]
fn a_part_of_a_secret_is_told_alone_and_within_a_text() {
    let world = World::new();
    world.home.write("vault.pkl", VAULT);
    let write = |password: &str| {
        let secret = format!(r##"formae.value(#"{{"login": {{"password": "{password}"}}}}"#).opaque"##);
        let part = "vault.res.secretValue.json(\"login.password\")";
        let forma = format!(
            "extends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\nimport \"generic.pkl\"\n\
             import \"target.pkl\" as cloud\nimport \"vault.pkl\" as vaults\n\n\
             local vault = new vaults.Vault {{ label = \"vault\"; name = \"vault\"; secret = {secret} }}\n\n\
             forma {{\n  new formae.Stack {{ label = \"net\" }}\n{}\n  vault\n  \
             new generic.Service {{ label = \"part\"; name = \"part\"; text = {part} }}\n  \
             new generic.Service {{ label = \"within\"; name = \"within\"; text = formae.embed(\"u:\\({part})@h\") }}\n}}\n",
            world.target("a", "token-1"),
        );
        world.home.write("net.pkl", forma);
    };
    let mut told = String::new();
    for (password, updates) in [(INNER, 0), (HELD, 3)] {
        write(password);
        let ran = world.apply("net.pkl", &["--output-consumer", "machine"]).ok();
        told.push_str(&(ran.stdout + &ran.stderr));
        assert_eq!(world.value("a", "part", "text"), json!(password));
        assert_eq!(world.value("a", "within", "text"), json!(format!("u:{password}@h")));
        let changed = world.effects("a").iter().filter(|effect| effect.starts_with("update")).count();
        assert_eq!(changed, updates);
        let again = world.apply("net.pkl", &[]).ok();
        assert!(!again.stderr.contains("to update"), "{}", again.stderr);
    }
    told.push_str(&world.home.run(&["inventory", "resources", "--output-consumer", "machine"]).stdout);
    assert_eq!(canary::found(&CANARIES, told.as_bytes()), Vec::<&str>::new());
}
