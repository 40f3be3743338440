//! Random refactorings of a project that is deployed, each applied under random failures.
//!
//! - An object that is still declared is never deleted or created again.
//! - Everything that changes in the ledger or at the provider was a line of the plan.
//! - Once the failures stop, the ledger is as declared and another apply has nothing to do.

mod source;

use crate::declared::Key;
use crate::effects::{done, planned};
use crate::generate::pair;
use crate::laws::{idle, told};
use crate::pkl::Site;
use crate::stage::{Stage, bytes};
use crate::world::{CANARY, Ended, Violation, World};
use formwork_control::PlannedForma;
use formwork_core_model::{Json, NativeId, OnFailure, OperationErrorCode as Code, Row, RowId, TARGET_STACK};
use formwork_forma::{Forma, stack_id};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Outcome, Pause, Rule, Script, Told};
use formwork_sim::Chance;
use source::{Source, pick};
use std::collections::BTreeMap;
use std::sync::Arc;

const KEPT: &str = "an object that is still declared is never deleted or recreated";
const SHOWN: &str = "everything that changes was a line of the plan";
const SETTLED: &str = "without failures, a refactoring ends as declared";

/// How many times a project is refactored.
const ROUNDS: usize = 4;

/// How often each refactoring and each kind of ending occurred.
pub type Refactorings = BTreeMap<&'static str, usize>;

/// Deploys the project of a seed and refactors it a few times.
///
/// # Errors
/// The first law that does not hold, with the source before and after.
pub fn refactor_sequence(stage: &Stage, seed: u64, tally: &mut Refactorings) -> Result<(), Violation> {
    let world = World::new(stage)?;
    let source = Source::new(pair(seed).first);
    let mut run = Run { world, source, chance: Chance::new(seed ^ 0x5ef4), objects: BTreeMap::new(), tally };
    run.link()?;
    run.settle(0)?;
    for _ in 0..ROUNDS {
        let before = run.source.clone();
        run.objects = run.declared_objects()?;
        let (names, first) = run.source.refactor(&mut run.chance);
        for name in &names {
            run.count(name);
        }
        run.round(first).map_err(|violation| {
            let before = shown(&before);
            let after = shown(&run.source);
            let how = format!(
                "{}\nafter {names:?}, file {first} first\n--- before\n{before}--- after\n{after}",
                violation.how
            );
            Violation { how, ..violation }
        })?;
    }
    Ok(())
}

fn shown(source: &Source) -> String {
    let site = Site { directory: "/cloud", canary: CANARY };
    source.files().into_iter().map(|file| source.text(file, site)).collect::<Vec<_>>().join("\n")
}

struct Run<'s, 't> {
    world: World<'s>,
    source: Source,
    chance: Chance,
    /// The object of each resource before the refactoring.
    objects: BTreeMap<Key, NativeId>,
    tally: &'t mut Refactorings,
}

/// What is stored and what the provider has done, at one moment.
struct Snapshot {
    rows: BTreeMap<RowId, Row>,
    policies: BTreeMap<String, Json>,
    lines: usize,
}

impl Run<'_, '_> {
    fn round(&mut self, first: u8) -> Result<(), Violation> {
        self.link()?;
        let others = self.source.files().into_iter().filter(|file| *file != first);
        for file in std::iter::once(first).chain(others) {
            for _ in 0..self.chance.below(3) {
                self.apply_with_failures(file)?;
            }
            self.settle(file)?;
        }
        for file in self.source.files() {
            let forma = self.forma(file)?;
            idle(&mut self.world, &forma)?;
        }
        self.declared_objects().map(drop)
    }

