//! `formwork provider`, with the real `random` provider. No test contacts a public registry: each names a mirror, a
//! program or a registry on loopback, or has a lock file that rules the registry out.

use crate::common::{Home, Ran, finish};
use formwork_rig::{Terraform, close_environment, or_skip};
use formwork_test_server::{Response, Server};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfrandom/pet/pet.pkl"
import "@tfrandom/string/string.pkl"
import "@tfrandom/tfrandom.pkl"

local dog = new pet.Pet { label = "dog"; length = 3 }

forma {
  new formae.Stack { label = "demo" }
  new formae.Target { label = "random"; config = new tfrandom.Config {} }
  dog
  new string.String { label = "tag"; length = 8; minLower = 2; dependsOn { dog.res } }
}
"#;

const TEMPLATE: &str = "resources:
  Random:
    type: target
    properties: { namespace: TFRANDOM, config: {} }
  Port:
    type: TFRANDOM::Integer::Integer
    target: Random
    properties: { min: 7, max: 7 }
  Name:
    type: TFRANDOM::Pet::Pet
    target: Random
    properties: { length: { ref_attr: Port.result }, separator: _ }
outputs:
  name: { ref_attr: Name.id }
";

/// A machine, whose home directory is also the project's.
struct Machine(Home);

impl Machine {
    fn new() -> Self {
        Self(Home::new())
    }

    fn with_project() -> Self {
        let machine = Self::new();
        machine.run("init").ok();
        machine.0.write("main.pkl", FORMA);
        machine
    }

    fn run(&self, line: &str) -> Ran {
        self.run_with(line, &[])
    }

    fn run_with(&self, line: &str, variables: &[(&str, &str)]) -> Ran {
        let mut command = self.0.command(&line.split(' ').collect::<Vec<_>>());
        close_environment(&mut command, self.0.path()).envs(variables.iter().copied());
        finish(command.spawn().expect("it starts"))
    }

    #[track_caller]
    fn fails(&self, line: &str, expected: &str) {
        let ran = self.run(line).exits(1);
        assert!(ran.stderr.contains(expected), "{line}: {}", ran.stderr);
    }

    /// Puts a version of `random` into a mirror, and returns the package's directory.
    fn publish(&self, mirror: &str, version: &str, program: &Path) -> PathBuf {
        let versions = self.0.path().join(mirror).join("registry.terraform.io/hashicorp/random");
        let package = versions.join(version).join(formwork_provider_install::platform());
        fs::create_dir_all(&package).expect("created");
        symlink(program, package.join(format!("terraform-provider-random_v{version}"))).expect("linked");
        package
    }

    fn script(&self, name: &str, text: &str) {
        self.0.write(name, format!("#!/bin/sh\n{text}\n"));
        fs::set_permissions(self.0.path().join(name), fs::Permissions::from_mode(0o755)).expect("changed");
    }

    /// Another machine with the files that a clone of the project has.
    fn cloned(&self) -> Self {
        let other = Self::new();
        for name in ["PklProject", "PklProject.deps.json", "formwork.json", "formwork.lock", "main.pkl"] {
            other.0.write(name, self.read(name));
        }
        other
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).expect("it exists")
    }

    fn locked(&self) -> Value {
        serde_json::from_str::<Value>(&self.read("formwork.lock")).expect("JSON")["plugins"]["tfrandom"]
            .take()
    }

    /// The names in the plugin directory, hidden ones included.
    fn plugins(&self) -> Vec<String> {
        let entries = fs::read_dir(self.0.data().join("plugins")).into_iter().flatten().flatten();
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
    }
}

fn random() -> Option<PathBuf> {
    or_skip(Terraform::locate().and_then(|rig| rig.provider("random")))
}

/// A ZIP archive of one uncompressed file.
fn zipped(name: &str, content: &[u8]) -> Vec<u8> {
    let step = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
    let crc = !content.iter().fold(u32::MAX, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), step));
    let length = |bytes: &[u8]| u32::try_from(bytes.len()).expect("it is small").to_le_bytes();
    let name = name.as_bytes();
    let size = length(content);
    let entry =
        [&[10, 0, 0, 0, 0, 0, 0, 0, 33, 0][..], &crc.to_le_bytes(), &size, &size, &length(name)].concat();
    let file = [&b"PK\x03\x04"[..], &entry, name, content].concat();
    let index = [&b"PK\x01\x02\x0a\0"[..], &entry, &[0; 14], name].concat();
    [&file[..], &index, b"PK\x05\x06\0\0\0\0\x01\0\x01\0", &length(&index), &length(&file), &[0; 2]].concat()
}

