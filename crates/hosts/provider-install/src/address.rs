//! A provider's address: `[HOST/]NAMESPACE/TYPE`.

use crate::InstallError;
use std::fmt;
use std::str::FromStr;

/// The registry of an address without a host.
pub const DEFAULT_HOST: &str = "registry.opentofu.org";
/// The registry that Terraform uses for an address without a host.
pub const HASHICORP_HOST: &str = "registry.terraform.io";

/// The longest part of an address, in bytes.
const LONGEST_PART: usize = 253;

/// A provider's address. Its parts are in lower case, and safe in paths and URLs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    host: Option<String>,
    namespace: String,
    name: String,
}

impl Address {
    /// The host of its registry.
    pub fn host(&self) -> &str {
        self.host.as_deref().unwrap_or(DEFAULT_HOST)
    }

    /// Whether the host was written out.
    pub fn has_host(&self) -> bool {
        self.host.is_some()
    }

    /// The publisher, such as `hashicorp`.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The provider's type, such as `aws`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The full addresses that this one can mean in a mirror or a lock file: without a host, both public registries.
    pub fn spellings(&self) -> Vec<Self> {
        let hosts =
            self.host.as_deref().map_or_else(|| vec![DEFAULT_HOST, HASHICORP_HOST], |host| vec![host]);
        hosts.into_iter().map(|host| Self { host: Some(host.to_owned()), ..self.clone() }).collect()
    }

    /// Whether both name one provider. The two public registries publish the same providers.
    pub fn is_same_provider(&self, other: &Self) -> bool {
        self.short() == other.short()
    }

    /// The address without the host of a public registry.
    #[must_use]
    pub fn short(&self) -> Self {
        let host = self.host.clone().filter(|host| ![DEFAULT_HOST, HASHICORP_HOST].contains(&host.as_str()));
        Self { host, ..self.clone() }
    }

    /// The prefix of the names of its program and its archives.
    pub(crate) fn file_prefix(&self) -> String {
        format!("terraform-provider-{}", self.name)
    }
}

impl FromStr for Address {
    type Err = InstallError;

    /// Parses an address. A type alone is in the namespace `hashicorp`, as in Terraform.
    fn from_str(text: &str) -> Result<Self, InstallError> {
        let invalid = || InstallError::Address { text: text.to_owned() };
        let lower = text.to_ascii_lowercase();
        let (host, namespace, name) = match *lower.split('/').collect::<Vec<_>>() {
            [name] => (None, "hashicorp", name),
            [namespace, name] => (None, namespace, name),
            [host, namespace, name] => (Some(host), namespace, name),
            _ => return Err(invalid()),
        };
        if !(is_word(namespace, "-_") && is_word(name, "-") && host.is_none_or(is_host)) {
            return Err(invalid());
        }
        Ok(Self { host: host.map(str::to_owned), namespace: namespace.to_owned(), name: name.to_owned() })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = &self.host {
            write!(formatter, "{host}/")?;
        }
        write!(formatter, "{}/{}", self.namespace, self.name)
    }
}

/// Whether a string has only letters and digits, and the characters of `inner` between them.
fn is_word(text: &str, inner: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric();
    text.len() <= LONGEST_PART
        && text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|letter| is_plain(letter) || inner.contains(letter))
}

fn is_host(text: &str) -> bool {
    let (name, port) = text.split_once(':').map_or((text, None), |(name, port)| (name, Some(port)));
    is_word(name, "-.") && port.is_none_or(|port| is_word(port, "") && port.parse::<u16>().is_ok())
}

/// This machine's platform as providers name it, such as `linux_amd64`.
pub fn platform() -> String {
    let system = match std::env::consts::OS {
        "macos" => "darwin",
        other => other,
    };
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "386",
        "aarch64" => "arm64",
        other => other,
    };
    format!("{system}_{architecture}")
}
