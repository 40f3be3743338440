//! Writes the files of `export terraform` to a directory, with copies of the files that it names by relative paths.
//!
//! Nothing is written unless every name is free. Some files hold secrets, so `.gitignore` is written first, and each
//! file is created with its final mode.

use crate::error::CommandError;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_api::{ExportCopy, TerraformExport};
use formwork_core_model::Secret;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Component, Path, PathBuf};

const IGNORE_FILE: &str = ".gitignore";
/// The files that Terraform will write. Its states, their backups and its plans hold secrets too.
const ALWAYS_IGNORED: &str = ".terraform/\n*.tfstate\n*.tfstate.*\n*.tfplan\n";
const PRIVATE_MODE: u32 = 0o600;
/// The maximum number of files that are copied for one path.
const MAX_FILES: usize = 20_000;
const ADVICE: &str = "Put it there before you plan";
const PATH_TAKEN: &str = "another file of the export has that path, and an apply could overwrite it. Search `main.tf` for the \
                     path, and change it there";

enum FileContent {
    Bytes(Secret<Vec<u8>>),
    File(PathBuf),
}

struct Entry {
    source: FileContent,
    mode: u32,
    /// Whether it may hold secrets, so that git must ignore it.
    is_secret: bool,
}

/// The files to write, by their relative paths.
#[derive(Default)]
pub(super) struct Contents {
    entries: BTreeMap<PathBuf, Entry>,
    /// A warning for each path that could not be copied.
    pub(super) notes: Vec<String>,
}

impl Contents {
    /// Collects the files of the server's export, and the local files that it refers to. `out` is the destination.
    pub(super) fn from_export(export: &TerraformExport, out: &Path) -> Result<Self, CommandError> {
        let mut contents = Self::default();
        for file in &export.files {
            let malformed =
                || CommandError::Unavailable("the server's export has a malformed file".to_owned());
            let bytes = BASE64_STANDARD.decode(&file.content).map_err(|_| malformed())?;
            let public = if file.executable { 0o755 } else { 0o644 };
            let mode = if file.secret { public & 0o700 } else { public };
            let entry =
                Entry { source: FileContent::Bytes(Secret::new(bytes)), mode, is_secret: file.secret };
            contents.entries.insert(inner_path(&file.path).ok_or_else(malformed)?, entry);
        }
        // A secret file may also lie in a directory that is copied. The first entry for a path wins, so secret files
        // go first and get their private mode.
        let mut copies: Vec<&ExportCopy> = export.copies.iter().collect();
        copies.sort_by_key(|copy| (!copy.secret, !copy.archived));
        for copy in copies {
            if let Some(problem) = contents.add_copy(copy, out) {
                contents.notes.push(format!(
                    "the configuration names `{}`, but `{}` is not copied: {problem}",
                    copy.to, copy.from
                ));
            }
        }
        contents.notes.dedup();
        Ok(contents)
    }

    /// Adds a file or a directory. Returns the reason, with advice, if one that matters cannot be copied.
    fn add_copy(&mut self, copy: &ExportCopy, out: &Path) -> Option<String> {
        let Ok(from) = Path::new(&copy.from).canonicalize() else {
            let place =
                if Path::new(&copy.from).is_relative() { "the current directory" } else { "this machine" };
            return copy.needed.then(|| format!("{place} does not have it. {ADVICE}"));
        };
        // The path already leads to the original, so no copy is needed.
        if absolute(&out.join(&copy.to)).canonicalize().is_ok_and(|there| there == from) {
            return None;
        }
        // The copy must land inside `out`, and must not be of a directory that contains `out`.
        let to = match inner_path(&copy.to) {
            Some(to) if !absolute(out).starts_with(&from) => to,
            // Many attributes have a dot as their value without reading any file.
            _ if !copy.needed && copy.to.trim_matches(['.', '/']).is_empty() => return None,
            _ => return Some(format!("the path does not lead into the export's directory. {ADVICE}")),
        };
        let files = match files_below(from, to) {
            Ok(files) => files,
            Err(error) => return Some(format!("{error}. {ADVICE}")),
        };
        let mut problem = None;
        for CopiedFile { from, to, mode } in files {
            // Copies are private, since any may hold a secret. Files that go into an archive keep their modes, because
            // the archive's checksum covers them.
            let keeps_mode = copy.archived && !copy.secret;
            if !keeps_mode && to.iter().any(|name| name == ".git") {
                continue;
            }
            let executable = if copy.secret { 0 } else { mode & 0o100 };
            let mode = if keeps_mode { mode } else { PRIVATE_MODE | executable };
            let is_reserved = to == Path::new(IGNORE_FILE) || is_configuration(&to.to_string_lossy());
            match self.entries.get(&to).map(|entry| &entry.source) {
                None if !is_reserved => {
                    self.entries.insert(to, Entry { source: FileContent::File(from), mode, is_secret: true });
                }
                Some(FileContent::File(other)) if *other == from => {}
                // A local module's own files take the place of the copy that Formwork ran.
                Some(FileContent::Bytes(_)) if to.components().count() > 1 => {}
                _ => problem = Some(PATH_TAKEN.to_owned()),
            }
        }
        problem
    }

