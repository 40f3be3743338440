//! Charts that look up objects, and the decision which of them wait: a plan that writes such an object leaves the chart
//! as it is, and a later plan renders it again. No I/O.

use crate::{Awaited, Forma, LookupKind, Part, Resource, Waiting, WaitingChart};
use formwork_core_model::{Diagnostic, Expr, Json, Path, RefTarget, references_in};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

const NAMESPACE: &str = "K8S::Core::Namespace";
const DEFINITION: &str = "K8S::Apiextensions::CustomResourceDefinition";
const CUSTOM: &str = "K8S::Custom::Resource";

/// The lookups of one expansion of a chart.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// The objects and lists that it has asked for.
    pub asked: Vec<ObjectQuery>,
    /// The type and the id of each object that it has found, and that another declaration has applied.
    pub managed: Vec<(String, String)>,
    /// Whether one of its lookups may have found too little.
    pub has_missed: bool,
    /// Whether the command can leave the chart waiting.
    pub may_wait: bool,
    /// Whether it was rendered.
    pub completeness: Completeness,
}

/// How far the expansion of a chart has got. Unless it is whole, its resources only hold its place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Completeness {
    /// It has its resources, or errors that no lookup explains.
    #[default]
    Whole,
    /// It has errors, which may go away once the objects that it looks up are written.
    Failed,
    /// It has failed without a cluster to ask.
    Blind,
}

/// The arguments of a `lookup`. An empty namespace or name stands for any.
#[derive(Clone, Debug, Default)]
pub struct ObjectQuery {
    /// The kind, such as `Secret`.
    pub kind: String,
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectQuery {
    /// Whether a resource may declare such an object, itself or as one of a chart's hooks.
    pub fn matches(&self, type_name: &str, properties: &Expr) -> bool {
        let text = |path: &Path| properties.at(path).and_then(Expr::into_plain);
        // A value that is not known yet may be any.
        let is_named = |object: &Path| {
            [("namespace", &self.namespace), ("name", &self.name)].into_iter().all(|(key, wanted)| {
                let declared = text(&object.key("metadata").key(key));
                wanted.is_empty() || declared.as_ref().and_then(Json::as_str).is_none_or(|own| own == wanted)
            })
        };
        if type_name != CUSTOM {
            let kind = type_name.strip_prefix("K8S::").and_then(|rest| rest.rsplit("::").next());
            return kind == Some(self.kind.as_str()) && is_named(&Path::root());
        }
        let hooks = (0..).map(|at: usize| Path::of(["spec", "hooks"]).index(at));
        let objects = std::iter::once(Path::root()).chain(hooks);
        let mut kinds = objects.map_while(|object| Some((text(&object.key("kind"))?, object)));
        kinds.any(|(kind, object)| kind == self.kind && is_named(&object))
    }
}

/// A chart of a forma that has looked something up.
#[derive(Clone, Debug)]
pub struct Observer {
    /// Its stack.
    pub stack: Arc<str>,
    /// Its label, which is the group of its resources.
    pub label: Arc<str>,
    /// The label of its target.
    pub target: Arc<str>,
    /// Its lookups.
    pub seen: Observations,
    /// The errors to report if it has [failed](Completeness::Failed), and does not wait.
    pub failure: Vec<Diagnostic>,
}

impl Observer {
    fn is_rendered(&self) -> bool {
        self.seen.completeness == Completeness::Whole
    }

    fn has(&self, resource: &Resource) -> bool {
        resource.stack == self.stack && resource.group.as_ref() == Some(&self.label)
    }

    fn asks_for(&self, resource: &Resource) -> bool {
        resource.target.as_str() == &*self.target
            && self
                .seen
                .asked
                .iter()
                .any(|own| own.matches(resource.type_name.as_str(), &resource.properties))
    }

    /// Whether one of its resources is applied while it waits. Other objects need these without saying so.
    fn goes_ahead(&self, resource: &Resource) -> bool {
        let type_name = resource.type_name.as_str();
        type_name == NAMESPACE || type_name == DEFINITION && !self.asks_for(resource)
    }
}

/// The changes that a plan makes to objects.
#[derive(Debug, Default)]
pub struct Writes {
    /// The [addresses](Resource::address) of the resources whose objects it creates or changes.
    pub written: BTreeSet<String>,
    /// The type and the id of each object that it deletes, with its resource.
    pub deleted: Vec<((String, String), Awaited)>,
}

/// The errors of the charts that have failed.
#[derive(Debug, Default)]
pub struct Failures {
    /// Those of the charts that have nothing to wait for.
    pub fatal: Vec<Diagnostic>,
    /// Those of the charts that wait for a dependency, which is not known to write an object that they look up.
    pub doubtful: Vec<Diagnostic>,
}

impl Resource {
    /// `STACK/TYPE/LABEL`.
    pub fn address(&self) -> String {
        format!("{}/{}/{}", self.stack, self.type_name, self.label)
    }
}

impl Part {
    /// Whether the file comes after a stack, or reads its outputs.
    fn follows(&self, stack: &str) -> bool {
        self.after.iter().any(|own| **own == *stack)
            || self.lookups.iter().any(|own| own.kind == LookupKind::Stack && own.name == stack)
    }
}

impl Forma {
    /// The charts that its plan leaves as they are.
    pub fn waiting_charts(&self) -> impl Iterator<Item = &WaitingChart> {
        self.waiting.iter().filter_map(|waiting| waiting.chart.as_ref())
    }

