//! The names of the callers in a project's audit log.
//!
//! The reader of a log sees the name of whoever acted, as in the history. The name of a key or token is shown only to
//! an unrestricted admin, and nothing is shown of a credential that is confined to another project.

use crate::actors::{EXPIRER, REAPER, RECONCILER, ROTATOR};
use formwork_core_model::{ActorId, ProjectId};
use formwork_identity::Principal;
use formwork_identity::sign_on::{RULE, RuleDoc};
use formwork_identity::tokens::{self, TokenRecord};
use formwork_identity::users::{self, UserRecord};
use formwork_platform::ApiKeyRecord;
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_store_core::{Reader, Record as _, StoredObject};
use std::collections::HashMap;

/// The most creators that are followed from a key or token to its owner. Authentication accepts no longer chain.
const MAX_CREATORS: usize = 8;

/// The caller of an audit entry, as far as the reader may know it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AuditCaller {
    /// `user`, `job`, `api_key`, `token`, `admin_token` or `stack_policy`; `None` if it is deleted or hidden.
    pub kind: Option<&'static str>,
    /// The user, service account or sign-on rule that it is, or acts for.
    pub name: Option<String>,
    /// The name of the key or token.
    pub credential: Option<String>,
}

/// A stored user, sign-on rule, key or token.
struct Actor {
    kind: &'static str,
    name: String,
    is_credential: bool,
    creator: Option<ActorId>,
    /// The one project that it is confined to.
    project: Option<ProjectId>,
}

impl Actor {
    /// Decodes a stored object as an actor. `None` for any other type of object, and for a damaged one, which must not
    /// make the log unreadable.
    fn from_object(object: StoredObject) -> Option<Self> {
        let type_name = object.type_name.clone();
        match type_name.as_str() {
            users::TYPE => {
                let name = reported(UserRecord::decode(object))?.username().to_owned();
                Some(Self { kind: "user", name, is_credential: false, creator: None, project: None })
            }
            RULE => {
                let RuleDoc { name, project, .. } = reported(RuleDoc::decode(object))?.doc;
                Some(Self { kind: "job", name, is_credential: false, creator: None, project })
            }
            tokens::TYPE => {
                let token = reported(TokenRecord::decode(object))?;
                Some(Self {
                    kind: if token.is_local_admin() { "admin_token" } else { "token" },
                    name: token.name,
                    is_credential: true,
                    creator: token.made_by,
                    project: token.project_id,
                })
            }
            _ => {
                let key = reported(ApiKeyRecord::from_object(&object))??;
                Some(Self {
                    kind: "api_key",
                    name: object.doc["properties"]["name"].as_str().unwrap_or_default().to_owned(),
                    is_credential: true,
                    creator: Some(key.owner),
                    project: Some(key.project),
                })
            }
        }
    }
}

/// Names the callers of one request's entries, reading each only once.
pub(crate) struct Callers<'a> {
    reader: &'a dyn Reader,
    principal: &'a Principal,
    project: &'a ProjectId,
    known: HashMap<String, AuditCaller>,
}

impl<'a> Callers<'a> {
    pub(crate) fn new(reader: &'a dyn Reader, principal: &'a Principal, project: &'a ProjectId) -> Self {
        Self { reader, principal, project, known: HashMap::new() }
    }

    /// Describes the caller with this actor id, from the cache if possible.
    pub(crate) async fn named(&mut self, id: &str) -> Result<AuditCaller, ControlError> {
        if let Some(caller) = self.known.get(id) {
            return Ok(caller.clone());
        }
        let caller = self.look_up(id).await?;
        self.known.insert(id.to_owned(), caller.clone());
        Ok(caller)
    }

    /// Reads the kind and the names of a caller from the store, leaving out those that the reader may not see.
    async fn look_up(&self, id: &str) -> Result<AuditCaller, ControlError> {
        if [EXPIRER, RECONCILER, ROTATOR, REAPER].contains(&id) {
            return Ok(AuditCaller { kind: Some("stack_policy"), ..AuditCaller::default() });
        }
        let Some(mut actor) = self.visible(id).await? else { return Ok(AuditCaller::default()) };
        let mut caller = AuditCaller { kind: Some(actor.kind), ..AuditCaller::default() };
        if actor.is_credential && self.principal.is_unlimited() {
            caller.credential = Some(actor.name.clone());
        }
        // Follow the creators of a key or token up to the user or rule that owns it.
        for _ in 0..MAX_CREATORS {
            let Some(creator) = actor.creator.take() else { break };
            let Some(next) = self.visible(creator.as_str()).await? else { break };
            actor = next;
        }
        if !actor.is_credential {
            caller.name = Some(actor.name);
        }
        Ok(caller)
    }

    /// The actor with this id, unless it is confined to another project.
    async fn visible(&self, id: &str) -> Result<Option<Actor>, ControlError> {
        let actor = self.reader.object(id).await?.and_then(Actor::from_object);
        Ok(actor.filter(|actor| actor.project.as_ref().is_none_or(|project| project == self.project)))
    }
}
