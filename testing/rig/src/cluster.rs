//! A Kubernetes control plane without nodes: etcd, the API server and the controller manager. No pod runs.

use crate::server::{Servers, free_ports, listens, with_retry};
use crate::{Part, RigError, or_skip, output_of};
use base64::Engine as _;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair,
};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// None of these knows of clouds or storage.
const CONTROLLERS: &str = "namespace,garbagecollector,serviceaccount,serviceaccount-token,root-ca-cert-publisher,\
    clusterrole-aggregation,deployment,replicaset,statefulset,daemonset,job,resourcequota,pvc-protection,pv-protection";

/// Makes a Go program collect garbage less often, which trades memory for processor time.
const HEAP_GROWTH: [(&str, &str); 1] = [("GOGC", "400")];

/// A running cluster. It stops when this is dropped.
#[derive(Debug)]
pub struct Cluster {
    servers: Servers,
    prefix: PathBuf,
    port: u16,
    token: String,
}

impl Cluster {
    /// Starts an empty cluster of a minor version, such as 34.
    pub fn start(minor: u8) -> Result<Self, RigError> {
        let prefix = Part::Kubernetes(minor).locate()?;
        with_retry(|| {
            let [port, etcd, peer] = free_ports()?;
            let token = base64::engine::general_purpose::URL_SAFE_NO_PAD
                .encode(&KeyPair::generate()?.public_key_raw()[1..25]);
            let mut cluster = Self { servers: Servers::new()?, prefix: prefix.clone(), port, token };
            cluster.write_credentials()?;
            cluster.start_etcd(etcd, peer)?;
            cluster.start_api_server(etcd)?;
            cluster.start_controllers()?;
            Ok(cluster)
        })
    }

