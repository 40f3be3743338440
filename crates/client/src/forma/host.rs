//! Formae, evaluated where the command line is.

use super::host::{Host, nearest_project, working_directory};
use super::{PklError, limits};
use crate::args::{Assignment, PklHost, PklProject};
use formwork_absorb::{Absorbed, Drifted};
use formwork_forma::{Editable, Forma, FormaError, FormaRequest, evaluate};
use formwork_model::{Diagnostics, Json, ProjectId};
use indexmap::IndexMap;
use pkl_core::ModuleSource;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An evaluator for one forma.
pub(crate) struct FormaHost {
    host: Host,
    module: ModuleSource,
}

impl FormaHost {
    /// For a forma in a file, in the project that is nearest above it.
    ///
    /// # Errors
    /// The file or its project can't be read.
    pub(crate) fn new(
        file: &Path,
        given: &[Assignment],
        command: &str,
        mode: &str,
    ) -> Result<Self, PklError> {
        let read = |source| PklError::Read { name: file.display().to_string(), source };
        let path = std::path::absolute(file).map_err(read)?;
        path.metadata().map_err(read)?;
        let module = ModuleSource::file(&path).map_err(read)?;
        let known =
            |name: &str, value: &str| Assignment { name: name.to_owned(), value: Some(value.to_owned()) };
        let mut property = given.to_vec();
        property.extend([known("$cmd", command), known("$mode", mode)]);
        let project_dir = path.parent().and_then(nearest_project);
        let project = PklProject { no_project: project_dir.is_none(), project_dir, ..PklProject::default() };
        let flags = PklHost { property, forma_limits: Some(limits::chosen()?), ..PklHost::default() };
        let host = Host::resolving(&flags, &project)?;
        Ok(Self { host, module })
    }

    /// What the forma declares.
    ///
    /// # Errors
    /// All that is wrong with it.
    pub(crate) fn evaluate(&self, project: &ProjectId) -> Result<(Forma, Diagnostics), FormaError> {
        let base = Self::base();
        let request = FormaRequest {
            module: &self.module,
            base: base.as_deref(),
            project,
            drawn: Some(&self.host.drawn),
        };
        let mut evaluated = limits::watched(&self.host.limits, || evaluate(&self.host.evaluator, &request));
        if let Err(FormaError::Evaluate(error)) = &mut evaluated {
            limits::add_hint(error);
        }
        self.host.keep_trees();
        let (mut forma, warnings) = evaluated?;
        forma.guard_credentials(formwork_platform::Platform::catalog);
        Ok((forma, warnings))
    }

    /// Edits the forma's modules to say what drifted. From then on it evaluates as edited, though no file is written.
    ///
    /// # Errors
    /// It can't be evaluated again.
    pub(crate) fn absorb<'d>(
        &self,
        forma: &Forma,
        drifted: &'d [Drifted],
    ) -> Result<Absorbed<'d>, FormaError> {
        let (base, project) = (Self::base(), ProjectId::from(""));
        let request =
            FormaRequest { module: &self.module, base: base.as_deref(), project: &project, drawn: None };
        let Host { evaluator, drafts, .. } = &self.host;
        formwork_forma::absorb(Editable { forma, request, evaluator, drafts }, drifted)
    }

    /// The values that can be given on the command line, by name.
    ///
    /// # Errors
    /// They can't be evaluated.
    pub(crate) fn properties(&self) -> Result<IndexMap<Arc<str>, Json>, FormaError> {
        limits::watched(&self.host.limits, || formwork_forma::properties(&self.host.evaluator, &self.module))
    }

    /// The top-level properties of a module that holds plain values.
    ///
    /// # Errors
    /// It cannot be evaluated, or its values are not data.
    pub(crate) fn values(&self, file: &Path) -> Result<serde_json::Map<String, Json>, PklError> {
        let tree = limits::watched(&self.host.limits, || self.host.evaluator.evaluate_module(&self.module));
        let tree = tree.map_err(|error| self.linked(error))?;
        pkl_core::from_tree(&tree).map_err(|error| PklError::Read {
            name: file.display().to_string(),
            source: std::io::Error::new(std::io::ErrorKind::InvalidData, error.to_string()),
        })
    }

    /// The directory that places are shown relative to.
    pub(crate) fn base() -> Option<PathBuf> {
        working_directory(None).ok()
    }

    /// Whether the evaluation asked for an external property.
    pub(crate) fn asked_for(&self, name: &str) -> bool {
        self.host.asked.has(name)
    }

    /// An error of the evaluation, whose places are shown as the person likes it.
    pub(crate) fn linked(&self, error: pkl_core::Error) -> PklError {
        self.host.linked(error)
    }
}
