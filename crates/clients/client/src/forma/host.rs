//! The evaluator of one forma.

use super::absorb::secrets_of;
use super::load::{FormaInput, evaluate};
use super::var_formats::values_for_root;
use crate::context::Context;
use crate::error::{EvalError, LoadError, UsageError};
use crate::lookups::InformedSources;
use crate::pkl::confined::{self, PlainSources};
use crate::pkl::{Host, limits, working_directory};
use crate::project::definition::nearest_project;
use crate::settings::{Assignment, EvalOptions, ProjectOptions};
use formwork_absorb::{Absorbed, Change, Drifted, Guard};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Json, ProjectId, SourceFile};
use formwork_forma::variables::{Findings, examples, examples_for_empty, findings};
use formwork_forma::{Editable, Expander, Forma, FormaError, FormaRequest, Invalid, SourceInputs};
use formwork_secret::{MIN_SECRET_BYTES, REDACTED, Redactor};
use indexmap::IndexMap;
use pkl_core::ModuleSource;
use pkl_core::reader::{file_path, file_uri};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An evaluator for one forma.
pub struct FormaHost {
    host: Host,
    module: ModuleSource,
    /// The forma's file, unless the command is a destroy, which a version's schema never stops.
    checked_file: Option<PathBuf>,
    expander: Option<InformedSources>,
}

/// The labels of a forma's declarations, which can often be told although their values need a lookup.
#[derive(serde::Deserialize)]
pub(super) struct Outline {
    pub(super) stacks: Vec<String>,
    pub(super) targets: Vec<String>,
    pub(super) policies: Vec<String>,
}

impl FormaHost {
    /// Creates the evaluator for a forma's file, in the nearest project above it. `given` holds the values of its
    /// properties; the forma reads `command` and `mode` as `$cmd` and `$mode`.
    ///
    /// # Errors
    /// The file or its project can't be read.
    pub(super) fn new(
        context: &Context,
        file: &Path,
        given: &[Assignment],
        command: &str,
        mode: &str,
    ) -> Result<Self, EvalError> {
        let read = |source| EvalError::Read { name: file.display().to_string(), source };
        let path = std::path::absolute(file).map_err(read)?;
        // The file must exist, unless an editor's unsaved text takes its place.
        if context.confinement.as_ref().and_then(|confinement| confinement.buffer(&path)).is_none() {
            path.metadata().map_err(read)?;
        }
        let module = ModuleSource::file(&path).map_err(read)?;
        Self::of_module(context, path, module, given, command, mode)
    }

    /// Creates the evaluator for a text without properties, as if it were in `file`, which need not exist.
    ///
    /// # Errors
    /// The project can't be read.
    pub(super) fn of_text(context: &Context, file: &Path, text: &str) -> Result<Self, EvalError> {
        let read = |source| EvalError::Read { name: file.display().to_string(), source };
        let path = std::path::absolute(file).map_err(read)?;
        let module = ModuleSource::Text { uri: file_uri(&path).map_err(read)?, text: text.to_owned() };
        Self::of_module(context, path, module, &[], "eval", "none")
    }

    fn of_module(
        context: &Context,
        path: PathBuf,
        module: ModuleSource,
        given: &[Assignment],
        command: &str,
        mode: &str,
    ) -> Result<Self, EvalError> {
        let assignment =
            |name: &str, value: &str| Assignment { name: name.to_owned(), value: Some(value.to_owned()) };
        let mut property = given.to_vec();
        property.extend([assignment("$cmd", command), assignment("$mode", mode)]);
        let project_dir = path.parent().and_then(nearest_project);
        let directory = project_dir.as_deref().or(path.parent()).unwrap_or(&path);
        let context =
            &Context { read_root_values: Some(values_for_root), ..confined::rooted(context, directory) };
        let mut expander = context.sources.map(|new| new(context, directory, command));
        // A confined evaluation may run neither Helm nor kustomize, so only sources that need no program are expanded.
        if let Some(root) = context.confinement.as_ref().and_then(|confinement| confinement.root.clone()) {
            let directory = directory.to_owned();
            expander = expander.map(|expander| Arc::new(PlainSources { expander, directory, root }) as _);
        }
        let expander = expander.map(|expander| InformedSources::new(expander, &context.lookups));
        let project =
            ProjectOptions { no_project: project_dir.is_none(), project_dir, ..ProjectOptions::default() };
        let options =
            EvalOptions { property, forma_limits: Some(limits::chosen(context)?), ..EvalOptions::default() };
        let host = Host::resolving(context, &options, &project)?;
        host.secrecy.activate();
        Ok(Self { host, module, expander, checked_file: (command != "destroy").then_some(path) })
    }

