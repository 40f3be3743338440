//! Which crate may depend on which. Dev-dependencies are not restricted.

use super::{HACK, Member};
use std::collections::BTreeSet;

/// Each crate of the product, without its `formwork-` prefix, and the crates that it may depend on. A crate may only name
/// crates further down. Every crate outside `pkl/` may also use those in [`VOCABULARY`].
#[rustfmt::skip]
const ALLOWED: &[(&str, &str)] = &[
    ("cli", "lsp mcp client type-catalog console agent-runtime server api config plugin-test plugin-scaffold plugin-host forma formation absorb \
        platform engine store hcl-import module-install provider-install hcl diagnostics files http plugin-kubernetes \
        plugin-local plugin-postgres plugin-terraform plugin-conformance pkl-test pkl-external \
        pkl-project pkl-format pkl-core pkl-data pkl-parser"),
    ("lsp", "client type-catalog api forma absorb files pkl-analysis pkl-format pkl-core"),
    ("mcp", "api type-catalog"),
    ("client", "type-catalog agent-runtime telemetry server api config control plugin-host forma formation absorb \
        platform engine store diagnostics hcl libpq sandbox files pkl-http http pkl-external pkl-project pkl-core pkl-parser"),
    ("type-catalog", "pkl-parser"),
    ("telemetry", "server config control engine http plugin"),
    ("agent-runtime", "server control identity platform store-core iam json-schema http"),
    ("server", "api control forma-model platform engine-core"),
    ("api", "http"),
    ("console", ""),
    ("config", "diagnostics files libpq plugin"),
    ("plugin-test", "control formation engine store-core iam diagnostics plugin-conformance plugin"),
    ("plugin-scaffold", ""),
    ("control", "access background services deploy engine engine-core forma-model formation handler \
        iam identity oidc planner platform plugin reviews commands store-core"),
    ("background", "access services deploy engine forma-model iam identity platform reviews commands \
        store-core"),
    ("reviews", "access services deploy engine forma-model identity platform commands store-core"),
    ("commands", "access services deploy engine engine-core forma-model formation hcl iam identity planner \
        platform plugin store-core"),
    ("deploy", "access services engine engine-core handler iam identity planner platform plugin \
        store-core"),
    ("access", "services engine forma-model iam identity oidc platform store-core"),
    ("services", "engine forma-model formation handler identity oidc platform plugin store-core"),
    ("identity", "store-core iam"),
    ("oidc", "http"),
    ("plugin-host", "forma files plugin pkl-project pkl-core pkl-data pkl-parser"),
    ("forma", "forma-model absorb diagnostics hcl pkl-project pkl-format pkl-core pkl-data pkl-parser"),
    ("hcl-import", "plugin-terraform forma-model hcl pkl-data"),
    ("module-install", "provider-install plugin-terraform hcl files http pkl-data"),
    ("plugin-kubernetes", "forma-model diagnostics sandbox http plugin pkl-data"),
    ("plugin-terraform", "forma-model hcl sandbox files plugin pkl-data"),
    ("forma-model", ""),
    ("formation", "absorb diagnostics"),
    ("absorb", ""),
    ("platform", "store-core iam json-schema plugin"),
    ("handler", "json-schema diagnostics http plugin"),
    ("engine", "engine-core planner store-core plugin"),
    ("engine-core", "planner"),
    ("planner", ""),
    ("store", "store-core libpq"),
    ("store-core", ""),
    ("iam", ""),
    ("json-schema", ""),
    ("provider-install", "http"),
    ("diagnostics", ""),
    ("pkl-http", "http pkl-project pkl-core"),
    ("http", ""),
    ("plugin-local", "plugin"),
    ("plugin-postgres", "libpq plugin"),
    ("plugin-conformance", "plugin"),
    ("hcl", ""),
    ("libpq", ""),
    ("sandbox", ""),
    ("plugin", ""),
    ("core-model", ""),
    ("model", ""),
    ("secret", "files"),
    ("files", ""),
    ("rules", ""),
    ("pkl-gen", "pkl-corpus pkl-core"),
    ("pkl-corpus", ""),
    ("pkl-test", "pkl-core pkl-data"),
    ("pkl-external", "pkl-core"),
    ("pkl-project", "pkl-core pkl-data pkl-parser"),
    ("pkl-analysis", "pkl-parser"),
    ("pkl-format", "pkl-parser"),
    ("pkl-core", "pkl-data pkl-parser pkl-regex"),
    ("pkl-data", "pkl-regex"),
    ("pkl-parser", ""),
    ("pkl-regex", ""),
];

