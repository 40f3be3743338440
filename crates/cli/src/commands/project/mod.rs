//! `init` and `project init`: create a project that can be shared, or restore its schemas.
//!
//! A *project* is a directory with a `PklProject` and its Pkl files. It holds a copy of each plugin's Pkl schema, whose
//! version `formwork.lock` records.

mod included;
#[cfg(feature = "terraform")]
mod providers;
mod starter;
mod state;

#[cfg(feature = "terraform")]
pub(crate) use providers::{refresh, remove_dependency, unpin};

use super::local_plugins::with_plugins;
use super::pkl;
use crate::args::{Init, Project};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::text::{self, shell_word};
use crate::ui::{hint, json};
use formwork_client::addresses::{self, FORMAE};
use formwork_client::error::SchemaError;
use formwork_client::project::definition::{self, is_project};
use formwork_client::project::lock::{self, Lock, LockedPlugin};
use formwork_client::project::modules::{self, State};
use formwork_client::project::{added_versions, id as project_id, schemas};
use formwork_forma::package;
use formwork_plugin_host::Plugin;
use included::IncludedPlugin;
use pkl_project::{LOCKFILE, PROJECT_FILE};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

const MAIN: &str = "main.pkl";

/// `project init`: creates a project without resources. Fails if any of its files exists.
pub(crate) async fn run(command: Project) -> Result<Exit, CommandError> {
    let Project::Init(arguments) = command;
    let directory = &arguments.directory;
    let names = &arguments.include;
    let included = with_plugins(|installed| {
        if names.is_empty() {
            Ok(included::all(installed.all()))
        } else {
            included::named(installed.all(), names)
        }
    })
    .await?;
    let files = [PROJECT_FILE, project_id::FILE, MAIN, LOCKFILE, lock::FILE].map(|name| directory.join(name));
    if let Some(path) = files.into_iter().find(|path| exists(path)) {
        return Err(CommandError::OutputExists { path });
    }
    let name = create_directory(directory)?;
    write_new(&directory.join(project_id::FILE), &project_id::new_file(&name))?;
    write_new(&directory.join(MAIN), &starter::empty(&name, &included.iter().collect::<Vec<_>>()))?;
    define(directory, &included, &[])?;
    let main = shell_word(&directory.join(MAIN).display().to_string());
    let program = hint::program_for_new_project();
    print(&format!(
        "{}\n\n  {program} plan {main}\n  {program} apply {main}\n",
        created(directory, &included)
    ))
}

/// `init`: creates a starter project that declares one resource, or restores the schemas of an existing project.
pub(crate) async fn init(arguments: &Init) -> Result<Exit, CommandError> {
    let Init { directory, include, upgrade, create_state, ignore_local_state } = arguments;
    if *create_state || *ignore_local_state {
        return print(&state::prepare(arguments).await?);
    }
    if is_project(directory) {
        let included = if include.is_empty() {
            Vec::new()
        } else {
            with_plugins(|installed| included::named(installed.all(), include)).await?
        };
        let UpdateMessages { summary, advice } = update(directory, &included, *upgrade, &[])?;
        return print(&(summary + &advice));
    }
    let included = with_plugins(|installed| {
        // The starter's example file needs the plugin `local`, so include that if it is available.
        let local = included::all(installed.all())
            .into_iter()
            .map(|plugin| plugin.name)
            .find(|name| name == starter::LOCAL);
        included::named(
            installed.all(),
            &local.into_iter().chain(include.iter().cloned()).collect::<Vec<_>>(),
        )
    })
    .await?;
    print(&create(directory, &included)?)
}

/// Creates a project without a forma in an existing directory, with the schemas of these plugins. `pinned` has the entries
/// for its lock file.
///
/// # Errors
/// A plugin has no schema that a project can depend on, or a file cannot be written.
pub(super) fn make(
    directory: &Path,
    installed: &[Plugin],
    names: &[String],
    pinned: &[(String, LockedPlugin)],
) -> Result<(), CommandError> {
    define(directory, &included::named(installed, names)?, pinned)
}

