//! Gathers a module and every module that it calls.

use crate::fetch::Fetched;
use crate::source::{is_relative, join};
use crate::{Fetcher, LocalFiles, ModuleError, Origin, Pins, Source, local};
use formwork_hcl::{Call, Configuration, Declared, Output, Package, Requirement, Variable, literal};
use formwork_plugin_terraform::module::manifest::{self, Manifest};
use formwork_provider_install::{Address, Constraint, InstallError};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

/// The directory of the module's own package. Those of the modules that it calls are numbered.
const MAIN: &str = "main";
const PREVENT: &str = "prevent_destroy";
/// The most calls at any depth, the most levels of them, and the most packages.
const MOST: (usize, usize, usize) = (5_000, 32, 100);

/// A module with all that is needed to run it.
#[derive(Clone, Debug, Default)]
pub struct Bundle {
    /// Its manifest.
    pub manifest: Manifest,
    /// The files of all its packages.
    pub files: Package,
    /// Its variables.
    pub variables: Vec<Variable>,
    /// Its outputs.
    pub outputs: Vec<Output>,
    /// The version constraints of its providers, by their addresses.
    pub constraints: BTreeMap<String, BTreeSet<String>>,
    /// The versions and commits of its packages.
    pub pins: Pins,
    /// The checksums of those packages, and of archives.
    pub checksums: Pins,
    /// The directories of a local module.
    pub local: Option<LocalFiles>,
}

/// The providers, the calls and the protected resources of one directory.
type Contents = (Vec<Requirement>, Vec<Call>, Vec<String>);

/// A module whose calls are still to be followed.
struct Visit {
    /// The names of the calls that lead to it.
    key: Vec<String>,
    /// Its source, for messages.
    shown: String,
    directory: String,
    is_on_this_machine: bool,
    /// The provider configurations that its call passes.
    passed: Vec<String>,
}

/// Parses a version constraint of a configuration, in which a version without an operator is exact.
///
/// # Errors
/// It is malformed.
pub fn terraform_constraint(text: &str) -> Result<Constraint, InstallError> {
    let exact = |part: &str| {
        let is_partial =
            part.starts_with(|first: char| first.is_ascii_digit()) && part.split('.').count() < 3;
        if is_partial { format!("= {part}") } else { part.to_owned() }
    };
    let parts: Vec<String> = text.split(',').map(str::trim).filter(|it| !it.is_empty()).map(exact).collect();
    if parts.is_empty() { Ok(Constraint::default()) } else { parts.join(", ").parse() }
}

fn pin_key(source: &str, version: Option<&str>) -> String {
    version.map_or_else(|| source.to_owned(), |version| format!("{source}@{version}"))
}

impl Bundle {
    /// The name of the installed module. It covers the source and the version, since the generated class has them.
    pub fn checksum(&self) -> String {
        let Manifest { source, version, directory, .. } = &self.manifest;
        let identity = serde_json::json!([source, version, directory, self.files.checksum()]);
        formwork_model::sha256_hex(identity.to_string().as_bytes())
    }

    /// Reads the variables and outputs from the files.
    pub(crate) fn read_interface(&mut self) -> Result<(), ModuleError> {
        let source = self.manifest.source.clone();
        let configuration = self.configuration(&self.manifest.directory, &source)?;
        self.variables = configuration.variables().map_err(ModuleError::invalid(&source))?;
        self.outputs = configuration.outputs().map_err(ModuleError::invalid(&source))?;
        // An ephemeral value cannot be stored, so nothing could refer to it.
        self.outputs.retain(|output| !output.ephemeral);
        let output = |it: &Output| manifest::Output { name: it.name.clone(), sensitive: it.sensitive };
        self.manifest.outputs = self.outputs.iter().map(output).collect();
        Ok(())
    }

    fn configuration(&self, directory: &str, shown: &str) -> Result<Configuration, ModuleError> {
        self.files.configuration(directory).map_err(ModuleError::invalid(shown))?.ok_or_else(|| {
            let prefix = format!("{directory}/");
            let below =
                self.files.files.keys().filter_map(|path| path.strip_prefix(&prefix)?.rsplit_once('/'));
            let nested: BTreeSet<&str> = below
                .filter(|(inner, name)| Configuration::is_file(name) && !inner.starts_with("examples"))
                .map(|(inner, _)| inner)
                .collect();
            ModuleError::Empty {
                module: shown.to_owned(),
                nested: nested.into_iter().map(str::to_owned).collect(),
            }
        })
    }

