//! Reads objects and data sources through the provider.

use super::Bridge;
use super::existing::with_takeover;
use super::expiry::expired_attribute;
use super::read_back::as_written;
use crate::failure::Failure;
use crate::local_files;
use crate::naming::TypeKind;
use crate::object::{Object, StoredObject, identity_id};
use crate::type_facts::FACTS;
use crate::value::changes::{with_earlier_spelling, with_earlier_tags};
use crate::value::omitted;
use crate::value::properties::{View, render};
use formwork_core_model::reserved::{REMAINS, UNWATCHED};
use formwork_model::{Json, NativeId, OMITTED_SECRETS, Secret};
use formwork_plugin::{DataRequest, DataResult, Private, ReadRequest};
use futures_util::future::BoxFuture;

impl Bridge {
    /// An object's native id, properties and private bytes; `None` if it is gone. Without private bytes, the request's id may
    /// come from a list, and is respelled as a create would give it.
    pub(super) async fn read_object(
        &self,
        request: &ReadRequest,
        private: Option<&Private>,
    ) -> Result<Option<(NativeId, Json, Private)>, Failure> {
        let mut session = self.session(self.kind(&request.resource_type)?, &request.target_config).await?;
        if let (Some(private), Some(prior)) = (private, &request.prior_properties)
            && prior[REMAINS] == true
        {
            let target = self.target(&request.target_config)?;
            let directory = self.directory(&target);
            let remains =
                local_files::remains(&session.kind.name, &StoredObject::parse(private)?, &directory, prior);
            return Ok(remains.map(|remains| (request.native_id.clone(), remains, private.clone())));
        }
        let mut known: Vec<String> = Vec::new();
        let (earlier, fresh) = if let Some(private) = private {
            let stored = StoredObject::parse(private)?;
            known.extend(stored.state.as_object().into_iter().flat_map(serde_json::Map::keys).cloned());
            let earlier = session.load(stored).await?;
            // A host that was killed after storing the outcome never released its receipt.
            if let Some((receipts, token)) = self.0.receipts.get().zip(earlier.notes.token) {
                receipts.remove(token);
            }
            // An expired object counts as present, so that it is replaced and not reported as deleted.
            let fresh = session.read(&earlier).await?.or_else(|| {
                let attribute = expired_attribute(&session, &earlier)?;
                tracing::debug!(
                    target: "formwork::inference",
                    provider_type = %session.kind.name, attribute,
                    "a missing object has expired: its time has run out"
                );
                Some(earlier.clone())
            });
            (earlier, fresh)
        } else {
            let found = session.find(&request.native_id, None).await?;
            if found.is_none()
                && let Some(fact) = FACTS.missing_if_denied.for_type(&session.kind.name)
                && let Some(entry) = self.0.installed.provider_entry(TypeKind::Resource, &fact.witness)
            {
                session.kind = self.kind(&entry.names.type_name.as_str().into())?;
                if session.find(&request.native_id, None).await?.is_some() {
                    return Err(Failure::rejected(format!(
                        "`{}` exists, but cannot be read",
                        request.native_id
                    )));
                }
            }
            (Object::default(), found)
        };
        let Some(fresh) = fresh else { return Ok(None) };
        // Keep the stored spelling of equivalent values and tags, so that they are not reported as drift.
        let shown = with_earlier_tags(&earlier.state, with_earlier_spelling(&earlier.state, &fresh.state));
        let shown = as_written(&session.kind.value_type, &fresh, shown);
        let block = &session.kind.schema.block;
        let hidden = &fresh.notes.hidden;
        let properties = if !request.redact_sensitive {
            render(block, &shown, hidden, View::Unredacted).json
        } else if private.is_none() {
            render(block, &shown, hidden, View::Redacted).json
        } else {
            let mut properties = omitted::redacted(block, &shown, hidden);
            if request.prior_properties.as_ref().is_some_and(|prior| prior.get(OMITTED_SECRETS).is_none()) {
                omitted::report_changes(block, &earlier.state, hidden, &mut properties);
            }
            // A state has every attribute of the provider that wrote it, if only as null.
            let new: Vec<_> =
                block.names().filter(|name| !known.contains(name) && !properties[*name].is_null()).collect();
            if !new.is_empty() {
                properties[UNWATCHED] = serde_json::json!({ "": new });
            }
            properties
        };
        let respelled = identity_id(&session.kind.schema, &fresh.identity).filter(|_| private.is_none());
        let native_id = respelled.unwrap_or_else(|| request.native_id.clone());
        Ok(Some((
            native_id,
            with_takeover(session.with_address(properties), &fresh),
            session.private(&fresh),
        )))
    }

    /// Whether an object is a file whose relative path starts in another directory than that of the target.
    pub(super) fn is_elsewhere(&self, target_config: &Secret<Json>, private: Option<&Private>) -> bool {
        let Ok(target) = self.target(target_config) else { return false };
        let Some(Ok(stored)) = private.map(StoredObject::parse) else { return false };
        stored.check_directory(&self.directory(&target)).is_err()
    }

    /// Validates and reads a data source. The result includes its secrets, with their paths.
    pub(super) fn read_data_source<'a>(
        &'a self,
        request: &'a DataRequest,
    ) -> BoxFuture<'a, Result<DataResult, Failure>> {
        Box::pin(async move {
            let DataRequest { resource_type, target_config, properties, secret_paths, .. } = request;
            let (mut session, declared) = self
                .session_for(resource_type, target_config, properties.expose(), &[], secret_paths)
                .await?;
            session.validate(&declared.config).await?;
            let state = session.read_data(&declared.config).await?;
            let rendered =
                render(&session.kind.schema.block, &state, &declared.notes(&state).hidden, View::Unredacted);
            let mut result = DataResult::new(Secret::new(rendered.json), rendered.secret_paths);
            result.warnings = session.warnings;
            Ok(result)
        })
    }
}
