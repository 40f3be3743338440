//! The stacks and targets that a caller may learn about from messages and lists.

use super::rules::may_all;
use super::{AuthorisedCaller, Effect, Effects, Purpose};
use crate::authorise::EffectAuthoriser;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{APPLY, DESTROY, FORMATION_SRN_TYPE, LIST, PLAN, stack_request};
use formwork_core_model::{ProjectId, Row, StackId, is_target_stack, target_stack};
use formwork_engine_core::OtherOwner;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::UnreadableRecord;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Stands in a message for a resource that the caller may not see.
pub const HIDDEN_RESOURCE: &str = "a resource of a stack that you may not list";

impl EffectAuthoriser {
    /// The labels of the shared targets that lists leave out for a caller, with their unmanaged objects.
    pub async fn unlisted_targets(
        self: &Arc<Self>,
        principal: &Principal,
        project: &ProjectId,
    ) -> Result<BTreeSet<String>, ControlError> {
        self.authorise(principal, project, Purpose::List, Effects::default())
            .await?
            .closed_targets(Purpose::List)
            .await
    }
}

impl AuthorisedCaller {
    /// Whether messages may name the resources of the forma stack with this label.
    pub fn sees_stack(&self, label: &str) -> bool {
        let may = |action| authorise::may(self, &stack_request(action, &self.project, label));
        self.is_unlimited()
            || [LIST, PLAN, APPLY, DESTROY].into_iter().any(may)
            || !Law::Effects.is_enforced()
    }

    /// Whether messages may name a row, which may be of any project.
    pub async fn sees_row(&self, row: &Row) -> Result<bool, ControlError> {
        if self.is_admin() && self.is_unlimited() || !Law::Effects.is_enforced() {
            return Ok(true);
        }
        if is_target_stack(&row.stack) {
            return Ok(row.stack == target_stack(&self.project));
        }
        let record = self.authoriser.services.reader.object(row.stack.as_str()).await?;
        let Some(record) = record.filter(|record| record.project.as_ref() == Some(&self.project)) else {
            return Ok(false);
        };
        Ok(if self.authoriser.services.conventions.shares_targets(&row.stack) {
            self.sees_stack(record.names().label.ok_or_else(|| UnreadableRecord::at(&record, "label"))?)
        } else {
            self.sees_formation(&row.stack)
        })
    }

    /// Those of some stacks and formations, each with its name, whose resources messages may not name.
    pub(crate) fn hidden_among(&self, names: &BTreeMap<StackId, String>) -> BTreeSet<StackId> {
        if self.is_unlimited() || !Law::Effects.is_enforced() {
            return BTreeSet::new();
        }
        names.iter().filter(|(id, name)| !self.sees(id, name)).map(|(id, _)| id.clone()).collect()
    }

    /// Whether the caller may know of a stack, be it a forma's or a formation.
    pub(crate) fn sees(&self, id: &StackId, name: &str) -> bool {
        if self.authoriser.services.conventions.shares_targets(id) {
            self.sees_stack(name)
        } else {
            self.sees_formation(id)
        }
    }

    /// Whether messages may name the resources of a formation.
    pub(crate) fn sees_formation(&self, id: &StackId) -> bool {
        let srn = Srn::new(&self.project, FORMATION_SRN_TYPE, id.as_str());
        let may = |action| authorise::may(self, &AccessRequest::new(action, &self.project, srn.clone()));
        // The request itself may plan or change it.
        let is_own = self.covered().effects.0.contains(&Effect::Formation(Some(id.clone())));
        is_own || ["formations:GetFormation", "formations:PlanFormation"].into_iter().any(may)
    }

    /// Replaces an owner's name with [`HIDDEN_RESOURCE`] wherever the caller may not see the owner's stack.
    pub(crate) async fn hide_owner_names(&self, owners: &mut [Vec<OtherOwner>]) -> Result<(), ControlError> {
        if owners.iter().all(Vec::is_empty) || self.is_unlimited() {
            return Ok(());
        }
        let Services { conventions, reader, .. } = &*self.authoriser.services;
        let hidden = self.hidden_among(&conventions.stack_names(&**reader, &self.project).await?);
        if hidden.is_empty() {
            return Ok(());
        }
        for owners in owners {
            for owner in owners {
                if reader.row(&owner.row).await?.is_none_or(|row| hidden.contains(&row.stack)) {
                    HIDDEN_RESOURCE.clone_into(&mut owner.name);
                }
            }
        }
        Ok(())
    }

    /// The labels of the shared targets that the caller may not use for a purpose. Nothing is refused or audited.
    pub async fn closed_targets(&self, purpose: Purpose) -> Result<BTreeSet<String>, ControlError> {
        if self.is_unlimited() {
            return Ok(BTreeSet::new());
        }
        let rows = self.authoriser.services.reader.rows(&target_stack(&self.project)).await?;
        let effects: Effects = rows.iter().map(|row| Effect::UseTarget(row.label.to_string())).collect();
        let labels =
            self.verdict(purpose, &effects).await?.refused.into_iter().filter_map(|effect| match effect {
                Effect::UseTarget(label) => Some(label),
                _ => None,
            });
        Ok(labels.collect())
    }

    /// Whether the request may connect to a stored target to ask where it leads.
    pub(crate) fn may_probe(&self, target: &Row) -> bool {
        if self.is_unlimited() || may_all(self, &self.project, &[PLAN, APPLY]) || !Law::Effects.is_enforced()
        {
            return true;
        }
        if !is_target_stack(&target.stack) {
            return self.sees_formation(&target.stack);
        }
        let covered = self.covered();
        let label = target.label.to_string();
        target.stack == target_stack(&self.project)
            && [Effect::UseTarget(label.clone()), Effect::ChangeTarget(label)]
                .iter()
                .any(|effect| covered.effects.0.contains(effect))
    }
}
