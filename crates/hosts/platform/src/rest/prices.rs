//! Adds or updates several of a project's prices in one transaction.

use super::handlers::served;
use crate::body;
use crate::caller::Caller;
use crate::definition::{Env, TypeEntry};
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::Refusal;
use crate::platform::Platform;
use crate::properties::Completeness;
use crate::rest::PlatformError;
use crate::view::representation;
use formwork_core_model::{ErrorCode, Json, ProjectId, TypeName};
use formwork_store_core::{DomainError, DomainJob, DomainTx};
use serde_json::json;

const TYPE: &str = "project_price";
/// How many prices one request sets.
const MOST: usize = 500;

impl Platform {
    /// Sets prices: those that are there are left or, as far as they are not in effect yet, changed;
    /// others are added. All of them, or none.
    ///
    /// # Errors
    /// [`PlatformError`].
    pub async fn rest_set_prices(
        &self,
        caller: &Caller,
        project: &ProjectId,
        prices: Vec<Json>,
    ) -> Result<Vec<Json>, PlatformError> {
        if prices.len() > MOST {
            let message = format!("`prices` can hold {MOST} prices at most");
            return Err(Refusal::invalid(message).into());
        }
        let entry = served(&TypeName::from(TYPE))?;
        let given = prices.into_iter().map(|price| {
            Ok(WriteInput::plain(
                body::of_create(entry, Some(project), price)?,
                Completeness::Whole,
                &caller.actor,
            ))
        });
        // The fields of all prices are checked before the transaction begins.
        let given = given.collect::<Result<Vec<_>, Refusal>>()?;
        let key = self.key.clone();
        let project = project.clone();
        let job: DomainJob = Box::new(move |tx| {
            let set = given.iter().map(|given| {
                let object = match existing(tx, entry, &project, given)? {
                    Some(object) => draft::update(tx, Env::new(&key), entry, object, given, &[])?,
                    None => draft::create(tx, Env::new(&key), entry, None, Some(&project), given)?.object,
                };
                representation(entry, &object)
            });
            Ok(json!(set.collect::<Result<Vec<_>, DomainError>>()?))
        });
        match self.rest_run(entry, None, job).await? {
            Json::Array(shown) => Ok(shown),
            _ => Ok(Vec::new()),
        }
    }
}

/// Finds the price with the same key. Refuses to change one that is in effect, because costs were counted by it.
fn existing(
    tx: &mut dyn DomainTx,
    entry: &TypeEntry,
    project: &ProjectId,
    given: &WriteInput,
) -> Result<Option<formwork_store_core::StoredObject>, DomainError> {
    let now = tx.now()?;
    let mut members = given.properties.expose().as_object().cloned().unwrap_or_default();
    // The key includes `effective_from`, which this fills in and normalises.
    entry.kind().complete_properties(&mut members, now);
    let properties = Json::Object(members);
    let Some(key) = entry.kind().build_unique_keys(&properties).into_iter().next() else { return Ok(None) };
    let Some(found) = tx.find(Some(project), TYPE, &key)? else { return Ok(None) };
    let was = Document::from_object(&found)?.properties;
    let from = properties["effective_from"].as_str().unwrap_or_default();
    let changes = ["unit", "unit_price", "meter_type"]
        .iter()
        .any(|name| properties.get(*name).is_some_and(|value| was.get(*name) != Some(value)));
    if changes && *from <= *crate::view::iso(now) {
        let message =
            format!("The price from {from} on is in effect and cannot be changed: add one for later.");
        return Err(Refusal::new(ErrorCode::NameConflict, message).into());
    }
    Ok(Some(found))
}
