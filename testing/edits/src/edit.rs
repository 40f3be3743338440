//! The safe edits of a forma. An apply must succeed after any number of them.

use crate::dice::Dice;
use crate::model::{Backend, Name, Resource, Role, SECRET, STACKS, Source};
use crate::oracle::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Edit {
    Change,
    Relabel,
    RelabelAndChange,
    /// The items of a container are labelled by position, and one is added or removed at the front.
    Shift,
    MoveToStack,
    /// To the other target of the same place.
    MoveToTarget,
    /// To a target of the other place, where the same name is another object.
    MoveToPlace,
    RelabelTarget,
    RespellTarget,
    RespellValue,
    /// A new name under the same label.
    Rename,
    Add,
    AddContainer,
    Drop,
    /// With its items.
    DropContainer,
}

impl Edit {
    /// Every edit. Those that most often confuse two objects are listed twice.
    pub(crate) const WEIGHTED: [Self; 19] = [
        Self::Change,
        Self::Relabel,
        Self::Relabel,
        Self::RelabelAndChange,
        Self::RelabelAndChange,
        Self::Shift,
        Self::Shift,
        Self::MoveToStack,
        Self::MoveToTarget,
        Self::MoveToTarget,
        Self::MoveToPlace,
        Self::RelabelTarget,
        Self::RespellTarget,
        Self::RespellValue,
        Self::Rename,
        Self::Add,
        Self::AddContainer,
        Self::Drop,
        Self::DropContainer,
    ];
}

/// Makes random edits to a world's forma.
pub(crate) struct Editor {
    pub(crate) backend: Backend,
    pub(crate) dice: Dice,
    pub(crate) world: World,
    last_number: u32,
}

impl Editor {
    /// Starts with a container, its items and two loose objects, none of which is applied.
    pub(crate) fn new(backend: Backend, seed: u64) -> Self {
        // A seed gives each back end other edits, so that a run tries more of them.
        let dice = Dice::new(seed ^ ((backend as u64) << 60));
        let mut editor = Self { backend, dice, world: World::empty(), last_number: 0 };
        for stack in STACKS {
            let name = Name::Loose(editor.number());
            editor.declare(name, stack, Role::Main);
        }
        editor.add_container(3);
        editor
    }

    /// A number that no name, label or value has had.
    pub(crate) fn number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    /// Makes an edit and describes it. Returns `None`, and changes nothing, if the forma has no room for it.
    pub(crate) fn attempt(&mut self, edit: Edit) -> Option<String> {
        let before = self.world.source.clone();
        if let Some(described) = self.make(edit)
            && self.world.source.is_populated()
            && !self.is_ambiguous()
        {
            return Some(described);
        }
        self.world.source = before;
        None
    }

    /// Whether a label has a new name that could be a rename in place, and no plain shift of a list explains that.
    fn is_ambiguous(&self) -> bool {
        let World { source, applied, .. } = &self.world;
        let has_new_name = |new: &&Resource| {
            applied.resources.iter().any(|old| old.label == new.label && old.name != new.name)
        };
        let mut renamed = source
            .resources
            .iter()
            .filter(|new| self.backend.renames_in_place(new.name))
            .filter(has_new_name);
        renamed.any(|item| !is_plain_shift(applied, source, item))
    }

    fn make(&mut self, edit: Edit) -> Option<String> {
        match edit {
            Edit::Change => self.choose(|name| !name.is_container()).map(|at| self.change(at)),
            Edit::Relabel => self.choose(|_| true).map(|at| self.relabel(at)),
            Edit::RelabelAndChange => {
                let at = self.choose(|name| !name.is_container())?;
                Some(format!("{}, and {}", self.relabel(at), self.change(at)))
            }
            Edit::Shift => self.shift(),
            Edit::MoveToStack => {
                let at = self.choose(|_| true)?;
                let resource = &mut self.world.source.resources[at];
                resource.stack = STACKS.into_iter().find(|stack| *stack != resource.stack)?;
                Some(format!("move `{}` to the stack {}", resource.label, resource.stack))
            }
            Edit::MoveToTarget => self.move_to_target(),
            Edit::MoveToPlace => self.move_to_place(),
            Edit::RelabelTarget => {
                let role = self.used_target(&[Role::Main, Role::Twin, Role::Far])?;
                let number = self.number();
                let label = &mut self.world.source.targets.get_mut(&role)?.label;
                let old = std::mem::replace(label, format!("target-{number}"));
                Some(format!("relabel the target `{old}` as `{label}`"))
            }
            Edit::RespellTarget => {
                let role = self.used_target(&[Role::Main, Role::Twin])?;
                let target = self.world.source.targets.get_mut(&role)?;
                target.respelled = !target.respelled;
                Some(format!("respell the target `{}`", target.label))
            }
            Edit::RespellValue => {
                let at = self.choose(|name| !name.is_container())?;
                let resource = &mut self.world.source.resources[at];
                resource.respelled = !resource.respelled;
                Some(format!("respell a value of `{}`", resource.label))
            }
            Edit::Rename => {
                let at = self.choose(|name| matches!(name, Name::Loose(_)))?;
                let number = self.number();
                let resource = &mut self.world.source.resources[at];
                resource.name = Name::Loose(number);
                Some(format!("rename the object of `{}` to {}", resource.label, resource.name))
            }
            Edit::Add => self.add(),
            Edit::AddContainer => Some(self.add_container(1)),
            Edit::Drop => {
                let at = self.choose(|name| !name.is_container())?;
                Some(format!("drop `{}`", self.world.source.resources.remove(at).label))
            }
            Edit::DropContainer => {
                let at = self.choose(Name::is_container)?;
                let container = self.world.source.resources.remove(at);
                drop_items(&mut self.world.source, container.name);
                Some(format!("drop `{}` with its items", container.label))
            }
        }
    }

