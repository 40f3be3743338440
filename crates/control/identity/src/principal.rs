//! The authenticated caller and its role.

use crate::sign_on::{Aliases, SignedOn};
use formwork_iam::Subject;
use formwork_model::{ActorId, Json, ProjectId, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A user's role, which applies before any policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// May do everything within the credential's bounds.
    Admin,
    /// May do what policies allow.
    User,
}

impl Role {
    /// The role as it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::User => "user",
        }
    }
}

/// The actions that create a way to authenticate later. A CI job is refused them, whatever its rule grants, because its
/// access must end with its login. Triggers count too: anyone with a trigger's secret can fire it, and it then acts as
/// the caller who last changed it.
pub const CREDENTIAL_ACTIONS: [&str; 15] = [
    "api-keys:CreateApiKey",
    "api-keys:UpdateApiKey",
    "triggers:CreateTrigger",
    "triggers:UpdateTrigger",
    "triggers:GetTriggerSecret",
    "triggers:RotateTriggerSecret",
    "tokens:CreateToken",
    "users:CreateUser",
    "users:CreateServiceAccount",
    "users:UpdateUser",
    "users:AttachUserPolicies",
    "identity-providers:CreateIdentityProvider",
    "identity-providers:UpdateIdentityProvider",
    "sign-on-rules:CreateSignOnRule",
    "sign-on-rules:UpdateSignOnRule",
];

/// The circumstances of a caller's authentication. The default is a credential that never expires.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Via {
    /// The stored login that the request bears.
    pub login_id: Option<String>,
    /// When the credential stops working: the earliest expiry of it and of its creators.
    pub expires_at: Option<Timestamp>,
    /// The claims that the permissions follow from, if the owner came through an identity provider.
    pub signed_on: Option<Arc<SignedOn>>,
    /// The names of the sign-on rules that match.
    pub rules: Vec<String>,
    /// The names by which the owner may appear in a CI job's token, if the owner is a user.
    pub aliases: Option<Arc<Aliases>>,
    /// Whether the caller is a CI job, or work that one started.
    pub is_job: bool,
    /// The event triggers whose firings led to the request, the first cause first.
    pub causes: Vec<String>,
    /// Set if the credential ends or loses permissions while its request runs.
    pub cutoff: Cutoff,
    /// The client's own account of the request, for the history.
    pub report: Option<Arc<ClientReport>>,
    /// The environment that the client limits the request to.
    pub selection: Option<Arc<EnvironmentSelection>>,
}

/// Limits a request to the stacks and formations of one environment. The client chooses it, so no permission may depend
/// on it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EnvironmentSelection {
    /// The id in the `formwork.json` of the client's project.
    pub project: Option<String>,
    /// The environment's name.
    pub environment: String,
    /// The stack or formation that the user has named, or an address that may begin with one.
    pub named: Option<String>,
}

/// Where a request comes from, according to its client. None of it is verified, so no permission may depend on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientReport {
    /// The name of the client's machine.
    pub host: Option<String>,
    /// The user's account on that machine.
    pub account: Option<String>,
    /// The git commit of the source.
    pub commit: Option<String>,
    /// The commit's page. Only the submission of a review reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit_url: Option<String>,
    /// The pull request. Only the submission of a review reports it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<Box<PullRequest>>,
    /// Whether the working tree differed from that commit.
    pub dirty: Option<bool>,
    /// The source file: a forma (a Pkl file that declares resources) or a template.
    pub file: Option<String>,
    /// The user's description of the change.
    pub message: Option<String>,
    /// The name of the coding assistant, if the request came through `formwork mcp`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mcp_client: Option<String>,
    /// The id in the `formwork.json` of the client's project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The selected environment of that project.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The id that a command has drawn for itself. With it, it can cancel an operation whose id it has not received.
    #[serde(skip)]
    pub invocation: Option<String>,
}

/// The pull request that a review is submitted for, according to the client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullRequest {
    /// Its page.
    pub url: String,
    /// Its author's name there.
    pub author: Option<String>,
    /// The commit that was planned, and has the review's status; `None` if the pull request was already merged.
    pub commit: Option<String>,
}

/// A flag that all copies of one request's principal share.
#[derive(Clone, Debug, Default)]
pub struct Cutoff(Arc<AtomicBool>);

impl Cutoff {
    /// Marks the request as cut off.
    pub fn set(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    /// Whether the request must start nothing more.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

impl PartialEq for Cutoff {
    fn eq(&self, other: &Self) -> bool {
        self.is_set() == other.is_set()
    }
}

impl Eq for Cutoff {}

impl Via {
    /// The member of an audit record's detail that holds [`causes`](Self::causes).
    pub const CAUSED_BY: &str = "caused_by";

    /// Whether this way of authenticating rules an action out.
    pub fn forbids(&self, action: &str) -> bool {
        self.is_job && CREDENTIAL_ACTIONS.contains(&action)
    }

    /// Adds the request's origin to the details of an audit entry: the triggers that caused it, the name of an MCP
    /// client, and a CI job's repository, commit, run and ref.
    pub fn annotate(&self, detail: &mut Json) {
        if !self.causes.is_empty()
            && let Some(members) = detail.as_object_mut()
        {
            members.insert(Self::CAUSED_BY.to_owned(), self.causes.clone().into());
        }
        if let Some(client) = self.report.as_ref().and_then(|report| report.mcp_client.as_deref())
            && let Json::Object(members) = detail
        {
            members.insert("mcp_client".to_owned(), client.into());
        }
        if !self.is_job {
            return;
        }
        let Some(signed_on) = &self.signed_on else { return };
        if let (Json::Object(members), Json::Object(more)) =
            (detail, serde_json::json!(signed_on.job_details()))
        {
            members.extend(more);
        }
    }
}

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    /// The caller. It is stored on operations, so that recovery runs as the same actor.
    pub actor: ActorId,
    /// The owner of the credential: a user, a data directory's token, or the sign-on rule of a CI job.
    pub owner: ActorId,
    /// The owner's role.
    pub role: Role,
    /// The owner's permissions, narrowed by each key in between.
    pub subject: Arc<Subject>,
    /// The one project the credential is confined to.
    pub scope: Option<ProjectId>,
    /// The project of a request that names none.
    pub default_project: Option<ProjectId>,
    /// The W3C trace context (`traceparent`) of the request, which is passed to plugins.
    pub trace: Option<String>,
    /// How the caller authenticated.
    pub via: Via,
}

impl Principal {
    /// Whether only `scope` limits the caller.
    pub fn is_unlimited(&self) -> bool {
        self.role == Role::Admin && self.subject.is_unlimited()
    }

    /// Whether the caller certainly may still do all that it could as `earlier`.
    pub fn retains_rights_of(&self, earlier: &Self) -> bool {
        (self.role == Role::Admin || earlier.role == Role::User)
            && (self.scope.is_none() || self.scope == earlier.scope)
            && self.subject.includes(&earlier.subject)
    }

    /// Whether the caller is an admin and not confined to a project.
    pub fn is_admin(&self) -> bool {
        self.role == Role::Admin && self.scope.is_none()
    }
}
