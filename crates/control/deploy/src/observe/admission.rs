//! Finds the declared targets that a request may connect to before they are stored.

use crate::authorise::AuthorisedCaller;
use crate::locate::relocations::Relocations;
use crate::observe::Observer;
use crate::sent_code::ConfinedCall;
use crate::shared::targets::endpoints::{Endpoints, NewEndpoint};
use formwork_core_model::target_config::Config;
use formwork_core_model::{Desired, Row, StoredLeaf, is_target_stack};
use formwork_engine::Endpoint;
use formwork_services::error::ControlError;

impl Observer {
    /// Checks the declared targets against the server's machine, and notes those whose new settings a caller who may only plan
    /// can use in a sandbox.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub(super) async fn admit_targets(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
        rows: &[Row],
        state: &mut Relocations,
    ) -> Result<(), ControlError> {
        self.host.check_host_access(caller, desired, rows, &state.moves, state.may_connect).await?;
        state.confined.clear();
        if state.may_connect {
            return Ok(());
        }
        let endpoints = Endpoints { moves: &state.moves, ..Endpoints::new(&self.services, desired, rows) };
        for stack in &desired.stacks {
            if !is_target_stack(&stack.id) {
                continue;
            }
            for target in &stack.resources {
                let name = target.label.as_str();
                if let NewEndpoint::Declared(endpoint) = endpoints.after_plan(&stack.id, name)
                    && !endpoints.is_open_to_planners(&endpoint)
                    && self.may_connect_confined(caller, endpoints, &endpoint).await?
                    && self.connects_confined(endpoints, &endpoint.row).await
                {
                    state.confined.push(name.to_owned());
                }
            }
        }
        Ok(())
    }

    /// Whether a changed target can log in with only its grant. If not, its objects are read with the stored settings.
    async fn connects_confined(&self, endpoints: Endpoints<'_>, target: &Row) -> bool {
        let name = target.label.as_str();
        if endpoints.stored(&target.stack, name).is_none() {
            return true;
        }
        let confined = [name.to_owned()];
        let marked = Endpoints { confined: &confined, ..endpoints }.after_plan(&target.stack, name);
        let NewEndpoint::Declared(endpoint) = marked else { return false };
        self.locator.scope(&endpoints.desired.project, &endpoint).await.is_ok()
    }

    /// Whether the caller may connect to a declared endpoint in the sandbox of the code that it may send there.
    pub(super) async fn may_connect_confined(
        &self,
        caller: &AuthorisedCaller,
        endpoints: Endpoints<'_>,
        declared: &Endpoint,
    ) -> Result<bool, ControlError> {
        let Some(object) = declared.row.current.as_ref().filter(|_| has_only_stated_secrets(declared)) else {
            return Ok(false);
        };
        let target = declared.row.label.as_str();
        let call = ConfinedCall {
            desired: endpoints.desired,
            target,
            stored: endpoints.stored(&declared.row.stack, target),
            declared: Some(Config::stored(&object.sent)),
        };
        self.sent_code.permits(caller, call).await
    }
}

/// Whether the request states all secrets of a declared target. Stored ones go to a new address only for a caller who may
/// change the target.
fn has_only_stated_secrets(declared: &Endpoint) -> bool {
    let Some(object) = &declared.row.current else { return false };
    object.sent.leaves().all(|leaf| match leaf {
        StoredLeaf::Resolved { .. } => true,
        StoredLeaf::Sealed { slot, .. } => declared.secrets.contains_key(slot),
        StoredLeaf::Held { .. } | StoredLeaf::Digest(_) => false,
    })
}
