//! The provider `local` reports a file as gone if it was deleted, edited, or written in another checkout.

use super::bridged::Life;
use std::fs;

const FORMA: &str = r#"
import "@tflocal/file/file.pkl"
import "@tflocal/sensitive/file.pkl" as sensitive
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  new file.File { label = "notes"; filename = "notes.txt"; content = "first" }
  new sensitive.File { label = "key"; filename = "key.txt"; content = "old secret" }
}
"#;

/// Puts a new checkout at the project's path, as a CI runner does. It has only the source.
pub(super) fn check_out_again(life: &Life) {
    let old = life.0.home().join("old");
    fs::rename(life.0.directory(), &old).expect("the home is writable");
    fs::create_dir(life.0.directory()).expect("the home is writable");
    for entry in fs::read_dir(old).expect("the home is writable").flatten() {
        if entry.path().extension().is_none_or(|extension| extension != "txt") {
            fs::rename(entry.path(), life.0.directory().join(entry.file_name()))
                .expect("the home is writable");
        }
    }
}

#[test]
fn a_missing_file_is_drift_only_in_the_checkout_that_had_it() {
    let Some(life) = Life::with(&["local"], FORMA) else { return };
    life.apply("to create");
    check_out_again(&life);
    assert!(life.run(0, "drift --absorb --yes").contains("no drift to absorb"));
    life.run(10, "plan --on-drift keep --detailed-exitcode");
    life.apply("2 to create");
    fs::remove_file(life.0.directory().join("notes.txt")).unwrap();
    assert!(life.run(3, "apply --yes").contains("removes the declarations"));
}

#[test]
fn an_edited_file_stops_an_apply_until_the_source_has_its_content() {
    let Some(life) = Life::with(&["local"], FORMA) else { return };
    life.apply("to create");
    fs::write(life.0.directory().join("notes.txt"), "hotfix").unwrap();
    assert!(life.run(3, "apply --yes").contains(r#""first" → "hotfix""#));
    life.run(0, "drift --absorb --yes");
    fs::write(life.0.directory().join("key.txt"), "new secret").unwrap();
    life.run(0, "apply --yes --on-drift keep");
    let said = life.run(3, "apply --yes") + &life.run(3, "drift --absorb --yes");
    assert!(!said.contains("new secret"), "{said}");
    life.edit("old secret", "new secret");
    life.apply("");
    assert_eq!(life.read("notes.txt").as_deref(), Some("hotfix"));
}

#[test]
fn a_copy_in_another_checkout_is_neither_absorbed_nor_overwritten_unasked() {
    let Some(life) = Life::with(&["local"], FORMA) else { return };
    life.apply("to create");
    check_out_again(&life);
    fs::write(life.0.directory().join("notes.txt"), "earlier").unwrap();
    for command in ["apply --yes", "drift --absorb --yes"] {
        let said = life.run(3, command);
        assert!(said.contains("older than the last apply") && said.contains("--force=notes"), "{said}");
        assert!(!said.contains("the live value is"), "{said}");
    }
    life.run(0, "apply --yes --force=notes");
    assert_eq!(life.read("notes.txt").as_deref(), Some("first"));
    life.run(0, "plan --detailed-exitcode");
}
