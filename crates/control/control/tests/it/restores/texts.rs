//! An undo returns a text with a secret, if that secret is still current.

use super::inputs::{reference, using};
use super::{Bench, THING, with_bad};
use crate::effects::with;
use crate::generators::{rollback_to, rotation};
use crate::secrecy::secret;
use crate::world::World;
use formwork_control::RollBack;
use formwork_core_model::generator::PASSWORD;
use formwork_core_model::{Expr, ExprLeaf, Json, Part, Secret};
use formwork_forma_model::wire;
use formwork_plugin::Operation;
use serde_json::json;

/// The secret `value` of the generator `password`, or the `uses` of a thing.
fn secret_of(label: &str) -> Json {
    let mut envelope = reference(label, "uses");
    if label == "password" {
        envelope["$type"] = PASSWORD.into();
        envelope["$property"] = "value".into();
    }
    with(envelope, "/$visibility", "Opaque".into())
}

fn literal(text: &str) -> Part {
    Part::Text(text.into())
}

fn written_secret(text: &str) -> Part {
    Part::Secret(Secret::new(text.into()))
}

/// The secret of `source`, followed by some parts.
fn text(source: &str, rest: &[Part]) -> Expr {
    let Ok(Expr::Leaf(ExprLeaf::Ref(password))) = wire::read_value(secret_of(source), &"any".into()) else {
        panic!("an envelope is read as a reference");
    };
    Expr::Leaf(ExprLeaf::Template([&[Part::Ref(password)], rest].concat()))
}

/// `url` has a text, `role` has the generated password, and `store` has the secret `stored-word`.
fn release(text: &Expr) -> Json {
    let mut forma = using("url=1 role=1 store=1", wire::write_value(text));
    forma["Resources"][1]["Properties"]["uses"] = secret_of("password");
    forma["Resources"][2]["Properties"]["uses"] = secret("stored-word");
    forma["Schemas"][PASSWORD] = forma["Schemas"][THING].clone();
    let generator =
        json!({ "Label": "password", "Type": PASSWORD, "Stack": "app", "Target": "", "Properties": {} });
    forma["Resources"].as_array_mut().unwrap().push(generator);
    forma
}

fn at_host(source: &str, host: &str) -> Json {
    release(&text(source, &[literal(host)]))
}

impl Bench {
    fn assert_url_has_password_and(&self, rest: &str) {
        let password = self.get("role", "uses");
        assert_eq!(self.get("url", "uses"), format!("{}{rest}", password.as_str().unwrap()));
    }
}

