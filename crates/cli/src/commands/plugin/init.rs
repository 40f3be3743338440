//! `plugin init` and `plugin go-sdk`: write source trees atomically.

use crate::args::{PluginGoSdk, PluginInit, PluginLanguage};
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::ui::{json, text};
use formwork_diagnostics::clean;
use formwork_plugin_scaffold::{File, Name, Source, files, go_files, go_sdk, go_sdk_modules};
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

/// `plugin init`: writes the source tree of a new plugin in Rust or Go, and prints the next steps.
pub(super) fn run(arguments: &PluginInit) -> Result<Exit, CommandError> {
    let name = Name::parse(&arguments.name).map_err(PluginError::Name)?;
    let name = match &arguments.namespace {
        Some(namespace) => name.with_namespace(namespace).map_err(PluginError::Name)?,
        None => name,
    };
    let directory = arguments.output_dir.clone().unwrap_or_else(|| PathBuf::from(name.as_str()));
    let source = match &arguments.checkout {
        Some(root) => Source::Checkout(checkout(root, &directory)?),
        None => Source::Bundled,
    };
    let (files, build) = match arguments.language {
        PluginLanguage::Rust => (files(&name, &source), "cargo build".to_owned()),
        PluginLanguage::Go => (go_files(&name, &source), format!("go build -o bin/{}", name.as_str())),
    };
    write(&files, &directory, PluginError::Occupied)?;
    let shown = directory.display().to_string();
    let quoted = shell_word(&shown);
    json::print_text(&text::lines(&format!(
        "created the plugin `{}` with the namespace `{}` in {}\n\n  cd {quoted}\n  formwork plugin verify-schema .\n  \
         {build}\n  formwork plugin test .\n",
        name.as_str(),
        name.namespace(),
        clean(&shown),
    )))?;
    Ok(Exit::Done)
}

/// Writes the Go SDK, and prints the command that makes a plugin use it.
pub(super) fn write_go_sdk(arguments: &PluginGoSdk) -> Result<Exit, CommandError> {
    let files = go_sdk();
    let directory = &arguments.directory;
    let is_written =
        |file: &File| fs::read_to_string(directory.join(&file.path)).is_ok_and(|text| text == file.text);
    if !files.iter().all(is_written) {
        write(&files, directory, PluginError::SdkOccupied)?;
    }
    let absolute = fs::canonicalize(directory).map_err(CommandError::reading(&directory))?;
    let [model, plugin] = go_sdk_modules(&absolute)
        .map(|(module, directory)| format!("{module}={}", shell_word(&directory.display().to_string())));
    json::print_text(&text::lines(&format!(
        "wrote the Go SDK to {}; in the plugin's directory, run\n\n  go mod edit \\\n    -replace {model} \\\n    \
         -replace {plugin}\n  go build -o bin/plugin\n  formwork plugin install . --program bin/plugin\n",
        clean(&directory.display().to_string()),
    )))?;
    Ok(Exit::Done)
}

fn shell_word(text: &str) -> String {
    shlex::try_quote(text).map_or_else(|_| text.to_owned(), std::borrow::Cow::into_owned)
}

/// The path to a Formwork checkout from the plugin's directory, which need not exist yet.
fn checkout(root: &Path, directory: &Path) -> Result<PathBuf, CommandError> {
    let unread = |source| CommandError::Read { path: root.to_owned(), source };
    if !fs::canonicalize(root).map_err(unread)?.join("crates/plugin/Cargo.toml").is_file() {
        return Err(PluginError::NoCheckout(root.to_owned()).into());
    }
    let parent = parent_of(directory);
    fs::create_dir_all(parent).map_err(CommandError::writing(directory))?;
    let way = path_from(parent, root).map_err(unread)?;
    // The path starts at the parent, and the plugin's directory is one level deeper.
    Ok(if way.is_absolute() { way } else { Path::new("..").join(way) })
}

/// A directory's parent, or `.` for a bare name.
fn parent_of(directory: &Path) -> &Path {
    directory.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Writes the files to a temporary sibling directory, and renames it into place. Only an empty directory is replaced.
fn write(files: &[File], directory: &Path, occupied: fn(PathBuf) -> PluginError) -> Result<(), CommandError> {
    let failed = |source| CommandError::Write { path: directory.to_owned(), source };
    let parent = parent_of(directory);
    fs::create_dir_all(parent).map_err(failed)?;
    let made = tempfile::Builder::new().prefix(".formwork-plugin-").tempdir_in(parent).map_err(failed)?;
    for file in files {
        let path = made.path().join(&file.path);
        if let Some(above) = path.parent() {
            fs::create_dir_all(above).map_err(failed)?;
        }
        fs::write(&path, &file.text).map_err(failed)?;
    }
    // A temporary directory may be private to its owner, but a source tree need not be.
    fs::set_permissions(made.path(), std::os::unix::fs::PermissionsExt::from_mode(0o755)).map_err(failed)?;
    formwork_files::flush_tree(made.path()).map_err(failed)?;
    match fs::rename(made.path(), directory) {
        Ok(()) => {
            // The directory was renamed, so there is nothing to clean up.
            let _ = made.keep();
            formwork_files::flush_name_if_possible(directory).map_err(failed)
        }
        Err(error) if is_taken(&error) => Err(occupied(directory.to_owned()).into()),
        Err(error) => Err(failed(error)),
    }
}

/// Whether a rename failed because something other than an empty directory is at its destination.
fn is_taken(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::AlreadyExists | io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::NotADirectory
    )
}

/// The path from the directory `from` to `to`, both of which must exist. It is relative unless they share only the file
/// system's root, so that files can be moved or shared together with the paths that they refer to.
///
/// # Errors
/// Either path cannot be resolved.
fn path_from(from: &Path, to: &Path) -> io::Result<PathBuf> {
    Ok(between(&fs::canonicalize(from)?, &fs::canonicalize(to)?))
}

/// Like [`path_from`], for two canonical paths.
fn between(from: &Path, to: &Path) -> PathBuf {
    let common = from.components().zip(to.components()).take_while(|(one, other)| one == other).count();
    if common <= 1 {
        return to.to_owned();
    }
    let up = from.components().skip(common).map(|_| Component::ParentDir);
    let way: PathBuf = up.chain(to.components().skip(common)).collect();
    if way.as_os_str().is_empty() { PathBuf::from(".") } else { way }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_way_is_relative_where_there_is_something_in_common() {
        for (from, to, way) in [
            ("/home/me/site", "/home/me/.data/local/schema", "../.data/local/schema"),
            ("/home/me", "/home/me/data", "data"),
            ("/home/me/a/b", "/home/me", "../.."),
            ("/home/me", "/home/me", "."),
            ("/home/me", "/var/lib/formwork", "/var/lib/formwork"),
        ] {
            assert_eq!(between(Path::new(from), Path::new(to)), Path::new(way));
        }
    }
}
