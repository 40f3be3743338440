//! Checks a forma against the API versions of its project's own schema package.
//!
//! A project may depend on another package in place of a built-in plugin's, or add versions to that one. Only the client
//! has those modules, so it checks the forma's targets, and tells the server which versions the package has.

use crate::error::{LoadError, UsageError};
use crate::pkl::Host;
use crate::project::added_versions;
use crate::{addresses, context::Notice};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Path};
use formwork_forma::extract::write::PackageShapes;
use formwork_forma::extract::{self, ResourceDescriptor, SchemaPackage};
use formwork_forma::versions::{self, Narrowing, SchemaManifest};
use formwork_forma::{Forma, Invalid, Schemas};
use formwork_plugin_host::GeneratedSchema;
use pkl_core::{Evaluator, ModuleSource};
use std::collections::{BTreeMap, BTreeSet};

/// Records the versions of the project's own packages in a forma. With `imports`, which lists the URIs of the modules
/// that the forma imports, it also checks the targets that the forma declares.
///
/// # Errors
/// A target has a version that the package lacks, or a resource has a type or a field that its target's version lacks.
pub(super) fn record_and_check(
    host: &Host,
    forma: &mut Forma,
    imports: Option<impl Fn() -> Vec<String> + Copy>,
) -> Result<(), LoadError> {
    let Some(project) = &host.project else { return Ok(()) };
    for (plugin, schema) in added_versions::extensible(&host.context) {
        let Some(declared) = project.dependencies.get(plugin.name) else { continue };
        let is_ours = addresses::is_plugin_schema(declared);
        let root = if is_ours { project.directory() } else { None };
        let added =
            root.and_then(|root| added_versions::versions(&root, plugin.name).ok()).unwrap_or_default();
        // The plugin's own schema without added versions is one that the server knows.
        if is_ours && added.is_empty() {
            continue;
        }
        // A package that cannot be located is not used by this forma.
        let Ok(root) = host.dependency(plugin.name) else { continue };
        let manifest = manifest(&host.evaluator, plugin.name).map_err(UsageError::Versions)?;
        let known = manifest.as_ref().map_or_default(|manifest| manifest.versions.clone());
        if let Some((manifest, imports)) = manifest.zip(imports) {
            let package = OwnPackage {
                evaluator: &host.evaluator,
                namespace: plugin.namespace,
                manifest,
                used: forma.resources.iter().map(|resource| resource.type_name.as_str()).collect(),
                built_in: is_ours.then_some((schema, added)),
                imported: imports().iter().filter_map(|uri| in_tree(uri.strip_prefix(&root)?)).collect(),
                location: SchemaPackage { directory: root, formae: "@formae/".to_owned() },
            };
            check(host, forma, &package)?;
        }
        forma.package_versions.insert(plugin.namespace.to_owned(), known);
    }
    Ok(())
}

/// Checks the forma against the versions of one package. If the check itself cannot run, that is only a warning.
fn check(host: &Host, forma: &Forma, package: &OwnPackage<'_>) -> Result<(), LoadError> {
    match versions::check(forma, versions::Configs::new(), package) {
        Ok(found) if found.has_errors() => Err(Invalid { found, source_map: forma.redacted_source() }.into()),
        Ok(_) => Ok(()),
        // The forma itself evaluates, and the plan's dry runs still find what the provider rejects.
        Err(reason) => {
            let mut found = Diagnostics::default();
            let message = format!("Cannot check the resources against their targets' versions: {reason}");
            found.push(Diagnostic::warning(ErrorCode::InvalidValue, Path::root(), message));
            host.context.notify(Notice::Warnings { diagnostics: &found, map: &forma.redacted_source() });
            Ok(())
        }
    }
}

