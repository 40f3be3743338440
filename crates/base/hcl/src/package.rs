//! The files of a module package, and their checksum.

use crate::{Configuration, Dialect, HclError};
use formwork_model::sha256_hex;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The most files and directories of a package.
const MAX_ENTRIES: usize = 20_000;
/// The most bytes of a package.
const MAX_BYTES: u64 = 256 << 20;
const TOO_LARGE: &str = "it has more than 20,000 files or 256 MiB";
/// The most bytes of a path on Linux.
const LONGEST_PATH: usize = 4096;
/// The names that tools leave in a module's directory.
const LEFTOVERS: [&str; 8] = [
    ".git",
    ".terraform",
    ".terraform.lock.hcl",
    ".terraform.tfstate.lock.info",
    ".terragrunt-cache",
    ".DS_Store",
    ".formwork",
    ".formwork-modules",
];
/// The endings of such names.
const LEFTOVER_ENDINGS: [&str; 3] = [".tfstate", ".swp", "~"];

/// The files below a directory, without those that git, Terraform and editors leave there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Package {
    /// The files, by their relative paths.
    pub files: BTreeMap<String, File>,
}

/// A file of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Its bytes.
    pub content: Vec<u8>,
    /// Whether its owner may run it.
    pub is_program: bool,
}

/// Where the symbolic links of a package may lead. A link is read as a copy of its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Links {
    /// Only to the package's own files.
    Inside,
    /// Anywhere.
    Anywhere,
}

impl Package {
    /// Reads a directory. Links that dangle or form a loop are skipped.
    ///
    /// # Errors
    /// A file cannot be read, a link leads too far, or the package is too large.
    pub fn read(directory: &Path, links: Links) -> Result<Self, HclError> {
        Self::read_noting_links(directory, links, |_, _| {})
    }

    /// Like [`read`](Self::read), and passes the name and the real target of each link that it follows to `note`.
    ///
    /// # Errors
    /// Those of [`read`](Self::read).
    pub fn read_noting_links(
        directory: &Path,
        links: Links,
        mut note: impl FnMut(&str, &Path),
    ) -> Result<Self, HclError> {
        let top = directory.canonicalize().map_err(|error| failed(directory, &error))?;
        let mut this = Self::default();
        let mut entries = 0;
        let mut bytes = 0_u64;
        // Each directory has its name in the package, and the real paths of itself and the directories above it.
        let mut open: Vec<(String, Vec<PathBuf>)> = vec![(String::new(), vec![top.clone()])];
        while let Some((prefix, chain)) = open.pop() {
            let listed = chain.last().unwrap_or(&top);
            for entry in fs::read_dir(listed).map_err(|error| failed(listed, &error))? {
                let entry = entry.map_err(|error| failed(listed, &error))?;
                let name =
                    entry.file_name().into_string().ok().filter(|name| !name.contains(char::is_control));
                let name = name.ok_or_else(|| failed(&entry.path(), "its name is not plain text"))?;
                if is_leftover(&name) {
                    continue;
                }
                let name = format!("{prefix}{name}");
                let is_link = entry.file_type().is_ok_and(|kind| kind.is_symlink());
                let Ok(path) = (if is_link { entry.path().canonicalize() } else { Ok(entry.path()) }) else {
                    continue;
                };
                if links == Links::Inside && !path.starts_with(&top) {
                    return Err(failed(Path::new(&name), "it is a link that leads out of the package"));
                }
                let found = fs::metadata(&path).map_err(|error| failed(&path, &error))?;
                // A link back to an enclosing directory would loop.
                let is_entered = found.is_dir() && !chain.iter().any(|above| above.starts_with(&path));
                if is_link && (is_entered || found.is_file()) {
                    note(&name, &path);
                }
                entries += 1;
                bytes = bytes.saturating_add(if found.is_file() { found.len() } else { 0 });
                if entries > MAX_ENTRIES || bytes > MAX_BYTES {
                    return Err(failed(directory, TOO_LARGE));
                } else if found.is_file() {
                    let content = fs::read(&path).map_err(|error| failed(&path, &error))?;
                    this.files
                        .insert(name, File { content, is_program: found.permissions().mode() & 0o100 != 0 });
                } else if is_entered {
                    open.push((name + "/", chain.iter().cloned().chain([path]).collect()));
                }
            }
        }
        Ok(this)
    }

