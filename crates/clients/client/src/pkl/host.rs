//! Builds Pkl's evaluator from the caller's options, the project's settings and the user's settings.

use super::read_log::{self, ReadLog};
use super::root_reader::RootReader;
use super::trees::TreeCache;
use super::{allowed, confined, limits, readers};
use crate::addresses::FORMAE;
use crate::context::{Context, Notice};
use crate::error::EvalError;
use crate::files::normal;
use crate::lookups::LookupReader;
use crate::project::definition::nearest_project;
use crate::project::schemas;
use crate::settings::effective::Effective;
use crate::settings::user_settings::UserSettings;
use crate::settings::{EvalOptions, ProjectOptions};
use crate::{addresses, packages};
use formwork_forma::Drafts;
use formwork_forma::library::{self, RandomValues};
use formwork_forma::package::{PackageReader, SCHEME};
use formwork_forma::tfvars::TfvarsReader;
use formwork_forma::variables::Secrecy;
use formwork_plugin_host::InstalledSchema;
use parking_lot::Mutex;
use pkl_core::host::{Dependencies, ReadError};
use pkl_core::reader::{EnvReader, FileReader, PropertyReader};
use pkl_core::{Evaluator, Limits, ModuleSource};
use pkl_project::{
    DeclaredDependency, Lockfile, ModulePath, PROJECT_FILE, Packages, Project, ProjectDependencies,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An evaluator with the project, the packages and the settings that it uses.
pub struct Host {
    /// The evaluator.
    pub evaluator: Evaluator,
    pub(crate) context: Context,
    pub(crate) limits: Limits,
    /// The absolute directory that relative paths start from.
    pub directory: PathBuf,
    /// The source of packages.
    pub packages: Arc<Packages>,
    /// The project that modules are evaluated in.
    pub project: Option<Project>,
    /// The random values that modules generated.
    pub(crate) drawn: RandomValues,
    /// The lookups that modules made.
    pub(crate) lookups: LookupReader,
    /// The Terraform root modules that they read.
    pub(crate) roots: RootReader,
    /// The protection of a forma's secret variables.
    pub(crate) secrecy: Secrecy,
    /// The resources that modules read.
    reads: Arc<Mutex<ReadLog>>,
    /// The edited modules that are read in place of their files.
    pub(crate) drafts: Drafts,
    user_settings: UserSettings,
    trees: Option<TreeCache>,
    dependencies: Arc<ProjectDependencies>,
    /// The installed schemas that the project reads, which may be in temporary directories.
    installed_schemas: Vec<InstalledSchema>,
}

impl Host {
    /// Creates an evaluator from the options and the project.
    ///
    /// # Errors
    /// An option is invalid, or the project cannot be loaded.
    pub fn new(
        context: &Context,
        options: &EvalOptions,
        project: &ProjectOptions,
        format: Option<&str>,
    ) -> Result<Self, EvalError> {
        Self::in_project(context, options, project, format, false)
    }

    /// Like [`Host::new`], but a project without an up-to-date `PklProject.deps.json` is resolved in memory.
    ///
    /// # Errors
    /// The same as [`Host::new`].
    pub fn resolving(
        context: &Context,
        options: &EvalOptions,
        project: &ProjectOptions,
    ) -> Result<Self, EvalError> {
        Self::in_project(context, options, project, None, true)
    }

    /// Loads the project that the options select, if there is one, and creates an evaluator in it. With `resolves`, an
    /// outdated `PklProject.deps.json` is resolved in memory.
    fn in_project(
        context: &Context,
        options: &EvalOptions,
        project: &ProjectOptions,
        format: Option<&str>,
        resolves: bool,
    ) -> Result<Self, EvalError> {
        let directory = working_directory(options.working_dir.as_deref())?;
        let Some(root) = project_directory(project, &directory) else {
            return Self::without_project(context, options, format);
        };
        let context = &confined::rooted(context, &root);
        confined::check_lockfile(context, &root)?;
        // `PklProject` is itself a Pkl module, so loading it takes an evaluator without a project.
        let outer = Self::bare(context, options, None, None)?;
        let mut loaded = outer.load_project(&root)?;
        // The schemas of Formwork's plugins are not published, so the installed ones replace their URIs.
        let mut installed_schemas = Vec::new();
        for declared in loaded.dependencies.values_mut() {
            if let Some(schema) = schemas::installed_for(context, declared)? {
                *declared = DeclaredDependency::Local(Box::new(outer.load_project(&schema.directory)?));
                installed_schemas.push(schema);
            }
        }
        let project_settings = (!project.omit_project_settings).then_some((&loaded.settings, root.as_path()));
        let mut settings = Effective::new(options, &directory, project_settings, &outer.user_settings);
        settings.resolves = resolves || addresses::imports_own_plugin(&loaded);
        settings.output_format = format.map(str::to_owned);
        let trees = tree_cache(options, &root);
        let host = Self::with(context, options, settings, outer.user_settings, Some(loaded), trees)?;
        Ok(Self { installed_schemas, ..host })
    }

    /// Loads the project in a directory, after restoring the schemas that it imports.
    ///
    /// # Errors
    /// They cannot be restored, or the project cannot be evaluated.
    pub fn load_project(&self, root: &Path) -> Result<Project, EvalError> {
        schemas::restore(&self.context, root)?;
        let read = |source| EvalError::Read { name: root.display().to_string(), source };
        let module = ModuleSource::file(root.join(PROJECT_FILE)).map_err(read)?;
        pkl_project::load(&self.evaluator, &module).map_err(|error| match error {
            pkl_project::LoadError::Evaluation(error) => self.linked(*error),
            error => EvalError::Project(error),
        })
    }

    /// Creates an evaluator from the options alone.
    ///
    /// # Errors
    /// An option is invalid, or the user's settings cannot be read.
    pub fn without_project(
        context: &Context,
        options: &EvalOptions,
        format: Option<&str>,
    ) -> Result<Self, EvalError> {
        let trees = tree_cache(options, &working_directory(options.working_dir.as_deref())?);
        Self::bare(context, options, format, trees)
    }

    /// Creates an evaluator without a project, with the given cache of syntax trees.
    fn bare(
        context: &Context,
        options: &EvalOptions,
        format: Option<&str>,
        trees: Option<TreeCache>,
    ) -> Result<Self, EvalError> {
        let directory = working_directory(options.working_dir.as_deref())?;
        let user_settings = UserSettings::load(options.settings.as_deref(), &directory)?;
        let mut settings = Effective::new(options, &directory, None, &user_settings);
        settings.output_format = format.map(str::to_owned);
        Self::with(context, options, settings, user_settings, None, trees)
    }

    /// Builds the evaluator with its readers, allowlists and limits, narrowed by the context's confinement.
    fn with(
        context: &Context,
        options: &EvalOptions,
        mut settings: Effective,
        user_settings: UserSettings,
        project: Option<Project>,
        trees: Option<TreeCache>,
    ) -> Result<Self, EvalError> {
        let directory = settings.directory.clone();
        let context = &confined::rooted(context, &directory);
        let confined = context
            .confinement
            .as_ref()
            .and_then(|confinement| Some((confinement, confinement.root.as_deref()?)));
        let settings = &mut settings;
        if let Some((_, root)) = confined {
            super::Confinement::restrict(settings, root);
        }
        // First the sources of modules: the module path, packages and files.
        let reader = ModulePath::open(&settings.module_path).map_err(EvalError::ModulePath)?;
        let module_path = confined::SearchPath { reader, is_confined: confined.is_some() };
        let packages = Arc::new(packages::packages(context, settings, options.verbose)?);
        let mut dependencies = ProjectDependencies::new(Arc::clone(&packages), project.clone());
        if settings.resolves {
            dependencies = dependencies.resolving();
        }
        // A restored copy equals the built-in package, so using that instead needs no warning.
        if !project.as_ref().and_then(Project::directory).is_some_and(|root| schemas::has_copies(&root)) {
            let context = context.clone();
            let warn = move |name: &str| context.notify(Notice::MirroredDependency(name));
            dependencies = dependencies.warnings(Arc::new(warn));
        }
        let dependencies = Arc::new(dependencies);
        let mut files = settings.root.as_ref().map_or_else(FileReader::new, FileReader::below);
        if let Some((confinement, root)) = confined {
            files = files.through(confinement.files(root, project.as_ref()));
        }
        let mut properties = settings.properties.clone();
        properties
            .extend(settings.output_format.clone().map(|format| ("pkl.outputFormat".to_owned(), format)));
        let variables = settings.environment.clone().unwrap_or_else(|| confined::variables(context));
        let drafts = Drafts::default();
        let resources = settings.allowed_resources.as_deref();
        // A forma always has limits on time and memory. A confinement can only lower them.
        let mut limits = match options.forma_limits {
            Some(chosen) => limits::for_forma(chosen, settings.timeout),
            None => Limits { time: settings.timeout, ..Limits::default() },
        };
        if let Some((confinement, _)) = confined {
            limits.time = Some(limits.time.map_or(confinement.time, |time| time.min(confinement.time)));
            limits.memory = limits.memory.min(limits::memory_of(context));
        }
        let observer = Arc::clone(&context.observer);
        let add_external = if confined.is_some() { confined::add_refusing } else { readers::add_to };
        let builder = add_external(Evaluator::builder(), settings)
            .module_reader(drafts.over(files.clone()))
            .resource_reader(files.clone())
            .module_reader(module_path.clone())
            .resource_reader(module_path)
            .resource_reader(PropertyReader::new(properties))
            .resource_reader(EnvReader::new(variables))
            .allowed_modules(allowed::modules(settings.allowed_modules.as_deref())?)
            .allowed_resources(allowed::resources(resources, settings.resource_readers.keys())?)
            .limits(limits.clone())
            .trace_mode(settings.trace_mode);
        let secrecy = Secrecy::new(move |line| observer.notice(Notice::Trace(line)));
        let drawn = RandomValues::default();
        let mut builder = builder.module_reader(PackageReader);
        if let Some(trees) = &trees {
            builder = builder.keep(trees.text());
        }
        if !settings.resource_readers.contains_key(library::SCHEME) {
            builder = library::add_noting(builder, &drawn);
        }
        // An external reader for the same scheme takes precedence over this one.
        let root = project.as_ref().and_then(Project::directory).unwrap_or_else(|| directory.clone());
        // A project can claim any directory as its own, so a confinement keeps `tfvars:` within its root.
        let root = confined.map_or(root.clone(), |(_, allowed)| confined::within(root, allowed));
        let lookups = LookupReader::new(&context.lookups);
        let roots = RootReader::new(context, root.clone());
        // Only a forma's evaluation keeps a root's variable files secret.
        if options.forma_limits.is_some() {
            builder = builder.resource_reader(roots.clone());
        }
        builder = builder.resource_reader(TfvarsReader::new(root)).resource_reader(lookups.clone());
        builder = pkl_project::attach(builder, Arc::clone(&dependencies), &packages, files);
        // The log comes before the guard, whose dummy values are not the forma's inputs.
        let reads = Arc::default();
        builder = read_log::observe(builder, &reads);
        if let Some((confinement, _)) = confined {
            builder = confinement.guard(builder);
        }
        // Outside a project, `@formae` is the built-in package. That does not apply to a forma, which needs its project
        // for more than its imports.
        if project.is_none() && settings.mirrors && options.forma_limits.is_none() {
            builder = builder.dependencies(WithFormae(Arc::clone(&dependencies)));
        }
        Ok(Self {
            evaluator: secrecy.attach(builder).build(),
            context: context.clone(),
            limits,
            directory,
            packages,
            project,
            drawn,
            secrecy,
            lookups,
            roots,
            reads,
            drafts,
            user_settings,
            trees,
            dependencies,
            installed_schemas: Vec::new(),
        })
    }

    /// Caches the syntax trees of schemas and packages for later commands.
    pub fn keep_trees(&self) {
        if let Some(trees) = &self.trees {
            let installed: Vec<&Path> =
                self.installed_schemas.iter().map(|schema| schema.directory.as_path()).collect();
            trees.keep(&self.evaluator, &self.dependencies, &installed);
        }
    }

    /// Shuts the evaluator down, for a process that is about to exit.
    pub fn end(self) {
        self.evaluator.end();
    }

    /// Converts an evaluation error, adding links to its source locations for the user's editor.
    pub fn linked(&self, error: impl Into<pkl_core::DetailedError>) -> EvalError {
        let mut error = error.into();
        self.user_settings.link(&mut error.trace);
        EvalError::Evaluation(Box::new(error))
    }

    /// Chooses the versions of a project's dependencies. The result omits the URIs that installed schemas stand in for,
    /// whose paths differ between machines.
    ///
    /// # Errors
    /// A package cannot be downloaded, or the versions conflict.
    pub fn resolve(&self, mut project: Project) -> Result<Lockfile, EvalError> {
        project.dependencies.retain(|_, declared| addresses::unpublished(declared).is_none());
        pkl_project::resolve_with(&self.packages, &project)
            .map_err(|error| EvalError::Resolve(Box::new(error)))
    }

    /// Whether an evaluation has read this external property.
    pub(crate) fn asked_for(&self, name: &str) -> bool {
        self.reads.lock().requested.contains_key(&format!("prop:{name}"))
    }

    /// The external properties and environment variables that evaluations have read, by `prop:NAME` and `env:NAME`.
    pub(crate) fn read_values(&self) -> BTreeMap<String, String> {
        let reads = self.reads.lock();
        reads.requested.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect()
    }

    /// Whether an evaluation has read a resource, such as an environment variable or a file.
    pub fn has_read_resources(&self) -> bool {
        self.reads.lock().has_found
    }

    /// Resolves `@name/path`, given without the `@`, to a URI.
    ///
    /// # Errors
    /// There is no such dependency.
    pub fn dependency(&self, notation: &str) -> Result<String, EvalError> {
        let (name, path) = notation.split_once('/').unwrap_or((notation, ""));
        let package = self.dependencies.locate("repl:text", name).map_err(EvalError::Dependency)?;
        Ok(format!("{package}{}", normal(&Path::new("/").join(path)).display()))
    }
}

/// The cache of syntax trees for commands in a directory, unless caching is off.
fn tree_cache(options: &EvalOptions, directory: &Path) -> Option<TreeCache> {
    if options.no_cache { None } else { TreeCache::from_directory(directory) }
}

/// The absolute directory that relative paths start from.
pub fn working_directory(given: Option<&Path>) -> Result<PathBuf, EvalError> {
    let absolute = std::path::absolute(given.unwrap_or(Path::new(".")));
    let read = |source| EvalError::Read { name: "the working directory".to_owned(), source };
    absolute.map(|path| normal(&path)).map_err(read)
}

/// The directory of the project that modules are evaluated in, if there is one.
fn project_directory(project: &ProjectOptions, directory: &Path) -> Option<PathBuf> {
    match &project.project_dir {
        _ if project.no_project => None,
        // As in the official CLI, it is relative to the process's directory, not to `--working-dir`.
        Some(given) => std::path::absolute(given).ok().map(|path| normal(&path)),
        None => nearest_project(directory),
    }
}

/// The dependencies that packages declare, and the built-in `@formae` for everything else.
struct WithFormae(Arc<ProjectDependencies>);

impl Dependencies for WithFormae {
    /// Resolves the dependency `name` of the module at `base`. `@formae` is built in, unless a package imports it.
    fn locate(&self, base: &str, name: &str) -> Result<String, ReadError> {
        if name == FORMAE && !base.starts_with("package:") {
            return Ok(format!("{SCHEME}:"));
        }
        self.0.locate(base, name)
    }
}
