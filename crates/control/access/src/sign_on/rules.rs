//! Creating, listing, changing and deleting sign-on rules.
//!
//! A sign-on rule grants a role or policies to the people or CI jobs whose claims at an identity provider meet its
//! conditions.

use super::named;
use super::providers::provider;
use crate::authorise::{self, AccessRequest, Permit, check_project_exists};
use crate::users::{MAX_POLICIES, check_policy_exists, refused};
use crate::{Authoriser, names};
use formwork_core_model::{ErrorCode, Json, ProjectId};
use formwork_iam::Srn;
use formwork_identity::sign_on::{Audience, Conditions, MOST_RULES, Provider, RULE, Rule, RuleDoc, rules_of};
use formwork_identity::{Principal, Role, logins};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_services::records::ids;
use formwork_services::request::input::check_name;
use formwork_services::services::Services;
use formwork_store_core::{DomainTx, Original, Page, Record as _, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// The project of a rule that is not confined to one.
const ALL_PROJECTS: &str = "*";

/// A request to create a sign-on rule.
#[derive(Clone, Debug)]
pub struct NewRule {
    /// The provider, by id or name.
    pub provider: String,
    /// Its settings. It needs a name, conditions, and either policies or the admin role.
    pub settings: RuleChange,
}

/// The settings of a rule. `None` keeps the present value, or the default.
#[derive(Clone, Debug, Default)]
pub struct RuleChange {
    /// Its name, unique.
    pub name: Option<String>,
    /// The conditions.
    pub conditions: Option<Conditions>,
    /// The role to grant. The admin role replaces the policies.
    pub role: Option<Role>,
    /// The policies to grant.
    pub policy_ids: Option<Vec<String>>,
    /// The one project in which to grant them; `*` for all.
    pub project: Option<ProjectId>,
}

/// Manages sign-on rules. Admins only.
pub struct SignOnRules {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
}

impl SignOnRules {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// Creates a rule.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `NAME_CONFLICT`, `POLICY_NOT_FOUND`, `RESOURCE_NOT_FOUND`.
    pub fn create<'a>(
        &'a self,
        principal: &'a Principal,
        new: NewRule,
    ) -> BoxFuture<'a, Result<Rule, ControlError>> {
        Box::pin(async move {
            let name = new.settings.name.clone().unwrap_or_default();
            let permit =
                self.authoriser.permit(principal, &access_request("CreateSignOnRule", "*"), &name).await?;
            let doc = RuleDoc {
                name,
                provider: provider(&*self.services.reader, &new.provider).await?.id,
                conditions: Conditions::default(),
                role: Role::User,
                policy_ids: Vec::new(),
                project: None,
            };
            self.save(permit, &ids::mint("rule"), None, doc, new.settings).await
        })
    }

    /// The rules, oldest first.
    ///
    /// # Errors
    /// `FORBIDDEN`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<Rule>, ControlError>> {
        Box::pin(async move {
            authorise::check_allowed(principal, &access_request("ListSignOnRules", "*"))?;
            Ok(RuleDoc::list(&*self.services.reader, &RuleDoc::query().page(limit, offset)).await?)
        })
    }

    /// One rule, by id or name.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn get<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Rule, ControlError>> {
        Box::pin(async move {
            let found = self.rule(id).await;
            let id = found.as_ref().map_or(id, |rule| &rule.id);
            authorise::check_allowed(principal, &access_request("GetSignOnRule", id))?;
            found
        })
    }

    /// Changes a rule. The next request of every login is judged by the new one.
    ///
    /// # Errors
    /// Those of [`create`](Self::create); `VERSION_CONFLICT`.
    pub fn update<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
        change: RuleChange,
    ) -> BoxFuture<'a, Result<Rule, ControlError>> {
        Box::pin(async move {
            // The permission is checked on the id, even if the caller gave the name, and before a missing record is
            // reported.
            let found = self.rule(id).await;
            let id = found.as_ref().map_or(id, |stored| &stored.id);
            let permit =
                self.authoriser.permit(principal, &access_request("UpdateSignOnRule", id), id).await?;
            let Rule { id, doc, original, .. } = found?;
            self.save(permit, &id, Some(original), doc, change).await
        })
    }

    /// Deletes a rule, even a damaged one, with the logins of the CI jobs that act as it.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn delete<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let found = named(&*self.services.reader, RULE, id).await?;
            let id = found.as_ref().map_or(id, |object| &object.id).to_owned();
            let permit =
                self.authoriser.permit(principal, &access_request("DeleteSignOnRule", &id), &id).await?;
            let object = found.ok_or_else(|| ControlError::not_found("Sign-on rule", &id))?;
            let name = reported(RuleDoc::from_document(&id, &object.doc)).map(|doc| doc.name);
            let record = permit.record(&id, serde_json::json!({ "name": name }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                tx.delete(&id)?;
                logins::end_all_of(tx, &id.as_str().into())?;
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// Loads the rule with this id or name.
    async fn rule(&self, id: &str) -> Result<Rule, ControlError> {
        let found = RuleDoc::decode_found(named(&*self.services.reader, RULE, id).await?)?;
        found.ok_or_else(|| ControlError::not_found("Sign-on rule", id))
    }

    /// Applies `change`, and validates, stores and audits the rule. `original` is `None` for a new one.
    ///
    /// Only the policies and the project that the request names must exist, so a rule stays editable after one of its
    /// other policies is deleted.
    async fn save(
        &self,
        permit: Permit,
        id: &str,
        original: Option<Original>,
        doc: RuleDoc,
        mut change: RuleChange,
    ) -> Result<Rule, ControlError> {
        // `check` refuses a longer list.
        if let Some(policies) = &mut change.policy_ids
            && policies.len() <= MAX_POLICIES
        {
            *policies = names::policy_ids(&*self.services.reader, policies).await?;
        }
        let new_policies = change.policy_ids.clone().unwrap_or_default();
        let new_project = change.project.clone().filter(|project| project.as_str() != ALL_PROJECTS);
        let doc = with_change(doc, change);
        check(&doc, &provider(&*self.services.reader, &doc.provider).await?)?;
        let record = permit.record(id, serde_json::json!(doc));
        let write = doc.write(id, None, original.as_ref());
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            if tx.get(&doc.provider)?.is_none() {
                let message = format!("Identity provider '{}' not found.", doc.provider);
                return Err(refused(ErrorCode::ResourceNotFound, message));
            }
            if original.is_none() && tx.list(&rules_of(&doc.provider, 1))?.total >= MOST_RULES {
                let message = format!("An identity provider can have at most {MOST_RULES} rules.");
                return Err(refused(ErrorCode::ValidationFailed, message));
            }
            new_policies.iter().try_for_each(|policy| check_policy_exists(tx, policy))?;
            new_project.iter().try_for_each(|project| check_project_exists(tx, project))?;
            write.apply(tx)?;
            tx.audit(record).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        self.rule(id).await
    }
}

fn access_request(operation: &str, id: &str) -> AccessRequest<'static> {
    AccessRequest::global(format!("sign-on-rules:{operation}"), Srn::global(RULE, id))
}

