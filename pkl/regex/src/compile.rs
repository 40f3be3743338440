//! Compiles a regular expression's syntax tree to a program for the backtracking machine.
//!
//! The program's size is linear in the pattern's, because repetitions are counted at run time instead of being
//! unrolled. An instruction whose target is not known yet is emitted as [`Inst::Fail`], and patched afterwards.

use crate::ast::{Assertion, Greed, Length, Node};
use crate::parse::Parsed;
use crate::set::{self, CharSet};

/// One step of the machine. Addresses are indices of instructions, registers those of
/// [`Program::registers`]; the first registers hold the starts and ends of the groups.
///
/// A choice is an entry of the backtracking stack. A field named `height` is a register that holds a height of that
/// stack, and one named `place` is a register that holds a position in the text.
#[derive(Clone, Debug)]
pub(crate) enum Inst {
    /// Consumes one character.
    One(One),
    /// Consumes a run of `min` to `max` matching characters.
    RepeatOne {
        one: One,
        min: u32,
        max: Option<u32>,
        greed: Greed,
    },
    /// Consumes a grapheme cluster.
    Grapheme,
    /// Consumes the text that a group captured.
    Backreference {
        group: usize,
        ignore_case: bool,
    },
    /// Fails.
    Fail,
    /// Fails unless the assertion holds at the current position.
    Assert(Assertion),
    /// Saves the current position in a register.
    Mark(usize),
    /// Records a group's capture, from the position in the register `start` to the current one.
    Close {
        group: usize,
        start: usize,
    },
    Jump(usize),
    /// Goes to the first, and to the second if that fails.
    Split {
        first: usize,
        second: usize,
    },
    /// Leaves a loop whose body has consumed nothing since the position in `mark`, so that it cannot spin for ever.
    LeaveIfStuck {
        mark: usize,
        exit: usize,
    },
    /// Sets a counter to zero.
    Reset(usize),
    /// Adds one to a counter.
    Count(usize),
    /// Goes on into the body of a counted loop, or to its exit.
    Loop {
        counter: usize,
        min: u32,
        max: Option<u32>,
        is_greedy: bool,
        exit: usize,
    },
    /// Begins an atomic group by saving the height of the backtracking stack.
    Open {
        height: usize,
    },
    /// Ends an atomic group by discarding the choices above that height.
    Commit {
        height: usize,
    },
    /// Begins a look-ahead that must match.
    Ahead {
        height: usize,
        place: usize,
    },
    /// Ends a positive look-ahead, and goes back to the position at which it began.
    AheadEnd {
        height: usize,
        place: usize,
    },
    /// Begins a negative look-ahead. If its contents do not match, the program continues at `exit`.
    NotAhead {
        height: usize,
        exit: usize,
    },
    /// Ends a negative look-ahead whose contents matched, and so fails.
    NotEnd {
        height: usize,
    },
    /// Begins a look-behind at the nearest possible start. A negative one has an exit for when no start matches.
    Behind {
        height: usize,
        place: usize,
        length: Length,
        negative_exit: Option<usize>,
    },
    /// Ends a look-behind. Its contents have matched only if they end at the position in `place`.
    BehindEnd {
        height: usize,
        place: usize,
        negative: bool,
    },
    /// Ends the program with a match.
    Match,
}

/// A test of exactly one character.
#[derive(Clone, Debug)]
pub(crate) enum One {
    Char(char),
    /// An index into [`Program::sets`].
    Set(usize),
}

/// A compiled pattern.
#[derive(Clone, Debug)]
pub(crate) struct Program {
    pub(crate) insts: Vec<Inst>,
    pub(crate) sets: Vec<CharSet>,
    /// The number of registers that a run needs.
    pub(crate) registers: usize,
    /// How many groups there are, the whole match included.
    pub(crate) groups: usize,
    /// The characters that a match can begin with, if they are known and a match cannot be empty.
    pub(crate) first: Option<CharSet>,
    /// Whether a match can only begin where the text does.
    pub(crate) is_anchored: bool,
}

/// Compiles a parsed pattern.
pub(crate) fn compile(parsed: &Parsed) -> Program {
    let groups = parsed.groups + 1;
    let mut compiler = Compiler { insts: Vec::new(), sets: Vec::new(), registers: groups * 2 };
    // Registers 0 and 1 hold the start and end of group 0, the whole match.
    compiler.emit(Inst::Mark(0));
    compiler.node(&parsed.node);
    compiler.emit(Inst::Mark(1));
    compiler.emit(Inst::Match);
    Program {
        insts: compiler.insts,
        sets: compiler.sets,
        registers: compiler.registers,
        groups,
        first: first(&parsed.node),
        is_anchored: is_anchored(&parsed.node),
    }
}

