//! Decides which forma is evaluated or planned next, and which formae wait. It makes no request itself.
//!
//! A forma is settled once its place in the result is decided, which needs all that are upstream of it to be. It is
//! opaque while its stacks are not known.

use super::attempt::{Attempt, Ending, Evaluator, Purpose};
use super::files::{self, ListedFile};
use super::graph::{Graph, Name};
use super::planned::Planned;
use super::root_inputs::RootInput;
use super::{AllFormae, AllInput, Member};
use crate::context::{BoxFuture, Context, Notice};
use crate::error::{AllError, LoadError};
use crate::forma::Evaluated;
use crate::forma::shared_variables::SharedVariables;
use crate::forma::unchecked::unchecked_warning;
use crate::locked_providers::versions_near;
use crate::lookups::{LookupTrace, Lookups, StackSource};
use formwork_api::StackOutputs;
use formwork_core_model::{Diagnostics, ProjectId, RefTarget, SourceMap, references_in};
use formwork_forma::{Awaited, Forma, LookupKind, MergeError, Waiting, wire};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

/// The next thing that an assembly needs from its caller.
pub(super) enum Step {
    /// The planned outputs of these formae, for [`Assembly::add_plan`].
    Plan(Box<Evaluated>),
    /// The stacks of the state, for [`Assembly::add_stacks`].
    ListStacks,
    Done,
}

#[derive(Default)]
enum State {
    #[default]
    Unread,
    Read(Box<Attempt>),
    Settled(Outcome),
}

enum Outcome {
    Included(Box<Forma>),
    Waiting(Vec<Awaited>),
    /// It is selected, but cannot be evaluated, and nothing waits for it.
    Absent,
    /// It is not selected, or is applied already.
    LeftOut,
    Failed,
    /// It is downstream of a failed one.
    Skipped,
    /// It is selected for a destroy, but other environments have it too.
    Spared,
}

/// The result of the command's earlier rounds for a forma.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Earlier {
    Done,
    Failed,
}

/// How much is known of the names that a forma declares.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Names {
    Untried,
    Opaque,
    Known,
}

struct Entry {
    listed: ListedFile,
    earlier: Option<Earlier>,
    names: Names,
    /// Whether an evaluation has reached its end.
    is_evaluated: bool,
    is_selected: bool,
    state: State,
}

pub(super) struct Assembly<'a> {
    context: &'a Context,
    evaluator: Evaluator<'a>,
    entries: Vec<Entry>,
    from: Option<usize>,
    graph: Graph,
    /// The settled formae, upstream first.
    order: Vec<usize>,
    planned: Planned,
    /// The stacks of the state, once they were needed.
    applied: Option<Vec<StackOutputs>>,
}

impl<'a> Assembly<'a> {
    pub(super) fn new(
        context: &'a Context,
        input: AllInput<'a>,
        lookups: &Lookups,
        purpose: Purpose,
    ) -> Result<Self, AllError> {
        let listed = files::listed(context)?;
        let mut from = None;
        if let Some(file) = input.from {
            let path = context.project()?.map_or_default(|project| project.path().to_owned());
            let position = listed.iter().position(|own| own.is(file));
            from = Some(position.ok_or_else(|| AllError::NotListed { file: file.to_owned(), path })?);
        }
        let entry = |listed: ListedFile| {
            let is_among = |files: &[PathBuf]| files.contains(&listed.file);
            let earlier = if is_among(input.failed) {
                Some(Earlier::Failed)
            } else {
                is_among(input.done).then_some(Earlier::Done)
            };
            let (names, state) = (Names::Untried, State::Unread);
            Entry { listed, earlier, names, is_evaluated: false, is_selected: false, state }
        };
        let evaluator = Evaluator {
            input,
            lookups: lookups.clone(),
            purpose,
            variables: SharedVariables::default(),
            unchecked: BTreeSet::new(),
            unset: BTreeSet::new(),
        };
        Ok(Self {
            context,
            evaluator,
            graph: Graph::new(listed.iter().map(|own| own.after.clone())),
            entries: listed.into_iter().map(entry).collect(),
            from,
            order: Vec::new(),
            planned: Planned::default(),
            applied: None,
        })
    }

