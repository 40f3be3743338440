//! The modules that documents import, found as an evaluation would find them. Nothing is read before it is needed.

use crate::check::Silent;
use crate::documents::{Document, Documents, path_of};
use formwork_client::context::Context;
use formwork_client::pkl::{Confinement, Host};
use formwork_client::project::definition::nearest_project;
use formwork_client::project::{lock, schemas};
use formwork_client::settings::{self, EvalOptions, ProjectOptions};
use formwork_files::{Flush, Mode};
use formwork_forma::versions::{self, SchemaManifest};
use pkl_analysis::{Cache, Module, Sources};
use std::cell::RefCell;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

/// The most projects that stay loaded.
const MAX_PROJECTS: usize = 8;
/// The longest that a `PklProject` may take. Requests wait for it.
const LOAD_TIME: Duration = Duration::from_secs(3);
/// How soon a project that could not be loaded is tried again, although it has not changed.
const RETRY: Duration = Duration::from_secs(60);
/// How long the names of a project's schema files are kept.
const LISTING_AGE: Duration = Duration::from_secs(30);
/// The most modules of a package that are listed.
const MAX_LISTED: usize = 20_000;

/// When a file was last written, and its size.
type FileStamp = Option<(SystemTime, u64)>;

/// The modification time and the size of a file. `None` if it does not exist.
pub(crate) fn written(path: &Path) -> FileStamp {
    let found = path.metadata().ok()?;
    Some((found.modified().ok()?, found.len()))
}

/// The state of the files that say what a project's imports mean.
pub(crate) fn project_stamp(root: &Path) -> Vec<FileStamp> {
    let own = ["PklProject", "PklProject.deps.json", "formwork.json", lock::FILE].map(|name| root.join(name));
    let copies = std::fs::read_dir(root.join(schemas::DIRECTORY)).into_iter().flatten().flatten();
    own.into_iter().chain(copies.map(|entry| entry.path())).map(|path| written(&path)).collect()
}

/// The directory of a file's project, or else its own.
pub(crate) fn root_of(file: &Path) -> PathBuf {
    let directory = file.parent().unwrap_or(file);
    nearest_project(directory).unwrap_or_else(|| directory.to_owned())
}

/// The version of a module's text. Its cached syntax tree is used while this stays the same.
#[derive(PartialEq)]
enum Stamp {
    /// A module of the standard library or of a package.
    Fixed,
    File(FileStamp),
    Buffer(u64),
}

/// The addresses of the modules of each of a project's packages.
type Packages = Rc<Vec<Vec<String>>>;

struct Project {
    root: PathBuf,
    stamp: Vec<FileStamp>,
    /// It is without the project if that could not be loaded.
    host: Option<Host>,
    loaded: Instant,
    modules: RefCell<Cache<Stamp>>,
    packages: RefCell<Option<(Instant, Packages)>>,
}

impl Project {
    /// Creates a confined evaluator for the project in `root`. If its `PklProject` cannot be loaded, the evaluator has
    /// no project.
    fn load(context: &Context, root: PathBuf, stamp: Vec<FileStamp>) -> Self {
        let mut context = context.clone().with_observer(Arc::new(Silent));
        let mut confinement = Confinement::new(Vec::new(), LOAD_TIME);
        confinement.root = Some(root.clone());
        confinement.is_preview = true;
        context.confinement = Some(confinement);
        context.eval_limits.memory = Some(crate::check::MEMORY);
        let options = EvalOptions { working_dir: Some(root.clone()), ..EvalOptions::default() };
        let host = |no_project| {
            let project =
                ProjectOptions { project_dir: Some(root.clone()), no_project, ..ProjectOptions::default() };
            Host::resolving(&context, &options, &project).ok()
        };
        let host = root.join("PklProject").is_file().then(|| host(false)).flatten().or_else(|| host(true));
        Self {
            root,
            stamp,
            host,
            loaded: Instant::now(),
            modules: RefCell::default(),
            packages: RefCell::default(),
        }
    }

    /// Whether the loaded project can still be used: its files are unchanged, and no retry of a failed load is due.
    fn is_current(&self, stamp: &[FileStamp]) -> bool {
        // The first stamp is that of `PklProject`.
        let has_failed = stamp[0].is_some() && self.host.as_ref().is_none_or(|host| host.project.is_none());
        self.stamp == stamp && !(has_failed && self.loaded.elapsed() > RETRY)
    }
}

