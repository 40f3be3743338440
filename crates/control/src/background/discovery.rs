//! Discovery: lists the unmanaged objects on the targets of a project and records them, so that declaring one
//! imports it.

use super::reap::ReapedTargets;
use super::stack_policies::acting;
use crate::deploy::scopes::{Location, ScopeSource, Scopes};
use crate::forma::plan::{FormaPlanInput, stack_request};
use crate::{Control, ControlError, Principal};
use formwork_engine::{DiscoverRequest, Discovered, Undiscovered};
use formwork_model::{
    Action, Generation, Json, Label, NativeId, Path, Plan, ProjectId, ResourceDesired, Row, RowId, RowRef,
    StackId, Stored, TARGET_TYPE, TargetName, Timestamp, TypeName, sha256_hex, target_stack,
};
use formwork_planner::{Import, ImportKey};
use formwork_store_core::{
    DomainTx, Link, ListQuery, NewObject, ObjectWrite, Reader, StoreError, StoredObject, UniqueKey,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The object type of the records.
const FOUND: &str = "forma_found";

/// Who looks for it when nobody asks.
const DISCOVERER: &str = "agent:discovery";

/// The most records of one target that are looked through.
const MOST: usize = 1_000_000;

/// How long after a target is first known, or changed, it is looked into, in milliseconds.
const FIRST_LOOK: u64 = 10_000;

/// When an agent looks into which generation of which target next.
#[derive(Debug, Default)]
pub struct DiscoveryTimers(BTreeMap<(RowId, Generation), Timestamp>);

/// The stored record of an unmanaged object that discovery found.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnmanagedDoc {
    pub(crate) target: TargetName,
    pub(crate) type_name: TypeName,
    pub(crate) native_id: NativeId,
    pub(crate) label: String,
    /// As it was seen, secrets as digests.
    pub(crate) properties: Stored,
}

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

impl Control {
    /// Looks for objects at a project's targets, or at one of them, that no resource stands for, and keeps what is
    /// found in place of what was found before.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND` for a target that does not exist, `TARGET_REAPED`.
    pub async fn discover_found(
        &self,
        p: &Principal,
        project: Option<&ProjectId>,
        target: Option<&str>,
    ) -> Result<DiscoveryReport, ControlError> {
        const ACTION: &str = "stacks:ApplyStack";
        let project = self.project_to_write(p, project, ACTION).await?;
        Self::demand(p, &stack_request(ACTION, &project, "*"))?;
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
    }

    /// Looks into the targets of all projects that are due: each soon after it is new, and then every `interval`
    /// milliseconds. `None`: none was. A fault at one target is logged, and the others go on.
    ///
    /// # Errors
    /// The targets can't be listed.
    pub async fn discover_due(
        &self,
        timers: &mut DiscoveryTimers,
        interval: u64,
    ) -> Result<Option<DiscoveryReport>, ControlError> {
        let (mut all, mut next) = (None, BTreeMap::new());
        for project in self.project_ids().await? {
            let mut targets = self.reader.rows(&target_stack(&project)).await?;
            targets.retain(|row| row.current.is_some() && is_discoverable(row) && !row.is_reaped());
            for target in targets {
                let (key, now) = ((target.id.clone(), target.generation), self.clock.now());
                let mut due = timers.0.get(&key).copied().unwrap_or(now.plus(FIRST_LOOK.min(interval)));
                if due <= now {
                    let p = acting(DISCOVERER, &project);
                    if let Err(error) =
                        self.discover_at(&p, &project, &target, all.get_or_insert_default()).await
                    {
                        let error = &error as &dyn std::error::Error;
                        tracing::warn!(%project, target = %target.label, error, "cannot discover");
                    }
                    due = self.clock.now().plus(interval);
                }
                next.insert(key, due);
            }
        }
        timers.0 = next;
        Ok(all)
    }

