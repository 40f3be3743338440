//! Decides which variables the history shows.
//!
//! A variable can reach a secret in a form that cannot be recognised, such as base64. So where a source has any secret,
//! a variable is shown only if it occurs in no secret, and is plainly visible in a label or a public value.

use formwork_core_model::json::{any_member, any_part};
use formwork_core_model::{
    Catalog, Desired, Expr, ExprLeaf, Json, Part, Path, ResourceDesired, Secret, as_text, mask,
};
use formwork_secret::{confidential_parts, repeats_variable};
use std::cell::Cell;
use std::collections::BTreeMap;

/// The length from which any part of a marked secret, such as a webhook's URL, is taken for its token, and not for a
/// name.
const SHORTEST_CREDENTIAL: usize = 20;
/// The most bytes of a variable's JSON that are kept.
const MAX_BYTES: usize = 4096;

/// The variables as the history shows them. A secret one is given as `None`. `more` has the values that the
/// declarations lack, such as outputs.
pub fn shown_variables(
    variables: Vec<(String, Option<Json>)>,
    desired: &Desired,
    catalog: &dyn Catalog,
    more: &[&Expr],
) -> BTreeMap<String, Json> {
    if variables.is_empty() {
        return BTreeMap::new();
    }

    let outputs = desired.stacks.iter().flat_map(|stack| stack.outputs.values());
    let unmarked = desired.resources().flat_map(|resource| unmarked_secrets(resource, catalog));
    let unmarked: Vec<Expr> =
        unmarked.map(|secret| Expr::Leaf(ExprLeaf::Secret(Secret::new(secret)))).collect();
    let others = outputs.chain(more.iter().copied()).chain(&unmarked);
    let values: Vec<&Expr> = desired.resources().map(|resource| &resource.properties).chain(others).collect();
    let labels = desired
        .stacks
        .iter()
        .map(|stack| &*stack.key.name)
        .chain(desired.resources().map(|resource| resource.label.as_str()));
    shown(variables, &values, &labels.collect::<Vec<_>>())
}

/// Masks each variable that may be secret, judging by the source's `values` and `labels`.
fn shown(
    variables: Vec<(String, Option<Json>)>,
    values: &[&Expr],
    labels: &[&str],
) -> BTreeMap<String, Json> {
    let mut secrets = Vec::new();
    for value in values {
        add_secrets(value, &mut secrets);
    }
    let is_harmless = |text: &str| {
        let is_found = |within: &str| repeats_variable(within, text);
        let is_visible = || {
            labels.iter().any(|label| label.contains(text))
                || values.iter().any(|value| is_public(value, &is_found))
        };
        !secrets.iter().any(|secret| any_text(secret, &is_found))
            && (secrets.is_empty() || matches!(text, "" | "true" | "false") || is_visible())
    };
    let show =
        |value: Option<Json>| match value.filter(|value| !any_scalar(value, &|text| !is_harmless(text))) {
            Some(value) if value.to_string().len() > MAX_BYTES => format!("(over {MAX_BYTES} bytes)").into(),
            Some(value) => value,
            None => mask(),
        };
    variables.into_iter().map(|(name, value)| (name, show(value))).collect()
}

/// The values that a source spells out in its resources.
pub struct Literals {
    all: Vec<Json>,
    /// Those that the schema makes secret, although the source does not mark them.
    secret: Vec<Json>,
    /// The values that are marked as secret, also by their type's rule for credentials.
    marked: Vec<Json>,
}

impl Literals {
    /// Collects the literal values of all declared resources, and those among them that are secret.
    pub fn from_desired(desired: &Desired, catalog: &dyn Catalog) -> Self {
        let mut all = Vec::new();
        let mut secret = Vec::new();
        let mut marked = Vec::new();
        for resource in desired.resources() {
            secret.extend(unmarked_secrets(resource, catalog));
            all.push(literals(&resource.properties));
            add_secrets(&resource.properties, &mut marked);
        }
        Self { all, secret, marked }
    }

    /// Whether a text occurs in a secret, and in no public value.
    pub fn has_only_in_secrets(&self, text: &str) -> bool {
        let count = |values: &[Json]| {
            let found = Cell::new(0_usize);
            for value in values {
                any_scalar(value, &|within| {
                    // Count the match, and return `false` so that every scalar is visited.
                    found.set(found.get() + usize::from(repeats_variable(within, text)));
                    false
                });
            }
            found.get()
        };
        let is_credential_in = |secret: &str| {
            secret == text
                || confidential_parts(secret).contains(&text)
                || text.len() >= SHORTEST_CREDENTIAL && secret.contains(text)
        };
        let is_credential = self.marked.iter().any(|secret| any_scalar(secret, &is_credential_in));
        let in_secrets = count(&self.secret);
        !text.is_empty() && (in_secrets > 0 || is_credential) && in_secrets >= count(&self.all)
    }
}

