//! Finds the places where a Pkl module uses each name, so that declarations without a use can be reported.

use crate::lower::hints::members::contains;
use crate::lower::hints::scopes::Module;
use pkl_parser::ast::ExprKind;
use std::collections::HashMap;
use std::sync::Arc;

/// The code before a name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Receiver {
    None,
    /// `module`, `this` or `outer`.
    Keyword,
    Other,
}

/// A place where a name is used.
#[derive(Clone)]
pub(super) struct Mention {
    pub(super) offset: u32,
    pub(super) receiver: Receiver,
    /// The property that is read from it there, if that is all.
    reads: Option<Arc<str>>,
}

impl Mention {
    /// Whether it only reads one of these properties.
    pub(super) fn reads_one_of(&self, names: &[Arc<str>]) -> bool {
        self.reads.as_ref().is_some_and(|name| contains(names, name))
    }
}

/// The uses of each name in one module.
pub(super) type Mentions = HashMap<Arc<str>, Vec<Mention>>;

/// Indexes every name and member access of a module by its name.
pub(super) fn mentions_in(module: &Module) -> Mentions {
    // For each receiver's span, the property that is read from it.
    let mut reads = HashMap::new();
    for expr in module.ast.exprs() {
        if let ExprKind::Member { receiver, name, args: None, .. } = expr.kind {
            reads.insert(module.ast[receiver].span, module.name(name));
        }
    }
    let mut mentions = Mentions::new();
    for expr in module.ast.exprs() {
        let (name, receiver) = match expr.kind {
            ExprKind::Name(name) => (name, Receiver::None),
            ExprKind::Member { receiver, name, .. } => match module.ast[receiver].kind {
                ExprKind::Module | ExprKind::This | ExprKind::Outer => (name, Receiver::Keyword),
                _ => (name, Receiver::Other),
            },
            _ => continue,
        };
        let reads = reads.get(&expr.span).map(|name| Arc::from(*name));
        let mention = Mention { offset: expr.span.start, receiver, reads };
        mentions.entry(module.name(name).into()).or_default().push(mention);
    }
    mentions
}
