//! The variables and outputs of a module, and the modules and providers that it needs.

use crate::constants::{self, Scope};
use crate::types::key_name;
use crate::{Configuration, HclError, Inputs, TopLevelBlock, Type, literal};
use hcl::edit::expr::{Expression, ObjectKey, TraversalOperator};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// An input variable.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent arguments of the block")]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// Its documentation, or an empty string.
    pub description: String,
    /// Its type.
    pub kind: Type,
    /// Whether the caller must set it.
    pub is_required: bool,
    /// Its default, if it has one that is a literal.
    pub default: Option<Value>,
    /// Whether it can be null inside the module.
    pub nullable: bool,
    /// Whether it is `sensitive`.
    pub sensitive: bool,
    /// Whether it is `ephemeral`.
    pub ephemeral: bool,
    /// The author's message, if it is deprecated.
    pub deprecated: Option<String>,
}

/// An output value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// Its name.
    pub name: String,
    /// Its documentation, or an empty string.
    pub description: String,
    /// Whether it is `sensitive`.
    pub sensitive: bool,
    /// Whether it is `ephemeral`.
    pub ephemeral: bool,
}

/// A `module` block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Its label.
    pub name: String,
    /// The address of the called module.
    pub source: String,
    /// The version constraint, for a module of a registry.
    pub version: Option<String>,
    /// The provider configurations that it passes, by their names in the called module, such as `aws.east`.
    pub providers: Vec<String>,
    /// Its arguments.
    pub inputs: Inputs,
}

/// A provider that a module declares or uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirement {
    /// Its name inside the module.
    pub name: String,
    /// Its address: `hashicorp/NAME` unless the module states one.
    pub source: String,
    /// The version constraint.
    pub version: Option<String>,
    /// The aliases that the caller must pass, without the provider's name.
    pub aliases: Vec<String>,
    /// Whether the module has a `provider` block of its own with settings for it.
    pub is_configured: bool,
    /// The aliases of its `provider` blocks without settings; `None` for a block without one. Unless the caller passes a
    /// configuration for such a block, the provider takes its settings from the machine's environment.
    pub placeholders: Vec<Option<String>>,
}

impl Configuration {
    /// The input variables.
    ///
    /// # Errors
    /// A block is malformed, or two have the same name.
    pub fn variables(&self) -> Result<Vec<Variable>, HclError> {
        self.read_named_blocks("variable", |name, block| {
            let invalid = || block.error(format!("the type of the variable `{name}` is not valid"));
            let kind =
                block.attribute("type").map_or(Some(Type::Any), Type::from_expression).ok_or_else(invalid)?;
            Ok(Variable {
                name: name.to_owned(),
                description: text(block, "description").unwrap_or_default(),
                kind,
                is_required: block.attribute("default").is_none(),
                default: block.attribute("default").and_then(literal),
                nullable: flag(block, "nullable")?.unwrap_or(true),
                sensitive: flag(block, "sensitive")?.unwrap_or(false),
                ephemeral: flag(block, "ephemeral")?.unwrap_or(false),
                deprecated: text(block, "deprecated"),
            })
        })
    }

    /// The output values.
    ///
    /// # Errors
    /// A block is malformed, or two have the same name.
    pub fn outputs(&self) -> Result<Vec<Output>, HclError> {
        self.read_named_blocks("output", |name, block| {
            Ok(Output {
                name: name.to_owned(),
                description: text(block, "description").unwrap_or_default(),
                sensitive: flag(block, "sensitive")?.unwrap_or(false),
                ephemeral: flag(block, "ephemeral")?.unwrap_or(false),
            })
        })
    }

    /// The calls of a module that gets these inputs. Its other variables have their defaults.
    ///
    /// # Errors
    /// A source or a version is not a constant string, or two calls have the same name.
    pub fn calls_given(&self, given: &Inputs) -> Result<Vec<Call>, HclError> {
        let scope = Scope::new(self, given);
        self.read_named_blocks("module", |name, block| {
            let mut inputs = Inputs::new();
            for argument in block.block.body.attributes() {
                let key = argument.key.as_str();
                inputs.insert(key.to_owned(), scope.argument(block, key));
            }
            let string = |key: &str| {
                let value = inputs.get(key).and_then(Option::as_ref).and_then(constants::text);
                value.ok_or_else(|| {
                    block.error(format!("`{key}` of the module `{name}` must be a constant string"))
                })
            };
            let source = string("source")?;
            let version = match inputs.get("version") {
                None | Some(Some(Value::Null)) => None,
                Some(_) => Some(string("version")?),
            };
            let passed = block.attribute("providers").and_then(Expression::as_object).into_iter().flatten();
            let providers = passed.filter_map(|(key, _)| configuration_name(key)).collect();
            Ok(Call { name: name.to_owned(), source, version, providers, inputs })
        })
    }

