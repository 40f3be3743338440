//! Formae that resemble a mistake get no diagnostic, and have the values that they declare.

use crate::following_hints::evaluated;
use crate::hint_cases::source;
use formwork_core_model::Json;
use formwork_forma::package::PackageReader;
use pkl_core::Evaluator;
use pkl_core::reader::FileReader;

/// The JSON of a forma that must have neither an error nor a warning.
fn clean(case: &str) -> Json {
    let evaluator = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader).build();
    let (found, json) = evaluated(&evaluator, &source("extends", case));
    assert_eq!(found.iter().count(), 0, "{case}: {found:?}");
    serde_json::from_str(&json).expect(&json)
}

#[test]
fn a_nested_declaration_that_is_used_gets_no_warning() {
    for class in [
        "NOTE_B NL all = new Listing { when (false) { b } }",
        r#"NOTE_B NL all = List((b) { label = "c" })"#,
        "local some = List(NOTE{}) NL all = new Listing { ...some }",
        r#"local template = new vault.Note { path = "p" } NL all = List(NOTE{})"#,
        "NOTE_B NL hidden main = b NL all = List(b)",
        "NOTE_B NL all = List(b) NL optional = List(NOTE{})",
        "hidden b = NOTE{} NL all = new Listing { when (false) { outer.b } }",
        r#"all = let (b = NOTE{}) List((b) { label = "c" })"#,
    ] {
        clean(&format!("class Site {{ {class} }} |>> ...new Site {{}}.all"));
    }
    clean("class Unused { NOTE_B NL all = List() } |>>");
}

#[test]
fn a_test_that_may_have_either_result_gets_no_warning() {
    clean(
        "NOTE_B NL local maybe = if (false) b else null |>> b; NOTE{path = maybe?.res?.name ?? b.res.name }",
    );
    clean("NOTE_B |>> b; when (b.res.name is formae.Resolvable && b.res.stack == null) { NOTE{} }");
}

#[test]
fn an_empty_object_stays_one() {
    let members =
        "a {}; b { for (key in List()) { [key] = 1 } }; c { ...Map() }; d { when (false) { e = 1 } }";
    let forma = clean(&format!("|>> NOTE{{path = formae.json(new Dynamic {{ {members} }}) }}"));
    assert_eq!(forma["Resources"][0]["Properties"]["path"], r#"{"a":{},"b":{},"c":{},"d":{}}"#);
    clean("local none = new Dynamic { when (false) { NOTE{} } } |>> ...none");
}

#[test]
fn embed_changes_nothing_in_a_document_or_around_one() {
    let path = |code: &str| {
        clean(&format!("NOTE_B |>> NOTE{{path = {code} }}; b"))["Resources"][0]["Properties"]["path"].clone()
    };
    assert_eq!(
        path(r#"formae.json(List("\(b.res.arn)/*"))"#),
        path(r#"formae.json(List(formae.embed("\(b.res.arn)/*")))"#)
    );
    assert_eq!(path("formae.embed(b.res.arn)"), path(r#"formae.embed("\(b.res.arn)")"#));
    assert_eq!(
        path("formae.embed(formae.json(List(b.res.arn)))"),
        path(r#"formae.embed("\(formae.json(List(b.res.arn)))")"#)
    );
}

#[test]
fn a_resource_gets_the_only_target_of_its_plugin() {
    let star = r#"@formae.ResourceHint { type = "SKY::Core::Star"; identifier = "id" } NL class Star extends formae.Resource {}"#;
    let target = |label: &str| format!(r#"new formae.Target {{ label = "{label}"; namespace = "SKY" }}"#);
    for (more, expected) in [
        (target("u"), "u"),
        (format!("{}; {}", target("u"), target("v")), "t"),
        (format!(r#"{}; new formae.TargetResolvable {{ label = "stored" }}"#, target("u")), "t"),
    ] {
        let forma = clean(&format!(r#"{star} |>> {more}; new Star {{ label = "star" }}; NOTE{{}}"#));
        assert_eq!(forma["Resources"][0]["Target"], expected, "{more}");
        assert_eq!(forma["Resources"][1]["Target"], "t");
    }
}
