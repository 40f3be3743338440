//! The names that a `builtin` tool may list: operations of the API, spelled as their commands are.

use crate::{RestRoute, rest_routes};
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Operations that are not in the table of the types' routes, and SOAT's names of those that are.
const OTHERS: &str = "abort-agent-release acknowledge-exception add-conversation-message \
    add-session-message approve-approval attach-user-policies call-tool cancel-orchestration-run \
    create-agent-generation create-chat-completion create-dataset-item-from-generation create-embeddings \
    create-formation create-project create-usage-threshold create-user delete-formation delete-project \
    delete-usage-threshold delete-user download-file download-file-base64 evaluate-guardrail \
    generate-conversation-message generate-session-response get-ai-provider-prices get-approval \
    get-current-user get-document-status get-exception get-formation get-orchestration-run get-price-book \
    get-project get-project-prices get-task-history get-usage get-usage-receipt get-user \
    get-webhook-delivery ingest-document list-approvals list-audit-entries list-eval-results \
    list-exceptions list-formation-events list-formations list-orchestration-runs list-projects \
    list-task-transitions list-usage-meters list-usage-thresholds list-users list-webhook-deliveries \
    patch-agent plan-formation promote-agent-release redeliver-webhook-delivery reingest-document \
    reject-approval resolve-exception resume-orchestration-run search-knowledge set-agent-release \
    start-eval-run start-orchestration-run submit-agent-tool-outputs submit-human-input \
    submit-session-tool-outputs update-ai-provider-prices update-formation update-project \
    update-project-prices upload-file-base64 upsert-price-book validate-formation validate-orchestration";

/// Operations of SOAT that no tool can call here. They are accepted, so that a template written for SOAT deploys.
const ABSENT: &str = "bootstrap-user complete-ingestion-callback create-presigned-url \
    export-audit-entries get-audit-entry get-queue-stats list-activity list-ai-provider-models \
    list-approval-recurrences login-user remove-conversation-message upload-file \
    upload-file-with-token";

static ALL: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let of_types = rest_routes().iter().flat_map(RestRoute::operations).map(kebab);
    of_types.chain(OTHERS.split(' ').map(str::to_owned)).collect()
});

/// Whether this is the name of an operation (`create-agent`).
pub(super) fn is_known(name: &str) -> bool {
    ALL.contains(name) || is_absent(name)
}

/// Whether this is the name of an operation that no tool can call.
pub(crate) fn is_absent(name: &str) -> bool {
    ABSENT.split(' ').any(|absent| absent == name)
}

/// The names of all operations that a `builtin` tool can call.
pub fn builtin_actions() -> impl Iterator<Item = &'static str> {
    ALL.iter().map(String::as_str)
}

fn kebab(operation: &str) -> String {
    let mut name = String::new();
    for (index, letter) in operation.chars().enumerate() {
        if letter.is_ascii_uppercase() && index > 0 {
            name.push('-');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}
