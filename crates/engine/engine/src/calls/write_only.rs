//! The earlier write-only values of an update. No read returns them, so a plugin could not tell otherwise what to remove.

use formwork_core_model::{
    FieldHint, Json, NestedHints, NestedKey, Path, Schema, Segment, Stored, UpdateMethod, same,
};
use formwork_planner::is_seen_as;
use serde_json::{Map, json};

/// The placeholder for an earlier secret that is opaque, or whose plaintext is not stored.
pub(crate) const PLACEHOLDER: &str = "(secret)";

/// The properties of an update, and those of the write before it, both with their secrets in plaintext.
pub(crate) struct WriteOnly<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) earlier: &'a Json,
    pub(crate) desired: &'a Json,
    /// Whether the provider certainly has the earlier values.
    pub(crate) is_certain: bool,
}

/// The hints of a value and of its keys.
type Hints<'a> = (&'a FieldHint, &'a NestedHints);

/// The hints of a plugin's property, if it is write-only or has such keys.
pub(crate) fn write_only_hints<'a>(schema: &'a Schema, name: &str) -> Option<Hints<'a>> {
    let property = schema.property(name)?;
    Some((&property.hint, property.within.as_deref()?)).filter(|hints| has_write_only(*hints))
}

impl WriteOnly<'_> {
    /// Adds the earlier values to the properties that were read.
    pub(crate) fn add_to(&self, prior: &mut Json) {
        let Some(prior) = prior.as_object_mut() else { return };
        for (name, earlier) in self.earlier.as_object().into_iter().flatten() {
            if let Some(hints) = write_only_hints(self.schema, name) {
                self.add_member(prior, name, hints, earlier, self.desired.get(name));
            }
        }
    }

    /// The operations that remove the earlier values which are neither desired nor `read`. Lists and atomic values are
    /// replaced whole instead.
    ///
    /// Some plugins apply a patch to a read of their own, and RFC 6902 makes it an error to remove a member that is not
    /// there. So each is first set to null.
    pub(crate) fn removals(&self, read: &Stored) -> Vec<Json> {
        let mut paths = Vec::new();
        let mut earlier = json!({});
        self.add_to(&mut earlier);
        for (name, value) in earlier.as_object().into_iter().flatten() {
            if let Some(hints) = write_only_hints(self.schema, name) {
                add_dropped(&Path::of([name.as_str()]), hints, value, self.desired.get(name), &mut paths);
            }
        }
        let mut operations = Vec::new();
        for path in paths.iter().filter(|path| read.at(path).is_none()) {
            operations.push(json!({ "op": "add", "path": path.pointer(), "value": null }));
            operations.push(json!({ "op": "remove", "path": path.pointer() }));
        }
        operations
    }

    /// Adds the earlier value of one member to `prior` if it is write-only, or else those of its write-only keys.
    fn add_member(
        &self,
        prior: &mut Map<String, Json>,
        name: &str,
        hints: Hints<'_>,
        earlier: &Json,
        desired: Option<&Json>,
    ) {
        let (hint, _) = hints;
        if desired.is_none() && stays(hint) {
            return;
        }
        if hint.write_only {
            // A plugin skips a value that looks unchanged, so one that it may lack is left out.
            let is_unchanged = desired.is_some_and(|desired| same(desired, earlier));
            if !is_unchanged || !hint.opaque && (self.is_certain || hint.create_only) {
                prior.insert(name.to_owned(), with_placeholders(hints, earlier, false));
            }
        } else if let Some(read) = prior.get_mut(name).filter(|read| !read.is_null()) {
            self.add_within(read, hints, earlier, desired);
        } else {
            // A read leaves out an object that has only write-only keys.
            let mut unread = json!({});
            self.add_within(&mut unread, hints, earlier, desired);
            if unread != json!({}) {
                prior.insert(name.to_owned(), unread);
            }
        }
    }

    /// Adds the earlier write-only values that are nested in an object or a list to the value that was read.
    fn add_within(&self, read: &mut Json, hints: Hints<'_>, earlier: &Json, desired: Option<&Json>) {
        match (read, earlier) {
            (Json::Object(read), Json::Object(earlier)) => {
                for (name, member) in earlier {
                    let hints = key_hints(hints, name);
                    if has_write_only(hints) {
                        self.add_member(
                            read,
                            name,
                            hints,
                            member,
                            desired.and_then(|desired| desired.get(name)),
                        );
                    }
                }
            }
            (Json::Array(read), Json::Array(earlier)) => {
                let desired = desired.and_then(Json::as_array).map_or(&[][..], Vec::as_slice);
                let counts = [earlier.len(), desired.len()].map(|count| count == read.len());
                for (index, item) in read.iter_mut().enumerate() {
                    let Some(earlier) = matching_element(hints, item, earlier, counts[0].then_some(index))
                    else {
                        continue;
                    };
                    let desired = matching_element(hints, item, desired, counts[1].then_some(index));
                    self.add_within(item, hints, earlier, desired);
                }
            }
            _ => {}
        }
    }
}

