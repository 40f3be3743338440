//! The calls that change nothing and return objects: upgrade, read, import, list, and reading a data source.

use super::answers::encode;
use super::{CAPABILITIES, ProviderSession};
use crate::failure::Failure;
use crate::object::{ImportKey, Object, StoredObject};
use crate::schema::Type;
use crate::type_facts::FACTS;
use crate::value::{Value, state_json};
use crate::wire::Method;
use crate::wire::messages::{
    ImportRequest, ImportResponse, ListEvent, ListRequest, RawState, ReadDataSourceRequest, ReadRequest,
    ReadResponse, StateResponse, UpgradeIdentityResponse, UpgradeRequest,
};
use formwork_model::{Json, NativeId};
use formwork_plugin::Private;
use formwork_rules::without_id_suffix;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;

/// The most objects that one listing may have.
const MAX_LISTED: u32 = 200_000;

impl ProviderSession {
    /// The object in private bytes; without any, the one that an import of the native id finds.
    pub(crate) async fn find(
        &mut self,
        native_id: &NativeId,
        private: Option<&Private>,
    ) -> Result<Option<Object>, Failure> {
        match private {
            Some(private) => self.load(StoredObject::parse(private)?).await.map(Some),
            // An `id` is not always what an import expects: that of a random password would become the password.
            None if without_id_suffix(native_id.as_str()).is_some() => Err(Failure::rejected(format!(
                "the provider's state of `{native_id}` is not stored; import the object by the provider's own id"
            ))),
            None => self.import(ImportKey::from_native_id(&self.kind.schema, native_id.as_str())).await,
        }
    }

    /// A stored object, upgraded by the provider unless this very build of it wrote the state.
    pub(crate) async fn load(&mut self, mut stored: StoredObject) -> Result<Object, Failure> {
        let settings = &self.installed.settings;
        let current = self.kind.schema.version;
        let writer = stored.address.rsplit('/').next().unwrap_or_default();
        // `google` and `google-beta` share their states.
        if !writer.is_empty() && writer.split('-').next() != settings.provider_name().split('-').next() {
            let message = format!(
                "the state belongs to the provider `{}`, not to `{}`",
                stored.address, settings.address
            );
            return Err(Failure::rejected(message));
        }
        stored.check_directory(&self.directory)?;
        if stored.schema_version > current {
            return Err(self.too_new(&stored, "state", stored.schema_version, current));
        }
        if crate::module::short(&stored.address) == crate::module::short(&settings.address) {
            crate::versions::check_not_newer(&stored.version, settings)?;
        }
        let is_own = (&stored.version, &stored.hash, stored.schema_version)
            == (&settings.version, &settings.hash, current);
        let own = is_own.then(|| state_json::decode(&stored.state, &self.kind.value_type).ok()).flatten();
        let state = if let Some(state) = own {
            state
        } else {
            // This build of the provider has not validated the configuration yet.
            stored.notes.config = None;
            self.upgrade(&stored).await?
        };
        stored.notes.hidden.for_each(&state, &mut |value| self.secrets.add_value(value));
        let identity = self.load_identity(&stored).await?;
        Ok(Object { state, private: stored.provider_private()?, identity, notes: stored.notes })
    }

    /// Has the provider convert a stored state to its current schema.
    async fn upgrade(&mut self, stored: &StoredObject) -> Result<Value, Failure> {
        // The old layout is unknown, so any of its strings may be a secret that an error quotes.
        let mut careful = self.clone();
        careful.remember_secrets(&stored.state, &[formwork_model::Path::root()]);
        let request = self.upgrade_request(stored.schema_version, &stored.state);
        let response: StateResponse = careful.call(Method::UpgradeState, request).await?;
        careful.answers().check(&response.diagnostics)?;
        self.warnings = careful.warnings;
        match self.receive(Method::UpgradeState, response.state.as_ref())? {
            Value::Null => Err(Failure::rejected("the provider cannot upgrade the stored state")),
            state => Ok(state.without_unknowns()),
        }
    }

