//! Keeps targets from reaching parts of the server's own machine, its host, that their callers may not use.
//!
//! It applies [`HostAccess`] wherever a configuration that is not stored yet could reach a plugin: before planning
//! connects to it, before an operation starts, and, for a value that is unknown until then, before the operation stores
//! it.

use crate::shared::provisional_rows::is_provisional;
use crate::shared::secrets::kept_secrecy::sent;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use crate::shared::targets::visible_target;
use async_trait::async_trait;
use formwork_core_model::target_config::Config;
use formwork_core_model::{
    Desired, ErrorCode, InstanceKey, Json, OperationId, Plan, PluginHints, ProjectId, ResourceDesired, Row,
    StackDesired, StackId, Step, Stored, TargetName, TypeName,
};
use formwork_engine::Ending;
use formwork_identity::Principal;
use formwork_planner::{Move, Question};
use formwork_plugin::CallContext;
use formwork_services::error::ControlError;
use formwork_services::host::host_access::HostAccess;
use formwork_services::host::{HostDecision, Refusal, TargetChange, is_limited};
use formwork_services::services::Services;
use formwork_services::types::target_type::TargetGuard;
use formwork_store_core::{AuditRecord, DomainError, ObjectWrite, Reader, Record, Store, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The action of a refusal in the audit log.
const REACH_HOST: &str = "targets:ReachHost";

impl Record for UncheckedTargets {
    const TYPE: &'static str = "host_check";
    const REMEDY: &'static str = "repeat the request, since the record ends with its operation";
}

/// The targets of a plan that [`HostGuard`] must check during the run, each with its stored properties, by label.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct UncheckedTargets(BTreeMap<String, Option<Stored>>);

impl UncheckedTargets {
    /// The write that records them for an operation, if there are any.
    pub(crate) fn write(&self, operation: &OperationId) -> Option<ObjectWrite> {
        (!self.0.is_empty()).then(|| ObjectWrite::Insert(self.new_object(&record_id(operation), None)))
    }
}

/// Keeps targets away from the files, sockets and credentials of the server's own machine.
pub struct HostChecker {
    pub(crate) services: Arc<Services>,
    pub(crate) store: Arc<dyn Store>,
}

impl HostChecker {
    /// Checks the targets that a desired state declares. A caller who may not connect to them can still plan them.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub async fn check_host_access(
        &self,
        principal: &Principal,
        desired: &Desired,
        rows: &[Row],
        moves: &[Move],
        may_connect: bool,
    ) -> Result<(), ControlError> {
        let Some(host) = &self.services.host else { return Ok(()) };
        let endpoints = Endpoints { moves, ..Endpoints::new(&self.services, desired, rows) };
        let refusal = |stack: &StackId, label: &str| {
            let NewEndpoint::Declared(endpoint) = endpoints.after_plan(stack, label) else { return None };
            let before = endpoints.stored(stack, label).and_then(sent);
            let change = self.target_change(Config::declared(sent(&endpoint.row)?, before), before);
            refusal_to_connect(host, &change, may_connect && is_limited(principal))
        };
        let refused = desired.stacks.iter().find_map(|stack| {
            let targets = stack.resources.iter().filter(|resource| resource.is_target());
            let mut labels = targets.map(|target| target.label.as_str());
            let refused = labels.find_map(|label| Some((label, refusal(&stack.id, label)?)));
            refused.or_else(|| if is_limited(principal) { find_misused_target(stack) } else { None })
        });
        self.refuse_host(principal, Some(&desired.project), refused).await
    }

    /// Checks the configurations with which the planner's questions would be asked.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub(crate) async fn check_host_for_questions(
        &self,
        principal: &Principal,
        project: &ProjectId,
        questions: &[Question],
        rows: &[Row],
    ) -> Result<(), ControlError> {
        let Some(host) = &self.services.host else { return Ok(()) };
        let asked = questions.iter().map(|question| (&question.type_name, &question.target.name));
        self.check_host_for_modules(principal, project, asked.collect()).await?;
        let mut seen = BTreeSet::new();
        let refused = questions.iter().find_map(|question| {
            let label = question.target.name.as_str();
            let declared = question.target.declared.as_ref()?;
            if !seen.insert((&question.stack, label)) {
                return None;
            }
            let before = visible_target(rows, &question.stack, label).and_then(sent);
            let change = self.target_change(Config::planned(&declared.planned), before);
            Some((label, refusal_to_connect(host, &change, is_limited(principal))?))
        });
        self.refuse_host(principal, Some(project), refused).await
    }

    /// Checks that the caller may run the Terraform modules among some resources, given by their types and targets.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub(crate) async fn check_host_for_modules(
        &self,
        principal: &Principal,
        project: &ProjectId,
        resources: Vec<(&TypeName, &TargetName)>,
    ) -> Result<(), ControlError> {
        let Some(host) = &self.services.host else { return Ok(()) };
        if !is_limited(principal) {
            return Ok(());
        }
        let mut groups =
            resources.into_iter().filter(|(type_name, _)| self.services.catalog.is_group(type_name));
        let refused =
            groups.find_map(|(type_name, target)| Some((target.as_str(), host.modules(type_name)?)));
        self.refuse_host(principal, Some(project), refused).await
    }

    /// Checks the new targets, among `targets`, through which objects are imported. `uses` has the target and the type
    /// of each object that no front end has checked.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub async fn check_host_to_import(
        &self,
        principal: &Principal,
        project: &ProjectId,
        targets: &[Row],
        uses: &[(&TargetName, &TypeName)],
    ) -> Result<(), ControlError> {
        let Some(host) = &self.services.host else { return Ok(()) };
        let refused = targets.iter().find_map(|row| {
            let label = row.label.as_str();
            let properties = sent(row)?;
            let change = is_provisional(row).then(|| self.target_change(Config::stored(properties), None));
            let refusal = change.and_then(|change| refusal_to_connect(host, &change, is_limited(principal)));
            let namespace = row.as_target().namespace();
            let mut types =
                uses.iter().filter(|(target, _)| is_limited(principal) && target.as_str() == label);
            let refusal = refusal.or_else(|| types.find_map(|(_, type_name)| mismatch(namespace, type_name)));
            Some((label, refusal?))
        });
        self.refuse_host(principal, Some(project), refused).await
    }

    /// Checks the targets that a plan stores. Returns those that cannot be checked yet.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub(crate) async fn check_host_to_start(
        &self,
        principal: &Principal,
        plan: &Plan,
        rows: &[Row],
    ) -> Result<UncheckedTargets, ControlError> {
        let Some(host) = &self.services.host else { return Ok(UncheckedTargets::default()) };
        let project = &plan.project;
        let effects = plan.steps.iter().filter(|step| step.action.has_effect());
        let resources = effects.map(|step| (&step.type_name, &step.target.name)).collect();
        self.check_host_for_modules(principal, project, resources).await?;
        let mut unchecked = BTreeMap::new();
        let mut refused = None;
        for step in plan.steps.iter().filter(|step| step.configures_target()) {
            let label = step.label.as_str();
            let before = step.row_in(rows).and_then(sent);
            let after = step.after.as_ref().map_or_else(|| Config::sent(Json::Null), Config::planned);
            let change = self.target_change(after, before);
            let verdict = match host.private(&change) {
                Some(refusal) => HostDecision::Refused(refusal),
                None if is_limited(principal) => host.judge(&change),
                None => HostDecision::Allowed,
            };
            match verdict {
                HostDecision::Refused(refusal) => refused = refused.or(Some((label, refusal))),
                HostDecision::Later => _ = unchecked.insert(label.to_owned(), before.cloned()),
                HostDecision::Allowed => {}
            }
        }
        self.refuse_host(principal, Some(project), refused).await?;
        Ok(UncheckedTargets(unchecked))
    }

    /// Why the caller could not run a step that configures a target, if that is known now. `stored` is its row.
    pub fn foreseen_refusal(
        &self,
        principal: &Principal,
        step: &Step,
        stored: Option<&Row>,
    ) -> Option<String> {
        let host = self.services.host.as_ref()?;
        let change = self.target_change(Config::planned(step.after.as_ref()?), stored.and_then(sent));
        let refusal = refusal_to_connect(host, &change, is_limited(principal))?;
        Some(message(step.label.as_str(), &refusal))
    }

    /// Checks that a provider may be started to validate a resource or a target.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing it.
    pub(crate) async fn check_host_to_validate(
        &self,
        principal: &Principal,
        resource: &ResourceDesired,
        namespace: &str,
    ) -> Result<(), ControlError> {
        let refusal = match &self.services.host {
            Some(host) if is_limited(principal) => host.refusal_to_validate(namespace),
            _ => None,
        };
        let label = resource.target.as_ref().map_or(resource.label.as_str(), TargetName::as_str);
        self.refuse_host(principal, principal.scope.as_ref(), refusal.map(|refusal| (label, refusal))).await
    }

    /// Whether the caller may connect to a target. It is for optional checks, so no refusal is audited.
    pub(crate) fn may_reach(&self, principal: &Principal, target: &Row) -> bool {
        let Some(host) = &self.services.host else { return true };
        sent(target).is_some_and(|properties| {
            let change = self.target_change(Config::declared(properties, None), None);
            refusal_to_connect(host, &change, is_limited(principal)).is_none()
        })
    }

    fn target_change(&self, after: Config, before: Option<&Stored>) -> TargetChange<'_> {
        TargetChange {
            after,
            before: before.map(Config::stored),
            key: &self.services.key,
            hints: self.services.catalog.hints(),
        }
    }

    /// Audits the refusal of a target, if there is one, and fails with it.
    async fn refuse_host(
        &self,
        principal: &Principal,
        project: Option<&ProjectId>,
        refused: Option<(&str, Refusal)>,
    ) -> Result<(), ControlError> {
        let Some((label, refusal)) = refused else { return Ok(()) };
        let meta = serde_json::json!({ "target": label, "setting": refusal.setting });
        let record = AuditRecord {
            at: self.services.clock.now(),
            actor: principal.actor.to_string(),
            project: project.cloned(),
            action: REACH_HOST.to_owned(),
            subject: label.to_owned(),
            allowed: false,
            detail: serde_json::json!({ "by": refusal.setting.unwrap_or("the server's own files") }),
        };
        self.store.audit(record).await?;
        Err(ControlError::new(ErrorCode::Forbidden, message(label, &refusal)).with_meta(meta))
    }
}