    /// The providers in `required_providers`, and those that blocks use without declaring them. The provider that is
    /// built into Terraform is left out.
    ///
    /// # Errors
    /// An entry of `required_providers` is malformed.
    pub fn providers(&self) -> Result<Vec<Requirement>, HclError> {
        let mut found = BTreeMap::new();
        for settings in self.of_kind("terraform") {
            let lists = settings.block.body.get_blocks("required_providers");
            for entry in lists.flat_map(|list| list.body.attributes()) {
                let name = entry.key.as_str();
                let invalid =
                    || settings.error(format!("the requirement of the provider `{name}` is not valid"));
                found.insert(name, requirement(name, &entry.value).ok_or_else(invalid)?);
            }
        }
        // Add the providers that blocks use without declaring them, and note which ones the module configures.
        for block in &self.blocks {
            let name = match block.kind() {
                "provider" => block.label(0),
                "resource" | "data" | "ephemeral" => match block.attribute("provider") {
                    Some(chosen) => reference(chosen).map(|(name, _)| name),
                    None => block.label(0).and_then(|kind| kind.split('_').next()),
                },
                _ => None,
            };
            if let Some(name) = name.filter(|name| *name != "terraform") {
                let entry = found.entry(name).or_insert_with(|| implied(name));
                if block.kind() == "provider" {
                    let alias = text(block, "alias");
                    if block.block.body.len() > usize::from(alias.is_some()) {
                        entry.is_configured = true;
                    } else {
                        entry.placeholders.push(alias);
                    }
                }
            }
        }
        Ok(found
            .into_values()
            .filter(|required| required.source != "terraform.io/builtin/terraform")
            .collect())
    }

    /// Reads each block of one kind. Fails if a name is missing, invalid or repeated.
    fn read_named_blocks<T>(
        &self,
        kind: &str,
        read: impl Fn(&str, &TopLevelBlock) -> Result<T, HclError>,
    ) -> Result<Vec<T>, HclError> {
        let mut seen = BTreeSet::new();
        let mut found = Vec::new();
        for block in self.of_kind(kind) {
            let name = block.label(0).filter(|name| hcl::Identifier::new(*name).is_ok());
            let name = name.ok_or_else(|| block.error(format!("this `{kind}` block has no valid name")))?;
            if !seen.insert(name) {
                return Err(block.error(format!("the {kind} `{name}` is declared twice")));
            }
            found.push(read(name, block)?);
        }
        Ok(found)
    }
}

/// The value of an argument, if it is a literal string.
fn text(block: &TopLevelBlock, key: &str) -> Option<String> {
    literal(block.attribute(key)?)?.as_str().map(|text| text.replace("\r\n", "\n"))
}

/// A boolean argument. A value that cannot be read is an error, since `sensitive` must never be missed.
fn flag(block: &TopLevelBlock, key: &str) -> Result<Option<bool>, HclError> {
    let Some(expression) = block.attribute(key) else { return Ok(None) };
    let value =
        literal(expression).and_then(|value| value.as_bool().or_else(|| value.as_str()?.parse().ok()));
    value.map(Some).ok_or_else(|| block.error(format!("`{key}` must be `true` or `false`")))
}

/// The requirement of a provider that `required_providers` does not list.
fn implied(name: &str) -> Requirement {
    Requirement { name: name.to_owned(), source: format!("hashicorp/{name}"), ..Requirement::default() }
}

/// Parses an entry of `required_providers`, which is an object or just a version constraint; `None` if it is malformed.
fn requirement(name: &str, expression: &Expression) -> Option<Requirement> {
    let mut found = implied(name);
    if let Some(version) = expression.as_str() {
        return Some(Requirement { version: Some(version.to_owned()), ..found });
    }
    for (key, value) in expression.as_object()? {
        match key_name(key)? {
            "source" => value.expr().as_str()?.clone_into(&mut found.source),
            "version" => found.version = Some(value.expr().as_str()?.to_owned()),
            "configuration_aliases" => {
                for alias in value.expr().as_array()? {
                    found.aliases.extend(reference(alias)?.1.map(str::to_owned));
                }
            }
            _ => {}
        }
    }
    Some(found)
}

/// A key of a call's `providers`.
fn configuration_name(key: &ObjectKey) -> Option<String> {
    let (name, alias) = match key {
        ObjectKey::Ident(name) => (name.as_str(), None),
        ObjectKey::Expression(written) => reference(written)?,
    };
    Some(alias.map_or_else(|| name.to_owned(), |alias| format!("{name}.{alias}")))
}

/// The name and the alias in a reference such as `aws.east`.
fn reference(expression: &Expression) -> Option<(&str, Option<&str>)> {
    if let Some(text) = expression.as_str() {
        return Some(text.split_once('.').map_or((text, None), |(name, alias)| (name, Some(alias))));
    }
    let Some(traversal) = expression.as_traversal() else {
        return Some((expression.as_variable()?.as_str(), None));
    };
    let TraversalOperator::GetAttr(alias) = traversal.operators.first()?.value() else { return None };
    Some((traversal.expr.as_variable()?.as_str(), Some(alias.as_str())))
}
