//! A [`Parcel`] holds the objects that `state mv` moves between module calls and plain resources, which are those
//! outside any module. This file converts them to and from the form of a plain resource. Nothing here does I/O.

use super::instances::{Instance, parsed};
use super::providers::{Providers, short};
use super::stored::{contains_secret, dynamic_value, path_of};
use crate::directory::Directory;
use crate::failure::Failure;
use crate::naming::TypeKind;
use crate::object::{self, HIDDEN_KEY};
use crate::schema::Block;
use crate::secrets::Secrets;
use crate::value::paths::SecretPatterns;
use crate::value::properties::Shape;
use formwork_model::module_edit::Edited;
use formwork_model::{Json, Path, Segment, TypeName};
use formwork_plugin::Private;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The objects of one move. All of it is secret.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Parcel {
    /// The address that selected them.
    pub(super) from: String,
    pub(super) instances: Vec<Instance>,
    /// The secrets of their origin that they contain.
    pub(super) secrets: Vec<String>,
    /// Whether code that was sent may have written them.
    pub(super) is_from_sent_code: bool,
    /// Whether they come from a root, whose target does not say where they are.
    pub(super) is_from_root: bool,
    /// The addresses of those that a destroy leaves.
    pub(super) kept: BTreeSet<String>,
    /// The directory at which their relative paths start.
    pub(super) directory: Option<Directory>,
    /// The places that their call has stored.
    pub(super) places: BTreeMap<String, String>,
    /// The versions of the providers that wrote them, by their short addresses.
    pub(super) writers: BTreeMap<String, String>,
    /// Where each configuration of their providers leads, if they move to another target.
    pub(super) origins: Option<BTreeMap<String, Origin>>,
}

/// The place that a provider's configuration leads to.
#[derive(Serialize, Deserialize)]
pub(super) struct Origin {
    /// The checksum of the configuration.
    pub(super) settings: String,
    /// Its scope; empty if the provider has none.
    pub(super) scope: String,
}

/// The parts of a plain resource that its private bytes lack.
#[derive(Clone, Copy)]
pub(super) struct PlainResource<'a> {
    pub(super) type_name: &'a TypeName,
    pub(super) secret_paths: &'a [Path],
    pub(super) is_tainted: bool,
}

impl Parcel {
    /// Parses a parcel from the JSON string in which the host passes it.
    pub(super) fn parse(text: &Json) -> Result<Self, Failure> {
        // The parser's message could quote the objects.
        let parcel = text.as_str().and_then(|text| formwork_model::read_stored(text).ok());
        parcel.ok_or_else(|| Failure::Broken("the objects to move cannot be read".to_owned()))
    }

    /// The object of a plain resource, as a state has it.
    pub(super) fn of_plain(
        resource: PlainResource<'_>,
        private: &Private,
        providers: &Providers,
    ) -> Result<Self, Failure> {
        let foreign = || {
            Failure::rejected(format!("`{}` is not a resource of a Terraform provider", resource.type_name))
        };
        let stored = object::StoredObject::parse(private).map_err(|_| foreign())?;
        let provider = providers.by_address(&stored.address)?;
        let entry = provider.installed.entry(resource.type_name.as_str());
        let entry = entry.filter(|entry| entry.names.kind == TypeKind::Resource).ok_or_else(foreign)?;
        let kind = &entry.names.provider_type;
        let block = providers.block_of(&stored.address, kind).ok_or_else(foreign)?;

        let mut secrets = Secrets::default();
        let mut marks = Vec::new();
        for path in resource.secret_paths {
            let Some((steps, value)) = steps_to(&block, &stored.state, path) else { continue };
            add_texts(value, &mut secrets);
            if !marks.contains(&steps) {
                marks.push(steps);
            }
        }
        // These get no marks, since the program would plan to remove one that its configuration lacks.
        for keys in stored.notes.hidden.patterns() {
            add_texts_at(&stored.state, keys, &mut secrets);
        }
        let address = format!("{kind}.this");
        let provider = format!("provider[\"{}\"]", stored.address).into();
        let directory = stored.directory.clone();
        let writers = [(short(&stored.address), stored.version.clone())].into();
        let mut json = stored.into_instance(resource.is_tainted);
        json["sensitive_attributes"] = marks.into();
        Ok(Self {
            from: address.clone(),
            instances: vec![Instance { address, provider, json }],
            secrets: secrets.texts().map(str::to_owned).collect(),
            directory,
            writers,
            ..Self::default()
        })
    }

