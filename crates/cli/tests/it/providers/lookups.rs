//! Lookups through the binary: a real provider's data source, the outputs of stacks, and `examples/network`.

use super::bridged::Life;
use formwork_rig::{Moto, Project, or_skip};
use std::fs;
use std::path::Path;

/// A file for each word of `names.txt`. That file's name is looked up too.
const FORMA: &str = r#"
import "pkl:test"
import "@formae/lookup.pkl"
import "@tflocal/data_source/file.pkl" as plain
import "@tflocal/data_source/sensitive_file.pkl" as sensitive
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

local disk = new formae.Target { label = "disk"; config = new tflocal.Config {} }
local function text(path: String) = lookup.data(disk, new plain.File { filename = path }).content
local key = lookup.data(disk, new sensitive.SensitiveFile { filename = "key.txt" })
local names = if (test.catchOrNull(() -> text(text("index.txt"))) == null) text(text("index.txt")).split(" ") else List()

forma {
  new formae.Stack { label = "s"; outputs { files = names.map((it) -> "\(it).out") } }
  disk
  new file.File { label = "fixed"; filename = "fixed.out"; content = "plain" }
  for (name in names) {
    new file.File { label = name; filename = "\(name).out"; content = name }
  }
}
"#;

const READER: &str = r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@tflocal/file/file.pkl"

local class Files { files: Listing<String>; comment: String? }

forma {
  new formae.Stack { label = "reader" }
  new formae.TargetResolvable { label = "disk" }
  new file.File { label = "list"; filename = "list.out"; content = lookup.stack("s").outputsAs(Files).files.join(",") }
}
"#;

const SECRET_VARIABLE: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@formae/lookup.pkl"
import "@tflocal/data_source/file.pkl"
import "@tflocal/tflocal.pkl"

class Variables { @formae.Sensitive directory: String }
properties: Variables
local disk = new formae.Target { label = "own"; config = new tflocal.Config { workingDirectory = properties.directory } }

forma { new formae.Stack { label = lookup.data(disk, new file.File { filename = "index.txt" }).content } }
"#;

impl Life {
    fn write(&self, file: &str, text: &str) {
        fs::write(self.0.directory().join(file), text).expect("a file");
    }

    /// The errors of a command, without the lines that differ between runs.
    fn refusal(&self, line: &str) -> String {
        format!("$ formwork {line}\n{}\n", self.run(1, line).replace(&*self.0.home().to_string_lossy(), "~"))
    }
}