    /// Evaluates the forma, and returns its declarations and warnings.
    ///
    /// # Errors
    /// The evaluation fails, or the forma is invalid.
    pub(super) fn evaluate(&self) -> Result<(Forma, Diagnostics), FormaError> {
        let base = Self::base();
        let project = ProjectId::from("");
        let request =
            FormaRequest { drawn: Some(&self.host.drawn), ..self.request(base.as_deref(), &project) };
        self.host.lookups.begin();
        let Host { evaluator, secrecy, lookups, .. } = &self.host;
        if let Some(sources) = &self.expander {
            sources.begin();
        }
        // `secrecy` may evaluate the forma again. The lookups and sources are told when an evaluation is such a repeat.
        let repeating = |again: &mut dyn FnMut()| match &self.expander {
            Some(sources) => sources.repeating(|| lookups.repeating(again)),
            None => lookups.repeating(again),
        };
        let mut evaluated = self.watched(|| secrecy.evaluate(evaluator, &request, repeating));
        if let Err(FormaError::Evaluate(error)) = &mut evaluated {
            limits::add_hint(error);
        }
        // The parsed syntax trees are cached even if the evaluation failed.
        self.host.keep_trees();
        let (mut forma, mut warnings) = evaluated?;
        if self.host.roots.unlink_own_stacks(&forma) {
            return self.evaluate();
        }
        // Complete the forma with the lookups and sources that the evaluation used.
        self.host.lookups.add_made(&mut forma);
        self.check_lookups(&forma)?;
        if let Some(sources) = &self.expander {
            sources.add_recorded(&mut forma);
        }
        forma.guard_credentials(formwork_platform::Platform::catalog);
        warnings.extend(self.host.roots.complete(&mut forma));
        reject_errors(self.host.roots.take_ephemeral(&mut forma), &forma)?;
        forma.inputs = Some(SourceInputs::from_forma(&forma, &self.variables()));
        Ok((forma, warnings))
    }

    /// The text of an expression in the forma's module, with its secret variables masked.
    ///
    /// # Errors
    /// It cannot be evaluated. The message lacks the secrets that `redactor` knows too.
    pub(super) fn expression(&self, expression: &str, redactor: &Redactor) -> Result<String, LoadError> {
        let Host { evaluator, secrecy, lookups, .. } = &self.host;
        let repeating = |again: &mut dyn FnMut()| lookups.repeating(again);
        let mut text = self.watched(|| secrecy.expression(evaluator, &self.module, expression, repeating));
        if let Err(FormaError::Evaluate(error)) = &mut text {
            error.message = redactor.redact(&error.message).into_owned();
        }
        text.map_err(|error| self.failure(error))
    }

