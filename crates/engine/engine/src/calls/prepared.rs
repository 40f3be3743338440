//! A call to a plugin, with its secrets filled in.

use crate::private::{send_reads, set_member, with_requests};
use crate::reads::contents::Transition;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::SecretPlaces;
use formwork_core_model::group::DECIDED;
use formwork_core_model::reserved::{LEAVES_OBJECTS, UNDO};
use formwork_core_model::{Json, NativeId, PlanAttachments, RowId, Secret, StepId, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, DeleteRequest, Private, ResourcePlugin, StatusRequest, UpdateRequest,
};
use std::sync::Arc;

/// A call that is ready to be made.
pub(crate) struct Prepared {
    pub(crate) plugin: Arc<dyn ResourcePlugin>,
    pub(crate) context: CallContext,
    pub(crate) request: Request,
    pub(crate) row: Option<RowId>,
    /// The private bytes of the object that the call acts on.
    pub(crate) private: Option<Private>,
    pub(crate) places: SecretPlaces,
    pub(crate) redactor: Arc<OperationRedactor>,
    /// Set if the call deletes an object that is then created again.
    pub(crate) replaced: Option<Transition>,
}

impl Prepared {
    /// Adds a reserved member to the properties of a create or an update.
    pub(crate) fn tell(&mut self, name: &str, value: Json) {
        if let Request::Create(CreateRequest { properties, .. })
        | Request::Update(UpdateRequest { desired_properties: properties, .. }) = &mut self.request
        {
            set_member(properties, name, value);
        }
    }

    /// Tells a delete to run no hooks.
    pub(crate) fn leave_objects(&mut self) {
        if let Request::Delete(DeleteRequest { target_config, .. }) = &mut self.request {
            set_member(target_config, LEAVES_OBJECTS, true.into());
        }
    }

    /// Tells a write that it is part of an undo, and gives it the object's last response.
    pub(crate) fn put_back(&mut self, response: Json) {
        if let Request::Create(CreateRequest { target_config, .. })
        | Request::Update(UpdateRequest { target_config, .. })
        | Request::Delete(DeleteRequest { target_config, .. }) = &mut self.request
        {
            set_member(target_config, UNDO, response);
        }
    }

    /// Gives a group's create or update the reads that the plan was made with.
    pub(crate) fn repeat(&mut self, reads: Option<&Secret<Json>>) {
        if let Request::Create(CreateRequest { target_config, .. })
        | Request::Update(UpdateRequest { target_config, .. }) = &mut self.request
        {
            send_reads(target_config, reads);
        }
    }

    /// Tells a group's run what the user decided about its unsaved objects, and requested for others. A delete has no
    /// properties to carry that.
    pub(crate) fn decide(&mut self, attachments: &PlanAttachments, step: StepId) {
        let decided = self.row.as_ref().and_then(|row| attachments.decided.get(row));
        let (Request::Create(CreateRequest { target_config, .. })
        | Request::Update(UpdateRequest { target_config, .. })
        | Request::Delete(DeleteRequest { target_config, .. })
        | Request::Status(StatusRequest { target_config, .. })) = &mut self.request;
        let mut members = target_config.expose().as_object().cloned().unwrap_or_default();
        members.shift_remove(DECIDED);
        members.extend(decided.map(|decisions| (DECIDED.to_owned(), serde_json::json!(decisions))));
        *target_config = with_requests(Secret::new(members.into()), attachments.requested.get(&step));
    }
}

/// The request of a call or a poll.
pub(crate) enum Request {
    Create(CreateRequest),
    Update(UpdateRequest),
    Delete(DeleteRequest),
    Status(StatusRequest),
}

impl Request {
    /// The object that the call acts on, if known before the call.
    pub(crate) fn native_id(&self) -> Option<&NativeId> {
        match self {
            Self::Create(_) => None,
            Self::Update(UpdateRequest { native_id, .. }) | Self::Delete(DeleteRequest { native_id, .. }) => {
                Some(native_id)
            }
            Self::Status(request) => request.native_id.as_ref(),
        }
    }

    pub(crate) fn type_and_target(&self) -> (TypeName, Secret<Json>) {
        let (Self::Create(CreateRequest { resource_type, target_config, .. })
        | Self::Update(UpdateRequest { resource_type, target_config, .. })
        | Self::Delete(DeleteRequest { resource_type, target_config, .. })
        | Self::Status(StatusRequest { resource_type, target_config, .. })) = self;
        (resource_type.clone(), target_config.clone())
    }
}
