//! Reads files and folders of manifests.

use super::{Document, Rendered, Renderer, Request, error, located, no_objects_error, problem, warning};
use crate::capabilities::Capabilities;
use crate::helm::RenderContext;
use crate::manifests::{self, FileLine};
use formwork_core_model::{Diagnostic, Json};
use formwork_diagnostics::text;
use formwork_rules::Wildcards;
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The extensions of the files that are read from a directory.
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// The manifests in a directory, sorted by name. Hidden entries and links to directories are skipped.
///
/// # Errors
/// The directory that cannot be listed, and why.
pub fn list(directory: &Path, recursive: bool) -> Result<Vec<PathBuf>, (PathBuf, io::Error)> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.map_err(|source| (directory.to_owned(), source))?;
    entries.sort_by_key(fs::DirEntry::file_name);
    let mut paths = Vec::new();
    for entry in entries.iter().filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")) {
        let path = entry.path();
        let has_ending = |ending: &&str| path.extension().is_some_and(|own| own.eq_ignore_ascii_case(ending));
        if recursive && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            paths.extend(list(&path, recursive)?);
        } else if EXTENSIONS.iter().any(has_ending) && !path.is_dir() {
            paths.push(path);
        }
    }
    Ok(paths)
}

/// A path as messages show it: relative to the working directory, if it is below that.
pub(crate) fn shown(path: &Path) -> String {
    let path: PathBuf = path.components().collect();
    let relative = std::env::current_dir().ok().and_then(|base| path.strip_prefix(base).ok());
    let shown = relative.unwrap_or(&path).display().to_string();
    if shown.is_empty() { ".".to_owned() } else { shown }
}

/// The error for a `path` that cannot be read.
pub(super) fn unreadable(path: &Path, cause: &io::Error) -> Diagnostic {
    if cause.kind() != io::ErrorKind::NotFound {
        return error("path", format!("Cannot read `{}`: {cause}", shown(path)));
    }
    let hint = if path.to_string_lossy().contains("://") {
        "download it, and give the path of the copy"
    } else {
        "a relative path starts at the directory of `PklProject`"
    };
    error("path", format!("`{}` does not exist", shown(path))).hint(hint)
}

/// The renderer of `sources.Manifests`.
pub(super) struct Files;

impl Renderer for Files {
    /// Reads the manifests of every file and folder in `path`, except those that match `exclude`.
    fn render(
        &self,
        request: &Request<'_>,
        _: &Capabilities,
        _: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        let roots = texts(request, "path");
        let excluded = texts(request, "exclude");
        if roots.is_empty() {
            return Err(vec![error("", format!("The source `{}` has no `path`", request.label))]);
        }
        let mut rendered = Rendered::default();
        let mut mistakes = Vec::new();
        let mut unused: Vec<&String> = excluded.iter().collect();
        let mut seen = HashSet::new();
        for root in roots.iter().map(|path| request.directory.join(path)) {
            let listed =
                if root.is_dir() { list(&root, request.is_set("recursive")) } else { Ok(vec![root.clone()]) };
            let mut paths = listed.map_err(|(path, cause)| vec![unreadable(&path, &cause)])?;
            paths.retain(|path| {
                // `inside` is empty for a file that `path` names directly, which is never excluded.
                let inside = path.strip_prefix(&root).unwrap_or(path).to_string_lossy();
                let matches = |pattern: &String| Wildcards::StarAndQuestionMark.matches(pattern, &inside);
                unused.retain(|pattern| inside.is_empty() || !matches(pattern));
                inside.is_empty() || !excluded.iter().any(matches)
            });
            // Each path must contribute something, even if there are others: it may have become empty by mistake.
            let mut is_empty = true;
            for path in paths {
                let before = (rendered.documents.len(), mistakes.len());
                let is_new = seen.insert(path.clone());
                if is_new {
                    mistakes.extend(read(&path, &mut rendered).err());
                }
                is_empty &= is_new && before == (rendered.documents.len(), mistakes.len());
            }
            if is_empty {
                mistakes
                    .push(no_objects_error("path", &format!("`{}` has no Kubernetes objects", shown(&root))));
            }
        }
        if mistakes.is_empty() {
            let unmatched = |pattern| error("exclude", format!("`{pattern}` in `exclude` matches no file"));
            let hint = "write a path inside the folder, such as `setup/*`, or remove it";
            mistakes.extend(unused.iter().map(|pattern| unmatched(pattern).hint(hint)));
        }
        if mistakes.is_empty() { Ok(rendered) } else { Err(mistakes) }
    }
}

/// A setting that is a string or a list of them.
fn texts(request: &Request<'_>, name: &str) -> Vec<String> {
    let items = match request.setting(name) {
        Some(Json::Array(items)) => items,
        other => other.into_iter().collect(),
    };
    items.iter().filter_map(Json::as_str).map(str::to_owned).collect()
}

/// Adds the objects of one file to `into`.
fn read(path: &Path, into: &mut Rendered) -> Result<(), Diagnostic> {
    // Opening a pipe would wait for ever.
    if !path.metadata().map_err(|cause| unreadable(path, &cause))?.is_file() {
        return Err(unreadable(path, &io::Error::other("it is not a regular file")));
    }
    let name = shown(path);
    let text = text::read(path).map_err(|cause| unreadable(path, &cause))?;
    if text.trim().is_empty() {
        let empty = warning("", "This file is empty").hint("restore it, delete it or add it to `exclude`");
        into.warnings.push(located(empty, &FileLine { file: name.clone(), line: 1 }, true));
    }
    let objects = manifests::read(&name, &text).map_err(|mut mistake| {
        let hint = match mistake.kind {
            manifests::ProblemKind::KustomizeInput => {
                manifests::KUSTOMIZE_INPUT.clone_into(&mut mistake.message);
                Some("use `sources.Kustomization`, or add the file to `exclude`")
            }
            manifests::ProblemKind::NotAnObject => Some("correct it, or add the file to `exclude`"),
            manifests::ProblemKind::Other => None,
        };
        Diagnostic { hint: hint.map(str::to_owned), ..problem(&mistake, true) }
    })?;
    into.documents.extend(
        objects.into_iter().map(|manifest| Document { is_file: true, ..Document::rendered(manifest) }),
    );
    Ok(())
}
