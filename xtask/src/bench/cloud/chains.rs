//! A realistic shape: chains of parameters, each of which refers to the one before it, and some of which are slow to create.

use std::fmt::Write as _;
use std::time::Duration;

pub(super) const COUNT: usize = 200;
pub(super) const DEPTH: usize = 5;
/// The extra time that the create of a slow parameter takes.
pub(super) const SLOW_CREATE: Duration = Duration::from_secs(30);
/// The requests that the provider makes to create one chain: four for each parameter.
const REQUESTS_OF_CHAIN: u32 = 20;

/// The names of the slow parameters, which are a tenth of all. Every second chain has one, at a varying depth.
pub(super) fn slow_names() -> impl Iterator<Item = String> {
    (0..COUNT / (2 * DEPTH)).map(|index| format!("/p{}", index * 2 * DEPTH + index % DEPTH))
}

/// The time that the longest chain spends at the service, which no tool can beat.
pub(super) fn longest(latency: Duration) -> Duration {
    SLOW_CREATE + latency * REQUESTS_OF_CHAIN
}

/// The Pkl for the parameters, as members of the forma.
pub(super) fn pkl() -> String {
    let mut code = String::new();
    for number in 0..COUNT {
        let value =
            if number == 0 { "properties.revision".to_owned() } else { format!("\"value {number}\"") };
        let _ = writeln!(code, "  local p{number} = new parameter.Parameter {{");
        let _ = writeln!(code, "    label = \"p{number}\"; name = \"/p{number}\"; type_ = \"String\"");
        let _ = writeln!(code, "    insecureValue = {value}");
        if !number.is_multiple_of(DEPTH) {
            let _ = writeln!(code, "    description = p{}.res.arn", number - 1);
        }
        let _ = writeln!(code, "  }}\n  p{number}");
    }
    code
}

/// The same parameters for OpenTofu.
pub(super) fn hcl() -> String {
    let mut code = String::new();
    for number in 0..COUNT {
        let value = if number == 0 { "var.revision".to_owned() } else { format!("\"value {number}\"") };
        let _ = writeln!(code, "resource \"aws_ssm_parameter\" \"p{number}\" {{");
        let _ = writeln!(code, "  name = \"/p{number}\"\n  type = \"String\"\n  insecure_value = {value}");
        if !number.is_multiple_of(DEPTH) {
            let _ = writeln!(code, "  description = aws_ssm_parameter.p{}.arn", number - 1);
        }
        code.push_str("}\n");
    }
    code
}
