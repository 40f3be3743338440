//! Sources: YAML, kustomizations and charts that a forma includes. This code runs in the client, not in the plugin's
//! process.
//!
//! A [`Renderer`] produces documents. They get their namespaces, pass through the forma's rules, are checked, and
//! become resources with the labels that `import manifests` would give them.

pub mod cluster;
mod definitions;
pub mod files;
mod kustomize;
pub(crate) mod leaves;
mod marks;
mod objects;
mod patch;
pub mod program;
pub(crate) mod release;
mod rules;
mod stages;
#[cfg(test)]
mod tests;
mod unstable;

use crate::capabilities::Capabilities;
use crate::helm::{Outcome, RenderContext};
use crate::kinds::MINORS;
use crate::manifests::{FileLine, Manifest, Problem};
use formwork_core_model::{Diagnostic, ErrorCode, Expr, Json, Path, PathPattern, ReplaceOrder, sha256_hex};
use formwork_forma_model::expansion::{Expander, Expansion, SourceCall};
use formwork_forma_model::wire;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;

/// How to delete the objects of a source.
pub(crate) const UNINSTALL: &str = "remove it from the forma and apply, or run `formwork destroy --query stack:NAME` if its stack has nothing else";

/// Produces the documents of one kind of source.
pub trait Renderer: Send + Sync {
    /// Reads the documents, or renders them for a cluster. The call blocks. It is made once for each distinct set of arguments.
    ///
    /// # Errors
    /// Every mistake that was found. None may quote a secret.
    fn render(
        &self,
        request: &Request<'_>,
        _: &Capabilities,
        _: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>>;

    /// The facts about its cluster that a source reads. By default there are none.
    ///
    /// # Errors
    /// As for [`render`](Self::render).
    fn needs(&self, _request: &Request<'_>) -> Result<cluster::Needs, Vec<Diagnostic>> {
        Ok(cluster::Needs::default())
    }

    /// Whether its documents are installed as Helm would install them.
    fn is_chart(&self) -> bool {
        false
    }

    /// Rearranges the documents once they have their namespaces and the rules have been applied. By default it honours
    /// the annotations of Helm, since the documents may be a chart's output.
    ///
    /// # Errors
    /// As for [`render`](Self::render).
    fn arrange(
        &self,
        _request: &Request<'_>,
        documents: Vec<Document>,
    ) -> Result<Vec<Document>, Vec<Diagnostic>> {
        objects::with_helms_annotations(documents)
    }
}

/// A source to render.
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// Its label.
    pub label: &'a str,
    /// The stack of its resources.
    pub stack: &'a str,
    /// Its properties that are not hidden.
    pub settings: &'a Expr,
    /// The parts of those that look plain, but depend on a secret variable.
    pub secret_settings: &'a [Path],
    /// The namespace of objects that name none, if it sets one.
    pub namespace: Option<&'a str>,
    /// The minor version of its target. It need not have a schema.
    pub minor: u32,
    /// The project's directory, which relative paths start from.
    pub directory: &'a std::path::Path,
    /// The command that evaluates the forma: `apply`, `destroy` or `eval`.
    pub command: &'a str,
    /// The configuration of its target, if the forma declares that.
    pub target_config: Option<&'a Expr>,
}

impl Request<'_> {
    /// A setting, if it has a value without secrets and references.
    pub fn setting(&self, name: &str) -> Option<Json> {
        self.settings.at(&Path::of([name]))?.into_plain().filter(|value| !value.is_null())
    }

    /// A setting that is a plain string.
    pub fn text(&self, name: &str) -> Option<String> {
        self.setting(name)?.as_str().map(str::to_owned)
    }

    /// Whether a setting is `true`.
    fn is_set(&self, name: &str) -> bool {
        self.setting(name) == Some(Json::Bool(true))
    }
}

/// The output of a renderer.
#[derive(Clone, Default)]
pub struct Rendered {
    /// The objects, in order.
    pub documents: Vec<Document>,
    /// Remarks about them.
    pub warnings: Vec<Diagnostic>,
    /// For a chart, the facts that decide about its next revision.
    pub outcome: Outcome,
}

/// One object of a source. It has no `Debug`, since the values of a Secret are not marked yet.
#[derive(Clone)]
pub struct Document {
    /// Where it begins.
    pub place: FileLine,
    /// Whether that is in a file of the user's, and not in a program's output.
    pub is_file: bool,
    /// The manifest. Secrets and references may be anywhere but in its version, kind, name and namespace.
    pub object: Expr,
    /// The options of its resource.
    pub options: ObjectOptions,
}

