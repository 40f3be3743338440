//! Compares a root's package with a checkout.
//!
//! A package may have a root's whole directory, with logs and generated files. Those differ between checkouts of one commit.

use crate::Bundle;
use crate::archived::written_path;
use crate::local::relative;
use crate::root_files::name_of;
use formwork_hcl::{Configuration, File, lexical, tracked_by_git};
use formwork_plugin_terraform::module::manifest::LEFT_OUT_FILE;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The start of the paths of a root's own files in its bundle.
const OWN: &str = "main/";
/// The endings of files that count as code even if git does not track them.
const SCRIPTS: [&str; 8] = ["bash", "js", "pl", "ps1", "py", "rb", "sh", "sql"];
/// The words with which code finds files without naming them.
const LISTING: [&str; 3] = ["fileexists", "fileset", "source_dir"];

impl Bundle {
    /// A file in which the code of the root in a directory differs from this one, by its path from there. Code is the
    /// configuration, the scripts and the files that git tracks, unless the root itself writes them.
    pub fn difference_from(&self, root: &Path) -> Option<String> {
        let root = root.canonicalize().ok()?;
        let top = self.top_of(&root);
        let tracked = tracked_by_git(top);
        let outputs = self.outputs_in(&root);
        let is_code = |path: &Path, file: &File| {
            let name = name_of(path);
            // Without git, a file counts if the code names it.
            let is_source = if tracked.is_empty() {
                path.exists() && self.lines_with(name).next().is_some()
            } else {
                tracked.contains(path)
            };
            Configuration::is_file(name)
                || (is_script(path, file) || is_source) && !outputs.iter().any(|output| output.is(path))
        };
        let edited = self.own_files(top).find(|(path, file)| {
            !fs::read(path).is_ok_and(|there| there == file.content) && is_code(path, file)
        });
        let path = edited.map(|(path, _)| path).or_else(|| self.added_configuration(top))?;
        Some(relative(&root, &path).trim_start_matches("./").to_owned())
    }

    /// Drops the files that git does not track and that another clone has no reason to have, such as logs. Configuration,
    /// scripts and the files that the code names and does not write stay. So does all if the code lists files.
    pub fn drop_untracked(&mut self, root: &Path) {
        let top = self.top_of(root);
        let tracked = tracked_by_git(top);
        if tracked.is_empty() || LISTING.iter().any(|word| self.lines_with(word).next().is_some()) {
            return;
        }
        let outputs = self.outputs_in(root);
        let is_needed = |path: &Path, file: &File| {
            let name = name_of(path);
            let is_read = || is_script(path, file) || self.lines_with(name).next().is_some();
            tracked.contains(path)
                || Configuration::is_file(name)
                || is_read() && !outputs.iter().any(|output| output.is(path))
        };
        let dropped: BTreeSet<PathBuf> =
            self.own_files(top).filter(|(path, file)| !is_needed(path, file)).map(|(path, _)| path).collect();
        self.files
            .files
            .retain(|path, _| path.strip_prefix(OWN).is_none_or(|own| !dropped.contains(&top.join(own))));
    }

    /// This package of the root in a directory, if it has a checksum with or without the files that git does not track.
    pub fn narrowed_to(mut self, checksum: &str, root: &Path) -> Option<Self> {
        if self.checksum() == checksum {
            return Some(self);
        }
        self.drop_untracked(root);
        if self.checksum() == checksum {
            return Some(self);
        }
        let top = self.top_of(root);
        let tracked = tracked_by_git(top);
        self.files.files.retain(|path, _| {
            let name = name_of(Path::new(path));
            let is_tracked = path.strip_prefix(OWN).is_none_or(|own| tracked.contains(&top.join(own)));
            is_tracked || Configuration::is_file(name) || name == LEFT_OUT_FILE
        });
        if self.checksum() != checksum {
            // That list names the ignored files of this checkout.
            self.files.files.retain(|path, _| !path.ends_with(LEFT_OUT_FILE));
        }
        (self.checksum() == checksum).then_some(self)
    }

    /// The directory of a checkout that corresponds to the top of the package.
    fn top_of<'r>(&self, root: &'r Path) -> &'r Path {
        root.ancestors().nth(self.manifest.directory.matches('/').count()).unwrap_or(root)
    }

    /// The root's own files, by their paths in a checkout.
    fn own_files<'s>(&'s self, top: &'s Path) -> impl Iterator<Item = (PathBuf, &'s File)> {
        self.files.files.iter().filter_map(|(path, file)| Some((top.join(path.strip_prefix(OWN)?), file)))
    }

    /// A configuration file that only the checkout has, in the directory of a local module.
    fn added_configuration(&self, top: &Path) -> Option<PathBuf> {
        let known: BTreeSet<PathBuf> = self.own_files(top).map(|(path, _)| path).collect();
        let entries =
            self.local_modules(top).flat_map(|module| fs::read_dir(module).into_iter().flatten().flatten());
        let is_added =
            |path: &PathBuf| Configuration::is_file(name_of(path)) && path.is_file() && !known.contains(path);
        entries.map(|entry| entry.path()).filter(is_added).min()
    }

    /// The lines of the configuration that have a text.
    fn lines_with<'s>(&'s self, text: &'s str) -> impl Iterator<Item = &'s str> {
        let files =
            self.files.files.iter().filter(|(path, _)| Configuration::is_file(name_of(Path::new(path))));
        let lines =
            files.flat_map(|(_, file)| std::str::from_utf8(&file.content).unwrap_or_default().lines());
        lines.filter(move |line| line.contains(text))
    }

    /// The directories of the root and of its local modules, in a checkout.
    fn local_modules<'s>(&'s self, top: &'s Path) -> impl Iterator<Item = PathBuf> {
        let called = self.manifest.calls.iter().map(|call| &call.directory);
        let modules = std::iter::once(&self.manifest.directory).chain(called);
        modules.filter_map(|directory| Some(top.join(Path::new(directory).strip_prefix(OWN).ok()?)))
    }

    /// The local files and archives that the root in a directory writes.
    fn outputs_in(&self, root: &Path) -> Vec<Output> {
        let mut outputs = Vec::new();
        for module in self.local_modules(self.top_of(root)) {
            for declared in Configuration::read(&module).unwrap_or_default().blocks {
                let attribute = match (declared.kind(), declared.label(0)) {
                    ("resource", Some("local_file" | "local_sensitive_file")) => "filename",
                    (_, Some("archive_file")) => "output_path",
                    _ => continue,
                };
                let Some(path) = declared.attribute(attribute).and_then(written_path) else { continue };
                let start = if path.is_in_module { module.as_path() } else { root };
                outputs.push(Output { path: lexical(&start.join(&path.start)), is_partial: path.is_partial });
            }
        }
        outputs
    }
}

/// A file that a root writes, or the start of its path.
struct Output {
    path: PathBuf,
    is_partial: bool,
}

impl Output {
    /// Whether it is this file. One with a calculated name counts only as a file that this checkout has not written yet.
    fn is(&self, path: &Path) -> bool {
        if self.is_partial {
            !path.exists() && path.to_string_lossy().starts_with(&*self.path.to_string_lossy())
        } else {
            self.path == path
        }
    }
}

fn is_script(path: &Path, file: &File) -> bool {
    file.content.starts_with(b"#!")
        || path.extension().is_some_and(|ending| SCRIPTS.iter().any(|known| ending == *known))
}
