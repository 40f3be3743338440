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
