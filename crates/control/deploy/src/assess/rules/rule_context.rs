//! The facts that rules get about a change's stack and request. Stored facts come first, so that no flag evades a rule.

use super::RuleRunner;
use super::subjects::JudgedChange;
use crate::approval::Requirements;
use formwork_core_model::{ProjectId, StackId};
use formwork_services::error::ControlError;
use formwork_services::request::environment::EnvironmentName;
use std::collections::{BTreeMap, BTreeSet};

/// The circumstances of a plan.
pub struct RuleContext {
    environments: BTreeMap<String, EnvironmentName>,
    guarded: BTreeSet<String>,
    /// The environment of the request, for the stacks that have none yet.
    pub selected_environment: Option<String>,
    pub is_emergency: bool,
}

impl RuleContext {
    /// Adds them to a plan's changes. `renames` has the old and the new name of each stack that it renames.
    pub(super) fn add_to(&self, subjects: &mut [JudgedChange<'_>], renames: &[(String, String)]) {
        for JudgedChange { change, .. } in subjects {
            let stack = change.stack.as_ref();
            let old_name = renames.iter().find(|(_, new)| Some(new) == stack).map(|(old, _)| old);
            let names = [change.former_stack.as_ref(), old_name, stack];
            let stored = names.into_iter().flatten().find_map(|name| self.environments.get(name));
            change.environment =
                stored.map(ToString::to_string).or_else(|| self.selected_environment.clone());
            change.is_guarded = names.into_iter().flatten().any(|name| self.guarded.contains(name));
            change.is_emergency = self.is_emergency;
        }
    }
}

impl RuleRunner {
    /// The present circumstances of a project, without those of a request.
    pub async fn rule_context(&self, project: &ProjectId) -> Result<RuleContext, ControlError> {
        let stacks = self.services.conventions.stack_names(&*self.services.reader, project).await?;
        self.rule_context_of(project, stacks).await
    }

    /// The same, as far as they concern the stacks of a plan's changes.
    pub(super) async fn rule_context_for(
        &self,
        project: &ProjectId,
        subjects: &[JudgedChange<'_>],
        renames: &[(String, String)],
    ) -> Result<RuleContext, ControlError> {
        let mut names: BTreeSet<String> = renames.iter().map(|(old, _)| old.clone()).collect();
        for JudgedChange { change, .. } in subjects {
            names.extend(change.stack.iter().chain(&change.former_stack).cloned());
        }
        let stacks = self.services.conventions.stacks_called(&*self.services.reader, project, names).await?;
        self.rule_context_of(project, stacks).await
    }

    async fn rule_context_of(
        &self,
        project: &ProjectId,
        stacks: BTreeMap<StackId, String>,
    ) -> Result<RuleContext, ControlError> {
        let environments =
            self.services.conventions.environments_by_name(&*self.services.reader, stacks).await?;
        let guarded = Requirements::load(&*self.services.reader, project).await?.stacks.into_keys().collect();
        Ok(RuleContext { environments, guarded, selected_environment: None, is_emergency: false })
    }
}
