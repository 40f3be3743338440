//! Special or oversized files in place of a plugin's files are a fault of that plugin, and never block
//! loading.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_plugin_host::{HostOptions, Plugins, StageError, Staged};
use std::fs;
use std::path::Path;
use std::process::Command;

fn pipe(path: &Path) {
    assert!(Command::new("mkfifo").arg(path).status().unwrap().success());
}

/// The faults of a plugin `odd` whose files `make` puts into its directory.
async fn faults(make: impl FnOnce(&Path)) -> Vec<String> {
    let home = tempfile::tempdir().unwrap();
    let place = home.path().join("plugins/odd/v1.0.0");
    fs::create_dir_all(place.join("schema/pkl")).unwrap();
    fs::write(place.join("odd"), "#!/bin/sh\n").unwrap();
    fs::set_permissions(place.join("odd"), std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    make(&place);
    let options = HostOptions {
        directories: vec![home.path().join("plugins")],
        ..HostOptions::new(home.path().to_owned())
    };
    let plugins = Plugins::load(options).await;
    let [plugin] = plugins.all() else { panic!("{} plugins", plugins.all().len()) };
    let home = home.path().display().to_string();
    plugin.faults.iter().map(|fault| fault.to_string().replace(&home, "<home>")).collect()
}

#[tokio::test]
async fn what_is_no_file_is_not_read() {
    let manifest = "<home>/plugins/odd/v1.0.0/formae-plugin.pkl";
    let found = faults(|place| pipe(&place.join("formae-plugin.pkl"))).await;
    assert_eq!(found, [format!("`{manifest}` cannot be read: it is not a file")]);
    let endless = |place: &Path| std::os::unix::fs::symlink("/dev/zero", place.join("formae-plugin.pkl"));
    let found = faults(|place| endless(place).unwrap()).await;
    assert_eq!(found, [format!("`{manifest}` cannot be read: it is not a file")]);
    let huge = vec![b'/'; (1 << 20) + 1];
    let found = faults(|place| fs::write(place.join("formae-plugin.pkl"), huge).unwrap()).await;
    assert_eq!(found, [format!("`{manifest}` cannot be read: it has more than 1048576 bytes")]);
    let in_schema = |place: &Path| {
        fs::write(place.join("formae-plugin.pkl"), "name = \"odd\"\n").unwrap();
        pipe(&place.join("schema/pkl/x.pkl"));
    };
    let found = faults(in_schema).await;
    let path = "<home>/plugins/odd/v1.0.0/schema/pkl/x.pkl";
    assert_eq!(found, [format!("`{path}` cannot be read: it is neither a file nor a directory")]);
}

#[test]
fn a_name_that_leads_elsewhere_puts_nothing_there() {
    let home = tempfile::tempdir().unwrap();
    let source = home.path().join("source");
    let victim = home.path().join("victim");
    fs::create_dir_all(source.join("schema/pkl")).unwrap();
    let program = source.join("program");
    fs::write(&program, "#!/bin/sh\n").unwrap();
    for (name, version) in
        [(victim.to_str().unwrap(), "1.0.0"), ("../victim", "1.0.0"), ("odd", "1.0.0/../../x")]
    {
        let manifest = format!("name = \"{name}\"\nversion = \"{version}\"\n");
        fs::write(source.join("formae-plugin.pkl"), manifest).unwrap();
        let staged = Staged::from_path(&source, Some(&program));
        assert!(matches!(staged, Err(StageError::Manifest { .. })), "{name} {version}: {staged:?}");
        assert!(!victim.exists());
    }
}
