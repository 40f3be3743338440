//! Finds the states that a root and its modules read with `terraform_remote_state`.

use crate::constants::{Scope, text};
use crate::output_uses::used_outputs;
use crate::{Configuration, Inputs, StateConfig, TopLevelBlock};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The type of the data source.
pub const REMOTE_STATE: &str = "terraform_remote_state";
/// The most instances of one block, and of all modules, that are told apart. Further ones count as not known.
const MAX_INSTANCES: usize = 1_000;

/// A module of a root, or the root itself.
#[derive(Clone, Debug)]
pub struct ModuleCode {
    /// Its configuration.
    pub configuration: Configuration,
    /// The value of its `path.module`.
    pub path: String,
}

/// One instance of a `terraform_remote_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateRead {
    /// The address of its block, without keys.
    pub address: String,
    /// The type of its backend, if that is a constant.
    pub backend: Option<String>,
    /// The state that it reads, if that follows from constants.
    pub config: Option<StateConfig>,
    /// The outputs that the code uses; `None` if it may use any.
    pub outputs: Option<BTreeSet<String>>,
}

impl Configuration {
    /// Its `terraform_remote_state` blocks.
    pub fn remote_states(&self) -> impl Iterator<Item = &TopLevelBlock> {
        self.of_kind("data").filter(|block| block.label(0) == Some(REMOTE_STATE))
    }
}

/// The distinct reads of a root with these variables. `modules` has the code by the names of the calls that lead to it,
/// joined with dots; the root's key is empty.
pub fn state_reads(
    modules: &BTreeMap<String, ModuleCode>,
    inputs: &Inputs,
    workspace: &str,
) -> Vec<StateRead> {
    let mut search = Search { modules, workspace, found: Vec::new(), visits: 0 };
    search.visit("", inputs);
    search.found
}

struct Search<'a> {
    modules: &'a BTreeMap<String, ModuleCode>,
    workspace: &'a str,
    found: Vec<StateRead>,
    visits: usize,
}

impl Search<'_> {
    /// Adds the reads of one instance of a module, and of those that it calls.
    fn visit(&mut self, key: &str, inputs: &Inputs) {
        let modules = self.modules;
        let Some(ModuleCode { configuration, path }) = modules.get(key) else { return };
        self.visits += 1;
        let scope = Scope::new(configuration, inputs)
            .with("terraform.workspace", self.workspace.into())
            .with("tofu.workspace", self.workspace.into())
            .with("path.root", ".".into())
            .with("path.module", path.as_str().into());
        let prefix =
            if key.is_empty() { String::new() } else { format!("module.{}.", key.replace('.', ".module.")) };
        for block in configuration.remote_states() {
            let address = format!("{prefix}data.{REMOTE_STATE}.{}", block.label(1).unwrap_or_default());
            let outputs = used_outputs(configuration, block);
            for instance in instances(&scope, block).unwrap_or_else(|| vec![scope.clone()]) {
                let backend = instance.argument(block, "backend").as_ref().and_then(text);
                let config = backend.as_deref().and_then(|backend| config_of(&instance, block, backend));
                let read = StateRead { address: address.clone(), backend, config, outputs: outputs.clone() };
                if !self.found.contains(&read) {
                    self.found.push(read);
                }
            }
        }
        for call in configuration.of_kind("module") {
            let name = call.label(0).unwrap_or_default();
            let called = if key.is_empty() { name.to_owned() } else { format!("{key}.{name}") };
            if !self.has_reads(&called) {
                continue;
            }
            let known = instances(&scope, call).filter(|all| self.visits + all.len() <= MAX_INSTANCES);
            for instance in known.unwrap_or_else(|| vec![scope.clone()]) {
                let names = call.block.body.attributes().map(|argument| argument.key.as_str());
                let passed: Inputs =
                    names.map(|own| (own.to_owned(), instance.argument(call, own))).collect();
                self.visit(&called, &passed);
            }
        }
    }

    /// Whether a module, or one below it, reads a state.
    fn has_reads(&self, key: &str) -> bool {
        let below = format!("{key}.");
        let mut within = self.modules.iter().filter(|(own, _)| *own == key || own.starts_with(&below));
        within.any(|(_, module)| module.configuration.remote_states().next().is_some())
    }
}

/// The scope of each instance of a block; `None` if its `count` or `for_each` is not a constant.
fn instances<'a>(scope: &Scope<'a>, block: &TopLevelBlock) -> Option<Vec<Scope<'a>>> {
    if block.attribute("count").is_some() {
        let count: usize = text(&scope.argument(block, "count")?)?.parse().ok()?;
        let numbered = |index: usize| scope.clone().with("count.index", index.into());
        return (count <= MAX_INSTANCES).then(|| (0..count).map(numbered).collect());
    }
    if block.attribute("for_each").is_none() {
        return Some(vec![scope.clone()]);
    }
    let entries: Vec<(Value, Value)> = match scope.argument(block, "for_each")? {
        Value::Array(items) => items.into_iter().map(|item| (item.clone(), item)).collect(),
        Value::Object(members) => members.into_iter().map(|(key, value)| (key.into(), value)).collect(),
        _ => return None,
    };
    let keyed = |(key, value): (Value, Value)| scope.clone().with("each.key", key).with("each.value", value);
    (entries.len() <= MAX_INSTANCES).then(|| entries.into_iter().map(keyed).collect())
}

fn config_of(scope: &Scope<'_>, block: &TopLevelBlock, backend: &str) -> Option<StateConfig> {
    let workspace = if block.attribute("workspace").is_some() {
        scope.argument(block, "workspace")?
    } else {
        Value::Null
    };
    let workspace = text(&workspace).unwrap_or_default();
    StateConfig::new(backend, &workspace, |name| scope.member(block, "config", name))
}
