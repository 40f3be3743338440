//! `secret`: a value that tools and providers use. It cannot be read back.

use crate::definition::{Definition, DependentRule, Dependents, Extra, PlatformType};
use crate::route::{DeleteStatus, RestRoute, UpdateMode};
use crate::types::text;
use formwork_core_model::{ErrorCode, Json};

pub(crate) struct Secret;

static ROUTE: RestRoute = RestRoute {
    type_name: "secret",
    path: "/secrets",
    id_param: "secret_id",
    module: "secrets",
    create: Some("CreateSecret"),
    list: "ListSecrets",
    get: "GetSecret",
    update: Some("UpdateSecret"),
    delete: Some("DeleteSecret"),
    update_modes: &[UpdateMode::Patch],
    delete_status: DeleteStatus::Ok,
    force: true,
    ..RestRoute::USUAL
};

/// Tools that name the secret in a token do not block its deletion: their calls fail by name.
static DEPENDENTS: [Dependents; 1] = [Dependents {
    type_name: "ai_provider",
    fields: &["secret_id"],
    rule: DependentRule::Block {
        code: ErrorCode::SecretHasDependents,
        count: "aiProviderCount",
        force: true,
    },
}];

static EXTRAS: [Extra; 1] = [Extra::new("has_value", "boolean").never_null().computed(|_| Json::Bool(true))];

impl PlatformType for Secret {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "secret",
            noun: "Secret",
            id_prefix: "sec",
            doc: "An encrypted value that tools and AI providers use. It cannot be read back.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("value", text("The value itself.").required().write_only()),
            ],
            srn_type: "secret",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            ..Definition::usual(&ROUTE)
        }
    }
}