    /// Decodes a stored identity, or has the provider upgrade it if its schema is older.
    async fn load_identity(&mut self, stored: &StoredObject) -> Result<Value, Failure> {
        let Some(schema) = &self.kind.schema.identity else { return Ok(Value::Null) };
        if stored.identity.is_null() {
            return Ok(Value::Null);
        }
        if stored.identity_version > schema.version {
            return Err(self.too_new(stored, "identity", stored.identity_version, schema.version));
        }
        if stored.identity_version == schema.version {
            // The next read replaces an identity that no longer fits.
            return Ok(state_json::decode(&stored.identity, &schema.value_type()).unwrap_or_default());
        }
        let request = self.upgrade_request(stored.identity_version, &stored.identity);
        let response: UpgradeIdentityResponse = self.call(Method::UpgradeIdentity, request).await?;
        self.answers().check(&response.diagnostics)?;
        self.receive_identity(Method::UpgradeIdentity, response.identity.as_ref(), &Value::Null)
    }

    fn upgrade_request(&self, version: i64, json: &Json) -> UpgradeRequest {
        let raw = Some(RawState { json: json.to_string().into_bytes() });
        UpgradeRequest { type_name: self.kind.name.clone(), version, raw }
    }

    /// The error for a state or identity whose schema is newer than the installed provider's.
    fn too_new(&self, stored: &StoredObject, what: &str, theirs: i64, ours: i64) -> Failure {
        let settings = &self.installed.settings;
        let writer = if stored.version.is_empty() {
            "a newer version".to_owned()
        } else {
            format!("version {}", stored.version)
        };
        Failure::rejected(format!(
            "the {what} of this `{}` has schema version {theirs}, but version {} of `{}` knows only {ours}; \
             install {writer} with `formwork provider upgrade`",
            self.kind.name, settings.version, settings.address
        ))
    }

    /// The object as it is now; `None` if it is gone.
    pub(crate) async fn read(&mut self, object: &Object) -> Result<Option<Object>, Failure> {
        let request = ReadRequest {
            type_name: self.kind.name.clone(),
            state: Some(self.send(&object.state)),
            private: object.private.clone(),
            capabilities: CAPABILITIES,
            identity: self.send_identity(&object.identity),
        };
        let response: ReadResponse = self.call(Method::Read, request).await?;
        self.answers().check(&response.diagnostics)?;
        // Only an explicit null means that the object is gone.
        if response.state.as_ref().is_none_or(|state| state.msgpack.is_empty() && state.json.is_empty()) {
            let error = self.process.invalid(Method::Read, "it has no state");
            return Err(self.answers().broken(&error));
        }
        let state = self.receive(Method::Read, response.state.as_ref())?.without_unknowns();
        if state.is_null() {
            return Ok(None);
        }
        let identity = self.receive_identity(Method::Read, response.identity.as_ref(), &object.identity)?;
        Ok(Some(Object { state, private: response.private, identity, notes: object.notes.clone() }))
    }

