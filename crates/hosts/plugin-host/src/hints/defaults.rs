//! The hints for plugins that declare none: builds of LOCAL, K8S and POSTGRES from before the hints, and providers.
//!
//! A hint tells the core something that is specific to a plugin, such as which properties hold file contents, or which
//! settings of a target are host settings.
//!
//! The defaults also apply if such a plugin is broken, disabled or missing, since its targets and resources may still
//! be in the state.

use formwork_core_model::{
    ConflictHint, ContentHint, ContentNames, CoverageHint, DependentFate, DependentHint, HostCase,
    HostSetting, HostSettingKind, HostUse, PluginHints, Segment,
};

const LOCAL: &str = "LOCAL";
const K8S: &str = "K8S";
const POSTGRES: &str = "POSTGRES";

/// The types whose objects have nothing but their properties.
const FULLY_DESCRIBED: [&str; 4] = [
    "LOCAL::FS::Symlink",
    "POSTGRES::Database::Grant",
    "POSTGRES::Database::GrantOnAll",
    "POSTGRES::Database::DefaultPrivileges",
];

/// The names that Terraform providers use, as in `local_file` and `aws_s3_object`.
const USUAL_NAMES: ContentNames = ContentNames {
    prefix: "content",
    checksum_words: &["sha1", "sha256", "sha512", "md5", "crc32", "crc64"],
    derived: &["size", "etag"],
};

/// A type, and the types and property by which others are lost with its objects or block their delete. A schema can state
/// only one parent.
const ATTACHMENTS: [(&str, &[&str], &str); 11] = [
    ("K8S::Core::Namespace", &["K8S::*"], "metadata.namespace"),
    ("K8S::Core::Service", &["K8S::Core::Endpoints"], "metadata.name"),
    ("LOCAL::FS::Directory", &["LOCAL::FS::*"], "directory"),
    ("LOCAL::FS::Directory", &["LOCAL::FS::*"], "path"),
    ("POSTGRES::Server::Role", GRANTS, "role"),
    ("POSTGRES::Server::Role", GRANTS, "owner"),
    ("POSTGRES::Server::Database", GRANTS, "object"),
    ("POSTGRES::Database::Schema", GRANTS, "schema"),
    ("POSTGRES::Database::Schema", GRANTS, "object"),
    ("POSTGRES::Database::Table", GRANTS, "object"),
    ("POSTGRES::Database::Function", GRANTS, "object"),
];

const GRANTS: &[&str] = &["POSTGRES::Database::Grant*", "POSTGRES::Database::DefaultPrivileges"];

/// A type, and the others that outlive its objects. Kubernetes finds an object by its name at each use, and its plugin reports
/// those that an owner takes along. PostgreSQL drops nothing that has data with a role or a neighbour.
const SURVIVORS: [(&str, &[&str]); 3] = [
    ("K8S::*", &["K8S::*"]),
    ("*", &["LOCAL::*"]),
    (
        "POSTGRES::*",
        &["POSTGRES::Server::Database", "POSTGRES::Database::Schema", "POSTGRES::Database::Table"],
    ),
];

/// Adds the defaults, apart from those of the namespaces whose plugin `is_built_in`, and so declares its own.
pub(super) fn add(hints: &mut PluginHints, is_built_in: impl Fn(&str) -> bool) {
    hints.add_content_names(USUAL_NAMES);
    hints.add_nested_targets("TERRAFORM");
    hints.add_loss_consent("POSTGRES::Database::Table".into(), "allowDataLoss");
    for type_name in ["K8S::Core::Secret", "K8S::Core::ConfigMap"] {
        hints.add_secret_store(type_name.into());
    }
    for kind in ["PersistentVolumeClaim", "PersistentVolume"] {
        hints.add_unseen_data(format!("{K8S}::Core::{kind}"));
    }
    for name in ["Grant", "GrantOnAll", "DefaultPrivileges"] {
        hints.add_replacing_create(format!("{POSTGRES}::Database::{name}").as_str().into());
    }
    for type_name in FULLY_DESCRIBED {
        hints.add_fully_described(type_name.into());
    }
    for (namespace, setting) in [(LOCAL, root()), (K8S, kubeconfig()), (POSTGRES, socket())] {
        hints.trust_as_confined(namespace);
        hints.add_complete_reads(namespace);
        hints.add_separate_types(namespace);
        if !is_built_in(namespace) {
            hints.add_host_setting(namespace, setting);
        }
    }
    if !is_built_in(LOCAL) {
        hints.add_content("LOCAL::FS::File".into(), file_content());
    }
    if is_built_in(POSTGRES) {
        hints.discovery_mut().reports_unsupported.insert("POSTGRES::Database::Table".into());
    } else {
        hints.add_clone_setting(POSTGRES, "cloneName");
    }
    for (named, dependents, property) in ATTACHMENTS {
        let fate =
            DependentFate::GoesFirst(property.split('.').map(|key| Segment::Key(key.into())).collect());
        hints.add_dependents(dependent_hint(named, dependents, fate));
    }
    for (named, dependents) in SURVIVORS {
        hints.add_dependents(dependent_hint(named, dependents, DependentFate::Survives));
    }
    // No schema can declare these, so they hold for every build.
    hints.add_conflict(ConflictHint {
        types: ["Directory", "File", "Symlink"]
            .map(|kind| format!("LOCAL::FS::{kind}").as_str().into())
            .into(),
        shared: strings(&["path"]),
    });
    hints.add_conflict(ConflictHint {
        types: vec!["POSTGRES::Database::Grant".into(), "POSTGRES::Database::GrantOnAll".into()],
        shared: strings(&["database", "schema", "role"]),
    });
    // Privileges have no names. Under a type's name, the pointers are the pieces of one label.
    for (kind, subject) in [("Grant", "/object"), ("DefaultPrivileges", "/schema")] {
        let pieces = ["/objectType", subject, "/role"].map(str::to_owned).to_vec();
        hints.discovery_mut().names.insert(format!("POSTGRES::Database::{kind}"), pieces);
    }
    super::postgres_extracts::add(hints);
    for coverage in grant_coverage() {
        hints.add_coverage("POSTGRES::Database::GrantOnAll".into(), coverage);
    }
}

