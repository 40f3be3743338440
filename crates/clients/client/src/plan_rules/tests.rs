use super::*;
use serde_json::{Value, json};

fn rule(body: &str) -> String {
    format!("amends \"@formae/rule.pkl\"\ndescription = \"d\"\n{body}\n")
}

fn change(index: usize, after: Value) -> RuleChange {
    let stack = Some("prod".to_owned());
    let before = json!({ "p": {} });
    RuleChange { index, action: "create", stack, after, before, ..RuleChange::default() }
}

/// An engine whose time limit only an endless rule reaches.
fn patient() -> PklRules {
    PklRules { time: Duration::from_secs(120), ..PklRules::default() }
}

fn judge(engine: &PklRules, source: &str, changes: &[RuleChange]) -> Vec<Finding> {
    engine.load(source).expect("a rule").judge(&Vec::from_iter(changes))
}

fn kinds(source: &str, changes: &[RuleChange]) -> Vec<FindingKind> {
    judge(&patient(), source, changes).into_iter().map(|finding| finding.kind).collect()
}

fn problem(message: &str) -> FindingKind {
    FindingKind::Problem(message.to_owned())
}

#[test]
fn a_hidden_value_stops_the_check_that_reads_it_and_no_other() {
    let with =
        |index, node: Value| change(index, json!({ "o": { "a": { "a": [node] }, "b": { "h": "secret" } } }));
    let changes = [
        with(0, json!({ "h": "unknown" })),
        with(1, json!({ "h": "secret" })),
        with(2, json!({ "p": "bad" })),
        with(3, json!({ "p": { "h": "secret" } })),
    ];
    let reads = [
        "c.get(\"a.0\") == \"bad\"",
        "c.after[\"a\"].toList().contains(\"bad\")",
        "c.after[\"a\"] == new Listing { \"bad\" }",
    ];
    for read in reads {
        let source = rule(&format!("check = (c) -> if ({read}) \"no\" else null"));
        let found = judge(&patient(), &source, &changes);
        let at = || "after.a.0".to_owned();
        let expected = [(0, FindingKind::Unknown(at())), (1, FindingKind::Secret(at())), (2, problem("no"))];
        assert_eq!(
            found
                .into_iter()
                .map(|finding| (finding.change.expect("a change"), finding.kind))
                .collect::<Vec<_>>(),
            expected,
            "{read}"
        );
    }
    let asks = rule(r#"check = (c) -> "\(c.isKnown("a.0")) \(c.isSecret("a.0")) \(c.isKnown("absent.x"))""#);
    let expected = ["false false true", "false true true", "true false true", "true false true"];
    assert_eq!(kinds(&asks, &changes), expected.map(problem));

    let whole = rule("checkPlan = (all) -> all.drop(1).map((c) -> c.get(\"a.0\"))");
    assert_eq!(judge(&patient(), &whole, &changes)[0].change, Some(1));
    let unnamed = RuleChange { stack: None, ..with(0, Value::Null) };
    assert_eq!(kinds(&rule("check = (c) -> c.stack"), &[unnamed]), [FindingKind::Unnamed]);
}

#[test]
fn a_path_leads_through_a_block_whether_it_is_an_object_or_a_list_of_one() {
    let with = |block: Value| change(0, json!({ "p": { "log": block } }));
    let block = json!({ "level": "off" });
    let changes = [with(block.clone()), with(json!([block]))];
    for path in ["log.level", "log.0.level"] {
        let source = rule(&format!("check = (c) -> c.get(\"{path}\")"));
        assert_eq!(kinds(&source, &changes), ["off", "off"].map(problem), "{path}");
    }
    let found = kinds(&rule("check = (c) -> c.get(\"log.level\")"), &[with(json!([block, block]))]);
    assert!(matches!(&found[..], [FindingKind::Failed(why)] if why.contains("needs an index")), "{found:?}");
}

#[test]
fn the_paths_of_a_rule_are_those_of_its_text_and_the_computed_ones_that_it_misses() {
    let source = rule(
        r#"// c.get("comment")
check = (c) ->
  if (c.isKnown("a.3.b") && c.before.getOrNull("c")?.containsKey("d.e") == null)
    c.get("com" + "puted")
  else
    c.after["f"][0]["g"] + "not a key""#,
    );
    let loaded = patient().load(&source).expect("a rule");
    let paths = || loaded.mentions().paths.iter().map(|path| path.join("/")).collect::<Vec<_>>();
    assert_eq!(paths(), ["a/0/b", "c/d.e", "f/0/g"]);
    assert_eq!(loaded.judge(&[&change(0, json!({ "p": {} }))]), []);
    assert_eq!(paths(), ["a/0/b", "c/d.e", "computed", "f/0/g"]);
    assert!(loaded.mentions().words.contains("computed"));
}

#[test]
fn a_mistake_is_never_a_pass() {
    let engine = patient();
    for (source, expected) in [
        ("description = \"d\"".to_owned(), "must begin with"),
        (rule(""), "must set `check`"),
        (rule("check = (c) -> null\nlevel = \"wran\""), "line 4"),
        (rule("chek = (c) -> null"), "chek"),
        (rule("check = ("), "line"),
    ] {
        let error = engine.load(&source).err().unwrap_or_default();
        assert!(error.contains(expected), "{source}: {error}");
    }
    for body in ["true", "c.typo", "c.after[\"absent\"]", "List(1)"] {
        let found = kinds(&rule(&format!("check = (c) -> {body}")), &[change(0, json!({ "p": {} }))]);
        assert!(matches!(found[..], [FindingKind::Failed(_)]), "{body}: {found:?}");
    }
}

#[test]
fn a_rule_reads_no_file_and_no_variable() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = directory.path().join("a.pkl");
    std::fs::write(&file, "text = \"canary\"").expect("written");
    let uri = format!("file://{}", file.display());
    for read in [
        format!("read(\"{uri}\").text"),
        format!("import(\"{uri}\").text"),
        "read?(\"env:CARGO_MANIFEST_DIR\")".to_owned(),
        "read*(\"env:*\").toString()".to_owned(),
        "import(\"@formae/lookup.pkl\").toString()".to_owned(),
        "import(\"a.pkl\").text".to_owned(),
    ] {
        let found = kinds(&rule(&format!("check = (c) -> {read}")), &[change(0, json!({ "p": {} }))]);
        assert!(
            matches!(&found[..], [FindingKind::Failed(why)] if !why.contains("canary")),
            "{read}: {found:?}"
        );
    }
}

