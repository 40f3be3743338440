//! Reads files and directories, and their checksums, on the machine that runs the plugins.
//!
//! A caller chooses the paths, and this process is not confined. So it stays out of the places that plugins must not read.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_core_model::{FileContent, InstanceKey, Secret};
use formwork_plugin::HostPaths;
use formwork_sandbox::Sandbox;
use formwork_secret::hex;
use formwork_services::services::Services;
use md5::Md5;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

/// The most bytes that are read for one checksum.
const MAX_BYTES: u64 = 1 << 30;
/// The most files and directories that one checksum covers.
const MAX_ENTRIES: usize = 50_000;
/// The most bytes that are read for all checksums of a plan.
const MAX_TOTAL_BYTES: u64 = 4 << 30;
/// The bytes for which an entry of a directory counts in that total.
const ENTRY_BYTES: u64 = 16 << 10;

/// Reads the checksums of one plan.
pub struct Checksums {
    paths: HostPaths,
    /// That of providers, on a server.
    sandbox: Option<Sandbox>,
    bytes_left: AtomicU64,
    /// Many resources may name one file.
    known: Mutex<HashMap<PathBuf, Option<Vec<u8>>>>,
}

impl Checksums {
    fn new(paths: HostPaths) -> Self {
        Self { paths, sandbox: None, bytes_left: AtomicU64::new(MAX_TOTAL_BYTES), known: Mutex::default() }
    }

    /// A reader with the limits of this machine's providers.
    pub fn from_services(services: &Services) -> Self {
        let Some(host) = &services.host else { return Self::new(HostPaths::default()) };
        Self { sandbox: host.policy.clone().map(Sandbox::new), ..Self::new(host.unreadable()) }
    }

    /// The keyed digest of the file or directory that a property names. `None` if it is missing or private.
    pub fn digest(&self, key: &InstanceKey, name: &str, location: &Path) -> Option<String> {
        Some(keyed(key, name, &self.fingerprint(location)?))
    }

    /// The [digest](Self::digest) that a file with this content has.
    pub fn digest_of_content(key: &InstanceKey, name: &str, content: &FileContent) -> String {
        keyed(key, name, &Sha256::digest(content.expose()))
    }

    /// Whether an unchanged file or directory has the same digest again.
    pub fn is_comparable(&self, location: &Path) -> bool {
        location.is_file() || self.sha256(location).is_some()
    }

    /// Whether the checksum of a file is known: it is not missing, private, unreadable or too large.
    pub fn is_readable(&self, location: &Path) -> bool {
        self.sha256(location).is_some()
    }

    /// The bytes of a regular file, unless they are more than `limit`. A provider will get them, so they are read in its
    /// sandbox.
    pub fn content(&self, location: &Path, limit: usize) -> Option<FileContent> {
        self.metadata(location).filter(|metadata| metadata.is_file() && metadata.len() <= limit as u64)?;
        let read = || -> std::io::Result<Vec<u8>> {
            let file = File::open(location)?;
            // The sandbox does not hide this process's own files in `/proc`. Their length is 0.
            let length = file.metadata()?.len().min(limit as u64 + 1);
            let mut bytes = Vec::new();
            file.take(length).read_to_end(&mut bytes)?;
            Ok(bytes)
        };
        let bytes = self.sandbox.as_ref().map_or_else(read, |sandbox| sandbox.run(read)).ok()?;
        (bytes.len() <= limit).then(|| Secret::new(bytes).into())
    }

    /// The SHA-256 of a file, or of the names and files in a directory. `None` if it is missing, private, unreadable or too large.
    fn sha256(&self, root: &Path) -> Option<Vec<u8>> {
        let mut known = self.known.lock();
        known.entry(root.to_owned()).or_insert_with(|| self.read::<Sha256>(root)).clone()
    }

    /// A value that differs if the content does. A file that is too large to read is known by its length and the time of its
    /// last write. Such a directory never equals an earlier one. `None` if the path is missing or private.
    fn fingerprint(&self, root: &Path) -> Option<Vec<u8>> {
        self.sha256(root).or_else(|| {
            let metadata = self.metadata(root)?;
            let written = metadata.modified().ok().filter(|_| metadata.is_file());
            Some(format!("{}:{:?}", metadata.len(), written.unwrap_or_else(SystemTime::now)).into_bytes())
        })
    }

    /// Whether a text is the SHA-256 or the MD5 of a file, in hexadecimal or Base64.
    pub fn is_of(&self, text: &str, file: &Path) -> bool {
        let is_spelt = |sum: Vec<u8>| spells(text, &sum);
        self.sha256(file).is_some_and(is_spelt) || self.read::<Md5>(file).is_some_and(is_spelt)
    }

    /// Whether a text is [such a checksum](Self::is_of) of a file with this content.
    pub fn is_of_content(text: &str, content: &FileContent) -> bool {
        spells(text, &Sha256::digest(content.expose())) || spells(text, &Md5::digest(content.expose()))
    }

    /// The metadata of a file or a directory that a plugin may send.
    fn metadata(&self, root: &Path) -> Option<fs::Metadata> {
        let metadata = fs::metadata(root).ok()?;
        // A value such as `/` or `/var` is a path on another machine.
        let is_own_directory = metadata.is_dir() && (root.is_relative() || root.components().count() > 2);
        ((metadata.is_file() || is_own_directory) && self.may_read(root)).then_some(metadata)
    }

