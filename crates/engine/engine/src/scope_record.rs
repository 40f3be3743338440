//! Stores a target's scope, and compares it with the scope that the plugin reports.
//!
//! A *target* is a configured connection to a provider. In a target's row, `sent` has the properties that were last
//! applied.

use formwork_core_model::target::TargetView;
use formwork_core_model::{
    Failure, Place, PluginHints, ProjectId, Row, RowId, StackId, Stored, TargetAddress, canonical_bytes,
    sha256_hex,
};
use formwork_plugin::Scope;
use formwork_store_core::{
    DomainError, DomainTx, NewObject, ObjectWrite, Original, Reader, Record, StoreError, StoredObject,
    UnreadableRecord,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The scope that is recorded beside a target's row. The default records nothing.
#[derive(Clone, Debug, Default, Eq)]
pub struct ScopeRecord {
    /// The place that has the target's resources. It is never empty.
    pub scope: Option<Scope>,
    /// Whether a user has accepted credentials with which the plugin cannot tell the scope.
    pub allows_unknown: bool,
    /// Where a provider has no scope: the address in its variables when each stack was applied.
    pub variables: BTreeMap<StackId, TargetAddress>,
    next: Option<PendingScope>,
    /// The stored record that it comes from.
    original: Option<Original>,
}

/// Compares what two records say, wherever they come from.
impl PartialEq for ScopeRecord {
    fn eq(&self, other: &Self) -> bool {
        (&self.scope, self.allows_unknown, &self.variables, &self.next)
            == (&other.scope, other.allows_unknown, &other.variables, &other.next)
    }
}

/// The stored form of a [`ScopeRecord`].
#[derive(Serialize, Deserialize)]
struct ScopeDoc {
    /// It must be present, if only as null: without it any place would be accepted.
    #[serde(deserialize_with = "Option::deserialize")]
    scope: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    allows_unknown: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    variables: BTreeMap<StackId, TargetAddress>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<PendingScope>,
}

impl Record for ScopeDoc {
    const TYPE: &'static str = "target_scope";
    const REMEDY: &'static str = "check where its target leads, and apply with `--take-over`";
}

/// The scope of a target after a running operation has reconfigured it. Until then, calls go to the old place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PendingScope {
    /// The digest of the configuration before the change.
    #[serde(rename = "after")]
    old_config_digest: String,
    /// `None` if the first call records it.
    scope: Option<String>,
}

/// Where a target leads now, compared with its record.
#[derive(Clone, Debug, PartialEq)]
pub enum Standing {
    /// To the recorded place, or there is nothing to compare.
    Same,
    /// To this place, and none is recorded. It may be only an [address](TargetAddress::in_scope).
    Unrecorded(Scope),
    /// To this other place. It is empty if the plugin can no longer tell.
    Elsewhere(Scope),
    /// The plugin could not be asked.
    Unverified(Failure),
}

impl ScopeRecord {
    /// A record of this scope.
    pub fn new(scope: Option<Scope>) -> Self {
        Self { scope, ..Self::default() }
    }

    /// Reads a target's record as it is stored.
    ///
    /// # Errors
    /// The store fails.
    pub async fn read_stored(reader: &dyn Reader, target: &RowId) -> Result<Self, StoreError> {
        Ok(Self::parse(reader.object(&record_id(target)).await?)?)
    }

    /// Reads the stored records of several targets at once, in their order. A damaged one affects only itself.
    ///
    /// # Errors
    /// The store fails.
    pub async fn read_several(
        reader: &dyn Reader,
        targets: &[&Row],
    ) -> Result<Vec<Result<Self, UnreadableRecord>>, StoreError> {
        let ids: Vec<String> = targets.iter().map(|target| record_id(&target.id)).collect();
        let found = reader.objects_by_id(&ids).await?;
        Ok(ids.iter().map(|id| Self::parse(found.get(id).cloned())).collect())
    }

    /// Reads a target's record, and resolves its pending scope against the target's present configuration.
    ///
    /// # Errors
    /// The store fails.
    pub async fn read_effective(reader: &dyn Reader, target: &Row) -> Result<Self, StoreError> {
        Ok(Self::read_stored(reader, &target.id).await?.resolve_pending(target))
    }

    /// Like [`read_effective`](Self::read_effective), for a request that may replace the record. A damaged record
    /// becomes a scope that matches no target, so that only `--take-over` accepts the target's present scope.
    ///
    /// # Errors
    /// The store fails.
    pub async fn read_for_replacement(reader: &dyn Reader, target: &Row) -> Result<Self, StoreError> {
        match Self::parse(reader.object(&record_id(&target.id)).await?) {
            Ok(record) => Ok(record.resolve_pending(target)),
            Err(error) => Ok(Self::new(Some(Scope::new(format!("the damaged record {}", error.id))))),
        }
    }

