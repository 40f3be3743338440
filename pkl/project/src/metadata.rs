//! A package's metadata: the JSON document that is published beside its archive.

use indexmap::IndexMap;
use serde::{Deserialize, Serialize};

use crate::uri::{PackageUri, Sha256};

/// A package's metadata as it is on the wire. Fields that aren't known are ignored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Metadata {
    /// The name, for display.
    pub name: String,
    /// The URI of this version of the package.
    pub package_uri: String,
    /// The version.
    pub version: String,
    /// Where the archive is.
    pub package_zip_url: String,
    /// The archive's expected checksum.
    pub package_zip_checksums: Checksums,
    /// The package's own dependencies, by the names that its modules use.
    #[serde(default)]
    pub dependencies: IndexMap<String, Dependency>,
    /// Links to places in the source code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_code_url_scheme: Option<String>,
    /// The repository of the source code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_code: Option<String>,
    /// The documentation on the web.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub documentation: Option<String>,
    /// The licence's identifier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub license: Option<String>,
    /// The licence's wording.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub license_text: Option<String>,
    /// Who maintains the package.
    #[serde(default)]
    pub authors: Vec<String>,
    /// Where problems are reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issue_tracker: Option<String>,
    /// A description of the package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The annotations of the project's definition.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub annotations: Vec<serde_json::Value>,
}

/// The expected checksum of an archive or of metadata.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksums {
    /// The SHA-256 hash in hexadecimal.
    pub sha256: Sha256,
}

/// A package that another one depends on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependency {
    /// Its URI.
    pub uri: String,
    /// The expected checksum of its metadata.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksums: Option<Checksums>,
}

impl Metadata {
    /// Reads a package's metadata. Its `packageUri` need not be the URI that it was fetched by: a package
    /// may have several.
    ///
    /// # Errors
    /// It isn't well formed.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let metadata: Self = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
        // The URIs stay strings, and are parsed here only to validate them.
        PackageUri::parse(&metadata.package_uri).map_err(|error| error.to_string())?;
        for dependency in metadata.dependencies.values() {
            PackageUri::parse(&dependency.uri).map_err(|error| error.to_string())?;
        }
        Ok(metadata)
    }

    /// The text that is published.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("all keys are strings")
    }
}

impl Dependency {
    /// The package's URI, with the expected checksum of its metadata.
    ///
    /// # Errors
    /// Its URI is not a package URI.
    pub fn package(&self) -> Result<PackageUri, crate::uri::UriError> {
        let mut uri = PackageUri::parse(&self.uri)?;
        if let Some(checksums) = &self.checksums {
            uri.checksum = Some(checksums.sha256.clone());
        }
        Ok(uri)
    }
}
