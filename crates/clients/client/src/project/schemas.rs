//! `.formwork-schemas/`: copies of `@formae` and of plugins' schemas, so that a project names no path outside itself.
//!
//! **Architecture invariant:** restoring changes nothing of the project outside that directory, and follows no link in it.
//!
//! `restore` brings the copies up to date. An indexed schema has an index with a digest of all its
//! files.

use super::added_versions::{self, Trees};
use super::lock::{self, Lock};
use super::{definition, modules, served};
use crate::addresses::{self, FORMAE};
use crate::context::Context;
use crate::error::{SchemaError, SessionError};
use crate::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_files::{DRAFT_PREFIX, Draft, Flush, Mode};
use formwork_forma::package;
use formwork_plugin_host::{InstalledSchema, PluginOrigin};
use pkl_project::{DeclaredDependency, LOCKFILE, PROJECT_FILE};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use walkdir::WalkDir;

/// The name of the directory, beside `PklProject`.
pub const DIRECTORY: &str = ".formwork-schemas";

/// The directory ignores itself, so the user's own `.gitignore` is never edited.
const GITIGNORE: &str = "# Formwork restores this directory and discards changes to it.\n*\n";
/// The name of a plugin's own `PklProject` in the copy.
const ORIGINAL_PROJECT: &str = "PklProject.original";
/// The `PklProject` of a copy. Whichever `@formae` the plugin names, other Pkl tools then need no download.
const COPY_PROJECT: &str = "amends \"PklProject.original\"\n\ndependencies {\n  [\"formae\"] = import(\"../formae/PklProject\")\n}\n";
/// The file from which many schemas read their version. A plugin's build writes it, so it may be missing.
const VERSION_FILE: &str = "VERSION";
/// The file in which the copy of an indexed schema has that schema's digest.
const DIGEST_FILE: &str = ".digest";

/// File contents by their paths in the directory.
type Files = BTreeMap<PathBuf, Vec<u8>>;

/// Restores missing or changed copies of the project in `root`. Projects that import no copy are left alone.
///
/// # Errors
/// A plugin or a module is not installed in the locked version, or a file cannot be read or written.
pub fn restore(context: &Context, root: &Path) -> Result<(), SchemaError> {
    // Loading the project reports a `PklProject` that cannot be read.
    let Ok(text) = formwork_diagnostics::text::read(root.join(PROJECT_FILE)) else { return Ok(()) };
    let names = definition::imported_copies(&text);
    if names.is_empty() || context.is_preview() {
        return Ok(());
    }
    let mut lock = Lock::read(root)?.unwrap_or_default();
    if names.contains(modules::PACKAGE) {
        modules::follow_edits(context, root, &mut lock)?;
    }
    let available = available(context, &names, &lock, Some(root))?;
    copy(root, &select(root, &names, &lock, &available)?, added_versions::trees(context, root, &names)?)
}

/// Whether the project in `root` has a copy of `@formae` that Formwork maintains.
pub(crate) fn has_copies(root: &Path) -> bool {
    root.join(DIRECTORY).join(FORMAE).is_dir()
}

/// The schemas with these names: this machine's, and the server's where this machine lacks the plugin or its locked
/// version. Files of which the project in `restoring` has a current copy are not downloaded.
///
/// # Errors
/// The data directory cannot be located, its `plugins.json` is invalid, or a request to the server fails.
pub fn available(
    context: &Context,
    names: &BTreeSet<String>,
    lock: &Lock,
    restoring: Option<&Path>,
) -> Result<Vec<InstalledSchema>, SchemaError> {
    let is_admitted =
        |schema: &InstalledSchema| lock.entry(&schema.name).is_none_or(|entry| entry.admits_schema(schema));
    let mut schemas = installed(context, names, lock)?;
    for name in names.iter().filter(|name| *name != FORMAE) {
        if lock.is_module_package(name) {
            schemas.retain(|schema| schema.name != *name);
            schemas.push(modules::package(lock)?);
            continue;
        }
        let own = schemas.iter().position(|schema| schema.name == *name);
        if context.is_preview() || own.is_some_and(|own| is_admitted(&schemas[own])) {
            continue;
        }
        // This machine lacks the plugin or its locked version, so ask the server.
        let digest = restoring.and_then(|root| copied_digest(root, name));
        let downloaded = match served::download(context, name, lock.version(name), digest.as_deref()) {
            Ok(Some(downloaded)) => downloaded,
            Err(error) if own.is_none() => return Err(error),
            // The mismatch of this machine's version is the better message.
            _ => continue,
        };
        let theirs = served::unpack(name, &downloaded)?;
        match own {
            Some(own) if is_admitted(&theirs) => schemas[own] = theirs,
            Some(_) => {}
            None => schemas.push(theirs),
        }
    }
    Ok(schemas)
}

