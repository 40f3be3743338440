//! The caller on whose behalf work runs, and the checks of that caller's current permissions. A caller's lineage
//! records the trigger, run or generation that caused the work, and the policies that restrict it.
//!
//! An SRN is the name by which access policies refer to a resource.

use crate::{Error, Record, Result, Runtime};
use formwork_control::Principal;
use formwork_iam::{Context, Layer, Policy, PolicyDocument, Srn, decide};
use formwork_model::{ActorId, ErrorCode, Json, ProjectId};
use formwork_platform::{Platform, policy_document, shown_properties};
use formwork_store_core::AuditRecord;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The origin of a piece of work. Whatever that work starts inherits it, also through built-in tools.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// The ids of policies that restrict the caller. Each must allow an action, as well as the caller's own policies.
    pub policy_ids: Vec<String>,
    /// The `boundary_policy` of each agent whose built-in tool started the work. These restrict in the same way.
    pub boundaries: Vec<Json>,
    /// The trigger whose firing this is part of.
    pub trigger_id: Option<String>,
    /// The event triggers whose firings led to this, the first cause first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// The orchestration run that this is part of.
    pub orchestration_run_id: Option<String>,
    /// The node of that run.
    pub node_id: Option<String>,
    /// The attempt of that node, counted from 1. Guardrails read it as `runtime.run.node_attempt`.
    pub node_attempt: Option<u64>,
    /// Whether a task waits for the answers that follow the approvals of this work, as a run always does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_awaited: bool,
    /// The generation whose tool call this is.
    pub generation_id: Option<String>,
    /// The trace of that generation.
    pub parent_trace_id: Option<String>,
    /// The root of that trace's tree.
    pub root_trace_id: Option<String>,
    /// How many more levels of work may be started; `None` for a request from outside.
    pub depth_left: Option<u32>,
}

/// A caller as a record keeps it. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredCaller {
    /// The user, token or key.
    pub actor: ActorId,
    /// The project that the work is confined to.
    pub project: ProjectId,
    /// The origin of the work.
    #[serde(default)]
    pub lineage: Lineage,
}

/// Who work is done for.
#[derive(Clone)]
pub struct Caller {
    /// Their permissions when they were last read.
    pub principal: Principal,
    /// The origin of the work.
    pub lineage: Lineage,
    /// The values that tools are sent. They may be credentials: store them only with [`Runtime::seal`].
    pub tool_context: BTreeMap<String, String>,
    /// The keys, in lower case, that a tool of the running agent or of one that called it takes with `{{context:…}}`.
    pub taken_context_keys: BTreeSet<String>,
}

/// Proof that an action was allowed: the audit entry to write with [`Tx::audit`](crate::Tx::audit), in the transaction
/// that performs the action.
#[derive(Clone, Debug)]
pub struct Permit(pub(crate) AuditRecord);

impl Caller {
    /// The caller of a request from outside.
    pub fn new(principal: Principal) -> Self {
        Self {
            principal,
            lineage: Lineage::default(),
            tool_context: BTreeMap::new(),
            taken_context_keys: BTreeSet::new(),
        }
    }

    /// The user, token or key.
    pub fn actor(&self) -> &ActorId {
        &self.principal.actor
    }

