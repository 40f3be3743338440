//! The dependencies between formae: the names that each declares and needs. A forma is identified by its position.

use crate::lookups::LookupTrace;
use formwork_core_model::{RefTarget, references_in};
use formwork_forma::Forma;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Something that one forma declares and others may need.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// A stack, by its label.
    Stack(String),
    /// A target, by its label.
    Target(String),
    /// A policy, by its label.
    Policy(String),
    /// The Terraform state with this address, whose place a root takes.
    State(String),
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stack(label) => write!(formatter, "the stack `{label}`"),
            Self::Target(label) => write!(formatter, "the target `{label}`"),
            Self::Policy(label) => write!(formatter, "the policy `{label}`"),
            Self::State(_) => formatter.write_str("the Terraform state"),
        }
    }
}

impl Name {
    pub(super) fn stack(&self) -> Option<&str> {
        if let Self::Stack(label) = self { Some(label) } else { None }
    }

    /// The names that a forma declares. A stack counts if it gets resources or outputs.
    pub(super) fn declared_by(forma: &Forma) -> BTreeSet<Self> {
        let declared = forma.stacks.iter().map(|stack| &*stack.label);
        let filled = forma.resources.iter().map(|resource| &*resource.stack);
        let stacks = declared.chain(filled).chain(forma.all_outputs().filter_map(|output| output.stack));
        let mut names: BTreeSet<Self> = stacks.map(|label| Self::Stack(label.to_owned())).collect();
        names.extend(forma.targets.iter().map(|target| Self::Target(target.label.to_string())));
        names.extend(forma.policies.iter().map(|policy| Self::Policy(policy.label.to_string())));
        names.extend(forma.root_states.iter().filter_map(|state| state.address.clone()).map(Self::State));
        names
    }

    /// The names that a forma refers to. A generator is a resource, and so is found by its stack.
    pub(super) fn referred_by(forma: &Forma) -> BTreeSet<Self> {
        let mut names = BTreeSet::new();
        let mut add = |to: &RefTarget| {
            names.extend(match to {
                RefTarget::Resource { stack, .. } => {
                    stack.as_ref().map(|key| Self::Stack(key.name.to_string()))
                }
                RefTarget::Stack(key) => Some(Self::Stack(key.name.to_string())),
                RefTarget::Target(label) => Some(Self::Target(label.to_string())),
                RefTarget::Policy(label) => Some(Self::Policy(label.to_string())),
            });
        };
        for resource in &forma.resources {
            resource.lifecycle.depends_on.iter().for_each(&mut add);
        }
        let properties = forma.resources.iter().map(|resource| &resource.properties);
        let configs = forma.targets.iter().map(|target| &target.config);
        for value in properties.chain(configs).chain(forma.all_outputs().map(|output| output.value)) {
            references_in(value).for_each(|reference| add(&reference.to));
        }
        names.extend(forma.known_stacks.iter().map(|known| Self::Stack(known.label.to_string())));
        names.extend(forma.known_targets.iter().map(|known| Self::Target(known.label.to_string())));
        let used = forma.resources.iter().map(|resource| resource.target.as_str());
        names.extend(used.filter(|label| !label.is_empty()).map(|label| Self::Target(label.to_owned())));
        let policies = forma.stacks.iter().flat_map(|stack| stack.policies.iter().flatten());
        let shared = policies.filter_map(|policy| policy["$ref"].as_str()?.strip_prefix("policy://"));
        names.extend(shared.map(|label| Self::Policy(label.to_owned())));
        names
    }

    /// The names that an evaluation's lookups depend on.
    pub(super) fn looked_up_by(trace: &LookupTrace) -> impl Iterator<Item = Self> + '_ {
        let stacks = trace.stacks.iter().chain(trace.resources.iter().map(|(stack, _)| stack));
        let states = trace.missing_states.iter().cloned().map(Self::State);
        stacks.cloned().map(Self::Stack).chain(states).chain(trace.targets.iter().cloned().map(Self::Target))
    }
}

#[derive(Default)]
struct Node {
    after: BTreeSet<usize>,
    declares: BTreeSet<Name>,
    needs: BTreeSet<Name>,
}

/// A dependency: a forma, the one that it depends on, and the name that it needs; `None` for a declared dependency.
pub type Link = (usize, usize, Option<Name>);

/// The dependencies as far as they are known.
#[derive(Default)]
pub struct Graph {
    nodes: Vec<Node>,
    /// The forma that declares each name. Of several it is the first that was settled, or until then the first found.
    owners: BTreeMap<Name, usize>,
    /// The names that no forma is assumed to declare.
    outside: BTreeSet<Name>,
}

impl Graph {
    /// A graph with only the declared dependencies of each forma.
    pub fn new(after: impl Iterator<Item = BTreeSet<usize>>) -> Self {
        Self { nodes: after.map(|after| Node { after, ..Node::default() }).collect(), ..Self::default() }
    }

    /// Records the names of a forma. Returns whether one was assumed to be outside, which withdraws all such assumptions.
    pub(super) fn declare(&mut self, at: usize, names: BTreeSet<Name>) -> bool {
        let contradicts = !self.outside.is_disjoint(&names);
        if contradicts {
            self.outside.clear();
        }
        for name in &names {
            self.owners.entry(name.clone()).or_insert(at);
        }
        self.nodes[at].declares = names;
        contradicts
    }

