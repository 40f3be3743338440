//! Revisions: the template and parameters of each successful deploy of a formation. The latest are
//! kept. Each is written in the transaction that ends its deploy, so neither exists without the
//! other.

use super::FormationViews;
use super::view::load_formation;
use crate::records::formations::notes::NO_ECHO;
use crate::records::formations::{FormationDoc, FormationRecord, open_template};
use crate::undo::revision::Lineage;
use formwork_access::authorise;
use formwork_core_model::{
    ActorId, ErrorCode, Json, OperationId, Path, ProjectId, Sealed, StackId, Timestamp, mask,
};
use formwork_deploy::shared::secrets::later_secrets::{LaterSecrets, Moment, secrets_since};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{ObjectWrite, Page, Record};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many revisions of a formation are kept.
const MAX_REVISIONS: u64 = 100;

/// A revision, with its secrets masked.
#[derive(Clone, Debug)]
pub struct RevisionView {
    /// The formation.
    pub formation: StackId,
    /// Counts the formation's successful deploys, from 1.
    pub number: u64,
    /// The operation that applied it.
    pub operation: OperationId,
    /// The actor who started the operation.
    pub actor: ActorId,
    /// When it ended.
    pub at: Timestamp,
    /// The parameters it was applied with, `no_echo` ones as `***`.
    pub resolved_parameters: Option<Json>,
    /// The template, credentials masked; `None` in lists.
    pub template: Option<Json>,
}

/// The document of a revision.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct RevisionDoc {
    number: u64,
    /// Encrypted like the formation's own template.
    template: Sealed,
    #[serde(default)]
    resolved_parameters: Option<Json>,
    operation: OperationId,
    actor: ActorId,
    at: Timestamp,
    #[serde(default)]
    lineage: Lineage,
}

impl Record for RevisionDoc {
    const TYPE: &'static str = "formation_revision";
}

/// The value of a parameter in a revision.
pub(super) enum RecordedParameter {
    Value(Json),
    /// It was a secret, or has become one since.
    Secret,
}

/// The deploy that creates a revision.
pub struct RevisionSource<'a> {
    pub operation: &'a OperationId,
    pub actor: ActorId,
    pub at: Timestamp,
    pub lineage: Lineage,
}

/// Increments the revision number, and returns the writes that store the revision and prune the
/// oldest.
pub fn keep_revision(
    doc: &mut FormationDoc,
    id: &StackId,
    project: Option<&ProjectId>,
    deployed: RevisionSource<'_>,
) -> Vec<ObjectWrite> {
    let Some(template) = doc.template.clone() else { return Vec::new() };
    doc.revision += 1;
    let kept = RevisionDoc {
        number: doc.revision,
        template,
        resolved_parameters: doc.resolved_parameters.clone(),
        operation: deployed.operation.clone(),
        actor: deployed.actor,
        at: deployed.at,
        lineage: deployed.lineage,
    };
    let insert = ObjectWrite::Insert(kept.new_object(&object_id(id, doc.revision), project));
    let outlived = doc.revision.checked_sub(MAX_REVISIONS).filter(|number| *number > 0);
    let forget = outlived.map(|number| ObjectWrite::Delete { id: object_id(id, number) });
    std::iter::once(insert).chain(forget).collect()
}

/// The writes that delete all revisions of a deleted formation.
pub fn forget_revisions(doc: &FormationDoc, id: &StackId) -> Vec<ObjectWrite> {
    kept(doc).map(|number| ObjectWrite::Delete { id: object_id(id, number) }).collect()
}

/// The numbers of the revisions that are kept.
pub(super) fn kept(doc: &FormationDoc) -> std::ops::RangeInclusive<u64> {
    doc.revision.saturating_sub(MAX_REVISIONS) + 1..=doc.revision
}

/// The id of a revision. It cannot collide, since no other object's id has a slash.
fn object_id(id: &StackId, number: u64) -> String {
    format!("{id}/revisions/{number}")
}