    fn require(&mut self, required: &Requirement, visit: &Visit) -> Result<(), ModuleError> {
        let is_root = visit.key.is_empty();
        let is_passed = |alias: &Option<String>| {
            let name = &required.name;
            visit.passed.contains(&alias.as_ref().map_or_else(|| name.clone(), |it| format!("{name}.{it}")))
        };
        // Formwork passes the root's. Any other would use the machine's credentials instead of the target's.
        if required.is_configured || !is_root && !required.placeholders.iter().all(is_passed) {
            return Err(ModuleError::OwnProvider {
                module: visit.shown.clone(),
                provider: required.name.clone(),
            });
        }
        let unusable = |error: InstallError| ModuleError::unusable(&visit.shown, error.to_string());
        let address = required.source.parse::<Address>().map_err(unusable)?;
        let constraint =
            terraform_constraint(required.version.as_deref().unwrap_or_default()).map_err(unusable)?;
        let constraints = self.constraints.entry(address.short().to_string()).or_default();
        constraints.extend((!constraint.is_any()).then(|| constraint.to_string()));
        let providers = &mut self.manifest.providers;
        if !is_root
            && providers
                .iter()
                .any(|it| it.source.parse::<Address>().is_ok_and(|it| it.is_same_provider(&address)))
        {
            return Ok(());
        }
        let mut name = required.name.clone();
        while providers.iter().any(|it| it.name == name) {
            name.push('2');
        }
        let aliases = required.aliases.iter().chain(required.placeholders.iter().flatten());
        let aliases: BTreeSet<&String> = aliases.filter(|_| is_root).collect();
        providers.push(manifest::RequiredProvider {
            name,
            source: address.to_string(),
            aliases: aliases.into_iter().cloned().collect(),
            has_placeholder: is_root && required.placeholders.contains(&None),
        });
        Ok(())
    }

    /// Adds a package below a directory, and returns the module's directory.
    fn add(&mut self, top: &str, key: String, fetched: Fetched) -> String {
        let directory = fetched.directory_below(top);
        self.checksums.extend(fetched.checksum.map(|checksum| (key.clone(), checksum)));
        self.pins.extend(fetched.pin.map(|pin| (key, pin)));
        self.files.add(top, fetched.package);
        directory
    }
}

impl Fetcher {
    /// Fetches a module and those that it calls. A local source is relative to `project`. `version` is a constraint for a
    /// registry, and a reference for git.
    ///
    /// # Errors
    /// A module cannot be fetched or read, or cannot be run by Formwork.
    pub fn bundle<'a>(
        &'a self,
        project: &'a Path,
        source: &'a str,
        version: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Bundle, ModuleError>> {
        Box::pin(async move {
            let mut bundle = Bundle::default();
            let (fetched, local) = self.main(project, source, version).await?;
            let is_on_this_machine = fetched.is_on_this_machine;
            bundle.local = local;
            bundle.manifest.format = manifest::FORMAT;
            source.clone_into(&mut bundle.manifest.source);
            bundle.manifest.version = fetched.version.clone().or_else(|| version.map(str::to_owned));
            let directory = bundle.add(MAIN, pin_key(source, version), fetched);
            bundle.manifest.directory.clone_from(&directory);
            bundle.read_interface()?;
            let (key, passed) = (Vec::new(), Vec::new());
            let root = Visit { key, shown: source.to_owned(), directory, is_on_this_machine, passed };
            self.follow(&mut bundle, root).await?;
            Ok(bundle)
        })
    }

    async fn main(
        &self,
        project: &Path,
        text: &str,
        version: Option<&str>,
    ) -> Result<(Fetched, Option<LocalFiles>), ModuleError> {
        let mut source: Source = text.parse()?;
        let mut constraint = Constraint::default();
        match (&mut source.origin, version) {
            (Origin::Local(path), None) => {
                let (package, directory, files) = local::read(project, path, &source.subdirectory)?;
                let fetched = Fetched {
                    package,
                    directory,
                    version: None,
                    pin: None,
                    checksum: None,
                    is_on_this_machine: true,
                };
                return Ok((fetched, Some(files)));
            }
            (_, None) => {}
            (Origin::Registry { .. }, Some(version)) => constraint = version.parse()?,
            (Origin::Git { reference: reference @ None, .. }, Some(version)) => {
                *reference = Some(version.to_owned());
            }
            (_, Some(version)) => {
                let reason = "only a registry's module, or a git source without `ref=`, takes a version";
                return Err(ModuleError::Version {
                    module: text.to_owned(),
                    version: version.to_owned(),
                    reason,
                });
            }
        }
        Ok((self.fetch(text, &source, &constraint, &pin_key(text, version)).await?, None))
    }

