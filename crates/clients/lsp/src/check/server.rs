//! The server's half of `validate`: it checks a forma against the rules of types, and for unknown references and
//! cycles. With the setting `live_state`, it also compares the forma with the stored state.
//!
//! Without live state, it runs in this process on an empty store, and starts no plugin. A live session lasts for one check, so
//! the data directory is not locked in between.

use super::live::Stacks;
use super::{Check, Finding};
use formwork_api::view::decode;
use formwork_api::{
    Client, ClientError, Detail, GraphForma, HttpMethod, LastSync, ResourceDiff, SourcePlace, StateEntry,
};
use formwork_client::context::BoxFuture;
use formwork_client::error::{ProjectError, SessionError};
use formwork_client::forma::AppliedStack;
use formwork_client::reads;
use formwork_client::session::{Need, Session};
use formwork_core_model::wording::with_all_causes;
use formwork_core_model::{Diagnostic, ErrorCode, Path, SourceRange};
use formwork_forma::{Forma, wire};
use gen_lsp_types::DiagnosticSeverity;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};

/// How long a server may take to connect, and to answer.
const SERVER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the server with the empty store is used again.
const EMPTY_SERVER_AGE: Duration = Duration::from_secs(300);

/// The server with the empty store, kept between checks. Loading its plugins' schemas takes longer than a check.
#[derive(Clone, Default)]
pub(crate) struct EmptyServer(Arc<Mutex<Option<Connection>>>);

/// A session, which ends when this is dropped.
struct Connection {
    session: Session,
    runtime: Runtime,
    opened: Instant,
}

impl Connection {
    /// Waits for a session to open, on a runtime of its own and with a time limit.
    fn open(connecting: BoxFuture<'_, Result<Session, SessionError>>) -> Result<Self, String> {
        let runtime =
            Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
        let Ok(session) = runtime.block_on(async { tokio::time::timeout(SERVER_TIMEOUT, connecting).await })
        else {
            runtime.shutdown_background();
            return Err("the server does not answer".to_owned());
        };
        Ok(Self {
            session: session.map_err(|error| session_failure(&error))?,
            runtime,
            opened: Instant::now(),
        })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.runtime.block_on(self.session.leave());
    }
}

/// The message for a session that cannot be opened, with a hint for editors where there is one.
fn session_failure(error: &SessionError) -> String {
    let reason = with_all_causes(error);
    if matches!(error, SessionError::Project(ProjectError::SeveralProfiles { .. })) {
        return format!(
            "{reason}\nhint: set `FORMWORK_PROFILE` for the editor, or pass `--profile` to `formwork lsp`"
        );
    }
    reason
}

/// The message for a failed request, with a hint if the server needs to be told a tenant.
fn request_failure(error: &ClientError) -> String {
    let missing = error.api().map_or_default(|refusal| refusal.body.known_meta().missing_fields);
    if missing == ["project_id"] {
        return "no tenant is chosen\nhint: put the tenant's id in the setting `projectId`".to_owned();
    }
    with_all_causes(error)
}

/// Whether an error may only mean that a plugin is missing or unusable on this machine.
fn is_about_plugin(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::UnknownType | ErrorCode::TypeUnavailable)
}

enum ServerValidation {
    /// The forma has these errors.
    Invalid(Vec<Detail>),
    /// How it differs from the state, and the state's stacks if it has drifted.
    Valid(Vec<ResourceDiff>, Stacks),
}