impl Document {
    /// An object in a program's output.
    pub fn rendered(manifest: Manifest) -> Self {
        let Manifest { place, object, .. } = manifest;
        Self { place, is_file: false, object: object.into(), options: ObjectOptions::default() }
    }
}

/// The options of an object's resource. A rule overrides those that a renderer sets.
#[derive(Clone, Debug, Default)]
pub struct ObjectOptions {
    /// Whether a plan that would delete or replace it is rejected.
    pub protect: Option<bool>,
    /// Whether it stays in the cluster when its resource is removed.
    pub retain: Option<bool>,
    /// Whether it is taken over if it exists; by default, as the source says.
    pub adopt: Option<bool>,
    /// Whether calls wait for its readiness and deletion.
    pub wait_for_ready: Option<bool>,
    /// Its replacement order.
    pub replace_order: Option<ReplaceOrder>,
    /// The paths in the manifest whose changes are ignored.
    pub ignore_changes: Vec<PathPattern>,
    /// The positions of the documents that it depends on. Those that are left out are dropped.
    pub after: Vec<usize>,
    /// Whether its write reads the other objects, which therefore wait for it.
    pub reads_others: bool,
    /// Its previous label.
    pub alias: Option<String>,
}

fn path_of(setting: &str) -> Path {
    if setting.is_empty() { Path::root() } else { Path::of([setting]) }
}

/// An error that is shown at a property of the source, or at the source itself if the name is empty.
pub fn error(setting: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::error(ErrorCode::InvalidValue, path_of(setting), message)
}

/// A warning that is shown where an [`error`] would be.
pub fn warning(setting: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::warning(ErrorCode::InvalidValue, path_of(setting), message)
}

/// The error for a mistake in a manifest. If that is in a program's output, it is shown at the source.
pub fn problem(problem: &Problem, is_file: bool) -> Diagnostic {
    let mut message = problem.message.clone();
    if let Some(first) = message.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    located(error("", message), &problem.place, is_file)
}

/// Points a diagnostic at a line of the user's file. A place in a program's output becomes a note instead.
fn located(diagnostic: Diagnostic, place: &FileLine, is_file: bool) -> Diagnostic {
    if !is_file {
        return diagnostic.note(format!("in: {place}"));
    }
    let file = place.file.as_str().into();
    let line = u32::try_from(place.line).unwrap_or(u32::MAX);
    diagnostic.at(Some(formwork_core_model::SourceRange {
        file,
        line,
        column: 1,
        end_line: line,
        end_column: 2,
    }))
}

/// Expands the sources of one forma.
pub struct Sources {
    directory: PathBuf,
    command: String,
    renderers: Vec<(&'static str, Box<dyn Renderer>)>,
    /// The output for each request, by its digest.
    rendered: Mutex<HashMap<String, Rendered>>,
    /// The secret settings that any call has named, by the label of the source.
    secret_settings: Mutex<HashMap<String, Vec<Path>>>,
    /// The render context that each chart was last rendered in, by its stack, its target and its label.
    render_contexts: Mutex<HashMap<[String; 3], RenderContext>>,
    schemas: objects::Schemas,
    /// The minor version of a source and a target that name none.
    default_minor: u32,
}

impl Sources {
    /// Knows files of YAML and kustomizations. Relative paths start from `directory`.
    pub fn new(directory: &std::path::Path, command: &str) -> Self {
        Self {
            directory: directory.to_owned(),
            command: command.to_owned(),
            renderers: Vec::new(),
            rendered: Mutex::default(),
            render_contexts: Mutex::default(),
            secret_settings: Mutex::default(),
            schemas: objects::Schemas::default(),
            default_minor: *MINORS.end(),
        }
        .with("manifests", Box::new(files::Files))
        .with("kustomize", Box::new(kustomize::Kustomize))
    }

    /// Adds the renderer for the sources whose `renderer` is this name.
    #[must_use]
    pub fn with(mut self, name: &'static str, renderer: Box<dyn Renderer>) -> Self {
        self.renderers.push((name, renderer));
        self
    }

    /// Takes account of the versions that the project adds, such as `v1.37`: the highest version is the default.
    #[must_use]
    pub fn with_added_versions(mut self, versions: &[String]) -> Self {
        let added = versions.iter().filter_map(|version| crate::schema::any_minor(version));
        self.default_minor = added.fold(self.default_minor, u32::max);
        self
    }

