//! Discovery: lists the unmanaged objects on the targets of a project and records them, so that declaring one
//! imports it.

use super::HealthMonitor;
use crate::access::actors::system_principal;
use crate::access::stacks::stack_request;
use crate::access::{Authoriser, ProjectRecords};
use crate::deploy::Deployer;
use crate::deploy::scopes::{ScopeSource, Scopes};
use crate::engine::ProviderReads;
use crate::forma::reaped::ReapedTargets;
use crate::forma::unmanaged::{UnmanagedDoc, records};
use crate::services::Services;
use crate::{ControlError, Principal, TypeCatalog, access};
use formwork_engine::{Clock, DiscoverRequest, Undiscovered};
use formwork_model::{
    Generation, Json, NativeId, Path, ProjectId, Row, RowId, Stored, TargetName, Timestamp, TypeName,
    target_stack,
};
use formwork_store_core::{DomainTx, NewObject, Reader, Store};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Who looks for it when nobody asks.
const DISCOVERER: &str = "agent:discovery";

/// How long after a target is first known, or changed, it is looked into, in milliseconds.
const FIRST_LOOK: u64 = 10_000;

/// When an agent looks into which generation of which target next.
#[derive(Debug, Default)]
pub struct DiscoveryTimers(BTreeMap<(RowId, Generation), Timestamp>);

/// An object that was found and that nobody declares.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundResource {
    /// Where.
    pub target: String,
    /// Its type.
    pub type_name: TypeName,
    /// The object.
    pub native_id: NativeId,
    /// What it could be called; declared so, or by its id, it is adopted.
    pub label: String,
    /// Its properties, secrets masked.
    pub properties: Json,
}

/// The result of a discovery run.
#[derive(Clone, Debug, Default)]
pub struct DiscoveryReport {
    /// The objects that nobody declares.
    pub found: Vec<FoundResource>,
    /// The types that could not be looked for, and where.
    pub left_out: Vec<(String, Undiscovered)>,
}

/// Finds unmanaged resources on targets and records them.
pub struct Discovery {
    projects: Arc<ProjectRecords>,
    authoriser: Arc<Authoriser>,
    health: Arc<HealthMonitor>,
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    deployer: Arc<Deployer>,
    providers: ProviderReads,
    catalog: Arc<TypeCatalog>,
    clock: Arc<dyn Clock>,
}

impl Discovery {
    pub(crate) fn new(
        services: &Services,
        projects: &Arc<ProjectRecords>,
        authoriser: &Arc<Authoriser>,
        health: &Arc<HealthMonitor>,
        deployer: &Arc<Deployer>,
    ) -> Self {
        Self {
            projects: projects.clone(),
            authoriser: authoriser.clone(),
            health: health.clone(),
            store: services.store.clone(),
            reader: services.reader.clone(),
            deployer: deployer.clone(),
            providers: services.providers.clone(),
            catalog: services.catalog.clone(),
            clock: services.clock.clone(),
        }
    }

