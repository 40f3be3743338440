//! "Did you mean": the nearest of the names that exist.

/// Finds similar names for every "did you mean" hint. At most about a third of the letters may differ, ignoring case
/// and word separators.
///
/// It has a budget, so that a file with many names and many errors does not take quadratic time. Use one `Suggest` for
/// all errors of a file.
pub struct Suggest {
    budget: usize,
}

/// The budget used by computing the edit distance to one candidate.
const COMPARISON: usize = 20;
/// Longer names are not compared.
const LONGEST: usize = 64;

impl Default for Suggest {
    fn default() -> Self {
        Self { budget: 2_000_000 }
    }
}

impl Suggest {
    /// The candidate nearest to a name that does not exist.
    pub fn nearest<'c>(
        &mut self,
        wrong: &str,
        candidates: impl IntoIterator<Item = &'c str>,
    ) -> Option<&'c str> {
        self.search(wrong, &mut candidates.into_iter())
    }

    /// The body of [`Self::nearest`]. It is not generic, so that it is compiled once and not for every caller.
    fn search<'c>(&mut self, wrong: &str, candidates: &mut dyn Iterator<Item = &'c str>) -> Option<&'c str> {
        if wrong.len() > LONGEST {
            return None;
        }
        let folded = fold(wrong);
        let most = (wrong.chars().count() + 1) / 3;
        let mut best: Option<(usize, &str)> = None;
        for candidate in candidates {
            self.budget = self.budget.checked_sub(1)?;
            // Comparing lengths rules out most candidates without computing a distance.
            if candidate.len().abs_diff(wrong.len()) > most + 2 || candidate.len() > LONGEST {
                continue;
            }
            self.budget = self.budget.checked_sub(COMPARISON)?;
            let folded_candidate = fold(candidate);
            if folded_candidate == folded {
                return Some(candidate);
            }
            let distance = strsim::osa_distance(&folded, &folded_candidate);
            if distance <= most && best.is_none_or(|(least, _)| distance < least) {
                best = Some((distance, candidate));
            }
        }
        best.map(|(_, candidate)| candidate)
    }

    /// Whether two names differ by at most one letter, or by a swap of two. `min_size` is only near `max_size`.
    pub fn is_typo(wrong: &str, name: &str) -> bool {
        strsim::osa_distance(&fold(wrong), &fold(name)) <= 1
    }

    /// The hint that names the nearest candidate.
    pub fn hint<'c>(&mut self, wrong: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<String> {
        self.nearest(wrong, candidates).map(|name| format!("did you mean `{name}`?"))
    }
}

/// A name in lower case and without word separators.
fn fold(name: &str) -> String {
    name.chars().filter(|c| !matches!(c, '_' | '-' | ' ')).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_case_is_the_nearest_of_all() {
        let names = ["default_models", "default_model"];
        assert_eq!(Suggest::default().nearest("defaultModel", names), Some("default_model"));
    }

    #[test]
    fn swapped_letters_are_found_and_strangers_are_not() {
        assert_eq!(Suggest::default().nearest("nmae", ["model", "name"]), Some("name"));
        assert_eq!(Suggest::default().nearest("temperature", ["model", "name"]), None);
    }

    #[test]
    fn one_letter_is_not_another() {
        assert_eq!(Suggest::default().nearest("B", ["A"]), None);
    }

    #[test]
    fn a_spent_budget_suggests_nothing() {
        assert_eq!(Suggest { budget: 3 }.nearest("nmae", ["name"]), None);
    }
}
