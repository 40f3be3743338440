//! A test bench that deploys a plugin's scenarios through Formwork's real control layer, with an in-memory store.
//!
//! A *formation* is one deployment of a scenario.

use crate::calls;
use crate::contracts::referred;
use crate::resolved::{Objects, hints_of};
use crate::served::Served;
use crate::template::{target_config, type_of};
use async_trait::async_trait;
use formwork_control::{
    Control, ControlError, ControlOptions, CreateFormation, Deploy, DriftFound, ObservePolicy, OutsideTypes,
    PlanFormation, PluginTypes, Principal, RequestOptions, Role, TemplateInput, UpdateFormation,
};
use formwork_core_model::{
    Catalog, Cause, InstanceKey, Json, NativeId, Object, OnFailure, OperationErrorCode, OperationStatus,
    PluginHints, Row, StackId, TARGET_TYPE, TypeName,
};
use formwork_engine::EngineOptions;
use formwork_formation::Limits;
use formwork_iam::{Layer, Subject};
use formwork_plugin::ResourcePlugin;
use formwork_plugin_conformance::TypeHints;
use formwork_plugin_conformance::lifecycle::{Change, Deployed, Deployer, Drift};
use formwork_store_core::{MemOptions, MemStore, SystemClock};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The name of the formation and of its project.
const NAME: &str = "scenario";

/// Why a bench cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// The control layer cannot be opened.
    #[error("the plugin cannot be tested")]
    Control(#[source] ControlError),
}

/// Deploys one formation after the other with the types of a plugin.
pub struct Bench {
    control: Arc<Control>,
    principal: Principal,
    served: Served,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    formation: Option<StackId>,
    /// The template that was deployed first, which has all of the scenario's resources.
    whole: Json,
}

impl Bench {
    /// Sets up a bench with an administrator and one project. `served` lists each plugin with its types.
    ///
    /// # Errors
    /// [`BenchError`] if the control layer cannot be opened.
    pub async fn open(
        catalog: Arc<dyn Catalog>,
        hints: Arc<PluginHints>,
        served: Vec<(Arc<dyn ResourcePlugin>, Vec<TypeName>)>,
    ) -> Result<Self, BenchError> {
        let clock = Arc::new(SystemClock);
        let store = MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() });
        let options =
            ControlOptions { limits: Limits::default(), engine: EngineOptions::new("bench".into()) };
        let plugins =
            PluginTypes { catalog: Some(catalog), hints, served: served.clone(), ..PluginTypes::default() };
        let outside = OutsideTypes { plugins, ..OutsideTypes::default() };
        let key = InstanceKey::generate();
        let control = Control::open_with(Arc::new(store), key, clock, options, outside);
        let control = control.await.map_err(BenchError::Control)?;
        let principal = Principal {
            actor: "bench".into(),
            owner: "bench".into(),
            role: Role::Admin,
            subject: Arc::new(Subject::new(Layer::Admin)),
            scope: None,
            default_project: None,
            trace: None,
            via: formwork_control::Via::default(),
        };
        let project = control.projects.create(&principal, NAME).await.map_err(BenchError::Control)?;
        let principal = Principal { default_project: Some(project.id), ..principal };
        Ok(Self { control, principal, served: Served(served), state: Mutex::default() })
    }

    /// The id of the deployed formation.
    fn formation(&self) -> Result<StackId, String> {
        self.state.lock().formation.clone().ok_or_else(|| "nothing is deployed".to_owned())
    }

    /// Waits for the end of an operation, and returns its failure as the error.
    async fn wait_for_success(&self, deploy: &Deploy) -> Result<(), String> {
        self.control.operations.wait(&deploy.operation).await.map_err(error_text)?;
        let record =
            self.control.operations.record(&self.principal, &deploy.operation).await.map_err(error_text)?;
        match (record.status, record.failure) {
            (OperationStatus::Succeeded, _) => Ok(()),
            (_, Some(failure)) => Err(format!("{}: {}", failure.code, failure.message)),
            (status, None) => Err(format!("it ended as {status:?}")),
        }
    }

    /// The state entries of the formation's resources.
    async fn rows(&self) -> Result<Vec<Row>, String> {
        let view = self
            .control
            .formation_views
            .get(&self.principal, &self.formation()?)
            .await
            .map_err(error_text)?;
        Ok(view.resources.unwrap_or_default())
    }
}

