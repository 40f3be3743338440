//! `schema add k8s`: a cluster's version and typed classes for its custom resources, from its OpenAPI documents.

use super::generated::{FileStatus, GeneratedFile};
use crate::args::SchemaAdd;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, say, text};
use formwork_client::project::{added_versions, definition, schemas};
use formwork_diagnostics::clean;
use formwork_plugin_kubernetes::openapi::{self, OpenApi};
use formwork_plugin_kubernetes::{ABOUT, crd, schema};
use formwork_rules::Wildcards;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// The directory for the classes of custom resources, in the project.
const CLASSES: &str = "crds";

/// Writes the table of the cluster's Kubernetes version, unless that is built in, and a Pkl class for each custom
/// resource in the selected API groups. Then prints a summary.
pub(crate) async fn add(arguments: &SchemaAdd) -> Result<Exit, CommandError> {
    let root = project()?;
    let is_wanted = |group: &str| {
        let groups = &arguments.groups;
        !arguments.no_crds
            && (groups.is_empty() || groups.iter().any(|pattern| Wildcards::Star.matches(pattern, group)))
    };
    let (source, minor, api) = read(arguments, &is_wanted).await?;
    let version = schema::version(minor);
    let table = added_versions::file(&root, &arguments.plugin, &version);
    // A version that the project added before it was built in stays the project's own.
    let is_built_in = schema::minor(&version).is_some() && !table.exists();
    let unusable =
        |reason: String| CommandError::Unavailable(format!("cannot use the OpenAPI of {source}: {reason}"));
    let body = schema::added_table(minor, &api).map_err(unusable)?;
    let mut files = Vec::new();
    if !is_built_in {
        files.push(GeneratedFile { path: table.clone(), comment: "#", body });
    }
    let output = arguments.output.clone().unwrap_or_else(|| root.join(CLASSES));
    let mut groups = BTreeMap::<String, usize>::new();
    for crd::Module { path, text } in crd::served(&api, minor, &is_wanted) {
        *groups.entry(path.split('/').next().unwrap_or_default().to_owned()).or_default() += 1;
        files.push(GeneratedFile { path: output.join(path), comment: "//", body: text });
    }
    let is_unmatched =
        |pattern: &&String| !groups.keys().any(|group| Wildcards::Star.matches(pattern, group));
    if let Some(pattern) = arguments.groups.iter().find(is_unmatched) {
        let pattern = clean(pattern);
        return Err(CommandError::Unavailable(format!(
            "{source} has no custom resources in the group `{pattern}`"
        )));
    }
    let written = write(&files, arguments.yes)?;
    // Refresh the project's copies of the schemas, which are generated from the table.
    schemas::restore(&context(), &Path::new(".").join(&root))?;

    if let Some(warning) = schema::untested(minor) {
        say(format_args!("warning: {warning}"));
    }
    let mut message = format!("Read Kubernetes 1.{minor} from {source}.\n");
    if is_built_in {
        _ = writeln!(message, "`@k8s/{version}/` is built in.");
    } else {
        _ = writeln!(message, "`@k8s/{version}/` is generated from {}.", table.display());
    }
    if !groups.is_empty() {
        _ = writeln!(message, "\nTyped classes, as GROUP/VERSION/KIND.pkl in {}:", output.display());
    } else if !arguments.no_crds {
        message.push_str("There are no custom resources to write classes for.\n");
    }
    for (group, count) in &groups {
        _ = writeln!(message, "  {count:>3}  {group}");
    }
    _ = match written {
        0 => writeln!(message, "\nNo file changed."),
        1 => writeln!(message, "\nWrote 1 file. Commit it."),
        _ => writeln!(message, "\nWrote {written} files. Commit them."),
    };
    json::print_text(&text::lines(&message))?;
    Ok(Exit::Done)
}

/// The directory of the nearest project, relative to the working directory. It must import the plugin's schema.
pub(super) fn project() -> Result<PathBuf, CommandError> {
    let here = std::env::current_dir().map_err(CommandError::reading("."))?;
    let root = definition::nearest_project(&here);
    let text = root.as_ref().and_then(|root| formwork_diagnostics::text::read(root.join("PklProject")).ok());
    let imports_schema = text.is_some_and(|text| definition::imported_copies(&text).contains(ABOUT.name));
    match root {
        Some(root) if imports_schema => {
            Ok(here.ancestors().take_while(|directory| *directory != root).map(|_| "..").collect())
        }
        _ => Err(CommandError::Unavailable(
            "this directory is not in a project that imports the plugin's schema: run `formwork init --include k8s`"
                .to_owned(),
        )),
    }
}

/// Reads the OpenAPI documents from a file or from the cluster. Returns the source's name for messages, the minor
/// version of Kubernetes, and the documents.
async fn read(
    arguments: &SchemaAdd,
    is_wanted: &(dyn Fn(&str) -> bool + Sync),
) -> Result<(String, u32, OpenApi), CommandError> {
    if let Some((path, version)) = arguments.openapi.as_deref().zip(arguments.kubernetes_version.as_deref()) {
        let minor = schema::any_minor(version).ok_or_else(|| {
            CommandError::Argument(format!(
                "`{}` is not a minor version of Kubernetes, such as 1.37",
                clean(version)
            ))
        })?;
        return Ok((format!("`{}`", path.display()), minor, read_file(path)?));
    }
    let fetched =
        openapi::fetch(arguments.kubeconfig.as_deref(), arguments.context.as_deref(), is_wanted).await;
    let fetched = fetched.map_err(|reason| {
        CommandError::Unavailable(format!("cannot read the cluster's OpenAPI: {}", clean(&reason)))
    })?;
    for (name, reason) in &fetched.unread {
        say(format_args!("warning: no class for `{}`: {}", clean(name), clean(reason)));
    }
    Ok((format!("the cluster at {}", fetched.host), fetched.minor, fetched.api))
}

fn read_file(path: &Path) -> Result<OpenApi, CommandError> {
    let failed = |source: std::io::Error| CommandError::Read { path: path.to_owned(), source };
    let text = formwork_diagnostics::text::read(path).map_err(failed)?;
    let mut api = OpenApi::default();
    api.add(serde_json::from_str(&text).map_err(|error| failed(error.into()))?);
    Ok(api)
}

/// Writes the files that differ, and returns their number. If one may not be overwritten, none is written.
fn write(files: &[GeneratedFile], overwrites: bool) -> Result<usize, CommandError> {
    let found = files.iter().map(GeneratedFile::compare).collect::<Result<Vec<_>, _>>()?;
    let compared = || files.iter().zip(found.iter().copied());
    let foreign = compared().filter(|(_, found)| *found == FileStatus::Foreign);
    let foreign: Vec<String> = foreign.map(|(file, _)| file.path.display().to_string()).collect();
    if !foreign.is_empty() && !overwrites {
        return Err(CommandError::Edited(foreign));
    }
    let changed = || compared().filter(|(_, found)| *found != FileStatus::Same);
    changed().try_for_each(|(file, _)| file.write())?;
    Ok(changed().count())
}
