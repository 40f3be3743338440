use super::*;
use formwork_core_model::{DriftedProperty, Unabsorbed, mask};
use serde_json::json;

/// The resource `R` of a template, with amendments of its property `p`; with none, gone.
fn drifted(text: &str, amendments: &[Json]) -> [Drifted; 1] {
    let document = parse("t", text.as_bytes(), &Limits::default()).unwrap();
    let amendments: Vec<_> =
        amendments.iter().map(|amendment| serde_json::from_value(amendment.clone()).unwrap()).collect();
    let drift = match amendments[..] {
        [] => Unabsorbed::Gone,
        _ => Unabsorbed::Changed(vec![DriftedProperty { name: "p".into(), conflict: false, amendments }]),
    };
    let declared = document.value["resources"]["R"]["properties"].clone();
    [Drifted { stack: None, label: "R".into(), type_name: "t".into(), declared, drift }]
}

fn absorbed(text: &str, amendments: &[Json]) -> Result<String, Obstacle> {
    let drifted = drifted(text, amendments);
    let mut absorbed = absorb("t", text, &drifted, &|_| Ok(())).unwrap();
    absorbed
        .outcomes
        .remove(0)
        .refusal
        .map_or_else(|| Ok(absorbed.files.remove(0).after), |refusal| Err(refusal.obstacle))
}

/// An amendment within `p`, at a path whose segments have spaces between them.
fn op(op: &str, path: &str, value: impl Into<Json>) -> Json {
    let segment = |segment: &str| segment.parse::<u64>().map_or(json!(segment), Json::from);
    let path: Json = ["p"].into_iter().chain(path.split_whitespace()).map(segment).collect();
    json!({ "op": op, "path": path, "value": value.into() })
}

fn template(properties: &str) -> String {
    format!(
        "# é\nresources:\n  R:\n    properties:\n      {}\n\n    type:   t # end\n",
        properties.replace('\n', "\n      ")
    )
}

