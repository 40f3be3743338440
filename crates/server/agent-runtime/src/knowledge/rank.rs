//! Scores of texts for a query: BM25 over words, and the cosine of two vectors. No I/O.

use std::collections::{BTreeSet, HashMap};

/// How quickly the repetitions of a word stop counting, and how much a text's length counts. These are BM25's
/// usual values.
const SATURATION: f64 = 1.2;
const LENGTH_WEIGHT: f64 = 0.75;

/// English words that say nothing about a topic. In a handful of texts their rarity would mislead.
const STOP_WORDS: &[&str] = &[
    "a", "about", "am", "an", "and", "are", "as", "at", "be", "by", "can", "could", "did", "do", "does",
    "for", "from", "has", "have", "how", "i", "if", "in", "is", "it", "its", "me", "my", "of", "on", "or",
    "please", "s", "so", "t", "that", "the", "their", "there", "this", "to", "was", "we", "were", "what",
    "when", "where", "which", "who", "why", "will", "with", "would", "you", "your",
];

/// The BM25 score of each text, scaled so that the best is 1. A text that shares no word with the query scores 0.
#[expect(clippy::cast_precision_loss, reason = "counts of words and texts are far below 2^52")]
pub(super) fn by_words(query: &str, texts: &[&str]) -> Vec<f64> {
    let wanted: BTreeSet<String> = terms(query).into_iter().collect();
    // For each term of the query, the number of texts that contain it.
    let mut holders: HashMap<&str, usize> = HashMap::new();
    let mut counted = Vec::with_capacity(texts.len());
    for text in texts {
        let all = terms(text);
        let mut counts = std::collections::BTreeMap::<&str, usize>::new();
        for term in all.iter().filter_map(|term| wanted.get(term)) {
            *counts.entry(term).or_default() += 1;
        }
        for term in counts.keys() {
            *holders.entry(term).or_default() += 1;
        }
        counted.push((all.len() as f64, counts));
    }
    let total = texts.len() as f64;
    let average = (counted.iter().map(|(length, _)| length).sum::<f64>() / total).max(1.0);
    let mut scores = Vec::with_capacity(texts.len());
    for (length, counts) in &counted {
        let damping = SATURATION * (1.0 - LENGTH_WEIGHT + LENGTH_WEIGHT * length / average);
        scores.push(counts.iter().fold(0.0, |score, (term, count)| {
            let holding = holders[term] as f64;
            let count = *count as f64;
            let rarity = ((total - holding + 0.5) / (holding + 0.5)).ln_1p();
            score + rarity * count * (SATURATION + 1.0) / (count + damping)
        }));
    }
    let best = scores.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
    scores.into_iter().map(|score| score / best).collect()
}

/// The words of a text, in lower case and without common English endings. Chinese and Japanese have no spaces, so
/// each of their characters is a word.
fn terms(text: &str) -> Vec<String> {
    let mut spaced = String::with_capacity(text.len());
    for letter in text.chars().flat_map(char::to_lowercase) {
        if matches!(letter, '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}') {
            spaced.extend([' ', letter, ' ']);
        } else {
            spaced.push(letter);
        }
    }
    let words = spaced.split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.is_empty() && !STOP_WORDS.contains(word)).map(stem).collect()
}

/// Reduces a word to a crude stem, which is the same for `deliver`, `delivers` and `delivered`, and for `policy` and
/// `policies`.
fn stem(word: &str) -> String {
    let without = |word: &str, ending: &str| {
        word.strip_suffix(ending).filter(|rest| rest.chars().count() >= 3).map(str::to_owned)
    };
    let plural = |ending: &&str| *ending != "s" || !word.ends_with("ss");
    let mut endings = ["ing", "ed", "es", "s"].into_iter().filter(plural);
    let root = endings.find_map(|ending| without(word, ending)).unwrap_or_else(|| word.to_owned());
    let mut root = ["e", "y", "i"].iter().find_map(|ending| without(&root, ending)).unwrap_or(root);
    // `shipping` leaves `shipp`.
    if let [.., _, _, before, last] = root.as_bytes()
        && before == last
        && last.is_ascii_alphabetic()
    {
        root.pop();
    }
    root
}

/// The cosine of the angle between two vectors of one length; 0 if either is zero.
pub(super) fn cosine(one: &[f32], other: &[f32]) -> f64 {
    let dot = |a: &[f32], b: &[f32]| a.iter().zip(b).map(|(a, b)| f64::from(*a) * f64::from(*b)).sum::<f64>();
    let lengths = (dot(one, one) * dot(other, other)).sqrt();
    if lengths > 0.0 { dot(one, other) / lengths } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_of_a_word_are_one_term() {
        for forms in [
            "refund Refunds refunded",
            "policy policies",
            "ship ships shipping shipped",
            "address addresses",
            "change changes changed changing",
        ] {
            assert_eq!(terms(forms).into_iter().collect::<BTreeSet<_>>().len(), 1, "{forms}");
        }
        assert_eq!(terms("What is the 1000?"), ["1000"]);
        assert_eq!(terms("退款"), ["退", "款"]);
    }

    #[test]
    fn a_rare_word_outranks_a_common_one_and_no_shared_word_is_zero() {
        let texts = ["An order can be refunded.", "An order ships in a day.", "Order status", "How is it?"];
        let scores = by_words("How do I get a refund for my order?", &texts);
        assert!((scores[0] - 1.0).abs() < 1e-9, "{scores:?}");
        assert!(scores[1] > 0.0 && scores[1] < scores[2] && scores[2] < 0.5, "{scores:?}");
        assert!(scores[3].abs() < 1e-9, "{scores:?}");
        assert!(by_words("the", &texts).iter().all(|score| score.abs() < 1e-9));
        assert!(by_words("refund", &[]).is_empty());
    }

    #[test]
    fn the_cosine_ignores_length() {
        assert!((cosine(&[1.0, 0.0], &[3.0, 0.0]) - 1.0).abs() < 1e-9);
        assert!((cosine(&[1.0, 0.0], &[-1.0, 0.0]) + 1.0).abs() < 1e-9);
        assert!(cosine(&[1.0, 0.0], &[0.0, 2.0]).abs() < 1e-9);
        assert!(cosine(&[0.0], &[1.0]).abs() < 1e-9);
    }
}
