//! Renders a `Chart` that a forma names into the Kubernetes objects to declare.

use super::inspections::Inspection;
use super::overlay::Overlay;
use super::program::{HelmError, OutputReader};
use super::release::{Release, declare, gather_hooks, protected_hook};
use super::render_context::{Outcome, RenderContext};
use super::runs::Runs;
use super::settings::{Origin, Settings};
use super::store::{Pin, Remote, Store};
use super::values::Values;
use super::{derived, lookups, metadata};
use crate::capabilities::Capabilities;
use crate::sources::cluster::Needs;
use crate::sources::{Document, Rendered, Renderer, Request, error, warning};
use formwork_core_model::{Diagnostic, Path};
use std::path::PathBuf;

/// The charts in a project's lock.
pub trait Pins: Send + Sync {
    /// The locked archive of a chart.
    ///
    /// # Errors
    /// The lock cannot be read.
    fn get(&self, remote: &Remote) -> Result<Option<Pin>, String>;

    /// Locks a chart.
    ///
    /// # Errors
    /// The lock cannot be written.
    fn put(&self, remote: &Remote, pin: &Pin) -> Result<(), String>;
}

/// The renderer of charts.
pub struct Charts {
    /// The downloaded charts, and Helm.
    pub store: Store,
    /// The project's lock.
    pub pins: Box<dyn Pins>,
}

impl Renderer for Charts {
    /// Searches the chart's files and values for uses of the cluster's version and APIs.
    fn needs(&self, request: &Request<'_>) -> Result<Needs, Vec<Diagnostic>> {
        let settings = Settings::from_request(request).map_err(|error| vec![error])?;
        let values = request.settings.at(&Path::of(["values"])).unwrap_or_default();
        // Invalid values are reported by the rendering, before anything is downloaded.
        let Ok(values) = Values::from_expr(&values) else { return Ok(Needs::default()) };
        let (path, _) =
            self.locate(&settings).map_err(|failure| vec![*diagnostic("chart", request.label, failure)])?;
        Ok(super::needs::find(&path, settings, values.real))
    }

    fn render(
        &self,
        request: &Request<'_>,
        capabilities: &Capabilities,
        render_context: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        self.rendered(request, capabilities, render_context).map_err(|error| vec![*error])
    }

    fn is_chart(&self) -> bool {
        true
    }

    /// Moves the chart's hooks into the two resources that run them. Rejects a protected hook.
    fn arrange(&self, _: &Request<'_>, documents: Vec<Document>) -> Result<Vec<Document>, Vec<Diagnostic>> {
        if let Some(hook) = protected_hook(&documents) {
            let message =
                format!("{hook} cannot be protected: it is a hook, which its delete policy removes");
            let hint = "add a rule with `protect = false` for it, or leave it out and declare it yourself";
            return Err(vec![error("rules", message).hint(hint)]);
        }
        Ok(gather_hooks(documents))
    }
}

/// The error for a failure of Helm, shown at a property of the chart, or at the chart itself if `setting` is empty.
fn diagnostic(setting: &str, label: &str, failure: HelmError) -> Box<Diagnostic> {
    let message = format!("Cannot render the chart `{label}`: {}", failure.message);
    Box::new(failure.hint.into_iter().fold(error(setting, message), Diagnostic::hint))
}