/// The program in the registry's archive.
fn wrapper(program: &Path) -> String {
    format!("#!/bin/sh\nexec '{}'\n", program.display())
}

/// A registry that has `random` 3.9.0 for two platforms, without a key.
fn registry(program: &Path) -> Server {
    let archive = zipped("terraform-provider-random", wrapper(program).as_bytes());
    let sum = formwork_secret::hex(&Sha256::digest(&archive));
    let name = format!("terraform-provider-random_3.9.0_{}.zip", formwork_provider_install::platform());
    let sums = format!("{sum}  {name}\n{}  terraform-provider-random_3.9.0_plan9_mips.zip\n", "a".repeat(64));
    let release = json!({ "filename": name, "download_url": "/zip", "shasum": sum, "shasums_url": "/sums" });
    Server::answering(move |request| match request.target() {
        "/.well-known/terraform.json" => Response::ok(r#"{"providers.v1": "/v1/"}"#),
        "/v1/hashicorp/random/versions" => Response::ok(r#"{"versions": [{"version": "3.9.0"}]}"#),
        "/sums" => Response::ok(sums.clone()),
        "/zip" => Response::ok(archive.clone()),
        _ => Response::json(release.to_string()),
    })
}

fn without_checksums(text: &str) -> String {
    let word = |word: &str| if word.starts_with("h1:") { "[checksum]\n" } else { word }.to_owned();
    let words: String = text.split_inclusive([' ', '\n']).map(word).collect();
    words.replace(&formwork_provider_install::platform(), "[platform]")
}

#[test]
fn a_provider_is_added_used_upgraded_and_removed() {
    let Some(program) = random() else { return };
    let machine = Machine::with_project();
    machine.publish("mirror", "3.9.0", &program);
    let added = machine.run("provider add hashicorp/random@3 --mirror mirror").ok();
    let lines = added.stdout.lines().filter(|line| !line.contains("label = "));
    crate::golden!("provider add", without_checksums(&lines.collect::<Vec<_>>().join("\n")));
    machine.run("apply --yes").ok();
    machine.run("plan --detailed-exitcode").ok();
    machine.run("extract --query stack:demo extracted.pkl").ok();
    assert!(machine.read("extracted.pkl").contains("dog.res"), "{}", machine.read("extracted.pkl"));
    machine.run("plan --detailed-exitcode extracted.pkl").ok();
    machine.fails("provider remove random", "1 TFRANDOM::Pet::Pet, 1 TFRANDOM::String::String");

    machine.publish("mirror", "3.10.0", &program);
    machine.publish("mirror", "4.0.0", &program);
    machine.run("provider add hashicorp/random --mirror mirror").ok();
    assert_eq!(machine.locked()["version"], "3.9.0", "only an upgrade changes the locked version");
    machine.run("provider upgrade --mirror mirror").ok();
    assert_eq!(machine.locked()["version"], "3.10.0", "the constraint excludes 4");
    machine.run("plan --detailed-exitcode").ok();
    crate::golden!("provider list", machine.run("provider list").shown());

    machine.run("destroy --yes").ok();
    machine.run("provider remove tfrandom").ok();
    assert!(machine.plugins().is_empty() && machine.locked().is_null());
    assert!(!machine.read("PklProject").contains("tfrandom"));
}

#[test]
fn a_clone_installs_the_locked_package_and_no_other() {
    let Some(program) = random() else { return };
    let first = Machine::with_project();
    first.publish("mirror", "3.9.0", &program);
    first.run("provider add random --mirror mirror").ok();

    let clone = first.cloned();
    clone.fails("plan", "run `formwork plugin install`");
    fs::write(clone.publish("changed", "3.9.0", &program).join("extra"), "").expect("written");
    clone.fails("provider install --mirror changed", "is not in `./formwork.lock`");
    assert!(clone.plugins().is_empty());
    clone.publish("mirror", "3.9.0", &program);
    clone.publish("mirror", "3.10.0", &program);
    clone.run("provider install --mirror mirror").ok();
    assert_eq!(clone.read("formwork.lock"), first.read("formwork.lock"));
    clone.run("validate").ok();

    let copy = ".formwork-schemas/tfrandom/pet/pet.pkl";
    let before = clone.read(copy);
    clone.0.write(copy, "edited");
    clone.run("init").ok();
    assert_eq!(clone.read(copy), before);

    let other = first.cloned();
    fs::write(other.publish("changed", "3.9.0", &program).join("extra"), "").expect("written");
    other.run("provider install --mirror changed --add-checksum").ok();
    assert_eq!(other.locked()["provider"]["hashes"].as_array().map(Vec::len), Some(2));
    other.0.write("formwork.lock", first.read("formwork.lock"));
    other.fails("validate", "the installed package has another checksum");
}

#[test]
fn terraforms_lock_file_and_providers_are_used() {
    let Some(program) = random() else { return };
    let machine = Machine::with_project();
    for version in ["3.9.0", "3.10.0"] {
        machine.publish(".terraform/providers", version, &program);
    }
    let lock = |hashes: &str| {
        let body = format!("version = \"3.9.0\"\nconstraints = \"~> 3.5\"\nhashes = [{hashes}]");
        machine.0.write(
            ".terraform.lock.hcl",
            format!("provider \"registry.terraform.io/hashicorp/random\" {{\n{body}\n}}\n"),
        );
    };
    lock("\"h1:other\"");
    machine.fails("provider add hashicorp/random", "is not in `./.terraform.lock.hcl`");
    lock("");
    machine.run("provider add hashicorp/random").ok();
    let locked = machine.locked();
    assert_eq!((&locked["version"], &locked["provider"]["constraint"]), (&"3.9.0".into(), &"~> 3.5".into()));
    machine.cloned().fails("provider install", "pass `--mirror DIR`, or name a registry");
}

#[test]
fn a_template_uses_a_provider_that_gets_only_its_variables() {
    let Some(program) = random() else { return };
    let machine = Machine::new();
    machine.script("wrapper", &format!("env > \"$HOME/seen\"\nexec '{}'", program.display()));
    machine.run("provider add hashicorp/random@1.0.0 --path wrapper").ok();
    machine.run("provider add hashicorp/random --env EXTRA_* --mirror .").ok();
    machine.0.write("names.yaml", TEMPLATE);
    let variables =
        [("RANDOM_A", "1"), ("EXTRA_B", "2"), ("OTHER_TOKEN", "canary"), ("JWT_SECRET", &"c".repeat(32))];
    let created =
        machine.run_with("create-formation --name names --template-path names.yaml", &variables).ok();
    assert_eq!(created.json()["outputs"]["name"].as_str().map(|name| name.split('_').count()), Some(7));
    let seen = machine.read("seen");
    assert!(
        ["RANDOM_A=1", "EXTRA_B=2", "HTTPS_PROXY="].iter().all(|variable| seen.contains(variable)),
        "{seen}"
    );
    assert!(!seen.contains("canary") && !seen.contains("JWT_SECRET"), "{seen}");
    machine.fails("provider remove random", "1 TFRANDOM::Integer::Integer");
    assert!(machine.run("formation-schema").ok().stdout.contains("TFRANDOM::Pet::Pet"));
}

#[test]
fn an_azure_provider_gets_the_token_request_of_a_ci_job() {
    let Some(program) = random() else { return };
    let machine = Machine::new();
    machine.script("wrapper", &format!("env > \"$HOME/seen\"\nexec '{}'", program.display()));
    machine.run("provider add hashicorp/azurerm@1.0.0 --path wrapper").ok();
    machine.0.write("names.yaml", TEMPLATE.replace("TFRANDOM", "TFAZURERM"));
    let passed = ["ACTIONS_ID_TOKEN_REQUEST_URL", "ACTIONS_ID_TOKEN_REQUEST_TOKEN", "SYSTEM_ACCESSTOKEN"]
        .map(|name| (name, "the-jobs-own"));
    let withheld = ["ACTIONS_RUNTIME_TOKEN", "GITHUB_TOKEN"].map(|name| (name, "canary"));
    machine
        .run_with(
            "create-formation --name names --template-path names.yaml",
            &[&passed[..], &withheld].concat(),
        )
        .ok();
    let seen = machine.read("seen");
    assert!(seen.matches("=the-jobs-own").count() == 3 && !seen.contains("canary"), "{seen}");
    machine.fails(
        "provider add hashicorp/azurerm --mirror . --env ACTIONS_ID_TOKEN_REQUEST_TOKEN",
        "only the providers of Azure get it",
    );
}

#[test]
fn a_provider_that_runs_a_kubeconfigs_credential_program_gets_all_but_formworks_variables() {
    let Some(program) = random() else { return };
    let machine = Machine::new();
    machine.script("wrapper", &format!("env > \"$HOME/seen\"\nexec '{}'", program.display()));
    machine.run("provider add hashicorp/helm@1.0.0 --path wrapper").ok();
    machine.0.write("names.yaml", TEMPLATE.replace("TFRANDOM", "TFHELM"));
    let secret = "canary".repeat(6);
    let variables = [
        ("AWS_PROFILE", "prod"),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "canary"),
        ("JWT_SECRET", &secret),
        ("TF_TOKEN_registry_example_com", "canary"),
        ("PGPASSWORD", "canary"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "key=canary"),
    ];
    machine.run_with("create-formation --name names --template-path names.yaml", &variables).ok();
    let seen = machine.read("seen");
    assert!(seen.contains("AWS_PROFILE=prod") && !seen.contains("canary"), "{seen}");
    assert!(!seen.contains("FORMWORK_"), "{seen}");
}

#[test]
fn a_provider_that_trusts_one_command_refuses_another() {
    let Some(program) = random() else { return };
    let machine = Machine::new();
    let file = machine.0.path().join("certificate");
    let (file, program) = (file.display(), program.display());
    machine.script("records", &format!("echo \"$PLUGIN_CLIENT_CERT\" > '{file}'\nexec '{program}'"));
    machine.run("provider add hashicorp/first@1.0.0 --path records").ok();
    assert!(machine.read("certificate").starts_with("-----BEGIN CERTIFICATE-----"));

    machine.script("reuses", &format!("export PLUGIN_CLIENT_CERT=\"$(cat '{file}')\"\nexec '{program}'"));
    machine.fails("provider add hashicorp/second@1.0.0 --path reuses", "`reuses` was not installed");
}

#[test]
fn bad_input_is_one_error_and_installs_nothing() {
    let machine = Machine::new();
    machine.script("chatty", "echo hello");
    machine.publish("mirror", "3.9.0", &machine.0.path().join("chatty"));
    let lines = [
        "provider add ../random --mirror mirror",
        "provider add random@^3 --mirror mirror",
        "provider add random@4 --mirror mirror",
        "provider add acme/other --mirror mirror",
        "provider add random --mirror nowhere",
        "provider add random --mirror mirror --as local",
        "provider add random --mirror mirror --as My-Name",
        "provider add random --mirror mirror --env FORMWORK_TOKEN",
        "provider add random --path missing",
        "provider add random --path chatty",
        "provider install --mirror mirror",
        "provider upgrade random --mirror mirror",
        "provider remove random",
    ];
    let shown = lines.map(|line| format!("$ formwork {line}\n{}", machine.run(line).exits(1).stderr));
    crate::golden!("provider errors", without_checksums(&shown.join("\n")));
    assert!(machine.plugins().is_empty(), "{:?}", machine.plugins());
}

#[test]
fn a_clone_installs_an_unsigned_provider_by_its_locked_checksum() {
    let Some(program) = random() else { return };
    let first = Machine::with_project();
    let server = registry(&program);
    let add = format!("provider add random --registry {}", server.url());
    first.fails(&add, "pass `--allow-unsigned`");
    first.run(&format!("{add} --allow-unsigned")).ok();
    assert!(first.read("formwork.lock").contains(&format!("zh:{}", "a".repeat(64))), "the other platform");

    let clone = first.cloned();
    let installed = clone.run(&format!("provider install --registry {}", server.url())).ok();
    assert!(installed.stderr.contains("3.9.0 is not signed"), "{}", installed.stderr);
    assert_eq!(clone.read("formwork.lock"), first.read("formwork.lock"));
}

#[test]
fn the_cli_configuration_chooses_the_sources() {
    let Some(program) = random() else { return };
    let machine = Machine::with_project();
    let configure =
        |methods: &str| machine.0.write(".terraformrc", format!("provider_installation {{\n{methods}\n}}\n"));
    configure("oci_mirror {}");
    machine.fails("provider add random", "`oci_mirror` needs a `repository_template`");
    configure("filesystem_mirror {\npath = \"mirror\"\nexclude = [\"*/random\"]\n}");
    machine.fails("provider add random", "excludes it from every source");
    configure("filesystem_mirror { path = \"mirror\" }");
    machine.publish("mirror", "3.9.0", &program);
    machine.run("provider add random").ok();
    assert_eq!(machine.locked()["provider"]["origin"], "mirror");
}

#[test]
fn the_plugin_cache_gives_only_a_locked_package() {
    let Some(program) = random() else { return };
    let first = Machine::with_project();
    let server = registry(&program);
    let cache = first.0.path().join("cache");
    let downloads = |machine: &Machine, line: &str| {
        let line = format!("provider {line} --allow-unsigned --registry {}", server.url());
        machine.run_with(&line, &[("TF_PLUGIN_CACHE_DIR", cache.to_str().expect("text"))]).ok();
        server.take_requests().iter().any(|request| request.target() == "/zip")
    };
    first.publish("cache", "3.1.0", &program);
    assert!(downloads(&first, "add random"));
    let locked = first.locked();
    assert_eq!((&locked["version"], &locked["provider"]["origin"]), (&"3.9.0".into(), &"registry".into()));

    let package = cache
        .join("registry.opentofu.org/hashicorp/random/3.9.0")
        .join(formwork_provider_install::platform());
    fs::create_dir_all(&package).expect("created");
    assert!(downloads(&first.cloned(), "install"), "the cached package is empty");
    fs::write(package.join("terraform-provider-random"), "other").expect("written");
    assert!(downloads(&first.cloned(), "install"), "it has another checksum");
    fs::write(package.join("terraform-provider-random"), wrapper(&program)).expect("written");
    assert!(!downloads(&first.cloned(), "install"));
    assert!(downloads(&first.cloned(), "install --add-checksum"), "nothing would verify it");
    assert!(downloads(&Machine::new(), "add random@3.9.0"), "there is no lock");
}

#[test]
fn retries_and_the_registrys_warnings_are_shown() {
    let server = Server::scripted(vec![
        Response::ok(r#"{"providers.v1": "/v1/"}"#),
        Response::new(503, ""),
        Response::json(
            json!({ "versions": null, "warnings": ["It has moved to acme/new.\u{1b}[2J"] }).to_string(),
        ),
    ]);
    let ran = Machine::new().run(&format!("provider add acme/old --registry {}", server.url())).exits(1);
    crate::golden!("provider warnings", without_checksums(&ran.stderr.replace(server.url(), "[registry]")));
}

#[test]
fn a_registry_gets_its_own_token_from_a_variable_or_a_login() {
    let machine = Machine::new();
    let server = Server::answering(|_| Response::new(401, ""));
    let host = format!("localhost:{}", server.address().port());
    let sent = |variables: &[(&str, &str)]| {
        let ran =
            machine.run_with(&format!("provider add acme/demo --registry http://{host}"), variables).exits(1);
        assert!(ran.stderr.contains("`TF_TOKEN_") && !ran.stderr.contains("canary"), "{}", ran.stderr);
        server.take_requests()[0].header("authorization").map(str::to_owned)
    };
    fs::create_dir_all(machine.0.path().join(".terraform.d")).expect("created");
    let save = |text: String| machine.0.write(".terraform.d/credentials.tfrc.json", text);
    let login = |host: &str| json!({ "credentials": { host: { "token": "canary1" } } }).to_string();
    save(login("localhost"));
    assert_eq!(sent(&[("TF_TOKEN_example_com", "canary2")]), None, "they are for another port and host");
    save(login(&host).replace('}', ""));
    assert_eq!(sent(&[]), None);
    save(login(&host));
    assert_eq!(sent(&[]).as_deref(), Some("Bearer canary1"));
    assert_eq!(sent(&[("TF_TOKEN_LOCALHOST", "canary2")]).as_deref(), Some("Bearer canary2"));
}
