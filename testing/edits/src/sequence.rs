//! The sequence of a seed: a first apply, a few rounds of edits that each have a twist, a few episodes, failing
//! applies, and a destroy.

use crate::edit::{Edit, Editor, drop_items};
use crate::episode::Episode;
use crate::failing::Recovery;
use crate::model::{Address, Backend, Context, Environment, Name, Resource, Source};
use crate::oracle::{Command, Expected, World};
use crate::project::Interruption;
use crate::refresh::Refresh;
use std::collections::BTreeSet;

const ROUNDS: usize = 4;
const EPISODES: usize = 2;
const MOST_EDITS_A_ROUND: usize = 3;
/// A command is killed after at most this many lines of progress.
pub(crate) const MOST_LINES_BEFORE_A_KILL: usize = 4;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// An edit of the forma, in words. The next run has its result.
    Edit(String),
    /// An object gets another value outside Formwork, or is deleted.
    ByHand(Address, Option<String>),
    /// A loose object is created outside Formwork.
    Occupy(Address),
    Run(Box<Run>),
    /// A run that is left out if the one before was refused, or was wholly restored.
    Undo(Box<Run>),
}

/// The circumstances of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    Plain,
    /// It is killed after so many lines of progress, and then run again.
    Killed(usize),
    /// It is an apply that fails, and is killed before or during its restore.
    KilledWhileFailing(Interruption, Recovery),
    /// It gets SIGTERM after so many lines of progress.
    Terminated(usize),
    /// It has the other place's credentials, and runs while a destroy of prod waits at its prompt.
    BesidePrompt,
}

/// A command with its prediction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) command: Command,
    pub(crate) context: Context,
    pub(crate) environment: Environment,
    pub(crate) manner: Manner,
    pub(crate) source: Source,
    pub(crate) applied: Source,
    pub(crate) expected: Expected,
    pub(crate) refresh: Option<Refresh>,
    /// The other ways in which it may end with `--refresh changed`.
    pub(crate) if_unread: Vec<Expected>,
}

impl Run {
    /// The objects whose resource has another type than before. Their delete and create are two steps of the plan.
    pub(crate) fn retyped(&self) -> impl Iterator<Item = Address> {
        let is_retyped =
            |new: &&Resource| self.applied.at(new.address()).is_some_and(|old| old.retyped != new.retyped);
        self.source.resources.iter().filter(is_retyped).map(Resource::address)
    }

    /// The objects that resources with these labels had or now have.
    pub(crate) fn objects_of(&self, labels: &[String]) -> BTreeSet<Address> {
        let resources = self.applied.resources.iter().chain(&self.source.resources);
        resources.filter(|resource| labels.contains(&resource.label)).map(Resource::address).collect()
    }
}

/// The event that a round has besides its safe edits. No sequence has one twice, so a few sequences have them all.
#[derive(Clone, Copy)]
enum Twist {
    Kill,
    Replace,
    SwitchContext,
    Unreadable,
    ByHand,
    DropOnlyContainer,
}

pub(crate) fn generate(backend: Backend, seed: u64) -> Vec<Step> {
    let mut writer = Writer { editor: Editor::new(backend, seed), steps: Vec::new() };
    writer.run_perhaps_killed(Command::Apply);
    let mut twists = vec![
        Twist::Kill,
        Twist::Replace,
        Twist::SwitchContext,
        Twist::Unreadable,
        Twist::ByHand,
        Twist::DropOnlyContainer,
    ];
    for _ in 0..ROUNDS {
        if let Some(twist) = writer.editor.dice.take(&mut twists) {
            writer.round(twist);
        }
    }
    let mut episodes = Episode::ALL.to_vec();
    for _ in 0..EPISODES {
        if let Some(episode) = writer.editor.dice.take(&mut episodes) {
            episode.write(&mut writer);
        }
    }
    writer.failing_applies(seed);
    writer.run(Command::Plan);
    writer.run_perhaps_killed(Command::Destroy);
    writer.steps
}

/// A sequence while it is generated.
pub(crate) struct Writer {
    pub(crate) editor: Editor,
    pub(crate) steps: Vec<Step>,
}

impl Writer {
    /// Every round ends with the forma applied.
    fn round(&mut self, twist: Twist) {
        match twist {
            Twist::Kill => {
                self.edits(|_| true);
                self.run_killed(Command::Apply);
            }
            Twist::Replace => self.replace(),
            Twist::SwitchContext => self.in_wrong_context(Context::Switched),
            Twist::Unreadable => self.in_wrong_context(Context::Unreadable),
            Twist::ByHand => self.by_hand(),
            Twist::DropOnlyContainer => self.drop_only_container(),
        }
    }

