//! Version constraints in Terraform's syntax, such as `>= 5.1, < 7` or `~> 6.0`.

use crate::InstallError;
use semver::Version;
use std::fmt;
use std::str::FromStr;

/// The acceptable versions of a provider. The default accepts every release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Constraint {
    text: String,
    conditions: Vec<(Operator, Version)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Equal,
    Unequal,
    Above,
    AtLeast,
    Below,
    AtMost,
}

impl Constraint {
    /// Accepts one version.
    pub fn exactly(version: &Version) -> Self {
        Self { text: version.to_string(), conditions: vec![(Operator::Equal, version.clone())] }
    }

    /// Accepts the versions that both accept.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        let texts: Vec<&str> = [&self.text, &other.text]
            .into_iter()
            .map(String::as_str)
            .filter(|text| !text.is_empty())
            .collect();
        Self { text: texts.join(", "), conditions: [&self.conditions[..], &other.conditions[..]].concat() }
    }

    /// The only acceptable version, if the constraint names one.
    pub fn exact(&self) -> Option<&Version> {
        self.conditions.iter().find(|(operator, _)| *operator == Operator::Equal).map(|(_, version)| version)
    }

    /// Whether it accepts every release.
    pub fn is_any(&self) -> bool {
        self.conditions.is_empty()
    }

    /// Whether a version is acceptable. A pre-release must be named exactly.
    pub fn accepts(&self, version: &Version) -> bool {
        let holds = |(operator, bound): &(Operator, Version)| {
            let order = version.cmp_precedence(bound);
            match operator {
                Operator::Equal => order.is_eq(),
                Operator::Unequal => order.is_ne(),
                Operator::Above => order.is_gt(),
                Operator::AtLeast => order.is_ge(),
                Operator::Below => order.is_lt(),
                Operator::AtMost => order.is_le(),
            }
        };
        (version.pre.is_empty() || self.exact().is_some()) && self.conditions.iter().all(holds)
    }
}

impl FromStr for Constraint {
    type Err = InstallError;

    /// Parses a constraint. A partial version without an operator, such as `6` or `6.46`, accepts all that begin so.
    fn from_str(text: &str) -> Result<Self, InstallError> {
        let text = text.trim();
        if text == "latest" {
            return Ok(Self::default());
        }
        let conditions: Option<Vec<_>> = text.split(',').map(|part| conditions(part.trim())).collect();
        let conditions = conditions.ok_or_else(|| InstallError::Constraint { text: text.to_owned() })?;
        Ok(Self { text: text.to_owned(), conditions: conditions.concat() })
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Parses one part of a constraint. `~>` and a partial version give a lower and an upper bound.
fn conditions(text: &str) -> Option<Vec<(Operator, Version)>> {
    let rest = text.trim_start_matches(['=', '!', '<', '>', '~']);
    let (version, parts) = partial(rest.trim_start())?;
    let operator = match (&text[..text.len() - rest.len()], parts) {
        ("", 1) | ("~>", 1 | 2) => {
            return Some(range(Version::new(version.major.checked_add(1)?, 0, 0), version));
        }
        ("", 2) | ("~>", _) => {
            return Some(range(Version::new(version.major, version.minor.checked_add(1)?, 0), version));
        }
        ("" | "=", _) => Operator::Equal,
        ("!=", _) => Operator::Unequal,
        (">", _) => Operator::Above,
        (">=", _) => Operator::AtLeast,
        ("<", _) => Operator::Below,
        ("<=", _) => Operator::AtMost,
        _ => return None,
    };
    Some(vec![(operator, version)])
}

/// The conditions for the versions from `start` up to, but not including, `end`.
fn range(end: Version, start: Version) -> Vec<(Operator, Version)> {
    vec![(Operator::AtLeast, start), (Operator::Below, end)]
}

/// A version whose missing parts are zero, and the number of parts that were written.
fn partial(text: &str) -> Option<(Version, usize)> {
    let text = text.strip_prefix('v').unwrap_or(text);
    [("", 3), (".0", 2), (".0.0", 1)]
        .into_iter()
        .find_map(|(zeros, parts)| Some((Version::parse(&format!("{text}{zeros}")).ok()?, parts)))
}
