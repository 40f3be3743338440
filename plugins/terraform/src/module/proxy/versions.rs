//! Compares the installed providers with the versions that a module requires.

use crate::module::providers::short;
use crate::module::root::Root;
use formwork_hcl::{Configuration, Requirement};
use std::collections::BTreeMap;

/// Whether it is beyond doubt that the providers of a run meet its module's requirements.
pub(super) fn are_met(root: &Root) -> bool {
    let is_met = |required: &Requirement| {
        let Some(constraint) = &required.version else { return true };
        let needed = root.providers.iter().find(|needed| needed.provider.short() == short(&required.source));
        needed.is_some_and(|needed| accepts(constraint, &needed.provider.installed.settings.version))
    };
    let mut sources = root.module.iter().flat_map(|module| &module.sources);
    sources.all(|source| {
        if !source.text.contains("required_providers") {
            return true;
        }
        // Each file counts by itself, since the two programs differ in which files replace others.
        let parsed = Configuration::parse(&BTreeMap::from([(source.name.clone(), source.text.clone())]));
        parsed.and_then(|parsed| parsed.providers()).is_ok_and(|required| required.iter().all(is_met))
    })
}

/// Whether a constraint accepts a version. It is false for whatever is not plain numbers, such as a pre-release.
fn accepts(constraint: &str, version: &str) -> bool {
    let Some(version) = numbers(version).filter(|version| version.len() == 3) else { return false };
    constraint.split(',').map(str::trim).all(|condition| {
        let rest = condition.trim_start_matches(['=', '!', '<', '>', '~']);
        let Some(mut bound) = numbers(rest.trim_start()).filter(|bound| bound.len() <= 3) else {
            return false;
        };
        // The number of leading parts that `~>` holds constant.
        let fixed = (bound.len() - 1).max(1);
        bound.resize(3, 0);
        match &condition[..condition.len() - rest.len()] {
            "" | "=" => version == bound,
            "!=" => version != bound,
            ">" => version > bound,
            ">=" => version >= bound,
            "<" => version < bound,
            "<=" => version <= bound,
            "~>" => version >= bound && version[..fixed] == bound[..fixed],
            _ => false,
        }
    })
}

fn numbers(version: &str) -> Option<Vec<u64>> {
    version.split('.').map(|number| number.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_constraint_accepts_only_what_it_plainly_allows() {
        for constraint in [">= 6.28", "~> 6", "~> 6.0", "~>6.46.0", "6.46", "> 5, < 7.0.0, != 6.1.0"] {
            assert!(accepts(constraint, "6.46.0"), "{constraint}");
        }
        for constraint in [">= 6.100", "~> 5.0", "~> 6.45.0", "6", "> 5, < 6", ">= 6.0.0-beta", "=> 1", ""] {
            assert!(!accepts(constraint, "6.46.0"), "{constraint}");
        }
        assert!(!accepts(">= 1", "6.46.0-beta1"));
    }
}
