//! The core acts on a plugin's findings, whatever becomes of their warnings.

use super::Server;
use formwork_control::HostAccess;
use formwork_model::module_call::MODULE_TYPE;
use formwork_plugin::{Finding, FindingCode, Opinion};

/// The name of a bucket whose root has a state outside Formwork.
pub(super) const ELSEWHERE: &str = "elsewhere";

/// The plugin's answer for that root, with more warnings than a plan keeps.
pub(super) fn opinion() -> Opinion {
    let mut opinion = Opinion::default().finding(Finding::new(FindingCode::StateElsewhere));
    opinion.warnings.extend((0..150).map(|number| format!("attribute {number} is deprecated")));
    opinion
}

#[tokio::test(start_paused = true)]
async fn a_finding_counts_although_its_warning_is_left_out() {
    let server = Server::empty(MODULE_TYPE, HostAccess::default()).await;
    let error = server.apply(&server.admin, ("a", ELSEWHERE), &[]).await.unwrap_err();
    assert!(error.message.contains("would create its objects again"), "{error:?}");
    assert!(server.runner.calls().properties.is_empty());
}
