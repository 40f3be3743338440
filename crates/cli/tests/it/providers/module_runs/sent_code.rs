//! A developer sends a local module to two servers that share a database, and on which no module is installed.

use super::{Life, PLAIN_CALL, confining_kernel, with_providers};
use crate::common::{Ran, finish, text, wait_for};
use formwork_rig::{Program, Project, ProjectServer, Terraform, TestPostgres, or_skip};
use serde_json::json;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::SystemTime;

const DEVELOPER: [&str; 3] = ["stacks:PlanStack", "stacks:ApplyStack", "stacks:ListStacks"];
const SEND: &str = "targets:SendCode";

struct Team {
    servers: Vec<ProjectServer>,
    machines: [Life; 2],
    checkout: Life,
    /// The one directory that the target is granted, which the variable `OUT` names.
    out: tempfile::TempDir,
}

impl Team {
    fn new(program: Program) -> Option<Self> {
        confining_kernel()?;
        let checkout = with_providers(program, &["local"], "", PLAIN_CALL)?;
        let out = tempfile::tempdir().expect("a directory");
        let variables = [
            ("FORMWORK_TERRAFORM", or_skip(Terraform::preferring(program))?.program().display().to_string()),
            ("FORMWORK_DATABASE_URL", TestPostgres::shared_with_password()?.fresh_url()),
            ("FORMWORK_INSTANCE_KEY", "5a".repeat(32)),
            ("FORMWORK_ALLOWED_PROVIDERS", "TERRAFORM,TFLOCAL".to_owned()),
            ("FORMWORK_SENT_CODE", "on".to_owned()),
            ("FORMWORK_ACCEPTED_RISKS", "unreviewed-code,host-sockets,signals".to_owned()),
            ("OUT", out.path().display().to_string()),
            ("PASSED", "to installed modules".to_owned()),
        ];
        let grants = json!({ "disk": { "environment": ["OUT"], "values": { "STAGE": "granted-to-disk" }, "write": [out.path()] }, "other": { "environment": ["PASSED"] } });
        let plugins = json!({ "terraform-modules": { "environment": ["PASSED"], "grants": grants } });
        let machines = [(); 2].map(|()| {
            let machine = Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &["local"], &variables)
                .expect("a machine");
            let config = machine.home().join(".config/formwork");
            fs::create_dir_all(&config).expect("created");
            fs::write(config.join("plugins.json"), plugins.to_string()).expect("written");
            Life(machine)
        });
        Some(Self { servers: machines.iter().map(serve).collect(), machines, checkout, out })
    }

    /// Creates a user who is no admin, and returns a login.
    fn user(&self, name: &str, actions: &[&str]) -> String {
        let admin = |line: &str| {
            let mut child =
                piped(self.machines[0].0.command(line)).stdin(Stdio::piped()).spawn().expect("it starts");
            let _ = child.stdin.take().expect("a pipe").write_all(b"a long password");
            finish(child).ok()
        };
        let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
        let policy = admin(&format!("create-policy --name {name} --document {document}")).json();
        let user = admin(&format!("create-user --username {name}")).json();
        admin(&format!("attach-user-policies {} --policy-id {}", text(&user, "id"), text(&policy, "id")));
        text(&admin(&format!("login --username {name}")).json(), "token").to_owned()
    }

    /// A command in the checkout, for one of the servers.
    fn command(&self, server: usize, token: &str, line: &str) -> Command {
        let socket = self.machines[server].0.home().join(".local/share/formwork/agent.sock");
        let mut command = piped(self.checkout.0.command(line));
        command.env("FORMWORK_URL", format!("unix:{}", socket.display())).env("FORMWORK_TOKEN", token);
        command
    }

    fn run(&self, server: usize, token: &str, line: &str) -> Ran {
        finish(self.command(server, token, line).spawn().expect("it starts"))
    }

    fn edit(&self, file: &str, text: &str) {
        fs::write(self.checkout.0.directory().join("site").join(file), text).expect("written");
    }

    fn written(&self, file: &str) -> String {
        fs::read_to_string(self.out.path().join(file)).unwrap_or_default()
    }
}

fn serve(machine: &Life) -> ProjectServer {
    ProjectServer::start(&mut machine.0.command("server start")).expect("a server")
}

