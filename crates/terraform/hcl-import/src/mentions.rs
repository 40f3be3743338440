//! Finds the declarations that a part of the configuration depends on.

use crate::scope::attribute;
use crate::translator::Translator;
use formwork_hcl::hcl::edit::expr::{Expression, Traversal};
use formwork_hcl::hcl::edit::visit::{Visit, visit_traversal};
use std::collections::BTreeSet;

/// The addresses that expressions begin with, such as `local.name`, `aws_vpc.main` and `data.aws_ami.base`.
#[derive(Clone, Default)]
pub(crate) struct Mentions(pub(crate) Vec<String>);

impl Visit for Mentions {
    fn visit_traversal(&mut self, node: &Traversal) {
        if let (Expression::Variable(root), Some((first, rest))) = (&node.expr, attribute(&node.operators)) {
            self.0.push(match (root.as_str(), attribute(rest)) {
                ("data", Some((second, _))) => format!("data.{first}.{second}"),
                ("resource", Some((second, _))) => format!("{first}.{second}"),
                (root, _) => format!("{root}.{first}"),
            });
        }
        visit_traversal(self, node);
    }
}

impl Mentions {
    pub(crate) fn of(expression: &Expression) -> Self {
        let mut mentions = Self::default();
        mentions.visit_expr(expression);
        mentions
    }

    /// Whether the value differs between the instances of its block.
    pub(crate) fn vary(&self) -> bool {
        self.0.iter().any(|address| address.starts_with("each.") || address == "count.index")
    }
}

impl Translator<'_> {
    /// These addresses and all that they lead to, through locals, `each.value` and blocks that the forma does not
    /// declare.
    pub(crate) fn reached(&self, mut open: Mentions) -> BTreeSet<String> {
        let mut seen = BTreeSet::new();
        while let Some(address) = open.0.pop() {
            let local = address
                .strip_prefix("local.")
                .and_then(|name| self.locals.get(name))
                .map(|(_, value)| *value);
            let over = if address == "each.value" {
                self.current.and_then(|declared| declared.attribute("for_each"))
            } else {
                None
            };
            match (local.or(over), self.blocks.get(&address)) {
                _ if seen.contains(&address) => {}
                (Some(expression), _) => open.visit_expr(expression),
                (_, Some((declared, None))) => open.visit_body(&declared.block.body),
                _ => {}
            }
            seen.insert(address);
        }
        seen
    }

    /// The positions of the declarations that some mentions lead to.
    pub(crate) fn dependencies(&self, mentions: Mentions) -> BTreeSet<usize> {
        self.reached(mentions).iter().filter_map(|address| self.blocks.get(address)?.1).collect()
    }

    /// Whether one declaration depends on another, directly or not.
    pub(crate) fn reaches(&self, from: usize, to: usize) -> bool {
        let mut seen = BTreeSet::new();
        let mut open = vec![from];
        while let Some(next) = open.pop() {
            if seen.insert(next) {
                open.extend(&self.declarations[next].dependencies);
            }
        }
        seen.contains(&to)
    }
}
