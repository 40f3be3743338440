//! The sources of credentials for S3, and the errors of a bucket that cannot be used.

use super::Machine;
use formwork_rig::{Fault, Minio};
use formwork_store::BucketStore;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

const ID: &str = Minio::VARIABLES[0].1;
const SECRET: &str = Minio::VARIABLES[1].1;

fn set(machine: &mut Machine, variables: &[(&str, &str)]) {
    machine.options.environment = variables.iter().copied().chain([Minio::VARIABLES[2]]).collect();
}

#[test]
fn a_profile_gives_its_keys_or_those_that_the_cli_exports() {
    let Some(mut machine) = Machine::first() else { return };
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().to_str().unwrap();
    fs::create_dir(format!("{home}/.aws")).unwrap();
    let keys = format!("\u{feff}[default]\r\naws_access_key_id = {ID}\r\naws_secret_access_key={SECRET}\r\n");
    fs::write(format!("{home}/.aws/credentials"), keys).unwrap();
    let config = "[default]\ns3 =\n  addressing_style = path\n[profile sso]\nsso_session = a\n[profile ended]\nsso_session = a\n";
    fs::write(format!("{home}/.aws/config"), config).unwrap();
    let cli = format!(
        "#!/bin/sh\n[ \"$*\" = 'configure export-credentials --format process --profile=sso' ] || \
         {{ echo 'Token has expired' >&2; exit 255; }}\n\
         echo '{{\"Version\": 1, \"AccessKeyId\": \"{ID}\", \"SecretAccessKey\": \"{SECRET}\", \
         \"Expiration\": \"2999-01-01T00:00:00+00:00\"}}'\n"
    );
    fs::write(format!("{home}/aws.sh"), cli).unwrap();
    // A copy by another process, since a file cannot be run while a child of this one has inherited it for writing.
    assert!(
        std::process::Command::new("cp")
            .args(["aws.sh", "aws"])
            .current_dir(home)
            .status()
            .unwrap()
            .success()
    );
    fs::set_permissions(format!("{home}/aws"), fs::Permissions::from_mode(0o700)).unwrap();
    for (profile, path, refusal) in [
        ("", "/nowhere", None),
        ("sso", home, None),
        ("sso", "/nowhere", Some("Install version 2 of the AWS CLI")),
        ("ended", home, Some("cannot use the AWS profile `ended`: Token has expired")),
        ("typo", home, Some("cannot use the AWS profile `typo`: it does not exist")),
    ] {
        set(&mut machine, &[("HOME", home), ("AWS_PROFILE", profile), ("PATH", path)]);
        match refusal {
            None => drop(machine.open()),
            Some(reason) => assert!(machine.refusal().contains(reason), "{}", machine.refusal()),
        }
    }
}

#[test]
fn each_obstacle_has_its_own_message() {
    let Some(mut machine) = Machine::first() else { return };
    let (elsewhere, front) = machine.behind_front(Duration::ZERO);
    front.script(|_| Fault::Refuse(301));
    assert!(elsewhere.refusal().contains("Add `?region=REGION`"), "{}", elsewhere.refusal());
    front.script(|_| Fault::Refuse(503));
    assert!(elsewhere.load().and_then(BucketStore::open).unwrap_err().is_unavailable());

    let mut misspelt = machine.other();
    misspelt.options.url.name = "misspelt".to_owned();
    assert!(misspelt.refusal().contains("the bucket does not exist"), "{}", misspelt.refusal());

    set(&mut machine, &[]);
    assert!(machine.refusal().contains("there are no credentials"), "{}", machine.refusal());
    // If it were taken for a web identity, the machine's role would be looked up: at the relay, here.
    let metadata = format!("http://127.0.0.1:{}", front.port());
    set(&mut machine, &[("AWS_WEB_IDENTITY_TOKEN_FILE", "/token"), ("AWS_METADATA_ENDPOINT", &metadata)]);
    assert!(machine.refusal().contains("there are no credentials"), "{}", machine.refusal());
    set(&mut machine, &[Minio::VARIABLES[0], ("AWS_SECRET_ACCESS_KEY", "canary")]);
    let refusal = machine.refusal();
    assert!(refusal.contains("refused to list") && refusal.contains("(SignatureDoesNotMatch)"), "{refusal}");
    assert!(!refusal.contains("canary"), "{refusal}");
}