    /// Imports and reads an object; `None` if there is none. Most providers notice that only in the read.
    pub(crate) fn import(&mut self, key: ImportKey) -> BoxFuture<'_, Result<Option<Object>, Failure>> {
        Box::pin(async move {
            let (id, identity) = match key {
                ImportKey::Id(id) => (id, Value::Null),
                ImportKey::Identity(json) => (String::new(), self.parse_identity(&json)?),
            };
            let type_name = self.kind.name.clone();
            let request = ImportRequest {
                type_name,
                id,
                capabilities: CAPABILITIES,
                identity: self.send_identity(&identity),
            };
            let response: ImportResponse = self.call(Method::Import, request).await?;
            self.answers().check(&response.diagnostics)?;
            // Some importers also return related objects of other types.
            let Some(found) = response.objects.into_iter().find(|found| found.type_name == self.kind.name)
            else {
                return Ok(None);
            };
            let state = self.receive(Method::Import, found.state.as_ref())?.without_unknowns();
            if state.is_null() {
                return Ok(None);
            }
            let identity = self.receive_identity(Method::Import, found.identity.as_ref(), &identity)?;
            let state = self.with_local_options(state);
            self.read(&Object { state, private: found.private, identity, ..Object::default() }).await
        })
    }

    /// An imported state with the defaults of the options that no read returns. Without them, any declaration plans an update.
    fn with_local_options(&self, mut state: Value) -> Value {
        if let Some(options) = FACTS.local_options.for_type(&self.kind.name)
            && let (Value::Map(members), Type::Object(types)) = (&mut state, &self.kind.value_type)
        {
            for (name, default) in &options.values {
                if let (Some(member), Some(own_type)) = (members.get_mut(name), types.get(name))
                    && member.is_null()
                {
                    *member = state_json::decode(default, own_type).unwrap_or_default();
                }
            }
        }
        state
    }

    /// Converts an identity from JSON. Fails if the type has none, or a part that an import requires is missing.
    pub(crate) fn parse_identity(&self, json: &Json) -> Result<Value, Failure> {
        let name = &self.kind.name;
        let Some(schema) = &self.kind.schema.identity else {
            return Err(Failure::rejected(format!("`{name}` has no identity; import it by its id")));
        };
        let identity = state_json::decode(json, &schema.value_type()).ok().filter(|identity| {
            schema
                .attributes
                .iter()
                .all(|(key, part)| !part.required_for_import || !identity.get(key).is_null())
        });
        identity.filter(|identity| !identity.is_null()).ok_or_else(|| {
            let keys = schema.attributes.iter().map(|(key, part)| {
                format!("`{key}`{}", if part.required_for_import { "" } else { " (optional)" })
            });
            Failure::rejected(format!(
                "the identity of `{name}` is an object with {}",
                keys.collect::<Vec<_>>().join(", ")
            ))
        })
    }

    /// Adds the identities of the objects that a list with these arguments has, up to its first error. Providers ignore the
    /// limit or stop at it, so by default it is one more than is accepted.
    pub(crate) async fn list(
        &mut self,
        arguments: &BTreeMap<String, String>,
        identities: &mut Vec<Value>,
    ) -> Result<(), Failure> {
        let Some(block) = &self.kind.schema.list else { return Ok(()) };
        if arguments.is_empty() && !self.kind.schema.is_discoverable() {
            return Ok(());
        }
        let mut config = Value::empty_block(block);
        if let Value::Map(members) = &mut config {
            for (name, member) in members {
                if let Some(argument) = arguments.get(name) {
                    *member = Value::text(argument);
                }
            }
        }
        let most = FACTS.list_limits.for_type(&self.kind.name).map_or(MAX_LISTED + 1, |limit| limit.most);
        let request = ListRequest {
            type_name: self.kind.name.clone(),
            config: Some(encode(&config, &block.value_type())),
            limit: most.into(),
        };
        let mut events: Vec<ListEvent> = Vec::new();
        let ended =
            self.process.collect(Method::List, request, MAX_LISTED as usize, self.limit, &mut events).await;
        let earlier = identities.len();
        for event in events {
            let checked = self.answers().check(&event.diagnostics);
            // Some lists fail for a parent without children, such as a function that has no permission.
            if let Err(failure) = &checked
                && identities.len() == earlier
                && !arguments.is_empty()
                && FACTS.says_missing(&self.kind.name, &failure.to_string())
            {
                continue;
            }
            checked?;
            identities.push(self.receive_identity(Method::List, event.identity.as_ref(), &Value::Null)?);
        }
        if identities.len() - earlier >= most as usize {
            return Err(Failure::rejected(format!("the provider lists only the first {most} objects")));
        }
        ended.map_err(|error| self.answers().broken(&error))
    }

    /// Has the provider read a data source, and returns its values.
    pub(crate) async fn read_data(&mut self, config: &Value) -> Result<Value, Failure> {
        let config = Some(self.send(config));
        let request =
            ReadDataSourceRequest { type_name: self.kind.name.clone(), config, capabilities: CAPABILITIES };
        let response: StateResponse = self.call(Method::ReadDataSource, request).await?;
        // Decode first, so that the state's secrets are redacted from the diagnostics.
        let state = self.receive(Method::ReadDataSource, response.state.as_ref());
        self.answers().check(&response.diagnostics)?;
        match state? {
            Value::Null => Err(Failure::rejected(format!("`{}` found nothing", self.kind.name))),
            state => Ok(state.without_unknowns()),
        }
    }
}
