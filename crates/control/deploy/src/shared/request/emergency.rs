//! The reason that a request gives for skipping its approvals.

use formwork_rules::{is_invisible, is_joiner};

/// The most characters of a reason.
pub(crate) const MAX_REASON: usize = 500;

/// The reason for applying without approval: one line of visible text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmergencyReason(String);

impl EmergencyReason {
    /// Trims and validates a reason.
    ///
    /// # Errors
    /// Why the text cannot be a reason, as a clause.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.chars().all(|character| character.is_whitespace() || is_joiner(character)) {
            return Err("the reason is blank; say why the change cannot wait for approval".to_owned());
        }
        if text.chars().count() > MAX_REASON {
            return Err(format!("the reason is longer than {MAX_REASON} characters"));
        }
        if text.chars().any(is_invisible) {
            return Err("the reason must be one line, without control or invisible characters".to_owned());
        }
        Ok(Self(text.to_owned()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_visible_line() {
        assert_eq!(EmergencyReason::parse(" <b>down</b>\n").expect("valid").as_str(), "<b>down</b>");
        for text in ["", " \t", "\u{200d}", "\u{200b}", "a\nb", "a\u{1b}[2J", &"a".repeat(MAX_REASON + 1)] {
            assert!(EmergencyReason::parse(text).is_err(), "{text:?}");
        }
    }
}
