//! Delivers the decision about a review as the status of its pull request's commit.
//!
//! The token is a part of the webhook's secret URL, which names one repository, so nobody can point it elsewhere. A
//! submitter may name any commit. Therefore only a status that already links to the review is updated: the job that
//! planned the commit has set it, with its own permission at the repository.

use crate::egress::Outbound;
use crate::{Error, Result, Runtime};
use formwork_http::{Method, Url};
use formwork_model::Json;
use formwork_secret::Secret;
use formwork_store_core::ReviewStatus;
use serde::Deserialize;
use serde_json::json;
use std::time::Duration;

/// The size of a page of statuses, and the most pages that are read.
const PAGE_SIZE: usize = 100;
const MAX_PAGES: usize = 10;
/// The result of a delivery that has nothing to send.
const NO_CONTENT: u16 = 204;

/// The service that hosts a repository.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Forge {
    GitHub,
    GitLab,
}

#[derive(Deserialize)]
struct ReviewEvent {
    resource_id: String,
    data: Decision,
}

#[derive(Deserialize)]
struct Decision {
    status: ReviewStatus,
    /// Whether the review has lost its approval without a verdict.
    #[serde(default)]
    was_approved: bool,
    pull_request: PullRequest,
}

#[derive(Deserialize)]
struct PullRequest {
    url: String,
    commit: String,
}

/// The latest status of a commit under one name.
#[derive(Deserialize)]
struct CommitStatus {
    #[serde(alias = "context")]
    name: String,
    #[serde(default, alias = "status")]
    state: String,
    target_url: Option<String>,
    pipeline_id: Option<u64>,
}

/// GitHub's page of statuses, or GitLab's.
#[derive(Deserialize)]
#[serde(untagged)]
enum StatusPage {
    List(Vec<CommitStatus>),
    Combined { statuses: Vec<CommitStatus> },
}

/// The API of one repository.
struct Repository {
    /// Without the token.
    url: Url,
    token: Secret<String>,
    timeout: Duration,
}

impl Repository {
    fn at(mut url: Url, timeout: Duration) -> Option<Self> {
        let token = Secret::new(url.password()?.to_owned());
        url.set_password(None).ok()?;
        url.set_username("").ok()?;
        Some(Self { url, token, timeout })
    }

    fn request(&self, method: Method, path: &str) -> Result<Outbound> {
        let mut url = self.url.clone();
        url.set_path(&format!("{}/{path}", self.url.path().trim_end_matches('/')));
        let request =
            Outbound { timeout: self.timeout, follows_redirects: false, ..Outbound::new(method, url) };
        request.header("Authorization", &format!("Bearer {}", self.token.expose()))
    }
}

impl Forge {
    /// Sets the status that an event asks for. Returns the HTTP status, and the reason if nothing was sent.
    pub(super) async fn update_status(
        self,
        runtime: &Runtime,
        url: Url,
        event: &Json,
        timeout: Duration,
    ) -> Result<(u16, String)> {
        let skipped = |reason: &str| (NO_CONTENT, format!("Nothing was sent: {reason}."));
        let Ok(ReviewEvent { resource_id: review, data }) = ReviewEvent::deserialize(event) else {
            return Ok(skipped("the event is not a decision about an open pull request"));
        };
        let repository =
            Repository::at(url, timeout).ok_or_else(|| Error::invalid("The webhook's `url` has no token"))?;
        let PullRequest { url: page, commit } = &data.pull_request;
        if !self.has_pull_request(repository.url.path(), page) {
            return Ok(skipped("the pull request is in another repository"));
        }
        let failed = if self == Self::GitHub { "failure" } else { "failed" };
        let (state, description) = match data.status {
            ReviewStatus::Approved => ("success", "The plan is approved."),
            ReviewStatus::Rejected if data.was_approved => (failed, "The review was withdrawn."),
            ReviewStatus::Rejected => (failed, "The review was rejected."),
            ReviewStatus::Outdated => {
                (failed, "The review is outdated. Run the job again, and have its plan approved.")
            }
            ReviewStatus::Pending if data.was_approved => ("pending", "The plan needs a further approval."),
            _ => return Ok(skipped("the review needs more approvals")),
        };
        let found = self.status_of_review(runtime, &repository, commit, &review).await?;
        // Deliveries can be late or repeated, and an approval must not hide a later rejection or result.
        let stored = runtime.reader.object(&review).await?;
        let is_current = stored.is_some_and(|stored| match ReviewStatus::read(&stored).ok() {
            Some(ReviewStatus::Pending | ReviewStatus::Rejected | ReviewStatus::Outdated)
                if data.was_approved =>
            {
                true
            }
            status => status == Some(data.status),
        });
        if !is_current {
            return Ok(skipped("the review has another status by now"));
        }
        if data.was_approved && found.as_ref().is_none_or(|status| status.state != "success") {
            return Ok(skipped("the commit has no green status for the review"));
        }
        let Some(CommitStatus { name, target_url, pipeline_id, .. }) = found else {
            // The job may still be about to set it.
            return Err(Error::invalid("The commit has no status that links to the review").transient(true));
        };
        let mut body = json!({ "state": state, "description": description, "target_url": target_url });
        body[if self == Self::GitHub { "context" } else { "name" }] = name.into();
        if let Some(pipeline) = pipeline_id {
            body["pipeline_id"] = pipeline.into();
        }
        let request = repository.request(Method::POST, &format!("statuses/{commit}"))?.json(&body);
        Ok((runtime.egress.send(request).await?.status.as_u16(), String::new()))
    }

