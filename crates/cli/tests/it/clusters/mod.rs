//! The K8S plugin through the binary, on real API servers. `kubectl` judges the results.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod bad_input;
mod capabilities;
mod chart_failures;
mod chart_lookups;
mod chart_removal;
mod chart_upgrades;
mod chart_waiting;
mod charts;
mod contents;
mod drift;
mod kubernetes_schema;
mod kubernetes_versions;
mod lifecycle;
mod logins;
mod operators;
mod sources;
mod true_drift;
mod webhook;

use crate::common::{Home, Ran};
use formwork_rig::{Cluster, Prepared, renew_project_id};
use serde_json::Value;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Makes a test of each function for each tested version. The plugin's own tests run on both versions in CI.
macro_rules! on_each_version {
    ($($test:ident),* $(,)?) => {
        super::on_each_version!(@version v1_30 30 true $($test)*);
        super::on_each_version!(@version v1_34 34 false $($test)*);
    };
    (@version $module:ident $minor:literal $is_slow:tt $($test:ident)*) => {
        mod $module {
            $(#[test]
            #[cfg_attr($is_slow, ignore = "`cargo xtask release slow-tests` runs it on this version")]
            fn $test() {
                let Some(project) = super::Project::new($minor) else { return };
                super::$test(&project);
            })*
        }
    };
}
use on_each_version;

const MODULES: [&str; 9] = [
    "apiextensions/CustomResourceDefinition",
    "apps/Deployment",
    "apps/StatefulSet",
    "batch/Job",
    "core/ConfigMap",
    "core/Namespace",
    "core/Secret",
    "custom/CustomResource",
    "k8s",
];

/// A project whose target is a shared cluster, in which it has a namespace.
struct Project {
    home: Home,
    cluster: &'static Cluster,
    minor: u8,
    namespace: String,
}

impl Project {
    fn new(minor: u8) -> Option<Self> {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let cluster = Cluster::shared(minor)?;
        let namespace = format!("case-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        cluster.kubectl(&["create", "namespace", &namespace]).unwrap();
        let mut home = Home::new();
        // Relative, as kubectl allows.
        std::fs::copy(cluster.kubeconfig(), home.path().join("kubeconfig")).unwrap();
        home.set("KUBECONFIG", "missing:kubeconfig");
        let prepared = Prepared::shared("project with k8s and local", |directory| {
            let project = directory.join("project").display().to_string();
            Home::new().run(&["project", "init", &project, "--include", "k8s", "--include", "local"]).ok();
            Ok(())
        });
        prepared.unwrap().copy("project/.", home.path()).unwrap();
        renew_project_id(home.path()).unwrap();
        Some(Self { home, cluster, minor, namespace })
    }

    /// Writes a forma with one target and these resources.
    fn declare(&self, resources: &str) {
        self.declare_all(&format!("{}\n{resources}", self.target("cluster", "")));
    }

    fn target(&self, label: &str, auth: &str) -> String {
        let minor = self.minor;
        format!(
            r#"new formae.Target {{ label = "{label}"; config = new k8s.Config {{ kubernetesVersion = "1.{minor}"{auth} }} }}"#
        )
    }

    /// Writes a forma with these targets and resources. `<NS>` stands for the namespace's name: no random
    /// token or certificate contains that.
    fn declare_all(&self, members: &str) {
        let mut lines = vec!["amends \"@formae/forma.pkl\"".to_owned()];
        let imports = ["@formae/formae", "@local/fs", "@local/target"].map(str::to_owned);
        let used = MODULES.iter().filter(|module| members.contains(module.rsplit('/').next().unwrap()));
        let modules = used.map(|module| format!("@k8s/v1.{}/{module}", self.minor));
        lines.extend(imports.into_iter().chain(modules).map(|module| format!("import \"{module}.pkl\"")));
        lines.extend(members.contains("helm.Chart").then(|| "import \"@k8s/helm.pkl\"".to_owned()));
        lines.push(format!("forma {{\nnew formae.Stack {{ label = \"s\" }}\n{members}\n}}\n"));
        self.home.write("main.pkl", lines.join("\n").replace("<NS>", &self.namespace));
    }

    /// Turns manifests into the forma, with more flags of `import manifests`.
    fn import(&self, manifests: &str, flags: &str) {
        self.home.write("app.yaml", manifests.replace("<NS>", &self.namespace));
        let line =
            format!("import manifests app.yaml --namespace {} --stack s --yes {flags}", self.namespace);
        self.run(line.trim_end()).ok();
    }

    /// Starts an apply or a destroy.
    fn start(&self, command: &str) -> std::process::Child {
        self.home.command(&[command, "--yes"]).spawn().unwrap()
    }

    /// `main.pkl:N` for the first line that has a text.
    fn line_of(&self, text: &str) -> String {
        let source = std::fs::read_to_string(self.home.path().join("main.pkl")).unwrap();
        format!("main.pkl:{}", source.lines().position(|line| line.contains(text)).unwrap() + 1)
    }

    fn run(&self, line: &str) -> Ran {
        self.home.run(&line.split(' ').collect::<Vec<_>>())
    }

    fn apply(&self) -> Ran {
        self.run("apply --yes")
    }

    #[track_caller]
    fn assert_plans_nothing(&self) {
        self.run("plan --detailed-exitcode").ok();
    }

    /// Runs `kubectl` in the namespace, with arguments that are separated by spaces.
    fn kubectl(&self, line: &str) -> String {
        let arguments: Vec<&str> =
            ["--namespace", &self.namespace].into_iter().chain(line.split(' ')).collect();
        self.cluster.kubectl(&arguments).unwrap()
    }

    fn get(&self, what: &str) -> Value {
        self.cluster.get(&self.namespace, what).unwrap()
    }
}

/// The ConfigMap `name` with more members.
fn config_map(name: &str, members: &str) -> String {
    format!(
        r#"new ConfigMap.ConfigMap {{ label = "{name}"; metadata {{ name = "{name}"; namespace = "<NS>" }}
  {members}
}}"#
    )
}

/// The Deployment `web`, with more members of the resource, its spec and its container.
fn deployment(resource: &str, spec: &str, container: &str) -> String {
    format!(
        r#"new Deployment.Deployment {{
  label = "web"
  metadata {{ name = "web"; namespace = "<NS>" }}
  {resource}
  spec {{
    {spec}
    selector {{ matchLabels {{ ["app"] = "web" }} }}
    template {{
      metadata {{ labels {{ ["app"] = "web" }} }}
      spec {{ containers {{ new k8s.Container {{
        name = "web"
        {container}
      }} }} }}
    }}
  }}
}}"#
    )
}

fn container(workload: &Value) -> &Value {
    &workload["spec"]["template"]["spec"]["containers"][0]
}

#[track_caller]
fn assert_shows(ran: &Ran, texts: &[&str]) {
    let shown = ran.shown();
    for text in texts {
        assert!(shown.contains(text), "`{text}` is not in:\n{shown}");
    }
}