#[test]
fn a_limit_ends_the_rule_with_one_finding() {
    let changes = [0, 1].map(|index| change(index, json!({ "p": {} })));
    let computing = |work: &str| rule(&format!("check = (c) -> \"\\({work})\""));
    // The time limit also covers loading the rule, for which a busy machine needs a longer one.
    let endless = [1, 8, 64].into_iter().find_map(|seconds| {
        let short = PklRules { time: Duration::from_secs(seconds), ..patient() };
        short.load(&computing("IntSeq(1, 9999999999).fold(0, (a, b) -> b)")).ok()
    });
    let small = PklRules { memory: 32 << 20, ..patient() };
    let greedy = computing("IntSeq(1, 40).fold(\"x\", (a, _) -> a + a).length");
    for (found, expected) in [
        (endless.expect("a rule").judge(&Vec::from_iter(&changes)), "timed out"),
        (judge(&small, &greedy, &changes), "memory"),
    ] {
        assert!(
            matches!(&found[..], [Finding { kind: FindingKind::Failed(why), .. }] if why.contains(expected)),
            "{found:?}"
        );
    }
}

#[test]
fn each_example_finds_its_case_and_passes_another() {
    let plain = |after: Value| change(0, json!({ "p": after }));
    let pod = |image: &str| RuleChange {
        type_name: "K8S::Apps::Deployment".to_owned(),
        ..plain(json!({ "spec": { "template": { "spec": { "containers": [{ "image": image }] } } } }))
    };
    let file =
        |mode: &str| RuleChange { type_name: "LOCAL::FS::File".to_owned(), ..plain(json!({ "mode": mode })) };
    let deleted =
        |stack: &str| RuleChange { action: "delete", stack: Some(stack.to_owned()), ..plain(json!({})) };
    let cases = [
        ("few-deletes", vec![deleted("dev"); 11], vec![deleted("dev"); 10]),
        ("keep-production-data", vec![deleted("shop-prod")], vec![deleted("products-dev")]),
        (
            "no-public-buckets",
            vec![plain(json!({ "acl": "public-read" }))],
            vec![plain(json!({ "acl": "private" }))],
        ),
        ("no-superusers", vec![plain(json!({ "superuser": true }))], vec![plain(json!({}))]),
        ("no-world-writable-files", vec![file("0666")], vec![file("0664")]),
        ("pinned-images", vec![pod("host:5000/web")], vec![pod("web:1.2")]),
    ];
    let examples = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../examples/rules");
    assert_eq!(examples.read_dir().expect("the examples").count(), cases.len());
    for (name, bad, good) in cases {
        let source = std::fs::read_to_string(examples.join(format!("{name}.pkl"))).expect("an example");
        let found = kinds(&source, &bad);
        assert!(matches!(found[..], [FindingKind::Problem(_)]), "{name}: {found:?}");
        assert_eq!(kinds(&source, &good), [], "{name}");
    }
}

#[test]
fn production_is_recognised_by_its_name_its_environment_or_its_guard() {
    let source = include_str!("../../../../../examples/rules/keep-production-data.pkl");
    let deleted =
        RuleChange { action: "delete", stack: Some("shop".to_owned()), ..change(0, json!({ "p": {} })) };
    for production in [
        RuleChange { stack: Some("prod-db".to_owned()), ..deleted.clone() },
        RuleChange { environment: Some("production".to_owned()), ..deleted.clone() },
        RuleChange { is_guarded: true, ..deleted.clone() },
    ] {
        assert!(matches!(kinds(source, &[production])[..], [FindingKind::Problem(_)]));
    }
    assert_eq!(kinds(source, &[deleted]), []);
}

#[test]
fn a_rule_without_types_and_actions_judges_deletes_unless_it_reads_new_values() {
    for (body, expected) in [
        (r#"check = (c) -> "frozen""#, true),
        (r#"checkPlan = (all) -> "frozen until.after the release" // c.get("a")"#, true),
        (r#"check = (c) -> if (c.before.isEmpty) null else "frozen""#, true),
        (r#"check = (c) -> if (c.get("owner") == null) "no owner" else null"#, false),
        (r#"check = (c) -> "\(c.after.length) properties""#, false),
        ("types { \"A::*\" }\ncheck = (c) -> \"frozen\"", false),
        ("actions { \"create\" }\ncheck = (c) -> \"frozen\"", false),
    ] {
        let loaded = patient().load(&rule(body)).expect("a rule");
        assert_eq!(loaded.settings().actions.contains(&"delete".to_owned()), expected, "{body}");
    }
}