/// Creates a project with an id and these plugins' schemas, or adds the plugins to an existing project. `pinned` has the
/// entries for its lock file.
///
/// # Errors
/// The same as [`make`].
#[cfg(feature = "terraform")]
pub(super) async fn provide(
    directory: &Path,
    names: &[String],
    pinned: &[(String, LockedPlugin)],
) -> Result<(), CommandError> {
    let included = with_plugins(|installed| included::named(installed.all(), names)).await?;
    if is_project(directory) {
        return update(directory, &included, false, pinned).map(drop);
    }
    write_if_missing(
        &directory.join(project_id::FILE),
        &project_id::new_file(&create_directory(directory)?),
    )?;
    define(directory, &included, pinned)
}

/// Makes the project in `root` depend on these installed plugins, with these entries in its lock file. Returns the edits
/// that are left to the user.
///
/// # Errors
/// Another plugin of the project is not installed, or a file cannot be written.
pub(crate) async fn pin(root: &Path, entries: &[(String, LockedPlugin)]) -> Result<String, CommandError> {
    let names: Vec<String> = entries.iter().map(|(name, _)| name.clone()).collect();
    let included = with_plugins(|installed| included::named(installed.all(), &names)).await?;
    Ok(update(root, &included, false, entries)?.advice)
}

/// Like [`make`], with published packages, by name. It is not resolved, since that requires the network.
///
/// # Errors
/// The file cannot be written.
pub(super) fn make_remote(directory: &Path, uris: &BTreeMap<String, String>) -> Result<(), CommandError> {
    write_new(&directory.join(PROJECT_FILE), &addresses::modernized(&definition::with_packages(uris)))
}

/// Makes a new project use the state of the command's project. One inside that project does so already.
///
/// # Errors
/// The file cannot be written.
pub(super) fn inherit_state(directory: &Path) -> Result<(), CommandError> {
    let context = context();
    let Some(origin) = context.project()? else { return Ok(()) };
    let enclosing = formwork_client::project::Project::select(Some(directory), None)?;
    if enclosing.is_some_and(|enclosing| enclosing.path() == origin.path()) {
        return Ok(());
    }
    match project_id::new_file_like(&project_id::name_of(directory)?, origin) {
        Some(text) => write_if_missing(&directory.join(project_id::FILE), &text),
        None => Ok(()),
    }
}

/// Writes the files of a new project that do not exist yet, and returns the message for the user.
fn create(directory: &Path, included: &[IncludedPlugin]) -> Result<String, CommandError> {
    let name = create_directory(directory)?;
    let (local, others): (Vec<_>, Vec<_>) = included.iter().partition(|plugin| plugin.name == starter::LOCAL);
    let mut message = created(directory, included) + "\n";
    let main = directory.join(MAIN);
    if exists(&main) {
        let _ = writeln!(message, "Kept the existing {MAIN}.");
    } else if others.iter().any(|plugin| plugin.is_provider && plugin.name == starter::AWS) {
        write_new(&main, &starter::with_bucket(&name, &others))?;
        let _ = writeln!(
            message,
            "Its {MAIN} declares one S3 bucket, in the account and region of your `AWS_*` variables or profile."
        );
    } else if local.is_empty() {
        write_new(&main, &starter::empty(&name, &others))?;
        let _ = writeln!(message, "The plugin `local` is not available, so {MAIN} has no resources yet.");
    } else {
        let files = directory.join(starter::FILES);
        create_directory(&files)?;
        write_if_missing(&files.join(".gitignore"), starter::FILES_GITIGNORE)?;
        write_new(&main, &starter::with_file(&name, &others))?;
        let _ = writeln!(message, "Its {MAIN} declares one file, {}/hello.txt.", starter::FILES);
    }
    write_if_missing(&directory.join(project_id::FILE), &project_id::new_file(&name))?;
    define(directory, included, &[])?;
    message.push('\n');
    if directory != Path::new(".") {
        let _ = writeln!(message, "  cd {}", shell_word(&directory.display().to_string()));
    }
    let program = hint::program_for_new_project();
    Ok(format!("{message}  {program} plan\n  {program} apply\n"))
}

