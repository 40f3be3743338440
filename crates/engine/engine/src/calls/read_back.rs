//! The read that follows a successful create or update whose response has no properties. Without it, references to
//! provider-assigned values could not be resolved. Reads also confirm that a plugin has dropped a declared value.

use crate::calls::Calls;
use crate::reads::{TimeLimit, read_request};
use crate::secrets::respelled::{SpellingRead, WrittenSecrets};
use crate::secrets::to_digests::Secrecy;
use formwork_core_model::{IntentKind, Json, NativeId, Object, Path, Row, Secret, Stored, TypeName};
use formwork_engine_core::adds_properties;
use formwork_planner::{missing_properties, with_values};
use formwork_plugin::{CallContext, Private, ResourcePlugin};
use std::sync::Arc;
use std::time::Duration;

/// The pauses before further reads of an object that is not visible yet.
const PAUSES: [Duration; 2] = [Duration::from_millis(500), Duration::from_millis(1_500)];

/// The parameters for reading a call's object afterwards.
pub(crate) struct ReadBack {
    type_name: TypeName,
    /// The object, if it was known before the answer.
    native_id: Option<NativeId>,
    /// The properties that an update sent. A create has no prior state.
    prior: Option<Stored>,
    /// The properties that were sent, if the object must have them afterwards.
    expected: Option<Stored>,
    /// The written secrets. If the response repeats one, it is followed by a read even though it has properties.
    secrets: WrittenSecrets,
    /// The names of the properties that were sent.
    sent_names: Stored,
    settle_millis: u64,
    timeout_millis: u64,
}

/// A write that has succeeded.
pub(crate) struct AnsweredWrite<'a> {
    pub(crate) calls: &'a Calls,
    pub(crate) plugin: &'a dyn ResourcePlugin,
    pub(crate) context: &'a CallContext,
    pub(crate) target_config: &'a Secret<Json>,
    /// The object, if the answer names it.
    pub(crate) native_id: Option<&'a NativeId>,
    pub(crate) private: Option<&'a Private>,
    pub(crate) secrecy: Secrecy<'a>,
}

impl ReadBack {
    /// The read for a row's open call; `None` for a delete, and for a type that cannot be read.
    pub(crate) fn from_row(row: &Row, calls: &Calls) -> Option<Self> {
        let intent = row.intent.as_ref()?;
        let plan = &*calls.plan;
        let pinned = plan.types.get(&intent.type_name)?;
        let capabilities = &pinned.capabilities;
        // The other types report a value that they cannot set as an error of the write.
        let may_drop = pinned.follows_hints() && !calls.shared.registry.has_complete_reads(&intent.type_name);
        let writes = matches!(intent.kind, IntentKind::Create | IntentKind::Update);
        (writes && capabilities.read).then(|| Self {
            type_name: intent.type_name.clone(),
            native_id: intent.native_id.clone(),
            prior: (intent.kind == IntentKind::Update).then(|| intent.sent.clone()),
            expected: may_drop.then(|| intent.sent.clone()),
            secrets: WrittenSecrets::from_row(row),
            sent_names: outline(&intent.sent),
            settle_millis: capabilities.settle_millis,
            timeout_millis: capabilities.timeout_millis,
        })
    }

    /// Makes the reads that a write's response needs, and adds their results to it.
    pub(crate) async fn complete(&self, write: &AnsweredWrite<'_>, response: &mut Option<Stored>) {
        let AnsweredWrite { calls, plugin, secrecy, .. } = *write;
        if let Some((response, native_id)) = response.as_mut().zip(write.native_id) {
            let spelling_read = || {
                let request = read_request(&self.type_name, native_id, write.target_config.clone(), None);
                SpellingRead { calls, plugin, context: write.context.clone(), request, secrecy }
            };
            // A response that may only repeat the request is completed by a read, which shows the provider's defaults.
            if let Some(unset) = self.unconfirmed(calls, plugin, response) {
                Box::pin(spelling_read().complete(response, &unset)).await;
            }
            // A plugin with private bytes has the secrets in those, so its reads do not lack them.
            if self.secrets.are_in(response) && !plugin.abilities(&self.type_name).keeps_private() {
                Box::pin(spelling_read().after_write(response, &self.secrets)).await;
            }
        }
        if response.is_none() {
            *response = self.read(write, self.prior.as_ref()).await;
        }
        if let Some(response) = response {
            self.confirm_values(write, response).await;
        }
    }

