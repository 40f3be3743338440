//! The identities and containers of the objects of modules, and of the plain resources that may have the same objects.
//!
//! A provider's schema does not say which attributes identify an object, so their names are the evidence. No I/O.

use super::TYPE;
use crate::type_facts::{Entry, FACTS, Patterns, matches_pattern};
use formwork_model::module_call::{RESOURCES, is_state_only, type_in};
use formwork_model::{Json, TypeName};
use formwork_plugin::{AttributeRole, IdentifyingAttribute, ObjectIdentity, ResourceProperties};

/// The key of a provider's target at which its relative paths start.
const WORKING_DIRECTORY: &str = "workingDirectory";

/// The identities of the objects that these resources have at providers.
pub(super) fn identify(resources: &[ResourceProperties]) -> Vec<ObjectIdentity> {
    let mut identities = Vec::new();
    for (index, resource) in resources.iter().enumerate() {
        if resource.resource_type.as_str() != TYPE {
            let kind = NormalisedType::of_resource_type(&resource.resource_type);
            identities.extend(ProviderObject { kind, attributes: &resource.properties }.identities(index));
            continue;
        }
        let objects = &resource.properties[RESOURCES];
        let random_values = random_values(objects);
        for (address, attributes) in objects.as_object().into_iter().flatten() {
            if is_state_only(address) {
                continue;
            }
            let object =
                ProviderObject { kind: NormalisedType::of_provider_type(type_in(address)), attributes };
            for mut identity in object.identities(index) {
                identity.address = Some(address.clone());
                identity.has_generated_name |= object.has_random_name(&random_values);
                identities.push(identity);
            }
        }
    }
    identities
}

/// The values of a module's objects of the `random` provider.
fn random_values(objects: &Json) -> Vec<&str> {
    let mut values = Vec::new();
    for (address, attributes) in objects.as_object().into_iter().flatten() {
        if let Some(random) = FACTS.random_values.for_type(type_in(address)) {
            values.extend(random.attributes.iter().filter_map(|name| attributes[name].as_str()));
        }
    }
    // The id of a password is `none`.
    values.retain(|value| value.len() >= 4 && *value != "none");
    values
}

/// A type in a spelling that is the same inside and outside a module.
#[derive(Debug, PartialEq, Eq)]
struct NormalisedType {
    provider: String,
    /// The rest of the type, without separators.
    name: String,
}

impl NormalisedType {
    /// `aws` and `s3bucket` for `aws_s3_bucket`.
    fn of_provider_type(provider_type: &str) -> Self {
        let (provider, rest) = provider_type.split_once('_').unwrap_or_default();
        Self { provider: provider.to_owned(), name: rest.replace('_', "") }
    }

    /// `aws` and `s3bucket` for `TFAWS::S3::Bucket`, and `aws` and `vpc` for `TFAWS::Vpc::Vpc`.
    fn of_resource_type(type_name: &TypeName) -> Self {
        let name = type_name.as_str().to_ascii_lowercase();
        let (namespace, rest) = name.split_once("::").unwrap_or_default();
        let mut words: Vec<&str> = rest.split("::").collect();
        words.dedup();
        Self { provider: namespace.strip_prefix("tf").unwrap_or(namespace).to_owned(), name: words.concat() }
    }

    /// Its name, or that of the type whose objects it manages too.
    fn usual_name(&self) -> String {
        let synonym = FACTS.synonyms.entries().find(|entry| self.is_one_of(&entry.types));
        synonym.map_or_else(|| self.name.clone(), |entry| Self::of_provider_type(&entry.fact.usual).name)
    }

    fn is_bucket_object(&self) -> bool {
        self.provider == "aws" && self.usual_name() == "s3object"
    }

    /// Whether it is among some provider types.
    fn is_one_of(&self, provider_types: &Patterns) -> bool {
        provider_types.iter().any(|pattern| {
            let name = match pattern.split_once('_') {
                _ if pattern.starts_with('*') => pattern,
                Some((provider, name)) if provider == self.provider => name,
                _ => return false,
            };
            matches_pattern(&name.replace('_', ""), &self.name)
        })
    }
}

