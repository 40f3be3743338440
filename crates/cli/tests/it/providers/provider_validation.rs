//! `validate --providers`, with the real `random` and `postgresql` providers.

use super::bridged::Life;

const FORMA: &str = r#"
import "@tfpostgresql/tfpostgresql.pkl"
import "@tfrandom/integer/integer.pkl"
import "@tfrandom/password/password.pkl"
import "@tfrandom/tfrandom.pkl"

local random = new formae.Target { label = "random"; config = new tfrandom.Config {} }
local size = new integer.Integer { label = "size"; target = random.res; min = 8; max = 9 }

forma {
  new formae.Stack { label = "s" }
  random
  new formae.Target { label = "db"; config = new tfpostgresql.Config { host = "127.0.0.1"; port = 1; scheme = "postgres" } }
  size
  new password.Password { label = "later"; target = random.res; length = size.res.result }
  new password.Password { label = "now"; target = random.res; length = 12 }
}
"#;

const TEMPLATE: &str = "resources:
  Random: { type: target, properties: { namespace: TFRANDOM, config: {} } }
  Key: { type: TFRANDOM::Password::Password, target: Random, properties: { length: 0 } }
";

#[test]
fn providers_validate_only_when_asked_and_need_no_server() {
    let Some(life) = Life::with(&["random", "postgresql"], FORMA) else { return };
    life.run(0, "validate --providers");
    life.edit("length = 12", "length = 0");
    life.edit(r#"scheme = "postgres""#, r#"scheme = "mysql""#);
    life.run(0, "validate");
    let of_forma = life.run(1, "validate --providers");
    std::fs::write(life.0.directory().join("key.yaml"), TEMPLATE).expect("a file");
    life.run(0, "validate key.yaml");
    let of_template = life.run(1, "validate key.yaml --providers");
    crate::golden!("provider validation", format!("{of_forma}\n{of_template}"));
    assert_eq!(life.0.processes(), [0; 0]);
}
