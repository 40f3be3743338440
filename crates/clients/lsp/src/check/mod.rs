//! Checks formae as `formwork validate` does, on a thread of its own.

mod dummy_values;
mod finding;
mod live;
mod server;

pub(crate) use finding::{Finding, Fix, span_of, text_of};
pub(crate) use server::EmptyServer;

use crate::Settings;
use crate::workspace::root_of;
use finding::Places;
use formwork_client::context::{Context, Notice, Observer};
use formwork_client::error::{EvalError, LoadError, Overrun, ProjectError};
use formwork_client::forma::{self, Checked, FormaInput};
use formwork_client::pkl::Confinement;
use formwork_client::project::{Project, definition, schemas};
use formwork_core_model::wording::with_all_causes;
use formwork_core_model::{Diagnostic, ErrorCode};
use gen_lsp_types::DiagnosticSeverity;
use parking_lot::Mutex;
use pkl_core::Cancellation;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The limits of one evaluation.
const TIME: Duration = Duration::from_secs(5);
pub(crate) const MEMORY: u64 = 512 << 20;

/// The check of the formae at one moment.
pub(crate) struct Job {
    pub(crate) context: Context,
    pub(crate) settings: Settings,
    pub(crate) buffers: Arc<BTreeMap<PathBuf, Arc<str>>>,
    pub(crate) entries: Vec<PathBuf>,
    pub(crate) cancellation: Cancellation,
    pub(crate) empty_server: EmptyServer,
    /// Why the state is not asked for now, although that is enabled.
    pub(crate) live_failure: Option<String>,
}

/// All that is known about a forma. It replaces any earlier report.
pub(crate) struct Report {
    pub(crate) entry: PathBuf,
    pub(crate) findings: Vec<Finding>,
    /// Why the state could not be read.
    pub(crate) live_failure: Option<String>,
}

/// An observer that ignores everything.
pub(crate) struct Silent;

impl Observer for Silent {
    fn notice(&self, _: Notice<'_>) {}
}

/// Collects the warnings of an evaluation.
#[derive(Default)]
struct Warnings(Mutex<Vec<Diagnostic>>);

impl Warnings {
    fn take(&self) -> Vec<Diagnostic> {
        std::mem::take(&mut *self.0.lock())
    }
}

impl Observer for Warnings {
    fn notice(&self, notice: Notice<'_>) {
        if let Notice::Warnings { diagnostics, .. } = notice {
            self.0.lock().extend(diagnostics.iter().cloned());
        }
    }

    /// The evaluator's own limits end it soon, and the server must not end.
    fn overrun(&self, _: Overrun) {}
}

/// One forma of a job.
struct Check<'a> {
    job: &'a Job,
    /// The user's own context, which reaches the state.
    unconfined: Context,
    confined: Context,
    input: FormaInput<'a>,
    places: Places<'a>,
}

impl Job {
    /// Reports on each forma, perhaps several times.
    pub(crate) fn run(&self, report: &dyn Fn(Report)) {
        for entry in self.entries.iter().take_while(|_| !self.cancellation.is_cancelled()) {
            let root = root_of(entry);
            let var_files: Vec<PathBuf> =
                self.settings.var_files.iter().map(|file| root.join(file)).collect();
            // The forma gets two contexts: the user's own for reading the state, and a confined one for running its
            // code.
            let mut unconfined = self.context.clone().with_observer(Arc::new(Silent));
            let project = project_of(entry, self.settings.environment.as_deref());
            unconfined.project = project.map(|found| found.map(Arc::new));
            unconfined.subject = Some(root.clone());
            unconfined.shares_variables = false;
            let mut confinement = Confinement::new(self.settings.allowed_variables.clone(), TIME);
            confinement.buffers = Arc::clone(&self.buffers);
            confinement.is_preview = true;
            confinement.cancellation = self.cancellation.clone();
            let mut confined = unconfined.clone();
            confined.confinement = Some(confinement);
            confined.eval_limits.time = Some(TIME);
            confined.eval_limits.memory = Some(MEMORY);
            let input = FormaInput {
                file: entry,
                var_files: &var_files,
                properties: &[],
                command: "apply",
                mode: "reconcile",
            };
            let is_default_environment =
                self.settings.environment.is_none() && unconfined.environment().is_some();
            let places = Places::new(entry, &self.buffers, is_default_environment);
            let check = Check { job: self, unconfined, confined, input, places };
            check.run(&root, &|mut findings, live_failure| {
                findings.extend(check.places.errors_elsewhere(&findings));
                report(Report { entry: entry.clone(), findings, live_failure });
            });
        }
    }
}

