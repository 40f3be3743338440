//! The first mistakes in a forma, as `formwork validate` shows them with the LOCAL plugin's schema.

use crate::common::{Home, finish};
use std::fmt::Write as _;

const IMPORTS: &str = r#"import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"
import "@local/target.pkl"
"#;

/// Each mistake: its keyword, its top-level members, its items of `forma { }`, and the exit code.
const MISTAKES: [(&str, &str, &str, i32); 4] = [
    (
        "extends",
        r#"local pw = new random.Password { label = "pw"; length = 24 }"#,
        r#"pw
  new fs.File { label = "a"; path = "a"; secretContent = pw.res.value }
  new fs.File { label = "b"; path = "b"; content = "is \(pw.res.valueProperty)" }"#,
        1,
    ),
    ("extends", r#"local path = "notes""#, r#"new fs.File { label = "a"; path = "\(path).txt" }"#, 1),
    (
        "extends",
        r#"local b = new fs.File { label = "b"; path = "b" }
local c = new fs.File { label = "c"; path = "c"; secretContent = "canary" }
output { x = 1 }"#,
        r#"new fs.File { label = "a"; path = "a" }"#,
        0,
    ),
    ("amends", "outputs { x = 1 }", r#"new fs.File { label = "a"; path = "a" }"#, 1),
];

#[test]
fn each_first_mistake_says_what_to_write() {
    let home = Home::new();
    home.run(&["init", "p"]).ok();
    let mut shown = String::new();
    for (keyword, top, items, code) in MISTAKES {
        let forma = format!(
            "{keyword} \"@formae/forma.pkl\"\n{IMPORTS}{top}\nforma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
             new formae.Target {{ label = \"t\"; config = new target.Config {{ root = \"/srv\" }} }}\n  {items}\n}}\n"
        );
        home.write("p/main.pkl", forma);
        let mut command = home.command(&["validate"]);
        let ran = finish(command.current_dir(home.path().join("p")).spawn().expect("it starts")).exits(code);
        writeln!(shown, "{}", ran.stderr).expect("a string takes any text");
    }
    assert!(!shown.contains("canary"), "{shown}");
    insta::assert_snapshot!("first_mistakes", shown);
}
