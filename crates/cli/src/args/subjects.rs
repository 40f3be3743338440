//! The groups that commands are listed in, and the help page of each group.

use super::kebab;
use clap::Command;
use formwork_platform::rest_routes;

/// A help page that lists commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Page {
    /// `formwork -h`, which has only the first group of the main page.
    Short,
    /// `formwork --help`.
    Main,
    /// `formwork help teams`.
    Teams,
    /// `formwork help formations`.
    Formations,
    /// `formwork help platform`.
    Platform,
    /// `formwork help formae`.
    Formae,
}

/// Commands that belong together.
pub(super) struct Subject {
    page: Page,
    pub(super) heading: &'static str,
    /// The commands that have argument types of their own, in the order in which users meet them.
    pub(super) commands: &'static [&'static str],
    /// The resource types whose generated commands follow.
    types: &'static [&'static str],
}

const AGENTS: &str = "AI agents and models";

/// The group of a command of the agent runtime, by the first segment of its route's path.
fn heading_of(tag: &str) -> &'static str {
    let type_name = match tag {
        "usage" => "quota",
        "exceptions" => "approval",
        "knowledge" | "embeddings" => "memory",
        "chat" => "chat",
        _ => rest_routes()
            .iter()
            .find(|route| route.path.get(1..) == Some(tag))
            .map_or("", |route| route.type_name),
    };
    SUBJECTS
        .iter()
        .find(|subject| subject.types.contains(&type_name))
        .map_or(AGENTS, |subject| subject.heading)
}

const SUBJECTS: &[Subject] = &[
    Subject {
        page: Page::Main,
        heading: "Everyday commands",
        commands: &[
            "init", "types", "validate", "fmt", "plan", "apply", "destroy", "output", "drift", "state",
            "history", "provider",
        ],
        types: &[],
    },
    Subject {
        page: Page::Main,
        heading: "Adopt and export",
        commands: &["discover", "extract", "import", "export"],
        types: &[],
    },
    Subject {
        page: Page::Main,
        heading: "Inspect",
        commands: &["inventory", "sync", "blame", "eval", "graph", "explain"],
        types: &[],
    },
    Subject {
        page: Page::Main,
        heading: "Undo and rotate",
        commands: &["cancel", "rollback", "rotate"],
        types: &[],
    },
    Subject {
        page: Page::Main,
        heading: "Dependencies",
        commands: &["module", "chart", "plugin", "schema"],
        types: &[],
    },
    Subject {
        page: Page::Main,
        heading: "Tools",
        commands: &["pkl", "lsp", "mcp", "completions", "list-commands", "version"],
        types: &[],
    },
    Subject {
        page: Page::Formae,
        heading: "Commands of formae",
        commands: &["command", "project"],
        types: &[],
    },
    Subject {
        page: Page::Teams,
        heading: "Teams",
        commands: &["login", "logout", "console", "review", "rules"],
        types: &[],
    },
    Subject {
        page: Page::Teams,
        heading: "Servers and stores",
        commands: &["server", "configure", "admin"],
        types: &[],
    },
    Subject {
        page: Page::Formations,
        heading: "Formations",
        commands: &[
            "validate-formation",
            "plan-formation",
            "create-formation",
            "update-formation",
            "list-formations",
            "get-formation",
            "delete-formation",
            "list-formation-events",
            "list-formation-revisions",
            "get-formation-revision",
            "diff-formation-revisions",
            "formation-schema",
        ],
        types: &[],
    },
    Subject {
        page: Page::Formations,
        heading: "Plans and operations",
        commands: &["get-plan", "apply-plan", "get-operation", "watch-operation", "cancel-operation"],
        types: &[],
    },
    Subject {
        page: Page::Platform,
        heading: "Tenants",
        commands: &[
            "list-projects",
            "create-project",
            "get-project",
            "update-project",
            "delete-project",
            "get-project-prices",
            "update-project-prices",
        ],
        types: &["project_price", "quota"],
    },
    Subject {
        page: Page::Platform,
        heading: "Users and access",
        commands: &[
            "bootstrap-user",
            "get-current-user",
            "list-users",
            "create-user",
            "get-user",
            "update-user",
            "delete-user",
            "change-password",
            "create-service-account",
            "attach-user-policies",
            "whoami",
            "list-logins",
            "delete-login",
            "list-tokens",
            "create-token",
            "delete-token",
            "list-audit-entries",
        ],
        types: &["policy", "api_key"],
    },
    Subject {
        page: Page::Platform,
        heading: "Sign-on",
        commands: &[
            "list-identity-providers",
            "create-identity-provider",
            "get-identity-provider",
            "update-identity-provider",
            "delete-identity-provider",
            "list-sign-on-rules",
            "create-sign-on-rule",
            "get-sign-on-rule",
            "update-sign-on-rule",
            "delete-sign-on-rule",
        ],
        types: &[],
    },
    Subject {
        page: Page::Platform,
        heading: AGENTS,
        commands: &["chat"],
        types: &["agent", "agent_version", "ai_provider", "model_route", "generation", "trace"],
    },
    Subject {
        page: Page::Platform,
        heading: "Sessions and conversations",
        commands: &[],
        types: &["session", "message", "conversation", "actor", "chat"],
    },
    Subject {
        page: Page::Platform,
        heading: "Tools, secrets and guardrails",
        commands: &[],
        types: &["tool", "secret", "guardrail", "guardrail_version", "approval"],
    },
    Subject {
        page: Page::Platform,
        heading: "Knowledge and files",
        commands: &["upload-file", "download-file", "upload-file-base64", "download-file-base64"],
        types: &["file", "document", "memory", "memory_entry", "ingestion_rule"],
    },
    Subject {
        page: Page::Platform,
        heading: "Orchestrations, workflows and triggers",
        commands: &["validate-orchestration", "listen"],
        types: &[
            "orchestration",
            "orchestration_version",
            "orchestration_run",
            "workflow",
            "workflow_version",
            "task",
            "task_transition",
            "trigger",
            "trigger_firing",
            "webhook",
            "webhook_delivery",
        ],
    },
    Subject {
        page: Page::Platform,
        heading: "Evaluations",
        commands: &[],
        types: &["dataset", "dataset_item", "eval", "eval_run", "eval_result"],
    },
];

