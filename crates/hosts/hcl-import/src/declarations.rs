//! Decides which blocks the forma declares, and matches them with the state.

use crate::arguments::DirectReads;
use crate::data_sources::{DataSourceChoices, DataSourceFindings};
use crate::layout::file_names;
use crate::mentions::Mentions;
use crate::names::Names;
use crate::secrets::WithheldSecrets;
use crate::shape::{Field, Fields, Shape, fields};
use crate::term::Ty;
use crate::translator::{Reads, Translator, place, warning};
use crate::{Cause, Class, Corrections, Module, Source, is_remote_state};
use formwork_hcl::hcl::edit::Ident;
use formwork_hcl::hcl::edit::expr::{Expression, ObjectKey};
use formwork_hcl::path_text;
use formwork_hcl::{Configuration, TopLevelBlock};
use formwork_plugin_terraform::generate::{Level, module::output_names};
use formwork_plugin_terraform::state_file::{Instance, call_of, selects};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The kind of block that is declared, with its schema.
#[derive(Clone, Copy)]
pub(crate) enum DeclarationKind<'a> {
    /// A resource or a data source.
    Object(&'a Class),
    Call(&'a Module),
}

/// Whether a block has `count`, `for_each` or neither.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    Once,
    Count,
    /// A `count` of which the state has only some indices.
    SomeOfCount,
    ForEach,
}

/// A `resource`, `data` or `module` block that the forma declares.
pub(crate) struct Declaration<'a> {
    pub(crate) declared: &'a TopLevelBlock,
    pub(crate) address: String,
    pub(crate) symbol: String,
    /// The symbol of its values, if it is a data source that is looked up.
    pub(crate) lookup: Option<String>,
    pub(crate) kind: DeclarationKind<'a>,
    pub(crate) repeat: Repeat,
    /// Its objects; for a call, those inside the module.
    pub(crate) instances: Vec<&'a Instance>,
    /// The attributes or outputs that a reference can name. An object's arguments are among these.
    pub(crate) outputs: Rc<Fields>,
    pub(crate) dependencies: BTreeSet<usize>,
}

/// The key of an instance; null if its resource is not repeated.
pub(crate) fn key_of(instance: &Instance) -> &Json {
    &instance.json.expose()["index_key"]
}

impl Declaration<'_> {
    /// The type of an expression that names this block, which is at `position` among the declarations.
    pub(crate) fn ty(&self, position: usize) -> Ty {
        match self.repeat {
            Repeat::Once => Ty::Declared(position),
            Repeat::Count => Ty::List(Ty::Declared(position).into()),
            Repeat::SomeOfCount | Repeat::ForEach => Ty::Map(Ty::Declared(position).into()),
        }
    }
}

/// The text of a reference such as `aws.west`, without its layout.
fn reference_text(expression: &Expression) -> String {
    let mentions = Mentions::from_expression(expression).0;
    let plain =
        || expression.as_variable().map(Ident::as_str).or_else(|| expression.as_str()).map(str::to_owned);
    mentions.into_iter().next().or_else(plain).unwrap_or_default()
}

/// The state's name for a provider configuration. The local name is replaced by the provider's own, so that
/// `amazon.west` becomes `aws.west` if `amazon` is the local name of `hashicorp/aws`.
pub fn configuration_name(configuration: &Configuration, reference: &str) -> String {
    let (local, alias) = reference.split_at(reference.find('.').unwrap_or(reference.len()));
    let required =
        configuration.providers().unwrap_or_default().into_iter().find(|provider| provider.name == local);
    let source = required.map_or_else(|| local.to_owned(), |provider| provider.source);
    format!("{}{alias}", source.rsplit('/').next().unwrap_or_default())
}

/// The provider configuration of a resource or data source, or the one that a `provider` block declares.
pub fn provider_of(configuration: &Configuration, declared: &TopLevelBlock) -> String {
    let label = declared.label(0).unwrap_or_default();
    let reference = if declared.kind() == "provider" {
        declared
            .attribute("alias")
            .and_then(Expression::as_str)
            .map_or_else(|| label.to_owned(), |alias| format!("{label}.{alias}"))
    } else {
        let implied = || label.split('_').next().unwrap_or_default().to_owned();
        declared.attribute("provider").map_or_else(implied, reference_text)
    };
    configuration_name(configuration, &reference)
}

/// The provider configurations that a call passes, by their names in the module.
pub fn providers_of_call(configuration: &Configuration, call: &TopLevelBlock) -> BTreeMap<String, String> {
    let passed = call.attribute("providers").and_then(Expression::as_object).into_iter().flatten();
    let named = passed.map(|(key, value)| {
        let key = match key {
            ObjectKey::Ident(name) => name.as_str().to_owned(),
            ObjectKey::Expression(key) => reference_text(key),
        };
        (key, configuration_name(configuration, &reference_text(value.expr())))
    });
    named.collect()
}

