//! A bridge in a temporary directory, and its calls in short form.

use crate::installed::{Installed, Settings};
use crate::schema::ProviderSchema;
use crate::{Bridge, Launch, Options, fetch_schema, naming};
use formwork_model::{ClientToken, InstanceKey, Json, NativeId, Path, Secret, Timestamp, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, DataRequest, DataResult, DeleteRequest, ImportRequest, ImportSource,
    Imported, OperationStatus, Opinion, PlanChangeRequest, PluginError, Private, ProgressResult, ReadRequest,
    ReadResult, Receipts, ResourcePlugin, StatusRequest, UpdateRequest, WithPrivate,
};
use formwork_rig::{Terraform, close_environment, or_skip};
use serde_json::json;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;
use tempfile::TempDir;

pub(super) struct Rig {
    pub(super) bridge: Bridge,
    pub(super) target: Json,
    pub(super) home: Arc<TempDir>,
    /// The secrets of the declarations that follow.
    pub(super) secret_paths: Vec<Path>,
    options: Options,
}

/// The parts of an object that Formwork stores.
#[derive(Clone)]
pub(super) struct Row {
    pub(super) type_name: TypeName,
    pub(super) id: NativeId,
    pub(super) properties: Json,
    pub(super) private: Option<Private>,
}

pub(super) fn context(token: u64, attempt: u32) -> CallContext {
    let mut context = CallContext::observing("p".into(), "a".into(), Timestamp::default());
    context.token = (token > 0).then(|| self::token(token));
    context.attempt = attempt;
    context
}

pub(super) fn token(number: u64) -> ClientToken {
    format!("{number:08x}{:056}", 0).parse().expect("a token")
}

/// The changed paths, and after `!` those that force a replacement.
pub(super) fn paths(opinion: &Opinion) -> String {
    assert_eq!(opinion.problems, []);
    let changed =
        opinion.changes.iter().filter(|change| !change.unknown).map(|change| change.path.to_string());
    changed.chain(opinion.replace_paths.iter().map(|path| format!("!{path}"))).collect::<Vec<_>>().join(" ")
}

pub(super) fn message(result: &ProgressResult) -> &str {
    result.status_message.as_deref().unwrap_or_default()
}

impl Rig {
    /// A real provider in a closed environment; `None` if it is not installed.
    pub(super) async fn real(name: &str, variables: &[(&str, String)], target: Json) -> Option<Self> {
        let binary = or_skip(Terraform::locate().and_then(|terraform| terraform.provider(name)))?;
        let home = Arc::new(tempfile::tempdir().expect("a directory"));
        let mut closed = std::process::Command::new("true");
        close_environment(&mut closed, home.path()).envs(variables.iter().cloned());
        let environment: Vec<(OsString, OsString)> =
            closed.get_envs().filter_map(|(name, value)| Some((name.into(), value?.into()))).collect();
        let launch = Launch { environment: environment.clone(), ..Launch::new(&binary, name) };
        let schema = fetch_schema(&launch).await.expect("a schema");
        let options = Options { environment, directory: Some(home.path().into()), ..Options::default() };
        Some(Self::install(home, name, binary, &schema, options, target).await)
    }

    pub(super) async fn install(
        home: Arc<TempDir>,
        name: &str,
        binary: PathBuf,
        schema: &ProviderSchema,
        options: Options,
        target: Json,
    ) -> Self {
        let settings = Settings {
            address: format!("example.test/test/{name}"),
            version: "1.0.0".to_owned(),
            hash: "h1:one".to_owned(),
            binary,
            plugin: naming::plugin_name(name),
            namespace: "TF".to_owned(),
            environment: Vec::new(),
        };
        Installed::write(&home.path().join("plugin"), settings, schema).expect("an installation");
        Self::open(home, options, target).await
    }

    async fn open(home: Arc<TempDir>, options: Options, target: Json) -> Self {
        let bridge = Bridge::open(&home.path().join("plugin"), options.clone()).expect("a bridge");
        let receipts = home.path().join("receipts");
        std::fs::create_dir_all(&receipts).expect("a directory");
        let receipts = Receipts::new(receipts, InstanceKey::from_bytes([7; 32]), "scope".to_owned());
        bridge.attach_receipts(receipts).await.expect("receipts");
        Self { bridge, target, home, secret_paths: Vec::new(), options }
    }

    /// Another bridge with the same files, as the next command would start.
    pub(super) async fn another(&self) -> Self {
        Self::open(Arc::clone(&self.home), self.options.clone(), self.target.clone()).await
    }

    pub(super) fn config(&self) -> Secret<Json> {
        Secret::new(self.target.clone())
    }

    pub(super) async fn scope(&self) -> String {
        let request = formwork_plugin::ScopeRequest::new(self.config());
        self.bridge.scope(&context(0, 1), request).await.expect("a scope").to_string()
    }

    pub(super) async fn ask(
        &self,
        type_name: &str,
        row: Option<&Row>,
        properties: &Json,
        unknown: &[Path],
    ) -> Result<Opinion, PluginError> {
        let mut request =
            PlanChangeRequest::new(type_name.into(), self.config(), Secret::new(properties.clone()));
        request.unknown_paths = unknown.to_vec();
        request.secret_paths.clone_from(&self.secret_paths);
        if let Some(row) = row {
            request = request.with_object(row.id.clone(), row.private.clone());
        }
        self.bridge.plan_change(&context(0, 1), request).await
    }

    /// Reads the object and plans a declaration for it, as `formwork plan` does.
    pub(super) async fn plan(&self, row: &Row, properties: &Json) -> Opinion {
        let fresh = self.read(row).await.expect("the object exists");
        self.ask(row.type_name.as_str(), Some(&fresh), properties, &[]).await.expect("an opinion")
    }

