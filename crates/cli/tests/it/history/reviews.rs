//! Reviews on an agent, with two people and a key that may only plan.

use super::{PASSWORD, apply, content, declare, file, golden, machine, project, run};
use crate::common::{Agent, Home, Ran, canary, text};

struct Team {
    home: Home,
    _agent: Agent,
    project: String,
    /// The logins of two admins, and a key of the first.
    ada: String,
    bob: String,
    plan_key: String,
}

impl Team {
    /// Applies `site` with the file `a`, and makes it require approval.
    fn new() -> Self {
        let home = project();
        declare(&home, "", &file("a", "one"));
        apply(&home, "");
        Self::in_home(home)
    }

    /// Makes the applied stack `site` require approval.
    fn in_home(home: Home) -> Self {
        let agent = home.agent();
        let [ada, bob] = ["ada", "bob"].map(|name| {
            home.run_fed(&["create-user", "--username", name, "--role", "admin"], b"a long password").ok();
            text(&home.run_fed(&["login", "--username", name], b"a long password").ok().json(), "token")
                .to_owned()
        });
        let project = text(&home.json(&["list-projects"])["data"][0], "id").to_owned();
        let document =
            r#"{"statement":[{"effect":"Allow","action":["stacks:PlanStack","stacks:ListStacks"]}]}"#;
        let policy = home.json(&["create-policy", "--name", "plan", "--document", document]);
        let ids = format!("[{}]", policy["id"]);
        let key = ["create-api-key", "--name", "ci", "--project-id", &project, "--policy-ids", &ids];
        let plan_key = text(&home.run_with(&key, &[("FORMWORK_TOKEN", &ada)]).ok().json(), "key").to_owned();
        run(&home, "review require --stack site").ok();
        Self { home, _agent: agent, project, ada, bob, plan_key }
    }

    fn by(&self, token: &str, line: &str) -> Ran {
        let mut words: Vec<&str> = line.split(' ').collect();
        if words[0] != "review" || words[1] == "lift" {
            words.extend(["--project-id", &self.project]);
        }
        self.home.run_with(&words, &[("FORMWORK_TOKEN", token)])
    }

    fn submit(&self, token: &str, line: &str) -> String {
        text(&self.by(token, &format!("{line} --output-consumer machine")).ok().json(), "id").to_owned()
    }

    /// Submits a change as one person, and approves and applies it as the other.
    fn pass(&self, line: &str) {
        let id = self.submit(&self.ada, line);
        self.by(&self.bob, &format!("review approve {id}")).ok();
        self.by(&self.bob, &format!("review apply {id}")).ok();
    }

    fn refuses(&self, token: &str, line: &str, code: i32, reason: &str) {
        let stderr = self.by(token, line).exits(code).stderr;
        assert!(stderr.contains(reason), "{line}: {stderr}");
    }
}

#[test]
fn the_dry_run_of_a_review_fails_like_its_apply_while_a_stack_waits() {
    use crate::projects::all_formae::{forma, output};
    let team @ Team { home, ada, bob, .. } = &Team::new();
    let out = home.path().join("listed");
    std::fs::create_dir(&out).expect("created");
    home.write("formwork.json", r#"{"id": "site-1", "formae": ["db.pkl", "audit.pkl"]}"#);
    home.write("db.pkl", forma(&out, "db", "5432"));
    home.write("audit.pkl", forma(&out, "audit", &output("db", "sum")));
    let id = team.submit(ada, "plan --all --submit");
    team.by(bob, &format!("review approve {id}")).ok();
    team.refuses(bob, &format!("review apply {id} --dry-run"), 1, "of their own afterwards: audit.pkl");
    assert!(!out.join("db").exists());
}

#[test]
fn a_narrow_requirement_restricts_only_the_stacks_inside_its_objects() {
    let home = project();
    let root = home.path().join("shared");
    std::fs::create_dir(&root).expect("created");
    let apply_stack = |stack: &str, class: &str, path: &str| {
        let content = if class == "File" { "content = \"text\"" } else { "" };
        let source = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "{stack}"; config = new target.Config {{ root = "{}" }} }}
  new fs.{class} {{ label = "it"; path = "{path}"; {content} }}
}}"#,
            root.display()
        );
        home.write(&format!("{stack}.pkl"), source);
        run(&home, &format!("apply {stack}.pkl --yes"))
    };
    apply_stack("prod", "Directory", "www").ok();
    apply_stack("blog", "File", "www/blog").ok();
    golden("require_objects", &run(&home, "review require --stack prod --covers objects").ok());
    apply_stack("dev", "File", "www-dev").ok();
    let refused = apply_stack("dev", "File", "www/dev").exits(5).stderr;
    assert!(refused.contains("`it` is inside one of its objects"), "{refused}");
    golden("require_place", &run(&home, "review require --stack prod --covers place").ok());
    apply_stack("dev", "File", "other").exits(5);
}

