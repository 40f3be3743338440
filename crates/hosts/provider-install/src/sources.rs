//! Chooses the source and the version of a provider.

use crate::web::{self, Web};
use crate::{
    Address, Constraint, InstallError, OciMirror, ProviderRelease, directory, mirror, oci, registry,
};
use formwork_http::{StatusCode, Url};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

/// A place that has providers.
#[derive(Clone, Debug)]
pub enum Source {
    /// A filesystem mirror.
    Directory(PathBuf),
    /// A network mirror, by its base URL.
    Mirror(Url),
    /// A mirror in an OCI registry.
    Oci(OciMirror),
    /// A registry, by the URL of its host.
    Registry(Url),
}

/// The places to search, in order.
#[derive(Clone, Debug, Default)]
pub struct Sources(pub Vec<Source>);

impl Sources {
    /// The highest acceptable version in the first source that has one. Later sources are not contacted.
    ///
    /// # Errors
    /// [`InstallError::NotFound`], or a source cannot be read.
    pub fn find<'a>(
        &'a self,
        web: &'a Web,
        address: &'a Address,
        constraint: &'a Constraint,
    ) -> BoxFuture<'a, Result<ProviderRelease, InstallError>> {
        Box::pin(async move {
            let mut available = BTreeSet::new();
            for source in &self.0 {
                let mut versions = source.versions(web, address).await?;
                available.extend(versions.iter().map(|found| found.version.clone()));
                versions.retain(|found| constraint.accepts(&found.version));
                // Of equal versions this is the first, which has the default host.
                if let Some(found) =
                    versions.into_iter().min_by(|left, right| right.version.cmp(&left.version))
                {
                    return Ok(found);
                }
            }
            Err(InstallError::NotFound {
                wanted: format!("{address} {constraint}").trim_end().to_owned(),
                searched: self.0.iter().map(|source| format!("`{source}`")).collect(),
                available: available.iter().map(ToString::to_string).collect(),
            })
        })
    }
}

impl Source {
    /// The versions that this source has, under any spelling of the address.
    async fn versions(&self, web: &Web, address: &Address) -> Result<Vec<ProviderRelease>, InstallError> {
        let mut found = Vec::new();
        let mut refusal = None;
        for address in address.spellings() {
            found.extend(match self {
                Self::Directory(path) => directory::versions(path, &address)?,
                // Some servers answer a missing file with another status than 404.
                Self::Mirror(_) | Self::Oci(_) if !found.is_empty() => break,
                Self::Oci(mirror) => oci::versions(web, mirror, &address).await?,
                Self::Mirror(url) => match mirror::versions(web, url, &address).await {
                    // S3 answers so for a missing file, and the mirror may have the next spelling.
                    Err(error) if error.status() == Some(StatusCode::FORBIDDEN) => {
                        refusal.get_or_insert(error);
                        continue;
                    }
                    versions => versions?,
                },
                Self::Registry(url) => return registry::versions(web, url, &address).await,
            });
        }
        match refusal {
            Some(error) if found.is_empty() => Err(error),
            _ => Ok(found),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => path.display().fmt(formatter),
            Self::Oci(mirror) => mirror.fmt(formatter),
            Self::Mirror(url) | Self::Registry(url) => {
                formatter.write_str(web::shown(url).trim_end_matches('/'))
            }
        }
    }
}
