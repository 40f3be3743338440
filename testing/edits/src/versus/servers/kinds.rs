//! The types of resources that are drawn, and their attributes.

use super::Provider;
use super::config::Expression::{Block, Boolean, List, Map, Number, Reference, RepeatableBlock, Secret};
use super::config::{Attributes, Identity, Resource, Stack, text};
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
    Binding,
}

impl Kind {
    /// A provider's kinds, parents first.
    pub(super) fn all_of(provider: Provider) -> Vec<Self> {
        match provider {
            Provider::Vault => {
                use Vault::{Attachment, AuthMethod, Entity, Group, Membership, Mount, Policy, Role, Secret};
                [Policy, AuthMethod, Role, Mount, Secret, Entity, Group, Membership, Attachment]
                    .map(Self::Vault)
                    .into()
            }
            Provider::Dns => [Dns::Addresses, Dns::Text, Dns::Alias].map(Self::Dns).into(),
            Provider::Postgresql => {
                use Postgresql::{Database, Grant, Group, Login, Membership, Schema};
                [Group, Login, Membership, Database, Schema, Grant].map(Self::Postgresql).into()
            }
            Provider::Kubernetes => {
                use Kubernetes::{Binding, ConfigMap, Entry, Secret};
                [Secret, ConfigMap, Entry, Binding].map(Self::Kubernetes).into()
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
            Self::Vault(Vault::Entity) => "vault_identity_entity",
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
            Self::Kubernetes(kind) if kind != Kubernetes::Entry => &NAMESPACES,
            _ => &[],
        }
    }

    /// Whether its attributes use [`Resource::value`].
    pub(super) fn has_value(self) -> bool {
        !matches!(
            self,
            Self::Vault(Vault::Membership | Vault::Attachment) | Self::Postgresql(Postgresql::Schema)
        )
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
        Kind::Vault(kind) => of_vault(kind, identity, *value),
        Kind::Dns(kind) => of_dns(kind, identity, *value),
        Kind::Postgresql(kind) => of_postgresql(kind, identity, *value),
        Kind::Kubernetes(kind) => of_kubernetes(kind, identity, *value, stack),
    }
}

fn of_vault(kind: Vault, identity: &Identity, value: usize) -> Attributes {
    let parent = |index: usize, attribute| Reference(identity.parents[index], attribute);
    let name = text(identity.name);
    let note = text(format!("value-{value}"));
    match kind {
        Vault::Policy => {
            let rule = format!(r#"path "data-{value}" {{ capabilities = ["read"] }}"#);
            vec![("name", name), ("policy", text(rule))]
        }
        Vault::AuthMethod => vec![("type", text("approle")), ("path", name), ("description", note)],
        Vault::Role => {
            vec![("backend", parent(0, "path")), ("role_name", name), ("token_ttl", Number(60 * value))]
        }
        Vault::Mount => vec![
            ("type", text("kv")),
            ("options", Map(vec![("version", text("2"))])),
            ("path", name),
            ("description", note),
        ],
        Vault::Secret => vec![
            ("mount", parent(0, "path")),
            ("name", name),
            ("delete_all_versions", Boolean(true)),
            ("data_json", Secret { before: r#"{"password":""#, after: format!(r#"{value}"}}"#) }),
        ],
        Vault::Entity => vec![("name", name), ("metadata", Map(vec![("note", note)]))],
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
        Kubernetes::Binding => {
            let named = |kind, name| {
                vec![("api_group", text("rbac.authorization.k8s.io")), ("kind", text(kind)), ("name", name)]
            };
            vec![
                ("metadata", Block(metadata)),
                ("role_ref", Block(named("ClusterRole", text("view")))),
                ("subject", RepeatableBlock(named("User", note))),
            ]
        }
    }
}
