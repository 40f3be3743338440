//! Discovers the objects on a formation's targets. Nothing is changed or stored.

use super::Formations;
use super::view::load_formation;
use formwork_core_model::{Row, StackId};
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::secrets::former_secrets;
use formwork_engine::{DiscoverRequest, Discoveries};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// Which objects discovery reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiscoveryScope {
    /// Objects that the formation does not manage.
    #[default]
    Others,
    /// All objects.
    All,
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
        scope: DiscoveryScope,
    ) -> BoxFuture<'a, Result<Discoveries, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            let caller = &self.authorise(principal, &record.project, Purpose::Plan, Some(id)).await?;
            let rows = self.services.reader.rows(id).await?;
            let managed: BTreeSet<_> = match scope {
                DiscoveryScope::Others => {
                    rows.iter().flat_map(Row::objects).map(|(kind, id)| (kind.clone(), id.clone())).collect()
                }
                DiscoveryScope::All => BTreeSet::new(),
            };
            // Discovery must mask the properties that are or were secret in a managed object.
            let mut secret_paths = former_secrets::load(&*self.services.reader, &record.project).await?;
            for object in rows.iter().filter_map(|row| row.current.as_ref()) {
                let paths = former_secrets::secret_paths(object, self.services.catalog.hints());
                secret_paths.add(&object.type_name, &object.native_id, paths);
            }
            former_secrets::add_managed(&mut secret_paths, &rows, self.services.catalog.hints());
            let mut all = Discoveries::default();
            for target in rows.iter().filter(|row| row.is_target() && row.current.is_some()) {
                let request = DiscoverRequest {
                    project: record.project.clone(),
                    actor: caller.actor.clone(),
                    trace: caller.trace.clone(),
                    secret_paths: secret_paths.clone(),
                    target: Some(target.clone()),
                    types: self.services.catalog.discovered_at(target),
                    catalog: self.services.catalog.clone(),
                    managed: managed.clone(),
                    labels: BTreeMap::new(),
                };
                let found = self.pipeline.observer.discover(caller, request).await?;
                all.found.extend(found.found);
                all.left_out.extend(found.left_out);
            }
            Ok(all)
        })
    }
}
