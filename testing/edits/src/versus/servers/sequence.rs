//! Draws the steps of a seed. Each is an ordinary edit that OpenTofu makes, so no refusal is needed.

use super::Provider;
use super::config::{Identity, Relabel, Resource, Stack, Stage};
use super::kinds::{Kind, Kubernetes, Vault};
use crate::Dice;
use std::collections::BTreeSet;

const ROUNDS: usize = 4;
const EDITS_IN_A_ROUND: usize = 3;
/// An edit that is drawn may be impossible.
const MOST_ATTEMPTS: usize = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Apply,
    /// OpenTofu applies the stack, and Formwork imports its state and applies the generated code.
    Import,
    Plan,
    Destroy,
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) command: Command,
    pub(super) stack: Stack,
    /// The edits before the command, for the story.
    pub(super) edits: Vec<String>,
}

pub(super) fn generate(provider: Provider, seed: u64) -> Vec<Step> {
    let mut dice = Dice::new(seed);
    let mut stacks = empty_stacks(&mut dice);
    let first = if dice.one_in(3) { Command::Import } else { Command::Apply };
    let mut editor = Editor {
        dice,
        kinds: Kind::all_of(provider),
        last_id: 0,
        touched: BTreeSet::new(),
        taken: Vec::new(),
    };
    let resources = editor.first_resources();
    let unedited = |command, stack: &Stack| Step { command, stack: stack.clone(), edits: Vec::new() };

    let mut steps = Vec::new();
    for stack in &mut stacks {
        stack.resources.clone_from(&resources);
        stack.resources.retain(|resource| stack.stages.contains(&resource.identity.stage));
        steps.push(unedited(first, stack));
    }
    for _ in 0..ROUNDS {
        let stack = editor.dice.pick(&mut stacks).expect("there is a stack");
        let edits = editor.round(&stack.stages, &mut stack.resources);
        steps.push(Step { command: Command::Apply, stack: stack.clone(), edits });
    }
    while let Some(stack) = editor.dice.take(&mut stacks) {
        steps.extend([Command::Plan, Command::Destroy].map(|command| unedited(command, &stack)));
    }
    steps
}

fn empty_stacks(dice: &mut Dice) -> Vec<Stack> {
    let relies_on_variables = dice.one_in(2);
    let both = Stack {
        name: "both",
        stages: Stage::BOTH.into(),
        in_variables: Stage::Dev,
        relies_on_variables,
        resources: Vec::new(),
    };
    if dice.one_in(3) {
        return vec![both];
    }
    // Either only the variables differ, or only the settings.
    let own = |stage: Stage| Stack {
        name: stage.name(),
        stages: vec![stage],
        in_variables: if relies_on_variables { stage } else { Stage::Dev },
        ..both.clone()
    };
    Stage::BOTH.map(own).into()
}

struct Editor {
    dice: Dice,
    kinds: Vec<Kind>,
    last_id: usize,
    /// The resources that this round's edits affect. With two edits of one, OpenTofu's result depends on its order.
    touched: BTreeSet<usize>,
    /// The identities before and in this round. OpenTofu would race the create of one with its delete.
    taken: Vec<Identity>,
}

impl Editor {
    /// The same objects on both servers.
    fn first_resources(&mut self) -> Vec<Resource> {
        let mut resources = Vec::new();
        for kind in self.kinds.clone() {
            for _ in 0..self.dice.between(1, 2) + kind.parents().len() + kind.areas().len() / 2 {
                self.touched.clear();
                self.add(Stage::Dev, kind, &mut resources);
            }
        }
        for mut twin in resources.clone() {
            twin.label = format!("prod_{}", twin.id);
            twin.id += self.last_id;
            twin.identity.stage = Stage::Prod;
            for parent in &mut twin.identity.parents {
                *parent += self.last_id;
            }
            resources.push(twin);
        }
        self.last_id *= 2;
        resources
    }

