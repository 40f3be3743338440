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
    pub(super) fn wildcard_count(&self) -> usize {
        self.parts.len().saturating_sub(1)
    }

    /// Whether it matches the whole text.
    pub(super) fn matches(&self, text: &str) -> bool {
        formwork_rules::matches_parts(&self.parts, text)
    }
}
