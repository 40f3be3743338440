//! SIGKILL at random moments. A child process runs an engine on SQLite against the fake cloud and is killed again and
//! again. A write that the cloud has received takes effect even if the child dies first. In the end the cloud's log is
//! compared with the ledger and its journals: INV-1, INV-2, INV-3, and INV-12, INV-13 on the way out.
//!
//! The test does not depend on timing: kill points are counted in lines of the cloud's log, so a slow machine only
//! takes longer.

use formwork_core_model::{
    Catalog, Concurrency, DeletionPolicy, Desired, Entry, Expr, ExprLeaf, GainedSafeguard, ImmutableRule,
    InstanceKey, Kind, LookupRule, Matching, Metadata, Mode, NativeId, OnFailure, OperationKind,
    OperationStatus, Ownership, Path, PlanOverrides, PluginHints, PropertySchema, Ref, Replacement,
    ResourceDesired, RetryRule, Row, RowRef, Schema, SecretKeeping, SourceMap, StackDesired, StackId,
    StackKey, Timestamp, TypeCapabilities, TypeName, TypeRules, WriteOnlyRule,
};
use formwork_engine::{
    BeginError, BeginRequest, Engine, EngineOptions, Finished, NoHooks, ObserveRequest, Registry, Share,
    SystemClock,
};
use formwork_planner::{PlanOutput, PlanRequest, plan};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{
    Event, FakeCloud, FakeCloudProcess, Kind as CloudKind, Line, Outcome, Pause, Rule,
};
use formwork_store::{SqliteOptions, SqliteStore, Store};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path as FilePath, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The number of kills in a run.
const KILLS: &str = "FORMWORK_SIGKILLS";
/// The random seed, which reproduces a run as far as scheduling allows.
const SEED: &str = "FORMWORK_SIGKILL_SEED";
/// Set for the child: the directory with its store and the cloud's files.
const DIRECTORY: &str = "FORMWORK_SIGKILL_DIRECTORY";
/// Set for the last child, which runs to completion.
const LAST: &str = "FORMWORK_SIGKILL_LAST";

const STACK: &str = "stack";
const TYPES: [&str; 4] = ["Cloud::Token", "Cloud::Polled", "Cloud::Named", "Cloud::Unique"];
const RESOURCES: u32 = 12;
/// The timeout of every wait in the test.
const PATIENCE: Duration = Duration::from_secs(120);
/// The timeout of a call that a kill may interrupt. It is short, because recovery waits until it has passed.
const SHORT_TIMEOUT_MILLIS: u64 = 1_500;
/// The timeout of a call that must succeed: a read for a plan, or a call of the last child's deploys.
const LONG_TIMEOUT_MILLIS: u64 = 60_000;

#[test]
fn no_kill_loses_doubles_or_orphans_an_object() {
    let kills: u32 = std::env::var(KILLS).ok().and_then(|text| text.parse().ok()).unwrap_or(30);
    let seed: u64 = std::env::var(SEED).ok().and_then(|text| text.parse().ok()).unwrap_or(1);
    println!("{SEED}={seed}");
    let mut dice = Dice(seed | 1);
    let directory = tempfile::tempdir().expect("a temporary directory");
    let cloud = cloud(directory.path());
    for _ in 0..kills {
        let mut child = Running::start(directory.path(), dice.next(), false);
        let lines = writes(&cloud.snapshot().log) + usize::try_from(dice.below(60)).expect("few");
        let began = Instant::now();
        loop {
            let moved = writes(&cloud.snapshot().log) > lines;
            let ended = child.child.try_wait().expect("the child can be waited for");
            assert!(ended.is_none(), "the child ended by itself: {ended:?}\n{}", child.words());
            if moved {
                break;
            }
            assert!(began.elapsed() < PATIENCE, "the child does nothing\n{}", child.words());
            std::thread::sleep(Duration::from_millis(1));
        }
        child.kill();
    }
    let mut last = Running::start(directory.path(), dice.next(), true);
    let status = last.child.wait().expect("the child can be waited for");
    assert!(status.success(), "the last child failed\n{}", last.words());
    judge(&cloud, directory.path());
}

/// The entry point of the child process. It does nothing when run as an ordinary test.
#[test]
fn child() {
    let Some(directory) = std::env::var_os(DIRECTORY).map(PathBuf::from) else { return };
    let seed = std::env::var(SEED).expect("the parent sets it").parse().expect("the parent sets a number");
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let last = std::env::var_os(LAST).is_some();
    runtime.block_on(live(&directory, Dice(seed), last));
}

