//! The settings that Formwork's refusals tell a user to add to a chart.

use std::collections::{BTreeMap, BTreeSet};

/// The instructions that have been followed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Remedies {
    /// The entries of `regenerate`, with both sides as Pkl.
    regenerate: BTreeMap<String, String>,
    pub(super) rules: BTreeSet<String>,
    /// How often `rerun` was changed.
    reruns: usize,
}

impl Remedies {
    /// Adds the first setting that an error quotes and that is not set yet. Returns whether it has one.
    pub(super) fn follow(&mut self, error: &str) -> bool {
        let before = self.clone();
        for quoted in error.lines().flat_map(|line| line.split('`').skip(1).step_by(2)) {
            if let Some(entries) = quoted.strip_prefix("regenerate {") {
                let entries = entries.trim_end_matches('}').split(';');
                for (key, value) in entries.filter_map(|entry| entry.split_once('=')) {
                    self.regenerate.insert(key.trim().to_owned(), value.trim().to_owned());
                }
            } else if quoted.starts_with("new {") {
                self.rules.insert(quoted.to_owned());
            } else if quoted.starts_with("rerun") {
                self.reruns += 1;
            }
            if *self != before {
                return true;
            }
        }
        false
    }

    /// The chart's properties as Pkl, apart from its rules.
    pub(super) fn properties(&self) -> String {
        let mut properties = Vec::new();
        if !self.regenerate.is_empty() {
            let entries: Vec<String> =
                self.regenerate.iter().map(|(key, value)| format!("{key} = {value}")).collect();
            properties.push(format!("regenerate {{ {} }}", entries.join("; ")));
        }
        if self.reruns > 0 {
            properties.push(format!("rerun = \"{}\"", self.reruns));
        }
        properties.join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_quoted_setting_that_is_new_can_be_followed() {
        let mut remedies = Remedies::default();
        assert!(!remedies.follow("`data.id` of Secret `ids` would be lost"));
        assert!(remedies.follow(r#"Set it in `values`, or set `regenerate { ["ids"] = "1" }`"#));
        assert!(!remedies.follow(r#"Set `regenerate { ["ids"] = "1" }`"#));
        assert!(remedies.follow(r#"Set `regenerate { ["ids"] = "2"; ["tls"] = "1" }`"#));
        assert_eq!(remedies.properties(), r#"regenerate { ["ids"] = "2"; ["tls"] = "1" }"#);
    }
}
