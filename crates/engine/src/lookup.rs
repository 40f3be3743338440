//! Looks for the object of a create whose outcome is unknown.
//!
//! An object is adopted only if it is the single match, no row owns it, and every property that was sent can be read
//! back from it. In any other case the user must decide.

use crate::calls::Calls;
use crate::rate::Share;
use crate::reads::{Asking, PAGE, PARALLEL, Until};
use crate::secrets::inject::without_secrets;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, SecretPlaces};
use crate::targets::TargetLocation;
use formwork_engine_core::{Found, ListParameters, LookupCall};
use formwork_model::{
    Failure, InstanceKey, Json, Lookup, NativeId, Path, Schema, Secret, Segment, Stored, StoredLeaf,
    UniqueValue, digest_of, same,
};
use formwork_planner::is_seen_as;
use formwork_plugin::{ListRequest, ReadRequest, ResourcePlugin};
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Among how many objects one is looked for. Fewer can be read in time where a provider bears few calls: then the
/// search fails at its deadline.
const MOST: usize = 2_000;

/// The objects of a type that rows have.
#[derive(Debug, Default)]
pub(crate) struct Owned {
    /// Those of all rows of the operation.
    pub(crate) by_any: BTreeSet<NativeId>,
    /// Those of the row that an object is looked for.
    pub(crate) by_its_own: BTreeSet<NativeId>,
}

/// A search by a plugin.
struct Search<'a> {
    calls: &'a Calls,
    plugin: Arc<dyn ResourcePlugin>,
    call: &'a LookupCall,
    target_config: Secret<Json>,
    places: &'a SecretPlaces,
    owned: &'a Owned,
    censor: Arc<OperationRedactor>,
}

/// Looks for the object.
pub(crate) async fn find(
    calls: &Calls,
    call: LookupCall,
    place: &TargetLocation,
    places: SecretPlaces,
    owned: Owned,
) -> Found {
    let plugin = match calls.plugin(&call.type_name) {
        Ok(plugin) => plugin,
        Err(failure) => return Found::Failed { failure },
    };
    let target_config = match calls.target_config(&*plugin, place).await {
        Ok(config) => config,
        Err(failure) => return Found::Failed { failure },
    };
    let censor = calls.secrets.of_step(Some(call.step));
    let search = Search { calls, plugin, call: &call, target_config, places: &places, owned: &owned, censor };
    let found = match &call.lookup {
        Lookup::ByNativeId(native_id) => search.by_native_id(native_id).await,
        Lookup::ByUnique(unique) => search.by_unique(unique).await,
        Lookup::Token | Lookup::None => {
            Ok(Found::Unsure { detail: "objects of this type cannot be looked up".to_owned() })
        }
    };
    found.unwrap_or_else(|failure| Found::Failed { failure })
}

