//! Finds the dependencies between the resources and data sources of a module and of those that it calls.
//!
//! A reference may lead through locals, variables, outputs and module calls. Each of those is a symbol here, with an
//! address such as `module.net.local.zones`, and only resources and data sources remain in the result.

use crate::{Configuration, TopLevelBlock};
use hcl::edit::expr::{Expression, TraversalOperator};
use hcl::edit::visit::{Visit, visit_expr};
use std::collections::{BTreeMap, BTreeSet};

/// The symbol that all blocks of a called module wait for.
const CALL: &str = "(call)";
/// The arguments of a `module` block that apply to all blocks of the called module.
const META_ARGUMENTS: [&str; 3] = ["count", "for_each", "depends_on"];

/// The address of each resource and data source, without keys, with those that it depends on directly. Each comes after its
/// dependencies. `modules` has the configurations by the names of the calls that lead to them, joined with dots.
pub fn dependencies(modules: &BTreeMap<String, Configuration>) -> Vec<(String, BTreeSet<String>)> {
    let mut symbols = Symbols::default();
    for (key, configuration) in modules {
        let prefix =
            if key.is_empty() { String::new() } else { format!("module.{}.", key.replace('.', ".module.")) };
        for declared in &configuration.blocks {
            symbols.declare(&prefix, declared);
        }
    }
    let mut waiting: Vec<_> =
        symbols.objects.iter().map(|address| (address.clone(), symbols.objects_used_by(address))).collect();
    let mut ordered = Vec::new();
    let mut placed = BTreeSet::new();
    while !waiting.is_empty() {
        let (ready, rest): (Vec<_>, Vec<_>) =
            waiting.into_iter().partition(|(_, used)| used.is_subset(&placed));
        // The program rejects a cycle, and a graph helps to find it.
        if ready.is_empty() {
            ordered.extend(rest);
            break;
        }
        placed.extend(ready.iter().map(|(address, _)| address.clone()));
        ordered.extend(ready);
        waiting = rest;
    }
    ordered
}

#[derive(Default)]
struct Symbols {
    /// The references of each symbol, as full addresses that may go on with attributes.
    references: BTreeMap<String, Vec<String>>,
    /// The symbols that are resources or data sources.
    objects: BTreeSet<String>,
}

impl Symbols {
    /// Adds the symbols of a block, in the module whose addresses begin with `prefix`.
    fn declare(&mut self, prefix: &str, declared: &TopLevelBlock) {
        let search = || References { prefix, is_json: declared.is_json(), found: Vec::new() };
        let references_in = |value: &Expression| {
            let mut references = search();
            references.visit_expr(value);
            references.found
        };
        let name = match (declared.kind(), declared.label(0), declared.label(1)) {
            ("resource", Some(kind), Some(name)) => format!("{kind}.{name}"),
            (mode @ ("data" | "ephemeral"), Some(kind), Some(name)) => format!("{mode}.{kind}.{name}"),
            ("output", Some(name), _) => format!("output.{name}"),
            ("module", Some(name), _) => {
                let called = format!("{prefix}module.{name}");
                for argument in declared.block.body.attributes() {
                    let key = argument.key.as_str();
                    let symbol = if META_ARGUMENTS.contains(&key) {
                        format!("{called}.{CALL}")
                    } else {
                        format!("{called}.var.{key}")
                    };
                    self.add(symbol, references_in(&argument.value));
                }
                self.add(format!("{called}.{CALL}"), vec![format!("{prefix}{CALL}")]);
                self.add_member(prefix, called);
                return;
            }
            ("locals", ..) => {
                for local in declared.block.body.attributes() {
                    self.add(format!("{prefix}local.{}", local.key.as_str()), references_in(&local.value));
                }
                return;
            }
            _ => return,
        };
        let address = format!("{prefix}{name}");
        let mut references = search();
        references.visit_body(&declared.block.body);
        if matches!(declared.kind(), "resource" | "data") {
            references.found.push(format!("{prefix}{CALL}"));
            self.objects.insert(address.clone());
        }
        self.add(address.clone(), references.found);
        self.add_member(prefix, address);
    }

    fn add(&mut self, symbol: String, references: Vec<String>) {
        self.references.entry(symbol).or_default().extend(references);
    }

