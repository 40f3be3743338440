//! The plugins of this machine, as configured by the environment and `plugins.json`.

use super::sandbox::ServerSandbox;
use super::{locked_plugins, stores};
use crate::context::{BoxFuture, Context};
use crate::error::SessionError;
use crate::locked_providers::{self, Provenance};
use crate::packages;
use formwork_config::{
    AllowedOnHost, DataDir, Environment, PluginEntry, PluginSettings, Settings, is_private_variable,
};
use formwork_control::{
    HostAccess, HostPaths, HostVariables, InstalledPlugin, PluginTypes, Provider, ProviderVersion,
    VersionChoice,
};
use formwork_core_model::{PluginHints, TypeRules as _};
use formwork_forma::extract::PklWriter;
use formwork_plugin_host::{
    ChosenVersions, HostOptions, IndexedVersion, InstalledSchema, OutputObserver, Plugin, PluginOptions,
    PluginOrigin, Plugins, schema_digest,
};
use formwork_secret::Secret;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The module runner's variable with the directory of the command's project.
const CHECKOUT: &str = "FORMWORK_PLUGIN_CHECKOUT";
/// The start of the name under which it gets each of the caller's variables.
const CALLER_PREFIX: &str = "FORMWORK_PLUGIN_CALLER_";

/// The beginnings of the addresses of providers in the public registries.
const PUBLIC_REGISTRIES: [&str; 2] = ["registry.opentofu.org/", "registry.terraform.io/"];

/// The built-in plugin that runs Terraform modules.
pub(super) const MODULE_RUNNER: &str = "terraform-modules";

/// Loads the installed plugins, with the providers in the versions of the context's project. The results are cached in the data directory, if it exists.
///
/// # Errors
/// `plugins.json` cannot be used. A faulty plugin is not an error: it reports its own faults.
pub fn load<'a>(
    context: &'a Context,
    data_dir: &'a DataDir,
) -> BoxFuture<'a, Result<Arc<Plugins>, SessionError>> {
    load_on_host(context, data_dir, None, None, None)
}

/// The parts of this machine that a server's targets may reach.
pub(super) fn host_access(settings: &Settings) -> HostAccess {
    let AllowedOnHost { local_roots, kubeconfigs, postgres_sockets, providers } =
        settings.allowed_on_host.clone();
    let paths = HostPaths::new(settings.private_paths(&Environment::from_process()), local_roots);
    let variables = HostVariables {
        directories: formwork_config::name::ALLOWED_LOCAL_ROOTS,
        files: formwork_config::name::ALLOWED_KUBECONFIGS,
        sockets: formwork_config::name::ALLOWED_POSTGRES_SOCKETS,
    };
    HostAccess {
        paths,
        policy: None,
        files: kubeconfigs,
        sockets: postgres_sockets,
        providers,
        variables,
        modules: None,
        sent_code: None,
    }
}

/// Like [`load`], for a server: the plugins are told which paths they must refuse, and each request chooses its versions.
/// `command` has the settings of a server that answers only this process's command.
pub(super) fn load_on_host<'a>(
    context: &'a Context,
    data_dir: &'a DataDir,
    paths: Option<&'a HostPaths>,
    sandbox: Option<&'a ServerSandbox>,
    command: Option<&'a Settings>,
) -> BoxFuture<'a, Result<Arc<Plugins>, SessionError>> {
    Box::pin(async move {
        let mut settings = settings(data_dir)?;
        settings
            .environment
            .extend(paths.map(|paths| (HostPaths::VARIABLE.to_owned(), Secret::new(paths.to_variable()))));
        if let Some(sandbox) = sandbox {
            sandbox.apply_to(&mut settings)?;
        }
        if let Some(command) = command {
            describe_caller(context, command, sandbox.is_some(), &mut settings);
        }
        // Loading plugins does not create the data directory.
        let cache = data_dir.exists().then(|| settings.cache.clone());
        let mut options =
            HostOptions { built_in: (context.built_in)(data_dir), ..host_options(settings, cache) };
        options.versions = if paths.is_some() {
            ChosenVersions::new(VersionChoice::version_of)
        } else {
            fixed(context.provider_versions())
        };
        // A server for several projects follows the lock of none.
        if paths.is_none() || command.is_some() {
            options.locked =
                context.pkl_project().map_or_default(|root| locked_providers::archives_in(&root));
            options.locked_versions = locked_plugins::versions_of(context);
        }
        // A preview starts no plugin process and downloads nothing.
        if context.is_preview() {
            options.is_inert = true;
            options.packages = packages::cached_for_schemas();
        }
        Ok(Plugins::load(options).await)
    })
}

/// A choice of providers' versions, by plugin name, that is the same for every request.
pub(crate) fn fixed(versions: BTreeMap<String, String>) -> ChosenVersions {
    ChosenVersions::new(move |plugin| versions.get(plugin).cloned())
}

