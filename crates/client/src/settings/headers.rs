//! The headers that flags and settings ask for.

use crate::error::EvalError;
use formwork_pkl_http::Header;
use indexmap::IndexMap;
use pkl_project::HeaderValues;

/// Headers, or what is wrong with each.
#[derive(Clone, Debug, Default)]
pub(crate) struct Headers(Vec<Result<Header, String>>);

impl Headers {
    /// Those of `--http-header`. They are not parsed with the other flags, whose errors repeat what was typed.
    pub(crate) fn of_flags(given: &[String]) -> Self {
        let header = |text: &String| {
            let parts =
                text.split_once('=').and_then(|(pattern, rest)| Some((pattern, rest.split_once(':')?)));
            let (pattern, (name, value)) = parts.ok_or("write `--http-header PATTERN=NAME:VALUE`")?;
            Header::new(pattern, name.trim(), value.trim())
        };
        Self(given.iter().map(header).collect())
    }

    /// Those of `http.headers`.
    pub(crate) fn of_settings(given: IndexMap<String, IndexMap<String, HeaderValues>>) -> Self {
        let mut all = Vec::new();
        for (pattern, headers) in given {
            for (name, values) in headers {
                let values = match values {
                    HeaderValues::One(value) => vec![value],
                    HeaderValues::Many(values) => values,
                };
                all.extend(values.iter().map(|value| Header::new(&pattern, &name, value)));
            }
        }
        Self(all)
    }

    /// All of them.
    ///
    /// # Errors
    /// One is invalid.
    pub(crate) fn checked(&self) -> Result<Vec<Header>, EvalError> {
        self.0.iter().cloned().collect::<Result<_, _>>().map_err(EvalError::Header)
    }
}
