//! Parses query strings. A query may have only the parameters that its route documents, each once.

use crate::failure::ApiFailure;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Uri};
use formwork_api::{DEFAULT_PROJECT, Page, Time};
use formwork_core_model::{ProjectId, Timestamp};
use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;

/// The query parameters of a request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Query {
    values: BTreeMap<String, String>,
    /// The rules that the parameter `project_rules` announces, once they are taken out of the body.
    pub(crate) project_rules: Arc<BTreeMap<String, String>>,
}

/// The requested page of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Slice {
    pub(crate) limit: usize,
    pub(crate) offset: usize,
}

impl Query {
    /// Reads a query that may have these names.
    pub(crate) fn parse(uri: &Uri, known: &[&str]) -> Result<Self, ApiFailure> {
        Self::read(uri, |name| known.contains(&name))
    }

    /// Reads a query that may have any names.
    pub(crate) fn parse_any(uri: &Uri) -> Result<Self, ApiFailure> {
        Self::read(uri, |_| true)
    }

    /// Parses a header whose value has the form of a query. `None` if it is absent or malformed.
    pub(crate) fn from_header(headers: &HeaderMap, name: &str) -> Option<Self> {
        let uri: Uri = format!("/?{}", headers.get(name)?.to_str().ok()?).parse().ok()?;
        Self::parse_any(&uri).ok()
    }

    /// Parses a query, and rejects unknown names, repeated names and U+0000.
    fn read(uri: &Uri, is_known: impl Fn(&str) -> bool) -> Result<Self, ApiFailure> {
        let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(uri)
            .map_err(|_| ApiFailure::validation("The query is malformed"))?;
        let mut values = BTreeMap::new();
        let mut unknown = Vec::new();
        for (name, value) in pairs.0 {
            if value.contains('\0') {
                return Err(ApiFailure::validation(format!(
                    "`{name}` in the query contains the character U+0000"
                ))
                .meta(serde_json::json!({ "parameter": name })));
            }
            // Every route accepts it, and authentication has applied it.
            if name == DEFAULT_PROJECT {
                continue;
            }
            if !is_known(&name) {
                unknown.push(name);
            } else if values.insert(name.clone(), value).is_some() {
                return Err(ApiFailure::validation(format!("The query has `{name}` twice")));
            }
        }
        if unknown.is_empty() {
            return Ok(Self { values, project_rules: Arc::default() });
        }
        Err(ApiFailure::unknown_fields(&unknown.iter().map(String::as_str).collect::<Vec<_>>()))
    }

    /// The name or id that a query gives for the caller's default project.
    pub(crate) fn default_project(uri: &Uri) -> Result<Option<String>, ApiFailure> {
        // The route's guard reports a malformed query.
        let Ok(pairs) = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(uri) else {
            return Ok(None);
        };
        let mut given =
            pairs.0.into_iter().filter(|(name, _)| name == DEFAULT_PROJECT).map(|(_, value)| value);
        let project = given.next();
        if given.next().is_some() {
            return Err(ApiFailure::validation(format!("The query has `{DEFAULT_PROJECT}` twice")));
        }
        Ok(project)
    }

    /// A text; an empty one counts as absent.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|text| !text.is_empty())
    }

    /// The project that `project_id` names.
    pub(crate) fn project(&self) -> Option<ProjectId> {
        self.text("project_id").map(ProjectId::from)
    }

    /// A value that may be empty.
    pub(crate) fn text_or_empty(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// A truth value.
    pub(crate) fn flag(&self, name: &str, default: bool) -> Result<bool, ApiFailure> {
        match self.values.get(name).map(String::as_str) {
            None => Ok(default),
            Some("true") => Ok(true),
            Some("false") => Ok(false),
            Some(_) => Err(ApiFailure::validation(format!("`{name}` must be `true` or `false`"))),
        }
    }

    /// A whole number.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, ApiFailure> {
        let malformed = |_| ApiFailure::validation(format!("`{name}` must be a whole number, 0 or more"));
        self.values.get(name).map(|text| text.parse().map_err(malformed)).transpose()
    }

    /// An RFC 3339 time.
    pub(crate) fn time(&self, name: &str) -> Result<Option<Timestamp>, ApiFailure> {
        let parsed = self.text(name).map(|text| serde_json::from_value::<Time>(text.into())).transpose();
        let invalid =
            |_| ApiFailure::validation(format!("`{name}` must be a time such as 2026-01-31T09:00:00Z"));
        Ok(parsed.map_err(invalid)?.map(|time| time.0))
    }

    /// The requested page of a list: 50 items by default. A larger limit than 100 is lowered to 100.
    pub(crate) fn slice(&self) -> Result<Slice, ApiFailure> {
        let default = Page::<()>::DEFAULT_LIMIT;
        let max = Page::<()>::MAX_LIMIT;
        let limit = self.number("limit")?.unwrap_or(default).min(max);
        if limit == 0 {
            return Err(ApiFailure::validation(format!("`limit` must be between 1 and {max}")));
        }
        let offset = self.number("offset")?.unwrap_or(0);
        Ok(Slice { limit: usize::try_from(limit).unwrap_or(usize::MAX), offset })
    }

    pub(crate) fn into_values(self) -> BTreeMap<String, String> {
        self.values
    }

    /// All parameters but those of paging.
    pub(crate) fn filters(&self) -> BTreeMap<String, String> {
        let is_filter = |name: &str| !matches!(name, "limit" | "offset");
        self.values.iter().filter(|(name, _)| is_filter(name)).map(|(k, v)| (k.clone(), v.clone())).collect()
    }
}

/// The query that the route's guard has read.
impl<S: Sync> FromRequestParts<S> for Query {
    type Rejection = ApiFailure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiFailure> {
        let read = parts.extensions.get::<Self>().cloned();
        read.ok_or_else(|| ApiFailure::internal("a route without a guard"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slice(query: &str) -> Result<Slice, String> {
        let uri = format!("/x?{query}").parse().expect("a URI");
        Query::parse(&uri, &["limit", "offset"])
            .and_then(|query| query.slice())
            .map_err(|error| format!("{error:?}"))
    }

    #[test]
    fn pages_have_fifty_items_and_at_most_a_hundred() {
        assert_eq!(slice(""), Ok(Slice { limit: 50, offset: 0 }));
        assert_eq!(slice("limit=100&offset=7"), Ok(Slice { limit: 100, offset: 7 }));
        assert_eq!(slice("limit=1000"), Ok(Slice { limit: 100, offset: 0 }));
        for refused in
            ["limit=0", "limit=-1", "offset=-1", "limit=x", "limit=", "offset=", "limit=1&limit=2", "page=1"]
        {
            assert!(slice(refused).is_err(), "{refused}");
        }
    }
}
