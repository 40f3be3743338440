//! Draws applies that fail under `--on-failure restore`: a round's safe edits, and one object that the back end rejects.

use crate::dice::Dice;
use crate::edit::Edit;
use crate::model::{Backend, Context, Name, Resource, Role, STACKS, Safeguard, Source};
use crate::oracle::{Command, Expected};
use crate::project::Interruption;
use crate::sequence::{MOST_LINES_BEFORE_A_KILL, Manner, Run, Step, Writer};

/// Separates these dice from those of the rounds and episodes, which the same seed decides.
const SALT: u64 = 0x7265_7374_6f72_6521;

/// The cause of a failure. No plan can foresee it.
#[derive(Clone, Copy, Debug)]
enum Flaw {
    /// A value that the back end rejects, or with which the object never becomes ready.
    Value(Write),
    /// A name that an unmanaged object has.
    TakenName(Write),
    /// A new item in a container that does not exist.
    MissingContainer,
}

/// The step that fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Write {
    Create,
    Update,
    Replace,
}

impl Flaw {
    const ALL: [Self; 6] = [
        Self::Value(Write::Create),
        Self::Value(Write::Update),
        Self::Value(Write::Replace),
        Self::TakenName(Write::Create),
        Self::TakenName(Write::Replace),
        Self::MissingContainer,
    ];

    fn fails_on(self, backend: Backend) -> bool {
        match self {
            // The emulator checks the number of tags only in an update.
            Self::Value(write) if backend == Backend::Aws => write == Write::Update,
            Self::Value(_) => backend != Backend::Local,
            Self::TakenName(_) => !backend.overwrites_on_create(),
            // The plan's dry run would find it.
            Self::MissingContainer => backend != Backend::Kubernetes,
        }
    }
}

/// The command that follows a killed apply, and has to finish its restore first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recovery {
    /// The same command, which fails and restores a second time.
    Repeat,
    /// A cancel of the apply.
    Cancel,
    /// An apply of the previous forma. The restore then deletes nothing, and leaves that to the new plan.
    Revert,
    /// The next step of the sequence, which applies the edited forma without its flaw.
    Fix,
}

impl Writer {
    /// Adds one or two failing applies. They leave the dice of the rest of the sequence as they are.
    pub(crate) fn failing_applies(&mut self, seed: u64) {
        let own = Dice::new(seed ^ SALT ^ ((self.editor.backend as u64) << 60));
        let usual = std::mem::replace(&mut self.editor.dice, own);
        self.failing_apply();
        if self.editor.dice.one_in(3) {
            self.failing_apply();
        }
        self.editor.dice = usual;
    }

    /// It ends with a forma applied: the previous one, or the edited one without its flaw.
    fn failing_apply(&mut self) {
        let secret = if self.editor.dice.one_in(6) { self.apply_secret() } else { None };
        let previous = self.editor.world.source.clone();
        if let Some(index) = secret {
            self.make_secret(index);
        }
        self.edits_to_undo();
        let guarded = if self.editor.dice.one_in(4) { self.resource_to_guard() } else { None };
        let edited = self.editor.world.source.clone();

        if let Some(index) = guarded {
            let safeguard = if self.editor.dice.one_in(2) { Safeguard::Protect } else { Safeguard::Retain };
            let resource = self.resource(index);
            resource.safeguard = Some(safeguard);
            let described = format!("add {safeguard:?} to `{}`", resource.label);
            self.say(described);
        }
        let Some((flaw, flawed)) = self.add_flaw() else { unreachable!("each back end can reject a create") };
        self.order_around(flawed);
        let address = self.resource(flawed).address();
        let is_taken = matches!(flaw, Flaw::TakenName(_));
        if is_taken {
            self.steps.push(Step::Occupy(address));
        }
        // The previous forma would drop a protected object, or abandon a retained one.
        let can_revert = guarded.is_none();
        let manner = self.manner_of_failure(flaw, can_revert);
        let must_fix = matches!(manner, Manner::KilledWhileFailing(_, Recovery::Fix));
        let manner = self.without_kept_replacement(manner);
        self.push_run(Run {
            manner,
            expected: Expected::Restores,
            ..self.unpredicted(Command::ApplyOrRestore)
        });
        if is_taken {
            self.steps.push(Step::ByHand(address, None));
        }

        if can_revert && !must_fix && self.editor.dice.one_in(2) {
            self.say("revert the forma".to_owned());
            self.editor.world.source = previous;
            let expected = self.editor.world.run(&Command::Apply, Context::Normal);
            self.steps.push(Step::Undo(Box::new(Run { expected, ..self.unpredicted(Command::Apply) })));
        } else {
            self.say("keep only the safe edits".to_owned());
            self.editor.world.source = edited;
            let command = if self.editor.dice.one_in(2) { Command::Apply } else { Command::ApplyOrRestore };
            self.run(command);
        }
    }

