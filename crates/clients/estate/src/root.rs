//! One root, as its code and an environment's settings describe it.

use crate::settings::{InputFile, Sources};
use crate::{Failure, at_path, invalid};
use formwork_api::SourcePlace;
use formwork_client::variable_text::automatic_files;
use formwork_core_model::setting_names::holds_credential;
use formwork_hcl::{
    Call, Configuration, Dialect, HclError, Inputs, LOCAL_BACKEND, ModuleCode, StateConfig, StateLocation,
    StateRead, Variable, lexical, state_reads,
};
use formwork_hcl_import::assigned_values;
use formwork_secret::{Redactor, Secret};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(crate) const DEFAULT_WORKSPACE: &str = "default";
pub(crate) const LOCK_FILE: &str = ".terraform.lock.hcl";
/// The most calls of local modules in one root. It also ends a cycle.
const MAX_CALLS: usize = 2_000;

/// A root module.
pub(crate) struct Root {
    /// Its path in the repository.
    pub(crate) name: String,
    pub(crate) directory: PathBuf,
    /// Its own code and that of its local modules, by the names of the calls that lead there.
    pub(crate) modules: BTreeMap<String, ModuleCode>,
    pub(crate) workspace: Option<String>,
    pub(crate) var_files: Vec<InputFile>,
    /// The variables of the command line that it declares.
    pub(crate) variables: Vec<(String, Secret<String>)>,
    pub(crate) backend_files: Vec<InputFile>,
    /// Whether it has none of the backend files that the settings name.
    pub(crate) lacks_backend_file: bool,
    pub(crate) backend_values: Vec<(String, Secret<String>)>,
    /// The type of its backend with all settings; `None` without a `backend` block.
    pub(crate) backend: Option<(String, Inputs)>,
    pub(crate) reads: Vec<StateRead>,
    /// Whether it calls a remote module without naming one version.
    pub(crate) has_floating_modules: bool,
    /// Whether it calls any remote module.
    pub(crate) has_remote_modules: bool,
    /// The values of its variables, as far as they are constants.
    pub(crate) inputs: Inputs,
}

/// The type of a backend and a place in it, which are equal for all spellings of one state.
pub(crate) type State = (String, StateLocation);

impl Root {
    pub(crate) fn read(
        name: String,
        directory: &Path,
        dialect: Dialect,
        sources: &Sources<'_>,
    ) -> Result<Self, Failure> {
        let configuration =
            Configuration::read_as(directory, dialect).map_err(in_module(Path::new(&name)))?;
        let is_declared =
            |variable: &str| configuration.of_kind("variable").any(|block| block.label(0) == Some(variable));
        let mut root = Self {
            directory: directory.to_owned(),
            modules: BTreeMap::new(),
            workspace: sources.workspace().map(str::to_owned),
            var_files: sources.files(directory, |settings| &settings.var_files)?,
            variables: sources.variables().filter(|(variable, _)| is_declared(variable)).cloned().collect(),
            backend_files: sources.files(directory, |settings| &settings.backend_files)?,
            backend_values: sources.backend_values(&name),
            backend: None,
            reads: Vec::new(),
            has_floating_modules: false,
            has_remote_modules: false,
            lacks_backend_file: false,
            inputs: Inputs::new(),
            name,
        };
        root.inputs = root.constants(&configuration, sources);
        root.backend = configuration.backend(&root.inputs);
        root.lacks_backend_file = root.backend_files.is_empty() && sources.names_backend_file();
        if let Some((_, settings)) = &mut root.backend {
            for file in &root.backend_files {
                settings.extend(file.settings()?);
            }
            for (setting, value) in &root.backend_values {
                settings.insert(setting.clone(), Some(value.expose().as_str().into()));
            }
        }
        root.read_modules(configuration, dialect)?;
        root.reads.extend(state_reads(&root.modules, &root.inputs, root.workspace()));
        Ok(root)
    }

    /// The values of the variables. If a file is invalid, none is known, and the program reports the error.
    fn constants(&self, configuration: &Configuration, sources: &Sources<'_>) -> Inputs {
        let automatic = automatic_files(&self.directory).into_iter().map(|path| sources.read(path));

        let environment = |name: &str| std::env::var(format!("TF_VAR_{name}")).ok();
        let values = automatic.collect::<Result<Vec<_>, _>>().ok().and_then(|automatic| {
            let files = automatic.iter().chain(&self.var_files);
            let texts: Vec<_> = files.map(|file| (String::new(), file.text.expose().clone())).collect();
            assigned_values(configuration, &environment, &texts).ok()
        });
        let mut values = values.unwrap_or_else(|| json!({}));
        for (name, value) in &self.variables {
            values[name] = value.expose().as_str().into();
        }
        let declared = configuration.of_kind("variable").filter_map(|block| block.label(0));
        declared.map(|name| (name.to_owned(), values.get(name).cloned())).collect()
    }

