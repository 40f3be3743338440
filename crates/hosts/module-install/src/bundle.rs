//! Gathers a Terraform module and every module that it calls into a [`Bundle`], which can be run without downloads.

use crate::fetch::Fetched;
use crate::source::{is_relative, join};
use crate::{Fetcher, LocalFiles, ModuleError, Origin, Pins, Source, local};
use formwork_hcl::{
    Call, Configuration, Dialect, Inputs, Output, Package, Requirement, TopLevelBlock, Variable, literal,
};
use formwork_plugin_terraform::module::manifest::{self, InTerraform, Manifest};
use formwork_provider_install::{Address, Constraint, InstallError};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

/// The directory of the module's own package. Those of the modules that it calls are numbered.
pub(crate) const MAIN: &str = "main";
const PREVENT_DESTROY: &str = "prevent_destroy";
/// The most calls at any depth.
const MAX_CALLS: usize = 5_000;
/// The most levels of calls.
const MAX_DEPTH: usize = 32;
/// The most remote packages.
const MAX_PACKAGES: usize = 100;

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

/// The place of a called module in its bundle.
#[derive(Clone)]
struct CalledModule {
    directory: String,
    /// Its version in a registry.
    version: Option<String>,
    is_on_this_machine: bool,
}

/// The remote modules that a bundle has, by the keys of their pins.
type RemoteModules = BTreeMap<String, CalledModule>;

/// A module whose calls are still to be followed.
#[derive(Clone)]
struct PendingModule {
    /// The names of the calls that lead to it.
    key: Vec<String>,
    /// Its source, for messages.
    shown: String,
    directory: String,
    is_on_this_machine: bool,
    /// The provider configurations that its call passes.
    passed: Vec<String>,
    inputs: Inputs,
    dialect: Dialect,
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
    let parts: Vec<String> =
        text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(exact).collect();
    if parts.is_empty() { Ok(Constraint::default()) } else { parts.join(", ").parse() }
}

/// Parses the `version` of a call. Unlike that of a provider, `~> 5` has no upper limit.
///
/// # Errors
/// It is malformed.
pub fn module_constraint(text: &str) -> Result<Constraint, InstallError> {
    let widened = |part: &str| match part.trim().strip_prefix("~>") {
        Some(version) if !version.contains('.') => format!(">= {}", version.trim()),
        _ => part.to_owned(),
    };
    terraform_constraint(&text.split(',').map(widened).collect::<Vec<_>>().join(","))
}

/// The key of a source among the pins and checksums: `SOURCE` or `SOURCE@VERSION`.
fn pin_key(source: &str, version: Option<&str>) -> String {
    version.map_or_else(|| source.to_owned(), |version| format!("{source}@{version}"))
}

impl Bundle {
    /// The name of the installed module.
    pub fn checksum(&self) -> String {
        self.manifest.checksum(&self.files)
    }

    /// Reads the variables and outputs from the files. They are those that either program finds.
    pub(crate) fn read_interface(&mut self) -> Result<(), ModuleError> {
        let (mut variables, mut outputs) = self.interface(Dialect::OpenTofu)?;
        self.manifest.outputs = in_manifest(&outputs);
        if matches!(self.manifest.terraform, Some(InTerraform::Usable(_))) {
            let (other_variables, other_outputs) = self.interface(Dialect::Terraform)?;
            merge_variables(&mut variables, other_variables);
            merge_outputs(&mut outputs, other_outputs);
        }
        self.variables = variables;
        self.outputs = outputs;
        Ok(())
    }

    /// The variables and the storable outputs of the root module, as OpenTofu or Terraform reads it.
    fn interface(&self, dialect: Dialect) -> Result<(Vec<Variable>, Vec<Output>), ModuleError> {
        let source = &self.manifest.source;
        let configuration = self.configuration(&self.manifest.directory, source, dialect)?;
        let variables = configuration.variables().map_err(ModuleError::invalid(source))?;
        let mut outputs = configuration.outputs().map_err(ModuleError::invalid(source))?;
        // An ephemeral value cannot be stored, so nothing could refer to it.
        outputs.retain(|output| !output.ephemeral);
        Ok((variables, outputs))
    }

    fn has_tofu_files(&self) -> bool {
        let mut names = self.files.files.keys().filter_map(|path| path.rsplit('/').next());
        names.any(|name| Dialect::OpenTofu.knows(name) && !Dialect::Terraform.knows(name))
    }

