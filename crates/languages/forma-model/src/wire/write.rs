//! Writes an evaluated forma in wire format: the JSON that the CLI sends to the server. No information is lost.
//!
//! The output of [`write()`] contains secrets in the clear. Send it only to the server that applies it.

use crate::forma::{Forma, Resource, Target, TypeSchema};
use crate::{frames, references};
use formwork_core_model::{Expr, ExprLeaf, Json, Part, Ref, Visibility};
use indexmap::IndexMap;
use serde_json::{Map, json};
use std::borrow::Cow;
use std::sync::Arc;

/// Writes a forma as JSON, with each schema once.
pub fn write(forma: &Forma) -> Json {
    write_forma(forma, Secrets::Clear)
}

/// Writes a forma as JSON for display, with its secrets masked.
pub fn masked(forma: &Forma) -> Json {
    write_forma(forma, Secrets::Masked)
}

/// Adds a forma's [defaults](Forma::defaults) to its JSON. Only a patch needs them.
pub fn add_defaults(document: &mut Json, forma: &Forma) {
    let written = document["Resources"].as_array_mut().into_iter().flatten();
    for (entry, declared) in written.zip(&forma.resources) {
        if let Some(paths) = forma.defaults.get(&declared.path) {
            entry["Defaults"] = json!(paths);
        }
    }
}

/// One value in JSON, with its secrets in the clear.
pub fn write_value(expr: &Expr) -> Json {
    value(expr, Secrets::Clear)
}

/// How secrets are written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Secrets {
    Clear,
    Masked,
}

/// The text that is shown in place of a secret.
pub(crate) const MASK: &str = "(secret)";

/// Writes a whole forma. The masked form omits the members that only a server needs.
fn write_forma(forma: &Forma, secrets: Secrets) -> Json {
    let stacks = forma.stacks.iter().map(|stack| {
        object_without_nulls([
            ("Label", json!(stack.label)),
            ("Alias", json!(stack.alias)),
            ("Description", json!(stack.description)),
            ("Policies", json!(stack.policies)),
            ("Protect", json!(stack.safeguards.protect)),
            ("Retain", json!(stack.safeguards.retain)),
            ("Outputs", outputs(&stack.outputs, secrets)),
        ])
    });
    let (schemas, resources) = schemas_and_resources(forma, secrets);
    let variables = match secrets {
        Secrets::Clear => json!(forma.properties),
        Secrets::Masked => json!(forma.shown_variables()),
    };
    let questions = match secrets {
        Secrets::Clear => listed(forma.lookup_questions.iter().map(|question| question.expose().clone())),
        Secrets::Masked => Json::Null,
    };
    let known = |list: &[crate::Named]| list.iter().map(|named| json!(named.label)).collect::<Vec<_>>();
    object_without_nulls([
        (
            "Description",
            json!(
                forma
                    .description
                    .as_ref()
                    .map(|description| json!({ "Text": description.text, "Confirm": description.confirm }))
            ),
        ),
        ("Properties", variables),
        ("Stacks", stacks.collect()),
        ("Targets", forma.targets.iter().map(|declared| target(declared, secrets)).collect()),
        ("Policies", forma.policies.iter().map(|policy| policy.config.clone()).collect()),
        ("Schemas", Json::Object(schemas)),
        ("Resources", Json::Array(resources)),
        ("KnownStacks", json!(known(&forma.known_stacks))),
        ("KnownTargets", json!(known(&forma.known_targets))),
        ("Outputs", outputs(&forma.outputs, secrets)),
        ("RootInputs", outputs(&forma.root_inputs, secrets)),
        ("SourceInputs", if secrets == Secrets::Clear { json!(forma.inputs) } else { Json::Null }),
        (
            "PackageVersions",
            json!(Some(&forma.package_versions).filter(|all| secrets == Secrets::Clear && !all.is_empty())),
        ),
        (
            "StackProviders",
            json!(Some(&forma.stack_providers).filter(|all| secrets == Secrets::Clear && !all.is_empty())),
        ),
        (
            "RootStates",
            json!(Some(&forma.root_states).filter(|all| secrets == Secrets::Clear && !all.is_empty())),
        ),
        (
            "SensitiveVariables",
            json!(
                Some(&forma.sensitive_variables).filter(|all| secrets == Secrets::Clear && !all.is_empty())
            ),
        ),
        ("Lookups", json!(Some(&forma.lookups).filter(|all| !all.is_empty()))),
        ("LookupQuestions", questions),
        ("Selection", json!((forma.selection != crate::Selection::default()).then_some(&forma.selection))),
        ("Parts", listed(forma.parts.iter().map(|own| part(forma, own, secrets)))),
        ("Waiting", listed(forma.waiting.iter().map(|waiting| json!(waiting)))),
    ])
}

