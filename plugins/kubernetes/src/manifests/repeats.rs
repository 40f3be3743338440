//! Repeated entries of keyed lists. Helm 3 and `kubectl apply` send them as they are, but server-side apply rejects
//! them, so each such list is rewritten into one with the same effect.

use crate::kinds::Kind;
use crate::object::{MAX_EQUAL_PORTS, items, protocol_of, text};
use crate::sources::leaves::{Leaves, is_marker};
use crate::table::{ListType, Shape, TABLE};
use formwork_core_model::{ExprLeaf, Json};
use std::ops::Range;

/// Rewrites the lists of an object whose fields have been checked. Returns the mistakes, each as a sentence.
pub(super) fn merge_repeats(object: &mut Json, kind: &Kind, leaves: &Leaves) -> Vec<String> {
    let mut walk = Walk { leaves, mistakes: Vec::new() };
    walk.value(object, &Shape::Object(kind.class), "");
    walk.mistakes
}

struct Walk<'a> {
    leaves: &'a Leaves,
    mistakes: Vec<String>,
}

impl Walk<'_> {
    /// Merges the repeated entries of every keyed list in a value, innermost first.
    fn value(&mut self, value: &mut Json, shape: &Shape, path: &str) {
        match (shape, value) {
            (Shape::Object(class), Json::Object(members)) => {
                for (name, member) in
                    members.iter_mut().filter(|(_, member)| member.is_object() || member.is_array())
                {
                    if let Some(field) = TABLE.classes[*class].field(name) {
                        self.value(member, &field.shape, format!("{path}.{name}").trim_start_matches('.'));
                    }
                }
            }
            (Shape::List(list_type, item), Json::Array(entries)) => {
                for (index, entry) in entries.iter_mut().enumerate() {
                    self.value(entry, item, &format!("{path}[{index}]"));
                }
                // Variables, ports and host aliases have rules of their own. Elsewhere only equal entries merge.
                let merged = match (list_type, &**item) {
                    (ListType::Atomic, _) => Ok(()),
                    (_, Shape::Object("core.EnvVar")) => merge_variables(entries, self.leaves),
                    (_, Shape::Object("core.ContainerPort")) => merge_ports(entries),
                    (_, Shape::Object("core.HostAlias")) => {
                        merge_host_aliases(entries);
                        Ok(())
                    }
                    (ListType::Set, _) => merge_equal(entries, &[]),
                    (ListType::Map(keys), _) => merge_equal(entries, keys),
                };
                if let Err(reason) = merged {
                    self.mistakes.push(format!("`{path}` {reason}"));
                }
            }
            _ => {}
        }
    }
}

/// Drops the entries that equal an earlier one. Others with the same keys are invalid in any request.
fn merge_equal(entries: &mut Vec<Json>, keys: &[&str]) -> Result<(), String> {
    let have_same_keys = |first: &Json, second: &Json| {
        let is_same = |key: &&str| match *key {
            "protocol" => protocol_of(first) == protocol_of(second),
            key => first[key] == second[key],
        };
        first.is_object() && keys.iter().all(is_same)
    };
    for entry in std::mem::take(entries) {
        if entries.contains(&entry) {
            continue;
        }
        if entries.iter().any(|earlier| have_same_keys(earlier, &entry)) {
            let keys = keys.join("` and `");
            return Err(format!("has different entries with the same `{keys}`: remove one of them"));
        }
        entries.push(entry);
    }
    Ok(())
}

/// Joins the names of each address.
fn merge_host_aliases(entries: &mut Vec<Json>) {
    for entry in std::mem::take(entries) {
        match entries.iter_mut().find(|earlier| earlier.is_object() && earlier["ip"] == entry["ip"]) {
            Some(earlier) => {
                earlier["hostnames"] =
                    [items(&earlier["hostnames"]), items(&entry["hostnames"])].concat().into();
            }
            None => entries.push(entry),
        }
    }
}

