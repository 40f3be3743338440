//! The wire types of an operation's event stream, from which clients draw a live view of its progress.

use crate::{ErrorDetail, Time};
use formwork_model::{Event, EventAction, EventStatus, OperationStatus};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Something that happened in an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OperationEvent {
    /// Its number: the id of the server-sent event, and the cursor to continue from.
    pub sequence: u64,
    /// When.
    pub timestamp: Time,
    /// In which operation.
    pub operation_id: String,
    /// On which formation.
    pub formation_id: String,
    /// To which resource; absent when it is about the operation itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logical_id: Option<String>,
    /// Of which type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource_type: Option<String>,
    /// The action.
    #[schema(value_type = String)]
    pub action: EventAction,
    /// The status of the action.
    #[schema(value_type = String, pattern = "^(started|waiting|succeeded|failed|skipped)$")]
    pub status: EventStatus,
    /// The object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub physical_resource_id: Option<String>,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorDetail>,
    /// The attempt, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<u32>,
    /// The reason why it waits or was skipped. It begins with `forgotten` if a `delete` deleted nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

impl OperationEvent {
    /// Whether it is a `delete` that only removed the resource from the state.
    #[must_use]
    pub fn is_forget(&self) -> bool {
        self.action == EventAction::Delete
            && self.note.as_ref().is_some_and(|note| note.starts_with(Event::FORGOTTEN))
    }

    /// The note of a delete, cleanup or rollback that was planned but not sent, as when another resource has the object.
    pub fn unsent_delete_note(&self) -> Option<&str> {
        // The beginning of the note is part of the stored format of events.
        self.note.as_deref().filter(|note| note.starts_with(Event::SHARED))
    }
}

/// A page of events after a cursor.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EventPage {
    /// The events, in order.
    pub data: Vec<OperationEvent>,
    /// The cursor to continue after; where the page is empty, the one that was asked for.
    pub next_after: u64,
    /// Whether the operation is over, so that no further event will come after these.
    pub complete: bool,
}

/// The data of a `waiting` event: the reason why a running step waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitingFor {
    /// The resource's logical id.
    pub logical_id: String,
    /// Its type.
    pub resource_type: String,
    /// The step's action.
    pub action: String,
    /// Whether the step is being undone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undo: bool,
    /// The attempt, from 1.
    pub attempt: u32,
    /// Since when the step is under way.
    pub since: Time,
    /// The kind of wait: `permit`, `read`, `answer`, `provider`, `retry`, `resolution`.
    pub on: String,
    /// Until when, at the latest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
}

/// The data of an `end` event: the stream's last.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OperationEnd {
    /// The operation.
    pub operation_id: String,
    /// Its final status.
    #[schema(value_type = String, pattern = "^(succeeded|failed)$")]
    pub status: OperationStatus,
    /// Why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorDetail>,
}
