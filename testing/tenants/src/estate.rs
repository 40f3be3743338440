//! The stacks, targets, policies and files that production has, and that the developer gets anew for each seed.

use crate::Error;
use crate::api::Reply;
use crate::forma::{self, FILE, Forma, LONG, PASSWORD};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// The value that requests use. They never hold a marker, so a response cannot merely repeat one.
pub(crate) const ORDINARY: &str = "ordinary";

/// | Label | Part |
/// |---|---|
/// | `shop` | A stack with the drifted file `conf`, the password `db` and its copy `pw`, two outputs and policies |
/// | `old` | A stack with the file `spare`, on which nothing depends |
/// | `files` | The target of both. It also has the unmanaged file `found` |
/// | `idle` | A target that no stack uses, whose root is a link; and a named policy that no stack uses |
/// | `life` | The named policy of `shop` |
#[derive(Clone)]
pub(crate) struct Estate {
    prefix: String,
    suffix: &'static str,
    /// The directory that has its targets' roots.
    pub(crate) home: PathBuf,
    /// The operation that applied it.
    pub(crate) operation: String,
}

impl Estate {
    pub(crate) fn production(sites: &Path) -> Self {
        Self { prefix: String::new(), suffix: "prod", home: sites.join("prod"), operation: String::new() }
    }

    pub(crate) fn of_seed(sites: &Path, seed: u64) -> Self {
        let home = sites.join(format!("s{seed}"));
        Self { prefix: format!("s{seed}-"), suffix: "dev", home, operation: String::new() }
    }

    pub(crate) fn label(&self, name: &str) -> String {
        format!("{}{name}-{}", self.prefix, self.suffix)
    }

    pub(crate) fn has(&self, declaration: &Value) -> bool {
        declaration["Label"]
            .as_str()
            .is_some_and(|label| label.starts_with(&self.prefix) && label.ends_with(self.suffix))
    }

    /// The root of `files`.
    pub(crate) fn root(&self) -> PathBuf {
        self.home.join("files")
    }

    pub(crate) fn files_target(&self) -> Value {
        forma::local_target(&self.label("files"), &self.root())
    }

    pub(crate) fn idle_target(&self) -> Value {
        forma::local_target(&self.label("idle"), &self.home.join("idle"))
    }

    /// A reference to the content of `conf`.
    pub(crate) fn setting(&self) -> Value {
        forma::reference([&self.label("shop"), FILE, "conf", "content"])
    }

    pub(crate) fn password(&self) -> Value {
        forma::reference([&self.label("shop"), PASSWORD, "db", "value"])
    }

    /// The stack `shop`, with its target and its named policy.
    pub(crate) fn shop(&self, value: &str) -> Forma {
        let [stack, target, life] = ["shop", "files", "life"].map(|name| self.label(name));
        let policies = [forma::policy_reference(&life), forma::auto_reconcile()];
        let mut shop = Forma {
            stacks: vec![
                json!({ "Label": stack, "Description": value, "Policies": policies, "Outputs": { "setting": value, "password": self.password() } }),
            ],
            targets: vec![self.files_target()],
            policies: vec![forma::named_ttl(&life, LONG)],
            ..Forma::default()
        };
        shop.file([&stack, &target, "conf"], value);
        shop.add([&stack, &target, PASSWORD, "db"], json!({ "length": 24, "special": false }));
        shop.file([&stack, &target, "pw"], self.password());
        shop
    }

    pub(crate) fn whole(&self, value: &str) -> Forma {
        let mut whole = self.shop(value);
        whole.stacks.push(json!({ "Label": self.label("old") }));
        whole.targets.push(self.idle_target());
        whole.policies.push(forma::named_ttl(&self.label("idle"), LONG));
        whole.file([&self.label("old"), &self.label("files"), "spare"], value);
        whole
    }

    pub(crate) fn make_directories(&self) -> Result<(), Error> {
        for name in ["files/below", "empty", "site"] {
            fs::create_dir_all(self.home.join(name))?;
        }
        Ok(symlink("empty", self.home.join("idle"))?)
    }

    /// Completes it after the apply of [`whole`](Self::whole), with the changes that are made by hand.
    pub(crate) fn applied(&mut self, reply: &Reply, value: &str) -> Result<(), Error> {
        self.operation = reply.string("/command_id")?;
        fs::write(self.root().join("conf"), format!("{value}, changed by hand"))?;
        Ok(fs::write(self.root().join("found"), value)?)
    }
}

/// A deployed formation.
#[derive(Clone, Default)]
pub(crate) struct Formation {
    pub(crate) id: String,
    /// The hash of a saved plan that updates it; empty if there is none.
    pub(crate) plan: String,
}

/// A template with the target `Here` and one file.
pub(crate) fn template(root: &Path, value: &str) -> Value {
    json!({
        "resources": {
            "Here": { "type": "target", "properties": { "namespace": "LOCAL", "config": { "Root": root } } },
            "Page": { "type": FILE, "target": "Here", "properties": { "path": "page", "content": value } },
        },
        "outputs": { "Page": { "ref_attr": "Page.content" } },
    })
}
