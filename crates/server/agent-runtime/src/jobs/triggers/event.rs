//! The permission and quota checks for a firing that an event has caused.

use super::types::HeldEvent;
use crate::{Caller, Error, Record, Result, Runtime, usage};
use formwork_model::{ActorId, ErrorCode, ProjectId};
use formwork_platform::{Platform, rest_routes, work};

/// The permission for reading an event's subject, and the subject's type as policies name it.
fn read_permission(resource_type: &str) -> Option<(String, &'static str)> {
    let type_name = match resource_type {
        "exception" => return Some(("exceptions:GetException".to_owned(), "exception")),
        "usage_threshold" => return Some(("usage:ListThresholds".to_owned(), "usage")),
        work::MESSAGE => "conversation",
        other => other,
    };
    let route = rest_routes().iter().find(|route| route.type_name == type_name)?;
    Some((route.permission(route.get), Platform::srn_type(&type_name.into())?))
}

/// Checks that the trigger's creator may read the event's subject, and counts the firing against the project's request
/// quota. The trigger's policy restricts actions, not which events it receives, so `creator` comes without that policy.
pub(super) async fn admit(
    runtime: &Runtime,
    creator: &Caller,
    project: &ProjectId,
    trigger: &str,
    event: &HeldEvent,
) -> Result<()> {
    let HeldEvent { resource_type, resource_id, data } = event;
    // A message is authorised through its conversation.
    let id = if resource_type == work::MESSAGE { data["conversationId"].as_str() } else { None };
    let subject = runtime.record(id.unwrap_or(resource_id)).await?;
    let unknown = || Error::internal(format!("no permission covers events about a {resource_type}"));
    let (action, srn_type) = read_permission(resource_type).ok_or_else(unknown)?;
    let is_named =
        |subject: &Record| Platform::srn_type(&subject.type_name.as_str().into()) == Some(srn_type);
    // If the subject is deleted or is not a platform object, the permission is needed for its whole type.
    let may = match subject.filter(is_named) {
        Some(subject) => creator.may(&action, &subject),
        None => creator.may_any(&action, project, srn_type),
    };
    if !may {
        let message = format!(
            "The trigger acts as '{}', who needs {action} to be told of this event.",
            creator.actor()
        );
        return Err(Error::wire(ErrorCode::Forbidden, message));
    }
    usage::count_request(runtime, project.clone(), ActorId::from(trigger)).await
}
