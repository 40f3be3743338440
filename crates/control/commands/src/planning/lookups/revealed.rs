//! Authorises the lookup with which a source reads an object's secrets. Like revealing a secret output, it needs the
//! right to the secrets of the object's stack, and is audited.

use super::{DataLookups, failed};
use crate::records::stacks::StackDoc;
use formwork_core_model::reserved::LOOKUP_STACK;
use formwork_core_model::{ProjectId, TargetName};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Purpose};
use formwork_forma_model::{Lookup, stack_id};
use formwork_identity::{TokenRecord, admin_token, tokens};
use formwork_services::error::ControlError;
use formwork_store_core::Record as _;

impl DataLookups {
    /// Fails unless the caller may reveal the object that a lookup of [values](Lookup::names_values) names. `is_stored`
    /// says that its target is the stored one, and so the one that has the stacks' objects.
    pub(super) async fn authorise_values(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        asked: &Lookup,
        is_stored: bool,
    ) -> Result<(), ControlError> {
        let [type_name, id] =
            ["type", "id"].map(|name| asked.arguments["message"][name].as_str().unwrap_or_default());
        let mut effects = Vec::new();
        for row in self.pipeline.locator.owners(&type_name.into(), &id.into()).await? {
            if row.target().map(TargetName::as_str) == asked.target.as_deref()
                && let Some(stack) = StackDoc::load(&*self.services.reader, row.stack.as_str()).await?
                && stack_id(project, &stack.doc.label) == row.stack
            {
                let reference = format!("{}/{}", stack.doc.label, row.label);
                effects.push(Effect::Secret { stack: stack.doc.label, reference });
            }
        }
        let mut is_allowed = !effects.is_empty() && (is_stored || caller.is_unlimited());
        for effect in &effects {
            is_allowed &= caller.would_allow(effect.clone()).await?;
        }
        if !is_allowed && !self.owns_data_directory(caller).await? {
            let (why, hint) = if effects.is_empty() {
                ("a server reveals only the objects of stacks, and none at this target has it", "import it")
            } else {
                ("you may not reveal it", "ask for `stack-secrets:ReadStackSecrets` on its stack")
            };
            return Err(failed(asked, why, hint));
        }
        // An object of no stack is audited under the stack of lookups.
        if effects.is_empty() {
            let reference = format!("{}/{type_name}/{id}", asked.target.as_deref().unwrap_or_default());
            effects.push(Effect::Secret { stack: LOOKUP_STACK.to_owned(), reference });
        }
        let effects = effects.into_iter().collect();
        let revealing = self.pipeline.authoriser.authorise(caller, project, Purpose::Apply, effects).await?;
        revealing.audit_secret_reads().await
    }

    /// Whether the caller has the data directory's own token, as without a server. The targets' credentials are then theirs.
    async fn owns_data_directory(&self, caller: &AuthorisedCaller) -> Result<bool, ControlError> {
        if caller.actor.as_str() == admin_token::UNREGISTERED {
            return Ok(true);
        }
        let object = self.services.reader.object(caller.actor.as_str()).await?;
        let token = object.filter(|object| object.type_name == tokens::TYPE).map(TokenRecord::decode);
        Ok(caller.is_unlimited() && token.and_then(Result::ok).is_some_and(|token| token.is_local_admin()))
    }
}
