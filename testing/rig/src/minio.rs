//! A MinIO server with one bucket.

use crate::server::{Servers, free_ports, with_retry};
use crate::{Part, RigError};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;

const USER: &str = "rig-access-key";
const PASSWORD: &str = "rig-secret-key";

/// A server on loopback. It stops when this is dropped.
#[derive(Debug)]
pub struct Minio {
    servers: Servers,
    port: u16,
}

impl Minio {
    /// The name of its bucket.
    pub const BUCKET: &str = "state";

    /// The variables with its keys. They keep a client from asking a metadata service.
    pub const VARIABLES: [(&str, &str); 3] = [
        ("AWS_ACCESS_KEY_ID", USER),
        ("AWS_SECRET_ACCESS_KEY", PASSWORD),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ];

    /// Starts one.
    pub fn start() -> Result<Self, RigError> {
        let prefix = Part::Minio.locate()?;
        with_retry(|| {
            let [port] = free_ports()?;
            let mut servers = Servers::new()?;
            // Each directory at the top of its drive is a bucket.
            std::fs::create_dir_all(servers.directory().join("data").join(Self::BUCKET))?;
            let variables = [
                ("MINIO_ROOT_USER", USER),
                ("MINIO_ROOT_PASSWORD", PASSWORD),
                ("MINIO_UPDATE", "off"),
                ("MINIO_BROWSER", "off"),
                // By default it refuses a directory on the system's own disk.
                ("MINIO_CI_CD", "on"),
            ];
            let arguments = format!("server data --quiet --address 127.0.0.1:{port}");
            servers.start_with(&prefix, "minio", &arguments, &variables)?;
            servers.wait_until(|| is_ready(port).unwrap_or(false))?;
            Ok(Self { servers, port })
        })
    }

    /// Its port on loopback.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The URL of a state below a prefix, at its own port or that of a [`Front`](crate::Front).
    pub fn state_url(port: u16, prefix: &str) -> String {
        format!("s3://{}/{prefix}?endpoint=http://127.0.0.1:{port}", Self::BUCKET)
    }

    /// The directory of the bucket. Each object is a directory there, whose files hold its bytes.
    pub fn files(&self) -> PathBuf {
        self.servers.directory().join("data").join(Self::BUCKET)
    }
}

fn is_ready(port: u16) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.write_all(b"GET /minio/health/cluster HTTP/1.0\r\n\r\n")?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    Ok(response.split(' ').nth(1) == Some("200"))
}