fn cloud(directory: &FilePath) -> FakeCloud {
    let cloud = FakeCloud::open(&directory.join("cloud"));
    cloud.define(CloudKind::new(TYPES[0]).tokens());
    cloud.define(CloudKind::new(TYPES[1]).tokens().polls(2));
    cloud.define(CloudKind::new(TYPES[2]).named_by("name"));
    cloud.define(CloudKind::new(TYPES[3]).unique("name"));
    // Some time between arrival, effect and answer, so that kills fall between them.
    cloud.script(Rule { outcome: Outcome::Delayed { millis: 3 }, after: Pause::For(3), ..Rule::any() });
    cloud
}

/// Counts the arrivals, effects and answers of calls that may change something.
fn writes(log: &[Line]) -> usize {
    let mut calls = BTreeSet::new();
    let counts = |line: &&Line| match &line.event {
        Event::Received {
            operation: Some(Operation::Create | Operation::Update | Operation::Delete),
            ..
        } => calls.insert(line.call),
        Event::Answered { .. } => calls.contains(&line.call),
        event => event.effect_for().is_some(),
    };
    log.iter().filter(counts).count()
}

struct Running {
    child: Child,
    words: PathBuf,
}

impl Running {
    fn start(directory: &FilePath, seed: u64, last: bool) -> Self {
        let words = directory.join("words");
        let file = std::fs::File::create(&words).expect("a file for what it says");
        let mut command = Command::new(std::env::current_exe().expect("this test's path"));
        command
            .args(["--exact", "sigkill::child", "--nocapture"])
            .env(DIRECTORY, directory)
            .env(SEED, seed.to_string());
        if last {
            command.env(LAST, "1");
        }
        command.stdin(Stdio::null()).stdout(file.try_clone().expect("one file, twice")).stderr(file);
        Self { child: command.spawn().expect("the child starts"), words }
    }

    fn kill(&mut self) {
        self.child.kill().expect("it can be killed");
        self.child.wait().expect("it can be waited for");
    }

    fn words(&self) -> String {
        std::fs::read_to_string(&self.words).unwrap_or_default()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A small pseudo-random generator; its quality does not matter.
struct Dice(u64);

impl Dice {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 16
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }
}

/// One run of the child: it recovers, then deploys one random state after another.
async fn live(directory: &FilePath, mut dice: Dice, last: bool) {
    let host = Host::open(directory, if last { LONG_TIMEOUT_MILLIS } else { SHORT_TIMEOUT_MILLIS });
    let recovered = host.engine.recover(&|_| true).await.expect("the store reads");
    for handle in recovered {
        handle.finished().await;
    }
    assert!(host.engine.unreadable().is_empty(), "{:?}", host.engine.unreadable());
    if last {
        host.bring_to_an_end().await;
        return;
    }
    loop {
        let desired = desired(|_| (dice.below(5) > 0).then(|| dice.below(3)));
        host.deploy(&desired, dice.next()).await;
    }
}

struct Host {
    store: Arc<SqliteStore>,
    engine: Arc<Engine>,
    key: InstanceKey,
    types: Types,
}

impl Host {
    fn open(directory: &FilePath, timeout_millis: u64) -> Self {
        let store = SqliteStore::open(directory.join("store"), &SqliteOptions::default());
        let store = Arc::new(store.expect("the store opens"));
        let registry = Registry::new();
        let plugin = FakeCloudProcess::at("Cloud", directory.join("cloud"));
        registry.register(Arc::new(plugin), TYPES.map(TypeName::from)).expect("the types are free");
        let key = InstanceKey::from_bytes([7; 32]);
        let mut options = EngineOptions::new(format!("pid-{}", std::process::id()).into());
        options.limits.poll_millis = 5;
        options.limits.backoff_millis = 20;
        let engine = Engine::new(
            Arc::clone(&store) as _,
            Arc::new(registry),
            key.clone(),
            Arc::new(SystemClock),
            Arc::new(NoHooks),
            options,
        );
        Self { store, engine, key, types: Types::new(timeout_millis) }
    }

    async fn rows(&self) -> Vec<Row> {
        self.store.reader().rows(&STACK.into()).await.expect("the store reads")
    }