impl Search<'_> {
    async fn by_native_id(&self, native_id: &NativeId) -> Result<Found, Failure> {
        match self.read(native_id).await? {
            None => Ok(Found::Nothing),
            Some(properties) => Ok(self.judge(native_id.clone(), properties)),
        }
    }

    async fn by_unique(&self, unique: &[(Path, UniqueValue)]) -> Result<Found, Failure> {
        // What a row owns, like the object that is being replaced, is not what is looked for.
        let unowned = self.list().await?.into_iter().filter(|id| !self.owned.by_any.contains(id));
        let reads = unowned.map(|native_id| async move {
            let properties = self.read(&native_id).await?;
            Ok::<_, Failure>(properties.map(|properties| (native_id, properties)))
        });
        let mut reads = stream::iter(reads).buffered(PARALLEL);
        let mut matching = None;
        while let Some(read) = reads.next().await {
            let Some((native_id, properties)) = read? else { continue };
            if !unique.iter().all(|(path, value)| has(&properties, path, value, &self.calls.key)) {
                continue;
            }
            if let Some((other, _)) = &matching {
                let detail = format!("both `{other}` and `{native_id}` match");
                return Ok(Found::Unsure { detail });
            }
            matching = Some((native_id, properties));
        }
        Ok(match matching {
            None => self.nothing(),
            Some((native_id, properties)) => self.judge(native_id, properties),
        })
    }

    /// That nothing was listed says that there is nothing only if the list was told all that it may need.
    fn nothing(&self) -> Found {
        match &self.call.list_parameters {
            ListParameters::Known(_) => Found::Nothing,
            ListParameters::Missing(name) => {
                let detail = format!(
                    "no match was found, but listing `{}` requires `{name}`, which is unknown for this \
                     object",
                    self.call.type_name
                );
                Found::Unsure { detail }
            }
        }
    }

    /// Whether a match is ours.
    fn judge(&self, native_id: NativeId, properties: Stored) -> Found {
        let is_sent = shows_sent(self.call.schema.as_deref(), &properties, &self.call.sent, &self.calls.key);
        if self.owned.by_its_own.contains(&native_id) && !is_sent {
            // The object that is to be replaced still bears the name that the call was to give to another one.
            return Found::Nothing;
        }
        if self.owned.by_any.contains(&native_id) {
            return Found::Unsure { detail: format!("`{native_id}` belongs to another resource") };
        }
        if !is_sent {
            return Found::Unsure {
                detail: format!("`{native_id}` matches, but differs from the properties that were sent"),
            };
        }
        Found::One { native_id, properties }
    }

    /// All native ids of the type, below the parent if it has one, in the provider's order.
    async fn list(&self) -> Result<Vec<NativeId>, Failure> {
        let request = ListRequest {
            resource_type: self.call.type_name.clone(),
            target_config: self.target_config.clone(),
            page_token: None,
            page_size: PAGE,
            list_parameters: match &self.call.list_parameters {
                ListParameters::Known(parameters) => parameters.clone(),
                ListParameters::Missing(_) => BTreeMap::new(),
            },
        };
        let listed = self.asking().list(request, MOST, self.call.deadline).await;
        listed.map(|listing| listing.ids).map_err(|unanswered| unanswered.failure(&self.censor))
    }

    /// An object's properties; `None` if it is gone.
    async fn read(&self, native_id: &NativeId) -> Result<Option<Stored>, Failure> {
        let request = ReadRequest {
            resource_type: self.call.type_name.clone(),
            native_id: native_id.clone(),
            target_config: self.target_config.clone(),
            redact_sensitive: true,
            // So that the provider spells the values as they were sent.
            prior_properties: Some(without_secrets(&self.call.sent)),
        };
        let shown = self.asking().read(&request).await.map_err(|found| found.failure(&self.censor))?;
        let secrecy = Secrecy { places: self.places, censor: &self.censor, key: &self.calls.key };
        Ok(shown.map(|shown| shown.concealed(secrecy)))
    }

    fn asking(&self) -> Asking<'_> {
        Asking {
            plugin: &*self.plugin,
            rates: &self.calls.rates,
            clock: &*self.calls.clock,
            context: self.calls.context(self.call.deadline),
            until: Until::All(self.call.deadline),
            share: Share::Whole,
        }
    }
}

/// Whether a property has a unique value.
fn has(properties: &Stored, path: &Path, value: &UniqueValue, key: &InstanceKey) -> bool {
    let Some(found) = properties.at(path) else { return false };
    match (value, &found) {
        (UniqueValue::Clear(wanted), _) => same(&found.comparable(), wanted),
        (UniqueValue::Digest(wanted), Stored::Leaf(StoredLeaf::Digest(digest))) => digest == wanted,
        (UniqueValue::Digest(wanted), Stored::Plain(plain)) => digest_of(key, plain) == *wanted,
        (UniqueValue::Digest(_), _) => false,
    }
}

/// Whether an object is what was sent, compared as its type's hints say: sets in any order, JSON text in any layout, and
/// write-only properties not at all.
fn shows_sent(schema: Option<&Schema>, found: &Stored, sent: &Stored, key: &InstanceKey) -> bool {
    let (Some(schema), Some(members)) = (schema, sent.members()) else { return holds(found, sent, key) };
    let differing = members.into_iter().filter(|(name, wanted)| {
        let Some(property) = schema.property(name) else { return true };
        match (found.child(&Segment::Key(name.clone())), property.within.as_deref()) {
            (None, _) => !property.hint.write_only,
            (Some(there), Some(within)) => !is_seen_as(&property.hint, within, wanted, &there),
            (Some(_), None) => true,
        }
    });
    holds(found, &Stored::object(differing.collect()), key)
}