#[test]
fn loops_use_looked_up_values_from_the_first_apply_to_the_destroy() {
    let Some(life) = Life::with(&["local"], FORMA) else { return };
    life.write("reader.pkl", READER);
    let mut story = life.run(0, "validate") + &life.refusal("plan reader.pkl");
    for (file, text) in [("index.txt", "names.txt"), ("names.txt", "a b"), ("key.txt", "open-sesame")] {
        life.write(file, text);
    }
    let said = life.run(0, "apply --yes");
    assert_eq!(said.matches("? looked up").count(), 2, "each distinct lookup is made once: {said}");
    life.run(0, "apply reader.pkl --yes");
    assert_eq!(life.read("list.out").as_deref(), Some("a.out,b.out"));

    life.write("names.txt", "b c");
    life.run(0, "plan --plan-out saved");
    life.write("names.txt", "d");
    assert!(life.run(3, "apply --plan saved --yes").contains("has changed since"));
    life.write("names.txt", "b c");
    assert!(life.run(0, "apply --plan saved --yes").contains(r#"content = "b c""#));
    life.write("names.txt", "d");
    assert_eq!(["a.out", "c.out", "d.out"].map(|name| life.read(name).is_some()), [false, true, false]);
    assert!(life.run(0, "eval main.pkl").contains("d.out"));

    life.edit(r#"content = "plain""#, "content = key.content");
    story += &life.refusal("plan");
    life.edit("key.content", "key.contnet");
    story += &life.refusal("validate");
    life.edit("key.contnet", r#""plain""#);

    life.write("secret.pkl", SECRET_VARIABLE);
    story += &life.refusal("plan secret.pkl -p directory=/no/such/secret");
    let named = "lookup.stack(properties.directory).outputs.name } }";
    life.write(
        "secret.pkl",
        &(SECRET_VARIABLE.split("lookup.data").next().expect("a start").to_owned() + named),
    );
    let said = life.run(0, "validate secret.pkl -p directory=canary");
    assert!(said.contains("(secret)") && !said.contains("canary"), "{said}");

    let template =
        "parameters: {pw: {type: string, no_echo: true}}\noutputs: {pw: {param: pw}}\nresources: {}\n";
    life.write("template.yaml", template);
    life.run(0, "apply template.yaml --stack f -p pw=canary --yes");
    let output = r#"stack("s").outputsAs(Files).files.join(",")"#;
    life.write("masked.pkl", &READER.replace(output, r#"formation("f").outputs.pw.toString()"#));
    let refusal = life.run(1, "plan masked.pkl");
    assert!(refusal.contains("The output `pw` of the formation `f` is secret"), "{refusal}");

    // The forma catches errors, and still cannot go on without the answer.
    fs::remove_file(life.0.directory().join("names.txt")).expect("the file");
    let refusal = life.run(1, "apply --yes");
    assert!(refusal.contains("lookup-failed") && refusal.contains("main.pkl:12"), "{refusal}");
    assert!(life.run(1, "destroy --yes").contains("of `s`, used by `reader`"));
    life.run(0, "destroy reader.pkl --yes");
    life.run(0, "destroy --yes");
    assert_eq!(["b.out", "c.out", "list.out"].map(|name| life.read(name)), [None, None, None]);
    insta::assert_snapshot!(story);
}

/// The lines of code of the files with an extension, in a directory and below it.
fn lines_of_code(directory: &Path, extension: &str) -> usize {
    let count = |entry: std::io::Result<fs::DirEntry>| {
        let path = entry.expect("an entry").path();
        if path.is_dir() && !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.')) {
            return lines_of_code(&path, extension);
        }
        let text = if path.extension().is_some_and(|found| found == extension) {
            fs::read_to_string(&path).ok()
        } else {
            None
        };
        let is_code = |line: &&str| !(line.is_empty() || line.starts_with('#') || line.starts_with("//"));
        text.unwrap_or_default().lines().map(str::trim).filter(is_code).count()
    };
    fs::read_dir(directory).expect("a directory").map(count).sum()
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_network_example_follows_its_zones_on_the_emulator() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/network");
    assert!(lines_of_code(&example, "pkl") <= lines_of_code(&example, "tf"));
    let Some(moto) = or_skip(Moto::start()) else { return };
    let program = Path::new(env!("CARGO_BIN_EXE_formwork"));
    let Some(project) = or_skip(Project::new(program, &["aws"], &moto.variables())) else { return };
    let life = Life(project);
    for file in ["app.pkl", "base.pkl", "main.pkl", "network.pkl", "dev.yaml", "prod.yaml", "formwork.json"] {
        life.write(file, &fs::read_to_string(example.join(file)).expect("a file of the example"));
    }
    let listed = |statement: &str| moto.python(statement).expect("an answer").trim().to_owned();
    let subnets = || {
        listed(
            "print(*sorted(it['CidrBlock'] + it['AvailabilityZone'][-1] for it in \
             aws('ec2').describe_subnets()['Subnets'] if it['CidrBlock'].startswith('10.')))",
        )
    };

    assert!(
        life.run(0, "validate --environment dev").contains("as far as it can be checked")
            && moto.log().matches("POST").count() == 0
    );
    life.write("prod.yaml", "stage: prod\ncidr: 10.2.0.0/16\nskipZones: [us-east-1a, us-east-1b, us-east-1c, us-east-1d, us-east-1e]\n");
    for line in ["apply --environment dev", "apply app.pkl --environment dev", "apply --environment prod"] {
        life.run(0, &format!("{line} --yes"));
    }
    life.run(0, "plan --environment dev --detailed-exitcode");
    assert_eq!(subnets(), "10.1.0.0/24a 10.1.1.0/24b 10.2.5.0/24f");

    life.write("dev.yaml", &life.read("dev.yaml").expect("the file").replace("us-east-1c", "us-east-1a"));
    let said = life.run(0, "apply --environment dev --yes");
    assert!(
        said.contains("1 to create · 1 to update · 1 to delete") && !said.contains("to replace"),
        "{said}"
    );
    assert!(life.run(0, "apply app.pkl --environment dev --yes").contains("10.1.2.0/24"));
    assert_eq!(subnets(), "10.1.1.0/24b 10.1.2.0/24c 10.2.5.0/24f");
    let policy_has_the_subnets = "iam = aws('iam')\n\
        it = next(it for it in iam.list_policies(Scope='Local')['Policies'] if it['PolicyName'] == 'dev-launch')\n\
        rule = iam.get_policy_version(PolicyArn=it['Arn'], VersionId=it['DefaultVersionId'])['PolicyVersion']['Document']['Statement'][0]\n\
        ids = [it['SubnetId'] for it in aws('ec2').describe_subnets()['Subnets'] if it['CidrBlock'].startswith('10.1.')]\n\
        print(sorted(arn.split('/')[1] for arn in rule['Resource']) == sorted(ids))";
    assert_eq!(listed(policy_has_the_subnets), "True");

    for line in
        ["destroy app.pkl --environment dev", "destroy --environment dev", "destroy --environment prod"]
    {
        life.run(0, &format!("{line} --yes"));
    }
    assert_eq!(
        (subnets(), listed("print(len(aws('ec2').describe_vpcs()['Vpcs']))")),
        (String::new(), "1".to_owned())
    );
}
