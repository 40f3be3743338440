//! Discovers the objects on a formation's targets. Nothing is changed or stored.

use super::Formations;
use super::view::load_formation;
use formwork_core_model::{NativeId, Row, StackId, TypeName};
use formwork_deploy::authorise::Purpose;
use formwork_engine::{DiscoverRequest, FormerSecrets, Undiscovered};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// The objects that a formation does not manage. It has none of their properties, which may be secret.
#[derive(Debug, Default)]
pub struct UnmanagedIds {
    /// The type and id of each object.
    pub found: Vec<(TypeName, NativeId)>,
    /// The types that could not be scanned completely.
    pub left_out: Vec<Undiscovered>,
}

impl Formations {
    /// Lists the objects of discoverable types on a formation's targets. Requires the permission to plan
    /// it.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn discover<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
    ) -> BoxFuture<'a, Result<UnmanagedIds, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            let caller = &self.authorise(principal, &record.project, Purpose::Plan, Some(id)).await?;
            let rows = self.services.reader.rows(id).await?;
            let managed: BTreeSet<_> =
                rows.iter().flat_map(Row::objects).map(|(kind, id)| (kind.clone(), id.clone())).collect();
            let mut all = UnmanagedIds::default();
            for target in rows.iter().filter(|row| row.is_target() && row.current.is_some()) {
                let request = DiscoverRequest {
                    project: record.project.clone(),
                    actor: caller.actor.clone(),
                    trace: caller.trace.clone(),
                    secret_paths: FormerSecrets::default(),
                    target: Some(target.clone()),
                    types: self.services.catalog.discovered_at(target),
                    catalog: self.services.catalog.clone(),
                    managed: managed.clone(),
                    labels: BTreeMap::new(),
                    expected: BTreeSet::new(),
                };
                let found = self.pipeline.observer.discover(caller, request).await?;
                all.found.extend(found.found.into_iter().map(|one| (one.type_name, one.native_id)));
                all.left_out.extend(found.left_out);
            }
            Ok(all)
        })
    }
}
