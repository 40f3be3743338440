//! Input variables: their conversion by type, and the protection of secret ones.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::ProjectId;
use formwork_forma::package::PackageReader;
use formwork_forma::variables::{Secrecy, findings};
use formwork_forma::{Forma, FormaError, FormaRequest, library, wire};
use formwork_formation::{Color, render_human};
use pkl_core::reader::{FileReader, file_uri};
use pkl_core::{Evaluator, ModuleSource};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// A forma with these declarations, of which `class P` has the variables, and with these items besides its stack.
fn module(declarations: &str, items: &str) -> ModuleSource {
    let text = format!(
        "extends \"formae:/forma.pkl\"\nimport \"formae:/formae.pkl\"\nimport \"formae:/ext/random.pkl\"\n\
         import \"fixtures/cloud.pkl\"\n{declarations}\nproperties: P\nforma {{\n\
         new formae.Stack {{ label = \"net\" }}\n\
         new formae.Target {{ label = \"eu\"; config = new cloud.Config {{ region = \"eu\" }} }}\n{items}\n}}\n"
    );
    let uri = file_uri(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes/main.pkl")).unwrap();
    ModuleSource::Text { uri, text }
}

fn vpc(members: &str) -> String {
    format!("new cloud.Vpc {{ label = \"main\"; cidr = \"10.0.0.0/16\"; owner = \"ops\"\n{members} }}")
}

const ENVIRONMENT: [(&str, &str); 4] =
    [("KEY", "live-token-4711"), ("HOST", "db.example.com"), ("USER", "postgres"), ("WEAK", "postgres")];

fn evaluator(given: &[(&str, &str)], secrecy: &Secrecy) -> Evaluator {
    let builder = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader);
    secrecy
        .attach(library::add_to(builder.environment(ENVIRONMENT).properties(given.iter().copied())))
        .build()
}

/// The forma, or else nothing; and all traces, warnings and errors.
fn evaluated(module: &ModuleSource, given: &[(&str, &str)]) -> (Option<Forma>, String) {
    let traces = Arc::new(Mutex::new(String::new()));
    let sink = Arc::clone(&traces);
    let secrecy = Secrecy::new(move |line| sink.lock().unwrap().extend([line, "\n"]));
    let request =
        FormaRequest { module, base: None, project: &ProjectId::from("p"), drawn: None, expander: None };
    let (forma, said) = match secrecy.evaluate(&evaluator(given, &secrecy), &request, |again| again()) {
        Ok((forma, warnings)) => {
            let said = warnings
                .iter()
                .map(|warning| render_human(warning, &forma.redacted_source(), Color::Never))
                .collect();
            (Some(forma), said)
        }
        Err(FormaError::Invalid(invalid)) => (
            None,
            invalid
                .found
                .iter()
                .map(|found| render_human(found, &invalid.source_map, Color::Never))
                .collect(),
        ),
        Err(error) => (None, error.to_string()),
    };
    let traces = traces.lock().unwrap();
    (forma, format!("{traces}{said}"))
}

fn shown(module: &ModuleSource, given: &[(&str, &str)]) -> Value {
    let (forma, said) = evaluated(module, given);
    wire::masked(&forma.unwrap_or_else(|| panic!("{said}")))
}

