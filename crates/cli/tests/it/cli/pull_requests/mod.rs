//! From a pull request to the result: the scripts of the action, the binary and its server, against a stand-in for GitHub
//! and GitLab.

mod all_formae;
mod busy_week;
mod forge;
mod runner;

use crate::common::{Agent, Home, text};
use forge::{Forge, Pull, TOKEN, github_pull, pipeline_of};
use formwork_rig::has_programs;
use runner::{Job, action_path, run_action};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const PASSWORD: &[u8] = b"a long password";

/// A job's checkout and credential.
struct Runner {
    directory: &'static str,
    key: String,
}

/// The guarded stack `site` on a server, with its source in the folder `infra` of a repository.
struct Team {
    home: Home,
    _agent: Agent,
    url: String,
    forge: Forge,
    /// It may only plan.
    planner: Runner,
    /// It may apply too, and belongs to another account.
    applier: Runner,
    /// The login of an approver.
    approver: String,
}

impl Team {
    fn new() -> Self {
        let home = Home::new();
        let run = |line: &str| home.run(&line.split(' ').collect::<Vec<_>>()).ok();
        fs::create_dir(home.path().join("out")).expect("created");
        let forge = Forge::start();
        let variables = [
            ("FORMWORK_ADMIN_USERNAME", "ada"),
            ("FORMWORK_ADMIN_PASSWORD", "a long password"),
            ("TOOL_EGRESS_ALLOWED_HOSTS", forge.url().trim_start_matches("http://")),
        ];
        let agent = home.agent_with(&["--listen", "127.0.0.1:0"], &variables);
        let login = home.run_fed(&["login", "--username", "ada"], PASSWORD).ok().json();
        let approver = text(&login, "token").to_owned();
        let project = text(&home.json(&["list-projects"])["data"][0], "id").to_owned();
        let runner = |directory: &'static str, actions: &[&str]| {
            run(&format!("project init {directory}/infra --include local"));
            home.write(
                &format!("{directory}/infra/formwork.json"),
                r#"{"id": "shop", "environments": {"prod": {}}}"#,
            );
            let document = json!({ "statement": [{ "effect": "Allow", "action": actions }] });
            let policy = run(&format!("create-policy --name {directory} --document {document}")).json();
            let account = run(&format!("create-service-account --name {directory}")).json();
            let policy = text(&policy, "id");
            let account = text(&account, "id");
            run(&format!("attach-user-policies {account} --policy-id {policy}"));
            let key = run(&format!(
                "create-api-key --name ci --project-id {project} --service-account-id {account}"
            ))
            .json();
            Runner { directory, key: text(&key, "key").to_owned() }
        };
        let planner = runner("pull", &["stacks:ListStacks", "stacks:PlanStack"]);
        let applier = runner("merged", &["stacks:ListStacks", "stacks:PlanStack", "stacks:ApplyStack"]);
        let team = Self { url: home.agent_url(), home, _agent: agent, forge, planner, applier, approver };
        team.check_out(&team.applier, &[("a", "zero")]);
        team.home.run(&["--environment", "prod", "apply", "merged/infra", "--yes"]).ok();
        team.home.run(&["review", "require", "--stack", "site"]).ok();
        team
    }

    /// Writes a checkout's forma, with a file for each pair of a path and a content.
    fn check_out(&self, runner: &Runner, files: &[(&str, &str)]) {
        let root = self.home.path().join("out");
        let file = |(path, content): &(&str, &str)| {
            format!(
                "new fs.File {{ label = \"{}\"; path = \"{path}\"; content = \"{content}\" }}\n",
                path.replace('/', "-")
            )
        };
        // A merge moves lines.
        let padding = "\n".repeat(runner.directory.len());
        let forma = format!(
            "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
             import \"@local/target.pkl\"\n{padding}class Settings {{ review: String = \"\"; word: String = \"\" }}\nproperties: Settings\n\
             forma {{\nnew formae.Stack {{ label = \"site\" }}\n\
             new formae.Target {{ label = \"t\"; config = new target.Config {{ root = \"{}\" }} }}\n{}}}\n",
            root.display(),
            files.iter().map(file).collect::<String>()
        );
        self.home.write(&format!("{}/infra/main.pkl", runner.directory), forma);
    }

    fn content(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.home.path().join("out").join(path)).ok()
    }

    fn review(&self, verb: &str, id: &str) -> Value {
        self.home.run_with(&["review", verb, id, "--json"], &[("FORMWORK_TOKEN", &self.approver)]).ok().json()
    }

    /// Stores the token with which the server sets the statuses of the repository at this path of the API.
    fn store_token(&self, format: &str, path: &str) {
        let url = self.forge.url().replace("://", &format!("://token:{TOKEN}@")) + path;
        let events = r#"["stacks.review.*"]"#;
        let line =
            ["create-webhook", "--name", "status", "--format", format, "--events", events, "--url", &url];
        assert!(!self.home.run(&line).ok().stdout.contains(TOKEN));
    }

    /// Waits for the server to give a commit's status this state.
    #[track_caller]
    fn await_status(&self, commit: &str, state: &str) {
        let deadline = Instant::now() + Duration::from_secs(90);
        while self.forge.repository().status(commit)["state"] != state {
            assert!(Instant::now() < deadline, "{}", self.home.json(&["list-webhook-deliveries"]));
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn bash(&self, runner: &Runner) -> Command {
        let programs = Path::new(env!("CARGO_BIN_EXE_formwork")).parent().expect("a directory");
        let checkout = self.home.path().join(runner.directory).canonicalize().expect("a checkout");
        let mut bash = Command::new("bash");
        bash.current_dir(&checkout)
            .env_clear()
            .envs(self.home.command(&[]).get_envs().filter_map(|(name, value)| Some((name, value?))))
            .env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").expect("a search path")))
            .envs([("FORMWORK_URL", &self.url), ("FORMWORK_TOKEN", &runner.key)])
            .envs([("GITHUB_WORKSPACE", &checkout), ("CI_PROJECT_DIR", &checkout)]);
        bash
    }

    /// Adds a commit to a pull request, which it opens if needed.
    fn push(&self, number: u64, files: &[(&str, &str)]) -> String {
        self.check_out(&self.planner, files);
        let mut repository = self.forge.repository();
        let head = repository.commit();
        repository.pulls.insert(number, Pull { head: head.clone(), ..Pull::default() });
        head
    }

    /// Squashes a pull request into a commit of `main` that declares these files.
    fn merge(&self, number: u64, files: &[(&str, &str)]) -> String {
        self.check_out(&self.applier, files);
        let mut repository = self.forge.repository();
        let commit = repository.commit();
        repository.main.clone_from(&commit);
        let pull = repository.pulls.get_mut(&number).expect("a pull request");
        pull.is_closed = true;
        pull.merged_as = Some(commit.clone());
        commit
    }

    fn close(&self, number: u64) {
        self.forge.repository().pulls.get_mut(&number).expect("a pull request").is_closed = true;
    }

    fn event(&self, number: u64, action: &str) -> Value {
        let pull = github_pull(number, &self.forge.repository().pulls[&number]);
        json!({ "action": action, "number": number, "pull_request": pull })
    }

    fn workflow(&self, runner: &Runner, inputs: &Value, event: &Value, commit: &str) -> Job {
        let github = json!({ "event": event, "sha": commit, "token": TOKEN });
        let scratch = tempfile::tempdir().expect("a directory");
        let reference = event["number"].as_u64().map(|number| format!("refs/pull/{number}/merge"));
        run_action(inputs, &github, scratch.path(), &|| {
            let mut bash = self.bash(runner);
            bash.envs([("GITHUB_SERVER_URL", "https://example.org"), ("GITHUB_API_URL", self.forge.url())])
                .envs([("GITHUB_REPOSITORY", "acme/shop"), ("GITHUB_RUN_ID", "1"), ("GITHUB_SHA", commit)])
                .envs([("GITHUB_WORKFLOW", "ci"), ("GITHUB_JOB", runner.directory)])
                .env("GITHUB_EVENT_NAME", event["name"].as_str().unwrap_or_default())
                .env("GITHUB_REF", reference.as_deref().unwrap_or("refs/heads/main"));
            bash
        })
    }

    /// Runs the job for an event of a pull request.
    fn plan_job(&self, event: &Value) -> Job {
        let inputs = json!({ "file": "./infra/", "environment": "prod", "submit": "true" });
        self.workflow(&self.planner, &inputs, event, &"f".repeat(40))
    }

    /// Runs the job for a push to `main`.
    fn apply_job(&self, commit: &str) -> Job {
        let inputs = json!({ "file": "infra/main.pkl", "environment": "prod", "apply": "true" });
        self.workflow(&self.applier, &inputs, &json!({ "ref": "refs/heads/main", "after": commit }), commit)
    }

    /// Runs the script for GitLab, in a pipeline for this commit. The mode `train` is `submit` in a merge train.
    fn gitlab_job(&self, mode: &str, number: u64, commit: &str) -> Job {
        let mut bash = self.bash(if mode == "apply" { &self.applier } else { &self.planner });
        let (mode, kind) = if mode == "train" { ("submit", "merge_train") } else { (mode, "detached") };
        bash.arg(action_path().join("gitlab.sh"))
            .args([mode, "infra"])
            .envs([("GITLAB_TOKEN", TOKEN), ("FORMWORK_ENVIRONMENT", "prod"), ("CI_COMMIT_SHA", commit)])
            .envs([("CI_PROJECT_ID", "20"), ("CI_PROJECT_URL", "https://example.org/acme/lab")])
            .env("CI_JOB_URL", "https://example.org/acme/lab/-/jobs/1")
            .env("CI_API_V4_URL", format!("{}/api/v4", self.forge.url()))
            .env("CI_PIPELINE_ID", pipeline_of(commit).to_string());
        if mode == "apply" {
            bash.env("CI_COMMIT_BRANCH", "main");
        } else {
            bash.env("CI_MERGE_REQUEST_IID", number.to_string())
                .env("CI_MERGE_REQUEST_EVENT_TYPE", kind)
                .envs([("CI_MERGE_REQUEST_PROJECT_ID", "20"), ("CI_MERGE_REQUEST_SOURCE_PROJECT_ID", "20")]);
        }
        let mut job = Job::new();
        job.run_step(&mut bash);
        job
    }

    /// Checks a job's colour and the status that it left on a commit. Returns the id of the review that the status links.
    #[track_caller]
    fn expect(&self, job: &Job, is_green: bool, commit: &str, state: &str, description: &str) -> String {
        let status = self.forge.repository().status(commit);
        let is_as_expected = job.is_green == is_green
            && status["state"] == state
            && text(&status, "description").contains(description);
        assert!(is_as_expected, "{status}\n{}", job.log);
        let reviews = format!("{}/ui/reviews/", self.url);
        text(&status, "target_url").strip_prefix(&reviews).unwrap_or_default().to_owned()
    }

    /// Pushes to a pull request, and runs its job. Returns the head commit and the id of the pending review.
    #[track_caller]
    fn propose(&self, number: u64, files: &[(&str, &str)]) -> (String, String) {
        let head = self.push(number, files);
        let job = self.plan_job(&self.event(number, "synchronize"));
        let review = self.expect(&job, true, &head, "pending", "waits for approval");
        assert_eq!(job.outputs, json!({ "changes": "true", "review": review }));
        (head, review)
    }
}

/// The parts share a server, since starting one is costly.
#[test]
fn a_pull_request_drives_its_review_from_the_push_to_the_result() {
    if !has_programs(&["curl", "jq"]) {
        return;
    }
    let team = Team::new();
    all_formae::stacks_that_waited_need_a_second_approval(&team);
    an_approved_plan_is_applied_by_the_merge(&team);
    a_merge_whose_plan_has_changed_needs_a_new_approval(&team);
    no_approval_outlives_its_plan(&team);
    the_review_of_another_account_blocks_a_push_only_if_it_is_approved(&team);
    a_fork_is_reviewed_after_the_merge_and_a_failure_is_red(&team);
    gitlab_has_the_same_flow(&team);
    a_checkout_without_the_source_withdraws_a_review_and_explains_a_deletion(&team);
    an_apply_before_the_merge_warns_and_a_close_reports_it(&team);
    only_the_status_of_the_planned_commit_follows_a_decision(&team);
    a_status_stops_being_green_when_its_approval_ends(&team);
}

fn an_approved_plan_is_applied_by_the_merge(team: &Team) {
    // The comment is on the second page.
    team.forge.repository().discuss(1, 100);
    let (_, first) = team.propose(1, &[("a", "draft")]);
    let late_event = team.event(1, "opened");
    let (head, second) = team.propose(1, &[("a", "one")]);
    assert_eq!(team.review("show", &first)["status"], "outdated");
    let comments = team.forge.repository().comments(1);
    let [comment] = comments.as_slice() else { panic!("{comments:?}") };
    assert!(comment.contains(&format!("/ui/reviews/{second}")) && comment.contains("\"one\""), "{comment}");
    assert!(!comment.contains("@all") && team.plan_job(&late_event).log.contains("has a later push"));

    let approved = team.review("approve", &second);
    assert!(
        text(&approved, "message").ends_with("#1: -x $(touch title) `touch title` ::error::@all"),
        "{approved}"
    );
    assert!(!team.home.path().join("pull/title").exists());
    let again = team.plan_job(&team.event(1, "synchronize"));
    assert_eq!(team.expect(&again, true, &head, "success", "is approved"), second);
    assert_eq!(team.content("a").as_deref(), Some("zero"));

    let merged = team.merge(1, &[("a", "one")]);
    assert!(team.plan_job(&team.event(1, "closed")).is_green);
    for _run in 0..2 {
        let job = team.apply_job(&merged);
        for commit in [&merged, &head] {
            assert_eq!(team.expect(&job, true, commit, "success", "Applied"), second);
        }
    }
    assert_eq!(team.content("a").as_deref(), Some("one"));
    let comments = team.forge.repository().comments(1);
    assert!(comments.len() == 2 && comments[1].contains("**Applied.**"), "{comments:?}");
}

fn a_merge_whose_plan_has_changed_needs_a_new_approval(team: &Team) {
    let earlier = team.forge.repository().main.clone();
    let (head, approved) = team.propose(2, &[("a", "two")]);
    team.review("approve", &approved);
    let merged = team.merge(2, &[("a", "other")]);
    let job = team.apply_job(&merged);
    let new = team.expect(&job, false, &head, "failure", "does not plan the same");
    assert!(new != approved && job.log.contains("changes `a` in another way"), "{}", job.log);
    assert!(team.forge.repository().comments(2)[1].contains("\"other\""));
    assert_eq!(team.expect(&team.apply_job(&merged), false, &merged, "failure", "waits for approval"), new);
    assert_eq!(team.content("a").as_deref(), Some("one"));

    team.review("approve", &new);
    team.expect(&team.apply_job(&merged), true, &merged, "success", "Applied");
    assert_eq!(team.content("a").as_deref(), Some("other"));
    // The job of the earlier merge must not propose to undo this one.
    team.check_out(&team.applier, &[("a", "one")]);
    team.expect(&team.apply_job(&earlier), true, &earlier, "success", "Applied");
}

fn no_approval_outlives_its_plan(team: &Team) {
    for (content, is_green, state, description) in
        [("other", true, "success", "No changes"), ("\\(unknown)", false, "error", "The plan failed")]
    {
        let (_, review) = team.propose(3, &[("a", "three")]);
        team.review("approve", &review);
        let head = team.push(3, &[("a", content)]);
        team.expect(&team.plan_job(&team.event(3, "synchronize")), is_green, &head, state, description);
        assert_eq!(team.review("show", &review)["status"], if is_green { "outdated" } else { "rejected" });
    }
    let (head, review) = team.propose(3, &[("a", "three")]);
    team.close(3);
    team.expect(&team.plan_job(&team.event(3, "closed")), true, &head, "failure", "withdrawn");
    assert_eq!(team.review("show", &review)["status"], "rejected");
}

fn the_review_of_another_account_blocks_a_push_only_if_it_is_approved(team: &Team) {
    let (_, own) = team.propose(7, &[("a", "seven")]);
    let source = format!("--review-source={}", text(&team.review("show", &own), "source"));
    team.check_out(&team.applier, &[("a", "strange")]);
    let submit = [
        "--environment",
        "prod",
        "plan",
        "merged/infra",
        "--submit",
        &source,
        "--output-consumer",
        "machine",
    ];
    let other = team.home.run_with(&submit, &[("FORMWORK_TOKEN", &team.applier.key)]).ok().json();
    let (head, _) = team.propose(7, &[("a", "seven")]);
    team.review("approve", text(&other, "id"));
    team.expect(&team.plan_job(&team.event(7, "synchronize")), false, &head, "error", "cannot be withdrawn");
}

fn a_fork_is_reviewed_after_the_merge_and_a_failure_is_red(team: &Team) {
    let files = [("a", "other"), ("missing/b", "four")];
    let head = team.push(4, &files);
    let mut event = team.event(4, "opened");
    event["pull_request"]["head"]["repo"]["full_name"] = "stranger/shop".into();
    let job = team.plan_job(&event);
    assert!(job.is_green && job.log.contains("::warning::"), "{}", job.log);
    assert_eq!(team.forge.repository().status(&head), Value::Null);

    let merged = team.merge(4, &files);
    let review = team.expect(&team.apply_job(&merged), false, &merged, "failure", "has no review");
    team.review("approve", &review);
    let rest = team.expect(&team.apply_job(&merged), false, &head, "failure", "The apply failed");
    assert_eq!(team.review("show", &review)["outcome"], "failed");
    team.review("reject", &rest);
    assert_eq!(team.expect(&team.apply_job(&merged), false, &merged, "failure", "rejected"), rest);
}

fn gitlab_has_the_same_flow(team: &Team) {
    let head = team.push(5, &[("a", "five")]);
    let [review, same] =
        [(); 2].map(|()| team.expect(&team.gitlab_job("submit", 5, &head), true, &head, "pending", "waits"));
    assert_eq!(review, same);
    let train = |number: u64, is_green: bool, state: &str, description: &str| {
        team.check_out(&team.planner, &[("a", "five"), ("ahead", "of an earlier request")]);
        let commit = team.forge.repository().commit();
        team.expect(&team.gitlab_job("train", number, &commit), is_green, &commit, state, description)
    };
    train(5, false, "failed", "no approved review");
    team.store_token("gitlab", "/api/v4/projects/acme%2Flab");
    team.review("approve", &review);
    team.await_status(&head, "success");
    assert_eq!(train(5, true, "success", "is approved"), review);
    let merged = team.merge(5, &[("a", "five")]);
    assert!(team.gitlab_job("withdraw", 5, &head).is_green);
    team.expect(&team.gitlab_job("apply", 5, &merged), true, &head, "success", "Applied");
    assert_eq!(team.content("a").as_deref(), Some("five"));
    assert_eq!(team.forge.repository().comments(5).len(), 2);

    let head = team.push(6, &[("a", "five")]);
    team.expect(&team.gitlab_job("submit", 6, &head), true, &head, "success", "No changes");
    train(6, true, "success", "No changes");

    let head = team.push(6, &[("a", "six")]);
    let review = team.expect(&team.gitlab_job("submit", 6, &head), true, &head, "pending", "waits");
    team.close(6);
    team.expect(&team.gitlab_job("withdraw", 6, &head), true, &head, "canceled", "withdrawn");
    assert_eq!(team.review("show", &review)["status"], "rejected");
}

fn a_checkout_without_the_source_withdraws_a_review_and_explains_a_deletion(team: &Team) {
    let (head, review) = team.propose(13, &[("a", "thirteen")]);
    let source = team.home.path().join("pull/infra");
    let aside = team.home.path().join("aside");
    fs::rename(&source, &aside).expect("moved");

    // A pull request with a conflict has only this event, whose checkout is the default branch.
    let mut closed = team.event(13, "closed");
    closed["name"] = "pull_request_target".into();
    assert!(team.plan_job(&closed).log.contains("is open again"));
    team.close(13);
    team.expect(&team.plan_job(&closed), true, &head, "failure", "withdrawn");
    assert_eq!(team.review("show", &review)["status"], "rejected");

    let head = team.forge.repository().commit();
    team.forge.repository().pulls.insert(14, Pull { head: head.clone(), ..Pull::default() });
    team.expect(&team.plan_job(&team.event(14, "opened")), false, &head, "error", "The plan failed");
    assert!(team.forge.repository().comments(14)[0].contains("`formwork destroy --stack NAME --submit`"));
    fs::rename(aside, source).expect("moved back");
}

fn an_apply_before_the_merge_warns_and_a_close_reports_it(team: &Team) {
    let head = team.push(8, &[("a", "\\(properties.word)")]);
    let inputs =
        json!({ "file": "infra", "environment": "prod", "submit": "true", "arguments": "--word '$(a) b'" });
    let job = team.workflow(&team.planner, &inputs, &team.event(8, "opened"), &head);
    let review = team.expect(&job, true, &head, "pending", "waits");
    assert_eq!(team.review("approve", &review)["author"], "developer2");
    let applied = team.home.run(&["review", "apply", &review]).ok();
    assert!(applied.stderr.contains("https://example.org/acme/shop/pull/8"), "{}", applied.stderr);
    assert_eq!(team.content("a").as_deref(), Some("$(a) b"));
    team.close(8);
    team.expect(&team.plan_job(&team.event(8, "closed")), false, &head, "failure", "its review was applied");
}

fn only_the_status_of_the_planned_commit_follows_a_decision(team: &Team) {
    team.store_token("github", "/repos/acme/shop");
    let (head, review) = team.propose(9, &[("a", "nine")]);
    team.check_out(&team.applier, &[("a", "harmless")]);
    let claims = [
        ("FORMWORK_TOKEN", team.applier.key.as_str()),
        ("FORMWORK_PULL_REQUEST", "https://example.org/acme/shop/pull/9"),
        ("FORMWORK_PULL_REQUEST_COMMIT", head.as_str()),
    ];
    let submit =
        ["--environment", "prod", "plan", "merged/infra", "--submit", "--output-consumer", "machine"];
    team.review("approve", text(&team.home.run_with(&submit, &claims).ok().json(), "id"));
    let deadline = Instant::now() + Duration::from_secs(90);
    while !team.home.json(&["list-webhook-deliveries"]).to_string().contains("no status that links") {
        assert!(Instant::now() < deadline, "the delivery was not refused");
        std::thread::sleep(Duration::from_millis(200));
    }
    assert_eq!(team.forge.repository().status(&head)["state"], "pending");

    team.review("reject", &review);
    team.await_status(&head, "failure");
    team.propose(9, &[("a", "nine")]);
    assert!(team.forge.repository().comments(9)[0].contains("rejected before, by ada"));
}

fn a_status_stops_being_green_when_its_approval_ends(team: &Team) {
    let approved = |number: u64, content: &str| {
        let (head, review) = team.propose(number, &[("a", content)]);
        team.review("approve", &review);
        team.await_status(&head, "success");
        (head, review)
    };
    let (overtaken, _) = approved(10, "ten");
    let (applied, review) = approved(11, "eleven");
    team.home.run(&["review", "apply", &review]).ok();
    team.await_status(&overtaken, "failure");

    let (head, _) = approved(12, "twelve");
    team.home.run(&["review", "require", "--stack", "site", "--approvers", "2"]).ok();
    team.await_status(&head, "pending");
    assert_eq!(team.forge.repository().status(&applied)["state"], "success");
}
