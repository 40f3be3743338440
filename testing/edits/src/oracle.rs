//! Predicts how a command must end, from the laws of `docs/concepts/guarantees.md` alone.

use crate::model::{Address, Context, Objects, Source};
use std::fmt;

/// The exit code of `--detailed-exitcode` for changes or drift.
pub(crate) const CHANGES: i32 = 10;
/// The exit code for a missing `--yes`.
pub(crate) const UNCONFIRMED: i32 = 2;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Apply,
    ApplyWithForce,
    /// An apply that is restored if it fails.
    ApplyOrRestore,
    /// An apply that replaces the resource with this label.
    Replace(String),
    Destroy,
    Plan,
    Drift,
    Sync,
    Absorb,
    /// An apply without `--yes` and without a terminal, which can only show its plan.
    Unconfirmed,
    SavePlan,
    ApplySavedPlan,
    /// A rollback of the last operation on this stack.
    Rollback(&'static str),
    /// A cancel of the last apply.
    Cancel,
}

impl fmt::Display for Command {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = match self {
            Self::Apply => "apply --yes",
            Self::ApplyWithForce => "apply --yes --force",
            Self::ApplyOrRestore => "apply --yes --on-failure restore",
            Self::Replace(label) => return write!(formatter, "apply --yes --replace {label}"),
            Self::Destroy => "destroy --yes",
            Self::Plan => "plan --detailed-exitcode",
            Self::Drift => "drift --detailed-exitcode",
            Self::Sync => "sync --detailed-exitcode",
            Self::Absorb => "drift --absorb --yes",
            Self::Unconfirmed => "apply",
            Self::SavePlan => "plan --plan-out saved.plan",
            Self::ApplySavedPlan => "apply --yes --plan saved.plan",
            Self::Cancel => "cancel --yes",
            Self::Rollback(stack) => return write!(formatter, "rollback --yes --stack {stack}"),
        };
        formatter.write_str(line)
    }
}

/// A reason for which a command must be refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    WrongPlace,
    Unreadable,
    /// It would delete the container of an object that is still declared.
    Contents,
    /// It would overwrite a change that was made by hand.
    Drift,
    /// It would delete an object that is protected in the state or in the source.
    Protected,
    /// Its saved plan is older than the stack's last operation.
    Outdated,
    /// It would change an object or a target of the other environment.
    OtherEnvironment,
    /// It would create an object that exists, which its back end rejects.
    NameTaken,
}

impl Refusal {
    /// The exit codes that report it. At the wrong place 3 is an error, because it suggests `--force`.
    pub(crate) fn exit_codes(self) -> &'static [i32] {
        match self {
            Self::WrongPlace
            | Self::Contents
            | Self::Protected
            | Self::OtherEnvironment
            | Self::NameTaken => &[1],
            Self::Unreadable => &[1, 3],
            Self::Drift | Self::Outdated => &[3],
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    /// The command succeeds, and exactly these objects exist afterwards.
    Leaves(Objects),
    /// The command exits with this code and changes nothing.
    Reports(i32),
    /// The command fails and changes nothing.
    Refused(Refusal),
    /// The edit has two readings. The command is refused and changes nothing, or it leaves `objects`.
    Renames {
        objects: Objects,
        /// The old and the new address of each object that can be renamed in place. Its marker must go with it.
        moves: Vec<(Address, Address)>,
    },
    /// The command is cancelled, unless it has ended by then. It may have deleted objects.
    Stops,
    /// The apply fails, and its restore leaves the objects as they were. `restore_judge` has the exceptions.
    Restores,
}

/// The forma, its last applied version, and the objects that must exist.
#[derive(Clone, Debug)]
pub(crate) struct World {
    pub(crate) source: Source,
    pub(crate) applied: Source,
    pub(crate) live: Objects,
}

impl World {
    pub(crate) fn empty() -> Self {
        Self { source: Source::empty(), applied: Source::empty(), live: Objects::new() }
    }

