//! A row's texts, in its slot and in the history.
//!
//! The slot is wiped when the row gets other texts. The operation which does that keeps them in the history, so that an undo can
//! return them. They are encrypted there too, and have a digest in place of each secret.

use crate::error::ControlError;
use crate::services::Services;
use formwork_core_model::{
    Expr, ExprLeaf, InstanceKey, Json, Part, Path, ProjectId, Row, Sealed, Secret, SlotId, digest_of,
};
use formwork_forma_model::{is_sealed_literal, wire};
use formwork_store_core::{HistoryEntry, HistoryKey};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// One string of a resource.
#[derive(Serialize, Deserialize)]
pub struct StoredText {
    /// Its place in the declared properties.
    pub path: Path,
    /// The plain members of the list element that has it. A reordered set is not sent again, so its index may differ.
    pub beside: BTreeMap<String, Json>,
    /// The declaration, in wire format.
    pub declared: Json,
}

impl StoredText {
    /// Replaces each secret that is written in it, as opposed to one that it refers to. `None` if `replace` fails for one.
    fn with_secrets(
        self,
        project: &ProjectId,
        mut replace: impl FnMut(&Json) -> Option<Json>,
    ) -> Option<Self> {
        let mut declared = wire::read_value(self.declared, project).ok()?;
        let Expr::Leaf(ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts)) = &mut declared else {
            return None;
        };
        for part in parts {
            if let Part::Secret(secret) = part
                && !is_sealed_literal(secret)
            {
                *secret = Secret::new(replace(secret.expose())?);
            }
        }
        Some(Self { declared: wire::write_value(&declared), ..self })
    }
}

/// The texts in a row's slot. `None` if it has none, or if the row is an earlier version whose slot is gone.
///
/// # Errors
/// The store fails.
pub async fn present_texts(services: &Services, row: &Row) -> Result<Option<Vec<StoredText>>, ControlError> {
    let Some(wanted) = row.declared_metadata().texts_slot() else { return Ok(None) };
    let slots = services.reader.row_slots(&row.id).await?;
    let found = slots.iter().find(|(slot, _)| *slot == wanted);
    Ok(found.and_then(|(slot, sealed)| open(&services.key, &format!("row:{}:{slot}", row.id), sealed)))
}

/// The entry that keeps a row's texts, if it has any.
///
/// # Errors
/// The store fails.
pub async fn history_entry(
    services: &Services,
    project: &ProjectId,
    row: &Row,
) -> Result<Option<HistoryEntry>, ControlError> {
    let Some((slot, texts)) = row.declared_metadata().texts_slot().zip(present_texts(services, row).await?)
    else {
        return Ok(None);
    };
    let digest = |secret: &Json| Some(digest_of(&services.key, secret).hex().into());
    let texts: Vec<_> = texts.into_iter().filter_map(|text| text.with_secrets(project, digest)).collect();
    let sealed = services.key.seal(history_place(row, &slot).as_bytes(), json!(texts).to_string().as_bytes());
    Ok(Some(HistoryEntry::new(history_key(row, &slot), json!({ "texts": sealed }))))
}

/// The texts that a row had, as far as they can be built again.
#[derive(Default)]
pub struct EarlierTexts {
    /// Those whose written secrets are all in the present texts too.
    pub texts: Vec<StoredText>,
    /// Whether the present texts have another written secret. It may be an earlier literal that was marked since.
    pub has_later_secret: bool,
}

/// The texts of the row version `then`, whose resource has the row `now`.
///
/// # Errors
/// The store fails.
pub async fn earlier_texts(
    services: &Services,
    project: &ProjectId,
    then: &Row,
    now: &Row,
) -> Result<EarlierTexts, ControlError> {
    if let Some(texts) = present_texts(services, then).await? {
        return Ok(EarlierTexts { texts, has_later_secret: false });
    }
    let Some(slot) = then.declared_metadata().texts_slot() else { return Ok(EarlierTexts::default()) };
    let entry = services.reader.history(&history_key(then, &slot), None, 1).await?.pop();
    let sealed = entry.and_then(|entry| Sealed::deserialize(&entry.body["texts"]).ok());
    let kept = sealed.and_then(|sealed| open(&services.key, &history_place(then, &slot), &sealed));

    let mut secrets = BTreeMap::new();
    for text in present_texts(services, now).await?.unwrap_or_default() {
        text.with_secrets(project, |secret| {
            secrets.insert(digest_of(&services.key, secret).hex(), Secret::new(secret.clone()));
            Some(Json::Null)
        });
    }
    let mut later: Vec<&String> = secrets.keys().collect();
    let mut secret_of = |digest: &Json| {
        let digest = digest.as_str()?;
        later.retain(|other| *other != digest);
        Some(secrets.get(digest)?.expose().clone())
    };
    let texts = kept.into_iter().flatten().filter_map(|text| text.with_secrets(project, &mut secret_of));
    let texts = texts.collect();
    Ok(EarlierTexts { texts, has_later_secret: !later.is_empty() })
}

/// The rotation of the instance key knows this kind of entry: see `crates/engine/store/src/sql/admin/rotate.rs`.
fn history_key(row: &Row, slot: &SlotId) -> HistoryKey {
    HistoryKey::new("texts", row.id.as_str(), slot.as_str())
}

/// The context to which the encryption of an entry is bound.
fn history_place(row: &Row, slot: &SlotId) -> String {
    format!("history:{}:{slot}", row.id)
}

fn open(key: &InstanceKey, place: &str, sealed: &Sealed) -> Option<Vec<StoredText>> {
    serde_json::from_slice(key.open(place.as_bytes(), sealed).ok()?.expose()).ok()
}
