//! Reads stacks and named policies.

use super::read::{string, text_at, view_at};
use super::{Stop, Walk, children, node};
use crate::{Policy, Stack};
use formwork_core_model::{ErrorCode, Path, SourceNode, Span};
use pkl_core::{Handle, View};

/// The members of a stack that have source locations: their keys, and their names in Pkl.
pub(super) const MEMBERS: [(&str, &str); 4] =
    [("Label", "label"), ("Alias", "alias"), ("Description", "description"), ("Policies", "policies")];

impl Walk<'_, '_, '_> {
    /// Reads a stack without its outputs, which are read once the resources are known.
    pub(super) fn stack(&mut self, value: Handle, span: Span, index: usize) -> Result<Stack, Stop> {
        let label = text_at(self.session, value, "label")?;
        let description = string(view_at(self.session, value, "description")?);
        let policies = match view_at(self.session, value, "Policies")? {
            View::Items(policies) => {
                Some(policies.into_iter().map(|policy| self.json(policy)).collect::<Result<_, _>>()?)
            }
            _ => None,
        };
        let stack = Stack {
            label,
            alias: self.optional_text(value, "alias")?,
            description: description.as_deref().map(str::to_owned),
            policies,
            safeguards: self.safeguards(value)?,
            outputs: indexmap::IndexMap::new(),
            path: Path::of(["Stacks"]).index(index),
        };
        let members = MEMBERS.into_iter().filter_map(|(key, name)| Some((key, self.own_node(value, name)?)));
        let children = children(members);
        self.nodes.stacks.push(SourceNode { span, key: None, children });
        self.stack_values.push(value);
        Ok(stack)
    }

    /// Reads a named policy. Returns `None`, after reporting it, if it has no label.
    pub(super) fn policy(&mut self, value: Handle, span: Span, index: usize) -> Result<Option<Policy>, Stop> {
        let View::String(label) = view_at(self.session, value, "label")? else {
            self.report(span, ErrorCode::MissingProperty, "A policy outside of a stack must have a label");
            return Ok(None);
        };
        let rendered = self.session.call_method(value, "render", &[])?;
        let config = self.json(rendered)?;
        self.nodes.policies.push(node(span));
        Ok(Some(Policy { label, config, path: Path::of(["Policies"]).index(index) }))
    }
}
