//! Collects the values of a root's variables. Terraform gets them as text, and parses them itself.

use super::{Root, ephemeral, invalid};
use crate::context::context;
use crate::error::CommandError;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_client::error::{LoadError, UsageError};
use formwork_client::files::is_pipe;
use formwork_client::forma::is_transient;
use formwork_client::pkl::Confinement;
use formwork_client::roots::{RootDescription, RootRequest, SensitiveVariable};
use formwork_client::settings::Assignment;
use formwork_client::variable_text::{self, automatic_files};
use formwork_core_model::group::EphemeralValues;
use formwork_hcl::{Configuration, Inputs, Type, Variable, split_variable_file};
use formwork_hcl_import::assigned_values;
use formwork_secret::Secret;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The starts of the environment variables that set a variable. The later one wins.
pub(super) const PREFIXES: [&str; 2] = ["TF_VAR_", "FORMWORK_VAR_"];

/// The sources of a root's variables.
pub(super) struct Variables {
    declared: Vec<Variable>,
    environment: BTreeMap<String, Secret<String>>,
    /// The key and the text of each file, with the lowest precedence first.
    files: Vec<(String, Secret<String>)>,
    /// The number of those that Terraform would not load by itself.
    named: usize,
    /// The values of ephemeral variables, which are in neither of the above.
    pub(super) ephemeral: EphemeralValues,
    /// The real paths of the files.
    pub(super) paths: Vec<PathBuf>,
}

impl Variables {
    /// No values.
    pub(super) fn new(root: &Root) -> Result<Self, CommandError> {
        let declared = root.configuration.variables().map_err(|error| invalid(&root.source, &error))?;
        Ok(Self {
            declared,
            environment: BTreeMap::new(),
            files: Vec::new(),
            named: 0,
            ephemeral: EphemeralValues::default(),
            paths: Vec::new(),
        })
    }

    /// The values of the environment, of the files that Terraform loads by itself, and of these.
    pub(super) fn of_files(root: &Root, paths: &[PathBuf]) -> Result<Self, CommandError> {
        let mut this = Self::automatic(root, None)?;
        for path in paths {
            let text = this.read(path, None)?;
            this.add_file(path, true, text)?;
        }
        Ok(this)
    }

    /// All values that a command gives a root.
    pub(super) fn of_request(root: &Root, request: &RootRequest<'_>) -> Result<Self, CommandError> {
        let confinement = request.confinement;
        let mut this = Self::automatic(root, confinement)?;
        for file in &request.files {
            let text = this.read(&file.path, confinement)?;
            let Some(mut values) = file.values.clone() else {
                this.add_file(&file.path, true, text)?;
                continue;
            };
            // The others are the forma's own.
            values.retain(|name, _| this.declared.iter().any(|variable| variable.name == *name));
            if !values.is_empty() {
                let text = Secret::new(Value::Object(values).to_string());
                // The name is stored, and that of a pipe differs from run to run.
                let path = if is_transient(&file.path) { Path::new("pipe") } else { file.path.as_path() };
                this.add_file(&path.with_extension("json"), true, text)?;
            }
        }
        for flag in request.flags {
            this.add_flag(&root.configuration, flag);
        }
        Ok(this)
    }

    /// The values that Terraform finds without a flag.
    fn automatic(root: &Root, confinement: Option<&Confinement>) -> Result<Self, CommandError> {
        let mut this = Self::new(root)?;
        for variable in &this.declared {
            for key in PREFIXES.map(|prefix| format!("{prefix}{}", variable.name)) {
                let Ok(value) = std::env::var(&key) else { continue };
                if confinement.is_some_and(|confinement| !confinement.variables.contains(&key)) {
                    return Err(LoadError::from(UsageError::VariableWithheld { key }).into());
                }
                if variable.ephemeral {
                    this.ephemeral.environment.insert(variable.name.clone(), value);
                } else {
                    this.environment.insert(variable.name.clone(), Secret::new(value));
                }
            }
        }
        for path in automatic_files(&root.directory) {
            let text = this.read(&path, confinement)?;
            this.add_file(&path, false, text)?;
        }
        Ok(this)
    }

    fn read(
        &mut self,
        path: &Path,
        confinement: Option<&Confinement>,
    ) -> Result<Secret<String>, CommandError> {
        let unreadable = |source| CommandError::Read { path: path.to_owned(), source };
        // A pipe has no real path.
        if !is_pipe(path) {
            let real = path.canonicalize().map_err(unreadable)?;
            if let Some(allowed) = confinement.and_then(|confinement| confinement.root.as_ref())
                && !allowed.canonicalize().is_ok_and(|allowed| real.starts_with(allowed))
            {
                return Err(unreadable(std::io::Error::other("it is outside the project")));
            }
            self.paths.push(real);
        } else if confinement.is_some() {
            return Err(unreadable(std::io::Error::other("it is not a regular file")));
        }
        Ok(Secret::new(variable_text::read(&context(), path)?))
    }