    /// Evaluates and settles formae until it needs something from the server.
    pub(super) fn advance(&mut self) -> Result<Step, AllError> {
        while self.order.len() < self.entries.len() {
            let step = if let Some(at) = self.positions().find(|at| self.is_ready(*at)) {
                self.settle(at)?
            } else if let Some(at) = self.next_unread() {
                self.read(at)?;
                None
            } else {
                self.resolve_names()?
            };
            if let Some(step) = step {
                return Ok(step);
            }
        }
        Ok(Step::Done)
    }

    pub(super) fn add_plan(&mut self, response: &Value) -> Result<(), AllError> {
        self.planned.add(response)
    }

    pub(super) fn list_stacks(&self) -> BoxFuture<'static, Result<Vec<StackOutputs>, AllError>> {
        let listing = self.evaluator.lookups.applied_stacks();
        Box::pin(
            async move { listing.await.map_err(|error| AllError::Whole(Box::new(LoadError::Lookup(error)))) },
        )
    }

    /// Takes the stacks of each opaque forma from the state.
    pub(super) fn add_stacks(&mut self, applied: Vec<StackOutputs>) {
        for at in self.opaque() {
            let own = applied.iter().filter(|stack| self.entries[at].listed.has_applied(stack));
            let names: BTreeSet<Name> = own.map(|stack| Name::Stack(stack.stack.clone())).collect();
            if !names.is_empty() {
                self.declare(at, names);
            }
        }
        self.applied = Some(applied);
    }

    /// Warns of the lookups that a check has not performed. Those of a listed forma's outputs are how a project is meant
    /// to be linked, so they get no warning.
    pub(super) fn warn_of_unchecked(&self) {
        let stacks = self.positions().flat_map(|at| self.graph.stacks(at));
        let own: BTreeSet<String> = stacks.map(|stack| LookupKind::Stack.subject(stack)).collect();
        let others: Vec<String> = self.evaluator.unchecked.difference(&own).cloned().collect();
        if !others.is_empty() {
            let mut found = Diagnostics::default();
            found.push(unchecked_warning(&others, self.entries.iter().all(|entry| entry.is_evaluated)));
            self.context.notify(Notice::Warnings { diagnostics: &found, map: &SourceMap::default() });
        }
    }

    /// The variables for which a check has used a dummy value.
    pub(super) fn unset(&self) -> Vec<String> {
        self.evaluator.unset.iter().cloned().collect()
    }

    /// Rejects passing over an opaque forma as never applied while a stack that no forma declares may be its own.
    pub(super) fn check_absent(&self) -> Result<(), AllError> {
        for at in self.opaque().into_iter().filter(|at| matches!(self.outcome(*at), Some(Outcome::Absent))) {
            let listed = &self.entries[at].listed;
            let mut stacks = Vec::new();
            for stack in self.applied.iter().flatten() {
                if self.graph.owner(&Name::Stack(stack.stack.clone())).is_some() {
                    continue;
                }
                let is_listed = self.entries.iter().any(|entry| entry.listed.has_applied(stack));
                if listed.may_have_applied(stack, is_listed) {
                    stacks.push(stack.stack.clone());
                }
            }
            if !stacks.is_empty() {
                return Err(AllError::UnclaimedStacks { file: listed.source.clone(), stacks });
            }
        }
        Ok(())
    }

    /// The result, and the lookups that a check has not performed.
    pub(super) fn finish(mut self) -> Result<(AllFormae, Vec<String>), AllError> {
        let is_complete = self.entries.iter().all(|entry| entry.is_evaluated);
        self.evaluator.variables.check(self.context, self.evaluator.input.properties, is_complete)?;
        let (mut members, mut skipped, mut waiting, mut parts) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for at in std::mem::take(&mut self.order) {
            let State::Settled(outcome) = std::mem::take(&mut self.entries[at].state) else { continue };
            let mut member = self.member(at);
            match outcome {
                Outcome::Included(forma) => {
                    member.description.clone_from(&forma.description);
                    parts.push(self.part(at, *forma));
                }
                Outcome::Waiting(waits_for) => {
                    member.waits_for.clone_from(&waits_for);
                    waiting.push(Waiting {
                        source: member.source.clone(),
                        stacks: member.stacks.clone(),
                        waits_for,
                        chart: None,
                    });
                }
                Outcome::Absent => {}
                Outcome::LeftOut | Outcome::Failed => continue,
                Outcome::Skipped | Outcome::Spared => {
                    skipped.push(member);
                    continue;
                }
            }
            members.push(member);
        }
        let mut evaluated = self.merged(parts)?;
        evaluated.forma.waiting.extend(waiting);
        Ok((AllFormae { evaluated, members, skipped }, self.evaluator.unchecked.into_iter().collect()))
    }

    fn member(&self, at: usize) -> Member {
        let source = |at: usize| self.entries[at].listed.source.clone();
        Member {
            file: self.entries[at].listed.file.clone(),
            source: source(at),
            stacks: self.graph.stacks(at).map(str::to_owned).collect(),
            upstream: self.graph.upstream(at).into_iter().map(source).collect(),
            waits_for: Vec::new(),
            description: None,
        }
    }

    /// A forma as [`Forma::merge`] takes it. It also comes after the stacks whose values its outputs pass on, since no step
    /// waits for those. Its stacks keep the providers of its own project.
    fn part(&self, at: usize, mut forma: Forma) -> (String, Forma, Vec<Arc<str>>) {
        let listed = &self.entries[at].listed;
        let locked = versions_near(&listed.file.canonicalize().unwrap_or_default()).unwrap_or_default();
        for stack in self.graph.stacks(at).filter(|_| !locked.is_empty()) {
            let of_roots = forma.stack_providers.remove(stack).unwrap_or_default();
            forma.stack_providers.entry(stack.to_owned()).or_insert(locked.clone()).extend(of_roots);
        }
        let declared = listed.after.iter().flat_map(|other| self.graph.stacks(*other));
        let mut after: Vec<Arc<str>> = declared.map(Arc::from).collect();
        for output in forma.all_outputs() {
            for reference in references_in(output.value) {
                if let RefTarget::Resource { stack: Some(stack), .. } = &reference.to
                    && self.graph.stacks(at).all(|own| *own != *stack.name)
                    && after.iter().all(|known| **known != *stack.name)
                {
                    after.push(Arc::from(&*stack.name));
                }
            }
        }
        (listed.source.clone(), forma, after)
    }

    fn positions(&self) -> std::ops::Range<usize> {
        0..self.entries.len()
    }

    fn outcome(&self, at: usize) -> Option<&Outcome> {
        if let State::Settled(outcome) = &self.entries[at].state { Some(outcome) } else { None }
    }

    fn is_included(&self, at: usize) -> bool {
        matches!(self.outcome(at), Some(Outcome::Included(_)))
    }

    /// Whether those downstream of a forma cannot be planned.
    fn blocks(&self, at: usize) -> bool {
        matches!(self.outcome(at), Some(Outcome::Waiting(_) | Outcome::Failed | Outcome::Skipped))
    }

    fn opaque(&self) -> Vec<usize> {
        self.positions().filter(|at| self.entries[*at].names != Names::Known).collect()
    }

    /// Whether a forma is read, and all that it is known to depend on is settled.
    fn is_ready(&self, at: usize) -> bool {
        matches!(self.entries[at].state, State::Read(_))
            && self.graph.unresolved(at).next().is_none()
            && self.graph.upstream(at).into_iter().all(|other| self.outcome(other).is_some())
    }

    /// The next forma to evaluate. One that is named like a stack which another needs goes first, which saves evaluations.
    fn next_unread(&self) -> Option<usize> {
        let needed = self.positions().flat_map(|at| self.graph.unresolved(at)).filter_map(Name::stack);
        let needed: Vec<&str> = needed.collect();
        let is_likely = |at: usize| {
            let source = &self.entries[at].listed.source;
            let name = source.trim_end_matches("/main.pkl").trim_end_matches(".pkl").rsplit('/').next();
            name.is_some_and(|name| needed.iter().any(|stack| stack.contains(name)))
        };
        let unread = self.positions().filter(|at| matches!(self.entries[*at].state, State::Unread));
        unread.min_by_key(|at| !is_likely(*at))
    }

    /// Evaluates a forma with the outputs that are known by now.
    fn read(&mut self, at: usize) -> Result<(), AllError> {
        let is_new = self.entries[at].earlier.is_none();
        let sources = (is_new && self.evaluator.purpose == Purpose::Apply).then(|| self.sources(at));
        let Attempt { ending, trace } = self.evaluator.attempt(&self.entries[at].listed, sources.as_ref());
        let may_be_early = trace.reads_data && self.evaluator.purpose == Purpose::Apply;
        let may_pass = may_be_early || trace.rejected.is_some() || self.may_be_edited(&ending, &trace);
        let ending = match ending {
            Ending::Failed(error) if is_new && !may_pass => {
                return Err(self.failure(at, error));
            }
            ending => ending,
        };
        let mut needs: BTreeSet<Name> = Name::looked_up_by(&trace).collect();
        let mut declared = None;
        if let Ending::Evaluated(forma) = &ending {
            needs.extend(Name::referred_by(forma));
            declared = Some(Name::declared_by(forma));
            self.entries[at].is_evaluated = true;
        }
        let is_stopped = matches!(ending, Ending::Stopped);
        self.graph.set_needs(at, needs);
        self.entries[at].state = State::Read(Box::new(Attempt { ending, trace }));
        match declared {
            Some(names) => self.declare(at, names),
            None if is_stopped => {}
            None => self.outline(at),
        }
        Ok(())
    }

    /// Whether an evaluation with the applied answers may have failed only because the formae were edited since.
    fn may_be_edited(&self, ending: &Ending, trace: &LookupTrace) -> bool {
        let is_invalid =
            matches!(ending, Ending::Failed(error) if matches!(**error, LoadError::Invalid { .. }));
        self.evaluator.purpose == Purpose::Destroy && trace.has_lookups && is_invalid
    }

    /// The source of each stack whose outputs a forma can be given.
    fn sources(&self, at: usize) -> BTreeMap<String, StackSource> {
        let source = |name: &Name| {
            let stack = name.stack()?;
            // The server rejects a lookup of the forma's own stack.
            let is_own = self.graph.stacks(at).any(|own| own == stack);
            let source = match self.graph.owner(name).filter(|owner| *owner != at && !is_own) {
                Some(owner) if self.planned.formae.contains(&owner) => self.planned.source(stack),
                Some(owner) if !matches!(self.outcome(owner), Some(Outcome::LeftOut)) => return None,
                _ => StackSource::State,
            };
            Some((stack.to_owned(), source))
        };
        self.graph.resolved_stacks().filter_map(source).collect()
    }

    /// Records the names of a forma. If one was taken to be outside the project, all formae are evaluated again.
    fn declare(&mut self, at: usize, names: BTreeSet<Name>) {
        self.entries[at].names = Names::Known;
        if self.graph.declare(at, names) {
            for entry in &mut self.entries {
                entry.state = State::Unread;
            }
            self.order.clear();
            self.planned = Planned::default();
        }
    }

    /// Tries once to learn the names of a forma that was not evaluated to its end.
    fn outline(&mut self, at: usize) {
        if self.entries[at].names == Names::Untried {
            self.entries[at].names = Names::Opaque;
            if let Some(names) = self.evaluator.outline(&self.entries[at].listed) {
                self.declare(at, names);
            }
        }
    }

    fn failure(&self, at: usize, error: Box<LoadError>) -> AllError {
        AllError::Load { file: self.entries[at].listed.source.clone(), error }
    }

    fn conclude(&mut self, at: usize, outcome: Outcome) {
        self.entries[at].state = State::Settled(outcome);
        self.order.push(at);
        self.outline(at);
        self.graph.take_shared_names(at, &self.order);
    }

    /// Settles a [ready](Self::is_ready) forma, or evaluates it again, unless that needs a step first.
    fn settle(&mut self, at: usize) -> Result<Option<Step>, AllError> {
        let upstream = self.graph.upstream(at);
        let is_selected = self.from.is_none_or(|from| from == at)
            || upstream.iter().any(|other| self.entries[*other].is_selected);
        self.entries[at].is_selected = is_selected;
        let blockers: Vec<usize> = upstream.into_iter().filter(|other| self.blocks(*other)).collect();
        let outcome = match self.entries[at].earlier {
            Some(Earlier::Done) => Outcome::LeftOut,
            Some(Earlier::Failed) => Outcome::Failed,
            None if blockers.is_empty() => {
                let source = &self.entries[at].listed.source;
                match self.evaluator.input.behind_charts.iter().find(|waiting| waiting.source == *source) {
                    Some(waiting) => Outcome::Waiting(waiting.waits_for.clone()),
                    None => return self.judge(at),
                }
            }
            None => self.blocked_by(&blockers),
        };
        self.conclude(at, outcome);
        Ok(None)
    }

    /// The outcome of a forma that depends on these, which [block](Self::blocks) it.
    fn blocked_by(&self, blockers: &[usize]) -> Outcome {
        if blockers.iter().any(|other| !matches!(self.outcome(*other), Some(Outcome::Waiting(_)))) {
            return Outcome::Skipped;
        }
        Outcome::Waiting(blockers.iter().flat_map(|other| self.whole(*other)).collect())
    }

    /// A forma as something to wait for: its stacks, or else its file.
    fn whole(&self, at: usize) -> Vec<Awaited> {
        let mut names: Vec<&str> = self.graph.stacks(at).collect();
        if names.is_empty() {
            names.push(&self.entries[at].listed.source);
        }
        names.into_iter().map(|name| Awaited { stack: name.to_owned(), ..Awaited::default() }).collect()
    }

    /// [`settle`](Self::settle), for a forma that nothing upstream blocks.
    fn judge(&mut self, at: usize) -> Result<Option<Step>, AllError> {
        let State::Read(attempt) = &self.entries[at].state else { return Ok(None) };
        let is_selected = self.entries[at].is_selected;
        let is_apply = self.evaluator.purpose == Purpose::Apply;
        // Its lookups may fail if the formae that it needs were never applied. That matters only if it was itself.
        let may_be_edited = self.may_be_edited(&attempt.ending, &attempt.trace);
        let is_dispensable = may_be_edited || attempt.trace.rejected.is_some() && !(is_apply && is_selected);
        if is_dispensable && self.applied.is_none() {
            return Ok(Some(Step::ListStacks));
        }
        let mut changing = Vec::new();
        if is_apply {
            let mut unplanned = self.providers(at, &attempt.trace);
            unplanned.retain(|other| self.is_included(*other) && !self.planned.formae.contains(other));
            let inputs = self.root_inputs(at);
            let unasked =
                inputs.iter().filter(|(_, input)| !self.planned.asked_inputs.contains(&input.name()));
            unplanned.extend(unasked.map(|(owner, _)| *owner));
            changing = self.changes_read(at, &attempt.trace);
            changing.extend(self.awaited_by_roots(at, &attempt.trace));
            if !unplanned.is_empty() {
                return self.plan(unplanned).map(Some);
            }
        }
        let State::Read(attempt) = std::mem::take(&mut self.entries[at].state) else { return Ok(None) };
        let outcome = match attempt.ending {
            Ending::Stopped => return self.read(at).map(|()| None),
            _ if is_selected && self.evaluator.input.destroys && self.entries[at].listed.is_common => {
                Outcome::Spared
            }
            Ending::Waits(outputs) => Outcome::Waiting(outputs),
            _ if !changing.is_empty() => Outcome::Waiting(changing),
            Ending::Failed(error) if !may_be_edited && (!is_dispensable || self.was_applied(at)) => {
                return Err(self.failure(at, error));
            }
            _ if !is_selected => Outcome::LeftOut,
            Ending::Evaluated(forma) => Outcome::Included(forma),
            Ending::Failed(error) if self.was_applied(at) => match naming(&self.applied_stacks(at)?) {
                Some(forma) => Outcome::Included(Box::new(forma)),
                None => return Err(self.failure(at, error)),
            },
            Ending::Failed(_) | Ending::Unchecked => Outcome::Absent,
        };
        self.conclude(at, outcome);
        Ok(None)
    }

    /// The formae whose plans decide the answers to a forma's lookups.
    fn providers(&self, at: usize, trace: &LookupTrace) -> BTreeSet<usize> {
        let mut found: BTreeSet<usize> =
            Name::looked_up_by(trace).filter_map(|name| self.graph.owner(&name)).collect();
        if trace.reads_data {
            found.extend(&self.entries[at].listed.after);
        }
        found.remove(&at);
        found
    }

    /// The planned changes that a forma's lookups have come too early for. A data source may read anything of a forma that
    /// its own is declared to come after. If it has failed, it may also have missed an object that an output names.
    fn changes_read(&self, at: usize, trace: &LookupTrace) -> Vec<Awaited> {
        let mut found = Vec::new();
        for other in self.providers(at, trace).into_iter().filter(|other| self.is_included(*other)) {
            let owns = |name: Name| self.graph.owner(&name) == Some(other);
            let may_read_all = trace.rejected == Some(LookupKind::Data)
                || trace.reads_data && self.entries[at].listed.after.contains(&other);
            let reads_resource = trace.resources.iter().any(|(stack, label)| {
                owns(Name::Stack(stack.clone())) && self.planned.changes_resource(stack, label)
            });
            let reads_target = (trace.targets.iter())
                .any(|label| owns(Name::Target(label.clone())) && self.planned.changes_target(label));
            let has_changes = self.graph.stacks(other).any(|stack| self.planned.changes_stack(stack));
            if reads_resource || reads_target || may_read_all && has_changes {
                found.extend(self.whole(other));
            }
        }
        found
    }

    /// The references of a read forma's roots into other formae that are included, each with that forma.
    fn root_inputs(&self, at: usize) -> Vec<(usize, RootInput)> {
        let State::Read(attempt) = &self.entries[at].state else { return Vec::new() };
        let Ending::Evaluated(forma) = &attempt.ending else { return Vec::new() };
        let with_owner = |input: RootInput| {
            let owner = self.graph.owner(&Name::Stack(input.stack.clone()))?;
            self.is_included(owner).then_some((owner, input))
        };
        RootInput::all(forma).into_iter().filter_map(with_owner).collect()
    }

    /// The things without which a forma's roots cannot be planned: unknown inputs, and roots whose states they read.
    fn awaited_by_roots(&self, at: usize, trace: &LookupTrace) -> BTreeSet<Awaited> {
        let mut found = BTreeSet::new();
        for (_, input) in self.root_inputs(at) {
            let name = input.name();
            if self.planned.unknown_inputs.contains(&name) && self.planned.changes_stack(&input.stack) {
                let output = name.strip_prefix(&format!("{}/", input.stack)).map(str::to_owned);
                found.insert(Awaited { stack: input.stack, output, resource: None });
            }
        }
        let states = trace.missing_states.iter().cloned().map(Name::State);
        let names = states.chain(trace.absent_roots.iter().cloned().map(Name::Stack));
        let owners = names.filter_map(|name| self.graph.owner(&name));
        found.extend(owners.filter(|owner| self.is_included(*owner)).flat_map(|owner| self.whole(owner)));
        found
    }

    fn was_applied(&self, at: usize) -> bool {
        self.applied.iter().flatten().any(|stack| {
            self.entries[at].listed.has_applied(stack) || self.graph.stacks(at).any(|own| own == stack.stack)
        })
    }

    /// The existing stacks of a forma that cannot be evaluated: those that it names, and those last applied from its file.
    ///
    /// # Errors
    /// They are to be destroyed, and the two differ. The file may have been applied with other variables, for example.
    fn applied_stacks(&self, at: usize) -> Result<BTreeSet<String>, AllError> {
        let listed = &self.entries[at].listed;
        let outline = self.evaluator.outline(listed).unwrap_or_default();
        let mut stacks = BTreeSet::new();
        let mut is_certain = true;
        for stack in self.applied.iter().flatten() {
            let name = Name::Stack(stack.stack.clone());
            let (is_named, is_recorded) = (outline.contains(&name), listed.has_applied(stack));
            if is_named || is_recorded && self.graph.owner(&name).is_none_or(|owner| owner == at) {
                is_certain &= is_named && is_recorded;
                stacks.insert(stack.stack.clone());
            }
        }
        if self.evaluator.input.destroys && !is_certain {
            let stacks = stacks.into_iter().collect();
            return Err(AllError::UncertainStacks { file: listed.source.clone(), stacks });
        }
        Ok(stacks)
    }

    /// The step that plans some formae, with those that are upstream of them.
    fn plan(&mut self, formae: BTreeSet<usize>) -> Result<Step, AllError> {
        let wanted = self.graph.with_upstream(formae);
        let mut parts = Vec::new();
        for &at in self.order.iter().filter(|at| wanted.contains(*at)) {
            if let State::Settled(Outcome::Included(forma)) = &self.entries[at].state {
                parts.push(self.part(at, Forma::clone(forma)));
                self.planned.formae.insert(at);
            }
        }
        let mut evaluated = self.merged(parts)?;
        // One plan answers for all roots that are read by now.
        let inputs: Vec<_> = self.positions().flat_map(|at| self.root_inputs(at)).collect();
        for (_, input) in inputs.into_iter().filter(|(owner, _)| wanted.contains(owner)) {
            evaluated.forma.root_inputs.insert(input.name().into(), input.value());
            self.planned.asked_inputs.insert(input.name());
        }
        Ok(Step::Plan(Box::new(evaluated)))
    }

    /// Finds out more about the names that keep every remaining forma from being settled.
    ///
    /// # Errors
    /// All are known, so the formae form a cycle.
    fn resolve_names(&mut self) -> Result<Option<Step>, AllError> {
        let open: BTreeSet<usize> = self.positions().filter(|at| self.outcome(*at).is_none()).collect();
        if open.iter().any(|at| self.entries[*at].names == Names::Untried) {
            for at in open {
                self.outline(at);
            }
            return Ok(None);
        }
        let mut unresolved = self.unresolved_of(&open);
        if unresolved.is_empty() {
            return Err(self.cycle(&open));
        }
        // Only a whole evaluation shows the states of a forma's roots, so these names are the last to be given up.
        let is_state = |name: &Name| matches!(name, Name::State(_));
        if unresolved.iter().all(is_state) {
            self.resolve_states(&open, unresolved);
            return Ok(None);
        }
        unresolved.retain(|name| !is_state(name));
        let opaque = self.opaque();
        if opaque.is_empty() || self.evaluator.purpose != Purpose::Apply {
            self.graph.assume_outside(unresolved);
            return Ok(None);
        }
        // An opaque forma may declare any of the names, except a stack that was applied from another file.
        let Some(applied) = &self.applied else { return Ok(Some(Step::ListStacks)) };
        let exists = |name: &&Name| applied.iter().any(|stack| name.stack() == Some(stack.stack.as_str()));
        let mut outside: BTreeSet<Name> = unresolved.iter().filter(exists).cloned().collect();
        let blockers: Vec<usize> = opaque.iter().copied().filter(|at| self.blocks(*at)).collect();
        if outside.is_empty() && self.block_one_in_doubt(&open, &blockers) {
            return Ok(None);
        }
        // Let the opaque formae advance first. A missing stack ends the command, so it is the last to be assumed.
        if outside.is_empty() {
            outside = self.unresolved_of(&self.graph.with_upstream(opaque));
            outside.retain(|name| name.stack().is_none());
        }
        self.graph.assume_outside(if outside.is_empty() { unresolved } else { outside });
        Ok(None)
    }

    /// Lets a reader of an undeclared state wait for the formae that could not be evaluated, since one may have that root.
    fn resolve_states(&mut self, open: &BTreeSet<usize>, states: BTreeSet<Name>) {
        let blockers: Vec<usize> =
            self.positions().filter(|at| self.blocks(*at) && !self.entries[*at].is_evaluated).collect();
        if !self.block_one_in_doubt(open, &blockers) {
            self.graph.assume_outside(states);
        }
    }

    /// Settles the first open forma with an unresolved name as blocked by `blockers`, which may declare that name.
    /// Returns whether it has.
    fn block_one_in_doubt(&mut self, open: &BTreeSet<usize>, blockers: &[usize]) -> bool {
        let is_doubtful =
            |at: &usize| self.entries[*at].earlier.is_none() && self.graph.unresolved(*at).next().is_some();
        let Some(at) = open.iter().copied().find(is_doubtful).filter(|_| !blockers.is_empty()) else {
            return false;
        };
        self.entries[at].is_selected = true;
        self.conclude(at, self.blocked_by(blockers));
        true
    }

    fn unresolved_of(&self, formae: &BTreeSet<usize>) -> BTreeSet<Name> {
        formae.iter().flat_map(|at| self.graph.unresolved(*at)).cloned().collect()
    }

    fn cycle(&self, among: &BTreeSet<usize>) -> AllError {
        let source = |at: usize| &self.entries[at].listed.source;
        let links = self.graph.cycle(among).into_iter().map(|(at, other, name)| match name {
            Some(name) => format!("`{}` needs {name} of `{}`", source(at), source(other)),
            None => format!("`{}` is listed after `{}`", source(at), source(other)),
        });
        AllError::Cycle { links: links.collect() }
    }

    fn merged(&self, parts: Vec<(String, Forma, Vec<Arc<str>>)>) -> Result<Evaluated, AllError> {
        let mut forma = Forma::merge(parts).map_err(|MergeError { diagnostics, map }| {
            AllError::Whole(Box::new(LoadError::Invalid { diagnostics, map }))
        })?;
        for Entry { listed, is_evaluated, .. } in &self.entries {
            if let Some(part) = forma.parts.iter_mut().find(|part| part.source == listed.source) {
                part.owner.clone_from(&listed.owner);
                part.is_unevaluated = !is_evaluated;
            }
        }
        Ok(Evaluated { drawn: Arc::new(forma.redacted_source()), forma })
    }
}

/// A forma that only names some stacks; `None` if there are none.
fn naming(stacks: &BTreeSet<String>) -> Option<Forma> {
    let declared: Value = stacks.iter().map(|label| json!({ "Label": label })).collect();
    wire::from_json(json!({ "Stacks": declared }), &ProjectId::from("")).ok().filter(|_| !stacks.is_empty())
}