    fn round(&mut self, stages: &[Stage], resources: &mut Vec<Resource>) -> Vec<String> {
        self.touched.clear();
        self.taken = resources.iter().map(|resource| resource.identity.clone()).collect();
        for resource in resources.iter_mut() {
            resource.relabel = None;
            resource.is_replaced = false;
        }
        (0..MOST_ATTEMPTS).filter_map(|_| self.edit(stages, resources)).take(EDITS_IN_A_ROUND).collect()
    }

    fn edit(&mut self, stages: &[Stage], resources: &mut Vec<Resource>) -> Option<String> {
        if self.dice.one_in(5) {
            let stage = *self.dice.pick(stages)?;
            let kind = *self.dice.pick(&self.kinds)?;
            return self.add(stage, kind, resources);
        }
        let index = self.dice.pick(0..resources.len())?;
        let affected = affected_by(resources[index].id, resources);
        if !self.touched.is_disjoint(&affected)
            || resources[index].identity.kind == Kind::Vault(Vault::Bearer)
        {
            return None;
        }
        let edit = match self.dice.between(1, 16) {
            1 => change_value(&mut resources[index])?,
            2 | 3 => self.relabel(&mut resources[index]),
            4..=6 => self.rename(&mut resources[index])?,
            7 | 8 => remove(index, resources)?,
            9..=11 => self.substitute(index, resources)?,
            _ => replace(&mut resources[index])?,
        };
        self.touched.extend(affected);
        Some(edit)
    }

    fn add(&mut self, stage: Stage, kind: Kind, resources: &mut Vec<Resource>) -> Option<String> {
        let mut parents = Vec::new();
        for &parent_kind in kind.parents() {
            let fits = |parent: &&Resource| {
                parent.identity.kind == parent_kind
                    && parent.identity.stage == stage
                    && !self.touched.contains(&parent.id)
            };
            parents.push(self.dice.pick(resources.iter().filter(fits))?.id);
        }
        let area = self.dice.pick(kind.areas()).copied().unwrap_or_default();
        let mut identity = Identity { stage, kind, parents, area, name: "" };
        // The first name that is free here is often taken under another parent, and on the other server.
        identity = self.with_free_name(&identity).unwrap_or(identity);
        let lacks_name = identity.name.is_empty() && !kind.names().is_empty();
        if lacks_name || self.taken.contains(&identity) {
            return None;
        }
        let added = self.declare(identity, 1);
        let edit = format!("add {}", added.address());
        let parents = vec![added.id];
        resources.push(added);
        if kind == Kind::Vault(Vault::Token) {
            let bearer = Identity { stage, kind: Kind::Vault(Vault::Bearer), parents, area: "", name: "" };
            resources.push(self.declare(bearer, 1));
        }
        Some(edit)
    }

    fn declare(&mut self, identity: Identity, value: usize) -> Resource {
        self.last_id += 1;
        let id = self.last_id;
        self.touched.insert(id);
        self.touched.extend(&identity.parents);
        self.taken.push(identity.clone());
        let label = format!("{}_{id}", identity.stage.name());
        Resource { id, label, identity, value, relabel: None, fixed_setting: false, is_replaced: false }
    }

    /// Removes a resource with its children, and adds copies of them with new labels, under another name.
    fn substitute(&mut self, index: usize, resources: &mut Vec<Resource>) -> Option<String> {
        // Under OpenTofu, the delete of one entry conflicts with the simultaneous create of another in its map.
        if resources[index].identity.kind == Kind::Kubernetes(Kubernetes::Entry) {
            return None;
        }
        let identity = self.with_free_name(&resources[index].identity)?;
        let old = resources.remove(index);
        let new = self.declare(identity, old.value);
        for child in resources.iter_mut() {
            if let Some(parent) = child.identity.parents.iter_mut().find(|parent| **parent == old.id) {
                *parent = new.id;
                *child = self.declare(child.identity.clone(), child.value);
            }
        }
        let edit = format!("substitute {} for {}", new.address(), old.address());
        resources.insert(index, new);
        Some(edit)
    }

