use super::*;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

/// The text of a change, after its trip over the wire.
fn shown(before: Option<&Value>, after: Option<&Value>, unordered: bool) -> String {
    let sent = serde_json::to_string(&PropertyChange::plain("p", before, after)).expect("JSON");
    let change: PropertyChange = serde_json::from_str(&sent).expect("a change");
    let entry = Entry { name: "p", before: change.before.as_ref(), after: change.after.as_ref(), unordered };
    changed(entry, 0, 0, Extent::Excerpt).into_iter().map(|line| line.text + "\n").collect()
}

fn diff(before: &Value, after: &Value) -> String {
    shown(Some(before), Some(after), false)
}

#[test]
fn a_multi_line_string_gets_a_line_diff() {
    let config = |port| {
        format!("# site\n\n\nserver {{\n  listen {port};\n  server_name example.com;\n  a;\n  b;\n}}\n")
    };
    insta::assert_snapshot!(diff(&json!(config(80)), &json!(config(8080))), @r"
    p
        (3 unchanged lines)
        server {
      -   listen 80;
      +   listen 8080;
          server_name example.com;
        (3 unchanged lines)
    ");
}

#[test]
fn a_large_element_is_compared_down_to_the_changed_key() {
    let pod = |image: &str, extra: Value| {
        let web = json!({ "name": "web", "image": image, "args": ["x".repeat(90)], "env": extra });
        json!({ "replicas": 2, "containers": [{ "name": "init" }, web] })
    };
    insta::assert_snapshot!(diff(&pod("web:1", json!({ "A": null })), &pod("web:2", json!({ "B": 1 }))), @r#"
    p
        containers
            (1 unchanged)
            [1]  name = "web"
                image  "web:1" → "web:2"
                env
                  - A = null
                  + B = 1
                (2 unchanged)
        (1 unchanged)
    "#);
}

#[test]
fn values_that_look_alike_read_differently() {
    let pairs = [
        (json!(1), json!("1")),
        (json!("a"), json!("a ")),
        (json!("a b"), json!("a\u{a0}b")),
        (json!("ab"), json!("a\u{200b}b")),
        (json!("é"), json!("e\u{301}")),
        (json!("pay"), json!("p\u{430}y")),
        (json!("a\nb\n"), json!("a\r\nb \n")),
        (json!("a\nb\n"), json!("a\nb")),
        (json!(["a", "b"]), json!(["b", "a"])),
        (json!({ "$secret": 0 }), json!({ "no_echo": true })),
    ];
    let mut text: String = pairs.iter().map(|(before, after)| diff(before, after)).collect();
    text += &shown(Some(&Value::Null), None, false);
    insta::assert_snapshot!(text);
}

#[test]
fn long_values_show_each_difference_and_count_the_rest() {
    let line =
        |first: &str, second: &str| format!("{0}{first}{0}{second}{0}", "日本語のテキスト".repeat(500));
    let lines = |middle: String| format!("{}\n{middle}\nend\n", "y".repeat(3000));
    let policy = |action: &str| {
        let statement = json!({ "Effect": "Allow", "Action": [action, "s3:List"], "Resource": "arn:aws:s3:::a,{b}/*", "Condition": {} });
        json!(json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string())
    };
    let pairs = [
        (json!("x".repeat(200_000) + "1"), json!("x".repeat(200_000) + "2")),
        (json!(line("a", "")), json!(line("b", "inserted"))),
        (json!(lines(line("a", ""))), json!(lines(format!("new\n{}", line("b", ""))))),
        (json!([line("a", "")]), json!([line("", "")])),
        (policy("s3:Get"), policy("s3:*")),
    ];
    insta::assert_snapshot!(pairs.iter().map(|(before, after)| diff(before, after)).collect::<String>());
}

#[test]
fn the_order_of_keys_in_long_json_is_shown_only_if_nothing_else_differs() {
    let policy = |text: &str| json!(text.replace("ARN", &"a".repeat(120)));
    let old = policy(r#"{"Statement":[{"Action":"get","Resource":"ARN"}],"Version":"1"}"#);
    let changed = diff(&old, &policy(r#"{"Version":"1","Statement":[{"Action":"put","Resource":"ARN"}]}"#));
    assert!(changed.contains("put") && !changed.contains("Version"), "{changed}");
    let moved = diff(&old, &policy(r#"{"Version":"1","Statement":[{"Action":"get","Resource":"ARN"}]}"#));
    assert!(moved.contains("Version"), "{moved}");
}

#[test]
fn json_that_differs_only_in_white_space_says_so() {
    for text in ["a b".to_owned(), "a b".repeat(40)] {
        let compact = json!(format!(r#"{{"arn":"{text}","count":5}}"#));
        let spaced = |text: &str, count: u8| json!(format!(r#"{{"arn": "{text}", "count": {count}}}"#));
        let said = diff(&spaced(&text, 5), &compact);
        assert_eq!(said.lines().next(), Some("p  (same JSON, only white space differs)"), "{said}");
        for other in [spaced(&text, 6), spaced(&text.replace(' ', ""), 5)] {
            assert!(!diff(&other, &compact).contains(WHITE_SPACE_NOTE), "{other}");
        }
    }
    assert!(!diff(&json!("{a b}"), &json!("{ab}")).contains(WHITE_SPACE_NOTE));
}

#[test]
fn too_many_differences_are_counted_and_still_tell_values_apart() {
    let numbered = |word: &str, last: &str| {
        let line = |at: usize| if at.is_multiple_of(2) { format!("{word} {at}") } else { at.to_string() };
        (0..1200).map(line).chain([last.to_owned()]).collect::<Vec<_>>()
    };
    let shapes: [fn(Vec<String>) -> Value; 5] = [
        |lines| json!(lines),
        |lines| json!(lines.join("\n")),
        |lines| json!(lines.join(&"-".repeat(100))),
        |lines| json!(lines.concat()),
        |lines| json!(json!(lines).to_string()),
    ];
    for shape in shapes {
        let [before, one, two] =
            [("old", "0"), ("new", "1"), ("new", "2")].map(|(word, last)| shape(numbered(word, last)));
        for before in [Some(&before), None] {
            let [one, two] = [&one, &two].map(|after| shown(before, Some(after), false));
            assert!(one.len() < 20_000 && one.contains("left out") && one.contains("new 0"), "{one}");
            assert_ne!(one, two);
        }
        let entry = Entry { name: "p", before: Some(&before), after: Some(&one), unordered: false };
        assert!(changed(entry, 0, 0, Extent::Whole).iter().any(|line| line.text.contains("new 1198")));
    }
}

/// Pieces of strings that are easy to confuse with each other, or with the plan's own notation.
const PIECES: [&str; 40] = [
    "a",
    "b",
    "1",
    " ",
    "  ",
    "\t",
    "\n",
    "\n",
    "\n",
    "\r\n",
    "\r",
    "\\n",
    "\\",
    "\"",
    "\"\"\"",
    "\0",
    "\u{1b}[2K",
    "\u{7f}",
    "\u{85}",
    "\u{a0}",
    "\u{ad}",
    "\u{200b}",
    "\u{200d}",
    "\u{202e}",
    "\u{2028}",
    "\u{3000}",
    "\u{3164}",
    "\u{feff}",
    "\u{fe0f}",
    "\u{301}",
    "\u{e0041}",
    "\\u{a0}",
    "$",
    "$secret",
    "$unknown",
    "null",
    "(not set)",
    " → ",
    "- ",
    "; b = ",
];

fn text(rng: &mut ChaCha8Rng) -> String {
    let long = if rng.random_ratio(1, 8) { "x".repeat(rng.random_range(120..320)) } else { String::new() };
    (0..rng.random_range(0..6)).fold(long, |text, _| text + PIECES[rng.random_range(0..PIECES.len())])
}

fn value(rng: &mut ChaCha8Rng, depth: u32) -> Value {
    match rng.random_range(0..if depth == 0 { 4 } else { 8 }) {
        0 => [json!(null), json!(true), json!(0), json!(1), json!(1.5), json!(u64::MAX)]
            [rng.random_range(0..6)]
        .clone(),
        1..4 => text(rng).into(),
        4 | 5 => (0..rng.random_range(0..5)).map(|_| value(rng, depth - 1)).collect(),
        _ => (0..rng.random_range(0..4)).map(|_| (text(rng), value(rng, depth - 1))).collect(),
    }
}

/// Makes one small edit somewhere in a value.
fn edit(rng: &mut ChaCha8Rng, edited: &mut Value) {
    let choice = rng.random_range(0..8);
    match edited {
        Value::String(text) if choice > 0 => {
            let places: Vec<usize> = text.char_indices().map(|(at, _)| at).chain([text.len()]).collect();
            let at = places[places.len() - 1 - rng.random_range(0..places.len().min(12))];
            if choice < 3 && at < text.len() {
                text.remove(at);
            } else {
                text.insert_str(at, PIECES[rng.random_range(0..PIECES.len())]);
            }
        }
        Value::Array(items) if choice > 0 && !items.is_empty() => {
            let at = rng.random_range(0..items.len());
            match choice {
                1 => items.swap(0, at),
                2 => drop(items.remove(at)),
                3 => items.insert(at, items[0].clone()),
                _ => edit(rng, &mut items[at]),
            }
        }
        Value::Object(members) if choice > 0 && !members.is_empty() => {
            let key = members.keys().nth(rng.random_range(0..members.len())).cloned().expect("a key");
            match choice {
                1 => drop(members.shift_remove(&key)),
                2 => drop(members.insert(text(rng), Value::Null)),
                _ => edit(rng, &mut members[&key]),
            }
        }
        _ if rng.random_bool(0.5) => *edited = edited.to_string().into(),
        _ => *edited = value(rng, 1),
    }
}

/// For any two different values the text shows the difference. It even shows which one it is: from the same old value,
/// different new values never give the same text, and the text has nothing in it that a reader could overlook.
#[test]
fn the_text_tells_every_new_value_from_every_other() {
    for seed in 0..1500 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let before = rng.random_ratio(15, 16).then(|| value(rng, 3));
        let mut afters = vec![before.clone(), None];
        for _ in 0..8 {
            let mut after = before.clone().unwrap_or_default();
            (0..rng.random_range(1..3)).for_each(|_| edit(rng, &mut after));
            afters.push(Some(after));
        }
        let mut seen: HashMap<String, Option<String>> = HashMap::new();
        for after in &afters {
            let text = shown(before.as_ref(), after.as_ref(), false);
            let is_visible =
                |letter: char| letter == '\n' || "→…‹›".contains(letter) || (' '..='~').contains(&letter);
            assert!(text.chars().all(is_visible) && !text.contains(" \n"), "seed {seed}: {text:?}");
            let key = after.as_ref().map(canonical);
            let first = seen.entry(text.clone()).or_insert_with(|| key.clone());
            assert_eq!(*first, key, "seed {seed}: from {before:?}, both read\n{text}");

            if key != before.as_ref().map(canonical) {
                let as_set = shown(before.as_ref(), after.as_ref(), true);
                let is_change =
                    |line: &str| line.contains('→') || line.trim_start().starts_with(['-', '+', '\\']);
                assert!(
                    as_set.lines().any(is_change),
                    "seed {seed}: {before:?} to {after:?} reads\n{as_set}"
                );
            }
        }
    }
}
