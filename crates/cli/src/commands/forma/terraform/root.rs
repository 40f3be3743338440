//! Reads the Terraform root module that `--source` names, and installs the modules and providers that it uses.

use super::note;
use super::providers::{Providers, unreadable};
use super::source::{DEFAULT_WORKSPACE, Input};
use crate::args::ImportTerraform;
use crate::commands::module::{self, AddedModule};
use crate::commands::root::automatic_files;
use crate::error::CommandError;
use formwork_client::project::lock::Lock;
use formwork_client::project::modules::LockedModule;
use formwork_client::settings::Assignment;
use formwork_diagnostics::text;
use formwork_hcl::hcl::edit::expr::Expression;
use formwork_hcl::{Call, Configuration, Dialect, Inputs, NamedPath, TopLevelBlock};
use formwork_hcl_import::{
    Cause, Class, Module, Warning, assigned_values, is_remote_state, provider_of, providers_of_call,
    remote_values, secret_candidates,
};
use formwork_plugin_terraform::naming::TypeKind;
use formwork_plugin_terraform::state_file::{ProviderConfig, selects, without_keys};
use formwork_provider_install::TERRAFORM_LOCK;
use formwork_secret::Secret;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The list of the modules that `terraform init` has installed.
pub(super) const INSTALLED_MODULES: &str = ".terraform/modules/modules.json";

/// A root module.
pub(super) struct Root {
    pub(super) configuration: Configuration,
    /// The values of its variables.
    pub(super) variables: Secret<Value>,
    /// The outputs of the other states that it reads, by the names of the variables that may stand for them.
    pub(super) remote_values: Secret<Value>,
    /// Its provider configurations, by name.
    pub(super) configs: BTreeMap<String, ProviderConfig>,
    /// The Pkl class of each resource type, and of each data source type as `data.TYPE`.
    pub(super) classes: BTreeMap<String, Class>,
    /// The called modules, by the names of their calls.
    pub(super) modules: BTreeMap<String, Module>,
    /// Their entries for the lock file, by their names in the project.
    pub(super) locked: BTreeMap<String, LockedModule>,
}

/// The error for a Terraform configuration that cannot be read.
fn unusable(problem: impl std::fmt::Display) -> CommandError {
    CommandError::Unavailable(format!("cannot read the configuration: {problem}; nothing was imported"))
}

/// The program that has initialised a directory, as the first line of its lock file names it.
fn dialect_of(directory: &Path) -> Dialect {
    let lock = text::read(directory.join(TERRAFORM_LOCK)).unwrap_or_default();
    let is_terraform = lock.lines().next().is_some_and(|line| line.contains("terraform init"));
    if is_terraform { Dialect::Terraform } else { Dialect::OpenTofu }
}

/// The code of the module that a block calls, and of those that Terraform has installed for it. `directory` is the root's.
fn called_code(directory: &Path, call: &TopLevelBlock) -> Vec<Configuration> {
    let list = text::read(directory.join(INSTALLED_MODULES)).unwrap_or_default();
    let list: Value = serde_json::from_str(&list).unwrap_or_default();
    let installed = list["Modules"].as_array().into_iter().flatten();
    let own = installed
        .filter(|module| module["Key"].as_str().and_then(|key| key.split('.').next()) == call.label(0));
    let local = call.attribute("source").and_then(Expression::as_str);
    let directories: BTreeSet<&str> = own.filter_map(|module| module["Dir"].as_str()).chain(local).collect();
    directories.into_iter().filter_map(|own| Configuration::read(&directory.join(own)).ok()).collect()
}

/// Whether a module runs a script, or has a path that starts at the root module's `directory`.
fn uses_paths(code: &Configuration, directory: &Path) -> bool {
    let runs_script = |declared: &TopLevelBlock| {
        declared.block.body.has_blocks("provisioner")
            || declared.kind() == "data" && declared.label(0) == Some("external")
    };
    // The argument of a function that reads files begins with a dot. Any other string may only look like a path.
    let starts_there = |path: &NamedPath| {
        let written =
            path.start.rsplit_once('/').filter(|_| path.is_partial).map_or(&*path.start, |(start, _)| start);
        !path.is_in_module && (path.start.starts_with("./") || directory.join(written).exists())
    };
    code.blocks.iter().any(runs_script) || code.named_paths().iter().any(starts_there)
}

