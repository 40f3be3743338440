//! Actions: the operations on an item beyond reading and writing it.

use crate::caller::Caller;
use crate::definition::{Act, Env};
use crate::fields;
use crate::findings::Refusal;
use crate::node::Node;
use crate::platform::Platform;
use crate::properties::is_kind;
use crate::rest::{
    PlatformError,
    handlers::{find_permitted, served},
};
use crate::route::{ActionBody, ActionField, RestAction};
use formwork_core_model::{Json, ProjectId, TypeName};
use formwork_store_core::DomainJob;
use futures_util::future::BoxFuture;
use serde_json::Map;

impl Platform {
    /// Carries out one of the actions of a type's route on an object.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub fn rest_act<'a>(
        &'a self,
        caller: &'a Caller,
        type_name: &'a TypeName,
        projects: Option<&'a [ProjectId]>,
        id: &'a str,
        action: &'a RestAction,
        body: Json,
    ) -> BoxFuture<'a, Result<Json, PlatformError>> {
        Box::pin(async move {
            let entry = served(type_name)?;
            let body = members(action.takes, body)?;
            let key = self.key.clone();
            let id = id.to_owned();
            let projects = projects.map(<[_]>::to_vec);
            let Caller { actor, kind: actor_kind } = caller.clone();
            let operation = action.operation;
            let call_hooks = self.call_hooks.clone();
            let job: DomainJob = Box::new(move |tx| {
                let object = find_permitted(tx, entry, projects.as_deref(), &id, call_hooks.as_deref())?;
                let act = Act {
                    operation,
                    env: Env::new(&key),
                    entry,
                    object,
                    actor: &actor,
                    actor_kind,
                    body: &body,
                };
                let answer = entry.kind().run_action(tx, act)?;
                // An action's response need not be the object, so the object is read again for the check.
                if let (Some(call_hooks), Some(object)) = (&call_hooks, tx.get(&id)?) {
                    call_hooks.changed(&object)?;
                }
                Ok(answer)
            });
            self.rest_run(entry, None, job).await
        })
    }
}

/// The members of an action's body.
///
/// # Errors
/// A refusal that names what is unknown, missing or of the wrong kind.
fn members(takes: ActionBody, body: Json) -> Result<Map<String, Json>, Refusal> {
    if takes == ActionBody::Nothing && body.is_null() {
        return Ok(Map::new());
    }
    let members = fields::members(body)?;
    let fields = match takes {
        // Any names are allowed here, so only the values are checked.
        ActionBody::Texts => {
            let wrong = members.iter().find(|(_, value)| !value.is_string() && !value.is_null());
            return match wrong {
                Some((name, _)) => Err(Refusal::invalid(format!("`{name}` must be a string"))),
                None => Ok(members),
            };
        }
        ActionBody::Nothing => &[][..],
        ActionBody::Fields(fields) => fields,
    };
    fields::refuse_unknown(&members, |name| fields.iter().any(|field| field.name == name))?;
    let given = |field: &&ActionField| members.get(field.name).is_some_and(|value| !value.is_null());
    let missing: Vec<&str> =
        fields.iter().filter(|field| field.required && !given(field)).map(|field| field.name).collect();
    fields::refuse_missing(&missing)?;
    for field in fields.iter().filter(given) {
        if !is_kind(Node::Plain(&members[field.name]), field.kind) {
            return Err(Refusal::invalid(format!("`{}` must be {}", field.name, field.kind.in_words())));
        }
    }
    Ok(members)
}