/// The declared list element that corresponds to an element of a read: by key, by value, or else by position. `index`
/// is the read element's position, if both lists have the same length.
fn matching_element<'j>(
    (hint, within): Hints<'_>,
    read: &Json,
    declared: &'j [Json],
    index: Option<usize>,
) -> Option<&'j Json> {
    if let UpdateMethod::EntitySet(key) = &hint.update_method
        && let Some(id) = key.0.get(read)
    {
        return declared.iter().find(|item| key.0.get(item).is_some_and(|other| same(id, other)));
    }
    let seen = Stored::Plain(read.clone());
    let at_index = index.and_then(|index| declared.get(index));
    let mut candidates = at_index.into_iter().chain(declared);
    candidates.find(|item| is_seen_as(hint, within, &Stored::Plain((*item).clone()), &seen)).or(at_index)
}

/// An earlier value with placeholders for its opaque strings.
fn with_placeholders(hints: Hints<'_>, earlier: &Json, is_in_opaque: bool) -> Json {
    let is_opaque = is_in_opaque || hints.0.opaque;
    match earlier {
        Json::String(_) if is_opaque => PLACEHOLDER.into(),
        Json::Array(items) => items.iter().map(|item| with_placeholders(hints, item, is_opaque)).collect(),
        Json::Object(members) => {
            let members = members.iter();
            members
                .map(|(name, member)| {
                    (name.clone(), with_placeholders(key_hints(hints, name), member, is_opaque))
                })
                .collect()
        }
        other => other.clone(),
    }
}

/// Adds the outermost paths that `earlier` has and `desired` lacks.
fn add_dropped(path: &Path, hints: Hints<'_>, earlier: &Json, desired: Option<&Json>, paths: &mut Vec<Path>) {
    let (hint, _) = hints;
    match desired {
        None if stays(hint) => {}
        None => paths.push(path.clone()),
        Some(Json::Object(desired)) if !hint.create_only && hint.update_method != UpdateMethod::Atomic => {
            for (name, member) in earlier.as_object().into_iter().flatten() {
                add_dropped(
                    &path.key(name.as_str()),
                    key_hints(hints, name),
                    member,
                    desired.get(name),
                    paths,
                );
            }
        }
        Some(_) => {}
    }
}

/// Whether a value stays at the provider when it is not declared.
fn stays(hint: &FieldHint) -> bool {
    hint.create_only || hint.has_provider_default
}

fn key_hints<'a>((_, within): Hints<'a>, name: &str) -> Hints<'a> {
    let NestedKey { hint, within } = within.key(name);
    (hint, within)
}

fn has_write_only((hint, within): Hints<'_>) -> bool {
    hint.write_only || within.has(&|hint| hint.write_only)
}

