//! Discovery with the real AWS provider, on an emulator.

use formwork_rig::{Moto, Project, or_skip};
use std::path::Path;

const FORMA: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tfaws/tfaws.pkl"
forma {
  new formae.Stack { label = "base" }
  new formae.Target { label = "aws"; config = new tfaws.Config { region = "us-east-1" } }
}"#;

const ACCOUNT: &str = "ec2 = aws('ec2')
network = ec2.describe_vpcs()['Vpcs'][0]['VpcId']
gateway = ec2.create_internet_gateway()['InternetGateway']['InternetGatewayId']
for app, destination in [('shop', '192.0.2.0/24'), ('blog', '198.51.100.0/24')]:
    table = ec2.create_route_table(VpcId=network)['RouteTable']['RouteTableId']
    ec2.create_tags(Resources=[table], Tags=[dict(Key='app', Value=app), dict(Key='Name', Value=app)])
    ec2.create_route(RouteTableId=table, DestinationCidrBlock=destination, GatewayId=gateway)";

/// [`FORMA`], with further settings and those that keep the provider on the emulator.
fn forma_at(moto: &Moto, settings: &str) -> String {
    let url = moto.url();
    let endpoints =
        ["ec2", "iam", "kms", "route53", "s3", "ssm", "sts"].map(|name| format!(r#"{name} = "{url}""#));
    let config = format!(
        r#""us-east-1"; skipMetadataApiCheck = "true"; httpProxy = "{url}"; httpsProxy = "{url}"
        s3UsePathStyle = true; endpoints {{ new {{ {} }} }}; {settings}"#,
        endpoints.join("; ")
    );
    FORMA.replace(r#""us-east-1""#, &config)
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_an_application_is_extracted_by_its_tag_with_its_parts_and_without_defaults() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(binary, &["aws"], &moto.variables())) else { return };
    let run = |line: &str| project.run(line).unwrap_or_else(|error| panic!("{error}"));
    moto.python(ACCOUNT).unwrap();
    project.declare(FORMA).unwrap();
    run("apply --yes");

    let found =
        run("discover --type TFAWS::Route::Table --type TFAWS::Route::Route --type TFAWS::Iam::Group");
    assert!(found.contains("shop-route-192.0.2.0/24"), "{found}");
    assert!(found.contains("cannot scan TFAWS::Iam::Group"), "{found}");
    // The main route table, and the local route of each table.
    assert!(found.contains("leaves out 4 default objects"), "{found}");

    let code = run("extract --query tag:app=shop");
    assert!(code.contains("192.0.2.0/24"), "{code}");
    assert!(!code.contains("198.51.100.0/24") && !code.contains("172.31.0.0/16"), "{code}");
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_key_is_named_after_its_alias_also_if_a_user_has_that_name() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(binary, &["aws"], &moto.variables())) else { return };
    let run = |line: &str| project.run(line).unwrap_or_else(|error| panic!("{error}"));
    let objects = "aws('iam').create_user(UserName='orders')
key = aws('kms').create_key(KeyUsage='ENCRYPT_DECRYPT')['KeyMetadata']['KeyId']
aws('kms').create_alias(AliasName='alias/orders', TargetKeyId=key)";
    moto.python(objects).unwrap();
    project.declare(&forma_at(&moto, "")).unwrap();
    run("apply --yes");
    run("discover --type TFAWS::Iam::User --type TFAWS::Kms::*");
    let code = run("extract --query managed:false");
    assert_eq!(code.matches(r#"label = "orders""#).count(), 2, "{code}");
}

#[test]
fn only_a_parameter_that_is_encrypted_or_looks_like_a_credential_is_extracted_as_a_secret() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(binary, &["aws"], &moto.variables())) else { return };
    let run = |line: &str| project.run(line).unwrap_or_else(|error| panic!("{error}"));
    let parameters = "for name, kind, value in [
    ('/shop/greeting', 'String', 'good-morning'), ('/shop/motto', 'SecureString', 'canary-one'),
    ('/shop/stripe_key', 'String', 'canary-two'), ('/shop/db', 'String', 'postgres://app:canary-three@db/shop'),
]:
    aws('ssm').put_parameter(Name=name, Type=kind, Value=value)";
    moto.python(parameters).unwrap();
    project.declare(&forma_at(&moto, "")).unwrap();
    run("apply --yes");
    run("discover --type TFAWS::Ssm::Parameter");

    let listed = run("inventory resources --query managed:false --json");
    assert!(listed.contains("/shop/greeting") && !listed.contains("good-morning"), "{listed}");
    let code = run("extract --query managed:false");
    assert!(code.contains(r#""good-morning""#) && !code.contains("canary"), "{code}");
    assert_eq!(code.matches("A secret, which is not included").count(), 3, "{code}");
}

const GROUP: &str = r#"new group.Group {
    label = "web"; name = "web"
    ingress { new { protocol = "tcp"; fromPort = 443; toPort = 443; cidrBlocks { "192.0.2.0/24" } } }
  }
  new formae.Stack"#;

const BY_HAND: &str = "region = 'eu-central-1'
aws('s3', region).create_bucket(Bucket='shop-assets', CreateBucketConfiguration=dict(LocationConstraint=region))
aws('ssm', region).put_parameter(Name='/shop/key', Type='SecureString', Value='canary')
aws('ec2', region).authorize_security_group_ingress(GroupName='web', IpProtocol='tcp', FromPort=22, ToPort=22, CidrIp='192.0.2.0/24')
zone = aws('route53').create_hosted_zone(Name='shop.test', CallerReference='a')['HostedZone']['Id']
record = dict(Name='www.shop.test', Type='A', TTL=60, ResourceRecords=[dict(Value='192.0.2.1')])
aws('route53').change_resource_record_sets(HostedZoneId=zone, ChangeBatch=dict(Changes=[dict(Action='CREATE', ResourceRecordSet=record)]))";

#[test]
fn a_whole_scan_of_a_member_account_succeeds_decrypts_nothing_and_says_what_it_covered() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(binary, &["aws"], &moto.variables())) else { return };
    let run = |line: &str| project.run(line).unwrap_or_else(|error| panic!("{error}"));
    let failure = |line: &str| format!("{:#}", project.run(line).unwrap_err());
    let forma = forma_at(&moto, "skipRequestingAccountId = true; skipCredentialsValidation = true")
        .replace("forma {", "import \"@tfaws/security/group.pkl\"\nforma {")
        .replace("new formae.Stack", GROUP);
    // That region has neither WorkMail nor directory buckets.
    let forma = forma.replace("us-east-1", "eu-central-1");
    project.declare(&forma).unwrap();
    assert!(failure("discover").contains("no target has been applied"));
    run("apply --yes");
    moto.python(BY_HAND).unwrap();

    let found = run("discover");
    let notes = ["`skipRequestingAccountId` hides TFAWS::Vpc::Vpc", "TFAWS::Ssm::Parameter"];
    for expected in ["shop-assets-versioning", "shop.test-www-A", "web-ingress-22"].into_iter().chain(notes) {
        assert!(found.contains(expected), "{expected}: {found}");
    }
    assert!(!found.contains("web-ingress-443"), "{found}");
    assert_eq!(["decrypted", "invalid"].map(|outcome| moto.count(outcome, "*").unwrap()), [0, 0]);
    // The zone, its three records, and one of them for the account's id.
    assert_eq!(moto.count("*", "route53:GetHostedZone").unwrap(), 5);

    project.declare(&forma.replace(r#"label = "aws""#, r#"label = "new""#)).unwrap();
    assert!(failure("discover --type TFAWS::Iam::User").contains("`new`, which was never applied"));
}
