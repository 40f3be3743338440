//! Who may send and run the code of a module, and how long it is kept. A package here is its own text.

use super::Server;
use crate::effects::allow;
use formwork_control::{
    ApplyForma, ControlError, HostAccess, KernelRisk, Principal, Proposal, Requirement, SentCodeAccess,
    Submission,
};
use formwork_core_model::{Secret, sha256_hex};
use formwork_model::module_call::MODULE_TYPE;
use std::time::Duration;

const SEND: &str = "targets:SendCode";
const SEND_TO_GUARDED: &str = "targets:SendCodeToGuardedTarget";

fn terms() -> SentCodeAccess {
    SentCodeAccess {
        obstacle: None,
        risks: Vec::new(),
        accepts_unreviewed_code: true,
        check: |package, _| Ok(package.to_vec()),
    }
}

impl Server {
    async fn taking_code(terms: SentCodeAccess) -> Self {
        let host =
            HostAccess { providers: vec!["*".to_owned()], sent_code: Some(terms), ..HostAccess::default() };
        Self::empty(MODULE_TYPE, host).await
    }

    fn sender(&self) -> Principal {
        self.developer_with(&[allow(SEND, "target:here")])
    }

    async fn send(&self, caller: &Principal, code: &str) -> Result<(), ControlError> {
        let packages = &self.control.sent_code;
        let upload = packages.offer(caller, None, &sha256_hex(code.as_bytes()), "here").await?;
        packages.store(upload.unwrap(), Secret::new(code.into())).await
    }

    /// The apply of a stack with one call of this code.
    fn calling(&self, stack: &str, target: &str, code: &str) -> ApplyForma {
        let mut forma = self.forma((stack, &sha256_hex(code.as_bytes())));
        forma["Targets"][0]["Label"] = target.into();
        forma["Resources"][0]["Target"] = target.into();
        forma["Resources"][0]["Properties"]["checksum"] = sha256_hex(code.as_bytes()).into();
        self.request_of(forma)
    }

    async fn send_and_apply(&self, code: &str) {
        self.send(&self.sender(), code).await.unwrap();
        let applied =
            self.control.formae.apply(&self.sender(), self.calling("a", "here", code)).await.unwrap();
        self.succeeds(applied.operation).await;
    }

    /// Plans a request. If that is refused, the plugin must not have been asked.
    async fn preview(&self, caller: &Principal, request: ApplyForma) -> Result<(), ControlError> {
        self.runner.calls().runs.clear();
        let planned = self.control.formae.plan(caller, &request).await;
        assert_eq!(self.runner.calls().runs.is_empty(), planned.is_err());
        planned.map(drop)
    }

    async fn require_approval(&self) {
        self.control.reviews.require(&self.admin, None, "a", Requirement::default()).await.unwrap();
    }

