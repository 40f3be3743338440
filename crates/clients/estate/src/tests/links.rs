//! Finding, linking and selecting roots, which needs no program.

use super::{Repository, reads};
use crate::secret_flow::SecretOutputs;
use crate::{Estate, Scope, Settings};
use std::path::Path;

fn upstream(estate: &Estate, name: &str) -> String {
    estate.listed(estate.graph.upstream(estate.named(name).unwrap()))
}

/// `app` reads `db` in a module, and `db` reads `network`.
fn chain() -> Repository {
    let repository = Repository::new();
    repository.root("network", "");
    repository.root("db", &reads("network"));
    repository.root("app", r#"module "db" { source = "../modules/db" }"#);
    repository.root("dns", r#"locals { zones = file("../zones.txt") }"#);
    repository.write("modules/db/main.tf", &reads("db"));
    repository.write("zones.txt", "a");
    repository
}

#[test]
fn a_root_has_a_state_and_is_called_by_no_other() {
    let repository = chain();
    repository.root("called", "");
    repository.edit("dns/main.tf", "locals", "module \"own\" { source = \"../called\" }\nlocals");
    repository.root("ignored", "");
    repository.write(".gitignore", "ignored/\n");
    repository.write("example/main.tf", "");
    repository.write("local/main.tf", "");
    repository.write("local/terraform.tfstate", r#"{"resources": [{"instances": []}]}"#);
    assert_eq!(repository.selected(Scope::default()), "`app`, `db`, `dns`, `local`, `network`");
    assert_eq!(upstream(&repository.estate(), "app"), "`db`");
}

#[test]
fn a_link_needs_the_same_backend_settings_and_workspace() {
    let repository = Repository::new();
    let backend = "terraform {\n  backend \"s3\" {}\n}\n";
    let read = |workspace: &str| {
        format!(
            "{backend}variable \"bucket\" {{}}\ndata \"terraform_remote_state\" \"it\" {{\n  backend = \"s3\"\n  workspace = \
             {workspace}\n  config = {{ bucket = var.bucket, key = \"network.tfstate\" }}\n}}\n"
        )
    };
    repository.write("network/main.tf", backend);
    repository.write("app/main.tf", &read("terraform.workspace"));
    repository.write("dns/main.tf", &read("\"shared\""));
    repository.write("dev.tfvars", "bucket = \"other\"");
    repository.write("app/dev.tfvars", "\u{feff}bucket = \"states\"\r\n");
    let mut settings = Settings {
        workspace: Some("dev".into()),
        var_files: vec!["dev.tfvars".into()],
        ..Settings::default()
    };
    assert_eq!(repository.estate_in("", &settings).unwrap().unresolved_reads(0).count(), 1);

    settings.add_backend("bucket=states");
    settings.add_backend("key={root}.tfstate");
    let estate = repository.estate_in("", &settings).unwrap();
    assert_eq!([upstream(&estate, "app"), upstream(&estate, "dns")], ["`network`", ""]);
    assert_eq!((estate.unresolved_reads(0).count(), estate.outside_reads(1).count()), (0, 1));

    settings.add_backend("key=one.tfstate");
    let error = repository.estate_in("", &settings).unwrap().select(Scope::default()).unwrap_err();
    assert!(error.message.contains("have the same state"), "{error:?}");
}

#[test]
fn a_declared_order_settles_a_link_that_is_not_constant() {
    let repository = chain();
    repository.edit("db/main.tf", "\"../../network.tfstate\"", "file(\"where\")");
    assert_eq!(repository.estate().unresolved_reads(1).count(), 1);
    // It may be a consumer of any root.
    assert_eq!(
        repository.selected(Scope { from: Some(Path::new("dns")), ..Scope::default() }),
        "`app`, `db`, `dns`"
    );

    repository.write("formwork.json", r#"{"project": "shop", "after": {"db": ["network"]}}"#);
    let estate = repository.estate();
    assert_eq!((estate.unresolved_reads(1).count(), upstream(&estate, "db")), (0, "`network`".to_owned()));
}

#[test]
fn since_selects_the_changed_roots_and_their_consumers() {
    let repository = chain();
    repository.commit();
    for (file, expected) in [
        ("README.md", ""),
        ("zones.txt", "`dns`"),
        ("modules/db/notes.txt", "`app`"),
        ("network/terraform.tfvars", "`app`, `db`, `network`"),
    ] {
        repository.write(file, "");
        assert_eq!(
            repository.selected(Scope { since: Some("HEAD"), ..Scope::default() }),
            expected,
            "{file}"
        );
        repository.commit();
    }
    std::fs::remove_dir_all(repository.path("dns")).unwrap();
    let (_, notes) = repository.estate().select(Scope { since: Some("HEAD"), ..Scope::default() }).unwrap();
    assert_eq!(notes[1], "the root of `dns/main.tf` is gone, and its objects stay");
}

#[test]
fn a_selection_that_could_use_the_wrong_state_is_refused() {
    let lock = r#"{"plugins": {}, "roots": ["../network"]}"#;
    let cases: [(&[(&str, &str)], &str); 5] = [
        (&[("network/read.tf", &reads("app"))], "read each other's states"),
        (&[("db/.terraform/environment", "prod")], "has the workspace `prod` selected"),
        (&[("db/terraform.tfstate", "\"instances\"")], "has a local state beside its backend"),
        (
            &[("own/PklProject", ""), ("own/formwork.json", "{}"), ("own/formwork.lock", lock)],
            "the old state of `network`",
        ),
        (
            &[("own/PklProject", ""), ("own/formwork.json", "{}"), ("own/main.pkl", "")],
            "may have been imported",
        ),
    ];
    for (files, expected) in cases {
        let repository = chain();
        for (name, text) in files {
            repository.write(name, text);
        }
        let error = repository.selected(Scope::default());
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn only_the_parts_that_are_made_from_a_secret_output_are_secret() {
    let repository = Repository::new();
    repository
        .root("db", "output \"pin\" {\n  value = 1\n  sensitive = true\n}\noutput \"port\" { value = 2 }");
    repository.write(
        "wrap/main.tf",
        "variable \"all\" {}\noutput \"it\" { value = { a = md5(var.all.pin), b = var.all.port } }",
    );
    let code = r#"locals { db = data.terraform_remote_state.db.outputs }
module "wrap" {
  source = "../wrap"
  all    = local.db
}
output "wrapped" { value = module.wrap.it }
output "port" { value = "${local.db.port}/tcp" }"#;
    repository.root("middle", &(reads("db") + code));
    repository.write(
        "read/main.tf",
        &(reads("middle") + "output \"it\" { value = data.terraform_remote_state.middle.outputs.wrapped }"),
    );
    repository
        .root("app", "module \"read\" { source = \"../read\" }\noutput \"own\" { value = module.read.it }");
    repository.root("web", &reads("app"));
    let estate = repository.estate();
    let secret = SecretOutputs::from_estate(&estate).read_by(3, "data.terraform_remote_state.app");
    assert_eq!(serde_json::json!(secret), serde_json::json!([["own", "a"]]));
}
