//! Completion, hover and definitions over modules in memory. `‸` marks the cursor.

use pkl_analysis::{Completion, Module, Sources, TAB_STOP, complete, definition, describe, finish, outline};
use std::cell::RefCell;
use std::rc::Rc;

const BIRDS: &str = r#"
/// Birds and their nests.
module birds

typealias Diet = "seeds" | "worms"

abstract class Animal {
  /// What it is called.
  name: String
  legs: Int = 2
  fixed kingdom: String = "animal"
}

class Bird extends Animal {
  diet: Diet?
  @Deprecated { message = "Use `nests`." }
  nest: Nest?
  nests: (*Listing<Nest> | String)?
  byTree: Mapping<String, Nest>
  either: (Nest | Egg)?
  `class`: String?
  hidden res: Reference = new {}
  function twin(): Bird = this
}

class Nest { height: Int; eggs: Listing<Egg> }
class Egg { colour: String? }
class Reference { id: String = "" }
"#;

const FLOCK: &str =
    "open module flock\nimport \"@zoo/birds.pkl\"\n/// All of them.\nall: Listing<birds.Animal>";

/// A package of two modules and one of many, with the addresses that were read.
#[derive(Default)]
struct Memory(RefCell<Vec<String>>);

impl Sources for Memory {
    fn import(&self, _: &str, address: &str) -> Option<Rc<Module>> {
        self.0.borrow_mut().push(address.to_owned());
        let text = match address {
            "pkl:base" => include_str!("../../../core/stdlib/base.pkl"),
            "@zoo/birds.pkl" => BIRDS,
            "@zoo/flock.pkl" => FLOCK,
            "circle.pkl" => "extends \"circle.pkl\"",
            _ if address.starts_with("@farm/") => "class Other\nclass Hen7 { age: Int }",
            _ => return None,
        };
        Some(Module::parse(address, text))
    }

    fn list(&self, _: &str, directory: &str) -> Vec<String> {
        if directory == "@zoo/" { vec!["birds.pkl".to_owned()] } else { vec!["@zoo/".to_owned()] }
    }

    fn packages(&self, _: &str) -> Rc<Vec<Vec<String>>> {
        let farm = (0..50).map(|at| format!("@farm/coop/hen{at}.pkl")).collect();
        Rc::new(vec![vec!["@zoo/birds.pkl".to_owned()], farm])
    }

    fn search<'a>(&self, word: &str, addresses: &[&'a str]) -> Vec<&'a str> {
        addresses
            .iter()
            .copied()
            .filter(|address| word == "chicken" && address.ends_with("/hen7.pkl"))
            .collect()
    }
}

fn marked(source: &str) -> (Rc<Module>, u32) {
    let offset = u32::try_from(source.find('‸').expect("a cursor")).expect("a short text");
    (Module::parse("main.pkl", source.replace('‸', "")), offset)
}

fn with_birds(source: &str) -> (Rc<Module>, u32) {
    marked(&format!("import \"@zoo/birds.pkl\"\n{source}"))
}

fn completed((module, offset): (Rc<Module>, u32)) -> Completion {
    complete(&Memory::default(), &module, offset)
}

fn labels(source: &str) -> Vec<String> {
    completed(with_birds(source)).items.into_iter().map(|item| item.label).collect()
}

#[test]
fn a_body_is_offered_its_unset_properties_with_the_required_ones_first() {
    let expected =
        ["name", "nest", "nests", "byTree", "either", "class", "res", "legs", "local", "when", "for"];
    assert_eq!(labels("a = new birds.Bird {\n  diet = \"seeds\"\n  ‸\n}"), expected);
    let items = completed(with_birds("a = new birds.Bird { ne‸")).items;
    let text = |label: &str| {
        items.iter().find(|item| item.label == label).map(|item| item.text.replace(TAB_STOP, "‸"))
    };
    assert_eq!(text("nests").as_deref(), Some("nests { ‸ }"));
    assert_eq!(text("class").as_deref(), Some("`class` = ‸"));
}