    /// The request for an evaluation. `project` has no name: the server chooses it, and references are within that one.
    fn request<'a>(&'a self, base: Option<&'a Path>, project: &'a ProjectId) -> FormaRequest<'a> {
        let expander = self.expander.as_ref().map(|sources| sources as &dyn Expander);
        FormaRequest { module: &self.module, base, project, drawn: None, expander }
    }

    /// Checks a forma against its project's own schema packages, and records their versions in it.
    pub(super) fn check_against_own_packages(&self, forma: &mut Forma) -> Result<(), LoadError> {
        let imports_of = |file| self.import_graph(file, "imports.keys").unwrap_or_default();
        let imports = self.checked_file.as_deref().map(|file| move || imports_of(file));
        super::own_package::record_and_check(&self.host, forma, imports)
    }

    /// Rejects a lookup that bypasses the declaration of its target, and one in the forma's properties, which `--help`
    /// and the parser of flags evaluate without a server.
    fn check_lookups(&self, forma: &Forma) -> Result<(), FormaError> {
        if forma.lookups.is_empty() {
            return Ok(());
        }
        let reader = &self.host.lookups;
        let mut found = Diagnostics::default();
        found.extend(
            reader.misdirected(forma).or_else(|| reader.made_by_properties(|| drop(self.properties()))),
        );
        reject_errors(found, forma)
    }

    /// The values that the forma has read, by `prop:NAME` and `env:NAME`, without those that name the command.
    pub(super) fn variables(&self) -> BTreeMap<String, String> {
        let mut values = self.host.read_values();
        values.retain(|name, _| !name.starts_with("prop:$"));
        values
    }

    /// Edits the forma's modules to match the drift. Later evaluations see the edits, though no file is written.
    ///
    /// # Errors
    /// It can't be evaluated again.
    pub fn absorb<'d>(
        &self,
        forma: &Forma,
        drifted: &'d [Drifted],
        guard: Guard<'_>,
    ) -> Result<Absorbed<'d>, LoadError> {
        let changes: Vec<_> = drifted.iter().flat_map(Drifted::changes).collect();
        self.absorb_changes(forma, drifted, &changes, guard)
    }

    /// Like [`Self::absorb`], for some of the changes.
    pub(super) fn absorb_changes<'d>(
        &self,
        forma: &Forma,
        drifted: &[Drifted],
        changes: &[Change<'d>],
        guard: Guard<'_>,
    ) -> Result<Absorbed<'d>, LoadError> {
        let base = Self::base();
        let project = ProjectId::from("");
        let request = self.request(base.as_deref(), &project);
        let Host { evaluator, drafts, .. } = &self.host;
        let editable = Editable { forma, request, evaluator, drafts };
        formwork_forma::absorb_changes(editable, drifted, changes, guard).map_err(|error| self.failure(error))
    }

    /// Makes later evaluations read these texts in place of the files that have their names.
    pub(super) fn set_drafts<'f>(&self, drafts: impl IntoIterator<Item = &'f SourceFile>) {
        let base = Self::base().unwrap_or_default();
        let with_uri =
            |draft: &SourceFile| Some((file_uri(&base.join(&*draft.name)).ok()?, draft.text.clone()));
        self.host.drafts.set(drafts.into_iter().filter_map(with_uri));
    }

    /// Evaluates the forma with these texts, each with its URI, in place of files. `None` if that fails.
    pub(super) fn evaluate_drafts(&self, drafts: Vec<(String, Arc<str>)>) -> Option<Forma> {
        self.host.drafts.set(drafts.into_iter());
        self.evaluate().ok().map(|(forma, _)| forma)
    }

    /// The URIs of a module of this project and of all that it imports, without evaluating any. `None` if one of them
    /// cannot be read.
    pub(super) fn imports_of(&self, file: &Path) -> Option<Vec<String>> {
        self.import_graph(file, "resolvedImports.values")
    }

    /// The URIs in a part of a module's import graph.
    fn import_graph(&self, file: &Path, part: &str) -> Option<Vec<String>> {
        let uri = Json::from(file_uri(file).ok()?);
        let expression = format!(r#"import("pkl:analyze").importGraph(Set({uri})).{part}"#);
        let module = ModuleSource::Text { uri: "repl:text".to_owned(), text: String::new() };
        let tree = self.watched(|| self.host.evaluator.evaluate_expression(&module, &expression)).ok()?;
        pkl_core::from_tree(&tree).ok()
    }

    /// Evaluates only the forma's outline; `None` if that fails.
    pub(super) fn outline(&self) -> Option<Outline> {
        let tree = self
            .watched(|| self.host.evaluator.evaluate_expression(&self.module, "module.`$contents`.outline"));
        pkl_core::from_tree(&tree.ok()?).ok()
    }

    /// The values that can be given on the command line, by name.
    ///
    /// # Errors
    /// They can't be evaluated.
    pub(super) fn properties(&self) -> Result<IndexMap<Arc<str>, Json>, FormaError> {
        self.watched(|| formwork_forma::properties(&self.host.evaluator, &self.module))
    }

    /// Validates each of the forma's variables separately, and returns the missing and invalid ones.
    pub(super) fn findings(&self) -> Findings {
        self.watched(|| findings(&self.host.evaluator, &self.module))
    }

    /// The text of a dummy value for each variable without a value, by its flag.
    pub(super) fn examples(&self) -> BTreeMap<String, String> {
        self.watched(|| examples(&self.host.evaluator, &self.module))
    }

    /// The same for each variable that is empty or null, since no value was given.
    pub(super) fn examples_for_empty(&self) -> BTreeMap<String, String> {
        self.watched(|| examples_for_empty(&self.host.evaluator, &self.module))
    }

    /// The top-level properties of a module that holds plain values.
    ///
    /// # Errors
    /// It cannot be evaluated, or its values are not data.
    pub(super) fn values(&self, file: &Path) -> Result<serde_json::Map<String, Json>, EvalError> {
        let tree = self.watched(|| self.host.evaluator.evaluate_module(&self.module));
        let tree = tree.map_err(|error| self.host.linked(error))?;
        pkl_core::from_tree(&tree).map_err(|error| EvalError::Read {
            name: file.display().to_string(),
            source: std::io::Error::new(std::io::ErrorKind::InvalidData, error.to_string()),
        })
    }

    /// The directory that source locations are shown relative to.
    fn base() -> Option<PathBuf> {
        working_directory(None).ok()
    }

    /// Whether the evaluation has read an external property.
    pub(super) fn asked_for(&self, name: &str) -> bool {
        self.host.asked_for(name)
    }

    /// The variables of the Terraform root modules that the evaluation has read.
    pub(super) fn root_variables(&self) -> impl Iterator<Item = String> {
        self.host.roots.variables().into_iter()
    }

    pub(super) fn context(&self) -> &Context {
        &self.host.context
    }

    /// Converts an error of this forma, to diagnostics with source locations where that is possible.
    pub(super) fn failure(&self, error: FormaError) -> LoadError {
        // Each use of a root module would repeat its error, which is not in the forma.
        if let Some(message) = self.host.roots.failure() {
            let mut diagnostics = Diagnostics::default();
            diagnostics.push(Diagnostic::error(
                ErrorCode::EvaluationFailed,
                formwork_core_model::Path::root(),
                message,
            ));
            return LoadError::Invalid { diagnostics, map: Box::default() };
        }
        let error = match error {
            FormaError::Evaluate(error) => {
                let text = |uri: &str| self.source_text(&file_path(uri)?);
                // An error that cannot be converted to diagnostics stays an error of the evaluator.
                let stopped = Invalid::stopped(&error, Self::base().as_deref(), text);
                stopped.map_or_else(|| self.host.linked(*error).into(), LoadError::from)
            }
            FormaError::Invalid(invalid) => {
                invalid.with_unparsed_files(|name| self.source_text(&Self::base()?.join(name))).into()
            }
            error => UsageError::Module(Box::new(error)).into(),
        };
        let error = match error {
            LoadError::Invalid { diagnostics, map } => LoadError::Invalid {
                diagnostics: super::imports::with_suggestions(&self.host, diagnostics, &map),
                map,
            },
            error => error,
        };
        let Host { evaluator, secrecy, lookups, .. } = &self.host;
        // A failed lookup may be the real cause of the error.
        lookups.explain(error, |text| secrecy.masked(evaluator, &self.module, text))
    }

    /// The text of a module's file, with an editor's unsaved changes.
    fn source_text(&self, path: &Path) -> Option<String> {
        let unsaved = self.host.context.confinement.as_ref().and_then(|confinement| confinement.buffer(path));
        unsaved.map(|text| text.to_string()).or_else(|| formwork_diagnostics::text::read(path).ok())
    }

    /// Runs an evaluation under the watchdog, which tells the observer if it is far past a time or memory limit.
    fn watched<T>(&self, evaluate: impl FnOnce() -> T) -> T {
        limits::watched(&self.host.context, &self.host.limits, evaluate)
    }
}

