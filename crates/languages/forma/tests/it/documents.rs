//! A document with references, once resolved, equals the document of the plain values, and parses back to them.
//!
//! `FORMWORK_DOCUMENTS=5000` tries that many seeds.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::{Expr, ExprLeaf, Json, Operand, Part, ProjectId, RefPath, same};
use formwork_forma::package::PackageReader;
use formwork_forma::{FormaRequest, evaluate, wire};
use pkl_core::reader::FileReader;
use pkl_core::{Evaluator, ModuleSource};
use pkl_data::Tree;
use pkl_data::read::yaml;
use serde_json::json;

#[rustfmt::skip]
const FRAGMENTS: [&str; 52] = [
    "\"", "'", "\\", "\\n", "\n", "\r\n", "\t", " ", "  ", "\0", "\u{1b}", "\u{1e}", "\u{1f}", "\u{7f}", "\u{85}",
    "\u{a0}", "\u{2028}", "\u{feff}", "\u{ffff}", "\u{e000}", "é", "ß", "İ", "Σ", "😀", "no", "Yes", "null", "~", "1e3",
    "0x1F", "012", "1:30", "2001-01-01", ".inf", "- ", ": ", " #", "---", "<<", "&a", "*a", "!", "|", "{", "]", ",",
    "$1", "${x}", "\\(x)", "key", "a.b/c-d",
];

const FLOATS: [f64; 10] = [0.5, -1.25, 3.0, -0.0, 1e-7, 1.5e-3, 12_345_678.5, 1e15, 1e22, -2.5e300];

/// The same value written twice in Pkl: with plain values, and with references and secrets.
struct Twins {
    plain: String,
    referring: String,
}

impl Twins {
    fn map(self, change: impl Fn(&str) -> String) -> Self {
        Self { plain: change(&self.plain), referring: change(&self.referring) }
    }
}

struct Generator {
    state: u64,
    /// The values of the references so far, by number.
    referred: Vec<Json>,
}

impl Generator {
    /// A step of `SplitMix64`.
    fn below(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from((mixed ^ (mixed >> 31)) % bound as u64).unwrap()
    }

    fn text(&mut self) -> String {
        let piece = |generator: &mut Self| match generator.below(40) {
            0 => "long".repeat(300),
            1..=4 => char::from_u32(u32::try_from(generator.below(0x3000)).unwrap()).unwrap().to_string(),
            _ => FRAGMENTS[generator.below(FRAGMENTS.len())].to_owned(),
        };
        (0..self.below(4)).map(|_| piece(self)).collect()
    }

    fn value(&mut self, depth: usize) -> Json {
        match self.below(if depth == 0 { 7 } else { 14 }) {
            0 => [Json::Null, json!(true), json!(-7), json!(i64::MAX)][self.below(4)].clone(),
            1 => json!(FLOATS[self.below(FLOATS.len())]),
            2..=6 => self.text().into(),
            7..=9 => (0..self.below(4)).map(|_| self.value(depth - 1)).collect(),
            _ => Json::Object((0..self.below(5)).map(|_| (self.text(), self.value(depth - 1))).collect()),
        }
    }

    fn reference(&mut self, value: Json) -> String {
        self.referred.push(value);
        format!("ref({})", self.referred.len() - 1)
    }

    /// A value in which random parts are references or secrets.
    fn referring(&mut self, value: &Json) -> String {
        match (value, self.below(5)) {
            (_, 0) => self.reference(value.clone()),
            (Json::String(text), 1) => format!("formae.value({}).opaque", literal(text)),
            (Json::String(text), 2 | 3) => {
                let (before, rest) = text.split_at(text.chars().next().map_or(0, char::len_utf8));
                format!("({} + \"\\({})\")", literal(before), self.reference(rest.into()))
            }
            _ => written(value, &mut |member| self.referring(member)),
        }
    }

    fn twins(&mut self, value: &Json) -> Twins {
        Twins { plain: plain(value), referring: self.referring(value) }
    }