impl FormationViews {
    /// A page of a formation's revisions, newest first, without their templates.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn revisions<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<RevisionView>, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            authorise::check_allowed(principal, &record.access_request("formations:GetFormation"))?;
            let numbers = kept(&record.doc);
            let total = numbers.clone().count();
            let mut docs = Vec::new();
            for number in numbers.rev().skip(offset).take(limit) {
                // A deploy may have pruned this revision since the record was read.
                docs.extend(
                    RevisionDoc::load(&*self.services.reader, &object_id(id, number))
                        .await?
                        .map(|found| found.doc),
                );
            }
            let items = self.revision_views(&record, docs, false).await?;
            Ok(Page { items, total })
        })
    }

    /// One revision of a formation, with its template.
    ///
    /// # Errors
    /// `RESOURCE_NOT_FOUND`, `FORBIDDEN`.
    pub fn revision<'a>(
        &'a self,
        principal: &'a Principal,
        id: &'a StackId,
        number: u64,
    ) -> BoxFuture<'a, Result<RevisionView, ControlError>> {
        Box::pin(async move {
            let record = load_formation(&self.services, principal, id).await?;
            authorise::check_allowed(principal, &record.access_request("formations:GetFormation"))?;
            let doc = load_revision(&self.services, &record, number).await?;
            Ok(self.revision_views(&record, vec![doc], true).await?.remove(0))
        })
    }

    /// A view of each of some revisions, newest first, without the values that have become secret since.
    async fn revision_views(
        &self,
        record: &FormationRecord,
        docs: Vec<RevisionDoc>,
        with_templates: bool,
    ) -> Result<Vec<RevisionView>, ControlError> {
        let id = &record.id;
        let Some(oldest) = docs.last() else { return Ok(Vec::new()) };
        let moment = Moment { operation: Some(&oldest.operation), at: oldest.at };
        let mut secrets = secrets_since(&self.services, std::slice::from_ref(id), moment).await?;
        let secret_parameters = secret_parameter_names(&self.services, record)?;
        let present = if secrets.is_empty() { Json::Null } else { record.template(&self.services.key)? };
        let mut views = Vec::new();
        for mut doc in docs {
            let mut template = None;
            if with_templates || !secrets.is_empty() {
                let stored = open_template(&self.services.key, id, &doc.template)?;
                template = with_templates.then(|| self.masked(stored.clone()));
                if !secrets.is_empty() {
                    mask_later_secrets(
                        &stored,
                        template.as_mut(),
                        doc.resolved_parameters.as_mut(),
                        &present,
                        &mut secrets,
                    );
                }
            }
            views.push(RevisionView { template, ..view(id, doc, &secret_parameters) });
        }
        Ok(views)
    }
}

/// Masks the values that have become secret since a revision in `shown`, the copy of the revision's `template` that the caller gets, and in `resolved`,
/// the values of its parameters. A part that the formation's `present` template has too stays, since that shows
/// it anyway. With `shown`, `secrets` also remembers the secret strings in `template`, and recognises them in
/// later calls.
fn mask_later_secrets(
    template: &Json,
    shown: Option<&mut Json>,
    resolved: Option<&mut Json>,
    present: &Json,
    secrets: &mut LaterSecrets,
) {
    let root = Path::root();
    let mut secret_paths = Vec::new();
    // Collect the paths of the properties that have been secret in a resource of the same label. `None`
    // searches the resources of every stack.
    for label in template["resources"].as_object().into_iter().flat_map(|resources| resources.keys()) {
        let properties = Path::of(["resources", label, "properties"]);
        secret_paths.extend(secrets.of_label(None, label).iter().map(|path| properties.join(path)));
    }
    secret_paths.retain(|path| path.get(template) != path.get(present));
    let expressions: Vec<String> =
        secret_paths.iter().filter_map(|path| path.get(template)).map(Json::to_string).collect();
    // Mask a parameter if one of those properties uses it, which makes its default secret too, or if its
    // value contains a known secret. `&[]` says that no path in the value is secret as such.
    for (name, value) in resolved.and_then(Json::as_object_mut).into_iter().flatten() {
        let uses = [serde_json::json!({ "param": name }).to_string(), format!("${{{name}}}")];
        let is_used = expressions.iter().any(|expression| uses.iter().any(|used| expression.contains(used)));
        if is_used {
            secret_paths.push(Path::of(["parameters", name, "default"]));
        }
        if is_used || !secrets.index.find(value, &root, &[]).is_empty() {
            *value = "***".into();
        }
    }
    let Some(shown) = shown else { return };
    // Remember the strings at the secret paths, so that their copies elsewhere in the template are found
    // too.
    secrets.index.learn(template, &root, &secret_paths);
    // These are the secret paths, and the paths of all strings that contain a known secret.
    for path in secrets.index.find(template, &root, &secret_paths) {
        if path.get(template) != path.get(present)
            && let Some(value) = path.get_mut(shown)
        {
            *value = mask();
        }
    }
}

