//! One world: a store, a cloud, and the program that lives, dies and lives again between them.

use crate::declared::Declaration;
use crate::pkl::{Shuffle, Site, text};
use crate::stage::Stage;
use formwork_control::{
    AppliedForma, ApplyForma, Clock, Control, ControlError, ControlOptions, DestroyForma, DestroySelector,
    OutsideTypes, PlannedForma, PluginTypes, Principal, RequestOptions, Role,
};
use formwork_core_model::{
    Catalog, InstanceKey, Mode, OnFailure, OperationId, OperationStatus, PluginHints, ProjectId, Row,
    TARGET_STACK, Timestamp,
};
use formwork_engine::EngineOptions;
use formwork_forma::Forma;
use formwork_formation::Limits;
use formwork_iam::{Layer, Subject};
use formwork_plugin_fake_cloud::{Cloud, FakeCloudProcess, Line, NAMESPACE, Rule, Script, State};
use formwork_store_core::{MemOptions, MemStore, Store};
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::time::Instant;

/// What is in every secret of a run.
pub(crate) const CANARY: &str = "canary";
/// For how long a call that hangs is waited for, in steps.
const LOOKS: u32 = 200;
const LOOK: Duration = Duration::from_millis(4);

/// A law that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Which.
    pub law: &'static str,
    /// How.
    pub how: String,
}

impl Violation {
    pub(crate) fn new(law: &'static str, how: impl fmt::Display) -> Self {
        Self { law, how: how.to_string() }
    }

    /// Something that has nothing to do with what is tried.
    pub(crate) fn stuck(how: impl fmt::Display) -> Self {
        Self::new("a run is possible", how)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.law, self.how)
    }
}

/// One life of the program.
pub(crate) struct Life {
    pub(crate) runtime: Runtime,
    pub(crate) control: Arc<Control>,
    pub(crate) principal: Principal,
}

pub(crate) struct World<'s> {
    stage: &'s Stage,
    pub(crate) directory: TempDir,
    clock: Arc<RunClock>,
    store: MemStore,
    pub(crate) cloud: Cloud,
    life: Option<Life>,
    pub(crate) project: ProjectId,
    /// What a failed step means in the applies to come.
    pub(crate) on_failure: OnFailure,
}

/// How an apply ended.
pub(crate) enum Ended {
    /// There was nothing to do.
    Idle,
    /// As everybody wants it.
    Well,
    /// Otherwise; why, in words.
    Badly(String),
}

