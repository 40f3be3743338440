//! Steers the lookups of one forma among several, and records what they depend on.

use formwork_api::LookupRequest;
use formwork_core_model::{Json, ProjectId, RefTarget, references_in};
use formwork_forma::{Awaited, Lookup, LookupKind, wire};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The source of a stack's outputs.
#[derive(Clone)]
pub(crate) enum StackSource {
    State,
    /// The planned values of a lookup of all outputs.
    Plan(Arc<Json>),
}

/// The treatment of a planned output that is known only after the apply.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnknownOutputs {
    /// It ends the evaluation.
    Stop,
    /// It is missing among all outputs, so that the forma fails if it reads it by its name.
    Omit,
    /// It is an object that fails wherever it is used as a value.
    Mark,
}

/// The reason that an evaluation was ended at a lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The stack has no source yet.
    NoSource,
    /// The answer has an unknown output.
    UnknownOutput,
}

/// The dependencies of one evaluation's lookups.
#[derive(Clone, Default)]
pub(crate) struct LookupTrace {
    /// The stacks whose outputs it has asked for.
    pub(crate) stacks: BTreeSet<String>,
    /// The outputs in its answers that are unknown.
    pub(crate) unknown: BTreeSet<Awaited>,
    /// The resources whose stored values the answers depend on, each as its stack and its label.
    pub(crate) resources: BTreeSet<(String, String)>,
    /// The stored targets at which it has read data sources.
    pub(crate) targets: BTreeSet<String>,
    /// The addresses of the states that its roots read, and whose roots are in the checkout but have no stack.
    pub(crate) missing_states: BTreeSet<String>,
    /// The stacks of the roots that its own are linked to, and that were destroyed or have never been applied.
    pub(crate) absent_roots: BTreeSet<String>,
    pub(crate) has_lookups: bool,
    pub(crate) reads_data: bool,
    /// The kind of the lookup that the server has rejected.
    pub(crate) rejected: Option<LookupKind>,
    pub(crate) stop: Option<Stop>,
}

/// The rules for the lookups of one evaluation.
pub(crate) struct Gate {
    /// By the labels of stacks. Without them, all outputs come from the state.
    sources: Option<BTreeMap<String, StackSource>>,
    unknowns: UnknownOutputs,
    trace: Mutex<LookupTrace>,
}

impl Gate {
    pub(crate) fn new(sources: Option<BTreeMap<String, StackSource>>, unknowns: UnknownOutputs) -> Arc<Self> {
        Arc::new(Self { sources, unknowns, trace: Mutex::default() })
    }

    pub(crate) fn trace(&self) -> MutexGuard<'_, LookupTrace> {
        self.trace.lock()
    }

    /// Records a lookup, and answers it if its stack is planned. `None` leaves it to the server.
    pub(super) fn admit(&self, kind: LookupKind, question: &LookupRequest) -> Result<Option<Lookup>, Stop> {
        let mut trace = self.trace();
        trace.has_lookups = true;
        if kind == LookupKind::Data {
            trace.reads_data = true;
            trace.targets.extend(question.target.as_ref().and_then(Json::as_str).map(str::to_owned));
        }
        if kind != LookupKind::Stack {
            return Ok(None);
        }
        trace.stacks.insert(question.name.clone());
        let planned = match self.sources.as_ref().map(|sources| sources.get(&question.name)) {
            None | Some(Some(StackSource::State)) => return Ok(None),
            Some(Some(StackSource::Plan(planned))) => planned,
            Some(None) => return Err(*trace.stop.insert(Stop::NoSource)),
        };
        let lookup = planned_answer(question, planned);
        let members = lookup.values.as_object().into_iter().flatten();
        for (name, _) in members.filter(|(_, value)| Lookup::is_unknown(value)) {
            if self.unknowns == UnknownOutputs::Stop {
                return Err(*trace.stop.insert(Stop::UnknownOutput));
            }
            trace.unknown.insert(Awaited {
                stack: question.name.clone(),
                output: Some(name.clone()),
                resource: None,
            });
        }
        Ok(Some(lookup))
    }

    /// Records the server's response to a lookup: its answer, or `None` for a rejection.
    pub(super) fn record(&self, kind: LookupKind, question: &LookupRequest, answer: Option<&Lookup>) {
        let mut trace = self.trace();
        let values: Vec<Json> = if let Some(lookup) = answer {
            lookup.references.clone()
        } else {
            trace.rejected = Some(kind);
            question.target.iter().chain(&question.arguments).cloned().collect()
        };
        for value in values {
            let Ok(value) = wire::read_value(value, &ProjectId::from("")) else { continue };
            for reference in references_in(&value) {
                if let RefTarget::Resource { stack: Some(stack), label, .. } = &reference.to {
                    trace.resources.insert((stack.name.to_string(), label.to_string()));
                }
            }
        }
    }

    /// The values of an answer as the forma gets them.
    pub(super) fn values_of(&self, lookup: &Lookup) -> Json {
        let mut values = lookup.values.clone();
        if self.unknowns == UnknownOutputs::Omit
            && lookup.arguments.is_null()
            && let Some(members) = values.as_object_mut()
        {
            members.retain(|_, value| !Lookup::is_unknown(value));
        }
        values
    }
}

/// A lookup of planned outputs, as the server would answer it after the apply.
fn planned_answer(question: &LookupRequest, planned: &Json) -> Lookup {
    let names = serde_json::from_value::<BTreeSet<String>>(question.arguments.clone().unwrap_or_default());
    let mut lookup = Lookup {
        kind: LookupKind::Stack,
        name: question.name.clone(),
        target: None,
        arguments: serde_json::json!(names.ok()),
        values: Json::Null,
        references: Vec::new(),
    };
    lookup.values = lookup.wanted_of(planned);
    lookup
}