impl Charts {
    /// Locates the chart, runs `helm template`, and turns its output into documents.
    fn rendered(
        &self,
        request: &Request<'_>,
        capabilities: &Capabilities,
        render_context: &RenderContext,
    ) -> Result<Rendered, Box<Diagnostic>> {
        let settings = Settings::from_request(request)?;
        let label = request.label;
        let values = request
            .settings
            .at(&Path::of(["values"]))
            .unwrap_or_else(formwork_core_model::Expr::empty_object);
        let values = Values::from_expr(&values).map_err(|reason| {
            let hint = "use a lookup, set the field with a rule, or put the value into a Secret that the chart can name";
            diagnostic("values", label, HelmError::from(reason).hint(hint))
        })?;
        let values = values.with_secret_settings(request.secret_settings);
        let (path, chart) = self.locate(&settings).map_err(|failure| diagnostic("chart", label, failure))?;
        // Helm adds API versions of its own, and has only the revision 1. One more template corrects both.
        let needs_overlay = capabilities.is_exact || render_context.upgrades > 0;
        let overlay =
            needs_overlay.then(|| Overlay::new(&path, capabilities, render_context.upgrades + 1)).transpose();
        let overlay = overlay.map_err(|failure| diagnostic("chart", label, failure))?;
        let mut runs = Runs {
            helm: &self.store.helm,
            chart: &path,
            overlay: overlay.as_ref(),
            settings: &settings,
            capabilities,
            render_context,
            values: &values,
            reader: OutputReader::default(),
            is_in_doubt: false,
        };
        // Helm's messages may quote secret values.
        let failed = |failure: HelmError| {
            let mut message = values.secrets.redact(&failure.message).into_owned();
            if render_context.is_open || !render_context.answers.is_empty() {
                message = lookups::as_written(&message);
            }
            diagnostic("", label, HelmError { message, ..failure })
        };
        let renderings = runs.renderings();
        let (unanswered, inspection) = match &renderings {
            Ok((renderings, _)) => (None, renderings.untraced.clone()),
            Err(failure) => (lookups::unanswered(&failure.message), Inspection::reported(&failure.message)),
        };
        let has_real_values = !render_context.real.is_empty();
        if let Some(address) = unanswered.as_ref().filter(|_| has_real_values)
            && runs.names_real_value(address)
        {
            let message = "a looked-up secret names an object that it looks up, so it cannot be kept secret";
            let hint = "list its key in the live object's annotation `formwork/lookup-shows`";
            return Err(failed(HelmError::from(message.to_owned()).hint(hint)));
        }
        let asked_at = renderings
            .as_ref()
            .err()
            .and_then(|failure| lookups::place(&failure.message))
            .unwrap_or_default();
        let outcome = Outcome { unanswered, asked_at, inspection, ..Outcome::default() };
        if render_context.is_open && outcome.is_question() {
            return Ok(Rendered { outcome, ..Rendered::default() });
        }
        if let Some(Inspection { purpose, .. }) = outcome.inspection {
            return Err(failed(format!("{purpose} needs a looked-up value that may be secret").into()));
        }
        let (renderings, warnings) = renderings.map_err(|mut failure| {
            if has_real_values {
                failure.message = derived::without_data(&failure.message, &runs.texts());
            }
            // A chart that Helm cannot even load is a mistake in `chart`, not in the values.
            match self.store.helm.show(&path) {
                Ok(_) => failed(failure),
                Err(unloadable) => diagnostic("chart", label, unloadable),
            }
        })?;
        let release = Release {
            values: values.digest(&settings.values_files),
            render_context: RenderContext {
                derivation: renderings.derivation.clone(),
                ..render_context.clone()
            },
            name: settings.release,
            namespace: settings.namespace,
            stack: request.stack.to_owned(),
            label_prefix: request.text("labelPrefix").unwrap_or_default(),
            chart,
            crds: settings.crds,
            timeout_seconds: settings.timeout_seconds,
            takes_over: settings.adopts,
            rerun: settings.rerun,
            regenerate: settings.regenerate,
        };
        let (documents, outcome) = declare(&release, &renderings).map_err(|reason| failed(reason.into()))?;
        let of_chart = |text: String| warning("", format!("In the chart `{label}`, {text}"));
        Ok(Rendered { documents, warnings: warnings.into_iter().map(of_chart).collect(), outcome })
    }

    /// The chart's directory or archive, and its name and version.
    fn locate(&self, settings: &Settings) -> Result<(PathBuf, String), HelmError> {
        let path = match &settings.origin {
            Origin::Local(path) => path.clone(),
            Origin::Remote(remote) => {
                // A chart that is not in the lock yet is resolved and then locked.
                let locked = self.pins.get(remote)?;
                let pin = locked.clone().map_or_else(|| self.store.resolve(remote), Ok)?;
                if locked.is_none() {
                    self.pins.put(remote, &pin)?;
                }
                self.store.archive(remote, &pin)?
            }
        };
        // Reading `Chart.yaml` directly saves a run of Helm.
        let (name, version) = metadata::read(&path).map_or_else(|| self.store.helm.show(&path), Ok)?;
        let is_other = |wanted: &&String| wanted.trim_start_matches('v') != version.trim_start_matches('v');
        match settings.version.as_ref().filter(is_other) {
            Some(wanted) if matches!(settings.origin, Origin::Local(_)) => {
                let message = format!("{} has the version {version}, not {wanted}", path.display());
                Err(HelmError::from(message).hint("a local chart needs no `version`"))
            }
            _ => Ok((path, format!("{name} {version}"))),
        }
    }
}
