//! A provider that reports no scope acts only at the address where its objects are.

use formwork_rig::{Project, Vault, or_skip, output_of};
use serde_json::json;
use std::path::Path;

/// Two servers. Prod has policies with the names that the tests declare for dev.
struct Servers {
    project: Project,
    dev: Vault,
    prod: Vault,
}

impl Servers {
    fn start() -> Option<Self> {
        let dev = or_skip(Vault::start())?;
        let prod = or_skip(Vault::start())?;
        for name in ["app", "reports"] {
            prod.write(&format!("sys/policies/acl/{name}"), &json!({ "policy": "# dev" })).expect("a policy");
        }
        let project =
            or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["vault"], &dev.variables()))?;
        Some(Self { project, dev, prod })
    }

    /// Writes the forma of a stack with some policies, at the target `vault`.
    fn declare(&self, file: &str, stack: &str, settings: &str, policies: &[&str]) {
        let policy = |name: &&str| {
            format!(r##"new acl.Policy {{ label = "{name}"; name = "{name}"; policy = "# dev" }}"##)
        };
        let policies = policies.iter().map(policy).collect::<Vec<_>>().join("\n  ");
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfvault/tfvault.pkl"
import "@tfvault/policy/policy.pkl" as acl
forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "vault"; config = new tfvault.Config {{ {settings} }} }}
  {policies}
}}"#
        );
        std::fs::write(self.project.directory().join(file), forma).expect("a forma");
    }

    /// Runs a command in a shell whose variables name a server.
    fn run(&self, server: &Vault, line: &str) -> Result<String, String> {
        output_of(self.project.command(line).envs(server.variables())).map_err(|error| format!("{error:#}"))
    }

    #[track_caller]
    fn refuses(&self, server: &Vault, line: &str) -> String {
        let error = self.run(server, line).expect_err("the command is refused");
        assert!(error.contains("wrong-cluster"), "{error}");
        error
    }
}

fn has_policy(server: &Vault, name: &str) -> bool {
    !server.read(&format!("sys/policies/acl/{name}")).expect("a response").is_null()
}

fn address_of(server: &Vault) -> String {
    format!(r#"address = "{}""#, server.url())
}

#[test]
fn the_state_of_dev_deletes_nothing_at_another_address_in_the_settings() {
    let Some(servers) = Servers::start() else { return };
    let Servers { dev, prod, .. } = &servers;
    let settings = r#"address = read("env:VAULT_ADDR")"#;
    servers.declare("main.pkl", "shop", settings, &["app", "reports"]);
    servers.run(dev, "apply main.pkl --yes").unwrap();

    servers.declare("main.pkl", "shop", settings, &["app"]);
    let error = servers.refuses(prod, "apply main.pkl --yes");

    assert!(error.contains("its address has changed") && error.contains("`--readdress vault`"), "{error}");
    assert!(has_policy(prod, "reports"));
    servers.run(dev, "apply main.pkl --yes").unwrap();
    assert!(!has_policy(dev, "reports"));
}

#[test]
fn the_state_of_dev_deletes_nothing_at_another_address_in_a_variable() {
    let Some(servers) = Servers::start() else { return };
    let Servers { dev, prod, .. } = &servers;
    servers.declare("main.pkl", "shop", "", &["app", "reports"]);
    servers.run(dev, "apply main.pkl --yes").unwrap();

    servers.declare("main.pkl", "shop", "", &["app"]);
    for line in ["apply main.pkl --yes", "destroy main.pkl --yes", "drift main.pkl"] {
        servers.refuses(prod, line);
    }
    assert!(has_policy(prod, "reports"));

    servers.run(prod, "apply main.pkl --yes --readdress vault").unwrap();
    assert!(!has_policy(prod, "reports") && has_policy(dev, "reports"));
    servers.refuses(dev, "destroy main.pkl --yes");
}

#[test]
fn a_second_stack_does_not_redirect_a_target_with_the_same_label() {
    let Some(servers) = Servers::start() else { return };
    let Servers { dev, prod, .. } = &servers;
    servers.declare("lab.pkl", "lab", &address_of(dev), &["app"]);
    servers.run(dev, "apply lab.pkl --yes").unwrap();

    servers.declare("prod.pkl", "prod", &address_of(prod), &["billing"]);
    servers.refuses(prod, "apply prod.pkl --yes");

    servers.run(prod, "apply prod.pkl --yes --take-over").unwrap();
    servers.refuses(dev, "destroy lab.pkl --yes");
    servers.run(prod, "destroy prod.pkl --yes").unwrap();
    servers.run(dev, "apply lab.pkl --yes --readdress vault").unwrap();
    servers.run(dev, "destroy lab.pkl --yes").unwrap();
    assert!(has_policy(prod, "app") && !has_policy(dev, "app"));
}

#[test]
fn a_move_to_another_stack_or_target_keeps_the_address_of_its_object() {
    let Some(servers) = Servers::start() else { return };
    let Servers { dev, prod, project } = &servers;
    let edit = |file: &str, old: &str, new: &str| {
        let path = project.directory().join(file);
        std::fs::write(&path, std::fs::read_to_string(&path).unwrap().replace(old, new)).unwrap();
    };
    servers.declare("main.pkl", "shop", "", &["app"]);
    servers.run(dev, "apply main.pkl --yes").unwrap();

    edit("main.pkl", r#"label = "vault""#, r#"label = "renamed""#);
    let error = servers.run(prod, "apply main.pkl --yes").unwrap_err();
    assert!(error.contains("move-not-verified"), "{error}");
    servers.run(dev, "apply main.pkl --yes").unwrap();

    edit("main.pkl", r#"label = "shop""#, r#"label = "split""#);
    edit("main.pkl", r#"label = "app""#, r#"label = "app"; alias = "shop/app""#);
    servers.refuses(prod, "apply main.pkl --yes");
    servers.run(dev, "apply main.pkl --yes").unwrap();
    servers.refuses(prod, "destroy main.pkl --yes");
}
