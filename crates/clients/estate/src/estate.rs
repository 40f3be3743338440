//! Finds the roots of a repository, and links each `terraform_remote_state` to the root that writes its state.

use crate::root::{Root, State, has_objects, local_state, real};
use crate::settings::{Settings, Sources};
use crate::{Failure, invalid};
use formwork_client::context::Context;
use formwork_client::forma::all::Graph;
use formwork_client::project::Project;
use formwork_client::project::definition::is_project;
use formwork_client::project::lock::Lock;
use formwork_diagnostics::text;
use formwork_hcl::{Configuration, Dialect, StateRead, ignored_by_git, is_leftover};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use walkdir::WalkDir;

/// The advice for a dependency that the code does not show.
pub(crate) const DECLARE_ORDER: &str = r#"List the roots that it reads in formwork.json, as in `"after": {"app": ["network"]}`, or none with `[]`"#;

/// The explanation for a directory that is no root.
pub(crate) const DEFINITION: &str =
    "A root has a `backend` block or a local state, and no other directory calls it";

/// The roots of a repository. A root is identified by its position.
pub struct Estate {
    /// The top of the repository.
    pub(crate) top: PathBuf,
    /// The working directory.
    pub(crate) here: PathBuf,
    pub(crate) project_file: Option<PathBuf>,
    pub(crate) roots: Vec<Root>,
    /// The roots that each is declared to come after.
    pub(crate) after: BTreeMap<usize, BTreeSet<usize>>,
    /// The directories with code that is neither a root nor called by one.
    pub(crate) others: BTreeSet<PathBuf>,
    /// The directories that may be roots, but whose code cannot be read.
    pub(crate) unreadable: Vec<(PathBuf, Failure)>,
    pub(crate) graph: Graph,
    states: Vec<Option<State>>,
    /// The projects of Formwork, each with the roots that it runs.
    pub(crate) projects: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
}

/// The writer of a state that a root reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writer {
    Root(usize),
    /// None of the roots, in this environment.
    Outside,
    /// The settings of the reader, or those of a possible writer, are not constants.
    Unknown,
}

/// The files of a repository that git does not ignore, as far as they matter here.
#[derive(Default)]
struct Listing {
    /// The directories with Terraform code, each with whether that mentions a backend.
    modules: BTreeMap<PathBuf, bool>,
    projects: BTreeMap<PathBuf, BTreeSet<PathBuf>>,
}

impl Listing {
    fn read(top: &Path) -> Self {
        let ignored = ignored_by_git(top);
        let is_own = |entry: &walkdir::DirEntry| {
            let is_repository = entry.file_type().is_dir() && entry.path().join(".git").exists();
            let is_foreign = is_repository || is_leftover(&entry.file_name().to_string_lossy());
            entry.depth() == 0 || !is_foreign && !ignored.contains(entry.path())
        };
        let mut listing = Self::default();
        for entry in WalkDir::new(top).into_iter().filter_entry(is_own).flatten() {
            let (name, path) = (entry.file_name().to_string_lossy(), entry.path());
            let Some(directory) = path.parent().filter(|_| entry.depth() > 0) else { continue };
            if Configuration::is_file(&name) && path.is_file() {
                let has_backend = text::read(path).map_or(true, |code| mentions_backend(&code));
                *listing.modules.entry(directory.to_owned()).or_default() |= has_backend;
            } else if name == "formwork.json" && is_project(directory) {
                let lock = Lock::read(directory).ok().flatten().unwrap_or_default();
                let roots = lock.roots().iter().map(|root| real(&directory.join(root)));
                listing.projects.insert(directory.to_owned(), roots.collect());
            }
        }
        listing
    }
}

/// Whether a text may have a `backend` or `cloud` block.
fn mentions_backend(code: &str) -> bool {
    let words = code.match_indices("backend").chain(code.match_indices("cloud"));
    words.into_iter().any(|(at, word)| {
        let rest = &code[at + word.len()..];
        rest.starts_with([' ', '\t', '"', '{']) && !rest.trim_start().starts_with('=')
    })
}