    /// The index of a random resource whose name is wanted.
    pub(crate) fn choose(&mut self, wanted: impl Fn(Name) -> bool) -> Option<usize> {
        let resources = &self.world.source.resources;
        self.dice.pick((0..resources.len()).filter(|at| wanted(resources[*at].name)))
    }

    fn used_target(&mut self, among: &[Role]) -> Option<Role> {
        self.dice.pick(among.iter().copied().filter(|role| self.world.source.uses(*role)))
    }

    fn any_stack(&mut self) -> &'static str {
        STACKS[self.dice.between(0, 1)]
    }

    /// Appends a resource, and returns its label.
    fn declare(&mut self, name: Name, stack: &'static str, target: Role) -> String {
        let resource = Resource::new(self.number(), name, stack, target);
        let label = resource.label.clone();
        self.world.source.resources.push(resource);
        label
    }

    /// Appends an item that is labelled by its position, unless that label is taken.
    fn append_item(&mut self, container: u32, stack: &'static str, target: Role) {
        let name = Name::Item { container, number: self.number() };
        let label = positional_label(name, items_beside(&self.world.source, name).len());
        let is_free = self.world.source.resources.iter().all(|other| other.label != label);
        self.declare(name, stack, target);
        if is_free && let Some(item) = self.world.source.resources.last_mut() {
            item.label = label;
        }
    }

    fn add(&mut self) -> Option<String> {
        let at = self.choose(|_| true)?;
        let Resource { name, target, .. } = self.world.source.resources[at];
        let number = self.number();
        let stack = self.any_stack();
        let name = match name {
            Name::Container(container) | Name::Item { container, .. } => Name::Item { container, number },
            Name::Loose(_) => Name::Loose(number),
        };
        Some(format!("add {name} as `{}`", self.declare(name, stack, target)))
    }

    fn add_container(&mut self, items: usize) -> String {
        // The number's parity selects the kind of container.
        let numbers = [self.number(), self.number()];
        let stack = self.any_stack();
        let container = numbers[self.dice.between(0, 1)];
        let label = self.declare(Name::Container(container), stack, Role::Main);
        for _ in 0..items {
            self.append_item(container, stack, Role::Main);
        }
        format!("add {} as `{label}`, with {items} item(s)", Name::Container(container))
    }

    pub(crate) fn change(&mut self, at: usize) -> String {
        let value = self.number().to_string();
        let resource = &mut self.world.source.resources[at];
        resource.value = value;
        format!("set `{}` to {}", resource.label, resource.value)
    }

    fn relabel(&mut self, at: usize) -> String {
        let number = self.number();
        let wants_alias = self.dice.one_in(4);
        let resource = &mut self.world.source.resources[at];
        let old = std::mem::replace(&mut resource.label, format!("label-{number}"));
        // A provider's schema does not say which properties identify an object, and a bucket's create does not overwrite.
        let needs_alias = self.backend.is_bridged() && resource.name.is_container();
        let applied = self
            .world
            .applied
            .resources
            .iter()
            .find(|other| other.name == resource.name && other.label == old);
        if let Some(applied) = applied
            && (wants_alias || needs_alias)
        {
            resource.alias = Some(format!("{}/{old}", applied.stack));
        }
        let alias = if resource.alias.is_some() { " with an alias" } else { "" };
        format!("relabel `{old}` as `{}`{alias}", resource.label)
    }

    fn shift(&mut self) -> Option<String> {
        let at = self.choose(|name| name.container().is_some())?;
        let Resource { name: Name::Item { container, .. }, stack, target, .. } =
            self.world.source.resources[at]
        else {
            return None;
        };
        let grows = self.dice.one_in(2);
        if grows {
            self.append_item(container, stack, target);
        }
        let container = Name::Container(container);
        let resources = &mut self.world.source.resources;
        let slots: Vec<usize> =
            (0..resources.len()).filter(|at| resources[*at].name.container() == Some(container)).collect();
        // An alias ties a label to one object.
        if slots.len() < 2 || slots.iter().any(|at| resources[*at].alias.is_some()) {
            return None;
        }
        let mut objects: Vec<_> =
            slots.iter().map(|at| (resources[*at].name, resources[*at].value.clone())).collect();
        if grows {
            objects.rotate_right(1);
        } else {
            objects.rotate_left(1);
        }
        for (at, object) in slots.iter().zip(objects) {
            (resources[*at].name, resources[*at].value) = object;
        }
        if grows {
            return Some(format!("insert an item at the front of the list in {container}"));
        }
        resources.remove(*slots.last()?);
        Some(format!("remove the first item of the list in {container}"))
    }

    fn move_to_target(&mut self) -> Option<String> {
        let at = self.choose(|_| true)?;
        let Source { targets, resources } = &mut self.world.source;
        let resource = &mut resources[at];
        resource.target = match resource.target {
            Role::Main => Role::Twin,
            Role::Twin => Role::Main,
            Role::Far => return None,
        };
        Some(format!("move `{}` to the target `{}`", resource.label, targets[&resource.target].label))
    }

    fn move_to_place(&mut self) -> Option<String> {
        // All accounts share the names of buckets.
        let moves_containers = !self.backend.is_bridged();
        let at =
            self.choose(|name| matches!(name, Name::Loose(_)) || moves_containers && name.is_container())?;
        let Source { targets, resources } = &mut self.world.source;
        let Resource { name, target, .. } = resources[at];
        let target = if target == Role::Far { Role::Main } else { Role::Far };
        for resource in
            resources.iter_mut().filter(|other| other.name == name || other.name.container() == Some(name))
        {
            resource.target = target;
        }
        Some(format!(
            "move `{}` to the target `{}` in another place",
            resources[at].label, targets[&target].label
        ))
    }
}

