//! Finds the values of other stacks that have changed since a stack was applied. It reads only the stack's upstreams, and
//! calls no provider.

use super::outputs::{PresentOutputs, looked_up_names, used_value};
use super::references::{SentValue, is_bound, named_stack, sent_values, value_name};
use crate::records::stacks::{StackDoc, may_any};
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{APPLY, DESTROY, FORMATION_SRN_TYPE, LIST, PLAN};
use formwork_core_model::{InstanceKey, ProjectId, Ref, Row, RowId, StackId, digest_of, is_target_stack};
use formwork_forma_model::{LookupKind, is_forma_stack};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::Reader;
use futures_util::future::BoxFuture;
use serde_json::json;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// A stack or a formation that has changed values which another stack has taken from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedUpstream {
    /// Its name; `None` if it is gone, or the caller may not see it.
    pub name: Option<String>,
    pub is_formation: bool,
    /// Whether the values cannot be compared, so that they only may have changed.
    pub is_uncertain: bool,
    /// The names of the outputs, and the referenced values as `label.property`.
    pub values: BTreeSet<String>,
}

impl ChangedUpstream {
    /// The upstream as the API shows it.
    pub fn shown(&self) -> formwork_api::ChangedUpstream {
        formwork_api::ChangedUpstream {
            upstream: self.name.clone(),
            values: self.values.iter().cloned().collect(),
            uncertain: self.is_uncertain,
        }
    }

    /// The same without names, unless the caller may see the upstream.
    #[must_use]
    pub fn seen_by(self, principal: &Principal, project: &ProjectId) -> Self {
        let is_visible = |name: &String| {
            if self.is_formation {
                let any = Srn::unknown(project, FORMATION_SRN_TYPE);
                return authorise::may(
                    principal,
                    &AccessRequest::new("formations:GetFormation", project, any),
                );
            }
            may_any(principal, &[LIST, PLAN, APPLY, DESTROY], project, name)
        };
        if self.name.as_ref().is_some_and(is_visible) {
            return self;
        }
        Self { name: None, values: BTreeSet::new(), ..self }
    }
}

/// The names of changed values, by the name of their upstream, whether that is a formation, and whether they are uncertain.
type ChangedValues = BTreeMap<(Option<String>, bool, bool), BTreeSet<String>>;

/// A property of a row that would be sent another value now, because a resource of another stack has changed.
pub(super) struct StaleValue {
    pub(super) row: RowId,
    /// Identifies the row, the property and the new value.
    pub(super) mark: String,
    /// The values of other stacks that it is made from, by name.
    sources: Vec<(StackId, String)>,
}

/// The upstreams of the stacks that one request asks about. Each is read once.
pub struct Upstreams<'a> {
    reader: &'a dyn Reader,
    key: &'a InstanceKey,
    project: &'a ProjectId,
    /// By name, and by whether it is a formation.
    outputs: BTreeMap<(String, bool), PresentOutputs>,
    rows: BTreeMap<RowId, Option<Row>>,
    /// The name of each, and whether it is a formation.
    names: BTreeMap<StackId, (Option<String>, bool)>,
}

impl<'a> Upstreams<'a> {
    pub fn new(services: &'a Services, project: &'a ProjectId) -> Self {
        Self {
            reader: &*services.reader,
            key: &services.key,
            project,
            outputs: BTreeMap::new(),
            rows: BTreeMap::new(),
            names: BTreeMap::new(),
        }
    }