    /// Follows the calls with relative sources. A remote module counts as a read if its name says so.
    fn read_modules(&mut self, configuration: Configuration, dialect: Dialect) -> Result<(), Failure> {
        let mut open =
            vec![(String::new(), ModuleCode { configuration, path: ".".into() }, self.inputs.clone())];
        while let Some((key, module, inputs)) = open.pop() {
            if self.modules.len() > MAX_CALLS {
                return Err(invalid(format!(
                    "`{}` calls itself, or more than {MAX_CALLS} modules",
                    self.name
                )));
            }
            let calls = module.configuration.calls_given(&inputs);
            for call in calls.map_err(in_module(&self.shown(&module.path)))? {
                let path = Path::new(&module.path).join(&call.source).display().to_string();
                self.has_floating_modules |= is_floating(&call);
                self.has_remote_modules |= !call.source.starts_with('.');
                if !call.source.starts_with('.') && call.source.replace('_', "-").contains("remote-state") {
                    let address = format!("module.{}", call.name);
                    self.reads.push(StateRead { address, backend: None, config: None, outputs: None });
                }
                // A missing directory is left to the program's own error.
                if call.source.starts_with('.') && self.directory.join(&path).is_dir() {
                    let read = Configuration::read_as(&self.directory.join(&path), dialect);
                    let configuration = read.map_err(in_module(&self.shown(&path)))?;
                    let called = if key.is_empty() { call.name } else { format!("{key}.{}", call.name) };
                    open.push((called, ModuleCode { configuration, path }, call.inputs));
                }
            }
            self.modules.insert(key, module);
        }
        Ok(())
    }

    pub(crate) fn workspace(&self) -> &str {
        self.workspace.as_deref().unwrap_or(DEFAULT_WORKSPACE)
    }

    pub(crate) fn backend_type(&self) -> &str {
        self.backend.as_ref().map_or(LOCAL_BACKEND, |(backend, _)| backend)
    }

    /// One setting of its backend, which is null if it is unset, and `None` if it is not a constant.
    pub(crate) fn backend_setting(&self, name: &str) -> Option<Value> {
        self.backend
            .as_ref()
            .and_then(|(_, settings)| settings.get(name).cloned())
            .unwrap_or(Some(Value::Null))
    }

    /// Its own state; `None` if the settings do not tell where that is.
    pub(crate) fn state(&self) -> Option<State> {
        self.locate(&self.state_config()?)
    }

    fn state_config(&self) -> Option<StateConfig> {
        StateConfig::new(self.backend_type(), self.workspace(), |name| self.backend_setting(name))
    }

    /// The state that some settings in its code lead to.
    pub(crate) fn locate(&self, config: &StateConfig) -> Option<State> {
        locate(&self.directory, config)
    }

    /// The real directory of one of its modules.
    pub(crate) fn directory_of(&self, module: &ModuleCode) -> PathBuf {
        real(&self.directory.join(&module.path))
    }

    /// A path from its directory, as one from the top of the repository.
    pub(crate) fn shown(&self, path: &str) -> PathBuf {
        lexical(&Path::new(&self.name).join(path))
    }

    fn declared(&self) -> Vec<Variable> {
        self.modules[""].configuration.variables().unwrap_or_default()
    }

    /// The values of its sensitive variables.
    pub(crate) fn sensitive_values(&self) -> Redactor {
        let mut secrets = Redactor::new();
        for variable in self.declared().iter().filter(|variable| variable.sensitive || variable.ephemeral) {
            self.inputs.get(&variable.name).into_iter().flatten().for_each(|value| secrets.add_json(value));
        }
        secrets
    }

    /// Adds the credentials in its backend's settings and in the environment, which a message may repeat.
    pub(crate) fn with_credentials(&self, mut secrets: Redactor) -> Redactor {
        let settings = self.backend.iter().flat_map(|(_, settings)| settings.clone());
        let variables = std::env::vars_os()
            .map(|(name, value)| (name.display().to_string(), Some(value.to_str().into())));
        for (_, value) in
            settings.chain(variables).filter(|(name, _)| holds_credential(name) || name == "conn_str")
        {
            // `OLDPWD` and others have only a path.
            let value = value.filter(|own| !Path::new(own.as_str().unwrap_or_default()).is_dir());
            secrets.add_json(&value.unwrap_or_default());
        }
        secrets
    }

    /// The secrets that are known before it is planned.
    pub(crate) fn credentials(&self) -> Redactor {
        self.with_credentials(self.sensitive_values())
    }

    /// Whether the program's plan lacks a variable that its apply needs: an ephemeral one, or the key of that plan.
    pub(crate) fn needs_variables_to_apply(&self) -> bool {
        let configuration = &self.modules[""].configuration;
        self.declared().iter().any(|variable| variable.ephemeral)
            || configuration.of_kind("terraform").any(|settings| settings.block.body.has_blocks("encryption"))
    }

