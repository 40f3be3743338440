//! Ordinary loops fit into little memory, because they neither copy collections nor keep what they no longer need.

use pkl_core::{Evaluator, Limits, ModuleSource};

/// The value of `x` in a program that may take 16 MiB.
fn x(program: &str) -> String {
    let evaluator = Evaluator::builder().limits(Limits { memory: 16 << 20, ..Limits::default() }).build();
    evaluator.expression_text(&ModuleSource::text(program), "x").unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn short_lived_objects_are_freed() {
    let program = r#"
        class Bird { name: String; ring: Dynamic = new { text = name } }
        x = IntSeq(1, 99999).fold(0, (sum, i) -> sum + new Bird { name = "b\(i)" }.ring.text.length)"#;
    assert_eq!(x(program), "588888");
}

#[test]
fn what_an_older_object_has_computed_is_kept() {
    let program = r#"
        birds = new Listing { for (i in IntSeq(0, 99)) { new Dynamic { name = "bird \(i)" } } }
        x = IntSeq(0, 49999).fold(0, (sum, i) -> sum + new Dynamic { it = birds[i ~/ 500] }.it.name.length)
          .toString() + birds[0].name + birds[99].name"#;
    assert_eq!(x(program), "345000bird 0bird 99");
}

#[test]
fn the_keys_of_a_mapping_are_made_once() {
    let program = r"
        ages = new Mapping { for (i in IntSeq(1, 3000)) { [i] = i } }
        x = IntSeq(1, 3000).map((_) -> ages.keys).count((keys) -> keys.contains(7))";
    assert_eq!(x(program), "3000");
}

#[test]
fn changing_a_map_does_not_copy_it() {
    let all = "all = IntSeq(1, 3000).toList().toMap((i) -> i, (i) -> i)\n";
    assert_eq!(x(&format!("{all}x = IntSeq(2, 3000).fold(all, (map, i) -> map.remove(i))")), "Map(1, 1)");
    assert_eq!(x(&format!("{all}x = IntSeq(1, 3000).fold(all, (map, i) -> map.put(i, -i))[3000]")), "-3000");
}

#[test]
fn a_fold_frees_the_lists_of_its_earlier_rounds() {
    let all = "all = IntSeq(1, 2000).toList()\n";
    for (fold, last_two) in [
        ("all.fold(all, (list, i) -> list.replace(i - 1, -i))", "List(-1999, -2000)"),
        (r#"all.foldIndexed(all, (at, list, i) -> list.replace(at, "n\(i)"))"#, r#"List("n1999", "n2000")"#),
        ("IntSeq(1, 2000).fold(List(), (list, i) -> List(i) + list)", "List(2, 1)"),
        ("all.toListing().fold(List(0), (list, i) -> list.dropLast(1).add(i).add(-i))", "List(2000, -2000)"),
    ] {
        assert_eq!(x(&format!("{all}x = {fold}.takeLast(2)")), last_two, "{fold}");
    }
}
