//! The notation of sources.

use formwork_module_install::{Origin, Source, module_constraint, split_version, terraform_constraint};

/// The kind, the place, the version, the subdirectory and the default name.
fn described(argument: &str) -> String {
    let (text, version) = split_version(argument);
    let source: Source = match text.parse() {
        Ok(source) => source,
        Err(error) => return error.to_string(),
    };
    let origin = match &source.origin {
        Origin::Local(path) => format!("local {path}"),
        Origin::Registry { host, module } => format!("registry {host} {module}"),
        Origin::Git { url, reference } => format!("git {url} {}", reference.as_deref().unwrap_or("-")),
        Origin::Archive(url) => format!("archive {url}"),
    };
    format!("{origin} @{} //{} {}", version.unwrap_or_default(), source.subdirectory, source.default_name())
}

#[test]
fn each_kind_of_source_is_recognised() {
    for (text, expected) in [
        ("a/s3-bucket/aws@~> 5.0", "registry registry.opentofu.org a/s3-bucket/aws @~> 5.0 // s3_bucket"),
        (
            "r.example:8443/a/iam/aws//modules/iam-role",
            "registry r.example:8443 a/iam/aws @ //modules/iam-role iam_role",
        ),
        (
            "github.com/a/terraform-aws-vpc@v1.0",
            "git https://github.com/a/terraform-aws-vpc.git - @v1.0 // vpc",
        ),
        ("github.com/a/b/c/d?ref=x%2Fy", "git https://github.com/a/b.git x/y @ //c/d d"),
        ("git@h.example:a/b.git", "git git@h.example:a/b.git - @ // b"),
        (
            "git::ssh://git@h.example/a.git//net?depth=1&ref=v2",
            "git ssh://git@h.example/a.git v2 @ //net net",
        ),
        (
            "https://h.example/m.tgz//*?archive=tgz&sha=1",
            "archive https://h.example/m.tgz?sha=1 @ //* module_",
        ),
        ("git::https://h.example/a.git?ref=v1%2B2%233", "git https://h.example/a.git v1+2#3 @ // a"),
        (
            "git::https://acme@h.example/Acme/infra/_git/net?ref=v1",
            "git https://acme@h.example/Acme/infra/_git/net v1 @ // net",
        ),
        ("https://h.example/m.zip?download=1", "archive https://h.example/m.zip?download=1 @ // m"),
        ("../a@b/local", "local ../a@b/local @ // module_local"),
    ] {
        assert_eq!(described(text), expected);
    }
}

#[test]
fn other_sources_are_refused_with_a_reason() {
    for (text, expected) in [
        ("modules/app", "a path begins with `./`"),
        ("s3::https://h.example/a.zip", "only registries, git"),
        ("a/b/c//../d", "leads out of the package"),
        ("git::--help", "needs a URL"),
        ("git::https://me:hunter2@h.example/a.git", "must not contain a password"),
        ("git::https://hunter2@h.example/a.git", "must not contain a password"),
        ("git::https://me:hunter2/x@h.example/a.git", "must not contain a password"),
        ("git::https://me:hunter2@h.example", "must not contain a password"),
        ("git::me:hunter2@h.example:a.git", "must not contain a password"),
        ("https://h.example/a.zip?private_token=hunter2", "must not contain a password"),
        ("git::https://acme:hunter2@h.example/acme/a.git", "must not contain a password"),
        ("https://h.example/a.zip?download=1&hunter2", "must not contain a password"),
        ("git::ssh://h.example/a.git?sshkey=hunter2", "must not contain a password"),
    ] {
        let error = described(text);
        assert!(error.contains(expected) && !error.contains("hunter2"), "{text}: {error}");
    }
}

#[test]
fn a_bare_version_in_a_configuration_is_exact() {
    let accepts = |text, version: &str| {
        terraform_constraint(text).expect("valid").accepts(&version.parse().expect("valid"))
    };
    assert!(
        accepts("6.1", "6.1.0")
            && !accepts("6.1", "6.1.1")
            && accepts("", "1.0.0")
            && accepts("~> 6.1", "6.9.0")
    );
}

#[test]
fn a_constraint_of_one_part_limits_a_provider_but_not_a_module() {
    let version = "6.1.0".parse().expect("valid");
    assert!(!terraform_constraint("~> 5").expect("valid").accepts(&version));
    for (text, expected) in [("~> 5", true), ("~>5, < 6", false), ("~> 7", false), ("~> 5.0", false)] {
        assert_eq!(module_constraint(text).expect("valid").accepts(&version), expected, "{text}");
    }
}