    /// A string: an operation on a reference, or documents within each other.
    fn nested(&mut self, depth: usize) -> Twins {
        if depth == 0 {
            let separator = literal(FRAGMENTS[self.below(FRAGMENTS.len())]);
            let other = literal(&self.text());
            let chain = match self.below(4) {
                0 => format!(".split({separator}).join({other})"),
                1 => format!(".replaceAll({separator}, {other})"),
                2 => ".toUpperCase()".to_owned(),
                _ => format!(".toLowerCase().split(\",\").join({other})"),
            };
            let text = (0..6).map(|_| FRAGMENTS[self.below(FRAGMENTS.len())]).collect::<String>();
            let receiver = Twins { plain: literal(&text), referring: self.reference(text.into()) };
            return receiver.map(|code| format!("{code}{chain}"));
        }
        let inner = self.nested(depth - 1);
        let beside = self.value(1);
        let beside = self.twins(&beside);
        let pair = |inner: &str, beside: &str| format!("Map(\"inner\", \"<\\({inner})>\", \"a\", {beside})");
        let both = Twins {
            plain: pair(&inner.plain, &beside.plain),
            referring: pair(&inner.referring, &beside.referring),
        };
        match self.below(3) {
            0 => inner.map(|code| format!("formae.base64({code})")),
            1 => both.map(|code| format!("formae.json({code})")),
            _ => both.map(|code| format!("formae.yaml({code})")),
        }
    }
}

fn literal(text: &str) -> String {
    pkl_data::literal::with_code_points(text, |letter| !letter.is_ascii_graphic())
}

fn plain(value: &Json) -> String {
    written(value, &mut plain)
}

fn written(value: &Json, child: &mut dyn FnMut(&Json) -> String) -> String {
    match value {
        Json::String(text) => literal(text),
        Json::Array(items) => format!("List({})", items.iter().map(child).collect::<Vec<_>>().join(", ")),
        Json::Object(members) => {
            let members = members.iter().map(|(key, member)| format!("{}, {}", literal(key), child(member)));
            format!("Map({})", members.collect::<Vec<_>>().join(", "))
        }
        scalar => scalar.to_string(),
    }
}

/// Evaluates expressions as the outputs of a forma, and passes them through the wire format.
fn evaluated(expressions: &[&str]) -> Vec<Expr> {
    let outputs: Vec<String> =
        expressions.iter().enumerate().map(|(at, code)| format!("o{at} = {code}")).collect();
    let text = format!(
        r#"amends "formae:/forma.pkl"
import "formae:/formae.pkl"
import "pkl:json"
local function ref(at) = new formae.Resolvable {{ label = "r"; type = "A::B::C"; stack = "other"; property = "\(at)" }}
forma {{ new formae.Stack {{ label = "s"; outputs {{
{}
}} }} }}"#,
        outputs.join("\n")
    );
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("main.pkl");
    std::fs::write(&file, text).unwrap();
    let evaluator = Evaluator::builder().files(FileReader::new()).module_reader(PackageReader).build();
    let module = ModuleSource::file(&file).unwrap();
    let project = ProjectId::from("p");
    let request =
        FormaRequest { module: &module, base: None, project: &project, drawn: None, expander: None };
    let forma = match evaluate(&evaluator, &request) {
        Ok((forma, _)) => forma,
        Err(formwork_forma::FormaError::Invalid(invalid)) => panic!("{:#?}", invalid.found),
        Err(error) => panic!("{error}"),
    };
    let sent = |value: &Expr| wire::read_value(wire::write_value(value), &project).unwrap();
    forma.stacks[0].outputs.values().map(sent).collect()
}

fn resolved(value: &Expr, referred: &[Json]) -> String {
    let operand = |part: &Part| match part {
        Part::Ref(formwork_core_model::Ref { path: RefPath::Property(path), .. }) => {
            Operand::Known(referred[path.segments()[0].position().unwrap()].clone())
        }
        Part::Secret(secret) => Operand::Known(secret.expose().clone()),
        other => panic!("{other:?}"),
    };
    let value = match value {
        Expr::Leaf(ExprLeaf::Formula(formula, operands)) => {
            formula.evaluate(&operands.iter().map(operand).collect::<Vec<_>>()).unwrap().unwrap()
        }
        other => other.as_plain().unwrap().clone(),
    };
    value.as_str().unwrap().to_owned()
}