#[test]
fn the_class_of_a_body_or_an_expression_is_found() {
    let bird = "local b = new birds.Bird {}\n";
    for (source, expected) in [
        ("a = (b) { nest { ‸ } }", "height"),
        ("a = (b) { nests { new { eggs { new { ‸", "colour"),
        ("a = (b) { byTree { [\"oak\"] { ‸ } } }", "height"),
        ("a = (b) { byTree { [\"oak\"] = new { ‸ } } }", "height"),
        ("a = (b) { byTree { default { ‸ } } }", "height"),
        ("a = (b) { either = new { ‸ } }", "colour"),
        ("a = (b) { when (true) { ‸ } }", "name"),
        ("a = (b) { na‸me = \"x\" }", "name"),
        ("a: birds.Nest = if (true) new { ‸ } else null", "height"),
        ("function f(): birds.Nest = new { ‸ }", "height"),
        ("function f(n: birds.Nest) = 1\na = f(new { ‸ })", "height"),
        ("typealias N = birds.Nest\na = new N { ‸ }", "height"),
        ("class C extends birds.Animal {\n  le‸\n}", "legs"),
        ("a { x = b.res.‸}", "id"),
        ("a {\n  x = b.res.‸\n  y = 1\n}", "id"),
        ("a = \"\\(b.res.‸", "id"),
        ("a = b.twin().nest?.‸", "eggs"),
        ("a = b.byTree[\"oak\"].‸", "eggs"),
        ("a { for (_, n in b.byTree) { n.‸ } }", "eggs"),
        ("a = List(1).map((n) -> b).first.‸", "diet"),
        ("a = List(b).filter((it) -> it.‸)", "diet"),
        ("a = let (c = b) c.name.‸", "toUpperCase"),
        ("a { x { y = 1 } }\nc = a.x.‸", "y"),
        ("a = (b) { name = ‸ }", "b"),
        ("a = (b) { diet = ‸ }", "\"worms\""),
        ("a = (b) { diet = \"‸\" }", "worms"),
        ("a = (b) { diet = \"wo‸\n}", "worms"),
        ("a: birds.‸", "Diet"),
    ] {
        let found = labels(&format!("{bird}{source}"));
        assert!(found.iter().any(|label| label == expected), "{source}: {found:?}");
    }
}

#[test]
fn nothing_is_offered_where_nothing_is_known() {
    for source in
        ["a = missing.‸", "// b.‸", "a = \"text ‸\"", "a = a.‸", "class A extends A\na: A\nb = a.x.‸"]
    {
        assert_eq!(labels(source), [""; 0], "{source}");
    }
    assert!(
        completed(marked("extends \"circle.pkl\"\na = module.‸")).items.iter().any(|item| item.label == "a")
    );
}

#[test]
fn an_address_is_completed_part_by_part() {
    let Completion { replaced, items, .. } = completed(marked("import \"@zoo/bi‸"));
    assert_eq!((replaced.start, replaced.end, items[0].label.as_str()), (13, 15, "birds.pkl"));
    assert_eq!(completed(marked("amends \"‸\"")).items[0].label, "@zoo/");
}

#[test]
fn a_type_comes_with_its_import_and_its_required_properties() {
    let items = completed(marked("extends \"@zoo/flock.pkl\"\nall {\n  new ‸\n}")).items;
    let classes: Vec<_> = items.iter().filter(|item| item.unread.is_none()).collect();
    let [bird] = classes[..] else { panic!("{classes:?}") };
    assert_eq!(bird.text.replace(TAB_STOP, "‸"), "birds.Bird {\n  name = ‸\n}");
    assert_eq!(bird.import, Some((24, "\n\nimport \"@zoo/birds.pkl\"".to_owned())));
}

#[test]
fn a_module_of_a_large_package_is_read_only_when_it_is_chosen() {
    let sources = Memory::default();
    let (module, offset) = marked("hen7 = 1\na = new hen‸");
    let completion = complete(&sources, &module, offset);
    assert_eq!(completion.items.iter().filter(|item| item.unread.is_some()).count(), 50);
    assert!(completion.is_partial && sources.0.borrow().iter().all(|address| !address.starts_with("@farm")));
    let item = finish(&sources, &module, offset, "@farm/coop/hen7.pkl").expect("a class");
    assert_eq!(item.text.replace(TAB_STOP, "‸"), "coop_hen7.Hen7 {\n  age = ‸\n}");
    assert_eq!(item.import, Some((0, "import \"@farm/coop/hen7.pkl\" as coop_hen7\n\n".to_owned())));
}