    /// Predicts a command, and takes on its effect.
    pub(crate) fn run(&mut self, command: &Command, context: Context) -> Expected {
        if let Some(refusal) = self.refusal(command, context) {
            return Expected::Refused(refusal);
        }
        let report = |has_changes| Expected::Reports(if has_changes { CHANGES } else { 0 });
        let has_drift = self.live != self.applied.objects();
        match command {
            Command::Plan => return report(has_drift || self.source != self.applied),
            Command::Drift | Command::Sync | Command::Absorb => return report(has_drift),
            Command::SavePlan | Command::Cancel => return Expected::Reports(0),
            Command::Unconfirmed => return Expected::Reports(UNCONFIRMED),
            Command::Destroy => self.source.resources.clear(),
            Command::Apply
            | Command::ApplyWithForce
            | Command::ApplyOrRestore
            | Command::Replace(_)
            | Command::ApplySavedPlan
            | Command::Rollback(_) => {}
        }
        for resource in &mut self.source.resources {
            resource.alias = None;
        }
        self.applied = self.source.clone();
        self.live = self.source.objects();
        Expected::Leaves(self.live.clone())
    }

    /// The further ways in which a command may end if it reads no unchanged object. The place is checked in any case.
    pub(crate) fn predict_unread(&self, command: &Command, context: Context) -> Vec<Expected> {
        let is_apply = matches!(command, Command::Apply | Command::ApplyWithForce);
        let declared = self.source.objects();
        let only_adds = self.live.iter().all(|(address, value)| declared.get(address) == Some(value));
        let has_new_settings = self.applied.targets.iter().any(|(role, old)| {
            let new = &self.source.targets[role];
            self.applied.uses(*role) && new.label == old.label && new.respelled != old.respelled
        });
        let mut outcomes = Vec::new();
        match context {
            // New settings of a target make a plan read all its objects.
            Context::Unreadable if has_new_settings => {}
            Context::Normal if is_apply => outcomes.extend(self.objects_with_drift().map(Expected::Leaves)),
            // A create needs its target.
            Context::Unreadable if is_apply && declared == self.live => {
                outcomes.push(Expected::Leaves(declared));
            }
            Context::Unreadable if *command == Command::Plan && only_adds => {
                if declared == self.live {
                    outcomes.push(Expected::Reports(0));
                }
                if self.source != self.applied {
                    outcomes.push(Expected::Reports(CHANGES));
                }
            }
            _ => {}
        }
        outcomes
    }

    /// The objects after an apply that misses the drift. `None` unless there is drift, and only in objects whose
    /// declared address and value are those that were applied.
    fn objects_with_drift(&self) -> Option<Objects> {
        let declared = self.source.objects();
        let mut objects = declared.clone();
        for (address, applied) in self.applied.objects() {
            let live = self.live.get(&address);
            if live == Some(&applied) {
                continue;
            }
            if declared.get(&address) != Some(&applied) {
                return None;
            }
            match live {
                Some(value) => objects.insert(address, value.clone()),
                None => objects.remove(&address),
            };
        }
        (objects != declared).then_some(objects)
    }

    fn refusal(&self, command: &Command, context: Context) -> Option<Refusal> {
        let is_apply = matches!(command, Command::Apply | Command::ApplyOrRestore | Command::Replace(_));
        let plans_source = is_apply || matches!(command, Command::ApplyWithForce | Command::Plan);
        match context {
            Context::Switched => Some(Refusal::WrongPlace),
            Context::Unreadable => Some(Refusal::Unreadable),
            Context::Normal if plans_source && self.loses_contents() => Some(Refusal::Contents),
            Context::Normal => (is_apply && self.overwrites_drift()).then_some(Refusal::Drift),
        }
    }

    fn loses_contents(&self) -> bool {
        let declared = self.source.objects();
        let mut containers = declared
            .keys()
            .filter_map(|address| Some(Address { place: address.place, name: address.name.container()? }));
        containers.any(|container| self.live.contains_key(&container) && !declared.contains_key(&container))
    }

