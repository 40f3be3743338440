//! Builds an update's JSON Patch (RFC 6902), for providers that accept patches.

use formwork_core_model::{FieldHint, Json, NestedHints, Path, Schema, Segment, Stored, same};
use formwork_planner::{is_same, is_seen_as};
use serde_json::json;

/// The inputs for a patch, apart from the prior and desired properties.
pub(crate) struct Patcher<'a> {
    /// The type's schema.
    pub(crate) schema: &'a Schema,
    /// The properties last sent, and those that have appeared since. Only these are ever removed.
    pub(crate) sent: &'a Stored,
    /// The desired properties, with their secrets in plaintext.
    pub(crate) filled: &'a Json,
    /// The paths at which the provider keeps its current value.
    pub(crate) kept: &'a [Path],
}

/// The hints for a value, and for the keys nested in it.
type Hints<'a> = (Option<&'a FieldHint>, Option<&'a NestedHints>);

impl<'a> Patcher<'a> {
    /// Returns the patch operations that turn `prior` into `desired`. Within each object, removals come first and
    /// the rest follow in declaration order.
    ///
    /// Objects are compared member by member, and other values as a whole, following their hints. Unchanged secrets
    /// compare by digest. Create-only properties are never included, and those required on update always are. A
    /// write-only value is compared with the value last sent, because no provider returns it. The `removals` of such
    /// values come last, when their parents exist.
    pub(crate) fn document(&self, prior: &Stored, desired: &Stored, removals: Vec<Json>) -> Json {
        let mut operations = Vec::new();
        let hints = |name: &str| -> Hints<'a> {
            let property = self.schema.property(name);
            property.map_or((None, None), |property| (Some(&property.hint), property.within.as_deref()))
        };
        self.members(&mut Path::root(), &hints, prior, desired, &mut operations);
        operations.extend(removals);
        Json::Array(operations)
    }

    /// Compares two objects member by member. Returns `false` if either value is not an object.
    fn members(
        &self,
        path: &mut Path,
        hints: &dyn Fn(&str) -> Hints<'a>,
        prior: &Stored,
        desired: &Stored,
        operations: &mut Vec<Json>,
    ) -> bool {
        let (Some(before), Some(after)) = (prior.members(), desired.members()) else { return false };
        for (name, _) in
            before.iter().filter(|(name, _)| desired.child(&Segment::Key(name.clone())).is_none())
        {
            path.push(Segment::Key(name.clone()));
            let stays = hints(name).0.is_some_and(|hint| hint.has_provider_default || hint.create_only);
            if !stays && !self.kept.contains(path) && self.sent.at(path).is_some() {
                operations.push(json!({ "op": "remove", "path": path.pointer() }));
            }
            path.pop();
        }
        for (name, desired) in &after {
            path.push(Segment::Key(name.clone()));
            let prior = prior.child(&Segment::Key(name.clone()));
            self.member(path, hints(name), prior.as_ref(), desired, operations);
            path.pop();
        }
        true
    }

    /// Adds the operations for one member of an object.
    fn member(
        &self,
        path: &mut Path,
        (hint, within): Hints<'a>,
        prior: Option<&Stored>,
        desired: &Stored,
        operations: &mut Vec<Json>,
    ) {
        if hint.is_some_and(|hint| hint.create_only) || self.kept.contains(path) {
            return;
        }
        let always = hint.is_some_and(|hint| hint.required_on_update);
        let always_within = within.is_some_and(|within| within.has(&|hint| hint.required_on_update));
        if !always && !always_within && self.is_written(path, (hint, within), prior, desired) {
            return;
        }
        // A member that the object lacks is added as a whole.
        let Some(prior) = prior else { return operations.extend(self.operation("add", path)) };
        let unchanged = match hint.zip(within) {
            Some((hint, within)) => {
                // A read cannot show that a write-only key is gone.
                let loses_keys = within.has(&|hint| hint.write_only)
                    && self.sent.at(path).is_some_and(|sent| !is_same(hint, within, desired, &sent));
                is_same(hint, within, desired, prior) && !loses_keys
            }
            None => same(&prior.comparable(), &desired.comparable()),
        };
        if unchanged && !always_within {
            if always {
                operations.extend(self.operation("add", path));
            }
            return;
        }
        let hints = |name: &str| -> Hints<'a> {
            let key = within.map(|within| within.key(name));
            key.map_or((None, None), |key| (Some(&key.hint), Some(&key.within)))
        };
        // Objects are patched member by member. Any other value, or an atomic one, is sent as a whole.
        let goes_within = !always && !is_atomic(hint);
        if !(goes_within && self.members(path, &hints, prior, desired, operations)) && (always || !unchanged)
        {
            operations.extend(self.operation(if unchanged { "add" } else { "replace" }, path));
        }
    }

    /// Whether a value that is write-only, or has write-only keys, equals the value last sent, and its readable
    /// part matches `prior`.
    fn is_written(&self, path: &Path, hints: Hints<'a>, prior: Option<&Stored>, desired: &Stored) -> bool {
        let (Some(hint), Some(within)) = hints else { return false };
        if !hint.write_only && !within.has(&|hint| hint.write_only) {
            return false;
        }
        // A provider omits an object that has only write-only keys.
        let is_there = || match prior {
            Some(prior) => is_seen_as(hint, within, desired, prior),
            None => {
                desired.members().is_some_and(|members| !members.is_empty())
                    && is_seen_as(hint, within, desired, &Stored::empty_object())
            }
        };
        self.sent.at(path).is_some_and(|sent| is_same(hint, within, desired, &sent))
            && (hint.write_only || is_there())
    }

    /// A patch operation that sets `path` to its desired value; `None` if there is no such value.
    fn operation(&self, op: &str, path: &Path) -> Option<Json> {
        let value = path.get(self.filled)?;
        Some(json!({ "op": op, "path": path.pointer(), "value": value }))
    }
}

