//! One sweep over every place where a secret can enter, and every place where it could come out (INV-9).

use crate::common::{Home, Ran, canary, text};
use crate::planning::reach::World;
use crate::plugins::real::install;
use formwork_plugin_fake_cloud::SERVICE;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const VARIABLE: &str = "Ab1VaRiAbLeCaNaRy7kQx";
const OPAQUE: &str = "Cd2OpAqUeCaNaRy8mRw3";
const WRITE_ONLY: &str = "Ef3WrItEoNlYcAnArY9nS";
const TOKEN: &str = "Gh4ToKeNcAnArY1pTv5Z";
const HEADER: &str = "Ij5HeAdErCaNaRy2qUu6";
const PROXY: &str = "Kl6PrOxYcAnArY3rVt7Y";
const PARAMETER: &str = "Mn7PaRaMeTeRcAnArY4sW";
const TOOL_HEADER: &str = "Op8ToOlCaNaRy5tXs8Xa";
const THROUGH_API: &str = "Qr9ThRoUgHaPiCaNaRy6u";
const LOGIN: &str = "St1LoGiNcAnArY7vZr9W";
const ENV_FILE: &str = "Uv2EnVfIlEcAnArY8wAq";
const PRIVATE_FILE: &str = "Wx3PrIvAtEcAnArY9xBp";
const CLOSED_DIRECTORY: &str = "Yz4ClOsEdCaNaRy1yCo2";
const OBJECT_VARIABLE: &str = "Za5ObJeCtCaNaRy2zDn3";
/// The text of an ordinary unmanaged file, which only `extract` may write.
const CONTENT: &str = "Bc6CoNtEnTcAnArY3aEm";
/// A target's setting with an ordinary name, which is shown but never stored in the clear.
const SETTING: &str = "De7SeTtInGcAnArY4bFl";
const CANARIES: [&str; 15] = [
    CONTENT,
    VARIABLE,
    OPAQUE,
    WRITE_ONLY,
    TOKEN,
    HEADER,
    PROXY,
    PARAMETER,
    TOOL_HEADER,
    THROUGH_API,
    LOGIN,
    ENV_FILE,
    PRIVATE_FILE,
    CLOSED_DIRECTORY,
    OBJECT_VARIABLE,
];

fn forma(world: &World, note: &str) -> String {
    let [cloud, files] = ["a", "b"].map(|name| world.directory(name).display().to_string());
    format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "generic.pkl"
import "target.pkl" as cloud

class Settings {{ @formae.Sensitive word: String; motto: String }}
properties: Settings

local here = new formae.Target {{
  label = "here"
  config = new cloud.Config {{ directory = "{cloud}"; token = "{TOKEN}" }}
}}

forma {{
  new formae.Stack {{ label = "net" }}
  here
  new formae.Target {{ label = "files"; namespace = "LOCAL"; config = new Dynamic {{ Type = "LOCAL"; Root = "{files}" }} }}
  new formae.Target {{
    label = "gateway"
    namespace = "GATEWAY"
    discoverable = false
    config = new Dynamic {{
      address = "gateway.invalid"
      motto = properties.motto + "{note}"
      lanes = new Listing {{ new Dynamic {{ colour = "{SETTING}{note}" }} }}
      proxy = "http://ada:{PROXY}@proxy.invalid"
      header = new Listing {{ new Dynamic {{ name = "Authorization"; value = "Bearer {HEADER}{note}" }} }}
      headers = new Mapping {{ ["Cookie"] = "{HEADER}" }}
    }}
  }}
  new generic.Service {{
    label = "app"
    target = here.res
    name = "app"
    document = "{note}"
    password = "{WRITE_ONLY}"
    secret = formae.value("{OPAQUE}").opaque
    text = "login=\(properties.word)"
  }}
}}
"#
    )
}

fn template() -> Value {
    let execute = json!({ "url": "https://tool.invalid", "method": "GET", "headers": { "Authorization": TOOL_HEADER } });
    let config =
        json!({ "header": [{ "name": "Authorization", "value": HEADER }], "motto": { "param": "Motto" } });
    json!({
        "parameters": { "Key": { "type": "string", "no_echo": true }, "Motto": { "type": "string", "default": SETTING } },
        "resources": {
            "Key": { "type": "secret", "properties": { "name": "key", "value": { "param": "Key" } } },
            "Tool": { "type": "tool", "properties": { "name": "call", "type": "http", "execute": execute } },
            "Gateway": { "type": "target", "properties": { "namespace": "GATEWAY", "config": config } },
        },
    })
}