fn json_of(tree: &Tree) -> Json {
    match tree {
        Tree::Null => Json::Null,
        Tree::Bool(value) => json!(value),
        Tree::Int(value) => json!(value),
        Tree::Float(value) => json!(value),
        Tree::String(text) => json!(text),
        Tree::Listing(items) => items.iter().map(json_of).collect(),
        Tree::Mapping(entries) => {
            let member =
                |(key, member): &(Tree, Tree)| (json_of(key).as_str().unwrap().to_owned(), json_of(member));
            Json::Object(entries.iter().map(member).collect())
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_resolved_document_equals_the_plain_one_and_parses_back() {
    let seeds = std::env::var("FORMWORK_DOCUMENTS").map_or(150, |count| count.parse().unwrap());
    let cases: Vec<(Json, [Twins; 3], Vec<Json>)> = (0..seeds)
        .map(|seed| {
            let mut generator = Generator { state: seed, referred: Vec::new() };
            let value = generator.value(3);
            let json = generator.twins(&value).map(|code| format!("formae.json({code})"));
            let yaml = generator.twins(&value).map(|code| format!("formae.yaml({code})"));
            let depth = 1 + generator.below(3);
            (value, [json, yaml, generator.nested(depth)], generator.referred)
        })
        .collect();
    let twins = cases.iter().flat_map(|(_, twins, _)| twins);
    let outputs =
        evaluated(&twins.flat_map(|pair| [pair.plain.as_str(), pair.referring.as_str()]).collect::<Vec<_>>());
    assert_eq!(outputs.len(), 6 * cases.len());
    for (seed, ((value, twins, referred), outputs)) in cases.iter().zip(outputs.chunks(6)).enumerate() {
        let texts: Vec<&str> =
            outputs.chunks(2).map(|pair| pair[0].as_plain().unwrap().as_str().unwrap()).collect();
        for ((pair, text), twins) in outputs.chunks(2).zip(&texts).zip(twins) {
            assert_eq!(resolved(&pair[1], referred), *text, "seed {seed}: {}", twins.referring);
        }
        assert!(same(&serde_json::from_str(texts[0]).unwrap(), value), "seed {seed}: {}", texts[0]);
        for mode in ["1.1", "1.2"] {
            let options = yaml::Options {
                mode: yaml::Mode::parse(mode).unwrap(),
                use_mapping: true,
                ..yaml::Options::default()
            };
            let parsed =
                yaml::parse(texts[1], &options).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            assert!(same(&json_of(&parsed), value), "seed {seed}, YAML {mode}: {}", texts[1]);
        }
    }
}

#[test]
fn text_templates_and_parsed_renderings_keep_their_references() {
    let outputs = evaluated(&[
        r#"formae.embed("{{a}}:PORT/".replaceAll("{{a}}", "\(ref(0))").replaceAll("PORT", "\(ref(1))").dropLast(1))"#,
        r#"formae.embed("\(ref(0)),\(ref(1))".split(",").join(":"))"#,
        r#"formae.embed("\(formae.embed("\(ref(0)):"))\(ref(1))")"#,
        r#"formae.embed(new json.Parser {}.parse(new JsonRenderer {}.renderValue("\(ref(0)):\(ref(1))")))"#,
    ]);
    for output in outputs {
        let Expr::Leaf(ExprLeaf::Template(parts)) = &output else { panic!("{output:?}") };
        assert!(
            matches!(&parts[..], [Part::Ref(_), Part::Text(text), Part::Ref(_)] if &**text == ":"),
            "{parts:?}"
        );
    }
}

#[test]
fn an_interpolated_value_is_its_text_and_a_secret_one_stays_secret() {
    let secret = r#"formae.value("a\"b").opaque"#;
    let outputs = evaluated(&[
        &format!(r#"formae.json(List("u:\({secret})@h"))"#),
        &format!(r#"formae.embed("u:\({secret})@\(ref(0))")"#),
        &format!(r#"formae.base64("\({secret})")"#),
        r#"formae.embed("u:\(formae.value(ref(0)).opaque)\(formae.value("!"))\(formae.value("a\"b").opaque)")"#,
    ]);
    let expected = [r#"["u:a\"b@h"]"#, "u:a\"b@h", "YSJi", "u:h!a\"b"];
    for (output, expected) in outputs.iter().zip(expected) {
        assert_eq!(resolved(output, &[json!("h")]), expected);
        let Expr::Leaf(ExprLeaf::Formula(_, parts)) = output else { panic!("{output:?}") };
        assert_eq!(parts.iter().filter(|part| matches!(part, Part::Secret(_))).count(), 1, "{parts:?}");
    }
}
