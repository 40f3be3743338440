//! Chooses the files of a root module's package: its configuration, that of its local modules, and the files that they name.
//!
//! A root's directory also has states, variable files and plans, and may be a whole repository, so it is not copied whole.

use crate::archived::{Archives, written_path};
use crate::local::{NeededDirectories, needed_directories, real, relative};
use crate::{ModuleError, RootOptions};
use formwork_hcl::{
    Configuration, Dialect, File, NamedPath, Package, PrivateFile, ignored_by_git, is_leftover,
    is_state_or_plan, lexical,
};
use formwork_plugin_terraform::module::manifest::LEFT_OUT_FILE;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// The most bytes of files that are not configuration. A server takes little more.
const MAX_BYTES: u64 = 32 << 20;
/// The most such files and directories.
const MAX_ENTRIES: usize = 10_000;
/// The starts of the names of Formwork's and Terragrunt's own files, and of states.
const OWN_STARTS: [&str; 7] = [
    ".formwork",
    "formwork.json",
    "formwork.lock",
    "PklProject",
    "main.pkl",
    ".terragrunt",
    "terraform.tfstate",
];

/// The local files of a root.
pub(crate) struct RootFiles {
    pub(crate) package: Package,
    /// The root's directory in the package.
    pub(crate) directory: String,
    /// The paths that were too large for it, and the links that lead out of the repository.
    pub(crate) left_out: Vec<PathBuf>,
}

/// Reads the files of a root.
pub(crate) fn read(project: &Path, options: &RootOptions) -> Result<RootFiles, ModuleError> {
    let root = real(&options.directory)?;
    let project = real(project)?;
    let NeededDirectories { reached, mut passed } =
        needed_directories(&project, &root, &options.inputs, Dialect::OpenTofu)?;
    let mut modules = Vec::from_iter(reached);
    let is_only_tofus = |path: &PathBuf| !Dialect::Terraform.knows(name_of(path));
    if configuration_files(&modules).iter().any(is_only_tofus)
        && let Ok(other) = needed_directories(&project, &root, &options.inputs, Dialect::Terraform)
    {
        modules.extend(other.reached);
        passed.extend(other.passed);
    }
    let mut named = Vec::new();
    for (directory, configuration) in &modules {
        let paths = configuration.named_paths().into_iter();
        named.extend(paths.map(|path| (if path.is_in_module { directory } else { &root }, path)));
    }
    named.extend(options.inputs.values().flatten().flat_map(paths_in).map(|path| (&root, path)));

    let repository = repository_of(&root, &project, &modules);
    let files = configuration_files(&modules);
    for file in &files {
        let target = real(file)?;
        if !target.starts_with(&repository) && !Configuration::is_file(name_of(&target)) {
            let reason = "it links to a file outside the repository that is not configuration. Replace the link with a copy";
            return Err(ModuleError::unusable(&file.display().to_string(), reason));
        }
    }
    let mut chosen = Chosen {
        files,
        bytes: 0,
        repository,
        outside_links: BTreeSet::new(),
        ignored: root.ancestors().find(|above| above.join(".git").exists()).map_or_default(ignored_by_git),
        withheld: BTreeSet::new(),
        written_secrets: written_secrets(&root, &modules),
    };
    let mut left_out = BTreeSet::new();
    let spelled_out = named.iter().filter(|(_, path)| !path.is_partial);
    for path in spelled_out.flat_map(|(start, path)| matches(start, path)) {
        chosen.ignored.remove(&real(&path)?);
        chosen.ignored.remove(&path);
        chosen.written_secrets.remove(&path);
    }
    // Terragrunt's cache has a copy of all that its root may read.
    let cache = root.ancestors().take_while(|above| !is_leftover(name_of(above))).last().unwrap_or(&root);
    for (start, path) in named {
        let through: Vec<PathBuf> =
            Path::new(&path.start).ancestors().map(|part| lexical(&start.join(part))).collect();
        if !through.iter().all(|part| part.starts_with(cache)) {
            continue;
        }
        for found in matches(start, &path) {
            let mut below = found.strip_prefix(cache).unwrap_or(&found).iter();
            if below.any(|name| name.to_str().is_none_or(is_leftover)) || left_out.contains(&found) {
                continue;
            }
            if path.is_partial
                && chosen.withholds(&found, !path.start.ends_with('/') || !is_beside_configuration(&found))
            {
                continue;
            }
            if !chosen.add(&found, &options.excluded) {
                left_out.insert(found);
            } else if chosen.files.iter().any(|file| file.starts_with(&found)) {
                passed.extend(through.iter().cloned());
            }
        }
    }

    let is_above_all =
        |above: &&Path| chosen.files.iter().chain(&passed).all(|inner| inner.starts_with(above));
    let base = root.ancestors().find(is_above_all).unwrap_or(&root);
    let within = |inner: &Path| inner.strip_prefix(base).unwrap_or(inner).to_string_lossy().into_owned();
    let mut package = Package::default();
    for path in &chosen.files {
        let content = fs::read(path).map_err(ModuleError::io("read", path))?;
        if Configuration::is_file(name_of(path)) || !is_state_or_plan(&content) {
            let is_program = fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o100 != 0);
            package.files.insert(within(path), File { content, is_program });
        }
    }
    left_out.extend(chosen.outside_links);
    chosen.withheld.retain(|path| !chosen.files.iter().any(|file| file.starts_with(path)));
    let archives = if chosen.withheld.is_empty() {
        Archives::default()
    } else {
        Archives::from_modules(&root, &modules)
    };
    chosen.withheld.retain(|path| !archives.exclude(path));
    let names: Vec<String> = left_out.union(&chosen.withheld).map(|path| relative(&root, path)).collect();
    if !names.is_empty() {
        let list = File { content: names.join("\n").into_bytes(), is_program: false };
        package.files.insert(within(&root.join(LEFT_OUT_FILE)), list);
    }
    Ok(RootFiles { package, directory: within(&root), left_out: Vec::from_iter(left_out) })
}

