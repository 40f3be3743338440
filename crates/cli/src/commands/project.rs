//! `project init`: a project of formae that compiles, beside whatever is there already.

use super::CommandError;
use super::nearby;
use super::pkl;
use super::plugin::PluginError;
use super::project_id;
use crate::args::{Project, ProjectInit};
use crate::exit::Exit;
use crate::session::plugins;
use crate::ui::{json, text};
use formwork_config::{DataDir, Environment};
use formwork_forma::extract::{ConfigDescriptor, ConfigField};
use formwork_forma::package;
use formwork_model::Suggest;
use formwork_plugin_host::Plugin;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// What is written, in this order: what would be in the way is seen before anything is.
const FILES: [&str; 4] = [PROJECT, project_id::FILE, MAIN, LOCK];
const PROJECT: &str = "PklProject";
const MAIN: &str = "main.pkl";
const LOCK: &str = "PklProject.deps.json";
/// Where a plugin's schema is, in its directory.
const SCHEMA: &str = "schema/pkl";

pub(crate) async fn run(command: Project) -> Result<Exit, CommandError> {
    let Project::Init(arguments) = command;
    let data_dir = DataDir::locate(&Environment::from_process())?;
    let plugins = plugins::load(&data_dir).await?;
    let included = included(plugins.all(), &arguments.include);
    plugins.stop().await;
    init(&arguments, &included?)
}

/// A plugin's schema, as a project depends on it.
struct Included {
    name: String,
    namespace: String,
    directory: PathBuf,
    /// The names of its modules, without `.pkl`.
    modules: Vec<String>,
    /// The configuration of its targets.
    config: Option<ConfigDescriptor>,
}

/// The plugins that were asked for, or all that come with a schema that a project can depend on.
fn included(installed: &[Plugin], names: &[String]) -> Result<Vec<Included>, CommandError> {
    if names.is_empty() {
        return Ok(installed.iter().filter_map(|plugin| schema_of(plugin).ok()).collect());
    }
    let mut included: Vec<Included> = Vec::new();
    for name in names {
        // formae names a plugin by its namespace here.
        let by_namespace = || installed.iter().find(|plugin| plugin.namespace.eq_ignore_ascii_case(name));
        let plugin = installed.iter().find(|plugin| plugin.name == *name).or_else(by_namespace);
        let plugin = plugin.ok_or_else(|| {
            let known = installed.iter().map(|plugin| plugin.name.as_str());
            let near = Suggest::default().nearest(name, known).map(str::to_owned);
            PluginError::Unknown { name: name.clone(), near }
        })?;
        if !included.iter().any(|known| known.name == plugin.name) {
            included.push(schema_of(plugin)?);
        }
    }
    Ok(included)
}

fn schema_of(plugin: &Plugin) -> Result<Included, CommandError> {
    let none = || PluginError::NoPackage { name: plugin.name.clone() };
    let directory = plugin.directory.as_ref().ok_or_else(none)?.join(SCHEMA);
    if !directory.join(PROJECT).is_file() {
        return Err(none().into());
    }
    let unread = |source| CommandError::Read { path: directory.clone(), source };
    let mut modules = Vec::new();
    for entry in fs::read_dir(&directory).map_err(unread)? {
        let name = entry.map_err(unread)?.file_name();
        let module = name.to_str().and_then(|name| name.strip_suffix(".pkl")).filter(|name| is_word(name));
        modules.extend(module.map(str::to_owned));
    }
    modules.sort();
    let (name, namespace) = (plugin.name.clone(), plugin.namespace.clone());
    let has_module = |config: &&ConfigDescriptor| {
        config.module.strip_suffix(".pkl").is_some_and(|module| modules.iter().any(|known| known == module))
    };
    let config = plugin.configs.iter().find(has_module).cloned();
    Ok(Included { name, namespace, directory, modules, config })
}

fn is_word(name: &str) -> bool {
    let mut letters = name.chars();
    letters.next().is_some_and(|first| first.is_ascii_alphabetic())
        && letters.all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

/// Makes the project of a directory that is none yet, with the schemas of plugins: what modules there import.
///
/// # Errors
/// A plugin comes without a schema that a project can depend on, or nothing can be written.
pub(super) fn make(directory: &Path, installed: &[Plugin], names: &[String]) -> Result<(), CommandError> {
    let included = if names.is_empty() { Vec::new() } else { included(installed, names)? };
    put(&directory.join(PROJECT), &project_text(directory, &included)?)?;
    Ok(pkl::lock(directory)?)
}

/// The same with published packages, by name. It is not resolved, since that takes the network.
///
/// # Errors
/// Nothing can be written.
pub(super) fn make_remote(directory: &Path, uris: &BTreeMap<String, String>) -> Result<(), CommandError> {
    let mut dependencies = String::new();
    for (name, uri) in uris {
        let _ = writeln!(dependencies, "  [{name:?}] {{ uri = {uri:?} }}");
    }
    put(&directory.join(PROJECT), &depending_on(&dependencies))
}

/// Whether a directory is a project's.
pub(super) fn is_project(directory: &Path) -> bool {
    directory.join(PROJECT).symlink_metadata().is_ok()
}

fn init(arguments: &ProjectInit, included: &[Included]) -> Result<Exit, CommandError> {
    let directory = &arguments.directory;
    let failed = |source| CommandError::Write { path: directory.clone(), source };
    fs::create_dir_all(directory).map_err(failed)?;
    // A link that leads nowhere is in the way, too.
    if let Some(taken) =
        FILES.iter().map(|name| directory.join(name)).find(|path| path.symlink_metadata().is_ok())
    {
        return Err(CommandError::Begun { path: taken });
    }
    let name = project_id::name_of(directory)?;
    put(&directory.join(PROJECT), &project_text(directory, included)?)?;
    put(&directory.join(project_id::FILE), &project_id::new_file(&name))?;
    put(&directory.join(MAIN), &main_text(&name, included))?;
    pkl::lock(directory)?;
    let shown = directory.display().to_string();
    let main = directory.join(MAIN).display().to_string();
    let quoted = shlex::try_quote(&main).map_or_else(|_| main.clone(), std::borrow::Cow::into_owned);
    let mut told = format!("made a project in {shown}");
    if !included.is_empty() {
        let names: Vec<&str> = included.iter().map(|plugin| plugin.name.as_str()).collect();
        let _ = write!(told, " with the types of {}", names.join(", "));
    }
    let _ =
        write!(told, "\n\n  formwork eval {quoted}\n  formwork apply {quoted} --mode reconcile --simulate\n");
    json::print_text(&text::lines(&told))?;
    Ok(Exit::Done)
}

/// Writes a file that is not there.
fn put(path: &Path, text: &str) -> Result<(), CommandError> {
    let written = fs::OpenOptions::new().write(true).create_new(true).open(path);
    written.and_then(|mut file| file.write_all(text.as_bytes())).map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => CommandError::Begun { path: path.to_owned() },
        _ => CommandError::Write { path: path.to_owned(), source },
    })
}

