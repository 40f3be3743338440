//! Asks plugins to import existing objects. Nothing is changed or stored.

use crate::ObserveRequest;
use crate::calls::answer::{QueryError, imported};
use crate::concurrency::{MAX_READS, Purpose};
use crate::progress::{self, CallKind};
use crate::reads::observe::Observer;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, conceal, with_contents};
use crate::targets::Config;
use crate::versions::VersionChoice;
use formwork_core_model::{Failure, Path, Row, RowId, Secret, SecretSlots, Stored, Timestamp};
use formwork_plugin::{CallContext, ImportRequest, ImportSource, Imported, ResourcePlugin};
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::BTreeMap;

/// The least timeout of one import, in milliseconds. It is long because deriving a declaration takes many provider plans.
const TIMEOUT_MILLIS: u64 = 10 * 60 * 1000;

/// How to import the object of one row.
#[derive(Clone, Debug)]
pub struct ImportQuestion {
    /// The object to import.
    pub source: ImportSource,
    /// Whether a declaration is wanted.
    pub wants_declaration: bool,
    /// Properties that are secret although their type does not mark them so.
    pub secret_paths: Vec<Path>,
}

/// An object that a plugin imported.
#[derive(Clone, Debug)]
pub struct ImportedObject {
    /// The plugin's answer.
    pub answer: Imported,
    /// Its properties in stored form, with secrets as digests.
    pub stored: Stored,
    /// When it was read.
    pub at: Timestamp,
}

/// The result of each row's import; `Ok(None)` if the object does not exist.
pub type ImportAnswers = BTreeMap<RowId, Result<Option<ImportedObject>, Failure>>;

impl Observer {
    /// Imports an object for each row that has a question, at the target of the row's current object.
    pub(crate) async fn import(
        &self,
        request: ObserveRequest,
        mut questions: BTreeMap<RowId, ImportQuestion>,
    ) -> ImportAnswers {
        let _batch =
            progress::batch(CallKind::Read, progress::targets_to_read(&request.rows, &*request.types));
        let configs = self.configs(&request.rows, &request.targets, &SecretSlots::new()).await;
        let mut asked = Vec::new();
        for row in &request.rows {
            let (Some(object), Some(question)) = (&row.current, questions.remove(&row.id)) else { continue };
            let config = configs.get(&(row.stack.clone(), object.target.clone())).cloned();
            let config = config.unwrap_or_else(|| Ok(Config::default()));
            let choice = VersionChoice::current().for_stack(&row.stack);
            let answer = choice.scope(self.import_one(&request, row, config, question));
            asked.push(async move { (row.id.clone(), answer.await) });
        }
        stream::iter(asked).buffer_unordered(MAX_READS).collect().await
    }

    /// Imports the object of one row, and replaces the secrets in its properties with digests; `None` if it does not
    /// exist.
    async fn import_one(
        &self,
        request: &ObserveRequest,
        row: &Row,
        config: Result<Config, Failure>,
        ImportQuestion { source, wants_declaration, secret_paths }: ImportQuestion,
    ) -> Result<Option<ImportedObject>, Failure> {
        let _call = row.current.as_ref().map(|object| progress::call(CallKind::Read, &object.target.name));
        let config = config?;
        let plugin = self.shared.registry.require(&row.type_name)?;
        let mut import = ImportRequest::new(row.type_name.clone(), config.for_plugin(&*plugin), source);
        import.wants_declaration = wants_declaration;
        let answer = self.send_import(request, row, &*plugin, import, TIMEOUT_MILLIS).await;
        let answer = answer.map_err(|error| error.failure(&config.redactor))?;
        let places = with_contents(row, self.shared.registry.hints(), secret_paths.into_iter().collect());
        Ok(answer.map(|answer| {
            // A provider may repeat a secret in other properties, as `tags_all` repeats a tag.
            let mut known = config.secrets.clone();
            known.extend(places.iter().filter_map(|place| {
                Some((format!("import:{place}").into(), Secret::new(place.get(&answer.properties)?.clone())))
            }));
            let secrecy = Secrecy {
                places: &places,
                redactor: &OperationRedactor::new(&known),
                declared: None,
                key: &self.shared.key,
            };
            let stored = conceal(answer.properties.clone(), &[], secrecy);
            ImportedObject { answer, stored, at: self.shared.clock.now() }
        }))
    }

    /// Sends an import to the target of a row's current object. Its timeout is at least `least_millis`.
    pub(super) async fn send_import(
        &self,
        request: &ObserveRequest,
        row: &Row,
        plugin: &dyn ResourcePlugin,
        import: ImportRequest,
        least_millis: u64,
    ) -> Result<Option<Imported>, QueryError> {
        let context = CallContext {
            trace: request.trace.clone(),
            stack: Some(row.stack.clone()),
            label: Some(row.label.clone()),
            ..self.context(0)
        };
        let ask = |context: CallContext| {
            let import = import.clone();
            async move { plugin.import(&context, import).await }
        };
        let target = row.current.as_ref().map_or_else(|| "".into(), |object| object.target.name.clone());
        let timeout_millis = request.timeout_of(&row.type_name, least_millis);
        let client = self.client(plugin, &target, context, timeout_millis, request.share);
        client.call_with_retries(&row.type_name, Purpose::Import, ask, imported).await
    }
}