#[test]
fn a_plan_is_approved_by_another_person_and_applied_once() {
    let team @ Team { home, ada, bob, plan_key, .. } = &Team::new();
    let secret = format!(
        "new fs.File {{ label = \"k\"; path = \"k\"; secretContent = formae.value(\"{PASSWORD}\").opaque }}"
    );
    declare(home, "", &(file("a", "two") + &secret));
    assert!(team.by(plan_key, "plan").ok().stderr.contains("needs-approval"));
    team.refuses(ada, "apply --yes", 5, "Approval is required to change `site`");
    let [id, rival] = ["", "other"]
        .map(|source| team.submit(plan_key, &format!("plan --submit -m Reword --review-source={source}")));
    assert_eq!(canary::in_files(&[PASSWORD], &home.data()), [""; 0]);
    // The source no longer matters.
    declare(home, "", &file("a", "three"));

    let [approve, apply] = ["approve", "apply"].map(|verb| format!("review {verb} {id}"));
    let preview = format!("{apply} --dry-run");
    team.refuses(bob, &apply, 5, "not approved yet");
    team.refuses(ada, &preview, 5, "ask an approver to run");
    team.refuses(bob, &preview, 5, "to approve it, run");
    team.refuses(plan_key, &approve, 5, "stacks:ApprovePlan");
    team.refuses(ada, &approve, 5, "another person must approve");
    assert!(run(home, &approve).exits(5).stderr.contains("not a key or a token"));
    team.by(bob, &format!("{approve} --comment Fine")).ok();
    team.by(bob, &format!("review approve {rival}")).ok();
    golden("review", &team.by(bob, &format!("review show {id}")).ok());
    team.refuses(plan_key, &apply, 5, "stacks:ApplyStack");
    team.refuses(plan_key, &preview, 5, "stacks:ApplyStack");
    assert!(team.by(ada, &preview).ok().stdout.contains("two"));
    assert_eq!(content(home, "a").as_deref(), Some("one"));
    team.by(ada, &apply).ok();
    assert_eq!([content(home, "a"), content(home, "k")], [Some("two".to_owned()), Some(PASSWORD.to_owned())]);
    let about = &machine(home, "history")["Commands"][0]["Provenance"];
    assert_eq!([&about["person"], &about["approved_by"], &about["message"]], ["ada", "bob", "Reword"]);

    team.refuses(bob, &apply, 3, "hint: to see what it did, run `formwork history op_");
    team.refuses(bob, &preview, 3, "already applied");
    team.refuses(bob, &format!("review apply {rival}"), 3, "`site` has changed since");
    let rejected = team.submit(plan_key, "plan --submit");
    team.by(bob, &format!("review reject {rejected}")).ok();
    team.refuses(bob, &format!("review approve {rejected}"), 1, "was rejected by bob");
    let statuses: Vec<_> =
        (0..3).map(|at| machine(home, "review list")["data"][at]["status"].clone()).collect();
    assert_eq!(statuses, ["rejected", "outdated", "applied"]);
    assert_eq!(machine(home, "review list --review-source other")["data"][0]["id"], rival);
    ends_without_success(team, &(file("a", "two") + &secret));
}

/// A revert and a file in the way each outdate an approved review, and a failure is shown. `applied` is the present source.
fn ends_without_success(team: &Team, applied: &str) {
    let Team { home, ada, bob, .. } = team;
    let approved = |resources: &str| {
        declare(home, "", resources);
        let id = team.submit(ada, "plan --submit");
        team.by(bob, &format!("review approve {id}")).ok();
        format!("review apply {id}")
    };
    let change = file("a", "four") + &file("b", "new");
    let apply = approved(&change);
    declare(home, "", applied);
    assert!(team.by(ada, "plan --submit").ok().stderr.contains("outdates your earlier review"));
    team.refuses(bob, &apply, 3, "has no changes");

    // A manual change that the source has absorbed shows as no change, and is reviewed all the same.
    for (by_hand, source) in
        [("hotfix", applied.replace("\"two\"", "\"hotfix\"")), ("two", applied.to_owned())]
    {
        home.write("out/a", by_hand);
        team.by(bob, &approved(&source)).ok();
    }

    let apply = approved(&change);
    home.write("out/b", "by hand");
    team.refuses(bob, &apply, 3, "The object of `b` was created outside Formwork");
    assert_eq!(content(home, "a").as_deref(), Some("two"));

    let apply = approved(&change);
    team.by(bob, &apply).exits(1);
    assert!(run(home, "review list").ok().stdout.contains("applied (failed)"));
    team.refuses(bob, &apply, 3, "That apply failed");
}

