//! Decides whether a caller has any permission in a project. Such a project appears in the caller's list of projects,
//! and can become the caller's default.

use crate::stacks::{FORMATION_SRN_TYPE, POLICY_SRN_TYPE, STACK_SRN_TYPE, TARGET_SRN_TYPE};
use formwork_core_model::ProjectId;
use formwork_iam::ProjectAction;
use formwork_identity::Principal;
use formwork_platform::{Platform, rest_routes};
use std::sync::LazyLock;

/// The modules and the actions that are about the whole server.
const GLOBAL: [&str; 10] = [
    "identity-providers",
    "logins",
    "policies",
    "sign-on-rules",
    "users",
    "projects:CreateProject",
    "projects:DeleteProject",
    "projects:ListProjects",
    "usage:GetPriceBook",
    "usage:ManagePriceBook",
];

/// The modules that are not the platform's, each with the type of its resources.
const OWN_TYPES: [(&str, &str); 7] = [
    ("formations", FORMATION_SRN_TYPE),
    ("projects", crate::projects::TYPE),
    ("reviews", STACK_SRN_TYPE),
    ("stack-policies", POLICY_SRN_TYPE),
    ("stack-secrets", STACK_SRN_TYPE),
    ("stacks", STACK_SRN_TYPE),
    ("targets", TARGET_SRN_TYPE),
];

/// Every IAM action that applies within a project, with the types of resource that it can apply to.
static ACTIONS: LazyLock<Vec<ProjectAction>> = LazyLock::new(|| {
    let mut actions = Vec::new();
    for name in formwork_iam::actions() {
        let module = name.split(':').next().unwrap_or_default();
        if !GLOBAL.contains(&module) && !GLOBAL.contains(&name.as_str()) {
            let types = types_of(module);
            actions.push(ProjectAction { name, types });
        }
    }
    actions
});

/// The resource types of an IAM module, which is the part of an action's name before the colon.
fn types_of(module: &str) -> Vec<&'static str> {
    let own = OWN_TYPES.into_iter().filter(|(name, _)| *name == module).map(|(_, type_name)| type_name);
    let routes = rest_routes().iter().filter(|route| route.module == module);
    own.chain(routes.filter_map(|route| Platform::srn_type(&route.type_name.into()))).collect()
}

/// Whether the caller is allowed at least one action in a project.
pub fn is_member(principal: &Principal, project: &ProjectId) -> bool {
    crate::authorise::sees(principal, project) && principal.subject.is_allowed_anything(project, &ACTIONS)
}
