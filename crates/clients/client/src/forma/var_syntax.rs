//! Tells the format of a variable file by its name, or that of a pipe by its first line.

use crate::files;
use std::path::Path;

/// The format of a variable file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Pkl,
    Json,
    Yaml,
    Tfvars,
    Env,
}

impl Format {
    /// The format that a file's name gives, if any.
    pub(super) fn of_name(path: &Path) -> Option<Self> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        match files::extension(path).as_deref() {
            Some("pkl") => Some(Self::Pkl),
            Some("json") => Some(Self::Json),
            Some("yaml" | "yml") => Some(Self::Yaml),
            Some("tfvars") => Some(Self::Tfvars),
            Some("env") => Some(Self::Env),
            _ => (name == ".env" || name.starts_with(".env.")).then_some(Self::Env),
        }
    }

    /// Its name in messages and in a first line such as `# format: tfvars`.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Pkl => "pkl",
            Self::Json => "json",
            Self::Yaml => "yaml",
            Self::Tfvars => "tfvars",
            Self::Env => "env",
        }
    }

    /// The format that a first line such as `# format: tfvars` names, and the text with that line left empty.
    pub(super) fn declared(text: &str) -> Option<(Self, &str)> {
        let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
        let name = first.strip_prefix('#')?.trim_start().strip_prefix("format:")?.trim();
        let all = [Self::Pkl, Self::Json, Self::Yaml, Self::Tfvars, Self::Env];
        Some((all.into_iter().find(|format| format.name() == name)?, rest))
    }

    /// The likeliest format, by the first line after the comments. `name=value` may also be `.tfvars` or Pkl, and
    /// `name = value` may also be Pkl.
    pub(super) fn of_text(text: &str) -> Self {
        let is_comment = |line: &&str| line.is_empty() || line.starts_with('#') || line.starts_with("//");
        let Some(line) = text.lines().map(str::trim).find(|line| !is_comment(line)) else {
            return Self::Yaml;
        };
        let line = line.strip_prefix("export ").unwrap_or(line).trim_start();
        let rest = line.trim_start_matches(|letter: char| letter.is_alphanumeric() || "_-.".contains(letter));
        match rest.trim_start().chars().next() {
            _ if line.starts_with('{') => Self::Json,
            _ if line.starts_with("/*") => Self::Tfvars,
            _ if line.starts_with("---") || rest.len() == line.len() => Self::Yaml,
            Some('=') if rest.starts_with('=') => Self::Env,
            Some('=') => Self::Tfvars,
            Some(':') if !has_pkl_type(rest) => Self::Yaml,
            None => Self::Yaml,
            Some(_) => Self::Pkl,
        }
    }
}

/// Whether the text after a name is like `: Int = 1`, which YAML would take for a string.
fn has_pkl_type(rest: &str) -> bool {
    let Some((annotation, _)) = rest.split_once(" = ") else { return false };
    let annotation = annotation.trim_start_matches([':', ' ']);
    annotation.starts_with(char::is_uppercase)
        && annotation
            .replace(", ", "")
            .chars()
            .all(|letter| letter.is_alphanumeric() || "<>?".contains(letter))
}

/// Whether variables come from a command: through a pipe, or through a file without a format in its name, as that of
/// `sops exec-file --no-fifo`. Such a source can be neither edited nor named again.
pub fn is_transient(path: &Path) -> bool {
    files::is_pipe(path) || path.extension().is_none() && Format::of_name(path).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_tells_the_format() {
        for (format, texts) in [
            (Format::Json, &["{\n\t\"a\": 1\n}"][..]),
            (
                Format::Yaml,
                &["# c\na: b=c", "---\na: 1", "\"a\": 1", "a:\n  - 1", "query: a = b", "hunter2", ""],
            ),
            (Format::Env, &["A=2024-01-01", "#c\nexport A=\"b: c\""]),
            (Format::Tfvars, &["a = 1", "// c\na   = {\n}", "/* c */\na = 1"]),
            (Format::Pkl, &["amends \"base.pkl\"", "tags { [\"a\"] = 1 }", "size: Int = 1"]),
        ] {
            for text in texts {
                assert_eq!(Format::of_text(text), format, "{text}");
            }
        }
    }
}