/// The first line of the message about a new project.
fn created(directory: &Path, included: &[IncludedPlugin]) -> String {
    let names: Vec<&str> = included.iter().map(|plugin| plugin.name.as_str()).collect();
    let types =
        if names.is_empty() { String::new() } else { format!(" with schemas for {}", names.join(", ")) };
    format!("Created a project in {}{types}", describe_directory(directory))
}

fn describe_directory(directory: &Path) -> String {
    if directory == Path::new(".") { "this directory".to_owned() } else { directory.display().to_string() }
}

/// Writes a new `PklProject`, its lock files and its schemas.
fn define(
    directory: &Path,
    included: &[IncludedPlugin],
    pinned: &[(String, LockedPlugin)],
) -> Result<(), CommandError> {
    let text = definition::with_copies(included.iter().map(|plugin| plugin.name.as_str()));
    write_new(&directory.join(PROJECT_FILE), &text)?;
    update(directory, &[], true, pinned).map(drop)
}

/// The messages of an [`update`].
struct UpdateMessages {
    /// The state of the project's schemas.
    summary: String,
    /// The edits that are left to the user.
    advice: String,
}

/// Adds plugins to a project, restores its schemas and updates its lock files. `pinned` overrides entries of the lock.
fn update(
    directory: &Path,
    included: &[IncludedPlugin],
    upgrade: bool,
    pinned: &[(String, LockedPlugin)],
) -> Result<UpdateMessages, CommandError> {
    let path = directory.join(PROJECT_FILE);
    let before = formwork_diagnostics::text::read(&path).map_err(SchemaError::reading(&path))?;
    let (text, advice) = add_plugins(directory, &before, included)?;
    let names = definition::imported_copies(&text);
    if names.is_empty() {
        let summary = format!(
            "The project in {} imports no schema from {}/, so there is nothing to restore.\n\
             To share it, write each plugin and `formae` in its {PROJECT_FILE} like this, and run `formwork init` \
             again:\n\n  {}\n",
            describe_directory(directory),
            schemas::DIRECTORY,
            definition::dependency(FORMAE),
        );
        return Ok(UpdateMessages { summary, advice });
    }
    // An upgrade may replace an invalid lock file.
    let old = match Lock::read(directory) {
        Err(SchemaError::InvalidLock { .. }) if upgrade => None,
        read => read?,
    };
    // Select each schema in its locked version. An upgrade ignores the locked versions, except those in `pinned`.
    let wanted = old.clone().unwrap_or_default().with(pinned);
    let unlocked = wanted.without_plugins().with(pinned);
    let required = if upgrade { &unlocked } else { &wanted };
    let available = schemas::available(&context(), &names, required, None)?;
    let selected = schemas::select(directory, &names, required, &available)?;
    // Make the copy below compare every file.
    schemas::distrust(directory, &selected);
    // Copy the schemas into the project, and only then write the `PklProject` and the lock file that name them.
    schemas::copy(directory, &selected, added_versions::trees(&context(), directory, &names)?)?;
    if text != before {
        formwork_files::rewrite(&path, text.as_bytes()).map_err(SchemaError::writing(&path))?;
    }
    let new = Lock::from_schemas(selected.iter().copied(), &wanted);
    let has_changed = old.as_ref() != Some(&new);
    if has_changed {
        new.write(directory)?;
    }
    // Summarise the versions of the schemas and the states of the modules.
    let mut message = format!("The schemas in {} are up to date:\n", describe_directory(directory));
    let mut versions = vec![(FORMAE, package::VERSION)];
    let plugins = selected.iter().filter(|schema| !new.is_module_package(&schema.name));
    versions.extend(plugins.map(|schema| (schema.name.as_str(), schema.version.as_str())));
    for (name, version) in versions {
        let previous = old.as_ref().and_then(|old| old.version(name)).filter(|old| *old != version);
        let previous = previous.map_or_default(|old| format!(" (was {old})"));
        // The package keeps the version that projects have pinned.
        let follows =
            if name == FORMAE { format!(", with the names of {}", package::FOLLOWS) } else { String::new() };
        let checksums = checksums_note(wanted.entry(name), new.entry(name));
        let _ = writeln!(message, "  {name} {version}{previous}{follows}{checksums}");
    }
    for (name, module) in new.modules() {
        let note = match module.state(directory, &modules::store()?) {
            State::Ready => "",
            State::NotInstalled => " (not installed: run `formwork module install`)",
            State::Edited => " (edited: run `formwork module update`)",
        };
        let _ = writeln!(message, "  {}/{name}{note}", modules::PACKAGE);
    }
    // Resolving may download other dependencies and replaces their checksums, so it happens only when needed.
    let resolved = fs::read_to_string(directory.join(LOCKFILE)).unwrap_or_default();
    let has_copy = |name: &String| resolved.contains(&format!("\"{}/{name}\"", schemas::DIRECTORY));
    let has_formae = resolved.contains(&format!("/{FORMAE}@{}\"", package::VERSION));
    let has_stale_package = has_copy(&modules::PACKAGE.to_owned()) && !names.contains(modules::PACKAGE);
    if has_changed || has_stale_package || !has_formae || !names.iter().all(has_copy) {
        pkl::lock(directory)?;
    }
    Ok(UpdateMessages { summary: message, advice })
}