impl Estate {
    /// The top of the repository that a directory is in.
    pub fn top_of(directory: &Path, project: Option<&Project>) -> PathBuf {
        let repository = directory.ancestors().find(|above| above.join(".git").exists());
        repository.or(project.and_then(|project| project.path().parent())).unwrap_or(directory).to_owned()
    }

    /// Reads the repository around a real directory. A root is a directory that no other calls, and that has a backend or a
    /// local state, or whose state another root reads.
    pub fn read(
        context: &Context,
        here: &Path,
        settings: &Settings,
        dialect: Dialect,
    ) -> Result<Self, Failure> {
        let project = context.project().ok().flatten();
        let top = Self::top_of(here, project);
        let project_directory =
            project.and_then(|project| project.path().parent()).unwrap_or(&top).to_owned();
        let of_project = (project_directory.clone(), project.map_or_default(Settings::from_project));
        let workspace = std::env::var("TF_WORKSPACE").ok().filter(|name| !name.is_empty());
        let of_process = (here.to_owned(), Settings { workspace, ..Settings::default() });
        let sources =
            Sources { context, layers: vec![of_process, of_project, (here.to_owned(), settings.clone())] };
        let Listing { modules, projects } = Listing::read(&top);
        let mut others: BTreeSet<PathBuf> = modules.keys().cloned().collect();
        let (roots, unreadable) = find_roots(&top, modules, dialect, &sources);
        for root in &roots {
            root.modules.values().for_each(|module| _ = others.remove(&root.directory_of(module)));
        }
        let is_declared =
            |name: &str| roots.iter().any(|root| root.variables.iter().any(|(own, _)| own == name));
        if let Some((name, _)) = sources.variables().find(|(name, _)| !is_declared(name) && !roots.is_empty())
        {
            return Err(invalid(format!(
                "no root declares the variable `{name}`. Correct its name, or leave it out"
            )));
        }
        sources.check_files(&roots.iter().map(|root| root.directory.as_path()).collect::<Vec<_>>())?;
        let mut estate = Self {
            here: here.to_owned(),
            project_file: project.map(|project| project.path().to_owned()),
            states: roots.iter().map(Root::state).collect(),
            after: BTreeMap::new(),
            graph: Graph::default(),
            top,
            roots,
            others,
            unreadable,
            projects,
        };
        for (later, earlier) in project.iter().flat_map(|project| project.after()) {
            let find = |name: &String| estate.find(&project_directory.join(name));
            let (later, earlier) = (find(later)?, earlier.iter().map(find).collect::<Result<_, _>>()?);
            estate.after.insert(later, earlier);
        }
        let upstream = |at: usize| {
            let linked = estate.links(at).map(|(writer, _)| writer);
            linked.chain(estate.after.get(&at).into_iter().flatten().copied()).collect()
        };
        estate.graph = Graph::new((0..estate.roots.len()).map(upstream));
        Ok(estate)
    }

    /// The path of a root in the repository.
    pub fn name(&self, at: usize) -> &str {
        &self.roots[at].name
    }

    /// The workspace of all roots, if one was named.
    pub fn workspace(&self) -> Option<&str> {
        self.roots.first()?.workspace.as_deref()
    }

    /// The root with this path in the repository.
    pub fn named(&self, name: &str) -> Result<usize, Failure> {
        self.find(&self.top.join(name))
    }

    /// The root in a directory.
    pub(crate) fn find(&self, directory: &Path) -> Result<usize, Failure> {
        let directory = real(directory);
        if let Some((_, failure)) = self.unreadable.iter().find(|(other, _)| *other == directory) {
            return Err(failure.clone());
        }
        self.roots.iter().position(|root| root.directory == directory).ok_or_else(|| {
            let relative = directory.strip_prefix(&self.top).ok().filter(|path| !path.is_empty());
            invalid(format!("`{}` is not a root. {DEFINITION}", relative.unwrap_or(&directory).display()))
        })
    }

