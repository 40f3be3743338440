//! The options that every benchmark has, and the pages that `--write` fills.

use crate::webapp::world::file_error;
use crate::{TaskError, cargo, root};
use std::path::PathBuf;
use std::str::FromStr;

pub(super) const PERFORMANCE: &str = "docs/performance.md";
/// The page with the figures whose markers are not in [`PERFORMANCE`].
const BENCHMARKS: &str = "testing/benchmarks.md";

/// `[--bin DIRECTORY] [--write]`, and a benchmark's own flags.
pub(crate) struct Options<'a> {
    pub(crate) bin: Option<&'a str>,
    write: bool,
    /// The arguments that belong to no flag.
    pub(crate) operands: Vec<&'a str>,
    /// The benchmark's own flags, with their values.
    own: Vec<(&'a str, &'a str)>,
}

impl<'a> Options<'a> {
    /// Parses the arguments, and rejects operands. `own_flags` each take a value.
    pub(crate) fn parse(arguments: &[&'a str], own_flags: &[&str]) -> Result<Self, TaskError> {
        let options = Self::parse_with_operands(arguments, own_flags)?;
        if options.operands.is_empty() { Ok(options) } else { Err(TaskError::Usage) }
    }

    pub(crate) fn parse_with_operands(arguments: &[&'a str], own_flags: &[&str]) -> Result<Self, TaskError> {
        let mut options = Self { bin: None, write: false, operands: Vec::new(), own: Vec::new() };
        let mut words = arguments.iter().copied();
        while let Some(flag) = words.next() {
            match flag {
                "--write" => options.write = true,
                "--bin" => options.bin = Some(words.next().ok_or(TaskError::Usage)?),
                _ if own_flags.contains(&flag) => {
                    options.own.push((flag, words.next().ok_or(TaskError::Usage)?));
                }
                _ if flag.starts_with('-') => return Err(TaskError::Usage),
                operand => options.operands.push(operand),
            }
        }
        Ok(options)
    }

    /// Every value that a flag was given.
    pub(crate) fn values(&self, flag: &str) -> Vec<&'a str> {
        self.own.iter().filter(|(name, _)| *name == flag).map(|(_, value)| *value).collect()
    }

    /// The last value of a flag as a number, or else `default`.
    pub(crate) fn number<T: FromStr>(&self, flag: &str, default: T) -> Result<T, TaskError> {
        self.values(flag).last().map_or(Ok(default), |text| text.parse().map_err(|_| TaskError::Usage))
    }

    /// The binary. Without `--bin` it is built.
    pub(crate) fn formwork(&self) -> Result<PathBuf, TaskError> {
        cargo::formwork(self.bin, "release")
    }

    /// Prints a report. With `--write` it replaces the lines between the markers of `name`, in the page that has them.
    pub(crate) fn publish(&self, name: &str, report: &str) -> Result<(), TaskError> {
        println!("{report}");
        self.fill(PERFORMANCE, name, &format!("\n{report}"))
    }

    /// With `--write`, replaces the text between `<!-- NAME figures: begin -->` and `<!-- NAME figures: end -->`.
    pub(crate) fn fill(&self, page: &str, name: &str, text: &str) -> Result<(), TaskError> {
        if !self.write {
            return Ok(());
        }
        let path = root().join(page);
        let old = std::fs::read_to_string(&path).map_err(file_error(&path))?;
        let Some(new) = with_figures(&old, name, text) else {
            if page == PERFORMANCE {
                return self.fill(BENCHMARKS, name, text);
            }
            let reason = format!("the markers for the {name} figures are missing");
            return Err(file_error(&path)(std::io::Error::other(reason)));
        };
        std::fs::write(&path, new).map_err(file_error(&path))
    }
}

/// The page with `text` between the markers of `name`; `None` if they are missing.
fn with_figures(page: &str, name: &str, text: &str) -> Option<String> {
    let begin = format!("<!-- {name} figures: begin -->");
    let end = format!("<!-- {name} figures: end -->");
    let (before, rest) = page.split_once(&begin)?;
    let (_, after) = rest.split_once(&end)?;
    Some(format!("{before}{begin}{text}{end}{after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_between_the_named_markers_is_replaced() {
        let page = |figure: &str| {
            format!(
                "<!-- a b figures: begin -->1<!-- a b figures: end --> \
                 <!-- b figures: begin -->{figure}<!-- b figures: end -->."
            )
        };
        assert_eq!(with_figures(&page("2"), "b", "3"), Some(page("3")));
        assert_eq!(with_figures(&page("2"), "c", "3"), None);
    }
}