impl Page {
    /// The groups on this page.
    pub(super) fn subjects(self) -> impl Iterator<Item = &'static Subject> {
        SUBJECTS.iter().filter(move |subject| subject.page == self)
    }
}

impl Subject {
    /// The names of the group's commands, without duplicates: its own, its types', then the agent runtime's.
    fn names(&self) -> impl Iterator<Item = String> {
        let routes =
            self.types.iter().filter_map(|name| rest_routes().iter().find(|route| route.type_name == *name));
        let of_types = routes.flat_map(|route| route.operations().map(kebab));
        let of_runtime = super::routed::routes().filter(|(_, spec)| heading_of(spec.tag) == self.heading);
        let mut seen = std::collections::BTreeSet::new();
        let all = self
            .commands
            .iter()
            .map(ToString::to_string)
            .chain(of_types)
            .chain(of_runtime.map(|(name, _)| name));
        all.filter(move |name| seen.insert(name.clone()))
    }

    /// The group's commands that a tree has and does not hide.
    pub(super) fn commands<'t>(&self, tree: &'t Command) -> Vec<&'t Command> {
        self.names().filter_map(|name| visible(tree).find(|command| command.get_name() == name)).collect()
    }
}

/// The subcommands that are not hidden.
pub(super) fn visible(tree: &Command) -> impl Iterator<Item = &Command> {
    tree.get_subcommands().filter(|command| !command.is_hide_set())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        let names: Vec<String> = SUBJECTS.iter().flat_map(Subject::names).collect();
        for command in visible(&super::super::command_tree()) {
            let name = command.get_name();
            assert_eq!(
                names.iter().filter(|listed| *listed == name).count(),
                1,
                "list `{name}` once in SUBJECTS"
            );
        }
    }
}