impl Check<'_> {
    /// Validates an evaluated forma on a server, adds the results to `findings`, and sends them. The real state is used
    /// if that is enabled and the forma `is_whole`, with no lookup left out. Otherwise, or if that fails, an empty
    /// store is.
    pub(super) fn ask_server(
        &self,
        forma: &Forma,
        is_whole: bool,
        mut findings: Vec<Finding>,
        send: &dyn Fn(Vec<Finding>, Option<String>),
    ) {
        let mut failure = None;
        if self.job.settings.live_state && is_whole {
            // After a recent failure the state is not asked again, and the same reason is shown.
            match self.job.live_failure.clone().map_or_else(|| self.answer(forma, true), Err) {
                Ok(ServerValidation::Valid(found, stacks)) => {
                    if found.iter().any(|resource_diff| resource_diff.drift.is_some()) {
                        // The fixes take several more evaluations, so the drift is shown without them first.
                        send([findings.clone(), self.live_findings(forma, &found, None)].concat(), None);
                    }
                    findings.extend(self.live_findings(forma, &found, Some(stacks)));
                    return send(findings, None);
                }
                Ok(ServerValidation::Invalid(details)) => {
                    findings.extend(details.iter().map(|detail| self.places.finding(&diagnostic(detail))));
                    return send(findings, None);
                }
                Err(reason) => {
                    let message = format!("The live state is not shown: {reason}");
                    findings.push(self.places.at_entry(DiagnosticSeverity::Information, &message));
                    failure = self.job.live_failure.is_none().then_some(reason);
                }
            }
        }
        match self.answer(forma, false) {
            Ok(ServerValidation::Valid(..)) => {}
            Ok(ServerValidation::Invalid(details)) => {
                findings.extend(details.iter().map(|detail| self.without_state(forma, detail)));
            }
            Err(reason) => {
                let message = format!("References and the rules of types are not checked: {reason}");
                findings.push(self.places.at_entry(DiagnosticSeverity::Hint, &message));
            }
        }
        send(findings, failure);
    }

    /// The empty server's errors for a forma, apart from those about a missing plugin. `None` if it gives no answer.
    pub(super) fn errors_without_state(&self, forma: &Forma) -> Option<Vec<Diagnostic>> {
        let ServerValidation::Invalid(details) = self.answer(forma, false).ok()? else {
            return Some(Vec::new());
        };
        Some(details.iter().map(diagnostic).filter(|error| !is_about_plugin(error.code)).collect())
    }

    /// The finding for an error of the empty server. The real one may have the stack, the target or the plugin.
    fn without_state(&self, forma: &Forma, detail: &Detail) -> Finding {
        let diagnostic = diagnostic(detail);
        let finding = self.places.finding(&diagnostic);
        match diagnostic.code {
            ErrorCode::UnknownReference if refers_outside(forma) => {
                let message = format!("Not checked without live state: {}", finding.message);
                Finding { severity: DiagnosticSeverity::Hint, message, ..finding }
            }
            ErrorCode::UnknownReference => {
                let message =
                    format!("{}\nonly a patch can refer to it, if the state has it", finding.message);
                Finding { severity: DiagnosticSeverity::Warning, message, ..finding }
            }
            code if is_about_plugin(code) => Finding { severity: DiagnosticSeverity::Warning, ..finding },
            _ => finding,
        }
    }

    /// Validates a forma in a new session on the real state if `is_live`, and otherwise on the kept server with the
    /// empty store.
    fn answer(&self, forma: &Forma, is_live: bool) -> Result<ServerValidation, String> {
        if is_live {
            let connection = Connection::open(Session::connect(&self.unconfined, Need::Read))?;
            return self.ask(&connection, forma, true);
        }
        let mut kept = self.job.empty_server.0.lock();
        let connection = match kept.take().filter(|connection| connection.opened.elapsed() < EMPTY_SERVER_AGE)
        {
            Some(connection) => connection,
            None => Connection::open(Session::stateless(&self.confined))?,
        };
        let answer = self.ask(&connection, forma, false);
        // The next check must see a plugin that is installed meanwhile.
        let lacks_plugin = |detail: &Detail| is_about_plugin(diagnostic(detail).code);
        if !matches!(&answer, Ok(ServerValidation::Invalid(details)) if details.iter().any(lacks_plugin)) {
            *kept = Some(connection);
        }
        answer
    }

    /// Runs the requests of one validation on a connection, until they end or the check is cancelled.
    fn ask(&self, connection: &Connection, forma: &Forma, is_live: bool) -> Result<ServerValidation, String> {
        let client = connection.session.client().clone().with_timeout(Some(SERVER_TIMEOUT));
        // One empty server answers for all projects.
        let client = client.with_provider_versions(&self.unconfined.provider_versions());
        let cancelled = async {
            while !self.job.cancellation.is_cancelled() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        connection.runtime.block_on(async {
            tokio::select! {
                answer = self.request(&client, forma, is_live) => answer,
                () = cancelled => Err("the check was cancelled".to_owned()),
            }
        })
    }

    /// Posts the forma for validation. If it has drifted, also lists the state's stacks, which the quick fixes need.
    async fn request(
        &self,
        client: &Client,
        forma: &Forma,
        is_live: bool,
    ) -> Result<ServerValidation, String> {
        let body = json!(GraphForma {
            project_id: if is_live { self.job.settings.project_id.clone() } else { None },
            forma: wire::write(forma),
            places: Some(wire::Places::from_source_map(&forma.source_map).to_json()),
        });
        // `last_sync` is sent only to the real state.
        let query = &[("validate", "true"), ("last_sync", "true")][..=usize::from(is_live)];
        let answer = match client.request(HttpMethod::Post, "/commands/graph", query, Some(&body)).await {
            Ok(answer) => answer.body.unwrap_or_default(),
            Err(error) => {
                let details = error.api().map_or_default(|refusal| refusal.body.known_meta().details);
                return if details.is_empty() {
                    Err(request_failure(&error))
                } else {
                    Ok(ServerValidation::Invalid(details))
                };
            }
        };
        let found = decode::<LastSync>(&answer).map_err(|error| error.to_string())?.divergences;
        if found.iter().all(|resource_diff| resource_diff.drift.is_none()) {
            return Ok(ServerValidation::Valid(found, Stacks::default()));
        }
        let entries: Vec<StateEntry> = self.list(client, "/state").await?;
        let applied = AppliedStack::from_listings(self.list(client, "/outputs").await?, &entries);
        let unseen = self.unseen_environments(&applied);
        Ok(ServerValidation::Valid(found, Stacks { applied, unseen }))
    }

    /// The project's other environments that have none of these stacks.
    fn unseen_environments(&self, stacks: &[AppliedStack]) -> Vec<String> {
        let Ok(Some(project)) = self.unconfined.project() else { return Vec::new() };
        let mut seen = AppliedStack::environments(stacks, project);
        seen.extend(project.environment().map(str::to_owned));
        project.environments().into_iter().filter(|name| !seen.contains(name)).collect()
    }

    /// Gets a list from the server. As for `drift --absorb`, a list that the user may not read counts as empty.
    async fn list<T: DeserializeOwned>(&self, client: &Client, path: &str) -> Result<Vec<T>, String> {
        match reads::get(client, path, &[], self.job.settings.project_id.as_deref()).await {
            Ok(listed) => Ok(listed),
            Err(ClientError::Api(error)) if error.status == 403 => Ok(Vec::new()),
            Err(error) => Err(with_all_causes(&error)),
        }
    }
}

