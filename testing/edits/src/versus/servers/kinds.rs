//! The types of resources that are drawn, and their attributes.

use super::Provider;
use super::config::Expression::{
    Block, Boolean, List, Map, MetadataName, Number, Reference, RepeatableBlock, Secret,
};
use super::config::{Attributes, Identity, Resource, Stack, text};
use crate::versus::config::GENERATED;
use formwork_rig::Bind;

/// The namespaces of a cluster. The test creates them, since deleting one takes several seconds.
pub(super) const NAMESPACES: [&str; 2] = ["shop", "corp"];
/// So few that they repeat across servers, parents and types.
const NAMES: [&str; 4] = ["app", "web", "ops", "jobs"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Vault(Vault),
    Dns(Dns),
    Postgresql(Postgresql),
    Kubernetes(Kubernetes),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Vault {
    Policy,
    AuthMethod,
    Role,
    Mount,
    Secret,
    Entity,
    Group,
    /// It has its group's id.
    Membership,
    /// One policy of a group. It has the group's id.
    Attachment,
    /// A generated secret. All have equal arguments.
    Token,
    /// The entity that has a token, and that token's name. It is added and removed only with the token.
    Bearer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Dns {
    Addresses,
    /// It has the same id as the addresses of its name.
    Text,
    Alias,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Postgresql {
    Group,
    Login,
    Membership,
    Database,
    Schema,
    Grant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kubernetes {
    Secret,
    /// Other resources manage its data.
    ConfigMap,
    /// One key of a config map. It has the map's id.
    Entry,
    Role,
    /// It only names its role.
    Binding,
}

impl Kind {
    /// A provider's kinds, parents first.
    pub(super) fn all_of(provider: Provider) -> Vec<Self> {
        match provider {
            Provider::Vault => {
                use Vault::{
                    Attachment, AuthMethod, Entity, Group, Membership, Mount, Policy, Role, Secret, Token,
                };
                [Policy, AuthMethod, Role, Mount, Secret, Entity, Group, Membership, Attachment, Token]
                    .map(Self::Vault)
                    .into()
            }
            Provider::Dns => [Dns::Addresses, Dns::Text, Dns::Alias].map(Self::Dns).into(),
            Provider::Postgresql => {
                use Postgresql::{Database, Grant, Group, Login, Membership, Schema};
                [Group, Login, Membership, Database, Schema, Grant].map(Self::Postgresql).into()
            }
            Provider::Kubernetes => {
                use Kubernetes::{Binding, ConfigMap, Entry, Role, Secret};
                [Secret, ConfigMap, Entry, Role, Binding].map(Self::Kubernetes).into()
            }
        }
    }

    pub(super) fn type_name(self) -> &'static str {
        match self {
            Self::Vault(Vault::Policy) => "vault_policy",
            Self::Vault(Vault::AuthMethod) => "vault_auth_backend",
            Self::Vault(Vault::Role) => "vault_approle_auth_backend_role",
            Self::Vault(Vault::Mount) => "vault_mount",
            Self::Vault(Vault::Secret) => "vault_kv_secret_v2",
            Self::Vault(Vault::Token) => "vault_token",
            Self::Vault(Vault::Entity | Vault::Bearer) => "vault_identity_entity",
            Self::Vault(Vault::Group) => "vault_identity_group",
            Self::Vault(Vault::Membership) => "vault_identity_group_member_entity_ids",
            Self::Vault(Vault::Attachment) => "vault_identity_group_policies",
            Self::Dns(Dns::Addresses) => "dns_a_record_set",
            Self::Dns(Dns::Text) => "dns_txt_record_set",
            Self::Dns(Dns::Alias) => "dns_cname_record",
            Self::Postgresql(Postgresql::Group | Postgresql::Login) => "postgresql_role",
            Self::Postgresql(Postgresql::Membership) => "postgresql_grant_role",
            Self::Postgresql(Postgresql::Database) => "postgresql_database",
            Self::Postgresql(Postgresql::Schema) => "postgresql_schema",
            Self::Postgresql(Postgresql::Grant) => "postgresql_grant",
            Self::Kubernetes(Kubernetes::Secret) => "kubernetes_secret_v1",
            Self::Kubernetes(Kubernetes::ConfigMap) => "kubernetes_config_map_v1",
            Self::Kubernetes(Kubernetes::Entry) => "kubernetes_config_map_v1_data",
            Self::Kubernetes(Kubernetes::Role) => "kubernetes_role_v1",
            Self::Kubernetes(Kubernetes::Binding) => "kubernetes_role_binding_v1",
        }
    }

    /// The kinds that it refers to.
    pub(super) fn parents(self) -> &'static [Self] {
        match self {
            Self::Vault(Vault::Role) => &[Self::Vault(Vault::AuthMethod)],
            Self::Vault(Vault::Secret) => &[Self::Vault(Vault::Mount)],
            Self::Vault(Vault::Membership) => &[Self::Vault(Vault::Group), Self::Vault(Vault::Entity)],
            Self::Vault(Vault::Attachment) => &[Self::Vault(Vault::Group), Self::Vault(Vault::Policy)],
            Self::Postgresql(Postgresql::Membership) => {
                &[Self::Postgresql(Postgresql::Group), Self::Postgresql(Postgresql::Login)]
            }
            Self::Postgresql(Postgresql::Schema) => &[Self::Postgresql(Postgresql::Database)],
            Self::Postgresql(Postgresql::Grant) => {
                &[Self::Postgresql(Postgresql::Database), Self::Postgresql(Postgresql::Group)]
            }
            Self::Kubernetes(Kubernetes::Entry) => &[Self::Kubernetes(Kubernetes::ConfigMap)],
            Self::Kubernetes(Kubernetes::Binding) => &[Self::Kubernetes(Kubernetes::Role)],
            _ => &[],
        }
    }

    /// Its possible names. A link between two parents has none.
    pub(super) fn names(self) -> &'static [&'static str] {
        if self.parents().len() == 2 { &[] } else { &NAMES }
    }

    /// Its possible zones or namespaces.
    pub(super) fn areas(self) -> &'static [&'static str] {
        match self {
            Self::Dns(_) => &Bind::ZONES,
            Self::Kubernetes(_) if self.parents().is_empty() => &NAMESPACES,
            _ => &[],
        }
    }

    /// Whether its attributes use [`Resource::value`].
    pub(super) fn has_value(self) -> bool {
        !matches!(
            self,
            Self::Vault(Vault::Membership | Vault::Attachment | Vault::Token | Vault::Bearer)
                | Self::Postgresql(Postgresql::Schema)
        )
    }

    /// Whether it is replaced under its name. The children of a policy or a cluster's role survive that, and the others do not.
    pub(super) fn is_replaceable(self) -> bool {
        matches!(
            self,
            Self::Vault(Vault::Policy | Vault::AuthMethod | Vault::Mount)
                | Self::Dns(_)
                | Self::Postgresql(Postgresql::Group | Postgresql::Login | Postgresql::Database)
                | Self::Kubernetes(Kubernetes::Role)
        )
    }

    /// Whether it has a setting, apart from its name, whose change replaces it.
    pub(super) fn has_fixed_setting(self) -> bool {
        matches!(self, Self::Vault(Vault::AuthMethod | Vault::Mount))
    }

    /// The attribute that other resources manage.
    pub(super) fn ignored_attribute(self) -> Option<&'static str> {
        match self {
            Self::Postgresql(Postgresql::Login) => Some("roles"),
            Self::Kubernetes(Kubernetes::ConfigMap) => Some("data"),
            _ => None,
        }
    }
}

