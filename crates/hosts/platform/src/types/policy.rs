//! `policy`: statements that allow or deny actions. Policies are global, and writing one requires the admin role.

use crate::definition::{Definition, Dependents, PlatformType, Scope};
use crate::findings::Findings;
use crate::node::Node;
use crate::policy_document;
use crate::route::{RestRoute, UpdateMode};
use crate::types::object;
use formwork_core_model::{ErrorCode, Kind, Path, PropertySchema};
use serde_json::json;

pub(crate) struct Policy;

static ROUTE: RestRoute = RestRoute {
    type_name: "policy",
    path: "/policies",
    id_param: "policy_id",
    module: "policies",
    create: Some("CreatePolicy"),
    list: "ListPolicies",
    get: "GetPolicy",
    update: Some("UpdatePolicy"),
    delete: Some("DeletePolicy"),
    update_modes: &[UpdateMode::Put],
    list_filters: &[],
    ..RestRoute::USUAL
};

/// A trigger runs within its policy, so the policy stays while the trigger is there. Users and keys
/// keep the id of a policy that is gone; it allows them nothing.
static DEPENDENTS: [Dependents; 1] =
    [Dependents::blocking("trigger", &["policy_id"], ErrorCode::PolicyHasDependents, "triggerCount")];

impl PlatformType for Policy {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc).nullable();
        Definition {
            title: "policy",
            noun: "Policy",
            id_prefix: "pol",
            doc: "Statements that allow or deny actions to the users and keys that have the policy.",
            properties: vec![
                ("name", text("Its name, which need not be unique.")),
                ("description", text("Its purpose.")),
                (
                    "document",
                    object("The statements: `{\"statement\": [{\"effect\", \"action\", \"resource\", \"condition\"}]}`.")
                        .required()
                        .shaped(json!({
                            "required": ["statement"],
                            "properties": { "statement": { "type": "array", "items": { "type": "object" } } },
                        })),
                ),
            ],
            srn_type: "policy",
            dependents: &DEPENDENTS,
            // Authorisation reads the document without decrypting.
            non_secret_properties: &["document"],
            // A policy belongs to no project.
            scope: Scope::Global,
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks the statements of the document.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        let Some(document) = properties.member("document").filter(|document| document.is_object()) else {
            return;
        };
        let at = Path::of(["document"]);
        policy_document::check(document, &at, "Policy document is invalid: ", findings);
    }
}