/// Formats an error as its diagnostics, if it has any.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn error_text(error: ControlError) -> String {
    let details: Vec<String> =
        error.diagnostics.iter().map(|one| format!("{}: {}", one.path, one.message)).collect();
    if details.is_empty() { error.to_string() } else { details.join("; ") }
}

/// Formats the chain of reasons for a planned change.
fn cause_text(cause: &Cause) -> String {
    cause.0.iter().map(|link| link.text.as_str()).collect::<Vec<_>>().join(" ← ")
}

/// Describes an object by its properties as last read, or else as its last write returned them. Secrets are masked.
fn deployed(object: &Object) -> Deployed {
    let seen = object.observed.as_ref().map_or(&object.echo, |(seen, _)| seen);
    Deployed {
        type_name: object.type_name.clone(),
        native_id: object.native_id.clone(),
        properties: seen.masked(),
    }
}

#[async_trait]
impl Deployer for Bench {
    /// Creates the formation on the first call, and updates it on later ones. Waits for the operation to end.
    async fn deploy(&self, template: &Json) -> Result<(), String> {
        let known = self.state.lock().formation.clone();
        if known.is_none() {
            self.state.lock().whole = template.clone();
        }
        let template = TemplateInput::Json(template.clone());
        // A failed deployment is not rolled back.
        let on_failure = OnFailure::Continue;
        let deploy = if let Some(id) = known {
            let request =
                UpdateFormation { template: Some(template), on_failure, ..UpdateFormation::default() };
            self.control.formations.update(&self.principal, &id, request).await
        } else {
            let request = CreateFormation {
                project_id: None,
                name: NAME.to_owned(),
                template,
                metadata: None,
                parameters: None,
                on_failure,
                options: RequestOptions::default(),
            };
            self.control.formations.create(&self.principal, request).await
        };
        let deploy = deploy.map_err(error_text)?;
        self.state.lock().formation = Some(deploy.formation.clone());
        self.wait_for_success(&deploy).await
    }

    /// Plans a template against the live objects, and returns the changes other than no-ops.
    async fn plan(&self, template: &Json) -> Result<Vec<Change>, String> {
        let request = PlanFormation {
            project_id: None,
            formation_id: Some(self.formation()?),
            template: Some(TemplateInput::Json(template.clone())),
            revision: None,
            parameters: None,
            observe: ObservePolicy::Live,
            on_failure: OnFailure::Continue,
            options: RequestOptions::default(),
        };
        let planned = self.control.formations.plan(&self.principal, request).await.map_err(error_text)?;
        let changes = planned.changes.iter().filter(|change| change.action != "no-op");
        Ok(changes
            .map(|change| Change {
                label: change.logical_id.clone(),
                action: change.action.to_owned(),
                detail: change.cause.as_ref().map_or_default(cause_text),
            })
            .collect())
    }

    /// The formation's objects by label, without its targets.
    async fn resources(&self) -> Result<BTreeMap<String, Deployed>, String> {
        let rows = self.rows().await?;
        let of_plugins = rows.iter().filter(|row| row.type_name.as_str() != TARGET_TYPE);
        Ok(of_plugins
            .filter_map(|row| Some((row.label.to_string(), deployed(row.current.as_ref()?))))
            .collect())
    }

    /// The kind of drift of each resource that has any.
    async fn drift(&self) -> Result<BTreeMap<String, Drift>, String> {
        let drift = self
            .control
            .drift_reports
            .formation(&self.principal, &self.formation()?)
            .await
            .map_err(error_text)?;
        let kind = |found: &DriftFound| match found {
            DriftFound::Gone => Drift::Gone,
            DriftFound::Changed(_) => Drift::Changed,
            DriftFound::Unreadable(_) => Drift::Unreadable,
        };
        Ok(drift.resources.iter().map(|one| (one.logical_id.clone(), kind(&one.found))).collect())
    }