impl<'s> World<'s> {
    pub(crate) fn new(stage: &'s Stage) -> Result<Self, Violation> {
        let directory = directory().map_err(Violation::stuck)?;
        let cloud = Cloud::open(directory.path()).map_err(Violation::stuck)?;
        let runtime = (stage.lives)().map_err(Violation::stuck)?;
        let clock = Arc::new(runtime.block_on(async { RunClock::new() }));
        let store = MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() });
        let project = ProjectId::from("");
        let mut world = Self {
            stage,
            directory,
            clock,
            store,
            cloud,
            life: None,
            project,
            on_failure: OnFailure::Continue,
        };
        world.live(runtime)?;
        Ok(world)
    }

    fn live(&mut self, runtime: Runtime) -> Result<(), Violation> {
        let served = Arc::new(FakeCloudProcess::default());
        let types = self.stage.catalog.names();
        let mut hints = PluginHints::default();
        hints.add_separate_types(NAMESPACE);
        let plugins = PluginTypes {
            installed: Vec::new(),
            catalog: Some(Arc::clone(&self.stage.catalog) as Arc<dyn Catalog>),
            hints: Arc::new(hints),
            served: vec![(served, types)],
            namespaces: Vec::new(),
            providers: Vec::new(),
            schemas: None,
            writer: None,
        };
        let outside = OutsideTypes { plugins, ..OutsideTypes::default() };
        let options = ControlOptions { limits: Limits::default(), engine: EngineOptions::new("run".into()) };
        let store = Arc::new(self.store.clone());
        let clock = self.clock.clone();
        let key = InstanceKey::from_bytes([7; 32]);
        let control = runtime.block_on(Control::open_with(store, key, clock, options, outside));
        let control = control.map_err(|error| Violation::stuck(told(&error)))?;
        let principal = Principal {
            actor: "run".into(),
            owner: "run".into(),
            role: Role::Admin,
            subject: Arc::new(Subject::new(Layer::Admin)),
            scope: None,
            default_project: None,
            trace: None,
            via: formwork_control::Via::default(),
        };
        if self.project.as_str().is_empty() {
            let project = runtime.block_on(control.projects.create(&principal, "random"));
            self.project = project.map_err(|error| Violation::stuck(told(&error)))?.id;
        }
        let principal = Principal { default_project: Some(self.project.clone()), ..principal };
        self.life = Some(Life { runtime, control, principal });
        Ok(())
    }

    pub(crate) fn alive(&self) -> Result<&Life, Violation> {
        self.life.as_ref().ok_or_else(|| Violation::stuck("the program is dead"))
    }

    /// What a declaration is, evaluated.
    pub(crate) fn forma(&self, declaration: &Declaration, shuffle: Shuffle) -> Result<Arc<Forma>, Violation> {
        let directory = self.directory.path().to_string_lossy();
        let text = text(declaration, Site { directory: &directory, canary: CANARY }, shuffle);
        self.evaluated(text)
    }

    /// The forma of a module.
    pub(crate) fn evaluated(&self, text: String) -> Result<Arc<Forma>, Violation> {
        let forma = self.stage.forma(text, &self.project);
        forma
            .map(Arc::new)
            .map_err(|error| Violation::new("a forma that can be declared can be evaluated", error))
    }

    fn request(&self, forma: &Arc<Forma>) -> ApplyForma {
        ApplyForma { on_failure: self.on_failure, ..request(forma) }
    }

    pub(crate) fn plan(&self, forma: &Arc<Forma>) -> Result<PlannedForma, Violation> {
        let Life { runtime, control, principal } = self.alive()?;
        let planned = runtime.block_on(control.formae.plan(principal, &self.request(forma)));
        planned.map_err(|error| Violation::new("what can be declared can be planned", told(&error)))
    }

    /// Applies, and waits for the end.
    pub(crate) fn apply(&self, forma: &Arc<Forma>) -> Result<(AppliedForma, Ended), Violation> {
        let Life { runtime, control, principal } = self.alive()?;
        runtime.block_on(async {
            let applied = control.formae.apply(principal, self.request(forma)).await;
            let applied =
                applied.map_err(|error| Violation::new("what can be planned can be begun", told(&error)))?;
            let ended = match &applied.operation {
                Some(operation) => self.ended(operation).await?,
                None => Ended::Idle,
            };
            Ok((applied, ended))
        })
    }

    pub(crate) async fn ended(&self, operation: &OperationId) -> Result<Ended, Violation> {
        let Life { control, principal, .. } = self.alive()?;
        control.operations.wait(operation).await.map_err(|error| Violation::stuck(told(&error)))?;
        let record = control.operations.record(principal, operation).await;
        let record = record.map_err(|error| Violation::stuck(told(&error)))?;
        Ok(match (record.status, record.failure) {
            (OperationStatus::Succeeded, _) => Ended::Well,
            (_, Some(failure)) => Ended::Badly(format!("{}: {}", failure.code, failure.message)),
            (status, None) => Ended::Badly(format!("{status:?}")),
        })
    }

    /// Destroys what a forma declares, and waits for the end.
    pub(crate) fn destroy(&self, forma: &Arc<Forma>) -> Result<(AppliedForma, Ended), Violation> {
        let Life { runtime, control, principal } = self.alive()?;
        runtime.block_on(async {
            let what = DestroySelector::Declared(Arc::clone(forma));
            let request =
                DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
            let destroyed = control.formae.destroy(principal, &request).await;
            let destroyed =
                destroyed.map_err(|error| Violation::new("what exists can be destroyed", told(&error)))?;
            let ended = match &destroyed.operation {
                Some(operation) => self.ended(operation).await?,
                None => Ended::Idle,
            };
            Ok((destroyed, ended))
        })
    }

    /// Applies, kills the program once a call hangs, and starts it again; tells how what was cut off ended, if it had
    /// begun and was not over.
    pub(crate) fn apply_and_crash(&mut self, forma: &Arc<Forma>, hang: Rule) -> Result<Ended, Violation> {
        let id = hang.id.clone();
        self.cloud.script(&Script { rules: vec![hang], ..Script::default() }).map_err(Violation::stuck)?;
        let Life { runtime, control, principal } =
            self.life.take().ok_or_else(|| Violation::stuck("dead"))?;
        let began = runtime.block_on(async {
            let applied = control.formae.apply(&principal, self.request(forma)).await;
            let applied =
                applied.map_err(|error| Violation::new("what can be planned can be begun", told(&error)))?;
            for _ in 0..LOOKS {
                let (state, _) = self.cloud.look().map_err(Violation::stuck)?;
                let hangs = state.used(&id) > 0;
                tokio::time::sleep(LOOK).await;
                if hangs {
                    break;
                }
            }
            Ok(applied.operation)
        });
        let was = runtime.block_on(async { self.clock.now() });
        drop(control);
        drop(runtime);
        self.store = self.store.crash();
        self.cloud.script(&Script::default()).map_err(Violation::stuck)?;
        let next = (self.stage.lives)().map_err(Violation::stuck)?;
        next.block_on(async { self.clock.go_on(was) });
        self.live(next)?;
        let Some(operation) = began? else { return Ok(Ended::Idle) };
        let Life { runtime, control, .. } = self.alive()?;
        runtime.block_on(async {
            let recovered = control.instance.recover(&|_| true).await;
            recovered.map_err(|error| Violation::new("what was cut off can be recovered", told(&error)))?;
            self.ended(&operation).await
        })
    }

    /// The rows of a stack, by its label.
    pub(crate) fn rows(&self, stack: &str) -> Result<Vec<Row>, Violation> {
        let id = match stack {
            TARGET_STACK => formwork_core_model::target_stack(&self.project),
            label => formwork_forma::stack_id(&self.project, label),
        };
        let reader = self.store.reader();
        let rows = self.alive()?.runtime.block_on(reader.rows(&id));
        rows.map_err(Violation::stuck)
    }

    /// The policies in the record of a stack; `None` if the stack does not exist.
    pub(crate) fn policies(&self, stack: &str) -> Result<Option<formwork_core_model::Json>, Violation> {
        let id = formwork_forma::stack_id(&self.project, stack);
        let reader = self.store.reader();
        let record = self.alive()?.runtime.block_on(reader.object(id.as_str())).map_err(Violation::stuck)?;
        Ok(record.map(|record| record.doc["policies"].clone()))
    }

    /// What there is, and all that happened.
    pub(crate) fn look(&mut self) -> Result<(&State, &[Line]), Violation> {
        self.cloud.look().map_err(Violation::stuck)
    }
}