/// The existing files that the modules' `local_sensitive_file` resources name in full.
fn written_secrets(root: &Path, modules: &[(PathBuf, Configuration)]) -> BTreeSet<PathBuf> {
    let mut written = BTreeSet::new();
    for (module, configuration) in modules {
        for declared in &configuration.blocks {
            if (declared.kind(), declared.label(0)) == ("resource", Some("local_sensitive_file"))
                && let Some(path) = declared.attribute("filename").and_then(written_path)
                && !path.is_partial
            {
                written.extend(matches(if path.is_in_module { module } else { root }, &path));
            }
        }
    }
    written
}

/// The git repository of a root. Without one, it is the nearest directory that has the project and all local modules.
fn repository_of(root: &Path, project: &Path, modules: &[(PathBuf, Configuration)]) -> PathBuf {
    let has_all = |above: &&Path| {
        project.starts_with(above) && modules.iter().all(|(directory, _)| directory.starts_with(above))
    };
    let outermost = root.ancestors().filter(|above| above.join(".git").exists()).last();
    outermost.or_else(|| root.ancestors().find(has_all)).unwrap_or(root).to_owned()
}

/// The files that a package has so far.
struct Chosen {
    files: BTreeSet<PathBuf>,
    bytes: u64,
    /// The repository of the root. An edit must not make a plan send the other files of this machine.
    repository: PathBuf,
    /// The paths in it that were skipped because they lead out of it.
    outside_links: BTreeSet<PathBuf>,
    /// The paths that git ignores, and whose names the code does not spell out.
    ignored: BTreeSet<PathBuf>,
    /// The paths that were skipped for that reason, or as private.
    withheld: BTreeSet<PathBuf>,
    /// The secret files that the root writes and does not read by name. A fresh clone lacks them too.
    written_secrets: BTreeSet<PathBuf>,
}

