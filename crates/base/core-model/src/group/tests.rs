use super::*;
use crate::{
    Action, Json, OperationKind, PLAN_FORMAT, Patch, PatchOp, Path, PinnedType, Plan, Planned, PlannedLeaf,
    Schema, Segment, Step, Stored, TargetRev, TypeCapabilities, TypeRules,
};
use formwork_model::module_call::{MODULE_TYPE, ON_DESTROY};
use serde_json::json;
use std::sync::Arc;

const BUNDLE: &str = "CLOUD::Kit::Bundle";

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    abilities: TypeAbilities,
}

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn abilities(&self) -> TypeAbilities {
        self.abilities
    }
}

fn rules(type_name: &str, abilities: TypeAbilities) -> Rules {
    let schema = Schema { type_name: type_name.into(), doc: "".into(), properties: [].into() };
    Rules { schema: Arc::new(schema), capabilities: TypeCapabilities::of_plugin(), abilities }
}

/// A plan that pins these types, after it was stored and loaded.
fn stored_plan(types: &[Rules]) -> Plan {
    let pinned = |rules: &Rules| (rules.schema.type_name.clone(), PinnedType::from_rules(rules));
    let plan = Plan {
        format: PLAN_FORMAT,
        kind: OperationKind::Update,
        project: "project".into(),
        stacks: Vec::new(),
        steps: Vec::new(),
        bases: Vec::new(),
        types: types.iter().map(pinned).collect(),
        restore: None,
        order: None,
        files: Vec::new(),
    };
    serde_json::from_value(json!(plan)).expect("a plan")
}

fn step(action: &Action, patch: Vec<(&[&str], Planned)>) -> Step {
    let step = json!({
        "id": 0, "row": { "new": 0 }, "stack": "s", "label": "group", "type_name": BUNDLE,
        "action": action, "target": TargetRev::default(), "cause": [],
    });
    let operation = |(keys, after): (&[&str], Planned)| {
        let path = keys.iter().fold(Path::root(), |path, key| path.key(*key));
        PatchOp { path, before: None, after: Some(after), drift: false, immutable: false, place: None }
    };
    let patch = Patch::Final(patch.into_iter().map(operation).collect());
    Step { patch, ..serde_json::from_value(step).expect("a step") }
}

#[test]
fn a_stored_plan_knows_the_types_that_declare_groups() {
    let plans = TypeAbilities::default().with_plans();
    assert!(stored_plan(&[rules(BUNDLE, plans.with_groups_objects())]).is_group(&BUNDLE.into()));
    assert!(!stored_plan(&[rules(BUNDLE, plans)]).is_group(&BUNDLE.into()));
    assert!(!is_group(&BUNDLE.into(), TypeAbilities::default().with_groups_objects()));
}

#[test]
fn the_released_type_is_a_group_without_a_declaration_or_a_plugin() {
    assert!(stored_plan(&[]).is_group(&MODULE_TYPE.into()));
    assert_eq!(secret_marks_property(&MODULE_TYPE.into()), "secretMarks");
    assert_eq!(secret_marks_property(&BUNDLE.into()), "$secretMarks");
}

#[test]
fn the_released_type_is_pinned_as_it_was_released() {
    let abilities = TypeAbilities::default().with_plans().with_imports().with_receipts();
    let pinned = json!(PinnedType::from_rules(&rules(MODULE_TYPE, abilities.with_groups_objects())));
    assert_eq!(pinned, json!(PinnedType::from_rules(&rules(MODULE_TYPE, abilities))));
    assert!(!pinned.to_string().contains("groups_objects"), "{pinned}");
}

