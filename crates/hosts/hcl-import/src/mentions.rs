//! Finds the declarations that a part of the configuration depends on.

use crate::scope::attribute;
use crate::translator::Translator;
use formwork_hcl::hcl::edit::expr::{Expression, Traversal};
use formwork_hcl::hcl::edit::structure::Body;
use formwork_hcl::hcl::edit::visit::{Visit, visit_traversal};
use std::collections::BTreeSet;

/// The addresses that expressions begin with, such as `local.name`, `aws_vpc.main` and `data.aws_ami.base`.
/// The second list has each of them with the attribute that is read from it.
#[derive(Clone, Default)]
pub(crate) struct Mentions(pub(crate) Vec<String>, pub(crate) Vec<Access>);

/// A use of a named value or a block.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Access {
    pub(crate) address: String,
    /// The attribute or output; `None` if the whole is used.
    pub(crate) member: Option<String>,
}

impl Visit for Mentions {
    fn visit_traversal(&mut self, node: &Traversal) {
        if let (Expression::Variable(root), Some((first, rest))) = (&node.expr, attribute(&node.operators)) {
            let (address, rest) = match (root.as_str(), attribute(rest)) {
                ("data", Some((second, rest))) => (format!("data.{first}.{second}"), rest),
                ("resource", Some((second, rest))) => (format!("{first}.{second}"), rest),
                (root, _) => (format!("{root}.{first}"), rest),
            };
            // An index or a splat may choose instances before the attribute is named.
            let member = attribute(rest).or_else(|| attribute(rest.get(1..)?));
            self.0.push(address.clone());
            self.1.push(Access { address, member: member.map(|(name, _)| name.to_owned()) });
        }
        visit_traversal(self, node);
    }
}

impl Mentions {
    pub(crate) fn from_body(body: &Body) -> Self {
        let mut mentions = Self::default();
        mentions.visit_body(body);
        mentions
    }

    pub(crate) fn from_expression(expression: &Expression) -> Self {
        let mut mentions = Self::default();
        mentions.visit_expr(expression);
        mentions
    }

    pub(crate) fn has(&self, address: &str) -> bool {
        self.0.iter().any(|own| own == address)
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
