//! Reads a module from this machine's files, with the directories that it calls.

use crate::ModuleError;
use crate::source::is_relative;
use formwork_hcl::{Configuration, Dialect, Inputs, LeftOut, Links, Package, leave_out_private, lexical};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

/// The most calls with relative paths, at any depth.
const MAX_CALLS: usize = 5_000;

/// The files that a local module was copied from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalFiles {
    /// Their directories, relative to the project.
    pub directories: Vec<String>,
    /// Their [checksum](Package::checksum_of).
    pub checksum: String,
    /// The links to files that are not the project's.
    pub outside_links: Vec<Link>,
    /// The private paths that were not copied, relative to the project.
    pub left_out: Vec<String>,
}

/// The source of a local directory, as seen from the project.
///
/// # Errors
/// One of the directories does not exist.
pub fn relative_source(project: &Path, directory: &Path) -> Result<String, ModuleError> {
    Ok(relative(&real(project)?, &real(directory)?))
}

/// The package of a local module, the module's directory in it, and where its files are from.
pub(crate) fn read(
    project: &Path,
    path: &str,
    subdirectory: &str,
) -> Result<(Package, String, LocalFiles), ModuleError> {
    let project = real(project)?;
    let top = real(&project.join(path))?;
    let start = lexical(&top.join(subdirectory));
    let NeededDirectories { reached, mut passed } =
        needed_directories(&project, &start, &Inputs::new(), Dialect::OpenTofu)?;
    let mut reached: BTreeSet<PathBuf> = reached.into_keys().collect();
    // A module that Terraform cannot read can still be run by OpenTofu.
    if let Ok(other) = needed_directories(&project, &start, &Inputs::new(), Dialect::Terraform) {
        reached.extend(other.reached.into_keys());
        passed.extend(other.passed);
    }
    reached.insert(top.clone());
    // A directory is read with all that is below it, so only the outermost ones are needed.
    let is_outermost =
        |directory: &&PathBuf| !directory.ancestors().skip(1).any(|above| reached.contains(above));
    let directories: Vec<PathBuf> = reached.iter().filter(is_outermost).cloned().collect();
    if directories.iter().any(|directory| project.starts_with(directory)) {
        return Err(ModuleError::unusable(path, "the project is inside it; give it a directory of its own"));
    }
    // A call such as `../../modules/other` needs the directory through which it passes, but none of its files.
    let is_above_all = |above: &&Path| reached.iter().chain(&passed).all(|inner| inner.starts_with(above));
    let base = top.ancestors().find(is_above_all).unwrap_or(&top);
    let mut parts = Vec::new();
    let mut links = Vec::new();
    let mut named_directories = Vec::new();
    for directory in &directories {
        // The directory itself may be behind a link.
        let named = if *directory == top { lexical(&project.join(path)) } else { directory.clone() };
        let shown = relative(&project, &named);
        links.push(Link { name: shown.clone(), target: real(directory)? });
        named_directories.push(named);
        let note = |name: &str, target: &Path| {
            links.push(Link { name: format!("{shown}/{name}"), target: target.to_owned() });
        };
        parts.push(
            Package::read_noting_links(directory, Links::Anywhere, note)
                .map_err(ModuleError::invalid(path))?,
        );
    }
    let left_out = leave_out_private(&directories, &mut parts);
    check_unread(&project, &left_out)?;
    let left_out: Vec<String> =
        left_out.iter().map(|file| relative(&project, &file.directory.join(&file.name))).collect();
    // A part of a directory may have been included, so only the links to files are known to be gone.
    links.retain(|link| link.target.is_dir() || !left_out.contains(&link.name));
    let files = LocalFiles {
        directories: directories.iter().map(|directory| relative(&project, directory)).collect(),
        checksum: Package::checksum_of(&parts),
        outside_links: leading_outside(links, &project, &named_directories),
        left_out,
    };
    let within = |inner: &Path| inner.strip_prefix(base).unwrap_or(inner).to_string_lossy().into_owned();
    let mut package = Package::default();
    for (directory, part) in directories.iter().zip(parts) {
        if directory.as_path() == base {
            package = part;
        } else {
            package.add(&within(directory), part);
        }
    }
    Ok((package, within(&start), files))
}

