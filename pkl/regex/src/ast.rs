//! The syntax tree of a regular expression. The parser bounds its depth, so it is safe to walk and drop recursively.

use crate::set::CharSet;

/// A part of a pattern.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    /// Matches the empty string.
    Empty,
    /// Never matches.
    Never,
    /// One character.
    Char(char),
    /// One character of a set.
    Set(CharSet),
    /// A zero-width assertion, such as `^` or `\b`.
    Assert(Assertion),
    /// The text that a group captured, as in `\1`.
    Backreference { group: usize, ignore_case: bool },
    /// A capturing group, with its number from one.
    Capture(usize, Box<Node>),
    /// An atomic group, `(?>…)`, into which the matcher does not backtrack.
    Atomic(Box<Node>),
    /// A look-ahead, or a look-behind with the length of its contents.
    Look { behind: Option<Length>, negative: bool, node: Box<Node> },
    /// A sequence.
    Concat(Vec<Node>),
    /// Alternatives, which are tried in order.
    Alternate(Vec<Node>),
    /// A repetition. `max` is `None` if there is no upper bound.
    Repeat { node: Box<Node>, min: u32, max: Option<u32>, greed: Greed },
    /// A grapheme cluster.
    Grapheme,
}

/// The mode of a quantifier: `*`, `*?` or `*+`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Greed {
    Greedy,
    Lazy,
    Possessive,
}

/// A condition on a position in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Assertion {
    TextStart,
    TextEnd,
    /// The end, or before the line end that ends the text.
    TextEndOrLastLine(LineEnds),
    LineStart(LineEnds),
    LineEnd(LineEnds),
    WordBoundary,
    NotWordBoundary,
    GraphemeBoundary,
    /// Where the last match ended.
    LastMatch,
}

/// The characters that count as line terminators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LineEnds {
    /// `\n`, `\r\n`, `\r`, next line, line separator, paragraph separator.
    All,
    /// `\n` alone.
    Unix,
}

/// The bounds on the number of characters that a node matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Length {
    pub(crate) min: u32,
    /// `None` if there is no bound.
    pub(crate) max: Option<u32>,
    /// Whether a look-behind may contain the node. It may not with a back reference, a grapheme cluster, or an
    /// unbounded repetition of more than a single character.
    pub(crate) is_obvious: bool,
}

impl Node {
    /// The bounds on the number of characters that the node matches.
    pub(crate) fn length(&self) -> Length {
        match self {
            Self::Empty | Self::Never | Self::Assert(_) | Self::Look { .. } => Length::exactly(0),
            Self::Char(_) | Self::Set(_) => Length::exactly(1),
            Self::Backreference { .. } => Length { min: 0, max: None, is_obvious: false },
            Self::Grapheme => Length { min: 1, max: None, is_obvious: false },
            Self::Capture(_, node) | Self::Atomic(node) => node.length(),
            Self::Concat(nodes) => nodes.iter().map(Self::length).fold(Length::exactly(0), Length::then),
            Self::Alternate(nodes) => {
                nodes.iter().map(Self::length).reduce(Length::or).unwrap_or(Length::exactly(0))
            }
            Self::Repeat { node, min, max, .. } => node.length().times(*min, *max, node.is_one_character()),
        }
    }

    /// Whether it matches exactly one character, without capturing or asserting anything.
    pub(crate) fn is_one_character(&self) -> bool {
        matches!(self, Self::Char(_) | Self::Set(_))
    }
}

impl Length {
    fn exactly(length: u32) -> Self {
        Self { min: length, max: Some(length), is_obvious: true }
    }

    /// The length of a sequence of two nodes.
    fn then(self, other: Self) -> Self {
        Self {
            min: self.min.saturating_add(other.min),
            max: self.max.zip(other.max).map(|(a, b)| a.saturating_add(b)),
            is_obvious: self.is_obvious && other.is_obvious,
        }
    }

    /// The length of a choice between two nodes.
    fn or(self, other: Self) -> Self {
        Self {
            min: self.min.min(other.min),
            max: self.max.zip(other.max).map(|(a, b)| a.max(b)),
            is_obvious: self.is_obvious && other.is_obvious,
        }
    }

    /// The length of a node that is repeated `min` to `max` times.
    fn times(self, min: u32, max: Option<u32>, is_one_character: bool) -> Self {
        // Any number of empty matches is empty.
        if self.max == Some(0) {
            return self;
        }
        Self {
            min: self.min.saturating_mul(min),
            max: self.max.zip(max).map(|(length, times)| length.saturating_mul(times)),
            is_obvious: self.is_obvious && (is_one_character || max.is_some()),
        }
    }
}