/// The literals of a resource that its schema makes secret.
fn unmarked_secrets(resource: &ResourceDesired, catalog: &dyn Catalog) -> Vec<Json> {
    let Some(rules) = catalog.get(&resource.type_name) else { return Vec::new() };
    let literals = match &resource.properties {
        Expr::Plain(properties) => properties,
        properties => &literals(properties),
    };
    let paths = formwork_planner::secret_paths(&*rules, &Path::root(), literals);
    paths.iter().filter_map(|path| path.get(literals).cloned()).collect()
}

/// The parts of a value that the source spells out.
fn literals(value: &Expr) -> Json {
    value.to_json(&|leaf| match leaf {
        ExprLeaf::Once(inner) => literals(inner),
        ExprLeaf::Template(parts) => {
            let texts = parts.iter().filter_map(|part| match part {
                Part::Text(text) => Some(&**text),
                Part::Secret(_) | Part::Ref(_) => None,
            });
            texts.collect::<String>().into()
        }
        ExprLeaf::Formula(formula, _) => Json::from(&**formula.program()),
        _ => Json::Null,
    })
}

/// Appends the plaintexts of the marked secrets in a value to `found`.
fn add_secrets(value: &Expr, found: &mut Vec<Json>) {
    value.for_each_leaf(&mut |_, leaf| match leaf {
        ExprLeaf::Secret(secret) => found.push(secret.expose().clone()),
        ExprLeaf::Once(inner) => add_secrets(inner, found),
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
            found.extend(parts.iter().filter_map(|part| match part {
                Part::Secret(secret) => Some(secret.expose().clone()),
                Part::Text(_) | Part::Ref(_) => None,
            }));
        }
        ExprLeaf::Ref(_) | ExprLeaf::KeepPrevious => {}
    });
}

/// Whether a key or a scalar in the plain parts of a value passes a test. The keys of an object that holds a secret or a
/// reference are not tested, which can only mask more variables.
fn is_public(value: &Expr, test: &dyn Fn(&str) -> bool) -> bool {
    match value {
        Expr::Plain(value) => any_text(value, test),
        Expr::Array(items) => items.iter().any(|item| is_public(item, test)),
        Expr::Object(members) => members.values().any(|member| is_public(member, test)),
        Expr::Leaf(_) => false,
    }
}

/// Whether a key or a scalar passes a test.
fn any_text(value: &Json, test: &dyn Fn(&str) -> bool) -> bool {
    any_member(value, &|key, _| test(key)) || any_scalar(value, test)
}

/// Whether any scalar in a value, as text, passes a test. Keys and nulls are not tested.
fn any_scalar(value: &Json, test: &dyn Fn(&str) -> bool) -> bool {
    any_part(value, &|part| match part {
        Json::String(text) => test(text),
        Json::Bool(_) | Json::Number(_) => test(&as_text(part)),
        Json::Null | Json::Array(_) | Json::Object(_) => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Secret;
    use serde_json::json;

    fn masked(values: &[&Expr]) -> Vec<String> {
        let given = json!({
            "env": "prod", "size": 3, "debug": true, "host": "db.example", "direct": "hunter2", "encoded": "swordfish",
            "both": { "user": "prod", "password": "hunter2" },
        });
        let mut variables: Vec<_> =
            given.as_object().unwrap().iter().map(|(k, v)| (k.clone(), Some(v.clone()))).collect();
        variables.push(("declared".to_owned(), None));
        let all = shown(variables, values, &["site-prod"]);
        all.into_iter().filter(|(_, value)| *value == mask()).map(|(name, _)| name).collect()
    }

    #[test]
    fn beside_a_secret_only_variables_that_are_public_anyway_are_shown() {
        let public = Expr::Plain(json!({ "replicas": 3, "url": "https://db.example/" }));
        assert_eq!(masked(&[&public]), ["declared"]);
        let secret = Expr::Leaf(ExprLeaf::Secret(Secret::new(json!(["pg://a:hunter2@h", "c3dvcmRmaXNo"]))));
        assert_eq!(masked(&[&public, &secret]), ["both", "declared", "direct", "encoded"]);
    }
}