/// The installed schema that stands in for a dependency on one of Formwork's plugins; `None` for any other.
///
/// # Errors
/// The plugin is not installed.
pub(crate) fn installed_for(
    context: &Context,
    declared: &DeclaredDependency,
) -> Result<Option<InstalledSchema>, SchemaError> {
    let Some(name) = addresses::unpublished(declared) else { return Ok(None) };
    let schema = available(context, &[name.to_owned()].into(), &Lock::default(), None)?.pop();
    let missing = || SchemaError::NotInstalled { name: name.to_owned(), locked: None };
    schema.ok_or_else(missing).map(Some)
}

/// This machine's schemas with these names. Each is that of the locked version, if that is installed.
fn installed(
    context: &Context,
    names: &BTreeSet<String>,
    lock: &Lock,
) -> Result<Vec<InstalledSchema>, SchemaError> {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let data_dir = DataDir::locate(&Environment::from_process()).map_err(SessionError::Config);
    let options = data_dir.and_then(|data_dir| plugins::schema_options(context, &data_dir));
    let mut options = options.map_err(|error| SchemaError::Lookup(Box::new(error)))?;
    options.versions = plugins::fixed(lock.provider_versions());
    options.locked_versions = lock.plugin_versions();
    Ok(InstalledSchema::named(&options, &names))
}

/// The installed schemas of these names, apart from `@formae`.
///
/// # Errors
/// One is not installed, or `lock` has another version or build of it.
pub fn select<'a>(
    root: &Path,
    names: &BTreeSet<String>,
    lock: &Lock,
    installed: &'a [InstalledSchema],
) -> Result<Vec<&'a InstalledSchema>, SchemaError> {
    let schema = |name: &String| {
        let entry = lock.entry(name);
        let schema = installed.iter().find(|schema| schema.name == *name);
        let name = name.clone();
        let lock = root.join(lock::FILE);
        let source = entry.and_then(|entry| entry.provider.as_ref()).map(|provider| provider.source.clone());
        match (schema, entry) {
            (Some(schema), _) if entry.is_none_or(|entry| entry.admits_schema(schema)) => Ok(schema),
            (schema, Some(entry)) => {
                let locked = entry.version.clone();
                let is_served = schema.is_some_and(|schema| schema.origin == PluginOrigin::Server);
                let installed = schema.map(|schema| schema.version.clone());
                Err(match (source, installed) {
                    (Some(provider), installed) => {
                        SchemaError::ProviderMismatch { lock, provider, locked, installed }
                    }
                    (None, Some(running)) if is_served => {
                        SchemaError::ServerMismatch { lock, name, locked, running }
                    }
                    (None, installed) if !entry.archives.is_empty() => {
                        SchemaError::ArchiveMismatch { lock, name, locked, installed }
                    }
                    (None, Some(installed)) => SchemaError::VersionMismatch { lock, name, locked, installed },
                    (None, None) => SchemaError::NotInstalled { name, locked: Some(locked) },
                })
            }
            (_, None) if name == modules::PACKAGE => Err(SchemaError::ModulesNotLocked),
            (_, None) => Err(SchemaError::NotInstalled { name, locked: None }),
        }
    };
    names.iter().filter(|name| *name != FORMAE).map(schema).collect()
}

/// Makes the next [`copy`] compare every file of these schemas.
pub fn distrust(root: &Path, schemas: &[&InstalledSchema]) {
    for schema in schemas.iter().filter(|schema| is_current(root, schema)) {
        // If it cannot be removed, neither could a changed file be replaced.
        let _ = fs::remove_file(root.join(DIRECTORY).join(&schema.name).join(DIGEST_FILE));
    }
}

/// Whether an indexed schema was copied completely. It may have thousands of files, which are not compared each time.
fn is_current(root: &Path, schema: &InstalledSchema) -> bool {
    schema
        .index
        .as_ref()
        .is_some_and(|index| copied_digest(root, &schema.name).as_ref() == Some(&index.digest))
}

/// The digest of a complete copy of an indexed schema.
fn copied_digest(root: &Path, name: &str) -> Option<String> {
    let copy = root.join(DIRECTORY).join(name);
    let is_directory = |path: &Path| path.symlink_metadata().is_ok_and(|found| found.is_dir());
    let is_own =
        |path: &Path| path.symlink_metadata().is_ok_and(|found| found.is_file() && found.len() <= 256);
    let file = copy.join(DIGEST_FILE);
    (is_directory(&root.join(DIRECTORY)) && is_directory(&copy) && is_own(&file))
        .then(|| fs::read_to_string(file).ok())?
}

