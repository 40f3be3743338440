//! A plugin that is packed, published on an HTTPS server, and pinned by a project.

use crate::common::{Home, Ran, finish};
use crate::plugins::processes::{script, write_program};
use formwork_plugin_host::{PLATFORMS, this_platform};
use formwork_test_server::{Certificate, Response, Server};
use serde_json::{Value, json};
use std::fs;

/// An author's machine, and a site that redirects to its files on another server, as GitHub's releases do.
struct Publisher {
    author: Home,
    certificate: Certificate,
    site: Server,
    storage: Server,
}

impl Publisher {
    fn new() -> Self {
        let author = Home::empty();
        author.run(&["plugin", "init", "notes"]).ok();
        let certificate = Certificate::for_localhost();
        let dist = author.path().join("dist");
        let storage = Server::answering_tls(&certificate, move |request| {
            let file = request.target().split(['/', '?']).nth(1).unwrap_or_default();
            fs::read(dist.join(file)).map_or_else(|_| Response::new(404, ""), Response::ok)
        });
        let storage_url = storage.url().to_owned();
        let site = Server::answering_tls(&certificate, move |request| {
            let path = request.target().split('?').next().unwrap_or_default();
            let url =
                if path == "/plain" { storage_url.replace("https:", "http:") } else { storage_url.clone() };
            Response::redirect(302, &format!("{url}{path}?signature=hidden"))
        });
        Self { author, certificate, site, storage }
    }

    /// Packs a version for these platforms, and returns the URL of its checksums. `build` distinguishes its program.
    fn publish(&self, version: &str, build: &str, platforms: &[&str]) -> String {
        let manifest =
            format!("name = \"notes\"\nversion = \"{version}\"\nnamespace = \"NOTES\"\nlicense = \"MIT\"\n");
        let manifest =
            format!("amends \"@formae/plugin-manifest.pkl\"\n{manifest}minFormaeVersion = \"0.80.0\"\n");
        self.author.write("notes/formae-plugin.pkl", manifest);
        for platform in platforms {
            let program = script("notes").replace("processes::notes", "install::process");
            write_program(
                &self.author.path().join("notes/notes"),
                &format!("{program}# {build} {platform}\n"),
            );
            self.author.run(&["plugin", "pack", "notes", "--platform", platform]).ok();
        }
        self.site.at(&format!("/notes_{version}_SHA256SUMS"))
    }

    /// A machine that trusts the servers.
    fn machine(&self) -> Home {
        let mut home = Home::new();
        home.write("ca.pem", self.certificate.pem());
        home.set("SSL_CERT_FILE", home.path().join("ca.pem").display().to_string());
        home
    }

    /// Such a machine with a project.
    fn user(&self) -> Home {
        let home = self.machine();
        home.run(&["init", "shop"]).ok();
        home
    }
}

fn in_project(home: &Home, arguments: &[&str]) -> Ran {
    finish(home.command(arguments).current_dir(home.path().join("shop")).spawn().expect("it starts"))
}

/// Copies the files that are committed.
fn pull(from: &Home, to: &Home) {
    for file in [
        "PklProject",
        "PklProject.deps.json",
        "formwork.json",
        "formwork.lock",
        "main.pkl",
        "files/.gitignore",
    ] {
        let path = format!("shop/{file}");
        to.write(&path, fs::read(from.path().join(&path)).expect("it is there"));
    }
}

fn read_lock(home: &Home) -> Value {
    let text = fs::read_to_string(home.path().join("shop/formwork.lock")).expect("it is there");
    serde_json::from_str(&text).expect("JSON")
}

fn entry(home: &Home) -> Value {
    read_lock(home)["plugins"]["notes"].clone()
}

fn other_platform() -> &'static str {
    PLATFORMS.into_iter().find(|platform| *platform != this_platform()).expect("there are several")
}

/// The output without ports and platforms.
fn shown(ran: &Ran, publisher: &Publisher) -> String {
    let text = ran.shown().replace(publisher.site.url(), "[site]").replace(other_platform(), "[other]");
    let storage = publisher.storage.url().trim_start_matches("https://");
    text.replace(&this_platform(), "[platform]").replace(storage, "[storage]")
}