/// The Terraform address of a `resource`, `data` or `module` block; `None` for other blocks.
pub(crate) fn address_of(declared: &TopLevelBlock) -> Option<String> {
    let first = declared.label(0)?;
    let second = declared.label(1);
    match declared.kind() {
        "resource" => Some(format!("{first}.{}", second?)),
        "data" => Some(format!("data.{first}.{}", second?)),
        "module" => Some(format!("module.{first}")),
        _ => None,
    }
}

/// The address of the root module's block that an instance belongs to.
fn block_of(instance: &Instance) -> String {
    call_of(&instance.address).map_or_else(
        || instance.resource.clone(),
        |call| call.split('[').next().unwrap_or_default().to_owned(),
    )
}

/// How a block is repeated, given its instances in the state.
fn repeat_of(declared: &TopLevelBlock, instances: &[&Instance]) -> Repeat {
    let has_consecutive_indices = || {
        instances
            .iter()
            .all(|instance| key_of(instance).as_u64().is_some_and(|at| at < instances.len() as u64))
    };
    match (declared.attribute("count"), declared.attribute("for_each")) {
        (Some(_), _) if declared.kind() != "resource" || has_consecutive_indices() => Repeat::Count,
        (Some(_), _) => Repeat::SomeOfCount,
        (_, Some(_)) => Repeat::ForEach,
        _ => Repeat::Once,
    }
}

/// Whether an instance has the kind of key that its block gives.
fn has_matching_key(instance: &Instance, repeat: Repeat) -> bool {
    let own = call_of(&instance.address).unwrap_or(&instance.address);
    match repeat {
        Repeat::Once => !own.ends_with(']'),
        Repeat::Count | Repeat::SomeOfCount => own.ends_with(']') && !own.ends_with("\"]"),
        Repeat::ForEach => own.ends_with("\"]"),
    }
}

/// The problems with `moved` and `removed` blocks that have not been applied. The forma would delete their objects.
fn unfinished_moves(source: &Source<'_>) -> Vec<String> {
    let problem = |declared: &TopLevelBlock| {
        let address = |name: &str| declared.attribute(name).and_then(path_text);
        let from = address("from")?;
        let to = address("to");
        // An instance is still at the old address. If `to` lies within `from`, one that `to` selects has moved.
        let is_left = |instance: &&Instance| match &to {
            Some(to) => {
                selects(&from, &instance.address) && (selects(to, &from) || !selects(to, &instance.address))
            }
            None => selects(&from, &instance.resource),
        };
        let left = source.state.instances.iter().find(is_left)?;
        Some(format!(
            "{}: this `{}` block has not been applied to `{}`",
            place(declared, None),
            declared.kind(),
            left.address
        ))
    };
    source
        .configuration
        .of_kind("moved")
        .chain(source.configuration.of_kind("removed"))
        .filter_map(problem)
        .collect()
}

impl<'a> Translator<'a> {
    /// Declares the blocks of the configuration. Fails if the state has an object that none of them declares.
    pub(crate) fn new(
        source: &'a Source<'a>,
        corrections: &'a Corrections,
        choices: &'a DataSourceChoices,
    ) -> Result<Self, Vec<String>> {
        let configuration = source.configuration;
        if let Some(json) = configuration
            .blocks
            .iter()
            .find(|declared| declared.is_json() && !["variable", "terraform"].contains(&declared.kind()))
        {
            return Err(vec![format!("{}: a configuration in JSON cannot be translated", json.file)]);
        }
        let unfinished = unfinished_moves(source);
        if !unfinished.is_empty() {
            return Err(unfinished);
        }
        if let Some(repeated) =
            configuration.of_kind("provider").find(|declared| declared.attribute("for_each").is_some())
        {
            return Err(vec![format!(
                "{}: a provider with `for_each` cannot be translated",
                place(repeated, None)
            )]);
        }
        let locals = configuration.of_kind("locals").flat_map(|declared| {
            declared.block.body.attributes().map(move |local| (local.key.as_str(), (declared, &local.value)))
        });
        let blocks = configuration
            .blocks
            .iter()
            .filter_map(|declared| Some((address_of(declared)?, (declared, None))));
        let mut this = Self {
            source,
            corrections,
            choices,
            findings: DataSourceFindings::default(),
            variables: configuration.variables().map_err(|error| vec![error.to_string()])?,
            locals: locals.collect(),
            declarations: Vec::new(),
            blocks: blocks.collect(),
            names: Names::default(),
            definitions: Vec::new(),
            files: file_names(source),
            homes: BTreeMap::new(),
            known: BTreeMap::new(),
            scope: Vec::new(),
            depth: 0,
            reads: Reads::default(),
            direct_reads: DirectReads::default(),
            current: None,
            is_in_sensitive_argument: false,
            own_loop: None,
            waits: BTreeSet::new(),
            withheld: WithheldSecrets::default(),
            pins: BTreeMap::new(),
            frozen_secrets: BTreeSet::new(),
            warnings: Vec::new(),
            refusals: Vec::new(),
            questions: BTreeSet::new(),
            expected: Vec::new(),
        };
        this.formae();
        let mut instances: BTreeMap<String, Vec<&Instance>> = BTreeMap::new();
        for instance in source.state.instances.iter().chain(&source.state.data) {
            instances.entry(block_of(instance)).or_default().push(instance);
        }
        for declared in configuration
            .of_kind("resource")
            .chain(configuration.of_kind("module"))
            .chain(configuration.of_kind("data"))
        {
            let address = address_of(declared).unwrap_or_default();
            let own = instances.remove(&address).unwrap_or_default();
            this.declare(declared, address, own);
        }
        this.order_as_written();
        // Every managed object in the state needs a block, with the same kind of instance key.
        let is_declared = |instance: &Instance| {
            let position = this.blocks.get(&block_of(instance)).and_then(|(_, position)| *position);
            position.is_some_and(|position| has_matching_key(instance, this.declarations[position].repeat))
        };
        let missing = source.state.instances.iter().filter(|instance| !is_declared(instance));
        let missing: Vec<String> = missing
            .map(|instance| format!("`{}` is in the state, but not in the configuration", instance.address))
            .collect();
        if missing.is_empty() { Ok(this) } else { Err(missing) }
    }

