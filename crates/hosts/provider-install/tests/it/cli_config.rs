//! Terraform's CLI configuration.

use formwork_provider_install::{CliConfig, InstallError, Method};

const FILE: &str = r#"
plugin_cache_dir   = "$HOME/.terraform.d/plugin-cache"
disable_checkpoint = true

credentials "Mirror.example.com" {
  token = "canary"
}

provider_installation {
  dev_overrides {
    "acme/demo" = "/home/developer/go/bin"
  }
  filesystem_mirror {
    path    = "/usr/share/providers" # private ones
    include = ["example.com/*/*"]
  }
  network_mirror {
    url     = "https://mirror.example.com/a%20b/"
    include = [
      "registry.terraform.io/HashiCorp/*",
    ]
  }
  oci_mirror {
    repository_template = "example.com/providers/${namespace}/${type}"
    include             = ["acme/*"]
  }
  direct {
    exclude = ["registry.terraform.io/hashicorp/*", "example.com/*/*"]
  }
}"#;

fn read(text: &str) -> Result<CliConfig, InstallError> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), text).expect("written");
    CliConfig::read(file.path())
}

fn methods(config: &CliConfig, address: &str) -> Vec<String> {
    let shown = |method: &Method| match method {
        Method::Mirror(source) => source.to_string(),
        Method::Direct => "Direct".to_owned(),
    };
    config.methods(&address.parse().expect("an address")).iter().map(shown).collect()
}

#[test]
fn patterns_choose_the_sources_of_a_provider() {
    for text in [FILE.to_owned(), format!("\u{feff}{}", FILE.replace('\n', "\r\n"))] {
        let config = read(&text).expect("valid");
        assert_eq!(methods(&config, "hashicorp/aws"), ["https://mirror.example.com/a%20b"]);
        assert_eq!(methods(&config, "registry.opentofu.org/hashicorp/aws"), ["Direct"]);
        assert_eq!(methods(&config, "example.com/acme/demo"), ["/usr/share/providers"]);
        assert_eq!(methods(&config, "acme/demo"), ["example.com/providers/${namespace}/${type}", "Direct"]);
        assert_eq!(config.tokens["mirror.example.com"].expose(), "canary");
    }
}

#[test]
fn a_file_without_mirrors_leaves_the_registry() {
    for text in ["", "disable_checkpoint = true", "not { well formed"] {
        assert_eq!(methods(&read(text).expect("valid"), "hashicorp/aws"), ["Direct"]);
    }
}

#[test]
fn mirrors_that_are_not_understood_are_an_error_that_quotes_no_token() {
    for (from, to, words) in [
        ("token = ", "token ", "line "),
        ("filesystem_mirror", "file_mirror", "`file_mirror` is not a way"),
        ("url ", "uri ", "`network_mirror` needs a `url`"),
        ("${type}", "${upper(type)}", "needs a `repository_template`"),
        ("acme/*", "acme", "a list of patterns"),
        ("true", &"[".repeat(100_000), "nested too deeply"),
    ] {
        let error = read(&FILE.replace(from, to)).expect_err(from).to_string();
        assert!(error.contains(words) && !error.contains("canary"), "{error}");
    }
}