/// The crates of shared types, which need no entry as a dependency.
const VOCABULARY: [&str; 4] = ["core-model", "model", "secret", "rules"];

/// Crates, and what must not be among their dependencies at any depth. A name that ends in `-` is a prefix.
const NEVER_REACHES: [(&str, &[&str]); 2] = [("control", &["pkl-", "store"]), ("server", &["pkl-", "store"])];

/// Folders whose crates are not part of the product. They may depend on anything, and the product not on them.
const NOT_PRODUCT: [&str; 3] = ["testing", "examples", "xtask"];

/// One line for each dependency that the table does not allow, and for each entry that no longer applies.
pub(super) fn problems(members: &[Member]) -> Vec<String> {
    let mut problems = against(ALLOWED, members);
    problems.extend(product_in_xtask(members));
    for (name, forbidden) in NEVER_REACHES {
        for reached in reachable(ALLOWED, name) {
            if forbidden
                .iter()
                .any(|pattern| reached == *pattern || pattern.ends_with('-') && reached.starts_with(pattern))
            {
                problems.push(format!("`{name}` must not depend on `{reached}`, even indirectly"));
            }
        }
    }
    problems
}

/// One line for each crate of the product that `xtask` depends on, since every task would wait for its build.
fn product_in_xtask(members: &[Member]) -> Vec<String> {
    let mut reached = BTreeSet::new();
    let mut waiting = vec!["xtask"];
    while let Some(name) = waiting.pop() {
        if let Some(member) = members.iter().find(|member| member.name == name)
            && reached.insert(name)
        {
            let built =
                member.dependencies.iter().filter(|dependency| dependency.kind.as_deref() != Some("dev"));
            waiting.extend(built.map(|dependency| dependency.name.as_str()));
        }
    }
    // The corpus is in the table only because of its folder.
    let product = members.iter().filter(|member| is_product(member) && member.name != "pkl-corpus");
    product
        .filter(|member| reached.contains(member.name()))
        .map(|member| format!("`xtask` must not depend on `{}`: use it in xtask/generate", member.name))
        .collect()
}

/// Compares each product crate's dependencies with its entry in the table.
fn against(table: &[(&str, &str)], members: &[Member]) -> Vec<String> {
    let mut problems = Vec::new();
    for member in members.iter().filter(|member| is_product(member)) {
        let name = short(&member.name);
        let Some(position) = table.iter().position(|(listed, _)| *listed == name) else {
            problems.push(format!("`{name}` is not in the table: add it to {}", file!()));
            continue;
        };
        let allowed: BTreeSet<&str> = table[position].1.split_whitespace().collect();
        let in_pkl = folder(member) == Some("pkl");
        // The workspace crates that it depends on and that need an entry.
        let used: BTreeSet<&str> = (member.dependencies.iter())
            .filter(|dependency| dependency.path.is_some() && dependency.kind.as_deref() != Some("dev"))
            .map(|dependency| short(&dependency.name))
            .filter(|dependency| in_pkl || !VOCABULARY.contains(dependency))
            .collect();
        for dependency in used.difference(&allowed) {
            problems.push(format!("`{name}` may not depend on `{dependency}`: see {}", file!()));
        }
        for dependency in allowed.difference(&used) {
            problems
                .push(format!("`{name}` no longer depends on `{dependency}`: remove it from {}", file!()));
        }
        // The table itself must be ordered, which rules out cycles, and keep the Pkl crates independent.
        for dependency in allowed {
            if !table[position + 1..].iter().any(|(listed, _)| *listed == dependency) {
                problems.push(format!("`{name}` names `{dependency}`, which is not below it in {}", file!()));
            }
            if in_pkl && !dependency.starts_with("pkl-") {
                problems.push(format!("`{name}` may depend only on crates in pkl/, not on `{dependency}`"));
            }
        }
    }
    problems
}

