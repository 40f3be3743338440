//! moto, an emulator of AWS.

use crate::server::{Servers, free_ports, listens, with_retry};
use crate::{Part, RigError};
use std::process::Command;

const PROGRAM: &str = "moto_server";

/// An emulator with an empty account. It stops when this is dropped.
#[derive(Debug)]
pub struct Moto {
    servers: Servers,
    port: u16,
}

impl Moto {
    /// Starts one.
    pub fn start() -> Result<Self, RigError> {
        Self::start_with(&[])
    }

    /// Starts one that has the IAM policies which AWS manages. Its first request to IAM is slower.
    pub fn with_managed_policies() -> Result<Self, RigError> {
        Self::start_with(&[("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")])
    }

    fn start_with(variables: &[(&str, &str)]) -> Result<Self, RigError> {
        let prefix = Part::Moto.locate()?;
        with_retry(|| {
            let [port] = free_ports()?;
            let mut servers = Servers::new()?;
            servers.start_with(&prefix, PROGRAM, &format!("-H 127.0.0.1 -p {port}"), variables)?;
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

    /// Its log, with a line for each request.
    pub fn log(&self) -> String {
        self.servers.log(PROGRAM)
    }
}