/// Writes the first schema of each type, and the resources. In a merged forma, a resource with another schema has its own.
fn schemas_and_resources(forma: &Forma, secrets: Secrets) -> (Map<String, Json>, Vec<Json>) {
    let mut shared: IndexMap<&str, &Arc<TypeSchema>> = IndexMap::new();
    let mut resources = Vec::new();
    for declared in &forma.resources {
        let first = *shared.entry(declared.type_name.as_str()).or_insert(&declared.schema);
        let mut written = resource(declared, secrets);
        if forma.is_merged()
            && !Arc::ptr_eq(first, &declared.schema)
            && first.schema != declared.schema.schema
        {
            written["Schema"] = json!(declared.schema.schema);
        }
        resources.push(written);
    }
    let schemas = shared.into_iter().map(|(name, first)| (name.to_owned(), json!(first.schema)));
    (schemas.collect(), resources)
}

/// Writes a part. Its lookups are positions among those of the forma.
fn part(forma: &Forma, part: &crate::Part, secrets: Secrets) -> Json {
    let position = |lookup: &crate::Lookup| forma.lookups.iter().position(|own| own == lookup);
    let (inputs, properties) = match secrets {
        Secrets::Clear => (json!(part.inputs), json!(part.properties)),
        Secrets::Masked => (Json::Null, Json::Null),
    };
    object_without_nulls([
        ("Source", json!(part.source)),
        ("Owner", json!(part.owner)),
        ("Stacks", json!(part.stacks)),
        ("After", json!(part.after)),
        ("Targets", part.targets.iter().map(|label| json!(label.as_str())).collect()),
        ("Policies", json!(part.policies)),
        ("KnownStacks", json!(part.known_stacks)),
        ("SourceInputs", inputs),
        ("Properties", properties),
        ("Lookups", part.lookups.iter().filter_map(position).collect()),
        ("Outputs", outputs(&part.outputs, secrets)),
        ("OutputStack", json!(part.output_stack)),
        ("IsUnevaluated", json!(part.is_unevaluated.then_some(true))),
    ])
}

/// One target in JSON, with its secrets in the clear.
pub(crate) fn write_target(declared: &Target) -> Json {
    target(declared, Secrets::Clear)
}

/// Writes outputs as an object, or null if there are none.
fn outputs(outputs: &IndexMap<Arc<str>, Expr>, secrets: Secrets) -> Json {
    let members = outputs.iter().map(|(name, output)| (name.to_string(), value(output, secrets)));
    if outputs.is_empty() { Json::Null } else { Json::Object(members.collect()) }
}

/// Collects an array, or null if there are no items.
fn listed(items: impl ExactSizeIterator<Item = Json>) -> Json {
    if items.len() == 0 { Json::Null } else { items.collect() }
}

fn object_without_nulls<const N: usize>(members: [(&str, Json); N]) -> Json {
    let members = members.into_iter().filter(|(_, value)| !value.is_null());
    Json::Object(members.map(|(name, value)| (name.to_owned(), value)).collect())
}

fn target(target: &Target, secrets: Secrets) -> Json {
    let (config, secret_keys) = match secrets {
        Secrets::Clear => (target.config.clone(), Some(&target.secret_keys).filter(|keys| !keys.is_empty())),
        Secrets::Masked => (target.shown_config(), None),
    };
    object_without_nulls([
        ("Label", json!(target.label.as_str())),
        ("Namespace", json!(target.namespace)),
        ("Config", value(&config, secrets)),
        ("SecretKeys", json!(secret_keys)),
        ("ConfigSchema", json!(target.config_schema)),
        ("Discoverable", json!(target.discoverable)),
        ("Reaping", json!(target.reaping)),
        ("Place", json!(target.place)),
    ])
}

