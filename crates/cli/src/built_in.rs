//! The plugins that are compiled into this program, and the hidden subcommand that runs one as a child process.

use formwork_config::DataDir;
use formwork_plugin_host::{BuiltInPlugin, BuiltInPlugins, IndexedServer};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// `formwork __plugin NAME` is the process of a built-in plugin.
const SUBCOMMAND: &str = "__plugin";
/// The directory for their files, in the data directory or the user's cache.
const DIRECTORY: &str = "built-in-plugins";
/// On Linux, the running program, even after its file has been replaced or deleted.
const RUNNING_PROGRAM: &str = "/proc/self/exe";

/// A built-in plugin and its `main`.
type Entry = (BuiltInPlugin, fn() -> ExitCode);

const PLUGINS: &[Entry] = &[
    #[cfg(feature = "kubernetes")]
    (
        BuiltInPlugin {
            name: formwork_plugin_kubernetes::ABOUT.name,
            version: formwork_plugin_kubernetes::ABOUT.version,
            namespace: formwork_plugin_kubernetes::NAMESPACE,
            files: &[],
            generated: Some(formwork_plugin_host::GeneratedSchema {
                manifest: formwork_plugin_kubernetes::manifest,
                announcement: formwork_plugin_kubernetes::announcement,
                config: formwork_plugin_kubernetes::schema::config,
                outlines: formwork_plugin_kubernetes::schema::outlines,
                versions: formwork_plugin_kubernetes::schema::versions,
                describe: formwork_plugin_kubernetes::schema::describe,
                files: formwork_plugin_kubernetes::files,
                added_tree: Some(formwork_plugin_kubernetes::schema::added_tree),
                hooks: formwork_plugin_host::TypeHooks {
                    tier: formwork_plugin_kubernetes::rules::tier,
                    declares_id: formwork_plugin_kubernetes::rules::declares_id,
                    create_option: formwork_plugin_kubernetes::rules::create_option,
                    sensitive: formwork_plugin_kubernetes::rules::sensitive,
                    tries_create_only: true,
                    step_hooks: formwork_plugin_kubernetes::helm::step_hooks,
                    restore_group: formwork_plugin_kubernetes::helm::restore_group,
                    one_way_change: formwork_plugin_kubernetes::rules::one_way_change,
                },
            }),
        },
        formwork_plugin_kubernetes::serve,
    ),
    #[cfg(feature = "local")]
    (
        BuiltInPlugin {
            name: formwork_plugin_local::ABOUT.name,
            version: formwork_plugin_local::ABOUT.version,
            namespace: formwork_plugin_local::NAMESPACE,
            files: formwork_plugin_local::FILES,
            generated: None,
        },
        formwork_plugin_local::serve,
    ),
    #[cfg(feature = "postgres")]
    (
        BuiltInPlugin {
            name: formwork_plugin_postgres::ABOUT.name,
            version: formwork_plugin_postgres::ABOUT.version,
            namespace: formwork_plugin_postgres::NAMESPACE,
            files: formwork_plugin_postgres::FILES,
            generated: None,
        },
        formwork_plugin_postgres::serve,
    ),
    #[cfg(feature = "terraform")]
    (
        BuiltInPlugin {
            name: formwork_plugin_terraform::module::ABOUT.name,
            version: formwork_plugin_terraform::module::ABOUT.version,
            namespace: formwork_model::module_call::NAMESPACE,
            files: &[],
            generated: Some(formwork_plugin_host::GeneratedSchema {
                manifest: formwork_plugin_terraform::module::description::manifest,
                announcement: formwork_plugin_terraform::module::description::announcement,
                config: formwork_plugin_terraform::module::description::config,
                outlines: formwork_plugin_terraform::module::description::types,
                versions: Vec::new,
                describe: |_, _| None,
                files: formwork_plugin_terraform::module::description::files,
                added_tree: None,
                hooks: formwork_plugin_host::TypeHooks {
                    tier: |_, _| None,
                    declares_id: |_, _, _| false,
                    create_option: |_| None,
                    sensitive: |_, _| Vec::new(),
                    tries_create_only: false,
                    step_hooks: |_| None,
                    restore_group: |_, _| None,
                    one_way_change: |_, _, _| None,
                },
            }),
        },
        formwork_plugin_terraform::module::serve,
    ),
];

/// The name of the built-in server that runs Terraform providers as plugins.
#[cfg(feature = "terraform")]
pub(crate) const BRIDGE: &str = "terraform";

/// A built-in program that runs indexed plugins, which are generated from Terraform providers, and its `main`.
type Server = (IndexedServer, fn() -> ExitCode);

const SERVERS: &[Server] = &[
    #[cfg(feature = "terraform")]
    (
        IndexedServer {
            name: BRIDGE,
            inspect: inspect_provider,
            written_by: formwork_plugin_terraform::written_by,
            add_hints: formwork_plugin_terraform::add_hints,
        },
        formwork_plugin_terraform::serve,
    ),
];

/// Opens the installed Terraform provider in `directory` as a plugin in this process.
#[cfg(feature = "terraform")]
fn inspect_provider(
    directory: &Path,
    settings: Option<&str>,
) -> Result<Box<dyn formwork_plugin_host::ResourcePlugin>, String> {
    Ok(Box::new(formwork_plugin_terraform::open(directory, settings).map_err(|error| error.to_string())?))
}