    fn secret_paths(&self) -> impl Iterator<Item = String> {
        let secret = self.entries.iter().filter(|(_, entry)| entry.is_secret);
        secret.map(|(path, _)| path.to_string_lossy().into_owned())
    }

    /// Whether any file is a copy.
    pub(super) fn has_copies(&self) -> bool {
        self.entries.values().any(|entry| matches!(entry.source, FileContent::File(_)))
    }

    /// Writes all files or none.
    pub(super) fn write(&self, out: &Path) -> Result<(), CommandError> {
        let mut ignored = ALWAYS_IGNORED.to_owned();
        ignored.extend(self.secret_paths().map(|path| ignore_line(&path)));
        let source = FileContent::Bytes(Secret::new(ignored.into_bytes()));
        let ignore_file = Entry { source, mode: 0o644, is_secret: false };
        let mut all = vec![(out.join(IGNORE_FILE), &ignore_file)];
        all.extend(self.entries.iter().map(|(path, entry)| (out.join(path), entry)));
        if let Some((path, _)) = all.iter().find(|(path, _)| path.symlink_metadata().is_ok()) {
            return Err(CommandError::OutputExists { path: path.clone() });
        }
        let names = fs::read_dir(out).into_iter().flatten().flatten().map(|entry| entry.file_name());
        if let Some(name) = names.filter(|name| is_configuration(&name.to_string_lossy())).min() {
            return Err(CommandError::Argument(format!(
                "`{}` would become a part of the exported configuration; nothing was written. Choose another directory",
                out.join(name).display()
            )));
        }
        // If a write fails, the files that were created before it are removed.
        let mut created = Vec::new();
        for (path, entry) in all {
            if let Err(source) = create(&path, entry, &mut created) {
                // `.gitignore` is removed last, so it stays if a secret file cannot be removed.
                let _ = created.iter().rev().try_for_each(fs::remove_file);
                return Err(CommandError::Write { path, source });
            }
        }
        Ok(())
    }
}

/// Whether Terraform reads a file with this path from its directory as a part of the root module.
fn is_configuration(path: &str) -> bool {
    let name = path.strip_suffix(".json").unwrap_or(path);
    let has_ending = [".tf", ".tofu", ".auto.tfvars"].iter().any(|ending| name.ends_with(ending));
    !path.contains('/') && (has_ending || name == "terraform.tfvars")
}

/// Writes a new file. Its path is added to `created` as soon as it exists, so that a failure can remove it.
fn create(path: &Path, entry: &Entry, created: &mut Vec<PathBuf>) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(entry.mode).open(path)?;
    created.push(path.to_owned());
    match &entry.source {
        FileContent::Bytes(bytes) => file.write_all(bytes.expose())?,
        FileContent::File(from) => {
            file.set_permissions(Permissions::from_mode(entry.mode))?;
            io::copy(&mut File::open(from)?, &mut file)?;
        }
    }
    // The state may be the only record of the objects once Formwork has forgotten them.
    if entry.is_secret && matches!(entry.source, FileContent::Bytes(_)) {
        file.sync_all()?;
        formwork_files::flush_name_if_possible(path)?;
    }
    Ok(())
}

struct CopiedFile {
    from: PathBuf,
    to: PathBuf,
    mode: u32,
}