/// The items in the container of an item.
fn items_beside(source: &Source, item: Name) -> Vec<&Resource> {
    source.resources.iter().filter(|other| other.name.container() == item.container()).collect()
}

fn positional_label(item: Name, position: usize) -> String {
    format!("{}-{position}", item.container().unwrap_or(item))
}

/// Whether the list of an item is labelled by position, and has only gained or lost items at its front.
fn is_plain_shift(applied: &Source, source: &Source, item: &Resource) -> bool {
    let mut lists = Vec::new();
    for version in [applied, source] {
        let items = items_beside(version, item.name);
        let is_in_list = |(position, other): (usize, &&Resource)| {
            other.label == positional_label(item.name, position)
                && other.stack == item.stack
                && other.target == item.target
                // A secret does not show that it has moved along with its name.
                && !other.value.starts_with(SECRET)
        };
        if !items.iter().enumerate().all(is_in_list) {
            return false;
        }
        lists.push(items.iter().map(|other| (other.name, &other.value)).collect::<Vec<_>>());
    }
    lists[0].ends_with(&lists[1]) || lists[1].ends_with(&lists[0])
}

/// Removes the items of a container from a forma.
pub(crate) fn drop_items(source: &mut Source, container: Name) {
    source.resources.retain(|resource| resource.name.container() != Some(container));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Context;
    use crate::oracle::{Command, Expected};
    use std::collections::BTreeSet;

    fn applied(seed: u64) -> Editor {
        let mut editor = Editor::new(Backend::Local, seed);
        editor.world.run(&Command::Apply, Context::Normal);
        editor
    }

    #[test]
    fn every_edit_is_safe_and_keeps_labels_and_names_unique() {
        for seed in 0..50 {
            let mut editor = applied(seed);
            for _ in 0..20 {
                let edit = editor.dice.pick(Edit::WEIGHTED).unwrap();
                let before = editor.world.source.clone();
                let described = editor.attempt(edit);
                let source = &editor.world.source;
                assert_eq!(described.is_some(), *source != before, "{edit:?}");
                let labels: BTreeSet<_> = source.resources.iter().map(|resource| &resource.label).collect();
                assert_eq!([labels.len(), source.objects().len()], [source.resources.len(); 2]);
                let expected = editor.world.clone().run(&Command::Apply, Context::Normal);
                assert_eq!(expected, Expected::Leaves(source.objects()), "{edit:?}");
            }
        }
    }

    #[test]
    fn a_shift_gives_every_remaining_item_another_label_and_keeps_its_value() {
        for seed in 0..10 {
            let mut editor = applied(seed);
            editor.attempt(Edit::Shift).unwrap();
            let World { source, applied, .. } = &editor.world;
            let items = applied.resources.iter().filter(|resource| resource.name.container().is_some());
            let kept: Vec<_> = items.filter_map(|old| Some((old, source.at(old.address())?))).collect();
            assert!(kept.len() >= 2);
            assert!(kept.iter().all(|(old, new)| old.label != new.label && old.value == new.value));
        }
    }
}
