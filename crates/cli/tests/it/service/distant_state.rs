//! The serial round trips of commands whose state is in a distant PostgreSQL.

use crate::common::Home;
use formwork_rig::DistantPostgres;
use std::time::Duration;

const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"

class Properties { first: String = "a" }

properties: Properties

forma {
  new formae.Stack { label = "many" }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  for (n in IntSeq(0, 99)) {
    new fs.File { label = "f\(n)"; path = "f\(n).txt"; content = if (n == 0) properties.first else "text" }
  }
}
"#;

/// The limits leave room for the polls that a slow machine adds. One more round trip for each file exceeds them.
#[test]
fn a_command_on_a_hundred_files_makes_few_round_trips() {
    let Some(postgres) = DistantPostgres::start(Duration::from_millis(20)).expect("it starts") else {
        return;
    };
    let root = tempfile::tempdir().expect("a directory");
    let mut home = Home::new();
    home.write("main.pkl", FORMA.replace("ROOT", &root.path().to_string_lossy()));
    home.run(&["init"]).ok();
    home.set("FORMWORK_DATABASE_URL", postgres.url("postgres"));
    // The same names at another target, as in a second environment. A destroy compares each of them.
    let other = tempfile::tempdir().expect("a directory");
    let namesakes = FORMA.replace("many", "other").replace("\"here", "\"there");
    home.write("other.pkl", namesakes.replace("ROOT", &other.path().to_string_lossy()));
    home.run(&["apply", "--yes", "other.pkl"]).ok();
    for (line, most, files) in [
        ("apply --yes", 140, 100),
        ("plan", 35, 100),
        ("apply --yes -p first=b", 85, 100),
        ("destroy --yes", 140, 0),
    ] {
        let before = postgres.round_trips();
        home.run(&line.split(' ').collect::<Vec<_>>()).ok();
        let round_trips = postgres.round_trips() - before;
        assert!(round_trips <= most, "`{line}` made {round_trips} round trips");
        assert_eq!(root.path().read_dir().expect("it exists").count(), files, "{line}");
    }
}

/// A write would wait for the lock of the database.
#[test]
fn a_command_that_only_reads_writes_nothing_from_a_new_data_directory() {
    let Some(postgres) = DistantPostgres::start(Duration::ZERO).expect("it starts") else { return };
    let root = tempfile::tempdir().expect("a directory");
    let mut home = Home::new();
    home.write("main.pkl", FORMA.replace("99", "1").replace("ROOT", &root.path().to_string_lossy()));
    home.run(&["init"]).ok();
    home.set("FORMWORK_DATABASE_URL", postgres.url("postgres"));
    home.set("FORMWORK_INSTANCE_KEY", "ab".repeat(32));
    home.run(&["apply", "--yes"]).ok();

    let reject_writes = "ALTER TABLE formwork.objects ADD CHECK (false) NOT VALID";
    postgres.server().execute("postgres", reject_writes).expect("the table exists");
    let job = tempfile::tempdir().expect("a directory");
    home.set("FORMWORK_DATA_DIR", job.path().join("data").to_string_lossy());
    home.run(&["plan", "--detailed-exitcode"]).ok();
    home.run(&["state", "list"]).ok();
    home.run(&["history"]).ok();
}