    async fn discover_at(
        &self,
        p: &Principal,
        project: &ProjectId,
        target: &Row,
        all: &mut DiscoveryReport,
    ) -> Result<(), ControlError> {
        let discoveries = self.engine.discover(self.search_at(p, project, target).await?).await;
        // What was listed is of another place if the target was changed meanwhile.
        let now = self.reader.row(&target.id).await?;
        if now.is_none_or(|now| now.generation != target.generation) {
            return Ok(());
        }
        self.sample(project, target, discoveries.reachability).await?;
        let mut complete: BTreeSet<TypeName> = self.discovered_at(target).into_iter().collect();
        for left_out in discoveries.left_out {
            complete.remove(&left_out.type_name);
            all.left_out.push((target.label.to_string(), left_out));
        }
        let (mut docs, mut scopes) = (Vec::new(), Scopes::new(self, ScopeSource::Plugins));
        for doc in discoveries.found.into_iter().map(|found| UnmanagedDoc::of(target, found)) {
            if complete.contains(&doc.type_name) && doc.is_unmanaged(project, &mut scopes).await? {
                docs.push(doc);
            }
        }
        // Listings of what was found call no plugin, and need the scopes that decided it.
        scopes.record().await?;
        all.found.extend(docs.iter().map(UnmanagedDoc::shown));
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
        for row in self.rows_at(project, target).await? {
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
            types: self.discovered_at(target),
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

    /// Makes adoptions of the creations in a plan whose object was found: of the type, at the target, under the label
    /// or the id that is declared (`forma-behaviour.md` §4.3). Answers whether there are any.
    ///
    /// # Errors
    /// Faults of the store.
    pub(crate) async fn adopt_found(
        &self,
        p: &Principal,
        input: &mut FormaPlanInput,
        plan: &Plan,
    ) -> Result<bool, ControlError> {
        let desired = &mut input.desired;
        let project = desired.project.clone();
        let created = created(plan);
        if created.is_empty() || !self.has_found(&project).await? {
            return Ok(false);
        }
        let mut scopes = Scopes::new(self, ScopeSource::Plugins);
        for stack in &mut desired.stacks {
            for resource in &mut stack.resources {
                if created.contains(&(stack.id.clone(), resource.type_name.clone(), resource.label.clone())) {
                    resource.import = self.found_as(&project, resource, &mut scopes).await?;
                    resource.handling.found = resource.import.is_some();
                }
            }
        }
        input.imports = self.imports(p, desired, &input.rows).await?;
        // What is gone since is not there to be adopted.
        for resource in desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources) {
            let Some(key) = ImportKey::of(resource) else { continue };
            if matches!(input.imports.get(&key), Some(Import::Gone(_))) {
                input.imports.remove(&key);
                resource.import = None;
                resource.handling.found = false;
            }
        }
        Ok(!input.imports.is_empty())
    }

    /// All that was found at a project's targets that are not reaped, by target, type and id. What is declared since is
    /// among it.
    pub(crate) async fn found_docs(&self, project: &ProjectId) -> Result<Vec<UnmanagedDoc>, ControlError> {
        let reaped = self.reaped(project).await?;
        let records = self.reader.objects(&records(project, None)).await?.items;
        let mut docs: Vec<UnmanagedDoc> = records.iter().filter_map(UnmanagedDoc::read).collect();
        docs.retain(|doc| !reaped.contains(&doc.target));
        let key = |doc: &UnmanagedDoc| (doc.target.clone(), doc.type_name.clone(), doc.native_id.clone());
        docs.sort_by_cached_key(key);
        Ok(docs)
    }

    /// Whether anything is known to be found in a project.
    async fn has_found(&self, project: &ProjectId) -> Result<bool, ControlError> {
        let query = ListQuery { limit: 1, ..records(project, None) };
        Ok(self.reader.objects(&query).await?.total > 0)
    }

    /// The object that a declaration means, if it was found and is nobody's.
    async fn found_as(
        &self,
        project: &ProjectId,
        resource: &ResourceDesired,
        scopes: &mut Scopes<'_>,
    ) -> Result<Option<NativeId>, ControlError> {
        let Some(target) = &resource.target else { return Ok(None) };
        let names = std::iter::once(&resource.label).chain(&resource.alias);
        for name in names {
            for key in ["label", "native_id"] {
                let key = key_at(key, target, &resource.type_name, name.as_str());
                let record = self.reader.find_object(Some(project), FOUND, &key).await?;
                let Some(doc) = record.as_ref().and_then(UnmanagedDoc::read) else { continue };
                if doc.is_unmanaged(project, scopes).await? {
                    return Ok(Some(doc.native_id));
                }
            }
        }
        Ok(None)
    }
}

impl UnmanagedDoc {
    fn of(target: &Row, found: Discovered) -> Self {
        Self {
            target: target.label.as_str().into(),
            type_name: found.type_name,
            native_id: found.native_id,
            label: found.label,
            properties: found.properties,
        }
    }