    /// The write that deletes a target's record.
    pub fn deletion(target: &RowId) -> ObjectWrite {
        ObjectWrite::Delete { id: record_id(target) }
    }

    /// Adopts the pending scope if the target has been reconfigured, and drops it otherwise. A deleted target gets the
    /// empty record.
    #[must_use]
    pub fn resolve_pending(self, target: &Row) -> Self {
        target.current.as_ref().map_or_else(Self::default, |object| self.for_properties(&object.sent))
    }

    /// The record that holds for a target with these properties: the pending scope if the target has been reconfigured,
    /// and otherwise the present one.
    pub(crate) fn for_properties(self, target: &Stored) -> Self {
        match self.next {
            Some(next) if next.old_config_digest != config_digest(target) => {
                Self { variables: self.variables, ..Self::new(next.scope.map(Scope::new)) }
            }
            _ => Self { next: None, ..self },
        }
    }

    /// Announces the scope that the target has once its configuration is no longer the present one.
    #[must_use]
    pub fn until_reconfigured(self, target: &Row, scope: Option<Scope>) -> Self {
        let scope = scope.map(|scope| scope.to_string());
        let next = target
            .current
            .as_ref()
            .map(|object| PendingScope { old_config_digest: config_digest(&object.sent), scope });
        Self { next, ..self }
    }

    /// Compares the record with a plugin's answer about a target with these properties.
    pub fn compare(&self, now: Result<Scope, Failure>, target: &Stored) -> Standing {
        let has_lost_scope =
            |now: &Scope| self.scope.is_some() && TargetAddress::in_scope(now.as_str()).is_some();
        match (&self.scope, now.map(|now| if has_lost_scope(&now) { Scope::default() } else { now })) {
            (_, Err(failure)) => Standing::Unverified(failure),
            (None, Ok(now)) if now.is_empty() => Standing::Same,
            (None, Ok(now)) => Standing::Unrecorded(now),
            (Some(recorded), Ok(now)) if *recorded == now || now.is_empty() && self.allows_unknown => {
                Standing::Same
            }
            // `is_only_place` marks the scope of a provider without settings, whose targets all lead to one place. If
            // an upgrade adds settings, the provider reports no scope, but a target that sets none has not moved.
            (Some(recorded), Ok(now))
                if now.is_empty() && recorded.is_only_place() && sets_nothing(target) =>
            {
                Standing::Same
            }
            (Some(_), Ok(now)) => Standing::Elsewhere(now),
        }
    }

    /// The address in the provider's variables when an object of a stack was written, if that is known.
    pub fn variables_of(&self, stack: &StackId, echo: &Stored) -> Option<TargetAddress> {
        self.variables.get(stack).cloned().or_else(|| TargetAddress::reported_in(echo))
    }

