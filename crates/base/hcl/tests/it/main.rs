//! The tests of this crate.

mod remote_states;

use formwork_hcl::{Configuration, HclError, Inputs, Member, Type};
use serde_json::json;

fn parse(files: &[(&str, &str)]) -> Result<Configuration, HclError> {
    Configuration::parse(&files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect())
}

#[test]
fn variables_have_types_defaults_and_documentation() {
    let text = r#"
variable "rules" {
  description = <<-EOT
    One
      two
  EOT
  type     = map(object({ port = number, note = optional(string, "x"), pair = optional(tuple([bool, any])) }))
  default  = {}
  nullable = false
}
variable "key" {
  sensitive = true
}
"#;
    let found =
        parse(&[("main.tf", &text.replace('\n', "\r\n"))]).expect("parsed").variables().expect("read");
    let member =
        |name: &str, kind, is_optional, default| Member { name: name.into(), kind, is_optional, default };
    let members = vec![
        member("port", Type::Number, false, None),
        member("note", Type::String, true, Some(json!("x"))),
        member("pair", Type::Tuple(vec![Type::Bool, Type::Any]), true, None),
    ];
    assert_eq!(found[0].kind, Type::Map(Box::new(Type::Object(members))));
    assert_eq!((found[0].description.as_str(), &found[0].default), ("One\n  two\n", &Some(json!({}))));
    let flags: Vec<_> =
        found.iter().map(|variable| (variable.is_required, variable.nullable, variable.sensitive)).collect();
    assert_eq!(flags, [(false, false, false), (true, true, true)]);
}

#[test]
fn json_override_and_tofu_files_are_combined() {
    let configuration = parse(&[
        ("a.tf", "variable \"skipped\" {}"),
        ("a.tofu", "variable \"a\" {\n  type = string\n}"),
        ("a_override.tf", "variable \"a\" {\n  sensitive = true\n}"),
        ("b.tf.json", r#"{"//": "c", "variable": {"b": {"type": "list(string)", "default": ["${x}"]}}}"#),
        (".hidden.tf", "not HCL"),
    ]);
    let found = configuration.expect("parsed").variables().expect("read");
    let found: Vec<_> = found
        .into_iter()
        .map(|variable| (variable.name, variable.kind, variable.sensitive, variable.default))
        .collect();
    let list = Type::List(Box::new(Type::String));
    assert_eq!(
        found,
        [("a".into(), Type::String, true, None), ("b".into(), list, false, Some(json!(["${x}"])))]
    );
}

#[test]
fn providers_are_declared_or_implied() {
    let text = r#"
terraform {
  required_providers {
    cloud = { source = "acme/cloud", version = ">= 2", configuration_aliases = [cloud.east] }
    tls   = "~> 4.0"
  }
}
provider "tls" { proxy = 1 }
resource "random_id" "a" {}
resource "terraform_data" "b" {}
data "other_thing" "c" { provider = cloud.east }
"#;
    let found = parse(&[("main.tf", text)]).expect("parsed").providers().expect("read");
    let found: Vec<_> = found
        .iter()
        .map(|provider| {
            (
                provider.source.as_str(),
                provider.version.as_deref(),
                provider.aliases.len(),
                provider.is_configured,
            )
        })
        .collect();
    let expected = [
        ("acme/cloud", Some(">= 2"), 1, false),
        ("hashicorp/random", None, 0, false),
        ("hashicorp/tls", Some("~> 4.0"), 0, true),
    ];
    assert_eq!(found, expected);
}

#[test]
fn mistakes_name_their_file_and_line() {
    for (text, expected) in [
        ("\nvariable \"a\" { type = text }", "line 2: the type of the variable `a` is not valid"),
        ("variable \"a\" {}\n\nvariable \"a\" {}", "line 3: the variable `a` is declared twice"),
        ("variable \"a b\" {}", "line 1: this `variable` block has no valid name"),
        ("variable \"a\" { sensitive = var.b }", "line 1: `sensitive` must be `true` or `false`"),
        ("module \"m\" { source = var.s }", "line 1: `source` of the module `m` must be a constant string"),
        ("a = 1", "line 1: an argument must be inside a block"),
    ] {
        let error = parse(&[("main.tf", text)])
            .and_then(|parsed| parsed.variables().and(parsed.calls_given(&Inputs::new())))
            .expect_err(text);
        assert_eq!(error.to_string(), format!("`main.tf`, {expected}"));
    }
}

#[test]
fn deep_nesting_is_an_error() {
    for start in ["[", "{a=", "!", "1+", "a?1:", "\"${"] {
        let text = format!("locals {{\n  a = {}\n}}\n", start.repeat(10_000));
        let error = parse(&[("main.tf", &text)]).expect_err(start);
        assert!(error.reason.contains("expected at most"), "{start}: {error}");
    }
}

#[test]
fn an_expression_may_continue_on_the_next_line_of_a_loop() {
    let text = r#"
locals {
  for = "é \" ( $${"
  names = { # A comment (
    for key in var.is_set ?
    var.keys : [] : key => key == "" ? "none" : // é {
    {
      a = "${
      key}"
      b = <<-EOT
        " (
      EOT
    }
  }
}
variable "after" {
  description = join("", [<<EOT
# One
EOT
  ])
  default = [<<EOT
# Two
EOT
  ]
}
"#;
    let configuration = parse(&[("main.tf", text)]).expect("parsed");
    assert_eq!(configuration.blocks[1].line, 16);
    assert_eq!(configuration.variables().expect("read")[0].default, Some(json!(["# Two\n"])));
    assert_eq!(parse(&[("main.tf", &format!("{text}a b c"))]).expect_err("a mistake").line, Some(26));
}

