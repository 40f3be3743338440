//! A real provider's planned changes, diagnostics and data sources, as users see them in formae and templates.

use formwork_rig::{Project, or_skip};
use std::fs;
use std::path::Path;

const FORMA: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@tflocal/data_source/file.pkl" as data
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

local source = new data.File { label = "source"; filename = "source.txt" }

forma {
  new formae.Stack { label = "s" }
  new formae.Target { label = "disk"; config = new tflocal.Config {} }
  source
  new file.File {
    label = "copy"
    filename = "copy.txt"
    content = source.res.content
    filePermission = "0644"
  }
}
"#;

const TEMPLATE: &str = "resources:
  Random: { type: target, properties: { namespace: TFRANDOM, config: {} } }
  Disk: { type: target, properties: { namespace: TFLOCAL, config: {} } }
  Name: { type: TFRANDOM::Pet::Pet, target: Random, properties: { length: 2 } }
  Password: { type: TFRANDOM::Password::Password, target: Random, properties: { length: 20, special: false } }
  NameFile:
    type: TFLOCAL::File::File
    target: Disk
    properties: { filename: name.txt, content: { ref_attr: Name.id } }
  KeyFile:
    type: TFLOCAL::File::File
    target: Disk
    properties: { filename: key.txt, content: { ref_attr: Password.result } }
  ReadBack:
    type: TFLOCAL::DataSource::File
    target: Disk
    properties: { filename: { ref_attr: NameFile.filename } }
outputs:
  Name: { ref_attr: ReadBack.content }
";

fn project(providers: &[&str]) -> Option<Project> {
    or_skip(Project::new(Path::new(env!("CARGO_BIN_EXE_formwork")), providers, &[]))
}

fn run(project: &Project, code: i32, line: &str) -> String {
    project.run_to(code, line).unwrap_or_else(|error| panic!("{error}"))
}

fn read(project: &Project, name: &str) -> String {
    fs::read_to_string(project.directory().join(name)).expect("the file")
}

#[test]
fn a_plan_follows_a_data_source_and_points_at_what_the_provider_rejects() {
    let Some(project) = project(&["local"]) else { return };
    let source = |text| fs::write(project.directory().join("source.txt"), text).expect("written");
    project.declare(FORMA).expect("written");
    source("one");
    run(&project, 0, "apply --yes");
    run(&project, 0, "plan --detailed-exitcode");

    source("two");
    let plan = run(&project, 0, "apply --yes");
    assert!(plan.contains(r#"content  "one" → "two"   forces replacement"#), "{plan}");
    assert!(!plan.contains("content_md5"), "{plan}");
    assert_eq!(read(&project, "copy.txt"), "two");

    project.declare(&FORMA.replace("0644", "0999")).expect("written");
    let error = run(&project, 1, "plan");
    assert!(error.contains("`copy.file_permission`") && error.contains("main.pkl:17"), "{error}");

    project.declare(FORMA).expect("written");
    run(&project, 0, "destroy --yes");
    assert!(!project.directory().join("copy.txt").exists());
    assert_eq!(read(&project, "source.txt"), "two");
}

#[test]
fn a_template_uses_outputs_secrets_and_data_sources_of_providers() {
    let Some(project) = project(&["random", "local"]) else { return };
    let apply = |template: &str| {
        fs::write(project.directory().join("t.yaml"), template).expect("written");
        run(&project, 0, "apply t.yaml --stack t --yes")
    };
    let said = apply(TEMPLATE);
    let password = read(&project, "key.txt");
    assert_eq!(password.len(), 20);
    assert!(!said.contains(&password), "{said}");
    assert_eq!(run(&project, 0, "output --stack t Name").trim_end(), read(&project, "name.txt"));
    run(&project, 0, "plan t.yaml --stack t --detailed-exitcode");

    let said = apply(&TEMPLATE.replace("length: 2 ", "length: 3 "));
    assert!(said.contains("2 to replace"), "{said}");
    assert_eq!((read(&project, "name.txt").split('-').count(), read(&project, "key.txt")), (3, password));
}