/// Checks a target whose configuration was unknown when its operation started.
pub struct HostGuard {
    pub host: Arc<HostAccess>,
    pub hints: Arc<PluginHints>,
    pub reader: Arc<dyn Reader>,
    pub key: InstanceKey,
}

#[async_trait]
impl TargetGuard for HostGuard {
    /// Checks a target's final properties during the run, if its operation recorded it as unchecked. Returns the
    /// message of the refusal, if any.
    async fn objection(&self, context: &CallContext, properties: &Json) -> Option<String> {
        let (operation, label) = context.operation.as_ref().zip(context.label.as_ref())?;
        let mut unchecked = match UncheckedTargets::load(&*self.reader, &record_id(operation)).await {
            Ok(record) => record?.doc.0,
            Err(StoreError::Object(DomainError::Unreadable(error))) => {
                return Some(format!("Cannot check the target `{label}`. {error}"));
            }
            Err(error) => return Some(format!("Cannot check the target `{label}`: {error}. Apply again.")),
        };
        let before = unchecked.remove(label.as_str())?.as_ref().map(Config::stored);
        let change = TargetChange {
            after: Config::sent(properties.clone()),
            before,
            key: &self.key,
            hints: &self.hints,
        };
        refusal_to_connect(&self.host, &change, true).map(|refusal| message(label.as_str(), &refusal))
    }
}