pub(crate) fn request(forma: &Arc<Forma>) -> ApplyForma {
    ApplyForma {
        project_id: None,
        forma: Arc::clone(forma),
        mode: Mode::Reconcile,
        on_failure: OnFailure::Continue,
        options: RequestOptions::default(),
    }
}

pub(crate) fn told(error: &ControlError) -> String {
    let details: Vec<String> =
        error.diagnostics.iter().map(|one| format!("{}: {}", one.path, one.message)).collect();
    format!("{} {error} {}", error.code, details.join("; "))
}

/// A directory that goes by itself; in memory where there is such a place.
fn directory() -> std::io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix("fwm-");
    match builder.tempdir_in(Path::new("/dev/shm")) {
        Ok(directory) => Ok(directory),
        Err(_) => builder.tempdir(),
    }
}

/// How far it is ahead of the cloud's own clock, in milliseconds: a run takes less, so no call is ever past its deadline
/// there because computing it took long.
const AHEAD: i64 = 365 * 24 * 3_600_000;

#[derive(Debug)]
pub(crate) struct RunClock(Mutex<(Timestamp, Instant)>);

impl RunClock {
    /// Made within a runtime.
    pub(crate) fn new() -> Self {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = i64::try_from(since.as_millis()).unwrap_or(i64::MAX / 2);
        Self(Mutex::new((Timestamp(now + AHEAD), Instant::now())))
    }

    /// Goes on with the time of another runtime, in which this is called; `was` is what it showed last.
    pub(crate) fn go_on(&self, was: Timestamp) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (was, Instant::now());
    }
}

impl Clock for RunClock {
    fn now(&self) -> Timestamp {
        let (since, began) = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        since.plus(u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX))
    }
}
