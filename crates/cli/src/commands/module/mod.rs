//! `module`: installs Terraform modules, generates their Pkl classes, and pins them in `formwork.lock`.

mod install;
mod report;

pub(crate) use install::{AddedModule, ModuleRequest, ensure};

use super::project;
use super::provider::{self, CurrentProject};
use crate::args::{Module as Command, ModuleAdd, ModuleInstall, ModuleOptions, ModuleUpgrade};
use crate::error::{CommandError, ModuleError};
use crate::exit::Exit;
use crate::interrupt::until_stopped;
use crate::ui::{json, text};
use formwork_client::error::SchemaError;
use formwork_client::project::definition;
use formwork_client::project::lock::Lock;
use formwork_client::project::modules::{LockedModule, PACKAGE, is_name};
use formwork_module_install::split_version;
use install::without_query;
use pkl_project::PROJECT_FILE;
use std::path::Path;

/// The minimum number of digits of a checksum that name an installed module.
const SHORT_CHECKSUM: usize = 12;

pub(crate) async fn run(command: Command) -> Result<Exit, CommandError> {
    let project = CurrentProject::find()?;
    let work = async {
        match &command {
            Command::Add(arguments) => add(&project, arguments).await,
            Command::Install(arguments) => restore(&project, arguments).await,
            Command::Update(options) => update(&project, options).await,
            Command::Upgrade(arguments) => upgrade(&project, arguments).await,
            Command::List(arguments) => report::list(&project, arguments.json),
            Command::Remove(arguments) => remove(&project, &arguments.module),
        }
    };
    // An interruption must not leave a checkout or a half-installed provider behind.
    until_stopped(work).await
}

fn root_of(project: &CurrentProject) -> Result<&Path, ModuleError> {
    project.root.as_deref().ok_or(ModuleError::NoProject)
}

/// `module add`: installs a module, and locks it under the given name, its existing name or a default one.
async fn add(project: &CurrentProject, arguments: &ModuleAdd) -> Result<(), CommandError> {
    let (source, version) = split_version(&arguments.source);
    let mut request = ModuleRequest {
        source: source.to_owned(),
        version: version.map(str::to_owned),
        base: ".".into(),
        project: project.directory().to_owned(),
        registry: arguments.options.registry.clone(),
        locked: None,
    };
    let (address, source) = request.address()?;
    let modules = project.lock.modules();
    // Another `ref=` of a repository is another version of the same module.
    let is_same = |entry: &LockedModule| without_query(&entry.source) == without_query(&address);
    let known = || modules.iter().find(|(_, entry)| is_same(entry)).map(|(name, _)| name.clone());
    let name = arguments.name.clone().or_else(known).unwrap_or_else(|| source.default_name());
    if !is_name(&name) {
        return Err(ModuleError::Name(name).into());
    }
    if let Some(entry) = modules.get(&name) {
        if !is_same(entry) {
            return Err(ModuleError::Taken { name, by: entry.source.clone() }.into());
        } else if request.version.is_none() && entry.source == address {
            request.version.clone_from(&entry.constraint);
        }
        request.locked = Some(entry.clone());
    }
    install_and_lock(project, vec![(name, request)], &arguments.options, false).await
}

/// `module update`: installs and locks again the local modules whose files were edited.
async fn update(project: &CurrentProject, options: &ModuleOptions) -> Result<(), CommandError> {
    let root = root_of(project)?;
    let edited = project.lock.modules().iter().filter(|(_, entry)| entry.is_edited(root));
    let requests = edited
        .map(|(name, entry)| (name.clone(), ModuleRequest::new(root, entry, options.registry.as_ref())));
    install_and_lock(project, requests.collect(), options, false).await
}

/// `module upgrade`: resolves one module (`NAME` or `NAME@VERSION`), or all, ignoring the locked versions.
async fn upgrade(project: &CurrentProject, arguments: &ModuleUpgrade) -> Result<(), CommandError> {
    let root = root_of(project)?;
    let word = arguments.module.as_deref();
    let (named, version) = word
        .and_then(|word| word.split_once('@'))
        .map_or((word, None), |(name, version)| (Some(name), Some(version)));
    let modules = project.lock.modules();
    if let Some(name) = named.filter(|name| !modules.contains_key(*name)) {
        return Err(
            ModuleError::Unknown { name: name.to_owned(), known: modules.keys().cloned().collect() }.into()
        );
    }
    let chosen = modules.iter().filter(|(name, _)| named.is_none_or(|named| named == name.as_str()));
    let requests = chosen.map(|(name, entry)| {
        let version = version.map(str::to_owned).or_else(|| entry.constraint.clone());
        let request = ModuleRequest::new(root, entry, arguments.options.registry.as_ref());
        (name.clone(), ModuleRequest { version, locked: None, ..request })
    });
    install_and_lock(project, requests.collect(), &arguments.options, true).await
}

