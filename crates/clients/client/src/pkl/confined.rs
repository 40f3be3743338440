//! Evaluation of code that the user has not chosen to run: a file that is merely open, or one that an assistant wrote.
//!
//! **Architecture invariant:** every evaluator of a confined [`Context`] is built by `Host::with`, which applies all of
//! this. No setting of a `PklProject` can widen it.
//!
//! A confinement limits such an evaluation to the files below one directory and to a list of environment
//! variables, and lets it run no other program.

use crate::confinement::{Confinement, DUMMY_VALUE, REFUSED};
use crate::context::Context;
use crate::error::EvalError;
use crate::files::normal;
use crate::settings::effective::Effective;
use crate::settings::environment;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Json};
use formwork_forma::expansion::{Expander, Expansion, SourceCall};
use formwork_forma::library;
use pkl_core::host::{Listed, ModuleReader, ReadError, Resource, ResourceReader};
use pkl_core::reader::{FileView, percent_decode};
use pkl_core::{Detail, EvaluatorBuilder};
use pkl_project::{DeclaredDependency, LOCKFILE, ModulePath, PROJECT_FILE, Project};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

impl Confinement {
    /// Removes from the settings whatever reaches outside `root`.
    pub(super) fn restrict(settings: &mut Effective, root: &Path) {
        settings.module_path.retain(|path| is_inside(path, root));
        if settings.cache.as_ref().is_some_and(|cache| !is_inside(cache, root)) {
            settings.cache = environment::shared("cache");
        }
    }

    /// The view of the file system that modules get. `project` is `None` while a `PklProject` is still being loaded.
    pub(super) fn files(&self, root: &Path, project: Option<&Project>) -> Arc<dyn FileView> {
        let mut dependencies = Vec::new();
        project.inspect(|project| collect_local(project, &mut dependencies));
        Arc::new(ConfinedFiles {
            confinement: self.clone(),
            root: real(root),
            dependencies,
            has_project: project.is_some(),
        })
    }

    /// Makes the evaluator cancellable, and wraps its readers of environment variables and of built-in functions in a
    /// [`GuardedReader`].
    pub(super) fn guard(&self, builder: EvaluatorBuilder) -> EvaluatorBuilder {
        let withheld: BTreeSet<String> =
            environment::texts().into_keys().filter(|name| !self.variables.contains(name)).collect();
        builder.cancellation(self.cancellation.clone()).map_resource_readers(|reader| {
            if !["env", library::SCHEME].contains(&reader.scheme()) {
                return reader;
            }
            Box::new(GuardedReader { reader, withheld: withheld.clone(), confinement: self.clone() })
        })
    }
}

/// The environment variables that evaluations in a context may read.
pub(crate) fn variables(context: &Context) -> BTreeMap<String, String> {
    let mut variables = environment::texts();
    if let Some(confinement) = &context.confinement {
        variables.retain(|name, _| confinement.variables.contains(name));
    }
    variables
}

/// The context, with this directory as the root of its confinement unless that has one.
pub(crate) fn rooted(context: &Context, directory: &Path) -> Context {
    let mut context = context.clone();
    if let Some(confinement) = &mut context.confinement {
        confinement.root.get_or_insert_with(|| directory.to_owned());
    }
    context
}

/// Rejects a project's lockfile that is a link to a device or out of the root. It is not read through the evaluator.
pub(super) fn check_lockfile(context: &Context, project: &Path) -> Result<(), EvalError> {
    let root = context.confinement.as_ref().and_then(|confinement| confinement.root.as_deref());
    let file = project.join(LOCKFILE);
    if root.is_none_or(|root| !file.exists() || file.is_file() && is_inside(&file, root)) {
        return Ok(());
    }
    let source = std::io::Error::other(format!("only regular files of the project are read {REFUSED}"));
    Err(EvalError::Refused { name: file.display().to_string(), source })
}

/// The directory if it is below `root`, and otherwise `root`.
pub(super) fn within(directory: PathBuf, root: &Path) -> PathBuf {
    if real(&directory).starts_with(real(root)) { directory } else { root.to_owned() }
}

/// The canonical path, or the lexically normalised one if the path cannot be resolved.
fn real(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| normal(path))
}

