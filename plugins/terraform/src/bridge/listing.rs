//! Lists the native ids of a type for discovery, a page at a time.
//!
//! A provider streams the whole list at once, so the bridge does the paging. A listed identity can be spelled differently
//! from the one that a read gives (a DNS name's final dot), so each is read once before it is reported.

use super::Bridge;
use crate::calls::ProviderSession;
use crate::failure::Failure;
use crate::object::{ImportKey, identity_id};
use crate::provider::pool::{Key, lock};
use formwork_model::{NativeId, TypeName};
use formwork_plugin::{ListRequest, ListResult};
use futures_util::future::join_all;
use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

const DEFAULT_PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 500;

/// The last listing of each type and target: the listed ids, each with its spelling in a read once that is known.
#[derive(Default)]
pub(super) struct Listings(Mutex<HashMap<(Key, TypeName), Listing>>);

type Listing = BTreeMap<NativeId, Option<NativeId>>;

impl Bridge {
    /// One page of a type's native ids. The page token is the last listed id of the previous page, so paging survives a
    /// restart.
    pub(super) async fn list_page(&self, request: &ListRequest) -> Result<ListResult, Failure> {
        let mut session = self.session(self.kind(&request.resource_type)?, &request.target_config).await?;
        let key = (self.target(&request.target_config)?.key, request.resource_type.clone());
        let listings = &self.0.listings.0;
        // Ask the provider for the first page, or after a restart. Spellings that are known already are kept.
        if request.page_token.is_none() || !lock(listings).contains_key(&key) {
            let identities = session.list().await?;
            let ids = identities.iter().filter_map(|identity| identity_id(&session.kind.schema, identity));
            let mut listings = lock(listings);
            let mut earlier = listings.remove(&key).unwrap_or_default();
            listings.insert(key.clone(), ids.map(|id| (id.clone(), earlier.remove(&id).flatten())).collect());
        }
        let size = match request.page_size as usize {
            0 => DEFAULT_PAGE_SIZE,
            size => size.min(MAX_PAGE_SIZE),
        };
        let is_later = |id: &NativeId| request.page_token.as_deref().is_none_or(|last| id.as_str() > last);
        // One entry more than the page's size shows whether there is a next page.
        let mut page: Vec<(NativeId, Option<NativeId>)> = {
            let listings = lock(listings);
            let later = listings.get(&key).into_iter().flatten().filter(|(id, _)| is_later(id));
            later.take(size + 1).map(|(id, spelled)| (id.clone(), spelled.clone())).collect()
        };
        let next = (page.len() > size).then(|| page[size - 1].0.to_string());
        page.truncate(size);
        let spelled = join_all(page.iter().map(|(id, known)| async {
            if known.is_some() { known.clone() } else { as_read(session.clone(), id).await }
        }))
        .await;
        if let Some(listing) = lock(listings).get_mut(&key) {
            listing.extend(page.iter().map(|(id, _)| id.clone()).zip(spelled.iter().cloned()));
        }
        let ids = page.into_iter().zip(spelled).map(|((listed, _), spelled)| spelled.unwrap_or(listed));
        Ok(ListResult::page(ids.collect(), next))
    }
}

/// The native id that a read of a listed object gives; `None` if it cannot be read now.
async fn as_read(mut session: ProviderSession, listed: &NativeId) -> Option<NativeId> {
    let key = ImportKey::of(&session.kind.schema, listed.as_str());
    let object = session.import(key).await.ok()??;
    identity_id(&session.kind.schema, &object.identity)
}
