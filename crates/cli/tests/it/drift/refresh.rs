//! `--refresh`, and its default in `formwork.json`.

use crate::planning::reach::{World, resource};

#[test]
fn the_flag_overrides_the_default_of_the_project_and_none_only_previews() {
    let world = World::new();
    let run = |line: &str| world.home.run(&line.split(' ').collect::<Vec<_>>());
    let resources = resource("one", "") + &resource("two", "");
    world.write("main.pkl", "net", &world.target("a", "token-1"), &resources);
    world.home.write("formwork.json", r#"{ "id": "net", "refresh": "none" }"#);
    for line in ["apply --yes", "plan --out next.plan --refresh none"] {
        assert!(run(line).stderr.contains("only previews"), "{line}");
    }
    run("apply --yes --refresh changed").ok();

    let shown = run("plan").ok().stdout;
    assert!(shown.contains("2 resources were not read (--refresh none); last read at 20"), "{shown}");
    let refresh = &run("plan --refresh changed --json").ok().json()["plan"]["refresh"];
    assert!(refresh["unread"] == 2 && refresh["oldest_read_at"].is_string(), "{refresh}");
    assert_eq!(run("plan --refresh all --json").ok().json()["plan"].get("refresh"), None);
}
