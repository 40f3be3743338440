use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

struct Record(BTreeMap<&'static str, Vec<String>>);

impl Searchable for Record {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        self.0.get(field).into_iter().flatten().map(|value| Cow::Borrowed(&**value)).collect()
    }
}

fn record(fields: &[(&'static str, &str)]) -> Record {
    let mut record = Record(BTreeMap::new());
    for (field, value) in fields {
        record.0.entry(field).or_default().push((*value).to_owned());
    }
    record
}

fn bucket() -> Record {
    record(&[
        ("stack", "site"),
        ("type", "AWS::S3::Bucket"),
        ("label", "my bucket"),
        ("target", "eu"),
        ("native_id", "a\"b\\c*?"),
        ("managed", "true"),
    ])
}

#[track_caller]
fn query(text: &str) -> Query {
    Query::parse(text, &RESOURCES).unwrap_or_else(|error| panic!("{text}: {error} {:?}", error.diagnostics))
}

/// The message of a query's error, the text that it points to, its hint and its note.
#[track_caller]
fn mistake(text: &str, vocabulary: &'static Vocabulary) -> (String, String, String, String) {
    let error = Query::parse(text, vocabulary).expect_err(text);
    let [found] = &*error.diagnostics else { panic!("{error:?}") };
    let place = found.place.clone().expect("a place");
    let column = |column: u32| usize::try_from(column - 1).expect("small");
    let line = text.split('\n').nth(column(place.line)).unwrap_or_default();
    let shown = line.chars().skip(column(place.column)).take(column(place.end_column) - column(place.column));
    (found.message.clone(), shown.collect(), found.hint.clone().unwrap_or_default(), found.notes.concat())
}

#[test]
fn terms_name_fields_and_all_fields_must_pass() {
    for (text, expected) in [
        ("", true),
        (" \t\n", true),
        ("stack:site", true),
        ("+stack:site", true),
        ("-stack:site", false),
        ("stack:sit", false),
        ("stack:site target:us", false),
        ("stack:site -target:us", true),
        ("stack:other stack:site", true),
        ("+stack:other stack:site", true),
        ("stack:site -stack:site", false),
        ("-stack:a -stack:site", false),
        ("managed:true", true),
        ("managed:false", false),
    ] {
        assert_eq!(query(text).passes(&bucket()), expected, "{text}");
    }
}

#[test]
fn tags_of_one_key_are_alternatives_and_every_key_must_match() {
    let properties =
        serde_json::json!({ "tags": { "app": "shop" }, "Tags": [{ "Key": "env", "Value": "prod" }] });
    let values = Tags::from_properties(&formwork_core_model::Stored::Plain(properties)).field_values();
    let tagged = Record(BTreeMap::from([("tag", values.into_iter().map(Cow::into_owned).collect())]));
    for (text, expected) in [
        ("tag:app", true),
        ("tag:app=sh*", true),
        ("tag:shop", false),
        ("tag:app=blog tag:app=shop tag:env=prod", true),
        ("tag:app=shop tag:env=dev", false),
        ("tag:app=shop -tag:env", false),
    ] {
        assert_eq!(query(text).passes(&tagged), expected, "{text}");
    }
}

/// The `::` in a type name needs no escaping in any kind of query.
#[test]
fn colons_of_a_type_are_part_of_its_name() {
    for vocabulary in [&RESOURCES, &DESTROYABLE] {
        for text in ["type:AWS::S3::Bucket", r"type:AWS\:\:S3\:\:Bucket", r#"type:"AWS::S3::Bucket""#] {
            let query = Query::parse(text, vocabulary).expect(text);
            assert!(query.passes(&bucket()), "{text}");
            assert_eq!(query.only("type"), Some(vec!["AWS::S3::Bucket"]), "{text}");
        }
    }
    assert!(query("type:AWS::*").passes(&bucket()));
    assert!(!query("type:AWS::EC2::*").passes(&bucket()));
}

/// A value that is not a boolean is rejected, also in a query of commands.
#[test]
fn no_value_of_managed_panics() {
    for text in ["managed:", "managed:maybe", "managed:\"\"", "-managed:1", "managed:TRUE"] {
        assert!(Query::parse(text, &COMMANDS).is_err(), "{text}");
    }
    assert!(Query::parse("managed:true", &COMMANDS).is_ok());
}

/// An unknown term in a query of targets is rejected, and the error lists the valid terms.
#[test]
fn unknown_terms_are_refused_with_the_known_ones() {
    let (message, at, hint, note) = mistake("label:a discoverble:true", &TARGETS);
    assert_eq!(message, "there is no field `discoverble` of targets");
    assert_eq!((&*at, &*hint), ("discoverble", "did you mean `discoverable`?"));
    assert_eq!(note, "fields: label, namespace, discoverable, health");
}

#[test]
fn a_star_stands_for_anything_unless_it_is_escaped() {
    for (text, expected) in [
        ("label:my*", true),
        ("label:*et", true),
        ("label:*b*k*", true),
        ("label:my*bucket*x", false),
        (r"label:my\ bucket", true),
        (r#"label:"my bucket""#, true),
        (r#"label:"my*""#, false),
        (r"label:my\*", false),
        (r#"native_id:"a\"b\\c*?""#, true),
        (r#"native_id:a\"b\\c\*\?"#, true),
        (r#"native_id:a\"*"#, true),
        (r#"target:"""#, false),
    ] {
        assert_eq!(query(text).passes(&bucket()), expected, "{text}");
    }
}

#[test]
fn mistakes_have_their_place_and_say_what_helps() {
    for (text, message, at) in [
        ("site", "`site` names no field: a term is `field:value`", "site"),
        ("stack:a AND label:b", "`AND` names no field: a term is `field:value`", "AND"),
        ("+", "`` names no field: a term is `field:value`", ""),
        ("stack:a :b", "there is no field `` of resources", ""),
        ("stack:a stak:b", "there is no field `stak` of resources", "stak"),
        ("stack: label:b", "`stack:` has no value", ""),
        ("stack:*", "a `*` alone matches everything", "*"),
        ("stack:**", "a `*` alone matches everything", "**"),
        ("stack:a?", "`?` is not a wildcard in queries", "?"),
        ("stack:a\"b\"", "unexpected quote inside a value", "\""),
        ("é:ü stack:a", "there is no field `é` of resources", "é"),
        ("stack:a\n  label:\"b", "this quote is not closed", "\"b"),
        ("label:\"b\\", "this quote is not closed", "\"b\\"),
        ("label:\"b\"c", "unexpected `c` after a quoted value", "c"),
        ("label:b\\", r"nothing follows this `\`", "\\"),
        ("managed:ture", "`managed` cannot be `ture`", "ture"),
        ("managed:x*", "no value of `managed` matches this pattern", "x*"),
    ] {
        let (found, shown, ..) = mistake(text, &RESOURCES);
        assert_eq!((&*found, &*shown), (message, at), "{text}");
    }
    assert_eq!(mistake("managed:ture", &RESOURCES).2, "did you mean `true`?");
    assert_eq!(
        mistake("managed:true", &DESTROYABLE).0,
        "`managed` cannot be used in this query: only managed resources can be destroyed"
    );
}

#[test]
fn queries_are_bounded() {
    let refused =
        |text: String| Query::parse(&text, &RESOURCES).expect_err("too large").diagnostics[0].message.clone();
    assert!(refused("stack:a ".repeat(513)).contains("at most 4096 bytes"));
    assert!(refused("stack:a ".repeat(65)).contains("at most 64 terms"));
    assert!(refused(format!("stack:{}", "a*".repeat(17))).contains("at most 16"));
}

#[test]
fn what_can_only_be_of_some_values_is_known() {
    assert_eq!(query("stack:a +stack:b -stack:c").only("stack"), Some(vec!["a", "b"]));
    assert_eq!(query("stack:a stack:b*").only("stack"), None);
    assert_eq!(query("-stack:a").only("stack"), None);
    let mine = Query::parse("client:me", &COMMANDS).expect("a query").meaning("client", "me", "token_1");
    assert!(mine.passes(&record(&[("client", "token_1")])) && !mine.passes(&record(&[("client", "me")])));
}

#[test]
fn a_field_with_several_values_passes_by_one_of_them_and_is_excluded_by_one() {
    let both = record(&[("stack", "a"), ("stack", "b")]);
    assert!(query("stack:b").passes(&both) && query("-stack:c").passes(&both));
    assert!(!query("-stack:b").passes(&both));
    assert!(!query("stack:a").passes(&record(&[])), "what has nothing there does not pass");
}

/// A naive reference implementation of pattern matching.
fn obviously(parts: &[String], text: &str) -> bool {
    match parts {
        [] => false,
        [last] => text == last,
        [first, rest @ ..] => text.strip_prefix(first.as_str()).is_some_and(|left| {
            let ends = left.char_indices().map(|(at, _)| at).chain([left.len()]);
            ends.into_iter().any(|at| obviously(rest, &left[at..]))
        }),
    }
}

fn quoted(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
}

fn escaped(value: &str) -> String {
    value.chars().flat_map(|letter| ['\\', letter]).collect()
}

proptest! {
    #[test]
    fn any_text_is_a_query_or_a_mistake_within_it(text in r"[ -~\n\u{0}-\u{10ffff}]{0,60}") {
        if let Err(mistake) = parse::parse(&text, &RESOURCES) {
            prop_assert!(mistake.at.start <= mistake.at.end && mistake.at.end <= text.len());
            prop_assert!(text.is_char_boundary(mistake.at.start) && text.is_char_boundary(mistake.at.end));
        }
    }

    #[test]
    fn what_looks_like_a_query_is_one_or_a_mistake(text in r#"([+-]?(stack|type|managed|x):?["\\*?a: ]{0,4} ?){0,5}"#) {
        for vocabulary in [&RESOURCES, &DESTROYABLE, &COMMANDS, &TARGETS, &STACKS, &POLICIES] {
            let _ = Query::parse(&text, vocabulary);
        }
    }

    #[test]
    fn every_value_can_be_written_both_ways(value in r"\PC{1,40}", other in r"\PC{0,40}") {
        for text in [format!("label:{}", quoted(&value)), format!("label:{}", escaped(&value))] {
            let query = query(&text);
            prop_assert_eq!(query.only("label"), Some(vec![&*value]));
            prop_assert!(query.allows("label", &value));
            prop_assert_eq!(query.allows("label", &other), value == other);
        }
    }

    #[test]
    fn a_pattern_matches_what_it_obviously_stands_for(parts in prop::collection::vec("[ab]{0,2}", 1..5), text in "[ab]{0,8}") {
        prop_assert_eq!(Pattern { parts: parts.clone() }.matches(&text), obviously(&parts, &text));
    }

    #[test]
    fn the_order_of_terms_does_not_matter(terms in prop::collection::vec(("[+-]?", "stack|label", "[ab]"), 0..6), at in "[ab]", label in "[ab]") {
        let terms: Vec<String> = terms.into_iter().map(|(sign, field, value)| format!("{sign}{field}:{value}")).collect();
        let reversed: Vec<String> = terms.iter().rev().cloned().collect();
        let record = record(&[("stack", &at), ("label", &label)]);
        prop_assert_eq!(query(&terms.join(" ")).passes(&record), query(&reversed.join("\t")).passes(&record));
    }
}
