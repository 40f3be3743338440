//! For random templates A and B: a plan lists a refusal exactly if its deploy fails, and a return from B to A's revision
//! gives the objects of a fresh deploy of A, or is refused before it changes anything.
//!
//! `FORMWORK_TEST_PAIRS=FIRST,COUNT` runs other seeds, and demands that a return has restored an object of each type.

use super::generator::{Generator, TAKEN};
use super::{Tenant, of_resources, to_revision};
use formwork_control::{FormationStatus, FormationView, PlannedForma};
use formwork_core_model::{Catalog as _, ErrorCode, InstanceKey, Json, Stored, StoredLeaf, digest_of};
use formwork_platform::Platform;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The most seeds that are added until everything is covered.
const MAX_EXTRA_SEEDS: u64 = 300;

const CLEAN_DEPLOY: &str = "clean deploy";
const RETURN: &str = "return";
const RETURN_AFTER_FAILURE: &str = "return after a failed deploy";
const REFUSED_RETURN: &str = "refused return";
const TAKEN_NAME: &str = "foreseen conflict of names";
const BLOCKED_DELETE: &str = "foreseen blocked delete";
const INVALID_MERGE: &str = "foreseen invalid result";

#[derive(Debug, Default)]
struct Coverage {
    /// Whether a type counts only if B has changed one of its objects, which takes hundreds of seeds.
    needs_changes: bool,
    /// The types of the objects that were compared after a return.
    restored: BTreeSet<String>,
    outcomes: BTreeMap<&'static str, usize>,
}

impl Coverage {
    fn count(&mut self, outcome: &'static str) {
        *self.outcomes.entry(outcome).or_default() += 1;
    }

    fn missing(&self) -> Vec<String> {
        let types = Platform::catalog().names().into_iter().map(|name| name.to_string());
        let outcomes = [
            CLEAN_DEPLOY,
            RETURN,
            RETURN_AFTER_FAILURE,
            REFUSED_RETURN,
            TAKEN_NAME,
            BLOCKED_DELETE,
            INVALID_MERGE,
        ];
        let outcomes = outcomes.into_iter().filter(|outcome| !self.outcomes.contains_key(outcome));
        types.filter(|name| !self.restored.contains(name)).chain(outcomes.map(str::to_owned)).collect()
    }

    /// Checks that a plan agrees with its deploy, and returns whether that has succeeded.
    fn compare(&mut self, plan: &PlannedForma, deployed: &FormationView, story: &str) -> bool {
        let error = deployed.error.as_ref();
        // The old object of a replacement may stay. That fails no deploy, and the plan warns of it.
        if error.is_some_and(|error| error.code == ErrorCode::FormationReplaceCleanupFailed.as_str()) {
            assert!(!plan.warnings.is_empty(), "no warning of {error:?}: {story}");
            self.count("failed cleanup");
            return true;
        }
        assert_eq!(
            plan.refusals.is_empty(),
            error.is_none(),
            "{:?} before {error:?}: {story}",
            plan.refusals
        );
        self.count(match error.map(|error| ErrorCode::parse_error(&error.code)) {
            None => CLEAN_DEPLOY,
            Some(Some(ErrorCode::NameConflict)) => TAKEN_NAME,
            Some(Some(ErrorCode::FormationDeleteFailed)) => BLOCKED_DELETE,
            Some(Some(ErrorCode::ValidationFailed)) => INVALID_MERGE,
            Some(_) => "other foreseen failure",
        });
        deployed.status == FormationStatus::Active
    }
}

async fn tenant_with_neighbours() -> Tenant {
    let tenant = Tenant::new().await;
    tenant.make("dataset", json!({ "name": TAKEN })).await;
    tenant.make("actor", json!({ "name": TAKEN, "external_id": TAKEN })).await;
    tenant.make("document", json!({ "content": "text", "path": format!("/{TAKEN}") })).await;
    tenant
}

