//! A filesystem mirror, in either of Terraform's layouts. `.terraform/providers` and the plugin cache are such mirrors.

use crate::package::{Location, ProviderRelease};
use crate::{Address, InstallError, platform};
use semver::Version;
use std::path::Path;
use std::{fs, io};

/// The versions that a mirror has for this platform.
pub(crate) fn versions(mirror: &Path, address: &Address) -> Result<Vec<ProviderRelease>, InstallError> {
    let directory = mirror.join(address.to_string());
    let entries = match fs::read_dir(&directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(InstallError::io("read", &directory))?,
    };
    let prefix = format!("{}_", address.file_prefix());
    let suffix = format!("_{}.zip", platform());
    let found = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let unpacked = entry.path().join(platform());
        let (version, location) = match name.strip_prefix(&prefix).and_then(|rest| rest.strip_suffix(&suffix))
        {
            Some(version) if entry.path().is_file() => (version, Location::Archive(entry.path())),
            _ if unpacked.is_dir() => (name.as_str(), Location::Directory(unpacked)),
            _ => return None,
        };
        Some(ProviderRelease { address: address.clone(), version: Version::parse(version).ok()?, location })
    };
    Ok(entries.flatten().filter_map(found).collect())
}