/// Whether a path is at or below a write-only key of a plugin's type, opaque or not.
pub(crate) fn is_unread(schema: &Schema, path: &Path) -> bool {
    let Some(Segment::Key(name)) = path.segments().first() else { return false };
    let Some(mut hints) = write_only_hints(schema, name) else { return false };
    for segment in &path.segments()[1..] {
        if !hints.0.write_only
            && let Segment::Key(name) = segment
        {
            hints = key_hints(hints, name);
        }
    }
    hints.0.write_only
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{IndexBy, Kind, PropertySchema};

    fn schema() -> Schema {
        let plain = || NestedKey::plain().hint.clone();
        let write_only = || FieldHint { write_only: true, ..plain() };
        let mut with_token = NestedHints::default();
        with_token.insert(["token"], write_only());
        let by_id =
            FieldHint { update_method: UpdateMethod::EntitySet(IndexBy(Path::of(["id"]))), ..plain() };
        let properties = [
            ("entries", write_only(), NestedHints::default()),
            ("hidden", FieldHint { opaque: true, ..write_only() }, NestedHints::default()),
            ("first", FieldHint { create_only: true, ..write_only() }, NestedHints::default()),
            ("login", plain(), with_token.clone()),
            ("users", by_id, with_token),
        ];
        let properties = properties.into_iter().map(|(name, hint, within)| {
            let within = Some(Box::new(within));
            (name.into(), PropertySchema { hint, within, ..PropertySchema::new(Kind::Any, "") })
        });
        Schema { type_name: "A::B::C".into(), doc: "".into(), properties: properties.collect() }
    }

    /// The prior properties, and the paths that the patch removes.
    fn update(read: &Json, earlier: &Json, desired: &Json, is_certain: bool) -> (Json, Json) {
        let write_only = WriteOnly { schema: &schema(), earlier, desired, is_certain };
        let mut prior = read.clone();
        write_only.add_to(&mut prior);
        let operations = write_only.removals(&Stored::Plain(read.clone()));
        let removals = operations.iter().filter(|operation| operation["op"] == "remove");
        (prior, removals.map(|operation| operation["path"].clone()).collect())
    }

    #[test]
    fn a_plugin_learns_of_removed_entries_properties_and_nested_keys() {
        let earlier = json!({ "entries": { "a": "1", "b": "2" }, "login": { "token": "t" } });
        let fewer = json!({ "entries": { "a": "1" }, "login": {} });
        let removed = json!(["/entries/b", "/login/token"]);
        assert_eq!(update(&json!({}), &earlier, &fewer, true), (earlier.clone(), removed));
        let removed = json!(["/entries", "/login"]);
        assert_eq!(update(&json!({}), &earlier, &json!({}), true), (earlier.clone(), removed));
    }

    #[test]
    fn the_elements_of_a_list_get_their_own_values() {
        let earlier = json!({ "users": [{ "id": 1, "token": "one" }, { "id": 2, "token": "two" }] });
        let read = json!({ "users": [{ "id": 2 }, { "id": 3 }, { "id": 1 }] });
        let prior =
            json!({ "users": [{ "id": 2, "token": "two" }, { "id": 3 }, { "id": 1, "token": "one" }] });
        assert_eq!(update(&read, &earlier, &json!({ "users": [] }), true), (prior, json!([])));
    }

    #[test]
    fn an_opaque_value_shows_only_its_keys() {
        let earlier = json!({ "hidden": { "a": "1", "b": "2" } });
        let prior = json!({ "hidden": { "a": PLACEHOLDER, "b": PLACEHOLDER } });
        let desired = json!({ "hidden": { "a": "1" } });
        assert_eq!(update(&json!({}), &earlier, &desired, true), (prior, json!(["/hidden/b"])));
    }

    #[test]
    fn a_value_that_stays_or_may_not_have_arrived_is_left_out() {
        let earlier = json!({ "entries": { "a": "1" }, "first": "x" });
        let desired = json!({ "entries": { "a": "1" } });
        assert_eq!(update(&json!({}), &earlier, &desired, true), (desired.clone(), json!([])));
        assert_eq!(update(&json!({}), &earlier, &desired, false), (json!({}), json!([])));
    }
}
