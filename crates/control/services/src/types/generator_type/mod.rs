//! The resource types of generators, which are served in this process.
//!
//! A generator's values are the private bytes of its object. The engine encrypts those, and stores them in the commit
//! that records the draw, so no resource is sent a value that a crash could lose.

mod draw;

pub use draw::Settings;

use crate::records::ids;
use crate::services::blocking;
use async_trait::async_trait;
use formwork_core_model::generator::{
    self, DRAWN_AT, EVERY_SECONDS, GENERATION, KEY_PAIR, PASSWORD, ROTATION,
};
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{
    CheckContext, Diagnostic, ErrorCode, Expr, ImmutableRule, Json, Kind, LookupRule, NativeId, Object, Path,
    PropertySchema, Schema, Secret, Timestamp, Tree, TypeAbilities, TypeCapabilities, TypeName, TypeRules,
};
use formwork_engine::Clock;
use formwork_plugin::{
    CallContext, CallLimits, CreateRequest, DeleteRequest, Operation, OperationErrorCode, PluginError,
    Private, ProgressResult, ReadRequest, ReadResult, ResourcePlugin, UpdateRequest, WithPrivate,
};
use serde_json::json;
use std::sync::Arc;

/// The names of the generator types.
pub const TYPES: [&str; 2] = [PASSWORD, KEY_PAIR];

/// The member of a generator's values with those that its last change of settings has replaced, and their time. Only the restore of
/// that apply reads it.
const REPLACED: &str = "$replaced";
/// The shortest lifetime of a value.
const MIN_LIFETIME_MILLIS: u64 = 60_000;
/// A large key can take long on a slow machine.
const TIMEOUT_MILLIS: u64 = 300_000;

/// The time at which a generator's object got its value.
pub fn drawn_at(object: &Object) -> Option<Timestamp> {
    let text = object.echo.at(&Path::of([DRAWN_AT]))?.into_plain()?;
    let time: jiff::Timestamp = text.as_str()?.parse().ok()?;
    Some(Timestamp(time.as_millisecond()))
}

/// The time at which a generator with these properties is due to replace the value of its object.
pub fn due_at<L: Clone>(properties: &Tree<L>, object: &Object) -> Option<Timestamp> {
    Some(drawn_at(object)?.plus(generator::lifetime_millis(properties)?))
}

/// A time in RFC 3339 format, without fractions of a second.
pub fn in_words(time: Timestamp) -> String {
    jiff::Timestamp::from_second(time.0 / 1000).unwrap_or(jiff::Timestamp::MAX).to_string()
}

/// The rules of one of the types.
#[derive(Debug)]
pub(crate) struct GeneratorRules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
}

impl GeneratorRules {
    pub(crate) fn new(type_name: &str) -> Self {
        let mut properties = if type_name == KEY_PAIR {
            vec![("bits", Kind::Integer, "The size of the RSA key.")]
        } else {
            vec![
                ("length", Kind::Integer, "The number of characters."),
                ("uppercase", Kind::Boolean, "Whether it may have capital letters."),
                ("lowercase", Kind::Boolean, "Whether it may have small letters."),
                ("digits", Kind::Boolean, "Whether it may have digits."),
                ("symbols", Kind::Boolean, "Whether it may have symbols."),
                ("excludeCharacters", Kind::String, "The characters that it never has."),
                ("requireEachIncludedType", Kind::Boolean, "Whether it has each allowed kind of character."),
            ]
        };
        properties.push((ROTATION, Kind::Object, "The schedule of new values."));
        properties.push((GENERATION, Kind::Integer, "The number of draws. Formwork sets it."));
        let properties =
            properties.into_iter().map(|(name, kind, doc)| (name.into(), PropertySchema::new(kind, doc)));
        let schema = Schema {
            type_name: type_name.into(),
            doc: "A secret that Formwork draws and keeps.".into(),
            properties: properties.collect(),
        };
        let values = generator::outputs(&schema.type_name);
        let capabilities = TypeCapabilities {
            list: false,
            // A draw that was not recorded has reached nobody, so repeating it is safe.
            lookup: LookupRule::Token,
            on_immutable: ImmutableRule::Replace,
            timeout_millis: TIMEOUT_MILLIS,
            outputs: vec![DRAWN_AT.into()],
            credential_outputs: values.iter().map(|name| (*name).into()).collect(),
            ..TypeCapabilities::of_plugin()
        };
        Self { schema: Arc::new(schema), capabilities }
    }
}

impl TypeRules for GeneratorRules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    /// Reports settings that are not plain values, that allow no value, or whose rotation is too frequent.
    fn check(&self, properties: &Expr, context: &mut CheckContext<'_>) {
        let mut report = |at: Path, message: String| {
            context.report(&at, |path| Diagnostic::error(ErrorCode::InvalidValue, path, message));
        };
        let Some(plain) = properties.as_plain() else {
            report(Path::root(), "The settings of a generator cannot be references or secrets".to_owned());
            return;
        };
        if let Err(problem) = Settings::read(&self.schema.type_name, plain) {
            report(problem.property.map_or_default(|name| Path::of([name])), problem.message);
        }
        let is_too_short =
            generator::lifetime_millis(properties).is_none_or(|millis| millis < MIN_LIFETIME_MILLIS);
        if !plain[ROTATION].is_null() && is_too_short {
            report(
                Path::of([ROTATION]),
                format!("`{ROTATION}.{EVERY_SECONDS}` must be a whole number from 60"),
            );
        }
    }
}

