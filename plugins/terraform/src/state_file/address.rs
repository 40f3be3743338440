//! Terraform's addresses of resources, modules and provider configurations.

use formwork_model::Json;
use std::fmt;

/// One `provider` block of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProviderConfig {
    /// The provider's address: `registry.terraform.io/hashicorp/aws`.
    pub source: String,
    /// The module that has the block; empty for the root module.
    pub module: String,
    /// Its alias, with the key of its instance if it has `for_each`.
    pub alias: Option<String>,
}

impl ProviderConfig {
    /// Parses `module.net.provider["registry.terraform.io/hashicorp/aws"].west`, or Terraform 0.12's `provider.aws.west`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (module, source, alias) = if let Some((module, rest)) = text.split_once("provider[\"") {
            let (source, alias) = rest.split_once("\"]")?;
            (module, source.to_owned(), alias.strip_prefix('.'))
        } else {
            let (module, rest) = text.rsplit_once("provider.")?;
            let (name, alias) =
                rest.split_once('.').map_or((rest, None), |(name, alias)| (name, Some(alias)));
            (module, format!("registry.terraform.io/hashicorp/{name}"), alias)
        };
        let is_whole = source.split('/').filter(|part| !part.is_empty()).count() == 3;
        let alias = alias.map(|alias| alias.replace("[\"", ".").replace("\"]", ""));
        is_whole.then(|| Self { source, module: module.trim_end_matches('.').to_owned(), alias })
    }

    /// The provider's name: `aws`.
    pub fn name(&self) -> &str {
        self.source.rsplit('/').next().unwrap_or_default()
    }

    /// Whether the provider is part of Terraform itself, and has no program that could be run.
    pub fn is_built_in(&self) -> bool {
        self.source.starts_with("terraform.io/builtin/")
    }

    /// Whether it is the root module's block without an alias, which need not be written at all.
    pub fn is_default(&self) -> bool {
        self.module.is_empty() && self.alias.is_none()
    }
}

/// `aws`, `aws.west` or `module.net.aws`.
impl fmt::Display for ProviderConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = [Some(self.module.as_str()), Some(self.name()), self.alias.as_deref()];
        let parts: Vec<&str> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
        formatter.write_str(&parts.join("."))
    }
}

/// Whether an address is `pattern`, or lies inside the module or resource that `pattern` names.
pub fn selects(pattern: &str, address: &str) -> bool {
    address.strip_prefix(pattern).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// The instance of the root module's call that an address is or lies in, such as `module.net["eu"]`.
pub fn call_of(address: &str) -> Option<&str> {
    let name = parts(address.strip_prefix("module.")?).next()?;
    address.get(.."module.".len() + name.len())
}

/// An instance's key as it ends an address; `None` if it is of no valid type.
pub(super) fn key(index_key: &Json) -> Option<String> {
    match index_key {
        Json::Null => Some(String::new()),
        Json::Number(_) | Json::String(_) => Some(format!("[{index_key}]")),
        _ => None,
    }
}

/// The parts of an address between its dots, each with its key. A key may contain dots and brackets.
pub(crate) fn parts(address: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    address.split(move |character| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        character == '.' && !is_quoted
    })
}

/// An address without the keys of its instances.
pub fn without_keys(address: &str) -> String {
    parts(address)
        .map(|part| part.split_once('[').map_or(part, |(name, _)| name))
        .collect::<Vec<_>>()
        .join(".")
}

/// How many leading parts two module paths share.
pub(super) fn shared_modules(one: &str, other: &str) -> usize {
    parts(one).zip(parts(other)).take_while(|(one, other)| one == other).count()
}