/// An object at a provider: that of a plain resource, or one of a module's.
struct ProviderObject<'a> {
    kind: NormalisedType,
    /// A value that is not known yet is null.
    attributes: &'a Json,
}

impl ProviderObject<'_> {
    /// Its identity, or one for each element that it adds to a shared list.
    fn identities(&self, resource: usize) -> Vec<ObjectIdentity> {
        let Some((list, elements)) = self.own_elements() else { return vec![self.identity(resource)] };
        let mut identities = Vec::new();
        for element in elements {
            let mut identity = self.identity(resource);
            // The check of deletes compares this list. The approval guard compares only texts, so it still guards the
            // whole object.
            let attribute = IdentifyingAttribute::new(
                list.to_owned(),
                Json::Array(vec![element.clone()]),
                AttributeRole::Parent,
            );
            identity.attributes.push(attribute);
            identities.push(identity);
        }
        identities
    }

    /// The name of a shared list with the elements that it has there; `None` if it may manage more than those.
    fn own_elements(&self) -> Option<(&str, &[Json])> {
        let shared = &FACTS.shared_lists.entries().find(|entry| self.kind.is_one_of(&entry.types))?.fact;
        let elements = self.attributes[&shared.list].as_array()?;
        let is_whole = self.attributes[&shared.unless].as_bool()?;
        let are_known = !elements.is_empty() && elements.iter().all(Json::is_string);
        (are_known && !is_whole).then_some((shared.list.as_str(), elements.as_slice()))
    }

    /// Collects the facts that identify the object. `resource` is the index of its resource in the request.
    fn identity(&self, resource: usize) -> ObjectIdentity {
        let mut identity = ObjectIdentity::new(resource, self.kind.provider.clone(), self.kind.usual_name());
        for (name, value) in self.attributes.as_object().into_iter().flatten() {
            if let Some(role) = self.role_of(name) {
                identity.attributes.push(IdentifyingAttribute::new(name.clone(), value.clone(), role));
            }
        }
        identity.global_id = self.text("arn").or_else(|| self.text_at("/metadata/uid")).map(str::to_owned);
        identity.is_link = FACTS.links.entries().any(|entry| self.kind.is_one_of(&entry.types));
        // A file's id follows its content, and so does the version of a bucket's object.
        identity.is_identified_by_name =
            self.attributes.get("filename").is_some() || self.kind.is_bucket_object();
        identity.has_unknown_name = self.has_unknown_name();
        identity.has_generated_name = self.has_name_from_prefix();
        if self.text("filename").is_some_and(|path| !path.starts_with('/')) {
            identity.relative_to = Some(WORKING_DIRECTORY.to_owned());
        }
        for Entry { types, fact: container, .. } in FACTS.containers.entries() {
            let is_data_source = self.kind.name.starts_with("data");
            if self.kind.is_one_of(types) {
                identity.container_name = self.text_at(&container.name_property).map(str::to_owned);
            } else if self.kind.is_one_of(&container.contents) && !is_data_source {
                identity.container =
                    self.text_at(&container.property).map(|name| container.plain_name(name).to_owned());
            }
        }
        identity
    }

    /// The part that an attribute plays in identifying the object, judging by its name; `None` if it plays none.
    fn role_of(&self, attribute: &str) -> Option<AttributeRole> {
        if let Some(named) = attribute.strip_suffix("_name") {
            // `function_name` names a function, but `key_name` names the key that an instance uses.
            let is_own = self.kind.name.ends_with(&named.replace('_', ""));
            return Some(if is_own { AttributeRole::OwnName } else { AttributeRole::Name });
        }
        let mut entries = FACTS.identifying.entries();
        let entry = entries
            .find(|entry| entry.fact.attributes.matches(attribute) && self.kind.is_one_of(&entry.types))?;
        Some(entry.fact.role)
    }

    /// The attributes that name the object itself, with their values.
    fn own_names(&self) -> impl Iterator<Item = (&String, &Json)> {
        let attributes = self.attributes.as_object().into_iter().flatten();
        attributes.filter(|(attribute, _)| self.role_of(attribute) == Some(AttributeRole::OwnName))
    }

    /// Whether its name is known only during the apply, and may be that of another object. One that is generated from a
    /// prefix cannot. The `bucket` of a bucket's policy or setting names that bucket, which is checked itself.
    fn has_unknown_name(&self) -> bool {
        self.own_names().any(|(attribute, name)| {
            name.is_null()
                && (attribute != "bucket" || self.kind.name == "s3bucket")
                && self.text(&format!("{attribute}_prefix")).is_none_or(str::is_empty)
        })
    }

    /// Whether its provider generated its name, from its own or the default prefix.
    fn has_name_from_prefix(&self) -> bool {
        self.own_names().any(|(attribute, name)| {
            let prefix = self.text(&format!("{attribute}_prefix")).unwrap_or("terraform-");
            let suffix = name.as_str().and_then(|name| name.strip_prefix(prefix)).unwrap_or_default();
            suffix.len() >= 16 && suffix.bytes().all(|byte| byte.is_ascii_hexdigit())
        })
    }

    /// Whether its name has one of its module's random values in it.
    fn has_random_name(&self, random_values: &[&str]) -> bool {
        let mut names = self.own_names().filter_map(|(_, name)| name.as_str());
        names.any(|name| random_values.iter().any(|value| name.contains(value)))
    }

    fn text(&self, attribute: &str) -> Option<&str> {
        self.attributes[attribute].as_str()
    }

    /// The text at a JSON pointer. A module's state has a block, such as Kubernetes' `metadata`, as a list of one.
    fn text_at(&self, pointer: &str) -> Option<&str> {
        let mut value = self.attributes;
        for name in pointer.split('/').skip(1) {
            value = &value.get(0).unwrap_or(value)[name];
        }
        value.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn in_module(objects: &Json) -> Vec<ObjectIdentity> {
        identify(&[ResourceProperties::new(TYPE.into(), json!({ RESOURCES: objects }))])
    }

    fn identity(provider_type: &str, attributes: &Json) -> ObjectIdentity {
        in_module(&json!({ format!("{provider_type}.this"): attributes })).remove(0)
    }

    #[test]
    fn a_type_has_one_spelling_inside_and_outside_a_module() {
        for (address, type_name) in [
            (r#"module.a["x.y"].module.b.aws_s3_bucket.this[0]"#, "TFAWS::S3::Bucket"),
            ("local_file.page", "TFLOCAL::File::File"),
            ("aws_iam_role_policy.inline", "TFAWS::Iam::RolePolicy"),
        ] {
            assert_eq!(
                NormalisedType::of_provider_type(type_in(address)),
                NormalisedType::of_resource_type(&type_name.into())
            );
        }
    }

    #[test]
    fn buckets_namespaces_and_databases_contain_the_objects_that_name_them() {
        for (kind, attributes, name, container) in [
            ("aws_s3_bucket", json!({ "bucket": "a" }), Some("a"), None),
            ("aws_s3_object", json!({ "bucket": "a" }), None, Some("a")),
            ("aws_s3_bucket_policy", json!({ "bucket": "a" }), None, Some("a")),
            ("kubernetes_namespace_v1", json!({ "metadata": [{ "name": "a" }] }), Some("a"), None),
            ("kubernetes_secret", json!({ "metadata": { "name": "b", "namespace": "a" } }), None, Some("a")),
            ("postgresql_database", json!({ "name": "a" }), Some("a"), None),
            ("postgresql_schema", json!({ "name": "b", "database": "a" }), None, Some("a")),
            ("postgresql_role", json!({ "name": "a" }), None, None),
        ] {
            let object = identity(kind, &attributes);
            let found = (object.container_name.as_deref(), object.container.as_deref());
            assert_eq!(found, (name, container), "{kind}");
        }
    }

    #[test]
    fn the_types_of_one_object_have_one_kind() {
        let attributes = json!({ "filename": "a" });
        assert_eq!(
            identity("local_sensitive_file", &attributes).kind,
            identity("local_file", &attributes).kind
        );
        let object = identity("aws_s3_bucket_object", &json!({ "bucket": "a", "key": "b" }));
        assert!(object.kind == "s3object" && object.is_identified_by_name);
    }

    #[test]
    fn each_element_of_a_shared_list_is_an_object_unless_the_resource_has_the_whole_list() {
        for (exclusive, expected) in [(false, json!([["blog"], ["shop"]])), (true, json!([null]))] {
            let attributes = json!({ "id": "group", "exclusive": exclusive, "policies": ["blog", "shop"] });
            let mut policies = Vec::new();
            for object in in_module(&json!({ "vault_identity_group_policies.this": attributes })) {
                let policy = object.attributes.into_iter().find(|attribute| attribute.name == "policies");
                policies.push(policy.map(|attribute| attribute.value));
            }
            assert_eq!(json!(policies), expected);
        }
    }

    #[test]
    fn a_data_source_is_in_no_container() {
        let properties = json!({ "metadata": { "name": "b", "namespace": "a" } });
        let resources = ["TFKUBERNETES::Secret::Secret", "TFKUBERNETES::Data::Secret"]
            .map(|type_name| ResourceProperties::new(type_name.into(), properties.clone()));
        let found: Vec<_> =
            identify(&resources).into_iter().map(|object| (object.resource, object.container)).collect();
        assert_eq!(found, [(0, Some("a".to_owned())), (1, None)]);
    }

    #[test]
    fn only_an_objects_own_name_counts_as_unknown_or_generated() {
        assert!(identity("aws_lambda_function", &json!({ "function_name": null })).has_unknown_name);
        assert!(!identity("aws_instance", &json!({ "key_name": null })).has_unknown_name);
        let role = |name: &str| identity("aws_iam_role", &json!({ "name": name, "name_prefix": "web-" }));
        assert!(role("web-20260101120000000000000001").has_generated_name);
        assert!(!role("web-a").has_generated_name);
    }

    #[test]
    fn a_random_value_is_no_object_and_makes_a_name_generated() {
        let objects = in_module(&json!({
            "random_id.suffix": { "hex": "0a1b2c" },
            "random_password.admin": { "id": "none" },
            "aws_s3_bucket.logs": { "bucket": "logs-0a1b2c" },
            "aws_s3_bucket.site": { "bucket": "nonesuch" },
        }));
        let found: Vec<_> =
            objects.iter().map(|object| (object.address.as_deref(), object.has_generated_name)).collect();
        assert_eq!(found, [(Some("aws_s3_bucket.logs"), true), (Some("aws_s3_bucket.site"), false)]);
    }

    #[test]
    fn names_ids_and_parents_are_told_by_the_attributes_names() {
        for (kind, attribute, expected) in [
            ("aws_iam_role", "name", Some(AttributeRole::OwnName)),
            ("aws_lambda_function", "function_name", Some(AttributeRole::OwnName)),
            ("local_file", "filename", Some(AttributeRole::OwnName)),
            ("aws_instance", "key_name", Some(AttributeRole::Name)),
            ("aws_vpc", "id", Some(AttributeRole::Id)),
            ("aws_subnet", "vpc_id", Some(AttributeRole::Parent)),
            ("aws_iam_role_policy_attachment", "role", Some(AttributeRole::Parent)),
            ("aws_iam_role_policy_attachment", "policy_arn", Some(AttributeRole::Parent)),
            ("aws_vpc", "cidr_block", None),
        ] {
            let object = identity(kind, &json!({ attribute: "a" }));
            assert_eq!(object.attributes.first().map(|found| found.role), expected, "{kind}.{attribute}");
        }
    }

    #[test]
    fn links_files_and_arns_are_marked() {
        assert!(identity("aws_iam_role_policy_attachment", &json!({})).is_link);
        let role = identity("aws_iam_role", &json!({ "arn": "arn:1" }));
        assert!(!role.is_link && !role.is_identified_by_name);
        assert_eq!(role.global_id.as_deref(), Some("arn:1"));
        let namespace = identity("kubernetes_namespace", &json!({ "metadata": [{ "uid": "7" }] }));
        assert_eq!(namespace.global_id.as_deref(), Some("7"));
        let file = |path: &str| identity("local_file", &json!({ "filename": path }));
        assert!(file("a").is_identified_by_name);
        assert_eq!(file("a").relative_to.as_deref(), Some("workingDirectory"));
        assert_eq!(file("/a").relative_to, None);
    }
}
