//! The hints of installed plugins hold whether or not the plugins work, and take nothing from the defaults.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use formwork_core_model::{ContentHint, HostSetting, HostSettingKind, PluginHints};
use formwork_plugin_host::{HostOptions, PluginOptions, Plugins};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

const DIRECTORY: &str = r#"hostSettings { new { key = "Dir"; kind = "directory" } }"#;
const BLOB: &str = r#"
import "@formae/formae.pkl"

@formae.ContentHint { properties = List("text"); checksums = List("crc") }
abstract class Stored extends formae.Resource {
  @formae.FieldHint
  text: String?
}

@formae.ResourceHint { type = "ACME::Store::Blob"; identifier = "name"; holdsOnlySecret = true }
class Blob extends Stored {
  @formae.FieldHint { createOnly = true }
  name: String
}
"#;

/// An installed plugin whose process exits at once.
#[derive(Clone, Copy)]
struct Installed {
    namespace: &'static str,
    /// The end of its manifest.
    manifest: &'static str,
    schema: &'static str,
    disabled: bool,
}

const ACME: Installed = Installed { namespace: "ACME", manifest: DIRECTORY, schema: BLOB, disabled: false };

async fn hints_with(plugin: Installed) -> PluginHints {
    let Installed { namespace, manifest, schema, disabled } = plugin;
    let home = tempfile::tempdir().unwrap();
    let directory = home.path().join("plugins/odd/v1.0.0");
    fs::create_dir_all(directory.join("schema/pkl")).unwrap();
    fs::write(directory.join("odd"), "#!/bin/sh\n").unwrap();
    fs::set_permissions(directory.join("odd"), fs::Permissions::from_mode(0o755)).unwrap();
    let manifest = format!(
        "amends \"@formae/plugin-manifest.pkl\"\nname = \"odd\"\nversion = \"1.0.0\"\nnamespace = \"{namespace}\"\n\
         license = \"MIT\"\nminFormaeVersion = \"0.80.0\"\n{manifest}\n"
    );
    fs::write(directory.join("formae-plugin.pkl"), manifest).unwrap();
    fs::write(directory.join("schema/pkl/store.pkl"), schema).unwrap();
    let options = HostOptions {
        directories: vec![home.path().join("plugins")],
        plugins: [("odd".to_owned(), PluginOptions { disabled, ..PluginOptions::default() })].into(),
        ..HostOptions::new(home.path().to_owned())
    };
    Plugins::load(options).await.hints()
}

#[tokio::test]
async fn a_plugin_that_does_not_start_has_its_hints_and_is_not_trusted() {
    let hints = hints_with(ACME).await;
    let content = ContentHint {
        properties: vec!["text".to_owned()],
        checksums: vec!["crc".to_owned()],
        ..ContentHint::default()
    };
    assert_eq!(hints.contents(&"ACME::Store::Blob".into()), [content]);
    assert_eq!(hints.host_settings("acme"), [HostSetting::new("Dir", HostSettingKind::Directory)]);
    assert!(hints.holds_only_secret("ACME::Store::Blob"));
    assert!(!hints.is_confined("ACME"));
}

#[tokio::test]
async fn host_settings_hold_for_a_plugin_that_is_disabled_or_whose_schema_is_broken() {
    for plugin in [Installed { disabled: true, ..ACME }, Installed { schema: "class {", ..ACME }] {
        let hints = hints_with(plugin).await;
        assert_eq!(hints.host_settings("ACME"), [HostSetting::new("Dir", HostSettingKind::Directory)]);
    }
}

#[tokio::test]
async fn an_installed_build_of_a_built_in_plugin_keeps_the_defaults_whatever_it_declares() {
    let defaults = Plugins::none().hints();
    let older = Installed { namespace: "LOCAL", manifest: "", schema: "", disabled: false };
    assert_eq!(hints_with(older).await, defaults);
    assert_eq!(defaults.contents(&"LOCAL::FS::File".into())[0].checksums, ["sha256"]);

    let hints = hints_with(Installed { manifest: DIRECTORY, ..older }).await;
    let keys: Vec<&str> = hints.host_settings("LOCAL").iter().map(|setting| setting.key.as_str()).collect();
    assert_eq!(keys, ["Root", "Dir"]);
}
