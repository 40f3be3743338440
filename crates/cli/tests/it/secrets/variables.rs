//! Structured and secret input variables, and secret outputs, through the binary.

use crate::common::{Home, Ran, canary};
use serde_json::json;
use std::fmt::Write as _;
use std::fs;

/// A project with the LOCAL plugin, whose forma has these declarations and resources.
fn project(declarations: &str, resources: &str) -> Home {
    let home = Home::new();
    home.run(&["project", "init", ".", "--include", "local"]).ok();
    let root = home.path().join("out");
    fs::create_dir(&root).expect("a directory");
    let forma = format!(
        "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
         import \"@local/random.pkl\"\nimport \"@local/target.pkl\"\n{declarations}\nproperties: Settings\nforma {{\n\
         new formae.Stack {{ label = \"site\" }}\n\
         new formae.Target {{ label = \"here\"; config = new target.Config {{ root = \"{}\" }} }}\n{resources}\n}}\n",
        root.display()
    );
    home.write("main.pkl", forma);
    home
}

fn run(home: &Home, line: &str, environment: &[(&str, &str)]) -> Ran {
    home.run_with(&line.split(' ').collect::<Vec<_>>(), environment)
}

const SUBNETS: &str = "class Subnet { cidr: String(contains(\"/\")); isPublic: Boolean = false; version: String = \"1\" }\n\
                       class Settings { env: String; subnets: Mapping<String, Subnet>; unread: Int }";

const FILES: &str =
    "for (name in List(\"a\", \"b\")) { new fs.File { label = name; path = properties.env + name } }";

#[test]
fn every_source_gives_the_same_value_and_the_later_one_replaces_it_whole() {
    let home = project(SUBNETS, FILES);
    let subnets = |flags: &str, environment: &[(&str, &str)]| {
        let line = format!("eval main.pkl -p env=x --output-consumer machine {flags}");
        run(&home, line.trim(), environment).ok().json()["Properties"]["subnets"]["Value"].take()
    };
    let expected = json!({ "a_1": { "cidr": "10/8", "isPublic": true, "version": "1.10" } });
    let inline = r#"{"a_1":{"cidr":"10/8","isPublic":true,"version":1.10}}"#;
    let other = [("FORMWORK_VAR_SUBNETS", "{ b = { cidr = \"1/2\" } }")];
    for (file, text) in [
        ("v.json", format!("{{\"subnets\": {inline}, \"unread\": 8.0}}")),
        ("v.yaml", "subnets:\n  a_1:\n    cidr: 10/8\n    is-public: true\n    version: 1.10\n".to_owned()),
        (
            "v.tfvars",
            "subnets = {\n  a_1 : { cidr = \"10/8\", is_public = true, version = \"1.10\" }, # one\n}\n"
                .to_owned(),
        ),
        ("v.env", format!("SUBNETS='{inline}'\n")),
        (
            "v.pkl",
            "subnets { [\"a_1\"] { cidr = \"10/8\"; isPublic = true; version = \"1.10\" } }".to_owned(),
        ),
    ] {
        home.write(file, text);
        assert_eq!(subnets(&format!("--var-file {file}"), &other), expected, "{file}");
    }
    assert_eq!(subnets(&format!("--subnets {inline}"), &other), expected);
    assert_eq!(subnets("", &other)["b"]["cidr"], "1/2");
    assert_eq!(subnets("--var-file v.json -p subnets={}", &[]), json!({}));
}

#[test]
fn each_mistake_gives_one_error_that_says_where() {
    let home = project(SUBNETS, FILES);
    let mut shown = String::new();
    let mut record = |flags: &str, environment: &[(&str, &str)]| {
        let ran = run(&home, &format!("eval main.pkl {flags}"), environment);
        assert!(!ran.stderr.contains("canary"), "{}", ran.stderr);
        let _ = writeln!(shown, "$ formwork eval main.pkl {flags}\n{}", ran.stderr);
    };
    record("-p enviroment=dev", &[]);
    record("-p env=x -p subnets=a,b", &[]);
    record("-p env=x", &[("FORMWORK_VAR_subnets", "{a: {cidr: canary}}")]);
    for (file, text) in [
        ("key.yaml", "subnets:\n  a:\n    cidr: 1/2\n    is_pubic: true\n"),
        ("type.tfvars", "subnets = {\n  a = {\n    cidr = \"1/2\"\n    is_public = \"canary\"\n  }\n}\n"),
        ("lacking.json", "{\"subnets\": {\n\"a\": {}}}"),
        ("scalar.yaml", "unread: [1]"),
        ("fence.json", "```json\n{}\n```\n"),
        ("fence.env", "```\nENV=canary\n```\n"),
        ("space.tfvars", "env =\u{a0}\"canary\"\n"),
        ("space.yaml", "env:\u{a0}canary\n"),
        ("quote.pkl", "env = \"canary\nunread = 1\n"),
        ("empty.yaml", "# later\n"),
    ] {
        home.write(file, text);
        record(&format!("-p env=x --var-file {file}"), &[]);
    }
    crate::golden!("variable_mistakes", shown);
    home.write("yaml.json", "env: dev\n");
    let refused = home.run(&["eval", "main.pkl", "--var-file", "yaml.json"]).exits(1).stderr;
    assert!(refused.contains("it is not JSON"), "{refused}");
}

