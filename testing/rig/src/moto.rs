//! moto, an emulator of AWS, behind the front in `strict_aws`, which refuses what AWS would.

use crate::server::{Servers, free_ports, listens, with_retry};
use crate::{Part, RigError};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

const PROGRAM: &str = "moto_server";
/// It has a [`PROGRAM`] that starts moto behind the front.
const FRONT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/strict_aws");

/// An emulator with an empty account. It stops when this is dropped.
#[derive(Debug)]
pub struct Moto {
    servers: Servers,
    port: u16,
}

impl Moto {
    /// Starts one.
    pub fn start() -> Result<Self, RigError> {
        Self::start_with("", &[])
    }

    /// Starts one that also enforces AWS's rate limits. That makes a test slow, so it is for journeys and sweeps.
    pub fn throttled() -> Result<Self, RigError> {
        Self::start_with("--throttle", &[])
    }

    /// Starts one that has the IAM policies which AWS manages. Its first request to IAM is slower.
    pub fn with_managed_policies() -> Result<Self, RigError> {
        Self::start_with("", &[("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")])
    }

    /// The directories that a script needs first on its `PATH`, to start one with `moto_server` as the manual does.
    pub fn search_path() -> Result<[PathBuf; 2], RigError> {
        Ok([PathBuf::from(FRONT), Part::Moto.locate()?.join("bin")])
    }

    fn start_with(options: &str, variables: &[(&str, &str)]) -> Result<Self, RigError> {
        let path = format!("{}:/usr/bin:/bin", Part::Moto.locate()?.join("bin").display());
        let variables = [variables, &[("PATH", &path)]].concat();
        with_retry(|| {
            let [port] = free_ports()?;
            let mut servers = Servers::new()?;
            let arguments = format!("-H 127.0.0.1 -p {port} {options}");
            servers.start_program(&Path::new(FRONT).join(PROGRAM), &arguments, &variables)?;
            servers.wait_until(|| listens(port))?;
            Ok(Self { servers, port })
        })
    }

    /// Its address, such as `http://127.0.0.1:41234`.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// The variables that point AWS clients at it. Add them to a [closed environment](crate::close_environment).
    pub fn variables(&self) -> [(&'static str, String); 5] {
        [
            ("AWS_ACCESS_KEY_ID", "test".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", "test".to_owned()),
            ("AWS_REGION", "us-east-1".to_owned()),
            ("AWS_ENDPOINT_URL", self.url()),
            // For S3 Control the provider puts the account id before the host, and that name must not be looked up.
            ("HTTP_PROXY", self.url()),
        ]
    }

    /// Runs Python statements in which `aws("sqs")` is a boto3 client of this emulator, and returns what they print.
    pub fn python(&self, statements: &str) -> Result<String, RigError> {
        let mut python = Command::new(Part::Moto.locate()?.join("bin/python"));
        crate::close_environment(&mut python, self.servers.directory()).envs(self.variables());
        let program = format!("import json\nfrom boto3 import client as aws\n{statements}");
        crate::output_of(python.env("AWS_DEFAULT_REGION", "us-east-1").args(["-c", &program]))
    }

    /// The number of calls so far with an outcome, such as `throttled` and `route53:*`. Both may have wildcards.
    /// The outcome `decrypted` counts parameters. The calls of [`python`](Self::python) are left out.
    pub fn count(&self, outcome: &str, call: &str) -> Result<u64, RigError> {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))?;
        let request = format!("GET /moto-api/count?outcome={outcome}&call={call} HTTP/1.0\r\n\r\n");
        stream.write_all(request.as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let count = response.split_once("\r\n\r\n").and_then(|(_, body)| body.parse().ok());
        count.ok_or(RigError::Failed { program: PROGRAM.to_owned(), output: response })
    }

    /// Its log, with a line for each request.
    pub fn log(&self) -> String {
        self.servers.log(PROGRAM)
    }
}
