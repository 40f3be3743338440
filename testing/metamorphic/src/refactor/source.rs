//! A project's source files, and the refactorings that a user makes to them.

use crate::declared::{Declaration, Declared, Key, Sort};
use crate::generate::declared;
use crate::pkl::{Address, HEADER, Site, definition, variable};
use formwork_sim::Chance;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// The first number of resources that edits add. Nothing refers to them.
const ADDED: u8 = 150;

/// A stack, labelled `s` and its number.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stack {
    pub(super) file: u8,
    /// In days.
    pub(super) ttl: Option<u8>,
}

/// All files of a project. The name of each object is fixed, so every resource stays the same object throughout.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub(super) resources: Vec<Declared>,
    pub(super) addresses: BTreeMap<Key, Address>,
    pub(super) stacks: BTreeMap<u8, Stack>,
    /// For each target, labelled `t` and its number: the number of the link through which it reaches the cloud.
    pub(super) targets: BTreeMap<u8, u8>,
    /// The next unused number, for anything.
    pub(super) next: u8,
}

impl Source {
    pub(super) fn new(declaration: Declaration) -> Self {
        Self {
            addresses: declaration
                .resources
                .iter()
                .map(|resource| (resource.key, Address::from_declared(resource)))
                .collect(),
            resources: declaration.resources,
            stacks: [0, 1].map(|stack| (stack, Stack { file: 0, ttl: None })).into(),
            targets: [(0, 0), (1, 1)].into(),
            next: 2,
        }
    }

    pub(super) fn files(&self) -> BTreeSet<u8> {
        self.stacks.values().map(|stack| stack.file).collect()
    }

    /// The module of one file.
    pub(super) fn text(&self, file: u8, site: Site<'_>) -> String {
        let mut text = String::from(HEADER);
        let mut listed = Vec::new();
        for (number, stack) in self.stacks.iter().filter(|(_, stack)| stack.file == file) {
            let ttl = |days| format!("; policies = new {{ new formae.TTLPolicy {{ ttl = {days}.d }} }}");
            let policies = stack.ttl.map_or_default(ttl);
            let _ = writeln!(
                text,
                "local stack{number} = new formae.Stack {{ label = \"s{number}\"{policies} }}"
            );
            listed.push(format!("stack{number}"));
        }
        for (number, link) in &self.targets {
            let Site { directory, canary } = site;
            let config =
                format!("directory = \"{directory}/link{link}\"; token = formae.value(\"{canary}\").opaque");
            let target = format!("label = \"t{number}\"; config = new cloud.Config {{ {config} }}");
            let _ = writeln!(text, "local target{number} = new formae.Target {{ {target} }}");
            listed.push(format!("target{number}"));
        }
        for resource in self.resources.iter().filter(|resource| self.file_of(resource.key) == file) {
            let _ = writeln!(text, "{}", definition(resource, &self.addresses, site));
            listed.push(variable(resource.key));
        }
        text + "forma {\n  " + &listed.join("\n  ") + "\n}\n"
    }

    /// Makes a few random changes, and returns their names and the file that must be applied first: the one that
    /// resources move into.
    pub(super) fn refactor(&mut self, chance: &mut Chance) -> (Vec<&'static str>, u8) {
        let before = self.clone();
        let mut names = Vec::from_iter(self.change_files(chance));
        let file = pick(chance, self.files()).unwrap_or_default();
        for _ in 0..=chance.below(3) {
            names.extend(self.change(chance, file));
        }
        self.write_aliases(chance, &before, file);
        (names, file)
    }

