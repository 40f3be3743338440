//! Plans and applies with the real program.

use super::{Repository, reads};
use crate::{Applied, Estate, Options, Planned, Program, Purpose, RootPlan, Runner, Scope, Settings};
use formwork_hcl::Dialect;
use formwork_rig::{Terraform, or_skip};
use std::time::Duration;

const DB: &str = r#"resource "terraform_data" "db" { input = 5432 }
output "port" { value = terraform_data.db.input }
output "password" {
  value     = "first-secret"
  sensitive = true
}"#;

/// Its module reads `db`.
const APP: &str = r#"module "db" { source = "../modules/db" }
resource "terraform_data" "app" {
  input = { port = module.db.all.port, login = base64encode("app:${module.db.all.password}"), in = module.db.path }
}"#;

struct Site {
    repository: Repository,
    program: Program,
}

impl Site {
    fn new() -> Option<Self> {
        let path = or_skip(Terraform::exactly(formwork_rig::Program::OpenTofu))?.program().into();
        let repository = Repository::new();
        repository.root("db", DB);
        repository.root("app", APP);
        let outputs = "output \"all\" { value = data.terraform_remote_state.db.outputs }\noutput \"path\" { value = path.module }";
        repository.write("modules/db/main.tf", &(reads("db") + outputs));
        Some(Self { repository, program: Program { path, dialect: Dialect::OpenTofu, version: (1, 11) } })
    }

    fn runner<'a>(&'a self, estate: &'a Estate, purpose: Purpose) -> Runner<'a> {
        let options = Options {
            purpose,
            cache: self.repository.path("../cache"),
            parallelism: None,
            lock_timeout: Duration::ZERO,
            keeps_drift: false,
            forced: None,
            signals: tokio::sync::watch::channel(0).1,
        };
        Runner::new(estate, &self.program, options)
    }

    /// The plans of all roots, as a plan file has them.
    async fn saved(&self, purpose: Purpose) -> String {
        let estate = self.repository.estate();
        let (roots, _) = estate.select(Scope::default()).unwrap();
        let mut plans = Vec::new();
        for (_, planned) in self.runner(&estate, purpose).plan(&roots).await {
            match planned {
                Planned::Plan(mut plan) => {
                    estate.seal(&mut plan).unwrap();
                    plans.push(plan);
                }
                Planned::Failed(error) => return error.message,
                Planned::Waits(..) | Planned::Skipped => {}
            }
        }
        serde_json::to_string(&plans).unwrap()
    }

    /// Applies such plans, and returns the outcome of each.
    async fn apply(&self, saved: &str) -> Vec<String> {
        let plans: Vec<RootPlan> = serde_json::from_str(saved).expect(saved);
        let estate = self.repository.estate();
        let applied = self.runner(&estate, Purpose::Apply).apply(&plans, &|_| {}).await.unwrap();
        let outcome = |(_, applied)| match applied {
            Applied::Finished => "finished".to_owned(),
            Applied::Unchanged => "unchanged".to_owned(),
            Applied::Failed(error) => error.message,
            Applied::Skipped | Applied::Stopped => "not run".to_owned(),
        };
        applied.into_iter().map(outcome).collect()
    }
}

#[tokio::test]
async fn a_consumer_is_planned_with_planned_outputs_and_applied_with_real_ones() {
    let Some(site) = Site::new() else { return };
    let repository = &site.repository;
    repository.commit();
    assert_eq!(site.apply(&site.saved(Purpose::Apply).await).await, ["finished", "finished"]);
    assert_eq!(repository.git(&["status", "--porcelain", "--ignored"]), "");

    repository.edit("db/main.tf", "5432", "6543");
    repository.edit("db/main.tf", "first-secret", "other-secret");
    let saved = site.saved(Purpose::Apply).await;
    let login = r#""after":{"in":"../modules/db","login":{"$secret":1},"port":6543}"#;
    // The second is the start of both logins.
    assert!(saved.contains(login) && !saved.contains("-secret") && !saved.contains("YXBwO"), "{saved}");
    assert_eq!(site.apply(&saved).await, ["finished", "finished"]);
    let state = repository.read("../app.tfstate");
    assert!(state.contains("6543") && !state.contains("linked"), "{state}");
    // Nothing tells whether a secret is the planned one.
    assert!(site.apply(&saved).await[0].contains("no longer update `output.password`"));

    repository.edit("db/main.tf", "6543", "1");
    let saved = site.saved(Purpose::Apply).await;
    assert_eq!(site.apply(&saved).await, ["finished", "finished"]);
    assert_eq!(site.apply(&saved).await[0], "unchanged");
}