    /// The attributes of each object, by address.
    pub(super) fn attributes(&self) -> BTreeMap<String, Json> {
        let entry = |instance: &Instance| (instance.address.clone(), instance.json["attributes"].clone());
        self.instances.iter().map(entry).collect()
    }

    /// The facts from which the host chooses a destination.
    pub(super) fn described(&self, providers: &Providers) -> Edited {
        let provider_of =
            |instance: &Instance| providers.by_address(&instance.provider_config()?.source).ok();
        let mut edited = Edited::default();
        edited.needs_no_target = self.instances.iter().all(|instance| {
            instance.provider_config().is_some_and(|config| config.is_built_in())
                || provider_of(instance).is_some_and(|provider| provider.is_bare())
        });
        if let Some(first) = self.instances.first() {
            formwork_model::module_call::type_in(&first.address).clone_into(&mut edited.provider_type);
            edited.is_tainted = first.json["status"] == "tainted";
            edited.type_name = provider_of(first).and_then(|provider| {
                let entry = provider.installed.provider_entry(TypeKind::Resource, &edited.provider_type)?;
                Some(entry.names.type_name.as_str().into())
            });
        }
        edited
    }

    /// Its only object, in the form that the bridge imports. `origin` tells equal objects of two calls apart.
    pub(super) fn to_plain(&self, origin: &str) -> Result<Json, Failure> {
        let mut addresses = self.instances.iter().map(|instance| instance.address.as_str());
        if let Some(deposed) =
            addresses.find(|address| parsed(address).is_ok_and(|own| own.deposed.is_some()))
        {
            return Err(Failure::rejected(format!(
                "`{deposed}` still has to be deleted, which only its call can do. Apply the call first"
            )));
        }
        let [instance] = &self.instances[..] else {
            let first = self.instances.first().map_or_default(|instance| instance.address.as_str());
            return Err(Failure::rejected(format!(
                "`{}` stands for {} objects, and a resource has one. Move them one by one, such as `{first}`",
                self.from,
                self.instances.len()
            )));
        };
        let mut secrets = Secrets::default();
        secrets.add_all(&self.secrets);
        let marks = instance.json["sensitive_attributes"].as_array().into_iter().flatten();
        let mut hidden: Vec<Path> = marks.filter_map(Json::as_array).map(|steps| path_of(steps)).collect();
        find_secrets(&instance.json["attributes"], &secrets, &Path::root(), &mut hidden);
        let mut json = instance.json.clone();
        json["address"] = format!("{origin} {}", instance.address).into();
        json[HIDDEN_KEY] = json!(SecretPatterns::from_paths(&hidden));
        Ok(json)
    }
}

/// Adds all strings of an attribute to the secrets, except the type of a dynamic one.
fn add_texts(value: &Json, secrets: &mut Secrets) {
    secrets.add_texts(dynamic_value(value).unwrap_or(value));
}

/// Adds the strings below some keys, in every element of the lists on the way.
fn add_texts_at(value: &Json, keys: &[String], secrets: &mut Secrets) {
    let Some((first, rest)) = keys.split_first() else { return add_texts(value, secrets) };
    for inner in value.as_array().into_iter().flatten().chain(dynamic_value(value)) {
        add_texts_at(inner, keys, secrets);
    }
    add_texts_at(&value[first], rest, secrets);
}

/// Adds the paths of the strings that contain a secret.
fn find_secrets(value: &Json, secrets: &Secrets, path: &Path, found: &mut Vec<Path>) {
    match value {
        Json::String(text) if secrets.occur_in(text) => found.push(path.clone()),
        Json::Array(items) => items.iter().for_each(|item| find_secrets(item, secrets, path, found)),
        // Properties have such a value without its type.
        Json::Object(_) if dynamic_value(value).is_some() => {
            found.extend(contains_secret(secrets, value).then(|| path.clone()));
        }
        Json::Object(members) => {
            for (key, member) in members {
                find_secrets(member, secrets, &path.key(key.as_str()), found);
            }
        }
        _ => {}
    }
}

