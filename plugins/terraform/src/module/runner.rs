//! The plugin that runs Terraform modules, and its runs that change nothing: reading a call's objects, planning and
//! importing.

use super::as_is::declared::Declared;
use super::call::{Call, text};
use super::caller;
use super::changes::{self, Change};
use super::checkouts::CheckoutSearch;
use super::filesets;
use super::idle::{self, PlanActivity};
use super::jobs::Jobs;
use super::journal::Journal;
use super::on_destroy::OnDestroy;
use super::outside;
use super::parts::Part;
use super::program::{Invocation, Program, Report};
use super::providers::{ConfiguredProvider, OfferedProvider, Providers, key_of};
use super::proxy::{Lifetime, Proxies, Sharing};
use super::read_arguments::{self, Exchange};
use super::reads::{Reads, Recorder};
use super::requests::{Requests, mark_imports};
use super::root::{Module, PENDING, Root, RootInputs, working_directory};
use super::sent::SentCode;
use super::stored::{CallState, Output};
use super::targeting::SkippedOutputs;
use super::watched::{Arguments, Outputs};
use super::workspace::{PLAN, Workspace};
use crate::bridge::private_files;
use crate::directory::Directory;
use crate::failure::Failure;
use crate::naming::WORKING_DIRECTORY_KEY;
use crate::options::{ModuleLimits, duration};
use crate::secrets::Secrets;
use crate::state_file::ProviderConfig;
use formwork_core_model::group::{EphemeralValues, PARTLY_APPLIED};
use formwork_core_model::reserved::{
    CODE, CONFINED, DECLARED, EPHEMERAL, IMPORTED_SERIAL, OUTPUT_TYPES, PARALLELISM, PLANNING, REQUEST,
    SELF_CONTAINED,
};
use formwork_model::module_call::{ON_DESTROY, READS, RESOURCES};
use formwork_model::{Json, NativeId, Secret, canonical_bytes, sha256_hex};
use formwork_plugin::{HostPaths, Private};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// How long a read or a plan may take by default.
pub(super) const LONGEST_CALL: Duration = Duration::from_secs(600);
/// The bounds of how many reads and plans run at once; between them it is one for each processor. A run also waits for its
/// service, and takes about 100 MB, or a gigabyte with large providers of its own.
const MIN_TURNS: usize = 4;
const MAX_TURNS: usize = 8;
/// How many plans are kept for their applies, and for how long.
const KEPT_PLANS: usize = 32;
const KEPT_FOR: Duration = Duration::from_secs(600);
/// The arguments of every plan and apply. Formwork has its own locks.
pub(super) const QUIET: [&str; 3] = ["-json", "-input=false", "-lock=false"];
/// The command that prints the saved plan.
pub(super) const SHOW: [&str; 4] = ["show", "-json", "-no-color", PLAN];

/// The directories and providers of this machine, as the host passes them.
#[derive(Default, Deserialize)]
pub(super) struct HostEnvironment {
    /// The directory of installed modules.
    modules: PathBuf,
    /// The directory in which Formwork was started.
    directory: Option<PathBuf>,
    providers: Vec<OfferedProvider>,
}

/// The plugin that runs modules.
#[derive(Clone)]
pub(super) struct Runner(pub(super) Arc<Shared>);

pub(super) struct Shared {
    /// How long a read or a plan may take.
    pub(super) call_timeout: Duration,
    pub(super) modules: PathBuf,
    pub(super) directory: PathBuf,
    pub(super) providers: Providers,
    pub(super) journal: OnceLock<Journal>,
    pub(super) jobs: Jobs,
    pub(super) proxies: Proxies,
    chosen_program: Option<OsString>,
    /// The program that runs in each working directory.
    programs: tokio::sync::Mutex<HashMap<PathBuf, Arc<Program>>>,
    turns: Semaphore,
    plans: Mutex<Vec<(String, Instant, Arc<ModulePlan>)>>,
    /// The traits of each module, by checksum.
    traits: Mutex<HashMap<String, Arc<ModuleTraits>>>,
}

/// The facts about a module that a read reports.
pub(super) struct ModuleTraits {
    is_self_contained: bool,
    on_destroy: OnDestroy,
    pub(super) arguments: Arguments,
}

