//! Terraform root modules that run as they are. Each evaluation packages their files again, so an edit needs no command.

mod backend;
pub(super) mod ephemeral;
mod providers;
mod saved_plan;
mod variables;

pub(super) use backend::{Backend, check_backends, check_workspaces, is_managed, property};
pub(super) use formwork_client::variable_text::automatic_files;
pub(super) use providers::{follow_roots, missing_providers, prepare};
pub(super) use saved_plan::{check_checkout, check_checkout_of_review, note_saving};

use super::{netrc, provider};
use crate::error::{CommandError, ModuleError};
use crate::ui::notice;
use formwork_client::forma::all::listed_files;
use formwork_client::project::definition::nearest_project;
use formwork_client::project::lock::{self, Lock};
use formwork_client::project::modules;
use formwork_client::roots::{RootCode, RootDescription, RootRequest};
use formwork_config::{DataDir, Environment};
use formwork_hcl::{Configuration, Dialect, ModuleCode, REMOTE_STATE};
use formwork_http::{parse_url, with_causes};
use formwork_module_install::{Bundle, Fetcher, RootOptions, Store, relative_source};
use formwork_plugin_terraform::module::{checkouts, module_paths};
use formwork_provider_install::{DEFAULT_HOST, Source};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Once;
use variables::Variables;

/// The directory in which Terragrunt generates root modules.
const TERRAGRUNT_CACHE: &str = ".terragrunt-cache";
/// The limits of such a root.
const TERRAGRUNT_LIMITS: &str = "Formwork does not run Terragrunt. The name of its generated directory depends on the \
    checkout's path, so this project works in no other clone, and a plan sees an edit only after `terragrunt init`";

/// A root module of a project.
pub(crate) struct Root {
    project: PathBuf,
    /// Its real path.
    pub(super) directory: PathBuf,
    /// Its path from the project.
    pub(super) source: String,
    configuration: Configuration,
}

impl Root {
    /// Reads the root in a directory.
    pub(super) fn read(project: &Path, directory: &Path) -> Result<Self, CommandError> {
        let directory = directory.canonicalize().map_err(CommandError::reading(directory))?;
        let source = relative_source(project, &directory).map_err(ModuleError::from)?;
        let configuration = Configuration::read(&directory).map_err(|error| invalid(&source, &error))?;
        Ok(Self { project: project.to_owned(), directory, source, configuration })
    }

    /// Bundles it, with the values in these variable files, and downloads the modules that it lacks.
    pub(super) async fn fetch(
        &self,
        files: &[PathBuf],
        registry: Option<&str>,
    ) -> Result<Bundle, CommandError> {
        let options = self.options(&Variables::of_files(self, files)?, true)?;
        create_store()?;
        Ok(self.bundle(options, registry).await?.0)
    }

    fn options(&self, variables: &Variables, may_download: bool) -> Result<RootOptions, CommandError> {
        let data_dir = DataDir::locate(&Environment::from_process())?;
        if may_download {
            data_dir.prepare()?;
        }
        Ok(RootOptions {
            directory: self.directory.clone(),
            inputs: variables.public_values(&self.configuration),
            excluded: variables.paths.iter().cloned().chain(data_dir.root().canonicalize()).collect(),
            may_download,
        })
    }

    async fn bundle(
        &self,
        options: RootOptions,
        registry: Option<&str>,
    ) -> Result<(Bundle, Vec<PathBuf>), ModuleError> {
        let environment = Environment::from_process();
        let registry = registry.and_then(parse_url);
        let first = registry.clone().or_else(|| parse_url(&format!("https://{DEFAULT_HOST}")));
        let mut web = provider::web(first.map(Source::Registry).as_slice(), &environment);
        web.netrc = netrc::read(&environment);
        let fetcher = Fetcher { web, registry, ..Fetcher::default() };
        Ok(fetcher.bundle_root(&self.project, &self.source, options).await?)
    }

