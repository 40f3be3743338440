//! Looks for the object of a create whose outcome is unknown.
//!
//! An object is adopted only if it is the single match, no row owns it, and every property that was sent can be read
//! back from it. In any other case the user must decide.

use crate::calls::Calls;
use crate::concurrency::Requester;
use crate::reads::{Listing, QueryClient, TimeLimit, list_request, read_request};
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{Secrecy, SecretPlaces};
use crate::targets::TargetLocation;
use formwork_core_model::{
    Failure, InstanceKey, Json, Lookup, NativeId, Path, Row, Schema, Secret, Segment, Stored, StoredLeaf,
    TargetRev, UniqueValue, digest_of, same,
};
use formwork_engine_core::{ListParameters, LookupCall, LookupResult};
use formwork_planner::is_seen_as;
use formwork_plugin::ResourcePlugin;
use futures_util::StreamExt as _;
use futures_util::stream;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of objects searched. With a low rate limit, the search may reach its deadline and fail before
/// it has read that many.
const MAX_OBJECTS: usize = 2_000;
/// The number of reads under way. Each step with an unknown outcome has a search of its own.
const PARALLEL: usize = 32;

/// The ids of the objects of one type that rows already own.
#[derive(Debug, Default)]
pub(crate) struct OwnedIds {
    /// Owned by any row of the operation.
    by_any: BTreeSet<NativeId>,
    /// Owned by the row whose object is being searched for.
    by_this_row: BTreeSet<NativeId>,
    /// Owned by that row at the target of the search.
    being_replaced: BTreeSet<NativeId>,
}

impl OwnedIds {
    /// The ids of the rows' current and deposed objects that a search may come across, for each target.
    pub(crate) fn by_target<'r>(
        rows: impl Iterator<Item = &'r Row>,
        call: &LookupCall,
    ) -> BTreeMap<TargetRev, Self> {
        let mut all = BTreeMap::<TargetRev, Self>::new();
        for row in rows {
            for object in
                row.current.iter().chain(&row.deposed).filter(|owned| owned.type_name == call.type_name)
            {
                let id = &object.native_id;
                if call.gone.as_ref() == Some(id) {
                    continue;
                }
                let ids = all.entry(object.target.clone()).or_default();
                ids.by_any.insert(id.clone());
                if row.id == call.row {
                    ids.by_this_row.insert(id.clone());
                    if object.target == call.target {
                        ids.being_replaced.insert(id.clone());
                    }
                }
            }
        }
        all
    }

    /// Joins the ids of the targets that may lead to the place of `location`. An id elsewhere names another object.
    async fn near(calls: &Calls, location: &TargetLocation, all: Vec<(TargetLocation, Self)>) -> Self {
        let mut near = Self::default();
        for (other, ids) in all {
            if !calls.are_apart(location, &other).await {
                near.by_any.extend(ids.by_any);
                near.by_this_row.extend(ids.by_this_row);
                near.being_replaced.extend(ids.being_replaced);
            }
        }
        near
    }
}

/// One search for an object through its plugin.
struct ObjectSearch<'a> {
    calls: &'a Calls,
    plugin: Arc<dyn ResourcePlugin>,
    call: &'a LookupCall,
    target_config: Secret<Json>,
    places: &'a SecretPlaces,
    owned: &'a OwnedIds,
    redactor: Arc<OperationRedactor>,
}

/// Searches for the object that a create may have made.
pub(crate) async fn find(
    calls: &Calls,
    call: LookupCall,
    location: &TargetLocation,
    places: SecretPlaces,
    owned: Vec<(TargetLocation, OwnedIds)>,
) -> Result<LookupResult, Failure> {
    let plugin = calls.shared.registry.require(&call.type_name)?;
    let target_config = calls.target_config(&*plugin, location).await?;
    let owned = OwnedIds::near(calls, location, owned).await;
    let redactor = calls.secrets.of_step(Some(call.step));
    let search =
        ObjectSearch { calls, plugin, call: &call, target_config, places: &places, owned: &owned, redactor };
    match &call.lookup {
        Lookup::ByNativeId(native_id) => search.by_native_id(native_id).await,
        Lookup::ByUnique(unique) => search.by_unique(unique).await,
        Lookup::Token | Lookup::None => {
            Ok(LookupResult::Unsure { detail: "objects of this type cannot be looked up".to_owned() })
        }
    }
}

