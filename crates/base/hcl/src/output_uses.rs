//! Finds the outputs that a module takes from a `terraform_remote_state`.

use crate::constants::text;
use crate::{Configuration, REMOTE_STATE, TopLevelBlock, literal};
use hcl::edit::expr::{Expression, TraversalOperator};
use hcl::edit::visit::{Visit, visit_expr};
use std::collections::{BTreeMap, BTreeSet};

/// The most locals that are followed from one to the next. It also ends a cycle.
const MAX_ALIASES: usize = 16;

/// The names and keys of a reference. A computed key or a splat is `None`.
pub type Steps = Vec<Option<String>>;

/// The names of the outputs that a module selects from a block; `None` if it computes a name, or passes them on as a whole.
pub(crate) fn used_outputs(configuration: &Configuration, read: &TopLevelBlock) -> Option<BTreeSet<String>> {
    let mut references = References::default();
    for declared in &configuration.blocks {
        // The templates of the JSON syntax are not parsed, and may use any local.
        if declared.is_json() {
            return None;
        }
        references.add_block(declared);
    }
    let own = ["data", REMOTE_STATE, read.label(1)?].map(|name| Some(name.to_owned()));
    let has_key = read.attribute("count").or_else(|| read.attribute("for_each")).is_some();
    let mut names = BTreeSet::new();
    for steps in &references.used {
        let steps = references.expanded(steps.clone())?;
        let Some(rest) = steps.strip_prefix(&own[..]) else { continue };
        match rest.get(usize::from(has_key)..)? {
            [Some(holder), Some(name), ..] if holder == "outputs" => {
                names.insert(name.clone());
            }
            [Some(argument), ..] if argument != "outputs" => {}
            _ => return None,
        }
    }
    Some(names)
}

#[derive(Default)]
struct References {
    used: Vec<Steps>,
    /// The locals that are only another name for a reference, such as `net = data.terraform_remote_state.net.outputs`.
    aliases: BTreeMap<String, Steps>,
}

impl References {
    fn add_block(&mut self, declared: &TopLevelBlock) {
        if declared.kind() != "locals" {
            self.visit_body(&declared.block.body);
            return;
        }
        for local in declared.block.body.attributes() {
            if let Some(steps) = steps_of(&local.value) {
                self.aliases.insert(local.key.as_str().to_owned(), steps);
            }
            // This visits only the parts of the value, such as a computed key.
            visit_expr(self, &local.value);
        }
    }

    /// A reference without the aliases at its start; `None` if there are too many.
    fn expanded(&self, mut steps: Steps) -> Option<Steps> {
        for _ in 0..MAX_ALIASES {
            let [Some(scope), Some(name), rest @ ..] = &steps[..] else { return Some(steps) };
            let Some(alias) = self.aliases.get(name).filter(|_| scope == "local") else { return Some(steps) };
            steps = [&alias[..], rest].concat();
        }
        None
    }
}

impl Visit for References {
    fn visit_expr(&mut self, expression: &Expression) {
        self.used.extend(steps_of(expression));
        visit_expr(self, expression);
    }
}

/// The steps of an expression, if it is a reference.
pub fn steps_of(expression: &Expression) -> Option<Steps> {
    let Expression::Traversal(traversal) = expression else { return None };
    let Expression::Variable(start) = &traversal.expr else { return None };
    let mut steps = vec![Some(start.as_str().to_owned())];
    for operator in &traversal.operators {
        steps.push(match operator.value() {
            TraversalOperator::GetAttr(name) => Some(name.as_str().to_owned()),
            TraversalOperator::Index(key) => literal(key).as_ref().and_then(text),
            _ => None,
        });
    }
    Some(steps)
}
