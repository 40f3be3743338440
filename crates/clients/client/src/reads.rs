//! Reads a document from the REST API.

use formwork_api::view::decode;
use formwork_api::{Client, ClientError, HttpMethod};
use serde::de::DeserializeOwned;

/// The decoded response to a `GET` request, in the tenant with the id `project_id` if that is given.
///
/// # Errors
/// The request fails, or the response has another form.
pub async fn get<T: DeserializeOwned>(
    client: &Client,
    path: &str,
    query: &[(&str, &str)],
    project_id: Option<&str>,
) -> Result<T, ClientError> {
    let query: Vec<_> = query.iter().copied().chain(project_id.map(|id| ("project_id", id))).collect();
    let answer = client.request(HttpMethod::Get, path, &query, None).await?;
    Ok(decode(&answer.body.unwrap_or_default())?)
}
