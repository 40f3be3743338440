//! The stored vectors of passages. Each carries a digest of its model's name and its text, so one that is missing or
//! outdated is computed by the first search that needs it, and no text is ever unfindable.

use super::embeddings::{BATCH, Embedder};
use super::passages::{Passage, parts};
use super::rank::cosine;
use crate::{Error, Result, Runtime};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_model::ProjectId;
use formwork_platform::records::new_id;
use formwork_store_core::{Link, NewObject, UniqueKey};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::collections::{BTreeSet, HashMap};

const TYPE: &str = "embedding";
/// Links a vector to its memory or document, by which it is read.
const WHOLE: &str = "whole_id";
/// Links a vector to its entry or document, with which it is deleted.
const OWNER: &str = "owner_id";
/// Models reject texts beyond their context, so only this many characters are embedded.
const LONGEST: usize = 8000;

/// A stored vector.
#[derive(Serialize, Deserialize)]
struct StoredVector {
    model: String,
    digest: String,
    /// Little-endian floats, in base64.
    vector: String,
}

/// Sets each passage's score to the cosine of its vector and the query's.
pub(super) async fn score(
    runtime: &Runtime,
    embedder: &Embedder,
    project: &ProjectId,
    passages: &mut [Passage],
    query: &str,
) -> Result<()> {
    let asked = embedder.embed(runtime, &[head(query)]).await?.pop().unwrap_or_default();
    // The name includes the vector length, so that a model whose length changes is not compared with its old vectors.
    let model = format!("{}/{}", embedder.name(), asked.len());
    let mut vectors = stored(runtime, project, &model, passages).await?;
    if vectors.iter().any(Option::is_none) {
        let _only_one = runtime.state::<super::State>().embedding.lock().await;
        // Read again under the lock: another search may have computed them meanwhile.
        vectors = stored(runtime, project, &model, passages).await?;
        let missing: Vec<usize> = (0..passages.len()).filter(|at| vectors[*at].is_none()).collect();
        for batch in missing.chunks(BATCH) {
            let texts: Vec<&str> = batch.iter().map(|at| head(&passages[*at].text)).collect();
            let made = embedder.embed(runtime, &texts).await?;
            let objects = batch.iter().zip(&made).map(|(at, vector)| object(&model, &passages[*at], vector));
            save(runtime, objects.collect()).await?;
            for (at, vector) in batch.iter().zip(made) {
                vectors[*at] = Some(vector);
            }
        }
    }
    for (passage, vector) in passages.iter_mut().zip(vectors) {
        passage.similarity = vector.map(|vector| cosine(&asked, &vector));
        passage.score = passage.similarity;
    }
    Ok(())
}

/// The start of a text, as much as is embedded.
pub(super) fn head(text: &str) -> &str {
    text.char_indices().nth(LONGEST).map_or(text, |(end, _)| &text[..end])
}

/// Identifies a vector by its model and its text.
fn digest(model: &str, text: &str) -> String {
    BASE64_STANDARD.encode(Sha256::new().chain_update(model).chain_update([0]).chain_update(text).finalize())
}

/// The current vector of each passage that has one.
async fn stored(
    runtime: &Runtime,
    project: &ProjectId,
    model: &str,
    passages: &[Passage],
) -> Result<Vec<Option<Vec<f32>>>> {
    let wholes: BTreeSet<&str> = passages.iter().map(|passage| passage.whole.record.id.as_str()).collect();
    let records = parts(runtime, project, TYPE, WHOLE, wholes.into_iter().collect()).await?;
    let mut by_digest = HashMap::new();
    for record in &records {
        match record.decode::<StoredVector>() {
            Ok(stored) => drop(by_digest.insert(stored.digest, stored.vector)),
            // The passage is embedded again.
            Err(error) => tracing::warn!("{error}"),
        }
    }
    let vector = |passage: &Passage| {
        let bytes = BASE64_STANDARD.decode(by_digest.get(&digest(model, &passage.text))?).ok()?;
        Some(bytes.as_chunks::<4>().0.iter().map(|number| f32::from_le_bytes(*number)).collect())
    };
    Ok(passages.iter().map(vector).collect())
}

/// Builds the stored object for a passage's vector.
fn object(model: &str, passage: &Passage, vector: &[f32]) -> NewObject {
    let bytes: Vec<u8> = vector.iter().flat_map(|number| number.to_le_bytes()).collect();
    let link = |field: &str, to: &str| Link { field: field.to_owned(), to: to.to_owned() };
    NewObject {
        id: new_id("emb"),
        type_name: TYPE.to_owned(),
        project: Some(passage.part.project.clone()),
        doc: json!(StoredVector {
            model: model.to_owned(),
            digest: digest(model, &passage.text),
            vector: BASE64_STANDARD.encode(bytes)
        }),
        keys: vec![UniqueKey { key: "passage".to_owned(), value: passage.key.clone() }],
        links: vec![link(OWNER, passage.owner()), link(WHOLE, &passage.whole.record.id)],
    }
}

/// Replaces the vectors of passages that still exist.
async fn save(runtime: &Runtime, objects: Vec<NewObject>) -> Result<(), Error> {
    let job = move |tx: &mut crate::Tx<'_>| {
        for object in objects {
            if let Some(old) = tx.raw.find(object.project.as_ref(), TYPE, &object.keys[0])? {
                tx.raw.delete(&old.id)?;
            }
            // The first link is the entry or document, which may have been deleted during the embedding call.
            if tx.raw.get(&object.links[0].to)?.is_some() {
                tx.raw.insert(object)?;
            }
        }
        Ok(())
    };
    runtime.write(job).await
}
