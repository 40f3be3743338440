//! `console`: prints and opens a link that signs a browser in. If no server runs, this process serves the console.

use super::agent::{self, Started};
use crate::args::{Console, Global};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::interrupt::StopRequest;
use crate::session::Session;
use crate::ui::server_name::SERVER;
use crate::ui::{json, say};
use formwork_api::HttpMethod;
use formwork_client::session::destination::Destination;
use formwork_client::session::{Need, Role};
use formwork_config::{Environment, Settings};
use std::io::{self, IsTerminal as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Command, Stdio};

/// The port that is tried first.
const USUAL_PORT: u16 = 5047;

pub(super) async fn run(global: &Global, arguments: &Console) -> Result<Exit, CommandError> {
    let destination = Destination::from_context(&context())?;
    if matches!(destination, Destination::Server { .. }) {
        return show_link(global, arguments).await;
    }
    // The link must lead to this process.
    let settings = Settings { public_url: None, ..destination.settings()? };
    // The `None` means no TLS.
    let listen = Some((address(&settings, arguments)?, None));
    let mut stop = StopRequest::listen();
    let host = match agent::occupy(&settings, listen.as_ref(), Role::Console, &mut stop).await? {
        Started::Here(host) => host,
        Started::Already(_) => return show_link(global, arguments).await,
        Started::Interrupted => return Ok(Exit::Interrupted),
    };
    let shown = show_link(global, arguments).await;
    if shown.is_err() {
        host.stop().await;
        return shown;
    }
    say(format_args!("{SERVER}: serving the console until you press Ctrl-C"));
    host.serve_until(&settings, Box::pin(stop.wait())).await;
    say(format_args!("{SERVER}: stopped"));
    Ok(Exit::Done)
}

/// The loopback address on which this process serves the console.
fn address(settings: &Settings, arguments: &Console) -> Result<SocketAddr, CommandError> {
    let is_loopback = |address: &SocketAddr| address.ip().to_canonical().is_loopback();
    if let Some(text) = &arguments.listen {
        return Some(Settings::parse_listen(text)?).filter(is_loopback).ok_or_else(|| {
            let message =
                "`--listen` must be a loopback address: to serve other machines, run `formwork server start`";
            CommandError::Argument(message.to_owned())
        });
    }
    // Port 0 lets the system choose a free one.
    let port = || if TcpListener::bind((Ipv4Addr::LOCALHOST, USUAL_PORT)).is_ok() { USUAL_PORT } else { 0 };
    Ok(settings.listen.filter(is_loopback).unwrap_or_else(|| (Ipv4Addr::LOCALHOST, port()).into()))
}

/// Requests a single-use sign-in link and prints it. On a terminal, also opens it in a browser.
async fn show_link(global: &Global, arguments: &Console) -> Result<Exit, CommandError> {
    let session = Session::connect(global, Need::Console).await?;
    let answer = session.client().request(HttpMethod::Post, "/console/links", &[], None).await;
    let server = session.address().map(|address| address.trim_end_matches('/').to_owned());
    session.leave().await;
    let body = answer?.body.unwrap_or_default();
    let link = body["url"].as_str().map(str::to_owned);
    // If the response has only a code, build the link from the address that this command connected to.
    let link = link.or_else(|| Some(format!("{}/ui/#code={}", server?, body["code"].as_str()?)));
    let link = link.filter(|link| is_web_address(link)).ok_or_else(|| {
        CommandError::Unavailable(
            "the server returned no link: start it with `FORMWORK_PUBLIC_URL`".to_owned(),
        )
    })?;
    json::print_text(&format!("{link}\n"))?;
    say(format_args!("The link works once, within a minute. For another, run this command again."));
    if !arguments.no_open && io::stdout().is_terminal() {
        open(&link);
    }
    Ok(Exit::Done)
}

/// Whether a server's link is safe to print, and to give to a program that opens any kind of address.
fn is_web_address(link: &str) -> bool {
    (link.starts_with("http://") || link.starts_with("https://"))
        && link.bytes().all(|byte| byte.is_ascii_graphic())
}

/// Opens the link if there is a desktop. A failure is ignored, since the link has been printed.
fn open(link: &str) {
    let environment = Environment::from_process();
    let program = if cfg!(target_os = "macos") {
        "open"
    } else if environment.is_set("DISPLAY") || environment.is_set("WAYLAND_DISPLAY") {
        "xdg-open"
    } else {
        return;
    };
    let mut command = Command::new(program);
    command.arg(link).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // Ctrl-C for the server must not end a browser that this starts.
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    if let Ok(mut child) = command.spawn() {
        std::thread::spawn(move || child.wait());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_web_address_is_opened() {
        assert!(is_web_address("https://a.example/ui/#code=1"));
        for link in ["file:///a", "--help", "unix:/a/ui/", "http://a.example/\u{1b}[2J", "http://a b"] {
            assert!(!is_web_address(link), "{link}");
        }
    }
}