impl Root {
    /// Parses the configuration and resolves its variables, from `TF_VAR_*`, the automatic files and `--var-file`.
    /// Classes and modules stay empty until [`Self::install`].
    pub(super) fn read(arguments: &ImportTerraform, input: &Input) -> Result<Self, CommandError> {
        let configuration =
            Configuration::read_as(&input.directory, dialect_of(&input.directory)).map_err(unusable)?;
        if configuration.blocks.is_empty() {
            return Err(unusable(format!("`{}` has no `.tf` file", input.directory.display())));
        }
        let mut files = Vec::new();
        for path in automatic_files(&input.directory).into_iter().chain(arguments.var_file.iter().cloned()) {
            let content = formwork_client::variable_text::read(&crate::context::context(), &path)?;
            files.push((path.display().to_string(), content));
        }
        let environment = |name: &str| std::env::var(format!("TF_VAR_{name}")).ok();
        let variables = assigned_values(&configuration, &environment, &files).map_err(unusable)?;
        Ok(Self {
            remote_values: Secret::new(remote_values(&configuration, &input.state).into_iter().collect()),
            configuration,
            variables: Secret::new(variables),
            configs: input
                .state
                .instances
                .iter()
                .map(|instance| (instance.provider.to_string(), instance.provider.clone()))
                .collect(),
            classes: BTreeMap::new(),
            modules: BTreeMap::new(),
            locked: BTreeMap::new(),
        })
    }

    /// Whether the root module has a `provider` block for the provider configuration `name`.
    pub(super) fn has_block(&self, name: &str) -> bool {
        self.configuration.of_kind("provider").any(|block| provider_of(&self.configuration, block) == name)
    }

    /// Whether a module call may use a path relative to the root module's directory. This is guessed from the code,
    /// since a state does not show the files that a module reads.
    pub(super) fn calls_use_paths(&self) -> bool {
        self.modules.values().any(|module| module.uses_source_directory)
    }

    /// Whether a module call may be passed such a path.
    fn passes_paths(&self, directory: &Path) -> bool {
        let passes = |declared: &TopLevelBlock| {
            let mut arguments =
                declared.block.body.attributes().filter(|argument| !argument.has_key("source"));
            arguments.any(|argument| {
                let text = argument.value.to_string();
                let is_file = |path: &str| Path::new(path).is_relative() && directory.join(path).is_file();
                text.contains("path.module")
                    || text.contains("path.root")
                    || argument.value.as_str().is_some_and(is_file)
            })
        };
        self.configuration.of_kind("module").chain(self.configuration.of_kind("locals")).any(passes)
    }

    /// A warning for each called module that reads the workspace's name, unless the state is of the default workspace.
    /// Formwork always gives modules the default name.
    pub(super) fn workspace_warnings(&self, input: &Input) -> Vec<Warning> {
        if input.workspace == DEFAULT_WORKSPACE {
            return Vec::new();
        }
        let reads_workspace = |code: &Configuration| {
            let mut texts = code.blocks.iter().map(|declared| declared.block.body.to_string());
            texts.any(|text| text.contains("terraform.workspace") || text.contains("tofu.workspace"))
        };
        let warning = |call: &TopLevelBlock| {
            let name = call.label(0).filter(|name| self.modules.contains_key(*name))?;
            called_code(&input.directory, call).iter().any(reads_workspace).then(|| Warning {
                file: call.file.clone(),
                line: call.line,
                cause: Cause::Workspace,
                message: format!(
                    "`module.{name}` reads `terraform.workspace`, which is `{DEFAULT_WORKSPACE}` in Formwork and not `{}`. \
                     Pass the name as an input",
                    input.workspace
                ),
            })
        };
        self.configuration.of_kind("module").filter_map(warning).collect()
    }

    /// For each provider configuration that a call passes, its name in the module. `call` is an address with its key.
    pub(super) fn passed_providers(&self, call: &str) -> BTreeMap<String, String> {
        let address = without_keys(call);
        let declared = self
            .configuration
            .of_kind("module")
            .find(|block| block.label(0) == address.strip_prefix("module."));
        let passed = declared.map_or_default(|block| providers_of_call(&self.configuration, block));
        // If one is passed twice, the shorter name wins.
        passed.into_iter().rev().map(|(own, root)| (root, own)).collect()
    }

    /// The values of the properties that a forma's text declares and that no file may hold: the secret ones, and the
    /// outputs of other states that may be secret.
    pub(super) fn secrets(&self, code: &str) -> Vec<Assignment> {
        let names = withheld_variables(code, self.remote_values.expose());
        let values = secret_candidates(&self.configuration, self.variables.expose());
        let assignment = |name: &str| {
            let value = values
                .get(name)
                .or_else(|| self.remote_values.expose().get(name))
                .filter(|value| !value.is_null())?;
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            Some(Assignment { name: name.to_owned(), value: Some(value) })
        };
        names.into_iter().filter_map(assignment).collect()
    }