    /// Like [`Self::bundle`], for an evaluation, which may already block a runtime's thread.
    fn bundle_blocking(&self, options: RootOptions) -> Result<(Bundle, Vec<PathBuf>), CommandError> {
        let run = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.map(|runtime| runtime.block_on(self.bundle(options, None)))
        };
        let bundled = std::thread::scope(|scope| {
            // The parser recurses.
            let thread = std::thread::Builder::new().stack_size(16 << 20).spawn_scoped(scope, run)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        Ok(bundled.map_err(CommandError::Runtime)??)
    }

    /// Lists it in the project's lock file. Returns whether it was missing there.
    fn record(&self) -> Result<bool, CommandError> {
        let mut lock = Lock::read(&self.project)?.unwrap_or_default();
        let is_new = lock.roots_mut().insert(self.source.clone());
        if is_new {
            lock.write(&self.project)?;
        }
        Ok(is_new)
    }
}

/// The directory of the command's project, followed by those of the projects below it that have formae which it lists.
fn projects() -> Vec<PathBuf> {
    let context = crate::context::context();
    let mut all = Vec::from_iter(context.pkl_project());
    for file in listed_files(&context).unwrap_or_default() {
        let project = file.canonicalize().ok().and_then(|file| nearest_project(file.parent()?));
        if let Some(project) = project.filter(|project| !all.contains(project)) {
            all.push(project);
        }
    }
    all
}

/// Creates the directory of installed modules. A session loads the plugin that runs them only if it finds that or a provider.
fn create_store() -> Result<(), CommandError> {
    DataDir::locate(&Environment::from_process())?.prepare()?;
    let store = modules::store()?;
    std::fs::create_dir_all(&store).map_err(CommandError::writing(store))
}

fn invalid(source: &str, problem: &dyn std::fmt::Display) -> CommandError {
    CommandError::Unavailable(format!("cannot read the root module `{source}`: {problem}"))
}

/// Answers a forma that declares a root.
pub(crate) fn describe(request: &RootRequest<'_>) -> Result<RootDescription, String> {
    description(request).map_err(|error| with_causes(&error))
}

fn description(request: &RootRequest<'_>) -> Result<RootDescription, CommandError> {
    let directory = request.project.join(request.path);
    if request.path.contains(TERRAGRUNT_CACHE) && !directory.exists() {
        return Err(invalid(request.path, &format!("it does not exist. {TERRAGRUNT_LIMITS}")));
    }
    let root = Root::read(request.project, &directory)?;
    let confinement = request.confinement;
    let is_preview = confinement.is_some_and(|confinement| confinement.is_preview);
    let variables = if is_preview { Variables::new(&root)? } else { Variables::of_request(&root, request)? };
    let (bundle, left_out) = root.bundle_blocking(root.options(&variables, confinement.is_none())?)?;
    let bundle = saved_plan::as_planned(bundle, &root.directory);
    let checksum = bundle.checksum();
    let store = Store::new(modules::store()?, modules::CLASS_FILE);
    let source = &root.source;
    let working_directory = checkouts::working_directory(request.project, source);
    if confinement.is_none() {
        store.install_unaccepted(&bundle).map_err(ModuleError::from)?;
        let installed = modules::store()?;
        checkouts::record(&installed, &checksum, request.project)
            .map_err(CommandError::writing(installed.join(&checksum)))?;
        if root.directory.iter().any(|name| name == TERRAGRUNT_CACHE) {
            static WARNING: Once = Once::new();
            WARNING.call_once(|| notice::warn(TERRAGRUNT_LIMITS));
        }
        // A command chooses its providers before it evaluates the forma.
        if root.record()? && !providers::are_locked(&root, &bundle)? {
            return Err(CommandError::Unavailable(format!(
                "the root module `{source}` is new in `{}`. Run the command again to install its providers",
                lock::FILE
            )));
        }
        for path in left_out {
            notice::warn(&format!(
                "`{}` is too large to package or leads out of the repository, so a run on a server would not find it",
                path.display()
            ));
        }
    } else if !is_preview && store.intact(&checksum).is_none() {
        // A root can run any program in a plan, so a person must accept the edits of an assistant.
        return Err(CommandError::Unavailable(format!(
            "the root module `{source}` was edited. A person must run `formwork plan` or `formwork validate` first"
        )));
    }
    let code = root_code(&root, &bundle, &variables);
    Ok(RootDescription {
        reads_states: code
            .modules
            .values()
            .any(|module| module.configuration.remote_states().next().is_some()),
        code,
        providers: providers::pinned_versions(&root, &bundle),
        working_directory,
        source: source.clone(),
        checksum,
        protected_in_module: bundle.manifest.protected,
        outputs: bundle.outputs.into_iter().map(|output| (output.name, output.sensitive)).collect(),
        ..variables.described(&root.configuration)
    })
}

/// The parsed code of a root, from which the client finds the states that it writes and reads.
/// Its modules are parsed again only if one of them may read a state.
fn root_code(root: &Root, bundle: &Bundle, variables: &Variables) -> RootCode {
    let own = ModuleCode { configuration: root.configuration.clone(), path: ".".to_owned() };
    let mut modules = BTreeMap::from([(String::new(), own)]);
    let is_of_module = |path: &str| {
        let (directory, name) = path.rsplit_once('/').unwrap_or_default();
        Configuration::is_file(name) && bundle.manifest.calls.iter().any(|call| call.directory == directory)
    };
    let mut files = bundle.files.files.iter().filter(|(path, _)| is_of_module(path));
    if files.any(|(_, file)| String::from_utf8_lossy(&file.content).contains(REMOTE_STATE)) {
        let paths = module_paths(&bundle.manifest);
        for call in &bundle.manifest.calls {
            // The bundle was made from this code, so it parses.
            if let Ok(Some(configuration)) = bundle.files.configuration(&call.directory, Dialect::OpenTofu) {
                let path = paths[call.key.as_str()].display().to_string();
                modules.insert(call.key.clone(), ModuleCode { configuration, path });
            }
        }
    }
    RootCode { directory: root.directory.clone(), modules, inputs: variables.constants(&root.configuration) }
}
