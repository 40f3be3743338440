//! Lays out the gaps between the members of a block (a module, class or object): line ends, blank lines and comments.

use pkl_parser::TokenKind;

use super::{Builder, is_comment};
use crate::layout::Piece;

/// Where in a block a gap is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GapPosition {
    /// Before the first member.
    First,
    /// After a module's declaration or its imports, and before more.
    AfterHeader,
    /// Between two members.
    Between,
    /// After the last member.
    Last,
    /// In a block without members.
    Only,
}

/// The kind of a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Block {
    /// All of a module: nothing separates its first member from anything.
    Module,
    /// The body of a class, in which members that stood on one line are set apart by a blank line.
    Class,
    /// The body of an object, which may stay on one line.
    Object,
}

/// The last thing that was emitted in a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Last {
    /// Nothing: this is the start of the file.
    Nothing,
    /// A token, perhaps with comments behind it.
    Token,
    /// A comment that began a line.
    OwnLine,
}

impl Builder<'_> {
    /// Emits the gap between two members, or between a member and a brace. The caller emits the line end before a
    /// closing brace. At most one blank line is kept, and none at the beginning or the end of the block.
    pub(super) fn block_gap(&mut self, block: Block, position: GapPosition) {
        let end = self.next_significant();
        let begins = matches!(position, GapPosition::First | GapPosition::Only);
        let mut last = if begins && block == Block::Module { Last::Nothing } else { Last::Token };
        let mut may_be_blank = !begins;
        // The number of line ends since the last token or comment. Two or more mean a blank line.
        let mut newlines = 0;
        let mut last_comment = None;
        // Emit the comments. Each stays behind the code on its line, or on a line of its own, as it was written.
        while self.at < end {
            let token = self.token();
            self.at += 1;
            if token.kind == TokenKind::Newline {
                newlines += 1;
            }
            if !is_comment(token.kind) {
                continue;
            }
            last_comment = Some(token.kind);
            if newlines == 0 && last != Last::Nothing {
                self.push(Piece::Space);
                self.comment(token);
            } else {
                if last != Last::Nothing {
                    self.push(line(block, may_be_blank && newlines > 1));
                }
                self.own_line_comment(token);
                last = Last::OwnLine;
                may_be_blank = true;
            }
            newlines = 0;
        }
        // A block comment belongs to the member that follows it.
        may_be_blank &= last_comment != Some(TokenKind::BlockComment);
        // Emit the separator before the next member, if one follows.
        match position {
            GapPosition::AfterHeader if last_comment.is_none() => self.push(Piece::BlankLine),
            GapPosition::AfterHeader => {
                self.before_member(block, GapPosition::Between, last, may_be_blank, newlines);
            }
            GapPosition::First | GapPosition::Between => {
                self.before_member(block, position, last, may_be_blank, newlines);
            }
            GapPosition::Last | GapPosition::Only => {}
        }
    }

    /// The indented members of a class or object, with the gaps around them.
    pub(super) fn block_members<T>(&mut self, block: Block, members: &[T], build: impl Fn(&mut Self, &T)) {
        self.indent();
        for (index, member) in members.iter().enumerate() {
            self.block_gap(block, if index == 0 { GapPosition::First } else { GapPosition::Between });
            build(self, member);
        }
        self.block_gap(block, if members.is_empty() { GapPosition::Only } else { GapPosition::Last });
        self.dedent();
    }

    /// Emits the separator directly before a member. `newlines` counts the source's line ends since `last`.
    fn before_member(
        &mut self,
        block: Block,
        position: GapPosition,
        last: Last,
        may_be_blank: bool,
        newlines: u32,
    ) {
        match (last, newlines) {
            (Last::Nothing, _) => {}
            // A block comment that begins the member's line stays on it.
            (Last::OwnLine, 0) => self.push(Piece::Space),
            (Last::Token, 0)
                if position == GapPosition::Between && (may_be_blank || block != Block::Class) =>
            {
                self.same_line(block);
            }
            _ => self.push(line(block, may_be_blank && newlines > 1)),
        }
    }

    /// Separates two members that were written on one line.
    fn same_line(&mut self, block: Block) {
        match block {
            Block::Module => self.push(Piece::HardLine),
            Block::Class => self.push(Piece::BlankLine),
            Block::Object => {
                self.push(Piece::IfFlat(";"));
                self.push(Piece::Line);
            }
        }
    }
}

/// The line end before a comment or member.
fn line(block: Block, is_blank: bool) -> Piece<'static> {
    match block {
        _ if is_blank => Piece::BlankLine,
        Block::Object => Piece::Line,
        Block::Module | Block::Class => Piece::HardLine,
    }
}