/// Fails with these diagnostics of a forma if one is an error.
fn reject_errors(found: Diagnostics, forma: &Forma) -> Result<(), FormaError> {
    if !found.has_errors() {
        return Ok(());
    }
    Err(FormaError::Invalid(Box::new(Invalid { found, source_map: forma.redacted_source() })))
}

/// The value of an expression in the forma's module, as text. References are placeholders, and secrets are masked.
///
/// # Errors
/// The forma or the expression cannot be evaluated.
pub fn expression(context: &Context, input: &FormaInput<'_>, expression: &str) -> Result<String, LoadError> {
    // Only the whole forma shows which plain strings end up in secret properties.
    let (host, evaluated) = evaluate(context, input)?;
    let mut secrets = secrets_of(Some(&host), &evaluated.forma);
    secrets.extend(evaluated.forma.hidden_texts());
    let mut redactor = Redactor::new();
    for secret in &secrets {
        redactor.add(secret);
    }
    let mut text = redactor.redact(&host.expression(expression, &redactor)?).into_owned();
    // The redactor does not search for a short secret, so that is masked where it is a whole string.
    for secret in secrets.iter().filter(|secret| (1..MIN_SECRET_BYTES).contains(&secret.expose().len())) {
        if text == *secret.expose() {
            return Ok(REDACTED.to_owned());
        }
        text = text.replace(&Value::from(secret.expose().as_str()).to_string(), &format!("\"{REDACTED}\""));
    }
    Ok(text)
}
