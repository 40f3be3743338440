//! INV-12 for formae: the create of a type with no lookup and no token fails in every way, and a user who types only
//! what the errors suggest must reach the declared state, or an empty one.

use crate::judge::judge;
use crate::person::PATIENCE;
use crate::stage::{FILES, Stage};
use crate::violation::Violation;
use crate::world::{Ran, World};
use formwork_model::{NativeId, OperationErrorCode as Code};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Event, GRAND_CHILD, Outcome, Pause, RESOURCE, Rule, Script, Told};
use std::time::{Duration, Instant};

const PROJECT: &str = r#"amends "pkl:Project"
dependencies { ["formae"] { uri = "package://formwork.invalid/pkl/formae@0.89.0" } }
"#;

/// `user` refers to the id of `g`, which only the provider's answer or a read can give.
const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "target.pkl" as where
import "generic.pkl"
local function idOf(name: String, kind: String) = new formae.Resolvable { label = name; type = "FAKE::Test::\(kind)"; property = "id" }
forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "t"; config = new where.Config { directory = "CLOUD"; token = "let-me-in" } }
  new generic.Resource { label = "r"; name = "r" }
  new generic.Child { label = "c"; name = "c"; parentId = idOf("r", "Resource") }
  new generic.GrandChild { label = "g"; name = "g"; childId = idOf("c", "Child") }
  new generic.Resource { label = "user"; name = "user"; value = idOf("g", "GrandChild") }
}
"#;
const DECLARED: usize = 4;
const APPLY: [&str; 5] = ["apply", "main.pkl", "--mode", "reconcile", "--yes"];
const DESTROY: [&str; 4] = ["destroy", "--query", "stack:s", "--yes"];
/// The provider's message, which every error about the create must keep.
const MESSAGE: &str = "the provider's own words";
/// Stands in a case for the id of somebody else's object.
const FOREIGN: &str = "foreign";

/// One way in which the create goes wrong, and what the user wants afterwards.
#[derive(Clone, Debug)]
pub struct FormaCase {
    rule: Rule,
    first: First,
    /// Whether the user destroys the stack instead of applying it again.
    destroys: bool,
}

/// How the first apply must end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum First {
    Succeeds,
    Fails,
    Unknown,
}

impl FormaCase {
    /// Every error code without an effect and with a named object, and the other answers that a plugin may give.
    pub fn all() -> Vec<Self> {
        let told = |code| Told { code, message: MESSAGE.to_owned() };
        let once = |outcome| Rule { outcome, times: 1, ..Rule::default() };
        let mut rules = Vec::new();
        for code in Code::ALL.iter().copied() {
            let first = match code {
                Code::Throttling | Code::ServiceUnavailable | Code::NotStabilized => First::Succeeds,
                Code::InternalFailure => First::Unknown,
                _ => First::Fails,
            };
            rules.push((once(Outcome::Refuse(told(code))), first));
            if code != Code::AlreadyExists {
                rules.push((once(Outcome::Half(told(code))), First::Fails));
            }
        }
        rules.extend([
            (Rule { times: u32::MAX, ..once(Outcome::Refuse(told(Code::ServiceUnavailable))) }, First::Fails),
            (once(Outcome::Taken { native_id: FOREIGN.to_owned() }), First::Fails),
            (once(Outcome::WithoutId), First::Succeeds),
            (once(Outcome::WithoutProperties), First::Succeeds),
            (once(Outcome::Deny(told(Code::InternalFailure))), First::Unknown),
            (Rule { after: Pause::Crash, ..once(Outcome::Usual) }, First::Unknown),
        ]);
        let cases = rules.into_iter().flat_map(|(rule, first)| {
            let ways: &[bool] = if first == First::Unknown { &[false, true] } else { &[false] };
            ways.iter().map(move |destroys| Self { rule: rule.clone(), first, destroys: *destroys })
        });
        cases.collect()
    }

    /// Whether the create's outcome is unknown, so that the user's decision must wait for the call's deadline.
    pub fn waits_for_deadline(&self) -> bool {
        self.first == First::Unknown
    }

    /// Plays the case.
    ///
    /// # Errors
    /// The violation, with the commands that led to it.
    pub fn run(&self, stage: &Stage) -> Result<(), String> {
        let mut world = World::new(stage, 0, false).map_err(|violation| violation.to_string())?;
        let played = self.play(&mut world);
        played.map_err(|violation| format!("{self:?}\n{}\nVIOLATED {violation}", world.trace.join("\n")))
    }