    fn with_free_name(&self, identity: &Identity) -> Option<Identity> {
        let mut named = identity.kind.names().iter().map(|&name| Identity { name, ..identity.clone() });
        named.find(|identity| !self.taken.contains(identity))
    }

    fn relabel(&mut self, resource: &mut Resource) -> String {
        let old_address = resource.address();
        let has_alias = self.dice.one_in(3);
        let edit = format!("relabel {old_address}, {} an alias", if has_alias { "with" } else { "without" });
        resource.label.push_str("_new");
        resource.relabel = Some(Relabel { old_address, has_alias });
        edit
    }

    /// Most parents are renamed in place, and their children are then replaced.
    fn rename(&mut self, resource: &mut Resource) -> Option<String> {
        // The provider would leave the key of the old field manager behind.
        if resource.identity.kind == Kind::Kubernetes(Kubernetes::Entry) {
            return None;
        }
        resource.identity = self.with_free_name(&resource.identity)?;
        self.taken.push(resource.identity.clone());
        Some(format!("rename the object of {} to {}", resource.address(), resource.identity.name))
    }
}

fn change_value(resource: &mut Resource) -> Option<String> {
    if !resource.identity.kind.has_value() {
        return None;
    }
    resource.value += 1;
    Some(format!("change the value of {}", resource.address()))
}

fn replace(resource: &mut Resource) -> Option<String> {
    if !resource.identity.kind.is_replaceable() {
        return None;
    }
    resource.is_replaced = true;
    resource.fixed_setting ^= true;
    Some(format!("replace {} under its name", resource.address()))
}

/// Removes a resource with its children, unless they are the last. No child has children of its own.
fn remove(index: usize, resources: &mut Vec<Resource>) -> Option<String> {
    let id = resources[index].id;
    if resources.iter().all(|resource| is_or_is_child_of(id, resource)) {
        return None;
    }
    let edit = format!("remove {}", resources[index].address());
    resources.retain(|resource| !is_or_is_child_of(id, resource));
    Some(edit)
}

/// A resource, its children, and the parents of all these.
fn affected_by(id: usize, resources: &[Resource]) -> BTreeSet<usize> {
    let mut affected = BTreeSet::new();
    for resource in resources.iter().filter(|resource| is_or_is_child_of(id, resource)) {
        affected.insert(resource.id);
        affected.extend(&resource.identity.parents);
    }
    affected
}

fn is_or_is_child_of(id: usize, resource: &Resource) -> bool {
    resource.id == id || resource.identity.parents.contains(&id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(provider: Provider) -> Vec<Step> {
        (1..=60).flat_map(|seed| generate(provider, seed)).collect()
    }

    #[test]
    fn no_object_is_declared_twice_and_parents_are_on_their_childs_server() {
        for Step { stack, .. } in Provider::ALL.into_iter().flat_map(steps) {
            for Resource { identity, .. } in &stack.resources {
                assert_eq!(stack.resources.iter().filter(|other| other.identity == *identity).count(), 1);
                assert!(identity.parents.iter().all(|id| stack.get(*id).identity.stage == identity.stage));
            }
        }
    }

    #[test]
    fn each_layout_is_imported_and_each_kind_gets_each_of_its_edits() {
        for provider in Provider::ALL {
            let steps = steps(provider);
            let imports = steps.iter().filter(|step| step.command == Command::Import);
            let layouts: BTreeSet<_> =
                imports.map(|step| (step.stack.stages.len(), step.stack.relies_on_variables)).collect();
            assert_eq!(layouts.len(), 4);
            for kind in Kind::all_of(provider) {
                let mut verbs = vec!["remove", "relabel"];
                if kind.is_replaceable() {
                    verbs.push("replace");
                }
                if !kind.names().is_empty() && kind != Kind::Kubernetes(Kubernetes::Entry) {
                    verbs.push("substitute");
                }
                for verb in verbs {
                    let wanted = format!("{verb} {}.", kind.type_name());
                    assert!(
                        steps.iter().flat_map(|step| &step.edits).any(|edit| edit.starts_with(&wanted)),
                        "{wanted}"
                    );
                }
            }
        }
    }
}
