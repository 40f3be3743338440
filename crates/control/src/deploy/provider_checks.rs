//! Asks the handlers and plugins that support `validate` to check declarations before anything is changed.

use super::Deployer;
use crate::{ControlError, Principal};
use formwork_handler::Known;
use formwork_model::{
    Catalog as _, Desired, Diagnostic, DiagnosticCode, Diagnostics, Expr, ExprLeaf, Json, Path,
    ResourceDesired, Schema, Secret, Segment, SourceMap, WireCode,
};
use formwork_plugin::{PluginError, PropertyProblem, ResourcePlugin, ValidateRequest};
use formwork_secret::Redactor;
use futures_util::stream::{self, StreamExt as _};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

/// How many handlers are asked side by side.
const PARALLEL: usize = 8;
/// The longest message of a handler that is shown, in characters.
const LONGEST_MESSAGE: usize = 2048;

impl Deployer {
    /// Calls `validate` for each resource whose type supports it, within the limits of the caller. Call it only
    /// for valid declarations and an authorised caller. It stops at the first handler that fails.
    ///
    /// # Errors
    /// `FORMATION_HANDLER_FAILED`: a handler could not say; `RATE_LIMITED`.
    pub(crate) async fn ask_handlers(
        &self,
        p: &Principal,
        desired: &Desired,
    ) -> Result<Diagnostics, ControlError> {
        let resources = desired.stacks.iter().flat_map(|stack| &stack.resources);
        self.ask_handlers_of(p, desired, resources).await
    }

    /// The same about some of the resources.
    ///
    /// # Errors
    /// As there.
    pub(crate) async fn ask_handlers_of<'r>(
        &self,
        p: &Principal,
        desired: &Desired,
        resources: impl Iterator<Item = &'r ResourceDesired> + Send,
    ) -> Result<Diagnostics, ControlError> {
        let asked: Vec<_> = resources.filter_map(|it| Some((it, self.validator(it)?))).collect();
        let mut all = Diagnostics::default();
        if asked.is_empty() {
            return Ok(all);
        }
        let slot = self.handler_limits.enter(&p.owner)?;
        let mut answers: Vec<Answer<'_>> = Vec::with_capacity(asked.len());
        for (resource, (plugin, schema)) in asked {
            let slot = &slot;
            // A request copies the properties, so it is made only when its turn has come.
            answers.push(Box::pin(async move {
                let (validation, request) = Validation::of(resource, schema);
                validation.diagnostics(slot.call(plugin.validate(request)).await, &desired.source_map)
            }));
        }
        // In the order of the declaration, whoever answers first.
        let mut answers = stream::iter(answers).buffered(PARALLEL);
        while let Some(found) = answers.next().await {
            all.extend(found?);
        }
        all.locate(|diagnostic| desired.source_map.place(&diagnostic.path));
        Ok(all)
    }

    /// The plugin that validates a resource, and its type's schema; `None` if nobody is asked.
    fn validator(&self, resource: &ResourceDesired) -> Option<(Arc<dyn ResourcePlugin>, Arc<Schema>)> {
        let rules = self.catalog.get(&resource.type_name).filter(|rules| rules.capabilities().validate)?;
        Some((self.registry.plugin(&resource.type_name)?, Arc::clone(rules.schema())))
    }
}

/// What a handler will find.
type Answer<'a> = Pin<Box<dyn Future<Output = Result<Vec<Diagnostic>, ControlError>> + Send + 'a>>;

/// What is needed to turn the response to a `validate` call into diagnostics.
struct Validation<'r> {
    resource: &'r ResourceDesired,
    schema: Arc<Schema>,
    /// What it was not told, since it is not known yet.
    left_out: Vec<Path>,
    redactor: Redactor,
}

impl<'r> Validation<'r> {
    fn of(resource: &'r ResourceDesired, schema: Arc<Schema>) -> (Self, ValidateRequest) {
        let (redactor, secret_paths) = secrets_of(&resource.properties, &schema);
        let (properties, left_out) = Known::of(&resource.properties).without_unknown();
        let request = ValidateRequest {
            resource_type: resource.type_name.clone(),
            label: resource.label.clone(),
            properties,
            secret_paths,
        };
        (Self { resource, schema, left_out, redactor }, request)
    }