#[test]
fn the_reserved_keys_of_a_patch_become_fields() {
    let unknown = Planned::Leaf(PlannedLeaf::Unknown { from: Vec::new(), secret: false });
    let step = step(
        &Action::Update,
        vec![
            (&["inputs", "name"], json!("b").into()),
            (&[RESOURCES, "a.new", "id"], unknown.clone()),
            (&[RESOURCES, "a.new", "$action"], json!("replace").into()),
            (&[RESOURCES, "a.new", "$movedFrom"], json!("a.old").into()),
            (&[RESOURCES, "a.new", "$forcedBy"], json!(["id"]).into()),
            (&[RESOURCES, "a.kept", "$action"], json!("forget").into()),
        ],
    );
    assert!(GroupChanges::from_step(&stored_plan(&[]), &step).is_none());

    let changes = GroupChanges::decode(&step);
    let id = [Segment::Key("id".into())];
    let replaced = ObjectChange {
        address: "a.new",
        action: InnerAction::Replace,
        follows_group: false,
        moved_from: Some("a.old"),
        existing: None,
        forced_by: vec!["id"],
        declaration: None,
        attributes: vec![AttributeChange { path: &id, before: None, after: Some(&unknown) }],
    };
    assert_eq!(changes.objects[0], replaced);
    assert_eq!(changes.objects[1].action, InnerAction::Forget);
    assert_eq!(changes.deleted().collect::<Vec<_>>(), ["a.new"]);

    let approved: Vec<formwork_model::module_call::Approved> =
        serde_json::from_value(json!(changes.approved())).expect("the plugin reads them");
    assert_eq!(approved.len(), 5);
    assert!(approved[0].is_open && approved[0].after == Json::Null);
    assert!(!approved[1].is_open && approved[1].after == "replace");
}

#[test]
fn a_new_group_may_create_any_object_only_if_it_was_not_planned() {
    let unplanned = step(&Action::Create, Vec::new());
    assert_eq!(GroupChanges::decode(&unplanned).approved(), None);
    let planned = step(&Action::Create, vec![(&["$planned"], json!(true).into())]);
    assert_eq!(GroupChanges::decode(&planned).approved(), Some(Vec::new()));
}

#[test]
fn a_group_depends_on_the_outside_unless_its_latest_answer_denies_it() {
    let marked = json!({ RESOURCES: {}, "$selfContained": true });
    let unmarked = json!({ RESOURCES: {} });
    let depends = |echo: &Json, observed: Option<&Json>| {
        depends_on_outside(&Object {
            native_id: crate::NativeId::new("group"),
            type_name: BUNDLE.into(),
            target: TargetRev::default(),
            deletion_policy: crate::DeletionPolicy::default(),
            sent: Stored::Plain(json!({})),
            echo: Stored::Plain(echo.clone()),
            observed: observed.map(|observed| (Stored::Plain(observed.clone()), crate::Timestamp::default())),
            drifted_since: None,
            certainty: crate::Certainty::Certain,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
        })
    };
    assert!(depends(&unmarked, None));
    assert!(!depends(&marked, None));
    assert!(!depends(&unmarked, Some(&marked)));
    assert!(depends(&marked, Some(&unmarked)));
}

/// The changes of a step, as `ACTION NAME`. Its row has one object to delete, one to keep and an action to run on destroy.
fn object_changes(abilities: TypeAbilities, step: &Step) -> Vec<String> {
    let existing = Stored::Plain(json!({
        RESOURCES: { "a.gone": {}, "a.kept": {} },
        ON_DESTROY: { "a.kept": "forget", "action.b.c": "invoke" },
    }));
    let changes = stored_plan(&[rules(BUNDLE, abilities)]).object_changes(step, Some(&existing));
    changes.iter().map(|change| format!("{:?} {}", change.action, change.name(step))).collect()
}

#[test]
fn only_a_group_has_changes_beside_that_of_its_own_object() {
    let plans = TypeAbilities::default().with_plans();
    let step = step(&Action::Update, vec![(&[RESOURCES, "a.new", "$action"], json!("create").into())]);
    assert_eq!(object_changes(plans, &step), ["Update group"]);
    assert_eq!(object_changes(plans.with_groups_objects(), &step), ["Update group", "Create group/a.new"]);
}

#[test]
fn each_object_shares_the_fate_of_its_whole_group() {
    let abilities = TypeAbilities::default().with_plans().with_groups_objects();
    let changes = |action: &Action| object_changes(abilities, &step(action, Vec::new()));
    assert_eq!(
        changes(&Action::Delete { replacing: false }),
        ["Delete group", "Delete group/a.gone", "Forget group/a.kept", "Invoke group/action.b.c"]
    );
    assert_eq!(changes(&Action::Forget), ["Forget group", "Forget group/a.gone", "Forget group/a.kept"]);
    assert_eq!(
        changes(&Action::Rename { from: "former".into() }),
        ["Move group", "Move group/a.gone", "Move group/a.kept"]
    );
}