    async fn plan(&self, desired: &Desired, rows: &[Row]) -> PlanOutput {
        let observe = ObserveRequest {
            project: "project".into(),
            actor: "actor".into(),
            trace: None,
            rows: rows.to_vec(),
            targets: Vec::new(),
            types: Arc::new(Types::new(LONG_TIMEOUT_MILLIS)),
            share: Share::Whole,
        };
        let observations = self.engine.observe(observe).await;
        let request = PlanRequest {
            kind: OperationKind::Update,
            desired,
            rows,
            known: &BTreeMap::new(),
            going: &BTreeSet::new(),
            released: &BTreeSet::new(),
            skips: &formwork_planner::Skips::default(),
            moves: &formwork_planner::MoveFacts::default(),
            observations: &observations,
            imports: &BTreeMap::new(),
            catalog: &self.types,
            hints: &PluginHints::default(),
            key: &self.key,
            incomplete: false,
            watched: &[],
        };
        plan(&request).expect("every state can be planned")
    }

    /// Deploys a state; `None` if there is nothing to do.
    async fn deploy(&self, desired: &Desired, number: u64) -> Option<Finished> {
        let rows = self.rows().await;
        let PlanOutput { plan, secrets, attachments, .. } = self.plan(desired, &rows).await;
        if plan.is_no_op() {
            return None;
        }
        let new: BTreeSet<u32> = plan
            .steps
            .iter()
            .filter_map(|step| match step.row {
                RowRef::New(new) => Some(new),
                RowRef::Existing(_) => None,
            })
            .collect();
        let minted = new.iter().map(|new| format!("row-{number}-{new}").into()).collect();
        let request = BeginRequest {
            id: format!("op-{number}").into(),
            kind: plan.kind,
            project: "project".into(),
            actor: "actor".into(),
            trace: None,
            plan: Arc::new(plan),
            secrets,
            concealed_plan: None,
            attachments,
            rows,
            decisions: BTreeMap::new(),
            elsewhere: BTreeMap::new(),
            note: None,
            is_incomplete: false,
            history: Vec::new(),
            minted,
            objects: Vec::new(),
            requires: Vec::new(),
            audit: Vec::new(),
        };
        match self.engine.begin(request).await {
            Ok(handle) => Some(handle.finished().await),
            Err(BeginError::Store(error)) => panic!("{error:?}"),
            Err(error) => panic!("{error}"),
        }
    }

    /// Converges from the state that the kills left to the final desired state, until the plan is empty.
    async fn bring_to_an_end(&self) {
        let desired = desired(|number| Some(u64::from(number)));
        for number in 0..6 {
            let finished = self.deploy(&desired, number).await;
            println!("deploy {number}: {finished:?}");
            match finished {
                None => return,
                Some(Finished::Done { .. }) => {}
                Some(other) => panic!("{other:?}"),
            }
            if let Some(Finished::Done { status: OperationStatus::Succeeded, .. }) = finished {
                let rows = self.rows().await;
                let again = self.plan(&desired, &rows).await.plan;
                assert!(again.is_no_op(), "INV-13: {:?}", again.steps);
                return;
            }
        }
        panic!("INV-12: the desired state is not reached");
    }
}

/// Builds a stack with each resource for which `value` returns a value. Some resources refer to others.
fn desired(mut value: impl FnMut(u32) -> Option<u64>) -> Desired {
    let mut resources: Vec<ResourceDesired> = Vec::new();
    for number in 0..RESOURCES {
        let Some(value) = value(number) else { continue };
        let label = format!("r{number}");
        let mut members = vec![("name", Expr::Plain(json!(label))), ("value", Expr::Plain(json!(value)))];
        if number % 3 == 2
            && let Some(earlier) = resources.last()
        {
            members.push(("other", Expr::Leaf(ExprLeaf::Ref(Ref::native_id(earlier.label.clone())))));
        }
        let properties =
            Expr::object(members.into_iter().map(|(name, member)| (name.into(), member)).collect());
        resources.push(ResourceDesired {
            label: label.as_str().into(),
            alias: None,
            type_name: TYPES[number as usize % TYPES.len()].into(),
            target: None,
            properties,
            depends_on: Vec::new(),
            import: None,
            deletion_policy: DeletionPolicy::Delete,
            metadata: Metadata::default(),
            path: Path::root(),
            properties_path: Path::root(),
            handling: PlanOverrides::default(),
        });
    }
    let stack = StackDesired {
        id: STACK.into(),
        key: StackKey::new("project".into(), STACK),
        mode: Mode::Reconcile,
        ownership: Ownership::DeclaredOnly,
        matching: Matching::Label,
        on_failure: OnFailure::Continue,
        resources,
        outputs: indexmap::IndexMap::new(),
        metadata: None,
        gained: GainedSafeguard::default(),
        deleted_first: Vec::new(),
    };
    Desired { project: "project".into(), stacks: vec![stack], source_map: Arc::new(SourceMap::default()) }
}

struct Types(BTreeMap<TypeName, Arc<Rules>>);

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
}

