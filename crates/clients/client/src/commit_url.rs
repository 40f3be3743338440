//! The web page of the commit that a review is submitted from.

use formwork_http::Url;

/// The page of `commit`, whose checkout has the URL `remote`. Without a commit, it is that of the CI job.
pub(crate) fn find(commit: Option<&str>, remote: impl FnOnce() -> Option<String>) -> Option<String> {
    of_ci(commit, |name| std::env::var(name).ok()).or_else(|| {
        let commit = commit?;
        of_remote(&remote()?, commit)
    })
}

/// The commit's page, from the variables of GitHub Actions or GitLab CI. `None` outside them, and if the job has
/// checked out another commit than its own.
fn of_ci(commit: Option<&str>, variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let checked_out = |name: &str| variable(name).filter(|own| commit.is_none_or(|commit| commit == own));
    if let Some(own) = checked_out("CI_COMMIT_SHA") {
        return Some(format!("{}/-/commit/{own}", repository_page(&variable("CI_PROJECT_URL")?)?));
    }
    let own = checked_out("GITHUB_SHA")?;
    let repository = format!("{}/{}", variable("GITHUB_SERVER_URL")?, variable("GITHUB_REPOSITORY")?);
    Some(format!("{}/commit/{own}", repository_page(&repository)?))
}

/// The commit's page, from the URL of a Git remote. The route depends on the hosting service.
fn of_remote(remote: &str, commit: &str) -> Option<String> {
    let repository = repository_page(remote)?;
    let route = if repository.starts_with("https://bitbucket.org/") {
        "commits"
    } else if repository.starts_with("https://gitlab.") {
        "-/commit"
    } else {
        "commit"
    };
    Some(format!("{repository}/{route}/{commit}"))
}

/// The web address of a repository. It is built from the host and the path alone, so that no credential is left in it.
fn repository_page(remote: &str) -> Option<String> {
    let url = if remote.contains("://") {
        Url::parse(remote).ok()?
    } else {
        // The short form of SSH: `git@host:path`.
        let (host, path) = remote.split_once(':')?;
        if path.contains('@') {
            return None;
        }
        Url::parse(&format!("ssh://{host}/{}", path.trim_start_matches('/'))).ok()?
    };
    let host = url.host_str()?;
    let site = match url.scheme() {
        "http" | "https" => url.origin().ascii_serialization(),
        // A name without a dot is an alias in the user's SSH configuration. `ssh.HOST` serves no pages.
        "ssh" | "git" if host.contains('.') && !host.starts_with("ssh.") => format!("https://{host}"),
        _ => return None,
    };
    let path = url.path().trim_end_matches('/');
    // A password with a slash in it is parsed as a port and a path.
    if path.contains('@') || url.query().is_some() || url.fragment().is_some() {
        return None;
    }
    Some(format!("{site}{}", path.strip_suffix(".git").unwrap_or(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_becomes_a_web_address_without_credentials() {
        for (remote, page) in [
            ("git@github.com:acme/shop.git", "https://github.com/acme/shop/commit"),
            ("https://ada:canary@github.com/acme/shop.git/", "https://github.com/acme/shop/commit"),
            ("https://canary@bitbucket.org/acme/shop", "https://bitbucket.org/acme/shop/commits"),
            ("ssh://git@gitlab.acme.test:2222/a/b/c.git", "https://gitlab.acme.test/a/b/c/-/commit"),
            ("http://git.acme.test:3000/a/b", "http://git.acme.test:3000/a/b/commit"),
        ] {
            assert_eq!(of_remote(remote, "1a2b"), Some(format!("{page}/1a2b")));
        }
        for remote in [
            "/srv/shop.git",
            "file:///srv/shop.git",
            "work:acme/shop",
            "javascript://github.com/a",
            "ada.b:canary@github.com/acme/shop",
            "https://ada:12/canary@github.com/acme/shop",
            "https://github.com/acme/shop?token=canary",
        ] {
            assert_eq!(of_remote(remote, "1a2b"), None, "{remote}");
        }
    }

    #[test]
    fn the_variables_of_a_job_describe_only_its_own_commit() {
        let of = |commit: Option<&str>, variables: &[(&str, &str)]| {
            of_ci(commit, |name| variables.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned()))
        };
        let github = [
            ("GITHUB_SERVER_URL", "https://github.com"),
            ("GITHUB_REPOSITORY", "a/b"),
            ("GITHUB_SHA", "1a2b"),
        ];
        assert_eq!(of(Some("1a2b"), &github).as_deref(), Some("https://github.com/a/b/commit/1a2b"));
        assert_eq!(of(Some("ffff"), &github), None);
        let gitlab = [("CI_PROJECT_URL", "https://git.acme.test/a/b"), ("CI_COMMIT_SHA", "1a2b")];
        assert_eq!(of(None, &gitlab).as_deref(), Some("https://git.acme.test/a/b/-/commit/1a2b"));
        assert_eq!(of(None, &[]), None);
    }
}