#[test]
fn invisible_characters_are_escaped_as_each_format_reads_them() {
    let amendments = [op("replace", "", "a\u{200b}\u{e0041}\u{ffff}")];
    let yaml = absorbed(&template("p: old"), &amendments).unwrap();
    assert_eq!(yaml, template(r#"p: "a\u200b\U000e0041\uffff""#));
    let json = r#"{"resources": {"R": {"type": "t", "properties": {"p": "old"}}}}"#;
    assert_eq!(absorbed(json, &amendments).unwrap(), json.replace("old", r"a\u200b\udb40\udc41\uffff"));
}

#[test]
fn a_value_is_edited_in_the_style_that_it_has() {
    for (before, amendment, after) in [
        ("p: old  # why", op("replace", "", "by hand"), "p: by hand  # why"),
        ("p: old", op("replace", "", "true"), "p: \"true\""),
        ("p: 'old'", op("replace", "", "it's"), "p: 'it''s'"),
        ("p: &a \"old\"", op("replace", "", "new"), "p: &a \"new\""),
        ("p:\nq: 1", op("replace", "", 2), "p: 2\nq: 1"),
        ("p: | # why\n  a\n  b\nq: 1", op("replace", "", "a\n c"), "p: |- # why\n  a\n   c\nq: 1"),
        ("p: >\n  a\nq: 1", op("replace", "", " a"), "p: \" a\"\nq: 1"),
        ("p: 1\n# why\nq: 1", op("remove", "", ()), "# why\nq: 1"),
        ("p:\n- a # why\n- b", op("add", "1", json!({ "k": [1] })), "p:\n- a # why\n- k:\n    - 1\n- b"),
        ("p: # why\n- a", op("remove", "0", ()), "p: [] # why"),
        ("p:\n  - a: 1\n    b: 2", op("remove", "0 a", ()), "p:\n  - b: 2"),
        ("p:\n  a: [1] # why", op("add", "b", "x: y"), "p:\n  a: [1] # why\n  b: \"x: y\""),
        ("p: { a: 1 }", op("add", "b", json!(["c"])), "p: { a: 1, b: [c] }"),
    ] {
        let [before, after] = [before, after].map(template);
        let amendments = [amendment];
        assert_eq!(absorbed(&before, &amendments).as_ref(), Ok(&after));
        let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
        assert_eq!(absorbed(&windows(&before), &amendments), Ok(windows(&after)));
    }
}

#[test]
fn any_two_amendments_can_be_made_in_any_notation() {
    let block = template("p:\n  a:\n  - x: é\n    y: [1]\n  - - 2\n  b: {}\n  c:\n    d: |\n      text");
    let value = parse("t", block.as_bytes(), &Limits::default()).unwrap().value;
    let new = json!({ "k": ["\u{85}\n#", {}] });
    let mut all = Vec::new();
    for path in ["a 0 x", "a 0 y 0", "a 1 0", "c d"] {
        all.extend([op("remove", path, ()), op("replace", path, new.clone())]);
    }
    all.extend(
        ["a 0", "a 1", "a 2", "a 0 z", "a 0 y 1", "a 1 1", "b z", "c z", "z"]
            .map(|path| op("add", path, new.clone())),
    );
    let flow = template(&format!("p: {}", value["resources"]["R"]["properties"]["p"]));
    for text in [block, flow, value.to_string(), format!("{value:#}")] {
        for (one, other) in all.iter().flat_map(|one| all.iter().map(move |other| (one, other))) {
            if one["path"] != other["path"] {
                assert_eq!(
                    absorbed(&text, &[one.clone(), other.clone()]).err(),
                    None,
                    "{one} {other}\n{text}"
                );
            }
        }
    }
}

#[test]
fn what_is_more_than_data_of_one_resource_is_refused() {
    let expression = Obstacle::Unwritable("it would be read as an expression".to_owned());
    for (written, amendment, obstacle) in [
        ("p: { param: P }", op("replace", "", 1), Obstacle::Parameter),
        ("p: [{ ref: O }]", op("remove", "", ()), Obstacle::Reference),
        ("p: { sub: 'a${O}' }", op("replace", "", 1), Obstacle::Reference),
        ("p: &a 0\nq: *a", op("replace", "", 1), Obstacle::Shared("resources.R.properties.q".to_owned())),
        ("q: &a [0]\np: *a", op("replace", "0", 1), Obstacle::Alias),
        ("q: &a { k: 0 }\np:\n  <<: *a", op("replace", "k", 1), Obstacle::Alias),
        ("p: &a 0\nq: *a", op("remove", "", ()), Obstacle::Invalid),
        ("p: 0", op("replace", "", mask()), Obstacle::Secret),
        ("p: {}", op("add", "param", "Password"), expression),
        ("p: [0]", op("add", "7", 1), Obstacle::Contested),
    ] {
        assert_eq!(absorbed(&template(written), &[amendment]), Err(obstacle), "{written}");
    }
}

#[test]
fn what_is_gone_is_undeclared_unless_something_names_it() {
    let text = "resources:\n  R:\n    type: t\n  # other\n  O:\n    type: t\n";
    assert_eq!(absorbed(text, &[]).unwrap(), "resources:\n  # other\n  O:\n    type: t\n");
    for (more, by) in
        [("    depends_on: [R]", "resources.O"), ("outputs: { o: { ref_attr: R.a } }", "outputs.o")]
    {
        assert_eq!(absorbed(&format!("{text}{more}"), &[]), Err(Obstacle::Referenced(by.to_owned())));
    }
}

#[test]
fn a_secret_on_an_edited_line_is_kept_and_not_shown() {
    let text = "resources: { R: { properties: { p: 1, key: sk-é } }, O: { properties: { key: sk-2 } } }";
    let mut drifted = drifted(text, &[op("replace", "", 2)]);
    drifted[0].declared["key"] = mask();
    let file = absorb("t", text, &drifted, &|_| Ok(())).unwrap().files.remove(0);
    assert_eq!(file.after, text.replace("p: 1", "p: 2"));
    assert_eq!(file.shown[1], file.after.replace("sk-é", "*****").replace("sk-2", "****"));
}