struct Compiler {
    insts: Vec<Inst>,
    sets: Vec<CharSet>,
    registers: usize,
}

impl Compiler {
    /// Appends an instruction, and returns its address.
    fn emit(&mut self, inst: Inst) -> usize {
        self.insts.push(inst);
        self.insts.len() - 1
    }

    /// The address of the next instruction.
    fn here(&self) -> usize {
        self.insts.len()
    }

    /// Allocates a register.
    fn register(&mut self) -> usize {
        self.registers += 1;
        self.registers - 1
    }

    /// Converts a node that matches exactly one character, storing its set; `None` for any other node.
    fn one(&mut self, node: &Node) -> Option<One> {
        match node {
            Node::Char(character) => Some(One::Char(*character)),
            Node::Set(class) => {
                self.sets.push(class.clone());
                Some(One::Set(self.sets.len() - 1))
            }
            _ => None,
        }
    }

    /// Emits the instructions for a node.
    fn node(&mut self, node: &Node) {
        if let Some(one) = self.one(node) {
            self.emit(Inst::One(one));
            return;
        }
        match node {
            Node::Empty | Node::Char(_) | Node::Set(_) => {}
            Node::Never => {
                self.emit(Inst::Fail);
            }
            Node::Assert(assertion) => {
                self.emit(Inst::Assert(*assertion));
            }
            Node::Backreference { group, ignore_case } => {
                self.emit(Inst::Backreference { group: *group, ignore_case: *ignore_case });
            }
            Node::Grapheme => {
                self.emit(Inst::Grapheme);
            }
            Node::Capture(group, node) => self.capture(*group, node),
            Node::Atomic(node) => self.atomic(|compiler| compiler.node(node)),
            Node::Look { behind: None, negative, node } => self.ahead(*negative, node),
            Node::Look { behind: Some(length), negative, node } => self.behind(*length, *negative, node),
            Node::Concat(nodes) => nodes.iter().for_each(|node| self.node(node)),
            Node::Alternate(nodes) => self.alternate(nodes),
            Node::Repeat { node, min, max, greed } => self.repeat(node, *min, *max, *greed),
        }
    }

    /// Emits a capturing group. Its start waits in a separate register until it ends, so that a back reference inside
    /// the group, or a failure, still finds the previous capture.
    fn capture(&mut self, group: usize, node: &Node) {
        let start = self.register();
        self.emit(Inst::Mark(start));
        self.node(node);
        self.emit(Inst::Close { group, start });
    }

    /// Emits `body` so that, once it has matched, the machine does not backtrack into it.
    fn atomic(&mut self, body: impl FnOnce(&mut Self)) {
        let height = self.register();
        self.emit(Inst::Open { height });
        body(self);
        self.emit(Inst::Commit { height });
    }

    /// Emits a look-ahead.
    fn ahead(&mut self, negative: bool, node: &Node) {
        let height = self.register();
        if negative {
            let start = self.emit(Inst::Fail);
            self.node(node);
            self.emit(Inst::NotEnd { height });
            self.insts[start] = Inst::NotAhead { height, exit: self.here() };
        } else {
            let place = self.register();
            self.emit(Inst::Ahead { height, place });
            self.node(node);
            self.emit(Inst::AheadEnd { height, place });
        }
    }

    /// Emits a look-behind whose contents have this length.
    fn behind(&mut self, length: Length, negative: bool, node: &Node) {
        let height = self.register();
        let place = self.register();
        let start = self.emit(Inst::Fail);
        self.node(node);
        self.emit(Inst::BehindEnd { height, place, negative });
        let negative_exit = negative.then_some(self.here());
        self.insts[start] = Inst::Behind { height, place, length, negative_exit };
    }

    /// Emits alternatives. Each but the last has a `Split` to the next before it, and a `Jump` to the
    /// common end after it.
    fn alternate(&mut self, nodes: &[Node]) {
        let mut ends = Vec::new();
        for (index, node) in nodes.iter().enumerate() {
            if index + 1 == nodes.len() {
                self.node(node);
            } else {
                let split = self.emit(Inst::Fail);
                self.node(node);
                ends.push(self.emit(Inst::Fail));
                self.insts[split] = Inst::Split { first: split + 1, second: self.here() };
            }
        }
        let exit = self.here();
        for end in ends {
            self.insts[end] = Inst::Jump(exit);
        }
    }