    /// Makes a settled forma the owner of its targets and policies, unless another settled one is. Their users need only
    /// one of the formae that declare them, and an unsettled one may be downstream of those users.
    pub(super) fn take_shared_names(&mut self, at: usize, settled: &[usize]) {
        for name in &self.nodes[at].declares {
            if matches!(name, Name::Target(_) | Name::Policy(_))
                && let Some(owner) = self.owners.get_mut(name)
                && !settled.contains(owner)
            {
                *owner = at;
            }
        }
    }

    pub(super) fn set_needs(&mut self, at: usize, names: BTreeSet<Name>) {
        self.nodes[at].needs = names;
    }

    pub(super) fn assume_outside(&mut self, names: impl IntoIterator<Item = Name>) {
        self.outside.extend(names);
    }

    pub(super) fn owner(&self, name: &Name) -> Option<usize> {
        self.owners.get(name).copied()
    }

    /// The labels of a forma's stacks.
    pub(super) fn stacks(&self, at: usize) -> impl Iterator<Item = &str> {
        self.nodes[at].declares.iter().filter_map(Name::stack)
    }

    /// The stacks that a forma declares, or that are assumed to be outside.
    pub(super) fn resolved_stacks(&self) -> impl Iterator<Item = &Name> {
        self.owners.keys().chain(&self.outside).filter(|name| name.stack().is_some())
    }

    /// The names that a forma needs, and of which it is not known who declares them.
    pub(super) fn unresolved(&self, at: usize) -> impl Iterator<Item = &Name> {
        let needs = self.nodes[at].needs.iter();
        needs.filter(|name| !self.owners.contains_key(*name) && !self.outside.contains(*name))
    }

    fn links(&self, at: usize) -> Vec<Link> {
        let node = &self.nodes[at];
        let foreign = node.needs.difference(&node.declares);
        let named = foreign.filter_map(|name| Some((at, self.owner(name)?, Some(name.clone()))));
        named.chain(node.after.iter().map(|other| (at, *other, None))).filter(|link| link.1 != at).collect()
    }

    /// The formae that one depends on directly.
    pub fn upstream(&self, at: usize) -> BTreeSet<usize> {
        self.links(at).into_iter().map(|(_, other, _)| other).collect()
    }

    /// Some formae with all that is upstream of them.
    pub fn with_upstream(&self, formae: impl IntoIterator<Item = usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        let mut open: Vec<usize> = formae.into_iter().collect();
        while let Some(at) = open.pop() {
            if found.insert(at) {
                open.extend(self.upstream(at));
            }
        }
        found
    }

    /// A cycle among some formae, each of which depends on another of them.
    pub fn cycle(&self, among: &BTreeSet<usize>) -> Vec<Link> {
        let mut path: Vec<Link> = Vec::new();
        let mut next = among.first().copied();
        while let Some(at) = next {
            if let Some(start) = path.iter().position(|link| link.0 == at) {
                return path.split_off(start);
            }
            let link = self.links(at).into_iter().find(|link| among.contains(&link.1));
            next = link.as_ref().map(|link| link.1);
            path.extend(link);
        }
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stack(label: &str) -> Name {
        Name::Stack(label.to_owned())
    }

    #[test]
    fn a_cycle_leaves_out_the_formae_that_only_lead_to_it() {
        let mut graph = Graph::new([vec![1], vec![], vec![1]].into_iter().map(BTreeSet::from_iter));
        graph.declare(2, [stack("c")].into());
        graph.set_needs(1, [stack("c")].into());
        assert_eq!(graph.cycle(&[0, 1, 2].into()), [(1, 2, Some(stack("c"))), (2, 1, None)]);
    }

    #[test]
    fn a_target_that_two_formae_declare_does_not_order_them() {
        let mut graph = Graph::new(vec![BTreeSet::new(); 3].into_iter());
        let target = BTreeSet::from([Name::Target("cloud".to_owned())]);
        for at in 0..3 {
            graph.set_needs(at, target.clone());
        }
        graph.declare(0, target.clone());
        graph.declare(1, target);
        assert_eq!([1, 2].map(|at| graph.upstream(at)), [BTreeSet::new(), BTreeSet::from([0])]);
    }

    #[test]
    fn the_user_of_a_target_follows_the_first_settled_forma_that_declares_it() {
        let mut graph = Graph::new([vec![1], vec![], vec![]].into_iter().map(BTreeSet::from_iter));
        let target = BTreeSet::from([Name::Target("cloud".to_owned())]);
        graph.declare(0, target.clone());
        graph.set_needs(1, target.clone());
        graph.declare(2, target);
        graph.take_shared_names(2, &[2]);
        assert_eq!(graph.upstream(1), BTreeSet::from([2]));
        graph.take_shared_names(0, &[2, 1, 0]);
        assert_eq!(graph.upstream(1), BTreeSet::from([2]));
    }

    #[test]
    fn a_declaration_withdraws_the_assumption_that_its_stack_is_outside() {
        let mut graph = Graph::new(vec![BTreeSet::new(); 2].into_iter());
        graph.set_needs(0, [stack("b"), stack("other")].into());
        graph.assume_outside([stack("b"), stack("other")]);
        assert_eq!(graph.unresolved(0).count(), 0);
        assert!(graph.declare(1, [stack("b")].into()));
        assert_eq!(graph.unresolved(0).collect::<Vec<_>>(), [&stack("other")]);
    }
}
