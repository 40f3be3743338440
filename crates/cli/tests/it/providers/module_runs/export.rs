//! `export terraform`, judged by the real `tofu` and `terraform`.

use super::{fails, with_module};
use formwork_rig::{Program, Terraform, or_skip};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

const HOSTS: [&str; 2] = ["registry.terraform.io", "registry.opentofu.org"];

const MODULE: &str = r#"variable "names" { type = list(string) }

variable "seeds" { type = map(string) }

resource "random_id" "each" {
  for_each    = toset(var.names)
  byte_length = 2
  keepers     = var.seeds
}

resource "local_file" "beside" {
  filename = "${path.module}/made.txt"
  content  = "made"
}

output "ids" { value = toset([for id in random_id.each : id.hex]) }
"#;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@modules/site.pkl"
import "@tflocal/data_source/file.pkl" as reading
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"
import "@tfrandom/password/password.pkl" as passwords
import "@tfrandom/tfrandom.pkl"

local random = new formae.Target { label = "random"; config = new tfrandom.Config {} }
local password = new passwords.Password { label = "db"; target = random.res; length = 24; special = false }
local motto = new reading.File { label = "motto"; filename = "motto.txt" }
local web = new site.Module {
  label = "web site"
  names { "${a}"; "b" }
  seeds { ["public"] = motto.res.content; ["secret"] = password.res.result }
}

forma {
  new formae.Stack {
    label = "s"
    outputs { ids = web.res.ids; key = password.res.result }
  }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  random
  password
  motto
  web
  new file.File {
    label = "url"
    filename = "made/url.txt"
    content = formae.embed("db://app:\(password.res.result)@host/100%")
  }
  new file.File {
    label = "1 page"
    filename = "page.txt"
    content = formae.embed("%{ if } ${x} \"\\\n  \(motto.res.content) $${y}\n")
    formwork { protect = true }
  }
}
"#;

/// Makes a mirror with the rig's providers below both public hosts. The rig's own has only Terraform's.
fn link_providers(terraform: &Terraform, mirror: &Path) {
    for name in ["local", "random"] {
        let binary = terraform.provider(name).expect("it is installed");
        let package = binary.parent().expect("its platform's directory");
        let below_host =
            package.strip_prefix(terraform.mirror().join(HOSTS[0])).expect("it is in the mirror");
        for host in HOSTS {
            let link = mirror.join(host).join(below_host);
            fs::create_dir_all(link.parent().expect("its version's directory")).expect("created");
            symlink(package, link).expect("linked");
        }
    }
}

#[test]
fn both_programs_plan_no_change_after_an_export() {
    let Some(life) = with_module(MODULE, FORMA) else { return };
    fs::write(life.0.directory().join("motto.txt"), "Onward").expect("written");
    life.run(0, "apply --yes");
    let url = life.read("made/url.txt").expect("the file");
    let password = &url["db://app:".len()..][..24];

    let said = life.run(0, "export terraform --stack s --out ../out");
    fails(&life, "export terraform --stack s --out ../out", "already exists; nothing was written");
    let out = life.0.home().join("out");
    let read = |name: &str| fs::read_to_string(out.join(name)).expect(name);
    for name in ["terraform.tfstate", "secrets.auto.tfvars", "made/url.txt"] {
        assert_eq!(fs::metadata(out.join(name)).expect(name).permissions().mode() & 0o777, 0o600, "{name}");
        assert!(read(".gitignore").contains(&format!("/{name}\n")), "{name}");
    }
    let code = ["main.tf", "variables.tf", "outputs.tf"].map(read).concat();
    assert!(!code.contains(password) && !said.contains(password) && !code.contains("db://"), "{code}{said}");
    assert!(code.contains("format(var.url_content_format, random_password.db.result)"), "{code}");

    for program in Program::BOTH {
        let Some(terraform) = or_skip(Terraform::exactly(program)) else { continue };
        let run = |line: &str| {
            let ran =
                terraform.command(&out).expect("a command").args(line.split(' ')).output().expect("it runs");
            let printed = String::from_utf8_lossy(&ran.stdout).into_owned();
            assert!(
                ran.status.success(),
                "{} {line}: {printed}{}",
                program.name(),
                String::from_utf8_lossy(&ran.stderr)
            );
            printed
        };
        run("fmt -check -diff");
        link_providers(&terraform, &life.0.home().join(program.name()));
        run(&format!("init -plugin-dir=../{}", program.name()));
        run("plan -detailed-exitcode");
        assert_eq!(run("output -raw key"), password);
    }
}
