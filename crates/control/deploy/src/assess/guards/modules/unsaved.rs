//! The objects that a killed run of a module may have created without saving them. The outcome of their creates is
//! unknown, so the module does not run again until the user has passed `--adopt` or `--discard`.
//!
//! The plugin enforces that too, for the runs that no plan foresees, such as a rollback.

use crate::prepare::PreparedPlan;
use crate::shared::request::decisions::Decisions;
use formwork_core_model::group::{Decided, UNSAVED};
use formwork_core_model::{Action, ErrorCode, Json, NativeId, Path, RowId, Step};
use formwork_engine_core::{decision_names, shortest_name};
use formwork_rules::{ObjectAddress, shell_word};
use formwork_services::error::ControlError;
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// A user's decisions, split into those about modules' objects and the others.
pub struct ModuleDecisions {
    pub(crate) decided: BTreeMap<RowId, Decided>,
    pub(crate) others: Decisions,
    /// An error for each call that still needs a decision.
    pub(crate) refusals: Vec<ControlError>,
}

/// An existing call that a plan runs.
struct ModuleCall<'p> {
    step: &'p Step,
    names: [String; 3],
    /// The ids of its unsaved objects, or null, by address.
    unsaved: Map<String, Json>,
    /// Whether it may have unsaved objects that no read has shown.
    is_unread: bool,
    /// Whether the plan deletes or replaces it.
    is_deleted: bool,
}

impl ModuleDecisions {
    /// Takes `--discard CALL` and `--adopt CALL/ADDRESS=ID` out of the decisions.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for one that names a call, and cannot be used.
    pub(crate) fn from_decisions(
        prepared: &PreparedPlan,
        decisions: &Decisions,
    ) -> Result<Self, ControlError> {
        let calls = calls(prepared);
        let mut split = Self { decided: BTreeMap::new(), others: Decisions::new(), refusals: Vec::new() };
        for (key, id) in decisions {
            if id.as_ref().is_some_and(|id| is_planned_import(prepared, key, id)) {
                continue;
            }
            let mut named = calls.iter().filter_map(|(row, call)| Some((*row, call, call.address_in(key)?)));
            match (named.next(), named.next()) {
                (None, _) => _ = split.others.insert(key.clone(), id.clone()),
                (Some((row, call, address)), None) => {
                    call.decide(key, address, id.as_ref(), split.decided.entry(row.clone()).or_default())?;
                }
                (Some((_, one, _)), Some((_, other, _))) => {
                    return Err(ControlError::validation(format!(
                        "'{key}' names several module calls. Use '{}' or '{}'.",
                        one.names[1], other.names[1]
                    )));
                }
            }
        }
        // Refuse each call that still has an unsaved object without a decision.
        for (row, call) in &calls {
            let mut open = call.unsaved.clone();
            open.retain(|address, _| !split.decided.get(*row).is_some_and(|decided| decided.covers(address)));
            if !open.is_empty() {
                split.refusals.push(call.refusal(&shortest_name(&prepared.plan, call.step), &open));
            }
        }
        Ok(split)
    }

    /// Whether each decision is an import that the plan shows. Only those can be saved with it.
    pub fn are_all_planned(prepared: &PreparedPlan, decisions: &Decisions) -> bool {
        decisions.iter().all(|(key, id)| id.as_ref().is_some_and(|id| is_planned_import(prepared, key, id)))
    }
}

/// Whether `--adopt KEY=ID` is an import that the plan shows, and so no decision.
fn is_planned_import(prepared: &PreparedPlan, key: &str, id: &NativeId) -> bool {
    let plan = &*prepared.plan;
    ObjectAddress::splits(key).any(|(call, address)| {
        prepared.attachments.requested.iter().any(|(step, requested)| {
            requested.import.get(&address.to_string()).is_some_and(|own| own == id.as_str())
                && plan
                    .step(*step)
                    .is_some_and(|step| decision_names(plan, step).iter().any(|name| name == call))
        })
    })
}