    /// Makes the addresses of the targets lead to the cloud, and all former addresses to nothing.
    fn link(&self) -> Result<(), Violation> {
        let directory = self.world.directory.path();
        for number in 0..self.source.next {
            let link = directory.join(format!("link{number}"));
            match (self.source.targets.values().any(|used| *used == number), link.exists()) {
                (true, false) => std::os::unix::fs::symlink(directory, link).map_err(Violation::stuck)?,
                (false, true) => std::fs::remove_file(link).map_err(Violation::stuck)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn forma(&self, file: u8) -> Result<Arc<Forma>, Violation> {
        let directory = self.world.directory.path().to_string_lossy();
        self.world.evaluated(self.source.text(file, Site { directory: &directory, canary: CANARY }))
    }

    /// Applies a file while calls fail or the program dies. The plan may be rejected, and the apply may fail.
    fn apply_with_failures(&mut self, file: u8) -> Result<(), Violation> {
        let forma = self.forma(file)?;
        self.world.on_failure =
            if self.chance.happens(500) { OnFailure::RollBack } else { OnFailure::Continue };
        let before = self.snapshot()?;
        if self.chance.happens(200) {
            let planned = self.world.plan(&forma)?;
            let hang = self.hang();
            self.world.apply_and_crash(&forma, hang)?;
            self.count("crashed");
            return self.check(&before, Some(&planned));
        }
        let rules = (0..=self.chance.below(3)).map(|number| self.failure(number)).collect();
        self.world.cloud.script(&Script { rules, ..Script::default() }).map_err(Violation::stuck)?;
        let applied = self.world.apply(&forma);
        self.world.cloud.script(&Script::default()).map_err(Violation::stuck)?;
        self.count(match &applied {
            Ok((_, Ended::Badly(_))) if self.world.on_failure == OnFailure::RollBack => "rolled back",
            Ok((_, Ended::Badly(_))) => "failed",
            Ok(_) => "succeeded despite failures",
            Err(_) => "rejected",
        });
        self.check(&before, applied.as_ref().ok().map(|(applied, _)| &applied.planned))
    }

    fn failure(&mut self, number: u64) -> Rule {
        let chance = &mut self.chance;
        let codes = [Code::AccessDenied, Code::InvalidRequest, Code::Throttling, Code::ServiceUnavailable];
        let (operation, code) = match chance.below(6) {
            0 | 1 => (Operation::Read, pick(chance, codes)),
            2 => (Operation::Create, Some(Code::AlreadyExists)),
            3 => (Operation::Create, pick(chance, codes)),
            4 => (Operation::Update, pick(chance, codes)),
            _ => (Operation::Delete, pick(chance, codes)),
        };
        let told = Told { code: code.unwrap_or(Code::AccessDenied), message: "scripted".to_owned() };
        let skip = if operation == Operation::Read { pick(chance, 0..8) } else { None };
        Rule {
            id: format!("failure-{number}-{}", chance.any()),
            operation: Some(operation),
            skip: skip.unwrap_or(0),
            times: pick(chance, [1, 2, 50]).unwrap_or(1),
            outcome: Outcome::Refuse(told),
            ..Rule::default()
        }
    }

    fn hang(&mut self) -> Rule {
        let chance = &mut self.chance;
        let (before, after) =
            if chance.happens(500) { (Pause::Hang, Pause::None) } else { (Pause::None, Pause::Hang) };
        let operation = pick(chance, [Operation::Create, Operation::Update, Operation::Delete]);
        Rule { id: format!("hang-{}", chance.any()), operation, times: 1, before, after, ..Rule::default() }
    }

    /// Applies a file without failures.
    fn settle(&mut self, file: u8) -> Result<(), Violation> {
        self.world.on_failure = OnFailure::Continue;
        let forma = self.forma(file)?;
        let before = self.snapshot()?;
        let (applied, ended) = self.world.apply(&forma)?;
        self.check(&before, Some(&applied.planned))?;
        match ended {
            Ended::Badly(why) => {
                Err(Violation::new(SETTLED, format!("{why}\nby {}", told(&applied.planned.plan))))
            }
            Ended::Idle | Ended::Well => Ok(()),
        }
    }

    fn snapshot(&mut self) -> Result<Snapshot, Violation> {
        let mut rows = self.world.rows(TARGET_STACK)?;
        let mut policies = BTreeMap::new();
        for stack in (0..self.source.next).map(|number| format!("s{number}")) {
            rows.extend(self.world.rows(&stack)?);
            policies.extend(self.world.policies(&stack)?.map(|found| (stack, found)));
        }
        let rows = rows.into_iter().filter(Row::is_live).map(|row| (row.id.clone(), row)).collect();
        Ok(Snapshot { rows, policies, lines: self.world.look()?.1.len() })
    }

    /// Checks one apply against the first two laws. Without a plan, nothing may have changed.
    fn check(&mut self, before: &Snapshot, plan: Option<&PlannedForma>) -> Result<(), Violation> {
        let after = self.snapshot()?;
        let broken = |law, how: String| {
            Violation::new(law, format!("{how}\nby {}", plan.map_or_default(|forma| told(&forma.plan))))
        };
        let (state, lines) = self.world.look()?;
        for resource in &self.source.resources {
            let Some(id) = self.objects.get(&resource.key) else { continue };
            let name = Json::from(resource.name());
            let named =
                state.objects.iter().filter(|(_, object)| object.properties.get("name") == Some(&name));
            let deleted = lines[before.lines..].iter().any(|line| {
                matches!(&line.event, formwork_plugin_fake_cloud::Event::Deleted { native_id, .. } if native_id == id)
            });
            if deleted || !named.map(|(id, _)| id).eq([id]) {
                return Err(broken(KEPT, format!("{name} was `{id}`")));
            }
        }
        let (certain, possible) = plan.map_or_default(|forma| planned(&forma.plan));
        let is_planned = |verb, type_name: &String, label: &String| {
            let effect = (verb, type_name.clone(), label.clone());
            certain.contains_key(&effect) || possible.contains_key(&effect)
        };
        for (verb, type_name, label) in done(&lines[before.lines..]).keys() {
            let is_undo = *verb == "delete" && is_planned("create", type_name, label);
            if !is_undo && !is_planned(verb, type_name, label) {
                return Err(broken(SHOWN, format!("the provider got a {verb} of `{label}`")));
            }
        }
        unshown(before, &after, plan).map_or(Ok(()), |how| Err(broken(SHOWN, how)))
    }

    /// The object of each resource, once the ledger has exactly the declared rows.
    fn declared_objects(&mut self) -> Result<BTreeMap<Key, NativeId>, Violation> {
        let Snapshot { rows, policies, .. } = self.snapshot()?;
        let mut objects = BTreeMap::new();
        for (key, address) in &self.source.addresses {
            let stack = format!("s{}", address.stack);
            let id = stack_id(&self.world.project, &stack);
            let row = rows.values().find(|row| row.stack == id && row.label.as_str() == address.label);
            let object = row.and_then(|row| row.current.as_ref());
            let object =
                object.filter(|object| object.target.name.as_str() == format!("t{}", address.target));
            let object =
                object.ok_or_else(|| Violation::new(SETTLED, format!("{address:?} is stored as {row:?}")))?;
            if self.objects.get(key).is_some_and(|before| *before != object.native_id) {
                return Err(Violation::new(KEPT, format!("{address:?} has another object")));
            }
            if policies.get(&stack).map(Json::is_array)
                != Some(self.source.stacks[&address.stack].ttl.is_some())
            {
                return Err(Violation::new(
                    SETTLED,
                    format!("`{stack}` has the policies {:?}", policies.get(&stack)),
                ));
            }
            objects.insert(*key, object.native_id.clone());
        }
        Ok(objects)
    }

    fn count(&mut self, name: &'static str) {
        *self.tally.entry(name).or_default() += 1;
    }
}

/// A change of the ledger that the plan has no line for.
fn unshown(before: &Snapshot, after: &Snapshot, plan: Option<&PlannedForma>) -> Option<String> {
    let stored = |row: &Row| {
        let object =
            row.current.as_ref().map(|object| (&object.native_id, &object.target, object.sent.comparable()));
        let references = std::collections::BTreeSet::from_iter(&row.references);
        bytes(&(&row.stack, &row.label, object, references, row.declared_metadata()))
    };
    let lines = || {
        plan.into_iter()
            .flat_map(|plan| &plan.changes)
            .filter(|change| change.action != "no-op" || !change.details.settings.is_empty())
    };
    for (id, row) in before.rows.iter().chain(&after.rows) {
        let old = before.rows.get(id).map(stored);
        let new = after.rows.get(id).map(stored);
        let row = after.rows.get(id).unwrap_or(row);
        if old != new && !lines().any(|line| line.stack == row.stack && line.logical_id == row.label.as_str())
        {
            return Some(format!("`{}` changed from {old:?} to {new:?}", row.label));
        }
    }
    // A stack that loses its last resource may go, and its policies with it.
    for (stack, policies) in &after.policies {
        let is_shown =
            plan.is_some_and(|plan| plan.settings.iter().any(|line| line.stack.as_ref() == Some(stack)));
        if before.policies.get(stack).unwrap_or(&Json::Null) != policies && !is_shown {
            return Some(format!("the policies of `{stack}` changed to {policies}"));
        }
    }
    None
}