fn piped(mut command: Command) -> Command {
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// A module that runs a script when it is created, and leaves a file when it is destroyed.
fn running(script: &str) -> String {
    format!(
        r#"resource "terraform_data" "run" {{
  triggers_replace = {0}
  provisioner "local-exec" {{ command = {0} }}
  provisioner "local-exec" {{
    when    = destroy
    command = "echo destroyed > $OUT/ran"
  }}
}}
"#,
        json!(script)
    )
}

#[test]
fn an_edit_is_reviewed_on_one_server_and_exactly_that_code_runs_on_the_other() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &[&DEVELOPER[..], &[SEND]].concat());
    let job = team.user("job", &[&DEVELOPER[..], &[SEND, "targets:SendCodeToGuardedTarget"]].concat());
    let approver = team.user("lead", &["stacks:*"]);
    team.edit("main.tf", &running("echo first > $OUT/ran"));
    let mut refusals = team.run(0, &approver, "plan").exits(5).stderr;
    team.run(0, &developer, "apply --yes").ok();
    team.machines[0].run(0, "review require --stack s");

    team.edit("main.tf", &running("echo approved > $OUT/ran"));
    team.edit("notes.txt", "a text that is nowhere else");
    refusals += &team.run(0, &developer, "plan").exits(5).stderr;
    crate::golden!("sent code refusals", refusals);
    let review = team.run(0, &job, "plan --submit --output-consumer machine").ok().json();
    let id = text(&review, "id");
    let shown = team.run(1, &approver, &format!("review show {id}")).ok().shown();
    assert!(shown.contains("edited `main.tf`, added `notes.txt`") && shown.contains("checksum"), "{shown}");
    team.run(1, &approver, &format!("review approve {id}")).ok();

    // The objects would be the same, and only the code differs.
    team.edit("notes.txt", "unapproved");
    for line in ["apply --yes".to_owned(), format!("apply --yes --review {id}")] {
        let ran = team.run(1, &job, &line);
        assert!(ran.code != Some(0) && ran.stderr.contains("review"), "{}", ran.shown());
    }
    assert_eq!(team.written("ran"), "first\n");
    team.edit("main.tf", &running("echo unapproved > $OUT/ran"));
    team.run(1, &approver, &format!("review apply {id}")).ok();
    assert_eq!(team.written("ran"), "approved\n");

    team.machines[0].run(0, "admin backup ../.local/backup");
    for plain in ["a text that is nowhere else", "YSB0ZXh0IHRoYXQgaXMgbm93aGVyZSBlbHNl"] {
        assert!(team.machines.iter().all(|machine| !machine.stores(plain)));
    }
    team.machines[1].run(0, "export terraform --stack s --out ../.local/exported");
    assert!(team.machines[1].stores("a text that is nowhere else"));
}

#[test]
fn at_landlock_3_sent_code_needs_the_accepted_risks_and_a_database_with_a_password() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let Some(trusting) = TestPostgres::shared() else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let restart = |team: &mut Team, version: &str, variables: &[(&str, &str)]| {
        team.servers.clear();
        let mut command = team.machines[0].0.command("server start");
        command.env("FORMWORK_TEST_LANDLOCK", version).envs(variables.iter().copied());
        team.servers.push(ProjectServer::start(&mut command).expect("a server"));
    };
    let socket = team.machines[0].0.home().join(".local/share/formwork/agent.sock");
    let first_user = format!(
        "curl -s -o /dev/null -w %%{{http_code}} --unix-socket {} -d {{}} http://localhost/api/v1/users/bootstrap",
        socket.display()
    );
    let cache = "mkdir -p $XDG_CACHE_HOME; ls $XDG_CACHE_HOME; touch $XDG_CACHE_HOME/left";
    team.edit("main.tf", &running(&format!("set -e; ({cache}; {first_user}) > $OUT/ran")));

    let mut refusals = String::new();
    for version in ["2", "3"] {
        restart(&mut team, version, &[("FORMWORK_ACCEPTED_RISKS", "unreviewed-code")]);
        refusals += &team.run(0, &developer, "plan").exits(5).stderr;
    }
    crate::golden!("sent code on older kernels", refusals);

    restart(&mut team, "3", &[("FORMWORK_SENT_CODE", "off")]);
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    let refusal = team.run(0, &developer, "plan").exits(1).stderr;
    assert!(refusal.contains("does not accept code that is sent"), "{refusal}");
    team.checkout.0.declare(PLAIN_CALL).expect("written");

    restart(&mut team, "3", &[]);
    for arguments in ["apply --yes", "apply --yes --replace web"] {
        team.run(0, &developer, arguments).ok();
        assert_eq!(team.written("ran"), "401");
    }

    let variables =
        [("FORMWORK_DATABASE_URL", trusting.fresh_url()), ("FORMWORK_SENT_CODE", "on".to_owned())];
    let open =
        Life(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &[], &variables).expect("a machine"));
    let _server = ProjectServer::start(open.0.command("server start").env("FORMWORK_TEST_LANDLOCK", "3"));
    let status = open.run(0, "server status");
    assert!(status.contains("is refused, because the database admits `postgres` at"), "{status}");
}

