//! Builds and validates the link to the git commit that a request was made from.

use crate::sign_on::SignedOn;
use crate::{ClientReport, Via};

/// The start of the issuer of GitHub's jobs, on github.com and on a subdomain of ghe.com.
const GITHUB_ISSUER: &str = "https://token.actions.";
/// The end of the issuer of a GitHub Enterprise Server's jobs.
const GITHUB_SERVER_ISSUER: &str = "/_services/token";

impl ClientReport {
    /// Whether a text is safe to show as the link to a commit: a [plain URL](Self::is_plain_url) that ends with a hash.
    pub fn is_commit_url(url: &str) -> bool {
        let hash = url.rsplit('/').next().unwrap_or_default();
        Self::is_plain_url(url)
            && (4..=64).contains(&hash.len())
            && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// Whether a text is safe to show as a link: `http` or `https`, a host, and a path. Only plain ASCII is accepted, so
    /// that it has no credentials or query, and a browser finds the host that a reader sees.
    pub fn is_plain_url(url: &str) -> bool {
        let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
        let Some((host, path)) = rest.and_then(|rest| rest.split_once('/')) else { return false };
        let is_plain = |text: &str, signs: &str| {
            text.chars().all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter))
        };
        host.starts_with(|letter: char| letter.is_ascii_alphanumeric())
            && is_plain(host, ".-_:")
            && is_plain(path, "/.-_~%+")
            && path.contains('/')
    }
}

impl Via {
    /// The page of the commit in a CI job's token, or else the one that the client reports.
    pub fn commit_url(&self) -> Option<String> {
        if self.is_job
            && let Some(url) = self.signed_on.as_deref().and_then(url_of_job)
        {
            return Some(url);
        }
        self.report.as_ref()?.commit_url.clone()
    }
}

/// The commit's URL, from the claims of a CI job's token. `None` unless the token is GitHub's or GitLab's.
fn url_of_job(token: &SignedOn) -> Option<String> {
    let issuer = token.first_of(&["iss"])?.trim_end_matches('/');
    let commit = token.first_of(&["sha"])?;
    // Only GitLab's tokens have `project_path`.
    let url = match token.first_of(&["project_path"]) {
        Some(project) => format!("{issuer}/{project}/-/commit/{commit}"),
        None => format!("{}/{}/commit/{commit}", github_site(issuer)?, token.first_of(&["repository"])?),
    };
    ClientReport::is_commit_url(&url).then_some(url)
}

/// The web address of the GitHub installation that has this token issuer.
fn github_site(issuer: &str) -> Option<String> {
    if let Some(site) = issuer.strip_suffix(GITHUB_SERVER_ISSUER) {
        return Some(site.to_owned());
    }
    // An enterprise can add its name to the issuer as a path.
    let domain = issuer.strip_prefix(GITHUB_ISSUER)?.split('/').next()?;
    Some(format!("https://{}", if domain == "githubusercontent.com" { "github.com" } else { domain }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::sync::Arc;

    const REPORTED: &str = "https://example.org/a/b/commit/ffff";

    fn url(issuer: &str, repository_claim: &str, is_job: bool) -> Option<String> {
        let token = json!({ "iss": issuer, repository_claim: "acme/shop", "sha": "1a2b" });
        let signed_on = SignedOn::of_job("idp_1", token.as_object().expect("an object"));
        let report = ClientReport { commit_url: Some(REPORTED.to_owned()), ..ClientReport::default() };
        Via { is_job, signed_on: Some(Arc::new(signed_on)), report: Some(Arc::new(report)), ..Via::default() }
            .commit_url()
    }

    #[test]
    fn the_token_of_a_job_comes_before_the_report() {
        for (issuer, site) in [
            ("https://token.actions.githubusercontent.com", "github.com"),
            ("https://token.actions.githubusercontent.com/acme", "github.com"),
            ("https://token.actions.acme.ghe.com", "acme.ghe.com"),
            ("https://git.acme.test/_services/token", "git.acme.test"),
        ] {
            assert_eq!(
                url(issuer, "repository", true),
                Some(format!("https://{site}/acme/shop/commit/1a2b"))
            );
        }
        let gitlab = url("https://gitlab.com", "project_path", true);
        assert_eq!(gitlab.as_deref(), Some("https://gitlab.com/acme/shop/-/commit/1a2b"));
        assert_eq!(url("https://ci.acme.test", "repository", true).as_deref(), Some(REPORTED));
        assert_eq!(url("https://gitlab.com", "project_path", false).as_deref(), Some(REPORTED));
    }

    #[test]
    fn only_a_plain_web_address_of_a_commit_is_accepted() {
        assert!(ClientReport::is_commit_url("http://git.acme.test:3000/a/b.c/-/commit/1a2b"));
        for refused in [
            "javascript:alert(1)//a/commit/1a2b",
            "//github.com/a/commit/1a2b",
            "https:///github.com/commit/1a2b",
            "https://ada:token@github.com/a/commit/1a2b",
            "https://example.org\\.github.com/a/commit/1a2b",
            "https://g\u{456}thub.com/a/commit/1a2b",
            "https://github.com/a?token=b/commit/1a2b",
            "https://github.com/a/commit/main",
        ] {
            assert!(!ClientReport::is_commit_url(refused), "{refused}");
        }
    }
}