    /// The cluster of a minor version that the tests of one program share; `None` if the test is to be skipped.
    pub fn shared(minor: u8) -> Option<&'static Self> {
        static SHARED: [OnceLock<Cluster>; 256] = [const { OnceLock::new() }; 256];
        or_skip(Part::Kubernetes(minor).locate())?;
        let start = || Self::start(minor).unwrap_or_else(|error| panic!("{error}"));
        Some(SHARED[usize::from(minor)].get_or_init(start))
    }

    /// Holds `kubeconfig`, the logs, and in PEM `ca.crt`, `ca.key`, `server.crt` and `server.key` (for 127.0.0.1, which a
    /// webhook can use too), and an administrator's `client.crt` and `client.key`.
    pub fn directory(&self) -> &Path {
        self.servers.directory()
    }

    /// A kubeconfig with one context, `test`, which uses [`Self::token`].
    pub fn kubeconfig(&self) -> PathBuf {
        self.directory().join("kubeconfig")
    }

    /// The API server's address.
    pub fn endpoint(&self) -> String {
        format!("https://127.0.0.1:{}", self.port)
    }

    /// An administrator's bearer token.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// `kubectl` for this cluster, without arguments.
    pub fn kubectl_command(&self) -> Command {
        let mut command = Command::new(self.prefix.join("bin/kubectl"));
        crate::close_environment(&mut command, self.directory()).env("KUBECONFIG", self.kubeconfig());
        command.envs(HEAP_GROWTH);
        command
    }

    /// Runs `kubectl`, which must succeed, and returns its standard output.
    pub fn kubectl(&self, arguments: &[&str]) -> Result<String, RigError> {
        output_of(self.kubectl_command().args(arguments))
    }

    /// Runs `kubectl` with arguments that are separated by spaces, and with `--filename` for a manifest.
    pub fn kubectl_on(&self, line: &str, manifest: &str) -> Result<String, RigError> {
        let file = tempfile::NamedTempFile::new_in(self.directory())?;
        std::fs::write(&file, manifest)?;
        output_of(self.kubectl_command().args(line.split(' ')).arg("--filename").arg(file.path()))
    }

    /// What `kubectl get` shows in a namespace, such as `deployment/web` or `pods`; null for a missing object.
    pub fn get(&self, namespace: &str, what: &str) -> Result<serde_json::Value, RigError> {
        let options = ["--ignore-not-found", "--show-managed-fields", "--output=json"];
        let shown = self.kubectl(&[&["get", what, "--namespace", namespace], &options[..]].concat())?;
        Ok(serde_json::from_str(&shown).unwrap_or_default())
    }

    fn write_credentials(&self) -> Result<(), RigError> {
        let write = |name: &str, text: &str| std::fs::write(self.directory().join(name), text);
        // A separate CA, since rustls rejects a server certificate that is its own CA.
        let mut ca = named("test-ca", &[])?;
        let ca_key = KeyPair::generate()?;
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca_pem = ca.self_signed(&ca_key)?.pem();
        write("ca.crt", &ca_pem)?;
        write("ca.key", &ca_key.serialize_pem())?;
        let issuer = Issuer::new(ca, ca_key);
        let mut server = named("apiserver", &["127.0.0.1", "localhost"])?;
        server.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        let mut client = named("admin", &[])?;
        client.distinguished_name.push(DnType::OrganizationName, "system:masters");
        client.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
        for (name, parameters) in [("server", server), ("client", client)] {
            let key = KeyPair::generate()?;
            write(&format!("{name}.crt"), &parameters.signed_by(&key, &issuer)?.pem())?;
            write(&format!("{name}.key"), &key.serialize_pem())?;
        }
        let accounts = KeyPair::generate()?;
        write("accounts.key", &accounts.serialize_pem())?;
        write("accounts.pub", &accounts.public_key_pem())?;
        let endpoint = self.endpoint();
        let token = &self.token;
        write("tokens.csv", &format!("{token},admin,admin,system:masters\n"))?;
        let ca = base64::engine::general_purpose::STANDARD.encode(ca_pem);
        let kubeconfig = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: test\n\
             clusters: [{{ name: test, cluster: {{ server: \"{endpoint}\", certificate-authority-data: \"{ca}\" }} }}]\n\
             users: [{{ name: admin, user: {{ token: \"{token}\" }} }}]\n\
             contexts: [{{ name: test, context: {{ cluster: test, user: admin }} }}]\n"
        );
        Ok(write("kubeconfig", &kubeconfig)?)
    }

    fn start_etcd(&mut self, port: u16, peer: u16) -> Result<(), RigError> {
        let client = format!("http://127.0.0.1:{port}");
        let peer = format!("http://127.0.0.1:{peer}");
        let arguments = format!(
            "--name test --data-dir etcd --logger zap --log-level warn \
             --listen-client-urls {client} --advertise-client-urls {client} \
             --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} --initial-cluster test={peer}"
        );
        self.servers.start_with(&self.prefix, "etcd", &arguments, &HEAP_GROWTH)?;
        self.servers.wait_until(|| listens(port))
    }

    fn start_api_server(&mut self, etcd: u16) -> Result<(), RigError> {
        // The endpoint reconciler rejects a loopback address. With aggregator routing, a webhook that names a Service is
        // looked up in that Service's endpoints, of which there are none, and is never dialled at its cluster IP.
        let port = self.port;
        let endpoint = self.endpoint();
        let arguments = format!(
            "--etcd-servers http://127.0.0.1:{etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
             --external-hostname 127.0.0.1 --secure-port {port} --endpoint-reconciler-type none \
             --enable-aggregator-routing --allow-privileged --service-cluster-ip-range 10.0.0.0/24 --cert-dir . \
             --tls-cert-file server.crt --tls-private-key-file server.key --client-ca-file ca.crt \
             --token-auth-file tokens.csv --authorization-mode RBAC --service-account-issuer {endpoint} \
             --service-account-key-file accounts.pub --service-account-signing-key-file accounts.key --profiling=false"
        );
        self.servers.start_with(&self.prefix, "kube-apiserver", &arguments, &HEAP_GROWTH)?;
        self.servers.wait_until(|| listens(port))?;
        self.wait_for("/readyz")
    }

    fn start_controllers(&mut self) -> Result<(), RigError> {
        // With port 0 it listens nowhere.
        let arguments = format!(
            "--kubeconfig kubeconfig --bind-address 127.0.0.1 --secure-port 0 --leader-elect=false \
             --controllers {CONTROLLERS} --root-ca-file ca.crt --service-account-private-key-file accounts.key \
             --flex-volume-plugin-dir flex"
        );
        self.servers.start_with(&self.prefix, "kube-controller-manager", &arguments, &HEAP_GROWTH)?;
        self.wait_for("/api/v1/namespaces/default/serviceaccounts/default")
    }

    fn wait_for(&mut self, path: &str) -> Result<(), RigError> {
        let mut kubectl = self.kubectl_command();
        kubectl.args(["get", "--request-timeout=5s", "--raw", path]);
        self.servers.wait_until(|| output_of(&mut kubectl).is_ok())
    }
}

fn named(name: &str, hosts: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters =
        CertificateParams::new(hosts.iter().map(|&host| host.to_owned()).collect::<Vec<_>>())?;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    Ok(parameters)
}