/// Whether all that was sent can be read back. A secret that is not read back says nothing, and a clear value that is
/// also somebody's secret is read back as one.
fn holds(found: &Stored, sent: &Stored, key: &InstanceKey) -> bool {
    if let (Stored::Leaf(leaf), Some(sent)) = (found, sent.as_plain())
        && let Some(digest) = leaf.digest()
    {
        return digest_of(key, sent) == digest;
    }
    match sent {
        Stored::Leaf(StoredLeaf::Resolved { sent, .. }) => holds(found, &Stored::Plain(sent.clone()), key),
        Stored::Leaf(_) => same(&found.comparable(), &sent.comparable()),
        _ => match (found.members(), sent.members()) {
            (Some(found), Some(sent)) => {
                sent.iter().all(|(name, wanted)| match found.iter().find(|(other, _)| other == name) {
                    Some((_, member)) => holds(member, wanted, key),
                    None => is_secret(wanted) || wanted.as_plain().is_some_and(Json::is_null),
                })
            }
            _ => same(&found.comparable(), &sent.comparable()),
        },
    }
}

fn is_secret(stored: &Stored) -> bool {
    matches!(stored, Stored::Leaf(leaf) if leaf.digest().is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn key() -> InstanceKey {
        InstanceKey::from_bytes([7; 32])
    }

    #[test]
    fn defaults_that_the_provider_added_do_not_matter_but_other_values_do() {
        let sent = Stored::Plain(json!({"name": "a", "size": {"cpu": 1}}));
        let found = |json| Stored::Plain(json);
        assert!(holds(
            &found(json!({"name": "a", "size": {"cpu": 1, "ram": 2}, "region": "r"})),
            &sent,
            &key()
        ));
        assert!(!holds(&found(json!({"name": "a", "size": {"cpu": 2}})), &sent, &key()));
        assert!(!holds(&found(json!({"name": "a"})), &sent, &key()));
    }

    #[test]
    fn the_order_of_a_set_and_a_write_only_property_do_not_matter() {
        use formwork_model::{Kind, NestedKey, PropertySchema};
        let hint = NestedKey::plain().hint.clone();
        let set = PropertySchema { hint, within: Some(Box::default()), ..PropertySchema::new(Kind::Any, "") };
        let mut template = set.clone();
        template.hint.write_only = true;
        let properties = [("zones".into(), set), ("template".into(), template)].into_iter().collect();
        let schema = Schema { type_name: "thing".into(), doc: "".into(), properties };
        let sent = Stored::Plain(json!({"zones": ["b", "a"], "template": "t"}));
        let shows = |found| shows_sent(Some(&schema), &Stored::Plain(found), &sent, &key());
        assert!(shows(json!({"zones": ["a", "b"]})));
        assert!(!shows(json!({"zones": ["a", "c"]})));
        assert!(!shows(json!({})));
    }

    #[test]
    fn a_secret_compares_by_digest_and_may_be_absent() {
        let digest = digest_of(&key(), &json!("pw"));
        let sent = Stored::object(
            [
                ("name".into(), Stored::Plain(json!("a"))),
                ("pw".into(), Stored::Leaf(StoredLeaf::Sealed { slot: "s".into(), digest })),
            ]
            .into_iter()
            .collect(),
        );
        assert!(holds(&Stored::Plain(json!({"name": "a"})), &sent, &key()));
        let other = Stored::Leaf(StoredLeaf::Digest(digest_of(&key(), &json!("other"))));
        let found = Stored::object(
            [("name".into(), Stored::Plain(json!("a"))), ("pw".into(), other)].into_iter().collect(),
        );
        assert!(!holds(&found, &sent, &key()));
    }

    #[test]
    fn a_clear_value_that_is_somebodys_secret_is_read_back_as_one() {
        let sent = Stored::Plain(json!({"name": "a", "text": "both"}));
        let concealed = |text| {
            let text = Stored::Leaf(StoredLeaf::Digest(digest_of(&key(), &json!(text))));
            let members = [("name".into(), Stored::Plain(json!("a"))), ("text".into(), text)];
            Stored::object(members.into_iter().collect())
        };
        assert!(holds(&concealed("both"), &sent, &key()));
        assert!(!holds(&concealed("another"), &sent, &key()));
    }

    #[test]
    fn a_unique_secret_is_found_by_its_digest() {
        let wanted = UniqueValue::Digest(digest_of(&key(), &json!("pw")));
        assert!(has(&Stored::Plain(json!({"p": "pw"})), &Path::of(["p"]), &wanted, &key()));
        assert!(!has(&Stored::Plain(json!({"p": "no"})), &Path::of(["p"]), &wanted, &key()));
    }
}
