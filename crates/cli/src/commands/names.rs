//! Replaces the names of policies and users by their ids, for the routes that take only ids.

use super::answer::read_all;
use crate::args::{ResourceAction, ResourceCall};
use crate::error::CommandError;
use crate::session::Session;
use serde_json::Value;

/// A collection whose objects can be named.
pub(super) struct Named {
    plural: &'static str,
    id_prefix: &'static str,
    name_member: &'static str,
}

const POLICIES: Named = Named { plural: "policies", id_prefix: "pol_", name_member: "name" };
pub(super) const USERS: Named = Named { plural: "users", id_prefix: "user_", name_member: "username" };

impl Named {
    /// Replaces a name by its id. Any other text stays, for the server to judge.
    pub(super) async fn resolve(&self, session: &Session, text: &mut String) -> Result<(), CommandError> {
        if text.starts_with(self.id_prefix) {
            return Ok(());
        }
        let path = format!("/{}", self.plural);
        // A caller who may not list them gets the answer of the request itself.
        let Ok(items) = read_all::<Value>(session.client(), &path, &[]).await else { return Ok(()) };
        let matching = items.iter().filter(|item| item[self.name_member] == text.as_str());
        let mut ids: Vec<&str> = matching.filter_map(|item| item["id"].as_str()).collect();
        if ids.len() > 1 {
            let message = format!(
                "several {} are named `{text}`. Pass one of their ids: {}",
                self.plural,
                ids.join(", ")
            );
            return Err(CommandError::Argument(message));
        }
        if let Some(id) = ids.pop() {
            id.clone_into(text);
        }
        Ok(())
    }
}

/// Resolves the names in a generated command: that of its own policy, and those in its body.
pub(super) async fn resolve_in(session: &Session, call: &mut ResourceCall) -> Result<(), CommandError> {
    if call.route.type_name == "policy"
        && let ResourceAction::Get { id }
        | ResourceAction::Update { id, .. }
        | ResourceAction::Delete { id, .. } = &mut call.action
    {
        POLICIES.resolve(session, id).await?;
    }
    let (ResourceAction::Create { body: Ok(body) } | ResourceAction::Update { body: Ok(body), .. }) =
        &mut call.action
    else {
        return Ok(());
    };
    // Such a name was valid before there were roles, so it is not refused.
    if call.route.type_name == "policy"
        && let Some(name) = body.get("name").and_then(Value::as_str)
        && formwork_client::session::ROLES.contains(&name)
    {
        crate::ui::notice::warn(&format!(
            "`{name}` is also a ready-made role, so `--policy {name}` will be refused as ambiguous. Rename the policy, \
             or pass its id, and `role:{name}` for the role"
        ));
    }
    for (member, collection) in
        [("policy_id", POLICIES), ("policy_ids", POLICIES), ("service_account_id", USERS)]
    {
        let values = match body.get_mut(member) {
            Some(Value::Array(items)) => items.as_mut_slice(),
            Some(value) => std::slice::from_mut(value),
            None => continue,
        };
        for value in values {
            if let Value::String(text) = value {
                collection.resolve(session, text).await?;
            }
        }
    }
    Ok(())
}