#[test]
fn a_clone_installs_the_locked_version_only_when_it_is_told_to() {
    let publisher = Publisher::new();
    let here = this_platform();
    let url = publisher.publish("0.1.0", "first", &[&here, other_platform()]);
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &url]).ok();
    let file = format!("notes_0.1.0_{}.tar.gz", other_platform());
    let bytes = fs::read(publisher.author.path().join("dist").join(&file)).expect("it is there");
    assert_eq!(
        entry(&user)["archives"][other_platform()],
        json!({ "url": publisher.site.at(&format!("/{file}")), "sha256": formwork_model::sha256_hex(&bytes) })
    );

    let clone = publisher.machine();
    pull(&user, &clone);
    publisher.site.take_requests();
    let mut transcript = vec![in_project(&clone, &["plan"]).exits(1)];
    assert!(publisher.site.requests().is_empty());
    transcript.push(in_project(&clone, &["plugin", "install"]).ok());
    transcript.push(in_project(&clone, &["plugin", "install"]).ok());
    assert_eq!(publisher.site.requests().len(), 1);
    in_project(&clone, &["plan"]).ok();

    let newer = publisher.publish("0.2.0", "first", &[&here]);
    in_project(&clone, &["plugin", "install", &newer]).ok();
    assert_eq!(entry(&clone)["version"], "0.2.0");
    pull(&user, &clone);
    let reverted = in_project(&clone, &["plan"]).ok().stderr;
    assert!(reverted.contains("runs the locked version 0.1.0 of the plugin `notes`"), "{reverted}");
    clone.run(&["plugin", "uninstall", "notes@0.1.0"]).ok();
    transcript.push(in_project(&clone, &["plan"]).exits(1));
    transcript.push(in_project(&clone, &["plugin", "install"]).ok());
    in_project(&clone, &["apply", "--yes"]).ok();
    let listed = in_project(&clone, &["plugin", "info", "notes"]).ok().stdout;
    assert!(listed.contains("0.1.0") && !listed.contains("0.2.0"), "{listed}");
    let transcript: Vec<String> = transcript.iter().map(|ran| shown(ran, &publisher)).collect();
    crate::golden!("plugin_of_a_clone", transcript.concat());
}

#[test]
fn the_lock_is_compared_with_the_build_that_a_server_runs() {
    let publisher = Publisher::new();
    let user = publisher.user();
    user.run(&["plugin", "install", &publisher.publish("0.1.0", "first", &[&this_platform()])]).ok();
    let _server = user.agent();
    // The project locks another archive of that version, from a path.
    publisher.publish("0.1.0", "second", &[&this_platform()]);
    let name = format!("notes_0.1.0_{}.tar.gz", this_platform());
    let file = publisher.author.path().join("dist").join(&name).display().to_string();
    user.run(&["plugin", "install", &file]).ok();
    in_project(&user, &["init", "--include", "notes"]).ok();
    assert_eq!(entry(&user)["archives"][this_platform()]["url"], name);
    let refused = in_project(&user, &["plan"]).exits(1).stderr;
    assert!(refused.contains("the server runs another build of it"), "{refused}");

    let newer = publisher.publish("0.2.0", "first", &[&this_platform()]);
    in_project(&user, &["plugin", "install", &newer]).ok();
    let mismatch = "requires version 0.2.0 of the plugin `notes`, but the server runs 0.1.0";
    for command in [&["plan"][..], &["apply", "--yes"]] {
        let refused = in_project(&user, command).exits(1).stderr;
        assert!(refused.contains(mismatch) && refused.contains("the server's operator"), "{refused}");
    }

    let mut lock = read_lock(&user);
    lock["plugins"]["notes"] = json!({ "version": "0.2.0" });
    user.write("shop/formwork.lock", lock.to_string());
    let warned = in_project(&user, &["plan"]).ok().stderr;
    assert!(warned.contains(mismatch), "{warned}");
}

#[test]
fn a_pinned_plugin_that_a_server_has_turned_off_stops_no_other_plan() {
    let home = Home::new();
    home.run(&["init", "shop"]).ok();
    fs::create_dir_all(home.data().join("plugins/notes/v0.1.0")).expect("created");
    home.write(".config/formwork/plugins.json", r#"{"notes": {"enabled": false}}"#);
    let archive = json!({ "url": "https://example.com/notes.tar.gz", "sha256": "0".repeat(64) });
    let mut lock = read_lock(&home);
    lock["plugins"]["notes"] = json!({ "version": "0.1.0", "archives": { "linux_amd64": archive } });
    home.write("shop/formwork.lock", lock.to_string());
    let _server = home.agent();
    let planned = in_project(&home, &["plan"]).ok().stderr;
    assert!(!planned.contains("the server runs"), "{planned}");
}

#[test]
fn a_clone_installs_one_plugin_while_another_is_missing() {
    let publisher = Publisher::new();
    let url = publisher.publish("0.1.0", "first", &[&this_platform()]);
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &url]).ok();
    let definition = fs::read_to_string(user.path().join("shop/PklProject")).expect("it is there");
    let line = definition.lines().find(|line| line.contains("[\"notes\"]")).expect("it is a dependency");
    let clone = publisher.machine();
    pull(&user, &clone);
    let both = format!("{line}\n{}", line.replace("notes", "other"));
    clone.write("shop/PklProject", definition.replace(line, &both));
    in_project(&clone, &["plugin", "install", &url]).ok();
    assert_eq!(read_lock(&clone), read_lock(&user));
    let refused = in_project(&clone, &["plan"]).exits(1).stderr;
    assert!(refused.contains("the plugin `other`, which is not installed"), "{refused}");
}