/// The path of a declared value as a state marks it, and the value. It ends early where the state has another shape, and at
/// a set, whose elements the program does not mark singly.
fn steps_to<'s>(block: &Block, state: &'s Json, path: &Path) -> Option<(Json, &'s Json)> {
    let index = |key: Json| {
        let kind = if key.is_string() { "string" } else { "number" };
        json!({ "type": "index", "value": { "value": key, "type": kind } })
    };
    let mut steps = Vec::new();
    let mut shape = Shape::Object(block);
    let mut value = state;
    for segment in path.segments() {
        if let Shape::Objects(nested) = shape {
            if nested.nesting == crate::schema::Nesting::Set {
                break;
            }
            // A declaration has a block that allows one element without its list.
            if let (Segment::Key(_), Some(only)) = (segment, value.get(0)) {
                steps.push(index(0.into()));
                shape = shape.element();
                value = only;
            }
        }
        let (next, step, next_shape) = match segment {
            Segment::Key(name) if matches!(shape, Shape::Object(_)) => {
                (value.get(&**name), json!({ "type": "get_attr", "value": &**name }), shape.member(name))
            }
            Segment::Key(name) => (value.get(&**name), index((&**name).into()), shape.element()),
            Segment::Index(at) if matches!(shape, Shape::Objects(_)) => {
                (value.get(*at), index((*at).into()), shape.element())
            }
            // A list of plain values may be a set, whose order is not the declaration's.
            Segment::Index(_) => break,
        };
        let Some(next) = next else { break };
        steps.push(step);
        shape = next_shape;
        value = next;
    }
    (!steps.is_empty() && !value.is_null()).then(|| (steps.into(), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parcel(instances: &[(&str, Json)]) -> Parcel {
        let instance = |(address, json): &(&str, Json)| Instance {
            address: (*address).to_owned(),
            provider: Json::Null,
            json: json.clone(),
        };
        let instances = instances.iter().map(instance).collect();
        Parcel {
            from: "a_b.c".to_owned(),
            instances,
            secrets: vec!["hunter22".to_owned()],
            ..Parcel::default()
        }
    }

    #[test]
    fn the_secrets_of_an_object_stay_hidden_in_a_plain_resource() {
        let marks = json!([[{ "type": "get_attr", "value": "pin" }]]);
        let attributes =
            json!({ "pin": 4711, "tags_all": { "Url": "db://u:hunter22@h", "Team": "a" }, "name": "n" });
        let plain = parcel(&[("a_b.c", json!({ "attributes": attributes, "sensitive_attributes": marks }))]);
        let plain = plain.to_plain("call").expect("it has one object");
        assert_eq!(plain[HIDDEN_KEY], json!([["pin"], ["tags_all", "Url"]]));
    }

    #[test]
    fn the_hidden_values_of_a_plain_resource_are_found_without_their_types() {
        let state = json!({
            "rules": [{ "key": "first" }, { "key": "second", "name": "public" }],
            "body": { "value": { "token": "third" }, "type": ["object", { "token": "string" }] },
        });
        let mut secrets = Secrets::default();
        for keys in ["rules.key", "body.token", "body", "absent.key"] {
            add_texts_at(&state, &keys.split('.').map(str::to_owned).collect::<Vec<_>>(), &mut secrets);
        }
        assert_eq!(secrets.texts().collect::<Vec<_>>(), ["first", "second", "third"]);
    }

    #[test]
    fn only_one_current_object_becomes_a_plain_resource() {
        for (second, reason) in
            [("a_b.c[1]", "stands for 2 objects"), ("a_b.c[0] (deposed 1)", "has to be deleted")]
        {
            let refusal = parcel(&[("a_b.c[0]", json!({})), (second, json!({}))]).to_plain("call");
            assert!(refusal.is_err_and(|failure| failure.to_string().contains(reason)), "{second}");
        }
    }

    #[test]
    fn a_declared_secret_is_marked_as_the_program_would() {
        let state = json!({ "tags": { "Token": "t" }, "list": ["a", "b"] });
        let steps = |path: Path| steps_to(&Block::default(), &state, &path).map(|(steps, _)| steps);
        let attribute = |name: &str| json!({ "type": "get_attr", "value": name });
        let key = json!({ "type": "index", "value": { "value": "Token", "type": "string" } });
        assert_eq!(steps(Path::of(["tags", "Token"])), Some(json!([attribute("tags"), key])));
        assert_eq!(steps(Path::of(["list"]).index(1)), Some(json!([attribute("list")])));
        assert_eq!(steps(Path::of(["write_only"])), None);
    }
}