#[test]
fn every_way_to_change_a_stack_needs_a_review() {
    let team @ Team { home, ada, bob, .. } = &Team::new();
    let first = text(&machine(home, "history")["Commands"][0], "CommandId").to_owned();
    let original = std::fs::read_to_string(home.path().join("main.pkl")).expect("read");
    let other = original.replace("\"site\"", "\"other\"").replace("\"a\"", "\"b\"");
    home.write("other.pkl", &other);
    team.refuses(ada, "apply other.pkl --yes", 5, "`b` would change the same place, through the target `t`");
    team.pass("plan other.pkl --submit");
    home.write("target.pkl", other.replace("label = \"t\";", "label = \"t\"; discoverable = false;"));
    let ttl = "label = \"site\"; policies { new formae.TTLPolicy { ttl = 1.h } }";
    home.write("policy.pkl", original.replace("label = \"site\"", ttl));
    home.write("renamed.pkl", original.replace("label = \"site\"", "label = \"web\"; alias = \"site\""));
    for line in [
        "destroy",
        "destroy --query stack:site",
        "state rm site/a",
        "state mv site/a other/",
        "state mv other/b site/",
        "apply target.pkl",
        "apply policy.pkl",
        "apply renamed.pkl",
    ] {
        team.refuses(ada, &format!("{line} --yes"), 5, "Approval is required");
    }

    // A refusal says to add `--submit`, so that works beside `--yes`.
    team.pass("state mv site/a c --yes --submit");
    team.refuses(ada, &format!("rollback --stack site --to {first} --yes"), 5, "Approval is required");
    team.pass(&format!("rollback --stack site --to {first} --submit"));
    team.pass("apply renamed.pkl --yes --submit");
    team.refuses(ada, "destroy --query stack:web --yes", 5, "`web`");
    team.pass("destroy renamed.pkl --yes --submit");
    assert_eq!(content(home, "a"), None);

    emergency_is_marked(team);
    assert!(run(home, "review require --stack site --allow-self").exits(5).stderr.contains("review lift"));
    team.refuses(bob, "apply --yes", 5, "Approval is required");
    team.pass("review lift --stack site");
    team.refuses(bob, "apply --yes", 5, "Approval is required to change `web`");
    team.pass("review lift --stack web");
    team.by(bob, "apply --yes").ok();

    let stderr = run(home, "review require --stack site --approvers 2 --allow-self").ok().stderr;
    assert!(!stderr.contains("Fewer than"), "{stderr}");
    home.write("shop.pkl", original.replace("label = \"site\"", "label = \"shop\"; alias = \"site\""));
    let rename = team.submit(ada, "plan shop.pkl --submit");
    assert!(team.by(ada, &format!("review approve {rename}")).ok().stdout.contains("1 of 2: ada"));
    team.refuses(ada, &format!("review apply {rename}"), 5, "it has 1 of 2 approvals");
    team.by(bob, &format!("review approve {rename}")).ok();
    team.by(bob, &format!("review apply {rename}")).ok();
    assert!(
        run(home, "review require --stack shop").ok().stdout.contains("2 people other than the submitter")
    );
    roots_are_guarded(team);
}