/// The end of a plugin's line in the summary, if the lock no longer has the checksums that it had.
fn checksums_note(old: Option<&LockedPlugin>, new: Option<&LockedPlugin>) -> &'static str {
    match old.zip(new) {
        Some((old, new)) if !old.archives.is_empty() && old.archives != new.archives => {
            if new.archives.is_empty() {
                ", now locked without checksums; to pin it again, run `formwork plugin install URL`"
            } else {
                ", now locked with other checksums"
            }
        }
        _ => "",
    }
}

/// The text of a `PklProject` with these plugins, and the edits that are left to the user.
fn add_plugins(
    directory: &Path,
    text: &str,
    included: &[IncludedPlugin],
) -> Result<(String, String), CommandError> {
    let mut text = text.to_owned();
    let mut advice = String::new();
    let project = project_id::name_of(directory)?;
    let copies = definition::imported_copies(&text);
    for plugin in included.iter().filter(|plugin| !copies.contains(&plugin.name)) {
        let name = &plugin.name;
        let entry = definition::dependency(&plugin.name);
        if definition::declares(&text, name) {
            let _ = writeln!(
                advice,
                "\n{PROJECT_FILE} already has a dependency `{name}`. To use a copy, replace it with:\n\n  {entry}"
            );
            continue;
        }
        text = with_dependency(&text, name)?;
        let imports = starter::imports(plugin);
        let target = starter::target(&project, plugin);
        let _ = write!(
            advice,
            "\nAdded `{name}` to {PROJECT_FILE}. Add its imports and its target to your forma:\n\n{imports}{target}"
        );
    }
    Ok((text, advice))
}

/// The text of a `PklProject` that also imports the copied schema of this name.
pub(super) fn with_dependency(text: &str, name: &str) -> Result<String, CommandError> {
    definition::with_dependency(text, name).ok_or_else(|| {
        let entry = definition::dependency(name);
        CommandError::Argument(format!(
            "cannot add `{name}` to `{PROJECT_FILE}`: add `{entry}` to its dependencies, and run `formwork init`"
        ))
    })
}

/// Creates a directory if needed, and returns the name of a project in it.
fn create_directory(directory: &Path) -> Result<String, CommandError> {
    fs::create_dir_all(directory).map_err(CommandError::writing(directory))?;
    Ok(project_id::name_of(directory)?)
}

/// Whether anything exists at a path, even a dangling symlink.
fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Writes a file that must not exist yet.
fn write_new(path: &Path, text: &str) -> Result<(), CommandError> {
    let written = fs::OpenOptions::new().write(true).create_new(true).open(path);
    written.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => CommandError::OutputExists { path: path.to_owned() },
        _ => CommandError::Write { path: path.to_owned(), source },
    })
}

fn write_if_missing(path: &Path, text: &str) -> Result<(), CommandError> {
    if exists(path) { Ok(()) } else { write_new(path, text) }
}

fn print(message: &str) -> Result<Exit, CommandError> {
    json::print_text(&text::lines(message))?;
    Ok(Exit::Done)
}
