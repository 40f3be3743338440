//! Runs of the real `tofu` with a real provider, whose starts a script records.

use super::Lifetime;
use crate::installed::{Installed, Settings};
use crate::module::TYPE;
use crate::module::manifest::{FILES, FORMAT, MANIFEST_FILE};
use crate::module::runner::Runner;
use crate::{Launch, fetch_schema};
use formwork_core_model::provider_work::RUNNING_OPERATIONS;
use formwork_model::{InstanceKey, Json, Secret, Timestamp, sha256_hex};
use formwork_plugin::{
    CallContext, CreateRequest, OperationStatus, Opinion, PlanChangeRequest, PluginError, ProgressResult,
    ReadRequest, Receipts, ResourcePlugin as _, StatusRequest, WithPrivate,
};
use formwork_rig::{Program, Terraform, or_skip};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;

const FILE: &str = "resource \"local_file\" \"a\" {\n  filename = \"a.txt\"\n  content = \"a\"\n}\n";
const KEY: &str = "resource \"tls_private_key\" \"a\" {\n  algorithm = \"ED25519\"\n}\n";

/// A machine with one provider.
struct Machine {
    home: TempDir,
    provider: &'static str,
    program: PathBuf,
    checksum: String,
}

impl Machine {
    async fn with(provider: &'static str) -> Option<Self> {
        Self::running_in(Program::OpenTofu, provider).await
    }

    async fn running_in(program: Program, provider: &'static str) -> Option<Self> {
        let terraform = or_skip(Terraform::preferring(program))?;
        let binary = or_skip(terraform.provider(provider))?;
        let home = tempfile::tempdir().expect("a directory");
        for directory in ["receipts", "work/other"] {
            fs::create_dir_all(home.path().join(directory)).expect("created");
        }
        let script = home.path().join("provider");
        let text =
            format!("#!/bin/sh\necho $$ >>'{}/pids'\nexec '{}'\n", home.path().display(), binary.display());
        // Another process writes the script: a descriptor of ours could leak into a child and make the file busy.
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", r#"printf %s "$1" >"$0" && chmod 700 "$0""#]).arg(&script).arg(&text);
        assert!(shell.status().expect("a shell").success());
        let settings = Settings {
            address: format!("registry.opentofu.org/hashicorp/{provider}"),
            version: "2.0.0".to_owned(),
            hash: "h1:one".to_owned(),
            binary: script,
            plugin: "tf".to_owned(),
            namespace: "TF".to_owned(),
            environment: Vec::new(),
        };
        let schema = fetch_schema(&Launch::new(binary, provider)).await.expect("a schema");
        Installed::write(&home.path().join("plugin"), settings, &schema).expect("an installation");
        Some(Self { home, provider, program: terraform.program(), checksum: sha256_hex(text.as_bytes()) })
    }

    /// A plugin, as a command would start it. Its processes stay however slow the test is.
    async fn runner(&self) -> Runner {
        let home = self.home.path();
        let program = json!({ "sha256": self.checksum, "stamp": "" });
        let surroundings = json!({
            "modules": home.join("modules"),
            "directory": home.join("work"),
            "providers": [{ "directory": home.join("plugin"), "environment": {}, "program": program }],
        });
        let hour = Duration::from_secs(3600);
        let runner = Runner::new(
            serde_json::from_value(surroundings).expect("surroundings"),
            Some(self.program.clone().into()),
            Lifetime { idle: hour, longest: hour },
            crate::options::ModuleLimits::default(),
        );
        let receipts =
            Receipts::new(home.join("receipts"), InstanceKey::from_bytes([7; 32]), "scope".to_owned());
        runner.attach_receipts(receipts).await.expect("receipts");
        runner
    }

    /// Installs a module, and returns the properties of a call.
    fn call(&self, text: &str, aliases: &[&str]) -> Secret<Json> {
        let checksum = sha256_hex(text.as_bytes());
        let directory = self.home.path().join("modules").join(&checksum);
        fs::create_dir_all(directory.join(FILES).join("main")).expect("created");
        fs::write(directory.join(FILES).join("main/main.tf"), text).expect("written");
        let provider = json!({ "name": self.provider, "source": self.provider, "aliases": aliases });
        let manifest = json!({ "format": FORMAT, "directory": "main", "providers": [provider] });
        fs::write(directory.join(MANIFEST_FILE), manifest.to_string()).expect("written");
        Secret::new(json!({ "source": "./module", "checksum": checksum }))
    }

    fn started(&self) -> Vec<Pid> {
        let pids = fs::read_to_string(self.home.path().join("pids")).unwrap_or_default();
        pids.lines().filter_map(|line| Pid::from_raw(line.parse().ok()?)).collect()
    }

    fn running(&self) -> usize {
        self.started().into_iter().filter(|pid| test_kill_process(*pid).is_ok()).count()
    }
}

