//! The records of named policies, which the stacks of a project share.
//!
//! A *policy* is a TTL or an auto-reconcile schedule.

use super::guests::GuestVersion;
use super::origin::Origin;
use super::settings::SettingChange;
use super::{NamedStack, RecordChanges, StackRecord, absent_roots, record_writes, stacks_with};
use crate::records::effects::Author;
use formwork_core_model::{Json, Mode, Plan, ProjectId, sha256_hex};
use formwork_forma_model::{Forma, PolicyView};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{
    Link, NewObject, ObjectChange, ObjectWrite, Reader, Record, StackFacet, StoreError, UniqueKey,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The start of the ids of the records.
pub(crate) const POLICY_ID_PREFIX: &str = "pol_";

/// The stored record of a policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PolicyDoc {
    pub(crate) label: String,
    /// The policy in a forma's wire format.
    pub(crate) policy: Json,
    /// The caller who last changed it, if that is recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) author: Option<Author>,
    /// The latest version whose author could apply every stack that referred to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) for_guests: Option<GuestVersion>,
}

impl Record for PolicyDoc {
    const TYPE: &'static str = "forma_policy";

    fn keys(&self) -> Vec<UniqueKey> {
        vec![UniqueKey { key: "label".to_owned(), value: self.label.clone() }]
    }

    fn links(&self) -> Vec<Link> {
        vec![listed()]
    }
}

/// The changes that an apply makes to the records of stacks and policies.
pub(crate) async fn records_for(
    services: &Services,
    forma: &Forma,
    mode: Mode,
    origin: &Origin,
    stacks: &[NamedStack],
    plan: &Plan,
) -> Result<RecordChanges, ControlError> {
    let project = &plan.project;
    let mut shared = named_policies(services, project).await?;
    shared.extend(forma.policies.iter().map(|policy| (policy.label.to_string(), policy.config.clone())));
    let absent = absent_roots::among(&*services.reader, project, &forma.root_states).await?;
    let mut records = record_writes(services, forma, mode, origin, plan, stacks, &shared, &absent);
    absent_roots::announce(forma, origin, project, &absent, &mut records);
    records.writes.iter_mut().for_each(|write| link_to_policies(write, project, &shared));
    let RecordChanges { writes, settings } = policy_writes(services, project, forma).await?;
    records.writes.extend(writes);
    records.settings.extend(settings);
    // Sort, so that the order of declarations does not affect the plan.
    records.settings.sort_by(|left, right| {
        (&left.stack, &left.kind, &left.name).cmp(&(&right.stack, &right.kind, &right.name))
    });
    Ok(records)
}

/// The writes that create or update a forma's named policies. Undeclared policies stay, since the stacks of other
/// formae may refer to them.
async fn policy_writes(
    services: &Services,
    project: &ProjectId,
    forma: &Forma,
) -> Result<RecordChanges, ControlError> {
    let mut writes = Vec::new();
    let mut settings = Vec::new();
    for policy in &forma.policies {
        let id = id_of(project, &policy.label);
        let after = PolicyDoc {
            label: policy.label.to_string(),
            policy: policy.config.clone(),
            author: None,
            for_guests: None,
        };
        let record = PolicyDoc::load(&*services.reader, &id).await?;
        let values = [record.as_ref().map(|record| &record.doc.policy), Some(&after.policy)];
        let place = forma.source_map.place(&policy.path);
        let Some(mut change) = SettingChange::policy(None, values, &BTreeMap::new(), place) else {
            continue;
        };
        let stacks = stacks_with(&*services.reader, project, StackFacet::HasPolicies).await?;
        change.name_users(&users_of(&policy.label, &stacks).collect::<Vec<_>>());
        settings.push(change);
        writes.push(after.write(&id, Some(project), record.as_ref().map(|record| &record.original)));
    }
    Ok(RecordChanges { writes, settings })
}

