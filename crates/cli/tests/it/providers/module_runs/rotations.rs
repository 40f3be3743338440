//! A rotation replaces the objects that hold only the secret, inside a module and beside it, and no others.

use super::{fails, with_module};

const MODULE: &str = r#"
variable "password" {
  type      = string
  sensitive = true
}

resource "terraform_data" "database" {
  triggers_replace = var.password
}

resource "local_sensitive_file" "copy" {
  filename = "inner.txt"
  content  = var.password
}
"#;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/sensitive/file.pkl"
import "@tflocal/tflocal.pkl"

local generator = new formae.PasswordGenerator { label = "password"; rotation { every = 30.d } }

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  generator
  new site.Module { label = "db"; password = generator.gen.value }
  new file.File { label = "copy"; filename = "outer.txt"; content = generator.gen.value }
}
"#;

#[test]
fn a_rotation_replaces_only_holders_and_the_list_shows_its_obstacle() {
    let Some(life) = with_module(MODULE, FORMA) else { return };
    life.run(0, "apply --yes");
    let first = life.read("outer.txt");
    let option = r#"formwork { holdsOnlySecret = List("terraform_data.database") }"#;
    fails(&life, "rotate password --yes", option);
    assert_eq!(life.read("outer.txt"), first);
    insta::with_settings!({ filters => [(r"\d{4}-\d\d-\d\dT[\d:.]+Z", "[time]")] }, {
        insta::assert_snapshot!("generators", life.run(0, "inventory generators"));
    });

    life.edit(r#"label = "db""#, &format!(r#"label = "db"; {option}"#));
    life.run(0, "apply --yes");
    life.run(0, "rotate password --yes");
    assert_ne!(life.read("outer.txt"), first);
    assert_eq!(life.read("inner.txt"), life.read("outer.txt"));
    life.run(0, "plan --detailed-exitcode");
}
