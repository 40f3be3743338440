//! Decides whether a caller who may only plan can have a provider asked with settings or inputs that were never applied.
//!
//! Code that it may send to the target could do the same, so such a call is allowed if it gets no more than that code would.

use super::CodeUse;
use super::permission::{Need, SEND, SEND_TO_GUARDED};
use crate::sent_code::SentCode;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::TARGET_SRN_TYPE;
use formwork_core_model::target::PLUGIN_NAMESPACE;
use formwork_core_model::target_config::Config;
use formwork_core_model::{Desired, Row, StackId};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::host::host_access::HostAccess;
use formwork_services::host::{HostDecision, TargetChange};

/// A call to the provider of a target, for a plan or a lookup.
pub(crate) struct ConfinedCall<'a> {
    pub(crate) desired: &'a Desired,
    pub(crate) target: &'a str,
    /// The target's row, unless it is new.
    pub(crate) stored: Option<&'a Row>,
    /// Its properties, if the call does not use the stored ones.
    pub(crate) declared: Option<Config>,
}

impl SentCode {
    /// Whether the caller may make a call that is confined as its code would be. Nothing is refused or audited.
    pub(crate) async fn permits(
        &self,
        caller: &Principal,
        call: ConfinedCall<'_>,
    ) -> Result<bool, ControlError> {
        let Some(access) = &self.access else { return Ok(false) };
        let ConfinedCall { desired, target, .. } = call;
        let project = &desired.project;
        let may = |need: Need| {
            let request =
                AccessRequest::new(need.action, project, Srn::new(project, TARGET_SRN_TYPE, target));
            authorise::may(caller, &request)
        };
        // A formation labels its own targets, and so could claim the grants of any other.
        let shares_targets =
            desired.stacks.iter().all(|stack| self.services.conventions.shares_targets(&stack.id));
        if !shares_targets
            || !may(SEND)
            || !self.can_confine(&call)
            || self.check_terms(access).await.is_err()
        {
            return Ok(false);
        }
        if may(SEND_TO_GUARDED) {
            return Ok(true);
        }
        for stack in users_of(desired, target) {
            let declared = call.declared.clone();
            let code = CodeUse { checksum: None, is_root: false, stack, target, declared };
            if self.is_guarded(project, &code).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether the call would reach no more of the server's machine than code that is sent to its target.
    fn can_confine(&self, call: &ConfinedCall<'_>) -> bool {
        let before =
            call.stored.and_then(|row| row.current.as_ref()).map(|object| Config::stored(&object.sent));
        let Some(namespace) =
            call.declared.as_ref().or(before.as_ref()).and_then(|target| target.text(&[PLUGIN_NAMESPACE]))
        else {
            return false;
        };
        let hints = self.services.catalog.hints();
        let has_sandbox = self.services.registry.can_confine(&namespace);
        if !has_sandbox && !hints.is_confined(&namespace) {
            return false;
        }
        if has_sandbox && call.declared.is_none() {
            return true;
        }
        let Some(after) = call.declared.clone().or_else(|| before.clone()) else { return false };
        // A built-in plugin has no sandbox, so its settings may use no file, socket or login of the server, not even one
        // that is listed or that the stored target has.
        let nothing = HostAccess::default();
        let host = self.services.host.as_deref().filter(|_| has_sandbox).unwrap_or(&nothing);
        let change =
            TargetChange { after, before: before.filter(|_| has_sandbox), key: &self.services.key, hints };
        host.private(&change).is_none() && host.judge(&change) == HostDecision::Allowed
    }
}

/// The stacks that declare a resource at a target, or else all stacks of the request.
fn users_of<'d>(desired: &'d Desired, target: &str) -> Vec<&'d StackId> {
    let mut users = Vec::new();
    for stack in &desired.stacks {
        let mut targets = stack.resources.iter().filter_map(|resource| resource.target.as_ref());
        if targets.any(|name| name.as_str() == target) {
            users.push(&stack.id);
        }
    }
    if users.is_empty() { desired.stacks.iter().map(|stack| &stack.id).collect() } else { users }
}
