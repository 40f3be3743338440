//! BIND, a name server that accepts signed updates and asks no other server.

use crate::server::{Servers, with_retry};
use crate::{Part, RigError, close_environment, free_port, output_of};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Debian puts it outside a user's `PATH`.
const NAMED: &str = "/usr/sbin/named";
const DIG: &str = "/usr/bin/dig";
const KEY_NAME: &str = "rig-key.";
const KEY_ALGORITHM: &str = "hmac-sha256";
const KEY_SECRET: &str = "b25seS1mb3ItdGhlLXJpZ3MtdGVzdHMh";
const EMPTY_ZONE: &str = "$TTL 300\n@ SOA ns.invalid. admin.invalid. 1 600 600 600 60\n@ NS ns.invalid.\n";

/// A server with [`Self::ZONES`]. It stops when this is dropped.
#[derive(Debug)]
pub struct Bind {
    servers: Servers,
    port: u16,
}

impl Bind {
    /// Its zones, which are empty at first.
    pub const ZONES: [&str; 2] = ["shop.test.", "corp.test."];

    /// Starts one.
    pub fn start() -> Result<Self, RigError> {
        Part::Dns.locate()?;
        if ![NAMED, DIG].iter().all(|program| Path::new(program).is_file()) {
            return Err(RigError::NoBind);
        }
        with_retry(|| {
            let mut bind = Self { servers: Servers::new()?, port: free_port()? };
            bind.write_settings()?;
            bind.servers.start_program(Path::new(NAMED), "-g -4 -n 1 -c named.conf", &[])?;
            let mut transfer = bind.transfer();
            bind.servers.wait_until(|| output_of(&mut transfer).is_ok_and(|zones| is_complete(&zones)))?;
            Ok(bind)
        })
    }

    /// Its port on `127.0.0.1`.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The variables that point the provider `dns` at it. Without them that provider may ask the system's resolver.
    pub fn variables(&self) -> [(&'static str, String); 5] {
        [
            ("DNS_UPDATE_SERVER", "127.0.0.1".to_owned()),
            ("DNS_UPDATE_PORT", self.port.to_string()),
            ("DNS_UPDATE_KEYNAME", KEY_NAME.to_owned()),
            ("DNS_UPDATE_KEYALGORITHM", KEY_ALGORITHM.to_owned()),
            ("DNS_UPDATE_KEYSECRET", KEY_SECRET.to_owned()),
        ]
    }

    /// The records that were added, sorted, such as `www.shop.test. 300 IN A 192.0.2.1`.
    pub fn records(&self) -> Result<Vec<String>, RigError> {
        let zones = output_of(&mut self.transfer())?;
        if !is_complete(&zones) {
            return Err(RigError::Failed { program: DIG.to_owned(), output: zones });
        }
        let added = zones.lines().filter(|line| !line.contains("ns.invalid."));
        let mut records: Vec<String> =
            added.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        records.sort();
        Ok(records)
    }

    fn transfer(&self) -> Command {
        let mut dig = Command::new(DIG);
        close_environment(&mut dig, self.servers.directory());
        dig.args(["@127.0.0.1", "-p", &self.port.to_string(), "+noall", "+answer"]);
        for zone in Self::ZONES {
            dig.args([zone, "AXFR"]);
        }
        dig
    }

    fn write_settings(&self) -> Result<(), RigError> {
        let directory = self.servers.directory();
        let port = self.port;
        let mut settings = vec![
            format!("options {{ listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }};"),
            "pid-file none; session-keyfile none; allow-transfer { 127.0.0.1; };".to_owned(),
            "recursion no; dnssec-validation no; notify no; };".to_owned(),
            "controls { };".to_owned(),
            format!(r#"key "{KEY_NAME}" {{ algorithm {KEY_ALGORITHM}; secret "{KEY_SECRET}"; }};"#),
        ];
        for zone in Self::ZONES {
            fs::write(directory.join(format!("{zone}zone")), EMPTY_ZONE)?;
            settings.push(format!(
                r#"zone "{zone}" {{ type primary; file "{zone}zone"; allow-update {{ key "{KEY_NAME}"; }}; }};"#
            ));
        }
        Ok(fs::write(directory.join("named.conf"), settings.join("\n"))?)
    }
}

/// `dig` succeeds even if a transfer is refused. A whole one begins and ends with the zone's SOA record.
fn is_complete(zones: &str) -> bool {
    zones.matches("admin.invalid.").count() == 2 * Bind::ZONES.len()
}
