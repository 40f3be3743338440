//! Chooses an alias for each imported module, so that modules with the same name do not collide.

use super::names::free;
use crate::versions::is_version;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Returns the alias of each imported module, by its import path (`@k8s/v1.34/k8s.pkl`).
///
/// A module is named after its file. Files with the same name are distinguished by their directory: a version
/// becomes a suffix (`k8s_v1_34`) and any other directory a prefix (`ecs_service`). A file in its package's
/// root is prefixed with the package's name, unless the two are equal. If aliases still collide, directories
/// further up are added.
pub(super) fn aliases(imports: &BTreeSet<String>) -> BTreeMap<String, String> {
    let mut files: HashMap<&str, usize> = HashMap::new();
    for import in imports {
        *files.entry(base_name(import)).or_default() += 1;
    }
    let is_alone = |import: &str| files.get(base_name(import)).copied().unwrap_or_default() < 2;
    let mut named: BTreeMap<String, String> = BTreeMap::new();
    let mut taken: BTreeSet<String> = BTreeSet::new();
    for import in imports {
        let depths = if is_alone(import) { 0..=0 } else { 1..=import.split('/').count() };
        let mut candidates = depths.map(|depth| candidate(import, depth));
        let alias = candidates.find(|alias| !taken.contains(alias)).unwrap_or_else(|| {
            free(candidate(import, usize::from(!is_alone(import))), &taken, &BTreeSet::new())
        });
        taken.insert(alias.clone());
        named.insert(import.clone(), alias);
    }
    named
}

/// A module's name, qualified by the `depth` directories above it.
fn candidate(import: &str, depth: usize) -> String {
    let mut segments: Vec<&str> = import.split('/').collect();
    segments.pop();
    let above = &segments[segments.len().saturating_sub(depth)..];
    let base = sanitized(base_name(import));
    let mut alias = String::new();
    let mut version = String::new();
    for segment in above {
        let name = sanitized(segment);
        // A version goes at the end, and any other directory at the front.
        if is_version(segment) {
            version.extend(["_", &name]);
        // This skips only a lone package name that equals the file's name, which would give `aws_aws`.
        } else if above.len() > 1 || !segment.starts_with('@') || name != base {
            alias.extend([&name, "_"]);
        }
    }
    legal(format!("{alias}{base}{version}"))
}

/// A file's name without its extension.
fn base_name(import: &str) -> &str {
    let file = import.rsplit('/').next().unwrap_or(import);
    file.strip_suffix(".pkl").unwrap_or(file)
}

/// Removes a package's leading `@` from a path segment, and replaces characters that are invalid in a name
/// with `_`.
fn sanitized(segment: &str) -> String {
    let segment = segment.strip_prefix('@').unwrap_or(segment);
    segment.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' }).collect()
}

/// Prefixes `_` to a name that is empty, is `_` or begins with a digit.
fn legal(name: String) -> String {
    if name.starts_with(|first: char| first.is_ascii_digit()) || matches!(&*name, "" | "_") {
        return format!("_{name}");
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(imports: &[&str]) -> Vec<String> {
        let aliases = aliases(&imports.iter().map(|import| (*import).to_owned()).collect());
        imports.iter().map(|import| aliases[*import].clone()).collect()
    }

    #[test]
    fn row_1_no_collision_is_the_base_name() {
        assert_eq!(named(&["@aws/ec2/vpc.pkl", "@aws/sqs/queue.pkl"]), ["vpc", "queue"]);
    }

    #[test]
    fn row_2_a_collision_between_plugins_takes_the_parent() {
        let found = named(&["@aws/ecs/service.pkl", "@gcp/cloudrun/service.pkl"]);
        assert_eq!(found, ["ecs_service", "cloudrun_service"]);
    }

    #[test]
    fn row_3_a_collision_between_versions_takes_the_version_behind() {
        assert_eq!(named(&["@k8s/v1.34/k8s.pkl", "@k8s/v1.35/k8s.pkl"]), ["k8s_v1_34", "k8s_v1_35"]);
    }

    #[test]
    fn row_4_the_root_collapses_and_the_version_takes_its_branch() {
        assert_eq!(named(&["@k8s/k8s.pkl", "@k8s/v1.34/k8s.pkl"]), ["k8s", "k8s_v1_34"]);
    }

    #[test]
    fn sanitiser_1_strips_the_at_sign() {
        assert_eq!(named(&["@aws/service.pkl", "@gcp/run/service.pkl"]), ["aws_service", "run_service"]);
    }

    #[test]
    fn sanitiser_2_replaces_what_no_identifier_has() {
        let found = named(&["@a/cloud-run.x/service.pkl", "@b/ecs/service.pkl", "@b/1-a.pkl"]);
        assert_eq!(found, ["cloud_run_x_service", "ecs_service", "_1_a"]);
    }

    #[test]
    fn a_version_alone_is_not_named() {
        assert_eq!(named(&["@k8s/v1.34/k8s.pkl", "@k8s/target.pkl"]), ["k8s", "target"]);
    }

    #[test]
    fn further_collisions_take_more_of_the_path() {
        let found = named(&["@a/ecs/service.pkl", "@b/ecs/service.pkl", "@b/e-s/x.pkl", "@b/e_s/x.pkl"]);
        assert_eq!(found, ["ecs_service", "b_ecs_service", "e_s_x", "b_e_s_x"]);
        let all: BTreeSet<String> = found.into_iter().collect();
        assert_eq!(all.len(), 4);
    }

    #[test]
    fn names_are_unique_whatever_comes() {
        let found = named(&["@a/x-y.pkl", "@a/x_y.pkl", "@a/x.y.pkl"]);
        assert_eq!(found.iter().collect::<BTreeSet<_>>().len(), 3, "{found:?}");
    }

    #[test]
    fn the_vocabulary_keeps_its_name() {
        assert_eq!(named(&["@formae/formae.pkl", "@aws/formae.pkl"]), ["formae", "aws_formae"]);
    }
}
