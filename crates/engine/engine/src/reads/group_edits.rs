//! Asks the plugin of a group for an edit of its state. Nothing is changed or stored.
//!
//! A parcel carries objects from one edit to the next while they are moved.

use crate::ObserveRequest;
use crate::reads::observe::Observer;
use crate::secrets::to_digests::{Secrecy, SecretPlaces, conceal};
use formwork_core_model::group::{EDIT, Edit, Edited, PARCEL};
use formwork_core_model::{ErrorCode, Failure, Json, NativeId, Row, Secret, SecretSlots, Stored};
use formwork_plugin::{ImportRequest, ImportSource, Private};
use serde::Deserialize as _;

/// The least timeout of one edit, in milliseconds. It may have to ask where several targets lead.
const TIMEOUT_MILLIS: u64 = 5 * 60 * 1000;

/// An edit to ask for.
#[derive(Clone, Copy)]
pub struct EditQuestion<'a> {
    /// The edit.
    pub edit: &'a Edit,
    /// The stored row whose private bytes it works on.
    pub row: Option<&'a Row>,
    /// The objects being moved, from an earlier edit.
    pub parcel: Option<&'a Secret<Json>>,
}

/// The answer to an [`EditQuestion`].
#[derive(Clone, Debug)]
pub struct EditAnswer {
    /// The objects that it concerned.
    pub edited: Edited,
    /// The objects being moved, for the next edit.
    pub parcel: Secret<Json>,
    /// The group's id.
    pub native_id: NativeId,
    /// The group's properties afterwards, with secrets as digests.
    pub properties: Stored,
    /// Its private bytes afterwards.
    pub private: Option<Private>,
}

impl Observer {
    /// Asks for an edit. The request's only row stands in for the group: it has the type, the id and the target to use.
    pub(crate) async fn edit_group(
        &self,
        request: ObserveRequest,
        question: EditQuestion<'_>,
    ) -> Result<EditAnswer, Failure> {
        let unsupported =
            || Failure::new(ErrorCode::ValidationFailed, "its plugin cannot edit single objects");
        let group = request.rows.first().ok_or_else(unsupported)?;
        let object = group.current.as_ref().ok_or_else(unsupported)?;
        let plugin = self.shared.registry.require(&group.type_name)?;
        let configs = self.configs(&request.rows, &request.targets, &SecretSlots::new()).await;
        let config = configs.get(&(group.stack.clone(), object.target.clone())).cloned();
        let config = config.transpose()?.unwrap_or_default();

        let mut stored_bytes = None;
        if let Some((row, own)) = question.row.and_then(|row| Some((row, row.current.as_ref()?))) {
            stored_bytes = self.shared.stored_private(&row.id, &own.type_name, &own.native_id).await?;
            // Without bytes, the plugin would take the group for a new one.
            if stored_bytes.is_none() {
                let message =
                    format!("the provider's state of `{}` is not stored; apply it first", row.label);
                return Err(Failure::new(ErrorCode::ValidationFailed, message));
            }
        }
        // The edit travels as an import, with its details in the target's configuration. The result comes back in place
        // of the import's declaration.
        let mut members = config.for_plugin(&*plugin).expose().as_object().cloned().unwrap_or_default();
        members.insert(EDIT.to_owned(), serde_json::json!(question.edit));
        members.extend(question.parcel.map(|parcel| (PARCEL.to_owned(), parcel.expose().clone())));
        let source = ImportSource::Known { native_id: object.native_id.clone(), private: stored_bytes };
        let import = ImportRequest::new(group.type_name.clone(), Secret::new(members.into()), source);

        let answer = self.send_import(&request, group, &*plugin, import, TIMEOUT_MILLIS).await;
        let answer = answer.map_err(|error| error.failure(&config.redactor))?.ok_or_else(unsupported)?;
        let mut result = answer.declaration.ok_or_else(unsupported)?.into_exposed();
        let edited = Edited::deserialize(&result[EDIT]).map_err(|_| unsupported())?;
        let secrecy = Secrecy {
            places: &SecretPlaces::new(),
            redactor: &config.redactor,
            declared: None,
            key: &self.shared.key,
        };
        Ok(EditAnswer {
            edited,
            parcel: Secret::new(result.get_mut(PARCEL).map_or_default(Json::take)),
            native_id: answer.native_id,
            properties: conceal(answer.properties, &[], secrecy),
            private: answer.private,
        })
    }
}