#[test]
fn sent_code_gets_only_its_own_files_and_its_targets_grant() {
    let Some(team) = Team::new(Program::Terraform) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let of_server = team.machines[0].0.directory().join("PklProject");
    let path = json!(of_server);
    for module in [
        format!("output \"text\" {{ value = file({path}) }}"),
        format!("data \"local_file\" \"text\" {{ filename = {path} }}"),
    ] {
        team.edit("main.tf", &module);
        let said = team.run(0, &developer, "plan").exits(1).stderr;
        assert!(said.contains("The server confines code that was sent"), "{said}");
    }

    team.edit("own.txt", "own");
    let copy =
        "resource \"local_file\" \"copy\" {\n source = \"${path.module}/own.txt\"\n filename = \"copy\"\n}\n";
    let script =
        format!("(cat ${{local_file.copy.filename}} {path}; ls ..; ls ~/project; echo $PASSED) > $OUT/ran");
    team.edit("main.tf", &(running(&script) + copy));
    team.run(0, &developer, "apply --yes").ok();
    assert_eq!(team.written("ran"), "own\n");
    team.run(0, &developer, "plan --detailed-exitcode").ok();
    team.run(0, &developer, "destroy --yes").ok();
    assert_eq!(team.written("ran"), "destroyed\n");
}

#[test]
fn a_senders_lookup_reads_only_the_files_of_its_targets_grant() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &[&DEVELOPER[..], &[SEND]].concat());
    let job = team.user("job", &["stacks:PlanStack", "stacks:ListStacks", SEND]);
    team.edit("main.tf", &running("true"));
    team.run(0, &developer, "apply --yes").ok();
    let other = tempfile::tempdir().expect("a directory");
    let look_up = |directory: &Path| {
        let path = directory.join("text");
        fs::write(&path, "its content").expect("written");
        let imports =
            "import \"@formae/lookup.pkl\"\nimport \"@tflocal/data_source/file.pkl\"\nimport \"@modules";
        let read = format!(
            r#"lookup.data(new formae.Target {{ label = "disk"; config = new tflocal.Config {{}} }}, new file.File {{ filename = {} }})"#,
            json!(path)
        );
        let stack = format!(r#"label = "s"; description = {read}.content"#);
        let forma = PLAIN_CALL.replace("import \"@modules", imports).replace(r#"label = "s""#, &stack);
        team.checkout.0.declare(&forma).expect("written");
        team.run(0, &job, "plan")
    };
    assert!(look_up(team.out.path()).ok().shown().contains("its content"));
    let refusal = look_up(other.path()).exits(1).shown();
    assert!(refusal.contains("grants to `disk`") && !refusal.contains("its content"), "{refusal}");
}

#[test]
fn a_new_root_is_reviewed_with_its_objects_beside_another_of_the_same_directory() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let job = team.user("job", &["stacks:PlanStack", "stacks:ListStacks", SEND]);
    let developer = team.user("dev", &[&DEVELOPER[..], &[SEND]].concat());
    team.edit("main.tf", r#"resource "terraform_data" "bucket" {}"#);
    let declare = |stack: &str| {
        let forma = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/terraform.pkl"
local root = new terraform.RootDirectory {{ path = "site" }}
forma {{ new formae.Stack {{ label = "{stack}" }}; new formae.Target {{ label = "{stack}"; config = root.config }}; root }}
"#
        );
        team.checkout.0.declare(&forma).expect("written");
    };
    declare("site-prod");
    team.run(0, &developer, "apply --yes").ok();

    // This user may apply only `site-dev`, whose target has the same settings.
    declare("site-dev");
    let review = team.run(0, &job, "plan --submit").ok().shown();
    assert!(review.contains("terraform_data.bucket"), "{review}");
    let limited = team.user("limited", &[SEND]);
    let attach = "attach-user-policies limited --policy developer --policy limited";
    team.machines[0].run(0, attach);
    team.run(0, &limited, "apply --yes").ok();
}