    /// Makes the edits of a failing apply without a safeguard. Returns the index of the flawed resource, and whether an unmanaged object
    /// must have its name.
    pub(crate) fn failing_edits(&mut self) -> (usize, bool) {
        self.edits_to_undo();
        let Some((flaw, flawed)) = self.add_flaw() else { unreachable!("each back end can reject a create") };
        self.order_around(flawed);
        (flawed, matches!(flaw, Flaw::TakenName(_)))
    }

    /// Gives an item a secret value, applies that, and returns the item's index.
    fn apply_secret(&mut self) -> Option<usize> {
        let index = self.editor.choose(|name| name.container().is_some())?;
        self.make_secret(index);
        self.run(Command::Apply);
        Some(index)
    }

    /// Makes a round's edits, an update, and an edit that creates or deletes an object.
    fn edits_to_undo(&mut self) {
        self.edits(|_| true);
        let other = self.editor.dice.pick([Edit::Add, Edit::AddContainer, Edit::Rename, Edit::Drop]);
        for edit in other.into_iter().chain([Edit::Change]) {
            if let Some(described) = self.editor.attempt(edit) {
                self.say(described);
            }
        }
        for index in 0..self.editor.world.source.resources.len() {
            let world = &self.editor.world;
            let new = &world.source.resources[index];
            let is_renamed =
                world.applied.resources.iter().any(|old| old.label == new.label && old.name != new.name);
            if is_renamed && matches!(new.name, Name::Loose(_)) {
                self.choose_replace_order(index);
            }
        }
    }

    fn choose_replace_order(&mut self, index: usize) {
        if self.editor.dice.one_in(2) {
            let resource = self.resource(index);
            resource.creates_first = true;
            let described = format!("let `{}` be replaced create-first", resource.label);
            self.say(described);
        }
    }

    /// The index of a resource that gets a safeguard: an old one, a new one, or an item in a new container.
    fn resource_to_guard(&mut self) -> Option<usize> {
        let Some(edit) = self.editor.dice.pick([None, Some(Edit::Add), Some(Edit::AddContainer)])? else {
            let index = self.untouched_loose_resource()?;
            self.change(index);
            return Some(index);
        };
        let described = self.editor.attempt(edit)?;
        self.say(described);
        let world = &self.editor.world;
        let added = world.source.resources.last()?;
        // A kept container that has moved would be in two places, and no forma of this test can declare that.
        let has_moved = world.applied.resources.iter().any(|old| {
            Some(old.name) == added.name.container() && old.target.place() != added.target.place()
        });
        (!has_moved).then_some(world.source.resources.len() - 1)
    }

    /// The index of a loose resource that no edit since the last apply has reached.
    fn untouched_loose_resource(&mut self) -> Option<usize> {
        let world = &self.editor.world;
        let is_untouched = |index: &usize| {
            let resource = &world.source.resources[*index];
            matches!(resource.name, Name::Loose(_))
                && world.applied.resources.contains(resource)
                && world.source.targets[&resource.target].label
                    == world.applied.targets[&resource.target].label
        };
        self.editor.dice.pick((0..world.source.resources.len()).filter(is_untouched))
    }

    /// Gives a resource a flaw, and returns that with the resource's index.
    fn add_flaw(&mut self) -> Option<(Flaw, usize)> {
        let backend = self.editor.backend;
        let mut flaws: Vec<Flaw> = Flaw::ALL.into_iter().filter(|flaw| flaw.fails_on(backend)).collect();
        while let Some(flaw) = self.editor.dice.take(&mut flaws) {
            let index = match flaw {
                Flaw::Value(write) | Flaw::TakenName(write) => self.resource_for(write),
                Flaw::MissingContainer => {
                    // On PostgreSQL an odd number makes it a schema, so the target can still connect.
                    let numbers = [self.editor.number(), self.editor.number()];
                    let container = numbers.into_iter().find(|number| !number.is_multiple_of(2))?;
                    let number = self.editor.number();
                    Some(self.add_resource(Name::Item { container, number }))
                }
            };
            if let Some(index) = index {
                let resource = self.resource(index);
                resource.is_rejected = matches!(flaw, Flaw::Value(_));
                let described = format!("let `{}` fail as {}: {flaw:?}", resource.label, resource.name);
                self.say(described);
                return Some((flaw, index));
            }
        }
        None
    }

    /// Edits the forma so that a loose resource needs this step, and returns its index.
    fn resource_for(&mut self, write: Write) -> Option<usize> {
        let name = Name::Loose(self.editor.number());
        if write == Write::Create {
            return Some(self.add_resource(name));
        }
        let index = self.untouched_loose_resource()?;
        if write == Write::Replace {
            self.resource(index).name = name;
            self.choose_replace_order(index);
        } else {
            self.change(index);
        }
        Some(index)
    }

