//! The logins of managed clusters. Each runs the credential program that its cloud writes into a kubeconfig.

use super::target::{text, unusable};
use crate::failure::Failure;
use formwork_core_model::Json;
use serde_json::json;

/// The application that all AKS clusters with managed Microsoft Entra integration accept tokens for.
const AKS_SERVER_ID: &str = "6dae42f8-4368-4678-94ff-3960e28e3630";

/// Builds the `exec` entry of a kubeconfig's user, which runs the credential program of the cloud `kind`.
pub(super) fn exec(kind: &str, auth: &Json, server: &str) -> Result<Json, Failure> {
    let required =
        |key: &str| text(auth, key)?.ok_or_else(|| unusable(format!("the target has no `Auth.{key}`")));
    // The fixed command line, the options from the target, and what the hint tells the user to install.
    let (words, options, package) = match kind {
        "EKS" => {
            let region = text(auth, "Region")?.or_else(|| eks_region(server));
            let options = vec![
                ("cluster-name", Some(required("ClusterName")?)),
                ("region", region),
                ("profile", text(auth, "Profile")?),
                ("role-arn", text(auth, "RoleArn")?),
            ];
            ("aws eks get-token --output=json".to_owned(), options, "the AWS CLI")
        }
        "GKE" => ("gke-gcloud-auth-plugin".to_owned(), Vec::new(), "it with `gcloud components install`"),
        "AKS" => {
            let words = format!("kubelogin get-token --login=azurecli --server-id={AKS_SERVER_ID}");
            (words, Vec::new(), "it with `az aks install-cli`")
        }
        "OCI" => {
            let options =
                vec![("cluster-id", Some(required("ClusterOcid")?)), ("region", text(auth, "Region")?)];
            ("oci ce cluster generate-token".to_owned(), options, "the OCI CLI")
        }
        other => return Err(unsupported(other)),
    };
    let mut words: Vec<String> = words.split(' ').map(str::to_owned).collect();
    for (name, value) in options {
        let Some(value) = value else { continue };
        // These programs read a value such as `file://…` from that file.
        if value.contains("://") {
            return Err(unusable(format!("the target's {name} may not be a URL")));
        }
        // The others become parts of host names and paths.
        let is_identity = matches!(name, "profile" | "role-arn");
        if !is_identity && !value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
            return Err(unusable(format!(
                "the target's {name} may have only letters, digits, `.`, `_` and `-`"
            )));
        }
        words.push(format!("--{name}={value}"));
    }
    Ok(json!({
        "apiVersion": "client.authentication.k8s.io/v1beta1",
        "command": words[0],
        "args": words[1..],
        "installHint": format!("Install {package}, or use `EndpointAuth` with a token"),
    }))
}

/// The failure for a type of authentication that the plugin does not have.
pub(super) fn unsupported(kind: &str) -> Failure {
    unusable(format!(
        "the authentication type `{kind}` is not supported: use `Kubeconfig`, `InCluster`, `Endpoint`, `EKS`, `GKE`, \
         `AKS`, `OCI` or `OVH`"
    ))
}

/// The region in an endpoint such as `https://ID.gr7.eu-west-1.eks.amazonaws.com`.
fn eks_region(server: &str) -> Option<&str> {
    server.split_once(".eks.amazonaws.com")?.0.rsplit_once('.').map(|(_, region)| region)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(kind: &str, auth: &Json) -> String {
        let exec = match exec(kind, auth, "https://A1.gr7.eu-west-1.eks.amazonaws.com") {
            Ok(exec) => exec,
            Err(failure) => return failure.message,
        };
        let words = std::iter::once(&exec["command"]).chain(exec["args"].as_array().into_iter().flatten());
        words.filter_map(Json::as_str).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn each_cloud_has_its_program() {
        let eks = "aws eks get-token --output=json --cluster-name=web --region=";
        assert_eq!(line("EKS", &json!({"ClusterName": "web"})), format!("{eks}eu-west-1"));
        assert_eq!(
            line("EKS", &json!({"ClusterName": "web", "Region": "us-east-2"})),
            format!("{eks}us-east-2")
        );
        assert_eq!(line("GKE", &json!({})), "gke-gcloud-auth-plugin");
        assert_eq!(
            line("AKS", &json!({})),
            format!("kubelogin get-token --login=azurecli --server-id={AKS_SERVER_ID}")
        );
        assert_eq!(
            line("OCI", &json!({"ClusterOcid": "ocid1.a"})),
            "oci ce cluster generate-token --cluster-id=ocid1.a"
        );
    }

    #[test]
    fn eks_logs_in_with_a_profile_and_a_role() {
        let auth =
            json!({"ClusterName": "web", "Profile": "prod/admin", "RoleArn": "arn:aws:iam::1:role/ci"});
        assert!(line("EKS", &auth).ends_with(" --profile=prod/admin --role-arn=arn:aws:iam::1:role/ci"));
    }

    #[test]
    fn a_name_must_be_there_and_be_plain() {
        assert_eq!(line("EKS", &json!({})), "the target has no `Auth.ClusterName`");
        assert!(line("EKS", &json!({"ClusterName": "file://name.txt"})).contains("may not be a URL"));
        assert!(line("EKS", &json!({"ClusterName": "a/b"})).contains("may have only letters"));
    }
}