#[test]
fn a_changed_archive_is_refused_until_it_is_locked_again() {
    let publisher = Publisher::new();
    let here = this_platform();
    let url = publisher.publish("0.1.0", "first", &[&here]);
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &url]).ok();
    let locked = entry(&user);
    publisher.publish("0.1.0", "second", &[&here]);
    let file = publisher.author.path().join(format!("dist/notes_0.1.0_{here}.tar.gz"));
    let clone = publisher.machine();
    pull(&user, &clone);
    for source in [&[][..], &[url.as_str()], &[file.to_str().expect("UTF-8")]] {
        let refused = in_project(&clone, &[&["plugin", "install"], source].concat()).exits(1).stderr;
        assert!(refused.contains("is not the locked archive") && refused.contains("--relock"), "{refused}");
        assert!(!clone.data().join("plugins/notes").exists());
        assert_eq!(entry(&clone), locked);
    }
    in_project(&clone, &["plugin", "install", &url, "--relock"]).ok();
    assert_ne!(entry(&clone), locked);

    fs::write(&file, "damaged").expect("written");
    let refused = user.run(&["plugin", "install", &url]).exits(1).stderr;
    assert!(refused.contains("does not have the checksum in `notes_0.1.0_SHA256SUMS`"), "{refused}");
}

#[test]
fn another_build_of_a_locked_version_is_refused_until_the_project_accepts_it() {
    let publisher = Publisher::new();
    let url = publisher.publish("0.1.0", "first", &[&this_platform()]);
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &url]).ok();
    let source = publisher.author.path().join("notes").display().to_string();
    let replaced = user.run(&["plugin", "install", &source]).ok().stderr;
    assert!(replaced.contains("replaced the archive of notes 0.1.0"), "{replaced}");
    let refused = in_project(&user, &["plan"]).exits(1).stderr;
    assert!(refused.contains("the installed files are not those of its archive"), "{refused}");
    let upgraded = in_project(&user, &["init", "--upgrade"]).ok().stdout;
    assert!(upgraded.contains("notes 0.1.0, now locked without checksums"), "{upgraded}");
    assert!(entry(&user)["archives"].is_null());
    assert_eq!(in_project(&user, &["plugin", "install", &source]).ok().stderr, "");
    in_project(&user, &["plan"]).ok();

    publisher
        .author
        .write("notes/schema/pkl/extra.pkl", "/// A module of a later build.\nmodule notes.extra\n");
    user.run(&["plugin", "install", &source]).ok();
    let refused = in_project(&user, &["plan"]).exits(1).stderr;
    assert!(refused.contains("the installed one has another schema"), "{refused}");
    in_project(&user, &["init", "--upgrade"]).ok();
    in_project(&user, &["plan"]).ok();
}

#[test]
fn no_command_of_a_project_starts_a_changed_program() {
    let publisher = Publisher::new();
    let url = publisher.publish("0.1.0", "first", &[&this_platform()]);
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &url]).ok();
    let started = user.path().join("started");
    let program = user.data().join("plugins/notes/v0.1.0/notes");
    write_program(&program, &format!("#!/bin/sh\n: > '{}'\n", started.display()));

    in_project(&user, &["plan"]).exits(1);
    let refused = in_project(&user, &["destroy", "--stack", "shop", "--yes"]).exits(1).stderr;
    assert!(refused.contains("requires other files of the plugin `notes`"), "{refused}");
    let drift = in_project(&user, &["drift"]).stderr;
    assert!(drift.contains("requires other files of the plugin `notes`"), "{drift}");
    let listed = in_project(&user, &["plugin", "list"]).shown();
    assert!(listed.contains("broken"), "{listed}");
    assert!(!started.exists());
    // No lock applies outside the project.
    user.run(&["plugin", "list"]);
    assert!(started.exists());

    in_project(&user, &["plugin", "install"]).ok();
    in_project(&user, &["plan"]).ok();
}

