//! Type aliases where Pkl 0.32 corrects the official evaluator that the corpus is compared with.

use pkl_core::{Evaluator, ModuleSource};

fn x(program: &str) -> Result<String, String> {
    let evaluator = Evaluator::builder().build();
    evaluator.expression_text(&ModuleSource::text(program), "x").map_err(|error| error.to_string())
}

#[test]
fn a_type_argument_reaches_a_function_in_a_constraint() {
    let alias = "typealias Only<T> = List(every((it) -> it is T))\n";
    assert_eq!(x(&format!("{alias}x: Only<Int> = List(1)")).as_deref(), Ok("List(1)"));
    let wrong = x(&format!("{alias}x: Only<String> = List(1)")).expect_err("not a string");
    assert!(wrong.contains("Type constraint"), "{wrong}");
}

#[test]
fn the_members_decide_between_aliases_of_one_collection_class() {
    let aliases = "typealias Ints = Listing<Int>\ntypealias Texts = Listing<String>\n";
    for union in ["Ints|Listing<String>", "Ints|Texts", "Listing<Int>|Texts?"] {
        let program = format!(r#"{aliases}all: {union} = new Listing {{ "a" }}; x = all[0]"#);
        assert_eq!(x(&program).as_deref(), Ok("a"), "{union}");
    }
}