/// Drops the ports that add nothing to another one. The rest stay, since a Service may select a port by any of its
/// names.
fn merge_ports(entries: &mut Vec<Json>) -> Result<(), String> {
    let is_same_port = |first: &Json, second: &Json| {
        first["containerPort"] == second["containerPort"] && protocol_of(first) == protocol_of(second)
    };
    // Whether `whole` is the same port as `part`, and has all its fields.
    let covers = |whole: &Json, part: &Json| {
        let has = |(name, value): (&String, &Json)| name == "protocol" || whole[name] == *value;
        is_same_port(whole, part) && part.as_object().is_some_and(|members| members.iter().all(has))
    };
    for entry in std::mem::take(entries) {
        if entries.iter().any(|earlier| covers(earlier, &entry)) {
            continue;
        }
        entries.retain(|earlier| !covers(&entry, earlier));
        // A TCP port can be sent several times, with different spellings of its protocol.
        let most = if protocol_of(&entry) == "TCP" { MAX_EQUAL_PORTS } else { 1 };
        if entry["containerPort"].is_number()
            && entries.iter().filter(|earlier| is_same_port(earlier, &entry)).count() >= most
        {
            return Err(format!(
                "has more entries for one port than server-side apply can send, which is {most}: remove one whose name \
                 nothing uses, for example with a rule"
            ));
        }
        entries.push(entry);
    }
    Ok(())
}

/// Leaves the last definition of each variable. Up to that one, `$(NAME)` means the definition before it.
fn merge_variables(entries: &mut Vec<Json>, leaves: &Leaves) -> Result<(), String> {
    let mut at = 0;
    while at < entries.len() {
        let name = text(&entries[at]["name"]).to_owned();
        let distance = entries[at + 1..].iter().position(|later| later["name"] == name);
        let Some(next) = distance.map(|distance| at + 1 + distance) else {
            at += 1;
            continue;
        };
        let value = text(&entries[at]["value"]).to_owned();
        // An exact repetition that refers to no variable changes nothing.
        if entries[at] == entries[next] && !value.contains('$') {
            entries.remove(next);
            continue;
        }
        // The entries in which `$(NAME)` means the definition at `at`.
        let readers = at + 1..=next;
        if entries[readers.clone()].iter().any(|reader| is_secret_reader(&reader["value"], &name, leaves)) {
            return Err(format!(
                "defines `{name}` again after a secret value has used it: remove one of its definitions, for example with \
                 a rule"
            ));
        }
        let is_read = entries[readers.clone()]
            .iter()
            .any(|reader| !references(text(&reader["value"]), &name).is_empty());
        let is_literal = entries[at]["valueFrom"].is_null() && !value.contains('$') && !is_marker(&value);
        // Inline the shadowed value where it is used, and drop its definition.
        if is_literal || !is_read {
            replace_references(&mut entries[readers], &name, &value);
            entries.remove(at);
        } else {
            // Its value is known only in the pod, so it stays under another name.
            let mut spare = format!("{name}_SHADOWED");
            while entries.iter().any(|entry| entry["name"] == spare) {
                spare.push('_');
            }
            replace_references(&mut entries[readers], &name, &format!("$({spare})"));
            entries[at]["name"] = spare.into();
        }
    }
    Ok(())
}

/// Whether a value is the marker of a secret that refers to a variable.
fn is_secret_reader(value: &Json, name: &str, leaves: &Leaves) -> bool {
    let mut reads = false;
    leaves.restore(value.clone()).for_each_leaf(&mut |_, leaf| {
        if let ExprLeaf::Secret(secret) = leaf {
            reads |= !references(text(secret.expose()), name).is_empty();
        }
    });
    reads
}

/// Replaces each `$(NAME)` in the values of these variables.
fn replace_references(readers: &mut [Json], name: &str, replacement: &str) {
    for reader in readers {
        if let Some(Json::String(value)) = reader.get_mut("value") {
            for range in references(value, name).into_iter().rev() {
                value.replace_range(range, replacement);
            }
        }
    }
}

