//! The real AWS provider uploads a private copy of a function's archive.

use super::bridged::Life;
use formwork_rig::{Moto, Project, ProjectServer, or_skip};
use std::fs;
use std::path::Path;

const FORMA: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/ext/hcl.pkl"
import "@tfaws/tfaws.pkl"
import "@tfaws/lambda/function.pkl" as lambda
forma {
  new formae.Stack { label = "shop" }
  new formae.Target {
    label = "aws"
    config = new tfaws.Config {
      region = "us-east-1"; skipMetadataApiCheck = "true"
      endpoints { new { iam = "URL"; lambda = "URL"; signer = "URL"; sts = "URL" } }
    }
  }
  new lambda.Function {
    label = "api"; functionName = "api"; role = "ROLE"; runtime = "python3.12"; handler = "app.handler"
    filename = "api.zip"; sourceCodeHash = hcl.base64sha256(read("api.zip"))
  }
}
"#;

#[test]
fn a_saved_plan_and_a_rollback_upload_their_own_code() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let binary = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(binary, &["aws"], &moto.variables())) else { return };
    let python = |statement: &str| moto.python(statement).expect("an answer").trim().to_owned();
    let role =
        python("print(aws('iam').create_role(RoleName='api', AssumeRolePolicyDocument='{}')['Role']['Arn'])");
    project.declare(&FORMA.replace("URL", &moto.url()).replace("ROLE", &role)).expect("a forma");
    let archive = project.directory().join("api.zip");
    // Returns the checksum by which Lambda knows the code.
    let build = |code: &str| {
        python(&format!(
            "import base64, hashlib, zipfile; path = '{}'; archive = zipfile.ZipFile(path, 'w'); \
             archive.writestr('app.py', '{code}'); archive.close(); \
             print(base64.b64encode(hashlib.sha256(open(path, 'rb').read()).digest()).decode())",
            archive.display()
        ))
    };
    let running =
        || python("print(aws('lambda').get_function_configuration(FunctionName='api')['CodeSha256'])");
    let life = Life(project);

    let first = build("first");
    life.run(0, "apply --yes");
    let history = life.run(0, "history");
    let good = history.split_whitespace().find(|word| word.starts_with("op_")).expect("an operation");
    let reviewed = build("reviewed");
    life.run(0, "plan --plan-out next.plan");
    fs::remove_file(&archive).expect("it is removed");
    life.run(0, "apply --plan next.plan --yes");
    assert_eq!(running(), reviewed);

    let said = life.run(0, &format!("rollback --to {good} --yes"));
    assert_eq!(running(), first);
    assert!(!said.contains("filename") && !archive.exists(), "{said}");

    // This server has no `api.zip` in its directory.
    let elsewhere = life.0.home().join("server");
    fs::create_dir(&elsewhere).expect("the home is writable");
    let _server =
        ProjectServer::start(life.0.command("server start").current_dir(elsewhere)).expect("a server");
    let sent = build("sent");
    life.run(0, "plan --plan-out sent.plan");
    fs::remove_file(&archive).expect("it is removed");
    life.run(0, "apply --plan sent.plan --yes");
    assert_eq!(running(), sent);
    let state = life.run(0, "state show api");
    assert!(state.contains("api.zip") && !state.contains("/api.zip"), "{state}");
}