/// Checks that a stack's directory is guarded under every root that leads to it.
fn roots_are_guarded(team: &Team) {
    let Team { home, ada, .. } = team;
    let base = home.path().join("envs");
    std::fs::create_dir_all(base.join("prod/www")).expect("created");
    std::os::unix::fs::symlink("prod/www", base.join("link")).expect("linked");
    let write = |stack: &str, roots: &[&str], resources: &str| {
        let mut lines = vec![format!("new formae.Stack {{ label = \"{stack}\" }}"), resources.to_owned()];
        for (index, root) in roots.iter().enumerate() {
            let config = format!("new target.Config {{ root = \"{}\" }}", base.join(root).display());
            lines.push(format!("new formae.Target {{ label = \"{stack}{index}\"; config = {config} }}"));
        }
        let head = "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
                    import \"@local/target.pkl\"";
        home.write(&format!("{stack}.pkl"), format!("{head}\nforma {{\n{}\n}}\n", lines.join("\n")));
        format!("apply {stack}.pkl --yes")
    };
    let page = |path: &str, more: &str| {
        format!("new fs.File {{ label = \"f\"; path = \"{path}\"; content = \"x\"; {more} }}\n")
    };
    team.by(ada, &write("prod", &["prod"], &page("www/index", ""))).ok();
    run(home, "review require --stack prod").ok();

    for (root, path) in [("", "prod/new"), ("link", "new")] {
        team.refuses(
            ada,
            &write("side", &[root], &page(path, "")),
            5,
            "Approval is required to change `prod`",
        );
    }
    for (root, path) in [("", "prod/www/index"), ("link", "index")] {
        let import = page(path, &format!("formwork {{ importId = \"{path}\" }}"));
        team.refuses(ada, &write("side", &[root], &import), 1, "is owned by stack `prod`");
    }
    let at = |target: &str| format!("target = new formae.TargetResolvable {{ label = \"{target}\" }}");
    let link = format!(
        "new fs.Symlink {{ label = \"l\"; path = \"later\"; pointsTo = \"prod\"; {} }}\n",
        at("side0")
    );
    let through = page("new", &at("side1"));
    team.refuses(ada, &write("side", &["", "later"], &format!("{link}{through}")), 5, "Only the run shows");
    team.by(ada, &write("side", &[""], &page("production", ""))).ok();

    let side = std::fs::read_to_string(home.path().join("side.pkl")).expect("read");
    home.write("twin.pkl", side.replace("\"side\"", "\"twin\"").replace("\"production\"", "\"twin\""));
    team.by(ada, "apply twin.pkl --yes").ok();
    let stderr = run(home, "review require --stack side").ok().stderr;
    assert!(stderr.contains("warning: The target `side0` is shared with `twin`"), "{stderr}");
    let stderr = run(home, "review require --stack side --approvers 3").ok().stderr;
    assert!(stderr.contains("Fewer than 3 users") && stderr.contains("is shared with"), "{stderr}");
}

/// Lets the admin Ada create `site` in an emergency, and destroy it again. Her login names no tenant.
fn emergency_is_marked(team: &Team) {
    let home = &team.home;
    let urgently =
        |verb| home.run_with(&[verb, "--yes", "--emergency", "outage"], &[("FORMWORK_TOKEN", &team.ada)]);
    assert!(urgently("apply").exits(5).stderr.contains("stacks:EmergencyApply"));
    let document = r#"{"statement":[{"effect":"Allow","action":["stacks:EmergencyApply"]}]}"#;
    let policy = home.json(&["create-policy", "--name", "on-call", "--document", document]);
    let ada = home.run_with(&["whoami", "--json"], &[("FORMWORK_TOKEN", &team.ada)]).ok().json();
    home.json(&["attach-user-policies", text(&ada, "actor"), "--policy-id", text(&policy, "id")]);
    urgently("apply").ok();
    assert!(run(home, "blame site/a").ok().stdout.contains("emergency \"outage\""));
    urgently("destroy").ok();
    assert_eq!(machine(home, "history")["Commands"][0]["Provenance"]["emergency"], "outage");
    assert!(run(home, "history").ok().stdout.contains("destroy (emergency)"));
}