/// Loads one plugin from its own directory, without caching. It gets `variables` besides those in `plugins.json`, and
/// its output goes to `output_observer`.
///
/// # Errors
/// The same as [`load`].
pub fn load_from<'a>(
    data_dir: &'a DataDir,
    directory: &'a Path,
    name: &'a str,
    variables: BTreeMap<String, Secret<String>>,
    output_observer: OutputObserver,
) -> BoxFuture<'a, Result<Arc<Plugins>, SessionError>> {
    Box::pin(async move {
        let mut settings = settings(data_dir)?;
        settings.directories = vec![directory.to_owned()];
        let entry = settings.plugins.entry(name.to_owned()).or_default();
        entry.disabled = false;
        entry.environment.extend(variables);
        let options = HostOptions { output_observer: Some(output_observer), ..host_options(settings, None) };
        Ok(Plugins::load(options).await)
    })
}

/// The names of the plugins that `plugins.json` has entries for.
///
/// # Errors
/// The same as [`load`].
pub fn configured(data_dir: &DataDir) -> Result<Vec<String>, SessionError> {
    Ok(settings(data_dir)?.plugins.into_keys().collect())
}

/// The directories of installed plugins, the user's first.
///
/// # Errors
/// The same as [`load`].
pub fn directories(data_dir: &DataDir) -> Result<Vec<PathBuf>, SessionError> {
    Ok(settings(data_dir)?.directories)
}

/// Reads the plugins' settings from the environment and `plugins.json`.
pub(super) fn settings(data_dir: &DataDir) -> Result<PluginSettings, SessionError> {
    let executable = std::env::current_exe().ok();
    PluginSettings::read(&Environment::from_process(), data_dir, executable.as_deref())
        .map_err(SessionError::Config)
}

/// The variables with which kubectl finds a cluster. Without them, the K8S plugin would use another cluster than the
/// user's kubectl does. A plugin does not run in the current directory, so paths are made absolute.
fn kubectl_variables(environment: &Environment) -> BTreeMap<String, Secret<String>> {
    let files = environment.path("KUBECONFIG").and_then(|list| {
        let absolute = std::env::split_paths(&list).filter_map(|file| std::path::absolute(file).ok());
        Some(Secret::new(std::env::join_paths(absolute).ok()?.to_string_lossy().into_owned()))
    });
    let in_pod =
        ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"].map(|name| (name, environment.secret(name)));
    let all = in_pod.into_iter().chain([("KUBECONFIG", files)]);
    all.filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

/// Converts the settings to the options of the plugin host, and adds the variables that two built-in plugins need.
fn host_options(mut settings: PluginSettings, cache: Option<PathBuf>) -> HostOptions {
    let kubernetes = settings.plugins.entry("k8s".to_owned()).or_default();
    kubernetes.environment.extend(kubectl_variables(&Environment::from_process()));
    // The plugin that runs modules has another working directory.
    let program = Environment::from_process().path(formwork_config::name::TERRAFORM).map(|path| {
        let path =
            if path.components().count() > 1 { std::path::absolute(&path).unwrap_or(path) } else { path };
        (formwork_config::name::TERRAFORM.to_owned(), Secret::new(path.to_string_lossy().into_owned()))
    });
    settings.plugins.entry(MODULE_RUNNER.to_owned()).or_default().environment.extend(program);
    HostOptions {
        directories: settings.directories,
        cache,
        environment: settings.environment,
        offered: settings.offered,
        offered_by_name: settings.offered_by_name,
        working_directory: std::env::current_dir().ok(),
        plugins: settings
            .plugins
            .into_iter()
            .map(|(name, entry)| (name.clone(), options(&name, entry)))
            .collect(),
        packages: packages::for_schemas(),
        ..HostOptions::new(settings.sockets)
    }
}

/// Converts a plugin's entry in `plugins.json` to the options of the plugin host.
fn options(name: &str, entry: PluginEntry) -> PluginOptions {
    // As with kubectl, a credential program chooses its account by the user's variables.
    let runs_user_programs = name == "k8s";
    let PluginEntry {
        disabled,
        environment,
        rate_limit,
        discovery_filters,
        types_to_discover,
        label_config,
        settings,
        stop_timeout,
        call_timeout,
        poll_timeout,
        max_attempts,
        grants: _,
    } = entry;
    PluginOptions {
        disabled,
        environment,
        rate_limit,
        discovery_filters,
        types_to_discover,
        label_config,
        settings,
        stop_timeout,
        call_timeout,
        poll_timeout,
        max_attempts,
        runs_user_programs,
    }
}

/// The plugins' resource types, in the form that `Control` takes.
pub(super) fn types(plugins: &Arc<Plugins>) -> PluginTypes {
    let schemas = Arc::new(plugins.schemas());
    PluginTypes {
        installed: plugins.all().iter().map(installed).collect(),
        catalog: Some(plugins.clone()),
        hints: Arc::new(hints(plugins)),
        served: plugins.registrations(),
        namespaces: plugins.namespace_registrations(),
        providers: plugins.all().iter().filter_map(provider).collect(),
        schemas: Some(schemas.clone()),
        writer: Some(Arc::new(PklWriter::new(move |names| schemas.evaluator(names)))),
    }
}

/// The hints that plugins declare, and the bridge's facts about the installed providers.
fn hints(plugins: &Plugins) -> PluginHints {
    let mut hints = plugins.hints();
    for plugin in plugins.all() {
        if let Some(version) = plugin.indexed_versions().first()
            && let Some(provenance) = Provenance::from_index(version.index)
        {
            (version.add_hints)(&mut hints, &provenance.provider.source, &plugin.namespace);
        }
    }
    hints
}

/// The versions of a provider's plugin; `None` for any other plugin.
fn provider(plugin: &Plugin) -> Option<Provider> {
    let versions = plugin.indexed_versions();
    let first = versions.first()?;
    let source = Provenance::from_index(first.index)?.provider.source;
    // The two public registries publish the same providers, and need not be named.
    let address = PUBLIC_REGISTRIES.iter().find_map(|host| source.strip_prefix(host)).unwrap_or(&source);
    let version = |indexed: &IndexedVersion<'_>| ProviderVersion {
        version: indexed.index.manifest.version.clone(),
        plugin: Arc::clone(&indexed.plugin),
    };
    let is_from_earlier_release = |indexed: &&IndexedVersion<'_>| {
        Provenance::from_index(indexed.index).is_some_and(|provenance| !provenance.is_side_by_side)
    };
    Some(Provider {
        presumed_writer: versions
            .iter()
            .find(is_from_earlier_release)
            .map(|indexed| indexed.index.manifest.version.clone()),
        name: plugin.name.clone(),
        namespace: first.plugin.namespace().to_owned(),
        address: address.to_owned(),
        versions: versions.iter().map(version).collect(),
        written_by: first.written_by,
    })
}