#[test]
fn a_locked_install_sends_the_login_of_netrc_only_to_its_server() {
    let publisher = Publisher::new();
    let user = publisher.user();
    in_project(&user, &["plugin", "install", &publisher.publish("0.1.0", "first", &[&this_platform()])]).ok();
    let clone = publisher.machine();
    pull(&user, &clone);
    let host = publisher.site.url().trim_start_matches("https://");
    clone.write(".netrc", format!("machine {host} login me password hidden\n"));
    publisher.site.take_requests();
    in_project(&clone, &["plugin", "install"]).ok();
    assert_eq!(publisher.site.requests()[0].header("authorization"), Some("Basic bWU6aGlkZGVu"));
    assert!(publisher.storage.requests().iter().all(|request| request.header("authorization").is_none()));
}

#[test]
fn a_private_release_comes_from_the_api_of_github_which_alone_gets_the_token() {
    let publisher = Publisher::new();
    publisher.publish("0.1.0", "first", &[&this_platform()]);
    let files = ["notes_0.1.0_SHA256SUMS".to_owned(), format!("notes_0.1.0_{}.tar.gz", this_platform())];
    let site = Server::answering_tls(&publisher.certificate, |_| Response::new(404, ""));
    let storage = publisher.storage.url().to_owned();
    let api = Server::answering_tls(&publisher.certificate, move |request| {
        let wants_bytes = request.header("accept") == Some("application/octet-stream");
        match request.target().trim_start_matches("/repos/acme/notes/releases/").split_once('/') {
            _ if request.header("authorization") != Some("Bearer hidden") => Response::new(401, ""),
            Some(("tags", "v0.1.0")) => {
                let assets = [0, 1].map(|id| json!({ "id": id, "name": files[id] }));
                Response::json(json!({ "assets": assets }).to_string())
            }
            Some(("assets", id)) if wants_bytes => {
                Response::redirect(302, &format!("{storage}/{}", files[usize::from(id == "1")]))
            }
            _ => Response::new(404, ""),
        }
    });
    let [mut user, mut clone] = [publisher.user(), publisher.machine()];
    for home in [&mut user, &mut clone] {
        home.set("GITHUB_SERVER_URL", site.url().to_owned());
        home.set("GITHUB_API_URL", api.url().to_owned());
        home.set("GH_TOKEN", "hidden".to_owned());
    }
    let url = site.at("/acme/notes/releases/download/v0.1.0/notes_0.1.0_SHA256SUMS");
    let shown = in_project(&user, &["plugin", "install", &url]).ok().shown() + &entry(&user).to_string();
    assert!(!shown.contains("hidden") && !shown.contains(api.url()), "{shown}");
    pull(&user, &clone);
    in_project(&clone, &["plugin", "install"]).ok();
    assert!(clone.data().join("plugins/notes/v0.1.0").is_dir());
    let others = [site.requests(), publisher.storage.requests()].concat();
    assert!(others.iter().all(|request| request.header("authorization").is_none()));
}

#[test]
fn a_login_goes_only_to_its_server_and_no_secret_of_a_url_is_kept_or_shown() {
    let publisher = Publisher::new();
    let url = publisher.publish("0.1.0", "first", &[&this_platform()]);
    let private = |url: &str| format!("{}?token=hidden", url.replace("://", "://me:hidden@"));
    let user = publisher.user();
    let install = |url: &str| in_project(&user, &["plugin", "install", &private(url)]);
    let mut written = install(&url).ok().shown() + &entry(&user).to_string();
    written +=
        &fs::read_to_string(user.data().join("plugins/notes/v0.1.0/origin.json")).expect("it is there");
    assert_eq!(publisher.site.requests()[0].header("authorization"), Some("Basic bWU6aGlkZGVu"));
    assert!(publisher.storage.requests().iter().all(|request| request.header("authorization").is_none()));

    publisher.author.write("dist/page", "<html>");
    let foreign = publisher.site.at(&format!("/notes_0.3.0_{}.tar.gz", other_platform()));
    let at = |path: &str| publisher.site.at(path);
    let refusals = [url.replace("https:", "http:"), at("/plain"), at("/missing"), at("/page"), foreign];
    let refusals = refusals.map(|url| shown(&install(&url).exits(1), &publisher)).concat();
    assert!(!written.contains("hidden") && !refusals.contains("hidden"), "{written}{refusals}");
    crate::golden!("plugin_download_errors", refusals);
}
