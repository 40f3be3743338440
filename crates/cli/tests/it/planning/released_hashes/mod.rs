//! Plans keep the hashes that release 0.4.0 gave them, or an upgrade would outdate approved reviews and plan files.
//!
//! A hash covers the schemas of the plan's types, even their doc comments. If this test fails, undo the change to the
//! schema, and put new explanations into the manual. It also covers source locations, so the templates must stay as they are.

use crate::common::{Home, text};

const PROJECT: &str = "proj_0000000000000000";

/// Templates with every type of a plugin, and their hashes.
const RELEASED: [(&str, &str); 2] = [
    (include_str!("local.yaml"), "6eceb27707790183f6dfc0820592b782d950ee03bec0bbde532f5cba3dc011f8"),
    (include_str!("postgres.yaml"), "e863dbad2c2ddc02c7c9fe6aa64defb46de070314ea51f54664b5da05e7bbd90"),
];

#[test]
fn plans_of_built_in_types_keep_their_released_hashes() {
    // The instance key and the project's id are otherwise random.
    let mut home = Home::new();
    home.set("FORMWORK_INSTANCE_KEY", "01".repeat(32));
    let project = home.json(&["create-project", "--name", "p"]);
    rusqlite::Connection::open(home.data().join("formwork.db"))
        .expect("opened")
        .execute("UPDATE objects SET id = ?1 WHERE id = ?2", [PROJECT, text(&project, "id")])
        .expect("updated");

    for (template, hash) in RELEASED {
        home.write("a.yaml", template);
        let plan = home.json(&["plan-formation", "--template-file", "a.yaml", "--project-id", PROJECT]);
        assert_eq!(text(&plan, "plan_hash"), hash, "{template}");
    }
}