    fn play(&self, world: &mut World<'_>) -> Result<(), Violation> {
        let foreign = self.prepare(world)?;
        let first = world.run(&APPLY)?;
        let ended = match (first.is_ok(), first.stderr.contains("--discard g")) {
            (true, _) => First::Succeeds,
            (false, false) => First::Fails,
            (false, true) => First::Unknown,
        };
        ensure(ended == self.first, "INV-12", || format!("the first apply ends as {ended:?}"))?;
        let creates = world.look()?.1.iter().filter(|line| {
            matches!(&line.event, Event::Received { operation: Some(Operation::Create), type_name, .. } if type_name == GRAND_CHILD)
        });
        let creates = creates.count();
        ensure(ended != First::Unknown || creates == 1, "INV-2", || "the create was sent again".to_owned())?;
        world.cloud.script(&Script::default()).map_err(Violation::stuck)?;
        if !self.destroys {
            self.follow_advice(world, &APPLY)?;
            let made = world.look()?.0.objects.len() - 1;
            ensure(made == DECLARED, "INV-3", || format!("the provider has {made} objects of the forma"))?;
            let plan = world.run(&[&APPLY[..4], &["--simulate", "--detailed-exitcode"]].concat())?;
            ensure(plan.is_ok(), "INV-13", || "a second apply has something to do".to_owned())?;
        }
        self.follow_advice(world, &DESTROY)?;
        let (state, lines) = world.look()?;
        let left: Vec<&NativeId> = state.objects.keys().collect();
        ensure(left == [&foreign], "INV-14", || format!("{left:?} are left, and not just `{foreign}`"))?;
        judge(lines).into_iter().next().map_or(Ok(()), Err)
    }

    /// Writes the project and the script. Returns the id of an object that is somebody else's.
    fn prepare(&self, world: &mut World<'_>) -> Result<NativeId, Violation> {
        for (path, text) in FILES {
            if let Some(name) = path.strip_prefix("schema/pkl/") {
                world.write(name, text)?;
            }
        }
        world.write("PklProject", PROJECT)?;
        world.write("main.pkl", &FORMA.replace("CLOUD", &world.cloud_directory()))?;
        world.run(&["pkl", "project", "resolve"])?;
        let properties = serde_json::Map::from_iter([("name".to_owned(), FOREIGN.into())]);
        let is_taken = matches!(self.rule.outcome, Outcome::Taken { .. });
        let type_name = if is_taken { GRAND_CHILD } else { RESOURCE };
        let foreign = world.cloud.insert(type_name, properties).map_err(Violation::stuck)?;
        let mut rule = Rule {
            id: "create".to_owned(),
            operation: Some(Operation::Create),
            label: Some("g".to_owned()),
            ..self.rule.clone()
        };
        if is_taken {
            rule.outcome = Outcome::Taken { native_id: foreign.to_string() };
        }
        world.cloud.script(&Script { rules: vec![rule], ..Script::default() }).map_err(Violation::stuck)?;
        Ok(foreign)
    }

    /// Runs a command and, if it fails, the one that its error prints for what the provider has.
    fn follow_advice(&self, world: &mut World<'_>, command: &[&str]) -> Result<(), Violation> {
        let ran = world.run(command)?;
        if ran.is_ok() {
            return Ok(());
        }
        let keeps_message = self.rule.after == Pause::Crash || ran.stderr.contains(MESSAGE);
        ensure(keeps_message, "INV-12", || "the error lost the provider's message".to_owned())?;
        let made = world.look()?.0.objects.iter().find(|(_, object)| object.label.as_deref() == Some("g"));
        let advised = match made {
            Some((id, _)) => {
                advice(&ran, "if it exists: ").map(|line| line.replace("=ID", &format!("={id}")))
            }
            None => advice(&ran, "if it does not: "),
        };
        let advised = advised.ok_or_else(|| Violation::new("INV-12", "the error gives no command"))?;
        let words: Vec<&str> = advised.split(' ').skip(1).chain(["--yes"]).collect();
        let until = Instant::now() + PATIENCE;
        loop {
            let ran = world.run(&words)?;
            if !ran.stderr.contains("too early") || Instant::now() > until {
                return ensure(ran.is_ok(), "INV-12", || format!("`{advised}` fails"));
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

/// The command that follows a condition in an error.
fn advice(ran: &Ran, condition: &str) -> Option<String> {
    let (_, rest) = ran.stderr.split_once(condition)?;
    rest.split('`').nth(1).map(str::to_owned)
}

fn ensure(holds: bool, invariant: &'static str, detail: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(Violation::new(invariant, detail())) }
}