    /// Whether a package leaves out the file at a relative path, as it does those in `.git`.
    pub fn leaves_out(path: &Path) -> bool {
        path.iter().any(|name| is_leftover(&name.to_string_lossy()))
    }

    /// Checks that a package from elsewhere could have been [read](Self::read) from a directory.
    ///
    /// # Errors
    /// The reason why not, as a clause.
    pub fn check(&self) -> Result<(), &'static str> {
        let is_name = |name: &str| {
            !matches!(name, "" | "." | "..") && !name.contains(char::is_control) && !is_leftover(name)
        };
        let mut directories = BTreeSet::new();
        let mut bytes = 0;
        for (path, file) in &self.files {
            if path.len() > LONGEST_PATH || !path.split('/').all(is_name) {
                return Err("a file's path is not a plain relative one");
            }
            directories.extend(path.match_indices('/').map(|(end, _)| &path[..end]));
            bytes += file.content.len() as u64;
            if self.files.len() + directories.len() > MAX_ENTRIES || bytes > MAX_BYTES {
                return Err(TOO_LARGE);
            }
        }
        if directories.iter().any(|directory| self.files.contains_key(*directory)) {
            return Err("a path is both a file and a directory");
        }
        Ok(())
    }

    /// Writes the files below a new directory.
    ///
    /// # Errors
    /// A file exists already, or cannot be written.
    pub fn write(&self, directory: &Path) -> io::Result<()> {
        for (name, file) in &self.files {
            let path = directory.join(name);
            fs::create_dir_all(path.parent().unwrap_or(directory))?;
            let mode = if file.is_program { 0o755 } else { 0o644 };
            let mut written = fs::File::options().write(true).create_new(true).mode(mode).open(path)?;
            io::Write::write_all(&mut written, &file.content)?;
        }
        Ok(())
    }

    /// The package below one of its directories.
    #[must_use]
    pub fn below(&self, directory: &str) -> Self {
        let prefix = format!("{directory}/");
        let files = self.files.range(prefix.clone()..);
        Self {
            files: files
                .map_while(|(path, file)| Some((path.strip_prefix(&prefix)?.to_owned(), file.clone())))
                .collect(),
        }
    }

    /// The SHA-256 of the files' paths, contents and kinds, in hex. Lock files depend on it, so it must never change.
    pub fn checksum(&self) -> String {
        let mut listing = String::new();
        for (path, file) in &self.files {
            let kind = if file.is_program { 'x' } else { '-' };
            let _ = writeln!(listing, "{} {kind} {path}", sha256_hex(&file.content));
        }
        sha256_hex(listing.as_bytes())
    }

    /// The [checksum](Self::checksum) of several packages together.
    pub fn checksum_of(packages: &[Self]) -> String {
        sha256_hex(packages.iter().map(Self::checksum).collect::<String>().as_bytes())
    }

    /// Adds the files of another package, below a directory.
    pub fn add(&mut self, directory: &str, other: Self) {
        self.files.extend(other.files.into_iter().map(|(path, file)| (format!("{directory}/{path}"), file)));
    }

    /// The configuration in one of its directories; `None` if that has no configuration file.
    ///
    /// # Errors
    /// A file is not well formed.
    pub fn configuration(
        &self,
        directory: &str,
        dialect: Dialect,
    ) -> Result<Option<Configuration>, HclError> {
        let prefix = format!("{directory}/");
        let below = self.files.range(prefix.clone()..);
        let texts: BTreeMap<String, String> = below
            .map_while(|(path, file)| Some((path.strip_prefix(&prefix)?, file)))
            .filter(|(name, _)| !name.contains('/') && dialect.knows(name))
            .map(|(name, file)| (name.to_owned(), String::from_utf8_lossy(&file.content).into_owned()))
            .collect();
        (!texts.is_empty()).then(|| Configuration::parse(&texts)).transpose()
    }
}

/// Whether a tool left a file of this name. A state file may hold secrets, and so may its backups, which can have a number.
pub fn is_leftover(name: &str) -> bool {
    LEFTOVERS.contains(&name)
        || LEFTOVER_ENDINGS.iter().any(|ending| name.ends_with(ending))
        || name.strip_suffix("backup").is_some_and(|start| start.contains(".tfstate."))
}

/// An error about a path.
fn failed(path: &Path, reason: &(impl ToString + ?Sized)) -> HclError {
    HclError { file: path.display().to_string(), line: None, reason: reason.to_string() }
}