    /// The properties that are unset in a response which may only repeat the request; `None` if it needs no read. A default
    /// that only reads show would otherwise look like drift after every apply.
    fn unconfirmed(
        &self,
        calls: &Calls,
        plugin: &dyn ResourcePlugin,
        response: &Stored,
    ) -> Option<Vec<Arc<str>>> {
        let sent = &self.sent_names;
        let pinned = calls.plan.types.get(&self.type_name)?;
        // The platform, whose types have actions, and the built-in plugins answer a write with a read.
        if pinned.capabilities.iam.is_some()
            || calls.shared.registry.hints().has_complete_reads(plugin.namespace())
        {
            return None;
        }
        // Only the types of plugins have nested hints.
        let omitted = pinned.schema.properties.iter().filter(|(name, property)| {
            let is_private = property.hint.write_only || property.hint.opaque;
            let has_secret = property.within.as_ref().is_none_or(|within| within.has(&|hint| hint.opaque));
            !is_private && !has_secret && sent.at(&Path::of([&***name])).is_none()
        });
        let unset: Vec<_> = omitted.map(|(name, _)| Arc::clone(name)).collect();
        (pinned.follows_hints() && !unset.is_empty() && !adds_properties(&pinned.schema, sent, response))
            .then_some(unset)
    }

    /// Completes a response that lacks declared values with those that a read shows. If a second read lacks some too, the
    /// response lists them as [dropped](Object::DROPPED). A failed read confirms nothing.
    async fn confirm_values(&self, write: &AnsweredWrite<'_>, response: &mut Stored) {
        let pinned = write.calls.plan.types.get(&self.type_name);
        let Some((sent, pinned)) = self.expected.as_ref().zip(pinned) else { return };
        let mut missing = missing_properties(&pinned.schema, sent, response);
        for pause in [Duration::ZERO, PAUSES[1]] {
            if missing.is_empty() {
                return;
            }
            tokio::time::sleep(pause).await;
            // A plugin may show a property only to a caller whose prior properties have it.
            let Some(shown) = self.read(write, Some(sent)).await else { return };
            let paths = missing.iter().map(|name| Path::of([name]));
            let values: Vec<_> =
                paths.filter_map(|path| shown.at(&path).map(|value| (path, value))).collect();
            *response = with_values(response, &values);
            missing = missing_properties(&pinned.schema, sent, response);
        }
        if !missing.is_empty() {
            let names = Stored::Plain(missing.iter().map(|name| &**name).collect());
            *response = with_values(response, &[(Path::of([Object::DROPPED]), names)]);
        }
    }

    /// Reads the object. Returns `None` if that fails; the call still counts as successful.
    async fn read(&self, write: &AnsweredWrite<'_>, prior: Option<&Stored>) -> Option<Stored> {
        let AnsweredWrite { calls, plugin, context, private, .. } = *write;
        let native_id = write.native_id.or(self.native_id.as_ref())?;
        let request = read_request(&self.type_name, native_id, write.target_config.clone(), prior);
        let client = calls.client(plugin, context.clone(), TimeLimit::PerCall(self.timeout_millis));
        // An eventually consistent provider may not show the object at once. An error ends the attempts.
        for pause in std::iter::once(Duration::from_millis(self.settle_millis)).chain(PAUSES) {
            crate::log::pause("the written object can be read", pause);
            tokio::time::sleep(pause).await;
            if let (Some(shown), _) = client.read_with_private(&request, private).await.ok()? {
                return Some(shown.concealed(write.secrecy));
            }
        }
        None
    }
}

/// Properties without their values, which may be large.
fn outline(properties: &Stored) -> Stored {
    let names: Vec<&str> = match properties {
        Stored::Plain(Json::Object(members)) => members.keys().map(String::as_str).collect(),
        Stored::Object(members) => members.keys().map(|name| &**name).collect(),
        _ => Vec::new(),
    };
    Stored::Plain(names.into_iter().map(|name| (name, Json::Null)).collect())
}
