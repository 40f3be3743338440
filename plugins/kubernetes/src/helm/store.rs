//! Downloads charts, and keeps their archives by their digests.

use super::program::{Helm, HelmError};
use formwork_core_model::sha256_hex;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

const ALGORITHM: &str = "sha256:";
/// The largest archive.
const MAX_ARCHIVE_BYTES: u64 = 100 << 20;

/// A chart in a repository or a registry, as a forma asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remote {
    /// Its name in the repository, or its whole reference.
    pub chart: String,
    /// The URL of its repository.
    pub repository: Option<String>,
    /// A version or a range.
    pub constraint: Option<String>,
    /// Whether its registry is reached without TLS.
    pub plain_http: bool,
}

impl Remote {
    /// Its key in the lock.
    pub fn key(&self) -> String {
        let constraint = self.constraint.as_ref().map_or_default(|constraint| format!("@{constraint}"));
        self.address() + &constraint
    }

    /// Its repository's URL and its name, without a version.
    fn address(&self) -> String {
        let repository = self.repository.as_ref().map(|url| format!("{}/", url.trim_end_matches('/')));
        repository.unwrap_or_default() + &self.chart
    }
}

/// One archive of a chart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pin {
    /// Its exact version.
    pub version: String,
    /// `sha256:` and the digest of its bytes.
    pub digest: String,
}

/// The archives on this machine.
#[derive(Clone, Debug)]
pub struct Store {
    /// Their directory.
    pub directory: PathBuf,
    /// The program that downloads them.
    pub helm: Helm,
}

impl Store {
    /// Downloads the newest version that the constraint allows.
    ///
    /// # Errors
    /// Helm cannot, or the archive cannot be stored.
    pub fn resolve(&self, remote: &Remote) -> Result<Pin, HelmError> {
        let digest = self.pull(remote, remote.constraint.as_deref())?;
        Ok(Pin { version: self.helm.show(&self.path(&digest))?.1, digest })
    }

    /// The archive with the locked digest. It is downloaded unless it is here.
    pub(super) fn archive(&self, remote: &Remote, pin: &Pin) -> Result<PathBuf, HelmError> {
        let path = self.path(&pin.digest);
        if digest_of(&path).is_ok_and(|digest| digest == pin.digest) {
            return Ok(path);
        }
        let digest = self.pull(remote, Some(&pin.version))?;
        if digest == pin.digest {
            return Ok(path);
        }
        let Pin { version, digest: locked } = pin;
        let message = format!(
            "version {version} of `{}` has the digest {digest}, but formwork.lock has {locked}",
            remote.address()
        );
        let name = remote.chart.rsplit('/').next().unwrap_or_default();
        Err(HelmError::from(message).hint(format!(
            "the chart has changed since it was locked. If you trust it, run `formwork chart remove {name}@{version}`"
        )))
    }

    /// The path of the archive with a digest. A digest in a lock may be any text, and must not escape the directory.
    fn path(&self, digest: &str) -> PathBuf {
        let name: String =
            digest.trim_start_matches(ALGORITHM).chars().filter(char::is_ascii_hexdigit).collect();
        self.directory.join(format!("{name}.tgz"))
    }

    /// Stores an archive, and returns its digest.
    fn pull(&self, remote: &Remote, version: Option<&str>) -> Result<String, HelmError> {
        let failed = |error: std::io::Error| {
            HelmError::from(format!("cannot store the chart in {}: {error}", self.directory.display()))
        };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.directory).map_err(failed)?;
        // The archive is named after its digest, so it is downloaded beside its place and then renamed.
        let scratch = tempfile::tempdir_in(&self.directory).map_err(failed)?;
        let mut arguments: Vec<OsString> = vec!["pull".into(), "--destination".into(), scratch.path().into()];
        arguments.extend(version.map(|version| format!("--version={version}").into()));
        if remote.plain_http {
            arguments.push("--plain-http".into());
        }
        // A registry has no index to look a name up in.
        let indexed = remote.repository.as_ref().filter(|url| !url.starts_with("oci://"));
        arguments.extend(indexed.map(|url| OsString::from(format!("--repo={url}"))));
        let chart = if indexed.is_some() { remote.chart.clone() } else { remote.address() };
        arguments.extend([OsString::from("--"), chart.into()]);
        self.helm.run(&arguments, None)?;
        let file = fs::read_dir(scratch.path()).map_err(failed)?.flatten().next();
        let file = file.ok_or_else(|| "`helm pull` wrote no archive".to_owned())?.path();
        let digest = digest_of(&file).map_err(failed)?;
        fs::rename(&file, self.path(&digest)).map_err(failed)?;
        Ok(digest)
    }
}

/// `sha256:` and the digest of an archive. Fails if the archive is too large.
fn digest_of(path: &Path) -> std::io::Result<String> {
    if path.metadata()?.len() > MAX_ARCHIVE_BYTES {
        return Err(std::io::Error::other(format!("it is larger than {} MiB", MAX_ARCHIVE_BYTES >> 20)));
    }
    Ok(format!("{ALGORITHM}{}", sha256_hex(&fs::read(path)?)))
}
