//! The resource type `target`: a provider configuration that the resources of plugins are deployed to.
//!
//! A target is a row like any other: it is created before its resources and deleted after them, its
//! configuration may refer to other resources, and its secrets are encrypted with the row. Creating one calls
//! no provider. The engine passes a plugin the `config` of each object's target.

use async_trait::async_trait;
use formwork_core_model::setting_names::is_sealed_in_targets;
use formwork_core_model::target::{
    CONFIG, DISCOVERABLE, PLACE, PLUGIN_NAMESPACE, REAPING, TargetView, config_path,
};
use formwork_core_model::{
    CheckContext, Diagnostic, ErrorCode, Expr, ExprLeaf, ImmutableRule, Json, Kind, LookupRule, Part, Path,
    PropertySchema, REAPED, Ref, RetryRule, Schema, Secret, Segment, TARGET_TYPE, TypeCapabilities, TypeName,
    TypeRules, Visibility, credentials, sha256_hex,
};
use formwork_plugin::{
    CallContext, CallLimits, CreateRequest, DeleteRequest, Operation, PluginError, ProgressResult,
    ReadRequest, ReadResult, ResourcePlugin, UpdateRequest,
};
use std::sync::Arc;

/// The rules of the type.
#[derive(Debug)]
pub(crate) struct TargetRules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
}

impl TargetRules {
    pub(crate) fn new() -> Self {
        let namespace = "The namespace of the types that may name it: the first part of their names.";
        let config = "What the plugin is told of it: endpoint and credentials, as the plugin wants them.";
        let discoverable = "Whether resources are discovered there; they are, if nothing is said.";
        let place = "A name for the server or account behind it. Without a scope, it tells targets apart.";
        let reaping = "When its resources are given up if it can't be reached.";
        let properties = [
            (PLUGIN_NAMESPACE, PropertySchema::new(Kind::String, namespace).required().create_only()),
            (CONFIG, PropertySchema::new(Kind::Object, config).required()),
            (DISCOVERABLE, PropertySchema::new(Kind::Boolean, discoverable)),
            (PLACE, PropertySchema::new(Kind::String, place)),
            (REAPING, PropertySchema::new(Kind::Object, reaping)),
            (
                REAPED,
                PropertySchema::new(
                    Kind::Boolean,
                    "Set while its resources are given up; not to be declared.",
                ),
            ),
        ];
        let schema = Schema {
            type_name: TARGET_TYPE.into(),
            doc: "A place where resources of plugins live.".into(),
            properties: properties.into_iter().map(|(name, property)| (name.into(), property)).collect(),
        };
        let message = "`{field}` of a target can't change: declare another target, and move its resources";
        let capabilities = TypeCapabilities {
            read: false,
            list: false,
            retry: RetryRule::Never,
            lookup: LookupRule::Token,
            on_immutable: ImmutableRule::Refuse { message: message.into() },
            ..TypeCapabilities::of_plugin()
        };
        Self { schema: Arc::new(schema), capabilities }
    }
}

impl TypeRules for TargetRules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    /// Reports an invalid namespace, a declared `reaped`, and each string with an embedded secret.
    fn check(&self, properties: &Expr, context: &mut CheckContext<'_>) {
        if let Some(text) = TargetView::new(properties).namespace()
            && !is_namespace(text)
        {
            context.report(&Path::of([PLUGIN_NAMESPACE]), |path| {
                let message = format!(
                    "`{text}` is not a valid namespace: use a capital letter, then letters and digits"
                );
                Diagnostic::error(ErrorCode::InvalidValue, path, message)
            });
        }
        if properties.at(&Path::of([REAPED])).is_some() {
            context.report(&Path::of([REAPED]), |path| {
                Diagnostic::error(
                    ErrorCode::InvalidValue,
                    path,
                    "`reaped` cannot be declared: Formwork sets it when it reaps a target",
                )
            });
        }
        properties.for_each_leaf(&mut |at, leaf| {
            if embeds_secret(leaf) {
                context.report(at, |path| {
                    let message = "A secret in a target's configuration must be a whole value: a string \
                         with a secret embedded in it cannot be stored";
                    Diagnostic::error(ErrorCode::InvalidValue, path, message)
                });
            }
        });
    }

    /// The configuration values that look like credentials, and those of headers.
    fn sensitive(&self, properties: &Expr) -> Vec<Path> {
        let mut found = Vec::new();
        if let Some(config) = TargetView::new(properties).config() {
            collect_credentials(&config, &config_path(), &mut found);
            found.extend(credentials::in_settings(&config).iter().map(|path| config_path().join(path)));
        }
        found
    }
}

