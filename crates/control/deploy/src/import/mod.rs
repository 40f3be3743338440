//! Imports: reads the objects that declarations import, and checks that the caller may import them.
//!
//! # Terms
//!
//! - A *provisional row* is a temporary row for an object or a target that has none yet.

pub mod group_edits;
pub mod import_calls;
mod in_place;
pub(crate) mod module_imports;

use crate::authorise::host::HostChecker;
use crate::authorise::{AuthorisedCaller, HIDDEN_RESOURCE, Purpose};
use crate::import::import_calls::{ImportInputs, ImportResult, Instances};
use crate::locate::Locator;
use crate::locate::scopes::{Location, Scopes};
use crate::observe::Observer;
use crate::sent_code::SentCode;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::provisional_rows::{is_provisional, provisional_row};
use crate::shared::secrets::is_secret;
use crate::shared::targets::replacement::changed_keys;
use formwork_access::actions::{Access, object_of};
use formwork_access::authorise;
use formwork_access::stacks::stack_request;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::{
    Catalog as _, Desired, Expr, ExprLeaf, Matching, NativeId, Observation, ProjectId, ResourceDesired, Row,
    RowId, StackId, Stored, TargetName, is_target_stack, target_stack,
};
use formwork_engine::{Engine, FreshPrivate, ImportedObject, Share};
use formwork_planner::{Import, ImportKey, Imports};
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The reason to refuse a root's state that has changed since its import.
const NEWER_STATE: &str = "was imported from an earlier version of this state. To replace the stack's state, and lose \
                           track of anything that only Formwork has created, run `formwork state rm` on the root first";

/// A declaration that imports an object, and the row of its label if there is one.
#[derive(Clone)]
struct ImportRequest<'a> {
    stack: &'a StackId,
    resource: &'a ResourceDesired,
    native_id: &'a NativeId,
    row: Option<&'a Row>,
    /// Empty for a type without targets.
    target: TargetName,
}

impl ImportRequest<'_> {
    fn location<'a>(&'a self, project: &'a ProjectId) -> Location<'a> {
        Location { project, stack: self.stack, target: &self.target }
    }
}

/// Reads the existing objects that a request imports.
pub struct Importer {
    pub(crate) services: Arc<Services>,
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
}

