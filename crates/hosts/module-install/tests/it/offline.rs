//! Edited modules and packed ones, which are bundled without a download.

use crate::remote::zipped;
use crate::{call, calls, directory, of_project, write};
use formwork_module_install::{Bundle, Fetcher, ModuleError, Store, check_packed};
use formwork_plugin_terraform::module::packed::pack;
use formwork_test_server::{Response, Server};

/// A project whose module `app` calls a local and a remote module, the bundle, and the address of a server that is gone.
async fn project() -> (tempfile::TempDir, Bundle, String) {
    let server = Server::answering(|_| Response::ok(zipped(&[("main.tf", "")])));
    let remote = server.at("/tags.zip");
    let main = call("inner", "./inner") + &call("tags", &remote);
    let project = directory(&[("app/main.tf", &main), ("app/inner/main.tf", ""), ("app/other/main.tf", "")]);
    let bundle = of_project(project.path(), "./app").await.expect("fetched");
    (project, bundle, remote)
}

fn document(bundle: &Bundle) -> Vec<u8> {
    pack(&bundle.manifest, &bundle.files).to_string().into_bytes()
}

#[tokio::test]
async fn an_edited_module_gets_its_locked_packages_and_no_others() {
    let (project, locked, remote) = project().await;
    let store = Store::new(project.path().join("store"), "class.pkl");
    store.install(&locked).expect("installed");
    let edited = |source: &str| {
        write(project.path(), &[("app/main.tf", &call("renamed", source))]);
        let fetcher = Fetcher {
            checksums: locked.checksums.clone(),
            locked: Some(locked.checksum()),
            ..Fetcher::default()
        };
        fetcher.bundle_offline(project.path(), "./app", store.with_packages("./app", &locked.checksums))
    };
    assert_eq!(calls(&edited(&remote).expect("bundled")), [("renamed", "1")]);
    assert!(matches!(edited(&remote.replace("tags", "new")), Err(ModuleError::NotAtHand { .. })));
}

#[tokio::test]
async fn the_manifest_of_a_packed_module_is_made_from_its_files() {
    let (_project, bundle, _) = project().await;
    for directory in ["main/inner", "main/other", "../.."] {
        let mut sent = bundle.clone();
        sent.manifest.calls[0].directory = directory.to_owned();
        assert_eq!(check_packed(&document(&sent), &bundle.checksum()), Ok(document(&bundle)));
    }
}

#[tokio::test]
async fn a_packed_module_must_have_its_checksum() {
    let (_project, bundle, _) = project().await;
    let mut sent = bundle.clone();
    sent.files.files.remove("main/other/main.tf");
    assert_eq!(
        check_packed(&document(&sent), &bundle.checksum()),
        Err("its files have another checksum".to_owned())
    );
}

#[tokio::test]
async fn no_path_of_a_packed_module_leads_out_of_it() {
    let (_project, bundle, _) = project().await;
    for path in ["/a", "main/../../a", "main//a", "main/a\nb", "main/main.tf/a", "main/.terraform/a"] {
        let mut sent = bundle.clone();
        sent.files.files.insert(path.to_owned(), bundle.files.files["1/main.tf"].clone());
        assert!(check_packed(&document(&sent), &sent.checksum()).is_err(), "{path}");
    }
    let mut sent = bundle;
    sent.manifest.directory = "main/../..".to_owned();
    assert!(check_packed(&document(&sent), &sent.checksum()).is_err());
}

#[tokio::test]
async fn a_sender_cannot_redirect_a_remote_call() {
    let (_project, mut sent, _) = project().await;
    let file = sent.files.files["1/main.tf"].clone();
    sent.files.files.insert("1/other/main.tf".to_owned(), file);
    for (directory, is_taken) in [("1", true), ("1/other", false), ("main", false)] {
        directory.clone_into(&mut sent.manifest.calls[1].directory);
        assert_eq!(check_packed(&document(&sent), &sent.checksum()).is_ok(), is_taken, "{directory}");
    }
}
