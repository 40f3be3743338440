//! The prices of model tokens, and their routes. An AI provider's own price wins over its project's, which wins over
//! the server's price book.

use super::{CACHED, Component, INPUT, METER, ModelUse};
use crate::listing::{new_object, query, scan};
use crate::route::{Call, Reply, Route};
use crate::{Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, ProjectId, Timestamp};
use formwork_platform::records::iso;
use formwork_store_core::{AuditRecord, Link, ListQuery, NewObject, StoredObject, UniqueKey};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;

const OF_PROVIDER: &str = "provider_price";
const OF_SERVER: &str = "global_price";
/// Links a price of the server's book to its model's name, so that a call reads only its own.
const MODEL: &str = "model";
const PROVIDER_ID: &str = "ai_provider_id";
const MOST: usize = 500;
const READ_PROVIDER: &str = "ai-providers:GetAiProviderPrices";
const SET_PROVIDER: &str = "ai-providers:ManageAiProviderPrices";
const READ_BOOK: &str = "usage:GetPriceBook";
const SET_BOOK: &str = "usage:ManagePriceBook";

/// The prices in effect for one model, the winning one first.
pub(super) struct Book(Vec<(String, Price)>);

/// A stored price of any tier.
#[derive(Deserialize)]
struct Price {
    provider: String,
    model: String,
    component: String,
    /// A number, unless it came from a secret and is encrypted.
    #[serde(rename = "unit_price")]
    each: Json,
    effective_from: String,
}

impl Book {
    /// Loads the prices that apply to a model call at `now`: tier by tier, and within a tier the latest first.
    pub(super) fn read(
        tx: &mut Tx<'_>,
        project: &ProjectId,
        used: &ModelUse,
        now: Timestamp,
    ) -> Result<Self> {
        let tiers = [
            query(OF_PROVIDER, vec![project.clone()], Some((PROVIDER_ID, &used.ai_provider_id))),
            query("project_price", vec![project.clone()], None),
            query(OF_SERVER, Vec::new(), Some((MODEL, &used.model))),
        ];
        let now = iso(now);
        let mut book = Vec::new();
        for tier in tiers {
            let mut prices = Vec::new();
            for StoredObject { id, doc, .. } in tx.raw.list(&tier.page(usize::MAX, 0))?.items {
                let price = Price::deserialize(&doc["properties"]);
                let price = price.map_err(|_| Error::internal(format!("the price '{id}' is unreadable")))?;
                if (&price.provider, &price.model) == (&used.provider, &used.model)
                    && price.effective_from <= now
                {
                    prices.push((id, price));
                }
            }
            prices.sort_by(|(_, one), (_, other)| other.effective_from.cmp(&one.effective_from));
            book.extend(prices);
        }
        Ok(Self(book))
    }

    /// Prices a quantity of one kind of token. Cached tokens without a price of their own cost as much as other input.
    #[expect(clippy::cast_precision_loss, reason = "counts of tokens are far below 2^52")]
    pub(super) fn component(&self, name: &str, quantity: u64) -> Component {
        let find = |name: &str| self.0.iter().find(|(_, price)| price.component == name);
        let price = find(name).or_else(|| if name == CACHED { find(INPUT) } else { None });
        let unit_price = price.and_then(|(_, price)| price.each.as_f64());
        let cost_usd = unit_price.map(|each| each * quantity as f64);
        let price_id = price.map(|(id, _)| id.clone());
        let name = name.to_owned();
        let unit = "token".to_owned();
        Component { name, quantity, unit, billable: true, unit_price, cost_usd, price_id }
    }
}

/// A price in a request.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Given {
    provider: Option<String>,
    meter_type: Option<String>,
    model: String,
    component: String,
    unit: String,
    unit_price: f64,
    effective_from: Option<String>,
}

/// An AI provider.
#[derive(Deserialize)]
struct Owner {
    provider: String,
}

#[derive(Deserialize)]
struct Body {
    prices: Vec<Given>,
}

/// Writes a price of an AI provider (`owner`), or else of the server. A price that is in effect cannot change, because
/// recorded costs are based on it.
fn set(tx: &mut Tx<'_>, owner: Option<&Record>, mut price: Given, now: Timestamp) -> Result<Json> {
    let from = price.effective_from.as_deref().map(str::parse::<jiff::Timestamp>).transpose();
    let from =
        from.map_err(|_| Error::invalid("`effective_from` must be a time like 2026-01-31T00:00:00Z"))?;
    let from = from.map_or(now, |from| Timestamp(from.as_millisecond()));
    price.effective_from = Some(iso(from));
    price.meter_type.get_or_insert_with(|| METER.to_owned());
    if let Some(owner) = owner {
        price.provider = Some(owner.properties::<Owner>()?.provider);
    }
    let names = [price.provider.as_deref().unwrap_or_default(), &price.model, &price.component, &price.unit];
    if price.unit_price < 0.0 || names.iter().any(|name| name.is_empty() || name.len() > 200) {
        return Err(Error::invalid(
            "A price needs a `provider`, `model`, `component` and `unit` of 1 to 200 bytes, and a `unit_price` of 0 or \
             more",
        ));
    }
    let (type_name, link) = match owner {
        Some(provider) => (OF_PROVIDER, Link { field: PROVIDER_ID.to_owned(), to: provider.id.clone() }),
        None => (OF_SERVER, Link { field: MODEL.to_owned(), to: price.model.clone() }),
    };
    let value =
        json!([link.to, price.provider, price.model, price.component, price.effective_from]).to_string();
    let key = UniqueKey { key: "price".to_owned(), value };
    let project = owner.map(|owner| owner.project.clone());
    let doc = json!({ "properties": price, PROVIDER_ID: owner.map(|owner| &owner.id) });
    // Setting the same price again changes nothing. A different one may replace only a future price.
    if let Some(old) = tx.raw.find(project.as_ref(), type_name, &key)? {
        if old.doc == doc {
            return Ok(shown(&old));
        }
        if from <= now {
            let message =
                format!("The price from {} on is in effect and cannot change: add a later one.", iso(from));
            return Err(Error::wire(ErrorCode::NameConflict, message));
        }
        tx.raw.delete(&old.id)?;
    }
    let new = new_object(type_name, "price", project.as_ref(), doc);
    Ok(shown(&tx.raw.insert(NewObject { keys: vec![key], links: vec![link], ..new })?))
}