impl Types {
    fn new(timeout_millis: u64) -> Self {
        let lookups = [
            LookupRule::Token,
            LookupRule::Token,
            LookupRule::ByNativeId(Path::of(["name"])),
            LookupRule::ByUnique(vec![Path::of(["name"])]),
        ];
        let types = TYPES
            .iter()
            .zip(lookups)
            .map(|(name, lookup)| (TypeName::from(*name), rules(name, lookup, timeout_millis)));
        Self(types.collect())
    }
}

fn rules(name: &str, lookup: LookupRule, timeout_millis: u64) -> Arc<Rules> {
    let mut properties: indexmap::IndexMap<Arc<str>, PropertySchema> = ["value", "other"]
        .map(|name| (name.into(), PropertySchema::new(Kind::Any, "")))
        .into_iter()
        .collect();
    properties.insert("name".into(), PropertySchema::new(Kind::String, "").create_only());
    Arc::new(Rules {
        schema: Arc::new(Schema { type_name: name.into(), doc: "".into(), properties }),
        capabilities: TypeCapabilities {
            read: true,
            list: true,
            retry: RetryRule::ByCode,
            lookup,
            replacement: Replacement::Declared,
            write_only: WriteOnlyRule::Digest,
            on_immutable: ImmutableRule::Replace,
            settle_millis: 100,
            timeout_millis,
            validate: false,
            delete_blockers: false,
            secrets: SecretKeeping::Ledger,
            concurrency: Concurrency::Parallel,
            outputs: Vec::new(),
            credential_outputs: Vec::new(),
            iam: None,
        },
    })
}

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }
}

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        self.0.get(name).map(|rules| Arc::clone(rules) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        self.0.keys().cloned().collect()
    }
}

/// Checks the cloud's log against the ledger and its journals.
fn judge(cloud: &FakeCloud, directory: &FilePath) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let (rows, intents) = runtime.block_on(async {
        let store = SqliteStore::open(directory.join("store"), &SqliteOptions::default()).expect("it opens");
        let reader = store.reader();
        let stack = StackId::from(STACK);
        let operations = reader.operations(&stack, 100_000, 0).await.expect("the store reads").items;
        let mut intents: BTreeMap<String, Timestamp> = BTreeMap::new();
        for operation in operations {
            assert!(operation.status.is_final(), "INV-15: {operation:?}");
            for entry in reader.journal(&operation.id).await.expect("the store reads") {
                if let Entry::Intent { intent, .. } = entry.entry {
                    intents.entry(intent.token.to_string()).or_insert(entry.at);
                }
            }
        }
        (reader.rows(&stack).await.expect("the store reads"), intents)
    });
    let snapshot = cloud.snapshot();
    let effects: Vec<&Line> = snapshot.log.iter().filter(|line| line.event.effect_for().is_some()).collect();
    let mut created: BTreeSet<&str> = BTreeSet::new();
    for line in &effects {
        let token = line
            .event
            .effect_for()
            .and_then(|caller| caller.token.as_deref())
            .expect("every effect is a call's");
        let intent = intents.get(token).unwrap_or_else(|| panic!("INV-1: no intent for {line:?}"));
        assert!(*intent <= line.at, "INV-1: the effect is older than its intent: {line:?}");
        if let Event::Created { .. } = &line.event {
            assert!(created.insert(token), "INV-2: two objects for one token: {line:?}");
        }
    }
    let mut alive: BTreeMap<String, NativeId> = BTreeMap::new();
    for (native_id, object) in &snapshot.objects {
        let row = object.row.clone().expect("every object is a row's");
        if let Some(other) = alive.insert(row.clone(), native_id.clone()) {
            panic!("INV-2: row {row} has both {other} and {native_id}");
        }
    }
    let owned: BTreeSet<NativeId> = rows
        .iter()
        .flat_map(|row| row.current.iter().chain(&row.deposed))
        .map(|object| object.native_id.clone())
        .collect();
    let there: BTreeSet<NativeId> = snapshot.objects.keys().cloned().collect();
    assert_eq!(owned, there, "INV-3: the ledger and the provider");
    assert!(rows.iter().all(|row| row.intent.is_none()), "INV-3: nothing is left open");
    let kinds = effects.iter().filter(|line| matches!(line.event, Event::Created { .. })).count();
    println!("{} effects, {kinds} objects made, {} calls logged", effects.len(), snapshot.log.len());
}