/// Whether a path, and all that can be reached through it if it is a directory, is below `root`.
fn is_inside(path: &Path, root: &Path) -> bool {
    let root = real(root);
    let mut open = vec![path.to_owned()];
    let mut seen = BTreeSet::new();
    while let Some(path) = open.pop() {
        // A link to an open pipe, such as the standard input, exists and has no real path.
        let is_unnamed = path.exists() && path.canonicalize().is_err();
        let path = real(&path);
        if is_unnamed || !path.starts_with(&root) {
            return false;
        }
        // Regular files cannot lead outside, so only directories, links and special files are followed.
        if seen.insert(path.clone()) {
            let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
            open.extend(
                entries
                    .filter(|entry| !entry.file_type().is_ok_and(|kind| kind.is_file()))
                    .map(|entry| entry.path()),
            );
        }
    }
    true
}

/// The reader of `modulepath:`. Confined, it rejects a path that leaves its directories once it is decoded.
#[derive(Clone)]
pub(super) struct SearchPath {
    pub(super) reader: ModulePath,
    pub(super) is_confined: bool,
}

impl SearchPath {
    /// The wrapped reader, unless the evaluation is confined and the URI's path leaves the search path.
    fn reader_of(&self, uri: &str) -> Result<&ModulePath, ReadError> {
        let path = percent_decode(uri.strip_prefix("modulepath:").unwrap_or(uri).trim_start_matches('/'));
        let stays = Path::new(&path)
            .components()
            .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        if stays || !self.is_confined { Ok(&self.reader) } else { Err(ReadError::OutsideRoot) }
    }
}

impl ModuleReader for SearchPath {
    fn scheme(&self) -> &str {
        ModuleReader::scheme(&self.reader)
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        ModuleReader::read(self.reader_of(uri)?, uri)
    }
}

impl ResourceReader for SearchPath {
    fn scheme(&self) -> &str {
        ResourceReader::scheme(&self.reader)
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        ResourceReader::read(self.reader_of(uri)?, uri)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        ResourceReader::list(self.reader_of(uri)?, uri)
    }
}

/// Collects the directories of a project's local dependencies, and of theirs.
fn collect_local(project: &Project, directories: &mut Vec<PathBuf>) {
    for declared in project.dependencies.values() {
        if let DeclaredDependency::Local(local) = declared {
            // A project can claim any directory as its own, so only one that has a `PklProject` counts.
            let directory = local.directory().filter(|directory| directory.join(PROJECT_FILE).is_file());
            directories.extend(directory.as_deref().map(real));
            collect_local(local, directories);
        }
    }
}

/// The files that a confined evaluation may read, with unsaved texts in place of stored ones.
#[derive(Debug)]
struct ConfinedFiles {
    confinement: Confinement,
    root: PathBuf,
    dependencies: Vec<PathBuf>,
    has_project: bool,
}

impl FileView for ConfinedFiles {
    /// Allows everything below the root, and the Pkl modules and project definitions of local dependencies. While a
    /// project is being loaded, a project definition may be read anywhere.
    fn permits(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // Local dependencies are known only once their definitions are read, which often share a base and a version.
        let is_definition = name.contains(PROJECT_FILE) || name == "VERSION";
        let is_code = path.is_dir() || path.extension().is_some_and(|extension| extension == "pkl");
        path.starts_with(&self.root)
            || is_definition && !self.has_project && !path.is_dir()
            || (is_code || is_definition)
                && self.dependencies.iter().any(|directory| path.starts_with(directory))
    }

    /// The editor's unsaved text of a file, if that file may be read.
    fn text(&self, path: &Path) -> Option<Arc<str>> {
        let text = self.confinement.buffer(path)?;
        self.permits(&real(path)).then_some(text)
    }
}

/// Wraps the reader of `env:` or of the built-in functions, to enforce a confinement.
struct GuardedReader {
    reader: Box<dyn ResourceReader>,
    /// The variables that are set, and may not be read. Reading one fails: `read?` would silently take its default.
    withheld: BTreeSet<String>,
    confinement: Confinement,
}

