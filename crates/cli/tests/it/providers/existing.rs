//! A provider's create that finds its object fails, unless that is its own, a default, or as declared.

use super::bridged::Life;
use formwork_rig::{Moto, Project, TestPostgres, Vault, forward_to, or_skip};
use serde_json::json;
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;
use std::{fs, thread};

const FORMWORK: &str = env!("CARGO_BIN_EXE_formwork");

/// A stack with one target, whose resources are declared again for each command.
struct Site {
    life: Life,
    imports: &'static str,
    targets: String,
}

impl Site {
    fn new(
        provider: &str,
        variables: &[(&'static str, String)],
        imports: &'static str,
        config: &str,
    ) -> Option<Self> {
        let life = Life(or_skip(Project::new(Path::new(FORMWORK), &[provider], variables))?);
        Some(Self {
            life,
            imports,
            targets: format!(r#"new formae.Target {{ label = "here"; config = {config} }}"#),
        })
    }

    fn with_files() -> Option<Self> {
        let imports = r#"import "@tflocal/tflocal.pkl"
import "@tflocal/file/file.pkl" as plain
import "@tflocal/sensitive/file.pkl" as sensitive"#;
        Self::new("local", &[], imports, "new tflocal.Config {}")
    }

    fn with_vault(server: &Vault, token: &str) -> Option<Self> {
        let imports = r#"import "@tfvault/tfvault.pkl"
import "@tfvault/policy/policy.pkl" as acl
import "@tfvault/kv/secret_v2.pkl" as kv"#;
        let config = format!(
            r#"new tfvault.Config {{ address = "{}"; token = "{token}"; skipChildToken = true }}"#,
            server.url()
        );
        Self::new("vault", &[], imports, &config)
    }

    fn with_aws(moto: &Moto) -> Option<Self> {
        let imports = r#"import "@tfaws/tfaws.pkl"
import "@tfaws/default/security_group.pkl" as default_group
import "@tfaws/s3/bucket_server_side_encryption_configuration.pkl" as encryption
import "@tfaws/iam/role_policy_attachment.pkl" as attached
import "@tfaws/s3/bucket_versioning.pkl" as versioning
import "@tfaws/sns/topic.pkl" as topics
import "@tfaws/sns/topic_policy.pkl" as topic_policy
import "@tfaws/ssm/parameter.pkl" as ssm"#;
        let url = moto.url();
        let endpoints =
            ["ec2", "iam", "s3", "s3control", "sns", "ssm", "sts"].map(|name| format!(r#"{name} = "{url}""#));
        let config = format!(
            r#"new tfaws.Config {{
  region = "us-east-1"; s3UsePathStyle = true; skipMetadataApiCheck = "true"; endpoints {{ new {{ {} }} }}
}}"#,
            endpoints.join("; ")
        );
        Self::new("aws", &moto.variables(), imports, &config)
    }

    fn declare(&self, resources: &[&str]) {
        let Self { life, imports, targets } = self;
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
{imports}
local generated = new formae.PasswordGenerator {{ label = "password"; symbols = false }}
forma {{
  new formae.Stack {{ label = "shop" }}
  {targets}
  {}
}}"#,
            resources.join("\n  ")
        );
        life.0.declare(&forma).expect("a forma");
    }

    fn apply(&self, code: i32, resources: &[&str]) -> String {
        self.declare(resources);
        self.run(code, "apply --yes")
    }

    fn run(&self, code: i32, line: &str) -> String {
        self.life.run(code, line)
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.life.0.directory().join(name), content).expect("a file");
    }

    fn read(&self, name: &str) -> String {
        self.life.read(name).unwrap_or_else(|| "(missing)".to_owned())
    }

    fn last_operation(&self) -> String {
        let history = self.run(0, "history");
        history.split_whitespace().find(|word| word.starts_with("op_")).expect("an operation").to_owned()
    }
}

fn file(label: &str, name: &str, content: &str) -> String {
    format!(r#"new plain.File {{ label = "{label}"; filename = "{name}"; content = "{content}" }}"#)
}

fn policy(name: &str, path: &str) -> String {
    format!(
        r##"new acl.Policy {{ label = "{name}"; name = "{name}"; policy = #"path "{path}" {{ capabilities = ["read"] }}"# }}"##
    )
}

fn vault_site() -> Option<(Site, Vault)> {
    let server = or_skip(Vault::start())?;
    let [_, (_, token)] = server.variables();
    Some((Site::with_vault(&server, &token)?, server))
}

fn write_policy(server: &Vault, name: &str, rules: &str) {
    server.write(&format!("sys/policies/acl/{name}"), &json!({ "policy": rules })).expect("a policy");
}

fn rules_of(server: &Vault, name: &str) -> String {
    let policy = server.read(&format!("sys/policies/acl/{name}")).expect("an answer");
    policy["policy"].as_str().unwrap_or("(missing)").to_owned()
}

const THEIRS: &str = r#"path "theirs" { capabilities = ["read"] }"#;
const SECRET: &str = r##"new kv.SecretV2 {
    label = "login"; mount = "secret"; name = "login"; dataJson = formae.embed(#"{"password":"\#(generated.gen.value)"}"#)
  }"##;

#[test]
fn a_file_that_exists_stops_the_whole_apply_until_its_label_is_forced() {
    let Some(site) = Site::with_files() else { return };
    site.write("customers.csv", "the only copy");
    let said =
        site.apply(1, &[&file("notes", "notes.txt", "new"), &file("customers", "customers.csv", "new")]);
    assert!(said.contains("ALREADY_EXISTS") && said.contains("`--force=customers`"), "{said}");
    assert!(site.run(1, "plan").contains("ALREADY_EXISTS"));
    site.run(1, "apply --yes --force");
    assert_eq!([site.read("customers.csv"), site.read("notes.txt")], ["the only copy", "(missing)"]);

    site.run(0, "plan --force=customers --plan-out forced.plan");
    site.run(0, "apply --yes --plan forced.plan");
    assert_eq!(site.read("customers.csv"), "new");
}

#[test]
fn a_replacement_under_a_taken_name_is_refused_before_the_old_file_is_deleted() {
    let Some(site) = Site::with_files() else { return };
    site.apply(0, &[&file("notes", "notes.txt", "ours")]);
    site.write("theirs.txt", "theirs");
    site.apply(1, &[&file("notes", "theirs.txt", "ours")]);
    assert_eq!([site.read("notes.txt"), site.read("theirs.txt")], ["ours", "theirs"]);
}

#[test]
fn a_create_whose_name_only_the_run_knows_fails_at_its_step() {
    let Some(site) = Site::with_files() else { return };
    // The id of a file is the SHA-1 of its content.
    let name = "11f6ad8ec52a2984abaafd7c3b516503785c2072";
    site.write(name, "theirs");
    let first = format!("local first = {}\n  first", file("first", "first.txt", "x"));
    let said = site.apply(
        1,
        &[&first, r#"new plain.File { label = "late"; filename = first.res.id; content = "ours" }"#],
    );
    assert!(said.contains("ALREADY_EXISTS") && said.contains("`--force=late`"), "{said}");
    assert_eq!([site.read("first.txt"), site.read(name)], ["x", "theirs"]);
    site.run(0, "apply --yes --force=late");
    assert_eq!(site.read(name), "ours");
}

#[test]
fn a_policy_that_exists_is_kept_and_the_printed_id_imports_it() {
    let Some((site, server)) = vault_site() else { return };
    write_policy(&server, "app", THEIRS);
    let said = site.apply(1, &[&policy("app", "ours")]);
    assert!(said.contains(r#"`formwork { importId = "app" }`"#), "{said}");
    site.run(1, "apply --yes --force=app");
    site.life.0.command("destroy --yes").output().expect("it runs");
    assert_eq!(rules_of(&server, "app"), THEIRS);

    site.apply(0, &[&policy("app", "ours").replace("label", r#"formwork { importId = "app" }; label"#)]);
    assert!(rules_of(&server, "app").contains("ours"));
}

#[test]
fn an_empty_state_does_not_write_a_new_password_over_the_live_one() {
    let Some((first, server)) = vault_site() else { return };
    first.apply(0, &["generated", SECRET]);
    let live = server.read("secret/data/login").unwrap();

    let [_, (_, token)] = server.variables();
    let said = Site::with_vault(&server, &token).unwrap().apply(1, &["generated", SECRET]);

    assert_eq!(server.read("secret/data/login").unwrap(), live);
    let [state, import] =
        ["share that state", r#"importId = "secret/data/login""#].map(|text| said.find(text));
    assert!(state.is_some() && state < import, "{said}");
}

#[test]
fn a_saved_plan_looks_again_before_its_first_change() {
    let Some((site, server)) = vault_site() else { return };
    site.declare(&[&policy("app", "ours"), &policy("other", "ours")]);
    site.run(0, "plan --plan-out saved.plan");
    write_policy(&server, "app", THEIRS);
    assert!(site.run(1, "apply --yes --plan saved.plan").contains(r#"importId = "app""#));
    assert_eq!([rules_of(&server, "app"), rules_of(&server, "other")], [THEIRS, "(missing)"]);
}

#[test]
fn a_plan_and_its_apply_share_one_look() {
    let Some((site, server)) = vault_site() else { return };
    let log = site.life.0.home().join("audit.log");
    server.write("sys/audit/file", &json!({ "type": "file", "options": { "file_path": log } })).unwrap();
    site.apply(0, &["generated", SECRET, &policy("app", "ours")]);
    // A template is planned and started by two requests, as a forma is with a prompt.
    let [_, (_, token)] = server.variables();
    let config = json!({ "address": server.url(), "token": token, "skip_child_token": true });
    let properties = json!({ "name": "other", "policy": THEIRS });
    let resources = json!({
        "Vault": { "type": "target", "properties": { "namespace": "TFVAULT", "config": config } },
        "Other": { "type": "TFVAULT::Policy::Policy", "target": "Vault", "properties": properties },
    });
    site.write("other.yaml", &json!({ "resources": resources }).to_string());
    site.run(0, "apply other.yaml --stack other --yes");
    let log = fs::read_to_string(log).unwrap();
    let entries: Vec<serde_json::Value> =
        log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for path in ["secret/data/login", "sys/policies/acl/app", "sys/policies/acl/other"] {
        let requests =
            entries.iter().filter(|entry| entry["type"] == "request" && entry["request"]["path"] == path);
        assert_eq!(requests.take_while(|entry| entry["request"]["operation"] == "read").count(), 1, "{path}");
    }
}

#[test]
fn the_old_object_of_a_replacement_or_of_an_earlier_type_is_not_found() {
    let Some(site) = Site::with_files() else { return };
    let creating_first =
        |content| file("key", "key.txt", content).replace(" }", r#"; replaceOrder = "createFirst" }"#);
    site.apply(0, &[&creating_first("one")]);
    site.apply(0, &[&creating_first("two")]);
    assert_eq!(site.read("key.txt"), "two");
    site.apply(0, &[&file("key", "key.txt", "three").replace("plain", "sensitive")]);
    assert_eq!(site.read("key.txt"), "three");
}

#[test]
fn an_own_file_that_was_edited_is_drift() {
    let Some(site) = Site::with_files() else { return };
    site.apply(0, &[&file("notes", "notes.txt", "ours")]);
    site.write("notes.txt", "edited");
    assert!(!site.run(3, "apply --yes").contains("ALREADY_EXISTS"));
    site.run(0, "apply --yes --force");
    assert_eq!(site.read("notes.txt"), "ours");
}

/// A site whose token may do only this with the policy `app`.
fn site_that_may(server: &Vault, capabilities: &str) -> Option<Site> {
    write_policy(
        server,
        "limited",
        &format!(r#"path "sys/policies/acl/app" {{ capabilities = [{capabilities}] }}"#),
    );
    server
        .write("auth/token/create", &json!({ "id": "limited-token", "policies": ["limited"] }))
        .expect("a token");
    Site::with_vault(server, "limited-token")
}

#[test]
fn the_result_of_a_failed_create_is_not_found() {
    let Some(server) = or_skip(Vault::start()) else { return };
    // The provider writes the policy, and then fails to read it back.
    let Some(site) = site_that_may(&server, r#""create", "update""#) else { return };
    site.apply(1, &[&policy("app", "first")]);
    assert!(rules_of(&server, "app").contains("first"));

    write_policy(
        &server,
        "limited",
        r#"path "sys/*" { capabilities = ["create", "update", "read", "delete"] }"#,
    );
    site.apply(0, &[&policy("app", "second")]);
    assert!(rules_of(&server, "app").contains("second"));
}

#[test]
fn a_denied_probe_does_not_fail_a_caller_who_may_only_write() {
    let Some(server) = or_skip(Vault::start()) else { return };
    write_policy(&server, "writer", r#"path "secret/*" { capabilities = ["create", "update"] }"#);
    server.write("auth/token/create", &json!({ "id": "writer-token", "policies": ["writer"] })).unwrap();
    let Some(site) = Site::with_vault(&server, "writer-token") else { return };
    site.apply(0, &["generated", &SECRET.replace("mount", "disableRead = true; mount")]);
    assert!(server.read("secret/data/login").unwrap()["data"]["password"].is_string());
}

#[test]
fn a_deleted_version_of_a_secret_is_not_found() {
    let Some((site, server)) = vault_site() else { return };
    server.write("secret/data/login", &json!({ "data": { "password": "old" } })).unwrap();
    server.delete("secret/data/login").unwrap();
    site.apply(0, &["generated", SECRET]);
    assert_eq!(server.read("secret/data/login").unwrap()["metadata"]["version"], 2);
}

#[test]
fn a_file_in_the_checkout_that_is_as_declared_is_imported_and_only_an_undo_forgets_it() {
    let Some(site) = Site::with_files() else { return };
    let other = file("other", "other.txt", "other");
    site.apply(0, &[&other]);
    let before = site.last_operation();
    site.write("notes.txt", "same");
    let notes = format!("local notes = {}\n  notes", file("notes", "notes.txt", "same"));
    // No file can be created below another.
    let failing = r#"new plain.File { label = "bad"; filename = "other.txt/bad"; content = notes.res.id }"#;
    site.declare(&[&other, &notes, failing]);
    for undo in ["rollback", "restore"] {
        let said = site.run(1, &format!("apply --yes --on-failure {undo}"));
        assert!(said.contains("1 to adopt") && !said.contains("not restored"), "{said}");
        assert_eq!(site.read("notes.txt"), "same");
    }
    assert!(site.apply(0, &[&other, &notes]).contains("1 to adopt"));
    site.run(0, &format!("rollback --stack shop --to {before} --yes"));
    assert_eq!(site.read("notes.txt"), "same");

    assert!(site.apply(0, &[&other, &notes]).contains("1 to adopt"));
    site.apply(0, &[&other]);
    assert_eq!(site.read("notes.txt"), "(missing)");
}

#[test]
fn a_file_outside_the_checkout_is_found_even_if_it_is_as_declared() {
    let Some(site) = Site::with_files() else { return };
    site.write("../outside.txt", "same");
    assert!(site.apply(1, &[&file("outside", "../outside.txt", "same")]).contains("ALREADY_EXISTS"));
}

#[test]
fn a_grant_is_imported_only_if_it_is_as_declared() {
    let Some(server) = TestPostgres::shared() else { return };
    let port = forward_to(server.directory().join(".s.PGSQL.5432")).expect("a port");
    let imports =
        "import \"@tfpostgresql/tfpostgresql.pkl\"\nimport \"@tfpostgresql/grant/grant.pkl\" as grants";
    let config = format!(
        r#"new tfpostgresql.Config {{ host = "127.0.0.1"; port = {port}; username = "postgres"; sslmode = "disable" }}"#
    );
    let Some(site) = Site::new("postgresql", &[], imports, &config) else { return };
    server.execute("postgres", "CREATE DATABASE found_db");
    server
        .execute("found_db", "CREATE ROLE found_reader; CREATE TABLE a(); GRANT SELECT ON a TO found_reader");
    let grant = |privilege: &str| {
        format!(
            r#"new grants.Grant {{
    label = "read"; database = "found_db"; schema = "public"; role = "found_reader"; objectType = "table"
    objects {{ "a" }}; privileges {{ "{privilege}" }}
  }}"#
        )
    };
    let may_select =
        || server.ask("found_db", "SELECT has_table_privilege('found_reader', 'a', 'SELECT')::text");
    assert!(site.apply(1, &[&grant("INSERT")]).contains("`--force=read`"));
    assert_eq!(may_select(), "true");
    assert!(site.apply(0, &[&grant("SELECT")]).contains("1 to adopt"));
    site.run(0, "destroy --yes");
    assert_eq!(may_select(), "false");
}

/// The cases of AWS share one project, since its provider takes seconds to start.
#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_defaults_parts_and_attachments_on_aws_are_not_found() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let Some(site) = Site::with_aws(&moto) else { return };
    let aws = |statements: &str| moto.python(statements).expect("an answer").trim().to_owned();
    aws(r"for name in ['plain', 'versioned']: aws('s3').create_bucket(Bucket=name)
aws('s3').put_bucket_versioning(Bucket='versioned', VersioningConfiguration={'Status': 'Enabled'})
aws('s3').put_bucket_encryption(Bucket='plain', ServerSideEncryptionConfiguration={'Rules': [{'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}}]})
aws('sns').create_topic(Name='theirs')
aws('ssm').put_parameter(Name='flag', Value='theirs', Type='String')
aws('iam').create_role(RoleName='app', AssumeRolePolicyDocument='{}')
rules = {'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': 's3:GetObject', 'Resource': '*'}]}
arn = aws('iam').create_policy(PolicyName='read', PolicyDocument=json.dumps(rules))['Policy']['Arn']
aws('iam').attach_role_policy(RoleName='app', PolicyArn=arn)");
    let versioning = |bucket: &str, status: &str| {
        format!(
            r#"new versioning.BucketVersioning {{ label = "versions"; bucket = "{bucket}"; versioningConfiguration {{ status = "{status}" }} }}"#
        )
    };
    let parameter =
        r#"new ssm.Parameter { label = "flag"; name = "flag"; type_ = "String"; value = "ours" }"#;
    let taken_topic = r#"new topics.Topic { label = "taken"; name = "theirs" }"#;
    let said = site.apply(1, &[&versioning("versioned", "Suspended"), parameter, taken_topic]);
    for id in ["versioned", "flag", "arn:aws:sns:us-east-1:123456789012:theirs"] {
        assert!(said.contains(&format!("importId = \"{id}\"")), "{id}: {said}");
    }

    let setting_with_its_default = versioning("plain", "Enabled");
    let told_to_overwrite = parameter.replace("value", "overwrite = true; value");
    let part_of_a_new_parent = r##"local orders = new topics.Topic { label = "orders"; name = "orders"; policy = #"{"Version":"2012-10-17","Statement":[{"Sid":"first","Effect":"Allow","Principal":"*","Action":"SNS:Publish","Resource":"*"}]}"# }
  orders
  new topic_policy.TopicPolicy { label = "senders"; arn = orders.res.arn; policy = #"{"Version":"2012-10-17","Statement":[{"Sid":"second","Effect":"Allow","Principal":"*","Action":"SNS:Publish","Resource":"*"}]}"# }"##;
    let equal_attachment = r#"new attached.RolePolicyAttachment { label = "read"; role = "app"; policyArn = "arn:aws:iam::123456789012:policy/read" }"#;
    let default_encryption = r#"new encryption.BucketServerSideEncryptionConfiguration { label = "keys"; bucket = "plain"; rule { new { applyServerSideEncryptionByDefault { sseAlgorithm = "aws:kms" } } } }"#;
    let network = aws("print(aws('ec2').create_vpc(CidrBlock='10.0.0.0/16')['Vpc']['VpcId'])");
    let made_to_adopt =
        format!(r#"new default_group.SecurityGroup {{ label = "default"; vpcId = "{network}" }}"#);
    let said = site.apply(
        0,
        &[
            &setting_with_its_default,
            default_encryption,
            &told_to_overwrite,
            &made_to_adopt,
            part_of_a_new_parent,
            equal_attachment,
        ],
    );
    assert!(said.contains("1 to adopt"), "{said}");
    let listing = "print(aws('s3').get_bucket_versioning(Bucket='plain')['Status'], \
        aws('ssm').get_parameter(Name='flag')['Parameter']['Value'], 'second' in aws('sns').get_topic_attributes(\
        TopicArn='arn:aws:sns:us-east-1:123456789012:orders')['Attributes']['Policy'])";
    assert_eq!(aws(listing), "Enabled ours True");
}

#[test]
fn a_root_overwrites_as_it_does_in_opentofu() {
    let Some(terraform) = or_skip(formwork_rig::Terraform::locate()) else { return };
    let variables = [("FORMWORK_TERRAFORM", terraform.program().display().to_string())];
    let project = Project::new(Path::new(FORMWORK), &["local"], &variables).unwrap();
    let root = project.directory().join("infra");
    fs::remove_file(project.directory().join("main.pkl")).unwrap();
    fs::create_dir(&root).unwrap();
    let taken = project.home().join("taken.txt");
    fs::write(&taken, "theirs").unwrap();
    let code = format!(
        r#"terraform {{
  required_providers {{
    local = {{ source = "registry.terraform.io/hashicorp/local" }}
  }}
}}
resource "local_file" "it" {{
  filename = "{}"
  content  = "ours"
}}
"#,
        taken.display()
    );
    fs::write(root.join("main.tf"), code).unwrap();
    let life = Life(project);
    life.run(0, "import terraform --as-is --new --source infra --stack s --out . --yes");
    life.run(0, "apply --yes");
    assert_eq!(fs::read_to_string(taken).unwrap(), "ours");
}

/// A proxy for a Vault that delivers the first write of a policy, signals that, and never answers it.
fn proxy_that_loses_a_write(server: &Vault) -> (String, mpsc::Receiver<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let address = server.url().replace("http://", "");
    let (written, signal) = mpsc::channel();
    let written = Arc::new(Mutex::new(Some(written)));
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Ok(mut vault) = TcpStream::connect(&address) else { return };
            let (mut requests, mut to_vault) =
                (client.try_clone().expect("cloned"), vault.try_clone().expect("cloned"));
            thread::spawn(move || io::copy(&mut requests, &mut to_vault));
            let written = Arc::clone(&written);
            thread::spawn(move || {
                let mut buffer = vec![0; 65536];
                while let Ok(count @ 1..) = vault.read(&mut buffer) {
                    let is_write = buffer.starts_with(b"HTTP/1.1 204");
                    match written.lock().expect("not poisoned").take_if(|_| is_write) {
                        Some(written) => written.send(()).expect("the test waits"),
                        None => drop(client.write_all(&buffer[..count])),
                    }
                }
            });
        }
    });
    (url, signal)
}

#[test]
fn the_result_of_an_interrupted_create_is_not_found() {
    let Some((mut site, server)) = vault_site() else { return };
    let (url, written) = proxy_that_loses_a_write(&server);
    site.targets = site.targets.replace(&server.url(), &url);
    site.declare(&[&policy("app", "first")]);
    let mut apply = site.life.0.command("apply --yes").stderr(Stdio::null()).spawn().unwrap();
    written.recv_timeout(Duration::from_secs(120)).expect("the write arrives");
    let processes = site.life.0.processes();
    Command::new("kill").arg("-KILL").args(processes.iter().map(u32::to_string)).status().unwrap();
    apply.wait().unwrap();

    site.declare(&[&policy("app", "second")]);
    let said = site.run(1, "apply --yes");
    assert!(said.contains("--discard") && !said.contains("ALREADY_EXISTS"), "{said}");
    // The create is planned again, and only has to wait until the earlier call cannot take effect.
    let said = site.run(1, "plan --discard app");
    assert!(said.contains("DECISION_TOO_EARLY") && !said.contains("ALREADY_EXISTS"), "{said}");
}

/// A project of built-in types.
fn built_in_site() -> Option<Site> {
    let life = Life(or_skip(Project::new(Path::new(FORMWORK), &[], &[]))?);
    life.run(0, "init . --include local");
    let imports =
        "import \"@local/fs.pkl\"\nimport \"@local/target.pkl\" as where\nimport \"@formae/platform.pkl\"";
    let root = life.0.directory().display().to_string();
    let targets =
        format!(r#"new formae.Target {{ label = "here"; config = new where.Config {{ root = "{root}" }} }}"#);
    Some(Site { life, imports, targets })
}

#[test]
fn a_create_that_is_foreseen_to_fail_stops_the_apply_before_its_first_change() {
    let Some(site) = built_in_site() else { return };
    let file = r#"new fs.File { label = "app"; path = "app.txt"; content = "x" }"#;
    let actor = r#"new platform.Actor { label = "clerk"; name = "Clerk"; externalId = "7" }"#;
    site.apply(0, &[file, actor]);
    fs::rename(site.life.0.directory().join("main.pkl"), site.life.0.directory().join("shop.pkl")).unwrap();
    for (moved, reason) in [(file, "stack `shop` manages `app.txt`"), (actor, "Cannot create `clerk`")] {
        site.declare(&[moved, r#"new fs.File { label = "other"; path = "other.txt"; content = "x" }"#]);
        site.life.edit(r#""shop""#, r#""split""#);
        let said = site.run(1, "apply --yes");
        assert!(said.contains(reason), "{said}");
        assert_eq!(site.read("other.txt"), "(missing)");
    }
}