    /// The roots that have the same state as this one.
    pub(crate) fn twins(&self, at: usize) -> impl Iterator<Item = usize> {
        let own = &self.states[at];
        (0..self.roots.len())
            .filter(move |other| *other != at && own.is_some() && self.states[*other] == *own)
    }

    pub(crate) fn writer(&self, at: usize, read: &StateRead) -> Writer {
        let Some(state) = read.config.as_ref().and_then(|config| self.roots[at].locate(config)) else {
            return Writer::Unknown;
        };
        if let Some(writer) = self.states.iter().position(|own| own.as_ref() == Some(&state)) {
            return Writer::Root(writer);
        }
        let mut others = self.roots.iter().zip(&self.states).enumerate().filter(|(other, _)| *other != at);
        let is_open = others.any(|(_, (root, own))| own.is_none() && root.backend_type() == state.0);
        if is_open { Writer::Unknown } else { Writer::Outside }
    }

    /// The reads of a root, each after the other root that writes its state.
    pub(crate) fn links(&self, at: usize) -> impl Iterator<Item = (usize, &StateRead)> {
        self.roots[at].reads.iter().filter_map(move |read| match self.writer(at, read) {
            Writer::Root(writer) if writer != at => Some((writer, read)),
            _ => None,
        })
    }

    /// The addresses of a root's reads that have such a writer. A root with a declared order has none.
    pub(crate) fn unlinked(&self, at: usize, writer: Writer) -> BTreeSet<&str> {
        let reads = self.roots[at].reads.iter().filter(|_| !self.after.contains_key(&at));
        reads.filter(|read| self.writer(at, read) == writer).map(|read| read.address.as_str()).collect()
    }

    /// The roots that depend directly on one.
    pub(crate) fn consumers(&self, at: usize) -> BTreeSet<usize> {
        (0..self.roots.len()).filter(|other| self.graph.upstream(*other).contains(&at)).collect()
    }
}

/// The roots among the directories with code, in the order of their paths, and the candidates that cannot be read.
fn find_roots(
    top: &Path,
    mut modules: BTreeMap<PathBuf, bool>,
    dialect: Dialect,
    sources: &Sources<'_>,
) -> (Vec<Root>, Vec<(PathBuf, Failure)>) {
    let mut roots: Vec<Root> = Vec::new();
    let mut unreadable = Vec::new();
    let mut read_states = Vec::new();
    // Each round adds the directories whose local state the roots so far read.
    loop {
        let is_candidate = |directory: &PathBuf, has_backend: &mut bool| {
            *has_backend
                || local_state(directory, sources.workspace())
                    .is_some_and(|state| has_objects(&state) || read_states.contains(&state))
        };
        let candidates: Vec<PathBuf> = modules.extract_if(.., is_candidate).map(|(path, _)| path).collect();
        if candidates.is_empty() {
            break;
        }
        for directory in candidates {
            let relative = directory.strip_prefix(top).unwrap_or(&directory).display().to_string();
            let name = if relative.is_empty() { ".".to_owned() } else { relative };
            match Root::read(name, &directory, dialect, sources) {
                Ok(root) => roots.push(root),
                Err(failure) => unreadable.push((directory, failure)),
            }
        }
        let located = |root: &Root| {
            Vec::from_iter(root.reads.iter().filter_map(|read| root.locate(read.config.as_ref()?)))
        };
        read_states = roots.iter().flat_map(located).collect();
    }
    let mut called = BTreeSet::new();
    for root in &roots {
        called.extend(
            root.modules.iter().filter(|(key, _)| !key.is_empty()).map(|(_, own)| root.directory_of(own)),
        );
    }
    let has_state = |root: &Root| {
        root.backend.is_some()
            || root.state().is_some_and(|state| has_objects(&state) || read_states.contains(&state))
    };
    roots.retain(|root| has_state(root) && !called.contains(&root.directory));
    roots.sort_by(|left, right| left.directory.cmp(&right.directory));
    (roots, unreadable)
}
