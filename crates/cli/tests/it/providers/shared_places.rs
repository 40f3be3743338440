//! Dev and prod in one cluster or account, where prod guards only its own objects.

use formwork_rig::{Cluster, Moto, Project, Terraform, or_skip};
use std::path::Path;

const INSIDE: &str = "is inside one of its objects";

/// A project whose stacks each have a target of their own.
struct SharedPlace {
    project: Project,
    imports: &'static [&'static str],
}

impl SharedPlace {
    fn apply(&self, stack: &str, config: &str, resources: &str) -> Result<String, String> {
        let imports = self.imports.join("\"\nimport \"");
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "{imports}"
forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "{stack}"; config = {config} }}
  {resources}
}}"#
        );
        std::fs::write(self.project.directory().join(format!("{stack}.pkl")), forma).expect("a forma");
        self.project.run(&format!("apply {stack}.pkl --yes")).map_err(|error| format!("{error:#}"))
    }

    fn guard(&self, config: &str, resources: &str) {
        self.apply("prod", config, resources).expect("prod is applied");
        self.project.run("review require --stack prod --covers objects").expect("prod is guarded");
    }

    #[track_caller]
    fn refuses(&self, config: &str, resources: &str, reason: &str) {
        let error = self.apply("side", config, resources).expect_err("it needs approval");
        assert!(error.contains("Approval is required") && error.contains(reason), "{error}");
    }
}

fn formwork() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_formwork"))
}

#[test]
fn dev_changes_its_own_namespace_and_not_that_of_prod() {
    let Some(cluster) = Cluster::shared(34) else { return };
    let variables =
        ["KUBECONFIG", "KUBE_CONFIG_PATH"].map(|name| (name, cluster.kubeconfig().display().to_string()));
    let Some(project) = or_skip(Project::new(formwork(), &["kubernetes"], &variables)) else { return };
    project.run("init . --include k8s").unwrap();
    let imports = &[
        "@k8s/v1.34/k8s.pkl",
        "@k8s/v1.34/core/Namespace.pkl",
        "@k8s/v1.34/core/ConfigMap.pkl",
        "@tfkubernetes/tfkubernetes.pkl",
        "@tfkubernetes/config/map_v1.pkl",
        "@tfkubernetes/namespace/v1.pkl",
    ];
    let place = SharedPlace { project, imports };
    let config = r#"new k8s.Config { kubernetesVersion = "1.34" }"#;
    let site = |name: &str| {
        format!(
            r#"local space = new Namespace.Namespace {{ label = "space"; metadata {{ name = "{name}" }} }}
  space
  new ConfigMap.ConfigMap {{ label = "map"; metadata {{ name = "settings"; namespace = space.res.name }} }}"#
        )
    };
    place.guard(config, &site("narrow-prod"));
    place.apply("dev", config, &site("narrow-dev")).unwrap();

    let body = r#"{ label = "map"; metadata { name = "other"; namespace = "narrow-prod" } }"#;
    place.refuses(config, &format!("new ConfigMap.ConfigMap {body}"), INSIDE);
    place.refuses("new tfkubernetes.Config {}", &format!("new map_v1.MapV1 {body}"), INSIDE);
    let import = r#"new v1.V1 { label = "it"; formwork { importId = "narrow-prod" }; metadata { name = "narrow-prod" } }"#;
    place.refuses("new tfkubernetes.Config {}", import, "would change one of its objects");
    place.project.run("destroy dev.pkl --yes").unwrap();
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_dev_reuses_names_in_another_region_and_writes_only_to_its_own_bucket() {
    let Some(moto) = or_skip(Moto::start()) else { return };
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let mut variables = moto.variables().to_vec();
    variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
    let Some(project) = or_skip(Project::new(formwork(), &["aws"], &variables)) else { return };
    let module = project.directory().join("upload");
    std::fs::create_dir(&module).unwrap();
    let code = "resource \"aws_s3_object\" \"it\" {\n  bucket = \"shop-prod\"\n  key = \"other\"\n}\n";
    std::fs::write(module.join("main.tf"), code).unwrap();
    project.run("module add ./upload").unwrap();
    let imports = &[
        "@tfaws/tfaws.pkl",
        "@tfaws/s3/bucket.pkl",
        "@tfaws/s3/object.pkl",
        "@tfaws/sns/topic.pkl",
        "@modules/upload.pkl",
    ];
    let place = SharedPlace { project, imports };
    let [east, west] = ["us-east-1", "us-west-2"]
        .map(|region| format!(r#"new tfaws.Config {{ region = "{region}"; s3UsePathStyle = true; skipMetadataApiCheck = "true" }}"#));
    let site = |name: &str| {
        format!(
            r#"local files = new bucket.Bucket {{ label = "files"; bucket = "{name}" }}
  files
  new object.Object {{ label = "page"; bucket = files.res.id; key = "page" }}
  new topic.Topic {{ label = "orders"; name = "orders" }}"#
        )
    };
    place.guard(&east, &site("shop-prod"));
    place.apply("dev", &west, &site("shop-dev")).unwrap();

    place.refuses(
        &west,
        r#"new object.Object { label = "it"; bucket = "shop-prod"; key = "other" }"#,
        INSIDE,
    );
    place.refuses(&east, r#"new upload.Module { label = "it" }"#, INSIDE);
    place.project.run("destroy dev.pkl --yes").unwrap();
}