    async fn kept_after(&self, days: u64, codes: &[&'static str]) -> Vec<&'static str> {
        tokio::time::advance(Duration::from_secs(days * 24 * 60 * 60)).await;
        self.control.sent_code.prune().await.unwrap();
        let mut kept = Vec::new();
        for code in codes {
            let package =
                self.control.sent_code.open(&self.project, &sha256_hex(code.as_bytes())).await.unwrap();
            kept.extend(package.map(|_| *code));
        }
        kept
    }
}

#[track_caller]
fn assert_refused(result: Result<(), ControlError>, reason: &str) {
    let message = result.unwrap_err().message;
    assert!(message.contains(reason), "{message}");
}

#[tokio::test(start_paused = true)]
async fn neither_a_wildcard_nor_the_admin_role_allows_sending_code() {
    let server = Server::taking_code(terms()).await;
    assert_refused(server.send(&server.admin, "one").await, SEND);
    assert_refused(server.send(&server.developer(), "one").await, SEND);
}

#[tokio::test(start_paused = true)]
async fn stored_code_needs_the_permission_at_each_target_where_it_was_not_applied() {
    let server = Server::taking_code(terms()).await;
    server.send_and_apply("one").await;
    server.send(&server.sender(), "two").await.unwrap();
    server.preview(&server.sender(), server.calling("a", "here", "two")).await.unwrap();
    server.preview(&server.developer(), server.calling("a", "here", "one")).await.unwrap();
    assert_refused(server.preview(&server.developer(), server.calling("a", "here", "two")).await, SEND);
    assert_refused(server.preview(&server.sender(), server.calling("b", "there", "one")).await, SEND);
}

#[tokio::test(start_paused = true)]
async fn a_guarded_target_needs_its_own_grant_from_any_stack() {
    let server = Server::taking_code(terms()).await;
    server.send_and_apply("one").await;
    server.require_approval().await;
    server.send(&server.sender(), "two").await.unwrap();
    let granted = server.developer_with(&[allow(SEND, "target:here"), allow(SEND_TO_GUARDED, "target:here")]);
    for stack in ["a", "b"] {
        assert_refused(
            server.preview(&server.sender(), server.calling(stack, "here", "two")).await,
            SEND_TO_GUARDED,
        );
        server.preview(&granted, server.calling(stack, "here", "two")).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_required_approval_stops_new_code_unless_the_operator_accepts_the_risk() {
    let server = Server::taking_code(SentCodeAccess { accepts_unreviewed_code: false, ..terms() }).await;
    server.send_and_apply("applied").await;
    server.send(&server.sender(), "one").await.unwrap();
    let granted = server.developer_with(&[allow(SEND, "target:here"), allow(SEND_TO_GUARDED, "target:here")]);
    server.require_approval().await;
    assert_refused(server.send(&server.sender(), "two").await, "unreviewed-code");
    assert_refused(server.preview(&granted, server.calling("b", "here", "one")).await, "unreviewed-code");
}

#[tokio::test(start_paused = true)]
async fn a_refusal_for_a_risk_has_a_setting_with_all_the_risks() {
    let risk = |name, is_accepted| KernelRisk { name, effect: "do harm".to_owned(), is_accepted };
    let risks = vec![risk("host-sockets", true), risk("signals", false)];
    let server = Server::taking_code(SentCodeAccess { risks, ..terms() }).await;
    assert_refused(
        server.send(&server.sender(), "one").await,
        "because such code could do harm (`signals`). To accept that, restart the server with \
         `FORMWORK_ACCEPTED_RISKS=unreviewed-code,host-sockets,signals`",
    );

    let risks = vec![risk("signals", true)];
    let access = SentCodeAccess { risks, accepts_unreviewed_code: false, ..terms() };
    assert_eq!(access.refusal(false), None);
    assert!(access.refusal(true).unwrap().ends_with("=unreviewed-code,signals`"));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_cannot_confine_code_refuses_it() {
    let server =
        Server::taking_code(SentCodeAccess { obstacle: Some("it is old".to_owned()), ..terms() }).await;
    assert_refused(server.send(&server.sender(), "one").await, "because it is old");
}

#[tokio::test(start_paused = true)]
async fn only_packages_that_nothing_uses_are_pruned() {
    let server = Server::taking_code(terms()).await;
    let all = ["applied", "in review", "replaced", "previewed"];
    server.send_and_apply("replaced").await;
    server.send_and_apply("applied").await;
    for code in ["in review", "previewed"] {
        server.send(&server.sender(), code).await.unwrap();
    }
    let proposal = Proposal::Apply(server.calling("a", "here", "in review"));
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    server
        .control
        .reviews
        .submit(&server.sender(), submission, |_| sha256_hex(b"in review").into())
        .await
        .unwrap();
    assert_eq!(server.kept_after(0, &all).await, all);
    assert_eq!(server.kept_after(2, &all).await, all[..3]);
    assert_eq!(server.kept_after(100, &all).await, all[..2]);
}

#[tokio::test(start_paused = true)]
async fn a_guarded_target_exempts_only_its_current_code() {
    let server = Server::taking_code(terms()).await;
    server.send_and_apply("one").await;
    server.send_and_apply("two").await;
    server.require_approval().await;
    server.preview(&server.developer(), server.calling("a", "here", "two")).await.unwrap();
    assert_refused(
        server.preview(&server.sender(), server.calling("a", "here", "one")).await,
        SEND_TO_GUARDED,
    );
}
