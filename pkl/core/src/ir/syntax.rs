//! The syntax tree of a module. A tree from the cache is decoded on first access, by whichever thread needs it.

use pkl_parser::ast::{self, Ast};
use std::ops::Deref;
use std::sync::LazyLock;

type Read = Box<dyn FnOnce() -> (Ast, ast::Module) + Send>;

/// The nodes of a module, and their root.
#[derive(Debug)]
pub(crate) struct Syntax(LazyLock<(Ast, ast::Module), Read>);

impl Syntax {
    /// Wraps a tree that is already parsed.
    pub(crate) fn new(ast: Ast, root: ast::Module) -> Self {
        Self::lazy(move || (ast, root))
    }

    /// A tree that is read when it is needed.
    pub(crate) fn lazy(read: impl FnOnce() -> (Ast, ast::Module) + Send + 'static) -> Self {
        Self(LazyLock::new(Box::new(read)))
    }

    /// The nodes and their root.
    pub(crate) fn whole(&self) -> &(Ast, ast::Module) {
        &self.0
    }

    pub(crate) fn root(&self) -> ast::Module {
        self.whole().1
    }
}

impl Deref for Syntax {
    type Target = Ast;

    #[inline]
    fn deref(&self) -> &Ast {
        &self.whole().0
    }
}