#[tokio::test]
async fn a_change_that_was_not_shown_is_not_applied() {
    let Some(site) = Site::new() else { return };
    let saved = site.saved(Purpose::Apply).await;
    for (old, new) in
        [("5432", "1"), ("first-secret", "other-secret"), ("output \"port\"", "output \"other\"")]
    {
        site.repository.edit("db/main.tf", old, new);
        let outcomes = site.apply(&saved).await;
        assert!(
            outcomes[0].starts_with("`db` was not applied: it would") && outcomes[1] == "not run",
            "{outcomes:?}"
        );
        site.repository.root("db", DB);
    }
    assert!(site.apply(&saved.replace("5432", "1")).await[0].contains("other values than were shown"));
    assert!(!site.repository.path("../db.tfstate").exists());
}

#[tokio::test]
async fn a_saved_plan_needs_its_code_and_its_variables() {
    let Some(site) = Site::new() else { return };
    site.repository.write("db/region.tf", "variable \"region\" { default = \"a\" }");
    let plans: Vec<RootPlan> = serde_json::from_str(&site.saved(Purpose::Apply).await).unwrap();
    let fits = || plans.iter().map(|plan| site.repository.estate().root_of(plan).is_ok()).collect::<Vec<_>>();
    assert_eq!(fits(), [true, true]);
    site.repository.write("db/terraform.tfvars", "region = \"b\"");
    assert_eq!(fits(), [false, true]);
    site.repository.edit("modules/db/main.tf", "path.module", "path.root");
    assert_eq!(fits(), [false, false]);
}

#[tokio::test]
async fn a_secret_stays_masked_when_the_code_no_longer_has_it() {
    let Some(site) = Site::new() else { return };
    let repository = &site.repository;
    repository.root(
        "app",
        &(reads("db") + "output \"login\" { value = data.terraform_remote_state.db.outputs.password }"),
    );
    repository.root("web", &(reads("app") + "resource \"terraform_data\" \"web\" { input = data.terraform_remote_state.app.outputs.login }"));
    assert_eq!(site.apply(&site.saved(Purpose::Apply).await).await, ["finished"; 3]);
    repository.root("db", "");
    repository.edit("app/main.tf", "data.terraform_remote_state.db.outputs.password", "\"none\"");
    let saved = site.saved(Purpose::Apply).await;
    assert!(saved.contains("terraform_data.web") && !saved.contains("first-secret"), "{saved}");
}

#[tokio::test]
async fn a_consumer_waits_only_for_an_unknown_output_that_it_uses() {
    let Some(site) = Site::new() else { return };
    site.repository.edit(
        "db/main.tf",
        "output \"port\"",
        "output \"id\" { value = terraform_data.db.id }\noutput \"port\"",
    );
    site.repository.root(
        "dns",
        &(reads("db") + "output \"port\" { value = data.terraform_remote_state.db.outputs.port }"),
    );
    let plans: Vec<RootPlan> = serde_json::from_str(&site.saved(Purpose::Apply).await).unwrap();
    assert_eq!(plans.iter().map(|plan| plan.name.as_str()).collect::<Vec<_>>(), ["db", "dns"]);
}

#[tokio::test]
async fn a_destroy_leaves_what_other_roots_need() {
    let Some(site) = Site::new() else { return };
    let estate = site.repository.estate_in("db", &Settings::default()).unwrap();
    let (only_db, _) = estate.select(Scope::default()).unwrap();
    let runner = site.runner(&estate, Purpose::Destroy);
    assert_eq!(runner.check_readers(&only_db).await, Ok(()));
    site.apply(&site.saved(Purpose::Apply).await).await;
    assert!(
        runner
            .check_readers(&only_db)
            .await
            .unwrap_err()
            .message
            .starts_with("`app` has resources, and reads `db`")
    );

    // The same read, in a remote module.
    site.repository.commit();
    let source = format!("git::file://{}//modules/db", site.repository.path("").display());
    site.repository.edit("app/main.tf", "../modules/db", &source);
    let estate = site.repository.estate_in("db", &Settings::default()).unwrap();
    let error = site.runner(&estate, Purpose::Destroy).check_readers(&only_db).await.unwrap_err();
    assert!(error.message.starts_with("`app` has resources, and may read"), "{error:?}");

    site.repository.write("other/main.tf", "terraform {\n  backend \"s3\" { bucket = \"states\" }\n}");
    let bucket = serde_json::json!({ "type": "aws_s3_bucket", "change": { "before": { "id": "states" } } });
    let error =
        site.repository.estate().check_backends_remain(1, &[("it".to_owned(), bucket)].into()).unwrap_err();
    assert!(error.message.starts_with("`db` manages `it`, which is the backend of `other`"), "{error:?}");
}
