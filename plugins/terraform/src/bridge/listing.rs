//! Lists the native ids of a type for discovery, a page at a time.
//!
//! A provider streams the whole list at once, so the bridge does the paging. A listed identity can be spelled differently
//! from the one that a read gives. The host reads the objects, and takes the read's id.

use super::Bridge;
use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::naming::TypeKind;
use crate::object::{ImportKey, identity_id};
use crate::provider::pool::Key;
use crate::type_facts::{FACTS, ListingDataSource};
use crate::value::Value;
use formwork_model::{Json, NativeId, OperationErrorCode, Secret, TypeName};
use formwork_plugin::{DataRequest, ListRequest, ListResult};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;

const DEFAULT_PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 500;

/// The last listing of each target, type and parent.
#[derive(Default)]
pub(super) struct Listings(Mutex<HashMap<ListingKey, Listing>>);

type ListingKey = (Key, TypeName, Arguments);

type Arguments = BTreeMap<String, String>;

struct Listing {
    ids: BTreeSet<NativeId>,
    /// The reason why it ended early. It takes the place of the page after the last id.
    failure: Option<Failure>,
}

impl Bridge {
    /// One page of a type's native ids. The page token is the last listed id of the previous page, so paging survives a
    /// restart.
    pub(super) async fn list_page(&self, request: &ListRequest) -> Result<ListResult, Failure> {
        let kind = self.kind(&request.resource_type)?;
        if FACTS.has_list_arguments(&kind.name)
            && (kind.schema.list.is_none() || kind.schema.identity.is_none())
        {
            let message = "this version of the provider cannot list the type";
            return Ok(ListResult::failure(OperationErrorCode::NotFound, message));
        }
        let mut session = self.session(kind, &request.target_config).await?;
        let given = given_arguments(request);
        let key = (self.target(&request.target_config)?.key, request.resource_type.clone(), given);
        let listings = &self.0.listings.0;
        // Ask the provider for the first page, or after a restart.
        if request.page_token.is_none() || !listings.lock().contains_key(&key) {
            let mut identities = Vec::new();
            let failure = self.list_identities(&mut session, request, &mut identities).await.err();
            for identity in &mut identities {
                respell_domains(&session.kind.name, identity);
            }
            let ids = identities.iter().filter_map(|identity| identity_id(&session.kind.schema, identity));
            listings.lock().insert(key.clone(), Listing { ids: ids.collect(), failure });
        }
        let size = match request.page_size as usize {
            0 => DEFAULT_PAGE_SIZE,
            size => size.min(MAX_PAGE_SIZE),
        };
        let start =
            request.page_token.as_deref().map(NativeId::from).map_or(Bound::Unbounded, Bound::Excluded);
        let listings = listings.lock();
        let Listing { ids, failure } = &listings[&key];
        let mut later = ids.range::<NativeId, _>((start, Bound::Unbounded));
        let page: Vec<NativeId> = later.by_ref().take(size).cloned().collect();
        if let Some(failure) = failure
            && page.is_empty()
        {
            return Err(failure.clone());
        }
        let has_more = later.next().is_some() || failure.is_some();
        let next = page.last().filter(|_| has_more).map(NativeId::to_string);
        Ok(ListResult::page(page, next))
    }

    /// Adds the identities of the objects that a request stands for. Those before a failure are kept.
    async fn list_identities(
        &self,
        session: &mut ProviderSession,
        request: &ListRequest,
        identities: &mut Vec<Value>,
    ) -> Result<(), Failure> {
        let arguments = serde_json::json!(given_arguments(request));
        if FACTS.listed_by_parent.has(&session.kind.name) {
            identities.push(session.parse_identity(&arguments)?);
            return Ok(());
        }
        if let Some(fact) = FACTS.listed_by_data_source.for_type(&session.kind.name) {
            let elements =
                self.read_elements(&fact.data_source, &fact.attribute, request, &arguments).await?;
            identities.extend(identities_of(session, fact, &elements, arguments).await?);
            return Ok(());
        }
        for arguments in self.list_arguments(&session.kind.name, request).await? {
            session.list(&arguments, identities).await?;
        }
        Ok(())
    }

    /// The elements of a data source's attribute, at the target of a request.
    async fn read_elements(
        &self,
        data_source: &str,
        attribute: &str,
        request: &ListRequest,
        arguments: &Json,
    ) -> Result<Vec<Json>, Failure> {
        let Some(entry) = self.0.installed.provider_entry(TypeKind::DataSource, data_source) else {
            return Err(Failure::rejected(format!("the provider has no data source `{data_source}`")));
        };
        let arguments = Secret::new(arguments.clone());
        let read =
            DataRequest::new(entry.names.type_name.as_str().into(), request.target_config.clone(), arguments);
        let result = self.read_data_source(&read).await?;
        Ok(result.properties.expose()[attribute].as_array().cloned().unwrap_or_default())
    }

    /// The arguments of each list that a request stands for. There are several if no parent supplies a required one.
    async fn list_arguments(
        &self,
        provider_type: &str,
        request: &ListRequest,
    ) -> Result<Vec<Arguments>, Failure> {
        let Some(fact) = FACTS.list_arguments.for_type(provider_type) else {
            return Ok(vec![given_arguments(request)]);
        };
        let mut values = fact.values.clone();
        if let Some((data_source, attribute)) = &fact.from {
            let elements =
                self.read_elements(data_source, attribute, request, &serde_json::json!({})).await?;
            values.extend(elements.iter().filter_map(Json::as_str).map(str::to_owned));
        }
        Ok(values.into_iter().map(|value| Arguments::from([(fact.argument.clone(), value)])).collect())
    }
}

/// Gives the domain names in a listed identity the spelling that a create stores: `*.shop.test` for `\052.shop.test.`.
fn respell_domains(provider_type: &str, identity: &mut Value) {
    let Some(domains) = FACTS.listed_domains.for_type(provider_type) else { return };
    let Value::Map(members) = identity else { return };
    for attribute in &domains.attributes {
        if let Some(Value::String(name)) = members.get_mut(attribute) {
            *name = name.trim_end_matches('.').replace(r"\052", "*");
        }
    }
}

/// The values of a parent that select its children.
fn given_arguments(request: &ListRequest) -> Arguments {
    request
        .list_parameters
        .iter()
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// The identities of the objects that a data source has listed for these arguments. A read of the first supplies the members that
/// all share, such as the account. Without those, a managed object would be recognised only by reading it.
async fn identities_of(
    session: &mut ProviderSession,
    fact: &ListingDataSource,
    elements: &[Json],
    mut first: Json,
) -> Result<Vec<Value>, Failure> {
    let Some(element) = elements.first() else { return Ok(Vec::new()) };
    for name in &fact.members {
        first[name] = element[name].clone();
    }
    let found = session.import(ImportKey::Identity(first)).await?;
    let Some(Value::Map(shared)) = found.map(|object| object.identity) else {
        return Err(Failure::rejected("the list has changed while it was read: try again"));
    };
    let identity = |element: &Json| {
        let own = fact
            .members
            .iter()
            .map(|name| (name.clone(), element[name].as_str().map_or_default(Value::text)));
        Value::Map(shared.clone().into_iter().chain(own).collect())
    };
    Ok(elements.iter().map(identity).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_record_has_the_name_that_a_create_stores() {
        let mut identity = Value::Map([("name".to_owned(), Value::text(r"\052.shop.test."))].into());
        respell_domains("aws_route53_record", &mut identity);
        assert_eq!(identity.get("name").as_str(), Some("*.shop.test"));
    }
}
