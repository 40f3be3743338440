//! Which crate may depend on which: its folder is its layer. Dev-dependencies are not restricted.

use super::{HACK, Member};
use std::collections::BTreeSet;

/// The folders of the product's crates, lowest first. A crate may use its own layer and lower ones. The first is the SDK.
const LAYERS: [&str; 10] =
    ["crates", "pkl", "base", "languages", "engine", "plugins", "hosts", "control", "server", "clients"];

/// Layers, each with a lower one that it may not use.
const SKIPPED_LAYERS: [(&str, &str); 2] = [("pkl", "crates"), ("plugins", "engine")];

/// Crates, and those that they may not depend on directly. Names lack their `formwork-` prefix.
const NEVER_USES: [(&str, &[&str]); 4] = [
    ("deploy", &["forma-model", "formation"]),
    ("server", BEHIND_CONTROL),
    ("client", BEHIND_CONTROL),
    ("cli", BEHIND_CONTROL),
];

/// The crates that plan, which the layers above reach only through `control`.
const BEHIND_CONTROL: &[&str] = &["planner", "deploy", "commands"];

/// Crates, and those that they may not depend on at any depth. A name that ends in `-` is a prefix.
const NEVER_REACHES: [(&str, &[&str]); 6] = [
    ("planner", &["plugin", "store-core"]),
    ("engine-core", &["plugin", "store-core"]),
    ("engine", &["forma-model", "formation"]),
    ("control", &["pkl-", "store"]),
    ("server", &["pkl-", "store"]),
    ("mcp", &["pkl-core", "control"]),
];

/// Folders whose crates are not part of the product. They may depend on anything, and the product not on them.
const NOT_PRODUCT: [&str; 3] = ["testing", "examples", "xtask"];

/// One line for each dependency that breaks a rule.
pub(super) fn problems(members: &[Member]) -> Vec<String> {
    [against_layers(members), forbidden_pairs(members), product_in_xtask(members)].concat()
}

/// Compares the layer of each of the product's crates with those of its dependencies.
fn against_layers(members: &[Member]) -> Vec<String> {
    let mut problems = Vec::new();
    for member in members.iter().filter(|member| is_product(member)) {
        let name = short(member);
        let Some(own) = layer(member) else {
            problems.push(format!("`{name}` is in no layer: move it to a folder that {} lists", file!()));
            continue;
        };
        for dependency in dependencies(member, members) {
            let is_allowed = layer(dependency)
                .is_some_and(|used| used <= own && !SKIPPED_LAYERS.contains(&(LAYERS[own], LAYERS[used])));
            if !is_allowed {
                problems.push(format!(
                    "`{name}` may not use the layer of `{}`: see {}",
                    short(dependency),
                    file!()
                ));
            }
        }
    }
    problems
}

/// One line for each dependency that [`NEVER_USES`] or [`NEVER_REACHES`] forbids.
fn forbidden_pairs(members: &[Member]) -> Vec<String> {
    let mut problems = Vec::new();
    for member in members {
        let name = short(member);
        for used in dependencies(member, members).map(short) {
            if is_forbidden(&NEVER_USES, name, used) {
                problems.push(format!("`{name}` must not depend on `{used}`"));
            }
        }
        for reached in reachable(member, members) {
            if is_forbidden(&NEVER_REACHES, name, reached) {
                problems.push(format!("`{name}` must not depend on `{reached}`, even indirectly"));
            }
        }
    }
    problems
}

fn is_forbidden(list: &[(&str, &[&str])], name: &str, used: &str) -> bool {
    let mut patterns = list.iter().filter(|(listed, _)| *listed == name).flat_map(|(_, patterns)| *patterns);
    patterns.any(|pattern| used == *pattern || pattern.ends_with('-') && used.starts_with(pattern))
}

/// One line for each crate of the product that `xtask` depends on, since every task would wait for its build.
fn product_in_xtask(members: &[Member]) -> Vec<String> {
    let Some(xtask) = members.iter().find(|member| member.name == "xtask") else { return Vec::new() };
    let reached = reachable(xtask, members);
    // The corpus is in a layer only because of its folder.
    let product = members.iter().filter(|member| is_product(member) && member.name != "pkl-corpus");
    product
        .filter(|member| reached.contains(short(member)))
        .map(|member| format!("`xtask` must not depend on `{}`: use it in xtask/generate", member.name))
        .collect()
}

