//! Parses the groups of a regular expression: `(…)` and everything that begins with `(?`.

use super::{MAX_DEPTH, Parser, Result, Token};
use crate::ast::Node;

impl Parser<'_> {
    /// Parses a group, from its parenthesis `open` on. Returns `None` for one like `(?i)`, which only sets flags.
    pub(super) fn group(&mut self, open: Token, depth: usize) -> Result<Option<Node>> {
        if depth >= MAX_DEPTH {
            return Err(self.error_at("Groups are nested too deeply", open.index));
        }
        let flags = self.flags;
        self.at += 1;
        let node = if self.eat('?') { self.special_group(depth)? } else { Some(self.capture(None, depth)?) };
        // Flags that were set inside a group end with it. Those of `(?i)` last to the end of the enclosing group.
        if node.is_some() {
            self.flags = flags;
        }
        Ok(node)
    }

    /// Parses the rest of a capturing group. It is numbered first, since groups count by their opening parentheses.
    fn capture(&mut self, name: Option<String>, depth: usize) -> Result<Node> {
        self.groups += 1;
        let number = self.groups;
        if let Some(name) = name {
            self.names.push((name, number));
        }
        let inner = self.group_contents(depth)?.0;
        Ok(Node::Capture(number, Box::new(inner)))
    }

    /// Parses a group's contents and its closing parenthesis, and returns the contents with that parenthesis's index.
    fn group_contents(&mut self, depth: usize) -> Result<(Node, usize)> {
        let node = self.alternatives(depth + 1)?;
        let close = self.index();
        if !self.eat(')') {
            return Err(self.error_at("Unclosed group", self.end));
        }
        Ok((node, close))
    }

    /// Parses the rest of a group after `(?`: a non-capturing, atomic or named group, a look-around, or flags.
    fn special_group(&mut self, depth: usize) -> Result<Option<Node>> {
        let Some(token) = self.peek() else {
            return Err(self.error_at("Unknown inline modifier", self.end));
        };
        let node = match token.character {
            ':' => {
                self.at += 1;
                self.group_contents(depth)?.0
            }
            '>' => {
                self.at += 1;
                Node::Atomic(Box::new(self.group_contents(depth)?.0))
            }
            '=' | '!' => {
                self.at += 1;
                let node = Box::new(self.group_contents(depth)?.0);
                Node::Look { behind: None, negative: token.character == '!', node }
            }
            '<' => {
                self.at += 1;
                self.look_behind_or_named_group(depth)?
            }
            _ => return self.inline_flags(depth),
        };
        Ok(Some(node))
    }

    /// Parses the rest of a group after `(?<`: a look-behind or a named group.
    fn look_behind_or_named_group(&mut self, depth: usize) -> Result<Node> {
        if let Some(sign @ ('=' | '!')) = self.peek_raw().map(|token| token.character) {
            self.at += 1;
            let (node, close) = self.group_contents(depth)?;
            let behind = Some(self.look_behind_length(&node, close)?);
            return Ok(Node::Look { behind, negative: sign == '!', node: Box::new(node) });
        }
        let name = self.group_name()?;
        if self.names.iter().any(|(other, _)| *other == name) {
            let description = format!("Named capturing group <{name}> is already defined");
            return Err(self.error_before(description, self.raw_index()));
        }
        self.capture(Some(name), depth)
    }

    /// Parses a group's name and the `>` after it.
    pub(super) fn group_name(&mut self) -> Result<String> {
        let mut name = String::new();
        if !self.peek_raw().is_some_and(|token| token.character.is_ascii_alphabetic()) {
            let description = "capturing group name does not start with a Latin letter";
            return Err(self.error_at(description, self.raw_index()));
        }
        while let Some(token) = self.peek_raw().filter(|token| token.character.is_ascii_alphanumeric()) {
            name.push(token.character);
            self.at += 1;
        }
        if self.peek_raw().is_none_or(|token| token.character != '>') {
            return Err(self.error_at("named capturing group is missing trailing '>'", self.raw_index()));
        }
        self.at += 1;
        Ok(name)
    }

    /// Parses and applies the flags of `(?im-s)` or `(?im-s:…)`. Only the second form has a node.
    fn inline_flags(&mut self, depth: usize) -> Result<Option<Node>> {
        let mut on = true;
        loop {
            let Some(token) = self.peek_raw() else {
                return Err(self.error_at("Unknown inline modifier", self.end));
            };
            let flag = match token.character {
                'i' => Some(&mut self.flags.ignore_case),
                'm' => Some(&mut self.flags.multi_line),
                's' => Some(&mut self.flags.dot_all),
                'x' => Some(&mut self.flags.comments),
                'd' => Some(&mut self.flags.unix_lines),
                // Accepted and ignored: Unicode case and classes are always on, and canonical equivalence
                // is unsupported.
                'u' | 'U' | 'c' => None,
                '-' if on => {
                    on = false;
                    None
                }
                ')' => {
                    self.at += 1;
                    return Ok(None);
                }
                ':' => {
                    self.at += 1;
                    return Ok(Some(self.group_contents(depth)?.0));
                }
                _ => return Err(self.error_at("Unknown inline modifier", token.index)),
            };
            if let Some(flag) = flag {
                *flag = on;
            }
            self.at += 1;
        }
    }
}