/// The content of an object's private bytes.
struct GeneratorState {
    /// The properties, with the time of the draw.
    shown: Json,
    values: Secret<Json>,
}

impl GeneratorState {
    fn read(private: &Private) -> Option<Self> {
        let (shown, values) = serde_json::from_slice(private.expose()).ok()?;
        Some(Self { shown, values: Secret::new(values) })
    }

    fn into_result(self, operation: Operation, native_id: NativeId) -> WithPrivate<ProgressResult> {
        let private = Private::new(json!([self.shown, self.values.expose()]).to_string().into_bytes());
        WithPrivate::new(ProgressResult::success(operation, native_id, self.shown), Some(private))
    }
}

/// The plugin for generators.
pub struct GeneratorPlugin(pub Arc<dyn Clock>);

impl GeneratorPlugin {
    /// The state after a write of these properties. It has other values unless the earlier state is of the same generation.
    async fn written(
        &self,
        context: &CallContext,
        type_name: &TypeName,
        mut shown: Json,
        earlier: Option<GeneratorState>,
    ) -> Result<GeneratorState, String> {
        let settings = Settings::read(type_name, &shown).map_err(|problem| problem.message)?;
        let mut replaced = Json::Null;
        if let Some(earlier) = earlier {
            if earlier.shown[GENERATION] == shown[GENERATION] {
                shown[DRAWN_AT] = earlier.shown[DRAWN_AT].clone();
                return Ok(GeneratorState { shown, values: earlier.values });
            }
            if context.operation.as_ref().and_then(restored_apply).is_some() {
                let mut values = earlier.values.expose()[REPLACED].clone();
                shown[DRAWN_AT] = values.get_mut(DRAWN_AT).ok_or("its earlier value is gone")?.take();
                return Ok(GeneratorState { shown, values: Secret::new(values) });
            }
            if Settings::read(type_name, &earlier.shown).ok().as_ref() != Some(&settings) {
                replaced = earlier.values.into_exposed();
                replaced[REPLACED] = Json::Null;
                replaced[DRAWN_AT] = earlier.shown[DRAWN_AT].clone();
            }
        }
        let drawn = match settings {
            Settings::Password(_) => settings.draw()?,
            Settings::KeyPair(_) => {
                blocking::spawn(move || settings.draw()).await.map_err(|error| error.message)??
            }
        };
        let mut values = drawn.into_exposed();
        values[REPLACED] = replaced;
        shown[DRAWN_AT] = in_words(self.0.now()).into();
        Ok(GeneratorState { shown, values: Secret::new(values) })
    }
}

/// The result of a create or an update: the new state with its private bytes, or the failure.
fn write_result(
    operation: Operation,
    native_id: NativeId,
    written: Result<GeneratorState, String>,
) -> WithPrivate<ProgressResult> {
    match written {
        Ok(state) => state.into_result(operation, native_id),
        Err(message) => {
            ProgressResult::failure(operation, OperationErrorCode::InvalidRequest, message).into()
        }
    }
}

#[async_trait]
impl ResourcePlugin for GeneratorPlugin {
    fn namespace(&self) -> &'static str {
        "generator"
    }

    /// This ability makes the engine keep private bytes. The type's rules do not have it, so nothing is imported.
    fn abilities(&self, _: &TypeName) -> TypeAbilities {
        TypeAbilities::default().with_imports()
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
        Ok(self.create_with_private(context, request).await?.result)
    }

    async fn read(&self, context: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        Ok(self.read_with_private(context, request, None).await?.result)
    }

    async fn update(
        &self,
        context: &CallContext,
        request: UpdateRequest,
    ) -> Result<ProgressResult, PluginError> {
        Ok(self.update_with_private(context, request, None).await?.result)
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        Ok(ProgressResult::deleted(request.native_id))
    }

    async fn create_with_private(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let written =
            self.written(context, &request.resource_type, request.properties.into_exposed(), None).await;
        // The id is a part of the values' marks, so a generator that is declared again must get another.
        Ok(write_result(Operation::Create, ids::mint("gen").into(), written))
    }

    async fn read_with_private(
        &self,
        _: &CallContext,
        request: ReadRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ReadResult>, PluginError> {
        let Some(GeneratorState { mut shown, values }) = private.as_ref().and_then(GeneratorState::read)
        else {
            return Ok(ReadResult::absent(request.resource_type, request.native_id).into());
        };
        if !request.redact_sensitive {
            for name in generator::outputs(&request.resource_type) {
                shown[*name] = values.expose()[*name].clone();
            }
        }
        Ok(ReadResult::present(request.resource_type, request.native_id, shown).into())
    }

    async fn update_with_private(
        &self,
        context: &CallContext,
        request: UpdateRequest,
        private: Option<Private>,
    ) -> Result<WithPrivate<ProgressResult>, PluginError> {
        let earlier = private.as_ref().and_then(GeneratorState::read);
        let written = self
            .written(context, &request.resource_type, request.desired_properties.into_exposed(), earlier)
            .await;
        Ok(write_result(Operation::Update, request.native_id, written))
    }
}
