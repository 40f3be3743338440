//! The parsers of `pkl:json` and `pkl:yaml`.

use pkl_data::read::{json, yaml};
use pkl_data::tree::{Member, Tree};

use super::Table;
use super::render::{count, flag, text};
use crate::convert::{Converters, Step};
use crate::error::{ErrorCode, Failure, Raised, Result};
use crate::value::Value;
use crate::vm::Vm;
use rustc_hash::FxHashMap;

pub(super) static METHODS: Table = &[
    ("pkl.json#Parser.parse", parse_json),
    ("pkl.yaml#Parser.parse", parse_yaml),
    ("pkl.yaml#Parser.parseAll", parse_all_yaml),
];

/// The text of a `Resource` or `String`.
fn source(vm: &mut Vm<'_>, value: Value) -> Result<String> {
    match value {
        Value::String(id) => Ok(vm.heap.text(id).to_owned()),
        resource => text(vm, resource, "text"),
    }
}

fn parse_json(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let source = source(vm, args[0])?;
    let use_mapping = flag(vm, this, "useMapping")?;
    let tree = json::parse(&source, use_mapping).map_err(|error| {
        Raised::new(ErrorCode::Parse, "Error parsing JSON document.").with_hint(error.to_string())
    })?;
    ValueBuilder::new(vm, this, None)?.value(vm, tree)
}

fn yaml_options(vm: &mut Vm<'_>, this: Value) -> Result<yaml::Options> {
    let max_collection_aliases = count(vm, this, "maxCollectionAliases")?;
    Ok(yaml::Options {
        mode: yaml::Mode::parse(&text(vm, this, "mode")?).unwrap_or_default(),
        use_mapping: flag(vm, this, "useMapping")?,
        max_collection_aliases,
        ..yaml::Options::default()
    })
}

/// The error for YAML that cannot be parsed. An exceeded limit is named in the message, other causes in the hint.
fn yaml_failure(error: &yaml::YamlError) -> Failure {
    if error.is_limit {
        Raised::new(ErrorCode::Parse, format!("Error parsing YAML document: {error}"))
    } else {
        Raised::new(ErrorCode::Parse, "Error parsing YAML document.").with_hint(error.to_string())
    }
}

fn parse_yaml(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let source = source(vm, args[0])?;
    let options = yaml_options(vm, this)?;
    let (documents, aliases) =
        yaml::parse_with_aliases(&source, &options).map_err(|error| yaml_failure(&error))?;
    let tree = yaml::only(documents).map_err(|error| yaml_failure(&error))?;
    ValueBuilder::new(vm, this, Some(aliases))?.value(vm, tree)
}

fn parse_all_yaml(vm: &mut Vm<'_>, this: Value, args: &[Value]) -> Result<Value> {
    let source = source(vm, args[0])?;
    let options = yaml_options(vm, this)?;
    let (documents, aliases) =
        yaml::parse_with_aliases(&source, &options).map_err(|error| yaml_failure(&error))?;
    let mut builder = ValueBuilder::new(vm, this, Some(aliases))?;
    let items = documents.into_iter().map(|document| builder.value(vm, document)).collect::<Result<_>>()?;
    Ok(Value::List(vm.heap.add_list(items)))
}

/// Turns parsed trees into heap values, applying the parser's converters from the leaves up.
struct ValueBuilder {
    converters: Option<Converters>,
    /// Whether keys are converted too, as those of YAML are.
    converts_keys: bool,
    path: Vec<Step>,
    /// For each alias of a collection the node that it repeats, both by their numbers in the text.
    aliases: FxHashMap<usize, usize>,
    /// The collections so far, if there are aliases. What is in one is converted where it is first written.
    made: FxHashMap<usize, Value>,
    /// The number of the next node. Nodes, including keys, are numbered in the order of the text.
    next: usize,
}

impl ValueBuilder {
    /// A builder for the converters of `parser`. `yaml_aliases` is `None` for JSON.
    fn new(vm: &mut Vm<'_>, parser: Value, yaml_aliases: Option<yaml::Aliases>) -> Result<Self> {
        Ok(Self {
            converters: Converters::of_renderer(vm, parser)?,
            converts_keys: yaml_aliases.is_some(),
            path: Vec::new(),
            aliases: yaml_aliases.into_iter().flatten().collect(),
            made: FxHashMap::default(),
            next: 0,
        })
    }