    /// Adds a file without the values of ephemeral variables. One that has no others is left out.
    fn add_file(&mut self, path: &Path, is_named: bool, text: Secret<String>) -> Result<(), CommandError> {
        let (values, rest) = ephemeral::split_file(path, text, &self.ephemeral_names())?;
        self.ephemeral.extend(values);
        match rest {
            Some(text) if is_named => self.add_named(&name_of(path), text),
            Some(text) => self.files.push((name_of(path), text)),
            None => {}
        }
        Ok(())
    }

    pub(super) fn ephemeral_names(&self) -> Vec<String> {
        self.declared
            .iter()
            .filter(|variable| variable.ephemeral)
            .map(|variable| variable.name.clone())
            .collect()
    }

    fn add_named(&mut self, name: &str, text: Secret<String>) {
        self.named += 1;
        self.files.push((format!("{}:{name}", self.named), text));
    }

    /// Adds a flag as a file of its own. As with `-var`, its value is a string unless the variable has a complex type.
    fn add_flag(&mut self, configuration: &Configuration, Assignment { name, value }: &Assignment) {
        let Some(variable) = self.declared.iter().find(|variable| variable.name == *name) else { return };
        let value = value.as_deref().unwrap_or("true");
        if variable.ephemeral {
            self.ephemeral.values.remove(name);
            self.ephemeral.environment.insert(name.clone(), value.to_owned());
            return;
        }
        if is_parsed(configuration, variable) {
            self.add_named(&format!("{name}.tfvars"), Secret::new(format!("{name} = (\n{value}\n)\n")));
        } else {
            self.add_named(&format!("{name}.tfvars.json"), Secret::new(json!({ name: value }).to_string()));
        }
    }

    fn is_secret(&self, name: &str) -> bool {
        self.declared
            .iter()
            .any(|variable| variable.name == name && (variable.sensitive || variable.ephemeral))
    }

    /// The values that may name modules and files. There are none if a file has more than literals; Terraform judges that.
    pub(super) fn public_values(&self, configuration: &Configuration) -> Inputs {
        let environment = |name: &str| self.environment.get(name).map(|value| value.expose().clone());
        let files: Vec<_> =
            self.files.iter().map(|(key, text)| (key.clone(), text.expose().clone())).collect();
        let values = assigned_values(configuration, &environment, &files).unwrap_or_default();
        let public = values.as_object().into_iter().flatten().filter(|(name, _)| !self.is_secret(name));
        public.map(|(name, value)| (name.clone(), Some(value.clone()))).collect()
    }

    /// The same, and no value for each secret variable, whose default may not be its value.
    pub(super) fn constants(&self, configuration: &Configuration) -> Inputs {
        let secret = self.declared.iter().filter(|variable| self.is_secret(&variable.name));
        let mut values = self.public_values(configuration);
        values.extend(secret.map(|variable| (variable.name.clone(), None)));
        values
    }

    /// The sensitive variables, apart from the ephemeral ones.
    fn sensitive_variables(&self, configuration: &Configuration) -> Vec<SensitiveVariable> {
        let is_in_file = |name: &str| {
            self.files.iter().filter(|(_, text)| text.expose().contains(name)).any(|(key, text)| {
                split_variable_file(key, text.expose(), &|own| own == name)
                    .is_none_or(|(values, _)| !values.is_empty())
            })
        };
        let is_listed = |variable: &&Variable| variable.sensitive && !variable.ephemeral;
        let described = |variable: &Variable| SensitiveVariable {
            name: variable.name.clone(),
            is_parsed: is_parsed(configuration, variable),
            is_given: self.environment.contains_key(&variable.name) || is_in_file(&variable.name),
            is_required: variable.is_required,
            ..SensitiveVariable::default()
        };
        self.declared.iter().filter(is_listed).map(described).collect()
    }

    /// The properties that carry the values.
    pub(super) fn described(&self, configuration: &Configuration) -> RootDescription {
        let mut environment_inputs = BTreeMap::new();
        let mut secret_environment_inputs = BTreeMap::new();
        for (name, value) in &self.environment {
            if self.is_secret(name) {
                secret_environment_inputs.insert(name.clone(), value.expose().clone());
            } else {
                environment_inputs
                    .insert(name.clone(), STANDARD.encode(format!("{name}={}", value.expose())));
            }
        }
        RootDescription {
            environment_inputs,
            secret_environment_inputs,
            variable_files: self
                .files
                .iter()
                .map(|(key, text)| (key.clone(), STANDARD.encode(text.expose())))
                .collect(),
            variables: self.declared.iter().map(|variable| variable.name.clone()).collect(),
            ephemeral_variables: self.ephemeral_names(),
            ephemeral: self.ephemeral.clone(),
            sensitive_variables: self.sensitive_variables(configuration),
            ..RootDescription::default()
        }
    }
}

/// Whether Terraform parses the text of a flag or a `TF_VAR_*` for a variable as an expression.
fn is_parsed(configuration: &Configuration, variable: &Variable) -> bool {
    let mut blocks = configuration.of_kind("variable");
    let has_type = blocks
        .any(|block| block.label(0) == Some(variable.name.as_str()) && block.attribute("type").is_some());
    has_type && !matches!(variable.kind, Type::String | Type::Number | Type::Bool)
}

/// A file's name, which is the same in every checkout.
fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