fn context(project: &str) -> CallContext {
    CallContext::observing(project.into(), "actor".into(), Timestamp::default())
}

fn target(config: &Json) -> Secret<Json> {
    Secret::new(json!({ "Targets": { "only": { "Namespace": "TF", "Config": config } } }))
}

async fn plan(
    runner: &Runner,
    project: &str,
    target: &Secret<Json>,
    call: &Secret<Json>,
) -> Result<Opinion, PluginError> {
    runner
        .plan_change(&context(project), PlanChangeRequest::new(TYPE.into(), target.clone(), call.clone()))
        .await
}

/// Creates a call, and waits for the end of its run.
async fn create(
    runner: &Runner,
    operation: Option<&str>,
    target: &Secret<Json>,
    properties: Secret<Json>,
) -> WithPrivate<ProgressResult> {
    let context = CallContext { operation: operation.map(Into::into), ..context("one") };
    let request = CreateRequest {
        resource_type: TYPE.into(),
        properties,
        target_config: target.clone(),
        secret_paths: Vec::new(),
    };
    let mut answer = runner.create_with_private(&context, request).await.expect("an answer");
    while answer.result.operation_status == OperationStatus::InProgress {
        let request = StatusRequest {
            resource_type: TYPE.into(),
            request_id: answer.result.request_id.expect("a request id"),
            native_id: None,
            target_config: target.clone(),
        };
        answer = runner.status_with_private(&context, request).await.expect("an answer");
    }
    answer
}

#[track_caller]
fn assert_planned(answer: Result<Opinion, PluginError>) {
    let opinion = answer.expect("an opinion");
    assert_eq!(opinion.problems, []);
    assert!(opinion.changes.len() > 1);
}

#[tokio::test]
async fn runs_share_a_provider_only_within_a_project_a_request_a_configuration_and_a_directory() {
    let Some(machine) = Machine::with("tls").await else { return };
    let runner = machine.runner().await;
    let plain = target(&json!({}));
    let first = machine.call(KEY, &[]);
    let second = machine.call(&KEY.replace("\"a\"", "\"b\""), &[]);
    let answers = tokio::join!(plan(&runner, "one", &plain, &first), plan(&runner, "one", &plain, &second));
    assert_planned(answers.0);
    assert_planned(answers.1);
    assert_eq!(machine.started().len(), 2, "one for the schema, and one for both calls");

    assert_planned(plan(&runner, "two", &plain, &first).await);
    assert_eq!(machine.started().len(), 3);
    assert_planned(plan(&runner, "one", &target(&json!({ "proxy": { "from_env": false } })), &first).await);
    assert_eq!(machine.started().len(), 4);
    assert_planned(plan(&runner, "one", &target(&json!({ "workingDirectory": "other" })), &first).await);
    assert_eq!(machine.started().len(), 5);
    let mut later = plain.expose().clone();
    later[super::REQUEST] = 2.into();
    assert_planned(plan(&runner, "one", &Secret::new(later), &first).await);
    assert_eq!(machine.started().len(), 6);
    runner.shut_down().await;
    assert_eq!(machine.running(), 0);

    let next = machine.runner().await;
    assert_planned(plan(&next, "one", &plain, &first).await);
    assert_eq!(machine.started().len(), 7, "the schema is stored");
    next.shut_down().await;
}

#[tokio::test]
async fn each_configuration_in_a_run_has_its_own_process() {
    let Some(machine) = Machine::running_in(Program::Terraform, "tls").await else { return };
    let runner = machine.runner().await;
    let text = r#"
terraform {
  required_providers {
    tls = { source = "hashicorp/tls", version = "~> 2.0", configuration_aliases = [tls.far] }
  }
}
resource "tls_private_key" "far" {
  provider  = tls.far
  algorithm = "ED25519"
}
"#;
    let both = Secret::new(json!({ "Targets": {
        "tls": { "Namespace": "TF", "Config": {} },
        "tls.far": { "Namespace": "TF", "Config": { "proxy": { "from_env": false } } },
    } }));
    assert_planned(plan(&runner, "one", &both, &machine.call(&format!("{text}{KEY}"), &["far"])).await);
    assert_eq!(machine.started().len(), 4, "for the schema, for validations, and for each configuration");

    let newer = machine.call(&text.replace("~> 2.0", ">= 3.0"), &["far"]);
    let refused = plan(&runner, "one", &both, &newer).await.expect("an opinion");
    assert!(refused.problems[0].message.contains(">= 3.0"), "{:?}", refused.problems);
    runner.shut_down().await;
}

#[tokio::test]
async fn a_run_that_loses_a_shared_provider_is_repeated_with_its_own() {
    let Some(machine) = Machine::with("local").await else { return };
    let runner = machine.runner().await;
    let crash = r#"
data "local_command" "crash" {
  command   = "/bin/sh"
  arguments = ["-c", "test -e crashed || { : >crashed; kill -s KILL $PPID; }"]
}
"#;
    let call = machine.call(&format!("{crash}{FILE}"), &[]);
    assert_planned(plan(&runner, "one", &target(&json!({})), &call).await);
    assert!(machine.home.path().join("work/crashed").exists());
    runner.shut_down().await;
}