fn project_text(directory: &Path, included: &[Included]) -> Result<String, CommandError> {
    let mut dependencies = String::new();
    for plugin in included {
        let unread = |source| CommandError::Read { path: plugin.directory.clone(), source };
        let way = nearby::way(directory, &plugin.directory).map_err(unread)?;
        // Writing to a string cannot fail.
        let _ = writeln!(dependencies, "  [\"{}\"] = import(\"{}/{PROJECT}\")", plugin.name, address(&way));
    }
    Ok(depending_on(&dependencies))
}

/// A project with these lines among its dependencies.
fn depending_on(lines: &str) -> String {
    let formae =
        format!("[\"formae\"] {{ uri = \"package://formwork.dev/pkl/formae@{}\" }}", package::VERSION);
    format!("amends \"pkl:Project\"\n\ndependencies {{\n  {formae}\n{lines}}}\n")
}

/// A path as modules are imported by: what a URI can't hold, and what a string would read otherwise, encoded.
fn address(path: &Path) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');
    percent_encode(path.as_os_str().as_encoded_bytes(), ENCODED).to_string()
}

fn main_text(project: &str, included: &[Included]) -> String {
    let mut text =
        "/// What should exist.\nextends \"@formae/forma.pkl\"\n\nimport \"@formae/formae.pkl\"\n".to_owned();
    for plugin in included {
        for module in &plugin.modules {
            let _ = writeln!(text, "import \"@{}/{module}.pkl\" as {}", plugin.name, alias(plugin, module));
        }
    }
    let _ = write!(
        text,
        "\n/// What can be said on the command line: `--stack NAME`.\nclass Settings {{\n  /// The name of the stack.\n  \
         stack: String = \"{project}\"\n}}\n\nproperties: Settings\n\nforma {{\n  \
         new formae.Stack {{ label = properties.stack; description = \"Say what it is for.\" }}\n",
    );
    for plugin in included {
        text.push_str(&target_text(project, plugin));
    }
    text.push_str("\n  // Resources go here.\n}\n");
    text
}

/// A plugin's target: in comments where it must be told what only its user knows. All projects share their
/// targets by label, so this one has the project's name in it.
fn target_text(project: &str, plugin: &Included) -> String {
    let Included { name, namespace, config, .. } = plugin;
    let set = |(_, field): (&String, &ConfigField)| field.name.clone().filter(|_| field.required);
    let required: Vec<String> = config.iter().flat_map(|it| &it.fields).filter_map(set).collect();
    let config = match config {
        Some(ConfigDescriptor { module, class, .. }) => {
            let module = module.strip_suffix(".pkl").unwrap_or(module);
            format!("new {}.{class}", alias(plugin, module))
        }
        None => format!("new Dynamic {{ type = \"{name}\" }}"),
    };
    let mut lines = vec!["new formae.Target {".to_owned(), format!("  label = \"{project}-{name}\"")];
    lines.push(format!("  namespace = \"{namespace}\""));
    if required.is_empty() {
        let body = if config.ends_with('}') { "" } else { " {}" };
        lines.push(format!("  config = {config}{body}"));
    } else {
        lines.push(format!("  config = {config} {{"));
        lines.extend(required.iter().map(|property| format!("    {property} = …")));
        lines.push("  }".to_owned());
    }
    lines.push("}".to_owned());
    let (said, before) = if required.is_empty() {
        ("Where the resources of", "")
    } else {
        ("Say what stands for `…`, and take the slashes away. It is where the resources of", "// ")
    };
    let lines = lines.iter().map(|line| format!("  {before}{line}\n"));
    format!("\n  // {said} `{name}` are.\n{}", lines.collect::<String>())
}

/// What a forma calls a module of a plugin.
fn alias(plugin: &Included, module: &str) -> String {
    format!("{}_{module}", plugin.name.replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_a_uri_that_a_string_can_hold() {
        assert_eq!(address(Path::new("/a b/\"\\(c)\"/é")), "/a%20b/%22%5C%28c%29%22/%C3%A9");
    }
}
