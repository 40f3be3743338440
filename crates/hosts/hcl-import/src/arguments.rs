//! Reads an argument from the declaration of its resource, where a reference would come too late.
//!
//! Terraform knows `aws_vpc.main.cidr_block` while it plans, since the configuration sets it, and so can pass it to any
//! function or loop. A reference is known only during the apply.

use crate::Cause;
use crate::declarations::DeclarationKind;
use crate::mentions::Mentions;
use crate::shape::Shape;
use crate::term::{Term, Translated, Ty};
use crate::translator::Translator;
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::TopLevelBlock;
use std::collections::BTreeSet;

/// Tracks the arguments that are read directly from a declaration, in place of references.
#[derive(Default)]
pub(crate) struct DirectReads {
    is_on: bool,
    /// The declarations that were read. Nothing refers to them there, so their readers need `dependsOn`.
    pub(crate) from: BTreeSet<usize>,
}

/// Whether `ignore_changes` may let an argument differ from its configuration.
fn may_be_ignored(declared: &TopLevelBlock, key: &str) -> bool {
    let mut lists = declared
        .block
        .body
        .get_blocks("lifecycle")
        .filter_map(|block| block.body.get_attribute("ignore_changes"));
    lists.any(|list| list.value.as_array().is_none() || list.value.to_string().contains(key))
}

impl Translator<'_> {
    /// Runs `translate` with references. If it needs a value before the apply, runs it again with direct reads.
    pub(crate) fn with_references_or_arguments(
        &mut self,
        translate: impl Fn(&mut Self) -> Translated,
    ) -> Translated {
        let gap = match translate(self) {
            Err(gap) if gap.cause == Cause::KnownAfterApply && !self.direct_reads.is_on => gap,
            settled => return settled,
        };
        self.direct_reads.is_on = true;
        let second = translate(self);
        self.direct_reads.is_on = false;
        second.or(Err(gap))
    }

    /// Reads the argument `key` directly from `of`, an instance of the declaration at `position`.
    ///
    /// Returns `None` unless direct reads are on, and the argument is a scalar that needs no resource and no secret.
    pub(crate) fn argument(&mut self, of: &Term, position: usize, key: &str) -> Option<Term> {
        let declaration = &self.declarations[position];
        if !self.direct_reads.is_on
            || declaration.is_data()
            || !matches!(declaration.kind, DeclarationKind::Object(_))
        {
            return None;
        }
        let field = declaration.outputs.get(key).filter(|field| !field.is_secret && !field.is_write_only)?;
        let ty = match field.shape {
            Shape::Text => Ty::Text,
            Shape::Number => Ty::Number,
            Shape::Bool => Ty::Bool,
            _ => return None,
        };
        let mut mentions = Mentions::from_expression(declaration.declared.attribute(key)?);
        // `each.key` and `each.value` belong to the loop of the resource that is read, not to the reader's loop.
        mentions.0.retain(|address| !address.starts_with("each."));
        let is_known =
            self.dependencies(mentions.clone()).is_empty() && self.secret_variables(mentions).is_empty();
        if !is_known || may_be_ignored(declaration.declared, key) {
            return None;
        }
        let property = of.then(&format!(".{}", pkl_data::identifier::in_source(&field.name)), Ty::Plain);
        self.direct_reads.from.insert(position);
        Some(self.unary_helper("known", &property, ty).framed(HOLE))
    }
}