/// The types whose objects each kind of `GrantOnAll` covers, and the properties whose change can extend the coverage:
/// the grant skips objects that its role owns, and a new column can bring a sequence.
fn grant_coverage() -> [CoverageHint; 3] {
    let coverage = |object_type: &str, covered_type: &str, extended_by: &[&str]| CoverageHint {
        selector: "objectType".to_owned(),
        selector_value: object_type.to_owned(),
        covered_type: covered_type.into(),
        shared: strings(&["database", "schema"]),
        extended_by: strings(extended_by),
    };
    [
        coverage("TABLES", "POSTGRES::Database::Table", &["owner"]),
        coverage("SEQUENCES", "POSTGRES::Database::Table", &["owner", "columns"]),
        coverage("FUNCTIONS", "POSTGRES::Database::Function", &["owner"]),
    ]
}

/// The properties of `LOCAL::FS::File` that hold its content or are derived from it.
fn file_content() -> ContentHint {
    ContentHint {
        properties: strings(&["content", "contentBase64"]),
        secret_property: Some("secretContent".to_owned()),
        checksums: strings(&["sha256"]),
        sizes: strings(&["size"]),
        mode: Some("mode".to_owned()),
        required: true,
    }
}

/// The host setting of LOCAL: the directory below which its files are.
fn root() -> HostSetting {
    HostSetting {
        root_of: strings(&["LOCAL::FS::*"]),
        ..HostSetting::new("Root", HostSettingKind::Directory)
    }
}

/// The host setting of K8S: the kubeconfig file, or the other credentials of the server that `Auth.Type` selects.
fn kubeconfig() -> HostSetting {
    let cloud_login = HostCase {
        uses: HostUse::Account,
        kept_with: strings(&[
            "Auth.Endpoint",
            "Auth.CertificateAuthority",
            "Auth.ClusterName",
            "Auth.ClusterOcid",
            "Auth.Region",
            "Auth.ServiceName",
            "Auth.ClusterId",
            "Auth.Profile",
            "Auth.RoleArn",
        ]),
        ..in_modes(&["EKS", "GKE", "AKS", "OCI", "OVH"])
    };
    let service_account = HostCase {
        entry: Some("in-cluster".to_owned()),
        summary: Some("uses the server's service account".to_owned()),
        ..in_modes(&["InCluster"])
    };
    let own_kubeconfig = HostCase {
        when_unset: true,
        entry: Some("default".to_owned()),
        summary: Some("uses the server's own kubeconfig".to_owned()),
        ..in_modes(&["", "Kubeconfig"])
    };
    HostSetting {
        summary: Some("uses a kubeconfig file on the server".to_owned()),
        kept_with: strings(&["Auth.Type", "Auth.Context"]),
        mode_key: Some("Auth.Type".to_owned()),
        cases: vec![
            HostCase { uses: HostUse::Nothing, ..in_modes(&["Endpoint"]) },
            cloud_login,
            service_account,
            own_kubeconfig,
            in_modes(&["", "Kubeconfig"]),
        ],
        ..HostSetting::new("Auth.Kubeconfig", HostSettingKind::File)
    }
}

/// The host setting of POSTGRES: a `Host` that may be a Unix socket, unless `SslMode` requires TLS.
fn socket() -> HostSetting {
    let with_tls = HostCase { uses: HostUse::Nothing, ..in_modes(&["require", "verify-ca", "verify-full"]) };
    HostSetting {
        kept_with: strings(&["Port", "User"]),
        mode_key: Some("SslMode".to_owned()),
        cases: vec![with_tls, HostCase::default()],
        ..HostSetting::new("Host", HostSettingKind::Socket)
    }
}

/// A case that applies when the setting's `mode_key` has one of these values.
fn in_modes(modes: &[&str]) -> HostCase {
    HostCase { modes: strings(modes), ..HostCase::default() }
}

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn dependent_hint(named: &str, dependents: &[&str], fate: DependentFate) -> DependentHint {
    DependentHint { named: strings(&[named]), dependents: strings(dependents), fate }
}