    /// The place of a resource in the module with this key.
    pub(crate) fn place(&self, key: &str, kind: &str, label: &str) -> Option<SourcePlace> {
        let module = self.modules.get(key)?;
        let mut blocks = module.configuration.of_kind("resource");
        let block = blocks.find(|block| block.label(0) == Some(kind) && block.label(1) == Some(label))?;
        let file = self.shown(&module.path).join(&block.file);
        let line = block.line.max(1);
        let place = json!({ "file": file, "line": line, "column": 1, "end_line": line, "end_column": 1 });
        serde_json::from_value(place).ok()
    }

    /// Its configuration files and its lock file, by their names in the repository.
    fn code_files(&self) -> BTreeMap<PathBuf, PathBuf> {
        let in_modules = self.modules.values().flat_map(|module| {
            module.configuration.blocks.iter().map(|block| format!("{}/{}", module.path, block.file))
        });
        let files = in_modules.chain([LOCK_FILE.to_owned()]);
        files.map(|file| (self.shown(&file), self.directory.join(file))).collect()
    }

    /// Its code and the place of its state, as a text that is the same in every clone. Sensitive variables are left out, since
    /// each job may have its own credentials.
    pub(crate) fn source(&self, with_variables: bool) -> Result<Secret<String>, Failure> {
        let location = self.state_config().and_then(|own| own.location());
        let mut lines = vec![format!("{location:?} {}", self.workspace())];
        for (name, path) in self.code_files().into_iter().filter(|(_, path)| path.exists()) {
            let text = formwork_diagnostics::text::read(&path).map_err(at_path(&path))?;
            lines.push(name.display().to_string());
            lines.extend(text.lines().map(str::to_owned));
        }
        for variable in
            self.declared().iter().filter(|own| with_variables && !own.sensitive && !own.ephemeral)
        {
            lines.push(json!([variable.name, self.inputs.get(&variable.name)]).to_string());
        }
        Ok(Secret::new(lines.join("\n")))
    }

    /// The files and directories that its plan may depend on, besides the directories of its modules.
    pub(crate) fn used_paths(&self) -> BTreeSet<PathBuf> {
        let mut paths: BTreeSet<PathBuf> = self.code_files().into_values().collect();
        paths.extend(automatic_files(&self.directory));
        paths.extend(self.var_files.iter().chain(&self.backend_files).map(|file| file.path.clone()));
        for module in self.modules.values() {
            for named in module.configuration.named_paths() {
                let start =
                    if named.is_in_module { self.directory_of(module) } else { self.directory.clone() };
                let written = named.start.rsplit_once('/').filter(|_| named.is_partial);
                paths.insert(start.join(written.map_or(named.start.as_str(), |(directory, _)| directory)));
            }
        }
        let given = self.inputs.values().flatten().filter_map(Value::as_str);
        paths.extend(given.filter(|text| text.starts_with("../")).map(|text| self.directory.join(text)));
        paths.iter().flat_map(|path| [lexical(path), real(path)]).collect()
    }
}

/// Whether a call's source is a branch or a range of versions.
fn is_floating(call: &Call) -> bool {
    let reference = call.source.split_once("ref=").map(|(_, rest)| rest);
    let version =
        call.version.as_deref().or(reference).unwrap_or_default().trim_start_matches(['=', ' ', 'v']);
    let is_commit = version.chars().take_while(char::is_ascii_hexdigit).count() >= 7;
    !(call.source.starts_with('.') || is_commit || version.starts_with(|first: char| first.is_ascii_digit()))
}

fn locate(directory: &Path, config: &StateConfig) -> Option<State> {
    let location = match config.location()? {
        StateLocation::File(path) => StateLocation::File(real(&directory.join(path))),
        remote @ StateLocation::Remote(_) => remote,
    };
    Some((config.backend.clone(), location))
}

/// The state of a directory without a `backend` block.
pub(crate) fn local_state(directory: &Path, workspace: Option<&str>) -> Option<State> {
    locate(directory, &StateConfig::new(LOCAL_BACKEND, workspace.unwrap_or_default(), |_| Some(Value::Null))?)
}

/// Whether a state is a file with objects.
pub(crate) fn has_objects((_, location): &State) -> bool {
    let StateLocation::File(path) = location else { return false };
    std::fs::read_to_string(path).is_ok_and(|text| text.contains("\"instances\""))
}

/// A path without symbolic links, as far as it exists.
pub(crate) fn real(path: &Path) -> PathBuf {
    let resolved = |above: &Path| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?));
    lexical(&path.ancestors().find_map(resolved).unwrap_or_else(|| path.to_owned()))
}

/// Converts an error in the code of a directory.
fn in_module(directory: &Path) -> impl Fn(HclError) -> Failure {
    move |error| {
        let file = directory.join(&error.file).display().to_string();
        invalid(HclError { file, ..error }.to_string())
    }
}
