//! Keeps the live values of secret fields whose changes are ignored. An apply sets every field in its manifest, so the
//! live values are copied into the manifest first.

use super::{DeclaredObject, Type, is_secret, items};
use crate::kinds::EXTRA_FIELDS;
use formwork_core_model::{Json, Path, Segment};

impl DeclaredObject {
    /// Notes the paths of the declared `properties` whose live values stay.
    pub(crate) fn keep(&mut self, properties: &Json, kept: &[Path]) {
        for path in kept {
            match path.segments() {
                // The manifest has the entries of both fields in `data`.
                [Segment::Key(field), rest @ ..]
                    if is_secret(&self.manifest) && ["data", "stringData"].contains(&&**field) =>
                {
                    let data = Path::of(["data"]);
                    if rest.is_empty()
                        && let Some(entries) = properties[&**field].as_object()
                    {
                        self.kept.extend(entries.keys().map(|key| data.key(key.as_str())));
                    } else {
                        self.kept.push(data.join(&rest.iter().cloned().collect()));
                    }
                }
                [Segment::Key(field), rest @ ..]
                    // The members of a custom resource's `extraFields` are top-level fields of the manifest.
                    if matches!(self.identity.of, Type::Custom)
                        && **field == *EXTRA_FIELDS
                        && !rest.is_empty() =>
                {
                    self.kept.push(rest.iter().cloned().collect());
                }
                _ => self.kept.push(path.clone()),
            }
        }
    }

    /// Puts the live values of the kept paths into the manifest.
    pub(crate) fn take_kept_from(&mut self, live: &Json) {
        for path in &self.kept {
            copy(path.segments(), live, &mut self.manifest, &mut |value| self.secrets.add_json(value));
        }
    }
}

/// Copies the live value at a path into the manifest, or removes the member if the live object lacks it. `redact` is
/// given each copied value.
fn copy(segments: &[Segment], live: &Json, manifest: &mut Json, redact: &mut dyn FnMut(&Json)) {
    match (segments, manifest) {
        ([], manifest) => {
            redact(live);
            manifest.clone_from(live);
        }
        ([Segment::Key(name)], Json::Object(members)) if live[&**name].is_null() => {
            members.shift_remove(&**name);
        }
        ([Segment::Key(name), rest @ ..], Json::Object(members)) => {
            let live = &live[&**name];
            let is_new = !members.contains_key(&**name);
            if !(is_new && live.is_null()) {
                let member = members.entry(&**name).or_insert_with(|| Json::Object(serde_json::Map::new()));
                copy(rest, live, member, redact);
            }
        }
        ([Segment::Index(index), rest @ ..], Json::Array(declared)) => {
            let Some(item) = declared.get_mut(*index) else { return };
            // Others may have added items before it.
            let partner = match item.get("name") {
                Some(name) => items(live).iter().find(|other| other["name"] == *name),
                None => live.get(*index),
            };
            if let Some(partner) = partner {
                copy(rest, partner, item, redact);
            }
        }
        _ => {}
    }
}
