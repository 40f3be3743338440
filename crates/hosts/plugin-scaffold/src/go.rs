//! The source of the Go SDK, which is built into the binary, and the files of a new Go plugin.

use crate::{File, Name, Source, TUTORIAL, VENDORED, vendored};
use std::path::{Path, PathBuf};

/// The files below a directory, by their paths in it.
macro_rules! embedded {
    ($directory:literal: $($path:literal)*) => {
        &[$(($path, include_str!(concat!($directory, $path)))),*]
    };
}

/// The SDK without its tests.
const SDK: &[(&str, &str)] = embedded! { "../../../../sdk/go/":
    "model/go.mod"
    "model/model.go"
    "plugin/go.mod"
    "plugin/go.sum"
    "plugin/internal/bridge/bridge.go"
    "plugin/internal/bridge/errors.go"
    "plugin/internal/bridge/progress.go"
    "plugin/internal/bridge/query.go"
    "plugin/internal/bridge/unfinished.go"
    "plugin/internal/rpc/rpc.go"
    "plugin/internal/wire/codec.go"
    "plugin/internal/wire/messages.go"
    "plugin/observability.go"
    "plugin/plugin.go"
    "plugin/resource/codes.go"
    "plugin/resource/resource.go"
    "plugin/sdk/log.go"
    "plugin/sdk/sdk.go"
    "plugin/sdk/stop.go"
};

/// The Go source of a new plugin. Its manifest, schema and scenarios are the tutorial's.
const TEMPLATE: &[(&str, &str)] =
    embedded! { "../../../../sdk/go/template/": "go.mod" "go.sum" "main.go" "plugin.go" "plugin_test.go" };

/// The files that only a plugin outside of this repository has.
const OWN: [(&str, &str); 3] = [
    (".github/workflows/ci.yml", concat!(include_str!("go-ci.yml.txt"), include_str!("pack.yml.txt"))),
    (".gitignore", "/bin\n/dist\n"),
    (
        "README.md",
        concat!(
            include_str!("README.md.txt"),
            include_str!("go-develop.md.txt"),
            include_str!("publish.md.txt")
        ),
    ),
];

/// The prefix of the module paths that the SDK declares.
const MODULE_PREFIX: &str = "github.com/platform-engineering-labs/formae/pkg";

/// The files of the Go SDK, by path.
pub fn go_sdk() -> Vec<File> {
    let licence = ("LICENSE", include_str!("../../../../LICENSE"));
    let file = |(path, text): &(&str, &str)| File { path: (*path).to_owned(), text: (*text).to_owned() };
    std::iter::once(&licence).chain(SDK).map(file).collect()
}

/// The modules of a copy of the SDK in `directory`: the path and the directory of each.
pub fn go_sdk_modules(directory: &Path) -> [(String, PathBuf); 2] {
    ["model", "plugin"].map(|module| (format!("{MODULE_PREFIX}/{module}"), directory.join(module)))
}

/// The files of a new Go plugin, by path. Unless it uses a checkout, it has its own copy of the SDK.
pub fn go_files(name: &Name, source: &Source) -> Vec<File> {
    // Everything of the tutorial's plugin but its Rust code.
    let shared = TUTORIAL.iter().filter(|(path, _)| !path.starts_with("src/") && !path.starts_with("tests/"));
    let named = |(path, text): &(&str, &str)| File { path: name.apply_to(path), text: name.apply_to(text) };
    let mut files: Vec<File> = shared.chain(TEMPLATE).chain(&OWN).map(named).collect();
    // Go treats the target of a `replace` directive as a directory only if it begins with `./`, `../` or `/`.
    let sdk = match source {
        Source::Bundled => Path::new(".").join(VENDORED),
        Source::Checkout(root) => root.join("sdk/go"),
    };
    // Point the template's `replace` directives at the SDK.
    for file in files.iter_mut().filter(|file| file.path == "go.mod") {
        for (module, directory) in go_sdk_modules(&sdk) {
            let in_template = format!("=> ..{}", &module[MODULE_PREFIX.len()..]);
            file.text = file.text.replace(&in_template, &format!("=> {:?}", directory.to_string_lossy()));
        }
    }
    if *source == Source::Bundled {
        files.extend(go_sdk().into_iter().map(vendored));
    }
    files.sort_by(|left, right| left.path.cmp(&right.path));
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(root: &Path, within: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(root.join(within)).unwrap();
        let paths = entries.map(|entry| within.join(entry.unwrap().file_name()));
        let below = |path: PathBuf| {
            if root.join(&path).is_dir() { sources(root, &path) } else { vec![path.display().to_string()] }
        };
        paths.flat_map(below).filter(|path| !path.ends_with("_test.go")).collect()
    }

    #[test]
    fn every_source_file_of_the_sdk_is_built_in() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../sdk/go");
        let mut on_disk = ["model", "plugin"].map(|module| sources(&root, Path::new(module))).concat();
        on_disk.sort();
        assert_eq!(SDK.iter().map(|(path, _)| *path).collect::<Vec<_>>(), on_disk);
    }

    #[test]
    fn a_go_plugin_uses_its_own_copy_of_the_sdk_or_a_checkout() {
        let name = Name::parse("my-cloud").unwrap();
        for (source, sdk) in [
            (Source::Bundled, "./third_party/formwork-sdk"),
            (Source::Checkout("../form work".into()), "../form work/sdk/go"),
        ] {
            let files = go_files(&name, &source);
            let module = &files.iter().find(|file| file.path == "go.mod").unwrap().text;
            assert!(module.starts_with("module formwork-plugin-my-cloud\n"), "{module}");
            assert!(module.contains(&format!("pkg/plugin => \"{sdk}/plugin\"\n")), "{module}");
            assert!(module.contains(&format!("pkg/model => \"{sdk}/model\"\n")), "{module}");
            let has_copy = files.iter().any(|file| file.path.starts_with(VENDORED));
            assert_eq!(has_copy, source == Source::Bundled);
            assert!(files.iter().all(|file| !file.text.contains("NOTES")));
        }
    }
}