/// The writes that delete a destroyed forma's named policies, except those that a surviving stack refers to.
/// `remains` reports whether a stack survives.
///
/// # Errors
/// Store errors.
pub(crate) async fn policy_deletions(
    services: &Services,
    project: &ProjectId,
    forma: &Forma,
    remains: impl Fn(&str) -> bool,
) -> Result<RecordChanges, ControlError> {
    if forma.policies.is_empty() {
        return Ok(RecordChanges::default());
    }
    let stacks = stacks_with(&*services.reader, project, StackFacet::HasPolicies).await?;
    let used: BTreeSet<&str> = stacks
        .iter()
        .filter(|stack| remains(&stack.doc.label))
        .flat_map(|stack| stack.doc.shared_policies())
        .collect();
    let mut writes = Vec::new();
    let mut settings = Vec::new();
    for policy in forma.policies.iter().filter(|policy| !used.contains(&*policy.label)) {
        let id = id_of(project, &policy.label);
        if let Some(record) = PolicyDoc::load(&*services.reader, &id).await? {
            let before = record.doc.policy;
            settings.extend(SettingChange::policy(None, [Some(&before), None], &BTreeMap::new(), None));
            writes.push(ObjectWrite::Delete { id });
        }
    }
    Ok(RecordChanges { writes, settings })
}

/// The named policies of a project in a forma's wire format, by label.
pub async fn named_policies(
    services: &Services,
    project: &ProjectId,
) -> Result<BTreeMap<String, Json>, ControlError> {
    Ok(policy_docs(services, project).await?.into_iter().map(|doc| (doc.label, doc.policy)).collect())
}

/// The records of all named policies of a project.
pub(crate) async fn policy_docs(
    services: &Services,
    project: &ProjectId,
) -> Result<Vec<PolicyDoc>, ControlError> {
    let query = PolicyDoc::query().in_project(project).linked(listed());
    Ok(PolicyDoc::list(&*services.reader, &query).await?.map(|record| record.doc).items)
}

/// The labels of the stacks that refer to a named policy, whether or not it exists.
pub(crate) fn users_of<'s>(policy: &str, stacks: &'s [StackRecord]) -> impl Iterator<Item = &'s str> {
    let users = stacks.iter().filter(move |stack| stack.doc.shared_policies().any(|label| label == policy));
    users.map(|stack| stack.doc.label.as_str())
}

/// Links a stack's record to the named policies that it uses, so that no concurrent destroy deletes them.
pub(crate) fn link_to_policies(
    write: &mut ObjectWrite,
    project: &ProjectId,
    shared: &BTreeMap<String, Json>,
) {
    let (ObjectWrite::Insert(NewObject { doc, links, .. })
    | ObjectWrite::Update(ObjectChange { doc, links, .. })) = write
    else {
        return;
    };
    let policies = doc["policies"].as_array().into_iter().flatten();
    let labels = policies.filter_map(|policy| policy["$ref"].as_str()?.strip_prefix("policy://"));
    links.extend(
        labels.filter(|label| shared.contains_key(*label)).map(|label| Link::needs(&id_of(project, label))),
    );
}

/// The change that stores a stack's record as it is in memory, and keeps its links to named policies.
pub(crate) async fn rewrite(
    reader: &dyn Reader,
    project: &ProjectId,
    record: &StackRecord,
) -> Result<ObjectChange, StoreError> {
    let mut change = record.doc.change(&record.original);
    let ids: Vec<String> = record.doc.shared_policies().map(|label| id_of(project, label)).collect();
    for id in ids {
        if reader.object(&id).await?.is_some() {
            change.links.push(Link::needs(&id));
        }
    }
    Ok(change)
}

/// The link that lists a project's policies.
fn listed() -> Link {
    Link { field: "live".to_owned(), to: "forma_policies".to_owned() }
}

/// The id of a named policy's record, derived from its project and label.
fn id_of(project: &ProjectId, label: &str) -> String {
    format!("{POLICY_ID_PREFIX}{}", &sha256_hex(format!("{project}\n{label}").as_bytes())[..24])
}

/// The policies of a stack, with references to shared policies resolved.
pub fn effective<'a>(own: &'a [Json], named: &'a BTreeMap<String, Json>) -> Vec<&'a Json> {
    let resolve = |policy: &'a Json| match policy["$ref"].as_str() {
        Some(reference) => named.get(reference.strip_prefix("policy://")?),
        None => Some(policy),
    };
    own.iter().filter_map(resolve).collect()
}

/// The prefix of a reference to a shared policy.
const SHARED_POLICY_PREFIX: &str = "policy://";

/// The label of a stack's policy: its own, or that of the one that it refers to.
pub fn label_of(policy: &Json) -> Option<String> {
    let shared = policy["$ref"].as_str().and_then(|reference| reference.strip_prefix(SHARED_POLICY_PREFIX));
    shared.or(PolicyView(policy).label()).map(str::to_owned)
}