/// The members that a member's build needs directly.
fn dependencies<'m>(member: &'m Member, members: &'m [Member]) -> impl Iterator<Item = &'m Member> {
    (member.dependencies.iter())
        .filter(|dependency| dependency.path.is_some() && dependency.kind.as_deref() != Some("dev"))
        .filter_map(move |dependency| members.iter().find(|other| other.name == dependency.name))
}

/// The names of the members that a member depends on, directly or indirectly.
fn reachable<'m>(member: &'m Member, members: &'m [Member]) -> BTreeSet<&'m str> {
    let mut reached = BTreeSet::new();
    let mut waiting: Vec<&Member> = dependencies(member, members).collect();
    while let Some(next) = waiting.pop() {
        if reached.insert(short(next)) {
            waiting.extend(dependencies(next, members));
        }
    }
    reached
}

/// The position of a member's layer in [`LAYERS`]. The binary is a client, although its folder is beside the SDK's.
fn layer(member: &Member) -> Option<usize> {
    let folder = if short(member) == "cli" { "clients" } else { folder(member)? };
    LAYERS.iter().position(|layer| *layer == folder)
}

fn is_product(member: &Member) -> bool {
    !["xtask", HACK].contains(&member.name())
        && !folder(member).is_some_and(|name| NOT_PRODUCT.contains(&name))
}

/// The name of the directory above a member's own.
fn folder(member: &Member) -> Option<&str> {
    member.directory().parent()?.file_name()?.to_str()
}

/// A member's name without its prefix.
fn short(member: &Member) -> &str {
    let name = member.name();
    if name == "formwork" { "cli" } else { name.strip_prefix("formwork-").unwrap_or(name) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A member that is named after its directory.
    fn member(directory: &str, dependencies: &[&str]) -> Member {
        let dependencies: Vec<_> =
            dependencies.iter().map(|name| json!({ "name": name, "features": [], "path": "" })).collect();
        let name = directory.rsplit('/').next();
        let manifest = format!("/r/{directory}/Cargo.toml");
        serde_json::from_value(
            json!({ "name": name, "manifest_path": manifest, "dependencies": dependencies }),
        )
        .unwrap()
    }

    /// The problems of a small workspace with one more member.
    fn problems_with(directory: &str, dependencies: &[&str]) -> Vec<String> {
        problems(&[
            member("crates/model", &[]),
            member("pkl/pkl-core", &[]),
            member("crates/languages/forma", &["pkl-core"]),
            member("crates/engine/planner", &["model"]),
            member("testing/sim", &["planner"]),
            member(directory, dependencies),
        ])
    }

    #[test]
    fn a_crate_may_use_its_own_layer_and_lower_ones() {
        assert_eq!(problems_with("crates/engine/engine", &["planner", "model"]), [""; 0]);
        assert_eq!(problems_with("crates/cli", &["forma"]), [""; 0]);
    }

    #[test]
    fn each_kind_of_mistake_is_reported() {
        for (directory, dependency, expected) in [
            ("crates/base/http", "planner", "`http` may not use the layer of `planner`"),
            ("crates/engine/engine", "sim", "`engine` may not use the layer of `sim`"),
            ("pkl/pkl-data", "model", "`pkl-data` may not use the layer of `model`"),
            ("plugins/local", "planner", "`local` may not use the layer of `planner`"),
            ("crates/misc/new", "model", "`new` is in no layer"),
            ("crates/cli", "planner", "`cli` must not depend on `planner`"),
            ("crates/control/control", "forma", "`control` must not depend on `pkl-core`, even indirectly"),
        ] {
            let found = problems_with(directory, &[dependency]);
            assert!(found.len() == 1 && found[0].starts_with(expected), "{found:?}");
        }
    }

    #[test]
    fn xtask_may_not_reach_the_product_through_a_test_crate() {
        let expected = ["model", "planner"]
            .map(|name| format!("`xtask` must not depend on `{name}`: use it in xtask/generate"));
        assert_eq!(problems_with("xtask", &["sim"]), expected);
    }
}