fn resource(resource: &Resource, secrets: Secrets) -> Json {
    let properties = match secrets {
        Secrets::Clear => Cow::Borrowed(&resource.properties),
        Secrets::Masked => resource.shown_properties(),
    };
    object_without_nulls([
        ("Label", json!(resource.label.as_str())),
        ("Group", json!(resource.group)),
        ("Type", json!(resource.type_name.as_str())),
        ("Stack", json!(resource.stack)),
        ("Target", json!(resource.target.as_str())),
        ("Alias", json!(resource.alias.as_ref().map(formwork_core_model::Label::as_str))),
        ("ReplaceOrder", json!(resource.replace_order)),
        ("Protect", json!(resource.safeguards.protect)),
        ("Retain", json!(resource.safeguards.retain)),
        ("ImportId", json!(resource.import_id)),
        ("HoldsOnlySecret", json!(resource.holds_only_secret)),
        ("Distinct", json!(resource.is_distinct.then_some(true))),
        (
            "DependsOn",
            listed(resource.lifecycle.depends_on.iter().map(|on| references::envelope(&Ref::to(on.clone())))),
        ),
        (
            "IgnoreChanges",
            listed(resource.lifecycle.ignore_changes.iter().map(|pattern| pattern.to_string().into())),
        ),
        ("Managed", json!(true)),
        ("Properties", value(&properties, secrets)),
    ])
}

fn value(expr: &Expr, secrets: Secrets) -> Json {
    match expr {
        Expr::Plain(plain) => plain.clone(),
        Expr::Leaf(leaf) => self::leaf(leaf, "Update", secrets),
        Expr::Array(items) => items.iter().map(|item| value(item, secrets)).collect(),
        Expr::Object(members) => {
            let members = members.iter().map(|(key, member)| (key.to_string(), value(member, secrets)));
            Json::Object(members.collect())
        }
    }
}

/// Writes a reference, an embedded string or a secret. `strategy` is `SetOnce` inside a `setOnce`, otherwise `Update`.
fn leaf(leaf: &ExprLeaf, strategy: &str, secrets: Secrets) -> Json {
    match leaf {
        ExprLeaf::Ref(reference) => references::envelope(reference),
        ExprLeaf::Secret(_) | ExprLeaf::Template(_) if secrets == Secrets::Masked && leaf.states_secret() => {
            wrapped_value(&MASK.into(), "Opaque", strategy)
        }
        ExprLeaf::Template(parts) => {
            let template =
                if strategy == "SetOnce" { frames::template_once(parts) } else { frames::template(parts) };
            json!({ "$embed": true, "$template": template, "$opaque": has_opaque_reference(parts) })
        }
        // An opaque reference makes a document secret as a whole.
        ExprLeaf::Formula(_, operands)
            if secrets == Secrets::Masked && (leaf.states_secret() || has_opaque_reference(operands)) =>
        {
            wrapped_value(&MASK.into(), "Opaque", strategy)
        }
        ExprLeaf::Formula(formula, operands) => {
            let write = if strategy == "SetOnce" { frames::formula_once } else { frames::formula };
            // The reader makes every reference of an opaque string secret. A formula's keep their own visibility.
            json!({ "$embed": true, "$template": write(formula, operands), "$opaque": false })
        }
        ExprLeaf::Secret(secret) => wrapped_value(secret.expose(), "Opaque", strategy),
        ExprLeaf::KeepPrevious => {
            json!({ "$value": "", "$visibility": "Opaque", "$strategy": strategy, "$hashed": true })
        }
        ExprLeaf::Once(inner) => match &**inner {
            Expr::Plain(plain) => wrapped_value(plain, "Clear", "SetOnce"),
            Expr::Leaf(inner) => self::leaf(inner, "SetOnce", secrets),
            // A `setOnce` value is a text, a secret or a reference.
            other => value(other, secrets),
        },
    }
}

/// Whether one of the parts refers to a secret.
fn has_opaque_reference(parts: &[Part]) -> bool {
    parts
        .iter()
        .any(|part| matches!(part, Part::Ref(reference) if reference.visibility == Visibility::Opaque))
}

fn wrapped_value(value: &Json, visibility: &str, strategy: &str) -> Json {
    json!({ "$value": value, "$visibility": visibility, "$strategy": strategy })
}
