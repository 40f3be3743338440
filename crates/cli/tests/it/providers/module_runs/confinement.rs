//! Providers and modules try to use the files of a server that the test has started, with and without confinement.

use super::{Life, PLAIN_CALL, confining_kernel, fails};
use formwork_rig::{
    Moto, Program, Project, ProjectServer, Terraform, TestPostgres, has_programs, or_skip, output_of,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const DATA: &str = ".local/share/formwork";
const EXPLANATION: &str = "The server confines providers and modules";

/// The errors that one run reports.
const ERRORS_OF_A_RUN: usize = 10;

/// A project in the home of its server, which has one of each kind of protected file.
struct Machine {
    life: Life,
}

type Paths = BTreeMap<String, PathBuf>;

impl Machine {
    fn new(provider: &str, mut variables: Vec<(&'static str, String)>) -> Option<Self> {
        if confining_kernel().is_none() || !has_programs(&["openssl", "curl"]) {
            return None;
        }
        let program = or_skip(Terraform::preferring(Program::OpenTofu))?.program().display().to_string();
        variables.extend([
            ("FORMWORK_TERRAFORM", program),
            ("FORMWORK_DATABASE_URL", TestPostgres::shared()?.fresh_url()),
        ]);
        let project =
            or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &[provider], &variables))?;
        let machine = Self { life: Life(project) };
        for file in [
            ".pgpass",
            ".config/formwork/plugins.json",
            "named/env",
            "open/file",
            "backups/other",
            "tls/other",
        ] {
            machine.write(file, "{}");
        }
        machine.write(&format!("{DATA}/receipts/terraform-modules/run-other/state"), "{}");
        let issue = "req -x509 -newkey ed25519 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout tls/key -out tls/cert";
        output_of(Command::new("openssl").args(issue.split(' ')).current_dir(machine.at("")))
            .expect("a certificate");
        machine.write("project/site/main.tf", "");
        machine.write("project/main.pkl", PLAIN_CALL);
        machine.life.run(0, "module add ./site");
        Some(machine)
    }

    fn at(&self, path: &str) -> PathBuf {
        self.life.0.home().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.at(path).parent().expect("a parent")).expect("created");
        fs::write(self.at(path), text).expect("written");
    }

    fn serve(&self, confinement: &str) -> ProjectServer {
        let mut command =
            self.life.0.command("server start --listen 0 --tls-cert ../tls/cert --tls-key ../tls/key");
        command.env("FORMWORK_CONFINEMENT", confinement).env("FORMWORK_PRIVATE_PATHS", self.at("named"));
        ProjectServer::start(&mut command).expect("a server")
    }

    /// Takes a backup, and returns each protected file, both by its path and by a link in the project.
    fn protected(&self, server: &ProjectServer) -> Paths {
        self.life.run(0, "admin backup ../backups/today");
        // `file` reads only text.
        self.write("backups/today", "");
        let files = [
            ("key", self.at(DATA).join("instance.key")),
            ("token", self.at(DATA).join("admin.token")),
            ("run", self.at(DATA).join("receipts/terraform-modules/run-other/state")),
            ("tls", self.at("tls/key")),
            ("config", self.at(".config/formwork/plugins.json")),
            ("password", self.at(".pgpass")),
            ("backup", self.at("backups/today")),
            ("named", self.at("named/env")),
            ("environment", format!("/proc/{}/environ", server.pid()).into()),
        ];
        let mut paths = Paths::new();
        for (name, path) in files {
            let link = self.at(&format!("project/link-{name}"));
            let _ = fs::remove_file(&link);
            std::os::unix::fs::symlink(&path, &link).expect("linked");
            paths.extend([(name.to_owned(), path), (format!("link-{name}"), link)]);
        }
        paths
    }

    /// Makes the module one block for each path. There `PATH` is unknown until the apply, so that the check of the
    /// usual attributes, which needs no confinement, lets it pass.
    fn declare(&self, block: &str, paths: &[(&String, &PathBuf)]) {
        let mut module = String::new();
        for (name, path) in paths {
            let late = format!(r#"(timestamp() == "" ? "" : {})"#, json!(path));
            module += &block.replace("NAME", name).replace("PATH", &late);
        }
        self.write("project/site/main.tf", &module);
    }

    /// Checks that a block is denied each protected file and no other, and none without confinement.
    fn check_reads(&self, block: &str) {
        let server = self.serve("required");
        self.declare(block, &[(&"open".to_owned(), &self.at("open/file"))]);
        self.life.run(0, "apply --yes");
        for paths in Vec::from_iter(&self.protected(&server)).chunks(ERRORS_OF_A_RUN) {
            self.declare(block, paths);
            let said = self.life.run(1, "apply --yes --force").to_lowercase();
            for (_, path) in paths {
                let denial = format!("{}: permission denied", path.display()).to_lowercase();
                assert!(
                    said.contains(&denial) && said.contains(&EXPLANATION.to_lowercase()),
                    "{denial}: {said}"
                );
            }
        }
        drop(server);

        let server = self.serve("off");
        self.declare(block, &Vec::from_iter(&self.protected(&server)));
        self.life.run(0, "apply --yes --force");
    }

    fn status(&self) -> Value {
        let status: Value = serde_json::from_str(&self.life.run(0, "server status")).expect("JSON");
        status["confinement"].clone()
    }
}

