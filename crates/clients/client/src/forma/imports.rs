//! Suggests the module that a wrong Pkl import was meant to name. Pkl's evaluator cannot, because it knows neither the
//! packages' types nor the installed plugins.

use crate::addresses::FORMAE;
use crate::files::normal;
use crate::pkl::Host;
use crate::project::modules;
use crate::session::plugins;
use crate::types::{ProjectPackages, packages_of};
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, SourceMap, SourceRange, Suggest};
use formwork_type_catalog::{Catalog, PackageFiles, key, module_addresses, nearest_module};
use pkl_parser::import_name;
use std::path::{Path, PathBuf};

/// The most imports that get a suggestion. Each lists the files of a package.
const MAX_SUGGESTED: usize = 10;
/// The common providers in the namespace `hashicorp`.
const HASHICORP_PROVIDERS: [&str; 12] = [
    "archive", "aws", "azuread", "azurerm", "external", "google", "helm", "http", "null", "random", "time",
    "tls",
];

/// The suggested fix for a wrong import.
#[derive(Default)]
struct ImportAdvice {
    /// The address that is meant.
    meant: Option<String>,
    /// A command to run, which is needed besides any change of the address.
    step: Option<String>,
}

/// Returns the diagnostics, with a suggestion for each import that leads to no module.
pub(super) fn with_suggestions(host: &Host, found: Diagnostics, map: &SourceMap) -> Diagnostics {
    let is_import =
        |diagnostic: &Diagnostic| matches!(diagnostic.detail, Some(DiagnosticDetail::UnknownModule { .. }));
    if !found.iter().any(is_import) {
        return found;
    }
    let mut explained = Diagnostics::default();
    let mut places = Vec::new();
    for diagnostic in &found {
        let mut diagnostic = diagnostic.clone();
        if is_import(&diagnostic) {
            if let Some((place, detail)) = import_of_package(&diagnostic, map) {
                diagnostic.place = Some(place);
                diagnostic.detail = Some(detail);
            }
            // Each use of an import fails, so only the first error for each import is kept.
            if places.contains(&diagnostic.place) {
                continue;
            }
            places.push(diagnostic.place.clone());
            if places.len() <= MAX_SUGGESTED {
                explain(host, &mut diagnostic);
            }
        }
        explained.push(diagnostic);
    }
    explained
}

/// Finds the import statement behind an error that names only a package, such as `@random/`, and is located where the
/// import is used. Returns the statement's position, and a detail with its whole address.
fn import_of_package(diagnostic: &Diagnostic, map: &SourceMap) -> Option<(SourceRange, DiagnosticDetail)> {
    let Some(DiagnosticDetail::UnknownModule { address: package, .. }) = &diagnostic.detail else {
        return None;
    };
    if !package.ends_with('/') {
        return None;
    }
    let used = diagnostic.place.as_ref()?;
    let text = &map.files.iter().find(|file| file.name == used.file)?.text;
    let used_line = text.lines().nth((used.line as usize).checked_sub(1)?)?;
    let used_code: String = used_line.chars().skip((used.column as usize).saturating_sub(1)).collect();
    // Collect every string in the file that begins with the package's name.
    let mut imports = Vec::new();
    for (line, number) in text.lines().zip(1_u32..) {
        let Some(start) = line.find(&format!("\"{package}")) else { continue };
        let Some((address, rest)) = line[start + 1..].split_once('"') else { continue };
        if line.trim_start().starts_with("//") {
            continue;
        }
        let alias = rest.trim_start().strip_prefix("as ").and_then(|after| after.split_whitespace().next());
        let is_used_here = number == used.line
            || used_code.starts_with(&format!("{}.", alias.unwrap_or(import_name(address))));
        let column = u32::try_from(line[..start].chars().count() + 1).ok()?;
        let end_column = column + u32::try_from(address.chars().count() + 2).ok()?;
        let place =
            SourceRange { file: used.file.clone(), line: number, column, end_line: number, end_column };
        let is_named_by_address = alias.is_none() && line.trim_start().starts_with("import ");
        imports.push((
            is_used_here,
            place,
            DiagnosticDetail::UnknownModule { address: address.into(), is_named_by_address },
        ));
    }
    // Prefer the import that the failing code uses, and else the first one.
    let (_, place, detail) = imports.into_iter().min_by_key(|(is_used_here, ..)| !*is_used_here)?;
    Some((place, detail))
}

