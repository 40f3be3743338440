//! The workflow that a task goes by, at one version.

use super::action::Action;
use crate::document::{Document, VERSION};
use crate::findings::Refusal;
use crate::pause;
use crate::versions::PROPERTIES;
use formwork_core_model::{ErrorCode, InstanceKey, Json, Path, ProjectId};
use formwork_json_schema::{Faults, JsonSchema, Verdict};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, StoredObject, UniqueKey};
use serde::Deserialize as _;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

/// The most bytes of a payload: guards are evaluated over it while others wait.
const MOST_PAYLOAD: usize = 64 << 10;
/// How many faults of one payload are told.
const MOST_DETAILS: usize = 20;

/// States, transitions and the schema of the payload.
pub struct WorkflowVersion {
    version: u64,
    properties: Secret<Json>,
    /// Where secrets stand, below `properties`.
    secrets: BTreeSet<Path>,
    /// Whether its actions, stalls and approvals run. They do not while an upgrade has paused them.
    pub(super) acts: bool,
}

/// The secrets in the `on_enter` of a state.
pub struct ActionSecrets {
    /// Their values, as a list.
    pub values: Secret<Json>,
    /// Whether all of them are in the `input_mapping`.
    pub are_input: bool,
}

/// A way from one state to another.
pub(super) struct Transition<'a> {
    /// The state it leads to.
    pub(super) to: &'a str,
    /// The states it leads from.
    pub(super) from: Vec<&'a str>,
    /// The JSON Logic that must hold.
    pub(super) guard: Option<&'a Json>,
    /// Whether somebody must approve of it.
    pub(super) requires_approval: bool,
}

impl WorkflowVersion {
    /// The workflow that a task goes by.
    pub fn load(tx: &mut dyn DomainTx, key: &InstanceKey, task: &StoredObject) -> Result<Self, DomainError> {
        let project = task.project.as_ref().ok_or_else(|| DomainError::NotFound { id: task.id.clone() })?;
        let workflow = task.doc["properties"]["workflow_id"].as_str().unwrap_or_default();
        Self::pinned(
            tx,
            key,
            project,
            workflow,
            task.doc["system"][super::PINNED].as_u64().unwrap_or_default(),
        )
    }

    /// A workflow as it is now.
    ///
    /// # Errors
    /// A refusal if it is not there or cannot be opened, or a fault of the store.
    pub(super) fn current(
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        project: &ProjectId,
        workflow: &str,
    ) -> Result<Self, DomainError> {
        let found = tx.get(workflow)?.filter(|object| object.project.as_ref() == Some(project));
        let object = found.ok_or_else(|| missing(workflow))?;
        let version = Document::from_object(&object)?.system.get(VERSION).and_then(Json::as_u64).unwrap_or(1);
        Self::pinned(tx, key, project, workflow, version)
    }

    /// A workflow as it was at a version.
    ///
    /// # Errors
    /// As [`current`](Self::current).
    pub(super) fn pinned(
        tx: &mut dyn DomainTx,
        key: &InstanceKey,
        project: &ProjectId,
        workflow: &str,
        version: u64,
    ) -> Result<Self, DomainError> {
        let unique = UniqueKey { key: VERSION.to_owned(), value: format!("{workflow}:{version}") };
        let found: Option<StoredObject> = tx.find(Some(project), "workflow_version", &unique)?;
        let record = found.ok_or_else(|| missing(workflow))?;
        let opened = Document::from_object(&record)?.open_whole(key, &record.id)?;
        let properties = opened.properties.expose().get(PROPERTIES).cloned().unwrap_or_default();
        let system =
            tx.get(workflow)?.as_ref().map(Document::from_object).transpose()?.unwrap_or_default().system;
        // The pause after an upgrade is marked on the workflow itself, not on its versions.
        let acts = pause::acts_at(&system, version);
        Ok(Self { version, properties: Secret::new(properties), secrets: opened.secrets, acts })
    }

    /// Which version of the workflow it is.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// The entries of `states` or `transitions`.
    fn list(&self, name: &str) -> impl Iterator<Item = &Json> {
        self.properties.expose().get(name).and_then(Json::as_array).into_iter().flatten()
    }

    /// The state that tasks begin in.
    ///
    /// # Errors
    /// A refusal of a workflow that has none.
    pub(super) fn initial(&self) -> Result<&str, Refusal> {
        let state = self.list("states").find(|state| state["initial"] == true);
        let name = state.and_then(|state| state["name"].as_str());
        name.ok_or_else(|| {
            Refusal::new(ErrorCode::WorkflowValidationFailed, "The workflow has no initial state.")
        })
    }

    /// Whether tasks end in a state.
    pub(super) fn is_terminal(&self, state: &str) -> bool {
        self.list("states").any(|found| found["name"] == state && found["terminal"] == true)
    }

    fn state(&self, name: &str) -> Option<&Json> {
        self.list("states").find(|found| found["name"] == name)
    }

    /// Whether the workflow has a state.
    pub fn has_state(&self, name: &str) -> bool {
        self.state(name).is_some()
    }

    /// After how many milliseconds in a state a task counts as stalled; a century at most.
    pub(super) fn stalled_after(&self, state: &str) -> Option<u64> {
        let seconds = self.state(state)?["stalled_after"].as_f64()?.min(3.2e9);
        u64::try_from(Duration::try_from_secs_f64(seconds).ok()?.as_millis()).ok()
    }

