//! Each first mistake gets a hint, and a forma that follows the hint has no errors and no warnings.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::{DiagnosticDetail, Diagnostics, ProjectId};
use formwork_forma::package::PackageReader;
use formwork_forma::{FormaError, FormaRequest, Invalid, evaluate};
use pkl_core::reader::{FileReader, file_uri};
use pkl_core::{Evaluator, ModuleSource};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// The abbreviations in a case. `|>>` separates the top-level members from the items of `forma { }`.
const SHORT: [(&str, &str); 4] = [
    ("NOTE_B", r#"local b = new vault.Note { label = "b" }"#),
    ("PASSWORD", r#"local pw = new vault.Password { label = "pw" }"#),
    ("NOTE{", r#"new vault.Note { label = "a"; "#),
    (" NL ", "\n"),
];

fn source(keyword: &str, case: &str) -> String {
    let case = SHORT.iter().fold(case.to_owned(), |case, (short, long)| case.replace(short, long));
    let (top, items) = case.split_once("|>>").unwrap();
    format!(
        "{keyword} \"formae:/forma.pkl\"\nimport \"formae:/formae.pkl\"\nimport \"fixtures/cloud.pkl\"\n\
         import \"fixtures/vault.pkl\"\n{top}\nforma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
         new formae.Target {{ label = \"t\"; config = new cloud.Config {{ region = \"eu\" }} }}\n  {items}\n}}\n"
    )
}

/// The diagnostics of a forma, and anything that it traces.
fn diagnosed(text: &str) -> (Diagnostics, String) {
    let traced = Arc::new(Mutex::new(String::new()));
    let sink = Arc::clone(&traced);
    let builder = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader);
    let evaluator = builder.trace(Arc::new(move |line: &str| sink.lock().unwrap().push_str(line))).build();
    let uri = file_uri(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes/main.pkl")).unwrap();
    let module = ModuleSource::Text { uri, text: text.to_owned() };
    let request = FormaRequest {
        module: &module,
        base: None,
        project: &ProjectId::from("p"),
        drawn: None,
        expander: None,
    };
    let found: Diagnostics = match evaluate(&evaluator, &request) {
        Ok((_, warnings)) => warnings,
        Err(FormaError::Invalid(invalid)) => invalid.found,
        Err(FormaError::Evaluate(error)) => Invalid::stopped(&error, None, |_| None).unwrap().found,
        Err(error) => panic!("{error}"),
    };
    let traced = traced.lock().unwrap().clone();
    (found, traced)
}

/// The messages, hints and notes of a forma, and anything that it traces.
fn said(text: &str) -> String {
    let (found, traced) = diagnosed(text);
    let lines = found.iter().flat_map(|diagnostic| {
        std::iter::once(&diagnostic.message).chain(&diagnostic.hint).chain(&diagnostic.notes)
    });
    let mut lines: Vec<String> = lines.cloned().collect();
    lines.push(traced);
    lines.join("\n").trim().to_owned()
}

/// Checks cases of the form: the forma, a part of what it says, the code to replace, and its replacement.
fn check(keyword: &str, cases: &[[&str; 4]]) {
    let mut wrong = Vec::new();
    for [case, expected, from, to] in cases {
        let text = source(keyword, case);
        let before = said(&text);
        if !before.contains(expected) || before.lines().any(|line| line == "valueProperty") {
            wrong.push(format!("{case}\n  lacks: {expected}\n  says: {before}"));
        }
        let after = said(&text.replace(from, to));
        if !after.is_empty() {
            wrong.push(format!("{case}\n  with `{to}` says: {after}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[rustfmt::skip]
fn no_suggestion_leads_to_a_member_that_only_describes_a_reference() {
    check("extends", &[
        ["PASSWORD |>> pw; NOTE{secret = pw.res.value }", "did you mean `secretValue`?", "res.value", "res.secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res.result }", "did you mean `secretValue`?", "result", "secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res.password }", "did you mean `secretValue`?", "res.password", "res.secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res.value() }", "did you mean `secretValue`?", "value()", "secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw.secretValue }", "write `.res.secretValue`", "pw.s", "pw.res.s"],
        ["PASSWORD |>> pw; NOTE{secret = pw.value }", "write `.res.secretValue`", "pw.value", "pw.res.secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw }", "add `.res.secretValue`", "= pw }", "= pw.res.secretValue }"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res }", "add `.secretValue`", "pw.res", "pw.res.secretValue"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res.valueProperty }", "write `secretValue`", "valueProperty", "secretValue"],
        [r#"PASSWORD |>> pw; NOTE{secret = "a\(pw.valueProperty)" }"#, "write `res.secretValue`", r#""a\(pw.valueProperty)""#, "pw.res.secretValue"],
        [r#"|>> NOTE{secret = new vault.BagResolvable { label = "x"; stack = "y" }.value }"#, r#"secretValue.at("KEY")"#, ".value", r#".secretValue.at("k")"#],
        [r#"|>> NOTE{secret = new vault.BagResolvable { label = "x"; stack = "y" }.secretValue.proper }"#, r#"`.at("proper")`"#, ".proper", r#".at("proper")"#],
        ["NOTE_B |>> b; NOTE{path = b.res.typ }", "did you mean `type_`?", "res.typ", "res.type_"],
        ["NOTE_B |>> b; NOTE{path = b.res.type }", "write `.res.type_`", "res.type", "res.type_"],
        ["NOTE_B |>> b; NOTE{path = b.res.labels }", "`.res` has: arn, name, type_", "labels", "valueProperty"],
        ["PASSWORD |>> pw; NOTE{secret = pw.res.secretValue.property }", "describes the reference", ".property", ""],
        ["NOTE_B |>> b; NOTE{path = b.id }", "write `.res` in place of `.id`", "b.id", "b.res"],
        ["NOTE_B |>> b; NOTE{path = b.arn }", "write `.res.arn`", "b.arn", "b.res.arn"],
        ["NOTE_B |>> b; NOTE{tags { [\"k\"] = b.name } }", "write `.res.name`", "b.name", "b.res.name"],
    ]);
}

#[test]
#[rustfmt::skip]
fn a_property_that_refers_to_itself_gets_a_way_out_that_works_there() {
    check("extends", &[
        [r#"local path = "x" |>> NOTE{path = "\(path).txt" }"#, "`path` refers to itself here\nrename the outer `path`\n", r#""\(path).txt""#, r#""x""#],
        [r#"hidden path = "x" |>> NOTE{path = path }"#, "or write `module.path`", "= path", "= module.path"],
        [r#"local path = "x" |>> NOTE{path = module.path }"#, "cannot read a `local`", "local path", "hidden path"],
        [r#"class C { path: String; n = NOTE{path = path } } |>> new C { path = "x" }.n"#, "or write `outer.path`", "= path", "= outer.path"],
        [r#"class C { path: String; n = NOTE{path = let (x = 1) path } } |>> new C { path = "x" }.n"#, "declare `local copy = path`", r#"n = new vault.Note { label = "a"; path = let (x = 1) path"#, r#"local copy = path; n = new vault.Note { label = "a"; path = let (x = 1) copy"#],
        [r#"|>> for (path in List("x")) { NOTE{path = path } }"#, "rename the loop's variable `path`", "path = path", "name = path"],
        [r#"|>> let (path = "x") NOTE{path = path }"#, "rename the `let` variable `path`", "path = path", "name = path"],
        [r#"function f(path) = NOTE{path = path } |>> f("x")"#, "rename the parameter `path`", "path = path", "name = path"],
        [r#"hidden path = "x" |>> NOTE{path = name; name = path }"#, "`path` refers to itself here, through `name`", "= path", "= module.path"],
        [r#"class P { path: String = "x" } NL properties: P |>> NOTE{path = path }"#, "write `properties.path`", "= path", "= properties.path"],
        [r#"local n = NOTE{path = "x" } |>> (n) { path = "\(path)y" }"#, "write `super.path`", "(path)", "(super.path)"],
        [r#"hidden tags = Map("k", "v") |>> NOTE{tags { ...tags } }"#, "or write `module.tags`", "...tags", "...module.tags"],
        [r#"hidden tags = Map("k", "v") |>> NOTE{tags { ["j"] = tags["k"] } }"#, "or write `module.tags`", "= tags", "= module.tags"],
        [r#"hidden tags = "x" |>> NOTE{tags { ["j"] = tags; ["k"] = tags } }"#, "or write `module.tags`", "= tags", "= module.tags"],
        [r#"hidden tags = "x" |>> NOTE{tags { ["j"] = "\(tags)" } }"#, "or write `module.tags`", "(tags)", "(module.tags)"],
        [r#"hidden k = "x" |>> NOTE{path = formae.json(new Dynamic { k { j = k } }) }"#, "or write `module.k`", "j = k", "j = module.k"],
        ["NOTE_B NL outputs { b = b.res.arn } |>> b", "rename the outer `b`", "{ b =", "{ arn ="],
        [r#"description { text = "x" } |>> new formae.Stack { label = "y"; description = description.text }"#, "here\nwrite `module.description`", "= description", "= module.description"],
        ["function f(n) = f(n + 1) |>> NOTE{path = f(1) }", "A stack overflow occurred.", "f(n + 1)", r#""x""#],
        ["local f = (n) -> f.apply(n + 1) |>> NOTE{path = f.apply(1) }", "A stack overflow occurred.", "f.apply(n + 1)", r#""x""#],
    ]);
}

#[test]
#[rustfmt::skip]
fn an_unlisted_declaration_is_reported() {
    check("extends", &[
        ["NOTE_B |>> //", "add `b` to `forma { }`", "//", "b"],
        ["|>> NOTE_B NL //", "add `b` to `forma { }`", "//", "b"],
        ["hidden b: vault.Note = NOTE{} |>> //", "add `b` to `forma { }`", "//", "b"],
        ["b = NOTE{} |>> //", "add `b` to `forma { }`", "b = ", "// "],
        [r#"class P { n: String = "x" } NL properties: P NL NOTE_B |>> //"#, "add `b` to `forma { }`", "//", "b"],
        ["NOTE_B |>> NOTE{path = b.path } //", "add `b` to `forma { }`", "//", "; b"],
        ["NOTE_B |>> NOTE{path = b.res.arn } //", "add it to `forma { }`", "//", "; b"],
        ["NOTE_B NL outputs { x = b.res.arn } |>> //", "add it to `forma { }`", "//", "b"],
        ["NOTE_B |>> b.res", "list the resource itself", "b.res", "b"],
        [r#"local x = new formae.Stack { label = "x" } |>> //"#, "The stack `x` is ignored", "//", "x"],
        [r#"local x = new formae.Stack { label = "x" } |>> NOTE{stack = x.res } //"#, "add it to `forma { }`", "//", "; x"],
        [r#"local x = new formae.Target { label = "x"; namespace = "NET" } |>> //"#, "The target `x` is ignored", "//", "x"],
        [r#"local x = new formae.TTLPolicy { label = "x"; ttl = 1.h } |>> //"#, "The policy `x` is ignored", "//", "x"],
        ["local x = new formae.TTLPolicy { ttl = 1.h } |>> //", "`policies { }` of a stack", "//", r#"new formae.Stack { label = "z"; policies { x } }"#],
        ["local x = new Listing { NOTE{} } |>> //", "add `...x` to", "//", "...x"],
        ["local x = List(1).map((_) -> NOTE{}) |>> //", "add `...x` to", "//", "...x"],
        [r#"local x = new Mapping { ["k"] = NOTE{} } |>> //"#, "add `...x.toMap().values` to", "//", "...x.toMap().values"],
        ["class C { hidden all = List(NOTE{}) } NL local x = new C {} |>> //", "add each resource in it", "//", "...x.all"],
    ]);
}

#[test]
fn a_correct_forma_gets_no_warning_and_its_unread_code_has_no_effect() {
    for case in [
        r#"NOTE_B |>> (b) { label = "c" }"#,
        r#"local unfinished = new vault.Note { path = "x" } |>>"#,
        "NOTE_B |>> when (false) { b }",
        r#"local x = new formae.Stack { label = "x" } NL local b = NOTE{stack = x.res } |>> NOTE{path = b.res.arn }"#,
        r#"local all = Map("dev", NOTE{}, "prod", NOTE{}) |>> all["dev"]"#,
        r#"local a = throw("no") NL local b = trace(1) NL local c = read("env:NO") |>>"#,
        "local function f(n) = if (n < 2) n else f(n - 1) + f(n - 2) NL local slow = f(90) |>>",
        "NOTE_B |>> b; NOTE{name = b.name; path = b.res.label }",
        r##"local name = "x" |>> NOTE{path = "${HOME} ${other} ${aws:name}"; secret = #"${name}"# }"##,
        r#"|>> NOTE{path = "<?php if ($x) { $res = 1; $visibility = 2; }" }"#,
        r#"output { renderer = new YamlRenderer {}; files { ["a"] { text = "b" } } } |>>"#,
    ] {
        assert_eq!(said(&source("extends", case)), "", "{case}");
    }
}

#[test]
#[rustfmt::skip]
fn outputs_need_extends_and_are_not_output() {
    check("amends", &[
        ["outputs { x = 1 } |>>", "write `extends`", "amends", "extends"],
        ["hidden x = 1 |>>", "write `extends`", "amends", "extends"],
        ["class P { x: Int = 1 } NL properties: P |>>", "write `extends`", "amends", "extends"],
        ["froma {} |>>", "did you mean `forma`?", "froma {}", ""],
    ]);
    check("extends", &[
        ["output { x = 1 } |>>", "did you mean `outputs`?", "output", "outputs"],
        ["ouput { x = 1 } |>>", "did you mean `outputs`?", "ouput", "outputs"],
        ["NOTE_B NL output { value = b.res.arn } |>> b", "did you mean `outputs`?", "output", "outputs"],
    ]);
}

#[test]
#[rustfmt::skip]
fn habits_from_terraform_get_the_pkl_for_them() {
    check("extends", &[
        [r#"local n = "x" |>> NOTE{path = "${n}" }"#, r"write `\(n)`", "${n}", r"\(n)"],
        [r#"NOTE_B |>> b; when (b.res.name == "x") { NOTE{} }"#, "always false", "b.res.name", "b.name"],
        [r#"NOTE_B |>> b; NOTE{path = "x\(b)" }"#, "A whole resource", r#""x\(b)""#, r#"formae.embed("x\(b.res.arn)")"#],
        [r#"NOTE_B |>> b; NOTE{path = formae.json(List("\(b)/*", b.res.arn)) }"#, "A whole resource", "(b)", "(b.res.arn)"],
        [r#"NOTE_B |>> b; NOTE{path = b.res.arn.split(":").first }"#, "write `.at(0)`", ".first", ".at(0)"],
        ["NOTE_B |>> b; NOTE{path = formae.json(b.res.arn).base64 }", "`formae.base64(…)`", "formae.json(b.res.arn).base64", "formae.base64(b.res.arn)"],
        ["NOTE_B |>> b; NOTE{path = formae.json(b.res.arn).sha256 }", "cannot compute its `sha256`", "formae.json(b.res.arn).sha256", r#""x".sha256"#],
        [r#"|>> NOTE{path = "x\(formae.value("p").opaque)" }"#, "formae.embed", r#""x\(formae.value("p").opaque)""#, r#"formae.embed("x\(formae.value("p").opaque)")"#],
        [r#"|>> NOTE{path = formae.json("x\(formae.value("p").opaque.setOnce)") }"#, "was rendered", ".setOnce", ""],
        [r#"NOTE_B |>> b; NOTE{path = formae.embed("\(List(b.res.arn, b.res.arn))") }"#, "was rendered", "List(b.res.arn, b.res.arn)", "b.res.arn"],
        [r#"NOTE_B |>> b; NOTE{path = "x\(b.path)" }"#, "`path` is null here", "b.path", "b.path ?? 1"],
        [r#"NOTE_B |>> b; NOTE{path = b.res.arn + "x" }"#, "formae.embed", r#"b.res.arn + "x""#, r#"formae.embed("\(b.res.arn)x")"#],
        ["NOTE_B |>> b; NOTE{path = b }", "add `.res` and the property", "= b }", "= b.res.arn }"],
        [r#"|>> NOTE{target = "t" }"#, "new formae.TargetResolvable", r#"target = "t""#, r#"target = new formae.TargetResolvable { label = "t" }"#],
        [r#"|>> NOTE{tags = { ["k"] = 1 } }"#, "remove the `=`", "tags =", "tags"],
        ["|>> NOTE{tags { k = 1 } }", r#"`["k"]`"#, "{ k", r#"{ ["k"]"#],
        [r#"|>> NOTE{tags = Map("k", 1) }"#, "add `.toMapping()`", "1)", "1).toMapping()"],
        [r#"|>> NOTE{keepStored = ["name"] }"#, "`name { first; second }`", r#"= ["name"]"#, r#"{ "name" }"#],
        ["local x = [1, 2] |>>", "`List(first, second)`", "[1, 2]", "List(1, 2)"],
        [r#"|>> NOTE{path = "x", name = "y" }"#, "a new line or `;`", ",", ";"],
        [r#"|>> vault.Note { label = "a" }"#, "write `new`", "vault.Note", "new vault.Note"],
        ["|>> if (true) { NOTE{} }", "`when (condition)", "if (", "when ("],
        ["|>> a = NOTE{} //", "write `local a = …`", r#"a = new vault.Note { label = "a"; }"#, r#"local a = new vault.Note { label = "a" }; a"#],
        ["local all = List(NOTE{}) |>> all //", "write `...` before it", "all //", "...all"],
        ["|>> for (n in List(1, 2)) { NOTE{} }", "give each its own label", r#""a""#, r#""a\(n)""#],
        ["|>> NOTE{count = 2 }", "`for (item in items)", "count = 2", ""],
        [r#"|>> NOTE{path = upper("x") }"#, "`text.toUpperCase()`", r#"upper("x")"#, r#""x".toUpperCase()"#],
        [r#"|>> new other.Note { label = "a" }"#, "import it at the top", "other.", "vault."],
    ]);
}

#[test]
fn a_diagnostic_keeps_the_facts_of_the_evaluators_error() {
    let variable =
        |is_given, is_missing| DiagnosticDetail::Variable { name: "zone".into(), is_given, is_missing };
    for (case, expected) in [
        ("|>> nowhere", Some(DiagnosticDetail::UnknownName)),
        ("|>> new vault.Note { label = 1 }", Some(DiagnosticDetail::WrongType)),
        ("|>> new vault.Note { label = null }", Some(DiagnosticDetail::UnexpectedNull)),
        (
            "local a: String(!isEmpty) = \"\" |>> new vault.Note { label = a }",
            Some(DiagnosticDetail::ViolatedConstraint),
        ),
        ("|>> new vault.Note {}", Some(DiagnosticDetail::UndefinedProperty { name: "label".into() })),
        ("|>> new vault.Note { label = read(\"prop:zone\") }", Some(variable(false, true))),
        ("class P { zone = 1 } NL properties: P |>>", Some(variable(true, false))),
        // The words of an error make no difference.
        ("|>> throw(\"Cannot find property `a`.\")", None),
        ("|>> throw(\"The property `zone` is required, but has no value\")", None),
    ] {
        let (found, _) = diagnosed(&source("extends", case));
        assert_eq!(found.errors().next().unwrap().detail, expected, "{case}: {found:?}");
    }
}

#[test]
fn a_faulty_outputs_block_is_an_error_even_if_the_forma_reads_it() {
    for case in [
        "outputs { wait = 5.s; twice = (it) -> it * 2 } |>>",
        r#"outputs { data { ["$res"] = true } } |>>"#,
        r#"outputs { dir = "x"; later = throw("not read") } |>> NOTE{path = outputs.dir }"#,
        r#"outputs { dir { value = "x"; description = "y" } } |>> NOTE{path = outputs.dir.value }"#,
        r#"outputs { dir = "x"; db { key = "x"; sensitive = true } } |>> NOTE{path = outputs.dir }"#,
    ] {
        let (found, _) = diagnosed(&source("extends", case));
        assert!(found.has_errors() && found.warnings().next().is_none(), "{case}: {found:?}");
    }
}

#[test]
fn a_local_or_hidden_outputs_is_a_helper_value() {
    for modifier in ["local", "hidden"] {
        let case =
            format!(r#"{modifier} outputs {{ dir = "x"; wait = 5.s }} |>> NOTE{{path = outputs.dir }}"#);
        let (found, _) = diagnosed(&source("extends", &case));
        assert!(!found.has_errors(), "{case}: {found:?}");
    }
}

#[test]
fn an_output_without_a_name_is_an_error() {
    for case in [r#"|>> new formae.Stack { label = "x"; outputs { "a" } }"#, r#"outputs { "a" } |>>"#] {
        let (found, _) = diagnosed(&source("extends", case));
        assert_eq!(found.errors().next().unwrap().message, "Each output needs a name", "{found:?}");
    }
}

#[test]
fn a_listed_module_instance_is_one_error_without_a_warning() {
    let case = "class C { resources: Listing<formae.Resource> = new { NOTE{} } } NL local c = new C {} |>> c";
    let (found, _) = diagnosed(&source("extends", case));
    assert_eq!((found.errors().count(), found.warnings().count()), (1, 0), "{found:?}");
}
