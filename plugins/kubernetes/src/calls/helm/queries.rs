//! Answers the questions that the client asks while it renders a chart.
//!
//! **Architecture invariant:** no answer but that of [`values`] has a Secret's value, or a digest of one, unless the Secret
//! itself allows that.

use super::copies::Originals;
use super::generated::{before_unused_renewal, entries_in, stored_secret};
use super::record::Record;
use super::{phase_of, releases};
use crate::calls::{collection, find, find_in_version, resolve};
use crate::connection::Session;
use crate::failure::{Cause, Failure};
use crate::helm::annotations::hooks_of;
use crate::helm::concealed::{conceal, is_hidden};
use crate::helm::generated_values::{digest_of_patterns, requests_of};
use crate::helm::phase::{Spec, Stage};
use crate::helm::render_context::{
    Address, Answer, Digests, History, MESSAGE, Query, Recorded, ReleaseName, RenderContext, Standing, UNREAD,
};
use crate::object::{Identity, Type, items, text};
use formwork_core_model::Json;
use kube::core::params::ListParams;
use serde_json::json;

/// Answers the query in a data source's arguments. For `shows_contents`, see [`conceal`].
pub(crate) async fn answer(
    session: &Session,
    arguments: &Json,
    shows_contents: bool,
) -> Result<Json, Failure> {
    let query: Query = serde_json::from_str(text(&arguments[MESSAGE]))
        .map_err(|_| Failure::invalid(MESSAGE, "this server does not know the question; upgrade it"))?;
    if let Query::History(release) | Query::IsApplied(release, _) = &query {
        Identity::new("v1", "Secret", &release.namespace, &release.name).check()?;
    }
    let answer = match query {
        Query::History(release) => serde_json::to_string(&history(session, &release, shows_contents).await?),
        Query::IsApplied(release, digests) => {
            serde_json::to_string(&is_applied(session, &release, &digests).await?)
        }
        Query::Objects(addresses) => {
            let mut answers = Vec::new();
            for address in addresses {
                answers.push(look_up(session, address, shows_contents).await?);
            }
            serde_json::to_string(&answers)
        }
    };
    let answer = answer.map_err(|error| Failure::new(Cause::Invalid, error.to_string()))?;
    Ok(json!({ MESSAGE: answer }))
}

/// The whole object whose type and id the server has authorised; null if `lookup` does not find it.
pub(crate) async fn values(session: &Session, arguments: &Json) -> Result<Json, Failure> {
    let asked = &arguments[MESSAGE];
    let identity = Identity::parse(Type::named(&text(&asked["type"]).into())?, &text(&asked["id"]).into())?;
    let live = find(session, &identity).await?.map(|found| found.live).filter(|live| !is_hidden(live));
    Ok(json!({ MESSAGE: json!(live).to_string() }))
}

/// Rejects the write of a phase that was rendered as an installation only because the client got no answer.
pub(super) fn check_history_was_read(old: &Spec, new: &Spec) -> Result<(), Failure> {
    if new.rendering != UNREAD || Recorded::parse(&old.rendering).is_none() {
        return Ok(());
    }
    let message = format!(
        "the release `{}` is installed, but its chart could not see that. Remove the cause that the chart's warning \
         names, and plan again",
        new.release
    );
    Err(Failure::new(Cause::Invalid, message))
}

async fn record_of(
    session: &Session,
    release: &ReleaseName,
    stage: Stage,
) -> Result<Option<Record>, Failure> {
    Record::load(session, &phase_of(&release.namespace, &release.name, stage)).await
}

