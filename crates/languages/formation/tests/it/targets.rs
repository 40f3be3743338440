//! The target of a resource: where it may stand, what it may name, and what it means for order.

use crate::common;

use common::{TestCatalog, TestType, errors, supplied};
use formwork_core_model::{Kind, PropertySchema, StackKey};
use formwork_formation::{Checked, Limits, LowerRequest, check, lower, parse};

fn catalog() -> TestCatalog {
    let text = || PropertySchema::new(Kind::String, "");
    let config = PropertySchema::new(Kind::Object, "");
    TestCatalog::from_types(vec![
        TestType::new("agent", vec![("name", text())]),
        TestType::new("target", vec![("namespace", text().required()), ("config", config)]),
        TestType::new("SQL::Server::Database", vec![("name", text())]).at("SQL"),
    ])
}

fn checked(resources: &str) -> Checked {
    let template = format!("resources:\n{resources}");
    let document = parse("t.yaml", template.as_bytes(), &Limits::default()).expect("the text is right");
    check(document, &catalog())
}

const SQL: &str = "  main: { type: target, properties: { namespace: SQL, config: { host: db } } }\n";
const OTHER: &str = "  other: { type: target, properties: { namespace: NOSQL, config: {} } }\n";

/// Message and hint of the one error.
fn refused(resources: &str) -> (String, String, Option<String>) {
    let found = checked(resources).found;
    let all = errors(&found);
    assert_eq!(all.len(), 1, "{all:?}");
    let error = found.errors().next().expect("there is one");
    assert!(error.place.is_some(), "it has a place");
    (error.path.to_string(), error.message.clone(), error.hint.clone())
}

#[test]
fn a_resource_names_its_target_and_comes_after_it() {
    let database = "  app: { type: 'SQL::Server::Database', target: main, properties: { name: app } }\n";
    let checked = checked(&format!("{database}{SQL}"));
    let template = checked.template.expect("it is right");
    let (_, _, edges) = &template.graph()[0];
    assert_eq!(edges[0].0.as_str(), "main");
    assert_eq!(edges[0].1.to_string(), "resources.app.target");
    let desired = lower(&LowerRequest {
        template: &template,
        supplied: &supplied([]),
        stack: "stack".into(),
        key: StackKey::new("proj".into(), "s"),
        catalog: &catalog(),
        strict: true,
    })
    .expect("it lowers");
    let targets: Vec<_> = desired.stacks[0]
        .resources
        .iter()
        .map(|resource| resource.target.as_ref().map(formwork_core_model::TargetName::as_str))
        .collect();
    assert_eq!(targets, [Some("main"), None]);
}

#[test]
fn a_type_that_lives_at_targets_must_name_one() {
    let database = "  app: { type: 'SQL::Server::Database', properties: {} }\n";
    let (path, message, hint) = refused(&format!("{OTHER}{database}"));
    assert_eq!(path, "resources.app.target");
    assert_eq!(message, "SQL::Server::Database requires a target, but none is specified");
    let hint = hint.expect("there is a hint");
    assert_eq!(hint, "declare one: `type: target`, with `namespace: SQL` and its `config` as properties");
    let (_, _, hint) = refused(&format!("{SQL}{database}"));
    assert_eq!(hint.as_deref(), Some("set `target` to one of: main"));
}

#[test]
fn what_is_no_target_of_the_namespace_is_refused_with_the_nearest() {
    let database = |target: &str| {
        format!("  app: {{ type: 'SQL::Server::Database', target: {target}, properties: {{}} }}\n")
    };
    let all = |target: &str| {
        format!("{SQL}{OTHER}  bot: {{ type: agent, properties: {{}} }}\n{}", database(target))
    };
    let (path, message, hint) = refused(&all("mian"));
    assert_eq!(path, "resources.app.target");
    assert_eq!(message, "target references unknown resource 'mian'");
    assert!(hint.expect("a hint").contains("main"));
    assert_eq!(refused(&all("other")).1, "'other' is a target of `NOSQL`, not of `SQL`");
    assert_eq!(refused(&all("bot")).1, "'bot' is not a target: its type is not `target`");
    assert_eq!(refused(&all("[main]")).1, "`target` must be a string: the logical id of a target");
}

#[test]
fn a_type_with_one_place_only_takes_no_target() {
    let (path, message, _) =
        refused(&format!("{SQL}  bot: {{ type: agent, target: main, properties: {{}} }}\n"));
    assert_eq!(path, "resources.bot.target");
    assert_eq!(message, "agent does not accept a target");
}

#[test]
fn an_alias_is_a_free_logical_id_and_a_target_has_none() {
    let database = |label: &str, alias: &str| {
        let rest = "type: 'SQL::Server::Database', target: main, properties: { name: app }";
        format!("  {label}: {{ alias: {alias}, {rest} }}\n")
    };
    assert!(checked(&format!("{SQL}{}", database("app", "old"))).template.is_some());
    for (resources, label, problem) in [
        (database("app", "app"), "app", "is already the logical id"),
        (database("app", "main"), "app", "is already the logical id"),
        (database("app", "old") + &database("web", "old"), "web", "or alias of a resource"),
        (database("app", "[old]"), "app", "must be a string"),
        (OTHER.replace("{ type", "{ alias: old, type"), "other", "A target cannot have"),
    ] {
        let (path, message, _) = refused(&format!("{SQL}{resources}"));
        assert_eq!(path, format!("resources.{label}.alias"));
        assert!(message.contains(problem), "{message}");
    }
}