#[test]
fn a_run_of_sent_code_outlives_its_killed_server() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit(
        "main.tf",
        &running("echo once >> $OUT/ran; while test -d $OUT -a ! -e $OUT/go; do sleep 0.1; done"),
    );
    let mut apply = team.command(0, &developer, "apply --yes").spawn().expect("it starts");
    wait_for("the provisioner", || {
        !team.written("ran").is_empty() || apply.try_wait().expect("a status").is_some()
    });
    drop(team.servers.pop());
    team.servers.remove(0).kill().expect("killed");
    let _ = apply.kill();
    finish(apply);
    fs::write(team.out.path().join("go"), "").expect("written");

    team.servers = team.machines.iter().map(serve).collect();
    team.run(0, &developer, "apply --yes --lock-timeout 3m").ok();
    assert_eq!(team.written("ran"), "once\n");
    // This server has never had the code, which a destroy needs for its provisioner.
    team.run(1, &developer, "destroy --yes").ok();
    assert_eq!(team.written("ran"), "destroyed\n");
}

#[test]
fn a_working_directory_must_be_granted() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit("main.tf", &running("echo here > ran"));
    let other = tempfile::tempdir().expect("a directory");
    let config = |path: &Path| format!("tflocal.Config {{ workingDirectory = {} }}", json!(path));
    team.checkout.edit("tflocal.Config {}", &config(other.path()));
    let said = team.run(0, &developer, "apply --yes").exits(1).stderr;
    assert!(said.contains("grants.LABEL.write"), "{said}");
    team.checkout.edit(&config(other.path()), &config(team.out.path()));
    team.run(0, &developer, "apply --yes").ok();
    assert_eq!(team.written("ran"), "here\n");
}

#[test]
fn other_code_cannot_add_files_to_a_module() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let listing = running("ls ${path.module} > $OUT/listed");
    let adding = running(
        "for copy in .formwork-modules/*/main ${path.module}/../../*/main; do touch $copy/added; done; true",
    );
    for module in [&listing, &adding, &listing] {
        team.edit("main.tf", module);
        team.run(0, &developer, "apply --yes").ok();
    }
    let listed = team.written("listed");
    assert!(listed.contains("main.tf") && !listed.contains("added"), "{listed}");
}

#[test]
fn a_call_stays_strict_when_an_installed_module_follows_sent_code() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit("main.tf", &running("true"));
    team.run(0, &developer, "apply --yes").ok();
    // This server refuses sent code, and can still confine its state.
    team.servers.clear();
    let mut refusing = team.machines[0].0.command("server start");
    refusing.env("FORMWORK_TEST_LANDLOCK", "3").env_remove("FORMWORK_ACCEPTED_RISKS");
    team.servers.push(ProjectServer::start(&mut refusing).expect("a server"));
    // Nor does it run the sent version to look for drift.
    for (word, apply) in [("first", "apply --yes --force=web"), ("second", "apply --yes")] {
        team.edit("main.tf", &running(&format!("echo {word} $PASSED > $OUT/ran")));
        let mut install = piped(team.machines[0].0.command("module install"));
        finish(install.current_dir(team.checkout.0.directory()).spawn().expect("it starts")).ok();
        team.run(0, &developer, apply).ok();
        assert_eq!(team.written("ran").trim(), word);
    }
}