async fn history(session: &Session, release: &ReleaseName, shows_contents: bool) -> Result<History, Failure> {
    let ReleaseName { namespace, name } = release;
    if releases::is_visibly_owned_by_helm(session, namespace, name).await? {
        let revision = releases::last_number(session, namespace, name).await?;
        return Ok(History { standing: Standing::OfHelm, revision, ..History::default() });
    }
    let first = record_of(session, release, Stage::Before).await?;
    let last = record_of(session, release, Stage::After).await?;
    // Someone may have deleted the first record of a release that still runs.
    let Some(first) = first.as_ref().or(last.as_ref()) else { return Ok(History::default()) };
    let (render_context, fingerprint) = Recorded::parse(&first.spec.rendering)
        .map(|recorded| (recorded.render_context, recorded.fingerprint))
        .unzip();
    let revision = match &render_context {
        Some(render_context) => render_context.upgrades + 1,
        None if first.taken_over_in.is_some() => releases::last_number(session, namespace, name).await?,
        None => 1,
    };
    // As with Helm, an edit after a failed installation is an upgrade, once hooks have run that are not repeated.
    let has_run_hooks = first.is_installed && !hooks_of(&first.spec.hooks, "pre-install").is_empty();
    let is_installed = revision > 1 || last.is_some() || has_run_hooks;
    let secret = stored_secret(session, release).await?;
    let entries = entries_in(&secret);
    let mut requests = requests_of(&entries);
    if let Some(before) = before_unused_renewal(session, &secret).await? {
        requests = requests_of(&entries_in(&before));
    }
    // A rendering with real values can only be repeated while the release's Secret has its results.
    let mut copies = entries.iter().filter_map(|entry| entry.copies.as_ref());
    let lacks_results =
        render_context.as_ref().is_some_and(|render_context| render_context.derivation.is_some())
            && !copies.any(|copies| Some(&copies.rendering) == fingerprint.as_ref());
    let has_outdated_copies =
        lacks_results || Originals::read(session, &entries).await?.have_changed(&entries);
    let is_withheld = !shows_contents && render_context.as_ref().is_some_and(RenderContext::is_private);
    Ok(History {
        standing: if is_installed { Standing::Installed } else { Standing::Unfinished },
        revision,
        render_context: render_context.filter(|_| !is_withheld),
        is_withheld,
        requests,
        has_outdated_copies,
    })
}

/// Whether a release was applied with this rendering; `None` if its records cannot tell.
async fn is_applied(
    session: &Session,
    release: &ReleaseName,
    digests: &Digests,
) -> Result<Option<bool>, Failure> {
    let Some(first) = record_of(session, release, Stage::Before).await? else { return Ok(Some(false)) };
    if let Some(recorded) = Recorded::parse(&first.spec.rendering) {
        return Ok(Some(recorded.fingerprint == digests.fingerprint));
    }
    let entries = entries_in(&stored_secret(session, release).await?);
    let has_patterns = entries.iter().any(|entry| entry.pattern.is_some());
    if first.spec.chart != digests.chart || has_patterns && digest_of_patterns(&entries) != digests.patterns {
        return Ok(Some(false));
    }
    // Only a phase with hooks has a revision.
    let last = record_of(session, release, Stage::After).await?;
    let mut revisions = [first].into_iter().chain(last).map(|record| record.spec.revision);
    Ok(revisions.find(|revision| !revision.is_empty()).map(|revision| revision == digests.revision))
}

async fn look_up(session: &Session, address: Address, shows_contents: bool) -> Result<Answer, Failure> {
    let (objects, is_denied) = match read(session, &address).await {
        Ok(objects) => (objects, false),
        Err(failure) => match failure.cause {
            Cause::Denied => (Vec::new(), true),
            Cause::NoKind | Cause::Missing | Cause::NoNamespace => (Vec::new(), false),
            _ => return Err(failure),
        },
    };
    let found =
        objects.iter().filter(|live| !is_hidden(live)).map(|live| conceal(live, shows_contents)).collect();
    Ok(Answer { address, found, is_denied })
}

/// The object or the objects at an address. One that no object can have has none.
async fn read(session: &Session, address: &Address) -> Result<Vec<Json>, Failure> {
    let Address { api_version, kind, namespace, name } = address;
    let identity = Identity::new(api_version, kind, namespace, if name.is_empty() { "any" } else { name });
    if identity.check().is_err() {
        return Ok(Vec::new());
    }
    let api = resolve(session, &identity).await?;
    if !name.is_empty() {
        if api.namespaced && namespace.is_empty() {
            return Ok(Vec::new());
        }
        return Ok(find_in_version(session, &identity).await?.into_iter().map(|found| found.live).collect());
    }
    let list = session.send(collection(&api, namespace).list(&ListParams::default())).await?.body;
    let mut objects: Vec<Json> =
        items(&list["items"]).iter().filter(|item| item.is_object()).cloned().collect();
    // The items of a built-in kind's list lack these.
    for object in &mut objects {
        object["apiVersion"] = api_version.as_str().into();
        object["kind"] = kind.as_str().into();
    }
    Ok(objects)
}