/// A stored price as the API shows it.
fn shown(price: &StoredObject) -> Json {
    let mut shown = price.doc["properties"].clone();
    shown["id"] = json!(price.id);
    shown[PROVIDER_ID] = price.doc[PROVIDER_ID].clone();
    shown["created_at"] = json!(iso(price.created_at));
    shown
}

/// Writes all prices of a request in one transaction, with its audit entry.
async fn set_all(runtime: &Runtime, call: &Call, owner: Option<Record>, audit: AuditRecord) -> Result<Reply> {
    let Body { prices: given } = call.body()?;
    if given.len() > MOST {
        return Err(Error::invalid(format!("`prices` can hold {MOST} prices at most")));
    }
    let written = runtime.write(move |tx| {
        tx.raw.audit(audit)?;
        let owner = owner.map(|owner| tx.get(&owner.project, "ai_provider", &owner.id)).transpose()?;
        let now = tx.now()?;
        given.into_iter().map(|price| set(tx, owner.as_ref(), price, now)).collect::<Result<Vec<_>>>()
    });
    Ok(Reply::Json(200, json!({ "prices": written.await? })))
}

/// Responds with all prices that match a query.
async fn list_prices(runtime: &Runtime, query: ListQuery) -> Result<Reply> {
    let mut prices = Vec::new();
    scan(runtime, query, |price| prices.push(shown(&price))).await?;
    Ok(Reply::Json(200, json!({ "prices": prices })))
}

/// Lists an AI provider's own prices.
async fn of_provider(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let provider = runtime.readable(&call.caller()?, READ_PROVIDER, "ai_provider", call.id(0)).await?;
    list_prices(
        &runtime,
        query(OF_PROVIDER, vec![provider.project.clone()], Some((PROVIDER_ID, &provider.id))),
    )
    .await
}

/// Sets an AI provider's own prices.
async fn set_of_provider(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (_, provider, permit) = call.authorise(&runtime, SET_PROVIDER, "ai_provider").await?;
    set_all(&runtime, &call, Some(provider), permit.0).await
}

/// Lists the server's prices. Any authenticated caller may read them, unless a policy denies it.
async fn book(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let srn = formwork_iam::Srn::any_global("usage");
    if call.caller()?.principal.subject.is_denied(READ_BOOK, &srn, &formwork_iam::Context::new()) {
        return Err(Error::forbidden(READ_BOOK, &srn));
    }
    list_prices(&runtime, query(OF_SERVER, Vec::new(), None)).await
}

/// Sets the server's prices. They apply to all projects, so only an unrestricted admin may do this.
async fn set_book(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let principal = call.caller()?.principal;
    let audit = AuditRecord {
        at: runtime.now(),
        actor: principal.actor.to_string(),
        project: None,
        action: SET_BOOK.to_owned(),
        subject: String::new(),
        allowed: principal.is_admin() && principal.is_unlimited(),
        detail: json!({ "by": "the admin role" }),
    };
    if !audit.allowed {
        runtime.store.audit(audit).await?;
        return Err(Error::forbidden(SET_BOOK, &formwork_iam::Srn::any_global("usage")));
    }
    set_all(&runtime, &call, None, audit).await
}

pub(super) fn routes() -> Vec<Route> {
    let own = "/ai-providers/{ai_provider_id}/prices";
    let global = "/usage/prices";
    let setting = |route: Route, doc| route.body(&[("prices*", "array", doc)]).answers(200).refuses(&[409]);
    vec![
        Route::new(Method::GET, own, "getAiProviderPrices", "Show an AI provider's own prices", of_provider)
            .permission(READ_PROVIDER)
            .answers(200),
        setting(
            Route::new(
                Method::PUT,
                own,
                "updateAiProviderPrices",
                "Set an AI provider's own prices",
                set_of_provider,
            )
            .permission(SET_PROVIDER),
            "Objects with `model`, `component`, `unit`, `unit_price` and `effective_from`.",
        ),
        Route::new(Method::GET, global, "getPriceBook", "Show the prices for all projects", book)
            .answers(200),
        setting(
            Route::new(Method::PUT, global, "upsertPriceBook", "Set prices for all projects", set_book)
                .permission(SET_BOOK),
            "Objects with `provider`, `model`, `component`, `unit`, `unit_price` and `effective_from`.",
        ),
    ]
}
