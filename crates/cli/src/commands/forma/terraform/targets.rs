//! Chooses a target for each provider configuration, which a Terraform state names but does not describe.

use super::note;
use super::providers::{Providers, unreadable};
use super::root::Root;
use super::source::Input;
use crate::args::ImportTerraform;
use crate::commands::answer::{get_as, project_query};
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::{FormaTarget, TerraformTarget};
use formwork_core_model::setting_names::{WRITTEN_PATHS, may_hold_path};
use formwork_plugin_terraform::generate::holds_secret_setting;
use formwork_plugin_terraform::naming::WORKING_DIRECTORY_KEY;
use formwork_plugin_terraform::schema::{Attribute, Block, Nesting, Type};
use formwork_plugin_terraform::state_file::ProviderConfig;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The targets of an import.
#[derive(Default)]
pub(super) struct ChosenTargets {
    /// The label of each configuration's target.
    pub(super) labels: BTreeMap<ProviderConfig, String>,
    /// The new targets, which the generated project declares.
    pub(super) new: Vec<TerraformTarget>,
    /// A hint on configuring the new targets, shown if a provider fails.
    pub(super) advice: Option<String>,
}

/// Chooses each configuration's target. In order of preference: the one named by `--target`; a new one with the
/// `--config` settings; the one from an earlier import; the plugin's only existing target; a new one without settings.
/// With the root module, a `provider` block counts as such settings.
pub(super) async fn choose(
    session: &Session,
    arguments: &ImportTerraform,
    input: &Input,
    providers: &Providers,
    root: Option<&Root>,
) -> Result<ChosenTargets, CommandError> {
    let project = project_query(arguments.project_id.as_deref());
    let existing: Vec<FormaTarget> = get_as(session, "/targets", &project).await?;
    let mut configs: BTreeSet<&ProviderConfig> =
        input.state.instances.iter().map(|instance| &instance.provider).collect();
    configs.extend(root.into_iter().flat_map(|root| root.configs.values()));
    let flags = Flags::parse(arguments, &configs.iter().map(ToString::to_string).collect())?;
    let mut chosen = ChosenTargets::default();
    for config in configs {
        let name = config.to_string();
        let plugin = providers.plugin(config);
        let block = plugin.provider_block().map_err(unreadable)?;
        let has_keys = !block.attributes.is_empty() || !block.blocks.is_empty();
        let has_block = root.is_some_and(|root| root.has_block(&name));
        let namespace = &plugin.settings.namespace;
        // The labels of this plugin's existing targets.
        let own: Vec<&str> = existing
            .iter()
            .filter(|target| target.namespace == *namespace)
            .map(|target| &*target.label)
            .collect();
        // A new target is labelled `STACK-PROVIDER[-ALIAS]`, so an earlier import's target has this label too.
        let words = name
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
            .filter(|word| !word.is_empty());
        let label = words.fold(arguments.stack.clone(), |label, word| format!("{label}-{word}"));
        let reused = match (flags.targets.get(&*name), flags.settings.contains_key(&*name), &own[..]) {
            (Some(named), _, _) if own.contains(named) => Some(*named),
            (Some(named), _, _) => {
                return Err(CommandError::Argument(format!(
                    "`--target {name}={named}`: there is no such target of `{namespace}`. Apply a forma that declares it"
                )));
            }
            (None, false, _) if own.contains(&&*label) => Some(&*label),
            (None, false, [only]) if has_keys && config.is_default() && !has_block => Some(*only),
            _ => None,
        };
        if let Some(reused) = reused {
            note(&format!("The provider `{name}` uses the existing target `{reused}`."));
            chosen.labels.insert(config.clone(), reused.to_owned());
            continue;
        }
        let how =
            format!("`--config {name}.KEY=VALUE`, or name an existing target with `--target {name}=TARGET`");
        // A new target is needed. The settings of a non-default configuration must come from a block or from flags.
        if has_keys && !has_block && !config.is_default() && !flags.settings.contains_key(&*name) {
            return Err(CommandError::Argument(format!(
                "a state does not hold the configuration of the provider `{name}`. Pass {how}"
            )));
        }
        let mut settings = settings(&name, flags.settings.get(&*name).map_or(&[], Vec::as_slice), &block)?;
        if let Some((key, _)) = block
            .attributes
            .iter()
            .find(|(key, attribute)| attribute.required && !has_block && !settings.contains_key(*key))
        {
            return Err(CommandError::Argument(format!(
                "the provider `{name}` requires `{key}`. Pass {how}"
            )));
        }
        let data_sources = if root.is_some() { input.state.data.as_slice() } else { &[] };
        // All providers of a called module run in the directory of the call's target.
        let mut instances =
            input.state.instances.iter().chain(data_sources).filter(|instance| {
                instance.provider == *config || root.is_some() && !instance.module.is_empty()
            });
        // Relative paths in the state only resolve if the provider runs where Terraform ran.
        if instances
            .any(|instance| has_relative_path("", &instance.json.expose()["attributes"], &input.directory))
            || root.is_some_and(Root::calls_use_paths)
        {
            settings
                .entry(WORKING_DIRECTORY_KEY)
                .or_insert_with(|| input.directory.display().to_string().into());
        }
        if has_keys {
            note(&format!(
                "The provider `{name}` gets the new target `{label}`, and other settings from the environment."
            ));
            chosen.advice = Some(format!("hint: to configure a provider, pass {how}"));
        }
        let target =
            TerraformTarget { label: label.clone(), namespace: namespace.clone(), config: settings.into() };
        chosen.new.push(target);
        chosen.labels.insert(config.clone(), label);
    }
    Ok(chosen)
}