    /// Emits a repetition. That of a single character is one instruction, and a possessive one is an atomic
    /// greedy loop.
    fn repeat(&mut self, node: &Node, min: u32, max: Option<u32>, greed: Greed) {
        if let Some(one) = self.one(node) {
            self.emit(Inst::RepeatOne { one, min, max, greed });
            return;
        }
        let is_greedy = greed != Greed::Lazy;
        match greed {
            Greed::Possessive => self.atomic(|compiler| compiler.emit_loop(node, min, max, true)),
            _ => self.emit_loop(node, min, max, is_greedy),
        }
    }

    /// Emits the loop for a repetition of any node. `?`, `*` and `+` need no counter.
    fn emit_loop(&mut self, node: &Node, min: u32, max: Option<u32>, is_greedy: bool) {
        match (min, max) {
            (_, Some(0)) => {}
            (1, Some(1)) => self.node(node),
            // `?`
            (0, Some(1)) => {
                let split = self.emit(Inst::Fail);
                self.node(node);
                self.insts[split] = Self::split(is_greedy, split + 1, self.here());
            }
            // `*`: decide before each iteration.
            (0, None) => {
                let split = self.emit(Inst::Fail);
                let stuck = self.body(node);
                self.emit(Inst::Jump(split));
                let exit = self.here();
                self.insts[split] = Self::split(is_greedy, split + 1, exit);
                self.patch_progress_check(stuck, exit);
            }
            // `+`: decide after each iteration.
            (1, None) => {
                let start = self.here();
                let stuck = self.body(node);
                let exit = self.here() + 1;
                self.emit(Self::split(is_greedy, start, exit));
                self.patch_progress_check(stuck, exit);
            }
            // `{min,max}`
            _ => {
                let counter = self.register();
                self.emit(Inst::Reset(counter));
                let start = self.emit(Inst::Fail);
                self.emit(Inst::Count(counter));
                let stuck = self.body(node);
                self.emit(Inst::Jump(start));
                let exit = self.here();
                self.insts[start] = Inst::Loop { counter, min, max, is_greedy, exit };
                self.patch_progress_check(stuck, exit);
            }
        }
    }

    /// The branch of a loop, which tries the body first if it is greedy, and the exit first if it is lazy.
    fn split(is_greedy: bool, body: usize, exit: usize) -> Inst {
        if is_greedy {
            Inst::Split { first: body, second: exit }
        } else {
            Inst::Split { first: exit, second: body }
        }
    }

    /// Emits the body of a loop. If the body can match the empty string, adds a placeholder for the check that it made
    /// progress, and returns the placeholder's address and the register with the iteration's start.
    fn body(&mut self, node: &Node) -> Option<(usize, usize)> {
        if node.length().min > 0 {
            self.node(node);
            return None;
        }
        let mark = self.register();
        self.emit(Inst::Mark(mark));
        self.node(node);
        Some((self.emit(Inst::Fail), mark))
    }

    /// Fills in the placeholder that [`Self::body`] returned, once the loop's exit is known.
    fn patch_progress_check(&mut self, stuck: Option<(usize, usize)>, exit: usize) {
        if let Some((at, mark)) = stuck {
            self.insts[at] = Inst::LeaveIfStuck { mark, exit };
        }
    }
}

/// The characters that a node's match can begin with; `None` if the match may be empty or they are not known.
fn first(node: &Node) -> Option<CharSet> {
    match node {
        Node::Char(character) => Some(CharSet::new(&set::of_char(*character))),
        Node::Set(class) => Some(class.clone()),
        Node::Capture(_, node) | Node::Atomic(node) => first(node),
        Node::Concat(nodes) => nodes
            .iter()
            .find(|node| !matches!(node, Node::Empty | Node::Assert(_) | Node::Look { .. }))
            .and_then(first),
        Node::Alternate(nodes) => {
            let classes = nodes.iter().map(|node| Some(first(node)?.class()));
            classes.reduce(|a, b| Some(set::union(a?, &b?))).flatten().map(|class| CharSet::new(&class))
        }
        Node::Repeat { node, min, .. } if *min > 0 => first(node),
        _ => None,
    }
}

/// Whether a node can only match at the start of the text.
fn is_anchored(node: &Node) -> bool {
    match node {
        Node::Assert(Assertion::TextStart) => true,
        Node::Capture(_, node) | Node::Atomic(node) => is_anchored(node),
        Node::Concat(nodes) => nodes.first().is_some_and(is_anchored),
        Node::Alternate(nodes) => nodes.iter().all(is_anchored),
        _ => false,
    }
}
