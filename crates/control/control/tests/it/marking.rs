//! Marking a value replaces nothing, and conceals it even where it is ignored (INV-39).

use crate::Paused;
use crate::secrecy::{TOKEN, secret, with_value};
use crate::world::{Cloud, World, forma, open};
use formwork_control::PluginTypes;
use formwork_core_model::{
    Catalog, Expr, ExprLeaf, FieldHint, Formula, Function, Json, Kind, NativeId, Part, PropertySchema,
    Schema, Secret, Term, TypeCapabilities, TypeName, TypeRules, mask,
};
use formwork_forma_model::wire;
use formwork_plugin::Operation;
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;

const THING: &str = "MEM::Test::Thing";

/// A type of a plugin without hints, whose `uses` is create-only.
#[derive(Clone)]
struct Fixed(Arc<Schema>, TypeCapabilities);

impl TypeRules for Fixed {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("MEM")
    }
}

impl Catalog for Fixed {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        (name.as_str() == THING).then(|| Arc::new(self.clone()) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into()]
    }
}

async fn world() -> World {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    let provider = ScriptedPlugin::new("MEM", Cloud { id_property: Some("name"), ..Cloud::default() });
    let properties = ["name", "value", "uses"].map(|name| {
        let hint = FieldHint { create_only: name == "uses", ..FieldHint::default() };
        (name.into(), PropertySchema { hint, ..PropertySchema::new(Kind::Any, "") })
    });
    let schema = Schema { type_name: THING.into(), doc: "".into(), properties: properties.into() };
    let plugins = PluginTypes {
        catalog: Some(Arc::new(Fixed(Arc::new(schema), TypeCapabilities::of_plugin()))),
        served: vec![(provider.clone(), vec![THING.into()])],
        ..PluginTypes::default()
    };
    let (control, admin, project) = open("things", store, clock, plugins).await;
    World { control, admin, project, provider }
}

/// A formula whose operands are the `value` of these resources of the stack `a`.
fn formula(world: &World, term: &Term, labels: &[&str]) -> Json {
    let operand = |label: &&str| {
        let reference =
            json!({ "$res": true, "$label": label, "$type": THING, "$stack": "a", "$property": "value" });
        let Ok(Expr::Leaf(ExprLeaf::Ref(reference))) = wire::read_value(reference, &world.project) else {
            panic!("it is a reference")
        };
        Part::Ref(reference)
    };
    let formula = Formula::new(term.clone()).unwrap();
    wire::write_value(&Expr::Leaf(ExprLeaf::Formula(formula, labels.iter().map(operand).collect())))
}

fn document(members: Vec<Term>) -> Term {
    Term::Call(Function::Json, vec![Term::Call(Function::Array, members)])
}

/// The first word of the first operand.
fn first_word() -> Term {
    let words = Term::Call(Function::Split, vec![Term::Operand(0), Term::Literal("-".into())]);
    Term::Call(Function::At, vec![words, Term::Literal(0.into())])
}

#[tokio::test(start_paused = true)]
async fn a_create_only_formula_follows_the_secrecy_of_its_operand_without_a_replacement() {
    for term in [document(vec![Term::Operand(0)]), first_word()] {
        let world = world().await;
        let declared = |value: Json| {
            let mut declared = with_value(value);
            declared["Resources"][1]["Properties"]["uses"] = formula(&world, &term, &["a0"]);
            declared
        };
        for value in [TOKEN.into(), secret(TOKEN), TOKEN.into()] {
            let is_secret = Json::is_object(&value);
            let planned =
                world.control.formae.plan(&world.admin, &world.request(declared(value.clone()))).await;
            assert!(planned.unwrap().changes.iter().all(|change| change.action != "replace"));
            world.apply(declared(value.clone())).await.unwrap();
            assert_eq!(world.provider.calls(Operation::Create), 2, "{term:?} {value}");
            assert_eq!(world.shown_state("a1").await["properties"]["uses"] == mask(), is_secret);
            assert!(world.plans_nothing(declared(value)).await);
        }
        world.apply(declared(secret("another-value"))).await.unwrap();
        assert_eq!(world.provider.calls(Operation::Create), 3, "a new value still replaces it");
    }
}

#[tokio::test(start_paused = true)]
async fn a_formula_that_is_resolved_only_during_the_apply_is_not_replaced_either() {
    let world = world().await;
    let declared = |value: Json, other: &str| {
        let mut declared = forma("a", 3);
        declared["Resources"][0]["Properties"]["value"] = value;
        declared["Resources"][1]["Properties"] = json!({ "name": "a1", "value": [1, other] });
        let first = Term::Call(Function::At, vec![Term::Operand(1), Term::Literal(0.into())]);
        let term = document(vec![Term::Operand(0), first]);
        declared["Resources"][2]["Properties"]["uses"] = formula(&world, &term, &["a0", "a1"]);
        declared
    };
    world.apply(declared(TOKEN.into(), "one")).await.unwrap();
    world.apply(declared(secret(TOKEN), "two")).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Create), 3);
    assert_eq!(world.shown_state("a2").await["properties"]["uses"], mask());
    assert!(world.plans_nothing(declared(secret(TOKEN), "two")).await);
}