/// The regular files at or below `from`, each with its path below `to`. Symlinks are followed, so only `MAX_FILES` ends
/// a cycle.
fn files_below(from: PathBuf, to: PathBuf) -> io::Result<Vec<CopiedFile>> {
    let mut files = Vec::new();
    let mut pending = vec![(from, to)];
    let mut seen = 0;
    while let Some((from, to)) = pending.pop() {
        seen += 1;
        if seen > MAX_FILES {
            return Err(io::Error::other("it has too many files"));
        }
        let metadata = fs::metadata(&from)?;
        if metadata.is_file() {
            files.push(CopiedFile { from, to, mode: metadata.permissions().mode() & 0o777 });
        } else if metadata.is_dir() {
            for entry in fs::read_dir(&from)? {
                let entry = entry?;
                pending.push((entry.path(), to.join(entry.file_name())));
            }
        }
    }
    Ok(files)
}

/// A relative path without `.`; `None` unless it leads strictly into its directory.
fn inner_path(text: &str) -> Option<PathBuf> {
    let mut path = PathBuf::new();
    for part in Path::new(text).components() {
        match part {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    (!path.as_os_str().is_empty()).then_some(path)
}

/// The absolute form of a path whose directories need not exist yet.
fn absolute(path: &Path) -> PathBuf {
    let mut resolved = std::env::current_dir().unwrap_or_default();
    for part in path.components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

/// The line of a `.gitignore` that matches this path.
fn ignore_line(path: &str) -> String {
    let mut line = "/".to_owned();
    for letter in path.chars() {
        if matches!(letter, '*' | '?' | '[' | '\\' | ' ') {
            line.push('\\');
        }
        line.push(if letter.is_control() { '?' } else { letter });
    }
    line + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn export(files: &Value, copies: &Value) -> TerraformExport {
        serde_json::from_value(json!({ "files": files, "copies": copies })).expect("an export")
    }

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).expect("it exists").permissions().mode() & 0o777
    }

    #[test]
    fn a_secret_file_is_private_and_ignored_even_inside_a_copied_directory() {
        let root = tempfile::tempdir().expect("a directory");
        let code = root.path().join("code");
        fs::create_dir(&code).expect("it is created");
        for name in ["run", "key [1]"] {
            fs::write(code.join(name), name).expect("it is written");
            fs::set_permissions(code.join(name), Permissions::from_mode(0o775)).expect("it is set");
        }
        let copies = json!([
            { "from": code, "to": "./code", "archived": true },
            { "from": code.join("run"), "to": "run" },
            { "from": code.join("key [1]"), "to": "code/key [1]", "secret": true },
            { "from": code, "to": "../code", "needed": true },
            { "from": code.join("gone"), "to": "gone", "needed": true },
            { "from": code.join("word"), "to": "word" },
        ]);
        let files = json!([{ "path": "terraform.tfstate", "content": "e30=", "secret": true }]);
        let out = root.path().join("out");
        let contents = Contents::from_export(&export(&files, &copies), &out).expect("it is valid");
        contents.write(&out).expect("it is written");
        let modes =
            ["terraform.tfstate", "code/key [1]", "code/run", "run"].map(|name| mode(&out.join(name)));
        assert_eq!(modes, [0o600, 0o600, 0o775, 0o700]);
        let ignored = fs::read_to_string(out.join(IGNORE_FILE)).expect("it is written");
        assert!(ignored.ends_with("/code/key\\ \\[1]\n/code/run\n/run\n/terraform.tfstate\n"), "{ignored}");
        assert!(contents.notes.len() == 1 && contents.notes[0].contains("`gone`"), "{:?}", contents.notes);
    }

    #[test]
    fn nothing_is_written_if_a_name_is_taken_or_leads_outside() {
        let out = tempfile::tempdir().expect("a directory");
        let file = |path: &str| export(&json!([{ "path": path, "content": "" }]), &json!([]));
        assert!(Contents::from_export(&file("../main.tf"), out.path()).is_err());
        std::os::unix::fs::symlink("elsewhere", out.path().join("main.tf")).expect("a link");
        let written =
            Contents::from_export(&file("main.tf"), out.path()).expect("it is valid").write(out.path());
        assert!(matches!(written, Err(CommandError::OutputExists { .. })));
        let written =
            Contents::from_export(&file("outputs.tf"), out.path()).expect("it is valid").write(out.path());
        assert!(matches!(written, Err(CommandError::Argument(_))));
        assert_eq!(fs::read_dir(out.path()).expect("it is listed").count(), 1);
    }
}
