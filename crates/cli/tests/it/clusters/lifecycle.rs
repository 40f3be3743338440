//! Creates, replacements and deletes, and their order.

use super::{Project, assert_shows, config_map, container, deployment};
use crate::common::wait_for;
use serde_json::{Value, json};

super::on_each_version!(
    a_definition_and_its_resource_take_one_apply_and_one_destroy,
    a_target_whose_endpoint_is_not_known_is_not_called,
    a_namespace_and_its_contents_take_one_plan,
    a_changed_job_template_deletes_the_job_first_and_waits,
    a_changed_claim_template_is_a_replacement,
    a_held_namespace_names_its_finalizer,
    a_create_over_anothers_object_fails_and_leaves_it,
    a_failed_rollout_is_fixed_by_the_next_apply,
);

fn a_definition_and_its_resource_take_one_apply_and_one_destroy(project: &Project) {
    let forma = |field: &str| {
        format!(
            r#"new CustomResource.CustomResource {{
  label = "widget"
  apiVersion = "<NS>.example.com/v1"
  kind = "Widget"
  metadata {{ name = "w"; namespace = "<NS>" }}
  spec {{ {field} = 3 }}
}}
new CustomResourceDefinition.CustomResourceDefinition {{
  label = "widgets"
  metadata {{ name = "widgets.<NS>.example.com" }}
  spec {{
    group = "<NS>.example.com"
    scope = "Namespaced"
    names {{ kind = "Widget"; plural = "widgets" }}
    versions = List(new Dynamic {{
      name = "v1"; served = true; storage = true
      schema {{ openAPIV3Schema {{
        type = "object"
        properties {{ spec {{ type = "object"; properties {{ size {{ type = "integer" }}; {more} }} }} }}
      }} }}
    }})
  }}
}}"#,
            more = if field == "size" { String::new() } else { format!("{field} {{ type = \"integer\" }}") },
        )
    };
    let kind = format!("widgets.{}.example.com", project.namespace);
    // The second apply adds a field to the definition and uses it.
    for field in ["size", "weight"] {
        project.declare(&forma(field));
        project.apply().ok();
        assert_eq!(project.get(&format!("{kind}/w"))["spec"], json!({field: 3}));
    }
    project.assert_plans_nothing();
    project.run("destroy --yes").ok();
    assert_eq!(project.get(&format!("customresourcedefinition/{kind}")), Value::Null);
}

fn a_target_whose_endpoint_is_not_known_is_not_called(project: &Project) {
    let cluster = project.cluster;
    let root = project.home.path().display();
    let authority = std::fs::read_to_string(cluster.directory().join("ca.crt")).unwrap();
    // The file stands for a cloud's cluster, whose endpoint is known once it exists.
    let address = cluster.endpoint().replace("https://", "");
    let auth = format!(
        r#"; auth = new k8s.EndpointAuth {{
  endpoint = address.res.content
  certificateAuthority = {authority:?}
  token = formae.value("{}").opaque
}}"#,
        cluster.token()
    );
    let target = project.target("cluster", &auth);
    project.declare_all(&format!(
        r#"local disk = new formae.Target {{ label = "disk"; config = new target.Config {{ root = "{root}" }} }}
local address = new fs.File {{ label = "address"; target = disk.res; path = "address"; content = "{address}" }}
local cluster = {target}
disk
address
cluster
{}"#,
        config_map("a", "target = cluster.res")
    ));
    let plan = project.run("plan").ok();
    assert!(!plan.shown().contains("warning") && !plan.shown().contains("could not"), "{}", plan.shown());
    project.apply().ok();
    assert_eq!(project.get("configmap/a")["metadata"]["name"], "a");
    project.assert_plans_nothing();
}