/// Rewrites the error for an unknown module, with the address that is probably meant and any command to run.
fn explain(host: &Host, diagnostic: &mut Diagnostic) {
    let Some(DiagnosticDetail::UnknownModule { address, is_named_by_address }) = diagnostic.detail.clone()
    else {
        return;
    };
    // An absolute URI gets no suggestion.
    if address.contains(':') {
        return;
    }
    // Pkl's message has the resolved URI, which the author has never seen.
    diagnostic.message = format!("Cannot find module `{address}`.");
    let advice = if let Some(rest) = address.strip_prefix('@') {
        let (package, path) = rest.split_once('/').unwrap_or((rest, ""));
        let packages = packages_of(host);
        if packages.contains_key(package) || package == FORMAE {
            in_declared_package(&packages, package, path)
        } else {
            diagnostic.message =
                format!("Cannot find module `{address}`: the project has no package `{package}`.");
            in_unknown_package(host, &packages, package, path)
        }
    } else {
        let importer = diagnostic.place.as_ref().and_then(|place| std::path::absolute(&*place.file).ok());
        let own = importer.and_then(|importer| own_module(host, &normal(&importer), &address));
        ImportAdvice { meant: own.or_else(|| in_formae(&address)), step: None }
    };
    let Some(meant) = advice.meant.filter(|meant| meant.as_str() != &*address) else {
        diagnostic.hint = advice.step.or(diagnostic.hint.take());
        return;
    };
    // The file uses the module under the name that the wrong address gives it.
    let name = import_name(&address);
    let needs_alias = is_named_by_address && import_name(&meant) != name && is_identifier(name);
    let correction = if needs_alias { format!("\"{meant}\" as {name}") } else { format!("\"{meant}\"") };
    diagnostic.hint = Some(format!("did you mean `{correction}`?"));
    diagnostic.notes.extend(advice.step);
    diagnostic.detail = Some(DiagnosticDetail::MisspeltName {
        name: format!("\"{address}\"").into(),
        meant: vec![correction.into()],
    });
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(char::is_alphabetic)
        && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
}

/// The advice for a wrong path in a package that the project depends on.
fn in_declared_package(packages: &ProjectPackages, package: &str, path: &str) -> ImportAdvice {
    let directory = packages.get(package).and_then(Option::as_deref);
    let meant = module_in(package, directory, path);
    let step = if meant.is_some() || directory.is_none() {
        None
    } else if package == modules::PACKAGE {
        Some("add the Terraform module with `formwork module add SOURCE`".to_owned())
    } else {
        Some(format!("to see the types and their imports, run `formwork types {package}`"))
    };
    ImportAdvice { meant, step }
}

/// The advice for a package that the project lacks: a similar dependency, an installed plugin, or a provider to add.
fn in_unknown_package(host: &Host, packages: &ProjectPackages, package: &str, path: &str) -> ImportAdvice {
    if package == modules::PACKAGE {
        return ImportAdvice::default();
    }
    let is_candidate = |name: &str| similar_package(package, [name]).is_some();
    let installed = plugins::schemas_where(&host.context, &is_candidate).unwrap_or_default();
    let declared = similar_package(package, packages.keys().map(String::as_str));
    let is_installed = installed.iter().any(|schema| schema.name == package);
    if !is_installed && let Some(name) = declared {
        let ImportAdvice { meant, step } = in_declared_package(packages, name, path);
        let step = if meant.is_some() { step } else { Some(format!("did you mean the package `{name}`?")) };
        return ImportAdvice { meant, step };
    }
    let name = similar_package(package, installed.iter().map(|schema| schema.name.as_str()));
    if let Some(schema) = installed.iter().find(|schema| Some(schema.name.as_str()) == name) {
        let name = &schema.name;
        let step = format!("add the plugin `{name}` to the project with `formwork init --include {name}`");
        let meant = if schema.directory.join(path).is_file() {
            Some(format!("@{name}/{path}"))
        } else {
            module_in(name, Some(&schema.directory), path)
        };
        return ImportAdvice { meant, step: Some(step) };
    }
    // Neither a dependency nor an installed plugin is similar, so the name may be that of a Terraform provider.
    let provider = package.strip_prefix("tf").unwrap_or(package);
    let step = if HASHICORP_PROVIDERS.contains(&provider) {
        format!(
            "add the provider with `formwork provider add hashicorp/{provider}`, and import from `@tf{provider}`"
        )
    } else {
        "no plugin of that name is installed: see `formwork plugin list`, or run `formwork provider add NAMESPACE/NAME`"
            .to_owned()
    };
    ImportAdvice { meant: None, step: Some(step) }
}