impl Importer {
    /// Reads the objects that declarations import and that have no row yet. Each must be of the project and the
    /// declared type, visible to the caller, and not managed by another stack. `known` has the results of an earlier
    /// call, which are kept.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub fn imports<'a>(
        &'a self,
        caller: &'a AuthorisedCaller,
        desired: &'a mut Desired,
        rows: &'a [Row],
        instances: &'a Instances,
        known: Imports,
        fresh: &'a Arc<FreshPrivate>,
    ) -> BoxFuture<'a, Result<Imports, ControlError>> {
        Box::pin(async move {
            if desired.resources().all(|resource| resource.import.is_none()) {
                return Ok(known);
            }
            let _stage = Stage::for_desired("import", desired);
            caller.authorise_imports(desired, rows).await?;
            let mut targets = self.matching_shared_targets(caller, desired).await?;
            targets.extend(rows.iter().filter(|row| row.is_target()).cloned());
            self.host.check_host_to_import(caller, &desired.project, &targets, &[]).await?;
            // Some plugins import objects themselves. The objects of the others are read like managed ones, further down.
            let inputs = ImportInputs { rows, targets: &targets, instances, known: &known };
            let mut answers = self.call_imports(caller, desired, inputs, fresh).await?;
            let desired = &*desired;
            let mut imports = known;
            let mut to_read: BTreeMap<RowId, ImportRequest<'_>> = BTreeMap::new();
            let new_targets = targets.iter().filter(|row| is_provisional(row)).map(|row| row.clone().into());
            let mut scopes = Scopes::of_request(&self.locator, caller).with_new_targets(new_targets);
            let mut earlier: BTreeMap<_, Vec<ImportRequest<'_>>> = BTreeMap::new();
            for wanted in wanted(desired, rows).collect::<Vec<_>>() {
                if imports.contains_key(&key(&wanted)) {
                    continue;
                }
                let project = &desired.project;
                let type_name = &wanted.resource.type_name;
                let answer = answers.get(&key(&wanted)).and_then(|answer| answer.as_ref().ok()?.as_ref());
                let seen = answer.map(|found| &found.stored);
                let mut why =
                    self.rejection_reason(caller, project, &wanted, seen, rows, &mut scopes).await?;
                let twins = earlier.entry((type_name, wanted.native_id)).or_default();
                // The planner rejects two imports of one object on the same target, so only other targets are checked
                // here.
                for twin in twins.iter().filter(|twin| twin.target != wanted.target) {
                    let objects = [(twin.location(project), seen), (wanted.location(project), seen)];
                    if !scopes.are_apart(objects, type_name, true).await? {
                        why = Some(format!("is declared to be the same object as `{}`", twin.resource.label));
                    }
                }
                twins.push(wanted.clone());
                match (why, answers.remove(&key(&wanted))) {
                    (Some(why), _) => _ = imports.insert(key(&wanted), Import::Refused(why)),
                    (None, Some(answer)) => {
                        imports.insert(key(&wanted), from_plugin_import(&wanted, answer, instances));
                    }
                    (None, None) => _ = to_read.insert(RowId::from(format!("{:?}", key(&wanted))), wanted),
                }
            }
            // The remaining answers are for instances whose rows already have an object.
            for (key, answer) in answers {
                let import = match answer {
                    Ok(Some(found)) if module_imports::is_newer_state(&found, rows) => {
                        Import::Refused(NEWER_STATE.to_owned())
                    }
                    Ok(_) => Import::Adopted,
                    Err(message) => Import::Refused(format!("could not be read: {message}")),
                };
                imports.entry(key).or_insert(import);
            }
            if to_read.is_empty() {
                return Ok(imports);
            }
            let placeholders: Vec<Row> =
                to_read.iter().map(|(id, wanted)| self.placeholder(id, wanted)).collect();
            let reading = self.observer.observe_into(
                caller,
                &desired.project,
                placeholders,
                &targets,
                Share::Whole,
                fresh,
            );
            for (id, observation) in reading.await? {
                let Some(wanted) = to_read.get(&id) else { continue };
                let import = match observation {
                    Observation::Present { properties, at, .. } => {
                        let import =
                            Import::free(wanted.resource, wanted.native_id, wanted.row, properties, at);
                        match self.services.catalog.get(&wanted.resource.type_name) {
                            Some(rules) => import.claiming_no_members(rules.schema()),
                            None => import,
                        }
                    }
                    Observation::Gone { .. } => Import::Gone(not_found_message(wanted)),
                    Observation::Failed { message, .. } => {
                        Import::Refused(format!("could not be read: {message}"))
                    }
                };
                imports.insert(key(wanted), import);
            }
            Ok(imports)
        })
    }

    /// A placeholder row through which the object to import can be read. A type with dry runs shares its objects with
    /// other writers, so it gets the declaration as prior properties, and reports only the fields that concern it.
    fn placeholder(&self, id: &RowId, wanted: &ImportRequest<'_>) -> Row {
        let ImportRequest { stack, resource, native_id, .. } = *wanted;
        let mut row = row_for(id, stack, resource, native_id.clone());
        if let Some(object) = &mut row.current
            && self.services.catalog.get(&resource.type_name).is_some_and(|rules| rules.abilities().dry_runs)
        {
            object.echo = outline(&resource.properties);
        }
        row
    }

    /// The reason to reject an import, if there is one. `seen` is the object, if its plugin has imported it.
    async fn rejection_reason(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        wanted: &ImportRequest<'_>,
        seen: Option<&Stored>,
        rows: &[Row],
        scopes: &mut Scopes<'_>,
    ) -> Result<Option<String>, ControlError> {
        let type_name = &wanted.resource.type_name;
        if Platform::srn_type(type_name).is_some() {
            let access = Access::from_type(&self.services.catalog, type_name)?;
            let found = object_of(&*self.services.reader, project, type_name, wanted.native_id).await?;
            // An object that the caller may not see is reported as missing, as its direct route does.
            if !found.is_some_and(|object| authorise::may(caller, &access.getting(caller, &object))) {
                return Ok(Some(not_found_message(wanted)));
            }
        }
        let location = wanted.location(project);
        let mut owners = scopes.owners(location, type_name, wanted.native_id, seen).await?;
        owners.extend(scopes.owners_under_other_roots(location, type_name, wanted.native_id).await?);
        // The planner itself detects conflicts with the request's own rows on the same target.
        let is_seen =
            |owner: &Row| owner.target() == Some(&wanted.target) && rows.iter().any(|row| row.id == owner.id);
        let Some(owner) = owners.iter().find(|owner| !is_seen(owner)) else { return Ok(None) };
        if !caller.sees_row(owner).await? {
            return Ok(Some(format!("is owned by {HIDDEN_RESOURCE}")));
        }
        let record = self.services.reader.object(owner.stack.as_str()).await?;
        let (kind, label) = if self.services.conventions.shares_targets(&owner.stack) {
            ("stack", record.as_ref().and_then(|record| record.names().label))
        } else {
            ("formation", None)
        };
        let stack = label.unwrap_or(owner.stack.as_str());
        Ok(Some(format!("is owned by {kind} `{stack}`, as `{}`", owner.label)))
    }

    /// The shared targets of the project that a stack also declares, with the same name and configuration.
    /// Until the stack's own target exists, its imports are read through the shared one, if the caller may list
    /// stacks and use that target.
    ///
    /// # Errors
    /// The store failed.
    async fn matching_shared_targets(
        &self,
        caller: &AuthorisedCaller,
        desired: &Desired,
    ) -> Result<Vec<Row>, ControlError> {
        let stacks = desired.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
        let declared: Vec<_> =
            stacks.flat_map(|stack| &stack.resources).filter(|resource| resource.is_target()).collect();
        if declared.is_empty()
            || !authorise::may(caller, &stack_request("stacks:ListStacks", &desired.project, "*"))
        {
            return Ok(Vec::new());
        }
        let mut rows = self.services.reader.rows(&target_stack(&desired.project)).await?;
        rows.retain(|row| {
            declared.iter().any(|target| target.label == row.label && self.has_same_config(target, row))
        });
        if !rows.is_empty() {
            let closed = caller.closed_targets(Purpose::List).await?;
            rows.retain(|row| !closed.contains(row.label.as_str()));
        }
        Ok(rows)
    }

    /// Whether a declared target has no references, and has the namespace and the configuration of a stored one.
    fn has_same_config(&self, target: &ResourceDesired, row: &Row) -> bool {
        let Some(object) = &row.current else { return false };
        let is_known = target.properties.leaves().all(|leaf| matches!(leaf, ExprLeaf::Secret(_)));
        let changed = changed_keys(&target.properties, &object.sent, &self.services.key);
        is_known && !changed.iter().any(|key| key == PLUGIN_NAMESPACE || key == CONFIG)
    }
}