/// The providers and modules of this machine, for an export.
#[cfg(feature = "terraform")]
pub(crate) fn installations() -> Result<formwork_plugin_terraform::export::Installations, String> {
    let data_dir = DataDir::locate(&formwork_config::Environment::from_process());
    let data_dir = data_dir.map_err(|error| error.to_string())?;
    let directories =
        formwork_client::session::plugins::directories(&data_dir).map_err(|error| error.to_string())?;
    let plugins = formwork_plugin_host::indexed_plugins(&directories);
    Ok(formwork_plugin_terraform::export::Installations {
        providers: plugins.into_iter().map(|(directory, _)| directory).collect(),
        modules: data_dir.root().join(formwork_plugin_terraform::module::manifest::DIRECTORY),
    })
}

/// Serves a plugin if the arguments ask for that, whatever name the program was called by.
pub(crate) fn serve_if_asked() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    let name = arguments.next().filter(|first| first == SUBCOMMAND).and_then(|_| arguments.next())?;
    let plugins = PLUGINS.iter().map(|(plugin, serve)| (plugin.name, serve));
    let mut all = plugins.chain(SERVERS.iter().map(|(server, serve)| (server.name, serve)));
    let (_, serve) = all.find(|(known, _)| name == *known)?;
    crate::log::install_in_plugin();
    Some(serve())
}

/// Whether a plugin of this name is built in.
pub(crate) fn contains(name: &str) -> bool {
    PLUGINS.iter().any(|(plugin, _)| plugin.name == name)
}

/// Whether a plugin of this name, whose namespace is the name in upper case, would hide a built-in one.
#[cfg(any(feature = "mcp", feature = "terraform"))]
pub(crate) fn has_name_or_namespace(name: &str) -> bool {
    PLUGINS.iter().any(|(plugin, _)| plugin.name == name || plugin.namespace.eq_ignore_ascii_case(name))
}

/// The built-in plugins, for the host. A command that only reads must not create the data directory, so until that
/// exists their files go into the user's cache.
pub(crate) fn plugins(data_dir: &DataDir) -> BuiltInPlugins {
    let data = data_dir.root().is_dir().then(|| data_dir.root().to_owned());
    let parents = data.into_iter().chain(formwork_client::settings::cache_directory());
    BuiltInPlugins {
        plugins: PLUGINS.iter().map(|(plugin, _)| *plugin).collect(),
        servers: SERVERS.iter().map(|(server, _)| *server).collect(),
        program: program(),
        subcommand: SUBCOMMAND,
        #[cfg(feature = "terraform")]
        modules: data_dir.root().join(formwork_plugin_terraform::module::manifest::DIRECTORY),
        #[cfg(not(feature = "terraform"))]
        modules: PathBuf::new(),
        directories: parents.map(|parent| parent.join(DIRECTORY)).collect(),
    }
}

/// The path by which this program starts itself.
pub(crate) fn program() -> PathBuf {
    if Path::new(RUNNING_PROGRAM).exists() {
        return RUNNING_PROGRAM.into();
    }
    // If the path is unknown, each plugin reports that its program is missing.
    std::env::current_exe().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(root: &Path, within: &Path) -> Vec<String> {
        let Ok(entries) = std::fs::read_dir(root.join(within)) else {
            return vec![within.display().to_string()];
        };
        entries.flat_map(|entry| files(root, &within.join(entry.expect("an entry").file_name()))).collect()
    }

    /// A build from before the hints must be protected as the built-in one is.
    #[cfg(all(feature = "local", feature = "postgres", feature = "kubernetes"))]
    #[tokio::test]
    async fn the_built_in_plugins_declare_the_hints_that_older_builds_get_by_default() {
        use formwork_plugin_host::{HostOptions, Plugins, Staged};
        let home = tempfile::tempdir().expect("a directory");
        let built_in = BuiltInPlugins {
            plugins: PLUGINS.iter().map(|(plugin, _)| *plugin).collect(),
            directories: vec![home.path().to_owned()],
            program: program(),
            ..BuiltInPlugins::default()
        };
        let options = HostOptions { built_in, is_inert: true, ..HostOptions::new(home.path().to_owned()) };
        let plugins = Plugins::load(options).await;
        for name in ["k8s", "local", "postgres"] {
            let plugin = plugins.all().iter().find(|plugin| plugin.name == name).expect("it is built in");
            assert!(plugin.manifest.is_some(), "{name}: {:?}", plugin.faults);
            // The manifest that is written for a generated plugin must be valid too.
            let written =
                Staged::from_path(&plugin.files().expect("written"), Some(&program())).expect("it is valid");
            assert_eq!(written.name, name);
        }
        let mut expected = Plugins::none().hints();
        // An older build cannot list the objects that it does not support.
        expected.discovery_mut().reports_unsupported.insert("POSTGRES::Database::Table".into());
        assert_eq!(plugins.hints(), expected);
    }

    #[test]
    fn the_manifest_and_every_file_of_the_schema_are_built_in() {
        for (plugin, _) in PLUGINS.iter().filter(|(plugin, _)| plugin.generated.is_none()) {
            let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../plugins").join(plugin.name);
            let mut on_disk =
                ["formae-plugin.pkl", "schema"].map(|entry| files(&root, Path::new(entry))).concat();
            on_disk.sort();
            assert_eq!(plugin.files.iter().map(|(path, _)| *path).collect::<Vec<_>>(), on_disk);
        }
    }
}