/// Fails if a module may read a file that was left out. It could take the file for deleted, and delete an object.
fn check_unread(project: &Path, left_out: &BTreeSet<LeftOut>) -> Result<(), ModuleError> {
    let Some(first) = left_out.iter().find(|file| file.may_be_read) else { return Ok(()) };
    let needed = left_out.iter().filter(|file| file.may_be_read && file.directory == first.directory);
    Err(ModuleError::PrivateFiles {
        directory: relative(project, &first.directory),
        names: needed.map(|file| file.name.clone()).collect(),
    })
}

/// The directories that a module needs.
pub(crate) struct NeededDirectories {
    /// Its own, and those that it calls by relative paths at any depth.
    pub(crate) reached: BTreeMap<PathBuf, Configuration>,
    /// Those that these paths lead through.
    pub(crate) passed: BTreeSet<PathBuf>,
}

/// Follows the calls with relative sources from a module's directory.
pub(crate) fn needed_directories(
    project: &Path,
    start: &Path,
    inputs: &Inputs,
    dialect: Dialect,
) -> Result<NeededDirectories, ModuleError> {
    let mut passed = BTreeSet::new();
    let mut configurations = BTreeMap::new();
    // The inputs can decide which modules are called.
    let mut seen = BTreeSet::new();
    let mut open = vec![(start.to_owned(), inputs.clone())];
    while let Some((directory, inputs)) = open.pop() {
        // A directory that is missing is reported with the call that names it.
        if !directory.is_dir() || !seen.insert((directory.clone(), serde_json::json!(inputs).to_string())) {
            continue;
        }
        if seen.len() > MAX_CALLS {
            let reason = "it calls itself, or too many other modules";
            return Err(ModuleError::unusable(&relative(project, start), reason));
        }
        let shown = relative(project, &directory);
        if !configurations.contains_key(&directory) {
            let read = Configuration::read_as(&directory, dialect).map_err(ModuleError::invalid(&shown))?;
            configurations.insert(directory.clone(), read);
        }
        for call in configurations[&directory].calls_given(&inputs).map_err(ModuleError::invalid(&shown))? {
            if is_relative(&call.source) {
                passed.extend(Path::new(&call.source).ancestors().map(|part| lexical(&directory.join(part))));
                open.push((lexical(&directory.join(&call.source)), call.inputs));
            }
        }
    }
    Ok(NeededDirectories { reached: configurations, passed })
}

/// The canonical form of a path, with links resolved.
pub(crate) fn real(path: &Path) -> Result<PathBuf, ModuleError> {
    path.canonicalize().map_err(ModuleError::io("read", path))
}

/// The path from one absolute directory to another, beginning with a dot.
pub(crate) fn relative(from: &Path, to: &Path) -> String {
    let shared = from.components().zip(to.components()).take_while(|(left, right)| left == right).count();
    let up = from.components().count() - shared;
    let mut parts = if up == 0 { vec![".".to_owned()] } else { vec!["..".to_owned(); up] };
    parts.extend(to.iter().skip(shared).map(|part| part.to_string_lossy().into_owned()));
    parts.join("/")
}

/// A link in a local module, or on the way to one of its directories.
///
/// A plan sends a module to its server, so a pull request could otherwise make it send any file of a CI runner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// Its path, relative to the project.
    pub(crate) name: String,
    /// The real path that it leads to.
    pub(crate) target: PathBuf,
}

impl fmt::Display for Link {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "`{}` links to `{}`", self.name, self.target.display())
    }
}

/// The links that lead neither into the project's repository nor into the module's `directories`. The contents of `.git`
/// and state files count as outside, since they may have credentials.
fn leading_outside(mut links: Vec<Link>, project: &Path, directories: &[PathBuf]) -> Vec<Link> {
    let repository = project.ancestors().find(|above| above.join(".git").exists()).unwrap_or(project);
    links.retain(|link| {
        let roots = directories.iter().map(PathBuf::as_path).chain([repository]);
        roots.filter_map(|root| link.target.strip_prefix(root).ok()).all(Package::leaves_out)
    });
    links.sort_by(|left, right| left.name.cmp(&right.name));
    links
}