    pub(crate) fn edits(&mut self, allowed: impl Fn(Edit) -> bool) {
        let mut wanted = self.editor.dice.between(1, MOST_EDITS_A_ROUND);
        let mut edits: Vec<Edit> = Edit::WEIGHTED.into_iter().filter(|edit| allowed(*edit)).collect();
        while wanted > 0
            && let Some(edit) = self.editor.dice.take(&mut edits)
        {
            if let Some(described) = self.editor.attempt(edit) {
                self.steps.push(Step::Edit(described));
                wanted -= 1;
            }
        }
    }

    fn replace(&mut self) {
        self.edits(|_| true);
        let Editor { dice, world: World { source, applied, .. }, .. } = &mut self.editor;
        let is_wanted = |resource: &&mut Resource| {
            matches!(resource.name, Name::Loose(_)) && applied.resources.contains(resource)
        };
        let mut command = Command::Apply;
        if let Some(resource) = dice.pick(source.resources.iter_mut().filter(is_wanted)) {
            if dice.one_in(2) {
                resource.creates_first = true;
                self.steps.push(Step::Edit(format!("let `{}` be replaced create-first", resource.label)));
            }
            command = Command::Replace(resource.label.clone());
        }
        self.run_perhaps_killed(command);
    }

    fn in_wrong_context(&mut self, context: Context) {
        // These come before the edits, because a destroy deletes only the resources that the forma declares.
        let checks =
            [Command::Drift, Command::Drift, Command::Sync, Command::Absorb, Command::Plan, Command::Destroy];
        self.run_one_of(checks, context);
        // A user who changes a target's address says that it may lead elsewhere.
        self.edits(|edit| context != Context::Switched || edit != Edit::RespellTarget);
        self.run_one_of([Command::Apply, Command::ApplyWithForce, Command::Plan], context);
        self.run(Command::Apply);
    }

    fn by_hand(&mut self) {
        self.edits(|_| true);
        let value = self.editor.number().to_string();
        let Editor { dice, world: World { source, applied, live }, .. } = &mut self.editor;
        let Some(victim) =
            dice.pick(applied.resources.iter().filter(|resource| !resource.name.is_container()))
        else {
            self.run(Command::Apply);
            return;
        };
        // With no object, or with a declaration that matches it, only an unmoved resource is certainly the same one.
        let is_unmoved = source.targets[&victim.target].label == applied.targets[&victim.target].label;
        let unmoved =
            if is_unmoved { source.resources.iter().position(|resource| resource == victim) } else { None };
        let value = (unmoved.is_none() || !dice.one_in(3)).then_some(value);
        match &value {
            Some(value) => live.insert(victim.address(), value.clone()),
            None => live.remove(&victim.address()),
        };
        self.steps.push(Step::ByHand(victim.address(), value.clone()));
        if self.editor.dice.one_in(2) {
            self.run_one_of([Command::Drift, Command::Sync], Context::Normal);
        }
        self.run(Command::Apply);
        if let Some((at, value)) = unmoved.zip(value)
            && self.editor.dice.one_in(2)
        {
            let resource = &mut self.editor.world.source.resources[at];
            self.steps.push(Step::Edit(format!("set `{}` to {value}, as it is now", resource.label)));
            resource.value = value;
            self.run(Command::Apply);
        } else {
            self.run_perhaps_killed(Command::ApplyWithForce);
        }
    }

    fn drop_only_container(&mut self) {
        self.edits(|_| true);
        let whole = self.editor.world.source.clone();
        if let Some(container) = self.drop_container_in_use() {
            self.steps.push(Step::Edit(format!("drop `{}`, but not its items", container.label)));
            if self.editor.dice.one_in(3) {
                self.run(Command::Plan);
            }
            self.run_one_of([Command::Apply, Command::ApplyWithForce], Context::Normal);
            let source = &mut self.editor.world.source;
            drop_items(source, container.name);
            if source.is_populated() && self.editor.dice.one_in(2) {
                self.steps.push(Step::Edit("drop its items too".to_owned()));
            } else {
                *source = whole;
                self.steps.push(Step::Edit(format!("declare `{}` again", container.label)));
            }
        }
        self.run(Command::Apply);
    }

    /// Removes a container from the forma, if there is one with an item that exists and is declared.
    fn drop_container_in_use(&mut self) -> Option<Resource> {
        let Editor { dice, world: World { source, live, .. }, .. } = &mut self.editor;
        let existing = source.resources.iter().filter(|resource| live.contains_key(&resource.address()));
        let name = dice.pick(existing.filter_map(|resource| resource.name.container()))?;
        let mut rest = source.clone();
        let container =
            rest.resources.remove(rest.resources.iter().position(|resource| resource.name == name)?);
        rest.is_populated().then(|| {
            *source = rest;
            container
        })
    }

