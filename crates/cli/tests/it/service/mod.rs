//! The agent as a team's service: TLS, remote commands, metrics and traces.

mod bucket_state;
mod console_browser;
mod distant_state;
mod metrics;
mod project_state;
mod remote;
mod sign_on;
mod tls;
mod traces;

use crate::common::{Agent, Home, Ran, finish};
use crate::planning::reach::World;
use formwork_core_model::OperationErrorCode;
use formwork_plugin_fake_cloud::{Outcome, Rule, Script, Told};
use std::fs;
use std::process::{Command, Stdio};

const PASSWORD: &str = "Zq8PaSsWoRdCaNaRy4mT";
const TOKEN: &str = "Xw3ToKeNcAnArY7kLp2V";

/// Writes `main.pkl`: resources of the fake cloud with these labels, each with a secret.
fn declare(world: &World, labels: &[&str]) {
    let resource = |label: &&str| {
        format!(
            "new generic.Resource {{ label = \"{label}\"; name = \"{label}\"; value = \"v\"; password = \"{PASSWORD}\" }}"
        )
    };
    let resources = labels.iter().map(resource).collect::<Vec<_>>().join("\n");
    let directory = world.directory("a").display().to_string();
    let forma = format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "generic.pkl"
import "target.pkl" as cloud
forma {{
  new formae.Stack {{ label = "net" }}
  new formae.Target {{
    label = "here"
    config = new cloud.Config {{ directory = "{directory}"; token = formae.value("{TOKEN}").opaque }}
  }}
  {resources}
}}
"#
    );
    world.home.write("main.pkl", forma);
}

/// Makes the fake cloud reject the next call for a label, with a message that quotes its secret.
fn reject_once(world: &World, label: &str, code: OperationErrorCode) {
    let outcome = Outcome::Refuse(Told { code, message: "no: {password}".to_owned() });
    let rule =
        Rule { id: label.to_owned(), label: Some(label.to_owned()), times: 1, outcome, ..Rule::default() };
    world.cloud("a").script(&Script { rules: vec![rule], ..Script::default() }).expect("written");
}

/// An agent that listens on a port of its own.
struct Server {
    _agent: Agent,
    url: String,
    token: String,
}

impl Server {
    fn start(home: &Home, arguments: &[&str], environment: &[(&str, &str)]) -> Self {
        let agent = home.agent_with(&[&["--listen", "127.0.0.1:0"], arguments].concat(), environment);
        let url = home.agent_url();
        let token = fs::read_to_string(home.data().join("admin.token")).expect("a token").trim().to_owned();
        Self { _agent: agent, url, token }
    }

    /// Another machine, whose commands use this server.
    fn laptop(&self) -> Home {
        let mut laptop = Home::new();
        laptop.set("FORMWORK_URL", self.url.as_str());
        laptop.set("FORMWORK_TOKEN", self.token.as_str());
        laptop
    }
}

/// Runs another program in a home, without the proxies of this machine.
fn tool(home: &Home, program: &str, arguments: &[&str]) -> Ran {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(home.path());
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
    let child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    finish(child.unwrap_or_else(|error| panic!("cannot run `{program}`: {error}")))
}