    /// Lists the unmanaged objects at the formation's targets. A type that cannot be listed is an error.
    async fn discover(&self) -> Result<Vec<(TypeName, NativeId)>, String> {
        let formation = self.formation()?;
        let found = self.control.formations.discover(&self.principal, &formation).await;
        let found = found.map_err(error_text)?;
        if let Some(left_out) = found.left_out.first() {
            return Err(format!(
                "`{}` cannot be discovered: {}",
                left_out.type_name, left_out.failure.message
            ));
        }
        Ok(found.found)
    }

    /// Whether a property is write-only or opaque, so that its value cannot be compared.
    fn is_hidden(&self, type_name: &TypeName, property: &str) -> bool {
        let rules = self.control.types.catalog().get(type_name);
        let schema = rules.as_ref().map(|rules| rules.schema().clone());
        let hint = schema.as_ref().and_then(|schema| Some(&schema.property(property)?.hint));
        hint.is_some_and(|hint| hint.write_only || hint.opaque)
    }

    fn hints(&self, type_name: &TypeName) -> Option<TypeHints> {
        self.control.types.catalog().get(type_name).map(|rules| hints_of(&*rules))
    }

    /// The properties that the engine last sent for each object.
    async fn resolved(&self) -> Result<BTreeMap<String, Json>, String> {
        let rows = self.rows().await?;
        Ok(rows
            .iter()
            .filter_map(|row| Some((row.label.to_string(), row.current.as_ref()?.sent.masked())))
            .collect())
    }

    /// Whether discovery covers a type.
    fn is_discovered(&self, type_name: &TypeName) -> bool {
        self.control.types.catalog().get(type_name).is_some_and(|rules| rules.discovery().is_some())
    }

    /// Creates an unmanaged object from the declaration `label`, by calling the plugin directly.
    async fn create_outside(&self, template: &Json, label: &str) -> Result<Deployed, String> {
        let rows = self.rows().await?;
        let declaration = &template["resources"][label];
        let type_name = TypeName::from(type_of(declaration));
        let referred = referred(template, label);
        let mut objects = Objects::default();
        for row in rows.iter().filter(|row| referred.contains(row.label.as_str())) {
            let Some(object) = row.current.as_ref().filter(|_| row.type_name.as_str() != TARGET_TYPE) else {
                continue;
            };
            let target_config = target_config(template, row.label.as_str());
            let calls = self.served.calls(&object.type_name, &target_config)?;
            let known = [object.sent.masked(), object.echo.masked()];
            objects.add(row.label.as_str(), calls, &object.native_id, known).await;
        }
        let properties = objects.fill(&declaration["properties"])?;
        let target_config = target_config(template, label);
        let made = calls::create(self.served.calls(&type_name, &target_config)?, &properties).await;
        let native_id = made.failed.map_err(|why| format!("a second `{label}` cannot be created: {why}"))?;
        Ok(Deployed { type_name, native_id, properties })
    }

    /// Deletes an object by calling the plugin directly, so that Formwork does not know.
    async fn delete_outside(&self, label: &str, object: &Deployed) -> Result<(), String> {
        let target_config = target_config(&self.state.lock().whole, label);
        calls::delete(self.served.calls(&object.type_name, &target_config)?, &object.native_id).await
    }

    /// Asks the plugin directly whether an object exists.
    async fn exists(&self, label: &str, deployed: &Deployed) -> Result<bool, String> {
        let target_config = target_config(&self.state.lock().whole, label);
        let calls = self.served.calls(&deployed.type_name, &target_config)?;
        // `true` asks the plugin to leave out sensitive properties.
        let read = calls.read(&deployed.native_id, true).await?;
        match read.error_code {
            None => Ok(true),
            Some(OperationErrorCode::NotFound) => Ok(false),
            Some(code) => Err(format!("a read returns `{code}`")),
        }
    }

    /// Deletes the formation, if there is one, and waits for the operation to end.
    async fn destroy(&self) -> Result<(), String> {
        let Some(id) = self.state.lock().formation.take() else { return Ok(()) };
        let deploy = self.control.formations.delete(&self.principal, &id, &RequestOptions::default()).await;
        self.wait_for_success(&deploy.map_err(error_text)?).await
    }
}