    /// Sends a create, and does not wait for its end.
    pub(super) async fn begin(
        &self,
        context: &CallContext,
        type_name: &str,
        properties: &Json,
    ) -> WithPrivate<ProgressResult> {
        let request = CreateRequest {
            resource_type: type_name.into(),
            properties: Secret::new(properties.clone()),
            target_config: self.config(),
            secret_paths: self.secret_paths.clone(),
        };
        self.bridge.create_with_private(context, request).await.expect("an answer")
    }

    pub(super) async fn finish(
        &self,
        type_name: &str,
        mut answer: WithPrivate<ProgressResult>,
    ) -> WithPrivate<ProgressResult> {
        while answer.result.operation_status == OperationStatus::InProgress {
            let request = StatusRequest {
                resource_type: type_name.into(),
                request_id: answer.result.request_id.expect("a request id"),
                native_id: None,
                target_config: self.config(),
            };
            answer = self.bridge.status_with_private(&context(0, 1), request).await.expect("an answer");
        }
        answer
    }

    pub(super) async fn try_create(&self, type_name: &str, properties: &Json) -> WithPrivate<ProgressResult> {
        self.finish(type_name, self.begin(&context(0, 1), type_name, properties).await).await
    }

    pub(super) async fn create(&self, type_name: &str, properties: &Json) -> Row {
        let answer = self.try_create(type_name, properties).await;
        assert_eq!(answer.result.operation_status, OperationStatus::Success, "{}", message(&answer.result));
        Row::from_answer(type_name, answer)
    }

    pub(super) async fn try_update(&self, row: &Row, properties: &Json) -> WithPrivate<ProgressResult> {
        let request = UpdateRequest {
            resource_type: row.type_name.clone(),
            native_id: row.id.clone(),
            prior_properties: row.properties.clone(),
            desired_properties: Secret::new(properties.clone()),
            patch_document: Secret::new(json!([])),
            target_config: self.config(),
            secret_paths: self.secret_paths.clone(),
            kept_paths: Vec::new(),
        };
        let answer = self.bridge.update_with_private(&context(0, 1), request, row.private.clone()).await;
        self.finish(row.type_name.as_str(), answer.expect("an answer")).await
    }

    pub(super) async fn update(&self, row: &Row, properties: &Json) -> Row {
        let answer = self.try_update(row, properties).await;
        assert_eq!(answer.result.operation_status, OperationStatus::Success, "{}", message(&answer.result));
        Row::from_answer(row.type_name.as_str(), answer)
    }

    pub(super) async fn delete(&self, row: &Row) {
        let request = DeleteRequest {
            resource_type: row.type_name.clone(),
            native_id: row.id.clone(),
            target_config: self.config(),
        };
        let answer = self.bridge.delete_with_private(&context(0, 1), request, row.private.clone()).await;
        let result = self.finish(row.type_name.as_str(), answer.expect("an answer")).await.result;
        assert_eq!(result.operation_status, OperationStatus::Success, "{}", message(&result));
    }

    pub(super) async fn try_read(&self, row: &Row, redact_sensitive: bool) -> WithPrivate<ReadResult> {
        let request = ReadRequest {
            resource_type: row.type_name.clone(),
            native_id: row.id.clone(),
            target_config: self.config(),
            redact_sensitive,
            prior_properties: None,
        };
        self.bridge.read_with_private(&context(0, 1), request, row.private.clone()).await.expect("an answer")
    }

    pub(super) async fn read(&self, row: &Row) -> Option<Row> {
        let answer = self.try_read(row, true).await;
        assert_eq!(answer.result.status_message, None);
        Some(Row { properties: answer.result.resource_properties?, private: answer.private, ..row.clone() })
    }

    pub(super) async fn import(
        &self,
        type_name: &str,
        source: ImportSource,
    ) -> Result<Option<Imported>, PluginError> {
        let request = ImportRequest::new(type_name.into(), self.config(), source).with_declaration();
        self.bridge.import(&context(0, 1), request).await
    }

    /// The declaration that an import finds, which must plan no change.
    pub(super) async fn declaration(&self, type_name: &str, source: ImportSource) -> (Row, Json) {
        let imported = self.import(type_name, source).await.expect("an answer").expect("the object exists");
        assert_eq!(imported.warnings, [""; 0]);
        let Imported { native_id: id, properties, private, declaration, .. } = imported;
        let row = Row { type_name: type_name.into(), id, properties, private };
        let declaration = declaration.expect("asked for");
        assert_eq!(self.plan(&row, declaration.expose()).await.changes, []);
        (row, declaration.into_exposed())
    }

    pub(super) async fn data(&self, type_name: &str, properties: Json) -> DataResult {
        let request = DataRequest::new(type_name.into(), self.config(), Secret::new(properties));
        self.bridge.read_data(&context(0, 1), request).await.expect("an answer")
    }
}

impl Row {
    pub(super) fn from_answer(type_name: &str, answer: WithPrivate<ProgressResult>) -> Self {
        Self {
            type_name: type_name.into(),
            id: answer.result.native_id.expect("a native id"),
            properties: answer.result.resource_properties.expect("properties"),
            private: answer.private,
        }
    }

    pub(super) fn known(&self) -> ImportSource {
        ImportSource::Known { native_id: self.id.clone(), private: self.private.clone() }
    }

    /// The row with a change to the JSON of its private bytes.
    pub(super) fn edited(&self, edit: impl FnOnce(&mut Json)) -> Self {
        let mut stored: Json =
            serde_json::from_slice(self.private.as_ref().expect("private bytes").expose()).expect("JSON");
        edit(&mut stored);
        Self { private: Some(Private::new(stored.to_string().into_bytes())), ..self.clone() }
    }
}