/// Makes the directory hold exactly `@formae` and these schemas, with the project's added trees. Files that are up to
/// date are not written.
///
/// # Errors
/// A file cannot be read or written.
pub fn copy(root: &Path, schemas: &[&InstalledSchema], added: Trees) -> Result<(), SchemaError> {
    let mut files = Files::from([(PathBuf::from(".gitignore"), GITIGNORE.into())]);
    files.extend(package::files().map(|(path, text)| (Path::new(FORMAE).join(path), text.into())));
    // Collect the wanted files. A schema whose copy has the current digest is neither read nor compared.
    let (current, stale): (Vec<&InstalledSchema>, Vec<_>) =
        schemas.iter().partition(|schema| is_current(root, schema));
    for schema in &stale {
        files.extend(files_of(schema)?);
    }
    for (tree, modules) in added {
        files.retain(|path, _| !path.starts_with(&tree));
        files.extend(modules.into_iter().map(|(path, text)| (path, text.into_bytes())));
    }
    let directory = root.join(DIRECTORY);
    if directory.symlink_metadata().is_ok_and(|found| !found.is_dir()) {
        return Err(SchemaError::NotADirectory { path: directory });
    }
    fs::create_dir_all(&directory).map_err(SchemaError::writing(&directory))?;
    let kept: Vec<&Path> = current.iter().map(|schema| Path::new(&schema.name)).collect();
    // Remove everything that is not wanted, then write the files that differ.
    prune(&directory, Path::new(""), &files, &kept)?;
    for (path, contents) in &files {
        let path = directory.join(path);
        if !fs::read(&path).is_ok_and(|found| found == *contents) {
            write(&directory, &path, contents).map_err(SchemaError::writing(&path))?;
        }
    }
    // Last, so that an interrupted copy is not taken for a complete one.
    for (name, index) in stale.iter().filter_map(|schema| Some((&schema.name, schema.index.as_ref()?))) {
        let path = directory.join(name).join(DIGEST_FILE);
        write(&directory, &path, index.digest.as_bytes()).map_err(SchemaError::writing(&path))?;
    }
    Ok(())
}

/// The files of the copy of a plugin's schema.
fn files_of(schema: &InstalledSchema) -> Result<Files, SchemaError> {
    let name = Path::new(&schema.name);
    let mut files = Files::new();
    read_tree(&schema.directory, name, &mut files)?;
    files.remove(&name.join(LOCKFILE));
    // The copy gets a `PklProject` that amends the plugin's own, which is kept under another name.
    if let Some(original) = files.insert(name.join(PROJECT_FILE), COPY_PROJECT.into()) {
        let original = addresses::modernized(&String::from_utf8_lossy(&original));
        if original.contains(VERSION_FILE) {
            files.entry(name.join(VERSION_FILE)).or_insert_with(|| schema.version.clone().into());
        }
        files.insert(name.join(ORIGINAL_PROJECT), original.into());
    }
    Ok(files)
}

/// Adds the files below `from` to `files`, with their paths below `to`.
fn read_tree(from: &Path, to: &Path, files: &mut Files) -> Result<(), SchemaError> {
    for entry in WalkDir::new(from).min_depth(1) {
        let path = entry
            .map_err(|error| {
                let at = error.path().unwrap_or(from).to_owned();
                SchemaError::reading(&at)(
                    error.into_io_error().expect("only a followed link can form a loop"),
                )
            })?
            .into_path();
        if path.is_file() {
            let content = fs::read(&path).map_err(SchemaError::reading(&path))?;
            files.insert(to.join(path.strip_prefix(from).unwrap_or(&path)), content);
        }
    }
    Ok(())
}

/// Removes links, and everything else below `within` that is neither one of `files` nor in a `kept` directory.
fn prune(directory: &Path, within: &Path, files: &Files, kept: &[&Path]) -> Result<(), SchemaError> {
    let listed = directory.join(within);
    for entry in fs::read_dir(&listed).map_err(SchemaError::reading(&listed))? {
        let entry = entry.map_err(SchemaError::reading(&listed))?;
        let name = entry.file_name();
        let path = entry.path();
        // Another command may be writing it.
        if name.as_encoded_bytes().starts_with(DRAFT_PREFIX.as_bytes()) && within.as_os_str().is_empty() {
            continue;
        }
        let inner = within.join(&name);
        if kept.contains(&inner.as_path()) {
            continue;
        }
        let kind = entry.file_type().map_err(SchemaError::reading(&path))?;
        // Paths are sorted, so the first one from here on shows whether this entry, or anything below it, is wanted.
        let next = files.range(inner.clone()..).next().map(|(next, _)| next);
        let removed = if kind.is_dir() {
            if next.is_some_and(|next| *next != inner && next.starts_with(&inner)) {
                prune(directory, &inner, files, kept)?;
                continue;
            }
            fs::remove_dir_all(&path)
        } else if kind.is_file() && (next == Some(&inner) || name == LOCKFILE) {
            // Editors resolve every project that they find, which writes a lockfile into each copy.
            continue;
        } else {
            fs::remove_file(&path)
        };
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            removed => removed.map_err(SchemaError::writing(&path))?,
        }
    }
    Ok(())
}

