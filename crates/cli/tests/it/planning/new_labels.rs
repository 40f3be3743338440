//! Whether a password with a new label keeps its value.

use crate::common::{Home, Ran};

/// Applies a password, and a file that has it.
fn apply(home: &Home, label: &str, file: &str) -> Ran {
    let root = home.path().join("site").display().to_string();
    let forma = format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"
import "@local/target.pkl"
local password = new random.Password {{ label = "{label}"; length = 24 }}
forma {{
  new formae.Stack {{ label = "site" }}
  new formae.Target {{ label = "files"; config = new target.Config {{ root = "{root}" }} }}
  password
  new fs.File {{ label = "{file}"; path = "{file}"; secretContent = password.res.secretValue }}
}}
"#
    );
    home.write("main.pkl", forma);
    home.run(&["apply", "main.pkl", "--mode", "reconcile", "--yes"])
}

#[test]
fn a_password_follows_its_user_and_reaches_no_other() {
    let home = super::in_the_way::with_files();
    let read = |file: &str| std::fs::read_to_string(home.path().join("site").join(file)).expect("a file");
    apply(&home, "first", "contractor").ok();
    let old = read("contractor");

    apply(&home, "second", "contractor").ok();
    assert_eq!(read("contractor"), old);

    let stderr = apply(&home, "third", "payroll").exits(0).stderr;
    assert_ne!(read("payroll"), old);
    assert!(stderr.contains(r#"keep the secret with `alias = "site/second"`"#), "{stderr}");
}