    /// Adds the modules that `root` calls at any depth, and the providers of all.
    async fn follow(&self, bundle: &mut Bundle, root: Visit) -> Result<(), ModuleError> {
        let mut open = VecDeque::from([root]);
        let mut known: BTreeMap<String, Contents> = BTreeMap::new();
        // The directory and version of each remote module, and whether it is on this machine.
        let mut remote: BTreeMap<String, (String, Option<String>, bool)> = BTreeMap::new();
        while let Some(visit) = open.pop_front() {
            if visit.key.len() > MOST.1 || bundle.manifest.calls.len() > MOST.0 || remote.len() > MOST.2 {
                let reason = "it calls itself, or too many other modules";
                return Err(ModuleError::unusable(&bundle.manifest.source, reason));
            }
            if !known.contains_key(&visit.directory) {
                let configuration = bundle.configuration(&visit.directory, &visit.shown)?;
                let needs = configuration
                    .providers()
                    .and_then(|it| Ok((it, configuration.calls()?, protected(&configuration))));
                known.insert(visit.directory.clone(), needs.map_err(ModuleError::invalid(&visit.shown))?);
            }
            let (providers, calls, protected) = &known[&visit.directory];
            let prefix = visit.key.iter().fold(String::new(), |all, name| format!("{all}module.{name}."));
            bundle.manifest.protected.extend(protected.iter().map(|it| format!("{prefix}{it}")));
            for required in providers {
                bundle.require(required, &visit)?;
            }
            for call in calls {
                let (directory, version, is_on_this_machine) = if is_relative(&call.source) {
                    let outside = || refused(&visit, call, "is outside its package");
                    (
                        join(&visit.directory, &call.source).ok_or_else(outside)?,
                        None,
                        visit.is_on_this_machine,
                    )
                } else {
                    let key = pin_key(&call.source, call.version.as_deref());
                    if !remote.contains_key(&key) {
                        let fetched = self.called(&visit, call, &key).await?;
                        let (version, is_here) = (fetched.version.clone(), fetched.is_on_this_machine);
                        let directory = bundle.add(&(remote.len() + 1).to_string(), key.clone(), fetched);
                        remote.insert(key.clone(), (directory, version, is_here));
                    }
                    remote[&key].clone()
                };
                let key: Vec<String> = visit.key.iter().chain([&call.name]).cloned().collect();
                let source = call.source.clone();
                bundle.manifest.calls.push(manifest::Call {
                    key: key.join("."),
                    source: source.clone(),
                    version,
                    directory: directory.clone(),
                });
                let passed = call.providers.clone();
                open.push_back(Visit { key, shown: source, directory, is_on_this_machine, passed });
            }
        }
        Ok(())
    }

    async fn called(&self, visit: &Visit, call: &Call, key: &str) -> Result<Fetched, ModuleError> {
        let source: Source = call.source.parse().map_err(|error: ModuleError| {
            ModuleError::unusable(&visit.shown, format!("in its call `{}`, {error}", call.name))
        })?;
        if matches!(source.origin, Origin::Local(_))
            || source.is_on_this_machine() && !visit.is_on_this_machine
        {
            return Err(refused(visit, call, "is an absolute path on this machine"));
        }
        let constraint = terraform_constraint(call.version.as_deref().unwrap_or_default())?;
        self.fetch(&call.source, &source, &constraint, key).await
    }
}

/// The addresses of the resources whose `prevent_destroy` is a literal that is true.
fn protected(configuration: &Configuration) -> Vec<String> {
    let is_protected = |resource: &&Declared| {
        let blocks = resource.block.body.get_blocks("lifecycle");
        let mut values: Vec<_> =
            blocks.filter_map(|it| literal(&it.body.get_attribute(PREVENT)?.value)).collect();
        // In a JSON file the block is an object, or a list of one.
        let written = resource.attribute("lifecycle").and_then(literal).unwrap_or_default();
        values.extend([&written[PREVENT], &written[0][PREVENT]].map(Clone::clone));
        values.iter().any(|it| *it == true || *it == "true")
    };
    let resources = configuration.of_kind("resource").filter(is_protected);
    resources.filter_map(|it| Some(format!("{}.{}", it.label(0)?, it.label(1)?))).collect()
}

fn refused(visit: &Visit, call: &Call, why: &str) -> ModuleError {
    ModuleError::unusable(
        &visit.shown,
        format!("its call `{}` names `{}`, which {why}", call.name, call.source),
    )
}
