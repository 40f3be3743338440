//! Authorises a lookup of a data source. It belongs to no stack, and otherwise needs the same permissions as a resource
//! with the same references.

use super::rules::with_reason;
use super::{AuthorisedCaller, Effect, Effects, Purpose};
use crate::authorise::EffectAuthoriser;
use formwork_access::stacks::{PLAN, STACK_SRN_TYPE};
use formwork_core_model::{Desired, ProjectId, Row};
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use std::sync::Arc;

impl EffectAuthoriser {
    /// Authorises a lookup by a caller who is allowed this purpose on at least one stack. The permission to apply also
    /// counts as permission to plan, since an apply evaluates its forma (its Pkl source) too.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub async fn authorise_lookup(
        self: &Arc<Self>,
        principal: &Principal,
        project: &ProjectId,
        purpose: Purpose,
    ) -> Result<AuthorisedCaller, ControlError> {
        let any = Srn::unknown(project, STACK_SRN_TYPE);
        let may = |purpose: Purpose| {
            principal.subject.is_allowed_somewhere(purpose.action(), &any, &Context::new())
        };
        let only_applies = purpose.action() == PLAN && !may(purpose) && may(Purpose::Apply);
        let purpose = if only_applies { Purpose::Apply } else { purpose };
        self.authorise(principal, project, purpose, Effect::NoStack.into()).await
    }
}

impl AuthorisedCaller {
    /// Authorises reading the data source that `desired` declares in a stack that is never stored.
    pub async fn authorise_lookup(&self, desired: &Desired, rows: &[Row]) -> Result<(), ControlError> {
        let Effects(mut effects) = self.authoriser.declared_effects(desired, rows);
        effects.retain(|effect| !matches!(effect, Effect::Stack(_)));
        self.authorise(Effects(effects)).await
    }

    /// The audited error for a lookup whose caller [may not connect](Self::may_connect) with new inputs.
    pub async fn refusal_to_look_up(&self, target: &str) -> Result<ControlError, ControlError> {
        let lacks = self.covered().lacks_to_run.clone();
        if lacks.is_empty() {
            return self.refusal_to_connect(target).await;
        }
        let reason = format!("it reads a data source at `{target}` with inputs that were never applied");
        let mut error = self.refusal(&with_reason(&lacks, &reason)).await?;
        error.message.push_str(
            " Unless the lookup uses stored secrets with new settings or inputs, the permission to send code to that \
             target is enough: `targets:SendCode`, and `targets:SendCodeToGuardedTarget` if it is guarded.",
        );
        Ok(error)
    }
}
