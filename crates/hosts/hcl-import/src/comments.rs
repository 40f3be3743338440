//! Copies comments from HCL to Pkl. A comment inside an expression moves above its argument.

use crate::literals::strings;
use crate::names::comment;
use crate::translator::Translator;
use formwork_hcl::TopLevelBlock;
use formwork_hcl::hcl::edit::expr::{Array, Expression, FuncArgs, Object, ObjectKey};
use formwork_hcl::hcl::edit::structure::{Attribute, Block, Body};
use formwork_hcl::hcl::edit::visit::{self, Visit};
use formwork_hcl::hcl::edit::{Decorate, RawString};

/// The lines of some comments, without `#`, `//` or `/*`.
#[derive(Default)]
pub(crate) struct Comments(Vec<String>);

impl Comments {
    /// The comments above a block, and beside its last line.
    pub(crate) fn around(block: &Block) -> Self {
        let mut comments = Self::default();
        comments.inside(block, |_| {});
        comments
    }

    /// The comments that `visit` collects.
    pub(crate) fn found(visit: impl FnOnce(&mut Self)) -> Self {
        let mut comments = Self::default();
        visit(&mut comments);
        comments
    }

    /// Adds the comments in the space between two tokens.
    pub(crate) fn add(&mut self, space: Option<&RawString>) {
        let mut rest = space.map_or("", |space| space.trim_start());
        loop {
            if let Some(open) = rest.strip_prefix("/*") {
                let (text, after) = open.split_once("*/").unwrap_or((open, ""));
                let lines = text.trim_matches(['*', ' ', '\t', '\n']).lines();
                self.0.extend(lines.map(|line| line.trim().trim_start_matches('*').trim_start().to_owned()));
                rest = after.trim_start();
            } else if let Some(open) = rest.strip_prefix('#').or_else(|| rest.strip_prefix("//")) {
                let (line, after) = open.split_once('\n').unwrap_or((open, ""));
                self.0.push(line.strip_prefix(' ').unwrap_or(line).to_owned());
                rest = after.trim_start();
            } else {
                return;
            }
        }
    }

    /// Adds the comments before a node, those that `visit` finds in it, and those after it.
    fn inside(&mut self, node: &impl Decorate, visit: impl FnOnce(&mut Self)) {
        self.add(node.decor().prefix());
        visit(self);
        self.add(node.decor().suffix());
    }
}

impl Visit for Comments {
    fn visit_body(&mut self, node: &Body) {
        self.inside(node, |this| visit::visit_body(this, node));
    }

    fn visit_attr(&mut self, node: &Attribute) {
        self.inside(node, |this| visit::visit_attr(this, node));
    }

    fn visit_block(&mut self, node: &Block) {
        self.inside(node, |this| visit::visit_block(this, node));
    }

    fn visit_expr(&mut self, node: &Expression) {
        self.inside(node, |this| visit::visit_expr(this, node));
    }

    fn visit_array(&mut self, node: &Array) {
        visit::visit_array(self, node);
        self.add(Some(node.trailing()));
    }

    fn visit_object(&mut self, node: &Object) {
        visit::visit_object(self, node);
        self.add(Some(node.trailing()));
    }

    fn visit_object_key(&mut self, node: &ObjectKey) {
        self.inside(node, |_| {});
    }

    fn visit_func_args(&mut self, node: &FuncArgs) {
        visit::visit_func_args(self, node);
        self.add(Some(node.trailing()));
    }
}

impl Translator<'_> {
    /// The lines of some comments in Pkl, except those that have a secret.
    pub(crate) fn comment_lines(&self, comments: &Comments) -> Vec<String> {
        let sensitive = self.variables.iter().filter(|variable| variable.sensitive || variable.ephemeral);
        let secrets: Vec<&str> =
            sensitive.flat_map(|variable| strings(&self.source.variables[&variable.name])).collect();
        let is_public = |line: &&String| {
            !self.withheld.occurs_in(line)
                && secrets.iter().all(|secret| secret.is_empty() || !line.contains(secret))
        };
        comments.0.iter().filter(is_public).map(|line| comment(line).trim_end().to_owned()).collect()
    }

    /// Like [`Self::comment_lines`], as one string with a newline after each line.
    pub(crate) fn comment_text(&self, comments: &Comments) -> String {
        self.comment_lines(comments).into_iter().map(|line| line + "\n").collect()
    }

    /// The text of all comments of a block whose body has no counterpart, and of its `description` if it is an output.
    pub(crate) fn block_comments(&self, declared: &TopLevelBlock) -> String {
        let mut comments = Comments::found(|comments| comments.visit_block(&declared.block));
        let description = if declared.kind() == "output" { declared.attribute("description") } else { None };
        if let Some(serde_json::Value::String(text)) = description.and_then(formwork_hcl::literal) {
            comments.0.extend(text.trim().lines().map(str::to_owned));
        }
        self.comment_text(&comments)
    }

    /// The text of the comments of a local. The first one has those of its block too.
    pub(crate) fn local_comments(&self, declared: &TopLevelBlock, name: &str) -> String {
        let body = &declared.block.body;
        let is_first = body.attributes().next().is_some_and(|first| first.has_key(name));
        let mut comments = if is_first { Comments::around(&declared.block) } else { Comments::default() };
        if let Some(local) = body.get_attribute(name) {
            comments.visit_attr(local);
        }
        self.comment_text(&comments)
    }
}
