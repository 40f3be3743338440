//! The projects of a checkout and their roots. They tell whose file a local state is, and name the stacks of roots whose
//! states have no record.

use super::address::{own_state, repository_of};
use crate::project_file::{self, ProjectFile};
use formwork_core_model::Json;
use formwork_forma::RootCandidate;
use formwork_hcl::{Configuration, Inputs};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// The most directories that are searched for projects, nearest to the top first.
const MAX_DIRECTORIES: usize = 20_000;
/// The file in which a project lists its roots.
const LOCK: &str = "formwork.lock";
/// The forma that an import writes, and the properties of `terraform.RootSettings`.
const MAIN: &str = "main.pkl";
const STACK: &str = "rootStack";
const WORKSPACE: &str = "rootWorkspace";
const DEFAULT_WORKSPACE: &str = "default";

/// The checkouts that one command has searched, by their top directories.
#[derive(Clone, Default)]
pub(crate) struct Checkouts(Arc<Mutex<BTreeMap<PathBuf, Arc<Checkout>>>>);

impl Checkouts {
    /// The git repository of a root; without one, the directories up to two levels around it.
    pub(crate) fn around(&self, root: &Path) -> Arc<Checkout> {
        let (top, depth) = match repository_of(root) {
            Some(top) => (top, usize::MAX),
            None => (root.ancestors().nth(2).unwrap_or(root), 2),
        };
        let mut known = self.0.lock();
        let new = || {
            Arc::new(Checkout {
                top: top.to_owned(),
                root: root.to_owned(),
                depth,
                projects: OnceLock::new(),
            })
        };
        Arc::clone(known.entry(top.to_owned()).or_insert_with(new))
    }
}

pub(crate) struct Checkout {
    top: PathBuf,
    /// The root that it was found from.
    root: PathBuf,
    depth: usize,
    projects: OnceLock<Vec<Project>>,
}

/// A project with roots.
struct Project {
    directory: PathBuf,
    id: String,
    /// The source of each root, with its code once that is needed.
    roots: Vec<(String, OnceLock<Option<Configuration>>)>,
}

impl Checkout {
    fn projects(&self) -> &[Project] {
        self.projects.get_or_init(|| {
            let mut found = Vec::new();
            let mut open = VecDeque::from([(self.top.clone(), 0)]);
            for _ in 0..MAX_DIRECTORIES {
                let Some((directory, depth)) = open.pop_front() else { break };
                for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
                    let name = entry.file_name().to_string_lossy().into_owned();
                    let is_searched = depth < self.depth && !name.starts_with('.') && name != "node_modules";
                    if name == LOCK {
                        found.extend(Project::read(&directory));
                    } else if depth < self.depth && self.root.starts_with(entry.path()) {
                        // The root's own parents count even if they are hidden.
                        open.push_front((entry.path(), depth + 1));
                    } else if is_searched && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                        open.push_back((entry.path(), depth + 1));
                    }
                }
            }
            found
        })
    }

    pub(crate) fn project_ids(&self) -> Vec<String> {
        self.projects().iter().map(|project| project.id.clone()).collect()
    }

    /// The directory of a root whose code leads to a state, and the stacks that its project names for that.
    pub(crate) fn roots_with_state(
        &self,
        address: &str,
        workspace: &str,
    ) -> (Option<String>, Vec<RootCandidate>) {
        let mut shown = None;
        let mut candidates = Vec::new();
        for project in self.projects() {
            let mut stacks = project.stacks();
            if stacks.is_empty() {
                let workspace = if workspace.is_empty() { DEFAULT_WORKSPACE } else { workspace };
                stacks.push((None, workspace.to_owned()));
            }
            for (source, code) in &project.roots {
                let Ok(directory) = project.directory.join(source).canonicalize() else { continue };
                let Some(code) = code.get_or_init(|| Configuration::read(&directory).ok()) else { continue };
                // A variable may have another value in each environment.
                let variables = code.of_kind("variable").filter_map(|block| block.label(0));
                let inputs: Inputs = variables.map(|name| (name.to_owned(), None)).collect();
                for (stack, workspace) in &stacks {
                    if own_state(code, &inputs, &directory, workspace).address.as_deref() != Some(address) {
                        continue;
                    }
                    shown =
                        Some(directory.strip_prefix(&self.top).unwrap_or(&directory).display().to_string());
                    candidates.extend(stack.iter().map(|stack| RootCandidate {
                        stack: stack.clone(),
                        project: project.id.clone(),
                        source: source.clone(),
                        workspace: workspace.clone(),
                    }));
                }
            }
        }
        (shown, candidates)
    }
}

impl Project {
    fn read(directory: &Path) -> Option<Self> {
        let lock: Json = serde_json::from_slice(&fs::read(directory.join(LOCK)).ok()?).ok()?;
        let sources = lock["roots"].as_array()?.iter().filter_map(Json::as_str);
        let roots = sources.map(|source| (source.to_owned(), OnceLock::new())).collect();
        let text = fs::read_to_string(directory.join(project_file::FILE)).unwrap_or_default();
        let id = ProjectFile::parse(&text).map_or_default(|file| file.id);
        Some(Self { directory: directory.to_owned(), id, roots })
    }

    /// The stacks that its imports have written down, each with its workspace. They are only hints, which the state confirms.
    fn stacks(&self) -> Vec<(Option<String>, String)> {
        let mut stacks = Vec::new();
        for entry in fs::read_dir(self.directory.join("environments")).into_iter().flatten().flatten() {
            let text = fs::read_to_string(entry.path()).unwrap_or_default();
            let values: Json = serde_json::from_str(&text).unwrap_or_default();
            let workspace = values[WORKSPACE].as_str().unwrap_or(DEFAULT_WORKSPACE);
            stacks.extend(values[STACK].as_str().map(|stack| (Some(stack.to_owned()), workspace.to_owned())));
        }
        let code = fs::read_to_string(self.directory.join(MAIN)).unwrap_or_default();
        if let Some((_, rest)) = code.split_once(&format!("{STACK} ="))
            && let Some(Ok(stack)) = serde_json::Deserializer::from_str(rest).into_iter::<String>().next()
        {
            stacks.push((Some(stack), DEFAULT_WORKSPACE.to_owned()));
        }
        stacks
    }
}