#[test]
fn the_last_value_of_a_repeated_key_counts() {
    for (written, expected) in [
        ("{ a = 1, a = 2, b = 3, a = 4 }", json!({ "b": 3, "a": 4 })),
        ("{\n \"é\": [1,\n 2] # c = d\n \"é\" = { x = 1, x = 2 },\n}", json!({ "é": { "x": 2 } })),
        (
            "[{\n a = <<EOT\n a = \"\nEOT\n a = \"a = }\"\n}, { a = 1 }]",
            json!([{ "a": "a = }" }, { "a": 1 }]),
        ),
        ("{\n a = {\n b = 1\n }\n /* a */ a = 2 }", json!({ "a": 2 })),
    ] {
        let text = format!("variable \"a\" {{\n default = {written}\n}}\nvariable \"b\" {{}}\n");
        let configuration = parse(&[("main.tf", &text)]).expect(written);
        assert_eq!(configuration.variables().expect("read")[0].default, Some(expected));
        assert_eq!(configuration.blocks[1].line, text.lines().count());
    }
    let twice = "resource \"a\" \"b\" {\n c = 1\n d {\n e = 1\n e = 2\n }\n}\n";
    assert_eq!(parse(&[("main.tf", twice)]).expect_err("an argument is no key").line, Some(5));
}

#[test]
fn a_number_beyond_a_float_is_parsed_but_has_no_value() {
    let text = "variable \"a\" { default = [1e400, -1.5E+400] }\nvariable \"b\" { default = { x1e400 = \"1e400\" } }";
    let found = parse(&[("main.tf", text)]).expect("parsed").variables().expect("read");
    assert!(!found[0].is_required && found[0].default.is_none());
    assert_eq!(found[1].default, Some(json!({ "x1e400": "1e400" })));
}

#[test]
fn a_source_may_use_locals_variables_and_templates() {
    let constants = r#"
variable "size" { default = "small" }
locals {
  base  = "acme/${local.names[var.size]}"
  names = { small = "net", large = lower("MESH") }
  cycle = "a${local.cycle}${local.cycle}"
}
"#;
    let source_of = |written: &str, inputs: &Inputs| {
        let call = format!("module \"m\" {{\n source = {written}\n}}\n");
        let json = r#"{"locals": {"in_json": "${local.base}/json"}}"#;
        let configuration =
            parse(&[("a.tf", constants), ("b.tf", &call), ("c.tf.json", json)]).expect("parsed");
        configuration.calls_given(inputs).ok().map(|calls| calls[0].source.clone())
    };
    for (written, expected) in [
        ("\"${local.base}/aws\"", Some("acme/net/aws")),
        ("local.in_json", Some("acme/net/json")),
        ("var.size == \"small\" && !false ? \"./a\" : \"./b\"", Some("./a")),
        ("format(\"%s?ref=v%d\", join(\"/\", [\"a\", \"b\"]), 2)", Some("a/b?ref=v2")),
        ("local.cycle", None),
        ("file(\"source.txt\")", None),
        ("random_id.a.hex", None),
    ] {
        assert_eq!(source_of(written, &Inputs::new()).as_deref(), expected, "{written}");
    }
    let size = |value| Inputs::from([("size".to_owned(), value)]);
    assert_eq!(source_of("local.base", &size(Some(json!("large")))).as_deref(), Some("acme/mesh"));
    assert_eq!(
        source_of("local.base", &size(None)),
        None,
        "the default must not stand in for an unknown input"
    );
}

/// The expected value is that of OpenTofu 1.11.
#[test]
fn a_heredoc_keeps_its_carriage_returns_and_blank_lines() {
    let text = "variable \"a\" {\r\n  default = <<-EOT\r\n    one\r\n    \r\n    two\n  EOT\r\n  nullable = true\r\n}\r\n";
    let configuration = parse(&[("main.tf", text)]).expect("parsed");
    assert_eq!(configuration.variables().expect("read")[0].default, Some(json!("one\r\n    \r\ntwo\n")));
    let offset = text.replace("\r\n", "\n").find("nullable").expect("it is there");
    assert_eq!(configuration.blocks[0].line_at(offset), 7);
}

#[test]
fn a_literal_string_can_interpolate_a_calculation() {
    let default = |text: &str| {
        let configuration =
            parse(&[("main.tf", &format!("variable \"a\" {{ default = {text} }}"))]).expect("parsed");
        configuration.variables().expect("read").remove(0).default
    };
    assert_eq!(default(r#""x${1024 * 16}""#), Some(json!("x16384")));
    assert_eq!(default(r#""x${1 / 3}""#), None);
}

#[test]
fn the_values_of_a_directory_are_limited_and_the_text_of_strings_is_not() {
    let list = format!("locals {{\n  a = [{}]\n}}\n", "1,".repeat(1_000_000));
    let error = parse(&[("main.tf", &list)]).map(drop).expect_err("too many values");
    assert!(error.to_string().starts_with("`main.tf`: it has more than 2,000,000 values"), "{error}");
    assert!(!formwork_hcl::has_too_many_tokens(&format!("a = \"{}\"", "1,".repeat(1_000_001))));
}

#[test]
fn a_variable_file_is_shallow_only_with_literals_and_few_levels() {
    let literals = "a-b = { c: [-1.5, \"$${x} !\"] } # !\nd = <<-E\n  a + b\n  E\ne = (\n-2\n)\n";
    assert!(formwork_hcl::is_shallow("a.tfvars", literals));
    for value in ["[".repeat(17).as_str(), "!true", "--1", "1 -1", "1 == 1", "a ? 1 : 2", "\"%{ if a }\""] {
        assert!(!formwork_hcl::is_shallow("a.tfvars", &format!("a = {value}")), "{value}");
    }
}