/// Installs modules and their providers, and locks each under its name.
async fn install_and_lock(
    project: &CurrentProject,
    requests: Vec<(String, ModuleRequest)>,
    options: &ModuleOptions,
    upgrades_providers: bool,
) -> Result<(), CommandError> {
    let sources = install::provider_sources(options.registry.as_ref(), &options.mirror);
    let mut all = Vec::new();
    let mut advice = String::new();
    for (name, request) in requests {
        all.push(AddedModule { name, ..ensure(request).await? });
    }
    let entries: Vec<_> = all.iter().map(|added| (added.name.clone(), added.entry.clone())).collect();
    if !entries.is_empty() {
        advice = provider::require(&entries, &sources, upgrades_providers).await?;
        if let Some(root) = &project.root {
            record(root, &entries)?;
        }
    }
    report::changed(project, &all, &advice, options.json)
}

/// `module install`: installs exactly the modules in the lock file.
async fn restore(project: &CurrentProject, arguments: &ModuleInstall) -> Result<(), CommandError> {
    let root = root_of(project)?;
    let mut all = Vec::new();
    for (name, entry) in project.lock.modules() {
        all.push(install::restore(root, name, entry, arguments.registry.as_ref()).await?);
    }
    report::restored(&all, arguments.json)?;
    // Refresh the copies of schemas that editors use. This fails if a provider is missing too, whose own install will
    // then copy them.
    let _ = formwork_client::project::schemas::restore(&crate::context::context(), root);
    Ok(())
}

/// Adds installed modules to the project in `root`: to its lock file, and their package to its `PklProject`.
///
/// # Errors
/// A plugin of the project is not installed, or a file cannot be written.
pub(crate) fn record(root: &Path, entries: &[(String, LockedModule)]) -> Result<(), CommandError> {
    let path = root.join(PROJECT_FILE);
    let before = formwork_diagnostics::text::read(&path).map_err(SchemaError::reading(&path))?;
    let mut lock = Lock::read(root)?.unwrap_or_default();
    let is_imported = definition::imported_copies(&before).contains(PACKAGE);
    // The package name for modules must not belong to a plugin or another dependency.
    if lock.entry(PACKAGE).is_some() || !is_imported && definition::declares(&before, PACKAGE) {
        return Err(ModuleError::PackageTaken.into());
    }
    let text = if is_imported { None } else { Some(project::with_dependency(&before, PACKAGE)?) };
    lock.modules_mut().extend(entries.iter().cloned());
    lock.write(root)?;
    if let Some(text) = text {
        formwork_files::rewrite(&path, text.as_bytes()).map_err(SchemaError::writing(&path))?;
    }
    project::refresh(root)
}

/// Removes a module from the project, or outside a project uninstalls it.
///
/// In a project the installed files stay, since other projects may use them, and deleting a call's resources prefers
/// them.
fn remove(project: &CurrentProject, word: &str) -> Result<(), CommandError> {
    let Some(root) = &project.root else { return uninstall(word) };
    let mut lock = project.lock.clone();
    if lock.modules_mut().remove(word).is_none() {
        let known = lock.modules().keys().cloned().collect();
        return Err(ModuleError::Unknown { name: word.to_owned(), known }.into());
    }
    let mut message = format!(
        "Removed the module `{word}`. Remove its import and its calls from your formae; the next apply deletes their \
         resources.\n"
    );
    // The last module takes the `modules` dependency with it. If that edit is not possible, the user must make it.
    if lock.modules().is_empty() && !project::remove_dependency(root, PACKAGE)? {
        message += "Remove `modules` from the dependencies in PklProject, and run `formwork init`.\n";
        lock.write(root)?;
    } else {
        lock.write(root)?;
        project::refresh(root)?;
    }
    Ok(json::print_text(&message)?)
}

/// Uninstalls from this machine the modules whose source is `word`, or whose checksum begins with it.
fn uninstall(word: &str) -> Result<(), CommandError> {
    let store = install::store()?;
    let all = store.list();
    let is_named = |checksum: &str, source: &str| {
        source == word || word.len() >= SHORT_CHECKSUM && checksum.starts_with(word)
    };
    let named: Vec<_> =
        all.iter().filter(|(checksum, manifest)| is_named(checksum, &manifest.source)).collect();
    if named.is_empty() {
        let known = all.iter().map(|(_, manifest)| manifest.source.clone()).collect();
        return Err(ModuleError::Unknown { name: word.to_owned(), known }.into());
    }
    for (checksum, manifest) in named {
        store.uninstall(checksum).map_err(ModuleError::from)?;
        let line = format!("Uninstalled {} ({}).\n", manifest.source, &checksum[..SHORT_CHECKSUM]);
        json::print_text(&text::lines(&line))?;
    }
    Ok(())
}
