//! Does what a refusal says, on a real server. That must resolve it, and lose no row unless the hint says so.

use super::containment::Project;
use crate::common::Ran;

const ID: &str = r#"new { name = "id"; type = "integer" }"#;
const NOTE: &str = r#"new { name = "id"; type = "integer" }; new { name = "note"; type = "text" }"#;
const ROLE: &str = r#"new server.Role { label = "app"; name = "app"; connectionLimit = 5 }"#;
const BY_REFERENCE: &str = r#"new database.Grant { label = "read"; database = "postgres"; schema = "public"; objectType = "TABLE"
object = (new database.TableResolvable { label = "orders"; stack = "shop" }).name; role = "public"; privileges { "SELECT" } }"#;

fn table(name: &str, columns: &str, more: &str) -> String {
    format!(
        "new database.Table {{ label = \"orders\"; database = \"postgres\"; schema = \"public\"; name = \"{name}\"\n\
         columns {{ {columns} }}\n{more} }}"
    )
}

/// A stack with a role, and a table that has one row.
fn shop(more: &str) -> Option<Project> {
    let project = Project::new()?;
    project.apply("shop", &[ROLE, &table("orders", ID, more)], &[]).ok();
    project.server.execute("postgres", "INSERT INTO orders VALUES (1)");
    Some(project)
}

/// The code or command in backticks that a failed command advises, found by its start.
#[track_caller]
fn hint(refused: &Ran, start: &str) -> String {
    let at = refused
        .stderr
        .find(&format!("`{start}"))
        .unwrap_or_else(|| panic!("no `{start}` in {}", refused.stderr));
    refused.stderr[at + 1..].split('`').next().unwrap_or_default().to_owned()
}

impl Project {
    /// Runs an advised command, or applies the stack with an advised flag.
    #[track_caller]
    fn follow(&self, hint: &str) {
        let line =
            hint.strip_prefix("formwork ").map_or_else(|| format!("apply shop.pkl {hint}"), str::to_owned);
        self.home.run(&line.split(' ').chain(["--yes"]).collect::<Vec<_>>()).ok();
    }

    #[track_caller]
    fn assert_resolved(&self, table: &str) {
        self.home.run(&["plan", "shop.pkl", "--detailed-exitcode"]).ok();
        assert_eq!(self.server.ask("postgres", &format!("SELECT count(*)::text FROM {table}")), "1");
    }
}

#[test]
fn each_hint_about_a_changed_value_works() {
    let Some(project) = shop("") else { return };
    let limit =
        || project.server.ask("postgres", "SELECT rolconnlimit::text FROM pg_roles WHERE rolname = 'app'");
    for (start, expected) in [("--on-drift", "9"), ("--force", "5"), ("formwork drift", "9")] {
        project.server.execute("postgres", "ALTER ROLE app CONNECTION LIMIT 9");
        let refused = project.apply("shop", &[ROLE, &table("orders", NOTE, "")], &[]).exits(3);
        project.follow(&hint(&refused, start));
        assert_eq!(limit(), expected, "{start}");
    }
    project.assert_resolved("orders");
}

#[test]
fn a_table_that_was_renamed_by_hand_is_imported_under_its_new_name() {
    let Some(project) = shop("") else { return };
    project.server.execute("postgres", "ALTER TABLE orders RENAME TO sales");
    let renamed = table("sales", NOTE, "");
    let refused = project.apply("shop", &[ROLE, &renamed], &[]).exits(3);
    let import = hint(&refused, "formwork {").replace('…', "postgres/public/sales");
    // Forcing it leads to the same advice.
    hint(&project.apply("shop", &[ROLE, &renamed], &["--force"]).exits(1), "formwork { importId");
    project.apply("shop", &[ROLE, &table("sales", NOTE, &import), BY_REFERENCE], &[]).ok();
    project.assert_resolved("sales");
}

#[test]
fn a_database_that_was_renamed_by_hand_is_imported_under_its_new_name() {
    let Some(project) = Project::new() else { return };
    let database = |members: &str| format!("new server.Database {{ label = \"db\"; {members} }}");
    project.apply("shop", &[&database("name = \"old\"")], &[]).ok();
    project.server.execute("postgres", "ALTER DATABASE old RENAME TO fresh");
    let refused = project.apply("shop", &[&database("name = \"fresh\"")], &[]).exits(3);
    let import = hint(&refused, "formwork {").replace('…', "fresh");
    project.apply("shop", &[&database(&format!("name = \"fresh\"; {import}"))], &[]).ok();
    project.home.run(&["plan", "shop.pkl", "--detailed-exitcode"]).ok();
}

#[test]
fn a_column_that_was_added_by_hand_is_absorbed_although_no_plan_may_drop_it() {
    let Some(project) = shop("formwork { protect = true }") else { return };
    project.server.execute("postgres", "ALTER TABLE orders ADD note text");
    project.server.execute("postgres", "UPDATE orders SET note = 'kept'");
    project.home.run(&["plan", "shop.pkl"]).exits(1);
    project.follow("--on-drift keep");
    project.follow(&hint(&project.home.run(&["apply", "shop.pkl", "--yes"]), "formwork drift"));
    project.assert_resolved("orders WHERE note = 'kept'");
}