    /// Adds the declaration of a block, unless it is excluded or cannot be imported.
    fn declare(&mut self, declared: &'a TopLevelBlock, address: String, instances: Vec<&'a Instance>) {
        let source = self.source;
        let name = declared.label(0).unwrap_or_default();
        let repeat = repeat_of(declared, &instances);
        if source.excluded.iter().any(|pattern| selects(pattern, &address))
            || declared.kind() == "data" && is_remote_state(name)
        {
            return;
        }
        let kind = match declared.kind() {
            "module" => source.modules.get(name).map(DeclarationKind::Call),
            "data" => {
                let class = source.classes.get(&format!("data.{name}"));
                let missing = class.is_none().then_some("its provider is not installed, or does not have it");
                let why = self.choices.left_out.get(&address).map(String::as_str).or(missing);
                if let Some(why) = why {
                    let message = format!("`{address}` is left out: {why}");
                    self.warnings.push(warning(Cause::DataSource, declared, None, &message));
                    None
                } else {
                    class.map(DeclarationKind::Object)
                }
            }
            _ if instances.is_empty() && (repeat == Repeat::Once || !source.classes.contains_key(name)) => {
                let why = if name == "terraform_data" {
                    "its type is part of Terraform itself"
                } else {
                    "it is not in the state"
                };
                let message = format!("`{address}` is left out: {why}");
                self.warnings.push(warning(Cause::NotImported, declared, None, &message));
                None
            }
            _ => source.classes.get(name).map(DeclarationKind::Object),
        };
        let Some(kind) = kind else { return };
        let (outputs, symbol) = match kind {
            DeclarationKind::Object(class) => (
                fields(&class.block, Level::Resource),
                self.names.symbol(&address, &[&address, &format!("the_{address}")]),
            ),
            DeclarationKind::Call(module) => {
                let names = output_names(&module.outputs).into_iter();
                let outputs = names.map(|(key, name)| (key.to_owned(), Field::optional(name, Shape::Any)));
                (outputs.collect(), self.names.symbol(&address, &[name, &address]))
            }
        };
        let lookup = self.choices.looked_up.contains(&address).then(|| {
            let label = declared.label(1).unwrap_or_default();
            let wishes = [&format!("{name}_{label}"), &format!("looked_up_{label}")];
            self.names.symbol(&format!("values of {address}"), &wishes.map(String::as_str))
        });
        self.blocks.insert(address.clone(), (declared, Some(self.declarations.len())));
        let outputs = Rc::new(outputs);
        let dependencies = BTreeSet::new();
        self.declarations.push(Declaration {
            declared,
            address,
            symbol,
            lookup,
            kind,
            repeat,
            instances,
            outputs,
            dependencies,
        });
    }

    /// Sorts the declarations by file and line, and finds the dependencies of resources and data sources.
    ///
    /// Those of a module call are added as its inputs are translated, because Terraform allows cycles through a module
    /// and Formwork does not.
    fn order_as_written(&mut self) {
        self.declarations
            .sort_by_key(|declaration| (declaration.declared.file.clone(), declaration.declared.line));
        for (position, declaration) in self.declarations.iter().enumerate() {
            self.blocks.insert(declaration.address.clone(), (declaration.declared, Some(position)));
        }
        for position in 0..self.declarations.len() {
            let Declaration { declared, kind: DeclarationKind::Object(_), .. } = self.declarations[position]
            else {
                continue;
            };
            let mentions = Mentions::from_body(&declared.block.body);
            self.declarations[position].dependencies = self.dependencies(mentions);
        }
    }
}
