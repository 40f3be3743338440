//! The versions of a package, taken from the names of its directories.

use std::cmp::Ordering;

/// The API versions for which a package has a tree of modules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaManifest {
    /// The names of the directories, lowest version first.
    pub versions: Vec<String>,
    /// The default version, which is the highest.
    pub default: String,
}

impl SchemaManifest {
    /// Builds the manifest from the names of a package's directories. Returns `None` if none is a version, in which
    /// case the package has a single schema.
    pub fn from_directories<'a>(directories: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let mut versions: Vec<String> =
            directories.into_iter().filter(|name| is_version(name)).map(str::to_owned).collect();
        versions.sort_by(|left, right| version_order(left, right));
        versions.dedup();
        let default = versions.last()?.clone();
        Some(Self { versions, default })
    }

    /// The package's spelling of a version, whether it is given with its `v` or without.
    pub fn find(&self, version: &str) -> Option<&str> {
        let found = self.versions.iter().find(|known| {
            known.as_str() == version || known.strip_prefix('v').is_some_and(|number| number == version)
        });
        found.map(String::as_str)
    }

    /// The highest of its versions that is not above this one, or else the lowest.
    pub fn nearest(&self, version: &str) -> &str {
        let below = self.versions.iter().rfind(|known| version_order(known, version).is_le());
        below.or(self.versions.first()).unwrap_or(&self.default)
    }
}

/// Whether a directory's name is that of a version: `v`, a number, and whatever follows a dot.
pub fn is_version(name: &str) -> bool {
    let Some(rest) = name.strip_prefix('v') else { return false };
    let (number, more) = rest.split_once('.').map_or((rest, None), |(number, more)| (number, Some(more)));
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()) && more != Some("")
}

/// Compares two versions number by number. A version with a pre-release tag comes before the same one without.
pub fn version_order(left: &str, right: &str) -> Ordering {
    let (left_core, left_tag) = parts(left);
    let (right_core, right_tag) = parts(right);
    compare_numbers(left_core, right_core)
        .then_with(|| compare_tags(left_tag, right_tag))
        .then_with(|| left.cmp(right))
}

/// A version's numbers and its pre-release tag.
fn parts(version: &str) -> (&str, Option<&str>) {
    let version = version.strip_prefix('v').unwrap_or(version);
    let version = version.split('+').next().unwrap_or(version);
    version.split_once('-').map_or((version, None), |(core, tag)| (core, Some(tag)))
}

/// Compares dotted numbers from the left. A missing number counts as 0.
fn compare_numbers(left: &str, right: &str) -> Ordering {
    let mut left = left.split('.');
    let mut right = right.split('.');
    loop {
        let order = match (left.next(), right.next()) {
            (None, None) => return Ordering::Equal,
            (left, right) => compare_identifiers(left.unwrap_or("0"), right.unwrap_or("0")),
        };
        if order.is_ne() {
            return order;
        }
    }
}

/// Compares pre-release tags as Semantic Versioning does. A version without a tag is the higher one.
fn compare_tags(left: Option<&str>, right: Option<&str>) -> Ordering {
    let (Some(left), Some(right)) = (left, right) else {
        return left.is_none().cmp(&right.is_none());
    };
    let mut left = left.split('.');
    let mut right = right.split('.');
    loop {
        let order = match (left.next(), right.next()) {
            (None, None) => return Ordering::Equal,
            (None, Some(_)) => Ordering::Less,
            (Some(_), None) => Ordering::Greater,
            (Some(left), Some(right)) => compare_identifiers(left, right),
        };
        if order.is_ne() {
            return order;
        }
    }
}

/// Compares two parts of a version. Numbers compare by value, however long, and sort before other text.
fn compare_identifiers(left: &str, right: &str) -> Ordering {
    match (number(left), number(right)) {
        (Some(left), Some(right)) => left.len().cmp(&right.len()).then_with(|| left.cmp(right)),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => left.cmp(right),
    }
}

/// The digits of a number without leading zeros; `None` if the text is not a number.
fn number(text: &str) -> Option<&str> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.trim_start_matches('0'))
}