pub(crate) struct Workspace {
    context: Context,
    /// The last used first.
    projects: RefCell<Vec<Rc<Project>>>,
    /// The files that were written for modules which have none, each with the module's URI and its project.
    copies: RefCell<HashMap<PathBuf, (String, PathBuf)>>,
}

impl Workspace {
    pub(crate) fn new(context: Context) -> Self {
        Self { context, projects: RefCell::default(), copies: RefCell::default() }
    }

    /// The URI of the module that a file is a copy of.
    pub(crate) fn origin(&self, file: &Path) -> Option<String> {
        self.copies.borrow().get(file).map(|(uri, _)| uri.clone())
    }

    /// The modules that a document sees.
    pub(crate) fn view<'a>(&'a self, documents: &'a Documents, document: &Document) -> View<'a> {
        let of_copy = |path: &PathBuf| self.copies.borrow().get(path).map(|(_, root)| root.clone());
        // A document that was never saved gets a root with nothing below it, so it can read no file.
        let nowhere = || PathBuf::from("/dev/null");
        let root = document
            .path
            .as_ref()
            .map_or_else(nowhere, |path| of_copy(path).unwrap_or_else(|| root_of(path)));
        let stamp = project_stamp(&root);
        let mut projects = self.projects.borrow_mut();
        let known = projects.iter().position(|project| project.root == root).map(|at| projects.remove(at));
        let known = known.filter(|project| project.is_current(&stamp));
        let project = known.unwrap_or_else(|| Rc::new(Project::load(&self.context, root, stamp)));
        projects.insert(0, Rc::clone(&project));
        projects.truncate(MAX_PROJECTS);
        View { workspace: self, documents, project }
    }
}

/// Where the copies of modules without a file are.
pub(crate) fn copies_directory() -> Option<PathBuf> {
    Some(settings::cache_directory()?.join("sources"))
}

/// The modules as one document sees them: through its project, and with the editor's unsaved texts.
pub(crate) struct View<'a> {
    workspace: &'a Workspace,
    documents: &'a Documents,
    project: Rc<Project>,
}

impl View<'_> {
    /// The URI that an import `address` in the module `base` leads to.
    fn resolve(&self, base: &str, address: &str) -> Option<String> {
        let evaluator = &self.project.host.as_ref()?.evaluator;
        // The built-in package is known even if the project is not.
        let built_in = || Some(format!("formae:/{}", address.strip_prefix("@formae/")?));
        let uri = evaluator.resolve_import(base, address).or_else(built_in)?;
        Some(evaluator.other_uri(&uri).filter(|other| other.starts_with("formae:")).unwrap_or(uri))
    }

    /// The file of the module with this URI, if it has one.
    fn file(&self, uri: &str) -> Option<PathBuf> {
        path_of(uri).or_else(|| path_of(&self.project.host.as_ref()?.evaluator.other_uri(uri)?))
    }

    /// A file that an editor can open to see a module. One is written if there is none.
    pub(crate) fn file_of(&self, module: &Module) -> Option<PathBuf> {
        let uri = module.uri();
        let text = module.text().as_str();
        if let Some(file) = self.file(uri) {
            return Some(file);
        }
        // Prefer the project's copy of a built-in module. Otherwise, write a read-only copy into the user's cache.
        let has_text = |path: &PathBuf| std::fs::read(path).is_ok_and(|found| found == text.as_bytes());
        let in_project = |path| self.project.root.join(schemas::DIRECTORY).join("formae").join(path);
        if let Some(copy) =
            uri.strip_prefix("formae:/").map(in_project).filter(|path| path.is_file() && has_text(path))
        {
            return Some(copy);
        }
        let name = uri.rsplit(['/', ':']).next()?.trim_end_matches(".pkl");
        let directory = copies_directory()?.join(&formwork_core_model::sha256_hex(text.as_bytes())[..16]);
        let copy = directory.join(format!("{name}.pkl"));
        if !has_text(&copy) {
            std::fs::create_dir_all(&directory).ok()?;
            formwork_files::write(&copy, text.as_bytes(), Mode::Masked(0o444), Flush::Nothing).ok()?;
        }
        self.workspace.copies.borrow_mut().insert(copy.clone(), (uri.to_owned(), self.project.root.clone()));
        Some(copy)
    }

    /// Whether a module is a forma (a file that declares resources): it amends or extends `@formae/forma.pkl`, directly
    /// or through other modules.
    pub(crate) fn is_forma(&self, module: Rc<Module>) -> bool {
        let mut chain =
            std::iter::successors(Some(module), |current| self.import(current.uri(), current.base()?))
                .take(16);
        chain.any(|current| {
            current.base().is_some_and(|base| base.contains("formae") && base.ends_with("/forma.pkl"))
        })
    }

    /// The names of the project's dependencies.
    fn dependencies(&self) -> impl Iterator<Item = &String> {
        self.project
            .host
            .iter()
            .filter_map(|host| host.project.as_ref())
            .flat_map(|project| project.dependencies.keys())
    }

    /// The modules and directories in a directory, sorted.
    fn entries(&self, base: &str, directory: &str) -> Vec<String> {
        // Only the address of a module can be resolved, so a dummy name is appended and then removed.
        let inside = self.resolve(base, &format!("{directory}any.pkl"));
        let (Some(host), Some(uri)) =
            (&self.project.host, inside.as_ref().and_then(|uri| uri.strip_suffix("any.pkl")))
        else {
            return Vec::new();
        };
        let mut names: Vec<String> = (host.evaluator.list_modules(uri).into_iter())
            .filter(|entry| !entry.name.starts_with('.') && !entry.name.contains(['"', '\\', '\n']))
            .filter(|entry| {
                entry.is_directory
                    || Path::new(&entry.name).extension().is_some_and(|extension| extension == "pkl")
            })
            .map(|entry| if entry.is_directory { entry.name + "/" } else { entry.name })
            .collect();
        names.sort();
        names
    }

    /// The modules of a package that are meant for formae. Of several API versions, only the default one counts.
    fn modules_of(&self, base: &str, package: &str) -> Vec<String> {
        if package == "formae" {
            return ["@formae/formae.pkl", "@formae/platform.pkl"].map(str::to_owned).into();
        }
        let mut found = Vec::new();
        let mut open = vec![format!("@{package}/")];
        while found.len() < MAX_LISTED
            && let Some(directory) = open.pop()
        {
            let entries = self.entries(base, &directory);
            let is_top = directory.matches('/').count() == 1;
            let versions = if is_top {
                SchemaManifest::from_directories(entries.iter().filter_map(|name| name.strip_suffix('/')))
            } else {
                None
            };
            let is_other_version = |name: &str| {
                versions.as_ref().is_some_and(|all| versions::is_version(name) && name != all.default)
            };
            for entry in entries.iter().filter(|name| !name.starts_with('_')) {
                match entry.strip_suffix('/') {
                    Some(name) if name == "internal" || is_other_version(name) => {}
                    Some(_) => open.push(format!("{directory}{entry}")),
                    None => found.push(format!("{directory}{entry}")),
                }
            }
        }
        found
    }
}