#[tokio::test]
async fn an_apply_has_its_own_provider_and_the_next_read_a_new_one() {
    let Some(machine) = Machine::with("local").await else { return };
    let runner = machine.runner().await;
    let context = context("one");
    let target_config = target(&json!({}));
    let properties = machine.call(FILE, &[]);
    assert_planned(plan(&runner, "one", &target_config, &properties).await);

    let answer = create(&runner, None, &target_config, properties).await;
    assert_eq!(answer.result.status_message, None);
    assert_eq!(answer.result.resource_properties.expect("properties")["$selfContained"], true);
    assert_eq!(fs::read_to_string(machine.home.path().join("work/a.txt")).expect("the file"), "a");
    assert_eq!(machine.started().len(), 3, "for the schema, the plan and the apply");

    let request = ReadRequest {
        resource_type: TYPE.into(),
        native_id: answer.result.native_id.expect("an id"),
        target_config,
        redact_sensitive: true,
        prior_properties: None,
    };
    let read = runner.read_with_private(&context, request, answer.private).await.expect("an answer");
    let properties = read.result.resource_properties.expect("properties");
    assert_eq!(properties["resources"]["local_file.a"]["content"], "a");
    assert_eq!(machine.started().len(), 4);
    runner.shut_down().await;
}

#[tokio::test]
async fn the_runs_of_an_operation_share_a_provider_without_a_bridge() {
    let Some(machine) = Machine::with("local").await else { return };
    let runner = machine.runner().await;
    let marks = machine.home.path().join(RUNNING_OPERATIONS);
    fs::create_dir(&marks).expect("created");
    let mark = fs::File::create(marks.join("op_one")).expect("created");
    mark.lock_shared().expect("locked");
    for name in ["a.txt", "b.txt"] {
        let call = machine.call(&FILE.replace("a.txt", name), &[]);
        let answer = create(&runner, Some("op_one"), &target(&json!({})), call).await;
        assert_eq!(answer.result.status_message, None);
    }
    assert_eq!(machine.started().len(), 2, "one for the schema, and one for both calls");
    runner.shut_down().await;
    assert_eq!(machine.running(), 0);
}

#[tokio::test]
async fn the_plugin_clears_away_the_providers_of_a_dead_bridge() {
    let Some(machine) = Machine::with("local").await else { return };
    let sockets = machine.home.path().join("formwork-provider-left");
    let records = machine.home.path().join("tflocal/processes");
    for directory in [&sockets, &records] {
        fs::create_dir_all(directory).expect("created");
    }
    let record = records.join("formwork-provider-left");
    fs::write(&record, sockets.as_os_str().as_encoded_bytes()).expect("written");
    machine.runner().await.shut_down().await;
    assert!(!sockets.exists() && !record.exists());
}

#[tokio::test]
async fn a_create_whose_provider_is_killed_stays_in_doubt() {
    let Some(machine) = Machine::with("local").await else { return };
    let runner = machine.runner().await;
    let pipe = machine.home.path().join("work/pipe");
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().expect("it runs").success());
    let properties = machine.call(&FILE.replace("content = \"a\"", "source = \"pipe\""), &[]);
    let target = target(&json!({}));
    let crash = async {
        // The pipe opens once the provider reads it, which is in the middle of the create.
        let _writer = loop {
            match tokio::net::unix::pipe::OpenOptions::new().open_sender(&pipe) {
                Ok(writer) => break writer,
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        };
        kill_process(*machine.started().last().expect("a provider"), Signal::KILL).expect("a signal");
        std::future::pending::<WithPrivate<ProgressResult>>().await
    };
    let answer = tokio::select! {
        answer = create(&runner, None, &target, properties) => answer,
        never = crash => never,
    };
    let message = answer.result.status_message.expect("a failure");
    assert!(message.contains("may have created `local_file.a` without saving"), "{message}");
    assert_eq!(machine.running(), 0);
    runner.shut_down().await;
}

#[tokio::test]
async fn a_program_behind_a_version_manager_may_connect() {
    let Some(mut machine) = Machine::with("tls").await else { return };
    let shim = machine.home.path().join("shim");
    let text = format!("#!/bin/sh\n'{}' \"$@\"\nexit $?\n", machine.program.display());
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"printf %s "$1" >"$0" && chmod 700 "$0""#]).arg(&shim).arg(text);
    assert!(shell.status().expect("a shell").success());
    machine.program = shim;
    let runner = machine.runner().await;
    assert_planned(plan(&runner, "one", &target(&json!({})), &machine.call(KEY, &[])).await);
    assert_eq!(machine.started().len(), 2, "one for the schema, and one behind the proxy");
    runner.shut_down().await;
}