impl ObjectSearch<'_> {
    /// Reads the object whose id the create determined, and decides whether the create made it.
    async fn by_native_id(&self, native_id: &NativeId) -> Result<LookupResult, Failure> {
        match self.read(native_id).await? {
            None => Ok(LookupResult::Nothing),
            Some(properties) => Ok(self.classify_match(native_id.clone(), properties)),
        }
    }

    /// Lists and reads the type's objects to find the single one that has all the `unique` property values.
    async fn by_unique(&self, unique: &[(Path, UniqueValue)]) -> Result<LookupResult, Failure> {
        // An object that a row owns, such as the one being replaced, cannot be the new one.
        let unowned = self.list().await?.into_iter().filter(|id| !self.owned.by_any.contains(id));
        let reads = unowned.map(|native_id| async move {
            let properties = self.read(&native_id).await?;
            Ok::<_, Failure>(properties.map(|properties| (native_id, properties)))
        });
        let mut reads = stream::iter(reads).buffered(PARALLEL);
        let mut matching = None;
        while let Some(read) = reads.next().await {
            let Some((native_id, properties)) = read? else { continue };
            if !unique
                .iter()
                .all(|(path, value)| has_unique_value(&properties, path, value, &self.calls.shared.key))
            {
                continue;
            }
            if let Some((other, _)) = &matching {
                let detail = format!("both `{other}` and `{native_id}` match");
                return Ok(LookupResult::Unsure { detail });
            }
            matching = Some((native_id, properties));
        }
        Ok(match matching {
            None => self.no_match(),
            Some((native_id, properties)) => self.classify_match(native_id, properties),
        })
    }

    /// The result when nothing matches. It proves absence only if the list had all of its parameters.
    fn no_match(&self) -> LookupResult {
        match &self.call.list_parameters {
            ListParameters::Known(_) => LookupResult::Nothing,
            ListParameters::Missing(name) => {
                let detail = format!(
                    "no match was found, but listing `{}` requires `{name}`, which is unknown for this \
                     object",
                    self.call.type_name
                );
                LookupResult::Unsure { detail }
            }
        }
    }

    /// Decides whether the call created a matching object.
    fn classify_match(&self, native_id: NativeId, properties: Stored) -> LookupResult {
        let is_sent =
            matches_sent(self.call.schema.as_deref(), &properties, &self.call.sent, &self.calls.shared.key);
        if self.owned.being_replaced.contains(&native_id)
            || self.owned.by_this_row.contains(&native_id) && !is_sent
        {
            // This is the object being replaced, which still has the name that the new one was to get.
            return LookupResult::Nothing;
        }
        if self.owned.by_any.contains(&native_id) {
            return LookupResult::Unsure { detail: format!("`{native_id}` belongs to another resource") };
        }
        if !is_sent {
            return LookupResult::Unsure {
                detail: format!("`{native_id}` matches, but differs from the properties that were sent"),
            };
        }
        LookupResult::One { native_id, properties }
    }

    /// Lists the type's native ids in the provider's order, under the parent if there is one.
    async fn list(&self) -> Result<Vec<NativeId>, Failure> {
        let parameters = match &self.call.list_parameters {
            ListParameters::Known(parameters) => parameters.clone(),
            ListParameters::Missing(_) => BTreeMap::new(),
        };
        let request = list_request(&self.call.type_name, self.target_config.clone(), parameters);
        let mut listing = Listing::default();
        let listed = self.client().list(request, MAX_OBJECTS, self.call.deadline, &mut listing).await;
        listed.map(|()| listing.ids).map_err(|error| error.failure(&self.redactor))
    }

    /// An object's properties; `None` if it is gone.
    async fn read(&self, native_id: &NativeId) -> Result<Option<Stored>, Failure> {
        let LookupCall { type_name, sent, .. } = self.call;
        let request = read_request(type_name, native_id, self.target_config.clone(), Some(sent));
        let shown = self.client().read(&request).await.map_err(|found| found.failure(&self.redactor))?;
        let declared = self.calls.declared(self.call.step);
        let secrecy =
            Secrecy { places: self.places, redactor: &self.redactor, declared, key: &self.calls.shared.key };
        Ok(shown.map(|shown| shown.concealed(secrecy)))
    }

    /// The client for the search's lists and reads, with its rate and time limits.
    fn client(&self) -> QueryClient<'_> {
        // A user who asks for fewer calls at once accepts a longer search. `MAX_OBJECTS` still bounds it.
        let is_slowed = Requester::current().parallelism().is_some();
        let time_limit = match self.calls.plan.types.get(&self.call.type_name) {
            Some(pinned) if is_slowed => TimeLimit::PerCall(pinned.capabilities.timeout_millis),
            _ => TimeLimit::Overall(self.call.deadline),
        };
        let client = self.calls.client(&*self.plugin, self.calls.context(self.call.deadline), time_limit);
        QueryClient { target: self.call.target.name.clone(), ..client }
    }
}

/// Whether the property at `path` has the given unique value.
fn has_unique_value(properties: &Stored, path: &Path, value: &UniqueValue, key: &InstanceKey) -> bool {
    let Some(found) = properties.at(path) else { return false };
    match (value, &found) {
        (UniqueValue::Clear(wanted), _) => same(&found.comparable(), wanted),
        (UniqueValue::Digest(wanted), Stored::Leaf(StoredLeaf::Digest(digest))) => digest == wanted,
        (UniqueValue::Digest(wanted), Stored::Plain(plain)) => digest_of(key, plain) == *wanted,
        (UniqueValue::Digest(_), _) => false,
    }
}

