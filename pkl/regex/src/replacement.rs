//! Expands the replacement text of a regular expression, with its references to groups: `$1`, `${name}`, `\$`.

use crate::regex::Regex;

/// Why a replacement text is invalid for a pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplacementError {
    /// A backslash at the end.
    #[error("character to be escaped is missing")]
    NothingEscaped,
    /// `$` at the end.
    #[error("Illegal group reference: group index is missing")]
    NoReference,
    /// `$` before something else than a digit or `{`.
    #[error("Illegal group reference")]
    IllegalReference,
    /// `${}` or `${` before anything that is no letter.
    #[error("named capturing group has 0 length name")]
    EmptyName,
    /// `${1}`.
    #[error("capturing group name {{{0}}} starts with digit character")]
    NameStartsWithDigit(String),
    /// `${name` without `}`.
    #[error("named capturing group is missing trailing '}}'")]
    UnclosedName,
    /// A number that no group has.
    #[error("No group {0}")]
    NoGroup(usize),
    /// A name that no group has.
    #[error("No group with name {{{0}}}")]
    NoGroupNamed(String),
}

impl Regex {
    /// Appends a replacement for a match in `text` with these groups, with its references resolved.
    ///
    /// # Errors
    /// A reference is malformed, or names a group that the pattern does not have.
    pub fn expand(
        &self,
        out: &mut String,
        replacement: &str,
        text: &str,
        groups: &[Option<(usize, usize)>],
    ) -> Result<(), ReplacementError> {
        let mut rest = replacement;
        while let Some(at) = rest.find(['\\', '$']) {
            out.push_str(&rest[..at]);
            let is_escape = rest.as_bytes()[at] == b'\\';
            rest = &rest[at + 1..];
            if is_escape {
                let escaped = rest.chars().next().ok_or(ReplacementError::NothingEscaped)?;
                out.push(escaped);
                rest = &rest[escaped.len_utf8()..];
                continue;
            }
            let (group, after) = self.reference(rest)?;
            // A group that took no part in the match expands to nothing.
            if let Some((start, end)) = groups.get(group).copied().flatten() {
                out.push_str(&text[start..end]);
            }
            rest = after;
        }
        out.push_str(rest);
        Ok(())
    }

    /// Parses the reference after a `$`, and returns the group's number and the remaining text.
    fn reference<'t>(&self, text: &'t str) -> Result<(usize, &'t str), ReplacementError> {
        if let Some(name) = text.strip_prefix('{') {
            return self.named(name);
        }
        let first = text.chars().next().ok_or(ReplacementError::NoReference)?;
        let mut group = first.to_digit(10).ok_or(ReplacementError::IllegalReference)? as usize;
        if group > self.group_count() {
            return Err(ReplacementError::NoGroup(group));
        }
        let mut rest = &text[1..];
        // Further digits belong to the number as long as there is such a group.
        while let Some(digit) = rest.chars().next().and_then(|c| c.to_digit(10)) {
            let longer = group * 10 + digit as usize;
            if longer > self.group_count() {
                break;
            }
            group = longer;
            rest = &rest[1..];
        }
        Ok((group, rest))
    }

    /// Parses `name}` after `${`, and returns the group's number and the remaining text.
    fn named<'t>(&self, text: &'t str) -> Result<(usize, &'t str), ReplacementError> {
        let length = text.bytes().take_while(u8::is_ascii_alphanumeric).count();
        let (name, rest) = text.split_at(length);
        if name.is_empty() {
            return Err(ReplacementError::EmptyName);
        }
        let rest = rest.strip_prefix('}').ok_or(ReplacementError::UnclosedName)?;
        if name.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(ReplacementError::NameStartsWithDigit(name.to_owned()));
        }
        let group = self.group_named(name).ok_or_else(|| ReplacementError::NoGroupNamed(name.to_owned()))?;
        Ok((group, rest))
    }
}