/// Writes a file atomically, since another command may be reading it.
fn write(directory: &Path, path: &Path, contents: &[u8]) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(directory))?;
    let mut draft = Draft::in_directory(directory, Mode::Masked(0o666))?;
    draft.write_all(contents)?;
    draft.publish(path, Flush::Nothing).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{MetadataExt as _, symlink};

    fn put(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write(path, text).expect("written");
    }

    /// A project directory, and the schema of a plugin beside it.
    fn setup() -> (tempfile::TempDir, InstalledSchema) {
        let root = tempfile::tempdir().expect("a directory");
        let directory = root.path().join("installed");
        put(&directory.join(PROJECT_FILE), "uri = \"package://formwork.dev/pkl/a\"; v = read(\"VERSION\")");
        put(&directory.join(LOCKFILE), "{}");
        put(&directory.join("v1/a.pkl"), "a = 1");
        put(&directory.join("v1.pkl"), "b = 2");
        (
            root,
            InstalledSchema {
                name: "a".to_owned(),
                version: "1.2.0".to_owned(),
                directory,
                scratch: Vec::new(),
                index: None,
                origin: PluginOrigin::Unverified,
                digest: None,
            },
        )
    }

    fn copies(root: &Path) -> Files {
        let mut files = Files::new();
        read_tree(&root.join(DIRECTORY), Path::new(""), &mut files).expect("read");
        files
    }

    #[test]
    fn a_copy_has_its_version_and_no_old_address() {
        let (root, schema) = setup();
        copy(root.path(), &[&schema], Trees::new()).expect("copied");
        let files = copies(root.path());
        assert_eq!(files[Path::new("a/VERSION")], b"1.2.0");
        assert!(files.contains_key(Path::new("formae/ext/random.pkl")));
        assert!(!files.contains_key(&Path::new("a").join(LOCKFILE)));
        assert!(files.values().all(|bytes| !String::from_utf8_lossy(bytes).contains("formwork.dev")));
    }

    #[test]
    fn changed_missing_and_extra_files_are_corrected_and_no_other_is_written() {
        let (root, schema) = setup();
        copy(root.path(), &[&schema], Trees::new()).expect("copied");
        let expected = copies(root.path());
        let directory = root.path().join(DIRECTORY);
        let inode = || directory.join("a/v1/a.pkl").metadata().expect("it exists").ino();
        let before = inode();
        for path in ["a/v1.pkl", "a/v1/extra.pkl", "a/v2/a.pkl", "removed/PklProject"] {
            put(&directory.join(path), "edited");
        }
        fs::remove_dir_all(directory.join("formae/ext")).expect("removed");
        copy(root.path(), &[&schema], Trees::new()).expect("copied");
        assert_eq!(copies(root.path()), expected);
        assert_eq!(inode(), before);
    }

    #[test]
    fn links_are_never_followed() {
        let (root, schema) = setup();
        let data = root.path().join(".formwork");
        let directory = root.path().join(DIRECTORY);
        put(&data.join("key"), "cannot be restored");
        symlink(&data, &directory).expect("linked");
        assert!(matches!(
            copy(root.path(), &[&schema], Trees::new()),
            Err(SchemaError::NotADirectory { .. })
        ));
        fs::remove_file(&directory).expect("removed");
        fs::create_dir(&directory).expect("created");
        symlink(&data, directory.join("a")).expect("linked");
        symlink(data.join("key"), directory.join(".gitignore")).expect("linked");
        copy(root.path(), &[&schema], Trees::new()).expect("copied");
        assert_eq!(fs::read_dir(&data).expect("listed").count(), 1);
        assert_eq!(fs::read_to_string(data.join("key")).expect("read"), "cannot be restored");
    }

    #[test]
    fn a_plugin_must_be_installed_in_the_locked_version() {
        let (root, schema) = setup();
        let installed = [schema];
        let selected = |name: &str, version: &str| {
            let names = BTreeSet::from([FORMAE.to_owned(), name.to_owned()]);
            let entry = lock::LockedPlugin::of_version(version.to_owned());
            select(root.path(), &names, &Lock::default().with(&[(name.to_owned(), entry)]), &installed)
        };
        assert_eq!(selected("a", "1.2.0").expect("it matches").len(), 1);
        assert!(matches!(selected("a", "1.1.0"), Err(SchemaError::VersionMismatch { .. })));
        let missing = selected("b", "2.0.0").expect_err("it is missing").to_string();
        assert_eq!(missing, "the project uses version 2.0.0 of the plugin `b`, which is not installed");
    }
}
