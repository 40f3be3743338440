//! Paths with wildcards, as `ignoreChanges` takes them.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// The most bytes of a pattern.
const LONGEST: usize = 1024;

/// One step of a [`PathPattern`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Selector {
    /// `.name`: a property. Of a list, it is that property of each element.
    Name(Arc<str>),
    /// `["key"]`: an entry of a mapping, or the element of a list that has this name.
    Key(Arc<str>),
    /// `[0]`: an element of a list.
    Index(usize),
    /// `[*]` or `.*`: each element or entry.
    Each,
}

impl Selector {
    /// Whether it names a key in the values of a Terraform provider. A [`Name`](Self::Name) may be the key's spelling in
    /// Pkl, as `healthCheck` and `type_` are. Only an attribute `at_root` may also be capitalised, because below it
    /// `Owner` and `owner` are different tags.
    pub fn names_provider_key(&self, key: &str, at_root: bool) -> bool {
        match self {
            Self::Name(name) | Self::Key(name) if **name == *key => true,
            Self::Name(name) => {
                let letters = key.chars().filter(|letter| *letter != '_');
                (at_root || !name.starts_with(char::is_uppercase))
                    && name
                        .trim_end_matches('_')
                        .chars()
                        .map(|letter| letter.to_ascii_lowercase())
                        .eq(letters)
            }
            Self::Key(_) | Self::Index(_) | Self::Each => false,
        }
    }

    /// The position in a list that it names: `[0]` or `.0`.
    pub fn position(&self) -> Option<usize> {
        match self {
            Self::Index(index) => Some(*index),
            Self::Name(name) => name.parse().ok(),
            Self::Key(_) | Self::Each => None,
        }
    }
}

/// A path such as `tags["a.b"]` or `rules[*].port`. It includes all that lies below, so `*` has no selectors.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PathPattern(Vec<Selector>);

/// The error for a text that is not a [`PathPattern`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("is not a path like `tags.Owner`, `labels[\"a.b\"]` or `rules[*].port`")]
pub struct NotAPath;

impl PathPattern {
    /// The word for all properties, unless the type has a property of this name.
    pub const ALL: &'static str = "all";

    /// The steps from the root.
    pub fn selectors(&self) -> &[Selector] {
        &self.0
    }
}

impl FromStr for PathPattern {
    type Err = NotAPath;

    fn from_str(text: &str) -> Result<Self, NotAPath> {
        if text.is_empty() || text.len() > LONGEST {
            return Err(NotAPath);
        }
        let mut selectors = Vec::new();
        let mut rest = text;
        while !rest.is_empty() {
            let (selector, after) = next(rest, selectors.is_empty()).ok_or(NotAPath)?;
            selectors.push(selector);
            rest = after;
        }
        // A pattern includes everything below it, so a trailing `*` adds nothing.
        while selectors.last() == Some(&Selector::Each) {
            selectors.pop();
        }
        Ok(Self(selectors))
    }
}

/// The selector at the start of a text, and the text after it.
fn next(text: &str, is_first: bool) -> Option<(Selector, &str)> {
    if let Some(quoted) = text.strip_prefix("[\"") {
        return key(quoted);
    }
    if let Some(bracketed) = text.strip_prefix('[') {
        let (index, after) = bracketed.split_once(']')?;
        let selector = if index == "*" { Selector::Each } else { Selector::Index(index.parse().ok()?) };
        return Some((selector, after));
    }
    let text = if is_first { text } else { text.strip_prefix('.')? };
    match text.split_at(text.find(['.', '[']).unwrap_or(text.len())) {
        ("", _) => None,
        ("*", after) => Some((Selector::Each, after)),
        (name, after) => Some((Selector::Name(name.into()), after)),
    }
}

/// Reads a key up to its closing `"]`. A backslash escapes only a quote or another backslash.
fn key(mut rest: &str) -> Option<(Selector, &str)> {
    let mut key = String::new();
    loop {
        if let Some(after) = rest.strip_prefix("\"]") {
            return Some((Selector::Key(key.into()), after));
        }
        let mut letters = rest
            .strip_prefix('\\')
            .filter(|escaped| escaped.starts_with(['"', '\\']))
            .unwrap_or(rest)
            .chars();
        key.push(letters.next()?);
        rest = letters.as_str();
    }
}

impl fmt::Display for PathPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("*");
        }
        for (position, selector) in self.0.iter().enumerate() {
            match selector {
                Selector::Name(name) if position == 0 => f.write_str(name)?,
                Selector::Name(name) => write!(f, ".{name}")?,
                Selector::Key(key) => write!(f, "[\"{}\"]", key.replace('\\', "\\\\").replace('"', "\\\""))?,
                Selector::Index(index) => write!(f, "[{index}]")?,
                Selector::Each => f.write_str("[*]")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_reads_back_as_it_is_written() {
        for (text, written) in [
            ("tags.Owner", "tags.Owner"),
            (r#"labels["a.b/c"].x"#, r#"labels["a.b/c"].x"#),
            (r#"a["q\"]\\"]"#, r#"a["q\"]\\"]"#),
            (r#"a["c:\d"]"#, r#"a["c:\\d"]"#),
            ("rules.*.ports[2]", "rules[*].ports[2]"),
            ("args[*]", "args"),
            ("*", "*"),
        ] {
            let pattern: PathPattern = text.parse().expect(text);
            assert_eq!(pattern.to_string(), written);
            assert_eq!(written.parse(), Ok(pattern));
        }
    }

    #[test]
    fn a_providers_key_has_its_own_spelling_and_that_of_pkl() {
        let names = |name: &str, key, at_root| Selector::Name(name.into()).names_provider_key(key, at_root);
        assert!(names("healthCheck", "health_check", false) && names("type_", "type", false));
        assert!(names("Tags", "tags", true) && names("Owner", "Owner", false));
        assert!(!names("Owner", "owner", false) && !names("owner", "Owner", false));
        assert!(!Selector::Key("costCenter".into()).names_provider_key("cost_center", false));
    }

    #[test]
    fn other_texts_are_refused() {
        for text in
            ["", ".a", "a.", "a..b", "a[", "a[x]", "a[-1]", r#"a["b"#, "a[0]b", &"a".repeat(LONGEST + 1)]
        {
            assert_eq!(text.parse::<PathPattern>(), Err(NotAPath), "{text}");
        }
    }
}
