//! Random edits of a configuration. They need not be safe: either tool may refuse one.

use super::config::{Config, Kind, Name, Options, Resource, Value};
use crate::dice::Dice;

const FIRST_RESOURCES: usize = 6;
const MOST_EDITS_A_ROUND: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Edit {
    Change,
    Relabel,
    /// With an `alias` or a `moved` block.
    Move,
    Rename,
    SwapNames,
    /// One resource takes the name that another gives up.
    ChainNames,
    /// The resources of a kind are labelled by position, and one is inserted at the front.
    Shift,
    ChangeType,
    Add,
    Drop,
    /// A resource is removed, and one that differs only in its label and its name is added.
    Substitute,
    ToggleProtection,
    ToggleIgnoring,
    ToggleOrder,
    NextGeneration,
}

const WEIGHTED: [Edit; 19] = [
    Edit::Change,
    Edit::Change,
    Edit::Change,
    Edit::Relabel,
    Edit::Move,
    Edit::Rename,
    Edit::SwapNames,
    Edit::ChainNames,
    Edit::Shift,
    Edit::ChangeType,
    Edit::Add,
    Edit::Drop,
    Edit::Substitute,
    Edit::Substitute,
    Edit::Substitute,
    Edit::ToggleProtection,
    Edit::ToggleIgnoring,
    Edit::ToggleOrder,
    Edit::NextGeneration,
];

pub(super) struct Editor {
    pub(super) dice: Dice,
    pub(super) config: Config,
    /// The configuration that both tools last applied.
    pub(super) applied: Config,
    uses_aws: bool,
    last_number: u32,
}

impl Editor {
    /// Starts with a few resources, none of which is applied.
    pub(super) fn new(seed: u64, uses_aws: bool) -> Self {
        let config = Config { resources: Vec::new(), generation: 1 };
        let mut editor =
            Self { dice: Dice::new(seed), applied: config.clone(), config, uses_aws, last_number: 0 };
        // Few sequences use AWS, so each begins with a policy document.
        if uses_aws {
            editor.declare(Kind::Topic, Value::OwnName);
            let policy = Value::Read { id: editor.config.resources[0].id, number: editor.number() };
            editor.declare(Kind::Object, policy);
        }
        // Each sequence has a secret, and an object that another only names.
        let named = Value::Literal(editor.number());
        editor.declare(if uses_aws { Kind::LogGroup } else { Kind::File }, named);
        editor.declare(Kind::File, Value::Reference(editor.last_number));
        let keeper = Value::Literal(editor.number());
        editor.declare(Kind::Password, keeper);
        while editor.config.resources.len() < FIRST_RESOURCES {
            editor.add();
        }
        editor
    }

    /// Makes a few edits, and describes them.
    pub(super) fn round(&mut self) -> Vec<String> {
        let wanted = self.dice.between(1, MOST_EDITS_A_ROUND);
        let mut edits = WEIGHTED.to_vec();
        let mut described = Vec::new();
        while described.len() < wanted
            && let Some(edit) = self.dice.take(&mut edits)
        {
            described.extend(self.make(edit));
        }
        described
    }

    /// A resource to replace under its name, which another refers to.
    pub(super) fn choose_replaced(&mut self) -> Option<Resource> {
        let resources = &self.config.resources;
        // Two objects cannot have one name, and OpenTofu spreads that order to dependencies.
        if resources.iter().any(|resource| resource.options.creates_first) {
            return None;
        }
        let has_dependent = |resource: &&Resource| {
            resource.kind == Kind::LogGroup
                || resources.iter().any(|other| other.value.dependency() == Some(resource.id))
        };
        self.dice.pick(resources.iter().filter(has_dependent)).cloned()
    }

    /// Records that both tools have applied the configuration.
    pub(super) fn accept(&mut self) {
        for resource in &mut self.config.resources {
            resource.options.moved_from = None;
        }
        self.applied = self.config.clone();
    }

    pub(super) fn revert(&mut self) {
        self.config = self.applied.clone();
    }

    /// A number that no name, label or value has had.
    pub(super) fn number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    /// Returns `None`, and changes nothing, if no resource suits the edit.
    fn make(&mut self, edit: Edit) -> Option<String> {
        let index = self.choose(edit)?;
        let label = self.config.resources[index].label.clone();
        let number = self.number();
        match edit {
            Edit::Change => {
                self.config.resources[index].value = self.any_value(self.config.resources[index].kind, index);
            }
            Edit::Relabel => self.config.resources[index].label = format!("r{number}"),
            Edit::Move => {
                let resource = &mut self.config.resources[index];
                resource.options.moved_from =
                    Some(std::mem::replace(&mut resource.label, format!("r{number}")));
            }
            Edit::Rename => self.config.resources[index].name.number = number,
            Edit::SwapNames | Edit::ChainNames => {
                let other =
                    self.dice.pick(self.siblings(index).into_iter().filter(|other| *other != index))?;
                let resources = &mut self.config.resources;
                let taken = resources[index].name;
                resources[index].name = std::mem::replace(&mut resources[other].name, taken);
                if matches!(edit, Edit::ChainNames) {
                    resources[index].name.number = number;
                }
            }
            Edit::Shift => self.shift(index),
            Edit::ChangeType => {
                let resource = &mut self.config.resources[index];
                resource.kind = resource.kind.counterpart()?;
            }
            Edit::Add => return Some(format!("Add `{}`", self.add())),
            Edit::Drop => drop(self.config.resources.remove(index)),
            Edit::Substitute => {
                let Resource { kind, value, .. } = self.config.resources.remove(index);
                return Some(format!("Substitute `{}` for `{label}`", self.declare(kind, value)));
            }
            Edit::ToggleProtection => self.config.resources[index].options.is_protected ^= true,
            Edit::ToggleIgnoring => self.config.resources[index].options.ignores_value ^= true,
            Edit::ToggleOrder => self.config.resources[index].options.creates_first ^= true,
            Edit::NextGeneration => {
                self.config.generation += 1;
                return Some(format!("set the variable `generation` to {}", self.config.generation));
            }
        }
        Some(format!("{edit:?} `{label}`"))
    }

