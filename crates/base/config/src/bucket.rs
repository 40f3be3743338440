//! The URL of a bucket that stores the state.

use formwork_http::{Url, parse_url};
use std::fmt;

/// The service that has a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cloud {
    /// Amazon S3, or a server with its API.
    S3,
    /// Google Cloud Storage.
    Google,
    /// Azure Blob Storage.
    Azure,
}

impl Cloud {
    /// The service of a URL; `None` if that is not a bucket's.
    pub fn from_url(url: &str) -> Option<Self> {
        let (scheme, _) = url.split_once(':')?;
        [Self::S3, Self::Google, Self::Azure].into_iter().find(|cloud| cloud.scheme() == scheme)
    }

    fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Google => "gs",
            Self::Azure => "az",
        }
    }
}

/// A prefix in a bucket, such as `s3://bucket/prefix?region=eu-west-1`. It holds no credential.
///
/// It is displayed without its region, so that the text is the same for all URLs of one state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketUrl {
    /// The service.
    pub cloud: Cloud,
    /// The name of the bucket, or of the container.
    pub name: String,
    /// The prefix, without a slash at either end. It may be empty.
    pub prefix: String,
    /// The server to use in place of the cloud's own, without a slash at the end.
    pub endpoint: Option<String>,
    /// The region of an S3 bucket.
    pub region: Option<String>,
    /// The storage account of an Azure container.
    pub account: Option<String>,
}

/// The reason that a text is not a bucket's URL. It continues a sentence, and quotes no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BucketUrlError {
    /// It has no bucket, or an unusual character.
    #[error(
        "must be a URL such as `s3://bucket/prefix`, whose names have only letters, digits, `.`, `_` and `-`"
    )]
    Malformed,
    /// It has a user or a password.
    #[error("must not contain credentials: they come from the cloud's usual variables")]
    Credentials,
    /// It has an unknown or a repeated parameter.
    #[error("may have only the parameters `endpoint`, `region` for S3 and `account` for Azure, each once")]
    Parameter,
    /// Its endpoint is not a plain HTTP URL.
    #[error("must have an `endpoint` such as `https://minio.example.com:9000`")]
    Endpoint,
}

impl BucketUrl {
    /// Parses a URL.
    ///
    /// # Errors
    /// [`BucketUrlError`].
    pub fn parse(text: &str) -> Result<Self, BucketUrlError> {
        let cloud = Cloud::from_url(text).ok_or(BucketUrlError::Malformed)?;
        if text.contains('@') {
            return Err(BucketUrlError::Credentials);
        }
        // The path is taken from the text, since a URL parser would resolve `..` and drop line breaks.
        let address = text.split('?').next().and_then(|address| address.split_once("://"));
        let path = address.ok_or(BucketUrlError::Malformed)?.1.trim_end_matches('/');
        if !path.split('/').all(is_name) || text.contains('#') {
            return Err(BucketUrlError::Malformed);
        }
        let (name, prefix) = path.split_once('/').unwrap_or((path, ""));
        let mut url = Self {
            cloud,
            name: name.to_owned(),
            prefix: prefix.to_owned(),
            endpoint: None,
            region: None,
            account: None,
        };
        for (key, value) in Url::parse(text).map_err(|_| BucketUrlError::Malformed)?.query_pairs() {
            let (setting, value) = match (&*key, cloud) {
                ("endpoint", _) => (&mut url.endpoint, endpoint(&value)?),
                ("region", Cloud::S3) => (&mut url.region, checked_name(&value)?),
                ("account", Cloud::Azure) => (&mut url.account, checked_name(&value)?),
                _ => return Err(BucketUrlError::Parameter),
            };
            if setting.replace(value).is_some() {
                return Err(BucketUrlError::Parameter);
            }
        }
        Ok(url)
    }
}

/// Whether a text can be part of a host name or a path without changing its meaning.
fn is_name(text: &str) -> bool {
    !matches!(text, "" | "." | "..")
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

fn checked_name(text: &str) -> Result<String, BucketUrlError> {
    if is_name(text) { Ok(text.to_owned()) } else { Err(BucketUrlError::Malformed) }
}

fn endpoint(text: &str) -> Result<String, BucketUrlError> {
    let url = parse_url(text).filter(|_| !text.contains(['@', '?', '#']));
    Ok(url.ok_or(BucketUrlError::Endpoint)?.as_str().trim_end_matches('/').to_owned())
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = format!("{}/{}", self.name, self.prefix);
        write!(formatter, "{}://{}", self.cloud.scheme(), path.trim_end_matches('/'))?;
        let mut separator = '?';
        for (key, value) in [("endpoint", &self.endpoint), ("account", &self.account)] {
            if let Some(value) = value {
                write!(formatter, "{separator}{key}={value}")?;
                separator = '&';
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_one_state_are_displayed_alike() {
        for (text, shown) in [
            ("s3://state", "s3://state"),
            ("s3://state/shop/prod/?region=eu-west-1", "s3://state/shop/prod"),
            ("s3://state/a?endpoint=http%3A%2F%2Fminio:9000/", "s3://state/a?endpoint=http://minio:9000"),
            ("gs://state/a", "gs://state/a"),
            ("az://state/a?account=shop", "az://state/a?account=shop"),
        ] {
            assert_eq!(BucketUrl::parse(text).unwrap().to_string(), shown);
        }
    }

    #[test]
    fn a_url_has_no_credential_and_cannot_hide_another_host() {
        for (text, error) in [
            ("s3:state", BucketUrlError::Malformed),
            ("s3://", BucketUrlError::Malformed),
            ("s3://state//a", BucketUrlError::Malformed),
            ("s3://state/a/../b", BucketUrlError::Malformed),
            ("s3://state/a b", BucketUrlError::Malformed),
            ("s3://minio:9000/state", BucketUrlError::Malformed),
            ("s3://state?region=example.com/", BucketUrlError::Malformed),
            ("s3://key:secret@state", BucketUrlError::Credentials),
            ("s3://state?secret_access_key=x", BucketUrlError::Parameter),
            ("gs://state?region=eu", BucketUrlError::Parameter),
            ("s3://state?endpoint=http://a&endpoint=http://b", BucketUrlError::Parameter),
            ("s3://state?endpoint=minio:9000", BucketUrlError::Endpoint),
            ("s3://state?endpoint=http://key:secret%40minio", BucketUrlError::Endpoint),
        ] {
            assert_eq!(BucketUrl::parse(text), Err(error), "{text}");
        }
    }
}