/// Whether an object has the values of a fresh one. A value that B has made secret stays so, which is a safeguard.
fn has_same_values(returned: &Json, fresh: &Json) -> bool {
    let digest = digest_of(&InstanceKey::from_bytes([3; 32]), fresh);
    if returned == fresh || *returned == Stored::Leaf(StoredLeaf::Digest(digest)).comparable() {
        return true;
    }
    let (Json::Object(returned), Json::Object(fresh)) = (returned, fresh) else { return false };
    returned.len() == fresh.len()
        && fresh.iter().all(|(name, value)| returned.get(name).is_some_and(|own| has_same_values(own, value)))
}

async fn check_pair(seed: u64, coverage: &mut Coverage) {
    let mut generator = Generator::new(seed);
    let first = Json::Object(generator.resources());
    let second = Json::Object(generator.edited(first.as_object().unwrap(), usize::try_from(seed).unwrap()));
    let story = format!("seed {seed}\nA: {first}\nB: {second}");

    let mut tenant = tenant_with_neighbours().await;
    let plan = tenant.plan(of_resources(&first)).await.unwrap_or_else(|error| panic!("{error:?}: {story}"));
    let created = tenant.deploy(of_resources(&first)).await.unwrap();
    if !coverage.compare(&plan, &created, &story) {
        return;
    }

    let Ok(plan) = tenant.plan(of_resources(&second)).await else {
        assert!(tenant.deploy(of_resources(&second)).await.is_err(), "{story}");
        return coverage.count("rejected plan");
    };
    let Ok(updated) = tenant.deploy(of_resources(&second)).await else {
        assert!(!plan.refusals.is_empty(), "{story}");
        return coverage.count("rejected deploy");
    };
    let has_succeeded = coverage.compare(&plan, &updated, &story);

    let before = tenant.objects().await;
    let is_foreseen = !tenant.plan(to_revision(1)).await.is_ok_and(|plan| plan.refusals.is_empty());
    let returned = tenant.deploy(to_revision(1)).await;
    assert_eq!(is_foreseen, returned.is_err(), "{returned:?}: {story}");
    let after = tenant.objects().await;
    let returned = match returned {
        Ok(returned) => returned,
        Err(error) => {
            assert_eq!(after, before, "{story}");
            let reasons: Vec<_> = error.diagnostics.iter().map(|found| &found.message).collect();
            println!("seed {seed}: {} {reasons:?}", error.message);
            return coverage.count(REFUSED_RETURN);
        }
    };
    assert_eq!(returned.error, None, "{story}");

    let mut elsewhere = tenant_with_neighbours().await;
    elsewhere.deploy(of_resources(&first)).await.unwrap();
    let fresh = elsewhere.objects().await;
    assert!(after.keys().eq(fresh.keys()), "{:?}: {story}", after.keys());
    for (label, object) in &fresh {
        assert!(has_same_values(&after[label], object), "{label}: {} for {object}: {story}", after[label]);
        if !coverage.needs_changes || before.get(label).is_some_and(|changed| changed != object) {
            coverage.restored.insert(first[label]["type"].as_str().unwrap().to_owned());
        }
    }
    coverage.count(if has_succeeded { RETURN } else { RETURN_AFTER_FAILURE });
}

#[tokio::test(start_paused = true)]
async fn plans_agree_with_deploys_and_a_return_equals_a_fresh_deploy() {
    let given = std::env::var("FORMWORK_TEST_PAIRS").ok();
    let (first, count) = given.as_deref().unwrap_or("1,10").split_once(',').expect("FIRST,COUNT");
    let first: u64 = first.parse().unwrap();
    let end = first + count.parse::<u64>().unwrap();
    let mut coverage = Coverage { needs_changes: given.is_some(), ..Coverage::default() };
    let mut seed = first;
    while seed < end || !coverage.missing().is_empty() && seed < end + MAX_EXTRA_SEEDS {
        Box::pin(check_pair(seed, &mut coverage)).await;
        seed += 1;
    }
    println!("{} pairs: {:?}", seed - first, coverage.outcomes);
    assert_eq!(coverage.missing(), [""; 0]);
    assert!(coverage.outcomes[RETURN] > coverage.outcomes[REFUSED_RETURN], "{coverage:?}");
}