    fn diagnostics(
        &self,
        answer: Result<Vec<PropertyProblem>, PluginError>,
        source: &SourceMap,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let Self { resource, left_out, redactor, .. } = self;
        let problems = answer.map_err(|error| failed(error, resource, redactor))?;
        // What a handler says of something it was not told says nothing.
        let told = |problem: &PropertyProblem| {
            !left_out.iter().any(|path| !path.is_root() && path.contains(&problem.path))
        };
        let told = problems.into_iter().filter(told);
        Ok(told.map(|problem| self.diagnostic(&problem, source)).collect())
    }

    fn diagnostic(&self, problem: &PropertyProblem, source: &SourceMap) -> Diagnostic {
        let path = self.resource.properties_path.join(&problem.path);
        // Plugins leave out the subject. The messages of custom types are passed on unchanged.
        let lacks_subject = self.resource.target.is_some()
            && !problem.path.is_root()
            && ["must ", "is "].iter().any(|verb| problem.message.starts_with(verb));
        let subject = if lacks_subject { format!("`{}` ", problem.path) } else { String::new() };
        let message = shown(&format!("{subject}{}", problem.message), &self.redactor);
        let hint = self.quoting_hint(problem, &path, source);
        Diagnostic { hint, ..Diagnostic::error(DiagnosticCode::InvalidValue, path, message) }
    }

    /// The hint for a number or Boolean where a string is required. Clients mask the values of types that they do
    /// not know, so the hint shows the value as it is written, if the schema says that it is not a secret.
    fn quoting_hint(&self, problem: &PropertyProblem, path: &Path, source: &SourceMap) -> Option<String> {
        let value = self.resource.properties.at(&problem.path)?;
        if !problem.message.ends_with("must be a string")
            || !matches!(value, Expr::Plain(Json::Number(_) | Json::Bool(_)))
        {
            return None;
        }
        let is_public = matches!(problem.path.segments(), [Segment::Key(name)]
            if self.schema.property(name).is_some_and(|it| !it.hint.write_only && !it.hint.opaque));
        let written = source.node(path).filter(|_| is_public).and_then(|node| {
            source
                .files
                .get(usize::from(node.span.file))?
                .text
                .get(node.span.start as usize..node.span.end as usize)
        });
        let literal = written.filter(|text| text.parse::<f64>().is_ok() || text.parse::<bool>().is_ok());
        Some(literal.map_or_else(|| "quote it".to_owned(), |text| format!("quote it: \"{text}\"")))
    }
}

fn failed(error: PluginError, resource: &ResourceDesired, redactor: &Redactor) -> ControlError {
    let message = shown(&error.to_string(), redactor);
    let (code, mut meta) = match error {
        PluginError::Failed { code, meta, .. } => (code, meta),
        _ => (WireCode::PluginUnavailable, serde_json::json!({})),
    };
    if let Some(facts) = meta.as_object_mut() {
        facts.insert("logical_id".to_owned(), resource.label.as_str().into());
    }
    ControlError::new(code, message).with_meta(meta)
}

/// A handler's words, without the secrets that it was sent.
fn shown(text: &str, redactor: &Redactor) -> String {
    let redacted = redactor.redact(text);
    match redacted.char_indices().nth(LONGEST_MESSAGE) {
        Some((cut, _)) => format!("{}…", &redacted[..cut]),
        None => redacted.into_owned(),
    }
}

/// What must not be shown of a declaration: its secrets, and what stands where credentials do.
fn secrets_of(properties: &Expr, schema: &Schema) -> (Redactor, Vec<Path>) {
    let (mut redactor, mut paths) = (Redactor::new(), Vec::new());
    properties.for_each_leaf(&mut |path, leaf| {
        if let ExprLeaf::Secret(secret) = leaf {
            redactor.add_json(secret.expose());
            paths.push(path.clone());
        }
    });
    let opaque = schema.properties.iter().filter(|(_, property)| property.hint.opaque);
    for (name, _) in opaque {
        let path = Path::of([name]);
        if let Some(Expr::Plain(value)) = properties.at(&path) {
            let value: Secret<Json> = Secret::new(value);
            redactor.add_json(value.expose());
            paths.push(path);
        }
    }
    (redactor, paths)
}
