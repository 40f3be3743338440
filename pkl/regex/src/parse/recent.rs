//! A per-thread cache of recently parsed large character classes. Generated patterns mostly differ in their literals,
//! and a class like `[\w\p{L}]` takes far longer to compute, and more memory, than all the rest.

use std::cell::RefCell;

use super::{Flags, Parser, Result, Token};
use crate::ast::Node;
use crate::set::CharSet;

/// How many classes a thread remembers.
const REMEMBERED: usize = 16;

/// A cached set, with the tokens and flags that it was parsed from.
struct Recent {
    written: Vec<Token>,
    flags: Flags,
    set: CharSet,
}

thread_local! {
    static RECENT: RefCell<Vec<Recent>> = const { RefCell::new(Vec::new()) };
}

impl Parser<'_> {
    /// Parses the next class or escape with `read`, unless the cache has one with the same spelling and flags. The
    /// result must not depend on the tokens after it.
    pub(super) fn parse_cached(&mut self, read: impl FnOnce(&mut Self) -> Result<Node>) -> Result<Node> {
        let start = self.at;
        let flags = self.flags;
        let spelling = |token: &Token| (token.character, token.is_quoted);
        let is_next = |recent: &&Recent| {
            let next = self.tokens[start..].iter().take(recent.written.len());
            recent.flags == flags && next.map(spelling).eq(recent.written.iter().map(spelling))
        };
        let known = RECENT.with_borrow(|all| {
            all.iter().find(is_next).map(|entry| (entry.written.len(), entry.set.clone()))
        });
        if let Some((length, set)) = known {
            self.at += length;
            return Ok(Node::Set(set));
        }
        // Only large sets are cached. The oldest entry makes room.
        let node = read(self)?;
        if let Node::Set(set) = &node
            && set.is_large()
        {
            let recent = Recent { written: self.tokens[start..self.at].to_vec(), flags, set: set.clone() };
            RECENT.with_borrow_mut(|all| {
                all.truncate(REMEMBERED - 1);
                all.insert(0, recent);
            });
        }
        Ok(node)
    }
}