/// `--target` and `--config`, by the name of the provider configuration.
#[derive(Default)]
struct Flags<'a> {
    targets: BTreeMap<&'a str, &'a str>,
    settings: BTreeMap<&'a str, Vec<(&'a str, &'a str)>>,
}

impl<'a> Flags<'a> {
    /// Parses the flags. Errors never quote a value, which may be a secret.
    fn parse(arguments: &'a ImportTerraform, names: &BTreeSet<String>) -> Result<Self, CommandError> {
        let known = |name: &'a str| {
            names.contains(name).then_some(name).ok_or_else(|| {
                let names = names.iter().map(String::as_str).collect::<Vec<_>>().join("`, `");
                CommandError::Argument(format!("the state has no provider `{name}`; it has `{names}`"))
            })
        };
        let expected = |form: &str| CommandError::Argument(format!("expected `{form}`"));
        let mut flags = Self::default();
        for text in &arguments.target {
            let (name, label) = text.split_once('=').ok_or_else(|| expected("--target PROVIDER=TARGET"))?;
            flags.targets.insert(known(name)?, label);
        }
        for text in &arguments.config {
            let parts = text.split_once('=').and_then(|(path, value)| Some((path.rsplit_once('.')?, value)));
            let ((name, key), value) = parts.ok_or_else(|| expected("--config PROVIDER.KEY=VALUE"))?;
            if flags.targets.contains_key(name) {
                return Err(CommandError::Argument(format!(
                    "`{name}` has both `--target` and `--config`; pass one"
                )));
            }
            flags.settings.entry(known(name)?).or_default().push((key, value));
        }
        Ok(flags)
    }
}

/// Builds a configuration from `--config`. Keys may use the HCL or the Pkl spelling. Non-string values are parsed as
/// JSON.
fn settings(name: &str, given: &[(&str, &str)], block: &Block) -> Result<Map<String, Value>, CommandError> {
    let plain = |key: &str| key.replace('_', "").to_ascii_lowercase();
    let keys = || {
        block.attributes.keys().chain(block.blocks.keys()).map(String::as_str).chain([WORKING_DIRECTORY_KEY])
    };
    let setting = |(typed, text): &(&str, &str)| {
        let invalid = |problem: &str| CommandError::Argument(format!("`--config {name}.{typed}`: {problem}"));
        let key = keys()
            .find(|key| plain(key) == plain(typed))
            .ok_or_else(|| invalid("the provider has no such key"))?;
        let value_type = block.attributes.get(key).map(Attribute::value_type);
        let value = if key == WORKING_DIRECTORY_KEY {
            std::path::absolute(text)
                .map_err(|_| invalid("expected a directory"))?
                .display()
                .to_string()
                .into()
        } else if value_type == Some(Type::String) {
            Value::from(*text)
        } else {
            serde_json::from_str(text)
                .map_err(|_| invalid("expected JSON, such as `true`, `5` or `{\"key\": \"value\"}`"))?
        };
        // A repeatable block takes a list, so wrap a single object in one.
        let is_repeated = block
            .blocks
            .get(key)
            .is_some_and(|nested| !nested.is_one_object() && nested.nesting != Nesting::Map);
        let value = if is_repeated && value.is_object() { Value::Array(vec![value]) } else { value };
        if holds_secret_setting(block, key, &value) {
            return Err(invalid(
                "a secret would be written into the code. Set the provider's environment variable, or use `--target`",
            ));
        }
        Ok((key.to_owned(), value))
    };
    given.iter().map(setting).collect()
}

/// Guesses whether an attribute, at any depth, names a file relative to the directory in which Terraform ran. It goes
/// by the attribute's name, and for most names also checks that the file exists.
fn has_relative_path(key: &str, value: &Value, directory: &Path) -> bool {
    match value {
        Value::String(text) if !text.is_empty() && Path::new(text).is_relative() => {
            WRITTEN_PATHS.contains(&key) || may_hold_path(key) && directory.join(text).exists()
        }
        Value::Array(items) => items.iter().any(|item| has_relative_path(key, item, directory)),
        Value::Object(members) => {
            members.iter().any(|(key, member)| has_relative_path(key, member, directory))
        }
        _ => false,
    }
}