    /// Adds the secret settings of a call to those of earlier calls for the same source, and returns them all.
    fn secret_settings(&self, call: &SourceCall<'_>) -> Vec<Path> {
        let mut all = self.secret_settings.lock();
        let known = all.entry(call.label.to_owned()).or_default();
        for path in call.expansion_context.secret_settings {
            if !known.contains(path) {
                known.push(path.clone());
            }
        }
        known.clone()
    }

    /// Fills in an expansion, or returns its errors.
    fn expand_into(&self, call: &SourceCall<'_>, expansion: &mut Expansion) -> Result<(), Vec<Diagnostic>> {
        let Some((_, renderer)) = self.renderers.iter().find(|(name, _)| *name == call.renderer) else {
            return Err(vec![error("", format!("There is no renderer `{}`", call.renderer))]);
        };
        let namespace = call.settings.at(&Path::of(["namespace"]));
        if namespace.as_ref().is_some_and(|value| value.as_plain().is_none()) {
            let unknown = error("namespace", "The namespace of a source must be known before the apply");
            return Err(vec![
                unknown.hint("write its name, or use `.res.name` of a namespace in this forma"),
            ]);
        }
        let secret_settings = self.secret_settings(call);
        let request = Request {
            label: call.label,
            stack: call.stack,
            settings: call.settings,
            secret_settings: &secret_settings,
            namespace: namespace.as_ref().and_then(Expr::as_plain).and_then(Json::as_str),
            minor: minor(call).map_err(|diagnostic| vec![diagnostic])?.unwrap_or(self.default_minor),
            directory: &self.directory,
            command: &self.command,
            target_config: call.target_config,
        };
        stages::expand(self, call, &**renderer, &request, expansion)
    }

    /// Renders a source, or returns the cached output of an equal request. An output without objects is an error.
    fn render(
        &self,
        name: &str,
        renderer: &dyn Renderer,
        request: &Request<'_>,
        capabilities: &Capabilities,
        render_context: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        let settings = wire::write_value(request.settings);
        let seen = json!([capabilities, render_context, render_context.real]);
        let key = json!([name, request.label, request.stack, request.minor, settings, seen]);
        let key = sha256_hex(key.to_string().as_bytes());
        let mut cache = self.rendered.lock();
        if let Some(known) = cache.get(&key) {
            return Ok(known.clone());
        }
        let output = renderer.render(request, capabilities, render_context)?;
        if output.documents.is_empty() && !output.outcome.is_question() {
            return Err(vec![no_objects_error(
                "",
                &format!("The source `{}` has no objects", request.label),
            )]);
        }
        cache.insert(key, output.clone());
        Ok(output)
    }
}

/// The error for a source without objects, whose plan would delete all that it had.
fn no_objects_error(setting: &str, message: &str) -> Diagnostic {
    error(setting, message).hint(format!("to delete the objects that it had, {UNINSTALL}"))
}

/// The minor version that a source names, or else its target.
fn minor(call: &SourceCall<'_>) -> Result<Option<u32>, Diagnostic> {
    let setting =
        |value: &Expr, name: &str| value.at(&Path::of([name]))?.into_plain().filter(|value| !value.is_null());
    let of_target = |name: &str| call.target_config.and_then(|config| setting(config, name));
    if of_target("Type").is_some_and(|type_name| type_name != crate::NAMESPACE) {
        let message = format!("The target of the source `{}` is not a Kubernetes cluster", call.label);
        return Err(error("", message).hint("set its `target`; by default it is the forma's first"));
    }
    let Some(version) = setting(call.settings, "kubernetesVersion").or_else(|| of_target("ApiVersion"))
    else {
        return Ok(None);
    };
    let number = version.as_str().and_then(crate::schema::any_minor).map(Some);
    number.ok_or_else(|| error("kubernetesVersion", format!("{version} is not a version of Kubernetes")))
}

impl Expander for Sources {
    /// Turns a source into its resources, or into diagnostics if it cannot be rendered.
    fn expand(&self, call: &SourceCall<'_>) -> Expansion {
        let mut expansion = Expansion::default();
        if let Err(mut found) = self.expand_into(call, &mut expansion) {
            if self.command == "destroy"
                && let Some(last) = found.last_mut()
            {
                let command = format!("formwork destroy --query stack:{}", call.stack);
                last.notes.push(format!("`{command}` destroys the stack without its forma"));
            }
            expansion.found.extend(found);
        }
        expansion
    }
}

impl fmt::Debug for Sources {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Sources").field("directory", &self.directory).finish_non_exhaustive()
    }
}