/// A plan of the program.
pub(super) struct ModulePlan {
    /// The plan's file, and the state that it was made from. A root's has the objects as the plan read them.
    pub(super) file: Vec<u8>,
    pub(super) state: String,
    pub(super) objects: Vec<Change>,
    /// The data sources that are read during the apply, with their arguments.
    pub(super) deferred_reads: Vec<Part>,
    /// The arguments of the data sources that were read while planning, and the requests that they come from.
    pub(super) finished_reads: BTreeMap<String, Vec<Json>>,
    pub(super) exchanges: Vec<Exchange>,
    /// The outputs that will be known, and how all change.
    pub(super) outputs: BTreeMap<String, Output>,
    pub(super) output_changes: Vec<Change>,
    /// Set if it is limited to some objects.
    pub(super) skipped_outputs: Option<SkippedOutputs>,
    /// The outputs of the types that the call did not know.
    pub(super) type_outputs: Outputs,
    /// The types of the root's outputs.
    output_types: BTreeMap<String, Json>,
    pub(super) warnings: Vec<String>,
    /// The secrets that its changes were searched for.
    pub(super) secrets: Secrets,
    /// The reads that it was made with, if its module makes any.
    pub(super) reads: Option<Reads>,
    /// Whether its data sources wait for the call's dependencies. The apply then plans again.
    is_deferred: bool,
}

/// A call's stored state with its target.
pub(super) struct ResolvedCall {
    pub(super) stored: CallState,
    pub(super) targets: Vec<ConfiguredProvider>,
    pub(super) sent: Option<Arc<SentCode>>,
    /// The directory that a target without providers names, if this machine has it and the code may use it.
    pub(super) checkout: Option<PathBuf>,
    config: Secret<Json>,
    sharing: Sharing,
    /// The ids of the unsaved objects to import, by address.
    pub(super) adopted: BTreeMap<String, String>,
    /// Whether a resource in the call's `dependsOn` has changes to make first.
    pub(super) has_pending_dependencies: bool,
    /// Whether its plans only read the objects of a root with the applied code.
    pub(super) is_reading: bool,
    /// The number of the request's planning; 0 for background work.
    pub(super) planning: u64,
    /// The present declaration of a root, if the request is not about that.
    pub(super) declared: Option<Declared>,
    /// The request's values for the ephemeral variables of a root. Later ones take precedence.
    pub(super) ephemeral: Vec<EphemeralValues>,
    /// The reads of the plan that was shown, if this one repeats it.
    shown_reads: Option<Reads>,
}

impl ResolvedCall {
    /// The digest of all that a plan of a declaration is made from.
    fn plan_key(&self, call: &Call, document: &Json) -> String {
        let made_from = json!([
            call,
            self.config.expose(),
            self.checkout.as_deref().map(Path::to_string_lossy),
            document["lineage"],
            document["resources"],
            self.stored.outputs,
            self.adopted
        ]);
        sha256_hex(&canonical_bytes(&made_from))
    }

    /// The key under which only this planning and its operation find the plan of a root from a state; `None` if the
    /// request belongs to no planning.
    pub(super) fn key_in_planning(&self, call: &Call, document: &Json) -> Option<String> {
        let owner = match &self.sharing {
            _ if self.planning != 0 => format!("planning {}", self.planning),
            Sharing::Request { project, .. } => format!("project {}", project.as_str()),
            Sharing::Alone | Sharing::Operation(_) => return None,
        };
        Some(format!("{} {owner}", self.plan_key(call, document)))
    }

    pub(super) fn is_in_operation(&self) -> bool {
        matches!(self.sharing, Sharing::Operation(_))
    }
}

/// Rejects a plan of an unknown format, and one with an object that names a private file of the host.
fn check_plan(plan: &Json, root: &Root) -> Result<(), Failure> {
    if !plan["format_version"].as_str().is_some_and(|version| version.starts_with("1.")) {
        return Err(Failure::Broken("cannot read the module's plan: it has an unknown format".to_owned()));
    }
    // Code that was sent works inside the data directory, and its sandbox has nothing else of that.
    if root.sent.is_some() {
        return Ok(());
    }
    let host = HostPaths::of_this_process();
    for planned in plan["resource_changes"].as_array().into_iter().flatten() {
        private_files::check(&host, &root.directory, &planned["change"]["after"]).map_err(|failure| {
            let address = super::inner_address(planned["address"].as_str().unwrap_or_default());
            Failure::rejected(format!("`{address}`: {failure}"))
        })?;
    }
    Ok(())
}