fn plant_unmanaged(world: &World) {
    let closed = world.directory("b").join("closed");
    fs::create_dir(&closed).expect("made");
    let set_mode =
        |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("changed");
    set_mode(&closed, 0o750);
    let env = format!("DB_PASSWORD={ENV_FILE}");
    for (name, content, mode) in [
        ("notes", CONTENT, 0o644),
        (".env", &env, 0o644),
        ("key", PRIVATE_FILE, 0o640),
        ("closed/key", CLOSED_DIRECTORY, 0o644),
    ] {
        let path = world.directory("b").join(name);
        fs::write(&path, content).expect("written");
        set_mode(&path, mode);
    }
    let service = json!({ "name": "theirs", "settings": { "labels": { "API_TOKEN": OBJECT_VARIABLE } } });
    world.cloud("a").insert(SERVICE, service.as_object().expect("an object").clone()).expect("inserted");
}

struct Sweep<'h> {
    home: &'h Home,
    hits: BTreeSet<String>,
    /// The ids and labels in the answers so far, which fill the parameters of routes.
    names: BTreeSet<String>,
}

impl Sweep<'_> {
    fn search(&mut self, canaries: &[&'static str], place: &str, bytes: &[u8]) {
        self.hits
            .extend(canary::found(canaries, bytes).into_iter().map(|canary| format!("{canary} in {place}")));
    }

    /// Runs a command, and searches its output.
    fn run(&mut self, line: &str) -> Ran {
        let ran = self.home.run(&line.split(' ').collect::<Vec<_>>());
        self.search(may_not_show(line), &format!("the output of `{line}`"), ran.shown().as_bytes());
        ran
    }

    /// Gets a route, searches its answer, and returns whether it succeeded.
    fn get(&mut self, path: &str) -> bool {
        let token = fs::read_to_string(self.home.data().join("admin.token")).expect("a token");
        let url = self.home.agent_url();
        let address = url.trim_start_matches("http://").trim_end_matches('/');
        let mut stream = TcpStream::connect(address).expect("the server listens");
        stream.set_read_timeout(Some(Duration::from_secs(30))).expect("set");
        let request = format!(
            "GET {path} HTTP/1.0\r\nHost: {address}\r\nAuthorization: Bearer {}\r\n\r\n",
            token.trim()
        );
        stream.write_all(request.as_bytes()).expect("sent");
        // A stream of events may stay open, and then the part that has arrived is searched.
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).ok();
        self.search(may_not_show(path), path, &answer);
        let answer = String::from_utf8_lossy(&answer);
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        // The documents that describe the API have ids in their examples.
        if Path::new(path).extension().is_none() {
            self.learn_ids(&serde_json::from_str(body).unwrap_or_default());
        }
        head.split(' ').nth(1) == Some("200")
    }

    fn learn_ids(&mut self, answer: &Value) {
        for item in answer.as_array().into_iter().flatten() {
            self.learn_ids(item);
        }
        for (key, member) in answer.as_object().into_iter().flatten() {
            match member.as_str() {
                Some(id) if ["id", "Id", "CommandId"].contains(&key.as_str()) => {
                    self.names.insert(id.to_owned());
                }
                _ => self.learn_ids(member),
            }
        }
    }

    /// Gets each route without a parameter, and then each other one with every name. Returns the number that succeeded.
    fn get_all_routes(&mut self) -> usize {
        let document = Path::new(env!("CARGO_MANIFEST_DIR")).join("../server/server/openapi.json");
        let document: Value =
            serde_json::from_slice(&fs::read(document).expect("it is there")).expect("JSON");
        let routes = document["paths"]
            .as_object()
            .expect("paths")
            .iter()
            .filter(|(_, route)| route["get"].is_object());
        let (with_parameters, plain): (Vec<&str>, Vec<&str>) =
            routes.map(|(path, _)| path.as_str()).partition(|path| path.contains('{'));
        let mut answered: BTreeSet<&str> = plain.into_iter().filter(|path| self.get(path)).collect();
        assert!(self.get("/api/v1/resources?query=managed:false"));
        // The entries of the audit log have no routes of their own.
        let names: Vec<String> = self.names.iter().filter(|name| !name.starts_with("aud")).cloned().collect();
        for route in with_parameters {
            for name in &names {
                let filled = route.split('/').map(|part| match part {
                    "{revision}" => "1",
                    _ if part.starts_with('{') => name,
                    _ => part,
                });
                if self.get(&filled.collect::<Vec<_>>().join("/")) {
                    answered.insert(route);
                }
            }
        }
        answered.len()
    }
}