/// A module with one object for each element of a set.
fn each_of(set: &str) -> String {
    format!("resource \"terraform_data\" \"each\" {{ for_each = {set} }}\n")
}

#[test]
fn a_fileset_of_a_hidden_directory_is_refused() {
    let Some(team) = Team::new(Program::Terraform) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let hidden = team.machines[0].0.directory().join("pages");
    fs::create_dir(&hidden).expect("created");
    fs::write(hidden.join("hidden.html"), "").expect("written");
    let call = format!(r#"fileset({}, "*")"#, json!(hidden));
    let refusal = |set: &str| {
        team.edit("main.tf", &each_of(set));
        team.run(0, &developer, "plan").exits(1).stderr
    };
    let said = refusal(&call);
    assert!(said.contains("/pages") && said.contains("main.tf:1"), "{said}");
    for set in [
        format!("toset(try({call}, []))"),
        format!(r#"fileset("/", {})"#, json!(hidden.join("**"))),
        r#"fileset("pages", "*")"#.to_owned(),
    ] {
        let said = refusal(&set);
        assert!(said.contains("grants.LABEL.read"), "{set}: {said}");
    }
    team.edit("list.tftpl", &format!("${{jsonencode({call})}}"));
    let said = refusal(r#"toset(jsondecode(templatefile("${path.module}/list.tftpl", {})))"#);
    assert!(said.contains("in the template `list.tftpl`"), "{said}");
}

#[test]
fn a_fileset_that_follows_a_link_out_of_its_grant_is_refused() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let hidden = tempfile::tempdir().expect("a directory");
    let out = team.out.path();
    fs::create_dir(out.join("v1")).expect("created");
    std::os::unix::fs::symlink(hidden.path(), out.join("v1/pages")).expect("linked");
    std::os::unix::fs::symlink("v1", out.join("current")).expect("linked");
    let plan = |pattern: &str| {
        team.edit("main.tf", &each_of(&format!(r#"fileset({}, "{pattern}")"#, json!(out))));
        team.run(0, &developer, "plan")
    };
    for pattern in ["v1/pages/*", "current/pages/*", "*/*/*.html", "**"] {
        let said = plan(pattern).exits(1).stderr;
        assert!(said.contains("grants.LABEL.read"), "{pattern}: {said}");
    }
    plan("*/*.html").ok();
}

#[test]
fn a_fileset_of_the_working_directory_is_refused_once_its_grant_is_revoked() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let restart = |team: &mut Team| {
        team.servers.pop();
        let mut command = team.machines[1].0.command("server start");
        team.servers.push(ProjectServer::start(command.current_dir(team.out.path())).expect("a server"));
    };
    restart(&mut team);
    fs::write(team.out.path().join("page.html"), "").expect("written");
    team.edit("main.tf", &each_of(r#"fileset(".", "*.html")"#));
    team.run(1, &developer, "apply --yes").ok();
    fs::write(team.machines[1].0.home().join(".config/formwork/plugins.json"), "{}").expect("written");
    restart(&mut team);
    team.run(1, &developer, "sync");
    let said = team.run(1, &developer, "apply --yes").exits(1).stderr;
    assert!(said.contains("grants.LABEL.write"), "{said}");
}

#[test]
fn a_fileset_of_own_granted_or_missing_directories_works() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit("own.html", "");
    fs::write(team.out.path().join("granted.html"), "").expect("written");
    let directories = format!(r#"[path.module, {}, "missing", "/nonexistent", ""]"#, json!(team.out.path()));
    let set = format!(r#"setunion([for directory in {directories} : fileset(directory, "*.html")]...)"#);
    let script = running("echo ${keys(terraform_data.each)[0]} ${keys(terraform_data.each)[1]} > $OUT/ran");
    let late = r#"output "late" { value = fileset(timestamp() == "" ? "" : path.module, "*") }"#;
    team.edit("main.tf", &format!("{}{script}{late}", each_of(&set)));
    team.run(0, &developer, "apply --yes").ok();
    assert_eq!(team.written("ran"), "granted.html own.html\n");
}

#[test]
fn a_modules_scripts_do_not_depend_on_its_shared_working_directory() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    // Any other run at the target could do the same in the meantime.
    team.edit("main.tf", &running("rm -rf .formwork-modules; sh ./${path.module}/script"));
    let granted = format!("tflocal.Config {{ workingDirectory = {} }}", json!(team.out.path()));
    for (word, config) in [("own", "tflocal.Config {}"), ("granted", granted.as_str())] {
        team.checkout.edit("tflocal.Config {}", config);
        team.edit("script", &format!("echo {word} > $OUT/ran"));
        team.run(0, &developer, "apply --yes").ok();
        assert_eq!(team.written("ran").trim(), word);
        team.run(1, &developer, "destroy --yes").ok();
    }
}

#[test]
fn an_unused_copy_is_pruned_without_the_files_that_its_code_wrote() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    for script in ["cd ${path.module}; touch written; cd ..; pwd > $OUT/copy", "true"] {
        team.edit("main.tf", &running(script));
        team.run(0, &developer, "apply --yes").ok();
    }
    let copy = Path::new(team.written("copy").trim()).to_owned();
    assert!(copy.join("main/main.tf").exists());
    let list = fs::File::open(copy.with_extension("files")).expect("a list");
    list.set_modified(SystemTime::UNIX_EPOCH).expect("aged");
    team.run(0, &developer, "plan").ok();
    assert!(!copy.join("main/main.tf").exists() && copy.join("main/written").exists());
}

#[test]
fn the_operator_accepts_an_edit_by_applying_it_and_not_by_planning_it() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*"]);
    team.servers.pop();
    let mut without_sent_code = team.machines[1].0.command("server start");
    without_sent_code.env("FORMWORK_SENT_CODE", "off");
    team.servers.push(ProjectServer::start(&mut without_sent_code).expect("a server"));
    for (server, way_on) in [(0, SEND), (1, "formwork module install")] {
        let operator = |line: &str| {
            let mut command = piped(team.machines[server].0.command(line));
            finish(command.current_dir(team.checkout.0.directory()).spawn().expect("it starts")).ok();
        };
        team.edit("main.tf", &each_of(&format!("{{ key{server} = 1 }}")));
        operator("plan");
        let said = team.run(server, &developer, "plan").exits(5).stderr;
        assert!(said.contains(way_on), "{said}");
        operator("apply --yes");
        team.run(server, &developer, "destroy --yes").ok();
        team.run(server, &developer, "plan").ok();
    }
}

#[test]
fn an_edit_deletes_the_file_that_the_earlier_version_managed_in_its_copy() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let file = "resource \"local_file\" \"a\" {\n content = \"a\"\n filename = \"${path.module}/a\"\n}\n";
    team.edit("main.tf", &(running("realpath ${local_file.a.filename} > $OUT/path") + file));
    let [first, second] = ["first", "second"].map(|version| {
        team.edit("notes.txt", version);
        team.run(0, &developer, "apply --yes").ok();
        Path::new(team.written("path").trim()).to_owned()
    });
    assert!(!first.exists() && first.with_file_name("notes.txt").exists() && second.exists());
    team.run(0, &developer, "destroy --yes").ok();
    assert!(!second.exists());
}

#[test]
fn an_approved_rollback_needs_no_permission_to_send() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND, "targets:SendCodeToGuardedTarget"]);
    let approver = team.user("lead", &["stacks:*"]);
    team.edit("main.tf", &running("echo first > $OUT/ran"));
    team.run(0, &developer, "apply --yes").ok();
    let history = team.run(0, &developer, "history --json").ok().stdout;
    let first = history.split('"').find(|word| word.starts_with("op_")).expect("an operation");
    team.edit("main.tf", &running("echo second > $OUT/ran"));
    team.run(0, &developer, "apply --yes").ok();
    team.machines[0].run(0, "review require --stack s");

    let submit = format!("rollback --stack s --to {first} --submit --output-consumer machine");
    team.run(0, &approver, &submit).exits(5);
    let review = team.run(0, &developer, &submit).ok().json();
    for verb in ["approve", "apply"] {
        team.run(1, &approver, &format!("review {verb} {}", text(&review, "id"))).ok();
    }
    assert_eq!(team.written("ran"), "first\n");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_command_without_a_server_runs_sent_code_only_once_it_is_installed() {
    let Some(mut team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit("main.tf", &running("true").replace("$OUT", &team.out.path().to_string_lossy()));
    team.run(0, &developer, "apply --yes").ok();
    team.servers.clear();
    let operator = |line: &str| {
        let mut command = piped(team.machines[0].0.command(line));
        finish(command.current_dir(team.checkout.0.directory()).spawn().expect("it starts"))
    };
    let said = operator("destroy --stack s --yes").exits(1).shown();
    assert!(said.contains("formwork server start"), "{said}");
    assert_eq!(team.written("ran"), "");
    operator("module install").ok();
    operator("destroy --stack s --yes").ok();
    assert_eq!(team.written("ran"), "destroyed\n");
}

#[test]
fn git_runs_without_the_systems_settings() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    team.edit("main.tf", &running("git init -q new && git -C new config --list --show-scope > $OUT/ran"));
    team.run(0, &developer, "apply --yes").ok();
    let settings = team.written("ran");
    assert!(settings.contains("local\t") && !settings.contains("system\t"), "{settings}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_restore_of_an_approved_edit_needs_no_permission_to_send() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND, "targets:SendCodeToGuardedTarget"]);
    let approver = team.user("lead", &["stacks:*"]);
    let holding = |word: &str| format!("resource \"terraform_data\" \"a\" {{ input = \"{word}\" }}\n");
    team.edit("main.tf", &holding("first"));
    team.run(0, &developer, "apply --yes").ok();
    team.machines[0].run(0, "review require --stack s");

    // The first call takes the edit, and a second one fails.
    let failing = "variable \"fails\" { default = false }\n".to_owned() + &running("! ${var.fails}");
    team.edit("main.tf", &(holding("second") + &failing));
    team.checkout.edit(r#""web" }"#, r#""web" }; new site.Module { label = "other"; fails = true }"#);
    let review =
        team.run(0, &developer, "plan --submit --on-failure restore --output-consumer machine").ok().json();
    let id = text(&review, "id");
    team.run(0, &approver, &format!("review approve {id}")).ok();
    let said = team.run(0, &approver, &format!("review apply {id}")).exits(1).shown();
    assert!(said.contains("restore:") && !said.contains(SEND), "{said}");
}

const ROOT_FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/terraform.pkl"

local root = new terraform.RootDirectory { path = "site" }
forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = root.config }
  root
}
"#;

const ROOT_FILES: &str = r#"resource "local_file" "page" {
  for_each = fileset(path.module, "*.txt")
  filename = "${path.root}/out/${each.key}"
  content  = file(each.key)
}
"#;