impl Runner {
    pub(super) fn new(
        surroundings: HostEnvironment,
        chosen_program: Option<OsString>,
        lifetime: Lifetime,
        limits: ModuleLimits,
    ) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Self(Arc::new(Shared {
            call_timeout: limits.call_timeout_seconds.map_or(LONGEST_CALL, duration).min(super::LONGEST_RUN),
            modules: surroundings.modules,
            directory: surroundings.directory.unwrap_or_else(|| "/".into()),
            providers: Providers::new(surroundings.providers).with_limits(limits),
            journal: OnceLock::new(),
            jobs: Jobs::default(),
            proxies: Proxies::new(lifetime, limits.process_cap()),
            chosen_program,
            programs: tokio::sync::Mutex::default(),
            turns: Semaphore::new(processors.clamp(MIN_TURNS, MAX_TURNS)),
            plans: Mutex::default(),
            traits: Mutex::default(),
        }))
    }

    /// The records of runs. Fails if the host has not given the plugin its directory.
    pub(super) fn journal(&self) -> Result<&Journal, Failure> {
        self.0
            .journal
            .get()
            .ok_or_else(|| Failure::Unavailable("the host gave the plugin no directory".to_owned()))
    }

    /// The program as it runs in a working directory. The files that sent code writes there must not choose it.
    pub(super) async fn program(
        &self,
        directory: &Path,
        sent: Option<&Arc<SentCode>>,
    ) -> Result<Arc<Program>, Failure> {
        // The workspace reports a missing directory.
        let directory =
            if directory.is_dir() && sent.is_none() { directory } else { self.0.directory.as_path() };
        let mut programs = self.0.programs.lock().await;
        if let Some(known) = programs.get(directory) {
            return Ok(Arc::clone(known));
        }
        let found = Arc::new(Program::find(self.0.chosen_program.as_deref(), directory).await?);
        programs.insert(directory.to_owned(), Arc::clone(&found));
        Ok(found)
    }

    /// The default registry of the program that runs a call.
    pub(super) async fn host(&self, resolved: &ResolvedCall) -> Result<&'static str, Failure> {
        let sent = resolved.sent.as_ref();
        let started = resolved.checkout.as_ref().unwrap_or(&self.0.directory);
        Ok(self.program(&working_directory(started, &resolved.targets, sent), sent).await?.host)
    }

    /// The module that a call names.
    pub(super) fn module(&self, resolved: &ResolvedCall, call: &Call) -> Result<Module, Failure> {
        Module::open(&self.0.modules, resolved.sent.as_ref(), call)
            .or_else(|failure| self.kept_root(&resolved.stored, call).ok_or(failure))
    }

    /// Takes the code that comes with a call's target, and notes the traits of the stored call while its files are there.
    fn receive(&self, config: &Secret<Json>, stored: &CallState) -> Result<Option<Arc<SentCode>>, Failure> {
        let sent = SentCode::receive(config.expose(), self.journal()?.directory())?;
        if sent.is_some() {
            self.traits(stored, sent.as_ref());
        }
        Ok(sent)
    }

    /// The latest state of a call: the stored one, or a later one that has not reached the store.
    pub(super) fn latest(&self, id: &NativeId, private: Option<&Private>) -> Result<CallState, Failure> {
        let stored = private.map(CallState::parse).transpose()?;
        let record = self.journal()?.read(id)?;
        match (stored, record) {
            (Some(stored), Some(record)) if record.supersedes(&stored) => Ok(record.stored),
            (Some(stored), _) => Ok(stored),
            (None, Some(record)) => Ok(record.stored),
            (None, None) => Err(Failure::rejected(
                "the module's state is not stored, and this machine has no record of it",
            )),
        }
    }

    /// A call's properties, with the mark by which a plan may skip it if its module is self-contained, and with the effects of
    /// its destroy.
    pub(super) fn marked(&self, stored: &CallState, mut properties: Json) -> Json {
        if stored.partial_run.is_some() {
            properties[PARTLY_APPLIED] = true.into();
        } else if self.traits(stored, None).is_some_and(|traits| traits.is_self_contained) {
            properties[SELF_CONTAINED] = true.into();
        }
        if let Some(serial) = stored.imported_serial {
            properties[IMPORTED_SERIAL] = serial.into();
        }
        let types = super::as_is::linked_states::output_types(stored);
        if !types.is_empty() {
            properties[OUTPUT_TYPES] = types.into();
        }
        let addresses = properties[RESOURCES].as_object().into_iter().flat_map(serde_json::Map::keys);
        let effects = self.on_destroy(stored).effects(addresses);
        if !effects.is_empty() {
            properties[ON_DESTROY] = json!(effects);
        }
        properties
    }

    /// The settings that a call's destroy follows: the stored ones, and those of its module if that is installed.
    pub(super) fn on_destroy(&self, stored: &CallState) -> OnDestroy {
        let mut settings = self.traits(stored, None).map_or_default(|traits| traits.on_destroy.clone());
        settings.kept.extend(stored.kept_on_destroy.iter().cloned());
        settings
    }

    /// The traits of a call's module; `None` if it is not installed.
    pub(super) fn traits(
        &self,
        stored: &CallState,
        sent: Option<&Arc<SentCode>>,
    ) -> Option<Arc<ModuleTraits>> {
        let call = stored.call.as_ref()?;
        let checksum = call.checksum().ok()?;
        if let Some(known) = self.0.traits.lock().get(checksum) {
            return Some(Arc::clone(known));
        }
        let module =
            Module::open(&self.0.modules, sent, call).ok().or_else(|| self.kept_root(stored, call))?;
        let is_self_contained = !module.manifest.is_root && outside::is_self_contained(&module);
        tracing::debug!(target: "formwork::inference", checksum, is_self_contained, "searched a module for outside reads");
        let found = Arc::new(ModuleTraits {
            is_self_contained,
            on_destroy: OnDestroy::from_module(&module),
            arguments: Arguments::from_module(&module),
        });
        self.0.traits.lock().insert(checksum.to_owned(), Arc::clone(&found));
        Some(found)
    }

    /// Reads a call's target, and checks that each part of it still leads to its objects. For the run of a `declared` root, it
    /// finds a checkout that has that version.
    pub(super) async fn resolve_call(
        &self,
        mut stored: CallState,
        declared: Option<&Call>,
        config: &Secret<Json>,
        sharing: Sharing,
    ) -> Result<ResolvedCall, Failure> {
        let mut targets = self.0.providers.configured(config.expose(), &self.0.directory)?;
        let providers = self.0.providers.for_target(config.expose());
        super::versions::record_versions(&mut stored, &providers, &targets)?;
        let used: Vec<String> = stored.provider_configs().iter().map(key_of).collect();
        let mut places = BTreeMap::new();
        let caller = sharing.caller(self.journal()?.directory());
        // The engine checks the scope of the first provider, which is that of the target. The others are checked here.
        for target in targets.get(1..).unwrap_or_default() {
            if target.provider.is_bare() {
                continue;
            }
            let name = target.key();
            let now = caller.clone().scope(target.scope(&self.0.directory)).await?;
            if used.contains(&name)
                && let Some(before) = stored.places.get(&name)
                && *before != now.as_str()
            {
                return Err(Failure::rejected(format!(
                    "its objects of `{name}` are in `{before}`, but its target now leads to `{now}` for them. Revert the target"
                )));
            }
            if !now.is_empty() {
                places.insert(name, now.to_string());
            }
        }
        stored.places = places;
        let sent = self.receive(config, &stored)?;
        if let Some(sent) = &sent {
            for declared in targets.iter().filter_map(|configured| configured.target.directory.as_deref()) {
                sent.require_directory(&self.0.directory.join(declared))?;
            }
            for target in targets.iter().filter(|target| !target.provider.is_bare()) {
                caller.clone().scope(target.check_place_of(sent, &self.0.directory)).await?;
            }
        }
        let present = Declared::parse(&config.expose()[DECLARED]);
        let search = CheckoutSearch {
            modules: &self.0.modules,
            started: &self.0.directory,
            declared: present.as_ref().map(|present| &present.call).or(declared),
            applied: stored.call.as_ref(),
            last: stored.directory.as_ref(),
        };
        let setting =
            config.expose()[WORKING_DIRECTORY_KEY].as_str().filter(|_| targets.is_empty() && sent.is_none());
        let checkout = setting.and_then(|setting| search.find(setting));
        for directory in targets.iter_mut().filter_map(|configured| configured.target.directory.as_mut()) {
            search.follow(directory);
        }
        let started = checkout.as_ref().unwrap_or(&self.0.directory);
        let directory = Directory::from_path(&working_directory(started, &targets, sent.as_ref()));
        // The copy of a root that was sent is another checkout of it.
        let is_copy = sent.is_some() && stored.root_call().is_some();
        if let Some(before) = stored.directory.as_ref().filter(|before| **before != directory && !is_copy) {
            directory.check_since(before, &stored.attributes()).map_err(|failure| match sent {
                Some(_) if !before.is_of_sent_code() => Failure::rejected(format!(
                    "{failure}. Code that was sent works there only if the operator grants its target `write` on that \
                     directory"
                )),
                _ => failure,
            })?;
        }
        stored.directory = Some(directory);
        // The configuration is part of a cached plan's key. An operation reuses the plan of another request, so the
        // members that differ between requests are removed.
        let mut config = config.expose().clone();
        let mut shown_reads = None;
        let [planning, _, ephemeral] = [PLANNING, DECLARED, EPHEMERAL].map(|name| {
            config.as_object_mut().and_then(|members| members.shift_remove(name)).unwrap_or_default()
        });
        if let Some(members) = config.as_object_mut() {
            members.shift_remove(REQUEST);
            members.shift_remove(CONFINED);
            if let Some(sent) = &sent {
                members.insert(CODE.to_owned(), sent.own_directory().to_string_lossy().into());
            }
            providers.name_all_in(members);
            shown_reads = members.shift_remove(READS).and_then(|reads| serde_json::from_value(reads).ok());
        }
        Ok(ResolvedCall {
            stored,
            targets,
            sent,
            checkout,
            config: Secret::new(config),
            sharing,
            has_pending_dependencies: false,
            is_reading: false,
            planning: planning.as_u64().unwrap_or_default(),
            declared: present,
            ephemeral: serde_json::from_value(ephemeral).unwrap_or_default(),
            shown_reads,
            adopted: BTreeMap::new(),
        })
    }

    /// Builds the root module for a run, and checks the programs of its providers.
    pub(super) async fn root(
        &self,
        resolved: &ResolvedCall,
        called: Option<(Module, &Call)>,
    ) -> Result<Root, Failure> {
        let providers = self.0.providers.for_target(resolved.config.expose());
        let parts = RootInputs {
            host: self.host(resolved).await?,
            providers: &providers,
            targets: &resolved.targets,
            directory: resolved.checkout.as_ref().unwrap_or(&self.0.directory),
            is_checkout: resolved.checkout.is_some(),
            stored: &resolved.stored,
            ephemeral: &resolved.ephemeral,
            sent: resolved.sent.as_ref(),
        };
        let mut root = Root::new(&parts, called)?;
        root.checks_versions = !resolved.is_reading;
        root.parallelism = resolved.config.expose()[PARALLELISM].as_u64();
        for needed in &root.providers {
            needed.provider.check().await?;
        }
        Ok(root)
    }

    /// Runs a command that changes no object. Passes on each document that it prints, and returns its warnings.
    pub(super) async fn run_read_only(
        &self,
        resolved: &ResolvedCall,
        root: &Root,
        workspace: &Workspace,
        arguments: &[&str],
        mut on_document: impl FnMut(Json) + Send,
    ) -> Result<Vec<String>, Failure> {
        let program = self.program(&root.directory, root.sent.as_ref()).await?;
        let directory = self.journal()?.directory();
        let run = async {
            let _turn = self.0.turns.acquire().await;
            let direct = Invocation { arguments, tally: None, proxy: None };
            if let Some(proxy) = self.0.proxies.open(root, &resolved.sharing, directory).await {
                let attached = Invocation { proxy: Some(&proxy), ..direct };
                let report = program.run(workspace, attached, &mut on_document, std::future::pending()).await;
                let has_failed = proxy.has_failed();
                proxy.close(report.is_orderly).await;
                if !has_failed || report.is_success() {
                    return report;
                }
                // Another run may have crashed the provider.
                tracing::info!(target: "formwork::wait", "a module's run lost a provider, and is repeated with its own");
                if let Some(recorder) = &root.recorder {
                    recorder.forget();
                }
            }
            program.run(workspace, direct, &mut on_document, std::future::pending()).await
        };
        let report: Report = tokio::time::timeout(self.0.call_timeout, Box::pin(run)).await.map_err(|_| {
            Failure::Broken(format!(
                "the module's `{}` took more than {} seconds; raise `callTimeoutSeconds` of the plugin `terraform-modules`",
                arguments[0],
                self.0.call_timeout.as_secs()
            ))
        })?;
        report.into_result(root)
    }

    /// Reads the objects again. Except for a root, that takes only their providers, so none of the module's code runs, and the version that
    /// created them need not be installed.
    pub(super) async fn refresh(&self, resolved: &mut ResolvedCall) -> Result<(), Failure> {
        if !resolved.stored.has_objects() {
            return Ok(());
        }
        if let Some(call) = resolved.stored.root_call().cloned() {
            return Box::pin(self.read_root(resolved, &call)).await;
        }
        let root = self.root(resolved, None).await?;
        // A root module without the call would remove the outputs, and Terraform refuses a refresh that does only that.
        let mut document = resolved.stored.document();
        let outputs = std::mem::replace(&mut document["outputs"], json!({}));
        resolved.stored.state = document.to_string();
        self.refresh_with(resolved, &root).await?;
        // Put the outputs back, or the next plan would show them as changed.
        let mut document = resolved.stored.document();
        if outputs.is_object() && document.is_object() && document["outputs"] != outputs {
            document["outputs"] = outputs;
            resolved.stored.state = document.to_string();
        }
        Ok(())
    }

    /// Runs a refresh-only apply with this root module, and takes the state that it leaves.
    async fn refresh_with(&self, resolved: &mut ResolvedCall, root: &Root) -> Result<(), Failure> {
        let workspace = Workspace::new(self.journal()?.directory(), root, &resolved.stored.state, &[])?;
        let arguments = [&["apply", "-refresh-only", "-auto-approve", "-backup=-"][..], &QUIET].concat();
        self.run_read_only(resolved, root, &workspace, &arguments, drop).await?;
        resolved.stored.state = workspace
            .state()
            .ok_or_else(|| Failure::Broken("the module's refresh left no state".to_owned()))?;
        Ok(())
    }

    /// Plans a declaration against a state. Only a root's plan reads the objects again. With `reuses`, a recent plan of
    /// exactly this is returned instead.
    pub(super) async fn plan(
        &self,
        resolved: &ResolvedCall,
        call: &Call,
        reuses: bool,
    ) -> Result<Arc<ModulePlan>, Failure> {
        if call.workspace().is_some() {
            if resolved.checkout.is_none() {
                super::as_is::files::check_copy(&self.module(resolved, call)?, &resolved.stored)?;
            }
            return Box::pin(self.plan_root(resolved, call)).await;
        }
        let key = resolved.plan_key(call, &resolved.stored.document());
        let has_shown_reads = |planned: &Arc<ModulePlan>| {
            let both = resolved.shown_reads.as_ref().zip(planned.reads.as_ref());
            both.is_none_or(|(shown, own)| shown.id == own.id)
        };
        if !reuses {
            self.0.plans.lock().retain(|(own, ..)| *own != key);
        } else if let Some(kept) = self.kept_plan(&key).filter(has_shown_reads) {
            return Ok(kept);
        }
        let planned = Arc::new(self.make_plan(resolved, call, "-refresh=false").await?);
        if call.unknown.is_empty() && !planned.is_deferred {
            self.keep_plan(key, Arc::clone(&planned));
        }
        Ok(planned)
    }

    pub(super) fn kept_plan(&self, key: &str) -> Option<Arc<ModulePlan>> {
        let mut plans = self.0.plans.lock();
        plans.retain(|(_, at, _)| at.elapsed() < KEPT_FOR);
        plans.iter().find(|(own, ..)| own == key).map(|(.., planned)| Arc::clone(planned))
    }

    pub(super) fn keep_plan(&self, key: String, planned: Arc<ModulePlan>) {
        let mut plans = self.0.plans.lock();
        plans.retain(|(own, at, _)| *own != key && at.elapsed() < KEPT_FOR);
        plans.truncate(KEPT_PLANS - 1);
        plans.insert(0, (key, Instant::now(), planned));
    }

    /// Drops a plan that is applied.
    pub(super) fn discard_plan(&self, planned: &Arc<ModulePlan>) {
        self.0.plans.lock().retain(|(.., kept)| !Arc::ptr_eq(kept, planned));
    }

    /// The check for each `fileset` of a module that runs as sent code.
    pub(super) fn fileset_check(
        &self,
        resolved: &ResolvedCall,
        module: &Module,
    ) -> Result<Option<String>, Failure> {
        let Some(sent) = &resolved.sent else { return Ok(None) };
        filesets::check_templates(module)?;
        if !module.mentions(&["fileset"]) {
            return Ok(None);
        }
        let usual = working_directory(&self.0.directory, &resolved.targets, None);
        filesets::checked_path(sent, &usual, module)
            .map(Some)
            .map_err(|error| Failure::Unavailable(format!("cannot confine the module: {error}")))
    }

    /// Runs `plan` with the flag `mode`, and converts its result into changes.
    pub(super) fn make_plan<'a>(
        &'a self,
        resolved: &'a ResolvedCall,
        call: &'a Call,
        mode: &'a str,
    ) -> BoxFuture<'a, Result<ModulePlan, Failure>> {
        Box::pin(async move {
            let stored = &resolved.stored;
            let module = self.module(resolved, call)?.read_by(self.host(resolved).await?)?;
            let manifest = module.manifest.clone();
            let has_data_sources = outside::has_data_sources(&module);
            let makes_reads = has_data_sources || module.mentions(&["plantimestamp"]);
            let checked_path = self.fileset_check(resolved, &module)?;
            let mut root = self.root(resolved, Some((module, call))).await?;
            root.checked_path = checked_path;
            let requests = Requests::new(resolved.config.expose(), stored, &self.0.providers)?;
            let exclusions = Box::pin(self.exclusions(resolved, &root, &requests)).await?;
            let is_deferred = has_data_sources && resolved.has_pending_dependencies && !manifest.is_root;
            if is_deferred {
                root.defer_reads();
            }
            if makes_reads {
                let recorder = Recorder::new(resolved.shown_reads.as_ref(), &root.directory);
                root.plan_time = recorder.reads().time;
                root.recorder = Some(Arc::new(recorder));
            }
            if !resolved.adopted.is_empty() || !requests.import.is_empty() {
                let imports = resolved.adopted.iter().chain(&requests.import);
                root.configuration["import"] = imports
                    .map(
                        |(address, id)| json!({ "to": format!("{}.{address}", super::CALL), "id": text(id) }),
                    )
                    .collect();
            }
            let mut workspace = Workspace::new(self.journal()?.directory(), &root, &stored.state, &[])?;
            let out = format!("-out={PLAN}");
            let requested = [requests.arguments(), requests.targets(&resolved.adopted), exclusions].concat();
            let mut arguments = [&["plan", mode, out.as_str()][..], &QUIET].concat();
            arguments.extend(requested.iter().map(String::as_str));
            let mut activity = PlanActivity::default();
            let ran = self
                .run_read_only(resolved, &root, &workspace, &arguments, |document| activity.note(&document))
                .await;
            if let Some(alarm) = workspace.alarm.take() {
                alarm.check(ran.as_ref().err())?;
            }
            let mut warnings = ran?;
            warnings.extend(root.recorder.as_deref().and_then(Recorder::warning));
            // A plan that changes nothing follows from the state, which saves the run of `show`.
            let mut plan = Json::Null;
            if activity.is_idle() {
                plan = idle::plan_of(&stored.document());
            } else {
                self.run_read_only(resolved, &root, &workspace, &SHOW, |document| plan = document).await?;
            }
            check_plan(&plan, &root)?;
            let type_outputs = Box::pin(self.unknown_outputs(resolved, &root, &workspace)).await;
            super::as_is::unmasking::check_addresses(&plan, &root, stored, &self.0.providers)?;
            if let Some(all) = plan.get_mut("resource_changes").and_then(Json::as_array_mut) {
                all.retain(|planned| planned["address"] != PENDING);
            }
            let providers = self.0.providers.for_target(resolved.config.expose());
            let file = workspace.plan()?;
            let fresh = self.read_by_plan(stored, &mut root, &file)?;
            let mut objects =
                changes::of_objects(&plan, &root.secrets, |address, kind| providers.block_of(address, kind))?;
            objects.extend(changes::of_actions(&plan, &root.secrets));
            requests.check_replacements(&plan)?;
            requests.check_targets(&plan)?;
            requests.check_imports(&plan)?;
            mark_imports(&plan, &resolved.adopted, &mut objects, &root.secrets, &providers);
            let mut sent = stored.sent_secrets();
            call.add_secrets(&mut sent);
            if let Some(as_is) = &root.as_is {
                sent.extend(&as_is.variables.secrets);
            }
            sent.add_all(caller::secrets(&root));
            sent.share_public(&root.secrets);
            let value = |name: &str| plan["output_changes"][name]["after"].clone();
            let mut outputs = stored.outputs_from(&manifest, &self.0.providers, sent, value);
            let skipped_outputs = requests.is_partial().then(|| SkippedOutputs::from_plan(&plan, &outputs));
            if let Some(skipped) = &skipped_outputs {
                skipped.keep(&stored.outputs, &mut outputs);
                warnings.retain(|warning| !warning.contains(super::targeting::WARNING));
            }
            let typed = plan["planned_values"]["outputs"].as_object().into_iter().flatten();
            let output_types = typed.map(|(name, output)| (name.clone(), output["type"].clone())).collect();
            let exchanges = root.recorder.as_deref().map_or_default(Recorder::exchanges);
            let data_block = |address: &str, kind: &str| providers.data_block_of(address, kind);
            Ok(ModulePlan {
                state: fresh
                    .map_or_else(|| stored.state.clone(), |fresh| resolved.state_after_read(fresh, &objects)),
                objects,
                deferred_reads: super::deferred::of_plan(
                    &plan,
                    &stored.read_arguments,
                    &root.secrets,
                    data_block,
                ),
                finished_reads: read_arguments::of_plan(&plan, &exchanges, data_block),
                exchanges,
                type_outputs,
                output_types,
                reads: root.recorder.as_deref().map(Recorder::reads),
                is_deferred,
                output_changes: changes::of_outputs(&plan, &stored.outputs, &outputs),
                outputs,
                skipped_outputs,
                file,
                warnings,
                secrets: root.secrets.clone(),
            })
        })
    }

    /// Imports the objects of [`instance_of_call`](super::instance_of_call). Returns the state and its warnings;
    /// `None` if it has some and none of them exists.
    pub(super) async fn adopt(
        &self,
        instance: &Json,
        config: &Secret<Json>,
        sharing: Sharing,
    ) -> Result<Option<(CallState, Vec<String>)>, Failure> {
        let call =
            if instance["resources"].is_array() { Call::deserialize(&instance["call"]).ok() } else { None };
        let call = call.ok_or_else(|| {
            Failure::rejected("a call can be imported only with `formwork import terraform --source`")
        })?;

        let mut resolved = self.resolve_call(CallState::new(), Some(&call), config, sharing).await?;
        if call.workspace().is_some() {
            let call = Call::new(&call.properties, &call.unknown, &call.secret);
            return Box::pin(self.adopt_root(resolved, instance, &call)).await;
        }
        let module = self.module(&resolved, &call)?.read_by(self.host(&resolved).await?)?;
        resolved.stored.files = super::edited_files::digests(&module);
        resolved.stored.has_attempted_sent_code = resolved.sent.is_some();
        let mut resources = instance["resources"].clone();
        for resource in resources.as_array_mut().into_iter().flatten().filter_map(Json::as_object_mut) {
            let named = resource.get("provider").and_then(Json::as_str).and_then(ProviderConfig::parse);
            let named = named.ok_or_else(|| Failure::rejected("one of its objects has no provider"))?;
            // The old root module may have passed one of its aliases as the module's default.
            let own = key_of(&named);
            let is_configured = resolved.targets.iter().any(|target| target.key() == own);
            let alias = if is_configured { named.alias } else { None };
            let alias = alias.map_or_default(|alias| format!(".{alias}"));
            resource.insert("provider".to_owned(), format!("provider[\"{}\"]{alias}", named.source).into());
        }
        let lineage = resolved.stored.run.clone();
        resolved.stored.state =
            json!({ "version": 4, "terraform_version": "1.7.0", "serial": 1, "lineage": lineage, "resources": resources })
                .to_string();
        let before = resolved.stored.identities();
        let manifest = module.manifest.clone();
        // With all inputs known, one run reads the objects and computes the outputs.
        let mut has_outputs = false;
        if call.unknown.is_empty() {
            let root = self.root(&resolved, Some((module, &call))).await?;
            resolved.stored.public_texts = root.secrets.public_with_secrets();
            // An older Terraform refuses that run if it changes only outputs. Any other failure recurs below.
            has_outputs = self.refresh_with(&mut resolved, &root).await.is_ok();
            check_plan(&idle::plan_of(&resolved.stored.document()), &root)?;
        }
        if !has_outputs {
            self.refresh(&mut resolved).await?;
        }
        let after = resolved.stored.identities();
        if !before.is_empty() && after.is_empty() {
            return Ok(None);
        }
        // An object with another address was moved by the module.
        let is_gone = |(address, id): &(&String, &Json)| {
            !after.contains_key(*address) && after.values().all(|other| other != *id)
        };
        let gone = before.iter().filter(is_gone);
        let mut warnings: Vec<String> =
            gone.map(|(address, _)| format!("`{address}` no longer exists, so it is not imported")).collect();
        resolved.stored.note_attempted_secrets(&call);
        if has_outputs {
            resolved.stored.read_outputs(&manifest, &self.0.providers);
            resolved.stored.call = Some(call);
            return Ok(Some((resolved.stored, warnings)));
        }
        // The state has no outputs yet, so take those that a plan knows.
        match self.make_plan(&resolved, &call, "-refresh-only").await {
            Ok(ModulePlan { mut outputs, output_changes, output_types, .. }) => {
                outputs.retain(|name, _| !changes::is_unknown_output(&output_changes, name));
                resolved.stored.outputs = outputs;
                resolved.stored.output_types = output_types;
                if call.unknown.is_empty() {
                    resolved.stored.call = Some(call);
                }
            }
            Err(failure) if call.unknown.is_empty() => return Err(failure),
            Err(failure) => {
                warnings.push(format!("its outputs are not known until it is applied: {failure}"));
            }
        }
        Ok(Some((resolved.stored, warnings)))
    }
}
