//! Values with `*` wildcards.

/// A value in which each wildcard matches any string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pattern {
    /// The literal parts between the wildcards, in order. A pattern without wildcards has exactly one.
    pub(super) parts: Vec<String>,
}

impl Pattern {
    pub(super) fn exact(value: &str) -> Self {
        Self { parts: vec![value.to_owned()] }
    }

    /// The literal value, if the pattern has no wildcard.
    pub(super) fn exactly(&self) -> Option<&str> {
        match &*self.parts {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Whether the pattern consists only of wildcards.
    pub(super) fn is_anything(&self) -> bool {
        self.parts.len() > 1 && self.parts.iter().all(String::is_empty)
    }

    /// The number of wildcards.
    pub(super) fn open(&self) -> usize {
        self.parts.len().saturating_sub(1)
    }

    /// Whether a string matches. Matching each part at its first occurrence leaves the most room for the parts that
    /// follow, so no backtracking is needed.
    pub(super) fn matches(&self, text: &str) -> bool {
        let Some((first, rest)) = self.parts.split_first() else { return false };
        let Some((last, middle)) = rest.split_last() else { return text == first };
        let Some(mut left) = text.strip_prefix(first.as_str()) else { return false };
        for part in middle {
            match left.split_once(part.as_str()) {
                Some((_, after)) => left = after,
                None => return false,
            }
        }
        left.ends_with(last.as_str())
    }
}
