//! Checks that no locked dependency needs a newer Rust than the workspace states.

use crate::TaskError;
use serde::Deserialize;

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    rust_version: Option<String>,
}

/// One line for each dependency whose `rust-version` is above ours.
pub(super) fn problems() -> Result<Vec<String>, TaskError> {
    Ok(newer_than(env!("CARGO_PKG_RUST_VERSION"), &super::packages(&["--locked", "--all-features"])?))
}

/// One line for each package that needs a newer Rust than `minimum`.
fn newer_than(minimum: &str, packages: &[Package]) -> Vec<String> {
    let describe = |Package { name, version, rust_version }: &Package| {
        let needed = rust_version.as_deref().filter(|needed| numbers(needed) > numbers(minimum))?;
        Some(format!(
            "`{name}` {version} needs Rust {needed}, above our {minimum}: \
             run `cargo update {name} --precise VERSION` with an older version"
        ))
    };
    packages.iter().filter_map(describe).collect()
}

/// Major, minor and patch; a missing part is 0.
fn numbers(version: &str) -> [u32; 3] {
    let mut parts = version.split('.').map(|part| part.parse().unwrap_or(0));
    std::array::from_fn(|_| parts.next().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        let package = |needed: Option<&str>| Package {
            name: "a".into(),
            version: "1.0.0".into(),
            rust_version: needed.map(Into::into),
        };
        let fine = [None, Some("1.9"), Some("1.90"), Some("1.90.0")].map(package);
        assert_eq!(newer_than("1.90", &fine), [""; 0]);
        assert_eq!(newer_than("1.90", &[Some("1.90.1"), Some("1.100")].map(package)).len(), 2);
    }
}