    fn change_files(&mut self, chance: &mut Chance) -> Option<&'static str> {
        let stack = pick(chance, self.stacks.keys().copied())?;
        let file = self.stacks[&stack].file;
        match chance.below(8) {
            0 | 1 => {
                let file = self.fresh();
                self.stacks.get_mut(&stack)?.file = file;
                Some("split a file")
            }
            2 => {
                let other = pick(chance, self.files().into_iter().filter(|other| *other != file))?;
                self.stacks
                    .values_mut()
                    .filter(|stack| stack.file == other)
                    .for_each(|stack| stack.file = file);
                Some("merge files")
            }
            _ => None,
        }
    }

    fn change(&mut self, chance: &mut Chance, file: u8) -> Option<&'static str> {
        let own = self.stacks.iter().filter(|(_, stack)| stack.file == file).map(|(number, _)| *number);
        let stack = pick(chance, own.clone())?;
        let other = pick(chance, own)?;
        let target = pick(chance, self.targets.keys().copied())?;
        let key = pick(chance, self.addresses.keys().copied().filter(|key| self.file_of(*key) == file));
        let fresh = self.fresh();
        match chance.below(12) {
            0 | 1 => {
                let key = pick(chance, self.addresses.keys().copied())?;
                let is_own = self.file_of(key) == file;
                self.addresses.get_mut(&key)?.stack = stack;
                Some(if is_own { "move to another stack" } else { "move to another file" })
            }
            2 => {
                self.addresses.get_mut(&key?)?.label = format!("{}-{fresh}", key?.label());
                Some("rename a resource")
            }
            3 => {
                self.addresses.get_mut(&key?)?.target = target;
                Some("move to another target")
            }
            4 => {
                self.stacks.insert(fresh, Stack { file, ttl: None });
                self.move_all(stack, fresh, || chance.happens(500));
                Some("split a stack")
            }
            5 if stack != other => {
                self.move_all(other, stack, || true);
                if chance.happens(500) {
                    self.stacks.remove(&other);
                }
                Some("merge stacks")
            }
            6 => {
                let renamed = self.stacks.remove(&stack)?;
                self.stacks.insert(fresh, renamed);
                self.move_all(stack, fresh, || true);
                Some("rename a stack")
            }
            7 => {
                let link = self.targets.remove(&target)?;
                self.targets.insert(fresh, link);
                self.addresses
                    .values_mut()
                    .filter(|address| address.target == target)
                    .for_each(|address| address.target = fresh);
                Some("rename a target")
            }
            8 => {
                self.targets.insert(target, fresh);
                Some("readdress a target")
            }
            9 => {
                let ttl = &mut self.stacks.get_mut(&stack)?.ttl;
                *ttl = ttl.is_none().then_some(fresh);
                Some("add or remove a policy")
            }
            _ => self.edit(chance, key, stack, target, fresh),
        }
    }

    /// An ordinary edit, so that there are calls that can fail while resources move.
    fn edit(
        &mut self,
        chance: &mut Chance,
        key: Option<Key>,
        stack: u8,
        target: u8,
        fresh: u8,
    ) -> Option<&'static str> {
        let key = if key.is_some() && chance.happens(500) { key } else { None };
        match key {
            // A stack without resources would be left as it is.
            Some(key)
                if key.slot >= ADDED
                    && self
                        .addresses
                        .values()
                        .filter(|address| address.stack == self.addresses[&key].stack)
                        .count()
                        > 1 =>
            {
                self.resources.retain(|resource| resource.key != key);
                self.addresses.remove(&key);
                Some("remove a resource")
            }
            Some(key) if key.sort != Sort::Named => {
                self.resources.iter_mut().find(|resource| resource.key == key)?.tier = Some(fresh);
                Some("update a resource")
            }
            _ => {
                let key = Key { sort: pick(chance, [Sort::Resource, Sort::Named])?, slot: ADDED + fresh };
                self.resources.push(declared(key));
                self.addresses.insert(key, Address { label: key.label(), alias: None, stack, target });
                Some("add a resource")
            }
        }
    }

    /// Writes the aliases that the manual asks for, and at times one that is not needed or is left over.
    fn write_aliases(&mut self, chance: &mut Chance, before: &Self, file: u8) {
        for (key, address) in &mut self.addresses {
            let Some(old) = before.addresses.get(key) else { continue };
            if (&old.label, old.stack) == (&address.label, address.stack) {
                if address.alias.is_some() && !chance.happens(500) {
                    address.alias = None;
                }
                continue;
            }
            let is_declared = self.stacks.get(&old.stack).is_some_and(|stack| stack.file == file);
            let has_known_id = matches!(key.sort, Sort::Named | Sort::Child);
            address.alias = if !is_declared || chance.happens(200) {
                Some(format!("s{}/{}", old.stack, old.label))
            } else if old.label != address.label && (!has_known_id || chance.happens(200)) {
                Some(old.label.clone())
            } else {
                None
            };
        }
    }

    fn move_all(&mut self, from: u8, to: u8, mut wanted: impl FnMut() -> bool) {
        self.addresses
            .values_mut()
            .filter(|address| address.stack == from && wanted())
            .for_each(|address| address.stack = to);
    }

    pub(super) fn file_of(&self, key: Key) -> u8 {
        self.stacks[&self.addresses[&key].stack].file
    }

    fn fresh(&mut self) -> u8 {
        self.next += 1;
        self.next - 1
    }
}

pub(super) fn pick<T: Copy>(chance: &mut Chance, from: impl IntoIterator<Item = T>) -> Option<T> {
    chance.pick(&Vec::from_iter(from)).copied()
}