fn a_namespace_and_its_contents_take_one_plan(project: &Project) {
    project.declare(
        r#"new ConfigMap.ConfigMap { label = "by-name"; metadata { name = "a"; namespace = "<NS>-new" } }
local ns = new Namespace.Namespace { label = "ns"; metadata { name = "<NS>-new" } }
ns
for (n in IntSeq(1, 9)) {
  new ConfigMap.ConfigMap { label = "c\(n)"; metadata { name = "c\(n)"; namespace = ns.res.name }; data { ["n"] = "1" } }
}"#,
    );
    project.apply().ok();
    let namespace = format!("{}-new", project.namespace);
    for name in ["configmap/a", "configmap/c9"] {
        assert!(project.cluster.get(&namespace, name).unwrap().is_object(), "{name}");
    }
    project.assert_plans_nothing();
    // So many objects are read through a list, which must not hide drift.
    project
        .cluster
        .kubectl(&["-n", &namespace, "patch", "configmap/c3", "-p", r#"{"data":{"n":"2"}}"#])
        .unwrap();
    project.cluster.kubectl(&["-n", &namespace, "delete", "configmap/c4"]).unwrap();
    assert_shows(&project.run("plan --detailed-exitcode").exits(10), &["c3", "c4"]);
}

fn a_changed_job_template_deletes_the_job_first_and_waits(project: &Project) {
    let job = |image: &str| {
        format!(
            r#"new Job.Job {{
  label = "job"
  metadata {{ name = "job"; namespace = "<NS>" }}
  spec {{ template {{ spec {{ restartPolicy = "Never"; containers {{ new k8s.Container {{ name = "a"; image = "{image}" }} }} }} }} }}
}}"#
        )
    };
    project.declare(&job("a:1"));
    let applying = project.home.command(&["apply", "--yes"]).spawn().unwrap();
    let finish = |applying, old: &str| {
        let mut pods = String::new();
        wait_for("a new pod", || {
            project.kubectl("get pods --output=name").trim().clone_into(&mut pods);
            !pods.is_empty() && (old.is_empty() || !pods.contains(old))
        });
        project.kubectl(&format!(
            r#"patch {pods} --subresource=status -p {{"status":{{"phase":"Succeeded"}}}}"#
        ));
        (crate::common::finish(applying).ok(), pods)
    };
    let (_, old_pod) = finish(applying, "");
    let old = project.get("job/job");

    project.declare(&job("a:2"));
    let (replaced, _) = finish(project.home.command(&["apply", "--yes"]).spawn().unwrap(), &old_pod);
    assert_shows(&replaced, &["replace", "its dependents are being deleted", "waiting for the job"]);
    let new = project.get("job/job");
    assert_ne!(new["metadata"]["uid"], old["metadata"]["uid"]);
    assert_eq!((&container(&new)["image"], &new["status"]["succeeded"]), (&json!("a:2"), &json!(1)));
    project.assert_plans_nothing();
}

fn a_changed_claim_template_is_a_replacement(project: &Project) {
    let mut uids = Vec::new();
    for (declared, answered) in [("1024Mi", "1Gi"), ("2Gi", "2Gi")] {
        let claims = format!(
            r#"replicas = 0; serviceName = "web"
volumeClaimTemplates {{ new {{
  metadata {{ name = "data" }}
  spec {{ accessModes {{ "ReadWriteOnce" }}; resources {{ requests {{ ["storage"] = "{declared}" }} }} }}
}} }}"#
        );
        project.declare(&deployment("", &claims, r#"image = "web:1""#).replace("Deployment", "StatefulSet"));
        project.apply().ok();
        project.assert_plans_nothing();
        let live = project.get("statefulset/web");
        assert_eq!(
            live["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"],
            answered
        );
        uids.push(live["metadata"]["uid"].clone());
    }
    assert_ne!(uids[0], uids[1]);
}

fn a_held_namespace_names_its_finalizer(project: &Project) {
    project.declare(
        r#"new Namespace.Namespace { label = "ns"; metadata { name = "<NS>-held"; annotations { ["formwork/timeout"] = "0s" } } }"#,
    );
    project.apply().ok();
    let name = format!("{}-held", project.namespace);
    let held = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "held", "namespace": name, "finalizers": ["example.com/hold"]},
    });
    project.cluster.kubectl_on("create", &held.to_string()).unwrap();
    let namespace = || project.get(&format!("namespace/{name}"));
    assert_shows(
        &project.run("destroy --yes").exits(1),
        &["deletes every object in the namespace", "was not deleted"],
    );
    wait_for("the controller to find the finalizer", || namespace().to_string().contains("example.com/hold"));
    assert_shows(&project.run("destroy --yes").exits(1), &["finalizers remaining: example.com/hold"]);
    assert_eq!(
        project.cluster.get(&name, "configmap/held").unwrap()["metadata"]["finalizers"],
        json!(["example.com/hold"])
    );

    project.kubectl(&format!("annotate namespace/{name} --overwrite formwork/timeout=10m"));
    project
        .cluster
        .kubectl_on(r#"patch --type=merge -p {"metadata":{"finalizers":null}}"#, &held.to_string())
        .unwrap();
    project.run("destroy --yes").ok();
    assert_eq!(namespace(), Value::Null);
}