/// Whether a forma refers to a stack or a target that it does not declare.
fn refers_outside(forma: &Forma) -> bool {
    fn names_other(value: &serde_json::Value, forma: &Forma) -> bool {
        let is_other = |stack: &str| forma.stacks.iter().all(|declared| *declared.label != *stack);
        match value {
            serde_json::Value::Array(items) => items.iter().any(|item| names_other(item, forma)),
            serde_json::Value::Object(members) => {
                // The references within a string template are encoded, so any of them may name another stack.
                members.contains_key("$template")
                    || members.get("$stack").and_then(|name| name.as_str()).is_some_and(is_other)
                    || members.values().any(|member| names_other(member, forma))
            }
            _ => false,
        }
    }
    let has_other_target = (forma.resources.iter()).any(|resource| {
        !resource.target.as_str().is_empty()
            && forma.targets.iter().all(|target| target.label != resource.target)
    });
    let names_known = !forma.known_stacks.is_empty() || !forma.known_targets.is_empty();
    names_known || has_other_target || names_other(&wire::write(forma), forma)
}

/// Converts a detail of the server's error response to a diagnostic with its source locations.
fn diagnostic(detail: &Detail) -> Diagnostic {
    let place = |source: &SourcePlace| {
        let SourcePlace { line, column, end_line, end_column, .. } = *source;
        Some(SourceRange { file: source.file.as_deref()?.into(), line, column, end_line, end_column })
    };
    let own = detail.line.zip(detail.column).and_then(|(line, column)| {
        let end_line = detail.end_line.unwrap_or(line);
        let end_column = detail.end_column.unwrap_or(column);
        place(&SourcePlace { file: detail.file.clone(), line, column, end_line, end_column })
    });
    let code =
        detail.code.as_deref().and_then(ErrorCode::parse_diagnostic).unwrap_or(ErrorCode::InvalidValue);
    let mut diagnostic = Diagnostic::error(code, Path::root(), detail.message.clone()).at(own);
    diagnostic.hint.clone_from(&detail.hint);
    diagnostic.notes.clone_from(&detail.notes);
    diagnostic.precise_code = detail.precise_code().and_then(ErrorCode::parse);
    detail
        .related
        .iter()
        .fold(diagnostic, |all, related| all.related(related.message.as_str(), place(&related.place)))
}
