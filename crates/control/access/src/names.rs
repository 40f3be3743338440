//! Finds users and policies by their names. An id always wins, and a name that several have is refused.

use formwork_core_model::ErrorCode;
use formwork_iam::{Policy, ROLES};
use formwork_identity::users::{self, UserRecord};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::reported;
use formwork_store_core::{ListQuery, Reader};

const POLICY: &str = "policy";

/// The id of the user with this id or name.
pub(crate) async fn user_id(reader: &dyn Reader, name: &str) -> Result<String, ControlError> {
    if is_id(reader, users::TYPE, name).await? {
        return Ok(name.to_owned());
    }
    let mut ids = Vec::new();
    for object in reader.objects(&ListQuery::of_type(users::TYPE)).await?.items {
        if let Some(user) = reported(UserRecord::decode(object))
            && user.username() == name
        {
            ids.push(user.id().to_string());
        }
    }
    at_most_one("users", name, ids)?.ok_or_else(|| ControlError::not_found("User", name))
}

/// The ids of the policies and roles with these ids or names.
pub(crate) async fn policy_ids(reader: &dyn Reader, names: &[String]) -> Result<Vec<String>, ControlError> {
    let mut ids = Vec::new();
    for name in names {
        ids.push(policy_id(reader, name).await?);
    }
    Ok(ids)
}

async fn policy_id(reader: &dyn Reader, name: &str) -> Result<String, ControlError> {
    if Policy::of_role_id(name).is_some() || is_id(reader, POLICY, name).await? {
        return Ok(name.to_owned());
    }
    let mut ids = Vec::from_iter(Policy::of_role_name(name).map(|role| role.id));
    for object in reader.objects(&ListQuery::of_type(POLICY)).await?.items {
        if formwork_platform::shown_properties(&object)["name"] == name {
            ids.push(object.id);
        }
    }
    at_most_one("policies", name, ids)?.ok_or_else(|| {
        let hint = format!("name a role ({}), or a policy of `formwork list-policies`", ROLES.join(", "));
        ControlError::new(ErrorCode::PolicyNotFound, format!("Policy not found: {name}"))
            .with_meta(serde_json::json!({ "hint": hint }))
    })
}

async fn is_id(reader: &dyn Reader, type_name: &str, text: &str) -> Result<bool, ControlError> {
    Ok(reader.object(text).await?.is_some_and(|object| object.type_name == type_name))
}

fn at_most_one(plural: &str, name: &str, mut ids: Vec<String>) -> Result<Option<String>, ControlError> {
    if ids.len() > 1 {
        let message =
            format!("Several {plural} are named `{name}`. Pass one of their ids: {}", ids.join(", "));
        return Err(ControlError::validation(message));
    }
    Ok(ids.pop())
}
