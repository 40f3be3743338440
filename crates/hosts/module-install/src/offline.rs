//! Bundles a module without a download, from the remote packages that another bundle has.

use crate::bundle::MAIN;
use crate::fetch::{Fetched, expanded};
use crate::{Bundle, Fetcher, ModuleError};
use formwork_hcl::Package;
use formwork_plugin_terraform::module::manifest::{Call, InTerraform};
use formwork_plugin_terraform::module::packed;
use futures_util::FutureExt as _;
use std::collections::BTreeSet;
use std::path::Path;

const NEVER_WAITS: &str = "only a download waits";

/// Checks a packed module that a caller has sent, and returns the document to store.
///
/// The checksum covers only a part of the manifest. The rest says which files run, so it is made again from the files.
///
/// # Errors
/// The reason why it is not a usable module with this checksum, as a clause.
pub fn check_packed(document: &[u8], checksum: &str) -> Result<Vec<u8>, String> {
    let (manifest, files) = packed::unpack(document, checksum)?;
    let own = Fetched::at_hand(files.below(MAIN), split(&manifest.directory).1.to_owned(), None);
    let sent = Bundle { manifest: manifest.clone(), files, ..Bundle::default() };
    let root = manifest.is_root.then(crate::RootOptions::default);
    let fetcher = Fetcher { offline: Some(sent), root, ..Fetcher::default() };
    let gathered = fetcher.gather(own, &manifest.source, manifest.version.as_deref()).now_or_never();
    let bundle = gathered.expect(NEVER_WAITS).map_err(|error| error.to_string())?;
    if bundle.checksum() != checksum {
        return Err("its manifest does not match its files".to_owned());
    }
    Ok(packed::pack(&bundle.manifest, &bundle.files).to_string().into_bytes())
}

/// The package of a directory in a bundle, and the directory within that package.
fn split(directory: &str) -> (&str, &str) {
    directory.split_once('/').unwrap_or((directory, ""))
}

/// Whether a package's directory follows from the source that calls it, which the checksum covers. A registry may add
/// only a directory that wraps the whole package.
fn is_named_by(source: &crate::Source, package: &Package, directory: &str) -> bool {
    let is_at = |path: &str| Path::new(".").join(path) == Path::new(".").join(directory);
    let wrapper = split(directory).0;
    let is_wrapped = package.files.keys().all(|path| split(path).0 == wrapper);
    is_at(&expanded(package, &source.subdirectory))
        || is_wrapped && is_at(&format!("{wrapper}/{}", source.subdirectory))
}

impl Bundle {
    /// Its calls, as either program reads them.
    fn calls(&self) -> impl Iterator<Item = &Call> {
        let others = match &self.manifest.terraform {
            Some(InTerraform::Usable(other)) => other.calls.as_slice(),
            _ => &[],
        };
        self.manifest.calls.iter().chain(others)
    }

    /// The checksums of the packages that it calls.
    pub(crate) fn package_checksums(&self) -> BTreeSet<String> {
        let packages: BTreeSet<&str> = self.calls().map(|call| split(&call.directory).0).collect();
        packages.into_iter().map(|package| self.files.below(package).checksum()).collect()
    }
}

impl Fetcher {
    /// Bundles a local module as its files are now. Its remote packages come from `donor`.
    ///
    /// # Errors
    /// The module cannot be read, or it calls a package that is not locked or not in `donor`; or it differs from the
    /// locked one, and has a link out of the project.
    pub fn bundle_offline(self, project: &Path, source: &str, donor: Bundle) -> Result<Bundle, ModuleError> {
        if !matches!(source.parse::<crate::Source>()?.origin, crate::Origin::Local(_)) {
            return Err(ModuleError::unusable(source, "it is not a local module"));
        }
        let fetcher = Self { offline: Some(donor), ..self };
        let bundle = fetcher.bundle(project, source, None).now_or_never().expect(NEVER_WAITS)?;
        if let Some(link) = bundle.local.as_ref().and_then(|files| files.outside_links.first())
            && fetcher.locked != Some(bundle.checksum())
        {
            return Err(ModuleError::OutsideLink(link.clone()));
        }
        Ok(bundle)
    }

    /// The donor's package for a call: the one with the checksum under `key` if the module is locked, and otherwise
    /// that of the call with the same `names`. That must be the package `expected_top`, so that none is copied twice.
    pub(crate) fn reuse(
        &self,
        donor: &Bundle,
        source: &str,
        names: &str,
        key: &str,
        expected_top: &str,
    ) -> Result<Fetched, ModuleError> {
        let pin = self.pins.get(key);
        let is_locked = self.locked.is_some();
        for call in donor.calls().filter(|call| call.source == source && (is_locked || call.key == names)) {
            let (top, directory) = split(&call.directory);
            if !is_locked && top != expected_top {
                continue;
            }
            let package = donor.files.below(top);
            if !is_locked && !is_named_by(&source.parse::<crate::Source>()?, &package, directory) {
                let reason = "its address does not name its directory in the package, so it cannot be sent. Run \
                              `formwork module install` on the server";
                return Err(ModuleError::unusable(source, reason));
            }
            let checksum = package.checksum();
            let has_version = call.version.is_none() || call.version.as_ref() == pin;
            if !is_locked || has_version && self.checksums.get(key) == Some(&checksum) {
                return Ok(Fetched {
                    package,
                    directory: directory.to_owned(),
                    version: call.version.clone(),
                    pin: pin.cloned(),
                    checksum: Some(checksum),
                    // Nothing is read from this machine, whatever the package calls.
                    is_on_this_machine: true,
                });
            }
        }
        Err(ModuleError::NotAtHand { address: key.to_owned() })
    }
}
