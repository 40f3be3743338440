//! The expected values are those of `sigs.k8s.io/yaml` 1.6.

use super::*;
use serde_json::json;

fn value(text: &str) -> Json {
    match parse(text, 0, false) {
        Ok(document) => document.value,
        Err(mistake) => panic!("{text:?}: {mistake:?}"),
    }
}

#[test]
fn the_layouts_that_only_go_yaml_accepts_are_read() {
    for (text, expected) in [
        ("a: {b: 1}\na: {c: 2}\n", json!({"a": {"c": 2}})),
        ("a:\n  b: [\n\"c\",\n\td e\nf\n]\n", json!({"a": {"b": ["c", "d e f"]}})),
        ("a:\n  b: \"c\nd\n\ne\\\n  f\"\n  g: 'h\n''i'\n", json!({"a": {"b": "c d\nef", "g": "h 'i"}})),
        ("a:\tb\t# c\nd: \"e\"#f\n", json!({"a": "b", "d": "e"})),
        ("a:\n  b:\n  |\n    c\n", json!({"a": {"b": "c\n"}})),
        ("a: |\n  \tb\n  c\u{2028}  d", json!({"a": "\tb\nc\u{2028}d\n"})),
        ("a: [b:c, d: e, \"f\":g, -]\n", json!({"a": ["b:c", {"d": "e"}, {"f": "g"}, "-"]})),
    ] {
        assert_eq!(value(text), expected, "{text:?}");
    }
}

#[test]
fn blocks_are_folded_and_chomped() {
    let text = "a: >\n\n  b\n  c\n\n  d\n   e\nf: |+\n  g\n\nh: |2-\n    i\r\nj:\n- - k\n  - l: m\n      o\n-\n? p\n: - q\n";
    let lists = json!([["k", {"l": "m o"}], null]);
    assert_eq!(value(text), json!({"a": "\nb c\nd\n e\n", "f": "g\n\n", "h": "  i", "j": lists, "p": ["q"]}));
}

#[test]
fn scalars_have_the_types_of_yaml_1_1_as_go_reads_it() {
    let text = "[y, On, NO, oN, ~, 0755, 0o17, 08, 0x_1F, -0b11, 1_000, 1e3, .5, 1:30, 2001-01-01, 1.2.3, 1e999, \
        9007199254740993, 18446744073709551615, !!str 1, !!int '2', !!binary YQ==, !a 3]";
    let expected = json!([
        true,
        true,
        false,
        "oN",
        null,
        493,
        15,
        8.0,
        31,
        -3,
        1000,
        1000.0,
        0.5,
        "1:30",
        "2001-01-01",
        "1.2.3",
        "1e999",
        9_007_199_254_740_993_u64,
        u64::MAX,
        "1",
        2,
        "a",
        "3"
    ]);
    assert_eq!(value(text), expected);
    let keys = value("{on: a, 0x10: b, 1.0: c, 1234567.0: d}");
    assert_eq!(keys, json!({"true": "a", "16": "b", "1": "c", "1.234567e+06": "d"}));
}

#[test]
fn a_merge_replaces_the_keys_before_it() {
    let text = "b: &b {p: 1, q: 1, r: 1}\nc: &c\n  r: 2\n  s: 2\nd: {p: 0, <<: [*b, *c], q: 0, '<<': 0}\n";
    assert_eq!(value(text)["d"], json!({"p": 1, "q": 0, "r": 1, "s": 2, "<<": 0}));
}

#[test]
fn a_mistake_has_its_line() {
    let doubling = |level: u32| format!("a{}: &a [*a, *a]\n", level + 1);
    let bomb =
        format!("a: &a {}\n{}", "x".repeat(1 << 20), (0..9).map(doubling).collect::<Vec<_>>().concat());
    for (text, line, words) in [
        ("a: 1\nb: c: d\n", 2, "`:` is not allowed"),
        ("a:\n    b: 1\n  c: 2\n", 3, "indentation"),
        ("a:\n\tb: 1\n", 2, "tab"),
        ("a: 1\nb: \"c\nd: 2\n", 2, "quote is not closed"),
        ("a: 1\nb: [c,\nd\n", 2, "bracket is not closed"),
        ("a: 1\nb\nc: 2\n", 2, "expected a key"),
        ("a: *b\n", 1, "no anchor"),
        ("a: .inf\n", 1, "JSON cannot hold"),
        (&*"[".repeat(MAX_DEPTH + 1), 1, "nested"),
        (&*bomb, 4, "too large"),
    ] {
        let Err(mistake) = parse(text, 0, false) else { panic!("`{words}` was not found") };
        assert!(mistake.line == line && mistake.reason.contains(words), "{words}: {mistake:?}");
    }
}
