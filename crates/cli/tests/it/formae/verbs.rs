//! The everyday commands on formae, through the binary.

use crate::common::{Home, Ran};
use crate::formae::{bucket, forma, names, project};
use crate::golden;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn the_commands_default_to_main_pkl_and_reconcile() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&(bucket("one", "size = properties.size") + &bucket("two", ""))));
    assert_eq!(run(&home, "validate --size 2").ok().stdout, "main.pkl is valid.\n");
    let planned = run(&home, "plan --size 2 --detailed-exitcode").exits(10);
    golden!("plan of a forma on stdout", planned.shown());
    assert!(run(&home, "apply --size 2").exits(2).stderr.starts_with(&planned.stdout));
    run(&home, "apply --size 2 --yes").ok();

    home.write("main.pkl", forma(&bucket("one", "size = properties.size")));
    golden!("plan of a forma as markdown", run(&home, "plan --format markdown --out the.plan").ok().stdout);
    run(&home, "apply --plan the.plan --yes").ok();
    assert_eq!(names(&cloud), ["one"]);
    home.write("evaluated.json", run(&home, "eval main.pkl --output-consumer machine").ok().stdout);
    run(&home, "plan evaluated.json --detailed-exitcode").ok();
    run(&home, "destroy --yes").ok();
    assert!(names(&cloud).is_empty());
}

#[test]
fn validate_finds_what_evaluation_cannot_and_calls_no_provider() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "")));
    run(&home, "apply --yes").ok();
    let calls = cloud.snapshot().log.len();
    run(&home, "validate").ok();
    home.write("main.pkl", forma(&bucket("one", "")).replace("type = \"fake\"", "type = \"other\""));
    run(&home, "eval main.pkl").ok();
    let refused = run(&home, "validate").exits(1).stderr;
    assert!(refused.contains("needs a target of `FAKE`"), "{refused}");
    assert_eq!(cloud.snapshot().log.len(), calls);
}

#[test]
fn a_var_file_has_any_of_five_formats_and_flags_win_over_it() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = properties.size")));
    let size = |flags: &str| {
        let planned = run(&home, &format!("plan {flags} --output-consumer machine")).ok().json();
        let mut changes = planned["plan"]["changes"].as_array().expect("changes").iter();
        changes.find(|change| change["logical_id"] == "one").expect("the bucket")["diff"]["desired"]["size"]
            .clone()
    };
    for (file, content, expected) in [
        ("prod.pkl", "size = 1 + 1", 2),
        ("prod.json", "\u{feff}{\"size\": 3}", 3),
        ("prod.yaml", "size: 4\r\n", 4),
        ("prod.tfvars", "size = 5\nzones = [\"a\"]\n", 5),
        (".env", "SIZE=6\n", 6),
    ] {
        home.write(file, content);
        assert_eq!(size(&format!("--var-file {file}")), expected, "{file}");
    }
    assert_eq!(size("--var-file .env --var-file prod.json"), 3);
    assert_eq!(size("--size 7 --var-file prod.pkl"), 7);
}

#[test]
fn a_property_called_name_is_a_flag_like_any_other() {
    let (home, cloud) = project();
    let named = bucket("one", "").replace("name = \"one\"", "name = properties.name");
    home.write("main.pkl", forma(&named).replace("size: Int = 1", "name: String = \"one\""));
    run(&home, "apply --name site --yes").ok();
    assert_eq!(names(&cloud), ["site"]);
    // Without a file, it could be meant as the name of a stack.
    let refused = run(&home, "destroy --name site --yes").exits(2).stderr;
    assert!(refused.contains("`--stack NAME`") && refused.contains("`-p name=VALUE`"), "{refused}");
    run(&home, "destroy main.pkl --name site --yes").ok();
    assert!(names(&cloud).is_empty());
}

#[test]
fn a_flag_that_is_also_a_variable_is_rejected_before_any_change() {
    let (home, cloud) = project();
    let clash = "`--only` is both a variable of the forma and a flag of";
    // Without a default, the forma cannot be evaluated either.
    for variable in ["only: String = \"all\"", "only: String"] {
        let source = forma(&bucket("one", "group = properties.only")).replace("size: Int = 1", variable);
        home.write("main.pkl", source);
        for command in ["plan", "apply --yes", "destroy --yes"] {
            let refused = run(&home, &format!("{command} --only one")).exits(2).stderr;
            assert!(refused.contains(clash), "{command}: {refused}");
        }
    }
    assert!(cloud.snapshot().log.is_empty());
    run(&home, "apply --yes --formwork-only one -p only=shop").ok();
    assert_eq!(names(&cloud), ["one"]);
}

#[test]
fn a_plan_with_everyday_flags_evaluates_its_forma_once() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "")).replace("size: Int = 1", "size: Int = trace(41 + 1)"));
    let planned = run(&home, "plan --only one --refresh none --timings").ok().stderr;
    assert_eq!(planned.matches("41 + 1 = 42").count(), 1, "{planned}");
    assert!(!planned.contains("finding the forma's flags"), "{planned}");
}