    /// Whether its plan leaves out some of the resources that it would otherwise change, other than by `--only`.
    pub fn leaves_out(&self) -> bool {
        !self.selection.exclude.is_empty() || self.waiting_charts().next().is_some()
    }

    /// Whether its plan decides about a chart: one may wait for a resource that is not among the `applied` ones.
    pub fn may_wait(&self, applied: &BTreeSet<String>) -> bool {
        self.observers.iter().any(|observer| {
            let is_awaited = |resource: &Resource| {
                !observer.has(resource)
                    && observer.asks_for(resource)
                    && !applied.contains(&resource.address())
            };
            observer.seen.completeness == Completeness::Failed
                || !observer.seen.managed.is_empty()
                || self.resources.iter().any(is_awaited)
        })
    }

    /// Makes the charts wait that are not rendered, so that no plan takes their placeholders for their objects.
    pub fn hold_unrendered(&mut self) {
        if self.observers.iter().all(Observer::is_rendered) {
            return;
        }
        let graph = Dependents::from_forma(self);
        let unrendered = self.observers.iter().filter(|observer| !observer.is_rendered());
        let entry = |observer| self.entry(observer, &graph.behind(self.members(observer)), Vec::new());
        self.waiting = unrendered.map(entry).collect();
    }

    /// Makes exactly the charts wait that look up an object in `writes`, or one of another waiting chart. None waits for a
    /// resource that needs it, or whose address is among the `applied` ones: that one may change in every plan.
    pub fn hold_charts(&mut self, writes: &Writes, applied: &BTreeSet<String>) -> Failures {
        let mut graph = Dependents::from_forma(self);
        let mut failures = Failures::default();
        let mut held: BTreeSet<usize> = BTreeSet::new();
        let mut waiting = Vec::new();
        // Of two charts that look at each other, the one that cannot go first waits.
        let mut open: Vec<&Observer> = self.observers.iter().collect();
        open.sort_by_key(|observer| observer.is_rendered());
        let mut at = 0;
        while let Some(observer) = open.get(at).copied() {
            let members = self.members(observer);
            let behind = graph.behind(members.clone());
            let is_pending = |other: &usize| {
                let resource = &self.resources[*other];
                let address = resource.address();
                (writes.written.contains(&address) || held.contains(other))
                    && !(behind.contains(other) || observer.has(resource) || applied.contains(&address))
            };
            let asked = (0..self.resources.len()).filter(|other| observer.asks_for(&self.resources[*other]));
            let mut awaited: Vec<usize> = asked.filter(is_pending).collect();
            // A hook or a controller may write the object that it has missed.
            if awaited.is_empty() && !observer.is_rendered() && observer.seen.has_missed {
                awaited = graph.before(&members).filter(is_pending).collect();
                if !awaited.is_empty() {
                    failures.doubtful.extend(observer.failure.iter().cloned());
                }
            }
            if awaited.is_empty() && observer.seen.completeness != Completeness::Blind {
                at += 1;
                continue;
            }
            let waits_for = awaited.iter().map(|other| &self.resources[*other]).map(|resource| Awaited {
                stack: resource.stack.to_string(),
                output: None,
                resource: Some(resource.label.to_string()),
            });
            waiting.push(self.entry(observer, &behind, waits_for.collect()));
            for other in awaited {
                graph.0[other].extend(&members);
            }
            held.extend(behind);
            // The charts that were passed over may look at this one's objects.
            open.remove(at);
            at = 0;
        }
        for observer in open {
            if !observer.is_rendered() {
                failures.fatal.extend(observer.failure.iter().cloned());
                waiting.push(self.entry(observer, &graph.behind(self.members(observer)), Vec::new()));
                continue;
            }
            // An object stays while a resource that is left out depends on it. So none is, and the chart is planned twice.
            let deleted = writes.deleted.iter().filter(|(object, _)| observer.seen.managed.contains(object));
            let waits_for: Vec<Awaited> = deleted.map(|(_, resource)| resource.clone()).collect();
            if !waits_for.is_empty() {
                waiting.push(self.entry(observer, &BTreeSet::new(), waits_for));
            }
        }
        self.waiting.retain(|waiting| waiting.chart.is_none());
        self.waiting.extend(waiting);
        failures
    }

