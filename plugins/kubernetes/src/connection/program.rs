//! Credential programs: the `exec` entry of a kubeconfig's user.

use super::confinement;
use super::tls::Identity;
use crate::failure::{Cause, Failure};
use formwork_core_model::{Json, Secret};
use kube::config::{ExecConfig, Kubeconfig};
use serde_json::json;
use std::io;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::time::{Instant, timeout_at};

/// The most that is read of each of a program's outputs, in bytes.
const MAX_OUTPUT_BYTES: u64 = 1 << 20;
/// After this time a program may be waiting for the user, so its messages are shown as they come.
const QUIET: Duration = Duration::from_secs(2);
/// How long before their expiry credentials are renewed, so that they outlast a call.
const MARGIN: Duration = Duration::from_secs(60);

/// The credentials that a program printed.
pub(super) struct Credentials {
    pub(super) token: Option<Secret<String>>,
    pub(super) identity: Option<Identity>,
    /// When to run the program again.
    pub(super) renew_at: Option<SystemTime>,
}

/// Runs a program once. Dropping the future kills it.
pub(super) async fn run(exec: &ExecConfig) -> Result<Credentials, Failure> {
    let name = exec.command.as_deref().ok_or_else(|| failed("the credential program has no `command`"))?;
    let (child, _temporary) = confinement::spawn(&mut command(name, exec)).map_err(|error| {
        let hint = if error.kind() == io::ErrorKind::NotFound { exec.install_hint.as_deref() } else { None };
        let hint = hint.map_or_default(|hint| format!(". {}", hint.trim()));
        failed(format!("cannot start the credential program `{name}`: {error}{hint}"))
    })?;
    let finished = finish(name, child).await;
    let (status, output, messages) =
        finished.map_err(|error| failed(format!("cannot run the credential program `{name}`: {error}")))?;
    if !status.success() {
        let messages = String::from_utf8_lossy(&messages);
        return Err(failed(format!(
            "the credential program `{name}` failed ({status}): {}",
            messages.trim()
        )));
    }
    // The output is never quoted.
    parse(output.expose(), SystemTime::now())
        .map_err(|problem| failed(format!("the credential program `{name}` printed {problem}")))
}

/// A command that runs as it would under kubectl: with the user's variables, except Formwork's own, and in the user's
/// directory. It gets no standard input, which belongs to Formwork.
pub(super) fn as_user(name: &str) -> Command {
    let mut command = Command::new(name);
    command.kill_on_drop(true).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    for (variable, _) in
        std::env::vars_os().filter(|(key, _)| key.as_encoded_bytes().starts_with(b"FORMWORK_"))
    {
        command.env_remove(variable);
    }
    if let Some(directory) = std::env::var_os("PWD").filter(|path| Path::new(path).is_dir()) {
        command.current_dir(directory);
    }
    command
}

/// The command for a kubeconfig's `exec` entry, with its arguments, its variables and `KUBERNETES_EXEC_INFO`.
fn command(name: &str, exec: &ExecConfig) -> Command {
    let mut command = as_user(name);
    command.args(exec.args.iter().flatten());
    command.envs(
        exec.env.iter().flatten().filter_map(|variable| variable.get("name").zip(variable.get("value"))),
    );
    let mut spec = json!({"interactive": false});
    if let Some(cluster) = &exec.cluster {
        spec["cluster"] = json!(cluster);
    }
    let info = json!({"apiVersion": exec.api_version, "kind": "ExecCredential", "spec": spec});
    command.env("KUBERNETES_EXEC_INFO", info.to_string());
    command
}

/// Waits for a program, and returns its status, its output and its messages.
pub(super) async fn finish(
    name: &str,
    mut child: Child,
) -> io::Result<(ExitStatus, Secret<Vec<u8>>, Vec<u8>)> {
    let (stdout, stderr) = child.stdout.take().zip(child.stderr.take()).ok_or(io::ErrorKind::BrokenPipe)?;
    let output = async move {
        let mut output = Vec::new();
        stdout.take(MAX_OUTPUT_BYTES).read_to_end(&mut output).await.map(|_| Secret::new(output))
    };
    let (output, messages) = tokio::join!(output, relay(name, stderr.take(MAX_OUTPUT_BYTES)));
    Ok((child.wait().await?, output?, messages?))
}