fn a_create_over_anothers_object_fails_and_leaves_it(project: &Project) {
    project.kubectl("create configmap theirs --from-literal=by=them");
    let before = project.get("configmap/theirs");
    project.declare(&[config_map("ours", ""), config_map("theirs", r#"data { ["by"] = "us" }"#)].join("\n"));
    for command in ["apply --yes --on-failure rollback", "apply --yes"] {
        assert_shows(&project.run(command).exits(1), &["ALREADY_EXISTS", &project.line_of("\"theirs\"")]);
    }
    // Deleting the old object would not free the new name.
    let ours = project.get("configmap/ours");
    let renamed = config_map("ours", r#"replaceOrder = "createFirst""#);
    project.declare(&renamed.replace(r#"name = "ours""#, r#"name = "theirs""#));
    assert_shows(&project.apply().exits(1), &["ALREADY_EXISTS"]);
    assert!(ours.is_object());
    assert_eq!(project.get("configmap/ours"), ours);
    project.run("destroy --yes").ok();
    assert_eq!((project.get("configmap/theirs"), project.get("configmap/ours")), (before, Value::Null));
}

fn a_failed_rollout_is_fixed_by_the_next_apply(project: &Project) {
    let version = |replicas, image| {
        project.declare(&deployment(
            "",
            &format!("replicas = {replicas}; progressDeadlineSeconds = 1"),
            image,
        ));
        project.apply()
    };
    version(0, r#"image = "web:1""#).ok();
    let uid = project.get("deployment/web")["metadata"]["uid"].clone();
    let failed = version(1, r#"image = "web:broken""#).exits(1);
    assert_shows(&failed, &["waiting for the", "NOT_READY", "ProgressDeadlineExceeded"]);
    assert_shows(&project.apply().exits(1), &["`web` was not ready when the last apply ended", "NOT_READY"]);
    version(0, r#"image = "web:1""#).ok();
    let live = project.get("deployment/web");
    assert_eq!((&container(&live)["image"], &live["metadata"]["uid"]), (&json!("web:1"), &uid));
}

#[test]
fn a_new_object_that_misses_its_timeout_is_kept_until_the_wait_is_turned_off() {
    let Some(project) = Project::new(34) else { return };
    let declare = |members| {
        let web = deployment(members, "replicas = 1; progressDeadlineSeconds = 1", r#"image = "web:1""#);
        project.declare(&web);
    };
    declare("");
    assert_shows(&project.apply().exits(1), &["NOT_READY"]);
    let uid = project.get("deployment/web")["metadata"]["uid"].clone();
    assert_shows(&project.apply().exits(1), &["1 to update", "NOT_READY"]);
    declare("waitForReady = false");
    project.apply().ok();
    project.assert_plans_nothing();
    assert_eq!(project.get("deployment/web")["metadata"]["uid"], uid);
}

#[test]
fn the_same_name_in_two_clusters_is_two_objects() {
    let (Some(project), Some(old)) = (Project::new(34), formwork_rig::Cluster::shared(30)) else { return };
    old.kubectl(&["create", "namespace", &project.namespace]).unwrap();
    let auth =
        format!(r#"; auth = new k8s.KubeconfigAuth {{ kubeconfig = "{}" }}"#, old.kubeconfig().display());
    let in_cluster = |label: &str| {
        let members = format!(r#"target = {label}.res; data {{ ["in"] = "{label}" }}"#);
        config_map("a", &members).replace(r#"label = "a""#, &format!(r#"label = "in-{label}""#))
    };
    let targets = format!(
        "local one = {}\nlocal two = {}\none\ntwo",
        project.target("one", ""),
        project.target("two", &auth)
    );
    let both = || {
        [project.cluster, old]
            .map(|cluster| cluster.get(&project.namespace, "configmap/a").unwrap()["data"]["in"].clone())
    };
    project.declare_all(&[targets.clone(), in_cluster("one"), in_cluster("two")].join("\n"));
    project.apply().ok();
    assert_eq!(both(), [json!("one"), json!("two")]);
    project.assert_plans_nothing();
    project.declare_all(&[targets, in_cluster("two")].join("\n"));
    project.apply().ok();
    assert_eq!(both(), [Value::Null, json!("two")]);
}

#[test]
fn a_switched_context_does_not_reach_another_clusters_object() {
    let (Some(project), Some(other)) = (Project::new(34), formwork_rig::Cluster::shared(30)) else { return };
    let namespace = &project.namespace;
    other.kubectl(&["create", "namespace", namespace]).unwrap();
    other
        .kubectl(&["create", "configmap", "a", "--namespace", namespace, "--from-literal=v=theirs"])
        .unwrap();
    let theirs = || other.get(namespace, "configmap/a").unwrap()["data"]["v"].clone();
    project.declare(&config_map("a", r#"data { ["v"] = "ours" }"#));
    project.apply().ok();

    std::fs::copy(other.kubeconfig(), project.home.path().join("kubeconfig")).unwrap();
    for line in ["destroy --yes", "apply --yes --force"] {
        assert_shows(&project.run(line).exits(1), &["`cluster` now leads to another cluster", "--take-over"]);
        assert_eq!(theirs(), "theirs");
    }
    // Neither does a new spelling of the target hide the switch.
    let named = format!(
        r#"; auth = new k8s.KubeconfigAuth {{ kubeconfig = "{}/kubeconfig" }}"#,
        project.home.path().display()
    );
    let resource = config_map("a", r#"data { ["v"] = "ours" }"#);
    project.declare_all(&format!("{}\n{resource}", project.target("cluster", &named)));
    assert_shows(&project.run("apply --yes --force").exits(1), &["wrong-cluster", "--readdress cluster"]);
    project.run("apply --yes --force --take-over").ok();
    assert_eq!(theirs(), "ours");
    project.run("destroy --yes").ok();
    assert_eq!(theirs(), Value::Null);
}
