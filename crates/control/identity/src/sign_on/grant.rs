//! Turns the sign-on rules that match a person's or CI job's claims into permissions.

use super::{MOST_RULES, Rule, RuleDoc, SignedOn, rules_of};
use crate::{Authenticator, IdentityError, Role};
use formwork_iam::{Layer, Policy, PolicyDocument};
use formwork_model::ProjectId;
use formwork_store_core::Record as _;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The permissions that some rules grant together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The role.
    pub role: Role,
    /// The permissions.
    pub layer: Layer,
    /// The rules' policies, if `layer` is the admin role. They grant the actions that the role does not.
    pub admin_policies: Vec<Policy>,
    /// The project, if all the rules name the same one.
    pub scope: Option<ProjectId>,
    /// The rules: at least one. The one with the most conditions is first, and among equals the oldest.
    pub rules: Vec<Rule>,
}

impl Authenticator {
    /// Evaluates the present rules against stored claims. Returns `None` if no rule matches.
    ///
    /// # Errors
    /// Faults of the store, including a rule that cannot be read: it might deny something.
    pub async fn grant(&self, signed_on: &SignedOn) -> Result<Option<Grant>, IdentityError> {
        let mut rules = self.rules(&signed_on.provider).await?;
        rules.retain(|rule| rule.doc.conditions.hold_for(signed_on));
        if rules.is_empty() {
            return Ok(None);
        }
        rules.sort_by_key(|rule| Reverse(rule.doc.conditions.count()));
        self.combine(rules).await.map(Some)
    }

    /// The claims that the rules of a provider test.
    ///
    /// # Errors
    /// As [`Self::grant`].
    pub async fn tested_claims(&self, provider: &str) -> Result<BTreeSet<String>, IdentityError> {
        let rules = self.rules(provider).await?;
        let tests = rules.iter().flat_map(|rule| rule.doc.conditions.0.values());
        Ok(tests.flat_map(BTreeMap::keys).cloned().collect())
    }

    /// The permissions of one rule, for work that goes on after the login of a CI job has ended.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn grant_of_rule(&self, rule: Rule) -> Result<Grant, IdentityError> {
        self.combine(vec![rule]).await
    }

    /// A layer with the `Deny` statements of other rules, for work that continues after a CI job's login has ended.
    /// `None` if there are none. The job's claims are not available then, so every rule that might have matched it
    /// counts.
    pub(crate) async fn denies_beside(&self, rule: &Rule) -> Result<Option<Layer>, IdentityError> {
        let mut policies = Vec::new();
        for other in self.rules(&rule.doc.provider).await? {
            if other.id == rule.id || other.doc.conditions.exclude(&rule.doc.conditions) {
                continue;
            }
            let mut denying = self.policies(&other.doc.policy_ids).await?;
            denying.retain(may_deny);
            confine(&mut denying, other.doc.project.as_ref());
            policies.extend(denying);
        }
        if policies.is_empty() {
            return Ok(None);
        }
        // A layer must also allow an action, so allow everything and leave only the denies to act.
        policies.insert(0, allowing_all(rule));
        Ok(Some(Layer::Policies(policies)))
    }

    /// Loads the sign-on rules of a provider, oldest first.
    async fn rules(&self, provider: &str) -> Result<Vec<Rule>, IdentityError> {
        Ok(RuleDoc::list(&*self.reader, &rules_of(provider, MOST_RULES)).await?.items)
    }

    /// Merges the roles and policies of the matching rules.
    ///
    /// A rule with a project counts only there. The admin role becomes a policy that allows everything if another
    /// rule's deny must override it, or if it holds in only one of the caller's projects.
    async fn combine(&self, rules: Vec<Rule>) -> Result<Grant, IdentityError> {
        // If all rules name the same project, the whole grant is scoped to it. Otherwise each rule's policies are
        // confined.
        let first = rules.first().and_then(|rule| rule.doc.project.clone());
        let scope = first.filter(|first| rules.iter().all(|rule| rule.doc.project.as_ref() == Some(first)));
        let mut role = Role::User;
        let mut policies = Vec::new();
        for rule in &rules {
            let mut granted = self.policies(&rule.doc.policy_ids).await?;
            let confined = if scope.is_none() { rule.doc.project.as_ref() } else { None };
            if rule.doc.role == Role::Admin {
                granted.push(allowing_all(rule));
                if confined.is_none() {
                    role = Role::Admin;
                }
            }
            confine(&mut granted, confined);
            policies.extend(granted);
        }
        let is_unlimited = role == Role::Admin && !policies.iter().any(may_deny);
        if is_unlimited {
            return Ok(Grant { role, layer: Layer::Admin, admin_policies: policies, scope, rules });
        }
        Ok(Grant { role, layer: Layer::Policies(policies), admin_policies: Vec::new(), scope, rules })
    }
}

/// A policy that allows everything, named after a rule.
fn allowing_all(rule: &Rule) -> Policy {
    Policy { id: rule.id.clone(), document: Some(Arc::new(PolicyDocument::allowing_all())) }
}

/// Whether a policy has a `Deny`, or cannot be read and so denies everything.
fn may_deny(policy: &Policy) -> bool {
    policy.document.as_ref().is_none_or(|document| document.has_deny())
}

/// Makes policies count in one project only, if one is given.
fn confine(policies: &mut [Policy], project: Option<&ProjectId>) {
    let Some(project) = project else { return };
    for document in policies.iter_mut().filter_map(|policy| policy.document.as_mut()) {
        *document = Arc::new(document.within(project));
    }
}