/// Reads a program's messages. Those of a slow program are also logged: one may be the code of a device login.
async fn relay(name: &str, mut stderr: impl AsyncRead + Unpin) -> io::Result<Vec<u8>> {
    let mut messages = Vec::new();
    let mut shown = 0;
    let mut next = Instant::now() + QUIET;
    loop {
        if let Ok(read) = timeout_at(next, stderr.read_buf(&mut messages)).await {
            if read? == 0 {
                return Ok(messages);
            }
        } else {
            // The program is still running at the timeout: log what it has printed since the last time.
            for line in
                String::from_utf8_lossy(&messages[shown..]).lines().filter(|line| !line.trim().is_empty())
            {
                eprintln!("{name}: {line}");
            }
            shown = messages.len();
            next = Instant::now() + QUIET / 4;
        }
    }
}

/// Reads an `ExecCredential`. The error completes the sentence "the program printed …".
fn parse(output: &[u8], now: SystemTime) -> Result<Credentials, &'static str> {
    // kubectl also accepts YAML. The kubeconfig's reader keeps the members that it does not know.
    let as_yaml = || Kubeconfig::from_yaml(std::str::from_utf8(output).ok()?).ok()?.other.remove("status");
    let status = serde_json::from_slice::<Json>(output)
        .ok()
        .map(|credential| credential["status"].clone())
        .or_else(as_yaml);
    let status = Secret::new(status.filter(Json::is_object).ok_or("no `ExecCredential`")?);
    let text = |key: &str| status.expose()[key].as_str().map(str::trim).filter(|value| !value.is_empty());
    let identity: Option<Identity> = match (text("clientCertificateData"), text("clientKeyData")) {
        (Some(certificate), Some(key)) => Some((certificate.into(), Secret::new(key.into()))),
        (None, None) if text("token").is_some() => None,
        _ => return Err("neither a token nor a certificate with its key"),
    };
    if text("token").is_some_and(|token| !is_bearer_token(token)) {
        return Err("a token with characters that a bearer token cannot have");
    }
    let expiry = text("expirationTimestamp").map(str::parse::<jiff::Timestamp>).transpose();
    let renew_at = expiry.map_err(|_| "an invalid `expirationTimestamp`")?.map(|expiry| {
        let seconds = Duration::from_secs(u64::try_from(expiry.as_second()).unwrap_or_default());
        let left = (SystemTime::UNIX_EPOCH + seconds).duration_since(now).unwrap_or_default();
        // Renew shortly before the expiry, but not before half of the remaining lifetime has passed.
        now + left.saturating_sub(MARGIN).max(left / 2)
    });
    Ok(Credentials { token: text("token").map(|token| Secret::new(token.to_owned())), identity, renew_at })
}

/// Whether a text can be sent as a bearer token. `kube` panics on one that cannot be a header.
pub(super) fn is_bearer_token(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic())
}

fn failed(message: impl Into<String>) -> Failure {
    Failure::new(Cause::Credentials, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    #[test]
    fn credentials_are_renewed_a_minute_early_or_at_half_of_a_short_life() {
        for (expiry, seconds) in [("00:15:00", 840), ("00:00:40", 20), ("00:00:00", 0)] {
            let output =
                json!({"status": {"token": "t", "expirationTimestamp": format!("1970-01-01T{expiry}Z")}});
            let renew_at = parse(output.to_string().as_bytes(), UNIX_EPOCH)
                .ok()
                .and_then(|credentials| credentials.renew_at);
            assert_eq!(renew_at, Some(UNIX_EPOCH + Duration::from_secs(seconds)), "{expiry}");
        }
    }

    #[test]
    fn only_complete_credentials_are_accepted_in_json_or_yaml() {
        let problem = |output: &str| parse(output.as_bytes(), UNIX_EPOCH).err().unwrap_or("none");
        assert_eq!(problem("kind: ExecCredential\nstatus:\n  token: t\n"), "none");
        for (output, words) in [
            ("", "no `ExecCredential`"),
            ("[1]", "no `ExecCredential`"),
            (r#"{"status": {}}"#, "neither a token"),
            (r#"{"status": {"token": "t", "clientKeyData": "k"}}"#, "neither a token"),
            (r#"{"status": {"token": "a\nb"}}"#, "a bearer token cannot have"),
            (r#"{"status": {"token": "t", "expirationTimestamp": "soon"}}"#, "invalid"),
        ] {
            assert!(problem(output).contains(words), "{output}");
        }
    }
}