/// The package that a name stands for: itself, the provider of that name, or a similar one.
fn similar_package<'n>(package: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let names: Vec<&str> = names.into_iter().collect();
    let spellings = [key(package), format!("tf{}", key(package)), package.replace("kubernetes", "k8s")];
    let exact =
        spellings.iter().find_map(|spelling| names.iter().copied().find(|name| key(name) == *spelling));
    // All providers begin with `tf`, which would make short names look alike.
    let near = |name: &&str| {
        let bare = name.strip_prefix("tf").unwrap_or(name);
        Suggest::default().nearest(package.strip_prefix("tf").unwrap_or(package), [bare]).is_some()
    };
    exact.or_else(|| names.iter().copied().find(near))
}

/// The module of a package that a wrong path means: by its own name, or else by that of one of its types.
fn module_in(package: &str, directory: Option<&Path>, path: &str) -> Option<String> {
    let addresses: Vec<String> = if package == FORMAE {
        formwork_forma::package::files().map(|(path, _)| format!("@{FORMAE}/{path}")).collect()
    } else {
        module_addresses(package, directory?)
    };
    let exact = format!("@{package}/{path}");
    if addresses.contains(&exact) {
        return Some(exact);
    }
    let is_public = |address: &&str| address.contains('.') && !address.contains("internal/");
    let addresses: Vec<&str> = addresses.iter().map(String::as_str).filter(is_public).collect();
    if let Some(nearest) = nearest_module(&addresses, if path.is_empty() { package } else { path }) {
        return Some(nearest.to_owned());
    }
    // No module has a similar path, so search the package's types for the words of the name.
    let mut catalog = Catalog::default();
    catalog.add_package(package, PackageFiles::Directory(directory?.to_owned()), false);
    let matches = catalog.search(import_name(path));
    let best = matches.entries.first().map(|entry| entry.module.clone());
    if matches.has_all_words { best } else { None }
}

/// The module of the project that a wrong relative address means, as `importer` must write it.
fn own_module(host: &Host, importer: &Path, address: &str) -> Option<String> {
    let root = host.project.as_ref()?.directory()?;
    let from = importer.parent()?;
    let wanted = normal(&from.join(address));
    let listed = module_addresses("", &root);
    let files = listed
        .iter()
        .map(|module| root.join(module.trim_start_matches("@/")))
        .filter(|file| file != importer);
    let (beside, elsewhere): (Vec<PathBuf>, Vec<PathBuf>) =
        files.partition(|file| file.parent() == wanted.parent());
    let name = stem(&wanted)?;
    let near = Suggest::default().nearest(name, beside.iter().filter_map(|file| stem(file)));
    let with_stem =
        |wanted: &str| beside.iter().chain(&elsewhere).find(|file| stem(file) == Some(wanted)).cloned();
    // Prefer a file of the same name in another directory to a similar name in the same directory.
    let meant = with_stem(name).or_else(|| with_stem(near?))?;
    let (steps, shared) = from.ancestors().enumerate().find(|(_, ancestor)| meant.starts_with(ancestor))?;
    Some(format!("{}{}", "../".repeat(steps), meant.strip_prefix(shared).ok()?.to_str()?))
}

/// The module of `@formae` whose path is written without the package.
fn in_formae(address: &str) -> Option<String> {
    let path = address.strip_prefix("formae/").unwrap_or(address);
    formwork_forma::package::file(path).map(|_| format!("@{FORMAE}/{path}"))
}

fn stem(file: &Path) -> Option<&str> {
    file.file_stem()?.to_str()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_of_formae_is_found_without_its_package() {
        assert_eq!(in_formae("formae.pkl").as_deref(), Some("@formae/formae.pkl"));
        assert_eq!(in_formae("formae/ext/paths.pkl").as_deref(), Some("@formae/ext/paths.pkl"));
        assert_eq!(in_formae("queue.pkl"), None);
    }

    #[test]
    fn a_providers_name_stands_for_its_package() {
        let packages = ["formae", "k8s", "local", "postgres", "tfaws", "tflocal", "tfrandom"];
        for (written, expected) in [
            ("random", Some("tfrandom")),
            ("AWS", Some("tfaws")),
            ("local", Some("local")),
            ("kubernetes", Some("k8s")),
            ("postgresql", Some("postgres")),
            ("tfrandon", Some("tfrandom")),
            ("tftls", None),
        ] {
            assert_eq!(similar_package(written, packages), expected, "{written}");
        }
    }
}