    pub(crate) fn run(&mut self, command: Command) {
        self.push(command, Context::Normal, Manner::Plain);
    }

    fn run_one_of(&mut self, commands: impl IntoIterator<Item = Command>, context: Context) {
        if let Some(command) = self.editor.dice.pick(commands) {
            self.push(command, context, Manner::Plain);
        }
    }

    fn run_killed(&mut self, command: Command) {
        let lines = self.editor.dice.between(1, MOST_LINES_BEFORE_A_KILL);
        self.push(command, Context::Normal, Manner::Killed(lines));
    }

    pub(crate) fn run_perhaps_killed(&mut self, command: Command) {
        if self.editor.dice.one_in(8) {
            self.run_killed(command);
        } else {
            self.run(command);
        }
    }

    fn push(&mut self, command: Command, context: Context, manner: Manner) {
        let run = self.unpredicted(command);
        let if_unread = self.editor.world.predict_unread(&run.command, context);
        let expected = self.editor.world.run(&run.command, context);
        self.steps.push(Step::Run(Box::new(Run { context, manner, expected, if_unread, ..run })));
    }

    /// A plain run of prod's forma as it is. Its caller replaces the prediction.
    pub(crate) fn unpredicted(&self, command: Command) -> Run {
        let world = &self.editor.world;
        Run {
            command,
            context: Context::Normal,
            environment: Environment::Prod,
            manner: Manner::Plain,
            source: world.source.clone(),
            applied: world.applied.clone(),
            expected: Expected::Reports(0),
            refresh: None,
            if_unread: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Objects;
    use crate::oracle::Refusal;

    fn runs(steps: &[Step]) -> impl Iterator<Item = &Run> {
        steps.iter().filter_map(|step| if let Step::Run(run) = step { Some(&**run) } else { None })
    }

    #[test]
    fn a_seed_gives_one_sequence_which_is_short_and_ends_with_nothing() {
        for (backend, seed) in Backend::ALL.into_iter().cycle().zip(1..200) {
            let steps = generate(backend, seed);
            assert_eq!(steps, generate(backend, seed));
            assert!(runs(&steps).count() <= 36);
            assert_eq!(runs(&steps).last().unwrap().expected, Expected::Leaves(Objects::new()));
            for run in runs(&steps) {
                assert!(run.source.is_populated() || run.environment == Environment::Dev);
                if let Manner::Killed(_) = run.manner {
                    assert!(matches!(run.expected, Expected::Leaves(_)));
                }
            }
        }
    }

    #[test]
    fn the_fifty_sequences_of_each_back_end_have_every_episode() {
        for backend in Backend::ALL {
            let steps: Vec<Step> = (1..=50).flat_map(|seed| generate(backend, seed)).collect();
            for refusal in [Refusal::Protected, Refusal::Outdated, Refusal::OtherEnvironment] {
                assert!(runs(&steps).any(|run| run.expected == Expected::Refused(refusal)), "{refusal:?}");
            }
            assert!(runs(&steps).any(|run| matches!(run.expected, Expected::Renames { .. })));
            assert!(runs(&steps).any(|run| run.expected == Expected::Stops));
            assert!(runs(&steps).any(|run| run.source.has_secret()));
            assert!(runs(&steps).any(|run| run.manner == Manner::BesidePrompt));
            assert!(runs(&steps).any(|run| matches!(run.command, Command::Rollback(_))));
            let retypes = runs(&steps).any(|run| run.retyped().count() > 0);
            assert_eq!(retypes, matches!(backend, Backend::Kubernetes | Backend::Aws));
        }
    }

    #[test]
    fn the_first_ten_sequences_of_each_back_end_reach_every_law() {
        // The object's old resource goes, and another resource declares it.
        let has_new_owner = |run: &Run| {
            let is_taken = |old: &Resource| {
                run.source.at(old.address()).is_some_and(|new| new.label != old.label && new.alias.is_none())
            };
            matches!(run.expected, Expected::Leaves(_)) && run.applied.resources.iter().any(is_taken)
        };
        for backend in Backend::ALL {
            let steps: Vec<Step> = (1..=10).flat_map(|seed| generate(backend, seed)).collect();
            assert!(runs(&steps).any(has_new_owner));
            assert!(runs(&steps).any(|run| matches!(run.manner, Manner::Killed(_))));
            for refusal in [Refusal::Contents, Refusal::WrongPlace, Refusal::Unreadable, Refusal::Drift] {
                assert!(runs(&steps).any(|run| run.expected == Expected::Refused(refusal)), "{refusal:?}");
            }
            assert!(
                runs(&steps).any(|run| run.command == Command::Drift && run.context == Context::Unreadable)
            );
        }
    }
}