    fn read<D: Digest>(&self, root: &Path) -> Option<Vec<u8>> {
        self.metadata(root)?;
        let mut hasher = D::new();
        for (path, length) in self.files_in(root)? {
            if path != root {
                hasher.update(format!("\0{}\0{length}\0", path.strip_prefix(root).ok()?.display()));
            }
            let mut reader = BufReader::with_capacity(64 << 10, File::open(&path).ok()?.take(length));
            while !reader.fill_buf().ok()?.is_empty() {
                hasher.update(reader.buffer());
                reader.consume(reader.buffer().len());
            }
        }
        Some(hasher.finalize().to_vec())
    }

    /// The regular files at or below a path with their lengths, in order, apart from the private ones and plan files.
    fn files_in(&self, root: &Path) -> Option<Vec<(PathBuf, u64)>> {
        let mut files = Vec::new();
        let mut open = vec![(root.to_owned(), fs::metadata(root).ok()?)];
        let mut entries = 0;
        while let Some((path, metadata)) = open.pop() {
            if metadata.is_file() {
                if path == root || !is_plan_file(&path) {
                    files.push((path, metadata.len()));
                }
            } else if metadata.is_dir() && !path.ends_with(".git") {
                for entry in fs::read_dir(&path).ok()? {
                    entries += 1;
                    if entries > MAX_ENTRIES || !self.spend(ENTRY_BYTES) {
                        return None;
                    }
                    let inner = entry.ok()?.path();
                    if self.may_read(&inner) {
                        // A dangling link has no content.
                        open.extend(fs::metadata(&inner).ok().map(|metadata| (inner, metadata)));
                    }
                }
            }
        }
        files.sort();
        let bytes = files.iter().fold(0_u64, |sum, (_, length)| sum.saturating_add(*length));
        (bytes <= MAX_BYTES && self.spend(bytes)).then_some(files)
    }

    fn may_read(&self, path: &Path) -> bool {
        !self.paths.is_private(path) && self.paths.escaped_by(path).is_none()
    }

    /// Takes some bytes from the total. Returns whether that many were left.
    fn spend(&self, bytes: u64) -> bool {
        let left = self.bytes_left.load(Ordering::Relaxed).checked_sub(bytes);
        left.inspect(|left| self.bytes_left.store(*left, Ordering::Relaxed)).is_some()
    }
}

/// Whether a text is a checksum in hexadecimal or Base64.
fn spells(text: &str, checksum: &[u8]) -> bool {
    text == hex(checksum) || text == BASE64_STANDARD.encode(checksum)
}

/// It covers the name too, so that nobody can test a guess of one file with another.
fn keyed(key: &InstanceKey, name: &str, checksum: &[u8]) -> String {
    key.digest(&[format!("file:{name}:").as_bytes(), checksum].concat()).short()
}

/// Whether a file is a saved plan. One that is written into a folder of its own inputs must not outdate itself.
fn is_plan_file(path: &Path) -> bool {
    const START: &[u8] = b"{\n  \"formwork_plan";
    let mut start = [0; START.len()];
    File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == START
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn only_regular_files_that_plugins_may_read_count() {
        let folder = tempfile::tempdir().expect("made");
        let at = |name: &str| folder.path().join(name);
        for directory in ["data", "code", "shared"] {
            fs::create_dir(at(directory)).expect("made");
        }
        fs::write(at("data/key"), "one").expect("written");
        fs::write(at("code/main"), "code").expect("written");
        symlink(at("data/key"), at("code/link")).expect("linked");
        symlink(at("code/main"), at("shared/out")).expect("linked");
        let sum =
            |path: &Path| Checksums::new(HostPaths::new(vec![at("data")], vec![at("shared")])).sha256(path);

        for path in [at("data"), at("data/key"), at("code/link"), at("shared/out"), "/dev/null".into()] {
            assert_eq!(sum(&path), None, "{}", path.display());
        }
        let before = sum(&at("code")).expect("it is read");
        fs::write(at("data/key"), "another").expect("written");
        assert_eq!(sum(&at("code")), Some(before));
    }

    #[test]
    fn a_plan_carries_nothing_about_the_process_that_makes_it() {
        let content = Checksums::new(HostPaths::default()).content(Path::new("/proc/self/status"), 1 << 20);
        assert!(content.is_none_or(|content| content.expose().is_empty()));
    }

    #[test]
    fn a_change_is_noticed_beyond_the_limits() {
        let file = tempfile::NamedTempFile::new().expect("made");
        let fingerprint = || {
            let checksums =
                Checksums { bytes_left: AtomicU64::new(1), ..Checksums::new(HostPaths::default()) };
            checksums.fingerprint(file.path()).expect("it exists")
        };
        fs::write(file.path(), "good").expect("written");
        file.as_file().set_modified(SystemTime::UNIX_EPOCH).expect("dated");
        let before = fingerprint();
        assert_eq!(fingerprint(), before);
        fs::write(file.path(), "evil").expect("written");
        assert_ne!(fingerprint(), before);
    }

    #[test]
    fn all_files_share_one_limit_and_each_counts_once() {
        let files = [(); 2].map(|()| tempfile::NamedTempFile::new().expect("made"));
        for file in &files {
            fs::write(file.path(), "four").expect("written");
        }
        let checksums = Checksums { bytes_left: AtomicU64::new(6), ..Checksums::new(HostPaths::default()) };
        assert_eq!([0, 0, 1].map(|at| checksums.sha256(files[at].path()).is_some()), [true, true, false]);
    }
}