/// Whether an object matches the properties that were sent, following its type's hints: the order of sets and the
/// layout of JSON strings are ignored, and write-only properties may be absent.
fn matches_sent(schema: Option<&Schema>, found: &Stored, sent: &Stored, key: &InstanceKey) -> bool {
    let (Some(schema), Some(members)) = (schema, sent.members()) else {
        return contains_sent(found, sent, key);
    };
    // Properties that match under their hints are dropped here. The rest must match literally.
    let differing = members.into_iter().filter(|(name, wanted)| {
        let Some(property) = schema.property(name) else { return true };
        match (found.child(&Segment::Key(name.clone())), property.within.as_deref()) {
            (None, _) => !property.hint.write_only,
            (Some(there), Some(within)) => !is_seen_as(&property.hint, within, wanted, &there),
            (Some(_), None) => true,
        }
    });
    contains_sent(found, &Stored::object(differing.collect()), key)
}

/// Whether `found` contains every value in `sent`. A secret may be absent. A plain value that equals a known secret
/// is read back as a digest, so it is compared by digest.
fn contains_sent(found: &Stored, sent: &Stored, key: &InstanceKey) -> bool {
    if let (Stored::Leaf(leaf), Some(sent)) = (found, sent.as_plain())
        && let Some(digest) = leaf.digest()
    {
        return digest_of(key, sent) == digest;
    }
    match sent {
        Stored::Leaf(StoredLeaf::Resolved { sent, .. }) => {
            contains_sent(found, &Stored::Plain(sent.clone()), key)
        }
        Stored::Leaf(_) => same(&found.comparable(), &sent.comparable()),
        _ => match (found.members(), sent.members()) {
            (Some(found), Some(sent)) => {
                sent.iter().all(|(name, wanted)| match found.iter().find(|(other, _)| other == name) {
                    Some((_, member)) => contains_sent(member, wanted, key),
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
        assert!(contains_sent(
            &found(json!({"name": "a", "size": {"cpu": 1, "ram": 2}, "region": "r"})),
            &sent,
            &key()
        ));
        assert!(!contains_sent(&found(json!({"name": "a", "size": {"cpu": 2}})), &sent, &key()));
        assert!(!contains_sent(&found(json!({"name": "a"})), &sent, &key()));
    }

    #[test]
    fn the_order_of_a_set_and_a_write_only_property_do_not_matter() {
        use formwork_core_model::{Kind, NestedKey, PropertySchema};
        let hint = NestedKey::plain().hint.clone();
        let set = PropertySchema { hint, within: Some(Box::default()), ..PropertySchema::new(Kind::Any, "") };
        let mut template = set.clone();
        template.hint.write_only = true;
        let properties = [("zones".into(), set), ("template".into(), template)].into_iter().collect();
        let schema = Schema { type_name: "thing".into(), doc: "".into(), properties };
        let sent = Stored::Plain(json!({"zones": ["b", "a"], "template": "t"}));
        let shows = |found| matches_sent(Some(&schema), &Stored::Plain(found), &sent, &key());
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
        assert!(contains_sent(&Stored::Plain(json!({"name": "a"})), &sent, &key()));
        let other = Stored::Leaf(StoredLeaf::Digest(digest_of(&key(), &json!("other"))));
        let found = Stored::object(
            [("name".into(), Stored::Plain(json!("a"))), ("pw".into(), other)].into_iter().collect(),
        );
        assert!(!contains_sent(&found, &sent, &key()));
    }

    #[test]
    fn a_clear_value_that_is_somebodys_secret_is_read_back_as_one() {
        let sent = Stored::Plain(json!({"name": "a", "text": "both"}));
        let concealed = |text| {
            let text = Stored::Leaf(StoredLeaf::Digest(digest_of(&key(), &json!(text))));
            let members = [("name".into(), Stored::Plain(json!("a"))), ("text".into(), text)];
            Stored::object(members.into_iter().collect())
        };
        assert!(contains_sent(&concealed("both"), &sent, &key()));
        assert!(!contains_sent(&concealed("another"), &sent, &key()));
    }

    #[test]
    fn a_unique_secret_is_found_by_its_digest() {
        let wanted = UniqueValue::Digest(digest_of(&key(), &json!("pw")));
        assert!(has_unique_value(&Stored::Plain(json!({"p": "pw"})), &Path::of(["p"]), &wanted, &key()));
        assert!(!has_unique_value(&Stored::Plain(json!({"p": "no"})), &Path::of(["p"]), &wanted, &key()));
    }
}
