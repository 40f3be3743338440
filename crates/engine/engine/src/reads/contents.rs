//! Asks a plugin for the contents of the objects that a plan deletes: the other objects that are lost with them.
//! Also tells it which deletes are part of a replacement.

use crate::calls::answer::response_or_failure;
use crate::calls::bounded;
use crate::calls::rate::Share;
use crate::concurrency::Requester;
use crate::reads::observe::Observer;
use crate::reads::scope::Endpoint;
use crate::secrets::inject::{FilledProperties, without_secrets};
use crate::targets::TargetLocation;
use formwork_core_model::{Action, ErrorCode, Failure, Json, Plan, Planned, Step, Stored};
use formwork_plugin::{Contents, ContentsRequest, Fate, ManagedObject, ResourcePlugin};

/// How long a plugin may take for all the deletes at one target, in milliseconds.
const TIMEOUT_MILLIS: u64 = 60_000;
/// The maximum number of unmanaged objects, and of warnings, kept for one delete.
const MAX_TEXTS: usize = 20;
/// The maximum number of characters in each.
const MAX_TEXT: usize = 1_000;

/// The properties before and after a step, as a plugin sees them.
#[derive(Clone, Debug)]
pub struct Transition {
    /// The properties that were last sent, without secrets; `null` for a new object.
    pub prior: Json,
    /// The planned properties. Secrets and unknown values are `null`.
    pub desired: Json,
}

impl Transition {
    /// The transition from stored properties to planned ones.
    pub fn new(prior: Option<&Stored>, desired: Option<&Planned>) -> Self {
        let known = |planned| FilledProperties::new(planned, |_, _| None).value.into_exposed();
        Self { prior: prior.map_or_default(without_secrets), desired: desired.map_or_default(known) }
    }

    /// The transition of a delete that a replacement of the same type and target follows.
    ///
    /// Planning and applying both use this, so a plugin keeps exactly the contents that it promised to keep.
    pub fn of_replaced(plan: &Plan, delete: &Step) -> Option<Self> {
        if delete.action != (Action::Delete { replacing: true }) {
            return None;
        }
        let mut later = plan.steps.iter().skip(delete.id.index());
        let successor = later.find(|step| step.row == delete.row && step.action == Action::Replace)?;
        (successor.type_name == delete.type_name && successor.target.name == delete.target.name)
            .then(|| Self::new(delete.before.as_ref(), successor.after.as_ref()))
    }
}

/// Asks a plugin which other objects are lost with the deleted ones. Its texts are redacted and truncated.
pub(crate) async fn contents(
    observer: &Observer,
    plugin: &dyn ResourcePlugin,
    target: &Endpoint,
    objects: Vec<ManagedObject>,
) -> Result<Vec<Contents>, Failure> {
    let config = TargetLocation::of_row(Some(&target.row)).config(observer, &target.secrets).await?;
    let _turn = Requester::turn().await;
    observer.shared.rates.bucket(plugin).acquire(Share::Whole).await;
    let context = observer.context(TIMEOUT_MILLIS);
    let fates: Vec<Fate> = objects.iter().map(|object| object.fate).collect();
    let call = plugin.list_contents(&context, ContentsRequest::new(config.for_plugin(plugin), objects));
    let response = bounded(plugin.namespace(), TIMEOUT_MILLIS, call).await;
    let mut all = response_or_failure(response, &config.redactor)?;
    // The response is not trusted: check its indices, limit its size and redact its texts.
    for contents in &mut all {
        if fates.get(contents.deleted) != Some(&Fate::Deleted)
            || contents.managed.iter().any(|index| *index >= fates.len())
        {
            let message = "the plugin's response is about an object that was not in the request";
            return Err(Failure::new(ErrorCode::PluginUnavailable, message));
        }
        let cut = contents.unmanaged.len().saturating_sub(MAX_TEXTS);
        contents.unnamed = contents.unnamed.saturating_add(cut);
        contents.unmanaged.truncate(MAX_TEXTS);
        contents.warnings.truncate(MAX_TEXTS);
        let texts = contents.unmanaged.iter_mut().chain(&mut contents.warnings);
        for text in texts.chain(&mut contents.refusal).chain([&mut contents.relation]) {
            *text = config.redactor.text(text).chars().take(MAX_TEXT).collect();
        }
    }
    Ok(all)
}
