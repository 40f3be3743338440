//! Takes the private files out of a local module's packages, and finds those that its code may need.

use crate::{Configuration, Dialect, Package, PrivateFile, ignored_by_git, lexical};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The file that settles the private paths below its directory, one on each line. `PATH` includes one, and `!PATH` says that the
/// module does not read it.
pub const INCLUDE_FILE: &str = ".formwork-include";

/// The directories that git often ignores, and that no module needs.
const CACHES: [&str; 5] = [".idea", ".mypy_cache", ".pytest_cache", ".vscode", "__pycache__"];

/// A private file or directory that a package lacks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeftOut {
    /// The package's directory.
    pub directory: PathBuf,
    /// Its path in that directory.
    pub name: String,
    /// Whether the module may read it, and so cannot be used without it.
    pub may_be_read: bool,
}

/// Removes the [private files](PrivateFile) from the packages of one module, and those that git ignores unless the code spells out
/// their paths. Each package was read from the absolute directory at its position.
pub fn leave_out_private(directories: &[PathBuf], packages: &mut [Package]) -> BTreeSet<LeftOut> {
    let mut found = Vec::new();
    for (index, (directory, package)) in directories.iter().zip(&*packages).enumerate() {
        let real = directory.canonicalize().unwrap_or_else(|_| directory.clone());
        let ignored = ignored_by_git(&real);
        for name in package.files.keys().filter(|name| !is_code(name)) {
            let above = || Path::new(name).ancestors().filter(|path| !path.as_os_str().is_empty());
            let private = above().find(|path| PrivateFile::at(&directory.join(path)).is_some());
            let ignored = above().find(|path| ignored.contains(&real.join(path)));
            if let Some(top) = private.or(ignored) {
                let top = top.to_string_lossy().into_owned();
                found.push(Candidate {
                    package: index,
                    name: name.clone(),
                    top,
                    is_private: private.is_some(),
                });
            }
        }
    }
    let mut left_out = BTreeSet::new();
    if found.is_empty() {
        return left_out;
    }
    let statements = Statements::from_packages(directories, packages);
    for Candidate { package, name, top, is_private } in found {
        let directory = directories[package].clone();
        let path = directory.join(&name);
        let is_among = |paths: &[PathBuf]| paths.iter().any(|listed| path.starts_with(listed));
        let spells_out = |named: &PathBuf| path.starts_with(named) && named.starts_with(directory.join(&top));
        let is_wanted =
            is_among(&statements.included) || !is_private && statements.named.iter().any(spells_out);
        let is_unread = is_among(&statements.unread);
        if is_wanted && !is_unread {
            continue;
        }
        let has_start = statements.starts.iter().any(|start| path.to_string_lossy().starts_with(start));
        let is_cache = name.split('/').any(|part| CACHES.contains(&part));
        let may_be_read =
            !is_unread && !is_cache && (has_start || statements.may_read_all || is_among(&statements.named));
        tracing::debug!(target: "formwork::inference", ?path, is_private, may_be_read, "a module leaves out a file");
        packages[package].files.remove(&name);
        left_out.insert(LeftOut { directory, name: top, may_be_read });
    }
    left_out
}

/// A file that is private, or else ignored by git.
struct Candidate {
    package: usize,
    name: String,
    /// Its name, or that of the directory which makes it so.
    top: String,
    is_private: bool,
}

/// The absolute paths that a module's code and its [`INCLUDE_FILE`]s have.
#[derive(Default)]
struct Statements {
    included: Vec<PathBuf>,
    unread: Vec<PathBuf>,
    /// The files and directories that the code may read.
    named: Vec<PathBuf>,
    /// The starts of the paths that it computes.
    starts: Vec<String>,
    /// Whether it may compute a path that leads upwards from one of those.
    may_read_all: bool,
}

impl Statements {
    fn from_packages(directories: &[PathBuf], packages: &[Package]) -> Self {
        let mut statements = Self::default();
        let mut modules = BTreeMap::<PathBuf, bool>::new();
        for (directory, package) in directories.iter().zip(packages) {
            for (name, file) in package.files.iter().filter(|(name, _)| is_code(name)) {
                let parent = directory.join(name).with_file_name("");
                if name.ends_with(INCLUDE_FILE) {
                    statements.add_list(&parent, &String::from_utf8_lossy(&file.content));
                } else {
                    *modules.entry(parent).or_default() |= may_climb(&String::from_utf8_lossy(&file.content));
                }
            }
        }
        for (module, climbs) in modules {
            // Code that cannot be parsed does not run either.
            let configurations = [Dialect::OpenTofu, Dialect::Terraform]
                .map(|dialect| Configuration::read_as(&module, dialect));
            for configuration in configurations.into_iter().flatten() {
                statements.add_code(&module, &configuration, climbs);
            }
        }
        statements
    }

    fn add_list(&mut self, directory: &Path, text: &str) {
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            match line.strip_prefix('!') {
                Some(path) => self.unread.push(lexical(&directory.join(path))),
                None => self.included.push(lexical(&directory.join(line))),
            }
        }
    }

    fn add_code(&mut self, module: &Path, configuration: &Configuration, climbs: bool) {
        // Any other path starts at the call's working directory, which is not in the package.
        for path in configuration.named_paths().into_iter().filter(|path| path.is_in_module) {
            self.may_read_all |= climbs && (path.is_partial || module.join(&path.start).is_dir());
            match path.start.rsplit_once('/').filter(|_| path.is_partial) {
                Some((inner, start)) => {
                    self.starts.push(format!("{}/{start}", lexical(&module.join(inner)).display()));
                }
                None => self.named.push(lexical(&module.join(&path.start))),
            }
        }
    }
}

/// Whether a file is part of the module even if git ignores it, as generated code is.
fn is_code(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    name == INCLUDE_FILE || Configuration::is_file(name)
}

/// Whether code may go up from a directory, other than in a call's `source` or right after `path.module`.
fn may_climb(code: &str) -> bool {
    let is_call = |line: &str| line.replace(' ', "").starts_with("source=\"../");
    code.lines().filter(|line| !is_call(line)).any(|line| {
        let rest = line.replace("${path.module}/..", "");
        ["\"..", "/..", "dirname("].iter().any(|sign| rest.contains(sign))
    })
}