    /// `user` or `api_key`, as records show it.
    pub fn kind(&self) -> &'static str {
        if self.principal.actor == self.principal.owner { "user" } else { "api_key" }
    }

    /// The form that is stored in a record, to continue later with [`Runtime::restore`].
    pub fn stored(&self, project: &ProjectId) -> StoredCaller {
        StoredCaller { actor: self.actor().clone(), project: project.clone(), lineage: self.lineage.clone() }
    }

    /// Adds the `tool_context` of a request's body, which may be null.
    pub fn add_tool_context(&mut self, given: &Json) -> Result<()> {
        self.tool_context.extend(crate::tool_context::parse(given)?);
        Ok(())
    }

    /// The project that a request means: the one it names, else the caller's default, else the credential's.
    pub fn project(&self, named: Option<&str>) -> Result<ProjectId> {
        let Principal { scope, default_project, .. } = &self.principal;
        match (named.or(default_project.as_ref().map(ProjectId::as_str)), scope) {
            (Some(named), Some(scope)) if named != scope.as_str() => Err(Error::wire(
                ErrorCode::ApiKeyProjectScope,
                "The credential is confined to another project.",
            )
            .with("scoped_project", scope.as_str())
            .with("requested_project", named)),
            (Some(named), _) => Ok(named.into()),
            (None, _) => scope.clone().ok_or_else(|| {
                Error::invalid("Missing required field(s): project_id")
                    .with("missingFields", json!(["project_id"]))
            }),
        }
    }

    /// Whether the credential is valid for a project: it is confined to that one, or to none.
    pub fn sees(&self, project: &ProjectId) -> bool {
        self.principal.scope.as_ref().is_none_or(|scope| scope == project)
    }

    /// Whether the caller may do an action (`tools:CallTool`) on a record.
    pub fn may(&self, action: &str, record: &Record) -> bool {
        let (srn, context) = self.srn_and_context(record);
        self.sees(&record.project) && decide(&self.principal.subject, action, &srn, &context).allowed
    }

    /// Whether a policy forbids an action on a record, rather than none allowing it.
    pub fn is_denied(&self, action: &str, record: &Record) -> bool {
        let (srn, context) = self.srn_and_context(record);
        self.principal.subject.is_denied(action, &srn, &context)
    }

    /// Whether the caller may do an action on a project's objects of a type (`knowledge`), naming none.
    pub fn may_any(&self, action: &str, project: &ProjectId, srn_type: &str) -> bool {
        let srn = Srn::any(project, srn_type);
        self.sees(project) && decide(&self.principal.subject, action, &srn, &Context::new()).allowed
    }

    /// The same caller, restricted by an agent's `boundary_policy`, which may be null. An invalid policy denies
    /// everything.
    #[must_use]
    pub fn bounded(&self, boundary: &Json) -> Self {
        let mut bounded = self.clone();
        if !boundary.is_null() {
            narrow(&mut bounded.principal, "boundary_policy", Some(boundary));
        }
        bounded
    }

    /// The resource name and the tags against which policies are evaluated for a record.
    fn srn_and_context(&self, record: &Record) -> (Srn, Context) {
        let type_name = record.type_name.as_str().into();
        // Some types are authorised under the id of their parent object instead of their own.
        let parent = Platform::srn_parent(&type_name).map(|parent| record.text(parent).unwrap_or("*"));
        let srn_type = Platform::srn_type(&type_name).unwrap_or(&record.type_name);
        let context = if self.principal.subject.asks_for_tags() {
            match shown_properties(record) {
                // A damaged resource must not escape a denial that names one of its tags. Other records, such as
                // exceptions, have no properties and so no tags.
                Json::Null if Platform::srn_type(&type_name).is_some() => Context::unknown(),
                shown => Context::of_properties(&shown),
            }
        } else {
            Context::new()
        };
        (Srn::new(&record.project, srn_type, parent.unwrap_or(&record.id)), context)
    }
}

/// Limits a principal to what a policy also allows. A missing or invalid document allows nothing.
fn narrow(principal: &mut Principal, id: &str, document: Option<&Json>) {
    let document = document.and_then(|document| PolicyDocument::parse(document).ok()).map(Arc::new);
    let layer = Layer::Policies(vec![Policy { id: id.to_owned(), document }]);
    principal.subject = Arc::new((*principal.subject).clone().under(layer));
}