#[tokio::test(start_paused = true)]
async fn the_users_in_another_stack_are_not_replaced() {
    let world = world().await;
    let mut user = forma("b", 1);
    user["Resources"][0]["Properties"]["uses"] = formula(&world, &document(vec![Term::Operand(0)]), &["a0"]);
    for value in [TOKEN.into(), secret(TOKEN), TOKEN.into()] {
        world.apply(with_value(value)).await.unwrap();
        world.apply(user.clone()).await.unwrap();
        assert_eq!(world.provider.calls(Operation::Create), 3);
        assert!(world.plans_nothing(user.clone()).await);
    }
}

#[tokio::test(start_paused = true)]
async fn the_user_of_a_mapping_is_not_replaced_when_its_members_are_marked_one_by_one() {
    let world = world().await;
    let other = "second-token";
    for value in [
        json!({ "first": TOKEN, "second": other }),
        json!({ "first": secret(TOKEN), "second": other }),
        json!({ "first": secret(TOKEN), "second": secret(other) }),
    ] {
        world.apply(with_value(value.clone())).await.unwrap();
        assert_eq!(world.provider.calls(Operation::Create), 2, "{value}");
        assert!(world.plans_nothing(with_value(value)).await);
    }
}

#[tokio::test(start_paused = true)]
async fn an_ignored_value_is_concealed_when_it_is_marked_and_is_not_sent() {
    let ignoring = |value: Json| {
        let mut declared = with_value(value);
        declared["Resources"][0]["IgnoreChanges"] = json!(["value"]);
        declared
    };
    for (first, marked) in [
        (json!(TOKEN), secret(TOKEN)),
        (json!(TOKEN), secret("declared since")),
        (json!(["public", TOKEN]), json!([secret(TOKEN), "public"])),
    ] {
        let world = world().await;
        world.apply(ignoring(first.clone())).await.unwrap();
        let request = world.request(ignoring(marked.clone()));
        let planned = world.control.formae.plan(&world.admin, &request).await.unwrap();
        world.apply(ignoring(marked.clone())).await.unwrap();
        let shown = format!("{planned:?}{}{}", world.shown_state("a0").await, world.shown_state("a1").await);
        assert!(!shown.contains(TOKEN), "{shown}");
        assert_eq!(world.live("a0")["value"], first);
        assert_eq!([Operation::Create, Operation::Update].map(|call| world.provider.calls(call)), [2, 0]);
        assert!(world.plans_nothing(ignoring(marked)).await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_only_the_response_to_a_write_has_is_not_drift() {
    let world = world().await;
    let declared = |user: &str| {
        let mut declared = forma("a", 1);
        declared["Resources"][0]["Properties"]["value"] = json!({ "user": user, "token": secret(TOKEN) });
        declared
    };
    for user in ["ada", "bob"] {
        world.apply(declared(user)).await.unwrap();
        world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"] = json!({ "user": user });
        assert_eq!(world.sync().await.changed, 0);
        assert!(world.plans_nothing(declared(user)).await);
    }
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"]["token"] = "by hand".into();
    assert_eq!(world.sync().await.changed, 1, "one that a read returns is compared");
}

#[tokio::test(start_paused = true)]
async fn a_document_of_literals_is_not_replaced_even_if_its_plugin_does_not_return_it() {
    let world = world().await;
    let marked = Formula::new(document(vec![Term::Operand(0)])).unwrap();
    let marked = ExprLeaf::Formula(marked, vec![Part::Secret(Secret::new(TOKEN.into()))]);
    let marked = wire::write_value(&Expr::Leaf(marked));
    let returned = json!({ "name": "a0", "value": "declared" });
    world.provider.next(Operation::Create, "a0", How::Answer(returned.clone()));
    for uses in [marked.clone(), json!([TOKEN]).to_string().into(), marked] {
        let mut declared = forma("a", 1);
        declared["Resources"][0]["Properties"]["uses"] = uses;
        world.apply(declared.clone()).await.unwrap();
        world.cloud().objects.insert("a0".into(), returned.clone());
        assert_eq!(world.provider.calls(Operation::Create), 1);
        assert!(world.plans_nothing(declared).await);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_change_of_a_secret_that_reads_leave_out_is_sent_again() {
    let world = world().await;
    let declared = |token: &str| {
        let mut declared = forma("a", 1);
        declared["Resources"][0]["Properties"]["value"] = json!({ "user": "ada", "token": secret(token) });
        declared
    };
    world.apply(declared("the old one")).await.unwrap();
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"] = json!({ "user": "ada" });
    world.provider.next(Operation::Update, "a0", How::Hang);
    let applied = world.control.formae.apply(&world.admin, world.request(declared(TOKEN))).await.unwrap();
    world.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    world.apply(declared(TOKEN)).await.unwrap();
    assert_eq!(world.live("a0")["value"]["token"], TOKEN);
}
