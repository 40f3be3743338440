//! Asks the handlers and plugins that support `validate` to check declarations before anything is changed.

use crate::consult::ProviderPlanner;
use crate::shared::handler_limits::RequestSlot;
use formwork_core_model::{
    Catalog as _, Desired, Diagnostic, Diagnostics, ErrorCode, Expr, ExprLeaf, Json, Path, ResourceDesired,
    Schema, Secret, Segment, SourceMap, Subject, shortened,
};
use formwork_engine::PartRedactor;
use formwork_engine::progress::{self, Phase};
use formwork_handler::Known;
use formwork_identity::Principal;
use formwork_plugin::{PluginError, PropertyProblem, ResourcePlugin, ValidateRequest};
use formwork_secret::Redactor;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The maximum number of resources that are validated at once.
const PARALLEL: usize = 8;
/// The maximum displayed length of a handler's message, in characters.
const MAX_MESSAGE_CHARS: usize = 2048;

impl ProviderPlanner {
    /// Calls `validate` for each resource whose type supports it, within the limits of the caller. Call it only
    /// for valid declarations and an authorised caller. It stops at the first handler that fails.
    ///
    /// # Errors
    /// `FORMATION_HANDLER_FAILED` if a handler fails; `RATE_LIMITED`.
    pub async fn ask_handlers(
        &self,
        principal: &Principal,
        desired: &Desired,
    ) -> Result<Diagnostics, ControlError> {
        self.ask_handlers_of(principal, desired, desired.resources()).await
    }

    /// Like [`ask_handlers`](Self::ask_handlers), but only for the given resources.
    ///
    /// # Errors
    /// The same as for [`ask_handlers`](Self::ask_handlers).
    pub async fn ask_handlers_of<'r>(
        &self,
        principal: &Principal,
        desired: &Desired,
        resources: impl Iterator<Item = &'r ResourceDesired> + Send,
    ) -> Result<Diagnostics, ControlError> {
        let asked: Vec<_> = resources.filter_map(|resource| self.with_validator(resource)).collect();
        if asked.is_empty() {
            return Ok(Diagnostics::default());
        }
        let _stage = Stage::for_desired("validate", desired);
        let _phase = progress::enter(Phase::Asking);
        let slot = self.handler_limits.enter(&principal.owner)?;
        let turns = Semaphore::new(PARALLEL);
        let mut answers: Vec<PendingDiagnostics<'_>> = Vec::new();
        for batch in batches(&asked) {
            let slot = &slot;
            let turns = &turns;
            // A request copies the properties, so it is built only when its turn comes.
            answers.push(Box::pin(async move {
                let _turns = turns.acquire_many(u32::try_from(batch.len()).unwrap_or(1)).await;
                validate(batch, slot, &desired.source_map).await
            }));
        }
        // Report in declaration order, whichever handler responds first.
        gather(answers, desired).await
    }

    /// Pairs a resource with the plugin that validates it; `None` if its type has no validator.
    fn with_validator<'r>(&self, resource: &'r ResourceDesired) -> Option<ResourceToValidate<'r>> {
        let rules =
            self.services.catalog.get(&resource.type_name).filter(|rules| rules.capabilities().validate)?;
        let plugin = self.services.registry.plugin(&resource.type_name)?;
        Some(ResourceToValidate { resource, plugin, schema: Arc::clone(rules.schema()) })
    }
}

/// A resource, with the plugin that validates it and its type's schema.
struct ResourceToValidate<'r> {
    resource: &'r ResourceDesired,
    plugin: Arc<dyn ResourcePlugin>,
    schema: Arc<Schema>,
}

/// Groups neighbours that can share a call to a plugin's process. A handler, which has no target, gets one at a time.
fn batches<'a, 'r>(asked: &'a [ResourceToValidate<'r>]) -> Vec<&'a [ResourceToValidate<'r>]> {
    let runs = asked.chunk_by(|previous, next| {
        previous.resource.target.is_some() && Arc::ptr_eq(&previous.plugin, &next.plugin)
    });
    runs.flat_map(|run| run.chunks(PARALLEL)).collect()
}