    /// Whether the page of a pull request is in the repository that has this path in the API.
    fn has_pull_request(self, api_path: &str, page: &str) -> bool {
        let (route, section) = match self {
            Self::GitHub => ("/repos/", "pull"),
            Self::GitLab => ("/projects/", "-/merge_requests"),
        };
        let Some((_, name)) = api_path.trim_end_matches('/').split_once(route) else { return false };
        let name = name.to_ascii_lowercase().replace("%2f", "/");
        page.to_ascii_lowercase().contains(&format!("/{name}/{section}/"))
    }

    /// The status of a commit that links to a review.
    async fn status_of_review(
        self,
        runtime: &Runtime,
        repository: &Repository,
        commit: &str,
        review: &str,
    ) -> Result<Option<CommitStatus>> {
        let path = match self {
            Self::GitHub => format!("commits/{commit}/status"),
            Self::GitLab => format!("repository/commits/{commit}/statuses"),
        };
        let link = format!("/ui/reviews/{review}");
        for page in 1..=MAX_PAGES {
            let mut request = repository.request(Method::GET, &path)?;
            request.url.set_query(Some(&format!("per_page={PAGE_SIZE}&page={page}")));
            let answer = runtime.egress.send(request).await?;
            let Ok(StatusPage::List(statuses) | StatusPage::Combined { statuses }) =
                serde_json::from_slice(&answer.body)
            else {
                return Err(unreadable_statuses(answer.status.as_u16()));
            };
            let is_last = statuses.len() < PAGE_SIZE;
            let found = statuses
                .into_iter()
                .find(|status| status.target_url.as_ref().is_some_and(|url| url.ends_with(&link)));
            if found.is_some() || is_last {
                return Ok(found);
            }
        }
        Ok(None)
    }
}

/// The error for a response that is not a list of statuses. Only a denial is blamed on the webhook.
fn unreadable_statuses(status: u16) -> Error {
    let problem = format!("The commit's statuses cannot be read (status {status})");
    let error = if status == 429 || status >= 500 {
        let message = format!("{problem}. The repository's host is unavailable, so the delivery is retried.");
        Error::wire(formwork_model::ErrorCode::InternalError, message)
    } else {
        Error::invalid(format!("{problem}. Check the token in the webhook's `url`."))
    };
    error.transient(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_not_blamed_on_the_token() {
        assert!(unreadable_statuses(401).to_string().contains("Check the token"));
        assert!(unreadable_statuses(502).to_string().contains("is unavailable"));
    }

    #[test]
    fn a_token_serves_only_the_pull_requests_of_its_repository() {
        let at_github = |page| Forge::GitHub.has_pull_request("/api/v3/repos/acme/shop/", page);
        assert!(at_github("https://example.org/Acme/shop/pull/7"));
        assert!(!at_github("https://example.org/acme/shop2/pull/7"));
        let at_gitlab = |page| Forge::GitLab.has_pull_request("/api/v4/projects/acme%2Flab", page);
        assert!(at_gitlab("https://example.org/acme/lab/-/merge_requests/7"));
        assert!(!at_gitlab("https://example.org/other/lab/-/merge_requests/7"));
    }
}