    /// Makes a reference to the whole module at `prefix` reach one of its symbols.
    fn add_member(&mut self, prefix: &str, symbol: String) {
        if let Some(module) = prefix.strip_suffix('.') {
            self.add(module.to_owned(), vec![symbol]);
        }
    }

    /// The symbol that a reference begins with; `None` for one such as `each.key`.
    fn resolve<'r>(&self, reference: &'r str) -> Option<&'r str> {
        let mut symbol = reference;
        while !self.references.contains_key(symbol) {
            symbol = symbol.rsplit_once('.')?.0;
        }
        // An unknown name inside a called module must not stand for that whole module.
        let is_module = symbol.rsplit('.').nth(1) == Some("module") && !self.objects.contains(symbol);
        (!is_module || symbol == reference).then_some(symbol)
    }

    /// The resources and data sources that one of them reaches without passing another.
    fn objects_used_by(&self, address: &str) -> BTreeSet<String> {
        let mut used = BTreeSet::new();
        let mut seen = BTreeSet::from([address]);
        let mut open = vec![address];
        while let Some(symbol) = open.pop() {
            let references = self.references.get(symbol).into_iter().flatten();
            for next in references.filter_map(|reference| self.resolve(reference)) {
                if !seen.insert(next) {
                    continue;
                }
                if self.objects.contains(next) {
                    used.insert(next.to_owned());
                } else {
                    open.push(next);
                }
            }
        }
        used
    }
}

/// Collects the references in expressions.
struct References<'p> {
    prefix: &'p str,
    /// Whether strings hold the expressions, as in the JSON syntax.
    is_json: bool,
    found: Vec<String>,
}

impl References<'_> {
    fn add(&mut self, names: &[&str]) {
        let reference = match names {
            ["module", call, output, ..] => format!("module.{call}.output.{output}"),
            _ => names.join("."),
        };
        self.found.push(format!("{}{reference}", self.prefix));
    }
}

impl Visit for References<'_> {
    fn visit_expr(&mut self, expression: &Expression) {
        match expression {
            Expression::Traversal(traversal) => {
                if let Some(first) = traversal.expr.as_variable() {
                    let mut names = vec![first.as_str()];
                    for operator in &traversal.operators {
                        if let TraversalOperator::GetAttr(name) = operator.value() {
                            names.push(name.as_str());
                        }
                    }
                    self.add(&names);
                }
            }
            Expression::String(text) if self.is_json => {
                let is_outside = |character: char| !character.is_alphanumeric() && !"_-.".contains(character);
                for word in text.value().split(is_outside).filter(|word| word.contains('.')) {
                    self.add(&word.split('.').collect::<Vec<_>>());
                }
            }
            _ => {}
        }
        visit_expr(self, expression);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOT: &str = r#"
resource "a_b" "net" {}
data "a_b" "image" {}
locals { id = "net-${a_b.net.id}" }
module "app" {
  source     = "./app"
  net        = local.id
  depends_on = [data.a_b.image]
}
resource "a_b" "name" { to = module.app["eu"].address }
resource "a_b" "last" { depends_on = [module.app] }
"#;
    const APP: &str = r#"{
  "resource": { "a_b": { "host": { "net": "${var.net}" }, "log": { "name": "${each.key}" } } },
  "output": { "address": { "value": "${a_b.host.address}" } }
}"#;

    #[test]
    fn references_lead_through_locals_variables_and_outputs() {
        let module = |key: &str, file: &str, text: &str| {
            let files = BTreeMap::from([(file.to_owned(), text.to_owned())]);
            (key.to_owned(), Configuration::parse(&files).expect("it is well formed"))
        };
        let modules = BTreeMap::from([module("", "main.tf", ROOT), module("app", "main.tf.json", APP)]);
        let lines: Vec<String> = dependencies(&modules)
            .into_iter()
            .map(|(address, used)| format!("{address}: {}", Vec::from_iter(used).join(" ")))
            .collect();
        assert_eq!(
            lines,
            [
                "a_b.net: ",
                "data.a_b.image: ",
                "module.app.a_b.host: a_b.net data.a_b.image",
                "module.app.a_b.log: data.a_b.image",
                "a_b.last: module.app.a_b.host module.app.a_b.log",
                "a_b.name: module.app.a_b.host",
            ]
        );
    }
}
