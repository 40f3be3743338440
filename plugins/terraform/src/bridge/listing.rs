//! Lists the native ids of a type for discovery, a page at a time.
//!
//! A provider streams the whole list at once, so the bridge does the paging. A listed identity can be spelled differently
//! from the one that a read gives, so each is read once before it is reported.

use super::Bridge;
use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::naming::TypeKind;
use crate::object::{ImportKey, identity_id};
use crate::provider::pool::Key;
use crate::type_facts::FACTS;
use crate::value::Value;
use formwork_model::{Json, NativeId, OperationErrorCode, Secret, TypeName};
use formwork_plugin::{DataRequest, ListRequest, ListResult};
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

const DEFAULT_PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 500;

/// The last listing of each target, type and parent: the ids, each with its spelling in a read once that is known.
#[derive(Default)]
pub(super) struct Listings(Mutex<HashMap<ListingKey, Listing>>);

type ListingKey = (Key, TypeName, Arguments);

type Arguments = BTreeMap<String, String>;

type Listing = BTreeMap<NativeId, Option<NativeId>>;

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
        // Ask the provider for the first page, or after a restart. Spellings that are known already are kept.
        if request.page_token.is_none() || !listings.lock().contains_key(&key) {
            let lists = self.list_arguments(&session.kind.name, request).await?;
            let mut identities: Vec<Value> = Vec::new();
            for arguments in &lists {
                identities.extend(session.list(arguments).await?);
            }
            for identity in &mut identities {
                respell_domains(&session.kind.name, identity);
            }
            let ids = identities.iter().filter_map(|identity| identity_id(&session.kind.schema, identity));
            let mut listings = listings.lock();
            let mut earlier = listings.remove(&key).unwrap_or_default();
            listings.insert(key.clone(), ids.map(|id| (id.clone(), earlier.remove(&id).flatten())).collect());
        }
        let size = match request.page_size as usize {
            0 => DEFAULT_PAGE_SIZE,
            size => size.min(MAX_PAGE_SIZE),
        };
        let start =
            request.page_token.as_deref().map(NativeId::from).map_or(Bound::Unbounded, Bound::Excluded);
        // One entry more than the page's size shows whether there is a next page.
        let mut page: Vec<(NativeId, Option<NativeId>)> = {
            let listings = listings.lock();
            let later = listings
                .get(&key)
                .map_or_default(|listing| listing.range::<NativeId, _>((start, Bound::Unbounded)));
            later.take(size + 1).map(|(id, spelled)| (id.clone(), spelled.clone())).collect()
        };
        let next = (page.len() > size).then(|| page[size - 1].0.to_string());
        page.truncate(size);
        let spelled = join_all(page.iter().map(|(id, known)| async {
            if known.is_some() { known.clone() } else { as_read(session.clone(), id).await }
        }))
        .await;
        if let Some(listing) = listings.lock().get_mut(&key) {
            listing.extend(page.iter().map(|(id, _)| id.clone()).zip(spelled.iter().cloned()));
        }
        let ids = page.into_iter().zip(spelled).map(|((listed, _), spelled)| spelled.unwrap_or(listed));
        Ok(ListResult::page(ids.collect(), next))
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
            let Some(entry) = self.0.installed.provider_entry(TypeKind::DataSource, data_source) else {
                return Err(Failure::rejected(format!("the provider has no data source `{data_source}`")));
            };
            let none = Secret::new(serde_json::json!({}));
            let read =
                DataRequest::new(entry.names.type_name.as_str().into(), request.target_config.clone(), none);
            let result = self.read_data_source(&read).await?;
            let items = result.properties.expose()[attribute].as_array();
            values.extend(items.into_iter().flatten().filter_map(Json::as_str).map(str::to_owned));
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

/// The native id that a read of a listed object gives; `None` if it cannot be read now.
async fn as_read(mut session: ProviderSession, listed: &NativeId) -> Option<NativeId> {
    let key = ImportKey::from_native_id(&session.kind.schema, listed.as_str());
    let object = session.import(key).await.ok()??;
    identity_id(&session.kind.schema, &object.identity)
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
