//! Formulas in the inputs of a step, against the released encoding.

use crate::released::round_trip;
use formwork_core_model::{Formula, Function, InputLeaf, InstanceKey, Operand, Ref, Term, read_stored};
use formwork_model as released;
use serde_json::json;

fn stored(leaf: &released::InputLeaf) -> String {
    serde_json::to_string(leaf).expect("JSON")
}

fn bound() -> released::BoundRef {
    released::BoundRef { row: released::RowRef::New(1), reference: Ref::native_id("db").into() }
}

fn operands() -> [released::InputPart; 2] {
    let digest = InstanceKey::from_bytes([7; 32]).digest(b"secret");
    [released::InputPart::Ref(bound()), released::InputPart::Secret { slot: "slot".into(), digest }]
}

#[test]
fn a_formula_is_stored_as_the_released_template() {
    let literal = Term::Literal(json!({ "z": 0.1, "a": "\"é\n" }));
    let term = Term::Call(Function::Array, vec![Term::Operand(0), literal, Term::Operand(1)]);
    let header = released::Formula::new(term.clone()).expect("it is shallow").header();
    let parts = header.map(released::InputPart::Text).into_iter().chain(operands());
    let leaf = round_trip(&stored(&released::InputLeaf::Template(parts.collect())));
    let InputLeaf::Formula(formula, operands) = leaf else { panic!("{leaf:?}") };
    assert_eq!(Some(formula), Formula::new(term));
    assert_eq!(operands.len(), 2);
}

#[test]
fn other_leaves_are_stored_as_the_released_ones() {
    let parts = std::iter::once(released::InputPart::Text("at ".into())).chain(operands());
    let template = round_trip(&stored(&released::InputLeaf::Template(parts.collect())));
    assert!(matches!(template, InputLeaf::Template(parts) if parts.len() == 3));

    let digest = InstanceKey::from_bytes([7; 32]).digest(b"secret");
    let secret = released::InputLeaf::Secret { slot: "slot".into(), digest };
    for leaf in [released::InputLeaf::Ref(bound()), secret, released::InputLeaf::Kept(digest)] {
        round_trip::<InputLeaf>(&stored(&leaf));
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
