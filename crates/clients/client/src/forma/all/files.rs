//! The files that a project lists, each with the context in which it would be applied alone.

use crate::context::{Context, Notice, Observer};
use crate::error::{AllError, Overrun};
use crate::project_file::Project;
use formwork_api::StackOutputs;
use formwork_forma::PartOwner;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A listed forma.
pub(super) struct ListedFile {
    /// Its path from the working directory.
    pub(super) file: PathBuf,
    /// Its path in the project.
    pub(super) source: String,
    /// The positions of those that it is declared to come after.
    pub(super) after: BTreeSet<usize>,
    /// Its own project, if it is in one below the listing one.
    pub(super) owner: Option<PartOwner>,
    /// Whether that project has no environments, although one is selected. All environments then have the same stacks.
    pub(super) is_common: bool,
    pub(super) context: Context,
}

/// The formae of the context's project.
pub(super) fn listed(context: &Context) -> Result<Vec<ListedFile>, AllError> {
    let project = context.project()?.ok_or(AllError::NoProject)?;
    let formae = project.formae()?;
    if formae.is_empty() {
        return Err(AllError::NoFormae { path: project.path().to_owned() });
    }
    let observer: Arc<dyn Observer> =
        Arc::new(WithoutRepeats { observer: Arc::clone(&context.observer), sent: Mutex::default() });
    let here = std::env::current_dir().unwrap_or_default();
    let mut all = Vec::new();
    for forma in formae {
        let path = project.directory().join(&forma.source);
        let mut context = context.clone().with_observer(Arc::clone(&observer));
        let mut owner = None;
        // An imported root is a project of its own, with its own variable files.
        if let Some(inner) = project.inner(&path)? {
            if inner.names_state() && !inner.shares_state_with(project) {
                return Err(AllError::OtherState { file: forma.source, path: inner.path().to_owned() });
            }
            let real = path.canonicalize().unwrap_or_else(|_| path.clone());
            owner = Some(PartOwner {
                project: inner.id().to_owned(),
                file: real.strip_prefix(inner.directory()).unwrap_or(&real).display().to_string(),
                environment: inner.environment().map(str::to_owned),
            });
            context.project = Ok(Some(Arc::new(inner)));
        }
        let file = path.strip_prefix(&here).unwrap_or(&path).to_owned();
        context.subject = Some(file.clone());
        let is_common = project.environment().is_some() && context.environment().is_none();
        all.push(ListedFile { file, source: forma.source, after: forma.after, owner, is_common, context });
    }
    Ok(all)
}

impl ListedFile {
    /// Whether a path names this file, or the directory whose `main.pkl` it is.
    pub(super) fn is(&self, path: &Path) -> bool {
        let path = if path.is_dir() { path.join("main.pkl") } else { path.to_owned() };
        path.canonicalize().is_ok_and(|real| self.file.canonicalize().is_ok_and(|own| own == real))
    }

    /// Whether a stack was last applied from this file, in the selected environment.
    pub(super) fn has_applied(&self, stack: &StackOutputs) -> bool {
        let Ok(source) = crate::project::id::Source::of_file(&self.file) else { return false };
        let environment = self.context.project().ok().flatten().and_then(Project::environment);
        let names_file = |file: &String| *file == self.source || Some(file) == source.file.as_ref();
        stack.source_file.as_ref().is_some_and(names_file)
            && (stack.source_project.is_none() || stack.source_project == source.project)
            && stack.source_environment.as_deref().is_none_or(|name| Some(name) == environment)
    }

    /// Whether a stack may have been applied from this file under another name: it may be of this project and environment,
    /// and its recorded file is gone, or is one that `is_listed` and so has no claim of its own.
    pub(super) fn may_have_applied(&self, stack: &StackOutputs, is_listed: bool) -> bool {
        let Ok(Some(project)) = self.context.project() else { return false };
        let is_owned = stack.source_project.as_deref() == Some(project.id());
        let is_abandoned = stack.source_file.as_ref().map_or(is_owned, |file| {
            let path = project.directory().join(file);
            path.starts_with(project.directory()) && (is_listed || !path.exists())
        });
        is_abandoned
            && (is_owned || stack.source_project.is_none())
            && stack.source_environment.as_deref().is_none_or(|name| Some(name) == project.environment())
    }
}

/// Passes on each notice once, although the formae share files and some are evaluated again.
struct WithoutRepeats {
    observer: Arc<dyn Observer>,
    sent: Mutex<BTreeSet<String>>,
}

impl Observer for WithoutRepeats {
    fn notice(&self, notice: Notice<'_>) {
        let key = match notice {
            Notice::Warnings { diagnostics, .. } => format!("{diagnostics:?}"),
            other => format!("{other:?}"),
        };
        let is_new = self.sent.lock().insert(key);
        if is_new {
            self.observer.notice(notice);
        }
    }

    fn overrun(&self, overrun: Overrun) {
        self.observer.overrun(overrun);
    }
}