/// The template of a revision as it was deployed, and its lineage.
pub(super) async fn open_revision(
    services: &Services,
    record: &FormationRecord,
    number: u64,
) -> Result<(Json, Lineage), ControlError> {
    let doc = load_revision(services, record, number).await?;
    Ok((open_template(&services.key, &record.id, &doc.template)?, doc.lineage))
}

/// The template of a revision, to deploy it again.
pub(super) async fn template_of_revision(
    services: &Services,
    record: &FormationRecord,
    number: u64,
) -> Result<Json, ControlError> {
    let (mut template, _) = open_revision(services, record, number).await?;
    // Only a template that is sent can make a secret parameter public.
    for name in secret_parameter_names(services, record)? {
        let parameter = template.get_mut("parameters").and_then(|all| all.get_mut(&name));
        if let Some(parameter) = parameter.and_then(Json::as_object_mut) {
            parameter.insert("no_echo".to_owned(), true.into());
        }
    }
    Ok(template)
}

/// The parameters of a revision, to deploy it again. A passed value that its view masks is not reused.
pub(super) async fn parameters_of_revision(
    services: &Services,
    record: &FormationRecord,
    number: u64,
) -> Result<BTreeMap<String, RecordedParameter>, ControlError> {
    let mut doc = load_revision(services, record, number).await?;
    let Some(Json::Object(values)) = doc.resolved_parameters.clone() else { return Ok(BTreeMap::new()) };
    let template = open_template(&services.key, &record.id, &doc.template)?;
    let moment = Moment { operation: Some(&doc.operation), at: doc.at };
    let mut secrets = secrets_since(services, std::slice::from_ref(&record.id), moment).await?;
    let present = record.template(&services.key)?;
    mask_later_secrets(&template, None, doc.resolved_parameters.as_mut(), &present, &mut secrets);
    let shown = view(&record.id, doc, &secret_parameter_names(services, record)?)
        .resolved_parameters
        .unwrap_or_default();
    let mut parameters = BTreeMap::new();
    for (name, value) in values {
        let is_secret = shown[&name] == NO_ECHO && value != template["parameters"][&name]["default"];
        parameters.insert(
            name,
            if is_secret { RecordedParameter::Secret } else { RecordedParameter::Value(value) },
        );
    }
    Ok(parameters)
}

/// The parameters that are secret in a formation's present template.
fn secret_parameter_names(
    services: &Services,
    record: &FormationRecord,
) -> Result<Vec<String>, ControlError> {
    let Some(sealed) = &record.doc.template else { return Ok(Vec::new()) };
    let template = open_template(&services.key, &record.id, sealed)?;
    let parameters = template["parameters"].as_object().into_iter().flatten();
    Ok(parameters
        .filter(|(_, parameter)| parameter["no_echo"] == true)
        .map(|(name, _)| name.clone())
        .collect())
}

/// Loads a revision. Fails if it never existed or was pruned.
async fn load_revision(
    services: &Services,
    record: &FormationRecord,
    number: u64,
) -> Result<RevisionDoc, ControlError> {
    let revision = RevisionDoc::load(&*services.reader, &object_id(&record.id, number)).await?;
    let missing = || {
        let message = format!("Formation '{}' has no revision {number}.", record.id);
        ControlError::new(ErrorCode::ResourceNotFound, message)
    };
    Ok(revision.ok_or_else(missing)?.doc)
}

/// The view of a revision, without its template. The `secret` parameters are masked, even if they were public
/// then.
fn view(id: &StackId, mut doc: RevisionDoc, secret: &[String]) -> RevisionView {
    for name in secret {
        if let Some(value) = doc.resolved_parameters.as_mut().and_then(|all| all.get_mut(name)) {
            *value = "***".into();
        }
    }
    RevisionView {
        formation: id.clone(),
        number: doc.number,
        operation: doc.operation,
        actor: doc.actor,
        at: doc.at,
        resolved_parameters: doc.resolved_parameters,
        template: None,
    }
}