/// Validates resources that have one plugin.
async fn validate(
    batch: &[ResourceToValidate<'_>],
    slot: &RequestSlot,
    source: &SourceMap,
) -> Result<Vec<Diagnostic>, ControlError> {
    let Some(ResourceToValidate { plugin, .. }) = batch.first() else { return Ok(Vec::new()) };
    let mut validations = Vec::new();
    let mut requests = Vec::new();
    for ResourceToValidate { resource, schema, .. } in batch {
        let (validation, request) = Validation::from_resource(resource, Arc::clone(schema));
        validations.push(validation);
        requests.push(request);
    }
    let mut found = Vec::new();
    for (validation, answer) in validations.iter().zip(slot.call(plugin.validate_batch(requests)).await) {
        found.extend(validation.diagnostics(answer, source)?);
    }
    Ok(found)
}

/// The pending diagnostics of one batch.
pub(super) type PendingDiagnostics<'a> = BoxFuture<'a, Result<Vec<Diagnostic>, ControlError>>;

/// Awaits the answers, several at a time, and locates their diagnostics in the source. They keep their order.
pub(super) async fn gather(
    answers: Vec<PendingDiagnostics<'_>>,
    desired: &Desired,
) -> Result<Diagnostics, ControlError> {
    let mut answers = stream::iter(answers).buffered(PARALLEL);
    let mut all = Diagnostics::default();
    while let Some(found) = answers.next().await {
        all.extend(found?);
    }
    all.locate(|diagnostic| desired.source_map.place(&diagnostic.path));
    Ok(all)
}

/// The context for converting the response to a `validate` call into diagnostics.
struct Validation<'r> {
    resource: &'r ResourceDesired,
    schema: Arc<Schema>,
    /// The paths omitted from the request because their values are not known yet.
    left_out: Vec<Path>,
    redactor: MessageRedactor,
}

impl<'r> Validation<'r> {
    /// Builds the `validate` request for a resource, and the context for interpreting its response.
    fn from_resource(resource: &'r ResourceDesired, schema: Arc<Schema>) -> (Self, ValidateRequest) {
        let (redactor, secret_paths) = secrets_of(&resource.properties, &schema);
        let (properties, left_out) = Known::from_declared(&resource.properties).without_unknown();
        let request = ValidateRequest {
            resource_type: resource.type_name.clone(),
            label: resource.label.clone(),
            properties,
            secret_paths,
        };
        (Self { resource, schema, left_out, redactor }, request)
    }

    /// Converts the response to diagnostics, or to an error if the call failed.
    fn diagnostics(
        &self,
        answer: Result<Vec<PropertyProblem>, PluginError>,
        source: &SourceMap,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let Self { resource, left_out, redactor, .. } = self;
        let problems = answer.map_err(|error| failed(error, resource, redactor))?;
        // Ignore problems with the properties that the handler did not receive.
        let relevant = |problem: &PropertyProblem| {
            !left_out.iter().any(|path| !path.is_root() && path.contains(&problem.path))
        };
        let relevant = problems.into_iter().filter(relevant);
        Ok(relevant.map(|problem| self.diagnostic(&problem, source)).collect())
    }

    /// Converts one problem to a diagnostic at the property's path, with secrets redacted.
    fn diagnostic(&self, problem: &PropertyProblem, source: &SourceMap) -> Diagnostic {
        let path = self.resource.properties_path.join(&problem.path);
        // Released plugins rely on the host to add the subject. The messages of custom types are passed on unchanged.
        let lacks_subject = self.resource.target.is_some()
            && !problem.path.is_root()
            && ["must ", "is "].iter().any(|verb| problem.message.starts_with(verb));
        let subject = if lacks_subject { format!("`{}` ", problem.path) } else { String::new() };
        let message = display_message(&format!("{subject}{}", problem.message), &self.redactor);
        let hint = self.quoting_hint(problem, &path, source);
        Diagnostic { hint, ..Diagnostic::error(ErrorCode::InvalidValue, path, message) }
    }