impl Chosen {
    /// Whether a path is private, and so is taken only if the code spells out its name. It is noted if the code may miss it.
    /// `is_data` says that it was found by the start of its name, or in a directory without configuration.
    fn withholds(&mut self, path: &Path, is_data: bool) -> bool {
        if is_never_packaged(name_of(path)) {
            return true;
        }
        // A key that git does not ignore stays: a root can read it in ways that no check of its copy would notice.
        if PrivateFile::named(name_of(path)) != Some(PrivateFile::OfTool) {
            return false;
        }
        let is_plan = path.extension().is_some_and(|extension| extension == "plan");
        if is_data || is_plan && !is_beside_configuration(path) {
            self.withheld.insert(path.to_owned());
        }
        true
    }

    /// Adds a file, or all below a directory. Returns false, and adds none, if they are too many or too large.
    fn add(&mut self, top: &Path, excluded: &[PathBuf]) -> bool {
        let mut added = Vec::new();
        let mut bytes = self.bytes;
        let mut count = self.files.len();
        let is_data =
            !self.files.iter().any(|file| file.starts_with(top) && Configuration::is_file(name_of(file)));
        let mut open = vec![top.to_owned()];
        while let Some(path) = open.pop() {
            let (Ok(found), Ok(target)) = (fs::metadata(&path), path.canonicalize()) else { continue };
            let is_foreign = target.iter().any(|name| name == ".git")
                || excluded.iter().any(|other| target.starts_with(other));
            if is_foreign
                || is_never_packaged(name_of(&path))
                || is_never_packaged(name_of(&target))
                || self.files.contains(&path)
                || self.written_secrets.contains(&path)
            {
                continue;
            }
            if !target.starts_with(&self.repository) {
                if path.starts_with(&self.repository) {
                    self.outside_links.insert(path);
                }
                continue;
            }
            if self.ignored.contains(&path) || self.ignored.contains(&target) {
                self.withheld.insert(path);
                continue;
            }
            count += 1;
            if found.is_file() {
                bytes = bytes.saturating_add(found.len());
                added.push(path);
            } else if !(path.is_symlink() && path.starts_with(&target)) {
                for entry in entries(&path) {
                    if !self.withholds(&entry, is_data) {
                        open.push(entry);
                    }
                }
            }
            if bytes > MAX_BYTES || count > MAX_ENTRIES {
                return false;
            }
        }
        self.files.extend(added);
        self.bytes = bytes;
        true
    }
}

fn is_beside_configuration(path: &Path) -> bool {
    entries(&path.with_file_name("")).any(|other| Configuration::is_file(name_of(&other)))
}

fn configuration_files(modules: &[(PathBuf, Configuration)]) -> BTreeSet<PathBuf> {
    let all = modules.iter().flat_map(|(directory, _)| entries(directory));
    all.filter(|path| Configuration::is_file(name_of(path)) && path.is_file()).collect()
}

/// The existing files and directories that a path from `start` may name.
fn matches(start: &Path, path: &NamedPath) -> Vec<PathBuf> {
    if let Some((directory, prefix)) = path.start.rsplit_once('/').filter(|_| path.is_partial) {
        let all = entries(&lexical(&start.join(directory)));
        return all.filter(|entry| name_of(entry).starts_with(prefix)).collect();
    }
    let whole = lexical(&start.join(&path.start));
    if whole.exists() { vec![whole] } else { Vec::new() }
}

/// The strings in a variable's value that may be paths.
fn paths_in(value: &Value) -> Vec<NamedPath> {
    match value {
        Value::String(text) => Vec::from_iter(NamedPath::parse(text)),
        Value::Array(items) => items.iter().flat_map(paths_in).collect(),
        Value::Object(members) => members.values().flat_map(paths_in).collect(),
        _ => Vec::new(),
    }
}

/// The entries of a directory, in the order of their names.
fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let all = fs::read_dir(directory).into_iter().flatten().flatten();
    all.map(|entry| entry.path()).collect::<BTreeSet<_>>().into_iter()
}

/// The last part of a path; empty if it is not text.
pub(crate) fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// Whether no package has a file of this name.
fn is_never_packaged(name: &str) -> bool {
    name.is_empty()
        || name.contains(char::is_control)
        || is_leftover(name)
        || OWN_STARTS.iter().any(|start| name.starts_with(start))
        || PrivateFile::named(name) == Some(PrivateFile::Values)
}