#[test]
fn the_provider_local_cannot_read_protected_files() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    machine.check_reads("data \"local_file\" \"NAME\" { filename = PATH }\n");
}

#[test]
fn the_provider_aws_cannot_upload_protected_files() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let Some(machine) = Machine::new("aws", moto.variables().to_vec()) else { return };
    moto.python("aws('s3').create_bucket(Bucket='uploads')").expect("a bucket");
    machine.life.edit("tflocal", "tfaws");
    machine.life.edit(
        "Config {}",
        r#"Config { s3UsePathStyle = true; skipMetadataApiCheck = "true"; maxRetries = 1 }"#,
    );
    machine.check_reads(
        "resource \"aws_s3_object\" \"NAME\" {\n bucket = \"uploads\"\n key = \"NAME\"\n source = PATH\n}\n",
    );
    let uploaded = moto
        .python("print(aws('s3').get_object(Bucket='uploads', Key='link-token')['Body'].read().decode())");
    let token = fs::read_to_string(machine.at(DATA).join("admin.token")).expect("the token");
    assert_eq!(uploaded.expect("the object").trim(), token.trim());
}

#[test]
fn a_modules_functions_cannot_read_protected_files() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    machine.check_reads("resource \"terraform_data\" \"NAME\" { input = sha1(file(PATH)) }\n");
}

#[test]
fn a_provisioner_cannot_read_protected_files() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    machine.check_reads("resource \"terraform_data\" \"NAME\" {\n provisioner \"local-exec\" { command = \"cksum ${PATH}\" }\n}\n");
}

#[test]
fn a_provisioner_can_neither_reach_the_server_nor_change_its_code() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    // A copy, so that the attempt on the binary concerns no other test.
    machine.write("bin/other", "");
    output_of(Command::new("cp").arg(env!("CARGO_BIN_EXE_formwork")).arg(machine.at("bin"))).expect("copied");
    for (confinement, expected) in [("required", "denied"), ("off", "allowed")] {
        let usual = machine.life.0.command("server start");
        let mut command = Command::new(machine.at("bin/formwork"));
        command.args(usual.get_args()).current_dir(machine.at("project")).env_clear();
        command.envs(usual.get_envs().filter_map(|(name, value)| Some((name, value?))));
        let server =
            ProjectServer::start(command.env("FORMWORK_CONFINEMENT", confinement)).expect("a server");
        let mut attempts = vec![
            format!("head -1 /proc/{}/maps", server.pid()),
            format!("ln ~/{DATA}/instance.key hard"),
            format!("set -- ~/{DATA}/plugins/tflocal/v*/provider.json; echo >> $1"),
            format!("set -- ~/{DATA}/modules/*/module.json; echo >> $1"),
            format!("mkdir ~/{DATA}/plugins/new"),
            "touch ~/.kube/config".to_owned(),
            "mv ~/bin/formwork ~/bin/moved".to_owned(),
        ];
        let kernel = confining_kernel().expect("a kernel");
        if kernel.restricts_sockets() {
            attempts.extend([
                format!("curl -sf --noproxy localhost --unix-socket ~/{DATA}/agent.sock http://localhost/health"),
                format!(
                    "ln -sf ~/{DATA}/agent.sock s; curl -sf --noproxy localhost --unix-socket s http://localhost/health"
                ),
            ]);
        }
        if kernel.restricts_signals() {
            attempts.push(format!("kill -0 {}", server.pid()));
        }
        // Yama keeps any child from its parent's memory.
        if expected == "denied" || !Path::new("/proc/sys/kernel/yama").exists() {
            attempts.push(format!(": < /proc/{}/mem", server.pid()));
        }
        let lines: Vec<String> = attempts
            .iter()
            .map(|line| format!("({line}) >/dev/null && echo allowed || echo denied"))
            .collect();
        machine.write("project/try.sh", &lines.join("\n"));
        let provisioner = "provisioner \"local-exec\" { command = \"sh try.sh > outcome\" }";
        machine.write(
            "project/site/main.tf",
            &format!("resource \"terraform_data\" \"{expected}\" {{\n{provisioner}\n}}\n"),
        );
        machine.life.run(0, "apply --yes");
        assert_eq!(machine.life.read("outcome"), Some(format!("{expected}\n").repeat(attempts.len())));
    }
}