    /// Builds a tree's value, and applies the converter for its class or path.
    fn value(&mut self, vm: &mut Vm<'_>, tree: Tree) -> Result<Value> {
        let made = self.unconverted(vm, tree)?;
        self.converters.as_ref().map_or(Ok(made), |converters| converters.convert(vm, made, &self.path))
    }

    /// Builds a tree's value with its members converted, but not the value itself.
    fn unconverted(&mut self, vm: &mut Vm<'_>, tree: Tree) -> Result<Value> {
        vm.tick()?;
        vm.check_stack()?;
        let number = self.next;
        self.next += 1;
        // A YAML alias reuses the value that was built for its anchor.
        if let Some(&repeated) = self.aliases.get(&number).and_then(|first| self.made.get(first)) {
            return Ok(repeated);
        }
        let made = match tree {
            Tree::Bool(value) => return Ok(Value::boolean(value)),
            Tree::Int(value) => return Ok(Value::Int(value)),
            Tree::Float(value) => return Ok(Value::Float(value)),
            Tree::String(text) => return Ok(vm.heap.string(text)),
            Tree::Bytes(bytes) => return Ok(Value::Bytes(vm.heap.add_bytes(bytes))),
            Tree::Listing(elements) => {
                let items = (0..).zip(elements).map(|(index, tree)| self.at(vm, Step::Element(index), tree));
                let items = items.collect::<Result<Vec<_>>>()?;
                vm.make_listing(&items)?
            }
            Tree::Mapping(entries) => {
                let entries = entries.into_iter().map(|(key, tree)| self.entry(vm, key, tree));
                let entries = entries.collect::<Result<Vec<_>>>()?;
                if self.converters.is_some() {
                    // Converted keys may be equal.
                    let map = vm.make_map(&entries)?;
                    vm.call_method(map, vm.store.symbol("toMapping"), &[])?
                } else {
                    vm.make_mapping(&entries)?
                }
            }
            Tree::Dynamic(members) => self.dynamic(vm, members)?,
            _ => return Ok(Value::NULL),
        };
        if !self.aliases.is_empty() {
            self.made.insert(number, made);
        }
        Ok(made)
    }

    /// Builds a `Dynamic`, in which keys that are strings after conversion become properties.
    fn dynamic(&mut self, vm: &mut Vm<'_>, members: Vec<Member>) -> Result<Value> {
        let mut properties = Vec::new();
        let mut entries = Vec::new();
        let mut elements = Vec::new();
        for member in members {
            let (key, tree) = match member {
                Member::Property(name, tree) if !self.converts_keys || self.converters.is_none() => {
                    // The key is not built as a value, but still counts as a node.
                    let name = vm.store.symbol(&name);
                    self.next += 1;
                    properties.push((name, self.at(vm, Step::Property(name), tree)?));
                    continue;
                }
                Member::Property(name, tree) => (Tree::String(name), tree),
                Member::Entry(key, tree) => (key, tree),
                Member::Element(tree) => {
                    elements.push(self.value(vm, tree)?);
                    continue;
                }
            };
            match self.entry(vm, key, tree)? {
                (Value::String(name), value) => properties.push((vm.store.symbol(vm.heap.text(name)), value)),
                entry => entries.push(entry),
            }
        }
        vm.make_dynamic(&properties, &entries, &elements)
    }

    /// Builds and converts a key and its value. In converter paths a key counts as a property, even in a `Mapping`.
    fn entry(&mut self, vm: &mut Vm<'_>, key: Tree, tree: Tree) -> Result<(Value, Value)> {
        let path = std::mem::take(&mut self.path);
        let key = self.unconverted(vm, key)?;
        self.path = path;
        let Some(converters) = &self.converters else { return Ok((key, self.value(vm, tree)?)) };
        let converted = if self.converts_keys { converters.convert_key(vm, key)? } else { key };
        let name = vm.store.symbol(if let Value::String(id) = key { vm.heap.text(id) } else { "*" });
        Ok((converted, self.at(vm, Step::Property(name), tree)?))
    }

    /// Builds and converts a member's value, with `step` added to the path.
    fn at(&mut self, vm: &mut Vm<'_>, step: Step, tree: Tree) -> Result<Value> {
        self.path.push(step);
        let made = self.value(vm, tree)?;
        self.path.pop();
        Ok(made)
    }
}
