//! Finds the objects that a rollback must keep, because a remaining object refers to them or names them.
//!
//! The result depends only on the plan, on the ends of its steps, and on objects that the rollback leaves alone. So a replay
//! finds the same, however many undos have run.
//!
//! A type with tiers, such as a Kubernetes kind, is ordered by rank, because its objects name each other without
//! references.

use crate::durable_state::OutcomeKind;
use crate::mentions::{Mention, MentionScope, mentions, ways_to_name};
use crate::progress::Progress;
use formwork_core_model::{Action, ErrorCode, Failure, Json, Label, RowRef, Step, StepId, TypeName, Undo};
use formwork_rules::Law;
use rustc_hash::{FxHashMap, FxHashSet};

/// The reason to keep an object.
#[derive(Clone, Debug)]
pub(crate) enum KeepReason {
    /// The object of this resource refers to it or names it.
    NamedBy(Label),
    /// Its undo would run hooks, which act on the object of this resource.
    HooksActOn(Label),
}

impl KeepReason {
    /// The reason as a failure, for the outcome of the undo that is left out.
    pub(crate) fn failure(&self) -> Failure {
        let message = match self {
            Self::NamedBy(label) => format!("kept, because `{label}` stays and needs it."),
            Self::HooksActOn(label) => format!("kept, because its hooks must not run while `{label}` stays."),
        };
        Failure::new(ErrorCode::Unknown, message)
    }
}

/// A search through the objects that an operation has created.
struct Search<'a> {
    progress: &'a Progress,
    /// The creates whose objects a rollback would delete.
    by_row: FxHashMap<&'a RowRef, &'a Step>,
    by_mention: FxHashMap<Mention, Vec<&'a Step>>,
    needed: FxHashMap<StepId, KeepReason>,
    /// The needed ones whose own needs are still to be added.
    open: Vec<&'a Step>,
}

/// The creates whose objects must stay.
pub(crate) fn find(progress: &Progress) -> FxHashMap<StepId, KeepReason> {
    let mut search = Search::new(progress);
    if !search.by_row.is_empty() {
        search.add_remaining_steps();
        search.add_remaining_rows();
        search.add_transitive();
    }
    search.needed
}

/// Whether a step created an object that the rollback retains, and that may need the object of the step `on`. It
/// may if it refers to that object, or is ordered after it by tier: a Kubernetes object names its namespace and its
/// CRD without a reference.
pub(crate) fn is_needed_by_retained(progress: &Progress, step: &Step, on: StepId) -> bool {
    let needs = |on: &Step| step.references.contains(&on.row) || progress.plan.only_follows(step, on);
    step.undo == Undo::KeepRetained
        && progress.made_by(step.id).is_some()
        && Law::Contents.is_enforced()
        && progress.plan.step(on).is_some_and(needs)
}

/// Whether objects of a type usually name each other without references. That is why they have tiers.
fn has_tiers(progress: &Progress, type_name: &TypeName) -> bool {
    progress.pinned(type_name).is_some_and(|pinned| pinned.has_tiers)
}

impl<'a> Search<'a> {
    fn new(progress: &'a Progress) -> Self {
        let mut by_row = FxHashMap::default();
        let mut by_mention: FxHashMap<Mention, Vec<&Step>> = FxHashMap::default();
        for step in &progress.plan.steps {
            if step.undo != Undo::DeleteCreated || progress.made_by(step.id).is_none() {
                continue;
            }
            by_row.insert(&step.row, step);
            let object = progress.row_of(step.id).and_then(|row| row.current.as_ref());
            for mention in object.into_iter().flat_map(ways_to_name) {
                by_mention.entry(mention).or_default().push(step);
            }
        }
        Self { progress, by_row, by_mention, needed: FxHashMap::default(), open: Vec::new() }
    }

    /// Adds the needs of the objects that steps have written or declared, and that the rollback leaves as they are.
    fn add_remaining_steps(&mut self) {
        let progress = self.progress;
        let mut released = FxHashSet::default();
        for step in &progress.plan.steps {
            let track = &progress.facts.steps[step.id.index()].forward;
            let Some(ending) = track.ending() else { continue };
            // A write that did not succeed may have taken effect, as in a rollout that does not become ready.
            let is_without_effect = match ending.how {
                OutcomeKind::Failed => !track.was_accepted || step.action != Action::Update,
                how => matches!(how, OutcomeKind::Skipped | OutcomeKind::Collided),
            };
            if is_without_effect
                || !progress.layout.rolls_back(step.id)
                || self.by_row.contains_key(&step.row)
            {
                continue;
            }
            match step.action {
                Action::Adopt { .. } => {
                    released.insert(&step.row);
                    if let Some(seen) = &step.before {
                        self.add_named_by_unwritten(&step.label, &step.type_name, seen.masked());
                    }
                }
                Action::Create if step.undo == Undo::KeepRetained => self.add_needs_of_retained(step),
                Action::Create | Action::Update | Action::Replace => {
                    // Hooks depend on objects only to run after them, and failed ones run again.
                    if step.hooks.is_none() || ending.how.is_success() {
                        self.add_referenced(step);
                    }
                    self.add_named_by_written(step);
                }
                Action::Record | Action::NoOp if !released.contains(&step.row) => self.add_referenced(step),
                _ => {}
            }
        }
    }