const WITH_PASSWORD: &str = r#"variable "password" { sensitive = true }
variable "host" { default = "db" }
resource "terraform_data" "database" { input = var.password }
"#;

#[test]
fn a_root_keeps_its_stored_password_for_senders_of_code_and_never_shows_it() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let colleague = team.user("colleague", &DEVELOPER);
    let with_password = |line: &str| {
        let mut command = team.command(0, &developer, line);
        finish(command.env("TF_VAR_password", "only-for-production").spawn().expect("it starts")).ok().shown()
    };
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    team.edit("main.tf", WITH_PASSWORD);
    let refusal = team.run(0, &developer, "plan").exits(1).stderr;
    assert!(refusal.contains("Set `TF_VAR_password`") && refusal.contains("review apply ID"), "{refusal}");
    // A default replaces no value that was given.
    let optional = "{\n  sensitive = true\n  default = \"changeme\"\n}";
    team.edit("main.tf", &WITH_PASSWORD.replace("{ sensitive = true }", optional));
    with_password("apply --yes");
    let refusal = team.run(0, &colleague, "plan").exits(5).stderr;
    assert!(refusal.contains(SEND) && refusal.contains("TF_VAR_password"), "{refusal}");
    let refusal = team.run(0, &colleague, "plan --mode patch -p host=mine").exits(5).stderr;
    assert!(refusal.contains(SEND), "{refusal}");

    team.edit("shown.tf", "output \"shown\" { value = nonsensitive(var.password) }\n");
    team.edit("script.tf", &running("echo $STAGE | tee $OUT/ran"));
    let mut said = team.run(0, &developer, "apply --yes").ok().shown();
    assert!(said.contains("keeps the stored value of its variable `password`"), "{said}");
    assert!(!said.contains("terraform_data.database"), "{said}");
    assert_eq!(team.written("ran"), "granted-to-disk\n");

    team.edit("main.tf", &WITH_PASSWORD.replace("true", "false"));
    team.edit("shown.tf", "output \"shown\" { value = var.password }\n");
    said += &with_password("apply --yes");
    team.edit("copy.tf", "resource \"terraform_data\" \"copy\" { input = var.password }\n");
    said += &with_password("plan");
    assert!(!said.contains("only-for-production") && !said.contains("granted-to-disk"), "{said}");
}