/// The versions of the dependency with this name. No module is read.
fn manifest(evaluator: &Evaluator, name: &str) -> Result<Option<SchemaManifest>, String> {
    let failed = |reason: String| format!("cannot list the versions of the package `{name}`: {reason}");
    let module = ModuleSource::Text { uri: "repl:text".to_owned(), text: String::new() };
    let listed =
        evaluator.evaluate_expression(&module, &format!(r#"import*("@{name}/v*/**.pkl").keys.toList()"#));
    let listed = listed.map_err(|error| failed(error.to_string()))?;
    let modules: Vec<String> = pkl_core::from_tree(&listed).map_err(|error| failed(error.to_string()))?;
    Ok(SchemaManifest::from_directories(modules.iter().filter_map(|module| module.split('/').nth(1))))
}

/// Splits a module's path into its version and its path within that version's tree. `None` if it is in no tree, or has
/// a character that may be special in a glob pattern.
fn in_tree(module: &str) -> Option<(String, String)> {
    let (version, path) = module.split_once('/').filter(|(version, _)| versions::is_version(version))?;
    let is_plain = path.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter));
    is_plain.then(|| (version.to_owned(), path.to_owned()))
}

/// A package of the project, as far as the forma imports it.
struct OwnPackage<'a> {
    evaluator: &'a Evaluator,
    namespace: &'static str,
    manifest: SchemaManifest,
    /// If it is the plugin's own schema: that schema, and the versions that the project adds.
    built_in: Option<(GeneratedSchema, Vec<String>)>,
    /// The modules that the forma imports, each as its version and its path in that version's tree.
    imported: BTreeSet<(String, String)>,
    /// The types of the forma's resources. It does not import the modules of those that come from sources.
    used: BTreeSet<&'a str>,
    location: SchemaPackage,
}

impl OwnPackage<'_> {
    /// The plugin's schema, if a version's tree comes from there. It describes types without evaluating them.
    fn built_in_schema(&self, version: &str) -> Option<&GeneratedSchema> {
        let (schema, added) = self.built_in.as_ref()?;
        added.iter().all(|added_version| added_version != version).then_some(schema)
    }
}

impl Schemas for OwnPackage<'_> {
    /// The versions of the package, under the namespace of its plugin.
    fn versions(&self) -> BTreeMap<String, SchemaManifest> {
        [(self.namespace.to_owned(), self.manifest.clone())].into()
    }

    /// Always fails: only `extract` needs the shapes of classes, and it does not use a project's own package.
    fn shapes(&self, _: &str, _: &Narrowing) -> Result<Vec<PackageShapes>, String> {
        Err("a project's own package is not used for extracts".to_owned())
    }

    /// Describes the resource types of one version. Evaluating a whole tree takes seconds, so only that version's
    /// counterparts of the imported modules are read.
    fn types(&self, _: &str, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String> {
        let version = narrowing.version().unwrap_or(&self.manifest.default);
        if let Some(schema) = self.built_in_schema(version) {
            let outlines = (schema.outlines)();
            return Ok(outlines
                .iter()
                .filter_map(|outline| (schema.describe)(&outline.type_name, version))
                .collect());
        }
        let outlines = self.built_in.as_ref().map_or_default(|(schema, _)| (schema.outlines)());
        let of_types = outlines
            .iter()
            .filter(|outline| self.used.contains(outline.type_name.as_str()))
            .map(|outline| &outline.module);
        let paths: BTreeSet<&String> = self.imported.iter().map(|(_, path)| path).chain(of_types).collect();
        let modules = Narrowing::to_modules(paths.into_iter().map(|path| format!("{version}/{path}")));
        let described = extract::describe_within(self.evaluator, &self.location, &modules);
        described.map(|package| package.resources).map_err(|error| format!("{version}: {error}"))
    }

    /// Always fails: a project's own package is not published by a plugin.
    fn published(&self, name: &str) -> Result<String, String> {
        Err(format!("the package `{name}` is the project's own"))
    }

    /// Whether the forma imports only this version's modules, and those do not come from the plugin's built-in schema.
    fn has_all_classes(&self, version: &str) -> bool {
        self.built_in_schema(version).is_none() && self.imported.iter().all(|(own, _)| own == version)
    }

    /// The command that adds an API version to the package, if it is the plugin's own schema.
    fn adding_command(&self, _: &str) -> Option<String> {
        self.built_in.as_ref().map(|_| format!("formwork schema add {}", self.namespace.to_lowercase()))
    }
}
