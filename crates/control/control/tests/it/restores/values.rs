//! A restore or a rollback returns to earlier values, wherever they came from.

use super::{Bench, THING, things, with_bad};
use crate::effects::with;
use crate::generators::{generated, rollback_to};
use crate::world::World;
use formwork_control::{ApplyForma, RestoreStatus, RollBack};
use formwork_core_model::generator::PASSWORD;
use formwork_core_model::{Diagnostic, ErrorCode, Expr, ExprLeaf, Json, NativeId, OperationId, Part};
use formwork_forma_model::wire;
use formwork_plugin::Operation;
use serde_json::json;

impl Bench {
    pub(super) fn set(&self, name: &str, property: &str, value: &str) {
        self.world.provider.cloud().objects.get_mut(&NativeId::from(name)).unwrap()[property] = value.into();
    }

    pub(super) fn get(&self, name: &str, property: &str) -> Json {
        self.world.provider.objects()[&NativeId::from(name)][property].clone()
    }

    pub(super) async fn succeed(&self, forma: Json) -> OperationId {
        let operation = self.start(forma).await;
        self.world.succeeds(&operation).await;
        operation
    }

    /// Like [`fail`](Self::fail), with `--force`.
    pub(super) async fn fail_forced(&self, forma: Json) -> String {
        self.refuse(Operation::Create, "bad");
        let mut request: ApplyForma = self.request(with_bad(forma));
        request.options.force = true;
        let applied = self.world.control.formae.apply(&self.world.admin, request).await.unwrap();
        self.outcomes(&applied.operation.unwrap()).await
    }

    /// Rolls the stack `app` back, and returns the warnings.
    async fn roll_back(&self, to: OperationId) -> Vec<Diagnostic> {
        let request = RollBack { stack: "app".to_owned(), ..rollback_to(to) };
        let applied = self.world.control.formae.roll_back(&self.world.admin, &request).await.unwrap();
        self.world.succeeds(&applied.operation.unwrap()).await;
        applied.planned.warnings
    }

    async fn warnings(&self, forma: Json) -> Vec<String> {
        let planned =
            self.world.control.formae.plan(&self.world.admin, &self.world.request(forma)).await.unwrap();
        planned.warnings.into_iter().map(|warning| warning.message).collect()
    }
}

fn with_tier(forma: Json) -> Json {
    with(forma, "/Resources/0/Properties/tier", "large".into())
}

/// The stack `db` alone.
fn database(value: &str) -> Json {
    with(things(&format!("db/host={value}")), "/Stacks", json!([{ "Label": "db" }]))
}

/// `web`, which takes a value from the stack `db`.
fn client(value: &str) -> Json {
    let host =
        json!({ "$res": true, "$label": "host", "$type": THING, "$stack": "db", "$property": "value" });
    with(things(&format!("web={value}")), "/Resources/0/Properties/uses", host)
}

#[tokio::test(start_paused = true)]
async fn an_object_that_the_apply_has_only_recorded_is_not_written() {
    let bench = Bench::with(things("web=1")).await;
    bench.set("web", "value", "hotfix");
    assert_eq!(bench.fail(things("web=hotfix")).await, "");
    assert_eq!(bench.objects(), "web=hotfix");
    assert_eq!(bench.world.provider.calls(Operation::Update), 0);
}