/// The project of a forma, with the environment of the setting, or else with the first one of its file.
fn project_of(entry: &Path, environment: Option<&str>) -> Result<Option<Project>, ProjectError> {
    let project = Project::select(Some(entry), environment)?;
    let first = project.as_ref().and_then(|project| project.environments().into_iter().next());
    match first {
        Some(first) if environment.is_none() => Project::select(Some(entry), Some(&first)),
        _ => Ok(project),
    }
}

impl Check<'_> {
    /// Evaluates the forma and asks the server to validate it. `send` receives the findings, and the reason if the
    /// state could not be read.
    fn run(&self, root: &Path, send: &dyn Fn(Vec<Finding>, Option<String>)) {
        let at_entry = |severity, message: &str| vec![self.places.at_entry(severity, message)];
        if let Some(missing) = self.missing_schemas(root) {
            return send(at_entry(DiagnosticSeverity::Warning, &missing), None);
        }
        if let Err(error) = self.confined.project() {
            return send(at_entry(DiagnosticSeverity::Error, &error.to_string()), None);
        }
        let warnings = Arc::new(Warnings::default());
        let checked = forma::check(&self.confined.clone().with_observer(warnings.clone()), &self.input);
        let mut findings: Vec<Finding> =
            warnings.take().iter().map(|warning| self.places.finding(warning)).collect();
        match checked {
            Ok(Checked { evaluated: Some(evaluated), unchecked }) => {
                // A forma with lookups is not compared with the state: their dummy values would be taken for edits.
                self.ask_server(&evaluated.forma, unchecked.is_empty(), findings, send);
            }
            Ok(_) => send(findings, None),
            Err(error) => {
                findings.extend(self.failure(&error));
                if !self.add_with_dummy_values(&error, &mut findings) {
                    findings.extend(self.stopped(&error, &findings));
                }
                send(findings, None);
            }
        }
    }

    /// A note for a check that has ended without an error in the forma's code, which would otherwise look valid.
    fn stopped(&self, error: &LoadError, findings: &[Finding]) -> Option<Finding> {
        let has_error = findings.iter().any(|finding| finding.severity == DiagnosticSeverity::Error);
        if has_error && !matches!(error, LoadError::File(_)) {
            return None;
        }
        let lack = findings.iter().rfind(|finding| finding.severity == DiagnosticSeverity::Hint);
        let reason = lack.or(findings.last())?.message.lines().next()?;
        let environment = self.confined.environment().map(|name| format!(" with the environment `{name}`"));
        let message = format!(
            "Checking{} has stopped, so errors may be missing: {reason}\nhint: `formwork validate` checks everything",
            environment.unwrap_or_default()
        );
        Some(self.places.at_entry(DiagnosticSeverity::Information, &message))
    }

    /// The advice for a project whose copies of schemas are missing. A command would restore them, but an editor must not.
    fn missing_schemas(&self, root: &Path) -> Option<String> {
        let file = root.join("PklProject");
        if !file.is_file() {
            let needs_project =
                self.places.entry_module().addresses().any(|(address, _)| address.starts_with('@'));
            return needs_project
                .then(|| "This file is not in a project. Run `formwork init` in its directory.".to_owned());
        }
        let names = definition::imported_copies(self.places.text(&file).as_str());
        let missing = names
            .iter()
            .find(|name| !root.join(schemas::DIRECTORY).join(name).join("PklProject").is_file())?;
        Some(format!("The schema `{missing}` is missing from `{}`. Run `formwork init`.", schemas::DIRECTORY))
    }

    /// Converts the error of loading a forma to findings.
    fn failure(&self, error: &LoadError) -> Vec<Finding> {
        let diagnostic = |message: String| {
            Diagnostic::error(ErrorCode::EvaluationFailed, formwork_core_model::Path::root(), message)
        };
        let single = match error {
            LoadError::Invalid { diagnostics, .. } => {
                return diagnostics.iter().map(|found| self.places.finding(found)).collect();
            }
            LoadError::Eval(failure @ EvalError::Evaluation(error)) => {
                let base = std::env::current_dir().ok();
                match formwork_forma::Invalid::stopped(error, base.as_deref(), |_| None) {
                    Some(located) => {
                        return located.found.iter().map(|found| self.places.finding(found)).collect();
                    }
                    None => Diagnostic {
                        hint: error.shown_hint(),
                        detail: failure.detail(),
                        ..diagnostic(error.message.clone())
                    },
                }
            }
            LoadError::Eval(error) => Diagnostic {
                hint: error.hint().map(str::to_owned),
                detail: error.detail(),
                ..diagnostic(with_all_causes(error))
            },
            error => diagnostic(with_all_causes(error)),
        };
        vec![self.places.finding(&single)]
    }
}
