//! Stores, lists and removes the rules that the server enforces, and tests a rule on past plans.
//!
//! A *rule* is a Pkl file that checks the changes of a plan, and warns of them or stops the plan.

mod replay;

use formwork_access::authorise::{self, AccessRequest};
use formwork_access::{Authoriser, projects};
use formwork_core_model::{Diagnostic, Json, ProjectId, sha256_hex};
use formwork_deploy::assess::rules::{MAX_RULES, StoredRule, StoredRules};
use formwork_deploy::pipeline::Pipeline;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, DomainTx, Store};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

const LIST: &str = "rules:ListRules";
const STORE: &str = "rules:StoreRule";
const DELETE: &str = "rules:DeleteRule";
const TEST: &str = "rules:TestRule";

/// Manages and tests rules.
pub struct Rules {
    services: Arc<Services>,
    store: Arc<dyn Store>,
    authoriser: Arc<Authoriser>,
    pipeline: Arc<Pipeline>,
}

impl Rules {
    pub(crate) fn new(
        services: &Arc<Services>,
        store: &Arc<dyn Store>,
        authoriser: &Arc<Authoriser>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            services: services.clone(),
            store: store.clone(),
            authoriser: authoriser.clone(),
            pipeline: pipeline.clone(),
        }
    }

    /// The stored rules of a project, by name. None is evaluated.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`, `FORBIDDEN`.
    pub fn list<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<BTreeMap<String, StoredRule>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            authorise::check_allowed(principal, &request(LIST, &project, "*"))?;
            projects::check_project_known(&*self.services.reader, principal, &project).await?;
            Ok(StoredRules::load(&*self.services.reader, &project).await?.rules)
        })
    }

    /// Stores a rule, in place of any with its name. Only an admin may. It is returned with the warnings of the names
    /// that no schema has: their plugin may be installed later.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` for a text that is not a rule, or one rule too many.
    pub fn store<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        name: &'a str,
        source: String,
    ) -> BoxFuture<'a, Result<(StoredRule, Vec<String>), ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, STORE).await?;
            let permit =
                self.authoriser.permit(principal, &request(STORE, &project, name).for_admins(), name).await?;
            let loaded = self.pipeline.rules.load_rule(name, &source).await?;
            let warnings =
                self.pipeline.rules.check_names(name, &*loaded).await.iter().map(warning).collect();
            let settings = loaded.settings().clone();
            let detail =
                serde_json::json!({ "sha256": sha256_hex(source.as_bytes()), "rejects": settings.rejects });
            let rule = StoredRule {
                source,
                description: settings.description,
                rejects: settings.rejects,
                stored_by: principal.actor.to_string(),
                stored_at: self.services.clock.now(),
            };
            let mut stored = StoredRules::load(&*self.services.reader, &project).await?;
            stored.rules.insert(name.to_owned(), rule.clone());
            if stored.rules.len() > MAX_RULES {
                return Err(ControlError::validation(format!(
                    "The project has {MAX_RULES} stored rules, which is the limit. Run `formwork rules remove NAME`."
                )));
            }
            self.commit(stored, permit.record(name, detail)).await.map(|()| (rule, warnings))
        })
    }

    /// Removes a stored rule, whether or not it can still be evaluated. Only an admin may.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`.
    pub fn remove<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        name: &'a str,
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, DELETE).await?;
            let permit = self
                .authoriser
                .permit(principal, &request(DELETE, &project, name).for_admins(), name)
                .await?;
            let mut stored = StoredRules::load(&*self.services.reader, &project).await?;
            let old = stored.rules.remove(name).ok_or_else(|| ControlError::not_found("Rule", name))?;
            let detail = serde_json::json!({ "sha256": sha256_hex(old.source.as_bytes()) });
            self.commit(stored, permit.record(name, detail)).await
        })
    }

    /// Stores the project's rules and the audit record in one transaction.
    async fn commit(&self, rules: StoredRules, audit: AuditRecord) -> Result<(), ControlError> {
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            rules.write(tx)?;
            tx.audit(audit).map(|()| Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

/// The access request for an action on the rule with this name.
fn request<'a>(action: &'a str, project: &'a ProjectId, name: &str) -> AccessRequest<'a> {
    AccessRequest::new(action, project, Srn::new(project, "rule", name))
}

/// A diagnostic's message, followed by its hint.
fn warning(found: &Diagnostic) -> String {
    found.hint.as_ref().map_or_else(|| found.message.clone(), |hint| format!("{}; {hint}", found.message))
}