/// The calls that may need a decision.
fn calls(prepared: &PreparedPlan) -> BTreeMap<&RowId, ModuleCall<'_>> {
    let mut calls = BTreeMap::new();
    let runs = |step: &&Step| {
        step.action.has_effect() && step.action != Action::Resolve && prepared.plan.is_group(&step.type_name)
    };
    for step in prepared.plan.steps.iter().filter(runs) {
        let Some(row) = step.row_in(&prepared.rows).filter(|row| row.current.is_some()) else { continue };
        let id = &row.id;
        let seen = prepared.live(id);
        let unsaved =
            seen.and_then(|properties| properties.at(&Path::of([UNSAVED]))?.masked().as_object().cloned());
        let is_unread = seen.is_none() || !row.deposed.is_empty();
        if unsaved.is_some() || is_unread {
            let names = decision_names(&prepared.plan, step);
            let unsaved = unsaved.unwrap_or_default();
            let call =
                calls.entry(id).or_insert(ModuleCall { step, names, unsaved, is_unread, is_deleted: false });
            call.is_deleted |= matches!(step.action, Action::Delete { .. } | Action::Replace);
        }
    }
    calls
}

impl ModuleCall<'_> {
    /// If a decision's key names this call: the object address after the name, or `""` for the whole call.
    fn address_in<'k>(&self, key: &'k str) -> Option<&'k str> {
        let mut rests = self.names.iter().rev().filter_map(|name| key.strip_prefix(name.as_str()));
        rests.find_map(|rest| match rest.strip_prefix('/') {
            Some(address) => address.contains('.').then_some(address),
            None => rest.is_empty().then_some(rest),
        })
    }

    /// Adds one `--adopt` or `--discard` to `decided`. `address` is the part of `key` that follows the call's name.
    fn decide(
        &self,
        key: &str,
        address: &str,
        id: Option<&NativeId>,
        decided: &mut Decided,
    ) -> Result<(), ControlError> {
        let name = key.strip_suffix(address).unwrap_or(key).trim_end_matches('/');
        let word = shell_word(name);
        let problem = match (address, id) {
            ("", None) => {
                decided.discards = true;
                return Ok(());
            }
            ("", Some(_)) => format!(
                "'{name}' is a module call. Adopt each of its objects with `--adopt {word}/ADDRESS=ID`."
            ),
            (_, None) => format!(
                "`--discard` takes the whole call: `--discard {word}` covers the objects that you do not adopt."
            ),
            _ if self.is_deleted => format!(
                "'{name}' is deleted, so it cannot adopt an object. Delete the object yourself, and pass `--discard {word}`."
            ),
            (_, Some(id)) if self.is_unread || self.unsaved.contains_key(address) => {
                decided.adopted.insert(address.to_owned(), id.to_string());
                return Ok(());
            }
            _ => format!("'{key}' needs no decision: it is not among the unsaved objects of '{name}'."),
        };
        Err(ControlError::validation(problem))
    }

    /// The error that lists a call's undecided objects (`open`), with the flags that decide them.
    fn refusal(&self, name: &str, open: &Map<String, Json>) -> ControlError {
        let line = |(address, id): (&String, &Json)| match id.as_str() {
            _ if !self.is_deleted => {
                let flag = format!("{name}/{address}={}", id.as_str().unwrap_or("ID"));
                format!("--adopt {}", shell_word(&flag))
            }
            Some(id) => format!("{address} (id {id})"),
            None => address.clone(),
        };
        let word = shell_word(name);
        let lines = open.iter().map(line).collect::<Vec<_>>().join("\n  ");
        let advice = if self.is_deleted {
            format!("Delete those that exist at the provider, and then pass `--discard {word}`")
        } else {
            format!(
                "Look for them at the provider. Pass the flag below for each that exists, and `--discard {word}` if the \
                 others do not exist or you have deleted them"
            )
        };
        let message = format!(
            "A killed run of `{name}` may have created objects that are not in its state. Nothing was changed. \
             {advice}:\n  {lines}"
        );
        let meta =
            json!({ "logical_id": self.step.label, "resource_type": self.step.type_name, "unsaved": open });
        ControlError::new(ErrorCode::OutcomeUnknown, message).with_meta(meta).about(self.step)
    }
}