#[test]
fn the_hint_about_a_loss_of_data_works() {
    let Some(project) = shop("") else { return };
    project.apply("shop", &[ROLE, &table("orders", NOTE, "")], &[]).ok();
    project.server.execute("postgres", "UPDATE orders SET note = 'lost'");
    let refused = project.apply("shop", &[ROLE, &table("orders", ID, "")], &[]).exits(1);
    hint(&refused, "allowDataLoss");
    project.apply("shop", &[ROLE, &table("orders", ID, "allowDataLoss = true")], &[]).ok();
    project.assert_resolved("orders");
}

#[test]
fn both_hints_about_a_protected_resource_work() {
    let Some(project) = shop("formwork { protect = true }") else { return };
    let refused = project.apply("shop", &[ROLE], &[]).exits(1);
    project.follow(&hint(&refused, "formwork state rm").replace("LABEL", "orders"));
    project.assert_resolved("orders");

    project.apply("shop", &[ROLE, &table("other", ID, "formwork { protect = true }")], &[]).ok();
    let lifted = format!("formwork {{ {} }}", hint(&refused, "protect ="));
    project.apply("shop", &[ROLE, &table("other", ID, &lifted)], &[]).ok();
    project.apply("shop", &[ROLE], &[]).ok();
}

#[test]
fn the_hint_about_the_dependents_in_another_stack_works() {
    let Some(project) = shop("") else { return };
    project.apply("reports", &[BY_REFERENCE], &[]).ok();
    let refused = project.apply("shop", &[ROLE, &table("sales", ID, "")], &[]);
    project.follow(&hint(&refused, "--on-dependents"));
    project.assert_resolved("sales");
    project.home.run(&["plan", "reports.pkl", "--detailed-exitcode"]).ok();
}

#[test]
fn the_hint_about_another_projects_stack_works() {
    let Some(project) = shop("") else { return };
    project.home.write("formwork.json", r#"{"id": "another"}"#);
    let refused = project.apply("shop", &[ROLE, &table("orders", NOTE, "")], &[]).exits(1);
    project.follow(&hint(&refused, "--take-over"));
    project.assert_resolved("orders");
}

#[test]
fn renaming_a_table_needs_no_flag_for_a_grant_that_is_created_first() {
    let Some(project) = shop("") else { return };
    let grant = BY_REFERENCE.replace("role =", "replaceOrder = \"createFirst\"; role =");
    for name in ["orders", "sales"] {
        project.apply("shop", &[&table(name, ID, ""), &grant], &[]).ok();
    }
    project.assert_resolved("sales");
}

#[test]
fn a_reference_to_a_table_that_is_imported_after_a_rename_has_the_new_name() {
    let Some(project) = shop("") else { return };
    project.server.execute("postgres", "CREATE ROLE orders; CREATE ROLE sales; CREATE TABLE notes ()");
    let grant = r#"new database.Grant { label = "read"; database = "postgres"; schema = "public"; objectType = "TABLE"
object = "notes"; role = (new database.TableResolvable { label = "orders"; stack = "shop" }).name; privileges { "SELECT" } }"#;
    project.apply("shop", &[&table("orders", ID, ""), grant], &[]).ok();
    project.server.execute("postgres", "ALTER TABLE orders RENAME TO sales");
    let imported = table("sales", ID, r#"formwork { importId = "postgres/public/sales" }"#);
    project.apply("shop", &[&imported, grant], &[]).ok();
    project.assert_resolved("sales");
}

#[test]
fn an_absorbed_serial_column_can_be_created_again() {
    let Some(project) = shop("") else { return };
    project.server.execute("postgres", r#"ALTER TABLE orders ADD "No" serial"#);
    project.server.execute("postgres", "ALTER TABLE orders OWNER TO app");
    project.follow("formwork drift --absorb --file shop.pkl");
    project.follow("formwork apply shop.pkl");
    for loss in [r#"ALTER TABLE orders DROP "No""#, "DROP TABLE orders"] {
        project.server.execute("postgres", loss);
        assert_eq!(project.server.ask("postgres", "SELECT count(*)::text FROM pg_sequence"), "0");
        project.follow("--force=orders");
        project.server.execute("postgres", "INSERT INTO orders VALUES (2)");
        project.assert_resolved(r#"orders WHERE "No" = 1"#);
    }
}

#[test]
fn the_grant_of_a_table_that_was_renamed_by_hand_is_imported_with_it() {
    let Some(project) = shop("") else { return };
    project.apply("shop", &[&table("orders", ID, ""), BY_REFERENCE], &[]).ok();
    project.server.execute("postgres", "ALTER TABLE orders RENAME TO sales");
    let imported = table("sales", ID, r#"formwork { importId = "postgres/public/sales" }"#);
    let refused = project.apply("shop", &[&imported, BY_REFERENCE], &[]).exits(3);
    let id = hint(&refused, "postgres/TABLE").replace("orders", "sales");
    let import = hint(&refused, "formwork {").replace('…', &id);
    let grant = BY_REFERENCE.replace("role =", &format!("{import}; role ="));
    project.apply("shop", &[&imported, &grant], &[]).ok();
    project.assert_resolved("sales");
}
