//! The facts of errors as data.

use pkl_core::{Detail, DetailedError, Error, Evaluator, Limits, MemberKind, ModuleSource};
use std::time::Duration;

fn error_within(limits: Limits, text: &str) -> DetailedError {
    let evaluator = Evaluator::builder().limits(limits).build();
    let module = ModuleSource::text(text);
    let evaluated = evaluator.detailed_session(&module, |session| session.export(session.module()));
    evaluated.expect_err(text)
}

fn detail(text: &str) -> Option<Detail> {
    error_within(Limits::default(), text).detail().cloned()
}

#[test]
fn an_error_has_the_facts_of_its_message() {
    let wrong_type =
        |expected: &str, actual: &str| Detail::WrongType { expected: expected.into(), actual: actual.into() };
    let misplaced = |class: &str, kind| Detail::MisplacedMember { class: class.into(), kind };
    let cases = [
        ("a: String = 1", wrong_type("String", "Int")),
        ("a: String = null", wrong_type("String", "Null")),
        ("a: String | Int = null", wrong_type("String | Int", "Null")),
        (r#"a: "x" | "y" = "secret""#, wrong_type(r#""x"|"y""#, "String")),
        ("a: Int(this > 1) = 1", Detail::ViolatedConstraint { source: "this > 1".into() }),
        ("a: String", Detail::UndefinedProperty { name: "a".into() }),
        ("a: Nowhere = 1", Detail::UnknownType { name: "Nowhere".into() }),
        ("a: birds.Dodo = 1", Detail::UnknownImport { name: "birds".into() }),
        (r#"a = read("prop:zone")"#, Detail::UnknownResource { uri: "prop:zone".into() }),
        ("a { for (b in 1) { b } }", Detail::NotIterable { actual: "Int".into() }),
        (
            "a = 1 + true",
            Detail::WrongOperands { operator: "+".into(), operands: vec!["Int".into(), "Boolean".into()] },
        ),
        ("a = new Listing { b = 1 }", misplaced("Listing", MemberKind::Property)),
        ("a = new Mapping { 1 }", misplaced("Mapping", MemberKind::Element)),
        ("a = 1\na = 2", Detail::DuplicateMember { name: "a".into() }),
        ("a = if (true) 1 {", Detail::UnexpectedToken { expected: None }),
        ("a = if (true) 1 ]", Detail::UnexpectedToken { expected: Some("else".into()) }),
        ("a = List(1 ]", Detail::UnexpectedToken { expected: None }),
        (r#"resource "a""#, Detail::IncompleteProperty),
    ];
    for (text, expected) in cases {
        assert_eq!(detail(text), Some(expected), "{text}");
    }
}

#[test]
fn an_unknown_member_has_its_owner_and_the_similar_names() {
    let Some(Detail::UnknownMember { name, owner: Some(owner), similar }) =
        detail("local bird = new Dynamic { colour = 1 }\na = bird.color")
    else {
        panic!("the member is unknown");
    };
    assert_eq!((&*name, &*owner.name, owner.is_module), ("color", "Dynamic", false));
    assert_eq!(similar, ["colour".into()]);
    assert!(matches!(detail("a = nowhere()"), Some(Detail::UnknownMember { owner: None, .. })));
}

#[test]
fn a_limit_says_which_it_is() {
    let time = Limits { time: Some(Duration::from_millis(20)), ..Limits::default() };
    let endless = "a = IntSeq(1, 9999999999).fold(0, (a, b) -> b)";
    assert_eq!(error_within(time, endless).detail(), Some(&Detail::TimeLimit));
    let memory = Limits { memory: 16 << 20, ..Limits::default() };
    assert_eq!(error_within(memory, r#"a = "x".repeat(99999999)"#).detail(), Some(&Detail::MemoryLimit));
}

#[test]
fn a_thrown_message_has_no_detail_whatever_it_says() {
    assert_eq!(detail(r#"a = throw("Evaluation timed out after 1 second(s).")"#), None);
}

#[test]
fn a_detailed_error_is_the_plain_one_with_more() {
    let text = "colour = 1\na = color";
    let plain = Evaluator::builder().build().evaluate_module(&ModuleSource::text(text)).expect_err(text);
    let mut detailed = error_within(Limits::default(), text);
    assert_eq!(detailed.to_string(), plain.to_string());
    assert_eq!(Error::from(detailed.clone()), plain);

    detailed.advice = Some("write `colour`".to_owned());
    assert_eq!(Error::from(detailed).hint.as_deref(), Some("hint: write `colour`"));
}