/// The places of `$(NAME)` in a value. `$$` stands for a dollar sign.
fn references(value: &str, name: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(distance) = value[at..].find('$') {
        let start = at + distance;
        let rest = &value[start + 1..];
        at = start + 1 + usize::from(rest.starts_with('$'));
        if let Some((inner, _)) = rest.strip_prefix('(').and_then(|rest| rest.split_once(')')) {
            at = start + "$()".len() + inner.len();
            if inner == name {
                found.push(start..at);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Expr, Secret};
    use serde_json::json;

    fn merged(spec: Json, leaves: &Leaves) -> Result<Json, Vec<String>> {
        let mut pod = Json::Null;
        pod["spec"] = spec;
        let mistakes = merge_repeats(&mut pod, crate::kinds::by_manifest("v1", "Pod").unwrap(), leaves);
        if mistakes.is_empty() { Ok(pod["spec"].take()) } else { Err(mistakes) }
    }

    fn with_variables(words: &str) -> Json {
        let variable = |word: &str| match word.split_once('=') {
            Some((name, value)) => json!({"name": name, "value": value}),
            None => json!({"name": word, "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}),
        };
        json!({"containers": [{"name": "c", "env": words.split(' ').map(variable).collect::<Json>()}]})
    }

    #[test]
    fn the_last_variable_counts_and_references_keep_their_meaning() {
        for (declared, expected) in [
            ("A=1 B=2 A=3", "B=2 A=3"),
            ("A=1 B=$(A)-$$(A)-$(AB) A=2 C=$(A)", "B=1-$$(A)-$(AB) A=2 C=$(A)"),
            ("A=1 A=$(A):2 A=$(A):3", "A=1:2:3"),
            ("A B=$(A) A", "A B=$(A)"),
            ("A A=2", "A=2"),
            ("A A=$(A):80", "A_SHADOWED A=$(A_SHADOWED):80"),
            ("A=$(A):x A=$(A):x", "A_SHADOWED=$(A):x A=$(A_SHADOWED):x"),
        ] {
            assert_eq!(merged(with_variables(declared), &Leaves::default()), Ok(with_variables(expected)));
        }
    }

    #[test]
    fn a_secret_that_reads_a_replaced_variable_is_refused() {
        let mut leaves = Leaves::default();
        let marker = leaves.hide(Expr::Leaf(ExprLeaf::Secret(Secret::new("canary@$(A)".into()))));
        let mut spec = with_variables("A=1 B= A=2");
        spec["containers"][0]["env"][1]["value"] = marker;
        let mistakes = merged(spec, &leaves).unwrap_err();
        assert!(mistakes[0].starts_with("`spec.containers[0].env` defines `A` again"), "{mistakes:?}");
    }

    #[test]
    fn other_lists_lose_only_the_entries_without_an_effect() {
        let port = |name: &str| json!({"containerPort": 80, "name": name});
        let unnamed = json!({"containerPort": 80, "protocol": "TCP"});
        let declared = json!({
            "containers": [{"name": "c", "args": ["a", "a"], "ports": [unnamed, port("a"), port("b"), port("a")]}],
            "hostAliases": [{"ip": "::1", "hostnames": ["a"]}, {"ip": "::1", "hostnames": ["b"]}],
            "imagePullSecrets": [{"name": "a"}, {"name": "a"}],
        });
        let expected = json!({
            "containers": [{"name": "c", "args": ["a", "a"], "ports": [port("a"), port("b")]}],
            "hostAliases": [{"ip": "::1", "hostnames": ["a", "b"]}],
            "imagePullSecrets": [{"name": "a"}],
        });
        assert_eq!(merged(declared, &Leaves::default()), Ok(expected));
        let volumes = json!({"volumes": [{"name": "a"}, {"name": "a", "emptyDir": {}}]});
        let mistake = "`spec.volumes` has different entries with the same `name`: remove one of them";
        assert_eq!(merged(volumes, &Leaves::default()), Err(vec![mistake.to_owned()]));
    }
}
