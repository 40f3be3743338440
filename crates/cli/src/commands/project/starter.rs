//! Generates the text of a new project's `main.pkl`.

use super::included::IncludedPlugin;
use formwork_forma::extract::{ConfigDescriptor, ConfigField};
use std::fmt::Write as _;

/// The plugin that creates the example file.
pub(super) const LOCAL: &str = "local";
/// The plugin that creates the example bucket.
pub(super) const AWS: &str = "tfaws";
/// The root of the example's target, in the project. It is not the project itself, so that discovery lists no
/// schemas and no repository.
pub(super) const FILES: &str = "files";
/// The `.gitignore` of that directory.
pub(super) const FILES_GITIGNORE: &str = "\
# This file keeps the directory in every clone, since a target's root must exist.
# Formwork creates the files below, and never overwrites one that a clone brought along.
/hello.txt
# Generated passwords and keys, unencrypted. Back them up: they cannot be restored.
/.formwork/
";

/// The parts of a forma that differ between the starters.
#[derive(Default)]
struct Parts {
    imports: String,
    settings: &'static str,
    locals: &'static str,
    target: String,
    resources: &'static str,
}

/// A forma with a stack and these plugins' targets, but no resources.
pub(super) fn empty(project: &str, included: &[&IncludedPlugin]) -> String {
    let parts = Parts {
        imports: "import \"@formae/formae.pkl\"\n".to_owned(),
        resources: "  // Resources go here.\n",
        ..Parts::default()
    };
    forma(project, included, &parts)
}

/// A forma that creates a file with LOCAL, and has the targets of these other plugins.
pub(super) fn with_file(project: &str, others: &[&IncludedPlugin]) -> String {
    let parts = Parts {
        imports: "import \"@formae/ext/paths.pkl\"\nimport \"@formae/formae.pkl\"\n\
                  import \"@local/fs.pkl\"\nimport \"@local/target.pkl\"\n"
            .to_owned(),
        settings: "\n  /// The text of the example file.\n  greeting: String = \"Hello from Formwork\"\n",
        locals: "local projectDirectory = paths.directoryOf(read(\"PklProject\"))\n\n",
        target: format!(
            "\n  // A target says where resources are created. The first one is the default.\n  \
             new formae.Target {{\n    label = \"{project}-{LOCAL}\"\n    \
             config = new target.Config {{ root = \"\\(projectDirectory)/{FILES}\" }}\n  }}\n"
        ),
        resources: "  new fs.File {\n    label = \"hello\"\n    path = \"hello.txt\"\n    \
                    content = \"\\(properties.greeting)\\n\"\n  }\n",
    };
    forma(project, others, &parts)
}

/// A forma that creates an S3 bucket, and has the targets of these plugins. [`AWS`] must be among them.
pub(super) fn with_bucket(project: &str, included: &[&IncludedPlugin]) -> String {
    let parts = Parts {
        imports: format!("import \"@formae/formae.pkl\"\nimport \"@{AWS}/s3/bucket.pkl\" as s3_bucket\n"),
        resources: "  // A bucket's name must be unique in all of AWS, so the provider completes this prefix.\n  \
                    new s3_bucket.Bucket {\n    label = \"hello\"\n    bucketPrefix = \"hello-\"\n  }\n",
        ..Parts::default()
    };
    forma(project, included, &parts)
}

/// Assembles the text of a forma (the project's Pkl file) from `parts` and each plugin's imports and target.
fn forma(project: &str, included: &[&IncludedPlugin], parts: &Parts) -> String {
    let Parts { imports: own_imports, settings, locals, target: own_target, resources } = parts;
    let plugin_imports: String = included.iter().copied().map(imports).collect();
    let targets: String = included.iter().map(|plugin| target(project, plugin)).collect();
    format!(
        "/// The resources of this project. `formwork plan` shows the changes, and `formwork apply` makes them.\n\
         extends \"@formae/forma.pkl\"\n\n{own_imports}{plugin_imports}\n\
         /// Input variables. Each is also a flag, such as `--stack NAME`.\n\
         class Settings {{\n  /// The name of the stack.\n  stack: String = \"{project}\"\n{settings}}}\n\n\
         properties: Settings\n\n{locals}\
         forma {{\n  new formae.Stack {{ label = properties.stack }}\n{own_target}{targets}\n{resources}}}\n"
    )
}

/// The imports of a plugin's modules.
pub(super) fn imports(plugin: &IncludedPlugin) -> String {
    let mut text = String::new();
    for module in &plugin.modules {
        let alias = if plugin.is_provider { String::new() } else { format!(" as {}", alias(plugin, module)) };
        let _ = writeln!(text, "import \"@{}/{module}.pkl\"{alias}", plugin.name);
    }
    if plugin.is_provider {
        let _ =
            writeln!(text, "// Each type has its own module, which `formwork types {}` lists.", plugin.name);
    }
    text
}

/// A plugin's target, commented out if it has required settings. Projects share targets by label, so the label has
/// the project's name in it.
pub(super) fn target(project: &str, plugin: &IncludedPlugin) -> String {
    let IncludedPlugin { name, namespace, config, .. } = plugin;
    let required_name =
        |(_, field): (&String, &ConfigField)| if field.required { field.name.clone() } else { None };
    let required: Vec<String> =
        config.iter().flat_map(|descriptor| &descriptor.fields).filter_map(required_name).collect();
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
    let (advice, prefix) =
        if required.is_empty() { ("", "") } else { (" Fill in each `…` and uncomment it.", "// ") };
    let mut text = format!("\n  // The target of `{name}` resources.{advice}\n");
    for line in lines {
        let _ = writeln!(text, "  {prefix}{line}");
    }
    text
}

/// The name under which a forma imports a plugin's module.
fn alias(plugin: &IncludedPlugin, module: &str) -> String {
    if plugin.is_provider || module.ends_with(&format!("/{}", plugin.name)) {
        return plugin.name.clone();
    }
    format!("{}_{module}", plugin.name.replace('-', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_starter_for_aws_declares_a_bucket() {
        let aws = IncludedPlugin {
            name: AWS.to_owned(),
            namespace: AWS.to_uppercase(),
            modules: vec![AWS.to_owned()],
            is_provider: true,
            config: None,
        };
        insta::assert_snapshot!("with_bucket", with_bucket("shop", &[&aws]));
    }
}