#[test]
fn an_environment_variable_that_is_secret_in_one_property_is_secret_in_all() {
    for password in
        [r#"formae.value(read("env:KEY")).opaque"#, r#"read("env:KEY")"#, r#""Bearer \(read("env:KEY"))""#]
    {
        let members = format!(
            r#"password = {password}; zone = read("env:KEY").base64; note = "key=\(read("env:KEY"))"
            routes {{ ["key"] = read("env:KEY"); ["host"] = read("env:HOST") }}"#
        );
        let shown = shown(&module("class P {}", &vpc(&members)), &[]).to_string();
        assert!(!shown.contains("live-token") && !shown.contains("bGl2ZS10b2tlbi00NzEx"), "{shown}");
        assert!(shown.contains("db.example.com"), "{shown}");
    }
}

#[test]
fn an_error_hides_an_environment_variable_that_is_named_like_a_credential() {
    let errors = |name: &str| {
        let number = format!(r#"read("env:{name}").toInt().toString()"#);
        let in_resource = module("class P {}", &vpc(&format!("note = {number}")));
        let in_condition = module("class P {}", &format!("when ({number}.isEmpty) {{ {} }}", vpc("")));
        [in_resource, in_condition].map(|module| evaluated(&module, &[]).1)
    };
    for said in errors("KEY") {
        assert!(said.contains(r#"String: "(secret)""#) && !said.contains("live-token"), "{said}");
    }
    for said in errors("HOST") {
        assert!(said.contains("db.example.com"), "{said}");
    }
}

#[test]
fn a_secret_environment_variable_is_hidden_in_a_target_unless_it_is_the_destination() {
    let shown = |name: &str, region: &str| {
        let target = format!(
            r#"new formae.Target {{ label = "far"; config = new cloud.Config {{ region = {region} }} }}"#
        );
        let vpc = vpc(&format!(
            r#"target = new formae.TargetResolvable {{ label = "far" }}; password = read("env:{name}")"#
        ));
        shown(&module("class P {}", &format!("{target}\n{vpc}")), &[]).to_string()
    };
    let with_key = shown("KEY", r#""eu?key=\(read("env:KEY"))""#);
    assert!(!with_key.contains("live-token"), "{with_key}");
    let with_host = shown("HOST", r#"read("env:HOST")"#);
    assert!(with_host.contains("db.example.com"), "{with_host}");
}

#[test]
fn an_environment_variable_that_is_only_a_part_of_a_secret_or_equals_one_by_chance_stays_readable() {
    for (password, name, value) in [
        (r#""db://\(read("env:HOST"))""#, "HOST", "db.example.com"),
        (r#"read("env:WEAK")"#, "USER", "postgres"),
    ] {
        let members = format!(r#"password = formae.value({password}).opaque; note = read("env:{name}")"#);
        let shown = shown(&module("class P {}", &vpc(&members)), &[]).to_string();
        assert!(shown.contains(value), "{shown}");
    }
}

const CLASSES: &str = "class Sub { name: String(length > 1); host: String = name + \".net\"; size: Int = 1; isOpen: Boolean? }\n\
                       class Other { port: Int }\ntypealias Many<T> = List<T>";

#[test]
fn data_is_converted_by_the_declared_type() {
    let sub = json!({ "name": "ab", "host": "ab.net", "size": 1 });
    for (type_name, text, expected) in [
        (
            "List<String>",
            r#"["a", 1, true, {"$number": 1.1, "$text": "1.10"}]"#,
            json!(["a", "1", "true", "1.10"]),
        ),
        ("Listing<Int>", r#"[1, "2", 3.0]"#, json!([1, 2, 3])),
        ("Set<Float>", "[1, 1.0, 2.5]", json!([1.0, 2.5])),
        ("Many<Boolean?>", r#"["true", null]"#, json!([true, null])),
        ("Map<Int, String>", r#"{"80": "http"}"#, json!({ "80": "http" })),
        (
            "Mapping<String, Many<Sub>>",
            r#"{"my_key": [{"name": "ab", "size": null}]}"#,
            json!({ "my_key": [sub] }),
        ),
        ("List<Sub | Other>", r#"[{"port": 1}, {"NAME": "ab"}]"#, json!([{ "port": 1 }, sub])),
        ("List<Int | String>", r#"[1, "1"]"#, json!([1, "1"])),
        ("Int | List<Int>", "3", json!(3)),
        ("Number", "3", json!(3)),
        ("Number?", "-3", json!(-3)),
        ("Number", "2.5", json!(2.5)),
        ("Float", "3", json!(3.0)),
        ("Duration", "1h30m", json!("1.5.h")),
        (
            "List<DataSize>",
            r#"["10 GiB", "1Mi", "2.kb", {"value": 3, "unit": "mb"}]"#,
            json!(["10.gib", "1.mib", "2.kb", "3.mb"]),
        ),
        ("Dynamic", r#"{"a": [{"b": 1}]}"#, json!({ "a": [{ "b": 1 }] })),
    ] {
        let module = module(&format!("{CLASSES}\nclass P {{ v: {type_name} }}"), "");
        let mut value = shown(&module, &[("v", text)])["Properties"]["v"]["Value"].take();
        for object in ["/my_key/0", "/1"] {
            if let Some(object) = value.pointer_mut(object).and_then(Value::as_object_mut) {
                object.retain(|_, value| !value.is_null());
            }
        }
        assert_eq!(value, expected, "{type_name}");
    }
}

#[test]
fn a_mistake_has_its_path() {
    for (type_name, text, expected) in [
        ("List<Int>", "1,2", " must be of type List<Int>, not a string"),
        ("Map<String, List<Int>>", r#"{"a": [1, 1.5]}"#, "a[1] must be of type Int"),
        ("List<String(length > 1)>", r#"["ab", "c"]"#, "[1] violates the constraint `length > 1`"),
        ("Listing<Sub>", r#"[{"name": "a"}]"#, "[0].name violates the constraint `length > 1`"),
        ("Sub", "{}", "name is required, but has no value"),
        ("Sub?", r#"{"name": "ab", "sise": 1}"#, "sise is not a property of the class `Sub`"),
        (
            "Sub",
            r#"{"name": "ab", "isOpen": true, "is_open": true}"#,
            "isOpen is set twice, in two spellings",
        ),
        ("List<\"a\" | \"b\">", r#"["c"]"#, "[0] must be of type \"a\" | \"b\""),
        ("Duration", "5", " must be a Duration such as `90s`"),
        ("Regex?", "a+", " is of type Regex, which cannot be set from outside the forma"),
    ] {
        let module = module(&format!("{CLASSES}\nclass P {{ v: {type_name} }}"), "");
        let found = findings(&evaluator(&[("v", text)], &Secrecy::new(|_| ())), &module).mistakes;
        let found: Vec<_> = found
            .iter()
            .map(|finding| format!("{} {}", finding.mistake.path(), finding.mistake.problem))
            .collect();
        assert_eq!(found, [expected], "{type_name}");
    }
}

#[test]
fn a_default_that_fails_beside_a_secret_is_explained_without_its_value() {
    for (declaration, expected) in [
        ("String = read(\"prop:absent\")", "has a default that reads `prop:absent`, which is not set"),
        ("String(length > 9) = \"canary\"", "violates the constraint `length > 9`"),
        ("String = throw(\"canary\")", "has a default that cannot be evaluated"),
    ] {
        let module = module(&format!("class P {{ @formae.Sensitive v: {declaration} }}"), "");
        let found = findings(&evaluator(&[], &Secrecy::new(|_| ())), &module).mistakes;
        assert_eq!(
            found.iter().map(|finding| finding.mistake.problem.as_str()).collect::<Vec<_>>(),
            [expected]
        );
    }
}

const SECRET: &str = "class P { @formae.Sensitive pw: String; dsn: String = \"db://\\(pw)\" }";

/// INV-9.
#[test]
fn whatever_is_computed_from_a_secret_is_secret_and_nothing_else() {
    let members = r#"
        options {
          whole = properties.pw
          derived = properties.dsn
          encoded = properties.pw.base64.toUpperCase()
          part = properties.pw.take(1)
          keyed = Map(properties.pw, 1)
          list = List("ops", properties.pw)
          literal = "ops"
          drawn = random.password(20, true)
          isSet = properties.pw != ""
        }"#;
    // The secret is short, and equals the owner.
    let document = shown(&module(SECRET, &vpc(members)), &[("pw", "ops")]);
    let properties = &document["Resources"][0]["Properties"];
    let options = properties["options"].as_object().unwrap();
    let secret: Vec<_> =
        options.iter().filter(|(_, value)| value["$value"] == "(secret)").map(|(key, _)| key).collect();
    assert_eq!(secret, ["whole", "derived", "encoded", "part", "keyed"]);
    assert_eq!((&options["list"][0], &options["list"][1]["$value"]), (&json!("ops"), &json!("(secret)")));
    assert_eq!(properties["owner"], "ops");
    assert!(!document["Properties"].to_string().contains("ops"), "{}", document["Properties"]);
}

/// INV-9.
#[test]
fn secrets_in_classes_defaults_and_embedded_strings_are_sent_but_not_shown() {
    let declarations = "class User { name: String; @formae.Sensitive token: String(startsWith(\"t_\")) }\n\
                        class P { users: List<User>; @formae.Sensitive keys: Mapping<String, String> = new { [\"k\"] = \"canary2\" } }";
    let members = "routes { for (it in properties.users) { [it.name] = it.token }; ...properties.keys }\n\
                   note = formae.embed(\"\\(properties.users.first.token)@\\(new cloud.VpcResolvable { label = \"main\" }.vpcId)\")";
    let given = [("users", r#"[{"name": "ann", "token": "t_canary1"}]"#)];
    let (forma, said) = evaluated(&module(declarations, &vpc(members)), &given);
    let sent = wire::write(&forma.unwrap_or_else(|| panic!("{said}")));
    let routes = &sent["Resources"][0]["Properties"]["routes"];
    assert_eq!([&routes["ann"]["$value"], &routes["k"]["$value"]], ["t_canary1", "canary2"]);
    let masked = wire::masked(&wire::from_json(sent, &ProjectId::from("p")).unwrap());
    assert_eq!(masked["Resources"][0]["Properties"]["note"]["$value"], "(secret)");
    assert!(!masked.to_string().contains("canary"), "{masked}");
}

/// INV-9.
#[test]
fn a_part_of_a_secret_is_secret_unless_a_constraint_demands_it() {
    let url = module(
        "class P { @formae.Sensitive pw: String(startsWith(\"db://\") && contains(\"@example.com/\")) }",
        &vpc("note = properties.pw.split(\":\").last.split(\"@\").first"),
    );
    let document = shown(&url, &[("pw", "db://me:canary@example.com/app")]);
    assert_eq!(document["Resources"][0]["Properties"]["note"]["$value"], "(secret)");

    // Only a dummy value that keeps the password would pass this condition.
    let items = format!(
        "when (properties.pw.split(\"key=c\")[1] != \"\") {{ {} }}",
        vpc("note = properties.pw.take(10)")
    );
    let (forma, said) = evaluated(&module(SECRET, &items), &[("pw", "key=canary port=5432")]);
    assert!(forma.is_none() && !said.contains("canary"), "{said}");
}

/// INV-9.
#[test]
fn a_part_of_a_constrained_element_is_secret() {
    let url = "String(startsWith(\"postgres://admin:\"))";
    for (collection, element, value) in [
        (format!("Listing<{url}>"), "[0]", r#"["postgres://admin:canary@db"]"#),
        (format!("Mapping<String, {url}>"), "[\"a\"]", r#"{"a": "postgres://admin:canary@db"}"#),
    ] {
        let source = module(
            &format!("class P {{ @formae.Sensitive pw: {collection} }}"),
            &vpc(&format!("note = properties.pw{element}.split(\":\").last.split(\"@\").first")),
        );
        let document = shown(&source, &[("pw", value)]);
        assert_eq!(document["Resources"][0]["Properties"]["note"]["$value"], "(secret)", "{collection}");
    }
}

#[test]
fn a_secret_that_a_schema_constrains_is_still_found() {
    let items = vpc("").replace("\"10.0.0.0/16\"", "properties.pw");
    let document = shown(&module(SECRET, &items), &[("pw", "10.0.0.0/16")]);
    assert_eq!(document["Resources"][0]["Properties"]["cidr"]["$value"], "(secret)");
}

/// INV-9.
#[test]
fn the_annotation_is_rejected_where_it_would_protect_nothing() {
    for declarations in [
        "@formae.Sensitive local pw: String = read(\"prop:x\")\nclass P {}",
        "@formae.Sensitive hidden pw: String = read(\"prop:x\")\nclass P {}",
        "class P { @formae.Sensitive local pw: String = read(\"prop:x\") }",
    ] {
        let (forma, said) = evaluated(&module(declarations, &vpc("")), &[("x", "canary")]);
        assert!(forma.is_none() && said.contains("cannot protect `pw`"), "{declarations}: {said}");
    }
}

/// INV-9.
#[test]
fn a_secret_cannot_decide_what_is_stored_in_the_clear() {
    for (items, expected) in [
        (vpc("").replace("\"main\"", "properties.pw.sha256"), "The `label` depends on a secret variable"),
        (vpc("group = properties.dsn"), "The `group` depends"),
        (
            "new formae.Stack { label = \"b\"; description = properties.pw }".to_owned(),
            "The `description` depends",
        ),
        (
            format!("when (properties.pw.startsWith(\"c\")) {{ {} }}", vpc("")),
            "The existence of a declaration depends",
        ),
    ] {
        let (forma, said) = evaluated(&module(SECRET, &items), &[("pw", "canary")]);
        assert!(forma.is_none() && said.contains(expected) && !said.contains("canary"), "{said}");
    }
    let fixed = module("class P { @formae.Sensitive pw: \"a\" | \"b\" }", "");
    assert!(evaluated(&fixed, &[("pw", "a")]).1.contains("`pw` cannot be kept secret"));
}

/// INV-9.
#[test]
fn errors_and_traces_show_only_what_does_not_depend_on_a_secret() {
    for (members, expected) in [
        ("zone = trace(\"at \\(properties.pw) today\")", "= \"at (secret) today\""),
        ("zone = trace(\"public\")", "= \"public\""),
        ("hosts = properties.pw", "Value: (secret)"),
        ("hosts = 0", "Value: 0"),
        ("zone = throw(\"bad \\(properties.pw.reverse()) here\")", "bad (secret) here"),
        (
            "zone = if (properties.pw.startsWith(\"q\")) throw(properties.pw) else null",
            "The message is hidden",
        ),
        ("zone = Map()[properties.pw]", "(secret)"),
        ("} for (it in properties.pw.toInt()) { new cloud.Vpc {}", "(secret)"),
    ] {
        let (_, said) = evaluated(&module(SECRET, &vpc(members)), &[("pw", "qzq7")]);
        assert!(said.contains(expected) && !said.contains("qzq"), "{members}: {said}");
    }
}