#[test]
fn a_sent_root_has_only_its_grant_and_keeps_its_files_through_an_edit() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &[&DEVELOPER[..], &[SEND]].concat());
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    team.edit("page.txt", "page");
    team.edit("files.tf", ROOT_FILES);
    team.run(0, &developer, "apply --yes").ok();

    team.edit("main.tf", &running("echo $(cat out/page.txt) $PASSED > $OUT/ran"));
    let said = team.run(0, &developer, "apply --yes").ok().shown();
    assert!(!said.contains("local_file.page"), "{said}");
    assert_eq!((team.written("ran").as_str(), team.checkout.read("site/out/page.txt")), ("page\n", None));

    team.edit("files.tf", &ROOT_FILES.replace("path.module", r#"format("%s./elsewhere", path.module)"#));
    let refusal = team.run(0, &developer, "plan").exits(1).stderr;
    assert!(refusal.contains("`fileset` names a directory"), "{refusal}");
}

#[test]
fn a_sent_root_that_lists_files_is_refused_if_some_are_too_large_to_send() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &[&DEVELOPER[..], &[SEND]].concat());
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    team.edit("main.tf", &each_of(r#"fileset(path.module, "*.txt")"#));
    team.edit("large.txt", &"x".repeat(33 << 20));
    let refusal = team.run(0, &developer, "plan").exits(1).stderr;
    assert!(refusal.contains("would seem to be gone"), "{refusal}");
}

#[test]
fn a_root_that_the_operator_applied_runs_for_others_only_in_its_stack() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &DEVELOPER);
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    team.edit("main.tf", &each_of("{ key = 1 }"));
    let mut apply = piped(team.machines[0].0.command("apply --yes"));
    finish(apply.current_dir(team.checkout.0.directory()).spawn().expect("it starts")).ok();
    team.run(0, &developer, "plan").ok();

    team.checkout.0.declare(&ROOT_FORMA.replace(r#""s""#, r#""mine""#)).expect("written");
    let refusal = team.run(0, &developer, "plan").exits(5).stderr;
    assert!(refusal.contains("apply it to this stack first"), "{refusal}");

    // Having one installed root gives a stack no right to another.
    team.edit("main.tf", &each_of("{ other = 1 }"));
    team.checkout.edit(r#"path = "site""#, r#"path = "site"; label = "other""#);
    team.checkout.edit(r#""disk""#, r#""second""#);
    let mut apply = piped(team.machines[0].0.command("apply --yes"));
    finish(apply.current_dir(team.checkout.0.directory()).spawn().expect("it starts")).ok();
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    let refusal = team.run(0, &developer, "plan").exits(5).stderr;
    assert!(refusal.contains("apply it to this stack first"), "{refusal}");
}

#[test]
fn an_imported_root_can_be_planned_without_the_permission_to_send() {
    let Some(team) = Team::new(Program::OpenTofu) else { return };
    let developer = team.user("dev", &["stacks:*", SEND]);
    let colleague = team.user("colleague", &DEVELOPER);
    team.checkout.0.declare(ROOT_FORMA).expect("written");
    team.edit("main.tf", "terraform {\n  backend \"local\" {}\n}\n");
    team.edit("old.tfstate", r#"{"version": 4, "serial": 0, "lineage": "a", "resources": []}"#);
    team.run(
        0,
        &developer,
        "import terraform site/old.tfstate --as-is --source site --stack s --out . --yes",
    )
    .ok();
    team.run(0, &colleague, "plan").ok();
}
