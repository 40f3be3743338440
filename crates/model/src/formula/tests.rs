use super::*;
use serde_json::json;

fn call<const N: usize>(function: Function, arguments: [Term; N]) -> Term {
    Term::Call(function, arguments.into())
}

fn literal(value: impl Into<Json>) -> Term {
    Term::Literal(value.into())
}

/// `first.split(",").at(index)`
fn element(index: u64) -> Term {
    call(Function::At, [call(Function::Split, [Term::Operand(0), literal(",")]), literal(index)])
}

fn failure(term: Term, operand: Operand, is_secret: bool) -> String {
    let error = Formula(term).evaluate(&[operand]).expect_err("it fails");
    error.message("`a.b`", &[Some("db.host".to_owned())], is_secret)
}

#[test]
fn a_failure_says_what_was_wrong_and_shows_nothing_of_a_secret() {
    let known = |value: Json| Operand::Known(value);
    assert_eq!(
        failure(element(5), known(json!("a,b")), false),
        "Cannot compute `a.b` from `db.host`: `at(5)` is out of range for a list of length 2. Add `.orElse(…)` to \
         give a default"
    );
    assert_eq!(
        failure(element(0), known(json!([1])), false),
        "Cannot compute `a.b` from `db.host`: `split` needs a string, but got a list"
    );
    assert!(failure(element(0), Operand::Missing, false).contains("`db.host` has no value"));
    let key = call(Function::At, [literal(json!({})), Term::Operand(0)]);
    assert!(failure(key.clone(), known(json!("hunter2")), false).contains("no key \"hunter2\""));
    assert!(!failure(key, known(json!("hunter2")), true).contains("hunter2"));
}

#[test]
fn a_default_replaces_null_and_missing_values_but_hides_no_mistake() {
    let formula = Formula(call(Function::OrElse, [element(1), literal("none")]));
    for absent in [Operand::Missing, Operand::Known(Json::Null), Operand::Known(json!("a"))] {
        assert_eq!(formula.evaluate(&[absent]), Ok(Some(json!("none"))));
    }
    assert_eq!(formula.evaluate(&[Operand::Known(json!("a,b"))]), Ok(Some(json!("b"))));
    assert_eq!(formula.evaluate(&[Operand::Pending]), Ok(None));
    assert!(formula.evaluate(&[Operand::Known(json!(7))]).is_err());
}

#[test]
fn a_result_cannot_grow_without_bound() {
    let doubled = |inner, _| call(Function::ReplaceAll, [inner, literal("a"), literal("a".repeat(20_000))]);
    let term = (0..2).fold(Term::Operand(0), doubled);
    assert!(failure(term, Operand::Known(json!("a")), false).ends_with("the result exceeds 64 MiB"));
}

#[test]
fn a_digest_follows_the_secrets_and_the_used_parts_of_other_operands() {
    let key = InstanceKey::from_bytes([7; 32]);
    let formula = Formula(call(Function::Text, [element(0), Term::Operand(1)]));
    let digest = |first: &str, secret: &str| {
        let operands = [Operand::Known(first.into()), Operand::Pending];
        formula.digest(&key, &operands, &[digest_of(&key, &secret.into())]).expect("it reduces")
    };
    assert_eq!(digest("a,b", "x"), digest("a,c", "x"));
    assert_ne!(digest("a,b", "x"), digest("b,b", "x"));
    assert_ne!(digest("a,b", "x"), digest("a,b", "y"));
}

#[test]
fn a_preview_shows_the_known_text() {
    let members = [literal("host"), element(0), literal("port"), Term::Operand(1)];
    let formula = Formula(call(Function::Base64, [call(Function::Yaml, [call(Function::Object, members)])]));
    let operands = [Operand::Pending, Operand::Known(json!(80))];
    let shown =
        formula.preview(&operands, &|_| "db.hosts".to_owned(), &|description| format!("<{description}>"));
    assert_eq!(shown, "base64(host: \"<db.hosts.split(\\\",\\\").at(0)>\"\nport: 80\n)");
}

#[test]
fn every_form_of_a_secret_is_traced_and_no_public_value() {
    let list = call(Function::Array, [literal("public"), element(1), Term::Operand(0)]);
    let formula = Formula(call(Function::Json, [list]));
    let traces = formula.traces(&[Operand::Known(json!("user,pa\"ss"))], &|_| true);
    assert_eq!(traces.expose(), &json!(["pa\"ss", "pa\\\"ss", "user,pa\"ss", "user,pa\\\"ss"]));
}

/// The expected values are those of `tofu console`.
#[test]
fn digests_encodings_patterns_and_lists_give_what_opentofu_gives() {
    let cases = [
        (
            Function::HtmlSafeJson,
            json!([{"b": "<&>\u{8}", "a": 1e-7}]),
            json!(r#"{"a":0.0000001,"b":"\u003c\u0026\u003e\b"}"#),
        ),
        (Function::Md5, json!(["a"]), json!("0cc175b9c0f1b6a831c399e269772661")),
        (Function::Sha1, json!(["a"]), json!("86f7e437faa5a7fce15d1ddcb9eaeaea377667b8")),
        (
            Function::Sha256,
            json!(["a"]),
            json!("ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"),
        ),
        (Function::UrlEncode, json!(["a b/~*é"]), json!("a+b%2F~%2A%C3%A9")),
        (Function::ParseJson, json!([r#"{"a":[1,null]}"#]), json!({"a": [1, null]})),
        (Function::Take, json!(["éab", 2]), json!("éa")),
        (Function::Drop, json!([[1, 2], 1]), json!([2])),
        (Function::SplitAll, json!(["a::", ":"]), json!(["a", "", ""])),
        (Function::ReplaceMatches, json!(["https://a/b", "^https?://([^/]*).*", "${1}x"]), json!("ax")),
        (Function::FirstMatch, json!(["ab", "b"]), json!("b")),
        (Function::FirstMatch, json!(["ab", "(a)(x)?"]), json!(["a", null])),
        (Function::FirstMatch, json!(["ab", "(?P<first>.)"]), json!({"first": "a"})),
        (Function::Element, json!([["a", "b"], 3]), json!("b")),
        (Function::Element, json!([["a", "b", "c"], -1]), json!("c")),
        (Function::Sort, json!([["b", "a", "B"]]), json!(["B", "a", "b"])),
        (Function::Concat, json!([[[1]], [2]]), json!([[1], 2])),
        (Function::Flatten, json!([[1, [[2], []], 3]]), json!([1, 2, 3])),
    ];
    for (function, arguments, expected) in cases {
        let arguments = arguments.as_array().expect("a list").iter().cloned().map(Term::Literal);
        let formula = Formula(Term::Call(function, arguments.collect()));
        assert_eq!(formula.evaluate(&[]), Ok(Some(expected)), "{function:?}");
    }
}

#[test]
fn a_secret_that_is_not_json_is_not_quoted() {
    let term = call(Function::ParseJson, [Term::Operand(0)]);
    assert_eq!(
        failure(term, Operand::Known(json!("hunter2")), true),
        "Cannot compute `a.b` from `db.host`: `parseJson` needs JSON, but got another string"
    );
}