fn is_atomic(hint: Option<&FieldHint>) -> bool {
    hint.is_some_and(|hint| hint.update_method == formwork_core_model::UpdateMethod::Atomic)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{
        IndexBy, InstanceKey, Kind, NestedKey, PropertySchema, StoredLeaf, UpdateMethod, digest_of,
    };

    fn hint(set: impl FnOnce(&mut FieldHint)) -> FieldHint {
        let mut hint = NestedKey::plain().hint.clone();
        set(&mut hint);
        hint
    }

    /// A schema in which only `spec` and `users` have hints for nested keys.
    fn schema() -> Schema {
        let mut within = NestedHints::default();
        within.insert(["fixed"], hint(|hint| hint.create_only = true));
        within.insert(["mode"], hint(|hint| hint.has_provider_default = true));
        within.insert(["always"], hint(|hint| hint.required_on_update = true));
        within.insert(["whole"], hint(|hint| hint.update_method = UpdateMethod::Atomic));
        let write_only = hint(|hint| hint.write_only = true);
        let mut users = NestedHints::default();
        users.insert(["token"], write_only.clone());
        let plain = || PropertySchema::new(Kind::Any, "A value.");
        let by_id = UpdateMethod::EntitySet(IndexBy(Path::of(["id"])));
        let properties = [
            ("spec", PropertySchema { within: Some(Box::new(within)), ..plain() }),
            (
                "rules",
                PropertySchema {
                    hint: hint(|hint| hint.update_method = by_id),
                    within: Some(Box::default()),
                    ..plain()
                },
            ),
            ("once", PropertySchema { hint: write_only, within: Some(Box::default()), ..plain() }),
            ("users", PropertySchema { within: Some(Box::new(users)), ..plain() }),
            ("fixed", plain().create_only()),
            ("mode", plain().default("auto")),
            ("always", PropertySchema { hint: hint(|hint| hint.required_on_update = true), ..plain() }),
        ];
        Schema {
            type_name: "thing".into(),
            doc: "".into(),
            properties: properties.into_iter().map(|(name, property)| (name.into(), property)).collect(),
        }
    }

    fn patch(prior: &Stored, sent: &Stored, desired: &Stored, filled: &Json, kept: &[Path]) -> Json {
        Patcher { schema: &schema(), sent, filled, kept }.document(prior, desired, Vec::new())
    }

    fn plain_patch(prior: Json, desired: Json) -> Json {
        let prior = Stored::Plain(prior);
        let sent = Stored::Plain(desired);
        let Stored::Plain(filled) = &sent else { unreachable!("it was just made") };
        patch(&prior, &prior, &sent, filled, &[])
    }

    fn secret(value: &str) -> Stored {
        Stored::Leaf(StoredLeaf::Digest(digest_of(&InstanceKey::from_bytes([7; 32]), &json!(value))))
    }

    fn object(members: Vec<(&str, Stored)>) -> Stored {
        Stored::object(members.into_iter().map(|(name, member)| (name.into(), member)).collect())
    }

    #[test]
    fn equal_values_need_no_operation() {
        assert_eq!(
            plain_patch(json!({"a": 1, "b": {"c": [1]}}), json!({"b": {"c": [1]}, "a": 1.0})),
            json!([])
        );
    }

    #[test]
    fn members_are_removed_changed_and_added_and_arrays_replaced() {
        let patch = plain_patch(
            json!({"gone": 1, "tags": [1, 2], "nested": {"x": 1, "y": 2}, "kind": {"was": "object"}}),
            json!({"tags": [2], "nested": {"x": 1, "y": 3, "a/b~c": true}, "kind": "text"}),
        );
        assert_eq!(
            patch,
            json!([
                {"op": "remove", "path": "/gone"},
                {"op": "replace", "path": "/tags", "value": [2]},
                {"op": "replace", "path": "/nested/y", "value": 3},
                {"op": "add", "path": "/nested/a~1b~0c", "value": true},
                {"op": "replace", "path": "/kind", "value": "text"},
            ])
        );
    }

    #[test]
    fn a_secret_is_mentioned_only_if_it_changed() {
        let prior = object(vec![("same", secret("a")), ("changed", secret("b")), ("kept", secret("c"))]);
        let desired = object(vec![("same", secret("a")), ("changed", secret("d"))]);
        let filled = json!({"same": "a", "changed": "d"});
        assert_eq!(
            patch(&prior, &prior, &desired, &filled, &[Path::of(["kept"])]),
            json!([{"op": "replace", "path": "/changed", "value": "d"}])
        );
    }

    #[test]
    fn a_list_is_replaced_if_an_element_loses_a_write_only_value() {
        let desired = json!({ "users": [{ "id": 1 }] });
        let read = Stored::Plain(desired.clone());
        let sent = Stored::Plain(json!({ "users": [{ "id": 1, "token": "a" }] }));
        let replaced = json!([{ "op": "replace", "path": "/users", "value": [{ "id": 1 }] }]);
        assert_eq!(patch(&read, &sent, &read, &desired, &[]), replaced);
        assert_eq!(patch(&read, &read, &read, &desired, &[]), json!([]));
    }

    #[test]
    fn a_write_only_value_is_sent_only_if_it_changed() {
        let declared =
            |once: bool, token: &str| json!({"once": once, "users": [{"id": 1, "token": token}], "x": 2});
        let prior = Stored::Plain(json!({"users": [{"id": 1}], "x": 1}));
        let sent = Stored::Plain(declared(true, "a"));
        let paths = |desired: Json| {
            let patch = patch(&prior, &sent, &Stored::Plain(desired.clone()), &desired, &[]);
            patch
                .as_array()
                .into_iter()
                .flatten()
                .map(|operation| operation["path"].clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(paths(declared(true, "a")), ["/x"]);
        assert_eq!(paths(declared(false, "a")), ["/once", "/x"]);
        assert_eq!(paths(declared(true, "b")), ["/users", "/x"]);
    }

    #[test]
    fn what_must_come_with_every_update_does_at_any_depth() {
        let value = || json!({"always": "a", "spec": {"always": [1], "x": 1}, "y": 1});
        let resent = json!([
            {"op": "add", "path": "/always", "value": "a"},
            {"op": "add", "path": "/spec/always", "value": [1]},
        ]);
        assert_eq!(plain_patch(value(), value()), resent);
        let changed = json!({"always": "b", "spec": {"always": [1], "x": 1}});
        assert_eq!(
            plain_patch(value(), changed),
            json!([
                {"op": "remove", "path": "/y"},
                {"op": "replace", "path": "/always", "value": "b"},
                {"op": "add", "path": "/spec/always", "value": [1]},
            ])
        );
    }

    #[test]
    fn what_cannot_change_in_place_is_not_mentioned() {
        let prior = json!({"fixed": 1, "spec": {"fixed": 1, "x": 1}});
        assert_eq!(
            plain_patch(prior, json!({"fixed": 2, "spec": {"fixed": 2, "x": 2}})),
            json!([{"op": "replace", "path": "/spec/x", "value": 2}])
        );
    }

    #[test]
    fn only_what_was_sent_is_taken_away_and_nothing_that_the_provider_chooses() {
        let prior = Stored::Plain(json!({
            "arn": "a", "mode": "m", "gone": 1, "spec": {"arn": "b", "mode": "m", "gone": 1, "x": 1},
        }));
        let sent = Stored::Plain(json!({"mode": "m", "gone": 1, "spec": {"mode": "m", "gone": 1, "x": 1}}));
        let desired = json!({"spec": {"x": 1}});
        assert_eq!(
            patch(&prior, &sent, &Stored::Plain(desired.clone()), &desired, &[]),
            json!([{"op": "remove", "path": "/gone"}, {"op": "remove", "path": "/spec/gone"}])
        );
    }

    #[test]
    fn collections_compare_as_their_hints_say() {
        let prior =
            json!({"spec": {"tags": [1, 2], "whole": {"a": 1, "b": 1}}, "rules": [{"id": 1}, {"id": 2}]});
        let same =
            json!({"spec": {"tags": [2, 1], "whole": {"b": 1, "a": 1}}, "rules": [{"id": 2}, {"id": 1}]});
        assert_eq!(plain_patch(prior.clone(), same), json!([]));
        let other =
            json!({"spec": {"tags": [2], "whole": {"b": 2, "a": 1}}, "rules": [{"id": 2, "x": null}]});
        assert_eq!(
            plain_patch(prior, other),
            json!([
                {"op": "replace", "path": "/spec/tags", "value": [2]},
                {"op": "replace", "path": "/spec/whole", "value": {"b": 2, "a": 1}},
                {"op": "replace", "path": "/rules", "value": [{"id": 2, "x": null}]},
            ])
        );
    }

    /// An operation keeps a `value` of null, and the order of operations is deterministic.
    #[test]
    fn null_is_a_value_and_operations_have_an_order() {
        let prior = json!({"b": 1, "a": [null], "c": {"z": 1, "y": 1}});
        let desired = json!({"c": {"y": 2, "z": null}, "a": [null], "b": null, "n": null});
        assert_eq!(
            plain_patch(prior, desired),
            json!([
                {"op": "replace", "path": "/c/y", "value": 2},
                {"op": "replace", "path": "/c/z", "value": null},
                {"op": "replace", "path": "/b", "value": null},
                {"op": "add", "path": "/n", "value": null},
            ])
        );
    }
}