    /// Looks for objects at a project's targets, or at one of them, that no resource stands for, and keeps what is
    /// found in place of what was found before.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND` for a target that does not exist, `TARGET_REAPED`.
    pub fn discover<'a>(
        &'a self,
        p: &'a Principal,
        project: Option<&'a ProjectId>,
        target: Option<&'a str>,
    ) -> BoxFuture<'a, Result<DiscoveryReport, ControlError>> {
        Box::pin(async move {
            const ACTION: &str = "stacks:ApplyStack";
            let project = self.authoriser.project_to_write(p, project, ACTION).await?;
            access::demand(p, &stack_request(ACTION, &project, "*"))?;
            let rows = self.reader.rows(&target_stack(&project)).await?;
            ReapedTargets::among(&rows).demand_none_of(target.map(TargetName::from).as_ref())?;
            let wanted = |row: &&Row| {
                row.current.is_some()
                    && !row.is_reaped()
                    && target.map_or_else(|| is_discoverable(row), |name| name == row.label.as_str())
            };
            let targets: Vec<&Row> = rows.iter().filter(wanted).collect();
            if let Some(name) = target.filter(|_| targets.is_empty()) {
                return Err(ControlError::not_found("Target", name));
            }
            let mut all = DiscoveryReport::default();
            for target in targets {
                self.discover_at(p, &project, target, &mut all).await?;
            }
            Ok(all)
        })
    }

    /// Looks into the targets of all projects that are due: each soon after it is new, and then every `interval`
    /// milliseconds. `None`: none was. A fault at one target is logged, and the others go on.
    ///
    /// # Errors
    /// The targets can't be listed.
    pub fn discover_due<'a>(
        &'a self,
        timers: &'a mut DiscoveryTimers,
        interval: u64,
    ) -> BoxFuture<'a, Result<Option<DiscoveryReport>, ControlError>> {
        Box::pin(async move {
            let (mut all, mut next) = (None, BTreeMap::new());
            for project in self.projects.ids().await? {
                let mut targets = self.reader.rows(&target_stack(&project)).await?;
                targets.retain(|row| row.current.is_some() && is_discoverable(row) && !row.is_reaped());
                for target in targets {
                    let (key, now) = ((target.id.clone(), target.generation), self.clock.now());
                    let mut due = timers.0.get(&key).copied().unwrap_or(now.plus(FIRST_LOOK.min(interval)));
                    if due <= now {
                        let p = system_principal(DISCOVERER, &project);
                        if let Err(error) =
                            self.discover_at(&p, &project, &target, all.get_or_insert_default()).await
                        {
                            let error = &error as &dyn std::error::Error;
                            tracing::warn!(%project, target = %target.label, error, "discovery failed");
                        }
                        due = self.clock.now().plus(interval);
                    }
                    next.insert(key, due);
                }
            }
            timers.0 = next;
            Ok(all)
        })
    }

    async fn discover_at(
        &self,
        p: &Principal,
        project: &ProjectId,
        target: &Row,
        all: &mut DiscoveryReport,
    ) -> Result<(), ControlError> {
        let discoveries = self.providers.discover(self.search_at(p, project, target).await?).await;
        // What was listed is of another place if the target was changed meanwhile.
        let now = self.reader.row(&target.id).await?;
        if now.is_none_or(|now| now.generation != target.generation) {
            return Ok(());
        }
        self.health.sample(project, target, discoveries.reachability).await?;
        let mut complete: BTreeSet<TypeName> = self.catalog.discovered_at(target).into_iter().collect();
        for left_out in discoveries.left_out {
            complete.remove(&left_out.type_name);
            all.left_out.push((target.label.to_string(), left_out));
        }
        let (mut docs, mut scopes) = (Vec::new(), Scopes::new(&self.deployer, ScopeSource::Plugins));
        for doc in discoveries.found.into_iter().map(|found| UnmanagedDoc::of(target, found)) {
            if complete.contains(&doc.type_name) && doc.is_unmanaged(project, &mut scopes).await? {
                docs.push(doc);
            }
        }
        // Listings of what was found call no plugin, and need the scopes that decided it.
        scopes.record().await?;
        all.found.extend(docs.iter().map(FoundResource::of));
        self.keep_found(project, target, complete, &docs).await
    }

    /// What to look for at a target, with what is known to be there.
    async fn search_at(
        &self,
        p: &Principal,
        project: &ProjectId,
        target: &Row,
    ) -> Result<DiscoverRequest, ControlError> {
        let found = self.reader.objects(&records(project, Some(target.label.as_str()))).await?.items;
        let found = found.iter().filter_map(UnmanagedDoc::read);
        let mut labels: BTreeMap<_, _> =
            found.map(|doc| ((doc.type_name, doc.native_id), doc.label)).collect();
        let mut managed = BTreeSet::new();
        for row in self.deployer.rows_at(project, target).await? {
            for (type_name, native_id) in row.objects() {
                let object = (type_name.clone(), native_id.clone());
                labels.insert(object.clone(), row.label.to_string());
                managed.insert(object);
            }
        }
        Ok(DiscoverRequest {
            project: project.clone(),
            actor: p.actor.clone(),
            trace: p.trace.clone(),
            target: Some(target.clone()),
            types: self.catalog.discovered_at(target),
            catalog: self.catalog.clone(),
            managed,
            labels,
        })
    }

    /// Makes the records of the types that were listed to their end what was found; only what differs is written.
    async fn keep_found(
        &self,
        project: &ProjectId,
        target: &Row,
        complete: BTreeSet<TypeName>,
        docs: &[UnmanagedDoc],
    ) -> Result<(), ControlError> {
        let query = records(project, Some(target.label.as_str()));
        let found: Vec<NewObject> = docs.iter().map(|doc| doc.record(project)).collect();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            let mut new: BTreeMap<&str, &NewObject> = found.iter().map(|it| (it.id.as_str(), it)).collect();
            for record in tx.list(&query)?.items {
                if new.get(record.id.as_str()).is_some_and(|new| new.doc == record.doc) {
                    new.remove(record.id.as_str());
                } else if UnmanagedDoc::read(&record).is_none_or(|doc| complete.contains(&doc.type_name)) {
                    tx.delete(&record.id)?;
                }
            }
            for record in new.into_values() {
                tx.insert(record.clone())?;
            }
            Ok(Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

/// Whether resources are discovered at a target.
fn is_discoverable(target: &Row) -> bool {
    let said = target.current.as_ref().and_then(|object| object.sent.at(&Path::of(["discoverable"])));
    said != Some(Stored::Plain(Json::Bool(false)))
}

impl FoundResource {
    fn of(doc: &UnmanagedDoc) -> Self {
        Self {
            target: doc.target.to_string(),
            type_name: doc.type_name.clone(),
            native_id: doc.native_id.clone(),
            label: doc.label.clone(),
            properties: doc.properties.masked(),
        }
    }
}