/// The canaries that a command or a route must not show.
fn may_not_show(request: &str) -> &'static [&'static str] {
    if request.contains("extract") { &CANARIES[1..] } else { &CANARIES }
}

fn deploy(sweep: &mut Sweep<'_>, world: &World) {
    world.home.write("secrets.json", json!({ "word": VARIABLE, "motto": SETTING }).to_string());
    for note in ["first", "second"] {
        world.home.write("main.pkl", forma(world, note));
        for command in
            ["eval", "graph", "plan", "plan --json", "plan --format markdown", "apply --yes", "drift"]
        {
            sweep.run(&format!("{command} --var-file secrets.json")).ok();
        }
    }
    world.home.write("main.pkl", forma(world, "third"));
    sweep.run("plan --var-file secrets.json --plan-out out/saved.plan").ok();
    sweep.run("apply --var-file secrets.json --submit").ok();

    world.home.write("template.json", template().to_string());
    let template = format!("--template-file template.json --parameter Key={PARAMETER}");
    let formation = sweep.run(&format!("create-formation --name shop {template}")).ok().json();
    sweep.run(&format!("plan-formation --formation-id {} {template}", text(&formation, "id"))).ok();
    sweep.run(&format!("create-secret --name direct --value {THROUGH_API}")).ok();
    let user = world.home.run_fed(&["create-user", "--username", "ada"], LOGIN.as_bytes()).ok();
    sweep.search(&CANARIES, "the new user", user.shown().as_bytes());
}

fn look(sweep: &mut Sweep<'_>) {
    for command in [
        "discover",
        "sync",
        "inventory resources",
        "inventory resources --query managed:false",
        "inventory targets",
        "state show app",
        "history",
        "blame app",
        "review list",
        "destroy --stack net --simulate",
    ] {
        sweep.run(command).ok();
        sweep.run(&format!("{command} --json")).ok();
    }
    sweep.run("rollback --stack net --simulate");
    sweep.run("extract out/pkl --stack found");
    sweep.run("extract out/template.yaml --output-schema formation");
    sweep.run("extract out/document --output-schema json");
    sweep.run("admin backup out/backup.gz").ok();
}

#[test]
fn no_canary_from_any_entrance_comes_out() {
    let world = World::new();
    let home = &world.home;
    install(home, "local");
    let out = home.path().join("out");
    fs::create_dir(&out).expect("made");
    plant_unmanaged(&world);
    let _agent = home.agent_with(&["--listen", "127.0.0.1:0"], &[("FORMWORK_LOG", "debug")]);
    let mut sweep = Sweep { home, hits: BTreeSet::new(), names: ["net".to_owned()].into() };

    deploy(&mut sweep, &world);
    look(&mut sweep);
    let answered = sweep.get_all_routes();
    assert!(answered > 60, "only {answered} routes answered");

    // The secrets have arrived and the unmanaged objects were read, so there was something to find.
    assert_eq!(world.value("a", "app", "text"), format!("login={VARIABLE}"));
    let code = fs::read_to_string(out.join("pkl/main.pkl")).expect("it is written");
    assert!([CONTENT, "closed/key", "theirs"].iter().all(|part| code.contains(part)), "{code}");
    assert!(sweep.run("inventory targets --json").ok().stdout.contains(SETTING));

    let backup = Command::new("gzip").arg("-dc").arg(out.join("backup.gz")).output().expect("gzip runs");
    assert!(backup.status.success());
    sweep.search(&CANARIES, "the backup", &backup.stdout);
    sweep.search(&[SETTING], "the backup", &backup.stdout);
    sweep.search(&[SETTING], "the plan file", &fs::read(out.join("saved.plan")).expect("it is written"));
    sweep.hits.extend(canary::in_files(&[SETTING], &home.data()));
    sweep.search(&CANARIES, "the server's log", home.agent_log().as_bytes());
    sweep.hits.extend(canary::in_files(&CANARIES, &home.data()));
    sweep.hits.extend(canary::in_files(may_not_show("extract"), &out));
    assert_eq!(sweep.hits, BTreeSet::new());
}