    fn add_resource(&mut self, name: Name) -> usize {
        let stack = STACKS[self.editor.dice.between(0, 1)];
        let resource = Resource::new(self.editor.number(), name, stack, Role::Main);
        let resources = &mut self.editor.world.source.resources;
        resources.push(resource);
        resources.len() - 1
    }

    /// Puts the flawed resource early, in the middle or last, or leaves the order to the scheduler.
    fn order_around(&mut self, flawed: usize) {
        let dice = &mut self.editor.dice;
        // Of every four resources, so many come before it.
        let Some(quarters) = dice.pick([None, Some(0), Some(2), Some(2), Some(4), Some(4)]).flatten() else {
            return;
        };
        let Source { resources, .. } = &mut self.editor.world.source;
        let flawed_name = resources[flawed].name;
        let mut earlier = Vec::new();
        for resource in resources.iter_mut().filter(|resource| resource.name != flawed_name) {
            if resource.safeguard.is_some() || dice.between(1, 4) <= quarters {
                earlier.push(resource.name);
            } else if !resource.name.is_container() {
                // A container that came later would close a cycle through an earlier item.
                resource.depends_on.push(flawed_name);
            }
        }
        let described = format!("order it after {} of {} others", earlier.len(), resources.len() - 1);
        resources[flawed].depends_on = earlier;
        self.say(described);
    }

    fn manner_of_failure(&mut self, flaw: Flaw, can_revert: bool) -> Manner {
        let dice = &mut self.editor.dice;
        let lines = dice.between(1, MOST_LINES_BEFORE_A_KILL);
        let kill = match dice.between(1, 4) {
            // Only the user could say whose object a killed create has found.
            1 if !matches!(flaw, Flaw::TakenName(_)) => Interruption::Kill(lines),
            1 | 2 => Interruption::KillAfterFailure(lines - 1),
            _ => return Manner::Plain,
        };
        let mut recoveries = vec![Recovery::Repeat, Recovery::Cancel];
        if can_revert {
            recoveries.push(Recovery::Revert);
        }
        // The next step's prediction knows neither a replacement that is taken back nor an unmanaged object.
        if matches!(flaw, Flaw::Value(Write::Create | Write::Update) | Flaw::MissingContainer) {
            recoveries.push(Recovery::Fix);
        }
        Manner::KilledWhileFailing(kill, recoveries[dice.between(0, recoveries.len() - 1)])
    }

    /// Takes a cancel in place of a recovery that may keep a replacement. That would have its name until the previous
    /// forma is applied, so the edited one would fail.
    fn without_kept_replacement(&self, manner: Manner) -> Manner {
        let world = &self.editor.world;
        let is_replaced = |new: &Resource| {
            matches!(new.name, Name::Loose(_))
                && world.applied.resources.iter().any(|old| old.label == new.label && old.name != new.name)
        };
        match manner {
            Manner::KilledWhileFailing(kill, Recovery::Fix)
            | Manner::KilledWhileFailing(kill @ Interruption::Kill(_), Recovery::Repeat)
                if world.source.resources.iter().any(is_replaced) =>
            {
                Manner::KilledWhileFailing(kill, Recovery::Cancel)
            }
            _ => manner,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sequence::generate;

    fn failing_runs(backend: Backend, seed: u64) -> Vec<Run> {
        let failing = |step| match step {
            Step::Run(run) if run.expected == Expected::Restores => Some(*run),
            _ => None,
        };
        generate(backend, seed).into_iter().filter_map(failing).collect()
    }

    #[test]
    fn every_sequence_has_a_failing_apply_and_fifty_have_every_kill_and_safeguard() {
        for backend in Backend::ALL {
            assert!((1..=50).all(|seed| !failing_runs(backend, seed).is_empty()));
            let runs: Vec<Run> = (1..=50).flat_map(|seed| failing_runs(backend, seed)).collect();
            let has_kill = |wanted: fn(Interruption, Recovery) -> bool| {
                runs.iter().any(|run| {
                    matches!(run.manner, Manner::KilledWhileFailing(kill, recovery) if wanted(kill, recovery))
                })
            };
            assert!(has_kill(|kill, _| matches!(kill, Interruption::Kill(_))));
            assert!(has_kill(|kill, _| matches!(kill, Interruption::KillAfterFailure(_))));
            assert!(has_kill(|_, recovery| recovery == Recovery::Repeat));
            assert!(has_kill(|_, recovery| recovery == Recovery::Cancel));
            assert!(has_kill(|_, recovery| recovery == Recovery::Revert));
            for safeguard in [Safeguard::Protect, Safeguard::Retain] {
                let mut resources = runs.iter().flat_map(|run| &run.source.resources);
                assert!(resources.any(|resource| resource.safeguard == Some(safeguard)));
            }
        }
    }
}
