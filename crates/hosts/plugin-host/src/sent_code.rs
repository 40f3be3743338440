//! Adds the code that callers have sent to the requests of the plugin that runs modules.
//!
//! Every request passes here, so any server can plan, read, recover or destroy a call, whichever one got its code. A
//! request that is marked as confined gets the sandbox of its target's sent code, even if it is for a provider.

use formwork_core_model::reserved::{CODE, CONFINED, DECLARED, TARGET};
use formwork_core_model::{Json, ProjectId};
use formwork_plugin::{ImportSource, Private};
use formwork_secret::Secret;
use futures_util::future::BoxFuture;
use serde::Deserialize;
use std::sync::Arc;
use tempfile::NamedTempFile;

/// The code that one request to the plugin needs.
#[derive(Clone, Copy, Debug)]
pub struct CodeRequest<'a> {
    /// The call's project.
    pub project: &'a ProjectId,
    /// The label of its target.
    pub target: &'a str,
    /// The checksum of its module.
    pub checksum: &'a str,
    /// The checksum of the module that last wrote its state.
    pub stored_checksum: Option<&'a str>,
    /// Whether sent code may have written its state, even if that module is installed.
    pub has_attempted_sent_code: bool,
}

/// The code for one request.
pub struct Delivery {
    /// Its description for the plugin.
    pub description: Secret<Json>,
    /// The file that the description names.
    pub package: Option<NamedTempFile>,
}

/// A delivery, `None` for a call that has nothing to do with sent code, or the reason why it cannot be had.
pub type DeliveryFuture<'a> = BoxFuture<'a, Result<Option<Delivery>, String>>;

/// The source of sent code.
pub trait CodeSupply: Send + Sync {
    /// Prepares the code for a request.
    fn deliver<'a>(&'a self, request: CodeRequest<'a>) -> DeliveryFuture<'a>;
}

/// The part of a request that names its module.
#[derive(Clone, Copy)]
pub(crate) enum NamedIn<'a> {
    Properties(&'a Json),
    /// The new properties of a call that may have a state.
    Change(&'a Json, Option<&'a Private>),
    State(Option<&'a Private>),
}

impl<'a> NamedIn<'a> {
    pub(crate) fn import(source: &'a ImportSource) -> Self {
        match source {
            ImportSource::TerraformState(instance) => {
                Self::Properties(&instance.expose()["call"]["properties"])
            }
            ImportSource::Known { private, .. } => Self::State(private.as_ref()),
            _ => Self::State(None),
        }
    }
}

/// The part of a call's private bytes that the host reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct CallState {
    call: Json,
    has_attempted_sent_code: bool,
}

/// Adds the delivery for a request to its target. The result must be kept until the plugin has answered.
pub(crate) async fn attach(
    supply: &dyn CodeSupply,
    project: &ProjectId,
    named_in: NamedIn<'_>,
    config: &mut Secret<Json>,
) -> Result<Option<NamedTempFile>, String> {
    let state: CallState = match named_in {
        // The plugin reports a state that cannot be read.
        NamedIn::State(Some(private)) | NamedIn::Change(_, Some(private)) => {
            serde_json::from_slice(private.expose()).unwrap_or_default()
        }
        _ => CallState::default(),
    };
    let declared = &config.expose()[DECLARED]["properties"];
    let properties = match named_in {
        _ if declared.is_object() => declared,
        NamedIn::Properties(properties) | NamedIn::Change(properties, _) => properties,
        NamedIn::State(_) => &state.call["properties"],
    };
    let request = CodeRequest {
        project,
        target: config.expose()[TARGET].as_str().unwrap_or_default(),
        checksum: properties["checksum"].as_str().unwrap_or_default(),
        stored_checksum: state.call["properties"]["checksum"].as_str(),
        has_attempted_sent_code: state.has_attempted_sent_code || config.expose()[CONFINED].is_string(),
    };
    let Some(delivery) = supply.deliver(request).await? else { return Ok(None) };
    // Without its label, the target would share a directory with others.
    if !config.expose()[TARGET].is_string() {
        return Err("code that was sent needs a target with `Targets`. Add that member, even if it is empty"
            .to_owned());
    }
    let mut members = config.expose().as_object().cloned().unwrap_or_default();
    members.insert(CODE.to_owned(), delivery.description.into_exposed());
    *config = Secret::new(members.into());
    Ok(delivery.package)
}

/// Adds a delivery without code to a request that is marked as confined, unless it has one.
pub(crate) async fn confine(
    supply: Option<&Arc<dyn CodeSupply>>,
    project: &ProjectId,
    config: &mut Secret<Json>,
) -> Result<(), String> {
    let marked = config.expose()[CONFINED].as_str().filter(|_| config.expose().get(CODE).is_none());
    let Some(target) = marked else { return Ok(()) };
    let request =
        CodeRequest { project, target, checksum: "", stored_checksum: None, has_attempted_sent_code: true };
    let delivery = match supply {
        Some(supply) => supply.deliver(request).await?,
        None => None,
    };
    let delivery = delivery.ok_or("the server cannot confine it")?;
    let mut members = config.expose().as_object().cloned().unwrap_or_default();
    members.insert(CODE.to_owned(), delivery.description.into_exposed());
    *config = Secret::new(members.into());
    Ok(())
}