    /// The hint for a number or Boolean where a string is required. Clients mask the values of types that they do
    /// not know, so the hint shows the value as it is written, if the schema says that it is not a secret.
    fn quoting_hint(&self, problem: &PropertyProblem, path: &Path, source: &SourceMap) -> Option<String> {
        let value = self.resource.properties.at(&problem.path)?;
        // The released form of a problem has no code, and a plugin's schema does not have the types of its properties.
        if !problem.message.ends_with("must be a string")
            || !matches!(value, Expr::Plain(Json::Number(_) | Json::Bool(_)))
        {
            return None;
        }
        let is_public = matches!(problem.path.segments(), [Segment::Key(name)]
            if self.schema.property(name).is_some_and(|property| !property.hint.write_only && !property.hint.opaque));
        let node = if is_public { source.node(path) } else { None };
        let written = node.and_then(|node| {
            let file = source.files.get(usize::from(node.span.file))?;
            file.text.get(node.span.start as usize..node.span.end as usize)
        });
        let literal = written.filter(|text| text.parse::<f64>().is_ok() || text.parse::<bool>().is_ok());
        Some(literal.map_or_else(|| "quote it".to_owned(), |text| format!("quote it: \"{text}\"")))
    }
}

/// The error for a `validate` call that failed, with the resource's secrets redacted.
pub(crate) fn failed(
    error: PluginError,
    resource: &ResourceDesired,
    redactor: &MessageRedactor,
) -> ControlError {
    let message = display_message(&error.to_string(), redactor);
    let (code, mut meta) = match error {
        PluginError::Failed { code, meta, .. } => (code, meta),
        _ => (ErrorCode::PluginUnavailable, serde_json::json!({})),
    };
    if let Some(facts) = meta.as_object_mut() {
        facts.insert("logical_id".to_owned(), resource.label.as_str().into());
    }
    let mut error = ControlError::new(code, message).with_meta(meta);
    error.subjects.extend(Subject::at(&resource.path));
    error
}

/// Removes a declaration's secrets, and the parts of them, from a message.
#[derive(Default)]
pub(crate) struct MessageRedactor {
    whole: Redactor,
    parts: PartRedactor,
}

impl MessageRedactor {
    fn add(&mut self, secret: &Json) {
        self.whole.add_json(secret);
        self.parts.add(secret);
    }
}

/// Redacts and truncates a handler's message.
pub(crate) fn display_message(text: &str, redactor: &MessageRedactor) -> String {
    let redacted = redactor.parts.redact(&redactor.whole.redact(text));
    shortened(&redacted, MAX_MESSAGE_CHARS)
}

/// A redactor for a declaration's secrets and opaque properties, and their paths.
pub(super) fn secrets_of(properties: &Expr, schema: &Schema) -> (MessageRedactor, Vec<Path>) {
    let mut redactor = MessageRedactor::default();
    let mut paths = Vec::new();
    properties.for_each_leaf(&mut |path, leaf| {
        if let ExprLeaf::Secret(secret) = leaf {
            redactor.add(secret.expose());
            paths.push(path.clone());
        }
    });
    let opaque = schema.properties.iter().filter(|(_, property)| property.hint.opaque);
    for (name, _) in opaque {
        let path = Path::of([name]);
        if let Some(Expr::Plain(value)) = properties.at(&path) {
            let value: Secret<Json> = Secret::new(value);
            redactor.add(value.expose());
            paths.push(path);
        }
    }
    if !paths.is_empty() {
        let mut public = properties.clone();
        for path in &paths {
            public.replace_plain(path, |value| ExprLeaf::Secret(Secret::new(value)));
        }
        redactor.parts.add_public(&public);
    }
    (redactor, paths)
}