#[test]
fn a_formation_can_require_approval() {
    let team @ Team { home, ada, .. } = &Team::new();
    let template = |name: &str| {
        home.write(
            "bot.yaml",
            format!("resources:\n  Notes:\n    type: memory\n    properties:\n      name: {name}\n"),
        );
    };
    template("one");
    team.pass("plan bot.yaml --stack bot --submit");
    run(home, "review require --stack bot").ok();
    let stderr = team.by(ada, "apply bot.yaml --stack bot --yes").ok().stderr;
    assert!(stderr.contains("nothing was deployed") && !stderr.contains("--submit"), "{stderr}");
    template("two");
    team.refuses(ada, "apply bot.yaml --stack bot --yes", 5, "Approval is required");
    team.refuses(ada, "destroy --stack bot --yes", 5, "Approval is required");
    team.by(ada, "plan bot.yaml --stack bot --plan-out bot.plan").ok();
    team.refuses(ada, "apply --plan bot.plan --dry-run --emergency outage", 5, "stacks:EmergencyApply");
    let id = text(&home.json(&["list-memories"])["data"][0], "id").to_owned();
    assert!(run(home, &format!("delete-memory {id}")).exits(5).stderr.contains("Approval is required"));
    team.pass("plan bot.yaml --stack bot --submit");
    let name = super::blamed(home, "bot/Notes", "name");
    assert_eq!(
        serde_json::json!([name["before"], name["value"], name["file"], name["line"]]),
        serde_json::json!(["one", "two", "bot.yaml", 5])
    );
    team.pass("destroy --stack bot --submit");
    assert_eq!(home.json(&["list-memories"])["total"], 0);

    // The requirement outlives the formation, so its creation needs an approval or an emergency.
    team.by(ada, "plan bot.yaml --stack bot --plan-out new.plan").ok();
    team.refuses(ada, "apply --plan new.plan --dry-run --emergency outage", 5, "stacks:EmergencyApply");
}

#[test]
fn routes_do_not_reconfigure_a_formation_that_requires_approval() {
    let team @ Team { home, .. } = &Team::new();
    let template = serde_json::json!({
        "parameters": { "token": { "type": "string" } },
        "resources": {
            "Key": { "type": "secret", "properties": { "name": "k", "value": { "param": "token" } } },
            "Hook": { "type": "webhook", "properties": { "name": "h", "url": "https://x.test/", "events": ["agents.*"] } },
            "Model": { "type": "ai_provider", "properties": { "name": "m", "provider": "ollama", "default_model": "m" } },
            "Bot": { "type": "agent", "properties": { "name": "b", "ai_provider_id": { "ref": "Model" } } },
        },
    });
    home.write("bot.json", template.to_string());
    team.pass(&format!("plan bot.json --stack bot -p token={PASSWORD} --submit"));
    // The parameter is not marked, but it reaches a write-only property.
    let variables = &machine(home, "history")["Commands"][0]["Provenance"]["variables"];
    assert_eq!(variables["token"], formwork_core_model::mask());
    assert_eq!(home.json(&["get-formation", "bot"])["resolved_parameters"]["token"], "***");
    let approvers = r#"{"statement":[{"effect":"Allow","action":["stacks:ApprovePlan"]}]}"#;
    home.json(&["create-policy", "--name", "approvers", "--document", approvers]);

    run(home, "review require --stack bot").ok();
    let first = |command: &str| text(&home.json(&[command])["data"][0], "id").to_owned();
    let hook = first("list-webhooks");
    let bot = first("list-agents");
    let version = text(&home.json(&["list-agent-versions", "--agent-id", &bot])["data"][0], "id").to_owned();
    for line in
        [format!("rotate-webhook-secret {hook}"), format!("restore-agent-version --agent-id {bot} {version}")]
    {
        super::fails(home, &line, 5, "Approval is required");
    }
}

#[test]
fn an_incomplete_rollback_fails_also_through_a_review() {
    let home = project();
    let declare_version = |version: &str| {
        let url = format!(r#"formae.value("pg://app:word@{version}").opaque"#);
        let user = format!(r#"new fs.File {{ label = "url"; path = "url"; secretContent = {url} }}"#);
        declare(&home, "", &format!("{user}\n{}", file("a", version)));
    };
    declare_version("one");
    let first = apply(&home, "");
    declare_version("two");
    apply(&home, "");
    let team = Team::in_home(home);
    let id = team.submit(&team.ada, &format!("rollback --stack site --to {first} --submit"));
    team.by(&team.bob, &format!("review approve {id}")).ok();

    let stderr = team.by(&team.bob, &format!("review apply {id}")).exits(1).stderr;

    assert!(stderr.contains("`url.secretContent` is not rolled back"), "{stderr}");
    assert!(stderr.contains("rollback: incomplete"), "{stderr}");
    let history = team.by(&team.bob, "history --max-results 1 --output-layout detailed").ok().stdout;
    assert!(history.contains(", Failed") && history.contains("The rollback is incomplete."), "{history}");
    assert!(history.lines().any(|line| line.contains(" url ") && line.contains(" Left ")), "{history}");
    assert_eq!(content(&team.home, "a").as_deref(), Some("one"));
}