/// Collects the paths of plaintext credentials.
fn collect_credentials(value: &Expr, path: &Path, found: &mut Vec<Path>) {
    if let Expr::Array(_) | Expr::Plain(Json::Array(_)) = value {
        let items = (0..).map_while(|at| Some((at, value.child(&Segment::Index(at))?)));
        for (at, item) in items {
            collect_credentials(&item, &path.index(at), found);
        }
        return;
    }
    for (name, member) in value.members().into_iter().flatten() {
        let path = path.key(name.clone());
        match member.as_plain() {
            Some(Json::String(_) | Json::Number(_)) if is_sealed_in_targets(&name) => {
                tracing::debug!(target: "formwork::inference", path = path.to_string(), "a setting is named like a credential");
                found.push(path);
            }
            _ => collect_credentials(&member, &path, found),
        }
    }
}

/// Whether a string has a secret embedded in it. The state can encrypt only whole values, so this one would
/// be lost and the target could not be reached again.
fn embeds_secret(leaf: &ExprLeaf) -> bool {
    let opaque = |reference: &Ref| reference.visibility == Visibility::Opaque;
    match leaf {
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => parts.iter().any(|part| match part {
            Part::Text(_) => false,
            Part::Ref(reference) => opaque(reference),
            Part::Secret(_) => true,
        }),
        ExprLeaf::Ref(_) | ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious | ExprLeaf::Once(_) => false,
    }
}

fn is_namespace(text: &str) -> bool {
    let mut letters = text.chars();
    letters.next().is_some_and(|first| first.is_ascii_uppercase())
        && letters.all(|letter| letter.is_ascii_alphanumeric())
}

/// A check of a target's final configuration, during the run.
#[async_trait]
pub trait TargetGuard: Send + Sync {
    /// Why a call must not store a target.
    async fn objection(&self, context: &CallContext, properties: &Json) -> Option<String>;
}

/// The plugin for targets. It calls no provider, so its calls are idempotent, and fail only if its guard objects.
pub struct TargetPlugin(pub Option<Box<dyn TargetGuard>>);

impl TargetPlugin {
    /// The failed result of a create or an update, if the guard objects to the configuration.
    async fn refusal(
        &self,
        operation: Operation,
        context: &CallContext,
        properties: &Secret<Json>,
    ) -> Option<ProgressResult> {
        let message = self.0.as_ref()?.objection(context, properties.expose()).await?;
        Some(ProgressResult::failure(operation, formwork_plugin::OperationErrorCode::AccessDenied, message))
    }
}

#[async_trait]
impl ResourcePlugin for TargetPlugin {
    fn namespace(&self) -> &str {
        TARGET_TYPE
    }

    /// A call has no effect outside the state, so recovery need not wait for one that was interrupted.
    async fn call_limits(&self, _: &TypeName) -> CallLimits {
        CallLimits::default().with_orphan_millis(0)
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        if let Some(refusal) = self.refusal(Operation::Create, context, &request.properties).await {
            return Ok(refusal);
        }
        let row = context.row.as_ref().map_or("", |row| row.as_str());
        let native_id = format!("tgt_{}", &sha256_hex(row.as_bytes())[..16]);
        Ok(ProgressResult::success(Operation::Create, native_id.into(), shown(&request.properties)))
    }

    /// Returns the prior properties: a target has no live state.
    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        let properties = request.prior_properties.unwrap_or_default();
        Ok(ReadResult::present(request.resource_type, request.native_id, properties))
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        if let Some(refusal) = self.refusal(Operation::Update, context, &request.desired_properties).await {
            return Ok(refusal);
        }
        let shown = shown(&request.desired_properties);
        Ok(ProgressResult::success(Operation::Update, request.native_id, shown))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        Ok(ProgressResult::deleted(request.native_id))
    }
}

/// The properties of a target that other resources may see and refer to.
fn shown(properties: &Secret<Json>) -> Json {
    let namespace = properties.expose().get(PLUGIN_NAMESPACE).cloned().unwrap_or_default();
    serde_json::json!({ "namespace": namespace })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn credentials_are_told_by_their_names() {
        let config = json!({
            "host": "db", "port": 5432, "Password": "p", "tls": { "client_private_key": "k", "mode": "require" },
            "users": [{ "name": "a", "api-key": "x" }], "token": null,
        });
        let found = TargetRules::new().sensitive(&Expr::Plain(json!({ "namespace": "P", "config": config })));
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found, ["config.Password", "config.tls.client_private_key", "config.users[0].api-key"]);
    }
}