    /// Whether no row has the object.
    pub(crate) async fn is_unmanaged(
        &self,
        project: &ProjectId,
        scopes: &mut Scopes<'_>,
    ) -> Result<bool, ControlError> {
        let location = Location { project, stack: &target_stack(project), target: &self.target };
        Ok(scopes.owners(location, &self.type_name, &self.native_id).await?.is_empty())
    }

    /// The document of a record; `None` if it is of an unknown shape, as good as none.
    fn read(record: &StoredObject) -> Option<Self> {
        serde_json::from_value(record.doc.clone()).ok()
    }

    fn record(&self, project: &ProjectId) -> NewObject {
        let key = |key, value| key_at(key, &self.target, &self.type_name, value);
        NewObject {
            id: found_id(project, &self.target, &self.type_name, &self.native_id),
            type_name: FOUND.to_owned(),
            project: Some(project.clone()),
            doc: serde_json::to_value(self).unwrap_or_default(),
            keys: vec![key("label", &self.label), key("native_id", self.native_id.as_str())],
            links: vec![at_target(self.target.as_str())],
        }
    }

    fn shown(&self) -> FoundResource {
        FoundResource {
            target: self.target.to_string(),
            type_name: self.type_name.clone(),
            native_id: self.native_id.clone(),
            label: self.label.clone(),
            properties: self.properties.masked(),
        }
    }
}

/// The id of the record of a found object.
pub(crate) fn found_id(
    project: &ProjectId,
    target: &TargetName,
    type_name: &TypeName,
    native_id: &NativeId,
) -> String {
    let whose = serde_json::json!([project, target, type_name, native_id]);
    format!("fnd_{}", &sha256_hex(whose.to_string().as_bytes())[..24])
}

/// Asks for the records of a project, or of one of its targets.
fn records(project: &ProjectId, target: Option<&str>) -> ListQuery {
    let (type_name, projects) = (FOUND.to_owned(), vec![project.clone()]);
    ListQuery { type_name, projects, linked: target.map(at_target), limit: MOST, offset: 0 }
}

/// The writes by which all is forgotten that was found at a target.
pub(crate) async fn forgotten(
    reader: &dyn Reader,
    project: &ProjectId,
    target: &str,
) -> Result<Vec<ObjectWrite>, StoreError> {
    let found = reader.objects(&records(project, Some(target))).await?.items;
    Ok(found.into_iter().map(|record| ObjectWrite::Delete { id: record.id }).collect())
}

/// By which the records of a target are listed.
fn at_target(name: &str) -> Link {
    Link { field: "target".to_owned(), to: format!("forma_target:{name}") }
}

fn key_at(key: &str, target: &TargetName, type_name: &TypeName, value: &str) -> UniqueKey {
    UniqueKey { key: key.to_owned(), value: serde_json::json!([target, type_name, value]).to_string() }
}

/// Whether resources are discovered at a target.
fn is_discoverable(target: &Row) -> bool {
    let said = target.current.as_ref().and_then(|object| object.sent.at(&Path::of(["discoverable"])));
    said != Some(Stored::Plain(Json::Bool(false)))
}

/// The resources that a plan creates, by stack, type and label.
fn created(plan: &Plan) -> BTreeSet<(StackId, TypeName, Label)> {
    let creations = plan.steps.iter().filter(|step| {
        let is_new = match &step.row {
            RowRef::New(_) => true,
            RowRef::Existing(_) => step.before.is_none(),
        };
        step.action == Action::Create && is_new && step.type_name.as_str() != TARGET_TYPE
    });
    creations.map(|step| (step.stack.clone(), step.type_name.clone(), step.label.clone())).collect()
}