    /// Those that the stack with this record and these rows is behind, whoever asks.
    ///
    /// # Errors
    /// The store fails.
    pub fn changed<'s>(
        &'s mut self,
        doc: &'s StackDoc,
        rows: &'s [Row],
    ) -> BoxFuture<'s, Result<Vec<ChangedUpstream>, ControlError>> {
        Box::pin(async move {
            let mut changed = self.changed_outputs(doc).await?;
            let mut stale = self.stale_values(rows).await?;
            stale.retain(|value| !doc.taken.accepted.contains(&value.mark));
            for StaleValue { sources, .. } in stale {
                for (stack, value) in sources {
                    let (name, is_formation) = self.name_of(stack).await?;
                    changed.entry((name, is_formation, false)).or_default().insert(value);
                }
            }
            let upstream = |((name, is_formation, is_uncertain), values)| ChangedUpstream {
                name,
                is_formation,
                is_uncertain,
                values,
            };
            Ok(changed.into_iter().map(upstream).collect())
        })
    }

    /// The outputs that a stack has looked up, and for which a lookup would now get another answer, or may.
    async fn changed_outputs(&mut self, doc: &StackDoc) -> Result<ChangedValues, ControlError> {
        let mut changed = ChangedValues::new();
        let lookups: Vec<_> = doc.held_lookups().collect();
        for lookup in lookups {
            let is_formation = lookup.kind == LookupKind::Formation;
            let present = match self.outputs.entry((lookup.name.clone(), is_formation)) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(
                    PresentOutputs::read(self.reader, self.project, lookup.kind, &lookup.name).await?,
                ),
            };
            for name in looked_up_names(lookup, present) {
                let now = present.get(name);
                if let Some(used) = used_value(lookup, name).filter(|used| !used.is_same(now)) {
                    let is_uncertain = used.is_unknown() || now.is_unknown() || present.is_dangling(name);
                    let upstream = (Some(lookup.name.clone()), is_formation, is_uncertain);
                    changed.entry(upstream).or_default().insert(name.to_owned());
                }
            }
        }
        Ok(changed)
    }

    /// The stale values in the rows of one stack. Nothing is read unless one of them refers to another stack.
    pub(super) async fn stale_values(&mut self, rows: &[Row]) -> Result<Vec<StaleValue>, ControlError> {
        let own: BTreeMap<&RowId, &Row> = rows.iter().map(|row| (&row.id, row)).collect();
        let mut stale = Vec::new();
        for row in rows {
            let leaves_stack = |reference: &Ref| match row.referent(&reference.to) {
                Some(id) => !own.contains_key(id),
                None => named_stack(reference).is_some_and(|stack| stack != row.stack),
            };
            let mut values = sent_values(row, self.project);
            values.retain(|value| value.references().iter().any(leaves_stack));
            if values.is_empty() {
                continue;
            }
            for id in &row.references {
                if !own.contains_key(id) && !self.rows.contains_key(id) {
                    let found = self.reader.row(id).await?;
                    self.rows.insert(id.clone(), found);
                }
            }
            let found = |id: &RowId| own.get(id).copied().or_else(|| self.rows.get(id)?.as_ref());
            let referred: Vec<&Row> = row.references.iter().filter_map(found).collect();
            stale.extend(values.iter().filter_map(|value| stale_value(row, value, &referred, self.key)));
        }
        Ok(stale)
    }

    async fn name_of(&mut self, stack: StackId) -> Result<(Option<String>, bool), ControlError> {
        if let Some(known) = self.names.get(&stack) {
            return Ok(known.clone());
        }
        let record = self.reader.object(stack.as_str()).await?;
        let name = record.as_ref().and_then(|record| record.names().stack().map(str::to_owned));
        let found = (name, !is_forma_stack(&stack));
        self.names.insert(stack, found.clone());
        Ok(found)
    }
}

fn stale_value(row: &Row, value: &SentValue, referred: &[&Row], key: &InstanceKey) -> Option<StaleValue> {
    let newer = value.newer(row, referred, key)?;
    let mut sources = Vec::new();
    for reference in value.references() {
        let source = referred.iter().find(|other| is_bound(row, &reference, other))?;
        if source.stack != row.stack && !is_target_stack(&source.stack) {
            sources.push((source.stack.clone(), value_name(source, &reference)));
        }
    }
    let mark = digest_of(key, &json!([row.id, value.path.pointer(), newer])).short();
    Some(StaleValue { row: row.id.clone(), mark, sources })
}
