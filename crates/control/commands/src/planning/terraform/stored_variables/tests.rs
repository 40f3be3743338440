use super::keep::completed;
use super::values::{Value, Values, literal};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Expr, Json};
use formwork_forma_model::SensitiveVariable;
use serde_json::json;

/// A root with this `TF_VAR_password` and these variable files.
fn root(password: Option<&str>, files: &[(&str, &str)]) -> Expr {
    let mut properties = json!({ "workspace": "default" });
    if let Some(text) = password {
        properties["secretEnvironmentInputs"] = json!({ "password": text });
    }
    for (key, text) in files {
        properties["variableFiles"][*key] = STANDARD.encode(text).into();
    }
    Expr::Plain(properties)
}

/// The completed properties in the clear, and whether the password was omitted.
fn keep(declared: &Expr, stored: &Expr, is_parsed: bool) -> Option<(Json, bool)> {
    let sensitive =
        SensitiveVariable { name: "password".to_owned(), is_parsed, ..SensitiveVariable::default() };
    let kept = completed(declared, stored, &[&sensitive])?;
    Some((literal(&kept.properties)?, !kept.omitted.is_empty()))
}

/// The ways to give the password `pin` beside a file with a size.
fn ways(size: u32) -> [Expr; 4] {
    let public = format!("size = {size}\n");
    let mixed = format!("password = \"pin\"\n{public}");
    [
        root(Some("pin"), &[("1:prod.tfvars", public.as_str())]),
        root(None, &[("1:prod.tfvars", mixed.as_str())]),
        root(
            None,
            &[("1:password.tfvars.json", r#"{"password":"pin"}"#), ("2:prod.tfvars", public.as_str())],
        ),
        root(None, &[("secret.auto.tfvars", "password = \"pin\""), ("1:prod.tfvars", public.as_str())]),
    ]
}

#[test]
fn an_omitted_or_equal_value_gives_the_stored_declaration() {
    for stored in ways(1) {
        let expected = literal(&stored).expect("plain");
        let omitting = root(None, &[("1:prod.tfvars", "size = 1\n")]);
        assert_eq!(keep(&omitting, &stored, false), Some((expected.clone(), true)));
        for declared in ways(1) {
            assert_eq!(keep(&declared, &stored, false), Some((expected.clone(), false)));
        }
    }
}

#[test]
fn an_edit_is_the_same_with_and_without_an_equal_value() {
    for stored in ways(1) {
        let omitting = root(None, &[("1:prod.tfvars", "size = 2\n")]);
        let (edited, _) = keep(&omitting, &stored, false).expect("it is kept");
        for declared in ways(2) {
            assert_eq!(keep(&declared, &stored, false), Some((edited.clone(), false)));
        }
        let applied = Expr::Plain(edited.clone());
        let values = Values::from_expr(&applied);
        assert!(values.get("size") == Some(Value::Literal(json!(2))));
        assert!(
            values.get("password").is_some_and(|kept| kept.equals(&Value::Text("pin".to_owned()), false))
        );
        assert_eq!(keep(&omitting, &applied, false), Some((edited, true)));
    }
}

#[test]
fn a_file_with_only_kept_values_stays_as_it_is() {
    let with =
        |size: &str| root(None, &[("terraform.tfvars", size), ("secret.auto.tfvars", "password = \"pin\"")]);
    let kept = keep(&root(None, &[("terraform.tfvars", "size = 2")]), &with("size = 1"), false);
    assert_eq!(kept.map(|(properties, _)| properties), literal(&with("size = 2")));
}

#[test]
fn another_value_is_taken_as_it_is_given() {
    let in_file = |text: &str| root(None, &[("terraform.tfvars", text)]);
    assert_eq!(keep(&root(Some("new"), &[]), &root(Some("old"), &[]), false), None);
    assert_eq!(keep(&in_file("password = 7"), &root(Some("007"), &[]), false), None);
    assert_eq!(keep(&in_file("password = upper(\"x\")"), &root(Some("old"), &[]), false), None);
    assert_eq!(keep(&root(None, &[]), &root(None, &[]), false), None);

    let list = root(Some(r#"[ "a" ]"#), &[]);
    assert_eq!(keep(&in_file(r#"password = ["a"]"#), &list, false), None);
    assert!(keep(&in_file(r#"password = ["a"]"#), &list, true).is_some());
}

#[test]
fn a_secret_input_of_the_forma_is_kept_in_its_place() {
    let stored = json!({ "secretInputs": { "password": "pin", "other": "old" } });
    let declared = Expr::Plain(json!({ "secretInputs": { "other": "new" } }));
    let expected = json!({ "secretInputs": { "password": "pin", "other": "new" } });
    assert_eq!(keep(&declared, &Expr::Plain(stored), false), Some((expected, true)));
}

#[test]
fn only_a_subset_of_the_stored_values_is_a_repetition() {
    let applied = Values::from_expr(&root(Some("pin"), &[("terraform.tfvars", "host = \"db\"")]));
    let with = |text: &str| Values::from_expr(&root(None, &[("terraform.tfvars", text)]));
    assert_eq!(applied.omitted_by(&with("host = \"db\"")), ["password"]);
    assert!(with("host = \"db\"").are_among(&applied));
    assert!(!with("host = \"elsewhere\"").are_among(&applied));
    assert!(!with("host = lower(\"DB\")").are_among(&applied));
}