    /// Adds the needs of the objects that existed before the operation, as they were last written.
    fn add_remaining_rows(&mut self) {
        let progress = self.progress;
        let undone = progress.plan.steps.iter().filter(|step| step.undo != Undo::Nothing);
        let undone: FxHashSet<_> = undone.map(|step| progress.row_id(&step.row)).collect();
        let mut rows: Vec<_> = progress.rows.values().filter(|row| !undone.contains(&row.id)).collect();
        // A replay may have the rows in another order, and must give the same reason.
        rows.sort_by_key(|row| &row.id);
        for row in rows {
            for object in row.current.iter().chain(&row.deposed) {
                if has_tiers(progress, &object.type_name) {
                    self.add_named_by_unwritten(&row.label, &object.type_name, object.sent.masked());
                }
            }
        }
    }

    /// Adds the needs of the objects that are already needed, until no more are found. An object whose failure hooks
    /// would act on a needed object is kept too.
    fn add_transitive(&mut self) {
        let has_hooks = |step: &&Step| step.hooks.as_ref().is_some_and(|hooks| !hooks.on_failure.is_empty());
        let with_hooks: Vec<&'a Step> = self.progress.plan.steps.iter().filter(has_hooks).collect();
        while let Some(step) = self.open.pop() {
            self.add_referenced(step);
            // Hooks that have not begun need nothing but their dependencies.
            if step.hooks.is_none() {
                self.add_named_by_written(step);
            }
            for other in &with_hooks {
                if other.references.contains(&step.row) && self.by_row.contains_key(&other.row) {
                    self.add(other, || KeepReason::HooksActOn(step.label.clone()));
                }
            }
        }
    }

    /// Adds the needs of a created object that the rollback keeps because of its deletion policy.
    fn add_needs_of_retained(&mut self, step: &Step) {
        let progress = self.progress;
        let awaited = step.after_steps.iter().filter(|on| is_needed_by_retained(progress, step, **on));
        for on in awaited.filter_map(|on| progress.step(*on)) {
            self.add_row(&on.row, &step.label);
        }
        // A retained object is often a CRD, whose schema has lists of ordinary words. So the narrow scope is used.
        if let Some(planned) = &step.after
            && Law::Contents.is_enforced()
        {
            self.add_named_by_unwritten(&step.label, &step.type_name, planned.masked());
        }
    }

    fn add_named(&mut self, named: &'a Step, by: &Label) {
        tracing::debug!(
            target: "formwork::inference",
            resource = %named.label,
            %by,
            "a remaining object has the name of a new one, which the rollback keeps"
        );
        self.add(named, || KeepReason::NamedBy(by.clone()));
    }

    /// Marks the created objects that a step refers to as needed.
    fn add_referenced(&mut self, step: &Step) {
        for row in &step.references {
            self.add_row(row, &step.label);
        }
    }

    /// Marks the created objects whose names occur in a step's planned properties as needed.
    fn add_named_by_written(&mut self, step: &Step) {
        let Some(planned) = &step.after else { return };
        let scope = if has_tiers(self.progress, &step.type_name) {
            MentionScope::Parts
        } else {
            MentionScope::Elements
        };
        for named in self.named(planned.masked(), scope) {
            self.add_named(named, &step.label);
        }
    }

    /// Marks the created objects that are named by an object which no update has changed. Such properties are weaker
    /// evidence, so only the values of members count, and only between types with tiers.
    fn add_named_by_unwritten(&mut self, label: &Label, type_name: &TypeName, properties: Json) {
        if !has_tiers(self.progress, type_name) {
            return;
        }
        for named in self.named(properties, MentionScope::Members) {
            if has_tiers(self.progress, &named.type_name) {
                self.add_named(named, label);
            }
        }
    }

    /// The creates whose objects some properties name, in the order of the plan.
    fn named(&self, properties: Json, scope: MentionScope) -> Vec<&'a Step> {
        let found = mentions(properties, scope);
        let mut named: Vec<&'a Step> =
            found.iter().filter_map(|mention| self.by_mention.get(mention)).flatten().copied().collect();
        named.sort_by_key(|step| step.id);
        named
    }

    /// Marks a row's object as needed by the resource `user`, if the operation created that object.
    fn add_row(&mut self, row: &RowRef, user: &Label) {
        if let Some(created) = self.by_row.get(row).copied() {
            self.add(created, || KeepReason::NamedBy(user.clone()));
        }
    }

    /// Marks a create's object as needed, and queues the search for its own needs. The first reason stays.
    fn add(&mut self, created: &'a Step, need: impl FnOnce() -> KeepReason) {
        if let std::collections::hash_map::Entry::Vacant(entry) = self.needed.entry(created.id) {
            entry.insert(need());
            self.open.push(created);
        }
    }
}