/// The write that deletes the record of unchecked targets when an operation ends, if it may have one.
pub fn host_check_done(ending: &Ending<'_>) -> Option<ObjectWrite> {
    let is_open =
        |step: &Step| step.configures_target() && step.after.as_ref().is_some_and(|after| !after.is_known());
    ending.plan.steps.iter().any(is_open).then(|| ObjectWrite::Delete { id: record_id(ending.operation) })
}

/// The reason why a target must not be connected to, if any. An unknown value is no reason, since nothing connects
/// until it is known.
fn refusal_to_connect(host: &HostAccess, change: &TargetChange<'_>, is_limited: bool) -> Option<Refusal> {
    host.private(change).or_else(|| match is_limited.then(|| host.judge(change))? {
        HostDecision::Refused(refusal) => Some(refusal),
        HostDecision::Allowed | HostDecision::Later => None,
    })
}

/// Finds a template's target that a resource of another namespace uses, and that would therefore be checked against the
/// wrong plugin. The validation of a template misses that if a parameter supplies the namespace.
fn find_misused_target(stack: &StackDesired) -> Option<(&str, Refusal)> {
    let targets = stack.resources.iter().filter(|resource| resource.is_target());
    let namespaces: BTreeMap<&str, Option<&str>> =
        targets.map(|target| (target.label.as_str(), target.as_target().namespace())).collect();
    stack.resources.iter().find_map(|resource| {
        let (label, namespace) = namespaces.get_key_value(resource.target.as_ref()?.as_str())?;
        Some((*label, mismatch(*namespace, &resource.type_name)?))
    })
}

/// The refusal of a target with this namespace for a type of another.
fn mismatch(namespace: Option<&str>, type_name: &TypeName) -> Option<Refusal> {
    let (needed, _) = type_name.as_str().split_once("::")?;
    let fits = namespace.is_some_and(|namespace| namespace.eq_ignore_ascii_case(needed));
    (!fits).then(|| Refusal {
        reason: format!("is used for `{type_name}`, so its `namespace` must be `{needed}`"),
        setting: None,
    })
}

fn record_id(operation: &OperationId) -> String {
    format!("hck_{operation}")
}

fn message(label: &str, refusal: &Refusal) -> String {
    format!("The target `{label}` {}.", refusal.reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Timestamp;
    use formwork_store_core::{DomainTx, MemOptions, MemStore};

    #[tokio::test]
    async fn a_damaged_record_refuses_the_targets_of_its_operation() {
        let store = MemStore::new(MemOptions::default());
        let key = InstanceKey::from_bytes([1; 32]);
        let guard = HostGuard { host: Arc::default(), hints: Arc::default(), reader: store.reader(), key };
        let mut context = CallContext::observing("project".into(), "actor".into(), Timestamp(0));
        context.operation = Some("op".into());
        context.label = Some("here".into());
        assert_eq!(guard.objection(&context, &Json::Null).await, None);

        let mut object = UncheckedTargets(BTreeMap::new()).new_object(&record_id(&"op".into()), None);
        object.doc = "here".into();
        let job = Box::new(|tx: &mut dyn DomainTx| tx.insert(object).map(|_| Json::Null));
        store.domain(None, None, job).await.expect("stored");
        let objection = guard.objection(&context, &Json::Null).await.expect("refused");
        assert!(objection.contains("record `hck_op` cannot be read"), "{objection}");
    }
}