    /// Installs its modules and providers, and finds the classes of its resources and data sources.
    pub(super) async fn install(
        &mut self,
        arguments: &ImportTerraform,
        input: &Input,
        providers: &mut Providers,
    ) -> Result<(), CommandError> {
        let configuration = self.configuration.clone();
        // First the module calls. Each source and version is fetched once.
        let mut fetched: BTreeMap<(String, Option<String>), AddedModule> = BTreeMap::new();
        let values = self.variables.expose().as_object().into_iter().flatten();
        let inputs: Inputs = values.map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        for (call, declared) in configuration
            .calls_given(&inputs)
            .map_err(unusable)?
            .into_iter()
            .zip(configuration.of_kind("module"))
        {
            if arguments.exclude.iter().any(|pattern| selects(pattern, &format!("module.{}", call.name))) {
                continue;
            }
            let key = (call.source.clone(), version_in_use(&call, &input.directory));
            if !fetched.contains_key(&key) {
                let (source, version) = key.clone();
                let added = self.add_module(arguments, input, declared, source, version).await?;
                fetched.insert(key.clone(), added);
            }
            let AddedModule { name, variables, outputs, providers: required, .. } = fetched[&key].clone();
            let passed = providers_of_call(&configuration, declared);
            // Pair each provider that the module requires with a configuration of the root module: the one that the
            // call passes, or else the provider's default one.
            let mut pairs = Vec::new();
            for provider in required {
                let source = providers.add(&provider.source, input, &arguments.sources).await?;
                let aliases = provider.aliases.iter().map(|alias| format!("{}.{alias}", provider.name));
                for own in std::iter::once(provider.name.clone()).chain(aliases) {
                    let default = || source.rsplit('/').next().unwrap_or_default().to_owned();
                    let name = passed.get(&own).cloned().unwrap_or_else(default);
                    self.add_config(&name, &source);
                    pairs.push((own, name));
                }
            }
            let directory = installed_module(&input.directory, &call.name, "Dir").unwrap_or(call.source);
            let code = Configuration::read(&input.directory.join(directory)).ok();
            let uses_source_directory = self.passes_paths(&input.directory)
                || called_code(&input.directory, declared)
                    .iter()
                    .any(|code| uses_paths(code, &input.directory));
            self.modules.insert(
                call.name,
                Module {
                    name,
                    variables,
                    configuration: code,
                    outputs,
                    providers: pairs,
                    uses_source_directory,
                },
            );
        }
        // Then the root module's own resources and data sources.
        let required = configuration.providers().map_err(unusable)?;
        let data_sources =
            configuration.of_kind("data").filter(|declared| !declared.label(0).is_some_and(is_remote_state));
        for declared in configuration.of_kind("resource").chain(data_sources) {
            let name = provider_of(&configuration, declared);
            let requirement =
                required.iter().find(|provider| provider.source.rsplit('/').next() == name.split('.').next());
            // No object needs this provider. Without it, the translation warns, and takes its values from the state.
            if let Some(requirement) = requirement
                && !self.configs.contains_key(&name)
                && let Ok(source) = providers.add(&requirement.source, input, &arguments.sources).await
            {
                self.add_config(&name, &source);
            }
            let kind = if declared.kind() == "data" { TypeKind::DataSource } else { TypeKind::Resource };
            self.add_class(kind, declared.label(0).unwrap_or_default(), &name, providers)?;
        }
        // The schemas of the objects in modules tell which inputs are secrets.
        for instance in &input.state.instances {
            self.add_class(
                TypeKind::Resource,
                &instance.provider_type,
                &instance.provider.to_string(),
                providers,
            )?;
        }
        Ok(())
    }

    /// Records a provider configuration of the root module, such as `aws` or `aws.west`, unless it is known.
    fn add_config(&mut self, name: &str, source: &str) {
        let alias = name.split_once('.').map(|(_, alias)| alias.to_owned());
        let config = ProviderConfig { source: source.to_owned(), module: String::new(), alias };
        self.configs.entry(name.to_owned()).or_insert(config);
    }

    /// Records the Pkl class of a resource or data source type, if the provider is known and has that type.
    fn add_class(
        &mut self,
        kind: TypeKind,
        provider_type: &str,
        provider: &str,
        providers: &Providers,
    ) -> Result<(), CommandError> {
        let prefix = if kind == TypeKind::DataSource { "data." } else { "" };
        let key = format!("{prefix}{provider_type}");
        if self.classes.contains_key(&key) {
            return Ok(());
        }
        let Some(config) = self.configs.get(provider) else { return Ok(()) };
        let plugin = providers.plugin(config);
        let Some(entry) = plugin.provider_entry(kind, provider_type) else { return Ok(()) };
        let block = plugin.type_schema(entry).map_err(unreadable)?.block;
        let import = format!("@{}/{}", plugin.settings.plugin, entry.names.module);
        self.classes.insert(key, Class { import, name: entry.names.class().to_owned(), block });
        Ok(())
    }