const KEY: &str = "class Settings { @formae.Sensitive key: String = \"default\" }";
const KEY_FILE: &str = "new fs.File { label = \"key\"; path = \"key\"; secretContent = properties.key }";

#[test]
fn a_pipe_has_any_format_and_its_secret_is_not_stored_in_the_clear() {
    let home = project(KEY, KEY_FILE);
    home.run_fed(&["apply", "--yes", "--var-file", "-"], b"key: canary-piped\n").ok();
    assert_eq!(fs::read_to_string(home.path().join("out/key")).expect("it exists"), "canary-piped");
    for (path, text) in [
        ("-", r#"{"key": "canary-piped"}"#),
        ("/dev/stdin", "KEY=canary-piped"),
        ("-", r#"key = "canary-piped""#),
        ("-", r#"key = "canary-" + "piped""#),
        ("-", "# format: tfvars\nkey=\"canary\\u002dpiped\""),
    ] {
        home.run_fed(&["plan", "--detailed-exitcode", "--var-file", path], text.as_bytes()).ok();
    }
    assert_eq!(canary::in_files(&["canary-piped"], &home.data()), [""; 0]);
}

#[test]
fn an_encrypted_file_an_empty_pipe_and_a_missing_confirmation_are_refused() {
    let home = project(KEY, KEY_FILE);
    let ciphertext = "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]";
    home.write("secrets.yaml", format!("key: {ciphertext}\nsops:\n    mac: {ciphertext}\n"));
    home.write("copied.env", format!("KEY={ciphertext}\n"));
    for (flags, piped, expected) in [
        ("secrets.yaml --yes", "", "pass `--var-file <(sops -d secrets.yaml)`"),
        ("copied.env --yes", "", "`KEY` is encrypted with SOPS"),
        ("- --yes", "", "the command that writes it may have failed"),
        ("- --yes", "key = \"canary", "line 1"),
        ("- --yes", "key=\"canary-$${x}\"", "`key` has one value as env and another as tfvars"),
        ("- --yes", "key = \"canary-$${x}\"", "`key` has one value as tfvars and another as pkl"),
        ("-", "key: canary", "standard input has the variables"),
    ] {
        let line = format!("apply --var-file {flags}");
        let ran = home.run_fed(&line.split(' ').collect::<Vec<_>>(), piped.as_bytes());
        assert!(ran.stderr.contains(expected) && !ran.shown().contains("canary"), "{line}: {}", ran.shown());
        assert!(!home.path().join("out/key").exists(), "{line}");
    }
}

/// INV-9.
#[test]
fn a_secret_variable_reaches_its_provider_and_is_shown_only_on_request() {
    let declarations = "class Settings { @formae.Sensitive password: String = \"canary-default\" }\n\
        local drawn = new random.Password { label = \"drawn\"; length = 20 }\n\
        local plain = new fs.File { label = \"plain\"; path = \"plain\"; content = \"key=\\(trace(properties.password))\" }\n\
        outputs { url = formae.embed(\"\\(properties.password)@\\(plain.res.path)\"); generated = drawn.res.secretValue; size = 1 }";
    let resources = "drawn; plain\n\
        new fs.File { label = \"text\"; path = \"text\"; content = formae.embed(\"\\(properties.password)@\\(plain.res.path)\") }\n\
        new fs.File { label = \"json\"; path = \"json\"; content = formae.json(Map(\"a\", properties.password, \"b\", plain.res.path)) }\n\
        new fs.File { label = \"copy\"; path = \"copy\"; secretContent = drawn.res.secretValue }";
    let home = project(declarations, resources);
    let read = |name: &str| fs::read_to_string(home.path().join("out").join(name)).expect("it exists");
    let quiet = |line: &str, password: &str| {
        let ran = run(&home, line, &[("FORMWORK_VAR_password", password)]).ok();
        assert!(!ran.shown().contains("canary"), "{line}: {}", ran.shown());
        ran
    };
    for line in
        ["apply main.pkl --help", "eval main.pkl", "plan --out saved.plan", "apply --plan saved.plan --yes"]
    {
        quiet(line, "canary-one");
    }
    assert_eq!([read("plain"), read("text")], ["key=canary-one", "canary-one@plain"]);
    assert_eq!(read("json"), r#"{"a":"canary-one","b":"plain"}"#);
    quiet("plan --detailed-exitcode", "canary-one");
    assert!(
        quiet("apply --yes", "canary-two")
            .stderr
            .contains("~ output url   of stack site\n      value  (secret)")
    );
    assert_eq!(read("text"), "canary-two@plain");
    assert_eq!(quiet("output", "").stdout, "size       1\nurl        (secret)\ngenerated  (secret)\n");
    for line in ["state show site/plain", "state show site/text", "drift", "output --output-consumer machine"]
    {
        quiet(line, "canary-two");
    }
    let canaries = ["canary-one", "canary-two"];
    assert_eq!(canary::in_files(&canaries, &home.data()), [""; 0]);
    assert_eq!(canary::found(&canaries, &fs::read(home.path().join("saved.plan")).expect("a plan")), [""; 0]);

    assert_eq!(run(&home, "output url --reveal", &[]).ok().stdout, "canary-two@plain\n");
    assert_eq!(run(&home, "output generated --reveal", &[]).ok().stdout, read("copy") + "\n");
    quiet("destroy main.pkl --yes", "canary-two");
}

const PASSWORD: [(&str, &str); 1] = [("FORMWORK_VAR_password", "canary-one")];

/// `a` holds a secret in a property that is not secret by its type, and `copy` refers to that.
const SECRET_BY_VALUE: &str = "class Settings { @formae.Sensitive password: String }\n\
    local a = new fs.File { label = \"a\"; path = \"a\"; content = properties.password }\n\
    local copy = new fs.File { label = \"copy\"; path = \"copy\"; content = a.res.content }";

/// INV-9.
#[test]
fn a_property_that_is_secret_by_its_value_stays_so_in_outputs_and_extracts() {
    let outputs =
        "outputs { own = a.res.content; far = formae.embed(\"x:\\(copy.res.content)\"); path = a.res.path }";
    let home = project(&format!("{SECRET_BY_VALUE}\n{outputs}"), "a; copy");
    let lacking = run(&home, "plan", &[]).stderr;
    assert!(
        lacking.contains("it is secret: set `FORMWORK_VAR_password`") && !lacking.contains("-p "),
        "{lacking}"
    );

    run(&home, "apply --yes", &PASSWORD).ok();
    assert_eq!(run(&home, "output", &[]).ok().stdout, "path  \"a\"\nown   (secret)\nfar   (secret)\n");
    assert_eq!(run(&home, "output own --reveal", &[]).ok().stdout, "canary-one\n");
    assert_eq!(run(&home, "output far --reveal", &[]).ok().stdout, "x:canary-one\n");

    run(&home, "extract --query stack:site again.pkl", &[]).ok();
    for password in ["canary-one", "canary-two"] {
        let ran = run(&home, &format!("apply again.pkl --yes -p secret-a-content={password}"), &[]).ok();
        assert!(!ran.shown().contains("canary"), "{}", ran.shown());
        assert_eq!(fs::read_to_string(home.path().join("out/a")).expect("it exists"), password);
    }
    assert_eq!(canary::in_files(&["canary-one", "canary-two"], &home.data()), [""; 0]);
}

/// INV-9.
#[test]
fn no_chain_of_references_makes_a_secret_an_identifier() {
    let paths = [
        "a.res.content",
        "a.res.content.toLowerCase()",
        "formae.embed(\"x-\\(copy.res.content)\")",
        "formae.json(Map(\"k\", copy.res.content))",
        "copy.res.path",
    ];
    let file = |(at, path)| format!("new fs.File {{ label = \"b{at}\"; path = {path}; content = \"x\" }}");
    let files: Vec<String> = paths.into_iter().enumerate().map(file).collect();
    let home = project(SECRET_BY_VALUE, &format!("a; copy\n{}", files.join("\n")));
    let errors = run(&home, "apply --yes", &PASSWORD).stderr;
    let refused = [0, 1, 2, 3, 4].map(|at| errors.contains(&format!("`b{at}.path` is a secret")));
    assert_eq!(refused, [true, true, true, true, false], "{errors}");
}

#[test]
fn a_target_cannot_embed_a_property_that_is_secret_by_its_value() {
    let resources = "local a = new fs.File { label = \"a\"; path = \"a\"; content = properties.password\n\
        target = new formae.TargetResolvable { label = \"here\" } }\na\n\
        new formae.Target { label = \"far\"\n\
        config = new Dynamic { Type = \"LOCAL\"; Root = formae.embed(\"out/\\(a.res.content)\") } }";
    let home = project("class Settings { @formae.Sensitive password: String }", resources);
    let errors = run(&home, "plan", &PASSWORD).stderr;
    assert!(errors.contains("`far.config.Root` embeds a secret"), "{errors}");
}

const WITH_TOKEN: &str = "class Settings { env: String; @formae.Sensitive token: String }\n\
                          local name = \"site-\\(properties.env)\"\n\
                          local page = new fs.File { label = \"page\"; path = name; content = properties.token }";

#[test]
fn an_expression_sees_the_variables_and_shows_no_secret() {
    let home = project(WITH_TOKEN, "page");
    home.write("dev.yaml", "env: dev\n");
    let value = |expression: &str| {
        let line = ["eval", "--var-file", "dev.yaml", "-x", expression];
        home.run_with(&line, &[("FORMWORK_VAR_token", "canary-token")]).ok().stdout
    };
    assert_eq!(value("name"), "site-dev\n");
    assert_eq!(value("List(name, 1)"), "- \"site-dev\"\n- 1\n");
    assert_eq!(value("properties.token.toUpperCase()"), "(secret)\n");
    assert_eq!(value("List(page)"), "- content: (secret)\n  path: \"site-dev\"\n");
    assert_eq!(value("page.res.path"), "<page LOCAL::FS::File path>\n");
}

#[test]
fn an_expression_and_its_error_show_no_value_of_a_secret_property() {
    let declarations = r#"class Settings { word: String = "canary-word" }
local json = new fs.File { label = "json"; path = "json"; secretContent = formae.json(List("is \(properties.word)", key.res.path)) }
local pin = new fs.File { label = "pin"; path = "pin"; secretContent = "1234" }
local key = new fs.File { label = "key"; path = "key"; secretContent = read("env:KEY") }
local url = new fs.File { label = "url"; path = "url"; secretContent = formae.embed("app:\(read("env:PASSWORD"))@\(key.res.path)") }"#;
    let home = project(declarations, "pin; key; url; json");
    for expression in
        ["pin", "pin.secretContent", "url", "json", "properties.word", "key.secretContent.toInt()"]
    {
        let secrets = [("KEY", "canary-key"), ("PASSWORD", "canary-password")];
        let shown = home.run_with(&["eval", "-x", expression], &secrets).shown();
        assert!(
            shown.contains("(secret)") && !shown.contains("canary") && !shown.contains("1234"),
            "{shown}"
        );
    }
}

#[test]
fn validate_requires_the_plain_variables_of_an_environment() {
    let home = project(WITH_TOKEN, "page");
    let environments = json!({ "dev": { "varFiles": ["dev.yaml"] }, "prod": { "varFiles": ["prod.yaml"] } });
    home.write("formwork.json", json!({ "id": "site", "environments": environments }).to_string());
    home.write("dev.yaml", "env: dev\n");
    home.write("prod.yaml", "{}\n");
    let valid = run(&home, "validate --environment dev --json", &[]).ok().json();
    assert_eq!(valid["unset_variables"], json!(["token"]));
    let lacking = run(&home, "validate --environment prod", &[]).exits(1).stderr;
    assert!(lacking.contains("`env` is required"), "{lacking}");
}

#[test]
fn validate_needs_no_values_unless_some_are_passed() {
    let home = project(WITH_TOKEN, "page");
    let valid = run(&home, "validate", &[]).ok().stdout;
    assert_eq!(valid, "main.pkl is valid.\nNothing was checked that needs a value for `env`, `token`.\n");
    assert_eq!(
        run(&home, "validate -p env=dev --json", &[]).ok().json()["unset_variables"],
        json!(["token"])
    );
    let lacking = run(&home, "validate -p token=x", &[]).exits(1).stderr;
    assert!(lacking.contains("`env` is required"), "{lacking}");
}

#[test]
fn validate_without_values_fails_only_for_errors_that_no_value_cures() {
    let misspelt = project(WITH_TOKEN, "(page) { contnet = name }");
    let failed = run(&misspelt, "validate", &[]).exits(1).stderr;
    assert!(failed.contains("`contnet`"), "{failed}");

    let by_value = project(WITH_TOKEN, "(page) { path = Map(\"prod\", \"a\")[properties.env] }");
    let warned = run(&by_value, "validate", &[]).ok().stderr;
    assert!(warned.contains("Not checked, because a variable's value may change it"), "{warned}");
}
