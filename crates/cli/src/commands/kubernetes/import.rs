//! `import manifests`: generates a forma from Kubernetes manifests, with the same writer as `extract`. No cluster is
//! contacted.

use super::{files, kept};
use crate::args::ImportManifests;
use crate::commands::forma::Destination;
use crate::commands::local_plugins::with_plugins;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::text::{self, counted, shell_word};
use crate::ui::{json, say};
use formwork_api::{ExtractedFile, ExtractedForma};
use formwork_client::project::id as project_id;
use formwork_core_model::{Catalog as _, Json, PluginHints, ProjectId};
use formwork_files::{Flush, Mode};
use formwork_forma::Schemas as _;
use formwork_forma::extract::write::{
    ExtractRequest, Extracted, FoundResource, FoundStack, FoundTarget, ImportIds, Imports, LinkContext, Loss,
    Observed, PackageShapes, Parents, Report, SecretsAs, Split,
};
use formwork_forma::extract::{ExtractWriter as _, PklWriter};
use formwork_forma::versions::Narrowing;
use formwork_plugin_host::Plugins;
use formwork_plugin_kubernetes::manifests::{self, Converted, Options};
use formwork_plugin_kubernetes::{NAMESPACE, schema};
use serde_json::json;
use std::fmt::Write as _;
use std::path::Path;

/// Converts the manifests to resources, generates and writes the Pkl code, and prints the next steps. The values of
/// Secrets become variables, and stay out of the code.
pub(crate) async fn import_manifests(arguments: &ImportManifests) -> Result<Exit, CommandError> {
    let minor = files::minor(&arguments.input)?;
    let destination = Destination::of_pkl(&arguments.output)?;
    check_secrets_file(arguments)?;
    let stack = match &arguments.stack {
        Some(stack) => stack.clone(),
        None => project_id::name_of_new(destination.directory())?,
    };
    let target = target(&stack, minor, arguments.context.as_deref());
    let options = Options { minor, namespace: arguments.namespace.clone(), target: target.label.clone() };
    let converted = manifests::convert(files::read(&arguments.input)?, &options);
    let Converted { mut resources, secrets: values, warnings } =
        converted.map_err(|mistakes| files::rejected(&mistakes))?;
    for warning in &warnings {
        say(format_args!("warning: {}", formwork_diagnostics::clean(&warning.to_string())));
    }
    let count = resources.len();
    let mut declared = FoundStack { label: stack.as_str().into(), ..FoundStack::default() };
    // `--yes` overwrites an existing forma, whose `protect`, `retain` and `ignoreChanges` must survive.
    let earlier = if arguments.yes { kept::earlier(&destination.main_file())? } else { None };
    if let Some(earlier) = &earlier {
        declared.safeguards = kept::carry_over(earlier, &stack, &mut resources);
        for label in kept::dropped(earlier, &resources) {
            let label = formwork_diagnostics::clean(label);
            say(format_args!(
                "warning: `{label}` was protected or retained, and is not among these manifests"
            ));
        }
    }
    // The writer gives `protect` and `retain` only to a resource that names its stack.
    for resource in
        resources.iter_mut().filter(|resource| resource.deletion_policy != declared.safeguards.policy())
    {
        resource.stack = Some(declared.label.clone());
    }
    let (Extracted { files, reports }, packages) =
        with_plugins(|plugins| write(plugins, resources, target, &declared, minor, arguments.adopt)).await?;
    // The writer reports each value that it left out of the code. Only secrets may be left out.
    let (secrets, losses): (Vec<Report>, Vec<Report>) =
        reports.into_iter().partition(|report| matches!(report.loss, Loss::Secret { .. }));
    if !losses.is_empty() {
        return Err(CommandError::Manifests(losses.iter().map(format_report).collect()));
    }
    let files = files.into_iter().map(|file| ExtractedFile { path: file.path, text: file.text }).collect();
    let forma = ExtractedForma { files, reports: Vec::new(), packages, published: [].into() };
    let flags: Vec<(&String, &Report)> = (secrets.iter())
        .filter_map(|report| match &report.loss {
            Loss::Secret { flag } => Some((flag.as_ref()?, report)),
            _ => None,
        })
        .collect();
    let mut summary = destination.write(&forma, arguments.yes).await?;
    _ = writeln!(summary, "\nThe stack `{stack}` declares {}.", counted(count, "resource"));
    if earlier.is_some() {
        summary.push_str("Its `protect`, `retain` and `ignoreChanges` were kept, and other edits overwritten. To keep all\n");
        summary.push_str("of your changes, include the manifests with `@k8s/sources.pkl` instead.\n");
    }
    if let Some(path) = &arguments.secrets_file {
        let value = |report: &Report| values.get(&(report.label.clone(), report.path.clone()));
        let values = flags.iter().filter_map(|(flag, report)| Some((*flag, value(report)?.expose().clone())));
        write_private(path, &values.collect())?;
        let path = shell_word(&path.display().to_string());
        _ = writeln!(
            summary,
            "The values of Secrets are in {path}: pass `--var-file {path}`, and do not commit it."
        );
    } else if !flags.is_empty() {
        summary.push_str(
            "The values of Secrets are not in the source. Pass each as its manifest has it, or run this\n",
        );
        summary.push_str("command again with `--yes --secrets-file secrets.json`.\n\n");
        for (flag, Report { label, path, .. }) in flags {
            _ = writeln!(summary, "  -p {flag}=…   `{path}` of `{label}`");
        }
    }
    json::print_text(&text::lines(&summary))?;
    Ok(Exit::Done)
}