    /// Installs a module, and gives it a name that no other module of the project has.
    async fn add_module(
        &mut self,
        arguments: &ImportTerraform,
        input: &Input,
        call: &TopLevelBlock,
        source: String,
        version: Option<String>,
    ) -> Result<AddedModule, CommandError> {
        let project = arguments.out.clone();
        std::fs::create_dir_all(&project).map_err(CommandError::writing(&project))?;
        let lock = Lock::read(&project)?.unwrap_or_default();
        let base = input.directory.clone();
        let registry = arguments.sources.registry.clone();
        let request = module::ModuleRequest { source, version, base, project, registry, locked: None };
        let added = module::ensure(request).await.inspect_err(|_| {
            note(&format!("{}:{}: cannot install the module of this call.", call.file, call.line));
        })?;
        // Try `NAME`, `NAME2` and so on, until one is unused or already belongs to this source and version.
        let names = std::iter::once(added.name.clone())
            .chain((2..u32::MAX).map(|number| format!("{}{number}", added.name)));
        let mut free = names.filter(|name| {
            let holder = self.locked.get(name).or_else(|| lock.modules().get(name));
            holder.is_none_or(|locked| {
                locked.source == added.entry.source && locked.version == added.entry.version
            })
        });
        let name = free.next().unwrap_or_default();
        self.locked.insert(name.clone(), added.entry.clone());
        Ok(AddedModule { name, ..added })
    }
}

/// The properties with a `@….Sensitive` annotation, and those among `remote_values` that have no value in the code.
fn withheld_variables<'c>(code: &'c str, remote_values: &Value) -> Vec<&'c str> {
    let lines: Vec<&str> = code.lines().map(str::trim).collect();
    let withheld = |&[before, line, next]: &[&'c str; 3]| {
        let name = line.split_once(':')?.0.trim_matches('`');
        let is_marked = before.starts_with('@') && before.ends_with(".Sensitive");
        // The formatter moves a long default to the next line.
        let default = line.split_once('=').map(|(_, rest)| if rest.is_empty() { next } else { rest.trim() });
        let lacks_value = default.is_none_or(|default| default == "null" || default.starts_with("throw("));
        (is_marked || lacks_value && remote_values.get(name).is_some()).then_some(name)
    };
    lines.array_windows().filter_map(withheld).collect()
}

/// The version of a registry's module that Terraform has installed, or else the call's constraint. A newer version
/// could plan changes.
fn version_in_use(call: &Call, directory: &Path) -> Option<String> {
    installed_module(directory, &call.name, "Version").or_else(|| {
        // `module add` and a module call give `6.1` and `~> 5` different meanings.
        let written = call.version.as_deref()?;
        Some(
            formwork_module_install::module_constraint(written)
                .map_or_else(|_| written.to_owned(), |read| read.to_string()),
        )
    })
}

/// A member of the record of a module that `terraform init` has installed. `key` is like `net.subnets`.
pub(super) fn installed_module(directory: &Path, key: &str, member: &str) -> Option<String> {
    let list: Value = serde_json::from_str(&text::read(directory.join(INSTALLED_MODULES)).ok()?).ok()?;
    let installed = list["Modules"].as_array()?.iter().find(|module| module["Key"] == key)?;
    installed[member].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn an_output_of_another_state_is_withheld_unless_the_code_has_its_value() {
        let code = "class Settings {\n  @formae.Sensitive\n  key: String\n  size: Number\n  db_pin: String\n  \
                    db_zones: Any =\n    throw(\"required\")\n  db_host: String =\n    \"host\"\n}\n";
        let remote = serde_json::json!({ "db_pin": "a", "db_zones": ["b"], "db_host": "host" });
        assert_eq!(withheld_variables(code, &remote), ["key", "db_pin", "db_zones"]);
    }

    #[test]
    fn a_module_needs_the_source_directory_if_it_reads_a_file_or_runs_a_script_there() {
        let source = tempfile::tempdir().expect("a directory");
        let module = source.path().join("module");
        for directory in [&module, &source.path().join("policies")] {
            fs::create_dir(directory).expect("created");
        }
        for (code, expected) in [
            (r#"locals { text = file("policies/${var.name}") }"#, true),
            (r#"data "external" "a" { program = ["true"] }"#, true),
            (r#"locals { text = file("${path.module}/policy.json") }"#, false),
            (r#"locals { kind = "text/plain" }"#, false),
        ] {
            fs::write(module.join("main.tf"), code).expect("written");
            let parsed = Configuration::read_as(&module, dialect_of(&module)).expect("it parses");
            assert_eq!(uses_paths(&parsed, source.path()), expected, "{code}");
        }
    }
}