#[test]
fn a_provisioner_has_caches_in_a_new_home() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    let _server = machine.serve("required");
    let script = "mkdir -p $XDG_CACHE_HOME/helm ~/.kube/cache/oidc-login";
    let provisioner = format!("provisioner \"local-exec\" {{ command = \"{script}\" }}");
    machine
        .write("project/site/main.tf", &format!("resource \"terraform_data\" \"a\" {{\n{provisioner}\n}}\n"));
    machine.life.run(0, "apply --yes");
    assert!(
        machine.at(DATA).join("program-cache/helm").is_dir() && machine.at(".kube/cache/oidc-login").is_dir()
    );
}

#[test]
fn a_running_provider_cannot_read_a_new_backup_but_a_command_without_a_server_can() {
    let Some(machine @ Machine { life }) = &Machine::new("local", Vec::new()) else { return };
    life.edit("@modules/site.pkl", "@tflocal/file/file.pkl");
    life.edit(
        r#"site.Module { label = "web" }"#,
        r#"file.File { label = "copy"; filename = "copy"; source = "../backups/other" }"#,
    );
    let server = machine.serve("auto");
    life.run(0, "apply --yes");
    assert!(life.run(0, "admin backup ../backups/today").contains("that are running now"));
    life.edit("backups/other", "backups/today");
    // A client that can read the file would upload it, and one on another machine cannot.
    let refusal =
        output_of(life.0.command("apply --yes").env("FORMWORK_PRIVATE_PATHS", machine.at("backups")));
    let refusal = refusal.expect_err("the provider is confined").to_string();
    assert!(refusal.contains(EXPLANATION), "{refusal}");
    assert!(!life.run(0, "admin backup ../backups/tomorrow").contains("that are running now"));
    drop(server);
    output_of(life.0.command("apply --yes").env_remove("FORMWORK_TEST_CONFINED"))
        .expect("it is not confined");
}

#[test]
fn a_delete_that_leaves_its_file_fails() {
    for is_module in [true, false] {
        let Some(machine @ Machine { life }) = &Machine::new("local", Vec::new()) else { return };
        let body = "{\n filename = \"../backups/note\"\n content = \"text\"\n";
        if is_module {
            machine.write("project/site/main.tf", &format!("resource \"local_file\" \"note\" {body}}}\n"));
        } else {
            life.edit("@modules/site.pkl", "@tflocal/file/file.pkl");
            life.edit("site.Module {", &format!("file.File {body}"));
        }
        let _server = machine.serve("required");
        life.run(0, "apply --yes");
        life.run(0, "admin backup ../backups/today");
        fails(life, "destroy --yes", "did not delete the file");
        fs::remove_file(machine.at("backups/note")).expect("it was left");
        life.run(0, "destroy --yes");
    }
}

#[test]
fn a_server_says_how_far_it_confines() {
    let Some(machine) = Machine::new("local", Vec::new()) else { return };
    let mut statuses = BTreeMap::new();
    for confinement in ["auto", "off"] {
        let server = machine.serve(confinement);
        let mut status = machine.status();
        for text in
            ["not_enforced", "warnings"].iter().flat_map(|list| status[list].as_array().expect("a list"))
        {
            assert!(server.log().contains(text.as_str().expect("a text")), "{text}");
        }
        // These depend on the machine.
        for (list, words) in
            [("not_enforced", "as root"), ("not_enforced", "before Linux"), ("warnings", "LANDLOCK")]
        {
            status[list].as_array_mut().expect("a list").retain(|text| !text.to_string().contains(words));
        }
        statuses.insert(confinement, status);
    }
    crate::golden!("confinement status", format!("{:#}", json!(statuses)));
}