impl Runtime {
    /// Rebuilds a stored caller with its current permissions, confined to its project and restricted by its lineage.
    ///
    /// # Errors
    /// 401 `UNAUTHORIZED` if the user, token or key is gone.
    pub async fn restore(&self, stored: &StoredCaller) -> Result<Caller> {
        let gone = || {
            let message =
                format!("'{}', who started this work, no longer exists or has no access", stored.actor);
            Error::wire(ErrorCode::Unauthorized, message)
        };
        let mut principal = match self.authenticator.resume(&stored.actor, self.now()).await {
            Err(formwork_identity::IdentityError::InvalidToken) => return Err(gone()),
            other => other?,
        };
        if principal.scope.as_ref().is_some_and(|scope| *scope != stored.project) {
            return Err(gone());
        }
        principal.scope = Some(stored.project.clone());
        principal.default_project = Some(stored.project.clone());
        principal.via.causes.clone_from(&stored.lineage.causes);
        for id in &stored.lineage.policy_ids {
            // A policy that is gone allows nothing.
            let document = self.reader.object(id).await?.as_ref().map_or(Ok(None), policy_document)?;
            narrow(&mut principal, id, document.as_ref());
        }
        for boundary in &stored.lineage.boundaries {
            narrow(&mut principal, "boundary_policy", Some(boundary));
        }
        Ok(Caller { lineage: stored.lineage.clone(), ..Caller::new(principal) })
    }

    /// Reloads a caller's current permissions, confined to a project. The tool context is kept.
    pub async fn refresh(&self, caller: &Caller, project: &ProjectId) -> Result<Caller> {
        let restored = self.restore(&caller.stored(project)).await?;
        Ok(Caller { principal: restored.principal, lineage: restored.lineage, ..caller.clone() })
    }

    /// Loads the object that a request names, or fails with 404 if the credential does not reach its project. No action
    /// is checked.
    pub async fn named(&self, caller: &Caller, type_name: &str, id: &str) -> Result<Record> {
        let found = self.record(id).await?;
        let found = found.filter(|found| found.type_name == type_name && caller.sees(&found.project));
        found.ok_or_else(|| Error::not_found(type_name, id))
    }

    /// The object that a request reads, or 404 if the caller may not do the action on it.
    pub async fn readable(&self, caller: &Caller, action: &str, type_name: &str, id: &str) -> Result<Record> {
        let record = self.named(caller, type_name, id).await?;
        if caller.may(action, &record) { Ok(record) } else { Err(Error::not_found(type_name, id)) }
    }

    /// Authorises a mutating action on a record. A denial is audited here.
    pub async fn authorise(&self, caller: &Caller, action: &str, record: &Record) -> Result<Permit> {
        let (srn, context) = caller.srn_and_context(record);
        self.decide(caller, action, &record.project, &record.id, &srn, &context).await
    }

    /// Authorises a mutating action in a project, on no particular object of a type. A denial is audited here.
    pub async fn authorise_any(
        &self,
        caller: &Caller,
        action: &str,
        project: &ProjectId,
        srn_type: &str,
    ) -> Result<Permit> {
        self.decide(caller, action, project, "", &Srn::any(project, srn_type), &Context::new()).await
    }

    /// Evaluates the caller's policies. A denial is audited at once; an allowed action's audit entry is returned as the
    /// permit. `subject` is the id of the object, or empty.
    async fn decide(
        &self,
        caller: &Caller,
        action: &str,
        project: &ProjectId,
        subject: &str,
        srn: &Srn,
        context: &Context,
    ) -> Result<Permit> {
        let decision = decide(&caller.principal.subject, action, srn, context);
        let mut record = AuditRecord {
            at: self.now(),
            actor: caller.actor().to_string(),
            project: Some(caller.principal.scope.as_ref().unwrap_or(project).clone()),
            action: action.to_owned(),
            subject: subject.to_owned(),
            allowed: decision.allowed && caller.sees(project),
            detail: json!({ "srn": srn.to_string(), "by": decision.by.to_string() }),
        };
        // Add the triggers, CI job or MCP client behind the request to the audit entry.
        caller.principal.via.annotate(&mut record.detail);
        if record.allowed {
            return Ok(Permit(record));
        }
        self.store.audit(record).await?;
        Err(Error::forbidden(action, srn))
    }
}