/// Rejects a secrets file that `--var-file` would not read as JSON, or that exists and may not be overwritten.
fn check_secrets_file(arguments: &ImportManifests) -> Result<(), CommandError> {
    let Some(path) = &arguments.secrets_file else { return Ok(()) };
    if path.extension().is_none_or(|ending| ending != "json") {
        return Err(CommandError::Argument("the file of `--secrets-file` must end in `.json`".to_owned()));
    }
    let is_taken = !arguments.yes && path.symlink_metadata().is_ok();
    if is_taken { Err(CommandError::Exists { path: path.clone(), flag: "--yes" }) } else { Ok(()) }
}

/// Writes a file that only its owner can read, regardless of the permissions of the file that it replaces.
fn write_private(path: &Path, values: &Json) -> Result<(), CommandError> {
    formwork_files::write(path, format!("{values:#}\n").as_bytes(), Mode::Private, Flush::Contents)
        .and_then(|()| formwork_files::flush_name_if_possible(path))
        .map_err(CommandError::writing(path))
}

/// Builds the forma's target. Projects share targets by label, so the label includes the stack's name.
fn target(stack: &str, minor: u32, context: Option<&str>) -> FoundTarget {
    let mut auth = json!({ "Type": "Kubeconfig" });
    if let Some(context) = context {
        auth["Context"] = context.into();
    }
    FoundTarget {
        label: format!("{stack}-k8s").as_str().into(),
        namespace: NAMESPACE.into(),
        config: Observed::Plain(
            json!({ "Type": NAMESPACE, "ApiVersion": schema::version(minor), "Auth": auth }),
        ),
        discoverable: true,
        reaping: None,
        place: None,
    }
}

/// Generates the forma, and returns it with the names of the packages that it imports.
fn write(
    plugins: &Plugins,
    mut resources: Vec<FoundResource>,
    target: FoundTarget,
    stack: &FoundStack,
    minor: u32,
    import_ids: bool,
) -> Result<(Extracted, Vec<String>), CommandError> {
    let schemas = plugins.schemas();
    let packages = schemas
        .shapes(NAMESPACE, &Narrowing::to(schema::version(minor)))
        .map_err(CommandError::Unavailable)?;
    if packages.is_empty() {
        return Err(CommandError::Unavailable(
            "the plugin `k8s` is turned off: enable it in `plugins.json`".to_owned(),
        ));
    }
    let parent = |resource: &FoundResource| {
        Some((resource.type_name.clone(), plugins.get(&resource.type_name)?.parent()?.clone()))
    };
    let parents: Parents = resources.iter().filter_map(parent).collect();
    let writer = PklWriter::new(move |names| schemas.evaluator(names));
    // The references stay within the forma, so their project is never written.
    let context = LinkContext {
        project: &ProjectId::from("import"),
        parents: &parents,
        hints: &PluginHints::default(),
        imports: &Imports::default(),
        matches_ids: false,
        writes_documents: false,
    };
    writer.link(&mut resources, &packages, &context);
    let extracted = writer.pkl(&ExtractRequest {
        packages: &packages,
        formae: "@formae/",
        stacks: std::slice::from_ref(stack),
        targets: &[target],
        policies: &[],
        resources: &resources,
        new_stack: &stack.label,
        secrets: SecretsAs::Asked,
        split: Split::None,
        import_ids: if import_ids { ImportIds::All } else { ImportIds::Never },
    });
    Ok((extracted, PackageShapes::plugin_names(&packages)))
}

fn format_report(report: &Report) -> String {
    let Report { label, type_name, path, message, .. } = report;
    let at = if path.is_empty() { String::new() } else { format!(", `{path}`") };
    format!("{} `{label}`{at}: {message}", type_name.as_deref().unwrap_or("target"))
}