/// The crates that `from` may depend on, directly or indirectly.
fn reachable<'t>(table: &[(&'t str, &'t str)], from: &str) -> BTreeSet<&'t str> {
    let mut reached = BTreeSet::new();
    // Dependencies come later in the table, so one pass finds them all.
    for (name, dependencies) in table {
        if *name == from || reached.contains(name) {
            reached.extend(dependencies.split_whitespace());
        }
    }
    reached
}

fn is_product(member: &Member) -> bool {
    !["xtask", HACK].contains(&member.name())
        && !folder(member).is_some_and(|name| NOT_PRODUCT.contains(&name))
}

/// The name of the directory above a member's own.
fn folder(member: &Member) -> Option<&str> {
    member.directory().parent()?.file_name()?.to_str()
}

/// A package's name in the table.
fn short(name: &str) -> &str {
    if name == "formwork" { "cli" } else { name.strip_prefix("formwork-").unwrap_or(name) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn member(directory: &str, name: &str, dependencies: &[&str]) -> Member {
        let dependencies: Vec<_> =
            dependencies.iter().map(|name| json!({ "name": name, "features": [], "path": "" })).collect();
        let manifest = format!("/r/{directory}/Cargo.toml");
        serde_json::from_value(
            json!({ "name": name, "manifest_path": manifest, "dependencies": dependencies }),
        )
        .unwrap()
    }

    const TABLE: &[(&str, &str)] = &[("engine", "planner"), ("planner", ""), ("pkl-core", "")];

    #[test]
    fn listed_dependencies_and_the_vocabulary_pass() {
        let members = [
            member("crates/engine/engine", "formwork-engine", &["formwork-planner", "formwork-model"]),
            member("testing/sim", "formwork-sim", &["formwork-engine"]),
        ];
        assert_eq!(against(TABLE, &members), [""; 0]);
    }

    #[test]
    fn each_kind_of_mistake_is_reported() {
        for (member, expected) in [
            (
                member("crates/engine/planner", "formwork-planner", &["formwork-sim"]),
                "`planner` may not depend on `sim`",
            ),
            (member("crates/engine/engine", "formwork-engine", &[]), "`engine` no longer depends on `planner`"),
            (member("pkl/core", "pkl-core", &["formwork-model"]), "`pkl-core` may not depend on `model`"),
            (member("crates/new", "formwork-new", &[]), "`new` is not in the table"),
        ] {
            let found = against(TABLE, &[member]);
            assert!(found.len() == 1 && found[0].starts_with(expected), "{found:?}");
        }
    }

    #[test]
    fn a_dependency_must_be_further_down() {
        let members = [member("crates/engine/planner", "formwork-planner", &["formwork-engine"])];
        let found = against(&[("engine", ""), ("planner", "engine")], &members);
        assert!(found[0].contains("not below it"), "{found:?}");
    }

    #[test]
    fn xtask_may_not_reach_the_product_through_a_test_crate() {
        let members = [
            member("crates/engine/engine", "formwork-engine", &[]),
            member("crates/engine/planner", "formwork-planner", &[]),
            member("testing/sim", "formwork-sim", &["formwork-engine"]),
            member("xtask", "xtask", &["formwork-sim"]),
        ];
        let expected = "`xtask` must not depend on `formwork-engine`: use it in xtask/generate";
        assert_eq!(product_in_xtask(&members), [expected]);
    }

    #[test]
    fn dependencies_are_followed_to_any_depth() {
        let table = [("a", "b"), ("other", "d"), ("b", "c"), ("c", ""), ("d", "")];
        assert_eq!(reachable(&table, "a"), BTreeSet::from(["b", "c"]));
    }
}