    /// Parses the configuration in a directory of the bundle. `shown` names the module in errors. If the directory has
    /// no configuration, the error lists the subdirectories that do.
    fn configuration(
        &self,
        directory: &str,
        shown: &str,
        dialect: Dialect,
    ) -> Result<Configuration, ModuleError> {
        self.files.configuration(directory, dialect).map_err(ModuleError::invalid(shown))?.ok_or_else(|| {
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

    /// Records a provider that a module needs, with its version constraint. Fails if the module configures it itself.
    fn add_provider(&mut self, required: &Requirement, visit: &PendingModule) -> Result<(), ModuleError> {
        let is_root = visit.key.is_empty();
        let is_passed = |alias: &Option<String>| {
            let name = &required.name;
            visit
                .passed
                .contains(&alias.as_ref().map_or_else(|| name.clone(), |alias| format!("{name}.{alias}")))
        };
        // Formwork fills the root module's empty `provider` blocks. Any other provider block that no call overrides
        // would use the machine's credentials instead of the target's.
        let is_own = required.is_configured || !is_root && !required.placeholders.iter().all(is_passed);
        if is_own && !self.manifest.is_root {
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
        if !constraint.is_any() {
            constraints.insert(constraint.to_string());
        }
        let providers = &mut self.manifest.providers;
        let source = address.to_string();
        let is_same =
            |known: &str| known.parse::<Address>().is_ok_and(|known| known.is_same_provider(&address));
        if !is_root && let Some(known) = providers.iter_mut().find(|known| is_same(&known.source)) {
            if known.source != source && !known.other_sources.contains(&source) {
                known.other_sources.push(source);
            }
            return Ok(());
        }
        // Two providers may have the same local name in different modules.
        let mut name = required.name.clone();
        while providers.iter().any(|provider| provider.name == name) {
            name.push('2');
        }
        let mut aliases: BTreeSet<&String> = BTreeSet::new();
        if is_root {
            aliases.extend(required.aliases.iter().chain(required.placeholders.iter().flatten()));
        }
        providers.push(manifest::RequiredProvider {
            name,
            source,
            other_sources: Vec::new(),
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
            let (fetched, local) = self.fetch_root(project, source, version).await?;
            Ok(Bundle { local, ..self.gather(fetched, source, version).await? })
        })
    }

    /// Bundles a module's own package with those that it calls.
    pub(crate) async fn gather(
        &self,
        fetched: Fetched,
        source: &str,
        version: Option<&str>,
    ) -> Result<Bundle, ModuleError> {
        let mut bundle = Bundle::default();
        let is_on_this_machine = fetched.is_on_this_machine;
        bundle.manifest.format = manifest::FORMAT;
        bundle.manifest.is_root = self.root.is_some();
        source.clone_into(&mut bundle.manifest.source);
        bundle.manifest.version = fetched.version.clone().or_else(|| version.map(str::to_owned));
        let directory = bundle.add(MAIN, pin_key(source, version), fetched);
        bundle.manifest.directory.clone_from(&directory);

        let root = PendingModule {
            key: Vec::new(),
            shown: source.to_owned(),
            directory,
            is_on_this_machine,
            passed: Vec::new(),
            inputs: self.root.as_ref().map_or_default(|root| root.inputs.clone()),
            dialect: Dialect::OpenTofu,
        };
        let mut remote = RemoteModules::new();
        self.follow(&mut bundle, root.clone(), &mut remote).await?;
        if bundle.has_tofu_files() {
            let root = PendingModule { dialect: Dialect::Terraform, ..root };
            bundle.manifest.terraform = Some(self.follow_in_terraform(&mut bundle, root, remote).await?);
        }
        bundle.read_interface()?;
        Ok(bundle)
    }

    /// Fetches or reads the package of the module itself.
    async fn fetch_root(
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
                return Ok((Fetched::at_hand(package, directory, None), Some(files)));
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

    /// Follows the calls again without the `.tofu` files. The program that will run the module is not known here.
    async fn follow_in_terraform(
        &self,
        bundle: &mut Bundle,
        root: PendingModule,
        mut remote: RemoteModules,
    ) -> Result<InTerraform, ModuleError> {
        // Work on a copy, so that a failure leaves the bundle usable with OpenTofu.
        let mut other = Bundle { constraints: BTreeMap::new(), ..bundle.clone() };
        other.manifest.calls.clear();
        other.manifest.providers.clear();
        other.manifest.protected.clear();
        let followed = self.follow(&mut other, root, &mut remote).await;
        let outputs = match followed.and_then(|()| other.interface(Dialect::Terraform)) {
            Ok((_, outputs)) => outputs,
            // Without a locked package, the module would seem to have changed.
            Err(error)
                if error.is_download_failure() && !self.checksums.is_empty() && !self.is_locked(bundle) =>
            {
                return Err(error);
            }
            Err(error) => return Ok(InTerraform::Unusable(error.to_string())),
        };
        if self.is_locked(bundle) && !self.is_locked(&other) {
            let reason =
                "it calls a module that is not in `formwork.lock`, and that `formwork module upgrade` adds";
            return Ok(InTerraform::Unusable(reason.to_owned()));
        }
        other.manifest.outputs = in_manifest(&outputs);
        // The two programs may ask for versions that exclude each other.
        for (address, constraints) in other.constraints {
            bundle.constraints.entry(address).or_insert(constraints);
        }
        for address in &other.manifest.protected {
            if !bundle.manifest.protected.contains(address) {
                bundle.manifest.protected.push(address.clone());
            }
        }
        bundle.files = other.files;
        bundle.pins = other.pins;
        bundle.checksums = other.checksums;
        Ok(InTerraform::Usable(Box::new(other.manifest)))
    }

    /// Whether a bundle has the checksum that the lock file records for the module.
    fn is_locked(&self, bundle: &Bundle) -> bool {
        self.locked.as_ref().is_some_and(|locked| *locked == bundle.checksum())
    }

    /// Adds the modules that `root` calls at any depth, and the providers of all.
    async fn follow(
        &self,
        bundle: &mut Bundle,
        root: PendingModule,
        remote: &mut RemoteModules,
    ) -> Result<(), ModuleError> {
        let mut open = VecDeque::from([root]);
        let mut known: BTreeMap<String, Configuration> = BTreeMap::new();
        while let Some(visit) = open.pop_front() {
            if visit.key.len() > MAX_DEPTH
                || bundle.manifest.calls.len() > MAX_CALLS
                || remote.len() > MAX_PACKAGES
            {
                let reason = "it calls itself, or too many other modules";
                return Err(ModuleError::unusable(&bundle.manifest.source, reason));
            }
            if !known.contains_key(&visit.directory) {
                let configuration = bundle.configuration(&visit.directory, &visit.shown, visit.dialect)?;
                known.insert(visit.directory.clone(), configuration);
            }
            let configuration = &known[&visit.directory];
            let providers = configuration.providers().map_err(ModuleError::invalid(&visit.shown))?;
            let calls =
                configuration.calls_given(&visit.inputs).map_err(ModuleError::invalid(&visit.shown))?;
            let prefix = visit.key.iter().fold(String::new(), |all, name| format!("{all}module.{name}."));
            let addresses = protected(configuration).into_iter().map(|address| format!("{prefix}{address}"));
            bundle.manifest.protected.extend(addresses);
            for required in &providers {
                bundle.add_provider(required, &visit)?;
            }
            for call in calls {
                // A relative source stays in its caller's package. Each remote package is fetched only once.
                let called = if is_relative(&call.source) {
                    let outside = || invalid_call(&visit, &call, "is outside its package");
                    let directory = join(&visit.directory, &call.source).ok_or_else(outside)?;
                    CalledModule { directory, version: None, is_on_this_machine: visit.is_on_this_machine }
                } else {
                    let key = pin_key(&call.source, call.version.as_deref());
                    if !remote.contains_key(&key) {
                        let top = (remote.len() + 1).to_string();
                        let fetched = self.fetch_called(&visit, &call, &key, &top).await?;
                        let version = fetched.version.clone();
                        let is_on_this_machine = fetched.is_on_this_machine;
                        let directory = bundle.add(&top, key.clone(), fetched);
                        remote.insert(key.clone(), CalledModule { directory, version, is_on_this_machine });
                    }
                    remote[&key].clone()
                };
                let key: Vec<String> = visit.key.iter().chain([&call.name]).cloned().collect();
                bundle.manifest.calls.push(manifest::Call {
                    key: key.join("."),
                    source: call.source.clone(),
                    version: called.version,
                    directory: called.directory.clone(),
                    real_path: None,
                });
                open.push_back(PendingModule {
                    key,
                    shown: call.source,
                    directory: called.directory,
                    is_on_this_machine: called.is_on_this_machine,
                    passed: call.providers,
                    inputs: call.inputs,
                    dialect: visit.dialect,
                });
            }
        }
        Ok(())
    }

    /// Fetches the package of a call whose source is not relative. `top` will be its name in the bundle.
    async fn fetch_called(
        &self,
        visit: &PendingModule,
        call: &Call,
        key: &str,
        top: &str,
    ) -> Result<Fetched, ModuleError> {
        let names = [&visit.key[..], std::slice::from_ref(&call.name)].concat().join(".");
        if let (Some(root), None) = (&self.root, &self.offline)
            && let Some(installed) = root.installed(call, &names)?
        {
            return Ok(installed);
        }
        let source: Source = call.source.parse().map_err(|error: ModuleError| {
            ModuleError::unusable(&visit.shown, format!("in its call `{}`, {error}", call.name))
        })?;
        // An absolute path is never allowed, and a repository on this machine only for a caller from this machine.
        if matches!(source.origin, Origin::Local(_))
            || source.is_on_this_machine() && !visit.is_on_this_machine
        {
            return Err(invalid_call(visit, call, "is an absolute path on this machine"));
        }
        let constraint = module_constraint(call.version.as_deref().unwrap_or_default())?;
        match (&self.offline, &self.root) {
            (Some(donor), _) => self.reuse(donor, &call.source, &names, key, top),
            (None, Some(root)) => self.download_for(root, call, &source, key).await,
            (None, None) => self.fetch(&call.source, &source, &constraint, key).await,
        }
    }
}

/// Converts outputs to their entries in a manifest.
fn in_manifest(outputs: &[Output]) -> Vec<manifest::Output> {
    let listed =
        |output: &Output| manifest::Output { name: output.name.clone(), sensitive: output.sensitive };
    outputs.iter().map(listed).collect()
}

/// Adds the other program's variables. One is required only if both require it, and secret if either says so.
fn merge_variables(variables: &mut Vec<Variable>, others: Vec<Variable>) {
    for variable in variables.iter_mut() {
        let other = others.iter().find(|other| other.name == variable.name);
        variable.is_required &= other.is_some_and(|other| other.is_required);
        variable.sensitive |= other.is_some_and(|other| other.sensitive);
        variable.ephemeral |= other.is_some_and(|other| other.ephemeral);
    }
    for other in others {
        if variables.iter().all(|variable| variable.name != other.name) {
            variables.push(Variable { is_required: false, ..other });
        }
    }
}

/// Adds the other program's outputs. One is secret if either says so.
fn merge_outputs(outputs: &mut Vec<Output>, others: Vec<Output>) {
    for other in others {
        match outputs.iter_mut().find(|output| output.name == other.name) {
            Some(output) => output.sensitive |= other.sensitive,
            None => outputs.push(other),
        }
    }
}

/// The addresses of the resources whose `prevent_destroy` is a literal that is true.
fn protected(configuration: &Configuration) -> Vec<String> {
    let is_protected = |resource: &&TopLevelBlock| {
        let blocks = resource.block.body.get_blocks("lifecycle");
        let mut values: Vec<_> =
            blocks.filter_map(|block| literal(&block.body.get_attribute(PREVENT_DESTROY)?.value)).collect();
        // In a JSON file the block is an object, or a list of one.
        let written = resource.attribute("lifecycle").and_then(literal).unwrap_or_default();
        values.extend([&written[PREVENT_DESTROY], &written[0][PREVENT_DESTROY]].map(Clone::clone));
        values.iter().any(|value| *value == true || *value == "true")
    };
    let resources = configuration.of_kind("resource").filter(is_protected);
    resources.filter_map(|resource| Some(format!("{}.{}", resource.label(0)?, resource.label(1)?))).collect()
}

/// The error for a call whose source cannot be used. `why` continues a sentence about that source.
fn invalid_call(visit: &PendingModule, call: &Call, why: &str) -> ModuleError {
    ModuleError::unusable(
        &visit.shown,
        format!("its call `{}` names `{}`, which {why}", call.name, call.source),
    )
}
