//! With real providers, drift is somebody else's change, and all of it.

use formwork_rig::{Moto, Project, Vault, or_skip};
use std::path::Path;
use std::time::Duration;

const CHECK: &str = "drift --detailed-exitcode";

struct Stack {
    project: Project,
    /// The imports, and the target's `settings`.
    header: &'static str,
}

impl Stack {
    fn new(provider: &str, variables: &[(&'static str, String)], header: &'static str) -> Option<Self> {
        let project =
            or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), &[provider], variables))?;
        Some(Self { project, header })
    }

    fn on_vault() -> Option<(Self, Vault)> {
        let vault = or_skip(Vault::start())?;
        let header = r#"import "@tfvault/tfvault.pkl"
import "@tfvault/token/token.pkl"
import "@tfvault/mount/mount.pkl"
import "@tfvault/generic/endpoint.pkl"
import "@tfvault/kv/secret_v2.pkl"
local settings = new tfvault.Config {}
local store = new mount.Mount { label = "store"; path = "store"; type_ = "kv" }"#;
        Some((Self::new("vault", &vault.variables(), header)?, vault))
    }

    #[track_caller]
    fn run(&self, code: i32, line: &str) -> String {
        self.project.run_to(code, line).unwrap_or_else(|error| panic!("{error}"))
    }

    #[track_caller]
    fn apply(&self, code: i32, resources: &str) -> String {
        self.declare(resources);
        self.run(code, "apply --yes")
    }

    fn declare(&self, resources: &str) {
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
{}
forma {{
  new formae.Stack {{ label = "shop" }}
  new formae.Target {{ label = "here"; config = settings }}
  {resources}
}}"#,
            self.header
        );
        self.project.declare(&forma).expect("a forma");
    }
}

#[test]
fn a_token_that_has_run_out_is_issued_again() {
    let Some((stack, _vault)) = Stack::on_vault() else { return };
    let token = r#"new token.Token { label = "ci"; policies { "deploy" }; noParent = true; ttl = "5s" }"#;
    stack.apply(0, token);
    std::thread::sleep(Duration::from_secs(6));
    stack.run(0, CHECK);
    let said = stack.apply(0, token);
    assert!(said.contains("1 to replace") && said.contains("revoked"), "{said}");
}

