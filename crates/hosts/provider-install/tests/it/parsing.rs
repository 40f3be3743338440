//! Addresses, constraints and Terraform's lock file.

use formwork_provider_install::{Address, Constraint, TerraformLock, Version};

#[test]
fn an_address_has_up_to_three_parts_that_are_safe_in_a_path() {
    for (text, full) in [
        ("aws", "registry.opentofu.org/hashicorp/aws"),
        ("DataDog/datadog", "registry.opentofu.org/datadog/datadog"),
        ("example.com:8443/acme/google-beta", "example.com:8443/acme/google-beta"),
    ] {
        assert_eq!(text.parse::<Address>().expect(text).spellings()[0].to_string(), full);
    }
    for text in ["", "a/", "../a/b", "a/../b", "a/b/c/d", "a b/c", "h:x/a/b", "h?/a/b", "a/é", "https://h/a"]
    {
        assert!(text.parse::<Address>().is_err(), "{text}");
    }
}

#[test]
fn constraints_accept_what_terraform_accepts() {
    let versions = ["1.0.0", "1.2.0", "1.2.5", "1.3.0", "2.0.0-rc.1", "2.0.0"];
    for (constraint, accepted) in [
        ("latest", "1.0.0 1.2.0 1.2.5 1.3.0 2.0.0"),
        ("~> 1.2", "1.2.0 1.2.5 1.3.0"),
        ("~>1.2.1", "1.2.5"),
        (">= 1.2, < 2, != 1.2.5", "1.2.0 1.3.0"),
        ("> 1.2.5, <= 2.0", "1.3.0 2.0.0"),
        ("= 1.2", "1.2.0"),
        ("1.2", "1.2.0 1.2.5"),
        ("v2", "2.0.0"),
        ("2.0.0-rc.1", "2.0.0-rc.1"),
    ] {
        let parsed: Constraint = constraint.parse().expect(constraint);
        let found =
            versions.into_iter().filter(|version| parsed.accepts(&version.parse().expect("a version")));
        assert_eq!(found.collect::<Vec<_>>().join(" "), accepted, "{constraint}");
    }
    for text in ["", "^1.2", "=> 1", "1.2.3.4", "1,", "~> 18446744073709551615"] {
        assert!(text.parse::<Constraint>().is_err(), "{text}");
    }
}

#[test]
fn terraforms_lock_file_gives_versions_constraints_and_checksums() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("lock.hcl");
    assert!(TerraformLock::read(&path).expect("a missing file pins nothing").0.is_empty());
    let read = |text: &str| {
        std::fs::write(&path, text).expect("written");
        TerraformLock::read(&path)
    };
    let lock = read(
        "# This file is maintained automatically by \"tofu init\" (do not edit).\r\n\
         provider \"registry.terraform.io/hashicorp/google-beta\" {\r\n  version     = \"6.1.0\"\r\n  \
         constraints = \">= 5.0.0, != 5.1.0, < 7.0.0\"\r\n  hashes = [\r\n    \"h1:a+b/c=\",\r\n    \"zh:00\",\r\n  ]\r\n}\r\n",
    );
    let lock = lock.expect("it is valid");
    let pin = lock.find(&"google-beta".parse().expect("an address")).expect("it is pinned");
    assert_eq!((&pin.version, pin.hashes.join(" ")), (&Version::new(6, 1, 0), "h1:a+b/c= zh:00".to_owned()));
    assert!(!pin.constraint.accepts(&Version::new(7, 0, 0)));
    assert!(lock.find(&"registry.opentofu.org/hashicorp/google-beta".parse().expect("an address")).is_none());
    let deep = ["[", "(", "-", "!", "\"${"].map(|opening| format!("a = {}", opening.repeat(100_000)));
    for text in deep.iter().map(String::as_str).chain(["<<<<<<< HEAD", "provider \"a/b\" {}"]) {
        assert!(read(text).is_err());
    }
}
