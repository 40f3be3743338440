//! Exit code 0 means that all of the request was done: in a state that lacks the project, and for what a destroy leaves.

use super::all_formae::forma;
use super::named_environments::{project, run, says};
use std::fs;

const UNSEEN: &str = "has never seen this project";

#[test]
fn drift_sync_and_destroy_succeed_only_if_they_have_done_all_that_was_asked() {
    let home = project(r#"{"id": "site-1", "formae": ["a.pkl", "b.pkl"]}"#);
    let site = home.path().join("site");
    let out = site.join("out");
    let with_extra = |name: &str| {
        let extra = r#"  new fs.File { label = "extra"; path = "extra"; content = "x" }"#;
        forma(&out, name, "1").replace("\n  file\n", &format!("\n  file\n{extra}\n"))
    };
    home.write("site/a.pkl", with_extra("a"));
    home.write("site/b.pkl", forma(&out, "b", "1"));
    for line in
        ["drift", "drift a.pkl", "drift --all", "sync", "destroy a.pkl --only a --yes", "destroy --all --yes"]
    {
        says(&home, line, 1, UNSEEN);
    }
    says(&home, "destroy a.pkl --yes", 1, ".db` has never seen");

    // The state knows the project, but not the stack `b`.
    run(&home, "apply a.pkl --yes").ok();
    says(&home, "drift --all --detailed-exitcode", 10, "behind its source");
    run(&home, "destroy b.pkl --yes").ok();

    // A resource that has moved to another listed forma is not deleted, nor while the list cannot be read.
    home.write("site/a.pkl", forma(&out, "a", "1"));
    home.write("site/formwork.json", r#"{"id": "site-1", "formae": ["a.pkl", "b.pkl", "gone.pkl"]}"#);
    says(&home, "destroy a.pkl --yes", 1, "`extra` may have moved");
    assert!(out.join("extra").exists() && !out.join("a").exists());
    home.write("site/formwork.json", r#"{"id": "site-1", "formae": ["a.pkl", "b.pkl"]}"#);
    let aliased = with_extra("b").replace(r#"label = "extra""#, r#"label = "moved"; alias = "a/extra""#);
    home.write("site/b.pkl", aliased);
    says(&home, "destroy a.pkl --yes", 0, "does not declare: `extra`");
    // Only an apply would show whose object a resource of another type has.
    let link = r#"new fs.Symlink { label = "link"; path = "extra"; pointsTo = "b" }"#;
    home.write(
        "site/b.pkl",
        forma(&out, "b", "1")
            .replace("\n  file\n", &format!("\n  {link}\n"))
            .replace("; sum = file.res.sha256", ""),
    );
    says(&home, "destroy a.pkl --yes", 1, "does not declare: `extra`");
    // An applied resource is edited to point at it.
    home.write("site/b.pkl", forma(&out, "b", "1"));
    run(&home, "apply b.pkl --yes").ok();
    home.write("site/b.pkl", forma(&out, "b", "1").replace(r#"path = "b""#, r#"path = "extra""#));
    says(&home, "destroy a.pkl --yes", 0, "does not declare: `extra`");
    home.write("site/b.pkl", with_extra("b"));
    says(&home, "destroy a.pkl --yes", 0, "does not declare: `extra`");
    assert!(out.join("extra").exists() && !out.join("a").exists());

    // Nor is a stack whose label or file has gone.
    home.write("site/a.pkl", forma(&out, "relabelled", "1"));
    says(&home, "destroy a.pkl --yes", 1, "destroy: incomplete");
    fs::remove_file(site.join("a.pkl")).expect("removed");
    home.write("site/renamed.pkl", forma(&out, "a", "1"));
    says(&home, "destroy renamed.pkl --yes", 1, "destroy: incomplete");
    home.write("site/formwork.json", r#"{"id": "site-1", "formae": ["b.pkl"]}"#);
    says(&home, "destroy --all --yes", 1, "destroy: incomplete");
    home.write("site/b.pkl", forma(&out, "b", "1"));
    run(&home, "apply b.pkl --yes").ok();
    says(&home, "destroy --all --yes", 1, "incomplete after");
    for (line, state) in [("history --json", "Failed"), ("history --stack b --json", "Success")] {
        assert_eq!(run(&home, line).ok().json()["Commands"][0]["State"], state, "{line}");
    }
    assert!(out.join("extra").exists());

    // The history remembers a project without resources: by its id, or else by one of its stacks.
    run(&home, "destroy --stack a --yes").ok();
    run(&home, "destroy --stack a --yes").ok();
    run(&home, "drift").ok();
    home.write("site/a.pkl", forma(&out, "a", "1"));
    home.write("site/formwork.json", r#"{"id": "other-1"}"#);
    says(&home, "destroy a.pkl --yes", 1, UNSEEN);
    fs::remove_file(site.join("formwork.json")).expect("removed");
    run(&home, "destroy a.pkl --yes").ok();
    home.write("site/c.pkl", forma(&out, "c", "1"));
    says(&home, "destroy c.pkl --yes", 1, UNSEEN);
}