#[test]
fn an_element_that_no_read_returns_is_not_drift() {
    let Some((stack, vault)) = Stack::on_vault() else { return };
    let token =
        r#"new token.Token { label = "ci"; policies { "default"; "deploy" }; noParent = true; ttl = "24h" }"#;
    stack.apply(0, token);
    stack.run(0, CHECK);
    stack.apply(0, &format!("{token}; store"));
    assert!(vault.read("sys/mounts").unwrap()["store/"].is_object());

    vault.write("sys/mounts/store/tune", &serde_json::json!({ "max_lease_ttl": "9000h" })).unwrap();
    let said = stack.run(10, CHECK);
    assert!(said.contains("32400000"), "a setting that is not declared drifts: {said}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_setting_that_another_resource_of_the_apply_writes_is_not_drift() {
    let tuned = |order: &str| {
        format!(
            r##"store; new endpoint.Endpoint {{ label = "tune"; path = "sys/mounts/store/tune"; {order}
  disableRead = true; disableDelete = true; dataJson = #"{{"listing_visibility": "unauth"}}"# }}"##
        )
    };
    let Some((stack, vault)) = Stack::on_vault() else { return };
    // First the mount is new. Then it exists, and only the path names it.
    for order in ["formwork { dependsOn { store.res } }", ""] {
        stack.apply(0, &tuned(order));
        assert_eq!(vault.read("sys/mounts/store/tune").unwrap()["listing_visibility"], "unauth");
        stack.run(0, CHECK);
        stack.apply(0, r#"(store) { type_ = "transit" }"#);
        stack.apply(0, "store");
    }
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_an_opened_port_is_drift_and_the_stacks_own_rules_are_not() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let header = r#"import "@tfaws/tfaws.pkl"
import "@tfaws/security/group.pkl" as security_group
import "@tfaws/security/group_rule.pkl" as security_group_rule
local settings = new tfaws.Config { region = "us-east-1" }
local web = new security_group.Group { label = "web"; name = "web" }
local ssh = new security_group_rule.GroupRule {
  label = "ssh"; type_ = "ingress"; securityGroupId = web.res.id
  protocol = "tcp"; fromPort = 22; toPort = 22; cidrBlocks { "10.0.0.0/8" }
}"#;
    let Some(stack) = Stack::new("aws", &moto.variables(), header) else { return };
    stack.apply(0, "web; ssh");
    let said = stack.run(0, CHECK);
    assert!(!said.contains("ingress"), "{said}");

    let open = "aws('ec2').authorize_security_group_ingress(GroupName='web', IpProtocol='tcp', FromPort=22, \
                ToPort=22, CidrIp='0.0.0.0/0')";
    moto.python(open).unwrap();
    stack.apply(0, r#"(web) { tags { ["team"] = "shop" } }; ssh"#);
    let said = stack.run(10, CHECK);
    assert!(said.contains("0.0.0.0/0"), "{said}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_named_force_removes_an_inline_policy_and_a_route_that_were_added_by_hand() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let header = r##"import "@tfaws/tfaws.pkl"
import "@tfaws/iam/role.pkl"
import "@tfaws/internet/gateway.pkl"
import "@tfaws/route/route.pkl"
import "@tfaws/route/table.pkl"
import "@tfaws/vpc/vpc.pkl"
local settings = new tfaws.Config { region = "us-east-1" }
local worker = new role.Role {
  label = "worker"; name = "worker"
  assumeRolePolicy = #"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"ec2.amazonaws.com"}}]}"#
}
local network = new vpc.Vpc { label = "network"; cidrBlock = "10.0.0.0/16" }
local door = new gateway.Gateway { label = "door"; vpcId = network.res.id }
local routes = new table.Table { label = "routes"; vpcId = network.res.id }
local outbound = new route.Route {
  label = "outbound"; routeTableId = routes.res.id; destinationCidrBlock = "0.0.0.0/0"; gatewayId = door.res.id
}"##;
    let Some(stack) = Stack::new("aws", &moto.variables(), header) else { return };
    stack.apply(0, "worker; network; door; routes; outbound");
    let find =
        "table = next(t for t in aws('ec2').describe_route_tables()['RouteTables'] if len(t['Routes']) > 1)";
    let add = "aws('ec2').create_route(RouteTableId=table['RouteTableId'], DestinationCidrBlock='8.8.8.0/24', \
               GatewayId=table['Routes'][1]['GatewayId'])\n\
               aws('iam').put_role_policy(RoleName='worker', PolicyName='all', PolicyDocument=json.dumps(\
               {'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', 'Action': '*', 'Resource': '*'}]}))";
    moto.python(&format!("{find}\n{add}")).unwrap();

    stack.run(0, "apply --yes --force=worker --force=routes");
    let list = "print([route['DestinationCidrBlock'] for route in table['Routes']], \
                aws('iam').list_role_policies(RoleName='worker')['PolicyNames'])";
    let left = moto.python(&format!("{find}\n{list}")).unwrap();
    assert_eq!(left.trim(), "['10.0.0.0/16', '0.0.0.0/0'] []");
    stack.run(0, CHECK);
}

#[test]
fn a_new_value_of_a_secret_is_drift_unless_it_is_ignored_or_our_own() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let header = r#"import "@tfaws/tfaws.pkl"
import "@tfaws/secretsmanager/secret_version.pkl"
local settings = new tfaws.Config { region = "us-east-1" }
local function version(name, text) = new secret_version.SecretVersion { label = name; secretId = "db"; secretString = text }"#;
    let Some(stack) = Stack::new("aws", &moto.variables(), header) else { return };
    moto.python("aws('secretsmanager').create_secret(Name='db')").unwrap();
    let old = r#"version("old", "first-value")"#;
    stack.apply(0, old);
    stack.apply(0, &format!(r#"{old}; version("new", "second-value")"#));
    stack.run(0, CHECK);

    moto.python("aws('secretsmanager').put_secret_value(SecretId='db', SecretString='by-hand')").unwrap();
    let said = stack.apply(3, &format!(r#"{old}; version("new", "third-value")"#));
    assert!(said.contains("`new.version_stages"), "{said}");
    stack.apply(0, &format!(r#"{old}; (version("new", "third-value")) {{ formwork {{ ignoreChanges {{ "versionStages" }} }} }}"#));
}

#[test]
fn no_edit_silently_overwrites_a_vault_secret_that_was_rotated_by_hand() {
    let Some((stack, vault)) = Stack::on_vault() else { return };
    let secret = |pin: &str, team: &str, options: &str| {
        format!(
            r##"new secret_v2.SecretV2 {{ label = "db"; mount = "secret"; name = "db"; dataJson = #"{{"pin":"{pin}"}}"#
  customMetadata {{ data {{ ["team"] = "{team}" }} }}; formwork {{ {options} }} }}"##
        )
    };
    let live_pin = || vault.read("secret/data/db").unwrap()["data"]["pin"].take();
    stack.apply(0, &secret("first", "shop", ""));
    vault.write("secret/data/db", &serde_json::json!({ "data": { "pin": "rotated" } })).unwrap();
    stack.run(10, CHECK);
    stack.apply(3, &secret("second", "shop", ""));

    let ignoring = r#"ignoreChanges { "dataJson" }"#;
    stack.apply(0, &secret("first", "shop", ignoring));
    stack.apply(3, &secret("first", "billing", ignoring));
    assert_eq!(live_pin(), "rotated");
    stack.run(0, "apply --yes --force=db");
    assert_eq!(live_pin(), "first");
}

#[test]
fn only_a_write_that_declares_a_set_is_read_back() {
    let Some((stack, _vault)) = Stack::on_vault() else { return };
    stack.declare(
        r#"store; new token.Token { label = "ci"; policies { "deploy" }; noParent = true; ttl = "24h" }"#,
    );
    let ran = stack.project.command("apply --yes").env("FORMWORK_LOG", "debug").output().unwrap();
    let log = String::from_utf8_lossy(&ran.stderr);
    assert!(ran.status.success(), "{log}");
    let count = |call: &str| {
        log.lines().filter(|line| line.contains("called a provider") && line.contains(call)).count()
    };
    assert_eq!(["ApplyResourceChange", "ReadResource"].map(count), [2, 1], "{log}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_no_edit_silently_overwrites_an_s3_object_that_another_system_uploads() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let header = r#"import "@tfaws/tfaws.pkl"
import "@tfaws/s3/object.pkl" as s3
local settings = new tfaws.Config { region = "us-east-1"; s3UsePathStyle = true }
local page = new s3.Object { label = "page"; bucket = "site"; key = "index"; content = "first"; formwork { ignoreChanges { "etag" } } }"#;
    let Some(stack) = Stack::new("aws", &moto.variables(), header) else { return };
    moto.python("aws('s3').create_bucket(Bucket='site')").unwrap();
    stack.apply(0, "page");
    moto.python("aws('s3').put_object(Bucket='site', Key='index', Body='uploaded')").unwrap();
    stack.apply(3, r#"(page) { cacheControl = "no-cache" }"#);
    moto.python("assert aws('s3').get_object(Bucket='site', Key='index')['Body'].read() == b'uploaded'")
        .unwrap();
}
