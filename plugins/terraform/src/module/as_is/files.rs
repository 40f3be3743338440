//! Puts the files that a root's providers and functions read into its working directory.

use super::AsIs;
use super::layout::{FETCHED, check_names, cleaned, is_remote};
use crate::failure::Failure;
use crate::module::copies;
use crate::module::manifest::LEFT_OUT_FILE;
use crate::module::root::{Module, Root, RootInputs};
use crate::module::stored::CallState;
use crate::module::workspace::MODULES;
use crate::provider::printable;
use formwork_files::{Flush, Mode};
use formwork_hcl::{File, Links, Package};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The copy of its package in which a root works if it has no checkout. Each version has its own.
pub(super) struct PackageCopy {
    pub(super) path: PathBuf,
    /// The copy of the version that was last applied.
    applied: Option<PathBuf>,
    /// The files that are objects of the root, relative to a copy.
    managed: Vec<PathBuf>,
}

impl PackageCopy {
    pub(super) fn new(parts: &RootInputs<'_>, module: &Module) -> Self {
        let path_of = |checksum: &str| match parts.sent {
            Some(sent) => sent.copy_of(checksum),
            None => parts.directory.join(format!("{MODULES}/{checksum:.12}")),
        };
        let in_copy = |file: String| cleaned(&Path::new(&module.manifest.directory).join(file));
        let mut managed: Vec<PathBuf> = parts.stored.local_files().into_values().map(in_copy).collect();
        managed.retain(|file| file.is_relative() && !file.starts_with(".."));
        let applied = parts.stored.call.as_ref().and_then(|call| call.checksum().ok());
        Self { path: path_of(&module.checksum), applied: applied.map(path_of), managed }
    }

    /// Brings the root's own files along from the applied version, or else each edit would create them again.
    fn bring_managed(&self) -> io::Result<()> {
        let Some(applied) = self.applied.as_ref().filter(|applied| **applied != self.path) else {
            return Ok(());
        };
        for file in self.managed.iter().filter(|file| applied.join(file).is_file()) {
            let to = self.path.join(file);
            fs::create_dir_all(to.parent().unwrap_or(&self.path))?;
            // The old file may be read-only.
            let _ = fs::remove_file(&to);
            fs::copy(applied.join(file), to)?;
        }
        Ok(())
    }
}

impl AsIs {
    /// Writes the copy, if there is one, and the remote modules that use `path.module`. With `is_planned`, the root's own
    /// files stay as the plan left them: it may have written an archive over a packaged one.
    pub(in crate::module) fn provide_files(
        &self,
        root: &Root,
        module: &Module,
        is_planned: bool,
    ) -> io::Result<()> {
        check_names(&module.manifest)?;
        let mut files = fetched_files(root, module)?;
        if let Some(copy) = &self.copy {
            let own = read(&module.files.join("main"), &copy.path.join("main"))?;
            if root.sent.is_some() {
                let all =
                    own.keys().chain(files.keys()).filter_map(|path| path.strip_prefix(&copy.path).ok());
                copies::record(&copy.path, &all.map(|path| path.display().to_string()).collect::<Vec<_>>())?;
            } else {
                let ignore_all = File { content: b"*\n".to_vec(), is_program: false };
                files.insert(copy.path.with_file_name(".gitignore"), ignore_all);
                fs::create_dir_all(copy.path.parent().unwrap_or(&copy.path))?;
            }
            let is_managed = |path: &Path| copy.managed.iter().any(|file| copy.path.join(file) == path);
            let stays = |path: &Path| (is_planned || is_managed(path)) && path.exists();
            files.extend(own.into_iter().filter(|(path, _)| !stays(path)));
        }
        let write_all = || {
            files.iter().try_for_each(|(path, file)| write(path, file))?;
            self.copy.as_ref().map_or(Ok(()), PackageCopy::bring_managed)
        };
        // An earlier run may have left links there, so this is done with a run's rights.
        match root.sandbox() {
            Some(sandbox) => sandbox.run(write_all),
            None => write_all(),
        }
    }
}

/// Fails if a root's copy lacks files, and its code would take that for their deletion.
pub(in crate::module) fn check_copy(module: &Module, stored: &CallState) -> Result<(), Failure> {
    if !module.mentions(&["fileset", "fileexists", "source_dir"]) {
        return Ok(());
    }
    let list = fs::read_to_string(module.files.join(&module.manifest.directory).join(LEFT_OUT_FILE));
    if let Some(path) = list.unwrap_or_default().lines().next() {
        return Err(Failure::rejected(format!(
            "the root's package lacks `{}`, so its files would seem to be gone. A package takes 32 MiB, no link out of \
             the repository, and credentials or ignored paths only if the code names them. Remove that path, name it \
             in `locals`, or run the root without a server",
            printable(path)
        )));
    }
    if module.unpacked.is_some() && stored.files.keys().any(|path| !module.files.join(path).exists()) {
        return Err(Failure::rejected(
            "this machine lacks some of the root's files, so they would seem to be gone. Run `formwork apply` in a checkout",
        ));
    }
    Ok(())
}

/// The files of the remote modules that use `path.module`, by the paths at which `init` puts them.
fn fetched_files(root: &Root, module: &Module) -> io::Result<BTreeMap<PathBuf, File>> {
    let mut files = BTreeMap::new();
    for call in module.manifest.calls.iter().filter(|call| is_remote(call)) {
        let package = module.files.join(call.directory.split('/').next().unwrap_or_default());
        let mut sources = module.sources.iter().filter(|source| source.directory.starts_with(&package));
        if sources.any(|source| source.text.contains("path.module")) {
            files.extend(read(&package, &root.directory.join(FETCHED).join(&call.key))?);
        }
    }
    // The user's own `init` may have installed another version there, whose code must stay whole.
    files.retain(|path, _| !crate::module::workspace::is_configuration(&path.to_string_lossy()));
    Ok(files)
}

/// The files below `from`, by the paths that they have below `to`.
fn read(from: &Path, to: &Path) -> io::Result<BTreeMap<PathBuf, File>> {
    let package = Package::read(from, Links::Inside).map_err(io::Error::other)?;
    Ok(package.files.into_iter().map(|(path, file)| (to.join(path), file)).collect())
}

/// Writes a file unless it has that content. The mode is that of a usual checkout, since an archive's checksum covers it.
fn write(path: &Path, file: &File) -> io::Result<()> {
    if path.is_file() && fs::read(path).is_ok_and(|there| there == file.content) {
        return Ok(());
    }
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    let mode = Mode::Exact(if file.is_program { 0o755 } else { 0o644 });
    formwork_files::write(path, &file.content, mode, Flush::Nothing)
}
