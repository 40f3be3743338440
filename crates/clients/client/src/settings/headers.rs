//! The HTTP headers that flags and settings add to requests.

use crate::error::EvalError;
use formwork_pkl_http::Header;
use indexmap::IndexMap;
use pkl_project::HeaderValues;

/// A list of headers, in which each invalid one is an error message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Headers(Vec<Result<Header, String>>);

impl Headers {
    /// Parses the values of `--http-header`. The argument parser does not, because its errors quote the value, which
    /// may be a secret.
    pub(crate) fn of_flags(given: &[String]) -> Self {
        let header = |text: &String| {
            let parts =
                text.split_once('=').and_then(|(pattern, rest)| Some((pattern, rest.split_once(':')?)));
            let (pattern, (name, value)) = parts.ok_or("write `--http-header PATTERN=NAME:VALUE`")?;
            Header::new(pattern, name.trim(), value.trim())
        };
        Self(given.iter().map(header).collect())
    }

    /// Converts the setting `http.headers`.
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

    /// Returns all the headers.
    ///
    /// # Errors
    /// One is invalid.
    pub(crate) fn checked(&self) -> Result<Vec<Header>, EvalError> {
        self.0.iter().cloned().collect::<Result<_, _>>().map_err(EvalError::Header)
    }
}