    /// The index of a random resource that suits an edit.
    fn choose(&mut self, edit: Edit) -> Option<usize> {
        let resources = &self.config.resources;
        let wants_generated = matches!(edit, Edit::Substitute) && !self.dice.one_in(3);
        let suits = |resource: &Resource| {
            let applied = self.applied.get(resource.id);
            // OpenTofu would create the object again with the declared value, where a move keeps the ignored one.
            let may_change_hands = !resource.options.ignores_value && resource.options.moved_from.is_none();
            match edit {
                // OpenTofu would race a log group's create with its delete, and a stream's with both.
                Edit::Relabel | Edit::Shift if resource.kind == Kind::LogGroup => false,
                Edit::Substitute if wants_generated => resource.kind.generated_attribute().is_some(),
                Edit::Relabel | Edit::SwapNames | Edit::ChainNames | Edit::Shift => may_change_hands,
                Edit::ChangeType => may_change_hands && resource.kind.counterpart().is_some(),
                Edit::Move => {
                    applied.is_some_and(|old| old.label == resource.label && old.kind == resource.kind)
                }
                Edit::ToggleIgnoring => applied == Some(resource),
                Edit::Drop | Edit::Substitute => {
                    resources.len() > 2
                        && resources.iter().all(|other| other.value.dependency() != Some(resource.id))
                }
                _ => true,
            }
        };
        self.dice.pick((0..resources.len()).filter(|index| suits(&resources[*index])))
    }

    /// The indices of the resources of one's kind that may change their objects.
    fn siblings(&self, index: usize) -> Vec<usize> {
        let resources = &self.config.resources;
        let is_sibling = |other: &Resource| {
            other.kind == resources[index].kind
                && !other.options.ignores_value
                && other.options.moved_from.is_none()
        };
        (0..resources.len()).filter(|other| is_sibling(&resources[*other])).collect()
    }

    fn shift(&mut self, index: usize) {
        let mut slots = self.siblings(index);
        // A reference in another slot could lead to itself.
        slots.retain(|slot| self.config.resources[*slot].value.dependency().is_none());
        let number = self.number();
        self.declare(self.config.resources[index].kind, Value::Literal(number));
        let resources = &mut self.config.resources;
        slots.push(resources.len() - 1);
        let mut objects: Vec<(Name, Value)> =
            slots.iter().map(|slot| (resources[*slot].name, resources[*slot].value)).collect();
        objects.rotate_right(1);
        for (slot, (name, value)) in slots.into_iter().zip(objects) {
            resources[slot].name = name;
            resources[slot].value = value;
        }
    }

    /// Appends a resource of any kind, and returns its label.
    fn add(&mut self) -> String {
        let kinds: &[Kind] =
            if self.uses_aws && !self.dice.one_in(5) { &Kind::OF_AWS } else { &Kind::WITHOUT_AWS };
        let kind = kinds[self.dice.between(0, kinds.len() - 1)];
        let value = self.any_value(kind, self.config.resources.len());
        self.declare(kind, value)
    }

    fn declare(&mut self, kind: Kind, value: Value) -> String {
        let id = self.number();
        let label = format!("r{id}");
        let name = Name { number: id, has_generation: self.dice.one_in(8) };
        self.config.resources.push(Resource {
            id,
            label: label.clone(),
            kind,
            name,
            value,
            options: Options::default(),
        });
        label
    }

    /// A value for the resource at an index.
    fn any_value(&mut self, kind: Kind, index: usize) -> Value {
        let number = self.number();
        if kind.generated_attribute().is_some() || kind == Kind::LogGroup {
            return Value::Literal(number);
        }
        match self.dice.between(1, 6) {
            1 => Value::Secret(number),
            2 => Value::OwnName,
            3..=5 => {
                let earlier = self.config.resources[..index].iter();
                let referable = earlier.filter(|other| other.kind.referable_attribute().is_some());
                match self.dice.pick(referable) {
                    None => Value::Literal(number),
                    Some(other) if self.dice.one_in(2) => Value::Read { id: other.id, number },
                    Some(other) => Value::Reference(other.id),
                }
            }
            _ => Value::Literal(number),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn edits_keep_labels_and_names_unique_and_references_backward() {
        for seed in 0..200 {
            let mut editor = Editor::new(seed, seed % 2 == 0);
            for _ in 0..10 {
                editor.accept();
                assert!(!editor.round().is_empty());
                let config = &editor.config;
                let labels: BTreeSet<_> = config.resources.iter().map(|resource| &resource.label).collect();
                let names: BTreeSet<_> =
                    config.resources.iter().map(|resource| config.listed_name(resource)).collect();
                assert_eq!([labels.len(), names.len()], [config.resources.len(); 2]);
                for (index, resource) in config.resources.iter().enumerate() {
                    if let Value::Reference(id) = resource.value {
                        assert!(config.resources[..index].iter().any(|earlier| earlier.id == id));
                    }
                }
            }
        }
    }
}