/// Describes a plugin for `Control`, with the names of its usable types.
fn installed(plugin: &Plugin) -> InstalledPlugin {
    let usable = plugin.types.iter().filter(|rules| rules.unavailable().is_none());
    let directory = plugin.directory.as_deref().filter(|_| !plugin.built_in);
    InstalledPlugin {
        archive_checksum: directory
            .and_then(|directory| PluginOrigin::from_directory(directory, &plugin.name).into_checksum()),
        schema_digest: directory.and_then(schema_digest),
        name: plugin.name.clone(),
        version: plugin.version.clone(),
        namespace: plugin.namespace.clone(),
        types: usable.map(|rules| rules.schema().type_name.clone()).collect(),
    }
}

/// The options for reading the schemas of installed and built-in plugins without starting one. A schema is that of the
/// version in the lock of the context's project, if that is installed.
///
/// # Errors
/// The same as [`load`].
pub(crate) fn schema_options(context: &Context, data_dir: &DataDir) -> Result<HostOptions, SessionError> {
    let built_in = (context.built_in)(data_dir);
    let locked_versions = locked_plugins::versions_of(context);
    Ok(HostOptions { built_in, locked_versions, ..host_options(settings(data_dir)?, None) })
}

/// The schema of every plugin whose name is wanted, with the providers in the versions of the context's project.
///
/// # Errors
/// The data directory cannot be located, or its `plugins.json` cannot be used.
pub(crate) fn schemas_where(
    context: &Context,
    is_wanted: &dyn Fn(&str) -> bool,
) -> Result<Vec<InstalledSchema>, SessionError> {
    let data_dir = DataDir::locate(&Environment::from_process()).map_err(SessionError::Config)?;
    let options =
        HostOptions { versions: fixed(context.provider_versions()), ..schema_options(context, &data_dir)? };
    let names = InstalledSchema::plugin_names(&options);
    let names: Vec<&str> = names.iter().map(String::as_str).filter(|name| is_wanted(name)).collect();
    Ok(InstalledSchema::named(&options, &names))
}

/// Tells the plugin that runs Terraform modules about the command that it serves: its checkout, and its caller's variables.
/// A command that `is_confined`, an editor and an assistant pass no variables.
fn describe_caller(context: &Context, settings: &Settings, is_confined: bool, plugins: &mut PluginSettings) {
    let environment = &mut plugins.plugins.entry(MODULE_RUNNER.to_owned()).or_default().environment;
    if let Some(project) = context.pkl_project().and_then(|path| path.into_os_string().into_string().ok()) {
        environment.insert(CHECKOUT.to_owned(), Secret::new(project));
    }
    if is_confined || context.confinement.is_some() || !context.shares_variables {
        return;
    }
    let database = stores::postgres_settings(settings);
    for (name, value) in std::env::vars_os() {
        let (Ok(name), Ok(value)) = (name.into_string(), value.into_string()) else { continue };
        let value = Secret::new(value);
        if !is_own_variable(&name, &value, database.as_ref()) {
            environment.insert(format!("{CALLER_PREFIX}{name}"), value);
        }
    }
}

/// Whether a variable is one of Formwork's, or has its credential for the state's database or for its collector.
fn is_own_variable(name: &str, value: &Secret<String>, database: Option<&formwork_libpq::Settings>) -> bool {
    match name {
        "PGPASSWORD" => database.is_some_and(|database| database.has_password(value)),
        "PGSSLPASSWORD" => database.is_some(),
        _ => {
            is_private_variable(name) || name.starts_with("OTEL_EXPORTER_OTLP_") && name.ends_with("_HEADERS")
        }
    }
}