impl Sources for View<'_> {
    /// Returns the parsed module that an import leads to, from the editor's buffer if it is open. Parses are cached.
    fn import(&self, base: &str, address: &str) -> Option<Rc<Module>> {
        let uri = self.resolve(base, address)?;
        let mut modules = self.project.modules.borrow_mut();
        let file = self.file(&uri);
        match file.as_ref().and_then(|file| self.documents.at(file)) {
            Some(open) if uri.starts_with("file:") => Some(Rc::clone(&open.module)),
            Some(open) => modules
                .get(&uri, Stamp::Buffer(open.revision), || Some(open.module.text().as_str().to_owned())),
            None => {
                let stamp = file.map_or(Stamp::Fixed, |file| Stamp::File(written(&file)));
                modules.get(&uri, stamp, || self.project.host.as_ref()?.evaluator.module_source(&uri))
            }
        }
    }

    /// The names that can follow `directory` in an import. The empty directory also offers the packages and `pkl:`.
    fn list(&self, base: &str, directory: &str) -> Vec<String> {
        match directory {
            "pkl:" => pkl_core::stdlib::names().map(str::to_owned).collect(),
            "" => (self.dependencies().map(|name| format!("@{name}/")))
                .chain(self.entries(base, ""))
                .chain(["pkl:".to_owned()])
                .collect(),
            _ => self.entries(base, directory),
        }
    }

    /// The module addresses that match a typed word, the best first.
    fn search<'m>(&self, word: &str, addresses: &[&'m str]) -> Vec<&'m str> {
        formwork_type_catalog::search_modules(addresses, word)
    }

    /// The modules of each dependency. The listing is cached for a short time.
    fn packages(&self, base: &str) -> Packages {
        let mut kept = self.project.packages.borrow_mut();
        kept.take_if(|(listed, _)| listed.elapsed() > LISTING_AGE);
        let list = || Rc::new(self.dependencies().map(|name| self.modules_of(base, name)).collect());
        Rc::clone(&kept.get_or_insert_with(|| (Instant::now(), list())).1)
    }
}