/// Applies a change to a rule. The admin role drops the rule's earlier policies.
fn with_change(doc: RuleDoc, change: RuleChange) -> RuleDoc {
    let role = change.role.unwrap_or(doc.role);
    let kept_policies = if role == Role::Admin { Vec::new() } else { doc.policy_ids };
    RuleDoc {
        name: change.name.unwrap_or(doc.name),
        provider: doc.provider,
        conditions: change.conditions.unwrap_or(doc.conditions),
        role,
        policy_ids: change.policy_ids.unwrap_or(kept_policies),
        project: change.project.or(doc.project).filter(|project| project.as_str() != ALL_PROJECTS),
    }
}

/// Validates a rule's name, conditions and grant.
fn check(doc: &RuleDoc, provider: &Provider) -> Result<(), ControlError> {
    check_name(&doc.name)?;
    let checked = doc.conditions.check().and_then(|()| match &provider.doc.audience {
        Audience::People(_) => Ok(()),
        Audience::Jobs { id_claim } => doc.conditions.check_for_jobs(id_claim.as_deref()),
    });
    checked.map_err(|error| ControlError::validation(error.to_string()))?;
    if doc.policy_ids.is_empty() != (doc.role == Role::Admin) {
        return Err(ControlError::validation(
            "A rule grants either `policy_ids` or the `role` `admin`: set one of them",
        ));
    }
    if doc.policy_ids.len() > MAX_POLICIES {
        return Err(ControlError::validation(format!("`policy_ids` must have at most {MAX_POLICIES} items")));
    }
    Ok(())
}