    /// The action of a state, if it has one.
    ///
    /// # Errors
    /// The message for an `on_enter` that an earlier version accepted and that cannot be run. It quotes no value.
    pub fn action(&self, state: &str) -> Result<Option<Action>, String> {
        Option::deserialize(self.state(state).map_or(&Json::Null, |found| &found["on_enter"]))
            .map_err(|_| format!("The `on_enter` of state '{state}' is not valid. Correct the workflow."))
    }

    /// The secrets in the action of a state; `None` if there are none.
    pub fn secrets_of(&self, state: &str) -> Option<ActionSecrets> {
        let index = self.list("states").position(|found| found["name"] == state)?;
        let action = Path::of([PROPERTIES, "states"]).index(index).key("on_enter");
        let input = action.key("dispatch").key("input_mapping");
        // A secret counts if it lies within the action, or contains it.
        let paths: Vec<_> =
            self.secrets.iter().filter(|path| action.contains(path) || path.contains(&action)).collect();
        let whole = Secret::new(json!({ PROPERTIES: self.properties.expose() }));
        let values = Secret::new(paths.iter().filter_map(|path| path.get(whole.expose())).cloned().collect());
        (!paths.is_empty())
            .then(|| ActionSecrets { values, are_input: paths.iter().all(|path| input.contains(path)) })
    }

    /// Whether entering a state is meant to start work.
    pub(super) fn has_on_enter(&self, state: &str) -> bool {
        self.list("states").any(|found| found["name"] == state && !found["on_enter"].is_null())
    }

    /// A transition by its name.
    pub(super) fn transition(&self, name: &str) -> Option<Transition<'_>> {
        let found = self.list("transitions").find(|transition| transition["name"] == name)?;
        Some(Transition {
            to: found["to"].as_str()?,
            from: found["from"].as_array().into_iter().flatten().filter_map(Json::as_str).collect(),
            guard: found.get("guard").filter(|guard| !guard.is_null()),
            requires_approval: found["requires_approval"] == true,
        })
    }

    /// The transitions that lead on from a state without anybody's approval.
    pub(super) fn leading_from(&self, state: &str) -> Vec<&str> {
        let leads = |transition: &&Json| {
            let from = transition["from"].as_array();
            transition["requires_approval"] != true
                && from.is_some_and(|from| from.iter().any(|from| from == state))
        };
        self.list("transitions").filter(leads).filter_map(|transition| transition["name"].as_str()).collect()
    }

    /// Whether every path to a state has a guard or needs an approval. A path begins in the initial state, or in a
    /// state that no transition leads to.
    pub(super) fn is_guarded(&self, state: &str) -> bool {
        let names = |list| self.list(list).filter_map(|item| item["name"].as_str());
        let transitions: Vec<_> = names("transitions").filter_map(|name| self.transition(name)).collect();
        let initial = self.initial().ok();
        let is_entry = |name: &&str| {
            initial == Some(*name) || transitions.iter().all(|transition| transition.to != *name)
        };
        let is_reached = |with_checks: bool| {
            let mut open: Vec<&str> = names("states").filter(is_entry).collect();
            let mut reached: BTreeSet<&str> = open.iter().copied().collect();
            while let Some(from) = open.pop() {
                let usable = transitions.iter().filter(|transition| {
                    with_checks || !transition.requires_approval && transition.guard.is_none()
                });
                let next = usable
                    .filter(|transition| transition.from.contains(&from))
                    .map(|transition| transition.to);
                open.extend(next.filter(|to| reached.insert(*to)));
            }
            reached.contains(state)
        };
        // Reachable by all transitions, but not by those without a guard or an approval.
        is_reached(true) && !is_reached(false)
    }

    /// Checks a payload against the size limit and the workflow's schema.
    ///
    /// # Errors
    /// `TASK_PAYLOAD_INVALID`.
    pub(super) fn check_payload(&self, payload: &Json) -> Result<(), DomainError> {
        let refuse = |message: String, details: Vec<Json>| {
            Refusal::new(ErrorCode::TaskPayloadInvalid, message).meta(json!({ "details": details }))
        };
        if payload.to_string().len() > MOST_PAYLOAD {
            return Err(refuse(format!("`payload` can have {MOST_PAYLOAD} bytes at most"), Vec::new()).into());
        }
        let Some(schema) = self.properties.expose().get("payload_schema").filter(|schema| !schema.is_null())
        else {
            return Ok(());
        };
        let schema = JsonSchema::read(schema)
            .map_err(|error| refuse(format!("The workflow's payload_schema {error}"), Vec::new()))?;
        let faults = match schema.judge(payload) {
            Verdict::Fits => return Ok(()),
            Verdict::TooLarge => {
                let message = "The payload and the workflow's payload_schema are too large to compare them";
                return Err(refuse(message.to_owned(), Vec::new()).into());
            }
            Verdict::Unfit(Faults::Untold) => {
                let message = "The payload is not what the workflow takes; it is too large to say where";
                return Err(refuse(message.to_owned(), Vec::new()).into());
            }
            Verdict::Unfit(Faults::Told(faults)) => faults,
        };
        let details: Vec<Json> = faults
            .iter()
            .take(MOST_DETAILS)
            .map(|error| {
                let path = format!("payload{}", error.instance_path().as_str());
                // The value itself is not quoted: it may be a secret.
                json!({ "path": path, "message": error.masked().to_string() })
            })
            .collect();
        let first = details.first().and_then(|first| first["message"].as_str()).unwrap_or_default();
        Err(refuse(format!("The payload is not what the workflow takes: {first}"), details).into())
    }
}

/// The refusal for a workflow that does not exist.
fn missing(workflow: &str) -> Refusal {
    Refusal::new(ErrorCode::WorkflowNotFound, format!("Workflow not found: {workflow}"))
}
