//! The conformance suite: tests each method's contract on real objects, for any plugin.
//!
//! [`run`] takes each [`Case`] through a whole lifecycle (create, read, update, read, list, delete, read)
//! and reports every contract as kept, broken or not applicable. It deletes the objects that it creates, even
//! after a broken contract.

mod checks;
mod listener;
mod report;
mod robust;
mod secrecy;

pub use listener::{Ear, Listener};
pub use report::{Contract, Finding, Report, Verdict};

use crate::hints::TypeHints;
use checks::CaseRun;
use formwork_model::{Json, TypeName};
use formwork_plugin::ResourcePlugin;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::time::Duration;

/// A type to test, and the data to test it with.
#[derive(Clone, Debug)]
pub struct Case {
    /// The type.
    pub type_name: TypeName,
    /// Credentials and endpoint.
    pub target_config: Json,
    /// Properties to create an object with.
    pub create: Json,
    /// Properties to update it to; `None` for a type without update.
    pub update: Option<Json>,
    /// Properties of further objects, so that lists have more than one page; empty for a type
    /// that can't be listed.
    pub siblings: Vec<Json>,
    /// Properties that are never read back: no answer shows them.
    pub write_only: Vec<String>,
    /// Sensitive properties, which only an unredacted read returns.
    pub opaque: Vec<String>,
    /// The members of the target's configuration that are secret.
    pub secret_config: Vec<String>,
    /// Scans the plugin's output for secrets; `None` if the output is not captured.
    pub listener: Option<Listener>,
    /// Properties whose elements have no order.
    pub unordered: Vec<String>,
    /// A property that accepts any string, for the checks of long and non-ASCII text.
    pub text: Option<String>,
    /// The parent's property values that a list needs, by parameter name.
    pub list_parameters: BTreeMap<String, Json>,
    /// Whether the type claims to support client tokens (idempotency keys).
    pub tokens: bool,
    /// How long one call may take, all its polls together.
    pub patience: Duration,
    /// The pause between polls.
    pub poll_every: Duration,
}

impl Case {
    /// A case that creates, reads and deletes one object.
    pub fn new(type_name: impl Into<TypeName>, create: Json) -> Self {
        Self {
            type_name: type_name.into(),
            target_config: Json::Object(serde_json::Map::new()),
            create,
            update: None,
            siblings: Vec::new(),
            write_only: Vec::new(),
            opaque: Vec::new(),
            secret_config: Vec::new(),
            listener: None,
            unordered: Vec::new(),
            text: None,
            list_parameters: BTreeMap::new(),
            tokens: false,
            patience: Duration::from_secs(60),
            poll_every: Duration::from_millis(200),
        }
    }

    /// Also updates it.
    #[must_use]
    pub fn update(mut self, properties: Json) -> Self {
        self.update = Some(properties);
        self
    }

    /// Also tests listing, with further objects that have these properties.
    #[must_use]
    pub fn siblings(mut self, siblings: Vec<Json>) -> Self {
        self.siblings = siblings;
        self
    }

    /// Does not expect these properties back.
    #[must_use]
    pub fn write_only(mut self, properties: &[&str]) -> Self {
        self.write_only = properties.iter().map(|name| (*name).to_owned()).collect();
        self
    }

    /// Marks these properties as sensitive: only an unredacted read may return them.
    #[must_use]
    pub fn opaque(mut self, properties: &[&str]) -> Self {
        self.opaque = properties.iter().map(|name| (*name).to_owned()).collect();
        self
    }

    /// Keeps these members of the target's configuration secret.
    #[must_use]
    pub fn secret_config(mut self, members: &[&str]) -> Self {
        self.secret_config = members.iter().map(|name| (*name).to_owned()).collect();
        self
    }

    /// Also checks that no secret appears in the output that `listener` scans.
    #[must_use]
    pub fn overheard(mut self, listener: &Listener) -> Self {
        self.listener = Some(listener.clone());
        self
    }

    /// Ignores the order of the elements of these properties.
    #[must_use]
    pub fn unordered(mut self, properties: &[&str]) -> Self {
        self.unordered = properties.iter().map(|name| (*name).to_owned()).collect();
        self
    }

    /// Also tests long and non-ASCII strings in this property.
    #[must_use]
    pub fn text(mut self, property: &str) -> Self {
        self.text = Some(property.to_owned());
        self
    }

    /// Adds a list parameter, which identifies the parent of the objects.
    #[must_use]
    pub fn below(mut self, parameter: &str, value: Json) -> Self {
        self.list_parameters.insert(parameter.to_owned(), value);
        self
    }

    /// Sets the target's configuration.
    #[must_use]
    pub fn at(mut self, target_config: Json) -> Self {
        self.target_config = target_config;
        self
    }

    /// Also repeats calls under one token.
    #[must_use]
    pub fn tokens(mut self) -> Self {
        self.tokens = true;
        self
    }

    /// Waits this long for a call, and this long between polls.
    #[must_use]
    pub fn patience(mut self, patience: Duration, poll_every: Duration) -> Self {
        self.patience = patience;
        self.poll_every = poll_every;
        self
    }
}

impl Case {
    /// Whether an answer need not show a property.
    fn is_hidden(&self, property: &str) -> bool {
        self.write_only.iter().chain(&self.opaque).any(|name| name == property)
    }
}

/// Tests a plugin with each case in turn.
pub async fn run(plugin: &dyn ResourcePlugin, cases: &[Case]) -> Report {
    let mut report = Report::default();
    for case in cases {
        run_one(plugin, case, &mut report).await;
    }
    report
}

/// Tests one case. Each finding is added to `report` at once, so that it survives if the future is dropped.
pub async fn run_one(plugin: &dyn ResourcePlugin, case: &Case, report: &mut Report) {
    run_with_hints(plugin, case, &TypeHints::of_sets(&case.type_name, &case.unordered), report).await;
}

/// Like [`run_one`], but compares by all hints of the type, in place of [`Case::unordered`].
pub fn run_with_hints<'a>(
    plugin: &'a dyn ResourcePlugin,
    case: &'a Case,
    hints: &'a TypeHints,
    report: &'a mut Report,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        CaseRun::new(plugin, case, hints, report).run().await;
    })
}
