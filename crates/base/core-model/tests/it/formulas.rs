//! The stored form of formulas in the inputs of a step.

use crate::released::round_trip;
use formwork_core_model::{Formula, Function, InputLeaf, InstanceKey, Json, Operand, Ref, Term, read_stored};
use serde_json::json;

fn digest() -> Json {
    json!(InstanceKey::from_bytes([7; 32]).digest(b"secret"))
}

fn reference() -> Json {
    json!({ "ref": { "row": { "new": 1 }, "reference": Ref::native_id("db") } })
}

fn secret() -> Json {
    json!({ "secret": { "slot": "slot", "digest": digest() } })
}

#[test]
fn a_formula_is_stored_as_a_template_that_begins_with_its_program() {
    let literal = Term::Literal(json!({ "z": 0.1, "a": "\"é\n" }));
    let term = Term::Call(Function::Array, vec![Term::Operand(0), literal, Term::Operand(1)]);
    let program = r#"{"call":["array",[{"operand":0},{"literal":{"z":0.1,"a":"\"é\n"}},{"operand":1}]]}"#;
    let leaf =
        round_trip(&json!({ "template": [{ "formula": program }, reference(), secret()] }).to_string());
    let InputLeaf::Formula(formula, operands) = leaf else { panic!("{leaf:?}") };
    assert_eq!(Some(formula), Formula::new(term));
    assert_eq!(operands.len(), 2);
}

#[test]
fn other_leaves_keep_their_bytes() {
    let template = round_trip(&json!({ "template": [{ "text": "at " }, reference(), secret()] }).to_string());
    assert!(matches!(template, InputLeaf::Template(parts) if parts.len() == 3));

    for leaf in [reference(), secret(), json!({ "kept": digest() })] {
        round_trip::<InputLeaf>(&leaf.to_string());
    }
}

#[test]
fn a_program_of_a_newer_release_keeps_its_bytes_and_fails() {
    let leaf = round_trip(&json!({ "template": [{ "formula": r#"{"call":["newer",[]]}"# }] }).to_string());
    let InputLeaf::Formula(formula, _) = leaf else { panic!("{leaf:?}") };
    assert!(formula.evaluate(&[Operand::Known(json!(1))]).is_err());
}

#[test]
fn a_program_inside_a_template_is_never_read_as_text() {
    let stored = json!({ "template": [{ "text": "a" }, { "formula": r#"{"operand":0}"# }] });
    let error = read_stored::<InputLeaf>(&stored.to_string()).expect_err("it is refused");
    assert!(error.to_string().starts_with("a formula must be the first part"), "{error}");
}
