//! Container ports that have the same number under several names.
//!
//! Server-side apply rejects two entries with the same number and protocol. But it merges before it fills in defaults,
//! so it takes `TCP`, `""` and `null` for three protocols, and stores each as `TCP`.

use formwork_core_model::Json;

/// The number of spellings of `TCP`.
pub(crate) const MAX_EQUAL_PORTS: usize = 3;

/// The places of a pod's `spec` in the built-in kinds.
const POD_SPECS: [&str; 4] =
    ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec", "/template/spec"];

/// The protocol of a port, which has a default.
pub(crate) fn protocol_of(port: &Json) -> &str {
    port["protocol"].as_str().unwrap_or("TCP")
}

/// Gives each repetition of a TCP port another spelling of its protocol.
pub(super) fn respell_repeated(manifest: &mut Json) {
    for pointer in POD_SPECS {
        for field in ["containers", "initContainers"] {
            let containers = manifest.pointer_mut(&format!("{pointer}/{field}")).and_then(Json::as_array_mut);
            for container in containers.into_iter().flatten() {
                if let Some(Json::Array(ports)) = container.get_mut("ports") {
                    respell(ports);
                }
            }
        }
    }
}

/// In one container, sets the protocol of a port's second entry to `""`, and that of later ones to `null`.
fn respell(ports: &mut [Json]) {
    let mut numbers = Vec::new();
    for port in ports.iter_mut().filter(|port| protocol_of(port) == "TCP") {
        let Some(number) = port["containerPort"].as_u64() else { continue };
        match numbers.iter().filter(|earlier| **earlier == number).count() {
            0 => {}
            1 => port["protocol"] = "".into(),
            _ => port["protocol"] = Json::Null,
        }
        numbers.push(number);
    }
}