#[test]
fn the_host_may_know_a_module_by_another_word() {
    for source in ["a = new chicken‸", "import \"@farm/coop/hen7.pkl\"\na = new chicken‸"] {
        let items = completed(marked(source)).items;
        let found: Vec<&str> =
            items.iter().filter(|item| item.is_found).map(|item| item.label.as_str()).collect();
        assert_eq!(found, ["hen7.Other", "hen7.Hen7"], "{source}");
    }
}

#[test]
fn a_name_leads_to_its_declaration_in_pkls_order() {
    for (source, uri, line) in [
        ("name = 1\na = new birds.Bird { diet = na‸me }", "main.pkl", "name = 1"),
        ("a = new birds.Bird { diet = na‸me }", "@zoo/birds.pkl", "  name: String"),
        ("a = new birds.Bird { na‸me = \"\" }", "@zoo/birds.pkl", "  name: String"),
        ("a = new birds.Bi‸rd {}", "@zoo/birds.pkl", "class Bird extends Animal {"),
        ("a = new bi‸rds.Bird {}", "main.pkl", "import \"@zoo/birds.pkl\""),
        ("x = 1\na {\n  x = 2\n  [‸x] = 3\n}", "main.pkl", "x = 1"),
        ("x = 1\na = let (x = ‸x) 2", "main.pkl", "x = 1"),
        ("a = Na‸N", "pkl:base", "external const NaN: Float"),
        ("a = import(\"@zoo/fl‸ock.pkl\")", "@zoo/flock.pkl", "open module flock"),
    ] {
        let (module, offset) = with_birds(source);
        let found = definition(&Memory::default(), &module, offset).expect(source);
        let text = found.module.text();
        assert_eq!(
            (found.module.uri(), text.line(text.position(found.span.start).line)),
            (uri, line),
            "{source}"
        );
    }
}

#[test]
fn a_property_is_described_by_its_schema() {
    let described = |source| {
        let (module, offset) = with_birds(source);
        describe(&Memory::default(), &module, offset).expect(source).1
    };
    let name = described("a = new birds.Bird { na‸me = \"\" }");
    assert_eq!(
        (name.signature.as_str(), name.documentation.as_deref()),
        ("name: String", Some("What it is called."))
    );
    assert!(name.is_required);
    assert_eq!(described("a = new birds.Bird { le‸gs = 3 }").default.as_deref(), Some("2"));
    assert_eq!(
        described("a = new birds.Bird { ne‸st {} }").annotations[0].get("message"),
        Some("\"Use `nests`.\"")
    );
    assert_eq!(described("local ‸a = List(new birds.Egg {})").signature, "a: List<Egg>");
}

#[test]
fn the_outline_nests_objects() {
    let symbols = outline(&Module::parse("main.pkl", "class A { b: Int }\nall { new A { name = \"x\" } }"));
    let element = &symbols[1].children[0];
    assert_eq!((symbols[0].children[0].name.as_str(), element.name.as_str()), ("b", "A"));
    assert_eq!(element.detail.as_deref(), Some("\"x\""));
}

#[test]
fn no_beginning_of_a_module_makes_a_request_fail() {
    let text = format!("\u{feff}{FLOCK}\r\né = \"😀\\(all[0].name)\" /* c */ + {}", "x.".repeat(40));
    for (end, _) in text.char_indices() {
        let module = Module::parse("main.pkl", &text[..end]);
        let offset = u32::try_from(end).expect("short");
        let completion = complete(&Memory::default(), &module, offset);
        assert!(completion.replaced.end <= offset, "{}", &text[..end]);
        let _ = (describe(&Memory::default(), &module, offset), outline(&module), module.errors());
    }
}
