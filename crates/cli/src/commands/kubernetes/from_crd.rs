//! `schema from-crd`: typed classes for custom resources.

use super::{add, files, generated};
use crate::args::SchemaFromCrd;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, text};
use formwork_client::project::added_versions;
use formwork_plugin_kubernetes::{ABOUT, crd, schema};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

/// Writes Pkl modules for the CRDs among the manifests. Writes nothing if any CRD is invalid, or if a file that was not
/// generated would be overwritten.
pub(crate) fn from_crd(arguments: &SchemaFromCrd) -> Result<Exit, CommandError> {
    let minor = added_minor(arguments).map_or_else(|| files::minor(&arguments.input), Ok)?;
    let mut modules = BTreeMap::<PathBuf, String>::new();
    let mut mistakes = Vec::new();
    for manifest in files::read(&arguments.input)?.iter().filter(|object| object.kind == crd::KIND) {
        let written = crd::modules(manifest, minor).map_err(|mistake| mistakes.push(mistake));
        for crd::Module { path, text } in written.unwrap_or_default() {
            if modules.insert(arguments.output.join(&path), text.clone()).is_some_and(|other| other != text) {
                mistakes.push(manifest.place.problem(format!("an earlier CRD defines `{path}` differently")));
            }
        }
    }
    if !mistakes.is_empty() {
        return Err(files::rejected(&mistakes));
    }
    if modules.is_empty() {
        return Err(CommandError::Unavailable(format!("found no {} among the objects", crd::KIND)));
    }
    if let Some(path) = modules.keys().find(|path| is_foreign(path)) {
        return Err(CommandError::OutputExists { path: path.clone() });
    }
    let mut message = String::new();
    for (path, module) in &modules {
        let failed = |source| CommandError::Write { path: path.clone(), source };
        fs::create_dir_all(path.parent().unwrap_or(&arguments.output)).map_err(failed)?;
        formwork_files::overwrite(path, module.as_bytes()).map_err(failed)?;
        _ = writeln!(message, "wrote {}", path.display());
    }
    json::print_text(&text::lines(&message))?;
    Ok(Exit::Done)
}

/// The version that the arguments select, if it is one that the project has added.
fn added_minor(arguments: &SchemaFromCrd) -> Option<u32> {
    let minor = schema::any_minor(arguments.input.kubernetes_version.as_deref()?)?;
    added_versions::file(&add::project().ok()?, ABOUT.name, &schema::version(minor))
        .is_file()
        .then_some(minor)
}

/// Whether a path holds anything other than a module that this command or `schema add` wrote.
fn is_foreign(path: &Path) -> bool {
    let is_ours = || {
        formwork_diagnostics::text::read(path)
            .is_ok_and(|contents| contents.starts_with(crd::HEADER.trim_end()))
    };
    path.symlink_metadata().is_ok_and(|found| !found.is_file() || !(is_ours() || generated::is_intact(path)))
}