impl ResourceReader for GuardedReader {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        // The wrapped reader has only the allowed variables. One that is set but hidden is an error.
        if let Some(name) = uri.strip_prefix("env:").map(percent_decode) {
            return match self.reader.read(uri)? {
                None if self.confinement.has_dummy_values => Ok(Some(Resource::Text(DUMMY_VALUE.into()))),
                None if self.withheld.contains(&name) => Err(refusal(
                    uri,
                    format!("The environment variable `{name}` is not among those allowed {REFUSED}."),
                )),
                found => Ok(found),
            };
        }
        // A function may take long, and the evaluator looks at its limits only after many calls.
        let is_late = pkl_core::host::deadline().is_some_and(|deadline| std::time::Instant::now() > deadline);
        if is_late || self.confinement.cancellation.is_cancelled() {
            return Err(ReadError::Detailed {
                code: pkl_core::ErrorCode::LimitExceeded,
                message: "Evaluation timed out.".to_owned(),
                detail: Box::new(Detail::TimeLimit),
            });
        }
        // A preview does not wait for the generation of an RSA key.
        let is_rsa = uri.starts_with("libext:///crypto/keyPair?") && uri.contains("encoding=pkcs");
        // An elliptic key takes no time, and is as random as the real one, so the same warnings apply.
        let placeholder = "libext:///crypto/keyPair?encoding=sec1";
        self.reader.read(if is_rsa && self.confinement.is_preview { placeholder } else { uri })
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}

/// The error for a URI that the confinement does not allow.
fn refusal(uri: &str, message: String) -> ReadError {
    ReadError::Detailed {
        code: pkl_core::ErrorCode::NotAllowed,
        message,
        detail: Box::new(Detail::Refused { uri: uri.into() }),
    }
}

/// Adds readers that refuse, in place of the external ones.
pub(super) fn add_refusing(builder: EvaluatorBuilder, settings: &Effective) -> EvaluatorBuilder {
    let modules = settings.module_readers.keys().cloned().map(RefusingReader);
    let resources = settings.resource_readers.keys().cloned().map(RefusingReader);
    let builder = modules.fold(builder, EvaluatorBuilder::module_reader);
    resources.fold(builder, EvaluatorBuilder::resource_reader)
}

/// Takes the place of the external reader of a scheme, and refuses every read.
struct RefusingReader(String);

impl RefusingReader {
    fn refuse<T>(&self, uri: &str) -> Result<T, ReadError> {
        Err(refusal(uri, format!("The external reader of `{}:` is not run {REFUSED}.", self.0)))
    }
}

impl ModuleReader for RefusingReader {
    fn scheme(&self) -> &str {
        &self.0
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        self.refuse(uri)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.refuse(uri)
    }
}

impl ResourceReader for RefusingReader {
    fn scheme(&self) -> &str {
        &self.0
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        self.refuse(uri)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.refuse(uri)
    }
}

/// Expands only the sources that are plain files of the project.
#[derive(Debug)]
pub(crate) struct PlainSources {
    pub(crate) expander: Arc<dyn Expander>,
    /// The directory that the paths of sources start from.
    pub(crate) directory: PathBuf,
    pub(crate) root: PathBuf,
}

impl Expander for PlainSources {
    /// Expands a source of plain manifests inside the root. Any other source, such as a Helm chart, becomes an error.
    fn expand(&self, call: &SourceCall<'_>) -> Expansion {
        let setting = call.settings.at(&formwork_core_model::Path::of(["path"]));
        let paths = match setting.and_then(formwork_core_model::Expr::into_plain) {
            Some(Json::Array(paths)) => paths,
            path => path.into_iter().collect(),
        };
        let mut paths = paths.iter().filter_map(Json::as_str);
        let reason = if call.renderer != "manifests" {
            "it runs a program"
        } else if paths.any(|path| !is_inside(&self.directory.join(path), &self.root)) {
            "it reads files outside the project"
        } else {
            return self.expander.expand(call);
        };
        let message = format!("The source `{}` is not expanded {REFUSED}, since {reason}", call.label);
        let error = Diagnostic::error(ErrorCode::InvalidValue, formwork_core_model::Path::root(), message);
        Expansion { found: vec![error.detail(DiagnosticDetail::Refused)], ..Expansion::default() }
    }
}