#[tokio::test(start_paused = true)]
async fn overwritten_drift_returns_and_is_drift_again() {
    let bench = Bench::with(things("web=1")).await;
    bench.set("web", "value", "hotfix");
    assert_eq!(bench.fail_forced(things("web=2")).await, "web=Restored");
    assert_eq!(bench.objects(), "web=hotfix");
    assert_eq!(bench.world.apply(things("web=1")).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn a_value_that_was_ignored_returns_and_is_ignored_again() {
    let before = with(things("web=1"), "/Resources/0/IgnoreChanges", json!(["value"]));
    let bench = Bench::with(before.clone()).await;
    bench.set("web", "value", "scaled");
    assert_eq!(bench.fail_forced(things("web=2")).await, "web=Restored");
    assert_eq!(bench.objects(), "web=scaled");
    bench.assert_applied(before).await;
}

#[tokio::test(start_paused = true)]
async fn a_property_that_somebody_has_changed_since_stays_and_is_named() {
    let using = |forma, value: &str| with(forma, "/Resources/0/Properties/uses", value.into());
    let mut bench = Bench::with(using(things("web=1 slow=1"), "a")).await;
    let apply = bench.die_before_restore(with_bad(using(things("web=2 slow=2"), "b"))).await;
    bench.set("web", "uses", "by hand");
    bench.world.control.instance.recover(&|_| false).await.unwrap();

    let report = bench.report(&apply).await;
    assert_eq!(report.status, RestoreStatus::Incomplete);
    assert_eq!(
        report.resources[1].reason.as_deref(),
        Some("`uses` was changed outside Formwork meanwhile; it differs in `uses`")
    );
    assert_eq!(bench.objects(), "slow=1 web=1");
    assert_eq!(bench.get("web", "uses"), "by hand");
}

#[tokio::test(start_paused = true)]
async fn a_value_from_another_stack_returns_and_stays_a_reference() {
    let bench = Bench::with(database("old")).await;
    let good = bench.succeed(client("1")).await;
    bench.set("host", "value", "new");
    bench.succeed(database("new")).await;

    assert_eq!(bench.fail(client("2")).await, "web=Restored");
    assert_eq!(bench.get("web", "uses"), "old");
    bench.succeed(client("1")).await;
    assert_eq!(bench.get("web", "uses"), "new");
    bench.roll_back(good).await;
    assert_eq!(bench.get("web", "uses"), "old");
}

#[tokio::test(start_paused = true)]
async fn a_new_safeguard_is_no_difference_of_the_object() {
    let bench = Bench::with(things("web=1")).await;
    assert_eq!(bench.fail(with(things("web=2"), "/Resources/0/Protect", true.into())).await, "web=Restored");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_resets_a_default_that_the_source_has_set_and_dropped() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("web=1")).await;
    bench.set("web", "tier", "small");
    bench.succeed(with_tier(things("web=1"))).await;

    bench.succeed(things("web=1")).await;
    assert_eq!(bench.get("web", "tier"), "large");

    bench.roll_back(good).await;
    assert_eq!(bench.get("web", "tier"), "small");
    assert_eq!(bench.warnings(things("web=1")).await, [""; 0]);
    assert_eq!(bench.world.sync().await.changed, 0);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_a_default_that_was_set_by_hand_and_then_declared() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("web=1")).await;
    bench.set("web", "tier", "large");
    bench.succeed(with_tier(things("web=2"))).await;
    let warnings = bench.roll_back(good).await;
    assert_eq!(warnings[0].precise_code, Some(ErrorCode::CannotRollBack));
    assert!(warnings[0].message.contains("`web.tier`"));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_a_default_that_had_no_value() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("web=1")).await;
    bench.succeed(with_tier(things("web=2"))).await;
    let warnings = bench.roll_back(good).await;
    assert_eq!(warnings[0].precise_code, Some(ErrorCode::CannotRollBack));
    assert!(warnings[0].message.contains("`web.tier`"));
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_default_that_stays_false_or_zero_is_not_restored() {
    for value in [json!(false), json!(0)] {
        let bench = Bench::with(things("web=1")).await;
        let outcomes = bench.fail(with(things("web=1"), "/Resources/0/Properties/tier", value.clone())).await;
        assert_eq!(bench.get("web", "tier"), value);
        assert_eq!(outcomes, "web=NotRestored");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_does_not_return_to_the_name_of_an_object_that_another_stack_has_replaced() {
    let by_name = |value| with(client(value), "/Resources/0/Properties/uses/$property", "name".into());
    let bench = Bench::with(database("1")).await;
    let World { control, admin, .. } = &bench.world;
    let good = bench.succeed(by_name("1")).await;
    let mut request =
        bench.world.request(with(database("1"), "/Resources/0/Properties/name", "larger".into()));
    request.options.cascade = true;
    bench.world.succeeds(&control.formae.apply(admin, request).await.unwrap().operation.unwrap()).await;
    bench.succeed(by_name("2")).await;

    let warnings = bench.roll_back(good).await;
    assert_eq!(bench.objects(), "larger=1 web=1");
    assert_eq!(bench.get("web", "uses"), "larger");
    assert_eq!(warnings[0].precise_code, Some(ErrorCode::CannotRollBack));
    assert!(warnings[0].message.contains("`web.uses`"));
}

/// `first` and `late` use a generated password, and `first` has it in a text with this host.
fn with_password(settings: &Json, host: &str) -> Json {
    let password = with(generated(), "/$stack", "app".into());
    let Expr::Leaf(ExprLeaf::Ref(reference)) = wire::read_value(password.clone(), &"any".into()).unwrap()
    else {
        panic!("it is a reference")
    };
    let text = ExprLeaf::Template(vec![Part::Ref(reference), Part::Text(format!("@{host}").into())]);
    let mut forma = things("first=1 gate=1 late=1");
    let after = |label| json!({ "$res": true, "$label": label, "$type": THING, "$stack": "app", "$property": "name" });
    forma["Resources"][0]["Properties"]["uses"] = wire::write_value(&Expr::Leaf(text));
    forma["Resources"][1]["Properties"]["tier"] = after("first");
    forma["Resources"][2]["Properties"]["tier"] = after("gate");
    forma["Resources"][2]["Properties"]["uses"] = password;
    forma["Schemas"][PASSWORD] = forma["Schemas"][THING].clone();
    let generator = json!({ "Label": "password", "Type": PASSWORD, "Stack": "app", "Target": "", "Properties": settings });
    forma["Resources"].as_array_mut().unwrap().push(generator);
    forma
}

/// Applies a forma of [`with_password`] that fails between the two users.
async fn fail_between_users(bench: &Bench, forma: Json) -> String {
    bench.refuse(Operation::Update, "gate");
    bench.outcomes(&bench.start(with(forma, "/Resources/1/Properties/value", "2".into())).await).await
}

#[tokio::test(start_paused = true)]
async fn a_restore_finishes_a_scheduled_rotation_and_names_its_users() {
    let hourly = json!({ "rotation": { "everySeconds": 3_600 } });
    let bench = Bench::with(with_password(&hourly, "old")).await;
    let retired = bench.get("late", "uses");
    tokio::time::sleep(61 * crate::MINUTE).await;
    let outcomes = fail_between_users(&bench, with_password(&hourly, "new")).await;
    assert_eq!(outcomes, "first=NotRestored late=NotRestored password=NotRestored");
    let password = bench.get("late", "uses").as_str().unwrap().to_owned();
    assert_ne!(retired, password);
    assert_eq!(bench.get("first", "uses"), format!("{password}@old"));
}

#[tokio::test(start_paused = true)]
async fn a_schedule_and_the_text_around_a_secret_return() {
    let every = |seconds: u32| json!({ "rotation": { "everySeconds": seconds } });
    let before = with_password(&every(90_000), "old");
    let bench = Bench::with(before.clone()).await;
    let objects = bench.world.provider.objects();
    assert_eq!(
        fail_between_users(&bench, with_password(&every(3_600), "new")).await,
        "first=Restored password=Restored"
    );
    assert_eq!(bench.world.provider.objects(), objects);
    bench.assert_applied(before).await;
}