/// A provisional row for the object of a declaration.
fn row_for(id: &RowId, stack: &StackId, resource: &ResourceDesired, native_id: NativeId) -> Row {
    let target = resource.target.clone().unwrap_or_else(|| "".into());
    provisional_row(id.clone(), stack, &resource.type_name, &resource.label, &target, native_id)
}

/// The declarations that import an object and whose rows have none yet.
fn wanted<'a>(desired: &'a Desired, rows: &'a [Row]) -> impl Iterator<Item = ImportRequest<'a>> {
    let stacks = desired.stacks.iter();
    let resources = stacks.flat_map(|stack| stack.resources.iter().map(move |resource| (stack, resource)));
    resources.filter_map(|(stack, resource)| {
        let native_id = resource.import.as_ref()?;
        let is_own_row = |row: &&Row| {
            let same_type = stack.matching == Matching::Label || row.type_name == resource.type_name;
            row.label == resource.label && row.stack == stack.id && same_type
        };
        let of_label = || rows.iter().filter(is_own_row);
        let row = of_label().find(|row| row.is_live()).or_else(|| of_label().next());
        let has_one = row.is_some_and(|row| row.current.is_some());
        let target = resource.target.clone().unwrap_or_else(|| "".into());
        (!has_one).then_some(ImportRequest { stack: &stack.id, resource, native_id, row, target })
    })
}

fn key(wanted: &ImportRequest<'_>) -> ImportKey {
    ImportKey::new(wanted.resource, wanted.native_id)
}

fn not_found_message(wanted: &ImportRequest<'_>) -> String {
    format!("matches no `{}` in this project", wanted.resource.type_name)
}

/// Converts a plugin's import result for the planner. An instance of a Terraform state is adopted unchanged.
fn from_plugin_import(wanted: &ImportRequest<'_>, answer: ImportResult, instances: &Instances) -> Import {
    let ImportRequest { stack, resource, native_id, row, .. } = *wanted;
    let ImportedObject { stored, at, .. } = match answer {
        Ok(Some(found)) => found,
        Ok(None) => return Import::Gone(not_found_message(wanted)),
        Err(message) => return Import::Refused(format!("could not be read: {message}")),
    };
    let instance = instances.get(&(stack.clone(), resource.type_name.clone(), resource.label.clone()));
    let import = Import::free(resource, native_id, row, stored, at);
    match instance {
        Some(instance) => import.as_it_is(instance.certainty),
        None => import,
    }
}

/// A declaration without its secrets, and with a placeholder for each reference.
fn outline(declared: &Expr) -> Stored {
    let Ok(outlined) = declared.try_map::<_, std::convert::Infallible>(&mut |_, leaf| {
        Ok(match leaf {
            _ if is_secret(leaf) => None,
            ExprLeaf::Once(inner) => Some(outline(inner)),
            _ => Some(Stored::Plain("?".into())),
        })
    });
    outlined.unwrap_or_else(Stored::empty_object)
}