    /// Whether an object is neither as it was applied nor as it is declared. A missing object counts as a value.
    fn overwrites_drift(&self) -> bool {
        let declared = self.source.objects();
        self.applied.objects().iter().any(|(address, applied)| {
            let live = self.live.get(address);
            live != Some(applied) && live != declared.get(address)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Name, Place, Resource, Role};

    const CONTAINER: Name = Name::Container(1);
    const ITEM: Name = Name::Item { container: 1, number: 2 };
    const AT_ITEM: Address = Address { place: Place::Home, name: ITEM };

    fn applied() -> World {
        let resource = |name: Name, value: &str| Resource {
            label: name.own(),
            value: value.to_owned(),
            ..Resource::new(0, name, "blue", Role::Main)
        };
        let mut world = World::empty();
        world.source.resources = vec![resource(CONTAINER, ""), resource(ITEM, "1")];
        world.run(&Command::Apply, Context::Normal);
        world
    }

    fn predict(world: &World, command: &Command) -> Expected {
        world.clone().run(command, Context::Normal)
    }

    #[test]
    fn labels_stacks_and_targets_of_one_place_do_not_identify_an_object() {
        let mut world = applied();
        let before = world.live.clone();
        let item = &mut world.source.resources[1];
        item.label = "new".to_owned();
        item.stack = "green";
        item.target = Role::Twin;
        assert_eq!(predict(&world, &Command::Plan), Expected::Reports(CHANGES));
        assert_eq!(world.run(&Command::Apply, Context::Normal), Expected::Leaves(before));
        assert_eq!(predict(&world, &Command::Plan), Expected::Reports(0));
    }

    #[test]
    fn a_container_goes_only_with_its_contents() {
        let mut world = applied();
        world.source.resources.remove(0);
        for command in [Command::Plan, Command::Apply, Command::ApplyWithForce] {
            assert_eq!(predict(&world, &command), Expected::Refused(Refusal::Contents));
        }
        world.source.resources.clear();
        assert_eq!(predict(&world, &Command::Apply), Expected::Leaves(Objects::new()));
    }

    #[test]
    fn a_change_by_hand_needs_force_or_an_edit_that_keeps_it() {
        let mut world = applied();
        world.live.insert(AT_ITEM, "2".to_owned());
        assert_eq!(predict(&world, &Command::Drift), Expected::Reports(CHANGES));
        assert_eq!(predict(&world, &Command::Apply), Expected::Refused(Refusal::Drift));
        assert_eq!(predict(&world, &Command::ApplyWithForce), Expected::Leaves(applied().live));
        world.source.resources[1].value = "2".to_owned();
        assert_eq!(predict(&world, &Command::Apply), Expected::Leaves(world.live.clone()));
        world.source.resources.pop();
        assert_eq!(predict(&world, &Command::Apply), Expected::Refused(Refusal::Drift));
    }

    #[test]
    fn an_object_that_was_deleted_by_hand_is_drift_while_it_is_declared() {
        let mut world = applied();
        world.live.remove(&AT_ITEM);
        assert_eq!(predict(&world, &Command::Apply), Expected::Refused(Refusal::Drift));
        world.source.resources.pop();
        assert_eq!(predict(&world, &Command::Apply), Expected::Leaves(world.live.clone()));
    }

    #[test]
    fn only_drift_in_an_unchanged_object_can_be_missed() {
        let mut world = applied();
        assert_eq!(world.objects_with_drift(), None);
        world.live.insert(AT_ITEM, "2".to_owned());
        assert_eq!(world.objects_with_drift(), Some(world.live.clone()));
        world.source.resources[1].value = "3".to_owned();
        assert_eq!(world.objects_with_drift(), None);
        world.source.resources.pop();
        assert_eq!(world.objects_with_drift(), None);
    }

    #[test]
    fn only_a_command_that_changes_no_object_can_miss_an_unreadable_target() {
        let mut world = applied();
        assert_eq!(world.predict_unread(&Command::Plan, Context::Unreadable), [Expected::Reports(0)]);
        assert_eq!(world.predict_unread(&Command::Plan, Context::Switched), []);
        world.source.resources[1].value = "2".to_owned();
        for command in [Command::Plan, Command::Apply] {
            assert_eq!(world.predict_unread(&command, Context::Unreadable), []);
        }
    }

    #[test]
    fn no_command_passes_in_a_wrong_context() {
        let mut world = applied();
        for command in [Command::ApplyWithForce, Command::Destroy, Command::Plan, Command::Drift] {
            assert_eq!(world.run(&command, Context::Switched), Expected::Refused(Refusal::WrongPlace));
            assert_eq!(world.run(&command, Context::Unreadable), Expected::Refused(Refusal::Unreadable));
        }
        assert_eq!(world.live, applied().live);
    }
}
