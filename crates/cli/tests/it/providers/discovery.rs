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

#[test]
fn an_application_is_extracted_by_its_tag_with_its_parts_and_without_defaults() {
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
    let url = moto.url();
    let config = format!(
        r#""us-east-1"; skipMetadataApiCheck = "true"; endpoints {{ new {{ ssm = "{url}"; sts = "{url}"; iam = "{url}" }} }}"#
    );
    project.declare(&FORMA.replace(r#""us-east-1""#, &config)).unwrap();
    run("apply --yes");
    run("discover --type TFAWS::Ssm::Parameter");

    let listed = run("inventory resources --query managed:false --json");
    assert!(listed.contains("/shop/greeting") && !listed.contains("good-morning"), "{listed}");
    let code = run("extract --query managed:false");
    assert!(code.contains(r#""good-morning""#) && !code.contains("canary"), "{code}");
    assert_eq!(code.matches("A secret, which is not included").count(), 3, "{code}");
}
