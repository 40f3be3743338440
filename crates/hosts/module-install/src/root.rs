//! Bundles a root module, with the remote modules that `terraform init` has installed for it.

use crate::fetch::Fetched;
use crate::{Bundle, Fetcher, ModuleError, Origin, Source, module_constraint, root_files};
use formwork_files::{Flush, Mode};
use formwork_hcl::{Call, Inputs, Links, Package};
use formwork_model::sha256_hex;
use formwork_provider_install::{DEFAULT_HOST, HASHICORP_HOST, Version};
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The directory in which `terraform init` installs modules.
const INSTALLED: &str = ".terraform/modules";
/// The directory with those that it has not installed. It is in the checkout, so that a fresh clone gets the present versions.
const DOWNLOADS: &str = ".terraform/formwork-modules";
/// The parts of a download: its package, and the module's version and directory.
const FILES: &str = "files";
const RECORD: &str = "module.json";

/// A root module to bundle.
#[derive(Clone, Debug, Default)]
pub struct RootOptions {
    /// Its directory.
    pub directory: PathBuf,
    /// The values of its public variables, which may name modules and files.
    pub inputs: Inputs,
    /// The real paths of files and directories that its package must not have.
    pub excluded: Vec<PathBuf>,
    /// Whether a remote module that its checkout lacks is fetched.
    pub may_download: bool,
}

impl Fetcher {
    /// Bundles a root module, whose path from `project` is `source`. Also returns the paths that it names, but that are
    /// too large for a package or lead out of its repository.
    ///
    /// # Errors
    /// It cannot be read, or one of its modules cannot be fetched.
    pub fn bundle_root<'a>(
        self,
        project: &'a Path,
        source: &'a str,
        options: RootOptions,
    ) -> BoxFuture<'a, Result<(Bundle, Vec<PathBuf>), ModuleError>> {
        Box::pin(async move {
            let files = root_files::read(project, &options)?;
            let fetcher = Self { root: Some(options), ..self };
            let bundle =
                fetcher.gather(Fetched::at_hand(files.package, files.directory, None), source, None).await?;
            Ok((bundle, files.left_out))
        })
    }

    /// Fetches a root's remote module, and keeps it for later commands.
    pub(crate) async fn download_for(
        &self,
        root: &RootOptions,
        call: &Call,
        source: &Source,
        key: &str,
    ) -> Result<Fetched, ModuleError> {
        let downloads = root.directory.join(DOWNLOADS);
        let place = downloads.join(sha256_hex(key.as_bytes()));
        if let Some(kept) = read_download(&place) {
            return Ok(Fetched { is_on_this_machine: source.is_on_this_machine(), ..kept });
        } else if !root.may_download {
            return Err(ModuleError::unusable(key, "it is not downloaded yet. Run `formwork plan`"));
        }
        let constraint = module_constraint(call.version.as_deref().unwrap_or_default())?;
        let fetched = self.fetch(&call.source, source, &constraint, key).await?;
        match write_download(&fetched, &downloads, &place) {
            // A checkout that cannot be written gets the module again for each command.
            Err(error)
                if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {}
            written => written.map_err(ModuleError::io("write to", &place))?,
        }
        Ok(fetched)
    }
}

impl RootOptions {
    /// The package that Terraform has installed for a call's source and version. `names` leads to the call, as in `net.dns`.
    pub(crate) fn installed(&self, call: &Call, names: &str) -> Result<Option<Fetched>, ModuleError> {
        let constraint = module_constraint(call.version.as_deref().unwrap_or_default())?;
        let list = fs::read(self.directory.join(INSTALLED).join("modules.json")).unwrap_or_default();
        let list: Value = serde_json::from_slice(&list).unwrap_or_default();
        let mut records: Vec<&Value> = list["Modules"].as_array().into_iter().flatten().collect();
        records.sort_by_key(|record| record["Key"] != names);
        for record in records {
            let [key, source, version, directory] =
                ["Key", "Source", "Version", "Dir"].map(|member| record[member].as_str().unwrap_or_default());
            let is_accepted = Version::parse(version).ok().is_none_or(|version| constraint.accepts(&version));
            if !is_accepted || !is_same_source(source, &call.source) {
                continue;
            }
            let Ok(directory) = self.directory.join(directory).canonicalize() else { continue };
            let top = self.directory.join(INSTALLED).join(key).canonicalize().ok();
            let top = top.filter(|top| directory.starts_with(top)).unwrap_or_else(|| directory.clone());
            // Such a package would have the root's variable files, or a whole home directory.
            if self.directory.starts_with(&top) {
                continue;
            }
            let package = Package::read(&top, Links::Inside).map_err(ModuleError::invalid(&call.source))?;
            let within = directory.strip_prefix(&top).unwrap_or(&directory).to_string_lossy().into_owned();
            return Ok(Some(Fetched::at_hand(
                package,
                within,
                Some(version).filter(|version| !version.is_empty()),
            )));
        }
        Ok(None)
    }
}

/// Whether a source that Terraform has recorded in its full form is the one that a call has.
fn is_same_source(recorded: &str, written: &str) -> bool {
    let normal = |text: &str| {
        let mut source: Source = text.parse().ok()?;
        match &mut source.origin {
            Origin::Registry { host, .. } if [DEFAULT_HOST, HASHICORP_HOST].contains(&host.as_str()) => {
                host.clear();
            }
            Origin::Git { url, .. } => {
                *url = url.trim_start_matches("ssh://").trim_end_matches(".git").replace(':', "/");
            }
            _ => {}
        }
        Some(source)
    };
    recorded == written
        || recorded.strip_prefix("file://") == Some(written)
        || normal(recorded).is_some_and(|source| normal(written) == Some(source))
}

/// An earlier download, unless it is damaged.
fn read_download(place: &Path) -> Option<Fetched> {
    let record: Value = serde_json::from_slice(&fs::read(place.join(RECORD)).ok()?).ok()?;
    let package = Package::read(&place.join(FILES), Links::Inside).ok()?;
    if record["checksum"] != package.checksum() {
        return None;
    }
    Some(Fetched::at_hand(package, record["directory"].as_str()?.to_owned(), record["version"].as_str()))
}

fn write_download(fetched: &Fetched, parent: &Path, place: &Path) -> io::Result<()> {
    fs::create_dir_all(parent)?;
    formwork_files::write(&parent.join(".gitignore"), b"*\n", Mode::Masked(0o666), Flush::Nothing)?;
    let draft = tempfile::tempdir_in(parent)?;
    fetched.package.write(&draft.path().join(FILES))?;
    let record =
        json!({ "directory": fetched.directory, "version": fetched.version, "checksum": fetched.checksum });
    fs::write(draft.path().join(RECORD), record.to_string())?;
    // Another command may have downloaded it meanwhile.
    if read_download(place).is_some() {
        return Ok(());
    } else if place.exists() {
        fs::remove_dir_all(place)?;
    }
    fs::rename(draft.path(), place)
}
