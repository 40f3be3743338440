//! The output of an evaluator for a generated program, and the comparison of two such outputs.

use crate::generate::Program;
use std::fmt::Write as _;

/// Separates the parts of a program's output.
const SEPARATOR: &str = "\n--\n";
/// The prefix of an output part that is an error message.
pub(crate) const FAILED: &str = "!! ";
/// Messages that say nothing about the language: the official binary's own limits and faults.
const NO_VERDICT: [&str; 5] =
    ["A stack overflow occurred", "long overflow", "/ by zero", "An unexpected error", "Cmd+Double-click"];

/// The result of evaluating one program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProgramOutput {
    /// Its output; an error's message after [`FAILED`].
    Text(String),
    /// Nothing that could be compared.
    NoVerdict(String),
}

/// Something that evaluates programs.
pub trait Implementation: Sync {
    /// Evaluates several programs, and returns their outputs in the same order.
    fn answers(&self, programs: &[Program]) -> Vec<ProgramOutput>;
}

/// Describes the parts in which two outputs differ; `None` if they agree or the official one has no verdict.
pub fn difference(official: &ProgramOutput, ours: &ProgramOutput) -> Option<String> {
    let (ProgramOutput::Text(official), ProgramOutput::Text(ours)) = (official, ours) else {
        return match (official, ours) {
            (ProgramOutput::Text(_), ProgramOutput::NoVerdict(reason)) => {
                Some(format!("ours gave nothing: {reason}\n"))
            }
            _ => None,
        };
    };
    let official: Vec<&str> = official.split(SEPARATOR).collect();
    let ours: Vec<&str> = ours.split(SEPARATOR).collect();
    let mut report = String::new();
    if official.len() != ours.len() && !is_no_verdict(official[0]) {
        let _ = write!(report, "official: {}\nours: {}\n", official.join(SEPARATOR), ours.join(SEPARATOR));
        return Some(report);
    }
    for (part, (official, ours)) in official.iter().zip(&ours).enumerate() {
        if official.trim_end() != ours.trim_end() && !is_no_verdict(official) {
            let _ = write!(report, "part {part}\nofficial: {official}\nours:     {ours}\n");
        }
    }
    (!report.is_empty()).then_some(report)
}

fn is_no_verdict(part: &str) -> bool {
    part.trim_start()
        .strip_prefix(FAILED)
        .is_some_and(|message| NO_VERDICT.iter().any(|sign| message.contains(sign)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> ProgramOutput {
        ProgramOutput::Text(text.to_owned())
    }

    #[test]
    fn parts_are_compared_one_by_one() {
        assert_eq!(difference(&text("1\n--\n2"), &text("1\n--\n2\n")), None);
        let report = difference(&text("1\n--\n2"), &text("1\n--\n3")).unwrap();
        assert!(report.contains("part 1") && !report.contains("part 0"), "{report}");
        assert!(difference(&text("1"), &text("1\n--\n2")).is_some());
    }

    #[test]
    fn the_official_binarys_own_faults_are_no_difference() {
        assert_eq!(difference(&text("1\n--\n!! long overflow"), &text("1\n--\n!! Integer overflow.")), None);
        assert_eq!(difference(&ProgramOutput::NoVerdict(String::new()), &text("1")), None);
        assert!(difference(&text("1"), &ProgramOutput::NoVerdict(String::new())).is_some());
    }
}
