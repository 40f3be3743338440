//! The read that follows a successful create or update whose response has no properties. Without it, references to
//! provider-assigned values could not be resolved.

use crate::calls::Calls;
use crate::calls::answer::LiveProperties;
use crate::calls::rate::Share;
use crate::reads::{QueryClient, TimeLimit};
use crate::secrets::inject::without_secrets;
use crate::secrets::respelled::WrittenSecrets;
use formwork_core_model::{IntentKind, Json, NativeId, Plan, Row, Secret, Stored, TypeName};
use formwork_engine_core::{adds_properties, is_reconciled};
use formwork_planner::unset_properties;
use formwork_plugin::{CallContext, Private, ReadRequest, ResourcePlugin};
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
    /// The written secrets. If the response repeats one, it is followed by a read even though it has properties.
    pub(crate) secrets: WrittenSecrets,
    /// The names of the properties that were sent, if the row notes which others are unset after the call.
    watched: Option<Stored>,
    settle_millis: u64,
    timeout_millis: u64,
}

impl ReadBack {
    /// The read for a row's open call; `None` for a delete, and for a type that cannot be read.
    pub(crate) fn from_row(row: &Row, plan: &Plan) -> Option<Self> {
        let intent = row.intent.as_ref()?;
        let capabilities = &plan.types.get(&intent.type_name)?.capabilities;
        let writes = matches!(intent.kind, IntentKind::Create | IntentKind::Update);
        let is_watched = plan.step(intent.step).is_some_and(|step| is_reconciled(plan, step))
            || row.current.as_ref().is_some_and(|object| !object.unset.is_empty());
        (writes && capabilities.read).then(|| Self {
            type_name: intent.type_name.clone(),
            native_id: intent.native_id.clone(),
            prior: (intent.kind == IntentKind::Update).then(|| intent.sent.clone()),
            secrets: WrittenSecrets::from_row(row),
            watched: is_watched.then(|| outline(&intent.sent)),
            settle_millis: capabilities.settle_millis,
            timeout_millis: capabilities.timeout_millis,
        })
    }

    /// The properties that are unset in a response which may only repeat the request; `None` if it needs no read. A default
    /// that only reads show would otherwise look like drift after every apply.
    pub(crate) fn unconfirmed(
        &self,
        calls: &Calls,
        plugin: &dyn ResourcePlugin,
        response: &Stored,
    ) -> Option<Vec<Arc<str>>> {
        let sent = self.watched.as_ref()?;
        let pinned = calls.plan.types.get(&self.type_name)?;
        // The platform, whose types have actions, and the built-in plugins answer a write with a read.
        if pinned.capabilities.iam.is_some() || calls.registry.hints().has_complete_reads(plugin.namespace())
        {
            return None;
        }
        let unset = unset_properties(pinned, sent, response);
        (!unset.is_empty() && !adds_properties(&pinned.schema, sent, response)).then_some(unset)
    }

    /// Reads the object. Returns `None` if that fails; the call still counts as successful.
    pub(crate) async fn read(
        self,
        calls: &Calls,
        plugin: &dyn ResourcePlugin,
        context: CallContext,
        target_config: Secret<Json>,
        answered: Option<NativeId>,
        private: Option<Private>,
    ) -> Option<LiveProperties> {
        let request = ReadRequest {
            resource_type: self.type_name,
            native_id: answered.or(self.native_id)?,
            target_config,
            redact_sensitive: true,
            prior_properties: self.prior.as_ref().map(without_secrets),
        };
        let client = QueryClient {
            plugin,
            target: calls.target_of(context.step),
            rates: &calls.rates,
            clock: &*calls.clock,
            context: CallContext { token: None, fence: None, ..context },
            time_limit: TimeLimit::PerCall(self.timeout_millis),
            share: Share::Whole,
        };
        // An eventually consistent provider may not show the object at once. An error ends the attempts.
        for pause in std::iter::once(Duration::from_millis(self.settle_millis)).chain(PAUSES) {
            crate::log::pause("the written object can be read", pause);
            tokio::time::sleep(pause).await;
            if let (Some(shown), _) = client.read_with_private(&request, private.as_ref()).await.ok()? {
                return Some(shown);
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
