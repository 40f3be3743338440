//! The installed modules. Each has a directory that is named by its checksum, and appears whole or not at all.

use crate::fetch::Pins;
use crate::{Bundle, ModuleError};
use formwork_files::{Flush, Mode};
use formwork_hcl::{Links, Package};
use formwork_plugin_terraform::generate::module::class;
use formwork_plugin_terraform::module::manifest::{FILES, MANIFEST_FILE, Manifest, UNACCEPTED_FILE};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The directory of installed modules.
#[derive(Clone, Debug)]
pub struct Store {
    directory: PathBuf,
    class_file: &'static str,
}

impl Store {
    /// The store in a directory. Each module's Pkl class is in a file of this name.
    pub fn new(directory: PathBuf, class_file: &'static str) -> Self {
        Self { directory, class_file }
    }

    /// The installed modules, with their checksums.
    pub fn list(&self) -> Vec<(String, Manifest)> {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let mut all: Vec<_> =
            names.filter_map(|name| self.manifest(&name).map(|manifest| (name, manifest))).collect();
        all.sort_by(|left, right| (&left.1.source, &left.0).cmp(&(&right.1.source, &right.0)));
        all
    }

    /// Reads the manifest of an installed module; `None` if the name is not a checksum, or there is no valid manifest.
    fn manifest(&self, checksum: &str) -> Option<Manifest> {
        let is_checksum = checksum.len() == 64 && checksum.bytes().all(|digit| digit.is_ascii_hexdigit());
        let text = is_checksum.then(|| fs::read(self.directory.join(checksum).join(MANIFEST_FILE)))?.ok()?;
        serde_json::from_slice(&text).ok()
    }

    /// An installed module whose files still have its checksum. It has no pins and no constraints.
    pub fn intact(&self, checksum: &str) -> Option<Bundle> {
        let manifest = self.manifest(checksum)?;
        let files = Package::read(&self.directory.join(checksum).join(FILES), Links::Inside).ok()?;
        let mut bundle = Bundle { manifest, files, ..Bundle::default() };
        (bundle.checksum() == checksum && bundle.read_interface().is_ok()).then_some(bundle)
    }

    /// An installed version of the module at a source that has the most of these remote packages, given by their
    /// checksums.
    pub fn with_packages(&self, source: &str, checksums: &Pins) -> Bundle {
        let mut best = (0, Bundle::default());
        if checksums.is_empty() {
            return best.1;
        }
        let versions = self.list().into_iter().filter(|(_, manifest)| manifest.source == source);
        for bundle in versions.filter_map(|(checksum, _)| self.intact(&checksum)) {
            let held = bundle.package_checksums();
            let count = checksums.values().filter(|checksum| held.contains(*checksum)).count();
            if count == checksums.len() {
                return bundle;
            } else if count > best.0 {
                best = (count, bundle);
            }
        }
        best.1
    }

    /// Installs a module, or repairs it. Returns whether its files had to be written.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn install(&self, bundle: &Bundle) -> Result<bool, ModuleError> {
        let is_new = self.install_unaccepted(bundle)?;
        let mark = self.directory.join(bundle.checksum()).join(UNACCEPTED_FILE);
        match fs::remove_file(&mark) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(is_new),
            removed => removed.map(|()| is_new).map_err(ModuleError::io("remove", &mark)),
        }
    }

    /// Like [`install`](Self::install), but a server runs the module only for admins, unless it was installed before.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn install_unaccepted(&self, bundle: &Bundle) -> Result<bool, ModuleError> {
        let checksum = bundle.checksum();
        let path = self.directory.join(&checksum);
        if self.intact(&checksum).is_some() {
            // A newer Formwork may generate a better class.
            self.write_class_and_manifest(bundle, &checksum, &path)
                .map_err(ModuleError::io("write to", &path))?;
            return Ok(false);
        }
        self.write(bundle, &checksum, &path).map_err(ModuleError::io("write to", &path))?;
        Ok(true)
    }

    /// Deletes an installed module.
    ///
    /// # Errors
    /// Its directory cannot be removed.
    pub fn uninstall(&self, checksum: &str) -> Result<(), ModuleError> {
        let path = self.directory.join(checksum);
        self.manifest(checksum)
            .map_or(Ok(()), |_| self.discard(&path))
            .map_err(ModuleError::io("remove", &path))
    }

    /// Creates a temporary directory inside the store, from which a module can be renamed into place.
    fn draft(&self) -> io::Result<tempfile::TempDir> {
        fs::create_dir_all(&self.directory)?;
        tempfile::Builder::new().prefix(".draft").tempdir_in(&self.directory)
    }

    /// Deletes a module's directory. It is moved away first, so that a half-deleted one is never taken for the module.
    fn discard(&self, path: &Path) -> io::Result<()> {
        let bin = self.draft()?;
        fs::rename(path, bin.path().join("old"))?;
        bin.close()
    }

    /// Writes a module to a temporary directory, flushes it, and renames it to `path`. A damaged copy there is removed.
    fn write(&self, bundle: &Bundle, checksum: &str, path: &Path) -> io::Result<()> {
        let draft = self.draft()?;
        let new = draft.path().join("new");
        bundle.files.write(&new.join(FILES))?;
        self.write_class_and_manifest(bundle, checksum, &new)?;
        fs::write(new.join(UNACCEPTED_FILE), "")?;
        // A configuration file that is empty or missing after a power failure would plan to delete its resources.
        formwork_files::flush_tree(&new)?;
        if path.exists() && self.intact(checksum).is_none() {
            self.discard(path)?;
        }
        // Another command may have installed the same module meanwhile.
        fs::rename(&new, path).or_else(|error| self.intact(checksum).map(drop).ok_or(error))?;
        formwork_files::flush_name_if_possible(path)
    }

    /// Writes a module's Pkl class and its manifest.
    fn write_class_and_manifest(&self, bundle: &Bundle, checksum: &str, directory: &Path) -> io::Result<()> {
        let class = class(&bundle.manifest, checksum, &bundle.variables, &bundle.outputs);
        let manifest = serde_json::to_string_pretty(&bundle.manifest)?;
        for (name, text) in [(self.class_file, class), (MANIFEST_FILE, manifest)] {
            formwork_files::write(
                &directory.join(name),
                text.as_bytes(),
                Mode::Masked(0o666),
                Flush::Contents,
            )?;
        }
        Ok(())
    }
}