    /// The stacks with a waiting chart, or with a resource that waits with one.
    pub fn unfinished_stacks(&self) -> Vec<String> {
        let mut stacks = BTreeSet::new();
        for chart in self.waiting_charts() {
            stacks.insert(chart.stack.as_str());
            let held = self.resources.iter().filter(|own| chart.resources.contains(&own.address()));
            stacks.extend(held.map(|own| &*own.stack));
        }
        stacks.into_iter().map(str::to_owned).collect()
    }

    /// The files that come after the stack of a waiting chart, and so have to wait too.
    pub fn parts_behind_charts(&self) -> Vec<Waiting> {
        let mut found = Vec::new();
        for part in &self.parts {
            let stacks = self.waiting_charts().map(|chart| chart.stack.as_str());
            let stacks: BTreeSet<&str> = stacks.filter(|stack| part.follows(stack)).collect();
            if !stacks.is_empty() {
                let whole = |stack: &str| Awaited { stack: stack.to_owned(), ..Awaited::default() };
                let waits_for = stacks.into_iter().map(whole).collect();
                found.push(Waiting { source: part.source.clone(), waits_for, ..Waiting::default() });
            }
        }
        found
    }

    /// The positions of the resources that wait if a chart does.
    fn members(&self, observer: &Observer) -> Vec<usize> {
        let waits = |resource: &Resource| observer.has(resource) && !observer.goes_ahead(resource);
        (0..self.resources.len()).filter(|at| waits(&self.resources[*at])).collect()
    }

    /// The entry of a waiting chart. One that awaits no resource waits for its target.
    fn entry(&self, observer: &Observer, held: &BTreeSet<usize>, mut waits_for: Vec<Awaited>) -> Waiting {
        let Observer { stack, label, target, .. } = observer;
        if waits_for.is_empty() {
            waits_for.push(Awaited {
                stack: stack.to_string(),
                output: None,
                resource: Some(target.to_string()),
            });
        }
        let resources = held.iter().map(|at| self.resources[*at].address()).collect();
        Waiting {
            source: format!("{stack}/{label}"),
            stacks: Vec::new(),
            waits_for,
            chart: Some(WaitingChart { stack: stack.to_string(), label: label.to_string(), resources }),
        }
    }
}

/// For each resource of a forma, the positions of those that directly depend on it.
struct Dependents(Vec<Vec<usize>>);

impl Dependents {
    fn from_forma(forma: &Forma) -> Self {
        let resources = &forma.resources;
        let positions: HashMap<String, usize> = resources.iter().map(Resource::address).zip(0..).collect();
        let mut dependents = vec![Vec::new(); resources.len()];
        for (at, resource) in resources.iter().enumerate() {
            let mut needed = resource.lifecycle.depends_on.clone();
            let target = forma.targets.iter().find(|target| target.label == resource.target);
            for value in std::iter::once(&resource.properties).chain(target.map(|target| &target.config)) {
                needed.extend(references_in(value).map(|reference| reference.to.clone()));
            }
            for on in needed {
                let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = on else {
                    continue;
                };
                if let Some(other) = positions.get(&format!("{}/{type_name}/{label}", stack.name)) {
                    dependents[*other].push(at);
                    continue;
                }
                // It may be an object of a chart that is not rendered.
                for chart in
                    forma.observers.iter().filter(|own| !own.is_rendered() && *own.stack == *stack.name)
                {
                    for member in forma.members(chart) {
                        dependents[member].push(at);
                    }
                }
            }
        }
        // A chart depends on the files that its own follows, and those that follow its own depend on it.
        for observer in &forma.observers {
            let members = forma.members(observer);
            let own = forma.part_of(&observer.stack);
            for (at, resource) in resources.iter().enumerate() {
                if own.is_some_and(|part| part.follows(&resource.stack)) {
                    dependents[at].extend(&members);
                } else if forma.part_of(&resource.stack).is_some_and(|part| part.follows(&observer.stack))
                    && let Some(first) = members.first()
                {
                    dependents[*first].push(at);
                }
            }
        }
        Self(dependents)
    }

    /// These resources, and all that depend on them.
    fn behind(&self, mut open: Vec<usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        while let Some(at) = open.pop() {
            if found.insert(at) {
                open.extend(&self.0[at]);
            }
        }
        found
    }

    /// The resources that one of these depends on directly.
    fn before(&self, members: &[usize]) -> impl Iterator<Item = usize> {
        (0..self.0.len()).filter(move |at| self.0[*at].iter().any(|other| members.contains(other)))
    }
}

#[cfg(test)]
mod tests;