#[tokio::test(start_paused = true)]
async fn both_undos_return_the_text_around_a_secret_of_any_resource() {
    for source in ["password", "store"] {
        let bench = Bench::new().await;
        let good = bench.succeed(at_host(source, "@good")).await;
        let url = bench.get("url", "uses");

        let mut failing = with_bad(at_host(source, "@bad"));
        failing["Resources"][4]["Properties"]["uses"] = reference("url", "value");
        bench.refuse(Operation::Create, "bad");
        assert_eq!(bench.outcomes(&bench.start(failing).await).await, "url=Restored");
        assert_eq!(bench.get("url", "uses"), url);

        bench.succeed(at_host(source, "@bad")).await;
        bench.succeed(at_host(source, "@worse")).await;
        assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
        assert_eq!(bench.get("url", "uses"), url);
        bench.assert_applied(at_host(source, "@good")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_returned_text_has_the_present_password_and_follows_the_next_rotation() {
    let bench = Bench::new().await;
    let rotate = async || {
        let rotated = bench.world.control.formae.rotate(&bench.world.admin, &rotation()).await.unwrap();
        bench.world.succeeds(&rotated.operation.unwrap()).await;
    };
    let good = bench.succeed(at_host("password", "@good")).await;
    bench.succeed(at_host("password", "@bad")).await;
    rotate().await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    bench.assert_url_has_password_and("@good");
    rotate().await;
    bench.assert_url_has_password_and("@good");
}

fn with_longer_password() -> Json {
    with(at_host("password", "@good"), "/Resources/3/Properties/length", 40.into())
}

#[tokio::test(start_paused = true)]
async fn a_restore_returns_the_password_that_new_settings_have_replaced() {
    // The apply fails before any user has the new value, between the users, and after both.
    for refused in [&["role", "url"][..], &["url"], &[]] {
        let bench = Bench::with(at_host("password", "@good")).await;
        let earlier = bench.get("role", "uses");
        let mut failing = with_bad(with_longer_password());
        failing["Resources"][4]["Properties"]["uses"] = json!([secret_of("role"), secret_of("url")]);
        let World { control, admin, .. } = &bench.world;
        let planned = control.formae.plan(admin, &bench.request(failing.clone())).await.unwrap();
        assert!(planned.warnings.is_empty(), "{:?}", planned.warnings);
        bench.refuse(Operation::Create, "bad");
        for label in refused {
            bench.refuse(Operation::Update, label);
        }

        let outcomes = bench.outcomes(&bench.start(failing).await).await;
        assert_eq!(outcomes, "password=Restored role=Restored url=Restored", "{refused:?}");
        assert_eq!(bench.get("role", "uses"), earlier);
        bench.assert_url_has_password_and("@good");
        bench.assert_applied(at_host("password", "@good")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_draws_a_new_password_with_the_earlier_settings() {
    let bench = Bench::new().await;
    let good = bench.succeed(at_host("password", "@good")).await;
    let retired = bench.get("role", "uses");
    bench.succeed(with_longer_password()).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    let drawn = bench.get("role", "uses");
    assert!(drawn != retired && drawn.as_str().unwrap().len() == 32);
    bench.assert_url_has_password_and("@good");
    bench.assert_applied(at_host("password", "@good")).await;
}

#[tokio::test(start_paused = true)]
async fn a_generator_keeps_its_value_if_a_user_turns_out_to_stay() {
    let with_token = |token| release(&text("password", &[literal("@host?"), written_secret(token)]));
    let bench = Bench::new().await;
    let good = bench.succeed(with_token("first-token")).await;
    bench.succeed(with(with_token("second-token"), "/Resources/3/Properties/length", 40.into())).await;
    let present = bench.get("role", "uses");

    assert_eq!(bench.left_by_rollback(good).await.len(), 1);
    assert_eq!(bench.get("role", "uses"), present);
    bench.assert_url_has_password_and("@host?second-token");
}

#[tokio::test(start_paused = true)]
async fn a_deleted_resource_returns_with_its_text() {
    let bench = Bench::new().await;
    let good = bench.succeed(at_host("password", "@good")).await;
    let mut without_url = at_host("password", "@good");
    without_url["Resources"].as_array_mut().unwrap().remove(0);
    bench.succeed(without_url).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    bench.assert_url_has_password_and("@good");
}

#[tokio::test(start_paused = true)]
async fn a_text_follows_the_earlier_label_of_its_source() {
    let bench = Bench::new().await;
    let good = bench.succeed(at_host("store", "@good")).await;
    let relabelled = with(at_host("vault", "@bad"), "/Resources/2/Label", "vault".into());
    bench.succeed(with(relabelled, "/Resources/2/Alias", "store".into())).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    assert_eq!(bench.get("url", "uses"), "stored-word@good");
}

#[tokio::test(start_paused = true)]
async fn a_text_with_a_written_secret_returns_only_while_that_is_current() {
    let with_token = |host, token| release(&text("password", &[literal(host), written_secret(token)]));
    let bench = Bench::new().await;
    let good = bench.succeed(with_token("@good?", "first-token")).await;
    bench.succeed(with_token("@bad?", "first-token")).await;
    assert_eq!(bench.left_by_rollback(good.clone()).await, [""; 0]);
    bench.assert_url_has_password_and("@good?first-token");

    bench.succeed(with_token("@worse?", "second-token")).await;
    let left = bench.left_by_rollback(good).await;
    assert!(left.len() == 1 && left[0].starts_with("`url.uses` is not rolled back"), "{left:?}");
    bench.assert_url_has_password_and("@worse?second-token");
}

#[tokio::test(start_paused = true)]
async fn the_literals_of_a_secret_document_are_no_written_secrets() {
    let document = |host: &str| {
        // A secret part makes it a formula, whose literals are sealed if it is marked.
        let formula = wire::write_value(&text("password", &[literal(host), written_secret("token")]));
        release(&formwork_forma_model::secret(wire::read_value(formula, &"any".into()).unwrap()))
    };
    let bench = Bench::new().await;
    let good = bench.succeed(document("@good?")).await;
    bench.succeed(document("@bad?")).await;

    assert_eq!(bench.left_by_rollback(good).await, [""; 0]);
    bench.assert_url_has_password_and("@good?token");
}

/// INV-9.
#[tokio::test(start_paused = true)]
async fn a_literal_that_was_marked_since_stays_secret() {
    let bench = Bench::new().await;
    let good = bench.succeed(release(&text("password", &[literal("@good?canary-token")]))).await;
    bench.succeed(release(&text("password", &[literal("@bad?"), written_secret("canary-token")]))).await;

    let request = RollBack { stack: "app".to_owned(), ..rollback_to(good) };
    let applied = bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap();
    bench.world.succeeds(&applied.operation.unwrap()).await;
    bench.assert_url_has_password_and("@good?canary-token");
    assert!(!json!(*applied.planned.plan).to_string().contains("canary"));
}
