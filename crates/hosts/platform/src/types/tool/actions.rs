//! The names that a `builtin` tool may list: operations of the API, spelled as their commands are.

use crate::definition::PlatformCatalog;
use heck::ToKebabCase as _;
use std::collections::BTreeSet;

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

/// The names of the operations that a `builtin` tool can call (`create-agent`).
pub(crate) fn callable(catalog: &PlatformCatalog) -> BTreeSet<String> {
    let of_types =
        catalog.entries().flat_map(|entry| entry.definition().route.operations()).map(str::to_kebab_case);
    of_types.chain(OTHERS.split(' ').map(str::to_owned)).collect()
}
