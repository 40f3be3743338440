//! The provider's calls for one type, in terms of values. Every message that leaves this module is redacted.

mod answers;
mod configure;
mod copies;
mod objects;
mod planning;

pub(crate) use configure::Target;
pub(crate) use copies::Copies;
pub(crate) use planning::{Applied, Planned};

use crate::failure::Failure;
use crate::installed::Installed;
use crate::kinds::LoadedType;
use crate::object::{Object, StoredObject};
use crate::provider::Process;
use crate::provider::caller::Caller;
use crate::secrets::Secrets;
use crate::value::Value;
use crate::value::properties::{Rendered, View, render};
use crate::wire::Method;
use crate::wire::messages::{ClientCapabilities, Encoded, Identity};
use answers::ResponseReader;
use formwork_core_model::TargetAddress;
use formwork_core_model::reserved::TARGET_ADDRESS;
use formwork_model::{Json, NativeId, Path};
use formwork_plugin::Private;
use prost::Message;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// A series of calls about one object. It remembers the secrets that pass through it.
#[derive(Clone)]
pub(crate) struct ProviderSession {
    pub(crate) installed: Arc<Installed>,
    pub(crate) kind: Arc<LoadedType>,
    pub(crate) process: Arc<Process>,
    /// The directory at which the provider's relative paths start.
    pub(crate) directory: PathBuf,
    /// The address in the provider's variables.
    pub(crate) address: TargetAddress,
    /// How long each call other than an apply may take.
    pub(crate) limit: Duration,
    pub(crate) secrets: Secrets,
    pub(crate) copies: Copies,
    /// The provider's warnings so far.
    pub(crate) warnings: Vec<String>,
}

impl ProviderSession {
    /// Adds the address to an object's properties. Each command may have other variables, so its target does not show it.
    pub(crate) fn with_address(&self, mut properties: Json) -> Json {
        if !self.address.is_empty() {
            properties[TARGET_ADDRESS] = serde_json::json!(self.address);
        }
        properties
    }

    /// A reader for responses, which redacts this session's secrets and adds to its warnings.
    fn answers(&mut self) -> ResponseReader<'_> {
        ResponseReader {
            process: &self.process,
            block: &self.kind.schema.block,
            secrets: &self.secrets,
            copies: Some(&self.copies),
            warnings: &mut self.warnings,
        }
    }

    /// Calls the provider. Every call but an apply has the session's time limit.
    async fn call<Q, A>(&mut self, method: Method, request: Q) -> Result<A, Failure>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let limit = (method != Method::Apply).then_some(self.limit);
        let operation = Caller::current().operation().map(|operation| operation.id);
        let permits = self.process.run_limits.of_resource(operation.as_ref());
        // An apply has its change's permit, and the remaining calls make no requests.
        let is_query =
            matches!(method, Method::Read | Method::Import | Method::ReadDataSource | Method::Plan);
        let _permit = if is_query { Box::pin(permits.acquire(method)).await } else { None };
        let answer = self.process.call(method, request, limit).await;
        answer.map_err(|error| self.answers().broken(&error))
    }

    /// Encodes a state or configuration, and remembers its secrets.
    fn send(&mut self, value: &Value) -> Encoded {
        self.secrets.add_sensitive(&self.kind.schema.block, value);
        answers::encode(&self.copies.with_paths(value), &self.kind.value_type)
    }

    /// Decodes a state, and remembers its secrets.
    fn receive(&mut self, method: Method, encoded: Option<&Encoded>) -> Result<Value, Failure> {
        let kind = Arc::clone(&self.kind);
        let mut value = self.answers().decode(method, encoded, &kind.value_type)?;
        self.copies.restore_names(&mut value);
        self.secrets.add_sensitive(&kind.schema.block, &value);
        Ok(value)
    }

    /// Encodes an identity; `None` if it is null, or the type has none.
    fn send_identity(&self, identity: &Value) -> Option<Identity> {
        if identity.is_null() {
            return None;
        }
        let schema = self.kind.schema.identity.as_ref()?;
        Some(Identity { value: Some(answers::encode(identity, &schema.value_type())) })
    }

    /// Decodes an identity; an answer without one leaves `earlier`.
    fn receive_identity(
        &mut self,
        method: Method,
        identity: Option<&Identity>,
        earlier: &Value,
    ) -> Result<Value, Failure> {
        let Some(schema) = &self.kind.schema.identity else { return Ok(Value::Null) };
        let identity_type = schema.value_type();
        let encoded = identity.and_then(|identity| identity.value.as_ref());
        let identity = self.answers().decode(method, encoded, &identity_type)?;
        Ok(if identity.is_null() { earlier.clone() } else { identity })
    }

    /// An object's properties.
    pub(crate) fn properties(&self, object: &Object, view: View) -> Rendered {
        render(&self.kind.schema.block, &object.state, &object.notes.hidden, view)
    }

    /// Serialises an object for the host to store: the provider's state, with Formwork's notes.
    pub(crate) fn stored(&self, object: &Object) -> String {
        StoredObject::new(&self.installed.settings, &self.kind, object, &self.directory).to_text()
    }

    /// [`Self::stored`], as the opaque private bytes of the plugin protocol.
    pub(crate) fn private(&self, object: &Object) -> Private {
        Private::new(self.stored(object).into_bytes())
    }

    /// The native id of a new object; see [`Object::native_id`].
    pub(crate) fn native_id(&self, object: &Object, unique: &str) -> NativeId {
        // A native id is public, so it must contain none of the object's secrets.
        let mut secrets = Secrets::default();
        secrets.add_sensitive(&self.kind.schema.block, &object.state);
        object.notes.hidden.for_each(&object.state, &mut |value| secrets.add_value(value));
        // An id that repeats a public name, such as `/orders/queue`, does not reveal that a secret is `orders`.
        let names = self.kind.schema.block.attributes.iter().filter(|(name, attribute)| {
            attribute.required && !attribute.is_secret() && !object.notes.hidden.covers(&Path::of([name]))
        });
        let names = names.filter_map(|(name, _)| object.state.get(name).as_str());
        let names: Vec<&str> = names.filter(|name| secrets.occur_in(name)).collect();
        let is_secret = |text: &str| {
            secrets.occur_in(&names.iter().fold(text.to_owned(), |rest, name| rest.replacen(name, " ", 1)))
        };
        object.native_id(&self.kind.schema, unique, &is_secret)
    }

    /// Remembers the secrets of a declaration, so that they are redacted from the provider's messages.
    pub(crate) fn remember_secrets(&mut self, declared: &Json, secret_paths: &[Path]) {
        self.secrets.add_declared(declared, secret_paths);
    }
}

/// Deferred changes are never allowed.
const CAPABILITIES: Option<ClientCapabilities> =
    Some(ClientCapabilities { write_only_attributes_allowed: true });