/// The parent that a resource names with literals, and therefore depends on explicitly.
pub(super) fn explicit_dependency<'a>(resource: &Resource, stack: &'a Stack) -> Option<&'a Resource> {
    let Identity { kind, parents, .. } = &resource.identity;
    (*kind == Kind::Kubernetes(Kubernetes::Entry)).then(|| stack.get(parents[0]))
}

pub(super) fn attributes(resource: &Resource, stack: &Stack) -> Attributes {
    let Resource { identity, value, .. } = resource;
    match identity.kind {
        Kind::Vault(kind) => of_vault(kind, resource, stack),
        Kind::Dns(kind) => of_dns(kind, identity, *value),
        Kind::Postgresql(kind) => of_postgresql(kind, identity, *value),
        Kind::Kubernetes(kind) => of_kubernetes(kind, identity, *value, stack),
    }
}

fn of_vault(kind: Vault, resource: &Resource, stack: &Stack) -> Attributes {
    let Resource { identity, value, .. } = resource;
    let local = ("local", Boolean(resource.fixed_setting));
    let parent = |index: usize, attribute| Reference(identity.parents[index], attribute);
    let name = text(identity.name);
    let note = text(format!("value-{value}"));
    match kind {
        Vault::Policy => {
            let rule = format!(r#"path "data-{value}" {{ capabilities = ["read"] }}"#);
            vec![("name", name), ("policy", text(rule))]
        }
        Vault::AuthMethod => vec![("type", text("approle")), ("path", name), ("description", note), local],
        Vault::Role => {
            vec![("backend", parent(0, "path")), ("role_name", name), ("token_ttl", Number(60 * value))]
        }
        Vault::Mount => vec![
            ("type", text("kv")),
            ("options", Map(vec![("version", text("2"))])),
            ("path", name),
            ("description", note),
            local,
        ],
        Vault::Secret => vec![
            ("mount", parent(0, "path")),
            ("name", name),
            ("delete_all_versions", Boolean(true)),
            ("data_json", Secret { before: r#"{"password":""#, after: format!(r#"{value}"}}"#) }),
        ],
        Vault::Entity => vec![("name", name), ("metadata", Map(vec![("note", note)]))],
        Vault::Token => {
            vec![("policies", List(vec![text("reader")])), ("no_parent", Boolean(true)), ("ttl", text("24h"))]
        }
        Vault::Bearer => vec![
            ("name", text(format!("{GENERATED}{}", stack.get(identity.parents[0]).identity.name))),
            ("metadata", Map(vec![("token", parent(0, "client_token"))])),
        ],
        Vault::Group => vec![
            ("name", name),
            ("metadata", Map(vec![("note", note)])),
            ("external_policies", Boolean(true)),
            ("external_member_entity_ids", Boolean(true)),
        ],
        Vault::Membership => vec![
            ("group_id", parent(0, "id")),
            ("member_entity_ids", List(vec![parent(1, "id")])),
            ("exclusive", Boolean(false)),
        ],
        Vault::Attachment => vec![
            ("group_id", parent(0, "id")),
            ("policies", List(vec![parent(1, "name")])),
            ("exclusive", Boolean(false)),
        ],
    }
}

fn of_dns(kind: Dns, identity: &Identity, value: usize) -> Attributes {
    let Identity { area, name, .. } = *identity;
    let data = match kind {
        Dns::Addresses => ("addresses", List(vec![text("192.0.2.200"), text(format!("192.0.2.{value}"))])),
        Dns::Text => ("txt", List(vec![text(format!("value-{value}"))])),
        Dns::Alias => ("cname", text(format!("host-{value}.{area}"))),
    };
    // An alias cannot share its name with another record.
    let prefix = if kind == Dns::Alias { "www." } else { "" };
    vec![("zone", text(area)), ("name", text(format!("{prefix}{name}"))), ("ttl", Number(300)), data]
}

fn of_postgresql(kind: Postgresql, identity: &Identity, value: usize) -> Attributes {
    let parent = |index: usize| Reference(identity.parents[index], "name");
    let name = identity.name;
    let limit = ("connection_limit", Number(20 + value));
    match kind {
        Postgresql::Group => vec![("name", text(format!("{name}_team"))), limit],
        Postgresql::Login => vec![
            ("name", text(name)),
            ("login", Boolean(true)),
            ("password", Secret { before: "", after: value.to_string() }),
        ],
        // Without the admin option, which the provider revokes whenever it updates the login, under OpenTofu too.
        Postgresql::Membership => vec![("grant_role", parent(0)), ("role", parent(1))],
        Postgresql::Database => vec![("name", text(name)), limit],
        Postgresql::Schema => vec![("database", parent(0)), ("name", text(name))],
        Postgresql::Grant => vec![
            ("database", parent(0)),
            ("role", parent(1)),
            ("object_type", text("database")),
            ("privileges", List(vec![text(["CREATE", "CONNECT"][value % 2])])),
        ],
    }
}

fn of_kubernetes(kind: Kubernetes, identity: &Identity, value: usize, stack: &Stack) -> Attributes {
    let metadata_of = |object: &Identity| vec![("name", text(object.name)), ("namespace", text(object.area))];
    let mut metadata = metadata_of(identity);
    let note = text(format!("value-{value}"));
    match kind {
        Kubernetes::Secret => {
            // One key comes and goes.
            let mut data = vec![("password", Secret { before: "", after: value.to_string() })];
            if !value.is_multiple_of(2) {
                data.push(("user", text("literal-in-a-secret")));
            }
            vec![("metadata", Block(metadata)), ("data", Map(data))]
        }
        Kubernetes::ConfigMap => {
            metadata.push(("labels", Map(vec![("note", note)])));
            vec![("metadata", Block(metadata))]
        }
        Kubernetes::Entry => vec![
            ("metadata", Block(metadata_of(&stack.get(identity.parents[0]).identity))),
            ("field_manager", text(identity.name)),
            ("data", Map(vec![(identity.name, note)])),
        ],
        Kubernetes::Role => {
            let rule = [("api_groups", text("apps")), ("resources", note), ("verbs", text("get"))];
            let rule = rule.map(|(key, item)| (key, List(vec![item])));
            vec![("metadata", Block(metadata)), ("rule", RepeatableBlock(rule.into()))]
        }
        Kubernetes::Binding => {
            let role = stack.get(identity.parents[0]);
            let name = text(format!("{}-{}", identity.name, role.identity.name));
            let metadata = vec![("name", name), ("namespace", text(role.identity.area))];
            let named = |kind, name| {
                vec![("api_group", text("rbac.authorization.k8s.io")), ("kind", text(kind)), ("name", name)]
            };
            vec![
                ("metadata", Block(metadata)),
                ("role_ref", Block(named("Role", MetadataName(role.id)))),
                ("subject", RepeatableBlock(named("User", note))),
            ]
        }
    }
}