    /// The [addresses](Self::variables_of) of the objects of some rows.
    pub fn variables_of_rows<'r>(&self, rows: impl IntoIterator<Item = &'r Row>) -> BTreeSet<TargetAddress> {
        rows.into_iter()
            .filter_map(|row| self.variables_of(&row.stack, &row.current.as_ref()?.echo))
            .collect()
    }

    /// Like [`compare`](Self::compare). Without a scope, the variables must lead where the `written` ones did.
    pub(crate) fn check(
        &self,
        now: Result<Scope, Failure>,
        target: &Stored,
        written: &BTreeSet<TargetAddress>,
        hints: &PluginHints,
    ) -> Standing {
        let standing = self.compare(now, target);
        let Standing::Unrecorded(now) = &standing else { return standing };
        let here = Place::of_stored(target, hints).with_scope(now.as_str());
        let has_left = |before: &TargetAddress| here.has_left(&here.clone().with_variables(before.clone()));
        if here.scope.is_none() && written.iter().any(has_left) {
            Standing::Elsewhere(now.clone())
        } else {
            standing
        }
    }

    /// The writes that store it in place of a target's record.
    pub fn writes(&self, project: &ProjectId, target: &RowId) -> Vec<ObjectWrite> {
        std::iter::once(Self::deletion(target))
            .chain(self.object(project, target).map(ObjectWrite::Insert))
            .collect()
    }

    /// Stores it in place of a target's record.
    ///
    /// # Errors
    /// The store fails.
    pub fn store(
        &self,
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        target: &RowId,
    ) -> Result<(), DomainError> {
        tx.delete(&record_id(target))?;
        self.object(project, target).map_or(Ok(()), |object| tx.insert(object).map(drop))
    }

    /// Records the scope of a target with these properties, unless one is recorded. An address is recorded for each of
    /// `stacks` that has none.
    ///
    /// # Errors
    /// The store fails.
    pub fn store_first(
        tx: &mut dyn DomainTx,
        project: &ProjectId,
        target: &RowId,
        properties: &Stored,
        scope: Scope,
        stacks: &[StackId],
    ) -> Result<(), DomainError> {
        let mut record = Self::parse(tx.get(&record_id(target))?)?;
        if let Some(variables) = TargetAddress::in_scope(scope.as_str()) {
            for stack in stacks {
                record.variables.entry(stack.clone()).or_insert_with(|| variables.clone());
            }
        } else {
            match &mut record.next {
                Some(next) if next.old_config_digest != config_digest(properties) => {
                    next.scope.get_or_insert_with(|| scope.to_string());
                }
                _ => _ = record.scope.get_or_insert(scope),
            }
        }
        record.store(tx, project, target)
    }

    /// Decodes a stored record; the default if there is none.
    fn parse(stored: Option<StoredObject>) -> Result<Self, UnreadableRecord> {
        let Some(record) = ScopeDoc::decode_found(stored)? else { return Ok(Self::default()) };
        let ScopeDoc { scope, allows_unknown, variables, next } = record.doc;
        let original = Some(record.original);
        Ok(Self { scope: scope.map(Scope::new), allows_unknown, variables, next, original })
    }

    /// Encodes the record for the store; `None` if it records nothing.
    fn object(&self, project: &ProjectId, target: &RowId) -> Option<NewObject> {
        if *self == Self::default() {
            return None;
        }
        let doc = ScopeDoc {
            scope: self.scope.as_ref().map(Scope::to_string),
            allows_unknown: self.allows_unknown,
            variables: self.variables.clone(),
            next: self.next.clone(),
        };
        let mut object = doc.new_object(&record_id(target), Some(project));
        if let Some(original) = &self.original {
            object.doc = original.rewritten(&doc);
        }
        Some(object)
    }
}

fn record_id(target: &RowId) -> String {
    format!("scp_{target}")
}

/// Whether a target's configuration has no value but its type.
fn sets_nothing(target: &Stored) -> bool {
    let config = TargetView::new(target).comparable_config();
    let mut members = config.as_object().into_iter().flatten();
    members.all(|(key, value)| value.is_null() || key.eq_ignore_ascii_case("type"))
}

/// The digest by which a pending scope recognises the configuration that it waits to see changed.
pub fn config_digest(target: &Stored) -> String {
    sha256_hex(&canonical_bytes(&TargetView::new(target).comparable_config()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_announced_scope_holds_only_once_the_configuration_has_changed() {
        let at = |host: &str| Stored::Plain(json!({ "config": { "Host": host } }));
        let next = PendingScope { old_config_digest: config_digest(&at("old")), scope: Some("b".to_owned()) };
        let record = ScopeRecord { next: Some(next), ..ScopeRecord::new(Some(Scope::new("a"))) };
        assert_eq!(record.clone().for_properties(&at("old")), ScopeRecord::new(Some(Scope::new("a"))));
        assert_eq!(record.for_properties(&at("new")), ScopeRecord::new(Some(Scope::new("b"))));
    }

    #[test]
    fn an_empty_scope_passes_only_if_none_is_recorded_or_a_user_allowed_it() {
        let known = ScopeRecord::new(Some(Scope::new("a")));
        let unknown = || Ok(Scope::default());
        assert_eq!(ScopeRecord::default().compare(unknown(), &Stored::default()), Standing::Same);
        assert_eq!(known.compare(unknown(), &Stored::default()), Standing::Elsewhere(Scope::default()));
        let allowing = ScopeRecord { allows_unknown: true, ..known };
        assert_eq!(allowing.compare(unknown(), &Stored::default()), Standing::Same);
        assert_eq!(
            allowing.compare(Ok(Scope::new("b")), &Stored::default()),
            Standing::Elsewhere(Scope::new("b"))
        );
    }

    #[test]
    fn a_provider_that_gains_settings_stays_in_its_place_while_none_is_set() {
        let record = ScopeRecord::new(Some(Scope::only_place("keys")));
        let standing =
            |config| record.compare(Ok(Scope::default()), &Stored::Plain(json!({ "config": config })));
        assert_eq!(standing(json!({ "Type": "KEYS", "proxy": null })), Standing::Same);
        assert_eq!(standing(json!({ "host": "far" })), Standing::Elsewhere(Scope::default()));
    }
}
